"""The objects that each release stored open whole, keep their machines, can be edited, and give the machines back."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from compat import RELEASES, Json, read_record
from compat.stored import GROUP, NAMESPACE, restored, verdict_of
from controlplane import Api, ControlPlane
from fivespot.testing.clusterapi import SIMULATED
from harness import ManagerProcess, install
from support import eventually
from support.cluster import cluster_objects


def address(body: Json) -> tuple[str, str, str, str]:
    return body["apiVersion"], body["kind"], body["metadata"]["name"], body["metadata"]["namespace"]


def contains(whole: object, part: object) -> bool:
    """Whether nothing of ``part`` is missing or changed; a new default may add to it."""
    if isinstance(part, dict) and isinstance(whole, dict):
        return all(name in whole and contains(whole[name], value) for name, value in part.items())
    if isinstance(part, list) and isinstance(whole, list):
        return len(part) == len(whole) and all(map(contains, whole, part))
    return whole == part


def restore(api: Api, bodies: list[Json]) -> None:
    """Create the objects anew, so that every rule of today judges all of them, and none is excused as unchanged."""
    for namespace in {body["metadata"]["namespace"] for body in bodies} - {"default"}:
        api.create({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": namespace}})
    api.create_many(cluster_objects(NAMESPACE, "prod"))
    uids: dict[str, str] = {}
    for body in bodies:
        new = restored(body, uids)
        if "cluster.x-k8s.io" in body["apiVersion"]:
            # No Cluster API runs here that would let them go, and their Cluster is another.
            owners = [each for each in new["metadata"].get("ownerReferences", ()) if each["uid"] in uids.values()]
            new["metadata"] |= {"finalizers": [], "ownerReferences": owners}
            new.pop("status", None)
        uids[body["metadata"]["uid"]] = api.create(new)["metadata"]["uid"]
    for body in (restored(each, uids) for each in bodies if "5spot.finos.org" in each["apiVersion"]):
        if "status" in body:
            api.replace(api.get(*address(body)) | {"status": body["status"]}, subresource="status")
        read = api.get(*address(body))
        assert contains(read, {part: body[part] for part in ("spec", "status") if part in body}), address(body)


@pytest.mark.long(in_ci=[0, -1])
@pytest.mark.parametrize("release", RELEASES)
def test_an_upgrade_keeps_what_a_release_stored(own_control_plane: Callable[..., ControlPlane], release: str) -> None:
    bodies = [body for name, body in read_record(release, "stored").items() if name != "later"]
    plane = own_control_plane(audit=False)
    api = plane.api
    plane.install_crds(SIMULATED.definitions())
    install(plane)
    restore(api, bodies)
    scheduled = [address(body) for body in bodies if body["kind"] == "ScheduledMachine"]
    always = [body for body in bodies if GROUP in body["apiVersion"] and "always-" in body["metadata"]["name"]]

    def machines() -> set[str]:
        return {each["metadata"]["uid"] for each in api.list("cluster.x-k8s.io/v1beta2", "Machine", NAMESPACE)}

    def is_current(where: tuple[str, str, str, str]) -> bool:
        now = api.get(*where)
        return now["status"]["observedGeneration"] == now["metadata"]["generation"] > 1

    before = machines()
    assert len(before) == len(scheduled) == len(always) > 0
    with ManagerProcess(plane):
        # After an edit, the status is that of today's manager.
        edited = [body for body in bodies if body["kind"] in ("TimeBasedSpotSchedule", "CapitalMarketsSchedule")]
        for body in edited:
            api.patch(*address(body), {"spec": {"lagTime": "1m"}})
        for where in scheduled:
            api.patch(*where, {"spec": {"priority": 7}})
        eventually(lambda: all(map(is_current, [*map(address, edited), *scheduled])), 60, what="the edits are seen")
        assert [address(body) for body in edited if verdict_of(api.get(*address(body)))["ready"] != ["True"]] == []
        assert all(verdict_of(api.get(*address(body)))["active"] for body in always)
        assert {api.get(*where)["status"]["phase"] for where in scheduled} == {"Active"}
        assert machines() == before

        for body in always:
            api.patch(*address(body), {"spec": {"enabled": False}})
        eventually(lambda: not machines(), 60, what="the machines are given back")
