"""The owner's commands."""

from __future__ import annotations

import pytest

from fivespot.contract.guard import StopCause
from support.transcript import replay_section
from unit.guard.kernel import GIB, MEMORY, Process
from unit.guard.server import EVENING, HOUR, POD, Server
from unit.guard.stand_ins import Result

pytestmark = pytest.mark.contract("B19.9")


def test_anybody_can_ask_until_when_the_server_is_lent_and_only_root_can_change_it(server: Server) -> None:
    cluster = server.lend(EVENING + 12 * HOUR - 30)
    server.user = 1000
    status = server.command("status")
    assert status.code == 1
    assert "2027-03-10 06:59:30" in status.output
    for command in ("take-back", "uninstall", "", "status now"):
        assert server.command(command).code == 2
    assert server.processes.keys() == cluster


@pytest.mark.long
def test_status_names_a_command_that_takes_the_server_back(server: Server) -> None:
    server.lend()
    program, command = server.command("status").output.partition("sudo ")[2].split()
    assert program.endswith("/usr/local/bin/fivespot-host")
    assert server.command(command).code == 0
    assert not server.processes


@pytest.mark.long
def test_a_take_back_by_day_says_more_than_status_because_the_server_still_joins(server: Server) -> None:
    server.lend()
    server.command("take-back")
    server.reset()
    warning = server.command("take-back").output.replace(server.command("status").output, "")
    assert "reclaim" in warning
    server.skip_the_day()
    server.lend(lending="c3", window=EVENING + 24 * HOUR)


@pytest.mark.parametrize("guard_runs", [True, False])
def test_take_back_needs_neither_the_network_nor_the_service(server: Server, guard_runs: bool) -> None:
    server.lend()
    server.api.fault = Result(code=28, seconds=8)
    if not guard_runs:
        server.stop_guard()
    result = server.command("take-back")
    freed = server.now
    assert result.code == 0
    assert result.seconds <= 3
    assert not server.processes
    server.wait(10)
    server.api.fault = None
    server.wait(15)
    assert server.api.receipt.cause is StopCause.TAKE_BACK
    assert server.api.receipt.at.timestamp() == freed


def test_a_window_that_was_taken_back_is_refused_also_after_a_reset_and_a_boot(server: Server) -> None:
    server.lend()
    server.command("take-back")
    server.reset()
    server.reboot()
    server.skip_the_day()
    assert server.bootstrap(lending="b2").code
    assert not server.processes
    server.lend(lending="c3", window=EVENING + 24 * HOUR)


@pytest.mark.long(in_ci=[0])
@pytest.mark.parametrize("guarded", [True, False])
def test_a_take_back_shortly_before_an_opening_lasts_two_hours_and_says_so(server: Server, guarded: bool) -> None:
    server.lend(EVENING + 5)
    server.wait(16)
    server.clean_up()
    server.scripts.elapsed = 24 * HOUR - 60
    assert "2027-03-10 20:59:00" in server.command("take-back").output
    night = {"lending": "b2", "window": EVENING + 24 * HOUR, "guarded": guarded}

    server.scripts.elapsed += 2 * HOUR - 60
    assert server.bootstrap(**night).code == 179
    server.clean_up()
    assert server.bootstrap(**night).code == 179
    server.scripts.elapsed += 60
    server.api.node = None
    server.lend(**night)


@pytest.mark.long(in_ci=[1])
@pytest.mark.parametrize("cleaned_up", [True, False])
def test_uninstall_removes_every_file_of_a_server_that_is_not_lent(server: Server, cleaned_up: bool) -> None:
    server.lend()
    assert server.command("uninstall").code == 2
    assert server.guard_runs
    server.command("take-back")
    if cleaned_up:
        server.reset()
    assert server.command("uninstall").code == 0
    assert not list(server.root.rglob("*fivespot*"))
    assert not server.guard_runs
    server.reboot()
    assert not server.processes


@pytest.mark.parametrize(
    ("file", "limit", "shown"),
    [
        ("kubepods.slice/memory.max", 25.5 * GIB, "25.5"),
        ("memory/kubepods/memory.limit_in_bytes", 8 * GIB, "8.0"),
        ("kubepods/memory.max", MEMORY, "all"),
        ("kubepods/memory.max", "max", "all"),
        ("memory/kubepods/memory.limit_in_bytes", 9223372036854771712, "all"),
    ],
)
def test_status_says_how_much_memory_the_cluster_may_use(server: Server, file: str, limit, shown: str) -> None:
    server.lend()
    server.write(f"sys/fs/cgroup/{file}", f"{limit if limit == 'max' else int(limit)}\n")
    assert {shown, "32.0"} <= set(server.command("status").output.split())


@pytest.mark.long
def test_status_names_the_clean_up_until_it_has_come_and_that_command_works(server: Server) -> None:
    server.lend()
    before = server.command("take-back")
    assert before.code == 0
    server.run(before.output.partition("sudo ")[2].replace(str(server.root), ""))
    assert server.resets == 1
    assert "sudo" not in server.command("status").output


def test_status_proposes_no_reset_of_a_kubelet_that_the_owner_has_set_up(server: Server) -> None:
    server.lend()
    server.command("take-back")
    server.write(server.layout.kubeconfig, "the owner's cluster")
    assert "sudo" not in server.command("status").output


def test_status_gives_no_amount_of_memory_before_the_kubelet_has_set_a_limit(server: Server) -> None:
    server.lend()
    assert "GiB" not in server.command("status").output


def test_status_proposes_no_reset_beside_another_kubelet(server: Server) -> None:
    server.lend()
    server.command("take-back")
    server.start(Process("k3s-agent"))
    status = server.command("status")
    assert (status.code, "sudo" in status.output) == (0, False)


def test_take_back_names_a_volume_that_could_not_be_unmounted(server: Server) -> None:
    server.lend()
    volume = f"/{server.layout.kubelet_folder}/{POD}/volumes/kubernetes.io~empty-dir/cache"
    server.mount(volume, "tmpfs")
    server.scripts.add_program("umount", "exit 32")
    status = server.command("take-back")
    assert (status.code, volume in status.output) == (0, True)


def test_the_owners_page_shows_what_status_prints(server: Server) -> None:
    page = "guides/your-server.md"
    server.lend(EVENING + 12 * HOUR - 30)
    server.write("sys/fs/cgroup/kubepods.slice/memory.max", f"{MEMORY - 2 * GIB}\n")

    def run(line: str) -> str:
        # The stand-in for systemctl prints an empty line even when it is quiet.
        return server.command(line.removeprefix("fivespot-host ")).output.replace(str(server.root), "").rstrip()

    replay_section(page, "The guard", run)
    # The join and the service wake in the same second, so the join takes a second more or less.
    server.wait_until(EVENING + 60)
    server.command("take-back")
    server.reset()
    assert "Tue 2027-03-09 19:01:03 UTC (take-back)" in server.command("status").output


@pytest.mark.long
@pytest.mark.contract("B19.9")
@pytest.mark.parametrize("ending", ["take-back", "stop time"])
def test_status_offers_a_take_back_while_a_replacement_may_still_join(server: Server, ending: str) -> None:
    server.lend(EVENING + 2 * HOUR)
    server.wait(35)
    server.api.node = None
    server.reboot(off_for=HOUR)
    server.wait(10)
    status = server.command("status")
    assert (status.code, "take-back" in status.output) == (0, True)

    if ending == "take-back":
        server.command("take-back")
        assert server.bootstrap(lending="b2").code == 179
    else:
        server.reboot(off_for=HOUR)
    assert "take-back" not in server.command("status").output


@pytest.mark.long
def test_status_does_not_offer_a_take_back_for_ever_after_a_lending_without_a_stop_time(server: Server) -> None:
    server.lend()
    server.wait(35)
    server.api.node = None
    server.reboot(off_for=100 * HOUR)
    server.wait(10)
    status = server.command("status")
    assert (status.code, "take-back" in status.output) == (0, False)
