"""The comparison with other runtimes accepts only a program that did the whole job."""

import pytest
from matplotlib.image import imread

from benchmarks._report import REPOSITORY
from benchmarks.peers.charts import draw_charts
from benchmarks.peers.job import JobNotDone, check_objects, check_writes
from benchmarks.peers.programs import PEERS, ToolchainMissing
from benchmarks.peers.results import FIRST_CREATE, FLIP_CPU, IDLE_MEMORY, START, label, rows

KINDS = ("Bootstrap", "Host", "Machine")


def turned_on():
    where, template = {"namespace": "a", "name": "one"}, {"size": "large"}
    status = {"on": True, "children": {kind: kind for kind in KINDS}}
    server = {"metadata": where | {"uid": "owner"}, "spec": {"template": template}, "status": status}
    return {"Server": [server]} | {
        kind: [{"metadata": where | {"uid": kind, "ownerReferences": [{"uid": "owner"}]}, "spec": dict(template)}]
        for kind in KINDS
    }


@pytest.mark.parametrize(
    "spoil",
    [
        lambda objects: objects["Host"].clear(),
        lambda objects: objects["Host"][0]["spec"].clear(),
        lambda objects: objects["Host"][0]["metadata"].pop("ownerReferences"),
        lambda objects: objects["Server"][0]["status"]["children"].pop("Host"),
        lambda objects: objects["Server"][0]["status"].update(on=False),
    ],
    ids=["no child", "no spec", "no owner", "no uid", "status off"],
)
def test_a_flip_that_leaves_something_out_is_refused(spoil):
    objects = turned_on()
    check_objects(objects, ["a"])
    spoil(objects)
    with pytest.raises(JobNotDone, match="a/one"):
        check_objects(objects, ["a"])


def test_children_of_a_server_that_is_off_are_refused():
    objects = turned_on()
    objects["Server"][0]["status"] = {"on": False}
    with pytest.raises(JobNotDone, match="3 children"):
        check_objects(objects, [])
    check_objects(objects | dict.fromkeys(KINDS, ()), [])


def test_a_flip_takes_exactly_four_successful_writes():
    def request(verb, resource, code=200):
        return {"verb": verb, "objectRef": {"resource": resource}, "responseStatus": {"code": code}}

    writes = [*(request("delete", f"{kind.lower()}s") for kind in KINDS), request("patch", "servers")]
    check_writes([*writes, request("patch", "servers", 409), request("get", "hosts")], 1, active=False)
    for wrong in (writes[1:], [*writes, writes[-1]]):
        with pytest.raises(JobNotDone):
            check_writes(wrong, 1, active=False)
    applies = [request("patch", f"{kind.lower()}s", 201) for kind in KINDS]
    check_writes([*applies, writes[-1], request("create", "events", 201)], 1, active=True)
    with pytest.raises(JobNotDone):
        check_writes([*applies, writes[-1], request("patch", "hosts")], 1, active=True)


def test_rows_hold_medians_percentiles_and_ratios_of_the_first_program():
    ours = {(10, START): [1.0, 2.0, 9.0], (10, FIRST_CREATE): list(range(200, 0, -1))}
    peer = {(10, START): [4.0], (10, FIRST_CREATE): [99.0]}
    start, p50, p99 = rows({"ours": ours, "peer": peer})
    assert start == {"what": label(10, START), "ours": 2.0, "peer": 4.0, "ratio to peer": 0.5}
    assert (p50["ours"], p99["ours"], p99["ratio to peer"]) == (100.5, 198, 2.0)


def test_the_rows_give_the_charts_that_the_manual_shows(tmp_path):
    samples = {(objects, figure): [2.0] for objects in (10, 100) for figure in (START, IDLE_MEMORY)}
    samples[10, FLIP_CPU.format("on")] = [1.0]
    draw_charts(rows({"fivespot": samples, "peer": samples}), [10, 100], tmp_path)
    shown = {chart.name: imread(chart).shape for chart in (REPOSITORY / "docs" / "images").glob("performance-*.png")}
    assert {chart.name: imread(chart).shape for chart in tmp_path.iterdir()} == shown


def test_a_machine_without_cargo_cannot_have_the_rust_peer(tmp_path, monkeypatch):
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))
    monkeypatch.setenv("PATH", str(tmp_path))
    with pytest.raises(ToolchainMissing, match="cargo"):
        PEERS["kube-rs"]()
