"""The commands that read a cluster: names of objects, why, tree, timeline, the board's informers, completion."""

from __future__ import annotations

import asyncio
import re
from typing import Any

import msgspec
import pytest

from fivespot.api import names
from fivespot.cli.completion import kubectl_completions
from fivespot.cli.daily.why.ask import WhyQuery
from fivespot.cli.shared.board.informers import BoardInformers
from fivespot.cli.shared.board.model import Board
from fivespot.cli.shared.cluster.kinds import DiscoveredKind
from fivespot.cli.shared.cluster.selection import Selection
from fivespot.cli.shared.cluster.session import Session
from fivespot.cli.shared.cluster.targets import parse_target
from fivespot.cli.shared.crd_manifests import definitions
from fivespot.providers.changefreeze.feeds import CONFIG_MAPS
from fivespot.providers.registry import shipped_resource
from fivespot.runtime import Cache, ConfigError, FivespotError, Key, Resource, merge_patch
from fivespot.testing.cluster.transport import ServerTransport
from fivespot.testing.faults import Fail, Rule
from fivespot.views.server import Word
from harness.providers import provider_crd
from support.fleet import SCHEDULED_MACHINES, SCHEDULES, SWITCHES
from support.rig import Rig
from system.cli.obstacles import THIRD_PARTY

KINDS = [DiscoveredKind(SCHEDULES, ("tbss",))]


@pytest.mark.parametrize(
    ("text", "flag", "key", "resource"),
    [
        ("web", None, "here/web", SCHEDULED_MACHINES),
        ("team/web", "team", "team/web", SCHEDULED_MACHINES),
        ("SM/web", "team", "team/web", SCHEDULED_MACHINES),
        ("scheduledmachine.5spot.finos.org/web", None, "here/web", SCHEDULED_MACHINES),
        ("tbss/sm/web", None, "tbss/web", SCHEDULED_MACHINES),
        ("tbss/hours", None, "here/hours", SCHEDULES),
        ("team/TimeBasedSpotSchedule/hours", None, "team/hours", SCHEDULES),
    ],
)
def test_objects_are_named_as_kubectl_names_them(text: str, flag: str | None, key: str, resource: Resource) -> None:
    target = parse_target(text, KINDS, default="here", flag=flag)
    assert (str(target.key), target.resource) == (key, resource)


@pytest.mark.parametrize(
    ("text", "message"),
    [
        *((text, "is not ") for text in ("", "/", "team/", "a/b/c/d", "..", "a,b=c")),
        ("other/web", "names another namespace than --namespace team$"),
        ("tbs/hours", "did you mean tbss/hours"),
        ("team/tbs/hours", "did you mean TimeBasedSpotSchedule"),
    ],
)
def test_a_malformed_name_is_refused(text: str, message: str) -> None:
    with pytest.raises(ConfigError, match=message):
        parse_target(text, KINDS, default="here", flag="team")


def test_a_name_that_does_not_exist_gets_a_suggestion(rig: Rig) -> None:
    rig.named("only-here").create()
    assert rig.refusal("why wbe").endswith("did you mean web?")
    assert rig.refusal("tree hours").endswith("did you mean the schedule ms/hours?")
    assert rig.refusal("why only-here -n default").endswith(f"there is one in namespace {rig.namespace}")
    assert "name ManualSchedule/hours" in rig.refusal("override set sm/web --on")


def test_why_explains_a_schedule_of_a_third_party_and_one_that_depends_on_it(rig: Rig) -> None:
    rig.of(THIRD_PARTY, "ebb").add({})
    rig.of(SWITCHES, "follows").add({"base": {"kind": "Tide", "name": "ebb"}})
    rig.named("boat").create("ebb", "Tide")
    rig.wait(5)
    silent = rig.run("why tide/ebb")
    assert silent.exit_code == 1
    assert "has no verdict: its controller does not run" in silent.output
    assert f"$ fivespot why {rig.namespace}/Tide/ebb" in rig.run("why manualschedule/follows").output

    rig.of(THIRD_PARTY, "ebb").patch(status={"active": True})
    rig.wait(30)
    found = rig.json("why tide/ebb")
    assert (found["verdict"], found["active"]) == ("AsWanted", True)
    assert found["machines"] == [{"name": "boat", "phase": "Active", "asWanted": True}]


def test_why_all_gives_the_answers_of_single_calls_and_the_highest_exit_code(rig: Rig) -> None:
    rig.named("lost").create("nowhere")
    rig.wait(5)
    assert rig.json("why --all") == [rig.json("why lost"), rig.json("why web")]
    result = rig.run("why --all")
    assert (result.exit_code, result.output.splitlines()[-2]) == (1, "1 of 2 machines in the desired state")


def test_a_deeply_nested_machine_hides_no_other(rig: Rig) -> None:
    rig.named("deep").create(enabled=False)
    nested = msgspec.Raw(b"[" * 1600 + b"]" * 1600)
    change = merge_patch({"spec": {"bootstrapSpec": {"spec": {"x": nested}}}})
    deep = rig.do(rig.client.patch(SCHEDULED_MACHINES, Key(rig.namespace, "deep"), change))
    rig.wait(5)
    assert rig.run("why --all").output.splitlines()[-2] == "1 of 2 machines in the desired state"
    for line in ("why deep", "tree", f"doctor -n {rig.namespace}"):
        assert "must not be nested" in " ".join(rig.run(line).output.split()), line
    rig.do(rig.client.delete(SCHEDULED_MACHINES, deep.key, uid=deep.head.uid))
    rig.wait(5)


def test_requests_do_not_grow_with_the_number_of_machines(rig: Rig, monkeypatch: pytest.MonkeyPatch) -> None:
    sent: list[object] = []
    send = ServerTransport.request

    async def counted(transport: ServerTransport, request: Any) -> Any:
        if transport._user_agent == "cli":
            sent.append(request)
        return await send(transport, request)

    def requests(line: str) -> int:
        sent.clear()
        rig.run(line)
        assert sent
        return len(sent)

    monkeypatch.setattr(ServerTransport, "request", counted)
    commands = ("why --all", "tree", f"doctor -n {rig.namespace}")
    for_one = list(map(requests, commands))
    for number in range(5):
        rig.named(f"web-{number}").create()
    rig.wait(30)
    assert list(map(requests, commands)) == for_one


def test_a_watch_prints_changes_only_and_outlives_a_deletion(rig: Rig) -> None:
    shown: list[str] = []
    session = Session(rig.cluster.connect(), rig.namespace)
    watch = WhyQuery(Selection(("web",))).watch(session, lambda answer: shown.append(answer.headline), shown.append)
    task = rig.runner.get_loop().create_task(watch)
    rig.wait(70)
    assert len(shown) == 1
    rig.of(SWITCHES, "hours").edit(enabled=False)
    rig.wait(15)
    # Whether the answer already dates the return depends on the clock, which the module's tests share.
    assert shown[-1].startswith(tuple(f"{rig.namespace}/web {verb} {Word.BACK} " for verb in ("is", "has been")))
    rig.delete()
    rig.wait(70)
    assert sum("there is no ScheduledMachine web" in line for line in shown) == 1
    assert task.cancel()
    rig.wait(1)


def test_the_tree_reaches_the_node_and_shows_what_is_missing_or_foreign(rig: Rig) -> None:
    family = rig.system.family
    rig.of(family.machine, "lost").add({})
    rig.named("lost").create("nowhere")
    rig.wait(5)
    rows = [line.split() for line in rig.run("tree").output.splitlines()[1:]]
    assert [" ".join(row[:2]) for row in rows] == [
        "ManualSchedule/hours active",
        "└─ScheduledMachine/web Active",
        "└─Machine/web Running",
        f"├─{family.bootstrap.kind}/web exists",
        f"├─{family.machine.kind}/web exists",
        f"└─Node/{rig.machine()['status']['nodeRef']['name']} ready",
        "ManualSchedule/nowhere not",
        "└─ScheduledMachine/lost Inactive",
        f"└─{family.machine.kind}/lost foreign",
    ]
    assert rig.json("tree web") == rig.json("tree manualschedule/hours") == rig.json("tree")[:1]


def test_a_live_timeline_follows_references_and_marks_overrides(rig: Rig) -> None:
    off = {"name": "repair", "active": False, "from": "2026-03-02T10:00:00Z", "until": "2026-03-02T12:00:00Z"}
    on = {"name": "late", "active": True, "from": "2026-03-02T16:00:00Z", "until": "2026-03-02T19:00:00Z"}
    windows = [{"days": ["mon"], "start": "08:00", "end": "18:00"}]
    rig.of(SCHEDULES, "office").add({"windows": windows, "overrides": [off]})
    rig.of(SWITCHES, "team").add({"base": {"kind": SCHEDULES.kind, "name": "office"}, "overrides": [on]})
    rig.named("desk").create("team")
    shown = rig.run("timeline desk --from 2026-03-02 --to +1d").output
    assert "········██××██████▲·····" in shown
    assert "Overrides add 1 h (▲) and take away 2 h (×)." in shown
    # By the cluster's clock it is a Monday in January 2026.
    assert rig.json(f"timeline {rig.namespace}/tbss/office")["transitions"][0]["at"] == "2026-01-05T08:00:00Z"


def test_a_live_timeline_reads_grants_and_feeds_in_the_namespace_of_the_source(rig: Rig) -> None:
    kinds = ("MirroredSchedule", "ChangeFreezeSchedule", "ScheduleGrant")
    rig.do(rig.cluster.install(*(d for d in definitions() if d["spec"]["names"]["kind"] in kinds)))
    mirrors, freezes, grants = map(shipped_resource, kinds)
    event = "BEGIN:VEVENT\nUID:1\nDTSTART:20260107T000000Z\nDTEND:20260108T000000Z\nEND:VEVENT"
    metadata = {"name": "feed", "namespace": "default", "labels": {names.LABEL_CALENDAR: "true"}}
    feed = {"metadata": metadata, "data": {"a.ics": f"BEGIN:VCALENDAR\nVERSION:2.0\n{event}\nEND:VCALENDAR\n"}}
    rig.do(rig.client.create(CONFIG_MAPS, feed))
    rig.of(freezes, "shared").add({"configMaps": [{"name": "feed"}]}, namespace="default")
    rig.of(mirrors, "ours").add({"source": {"namespace": "default", "kind": freezes.kind, "name": "shared"}})
    assert "NotGranted" in rig.refusal("timeline mirroredschedule/ours")
    grant = {"from": [{"namespace": rig.namespace}], "to": [{"kind": freezes.kind}]}
    rig.of(grants, "teams").add(grant, namespace="default")
    assert rig.json("timeline mirroredschedule/ours")["transitions"][0]["at"] == "2026-01-07T00:00:00Z"


def test_a_future_that_cannot_be_computed_is_answered_with_the_status(rig: Rig) -> None:
    rig.of(THIRD_PARTY, "ebb").add({})
    rig.of(THIRD_PARTY, "ebb").patch(status={"active": True, "nextTransitionTime": "2026-01-06T00:00:00Z"})
    assert rig.refusal("timeline tide/ebb").endswith("Tide/ebb says: active until Tue 2026-01-06 00:00 UTC")


def test_the_board_picks_up_a_kind_that_is_installed_later(rig: Rig) -> None:
    cluster, board = rig.cluster, Board(lambda *_: None, str)
    late = Resource(SWITCHES.group, "v1alpha1", "lates", "Late")

    async def watch() -> None:
        session = Session(cluster.connect())
        async with Cache(session.client, clock=cluster.clock, rng=cluster.rng) as cache:
            informers = BoardInformers(board, cache, rig.namespace)
            await informers.discover(session)
            await cluster.install(provider_crd(late.kind))
            body = {"apiVersion": late.api_version, "kind": late.kind, "metadata": {"name": "new"}}
            await cluster.client.create(late, body, namespace=rig.namespace)
            await informers.discover(session)
            await asyncio.sleep(5)
            assert (informers.loading, informers.problem()) == (False, "")

    rig.do(watch())
    assert {schedule.label for schedule in board.schedules} == {"ManualSchedule/hours", "Late/new"}


def test_commands_flags_and_names_are_completed_for_kubectl(rig: Rig) -> None:
    assert kubectl_completions(["doc"])[0].startswith("doctor\tCheck")
    assert kubectl_completions(["hold", "--fo"])[0].startswith("--for\t")
    assert kubectl_completions(["why", ""]) == ["web", "ms/hours", ":4"]
    assert kubectl_completions(["why", "-n", "empty", ""]) == [":4"]
    assert rig.namespace in kubectl_completions(["tree", "-n", "team"])
    assert kubectl_completions(["why", "--kubeconfig", ""]) == [":0"]
    assert kubectl_completions(["nonsense", "x"]) == [":4"]


def test_override_tells_a_script_what_it_wrote_and_removed(rig: Rig) -> None:
    schedule = f"{rig.namespace}/manualschedule/hours"
    for flags, effective, written in (("--on", False, False), ("--off --dry-run", True, False), ("--off", True, True)):
        result = rig.json(f"override set {schedule} --for 1h {flags}")
        assert (result["effective"], result["written"]) == (effective, written)
        listed = rig.json(f"override list {schedule}")
        assert [row["until"] for row in listed] == [result["override"]["until"]] * written
    assert [rig.json(f"override clear {schedule}")["removed"] for _ in range(2)] == [["by-hand"], []]


def test_the_kind_of_a_template_cannot_control_the_terminal(rig: Rig) -> None:
    kind = "X\x1b]52;c;aWQ=\x07\u202e"
    template = {"apiVersion": rig.system.family.bootstrap.api_version, "kind": kind, "spec": {}}
    rig.named("odd").create(bootstrapSpec=template)
    rig.wait(10)
    for command in ("why odd", "why --all", "tree", f"doctor --check machines -n {rig.namespace}"):
        output = rig.run(command).output
        assert "odd" in output
        assert output.replace("\n", "").isprintable(), command


@pytest.mark.parametrize("command", ["tree", "why --all", "override list manualschedule"])
def test_names_are_sorted_as_people_count(rig: Rig, command: str) -> None:
    spec = {"enabled": False, "overrides": [{"name": "off", "active": False, "until": "2999-01-01T00:00:00Z"}]}
    for number in (39, 4, 40):
        rig.of(SWITCHES, f"server-{number}").add(spec)
        rig.named(f"server-{number}").create(f"server-{number}")
    rig.wait(5)
    shown = re.findall(r"server-(\d+)", rig.run(command).output)
    assert list(dict.fromkeys(shown)) == ["4", "39", "40"]


@pytest.mark.parametrize("status", [403, 503])
def test_overrides_are_listed_although_one_kind_cannot_be_read(rig: Rig, status: int) -> None:
    rig.run("override set manualschedule/hours --off --name exams")
    rig.cluster.faults.add(Rule(Fail(status), verb="list", resource=THIRD_PARTY.plural))
    try:
        result = rig.run("override list -o json")
        assert ([row["name"] for row in msgspec.json.decode(result.stdout)], result.exit_code) == (["exams"], 0)
        assert THIRD_PARTY.kind in result.stderr
        with pytest.raises(FivespotError):
            rig.run(f"override list {THIRD_PARTY.plural}")
    finally:
        rig.cluster.faults.clear()


def test_a_freeze_in_force_is_called_frozen_except_for_scripts(rig: Rig) -> None:
    rig.of(THIRD_PARTY, "christmas").add({})
    ready = {"type": "Ready", "status": "True", "reason": "Frozen", "message": "until January"}
    rig.of(THIRD_PARTY, "christmas").patch(status={"active": False, "conditions": [ready]})
    rig.named("lent").create("christmas", THIRD_PARTY.kind)
    rig.wait(5)
    for command in ("why tide/christmas", "why lent", "tree lent"):
        assert re.search(r"christmas( is|:| +) ?frozen", rig.run(command).output), command
    assert rig.json("tree lent")[0]["state"] == "inactive"
    assert rig.json("why lent")["wanted"]["precedence"][-1]["state"] == "not active"


def test_a_schedule_of_freezes_that_is_active_says_no_freeze_except_for_scripts(rig: Rig) -> None:
    rig.of(THIRD_PARTY, "year-end").add({})
    ready = {"type": "Ready", "status": "True", "reason": "NotFrozen", "message": "until December"}
    rig.of(THIRD_PARTY, "year-end").patch(status={"active": True, "conditions": [ready]})
    rig.named("lent").create("year-end", THIRD_PARTY.kind)
    rig.wait(60)
    for command in ("why tide/year-end", "why lent", "tree lent"):
        assert re.search(r"year-end( has| +) ?no freeze", rig.run(command).output), command
    assert rig.json("tree lent")[0]["state"] == "active"
    assert rig.json("why lent")["wanted"]["precedence"][-1]["state"] == "active"


def test_why_says_that_an_override_which_has_ended_is_what_a_schedule_without_a_verdict_holds(
    rig: Rig,
) -> None:
    rig.of(SWITCHES, "orphan").add({"base": {"kind": SWITCHES.kind, "name": "missing"}})
    rig.named("lent").create("orphan")
    rig.run("override set manualschedule/orphan --name rush --on --for 10m")
    rig.wait(60)
    assert rig.json("why manualschedule/orphan")["active"] is True
    rig.wait(600)
    assert rig.named("lent").status["ready"] is True
    for name in ("manualschedule/orphan", "lent"):
        answer = rig.run(f"why {name}")
        assert answer.exit_code == 1
        assert "held active as override rush left it" in " ".join(answer.output.split())
