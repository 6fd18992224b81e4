"""For random statuses of every lendable kind, all views give the same state and the same problems."""

import random
from collections import defaultdict

import pytest

from fivespot.api import scheduledcapacity, scheduledmachineset
from fivespot.cli.board.view import _MARKS, _mark
from fivespot.controllers.scheduledmachineset.member import read_member
from fivespot.lending.health import State
from fivespot.lending.kinds import CAPACITIES, LENDABLE, MACHINES, SETS
from fivespot.lending.problems import Code
from fivespot.runtime import Key
from fivespot.testing.faults import Fail, Rule
from fivespot.views.summaries import summarize
from support.rows import lending_row
from support.situations import capacity, machine, machine_set
from support.statuses import random_status

SPECS = {MACHINES: machine().spec, CAPACITIES: capacity().spec, SETS: machine_set().spec}


def first_of_each_reason(health):
    problems = {}
    for each in needing_attention(health):
        problems.setdefault(each["reason"], each)
    return list(problems.values())


def needing_attention(health):
    return [each for each in health["problems"] if each["severity"] != "note"]


@pytest.fixture(scope="module")
def seen(rig):
    """For each kind and name: the object, its branch, the answer of ``why``, and the findings of ``doctor``."""
    rng = random.Random(7)
    rig.do(rig.cluster.install(scheduledmachineset.definition(), scheduledcapacity.definition()))
    objects = {}
    for kind, number in ((MACHINES, 120), (CAPACITIES, 30), (SETS, 60)):
        for name in (f"it-{index}" for index in range(number)):
            rig.of(kind.resource, name).add(SPECS[kind])
            rig.of(kind.resource, name).patch(status=random_status(rng, kind))
            objects[kind, name] = rig.do(rig.client.get(kind.resource, Key("default", name)))
    [root] = rig.json("tree")
    branches = {(each["kind"], each["name"]): each for each in root["children"]}
    findings = defaultdict(list)
    for each in rig.json("doctor --check machines")["checks"][0]["findings"]:
        findings[each["command"].removeprefix("fivespot why default/")].append(each)
    # For a user who may read Machines, why judges those and not the status. The record covers that.
    rig.cluster.faults.add(Rule(Fail(403), resource="machines"))
    answers = {each["machine"]: each for each in rig.json("why --all")}
    return {
        (kind, name): (
            obj,
            branches[kind.resource.kind, name],
            answers[f"default/{name}"] if kind is MACHINES else rig.json(f"why {kind.label(name)}"),
            findings[kind.label(name)],
        )
        for (kind, name), obj in objects.items()
    }


def test_the_statuses_cover_every_kind_state_and_problem(seen):
    healths = [branch["health"] for _, branch, _, _ in seen.values()]
    assert {kind for kind, _ in seen} == set(LENDABLE.values())
    assert {health["state"] for health in healths} == set(State)
    assert {each["code"] for health in healths for each in health["problems"]} == set(Code) - {Code.OUT_OF_DATE, Code.BLOCKED}


@pytest.mark.contract("B4.10")
def test_why_tree_and_top_agree(seen):
    for (kind, _), (obj, branch, answer, _) in seen.items():
        health, mark = branch["health"], _MARKS[_mark(summarize(kind, obj))]
        assert answer["health"] == health
        assert (mark == "with a problem") == bool(needing_attention(health))
        assert mark == "held" or branch["ok"] == (mark in ("lent", "back"))
        assert all(each["message"] in branch["detail"] for each in first_of_each_reason(health))
        if any(each["severity"] == "error" for each in health["problems"]):
            assert answer["verdict"] != "AsWanted"


@pytest.mark.contract("B4.10")
def test_doctor_reports_each_problem_with_its_severity(seen):
    for (kind, _), (_, branch, _, findings) in seen.items():
        if kind is not SETS:
            # A machine that merely waits gets a warning from doctor alone.
            expected = first_of_each_reason(branch["health"]) or [
                e for e in branch["health"]["problems"] if e["code"] == "Pending"
            ]
            if expected and expected[0]["code"] == "Late":
                # What keeps it is said in the same finding.
                [late] = (each["problem"] for each in findings if expected[0]["message"] in each["problem"])
                expected[1:] = [each for each in expected[1:] if each["message"] not in late]
            assert len(findings) == len(expected)
            for each in expected:
                [severity] = (found["severity"] for found in findings if each["message"] in found["problem"])
                assert severity == each["severity"].replace("note", "warning")


@pytest.mark.contract("B4.10")
def test_the_page_agrees(seen):
    for (kind, _), (obj, branch, _, _) in seen.items():
        if kind is not SETS:
            row, health = lending_row(obj, kind), branch["health"]
            codes = [each["code"] for each in health["problems"]]
            assert [each.code for each in row.problems] == codes
            assert row.state == ("error" if "Failed" in codes else health["state"])
            assert row.back == (health["state"] == "down" and "NotConfirmed" not in codes)
            assert bool(row.late) == ("Late" in codes)


@pytest.mark.contract("B4.10")
def test_a_set_counts_and_names_a_member_as_the_views_show_it(seen):
    for (kind, _), (obj, branch, _, _) in seen.items():
        if kind is MACHINES:
            member, found = read_member(obj), needing_attention(branch["health"])
            assert (member.problem_note and member.problem_note.message) == (found[0]["message"] if found else None)
            assert member.late == any(each["code"] == "Late" for each in found)
