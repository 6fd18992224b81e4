"""Requests on resources, dispatched by path and method."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from typing import Any, Final

from fivespot.apiserver.model.kinds import Served, ServedKind, content_of
from fivespot.apiserver.model.managed_fields import (
    Owner,
    ignored_parts,
    schemas_of,
    version_misfit,
    with_metadata,
    without_managed_fields,
)
from fivespot.apiserver.model.metadata import EMPTY
from fivespot.apiserver.model.typed import misfit
from fivespot.apiserver.protocol.json_codec import encode_json, json_equal
from fivespot.apiserver.protocol.messages import ApiRequest, ApiResponse, json_response, text_response
from fivespot.apiserver.protocol.negotiation import Form
from fivespot.apiserver.protocol.routes import RequestTarget, resource_target
from fivespot.apiserver.protocol.status import (
    FieldCause,
    StatusError,
    conflict,
    internal,
    invalid,
    method_not_allowed,
    not_found,
    not_implemented,
    nothing_served,
)
from fivespot.apiserver.schema.validation import format_value
from fivespot.apiserver.state.cluster import Cluster, Object
from fivespot.apiserver.state.store import Entry

from .admission import MUTATING, Admission
from .apply import apply_configuration
from .apply_request import decode_configuration
from .body import decode_options
from .decode import convert_object, read_object
from .delete import Deleter
from .options import DeleteOptions, WriteOptions, delete_options, list_options, write_options
from .patch import APPLY, STRATEGIC, apply_patch, patch_kind
from .read import get_object, list_body, list_objects, list_page, view_of
from .subresources import Subresources
from .views import ObjectView
from .watch import watch_objects
from .write import Writer

_CONTROL: Final = re.compile(r"[\x00-\x1f\x7f-\x9f]")


class Resources:
    """Answers everything under ``/api/v1`` and ``/apis/GROUP/VERSION``."""

    def __init__(self, cluster: Cluster) -> None:
        self.status_writes: Counter[tuple[str, str, str]] = Counter()
        """Accepted writes of a status, by method, group and plural."""
        self._cluster = cluster
        self._settle = cluster.webhooks.settle
        self._writer = Writer(cluster)
        self._deleter = Deleter(cluster)
        self._subresources = Subresources(cluster, self._writer, self._deleter)

    async def answer(self, request: ApiRequest) -> ApiResponse:
        """Answer a resource request.

        :raises StatusError: the request is refused.
        """
        target = resource_target(request.path)
        if target is None:
            return text_response(404, "404 page not found\n")
        registry = self._cluster.registry
        kind = registry.find(target.group, target.plural)
        served = kind.versions.get(target.version) if kind is not None else None
        if served is None and target.group and not self._built_in(target):
            return text_response(404, "404 page not found\n")
        if target.plural == "watch":
            raise not_implemented("the deprecated watch paths; use the watch parameter")
        if kind is None or served is None or target.rest or (target.namespace and not kind.namespaced):
            raise nothing_served()
        if not target.name:
            return self._warned(served, await self._collection(request, kind, served, target))
        if kind.namespaced and not target.namespace:
            raise nothing_served()
        if target.subresource:
            response = await self._settle(partial(self._subresource, request, kind, served, target))
            if target.subresource == "status" and request.method != "GET":
                self.status_writes[request.method, kind.group, kind.plural] += 1
            return self._warned(served, response)
        return self._warned(served, await self._settle(partial(self._object, request, kind, served, target)))

    def _built_in(self, target: RequestTarget) -> bool:
        kinds = self._cluster.registry.kinds(target.group)
        return any(not kind.custom for kind in kinds)

    @staticmethod
    def _warned(served: Served, response: ApiResponse) -> ApiResponse:
        if served.warning:
            response.headers += _warnings([served.warning])
        return response

    # -- dispatch ------------------------------------------------------------------------------------------------

    async def _collection(
        self, request: ApiRequest, kind: ServedKind, served: Served, target: RequestTarget
    ) -> ApiResponse:
        if request.method == "GET":
            options = list_options(request)
            if options.watch:
                return watch_objects(self._cluster, request, kind, served, target.namespace, options)
            return await list_objects(self._cluster, request, kind, served, target.namespace, options)
        if kind.namespaced and not target.namespace:
            raise method_not_allowed()
        if request.method == "POST":
            return await self._settle(partial(self._create, request, kind, served, target))
        if request.method == "DELETE" and kind.strategy.deletes_many:
            return await self._delete_collection(request, kind, served, target)
        raise method_not_allowed()

    def _object(self, request: ApiRequest, kind: ServedKind, served: Served, target: RequestTarget) -> ApiResponse:
        match request.method:
            case "GET":
                return get_object(self._cluster, request, kind, served, target.namespace, target.name)
            case "PUT":
                return self._replace(request, kind, served, target)
            case "PATCH":
                return self._patch(request, kind, served, target)
            case "DELETE":
                return self._delete(request, kind, served, target)
        raise method_not_allowed()

    def _subresource(self, request: ApiRequest, kind: ServedKind, served: Served, target: RequestTarget) -> ApiResponse:
        name = target.subresource
        if name == "finalize" and kind.group == "" and kind.plural == "namespaces":
            if request.method != "PUT":
                raise method_not_allowed()
            return self._replace(request, kind, served, target)
        if name == "scale" and served.scale:
            return self._subresources.scale(request, kind, served, target)
        if name in kind.strategy.actions:
            return self._subresources.act(request, kind, served, target)
        if name not in kind.strategy.parts and (name != "status" or not served.status):
            raise not_found(kind.group, kind.plural, target.name) if kind.custom else nothing_served()
        match request.method:
            case "GET":
                return get_object(self._cluster, request, kind, served, target.namespace, target.name)
            case "PUT":
                return self._replace(request, kind, served, target)
            case "PATCH":
                return self._patch(request, kind, served, target)
            case "DELETE" if kind.custom:
                words = f'delete is not supported on resources of kind "{kind.plural}.{kind.group}"'
                raise StatusError(405, "MethodNotAllowed", words, {"group": kind.group, "kind": kind.plural})
        raise method_not_allowed()

    # -- writes --------------------------------------------------------------------------------------------------

    def _create(self, request: ApiRequest, kind: ServedKind, served: Served, target: RequestTarget) -> ApiResponse:
        options = write_options(request, "CreateOptions")
        decoded = read_object(request, kind, served, options.validation)
        owner = self._owner(kind, served, options)
        options.warnings.extend(decoded.warnings)
        with _with_warnings(options.warnings):
            body = self._writer.create(kind, served, target.namespace, decoded.body, options, owner)
        return self._written(201, request, kind, served, body, options)

    def _replace(self, request: ApiRequest, kind: ServedKind, served: Served, target: RequestTarget) -> ApiResponse:
        options = write_options(request, "UpdateOptions")
        decoded = read_object(request, kind, served, options.validation)
        owner = self._owner(kind, served, options, target.subresource)
        name = target.name
        options.warnings.extend(decoded.warnings)
        with _with_warnings(options.warnings):
            body, created = self._writer.replace(kind, served, target.namespace, name, decoded.body, options, owner)
        return self._written(201 if created else 200, request, kind, served, body, options)

    def _patch(self, request: ApiRequest, kind: ServedKind, served: Served, target: RequestTarget) -> ApiResponse:
        media = patch_kind(request.header("content-type"), custom=kind.custom)
        options = write_options(request, "PatchOptions", apply=media == APPLY)
        if media == APPLY:
            with _with_warnings(options.warnings):
                return self._apply(request, kind, served, target, options)
        node = with_metadata(served.node)

        def change(old: Object) -> Object:
            patched = apply_patch(old, request.body, media, node, find_duplicates=options.validation != "Ignore")
            new = patched.value
            if isinstance(new, dict) and isinstance(new.get("metadata"), dict):
                # Patched objects may share parts with the old one; metadata is changed in place below.
                new = {**new, "metadata": dict(new["metadata"])}
            if isinstance(new, dict) and kind.custom:
                _check_patched_type(new, kind, served, target.name)
            try:
                decoded = (
                    convert_object(new, kind, served, options.validation, patched, old)
                    if isinstance(new, dict)
                    else None
                )
            except StatusError as fault:
                raise _unfit(new, fault.message, custom=kind.custom) from None
            if decoded is None:
                raise _unfit(new, "json: cannot unmarshal into Go value", custom=kind.custom)
            options.warnings.extend(decoded.warnings)
            return decoded.body

        owner = self._owner(kind, served, options, target.subresource)
        with _with_warnings(options.warnings):
            body = self._writer.change(
                kind,
                served,
                target.namespace,
                target.name,
                change,
                options,
                owner,
                shares=self._may_share(kind, served, target) and media != STRATEGIC,
            )
        return self._written(200, request, kind, served, body, options)

    def _may_share(self, kind: ServedKind, served: Served, target: RequestTarget) -> bool:
        """Whether a patch may share parts with the stored object, because no default is missing in any of them.

        Strategies of built-in kinds change objects in place.
        """
        entry = self._cluster.find(kind, target.namespace, target.name)
        return kind.custom and served.name == kind.storage and entry is not None and entry.epoch == kind.epoch

    def _apply(
        self, request: ApiRequest, kind: ServedKind, served: Served, target: RequestTarget, options: WriteOptions
    ) -> ApiResponse:
        if target.subresource:
            self._cluster.get(kind, target.namespace, target.name)  # a missing object comes before a bad body
        config, warnings = decode_configuration(request, kind, served, target, options)
        options.warnings.extend(warnings)
        owner = Owner(options.manager, "Apply", kind.api_version(served.name), target.subresource)
        now = self._cluster.now()
        ignored = ignored_parts(kind, served, target.subresource)

        def convert(old: Object, value: Object, source: str, target: str) -> Object:
            if kind.conversion is None or source == target:
                return value
            versions = (kind.versions[each.rpartition("/")[2]] for each in (source, target))
            metadata = {**value["metadata"], "managedFields": old["metadata"]["managedFields"]}
            return without_managed_fields(self._cluster.convert(kind, {**value, "metadata": metadata}, *versions))

        def change(old: Object) -> Object:
            if kind.custom and (problem := misfit(content_of(old), served.node)):
                raise internal(f"failed to create typed live object: {problem}")
            if not kind.conversion and (problem := version_misfit(old, config, served, kind.versions)):
                raise internal(f"failed to convert new object: {problem}")
            merged = apply_configuration(
                old,
                config,
                schemas_of(kind),
                owner,
                now,
                force=options.force,
                ignored=ignored,
                convert=partial(convert, old),
            )
            if json_equal(without_managed_fields(merged), without_managed_fields(old)):
                return merged  # not even the defaults of this version are set
            emptied = {name: value for name, value in merged["metadata"].items() if name in EMPTY and not value}
            body = convert_object(merged, kind, served, "Ignore", applied=True).body
            body["metadata"] |= emptied
            return body

        if self._cluster.find(kind, target.namespace, target.name) is not None or target.subresource:
            body = self._writer.change(
                kind, served, target.namespace, target.name, change, options, owner, tracked=False
            )
            return self._written(200, request, kind, served, body, options)
        if config["metadata"].get("uid"):
            given = config["metadata"]["uid"]
            why = f"uid mismatch: the provided object specified uid {given}, and no existing object was found"
            raise conflict(kind.group, kind.plural, target.name, why)
        nothing = {"apiVersion": kind.api_version(served.name), "kind": kind.kind, "metadata": {}}
        new = change(nothing)
        new["metadata"].pop("resourceVersion", None)
        made = self._writer.create(kind, served, target.namespace, new, options, None)
        return self._written(201, request, kind, served, made, options)

    def _owner(self, kind: ServedKind, served: Served, options: WriteOptions, subresource: str = "") -> Owner:
        return Owner(options.manager, "Update", kind.api_version(served.name), subresource)

    def _written(
        self, code: int, request: ApiRequest, kind: ServedKind, served: Served, body: Object, options: WriteOptions
    ) -> ApiResponse:
        headers = _warnings(options.warnings)
        view = view_of(self._cluster, request, kind, served, single=True)
        metadata = body["metadata"]
        entry = self._cluster.find(kind, metadata.get("namespace", ""), metadata["name"])
        stored = entry is not None and str(entry.version) == metadata.get("resourceVersion")
        if entry is not None and stored and not options.dry_run:
            # The stored form is already encoded.
            return json_response(code, view.one(entry), headers)
        if view.form is Form.METADATA:
            body = {"kind": "PartialObjectMetadata", "apiVersion": "meta.k8s.io/v1", "metadata": metadata}
        return json_response(code, encode_json(body), headers)

    # -- deletes -------------------------------------------------------------------------------------------------

    def _delete(self, request: ApiRequest, kind: ServedKind, served: Served, target: RequestTarget) -> ApiResponse:
        options = delete_options(request, decode_options(request.body, request.header("content-type")))
        warnings: list[str] = []
        with _with_warnings(warnings):
            body, gone = self._delete_one(kind, served, target.namespace, target.name, options, warnings)
        if not gone or kind.strategy.returns_deleted:
            return json_response(202 if options.cascades and not gone else 200, encode_json(body), _warnings(warnings))
        details: dict[str, Any] = {"name": target.name, "kind": kind.plural, "uid": body["metadata"]["uid"]}
        if kind.group:
            details["group"] = kind.group
        status = {"kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Success", "details": details}
        return json_response(200, encode_json(status), _warnings(warnings))

    async def _delete_collection(
        self, request: ApiRequest, kind: ServedKind, served: Served, target: RequestTarget
    ) -> ApiResponse:
        """Delete what a list with the same options has, and answer with that list."""
        options = delete_options(request, decode_options(request.body, request.header("content-type")))
        entries, metadata = await list_page(self._cluster, kind, target.namespace, list_options(request))
        view = ObjectView(self._cluster, kind, served, Form.WHOLE)
        items = [await self._settle(partial(view.item, each)) for each in entries]
        warnings: list[str] = []

        def delete(entry: Entry) -> None:
            # Looked for in each attempt, because it may go while a webhook is asked.
            if self._cluster.find(kind, entry.namespace, entry.name) is not None:
                self._delete_one(kind, served, entry.namespace, entry.name, options, warnings)

        with _with_warnings(warnings):
            for entry in entries:
                await self._settle(partial(delete, entry))
        return json_response(200, list_body(kind, served, Form.WHOLE, metadata, items), _warnings(warnings))

    def _delete_one(
        self, kind: ServedKind, served: Served, namespace: str, name: str, options: DeleteOptions, warnings: list[str]
    ) -> tuple[Object, bool]:
        entry = self._deleter.deletable(kind, namespace, name, options)
        old = self._cluster.decode(entry, kind, served)
        admission = Admission(self._cluster, kind, served, old, "", options.dry_run, warnings)
        admission.validate(None, MUTATING)
        admission.validate(None)
        return self._deleter.mark(kind, served, entry, options.propagation, dry_run=options.dry_run)


@contextmanager
def _with_warnings(warnings: Sequence[str]) -> Iterator[None]:
    """Add the warnings to error responses."""
    try:
        yield
    except StatusError as fault:
        fault.headers = [*fault.headers, *_warnings(warnings)]
        raise


def _warnings(texts: Sequence[str]) -> list[tuple[str, str]]:
    """Build the headers: each text once, and none with a control character."""
    usable = (text for text in dict.fromkeys(texts) if text and not _CONTROL.search(text))
    return [("Warning", '299 - "{}"'.format(text.replace("\\", "\\\\").replace('"', '\\"'))) for text in usable]


def _unfit(new: Any, why: str, *, custom: bool) -> StatusError:
    """422: the result of a patch is not a valid object."""
    # Custom resources are maps in Go, whose members are encoded in their order.
    shown = encode_json(new, ordered=True).decode() if custom else format_value(new)
    words = f"Invalid value: {format_value(shown)}: {why}"
    return invalid("", "", "", [FieldCause("patch", "FieldValueInvalid", words)])


def _check_patched_type(new: Object, kind: ServedKind, served: Served, name: str) -> None:
    """Refuse a patch that changes or removes the type of a custom resource.

    :raises StatusError: 422 or 500.
    """
    if not new.get("kind"):
        shown = encode_json(new, ordered=True).decode()
        raise _unfit(new, f"Object 'Kind' is missing in '{shown}'", custom=True)
    if not new.get("apiVersion"):
        why = "Object 'apiVersion' is missing in 'object has no apiVersion field'"
        details = {"causes": [{"message": why}]}
        raise StatusError(500, "InternalError", f"Internal error occurred: {why}", details)
    for field, expected in (("kind", kind.kind), ("apiVersion", kind.api_version(served.name))):
        given = new.get(field)
        if isinstance(given, str) and given and given != expected:
            words = f"Invalid value: {format_value(given)}: must be {expected}"
            group = str(new.get("apiVersion") or "").rpartition("/")[0]
            raise invalid(group, str(new.get("kind")), name, [FieldCause(field, "FieldValueInvalid", words)])
