"""A leader behind a network that fails: it stops before another may begin, and what it sent arrives too late."""

from __future__ import annotations

import logging
import os
import signal
import time
from collections.abc import Iterator
from contextlib import contextmanager

import pytest

from controlplane import ControlPlane, select
from harness import MANAGER_USER, SYSTEM_NAMESPACE, ManagerProcess
from harness.providers import ProviderKind
from support import eventually, make_namespace
from support.measurements import said
from support.proxy import Proxy
from support.rig import Rig

LEASE = ("coordination.k8s.io/v1", "Lease", "5spot-leader", SYSTEM_NAMESPACE)
ELECTION = ("--enable-leader-election", "--lease-duration-secs", "4", "--lease-renew-deadline-secs", "3",
            "--lease-retry-period-secs", "0.5")  # fmt: skip

MEASURED = logging.getLogger("measured")


@pytest.fixture
def rig(request: pytest.FixtureRequest, plane: ControlPlane, played: ProviderKind) -> Iterator[Rig]:
    namespace = make_namespace(plane.api, request.node.name)
    played.create(namespace, active=False)
    yield Rig(plane.api, namespace, provider=played)
    # What is left would be work for the manager of the next test.
    plane.api.delete("5spot.finos.org/v1beta1", "ScheduledMachine", "web", namespace, missing_ok=True)


@pytest.fixture(scope="module")
def proxy(plane: ControlPlane) -> Iterator[Proxy]:
    with Proxy(plane) as found:
        yield found


@pytest.fixture(scope="module", params=["fivespot", pytest.param("kubernetes-asyncio", marks=pytest.mark.long)])
def client(request: pytest.FixtureRequest) -> str:
    return request.param


@pytest.fixture(scope="module")
def processes(
    client: str, plane: ControlPlane, proxy: Proxy, tmp_path_factory: pytest.TempPathFactory
) -> Iterator[tuple[ManagerProcess, ManagerProcess]]:
    behind = proxy.kubeconfig(tmp_path_factory.mktemp("proxy") / "kubeconfig")
    first = ManagerProcess(plane, *ELECTION, f"--client={client}", kubeconfig=behind, environment={"POD_NAME": "pod-1"})
    second = ManagerProcess(plane, *ELECTION, environment={"POD_NAME": "pod-2"})
    yield first, second
    first.__exit__()
    second.__exit__()


@pytest.fixture
def pair(processes: tuple[ManagerProcess, ManagerProcess]) -> tuple[ManagerProcess, ManagerProcess]:
    """The leader, which reaches the server through the proxy, and a standby, which needs none."""
    first, second = processes
    second.stop()
    if not first.running:
        first.start()
    eventually(lambda: leads(first), 20, what="the first leads")
    second.start()
    return first, second


def leads(process: ManagerProcess) -> bool:
    return process.metrics()["fivespot_is_leader"] == 1


def is_write(method: str, path: str) -> bool:
    return method != "GET" and "/leases" not in path and "/events" not in path


def hand_over(first: ManagerProcess, second: ManagerProcess) -> None:
    """Wait until the standby leads, checking that there are never two leaders."""

    def check() -> bool:
        second_leads, first_leads = leads(second), leads(first)
        # Asked in this order, two answers of yes would mean that both led when the latter was given.
        if second_leads and first_leads:
            raise RuntimeError("two leaders at once")
        return second_leads

    eventually(check, 20, what="the second leads")


@pytest.mark.long(in_ci=[0])
@pytest.mark.parametrize("fault", ["everything", "the lease"])
def test_a_leader_cut_off_stops_before_its_lease_can_be_taken_and_leads_again_when_the_network_heals(
    plane: ControlPlane,
    proxy: Proxy,
    pair: tuple[ManagerProcess, ManagerProcess],
    rig: Rig,
    fault: str,
) -> None:
    """Cut off from the lease alone, it sees all changes and could act on them, and must not."""
    first, second = pair
    pid = first.pid
    rig.create()
    rig.wait_phase("Inactive", "ScheduleInactive")
    before = len(said(first, "standing by"))
    cut = time.monotonic()
    if fault == "everything":
        proxy.blackhole()
    else:
        proxy.hold(b"/leases")
    hand_over(first, second)
    taken = time.monotonic() - cut
    assert not leads(first)
    ended = time.monotonic()
    rig.active(True)
    rig.wait_made()
    rig.wait_phase("Active")
    attempts = [seen for seen in proxy.seen if seen.at >= ended and is_write(seen.method, seen.path)]
    assert not attempts, "it tries nothing while another leads, whether that would pass or not"
    assert first.health("/healthz")[0] == 200, "no restart would bring the network back"
    stopped, began = said(first, "lost the lease, work has stopped")[-1], said(second, "leading")[-1]
    assert stopped < began, "its work had ended before the other took the lease"
    MEASURED.info("takeover: %.2f s", taken)
    MEASURED.info("gap: %.2f s", (began - stopped).total_seconds())

    healed = time.monotonic()
    if fault == "everything":
        # The old connections stay dead without ever being closed.
        proxy.heal()
    else:
        proxy.release()
    eventually(lambda: len(said(first, "standing by")) > before, 20, what="it sees who leads")
    MEASURED.info("standing by after: %.2f s", time.monotonic() - healed)
    assert not leads(first)
    assert plane.api.get(*LEASE)["spec"]["holderIdentity"] == "pod-2", "a renewal that arrives late takes nothing"
    stop = time.monotonic()
    assert second.stop() == 0
    eventually(lambda: leads(first), 10, what="the first leads again")
    MEASURED.info("leads again after: %.2f s", time.monotonic() - stop)
    assert first.pid == pid
    assert first.exit_code is None
    mark = len(proxy.seen)
    rig.active(False)
    told = time.monotonic()
    # Its watches would find out after the idle limit of 90 seconds; it opened them anew when it lost contact.
    rig.wait_gone(20)
    MEASURED.info("acts on what it sees after: %.2f s", time.monotonic() - told)
    assert any(seen.method == "DELETE" for seen in proxy.seen[mark:]), "and it is the first that works"


def test_a_delete_of_a_machine_that_arrives_after_the_next_leader_recreated_it_changes_nothing(
    plane: ControlPlane, proxy: Proxy, pair: tuple[ManagerProcess, ManagerProcess], rig: Rig
) -> None:
    first, second = pair
    rig.create()
    rig.active(True)
    rig.wait_phase("Active")
    old = rig.machine()["metadata"]["uid"]
    mark = plane.audit_log.mark()
    path = f"/namespaces/{rig.namespace}/machines/web"
    proxy.hold(f"DELETE /apis/cluster.x-k8s.io/v1beta2{path}".encode())
    rig.active(False)
    proxy.held()
    # It dies with its request on the way.
    first.kill()
    eventually(lambda: leads(second), 15, what="the second leads")
    rig.wait_gone()
    rig.active(True)
    rig.wait_phase("Active")
    new = rig.machine()
    assert new["metadata"]["uid"] != old

    proxy.release()

    def deletions() -> list[int]:
        found = select(plane.audit(since=mark), user=MANAGER_USER, verbs="delete", namespace=rig.namespace)
        return [event["responseStatus"]["code"] for event in select(found, resource="machines")]

    eventually(lambda: len(deletions()) == 2, 10, what="the late one has arrived")
    assert deletions() == [200, 409]
    assert rig.machine()["metadata"]["uid"] == new["metadata"]["uid"]
    assert "deletionTimestamp" not in rig.machine()["metadata"]
    # One more full cycle shows that the new leader's view of the machine is unaffected.
    rig.active(False)
    rig.wait_gone()


@contextmanager
def asleep(first: ManagerProcess, second: ManagerProcess) -> Iterator[None]:
    """Freeze the leader for the block, in which the standby leads; then wait until it notices."""
    os.kill(first.pid, signal.SIGSTOP)
    try:
        eventually(lambda: leads(second), 20, what="the second leads")
        yield
    finally:
        os.kill(first.pid, signal.SIGCONT)

    def stands_by() -> bool:
        # It names each holder once, which may have been before the freeze if a stalled host cost it the short Lease.
        roles = [each["msg"] for each in first.logs() if each.get("msg") in ("leading", "standing by")]
        assert first.running, first.tail()
        assert roles[-1] == "standing by", first.tail()
        return True

    eventually(stands_by, 20, what="the first sees who leads")


@pytest.mark.long(in_ci=[0])
@pytest.mark.contract("B5.5")
@pytest.mark.parametrize("after", [0.0, 1.9])
def test_a_leader_that_slept_through_the_end_of_a_grace_period_deletes_no_machine_that_is_wanted_again(
    proxy: Proxy, pair: tuple[ManagerProcess, ManagerProcess], rig: Rig, after: float
) -> None:
    """Its timer is overdue when it wakes, and its caches are those of before."""
    rig.create(gracefulShutdownTimeout="12s")
    rig.active(True)
    rig.wait_phase("Active")
    uid = rig.machine()["metadata"]["uid"]
    rig.active(False)
    rig.wait_phase("ShuttingDown", "GracePeriodActive")
    over = time.monotonic() + 12.5
    time.sleep(after)
    first, second = pair
    with asleep(first, second):
        rig.active(True)
        rig.wait_phase("Active")
        time.sleep(max(0.0, over - time.monotonic()))
        woken = time.monotonic()
    attempts = [seen for seen in proxy.seen if seen.at >= woken and is_write(seen.method, seen.path)]
    assert not attempts
    assert rig.machine()["metadata"]["uid"] == uid
    assert "deletionTimestamp" not in rig.machine()["metadata"]


@pytest.mark.long(in_ci=[0])
@pytest.mark.contract("B5.5")
@pytest.mark.parametrize("after", [0.0, 0.03, 0.1])
def test_a_leader_that_slept_while_it_was_creating_leaves_nothing_behind(
    proxy: Proxy, pair: tuple[ManagerProcess, ManagerProcess], rig: Rig, after: float
) -> None:
    rig.create()
    rig.wait_phase("Inactive", "ScheduleInactive")
    rig.active(True)
    time.sleep(after)
    first, second = pair
    with asleep(first, second):
        rig.delete()
        eventually(lambda: rig.find() is None, 20, what="it is gone")
        rig.wait_gone()
        woken = time.monotonic()
    attempts = [seen for seen in proxy.seen if seen.at >= woken and is_write(seen.method, seen.path)]
    assert not attempts
    rig.wait_gone(5)
