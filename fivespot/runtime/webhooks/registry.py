"""The webhooks of a program: their functions, and the manifests that have the API server call them."""

from __future__ import annotations

import base64
import re
from collections.abc import Awaitable, Callable, Mapping, Sequence
from functools import partial
from typing import TYPE_CHECKING, Any, Final, Literal, TypeAlias, TypeVar

from fivespot.runtime.objects import Key, Resource
from fivespot.runtime.objects.models import Body
from fivespot.runtime.telemetry.own_code import note_own_code

from .admission import AdmissionHook, AdmissionRequest, review_client
from .conversion import Conversions

if TYPE_CHECKING:
    from fivespot.runtime.client import Client
    from fivespot.runtime.manager import Manager


T = TypeVar("T")

Admit: TypeAlias = Callable[[T, AdmissionRequest[T]], Awaitable[None] | None]
Convert: TypeAlias = Callable[[T], Awaitable[Body] | Body]

_DOMAIN: Final = re.compile(r"[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)+")
_CERT_DIR: Final = "/tmp/k8s-webhook-server/serving-certs"  # noqa: S108 - where kubebuilder's manifests mount it
_OWN_SHARE: Final = 0.9
"""Of the API server's time limit, so that a refusal with a message arrives before that ends."""


class Webhooks:
    """Functions that the API server calls to default, validate and convert objects::

        webhooks = Webhooks("notes.example.com")

        @webhooks.validate(NOTES, Note)
        def check(note: Note, request: AdmissionRequest[Note]) -> None:
            if request.old is not None and request.old.spec.author != note.spec.author:
                raise ValueError("spec.author cannot be changed")

    A function may be a coroutine function. A ValueError refuses the request with its text. Any other error, and the
    end of the time limit, is logged and refuses it too, unless ``failurePolicy`` is ``Ignore``. Admission
    functions must have no side effects.

    :param name: of the configurations; a domain.
    :param timeout: seconds for which the API server waits, from 1 to 30.
    :ivar port: the port in use while they are served, else 0.
    :raises ValueError: the name or the time limit cannot be used.
    """

    def __init__(self, name: str, *, timeout: int = 10) -> None:
        if not _DOMAIN.fullmatch(name) or not 1 <= timeout <= 30:
            raise ValueError(f"webhooks {name!r} need a name such as notes.example.com, and a timeout from 1 to 30")
        self.name = name
        self.port = 0
        self._timeout = timeout
        self._admission: dict[str, AdmissionHook] = {}
        self._conversions = Conversions()

    def mutate(
        self,
        resource: Resource,
        model: type[T],
        *,
        operations: Sequence[Literal["CREATE", "UPDATE"]] = ("CREATE", "UPDATE"),
        subresource: str = "",
        configuration: Mapping[str, Any] | None = None,
    ) -> Callable[[Admit[T]], Admit[T]]:
        """Register a function that changes the object in place. Fields that the model lacks are kept.

        :param subresource: call it for writes of that one, such as ``ephemeralcontainers``, and not of the object. For
            both, decorate the function twice.
        :param configuration: further fields of the webhook's entry, such as ``namespaceSelector``.
        :raises ValueError: the resource has such a function already.
        """
        return partial(self._add, "mutate", resource, subresource, model, operations, configuration or {})

    def validate(
        self,
        resource: Resource,
        model: type[T],
        *,
        operations: Sequence[Literal["CREATE", "UPDATE", "DELETE", "CONNECT"]] = ("CREATE", "UPDATE"),
        subresource: str = "",
        configuration: Mapping[str, Any] | None = None,
    ) -> Callable[[Admit[T]], Admit[T]]:
        """As :meth:`mutate`, for a function that only refuses. For a deletion it gets the stored object."""
        return partial(self._add, "validate", resource, subresource, model, operations, configuration or {})

    def convert(self, resource: Resource, model: type[T], *, to: str) -> Callable[[Convert[T]], Convert[T]]:
        """Register a function that returns the object in the version ``to``.

        The metadata is carried over, and so are fields that ``model`` lacks, if the result has their parent.
        """

        def register(function: Convert[T]) -> Convert[T]:
            self._conversions.add(resource, model, to, function)
            return function

        return register

    def serve(self, manager: Manager, *, address: str = "", port: int = 9443, cert_dir: str = _CERT_DIR) -> None:
        """Have every replica of a manager serve the functions over TLS. It is not ready until it does.

        Readiness does not wait for informers of the kinds that are converted: their lists need a ready replica.

        :param cert_dir: holds ``tls.crt`` and ``tls.key``, which are read again within seconds of a change.
        """
        from .server import serve  # noqa: PLC0415 - manifests and tests need no aiohttp

        async def run() -> None:
            try:
                await serve(
                    [*self._admission, self._conversions.path],
                    partial(self._review_with, manager.context.ungated_client),
                    address=address,
                    port=port,
                    cert_dir=cert_dir,
                    seconds=self._timeout,
                    metrics=manager.context.metrics,
                    listening=partial(setattr, self, "port"),
                )
            finally:
                self.port = 0

        def unsynced() -> str:
            statuses = manager.context.cache.informers()
            waiting = (each for each in statuses if each.resource.group_kind in self._conversions.kinds)
            return "; ".join(f"{each.resource}: {each.last_error}" for each in waiting if each.error_since is not None)

        manager._converted |= self._conversions.kinds
        manager.health.add_note(f"webhooks {self.name}", unsynced)
        manager.add_runnable(f"webhooks {self.name}", run)
        manager.health.add_readiness(f"webhooks {self.name}", lambda: "" if self.port else "not listening")

    async def review(self, path: str, body: bytes) -> bytes:
        """Answer the JSON of a review that was sent to a path.

        :raises ValueError: nothing is served there, or the body is no review.
        """
        hook = self._conversions if path == self._conversions.path else self._admission.get(path)
        if hook is None:
            raise ValueError(f"no webhook has the path {path}")
        return await hook.answer(body, self._timeout * _OWN_SHARE)

    def configurations(self, at: Key | str, *, ca_bundle: bytes = b"") -> list[dict[str, Any]]:
        """Build the MutatingWebhookConfiguration and the ValidatingWebhookConfiguration, each if it has a function.

        :param at: the Service whose port 443 leads to the replicas, or their URL.
        :param ca_bundle: the authority of the certificate, as PEM; leave it out if cert-manager injects it.
        """
        found = []
        for kind, mutating in (("MutatingWebhookConfiguration", True), ("ValidatingWebhookConfiguration", False)):
            hooks = [self._entry(hook, at, ca_bundle) for hook in self._admission.values() if hook.mutating is mutating]
            if hooks:
                head = {"apiVersion": "admissionregistration.k8s.io/v1", "kind": kind}
                found.append({**head, "metadata": {"name": self.name}, "webhooks": hooks})
        return found

    def conversion(self, at: Key | str, *, ca_bundle: bytes = b"") -> dict[str, Any]:
        """Build ``conversion`` for ``crd()``, with the parameters of :meth:`configurations`."""
        client = _client_config(at, self._conversions.path, ca_bundle)
        return {"strategy": "Webhook", "webhook": {"conversionReviewVersions": ["v1"], "clientConfig": client}}

    async def _review_with(self, client: Client, path: str, body: bytes) -> bytes:
        review_client.set(client)
        return await self.review(path, body)

    def _add(
        self,
        verb: str,
        resource: Resource,
        subresource: str,
        model: type[T],
        operations: Sequence[str],
        configuration: Mapping[str, Any],
        function: Admit[T],
    ) -> Admit[T]:
        # As kubebuilder names it, so that its manifests go on working.
        path = f"/{verb}-{resource.group.replace('.', '-')}-{resource.version}-{resource.kind.lower()}"
        if subresource:
            if not re.fullmatch("[a-z]+", subresource):
                raise ValueError(f"{resource} has no subresource {subresource!r}; name one, such as status")
            path += f"-{subresource}"
        if path in self._admission:
            raise ValueError(f"{resource} has a function to {verb} it already; call the second from the first")
        note_own_code(function)
        self._admission[path] = AdmissionHook(
            path, verb == "mutate", resource, model, function, operations, configuration, subresource
        )
        return function

    def _entry(self, hook: AdmissionHook, at: Key | str, ca_bundle: bytes) -> dict[str, Any]:
        resource = hook.resource
        written = f"{resource.plural}/{hook.subresource}".rstrip("/")
        rule = {"apiGroups": [resource.group], "apiVersions": [resource.version], "resources": [written]}
        return {
            "name": f"{hook.path[1:]}.{self.name}",
            "admissionReviewVersions": ["v1"],
            "clientConfig": _client_config(at, hook.path, ca_bundle),
            "rules": [{**rule, "operations": list(hook.operations)}],
            "failurePolicy": "Fail",
            "sideEffects": "None",
            "timeoutSeconds": self._timeout,
            **hook.configuration,
        }


def _client_config(at: Key | str, path: str, ca_bundle: bytes) -> dict[str, Any]:
    authority = {"caBundle": base64.b64encode(ca_bundle).decode()} if ca_bundle else {}
    if isinstance(at, str):
        return {"url": at.rstrip("/") + path, **authority}
    return {"service": {"namespace": at.namespace, "name": at.name, "path": path, "port": 443}, **authority}
