"""Random days with hostile input: every kind of bad answer, damaged watch streams, and a tenant's malicious objects."""

from __future__ import annotations

from dataclasses import dataclass
from random import Random
from typing import Final

import msgspec

from fivespot.apiserver import ApiRequest, ApiResponse, Handler
from fivespot.runtime import Key, merge_patch
from fivespot.testing.faults import Fault, Rule
from fivespot.testing.faults.streams import EditedStream
from support.fleet import HOSTILE_NAMESPACE, SCHEDULED_MACHINES, SWITCHES, add_machine

from .answers import ANSWERS, FALSE_NOT_FOUND, OfManagers
from .random_day import RandomDay, Step

__all__ = ["HostileDay"]

_VALUES: Final = (
    b"[" * 1600 + b"]" * 1600,
    b'{"a":' * 300 + b"1" + b"}" * 300,
    b"1e308",
    b"9223372036854775807",
    rb'"\u0000\u001b\u202e"',
    b'"%s"' % (b"a" * 70_000),
    b"[null]",
)
_JUNK: Final = (b"{}", b"[]", b"\xff\xfe", b"<html>", b'{"type":"MODIFIED","object":1}', b'{"type":"?","object":{}}')


@dataclass(frozen=True)
class _DamagedLines:
    """A fifth of the lines of a watch are cut short or replaced by junk."""

    random: Random

    async def apply(self, request: ApiRequest, handler: Handler) -> ApiResponse:
        response = await handler(request)
        if isinstance(response.body, bytes):
            return response
        return ApiResponse(response.status, response.headers, EditedStream(response.body, self._damage))

    def _damage(self, line: bytes) -> bytes:
        if self.random.random() >= 0.2:
            return line
        return self.random.choice((*_JUNK, line[: len(line) // 2])) + b"\n"


class HostileDay(RandomDay):
    """A random day with hostile input among its events. All invariants hold.

    :cvar answers: an endless body is left to ``answers.py``: reading it up to the size limit again and again would take
        most of the day's CPU time. A false NotFound cannot be told from a true one, so it breaks invariants of timing.
    """

    answers = tuple(answer for answer in ANSWERS if answer not in ("endless", FALSE_NOT_FOUND))

    async def _begin(self) -> None:
        await self.cluster.namespace(HOSTILE_NAMESPACE)
        await super()._begin()

    def _steps(self) -> list[tuple[int, Step]]:
        return [*super()._steps(), (3, self._answer), (1, self._damage_watches), (1, self._attack)]

    async def _answer(self, _: str) -> None:
        answer = self._random.choice(self.answers)
        verb = self._random.choice(("create", "patch", "update", "delete", "get", "watch"))
        self._log(f"half of the requests to {verb} get the answer {answer}")
        self._inject(ANSWERS[answer], verb)

    async def _damage_watches(self, _: str) -> None:
        self._log("half of the new watches have damaged lines")
        self._inject(_DamagedLines(Random(self._random.random())), "watch")

    def _inject(self, fault: Fault, verb: str) -> None:
        self.cluster.faults.replace([Rule(OfManagers(fault, once=False), verb=verb, probability=0.5)])
        self._faults_active = True

    async def _attack(self, _: str) -> None:
        """Have another tenant store a ScheduledMachine with a malicious value in place of the last one."""
        client = self.cluster.client
        for found in await client.list(SCHEDULED_MACHINES, HOSTILE_NAMESPACE, metadata_only=True):
            await client.delete(SCHEDULED_MACHINES, found.key, uid=found.head.uid)
        key, value = Key(HOSTILE_NAMESPACE, f"attack-{len(self.log)}"), self._random.choice(_VALUES)
        self._log(f"ScheduledMachine {key} holds {value[:20]!r}")
        await add_machine(self.system, key.name, "missing", kind=SWITCHES.kind, namespace=key.namespace)
        change = {"spec": {"bootstrapSpec": {"spec": {"x": msgspec.Raw(value)}}}}
        await client.patch(SCHEDULED_MACHINES, key, merge_patch(change))
