"""``-l`` and ``--node``, which ``hold``, ``release``, ``reclaim`` and ``why`` share."""

from __future__ import annotations

import pytest

from fivespot.cli.shared.cluster.selection import parse_selector
from fivespot.contract.reclaim import ANNOTATION_RECLAIM
from fivespot.runtime import ConfigError
from support.rig import Rig

COMMANDS = ("hold --for 1m --dry-run", "release", "reclaim --for 1m --dry-run", "reclaim --end", "why")


def chosen(rig: Rig, line: str) -> list[str]:
    found = rig.json(line)
    return [each["machine"].partition("/")[2] for each in (found if isinstance(found, list) else [found])]


@pytest.mark.parametrize(
    ("text", "matches"),
    [
        ("rack=r1", True),
        ("rack == r1, gpu", True),
        ("gpu=", True),
        ("rack!=r1", False),
        ("zone!=a", True),
        ("rack in (r1, r2),!zone", True),
        ("gpu,rack notin (r2,r1)", False),
        ("!gpu", False),
        ("example.com/owner", False),
    ],
)
def test_selectors_mean_what_they_do_for_kubectl(text: str, matches: bool) -> None:
    assert parse_selector(text).matches({"rack": "r1", "gpu": ""}) is matches


@pytest.mark.parametrize("text", ["", " ", ",", "rack=r1,", "=r1", "rack=r 1", "rack in r1", "rack in (r1", "!", "a>1"])
def test_a_malformed_selector_selects_nothing(text: str) -> None:
    with pytest.raises(ConfigError, match="--selector"):
        parse_selector(text)


def test_each_command_chooses_by_labels_and_by_node(rig: Rig) -> None:
    for name in ("db-10", "db-2"):
        rig.named(name).create()
        rig.named(name).patch(metadata={"labels": {"rack": "r1"}})
    node = rig.status["nodeRef"]["name"]
    for command in COMMANDS:
        assert chosen(rig, f"{command} -l rack=r1") == ["db-2", "db-10"]
        assert chosen(rig, f"{command} --node {node}") == ["web"]
        assert "has the labels rack=r9" in rig.refusal(f"{command} -l rack=r9")
        assert "give either names" in rig.refusal(f"{command} web -l rack=r1")
    assert chosen(rig, f"why -A --node node/{node}") == ["web"]


def test_a_node_that_is_not_found_gets_a_hint(rig: Rig) -> None:
    node = rig.status["nodeRef"]["name"]
    assert f"did you mean {node}?" in rig.refusal(f"why --node {node}x")
    assert f"that of {rig.namespace}/web" in rig.refusal(f"why -n default --node {node}")
    assert "--node is empty" in rig.refusal("reclaim --for 1h --node ''")


def test_a_node_name_that_two_machines_have_chooses_neither(rig: Rig) -> None:
    rig.named("twin").create("nowhere")
    node = rig.status["nodeRef"]["name"]
    rig.named("twin").patch(metadata={"annotations": {ANNOTATION_RECLAIM: f'{{"node":"{node}"}}'}})
    assert "name the machine" in rig.refusal(f"reclaim --for 1h --node {node}")
