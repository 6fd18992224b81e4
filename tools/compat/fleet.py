"""A set and a capacity."""

from __future__ import annotations

from fivespot.cli.setup.demo.pool import POOLS
from fivespot.contract.reclaim import ANNOTATION_EMERGENCY, ANNOTATION_RECLAIM, Emergency, Reclaim
from fivespot.runtime.objects import rfc3339

from . import Json
from .course import CAPACITIES, SETS, Course, at, lab
from .stored import SCHEDULED_MACHINES, read_stored


class Fleet(Course):
    """Holds, reclaims, kill switches and histories, and a pool with a peak and an override."""

    def bodies(self, member: Json) -> list[Json]:
        target = {"apiVersion": POOLS.api_version, "kind": POOLS.kind, "name": "lab"}
        capacity = {"activeValue": 3, "peaks": [{"schedule": member["schedule"], "value": 5}]}
        override = {"name": "off", "active": False, "from": rfc3339(at("02:00")), "until": rfc3339(at("02:30"))}
        return [
            lab(POOLS, replicas=0),
            lab(
                CAPACITIES, schedule=member["schedule"], scaleTargetRef=target, capacity=capacity, overrides=[override]
            ),
            lab(SETS, template={"spec": member}, hosts=[{"name": name} for name in ("lent", *_stops())]),
        ]

    async def change(self) -> None:
        for host, change in _stops().items():
            await self.patch(SCHEDULED_MACHINES, host, change)

    async def observe(self, time: str) -> Json:
        objects = await read_stored(self.system, SCHEDULED_MACHINES, SETS, CAPACITIES, POOLS)
        return {name: _state(body["status"]) for name, body in objects.items()}


def _stops() -> Json:
    """Return a merge patch for each host that does not simply follow the schedule, as the release encodes it."""
    annotations = {
        "held": {"cluster.x-k8s.io/paused": ""},
        "reclaimed": {ANNOTATION_RECLAIM: Reclaim("owner", at("02:00"), "an experiment").encode()},
        "reclaimed-forever": {ANNOTATION_RECLAIM: Reclaim("owner", now=True).encode()},
        "emergency": {ANNOTATION_EMERGENCY: Emergency(since=at("01:10"), reason="a game").encode()},
    }
    booking = Reclaim("owner", at("03:15"), start=at("02:30"), name="r-1")
    annotations["booked"] = {booking.key: booking.encode()}
    annotated = {host: {"metadata": {"annotations": each}} for host, each in annotations.items()}
    return {**annotated, "killed": {"spec": {"killSwitch": True}}}


def _state(status: Json) -> Json:
    # The columns of activations, late starts, hand-backs and late hand-backs.
    counts = status.get("history", {}).get("months", "").split()[2:6]
    return {"counts": counts} | {field: status[field] for field in ("phase", "ready", "replicas") if field in status}
