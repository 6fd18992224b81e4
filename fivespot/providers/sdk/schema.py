"""Derive the CustomResourceDefinition of a provider's kind from its spec model."""

from __future__ import annotations

from dataclasses import dataclass
from functools import lru_cache
from typing import Annotated, Any, Final, Optional

from pydantic import BaseModel, Field, create_model

from fivespot.api.names import LABEL_CLUSTERCTL, LABEL_CLUSTERCTL_MOVE, PROVIDER_GROUP
from fivespot.api.overrides import Overrides, OverrideStatuses
from fivespot.api.types import UNOBSERVED_STATUS, ApiModel, ScheduleStatus
from fivespot.runtime.crd import Column, CrdVersion, crd

_READY: Final = '.status.conditions[?(@.type=="Ready")]'

_OVERRIDES: Final = "Decisions for a time, over what the schedule says. Of those that have started and not ended, the \
one that started last decides; of two that started at once, the one whose name comes last."
_STATUSES: Final = "The state of each override."
_SPEC: Final = "The times at which machines should exist."
_STATUS: Final = "The current verdict, and the time of its next change."
_NO_SOURCE: Final = {"use_attribute_docstrings": False}
"""For a generated model, whose source pydantic would otherwise search for in every loaded module."""


@dataclass(frozen=True, slots=True)
class Kind:
    """The inputs from which a CRD is generated."""

    kind: str
    plural: str
    version: str
    spec: type[BaseModel]
    status: type[ScheduleStatus]
    description: str
    short_names: tuple[str, ...]
    columns: tuple[Column, ...]
    overrides: bool
    show_ready: bool = False


@lru_cache(maxsize=32)
def spec_model(spec: type[BaseModel], *, overrides: bool) -> type[BaseModel]:
    """Return the model of the whole ``spec``: the provider's own fields, and those that the kit adds."""
    if not overrides or "overrides" in spec.model_fields:
        return spec
    optional = Annotated[Overrides | None, Field(description=_OVERRIDES)]
    return create_model(
        spec.__name__,
        __base__=spec,
        __module__=spec.__module__,
        __doc__=spec.__doc__,
        __cls_kwargs__=_NO_SOURCE,
        overrides=(optional, None),
    )


def kind_definition(kind: Kind) -> dict[str, Any]:
    """Return the CustomResourceDefinition.

    :raises SchemaError: a field has no schema; the text names it.
    """
    definition = crd(
        group=PROVIDER_GROUP,
        kind=kind.kind,
        plural=kind.plural,
        singular=kind.kind.lower(),
        short_names=kind.short_names,
        columns=(
            Column("Active", "boolean", ".status.active"),
            *kind.columns,
            Column("NextTransition", "string", ".status.nextTransitionTime"),
            Column("Age", "date", ".metadata.creationTimestamp"),
            Column("Reason", "string", f"{_READY}.reason", priority=1),
            Column("Message", "string", f"{_READY}.message", priority=1),
            # Last, because scripts cut the other columns by their position.
            *([Column("Ready", "string", f"{_READY}.status")] if kind.show_ready else ()),
        ),
        # `clusterctl move` takes the kind along.
        labels={LABEL_CLUSTERCTL: "", LABEL_CLUSTERCTL_MOVE: ""},
        versions=(CrdVersion(kind.version, _root_model(kind)),),
    )
    _default_to_unobserved(definition["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["properties"]["status"])
    return definition


def _default_to_unobserved(status: dict[str, Any]) -> None:
    """Give ``status`` a default that holds no verdict, for which ``active`` has to be optional.

    The API server refuses a default that lacks a required field or breaks a rule. It also adds the defaults of the
    fields, and that of ``active`` would be a verdict.
    """
    defaulted = any("default" in member for member in status["properties"].values())
    if status.get("required") == ["active"] and not defaulted and "x-kubernetes-validations" not in status:
        del status["required"]
        status["default"] = {**UNOBSERVED_STATUS}


@lru_cache(maxsize=32)
def _root_model(kind: Kind) -> type[BaseModel]:
    status: type[BaseModel] = kind.status
    if kind.overrides and "overrides" not in status.model_fields:
        optional = Annotated[OverrideStatuses | None, Field(description=_STATUSES)]
        status = create_model(
            status.__name__,
            __base__=status,
            __doc__=status.__doc__,
            __cls_kwargs__=_NO_SOURCE,
            overrides=(optional, None),
        )
    optional_status: Any = Optional[status]  # noqa: UP045 - a value, which `|` would make for a name only
    return create_model(
        kind.kind,
        __base__=ApiModel,
        __doc__=kind.description,
        __cls_kwargs__=_NO_SOURCE,
        spec=(kind.spec, Field(description=_SPEC)),
        status=(optional_status, Field(default=None, description=_STATUS)),
    )
