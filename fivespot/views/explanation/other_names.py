"""Adds to an explanation what only another name of the same server reports."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import replace

from fivespot.api import Reason
from fivespot.lending.doubts import ServersInDoubt
from fivespot.lending.health import Code, Problem
from fivespot.lending.servers import server_of
from fivespot.lending.status import mapping_at
from fivespot.runtime import ApiError, Object
from fivespot.views.explanation.explain import Explanation
from fivespot.views.explanation.verdict import Remedy, Settled
from fivespot.views.reader import ClusterReader
from fivespot.views.summaries import summarize_machine


class OtherNames:
    """Lists a namespace at most once, and only for a machine whose server seems to be back."""

    def __init__(self, reader: ClusterReader) -> None:
        self._reader = reader
        self._doubts: dict[str, ServersInDoubt] = {}

    async def with_doubt(self, machine: Object, explanation: Explanation) -> Explanation:
        """Return the explanation with a hand-back of its server that is not confirmed under another name."""
        if not explanation.health.back:
            return explanation
        server = server_of(mapping_at(machine.decode(truncate=True), "spec"))
        if server is None:
            return explanation
        doubts = await self._doubts_in(machine.key.namespace)
        other = doubts.reported_by(machine.key.namespace, server)
        if other is None or other == machine.key:
            return explanation
        message = f"jobs may still run on server {server}: its hand-back by {other} is not confirmed"
        remedy = Remedy("ExplainMachine", "to see how to check and confirm its server", f"fivespot why {other}")
        seemed_fine = explanation.settled is Settled.AS_WANTED
        return replace(
            explanation,
            settled=Settled.NOT_AS_WANTED if seemed_fine else explanation.settled,
            health=explanation.health.with_problem(Problem(Code.NOT_CONFIRMED, Reason.HANDBACK_NOT_CONFIRMED, message)),
            headline=f"{machine.key} is down, but {message}" if seemed_fine else f"{explanation.headline}; {message}",
            remedies=(remedy, *explanation.remedies),
        )

    async def _doubts_in(self, namespace: str) -> ServersInDoubt:
        if namespace not in self._doubts:
            machines: list[Object] = []
            # A user who may read only single objects still gets an answer.
            with suppress(ApiError):
                machines = await self._reader.machines(namespace)
            in_doubt = (obj for obj in machines if b'"unconfirmedHandbacks"' in obj.raw)
            self._doubts[namespace] = ServersInDoubt((obj.key, summarize_machine(obj).status) for obj in in_doubt)
        return self._doubts[namespace]
