"""The board: its rows, its lines about changes, and its picture."""

from __future__ import annotations

import io
import json
import re
from datetime import datetime
from typing import Any

import pytest
from rich.console import Console

from fivespot.cli.setup.demo.sample import HOURS
from fivespot.cli.shared.board.feed import ActivityFeed
from fivespot.cli.shared.board.keys import DOWN, ENTER, PAGE_DOWN, UP, split_keys
from fivespot.cli.shared.board.model import Board
from fivespot.cli.shared.board.view import BoardView, Frame
from fivespot.cli.shared.zones import in_one_zone
from fivespot.contract.reclaim import ANNOTATION_RECLAIM
from fivespot.lending import kinds
from fivespot.lending.kinds import SCHEDULED_MACHINES
from fivespot.runtime import Change, ChangeType, Key, Object, Resource
from fivespot.testing.clusterapi.core import MACHINES

Json = dict[str, Any]
WEB = Key("default", "web-1")


class Told:
    """A board, what it said, and a way to change what it sees."""

    def __init__(self) -> None:
        self.feed = ActivityFeed(lambda: "Mon 08:00:00")
        self.board = Board(self.feed.saw, lambda instant: f"{instant:%H:%M}")

    def see(self, resource: Resource, name: str, *, deleted: bool = False, **fields: Any) -> None:
        metadata = {"name": name, "uid": "u1", "resourceVersion": "1", **fields.pop("metadata", {})}
        if resource.namespaced:
            metadata["namespace"] = "default"
        body = {"apiVersion": resource.api_version, "kind": resource.kind, "metadata": metadata, **fields}
        kind = ChangeType.DELETED if deleted else ChangeType.MODIFIED
        change = Change(kind, Object.parse(json.dumps(body).encode()))
        if resource in kinds.LENDABLE:
            self.board.lending_changed(kinds.LENDABLE[resource], change)
        elif resource == MACHINES:
            self.board.cluster_machine_changed(change)
        else:
            self.board.schedule_changed(resource.kind, change)

    @property
    def lines(self) -> list[str]:
        return [f"{line.about} {line.text}" for line in self.feed.lines]


def conditions(**statuses: str) -> list[Json]:
    return [{"type": type_, "status": status, "reason": "R", "message": "m"} for type_, status in statuses.items()]


@pytest.fixture
def told() -> Told:
    return Told()


def see_everything(told: Told) -> None:
    told.see(
        HOURS,
        "office-hours",
        status={
            "active": True,
            "nextTransitionTime": "2026-11-23T17:00:00Z",
            "conditions": [{"type": "Ready", "status": "True", "reason": "WindowOpen", "message": "closes at six"}],
        },
    )
    told.see(
        SCHEDULED_MACHINES,
        "web-1",
        spec={"schedule": {"name": "office-hours"}},
        status={
            "phase": "Active",
            "message": "waiting",
            "conditions": conditions(Ready="False", Scheduled="True", Stalled="Unknown", UpToDate="True"),
        },
    )
    owner = {"apiVersion": "v1", "kind": "ScheduledMachine", "name": "web-1", "uid": "u1", "controller": True}
    status = {"phase": "Running", "nodeRef": {"name": "node-1"}, "conditions": conditions(NodeReady="True")}
    told.see(MACHINES, "web-1", metadata={"ownerReferences": [owner]}, status=status)


def test_each_state_is_said_once_however_often_it_is_written(told: Told) -> None:
    see_everything(told)
    see_everything(told)
    assert told.lines == [
        "TimeBasedSpotSchedule/office-hours active (WindowOpen): closes at six",
        "ScheduledMachine/web-1 Active (R): waiting",
        "Machine/web-1 Running",
        "Node/node-1 ready",
    ]


def test_a_new_message_updates_the_row_without_a_line(told: Told) -> None:
    see_everything(told)
    told.see(
        SCHEDULED_MACHINES,
        "web-1",
        spec={"schedule": {"name": "office-hours"}},
        status={"phase": "Active", "message": "still waiting", "conditions": conditions(Ready="False")},
    )
    assert len(told.lines) == 4
    assert told.board.machines[WEB].headline.endswith("still waiting")


def test_what_has_no_status_yet_is_not_spoken_of(told: Told) -> None:
    told.see(HOURS, "office-hours")
    told.see(SCHEDULED_MACHINES, "web-1", spec={"schedule": {"name": "office-hours"}})
    assert told.lines == []
    assert [row.active for row in told.board.schedules.values()] == [None]


def test_what_goes_leaves_the_board_and_may_come_again(told: Told) -> None:
    see_everything(told)
    told.see(MACHINES, "web-1", metadata={"deletionTimestamp": "2026-11-23T17:00:00Z"})
    told.see(MACHINES, "web-1", deleted=True)
    assert told.board.cluster_machine(told.board.machines[WEB]) is None
    told.see(MACHINES, "web-1", status={"phase": "Running"})
    assert told.lines[-3:] == ["Machine/web-1 Deleting", "Machine/web-1 gone", "Machine/web-1 Running"]


def picture(told: Told, width: int = 80, height: int = 24, *, keys: str = "") -> str:
    screen = io.StringIO()
    console = Console(width=width, height=height, file=screen, force_terminal=True, color_system=None)
    view = BoardView(told.board, told.feed, console)
    for key in split_keys(keys):
        view.actions[key]()
    now = datetime.fromisoformat("2026-11-23T08:00:00Z")
    console.print(view.picture(Frame(now, "Monday 08:00", "q quit", guide=["next", "$ fivespot tree"])))
    return screen.getvalue()


@pytest.mark.parametrize("width", [10, 80, 160])
@pytest.mark.parametrize("height", [2, 10, 24])
def test_the_picture_fills_the_screen_and_holds_what_matters(told: Told, width: int, height: int) -> None:
    see_everything(told)
    shown = picture(told, width, height)
    lines = shown.splitlines()
    assert max(map(len, lines)) <= width
    assert (len(lines), lines[-1]) == (height, "q quit")
    if width >= 80 and height >= 10:
        assert all(text in shown for text in ("Monday 08:00", "+ office-hours", "17:00", "Running  ready", "~ web-1"))


def test_names_are_sorted_as_people_count(told: Told) -> None:
    for number in (39, 4, 40):
        told.see(SCHEDULED_MACHINES, f"m-{number}", status={"phase": "Active"})
        told.see(HOURS, f"s-{number}", status={"active": True})
    shown = picture(told)
    for letter in "ms":
        assert shown.index(f"{letter}-4 ") < shown.index(f"{letter}-39 ") < shown.index(f"{letter}-40 ")


def test_of_a_fleet_the_failed_machines_come_first_and_keys_reach_the_rest(told: Told) -> None:
    for number in range(100):
        status = {"phase": "Error" if number == 50 else "Active", "message": f"cause {number}"}
        told.see(SCHEDULED_MACHINES, f"m-{number:02}", status=status)
        told.see(HOURS, f"s-{number:02}", status={"active": True})
    first = picture(told)
    assert first.index("! m-50") < first.index("~ m-00")
    assert "! 1 with a problem" in first
    assert "~>m-98" in picture(told, keys=PAGE_DOWN * 20 + UP)
    assert "+ s-04" not in first
    assert "+ s-04" in picture(told, keys="s")


@pytest.mark.parametrize("phases", [["Active"] * 40, ["Active", "Inactive"] * 6])
def test_equal_rows_fold_and_the_cursor_still_reaches_each(told: Told, phases: list[str]) -> None:
    for number, phase in enumerate(phases):
        told.see(SCHEDULED_MACHINES, f"m-{number:02}", status={"phase": phase})
    rows = re.findall(r"^\S[ >](m-\d+) .*and (\d+) more", picture(told), re.MULTILINE)
    assert len(rows) == len(set(phases))
    assert sum(1 + int(more) for _, more in rows) == len(phases)
    assert f">m-{len(phases) - 1}" in picture(told, keys=PAGE_DOWN * 5)


@pytest.mark.long(in_ci=[0])
@pytest.mark.parametrize("failed", [2, 25])
def test_a_problem_stays_on_a_small_screen_wherever_the_cursor_is(told: Told, failed: int) -> None:
    for number in range(40):
        status = {"phase": "Error" if number < failed else "Active", "message": f"cause {number}"}
        told.see(SCHEDULED_MACHINES, f"m-{number:02}", status=status)
    for number in range(40):
        shown = picture(told, keys=DOWN * (number + 1))
        assert f">m-{number:02}" in shown
        assert re.findall(r"^![ >](m-\d+)", shown, re.MULTILINE)[:2] == ["m-00", "m-01"]


@pytest.mark.parametrize("height", [18, 24])
def test_rows_with_one_cause_share_a_line_and_the_cursor_reaches_each(told: Told, height: int) -> None:
    for number in range(12):
        status = {"phase": "Error", "message": f"{'a long way ' * 6}to the cause of m-{number:02}"}
        told.see(SCHEDULED_MACHINES, f"m-{number:02}", status=status)
    shown = picture(told, height=height)
    assert re.findall(r"^![ >](m-\d+)", shown, re.MULTILINE) == ["m-00"]
    assert all(text in " ".join(shown.split()) for text in ("11 more", "to the cause of m-00", "! 12 with a problem"))
    for number in range(12):
        assert f">m-{number:02}" in picture(told, height=height, keys=DOWN * (number + 1))


def test_a_late_server_is_shown_even_if_other_problems_would_fill_the_screen(told: Told) -> None:
    for number in range(39):
        told.see(SCHEDULED_MACHINES, f"m-{number}", status={"phase": "Error", "message": f"cause {number}"})
    told.see(SCHEDULED_MACHINES, "m-39", status={"phase": "ShuttingDown", "conditions": conditions(Late="True")})
    assert "! m-39" in picture(told)


def test_a_row_with_a_problem_names_its_owners_without_their_escape_sequences(told: Told) -> None:
    owners = {"users": ["optics@example.com"], "groups": ["staff\x1b[2J"]}
    told.see(SCHEDULED_MACHINES, "web-1", spec={"owners": owners}, status={"phase": "Error", "message": "long " * 40})
    assert "optics@example.com, staff" in picture(told)
    assert "\x1b" not in picture(told)


@pytest.mark.parametrize("status", [7, [], {"conditions": 7}, {"active": "yes", "nextTransitionTime": "9999-99"}])
def test_a_status_of_any_shape_is_shown_as_no_verdict(told: Told, status: object) -> None:
    told.see(HOURS, "odd", status=status)
    assert "no verdict" in picture(told)


def test_a_provider_can_inject_neither_markup_nor_escape_sequences(told: Told) -> None:
    ready = {"type": "Ready", "status": "True", "message": "[/red]\x1b[2J\nend"}
    told.see(HOURS, "hostile", status={"active": True, "conditions": [ready]})
    assert "[/red] [2J end" in picture(told)
    assert "\x1b" not in picture(told)


def test_escape_sequences_are_not_taken_for_letters() -> None:
    assert split_keys("k\x1bOB\x1b[1;5q\r") == ["k", DOWN, "\x1b[1;5q", ENTER]


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("closes Mon 2026-11-30 16:00 America/New_York = 2026-11-30T21:00:00Z", "closes 21:00"),
        ("until 2026-11-30T21:00:00Z; then", "until 21:00; then"),
        ("opens Sun 2027-03-28 02:30 Europe/Berlin (clock change) = 2027-03-28T01:00:00Z", "opens 01:00"),
        ("no instant: 2026-99-99T21:00:00Z", "no instant: 2026-99-99T21:00:00Z"),
        ("", ""),
    ],
)
def test_instants_in_messages_are_shown_in_one_zone(text: str, expected: str) -> None:
    assert in_one_zone(text, lambda instant: f"{instant:%H:%M}") == expected


def test_an_instant_is_read_with_its_offset(told: Told) -> None:
    see_everything(told)
    [following] = (row.next for row in told.board.schedules.values())
    assert following == datetime.fromisoformat("2026-11-23T18:00:00+01:00")


def test_a_machine_that_is_not_launchable_says_so_although_it_is_as_wanted(told: Told) -> None:
    launchable = {"type": "Launchable", "status": "False", "message": "no such Cluster"}
    status = {"phase": "Inactive", "conditions": [*conditions(Ready="True"), launchable]}
    told.see(SCHEDULED_MACHINES, "typo", status=status)
    [row] = told.board.machines.values()
    assert "no such Cluster" in row.headline
    assert "no such Cluster" in told.lines[-1]


def test_lateness_and_a_reclaim_get_one_line_each_and_stay_in_the_row(told: Told) -> None:
    annotations = {ANNOTATION_RECLAIM: '{"by":"ops","until":"2026-11-23T17:00:00Z","reason":"disk"}'}
    words = "reclaimed by ops until 2026-11-23T17:00:00Z: disk"
    reclaimed = {"type": "Scheduled", "status": "False", "reason": "Reclaimed", "message": words}
    late = {"type": "Late", "status": "True", "reason": "HandbackOverdue", "message": "not gone"}
    headlines = []
    for reported in ([reclaimed], [reclaimed, late], [reclaimed, late]):
        status = {"phase": "ShuttingDown", "message": "draining", "conditions": reported}
        told.see(SCHEDULED_MACHINES, "web-1", metadata={"annotations": annotations}, status=status)
        headlines.append(told.board.machines[WEB].headline)
    assert [line.partition(" ")[2] for line in told.lines[1:]] == [
        "reclaimed by ops until 17:00: disk",
        "late (HandbackOverdue): not gone",
    ]
    reclaim = "reclaimed by ops until 2026-11-23T17:00:00Z: disk"
    assert headlines[:2] == [f"{reclaim}; draining", f"late: not gone; {reclaim}"]


@pytest.mark.contract("B4.11")
@pytest.mark.parametrize(("closed", "mark"), [("07:59:30", "+"), ("07:00:00", "!")])
def test_a_machine_has_a_problem_a_minute_after_a_close_that_it_missed(told: Told, closed: str, mark: str) -> None:
    told.see(HOURS, "nights", status={"active": False, "lastTransitionTime": f"2026-11-23T{closed}Z"})
    status = {"phase": "Active", "ready": True, "inSchedule": True, "conditions": conditions(Ready="True")}
    spec, seen = {"schedule": {"kind": HOURS.kind, "name": "nights"}}, {"observedGeneration": 1}
    told.see(SCHEDULED_MACHINES, "web-1", metadata={"generation": 1}, spec=spec, status=status | seen)
    assert f"{mark} web-1" in picture(told)


def test_a_set_is_not_counted_beside_its_hosts(told: Told) -> None:
    late = {"phase": "ShuttingDown", "conditions": conditions(Late="True")}
    told.see(SCHEDULED_MACHINES, "rack-1", metadata={"labels": {"5spot.finos.org/set": "rack"}}, status=late)
    told.see(kinds.SETS.resource, "rack", status={"phase": "Inactive", "hosts": 1})
    view = BoardView(told.board, told.feed, Console(width=100, height=24))
    picture = view.picture(Frame(datetime.fromisoformat("2026-11-23T08:00:00Z"), "", ""))
    text = "\n".join(map(str, picture.renderables))
    assert "! sms/rack" in text
    assert "! 1 with a problem" in text
