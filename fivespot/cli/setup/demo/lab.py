"""The scenario ``lab``: the README's story of forty servers that are lent for a night. Pure.

The script only does what people and hardware would do. The controllers do the rest, and the chapters read their numbers
and names from the board, so they stay true when the visitor interferes.
"""

from __future__ import annotations

from collections.abc import Callable
from datetime import date, datetime, timedelta
from typing import Final

from fivespot.cli.shared.board.model import Board
from fivespot.contract.reclaim import Reclaim
from fivespot.controllers.scheduledmachineset import SETS
from fivespot.lending.kinds import SCHEDULED_MACHINES
from fivespot.lending.state import State
from fivespot.runtime import Resource
from fivespot.testing.clusterapi import SimulatedHosts
from fivespot.views.summaries import LendingSummary
from fivespot.views.wording import listed, whose

from .sample import (
    HOURS,
    OWNER,
    STAND_INS,
    ZONE,
    Chapter,
    Json,
    OperatorAction,
    Scenario,
    embedded_spec,
    last_monday,
    manifest,
    midnight_of,
    remote_machine,
)

_SET: Final = "lab"
_SCHEDULE: Final = "lab-nights"
_SERVERS: Final = tuple(f"lab-{number}" for number in range(1, 41))
_OWNERS: Final = (OWNER, "climate@example.com", "genomics@example.com", "imaging@example.com", "robotics@example.com")
_KEPT_SERVER: Final = "lab-3"
_SILENT_SERVER: Final = "lab-24"


def scenario(today: date) -> Scenario:
    """Build the story of a Monday night shortly before ``today``, and of the week before that night."""
    midnight = midnight_of(_mid_month_monday(today))

    def monday(hour: int, minute: int) -> datetime:
        return midnight + timedelta(hours=hour, minutes=minute)

    def tuesday(hour: int, minute: int) -> datetime:
        return monday(hour, minute) + timedelta(days=1)

    # The visitor waits while the controllers run the past week, and each lending adds to that wait.
    # So the past week is a pilot with one server of each owner, and the others are added on the day of the story.
    pilot = _SERVERS[: len(_OWNERS)]
    all_hosts = {"spec": {"hosts": [_host(name) for name in _SERVERS]}}
    start = monday(18, 50)
    hosts = SimulatedHosts()
    silent_host = hosts[_address_of(_SILENT_SERVER)]
    return Scenario(
        hosts=hosts,
        start=start,
        past=timedelta(days=7),
        bodies=[_schedule(), _set(pilot)],
        actions=[
            OperatorAction(monday(18, 30), "kubectl apply -f lab.yaml", SETS, _SET, all_hosts),
            _keep_server(monday(21, 30), until=tuesday(12, 0)),
            _set_teardown(tuesday(6, 44), "Never", "loses its network", lambda: silent_host.fail("cut off")),
            _set_teardown(tuesday(17, 0), "Succeed", "answers again", silent_host.recover),
        ],
        idle=[(monday(19, 12), monday(21, 27)), (monday(21, 44), tuesday(6, 42))],
        example_machine=_SILENT_SERVER,
        chapters=[
            Chapter(start, _before_the_night),
            Chapter(monday(19, 0), _joining),
            Chapter(monday(21, 31), _kept_by_owner),
            Chapter(tuesday(6, 42), _handing_back),
            Chapter(tuesday(7, 1), _morning, f"fivespot why {_SILENT_SERVER}; fivespot report --by owner"),
            Chapter(tuesday(17, 0), _afterwards, "fivespot report --by owner"),
        ],
    )


def _mid_month_monday(today: date) -> date:
    """Return a recent Monday whose month has the week before and the week after it, because reports go by month."""
    monday = last_monday(today)
    while not 8 <= monday.day <= 21:
        monday = last_monday(monday)
    return monday


def _schedule() -> tuple[Resource, Json]:
    window = {"days": ["mon-fri"], "start": "19:00", "end": "07:00"}
    return manifest(HOURS, _SCHEDULE, {"timezone": ZONE, "windows": [window]})


def _set(servers: tuple[str, ...]) -> tuple[Resource, Json]:
    spec = {
        "clusterName": "prod",
        "schedule": {"apiVersion": HOURS.api_version, "kind": HOURS.kind, "name": _SCHEDULE},
        "gracefulShutdownTimeout": "2m",
        "nodeDrainTimeout": "10m",
        "handback": {"deadline": "0s", "enforceOnHost": True},
        "bootstrapSpec": embedded_spec(STAND_INS.bootstrap, {"version": "v1.34.4+k0s.0"}),
        "infrastructureSpec": remote_machine({"deleteAfterSeconds": 60}),
    }
    return manifest(SETS, _SET, {"template": {"spec": spec}, "hosts": [_host(name) for name in servers]})


def _host(name: str) -> Json:
    index = _SERVERS.index(name)
    # Each server takes a little longer to join than the one before, so that the visitor sees the count rise.
    infrastructure = {"address": _address_of(name), "createAfterSeconds": 90 + 5 * index}
    return {"name": name, "owners": {"users": [_owner_of(name)]}, "infrastructure": infrastructure}


def _address_of(server: str) -> str:
    return f"198.51.100.{_SERVERS.index(server) + 1}"


def _owner_of(server: str) -> str:
    return _OWNERS[_SERVERS.index(server) % len(_OWNERS)]


def _keep_server(at: datetime, *, until: datetime) -> OperatorAction:
    reclaim = Reclaim(by=_owner_of(_KEPT_SERVER), until=until, reason="long experiment", name="experiment")
    command = f'fivespot reclaim {_KEPT_SERVER} --until 12:00 --reason "{reclaim.reason}"'
    change = {"metadata": {"annotations": {reclaim.key: reclaim.encode()}}}
    return OperatorAction(at, command, SCHEDULED_MACHINES, _KEPT_SERVER, change)


def _set_teardown(at: datetime, outcome: str, event: str, on_host: Callable[[], None]) -> OperatorAction:
    """Tell the simulated infrastructure provider how its clean-up of the silent server ends."""
    change = {"spec": {"delete": outcome}}
    remark = f"# the simulated server {_SILENT_SERVER} {event}"
    return OperatorAction(at, remark, STAND_INS.machine, _SILENT_SERVER, change, on_host)


def _servers(board: Board) -> list[LendingSummary]:
    return [row for row in board.machines.values() if row.name in _SERVERS]


def _lent(board: Board) -> str:
    servers = _servers(board)
    return f"{sum(row.health.state is State.UP for row in servers)} of {len(servers)} servers"


def _back(board: Board) -> str:
    servers = _servers(board)
    return f"{sum(row.health.back for row in servers)} of {len(servers)} servers"


def _before_the_night(board: Board) -> str:
    return (
        "A lab lends its servers to a cluster from 19:00 to 07:00. "
        f"Last week it tried {len(_OWNERS)} of them, and tonight it lends all {len(_servers(board))}."
    )


def _joining(board: Board) -> str:
    return f"The schedule opened at 19:00, and {_lent(board)} have joined the cluster."


def _kept_by_owner(board: Board) -> str:
    return (
        f"{_owner_of(_KEPT_SERVER)} needs {_KEPT_SERVER} tonight, and takes it back. "
        f"{_lent(board)} work on through the night."
    )


def _handing_back(board: Board) -> str:
    return (
        "The drain begins at 06:48. Then a guard on each server stops what is left, and confirms that it is free. "
        f"Back: {_back(board)}."
    )


def _morning(board: Board) -> str:
    unconfirmed = [f"{row.name} ({whose(row.owners)})" for row in _servers(board) if row.health.not_confirmed]
    return f"{_back(board)} are back. Unreachable, and left to its guard: {listed(unconfirmed) or 'none'}."


def _afterwards(board: Board) -> str:
    return f"The lab goes on night after night; space skips ahead. Lent: {_lent(board)}."
