"""What the explanations of all kinds of objects have in common."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from enum import StrEnum
from typing import Final

from fivespot.lending.former_names import set_was_deleted
from fivespot.lending.health import Health
from fivespot.lending.problems import Code
from fivespot.runtime import Head
from fivespot.views.wording import sentence, spec_source

CLUSTERS: Final = "clusters.cluster.x-k8s.io"
MACHINES: Final = "machines.cluster.x-k8s.io"
"""The resources as the commands of remedies name them."""


class Settled(StrEnum):
    """The answer in one word."""

    AS_WANTED = "AsWanted"
    NOT_AS_WANTED = "NotAsWanted"
    CANNOT_TELL = "CannotTell"

    @classmethod
    def of(cls, health: Health) -> Settled:
        # A hand-back that is not confirmed is only a warning, but nobody knows that the server is as wanted.
        return cls.AS_WANTED if health.as_wanted and not health.not_confirmed else cls.NOT_AS_WANTED


@dataclass(frozen=True, slots=True)
class Remedy:
    """What to do about a problem, and a command that does it or shows more.

    :param code: a stable name for scripts; the wording of ``problem`` may change.
    :param solves: the problems for which it is the thing to do.
    :param optional: nobody has to do it while the machine has no problem.
    :param always_shown: it is shown even if another remedy is the thing to do.
    """

    code: str
    problem: str
    command: str
    solves: tuple[Code, ...] = ()
    optional: bool = False
    always_shown: bool = False

    def to_json(self) -> dict[str, str]:
        return {"code": self.code, "problem": self.problem, "command": self.command}

    @property
    def advice(self) -> str:
        """The sentence that introduces the command."""
        return sentence(self.problem).removesuffix(".") + ":"


def solving(remedies: Iterable[Remedy], *codes: Code) -> Iterator[Remedy]:
    """Yield the remedies as those for some problems."""
    return (replace(remedy, solves=codes) for remedy in remedies)


def edit_remedy(code: str, problem: str, namespace: str, target: str) -> Remedy:
    """Return the remedy that edits an object. The next apply of an unchanged manifest would undo that edit."""
    return Remedy(code, f"{problem} (change the manifest too)", f"kubectl -n {namespace} edit {target}")


def followable(remedies: Iterable[Remedy], machine: Head) -> Iterator[Remedy]:
    """Leave out the edits of a set that was deleted, which ignores them or is gone."""
    useless = edit_spec("", "", machine).command if set_was_deleted(machine) else None
    return (remedy for remedy in remedies if remedy.command != useless)


def edit_spec(code: str, problem: str, machine: Head) -> Remedy:
    """Return the remedy that edits a ScheduledMachine, or the set that writes it."""
    return edit_remedy(code, problem, machine.namespace, spec_source(machine))
