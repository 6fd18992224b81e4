"""Pass on the ``SpecWarnings`` of the schedules that one builds on, since machines show only their own schedule. Pure.

The condition has a type of its own so that ``doctor`` can leave it out. The mistake is reported at the schedule that
has it, and a tenant cannot repair one of another namespace.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Final

from fivespot.providers.graph import ReferenceGraph
from fivespot.providers.references import Target, section
from fivespot.providers.sdk.status import SPEC_WARNINGS, advice_text
from fivespot.runtime.objects import Condition, find_condition

INHERITED_WARNINGS: Final = "InheritedWarnings"

_FOREIGN: Final = f"a mirrored schedule of another namespace has {SPEC_WARNINGS}; ask its owner to check its spec"
"""All that a tenant is told. Names, dates and messages in other namespaces are not the tenant's to see."""


def inherited_warnings(graph: ReferenceGraph) -> tuple[Condition, ...]:
    """Return the condition for the root of a graph, if a schedule at any depth below it has ``SpecWarnings``."""
    warned = {
        target: str(found.get("message", ""))
        for target, body in graph.objects.items()
        if (found := find_condition(section(body, "status").get("conditions"), SPEC_WARNINGS))
        and found.get("status") == "True"
    }
    message = advice_text(list(_below(graph, graph.root, warned, set()))) if warned else ""
    return (Condition(INHERITED_WARNINGS, "True", INHERITED_WARNINGS, message),) if message else ()


def _below(graph: ReferenceGraph, schedule: Target, warned: Mapping[Target, str], seen: set[Target]) -> Iterator[str]:
    """Yield each warning below a schedule once. One of another namespace is put down to the mirror that leads there."""
    is_root = schedule == graph.root
    for member in graph.targets if is_root else graph.edges.get(schedule, ()):
        if member.namespace != graph.root.namespace:
            if graph.leads_to(member, warned):
                yield _FOREIGN if is_root else f"{schedule}: {_FOREIGN}"
        elif member not in seen:
            seen.add(member)
            if member in warned:
                yield f"{member}: {warned[member]}"
            yield from _below(graph, member, warned, seen)
