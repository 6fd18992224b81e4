"""Built-in kinds that are only stored: their metadata is checked, and the rest is kept as it was written."""

from __future__ import annotations

from functools import cache
from typing import Any, Final

from fivespot.apiserver.model.columns import AGE, NAME
from fivespot.apiserver.model.field_errors import forbidden_field, invalid_value, required_value, unsupported_value
from fivespot.apiserver.model.kinds import Object, Served, ServedKind, Strategy
from fivespot.apiserver.protocol.status import FieldCause

from .schemas import schema_of
from .strategies import StatusStrategy

ADMISSION_GROUP: Final = "admissionregistration.k8s.io"

_TABLE: Final = """
v1 LimitRange limitranges limits -
v1 PersistentVolume persistentvolumes pv cluster,status
v1 PersistentVolumeClaim persistentvolumeclaims pvc status
v1 ResourceQuota resourcequotas quota status
admissionregistration.k8s.io/v1 MutatingWebhookConfiguration mutatingwebhookconfigurations - cluster,generation
admissionregistration.k8s.io/v1 ValidatingWebhookConfiguration validatingwebhookconfigurations - cluster,generation
apps/v1 ControllerRevision controllerrevisions - -
apps/v1 DaemonSet daemonsets ds status,generation,all
autoscaling/v2 HorizontalPodAutoscaler horizontalpodautoscalers hpa status,generation,all
batch/v1 CronJob cronjobs cj status,generation,all
batch/v1 Job jobs - status,generation,all
discovery.k8s.io/v1 EndpointSlice endpointslices - generation
networking.k8s.io/v1 Ingress ingresses ing status,generation
networking.k8s.io/v1 IngressClass ingressclasses - cluster,generation
networking.k8s.io/v1 NetworkPolicy networkpolicies netpol generation
scheduling.k8s.io/v1 PriorityClass priorityclasses pc cluster,generation
storage.k8s.io/v1 StorageClass storageclasses sc cluster
"""
"""A kind a line: version, name, plural, short name, and traits."""
_TEMPLATES: Final = {"DaemonSet": "spec.template", "Job": "spec.template", "CronJob": "spec.jobTemplate.spec.template"}
"""Where kinds have a Pod template, whose lists patches merge by key."""
_CHOICES: Final = {
    "failurePolicy": ("Fail", "Ignore"),
    "matchPolicy": ("Equivalent", "Exact"),
    "reinvocationPolicy": ("IfNeeded", "Never"),
    "sideEffects": ("None", "NoneOnDryRun"),
}
_ANYTHING: Final = {"type": "object", "x-kubernetes-preserve-unknown-fields": True}


class _WithStatus(StatusStrategy):
    standard_finalizers = False

    def prepare_create(self, new: Object) -> None:
        new["status"] = {}


class _WebhookConfiguration(Strategy):
    def validate(self, new: Object, old: Object | None) -> list[FieldCause]:
        hooks = new.get("webhooks", [])
        if not isinstance(hooks, list) or not all(isinstance(hook, dict) for hook in hooks):
            return [FieldCause("webhooks", "FieldValueInvalid", "Invalid value: must be a list of objects")]
        causes = []
        for number, hook in enumerate(hooks):
            missing = [
                name
                for name in ("name", "clientConfig", "sideEffects", "admissionReviewVersions")
                if not hook.get(name)
            ]
            at = f"webhooks[{number}]"
            causes += [required_value(f"{at}.{name}") for name in missing]
            causes += [
                unsupported_value(f"{at}.{name}", hook[name], choices)
                for name, choices in _CHOICES.items()
                if hook.get(name) not in (None, *choices)
            ]
            if (seconds := hook.get("timeoutSeconds")) not in (None, *range(1, 31)):
                why = "the timeout value must be between 1 and 30 seconds"
                causes.append(invalid_value(f"{at}.timeoutSeconds", seconds, why))
            if hook.get("matchConditions"):
                causes.append(forbidden_field(f"{at}.matchConditions", "the embedded API server has none"))
        return causes


def generic_kinds() -> list[ServedKind]:
    """Build the kinds of the table."""
    kinds = []
    for line in _TABLE.strip().splitlines():
        api_version, name, plural, short, words = line.split()
        group, _, version = api_version.rpartition("/")
        traits = words.split(",")
        strategy = (
            _WebhookConfiguration if group == ADMISSION_GROUP else _WithStatus if "status" in traits else Strategy
        )
        kinds.append(
            ServedKind(
                group,
                name,
                plural,
                name.lower(),
                "cluster" not in traits,
                {version: _served(version, _TEMPLATES.get(name, ""), status="status" in traits)},
                version,
                short_names=() if short == "-" else (short,),
                categories=("all",) if "all" in traits else (),
                generated="generation" in traits,
                strategy=strategy(),
            )
        )
    return kinds


@cache
def _served(version: str, template: str, *, status: bool) -> Served:
    schema: Any = schema_of("PodTemplateSpec") if template else _ANYTHING
    for name in reversed(template.split(".")) if template else ():
        schema = {**_ANYTHING, "properties": {name: schema}}
    return Served.of(version, schema, status=status, columns=(NAME, AGE))
