"""Admission by the webhooks of MutatingWebhookConfigurations and ValidatingWebhookConfigurations."""

from __future__ import annotations

import base64
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Final

from fivespot.apiserver.builtin.generic_kinds import ADMISSION_GROUP
from fivespot.apiserver.model.kinds import Served, ServedKind
from fivespot.apiserver.model.label_selectors import selector_matches
from fivespot.apiserver.protocol.json_codec import decode_json, encode_json, json_equal
from fivespot.apiserver.protocol.json_patch import apply_operations
from fivespot.apiserver.protocol.status import StatusError, internal
from fivespot.apiserver.state.cluster import Cluster, Object
from fivespot.apiserver.state.webhooks import CallFailedError

from .decode import convert_object

MUTATING: Final = "mutatingwebhookconfigurations"
VALIDATING: Final = "validatingwebhookconfigurations"
_OWN_TYPE: Final = frozenset({"scale", "binding"})
"""Subresources whose requests hold another kind than the object's. They are not admitted."""
_USER: Final = {"username": "embedded", "groups": ["system:authenticated"]}


@dataclass(slots=True)
class Admission:
    """One write on its way through the webhooks.

    :param old: the stored object; None for a creation.
    :param warnings: gets those of the webhooks.
    """

    cluster: Cluster
    kind: ServedKind
    served: Served
    old: Object | None
    subresource: str
    dry_run: bool
    warnings: list[str]

    def mutate(self, new: Object) -> Object:
        """Return the object as the mutating webhooks leave it: itself, unless they change it.

        :raises StatusError: one refuses, or cannot be called.
        """
        hooks = list(self._hooks(MUTATING))
        if hooks:
            self.kind.strategy.default(new)
        seen: dict[object, Object] = {}
        for again in (False, True):
            for key, hook in hooks:
                if again and (hook.get("reinvocationPolicy") != "IfNeeded" or seen.get(key, new) is new):
                    continue
                if (asked := self._ask((*key, again), hook, new)) is not None:
                    new = seen[key] = self._patched(new, *asked)
        return new

    def _patched(self, new: Object, response: Object, version: Served) -> Object:
        """Apply the patch of a response; if that changes nothing, return the object itself."""
        if not response.get("patch"):
            return new
        try:
            patch = decode_json(base64.b64decode(response["patch"]))
            patched = apply_operations(decode_json(encode_json(self._shown(new, version))), patch)
            patched = self.cluster.convert(self.kind, patched, version, self.served)
            made = convert_object(patched, self.kind, self.served, "Ignore").body
        except ValueError as error:
            raise internal(str(error)) from None
        self.kind.strategy.default(made)
        return new if json_equal(made, new) else made

    def validate(self, new: Object | None, phase: str = VALIDATING) -> None:
        """Ask the validating webhooks, or those of another phase; ``new`` is None for a deletion.

        :raises StatusError: one refuses, or cannot be called.
        """
        for key, hook in self._hooks(phase):
            self._ask(key, hook, new)

    def _hooks(self, phase: str) -> Iterator[tuple[tuple[object, ...], Object]]:
        entries = self.cluster.store.collection(ADMISSION_GROUP, phase).entries
        exempt = self.kind.group == ADMISSION_GROUP or self.subresource in _OWN_TYPE
        if entries and not exempt and self.cluster.webhooks.possible:
            version = self.old["metadata"]["resourceVersion"] if self.old is not None else ""
            for name in sorted(entries):
                for number, hook in enumerate(entries[name].decode().get("webhooks") or ()):
                    yield (phase, entries[name].version, number, version), hook

    def _ask(self, key: tuple[object, ...], hook: Object, new: Object | None) -> tuple[Object, Served] | None:
        """Return the response of a webhook that allows the write, and its version; None if it has no say."""
        operation = "CREATE" if self.old is None else "DELETE" if new is None else "UPDATE"
        version = self._version_for(hook, operation)
        states = [each for each in (new, self.old) if each is not None]
        if version is None or not self._selected(hook, states):
            return None
        metadata, group = states[0]["metadata"], self.kind.group
        request = {
            "kind": {"group": group, "version": version.name, "kind": self.kind.kind},
            "resource": {"group": group, "version": version.name, "resource": self.kind.plural},
            "requestKind": {"group": group, "version": self.served.name, "kind": self.kind.kind},
            "requestResource": {"group": group, "version": self.served.name, "resource": self.kind.plural},
            **({"subResource": self.subresource, "requestSubResource": self.subresource} if self.subresource else {}),
            **{name: metadata[name] for name in ("name", "namespace") if metadata.get(name)},
            "operation": operation,
            "userInfo": _USER,
            "object": new and self._shown(new, version),
            "oldObject": self.old and self._shown(self.old, version),
            "dryRun": self.dry_run,
            "options": {"apiVersion": "meta.k8s.io/v1", "kind": f"{operation.capitalize()}Options"},
        }
        review = {"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview", "request": request}
        try:
            response = self.cluster.webhooks.ask(key, hook["clientConfig"], review, hook.get("timeoutSeconds", 10))
            if response.get("patch") and (key[0] != MUTATING or response.get("patchType") != "JSONPatch"):
                raise CallFailedError("only a mutating webhook may return response.patch, with patchType JSONPatch")
        except CallFailedError as error:
            if hook.get("failurePolicy") == "Ignore":
                return None
            raise internal(f'failed calling webhook "{hook["name"]}": {error}') from None
        self.warnings.extend(response.get("warnings") or ())
        if response.get("allowed") is not True:
            status = response.get("status") or {}
            why = status.get("message") or status.get("reason")
            words = f'admission webhook "{hook["name"]}" denied the request' + (
                f": {why}" if why else " without explanation"
            )
            raise StatusError(max(status.get("code", 0), 400), status.get("reason", ""), words, status.get("details"))
        return response, version

    def _shown(self, body: Object, version: Served) -> Object:
        return self.cluster.convert(self.kind, body, self.served, version)

    def _version_for(self, hook: Object, operation: str) -> Served | None:
        """Find the version in which a webhook wants to see the write."""
        equivalent = [] if hook.get("matchPolicy") == "Exact" else list(self.kind.versions.values())
        for version in (self.served, *equivalent):
            for rule in hook.get("rules") or ():
                asked = {"operations": operation, "apiGroups": self.kind.group, "apiVersions": version.name}
                resources = [name.partition("/") for name in rule.get("resources") or ()]
                if (
                    all({"*", value} & set(rule.get(name) or ()) for name, value in asked.items())
                    and rule.get("scope", "*") in {"*", "Namespaced" if self.kind.namespaced else "Cluster"}
                    and any(
                        name in {"*", self.kind.plural} and sub in {"*", self.subresource} for name, _, sub in resources
                    )
                ):
                    return version
        return None

    def _selected(self, hook: Object, states: list[Object]) -> bool:
        labels = [each["metadata"].get("labels") or {} for each in states]
        if not any(selector_matches(hook.get("objectSelector") or {}, each) for each in labels):
            return False
        selector = hook.get("namespaceSelector") or {}
        if self.kind.place == ("", "namespaces"):
            return selector_matches(selector, labels[0])
        namespace = self.cluster.store.collection("", "namespaces").entries.get(
            states[0]["metadata"].get("namespace", "")
        )
        return not self.kind.namespaced or (namespace is not None and selector_matches(selector, namespace.labels))
