"""Deployments, ReplicaSets and StatefulSets, as stored objects: no controller makes pods of them."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

from fivespot.apiserver.model.field_errors import forbidden_field, invalid_value, required_value, unsupported_value
from fivespot.apiserver.model.label_selectors import selector_matches, selector_problems
from fivespot.apiserver.model.metadata import label_problems
from fivespot.apiserver.protocol.status import FieldCause

from .pods import pod_defaults, pod_spec_problems
from .strategies import StatusStrategy, amount_problem, restore

Object = dict[str, Any]

_NOT_NEGATIVE: Final = "must be greater than or equal to 0"
_PARTS_OF_REPLICAS: Final = (
    "availableReplicas", "currentReplicas", "fullyLabeledReplicas", "readyReplicas", "updatedReplicas",
)  # fmt: skip


def _template_problems(owner: Object, path: str) -> list[FieldCause]:
    template, selector = owner["template"], owner.get("selector")
    claims = [claim["metadata"].get("name", "") for claim in owner.get("volumeClaimTemplates", ())]
    labels = (template.get("metadata") or {}).get("labels")
    causes = []
    # A missing selector matches nothing; an empty and an invalid one are errors of their own.
    valid = selector and not selector_problems(selector, "")
    if selector is None or (valid and not selector_matches(selector, labels or {})):
        words = "`selector` does not match template `labels`"
        causes.append(invalid_value(f"{path}.metadata.labels", labels or None, words))
    spec = template["spec"]
    causes += [*label_problems(labels or {}, f"{path}.labels"), *pod_spec_problems(spec, f"{path}.spec", claims)]
    if "activeDeadlineSeconds" in spec:
        causes.append(forbidden_field(f"{path}.spec.activeDeadlineSeconds", "activeDeadlineSeconds is not supported"))
    if spec.get("restartPolicy") != "Always":
        causes.append(unsupported_value(f"{path}.spec.restartPolicy", spec.get("restartPolicy"), ("Always",)))
    return causes


class ReplicaSetStrategy(StatusStrategy):
    """The strategy of ReplicaSets."""

    word = "replicaset"
    selectable: tuple[str, ...] = ("status.replicas",)

    def default(self, new: Object) -> None:
        spec = new.setdefault("spec", {})
        spec.setdefault("replicas", 1)
        pod_defaults(spec["template"]["spec"])

    def prepare_create(self, new: Object) -> None:
        new["status"] = {"replicas": 0}

    def fields(self, body: Object) -> Mapping[str, str]:
        return {"status.replicas": str(body.get("status", {}).get("replicas", 0))}

    def validate(self, new: Object, old: Object | None) -> list[FieldCause]:
        spec, selector = new["spec"], new["spec"].get("selector")
        causes = []
        if spec["replicas"] < 0:
            causes.append(invalid_value("spec.replicas", spec["replicas"], _NOT_NEGATIVE))
        if selector is None:
            causes.append(required_value("spec.selector"))
        elif not selector:
            causes.append(invalid_value("spec.selector", selector, f"empty selector is invalid for {self.word}"))
        elif problems := selector_problems(selector, "spec.selector"):
            causes += [*problems, invalid_value("spec.selector", selector, "invalid label selector")]
        causes += _template_problems(spec, "spec.template")
        causes += self._more_problems(spec)
        if old is not None and old["spec"].get("selector") != selector:
            causes.append(invalid_value("spec.selector", selector, "field is immutable"))
        return causes

    def update_problems(self, new: Object, old: Object, subresource: str) -> list[FieldCause]:
        status = new["status"]
        counts = {name: count for name, count in status.items() if isinstance(count, int)}
        causes = [invalid_value(f"status.{name}", count, _NOT_NEGATIVE) for name, count in counts.items() if count < 0]
        limits = [*((name, "replicas") for name in _PARTS_OF_REPLICAS), ("availableReplicas", "readyReplicas")]
        return causes + [
            invalid_value(f"status.{name}", counts[name], f"cannot be greater than status.{whole}")
            for name, whole in limits
            if name in counts and counts[name] > counts.get(whole, 0)
        ]

    def _more_problems(self, spec: Object) -> list[FieldCause]:
        ready = spec.get("minReadySeconds", 0)
        return [invalid_value("spec.minReadySeconds", ready, _NOT_NEGATIVE)] if ready < 0 else []


class DeploymentStrategy(ReplicaSetStrategy):
    """The strategy of Deployments."""

    word = "deployment"
    versions_annotations = True
    selectable = ()

    def default(self, new: Object) -> None:
        super().default(new)
        spec = new["spec"]
        strategy = spec.setdefault("strategy", {})
        strategy.setdefault("type", "RollingUpdate")
        if strategy["type"] == "RollingUpdate":
            rolling = strategy.setdefault("rollingUpdate", {})
            rolling.setdefault("maxUnavailable", "25%")
            rolling.setdefault("maxSurge", "25%")
        spec.setdefault("revisionHistoryLimit", 10)
        spec.setdefault("progressDeadlineSeconds", 600)

    def prepare_create(self, new: Object) -> None:
        new["status"] = {}

    def prepare_update(self, new: Object, old: Object, subresource: str) -> None:
        super().prepare_update(new, old, subresource)
        if subresource == "status":
            restore(new["metadata"], old["metadata"], "labels")

    def fields(self, body: Object) -> Mapping[str, str]:
        return {}

    def _more_problems(self, spec: Object) -> list[FieldCause]:
        strategy = spec["strategy"]
        rolling = strategy.get("rollingUpdate")
        causes = []
        if strategy["type"] not in {"Recreate", "RollingUpdate"}:
            shown = {"Type": strategy["type"], "RollingUpdate": rolling}
            causes.append(unsupported_value("spec.strategy", shown, ("Recreate", "RollingUpdate")))
        elif strategy["type"] == "Recreate" and rolling is not None:
            words = "Forbidden: may not be specified when strategy `type` is 'Recreate'"
            causes.append(FieldCause("spec.strategy.rollingUpdate", "FieldValueForbidden", words))
        elif rolling is not None and all(rolling.get(name) in {0, "0%"} for name in ("maxSurge", "maxUnavailable")):
            field = "spec.strategy.rollingUpdate.maxUnavailable"
            causes.append(invalid_value(field, rolling["maxUnavailable"], "may not be 0 when `maxSurge` is 0"))
        for name, amount in (rolling or {}).items():
            if problem := amount_problem(amount, bounded=name == "maxUnavailable"):
                causes.append(invalid_value(f"spec.strategy.rollingUpdate.{name}", amount, problem))
        causes += super()._more_problems(spec)
        limit, deadline = spec["revisionHistoryLimit"], spec["progressDeadlineSeconds"]
        if limit < 0:
            causes.append(invalid_value("spec.revisionHistoryLimit", limit, _NOT_NEGATIVE))
        if deadline < 0:
            causes.append(invalid_value("spec.progressDeadlineSeconds", deadline, _NOT_NEGATIVE))
        elif deadline <= spec.get("minReadySeconds", 0):
            causes.append(
                invalid_value("spec.progressDeadlineSeconds", deadline, "must be greater than minReadySeconds")
            )
        return causes


class StatefulSetStrategy(ReplicaSetStrategy):
    """The strategy of StatefulSets."""

    word = "statefulset"
    label_names = True
    selectable = ()

    def default(self, new: Object) -> None:
        super().default(new)
        spec = new["spec"]
        spec.setdefault("serviceName", "")
        spec.setdefault("podManagementPolicy", "OrderedReady")
        spec.setdefault("revisionHistoryLimit", 10)
        strategy = spec.setdefault("updateStrategy", {})
        if "type" not in strategy:
            strategy["type"] = "RollingUpdate"
            strategy.setdefault("rollingUpdate", {})
        if "rollingUpdate" in strategy:
            strategy["rollingUpdate"] = {"partition": 0, "maxUnavailable": 1, **strategy["rollingUpdate"]}
        for claim in spec.get("volumeClaimTemplates", ()):
            claim |= {"apiVersion": "v1", "kind": "PersistentVolumeClaim"}
            claim["status"] = claim.get("status") or {"phase": "Pending"}
        for event in ("whenDeleted", "whenScaled"):
            spec.setdefault("persistentVolumeClaimRetentionPolicy", {}).setdefault(event, "Retain")

    def prepare_create(self, new: Object) -> None:
        new["status"] = {"replicas": 0, "availableReplicas": 0}

    def fields(self, body: Object) -> Mapping[str, str]:
        return {}

    def validate(self, new: Object, old: Object | None) -> list[FieldCause]:
        spec, causes = new["spec"], super().validate(new, old)
        if (policy := spec["podManagementPolicy"]) not in {"OrderedReady", "Parallel"}:
            causes.append(invalid_value("spec.podManagementPolicy", policy, "must be 'OrderedReady' or 'Parallel'"))
        if (strategy := spec["updateStrategy"])["type"] not in {"RollingUpdate", "OnDelete"}:
            causes.append(invalid_value("spec.updateStrategy", strategy, "must be 'RollingUpdate' or 'OnDelete'"))
        for name in ("podManagementPolicy", "serviceName", "volumeClaimTemplates"):
            if old is not None and old["spec"].get(name) != spec.get(name):
                causes.append(invalid_value(f"spec.{name}", spec.get(name), "field is immutable"))
        return causes
