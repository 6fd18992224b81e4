"""The memory and the kernel's settings that the owner gets back."""

from __future__ import annotations

from pathlib import Path

import pytest

from unit.guard.kernel import BOOT_SETTINGS, KUBELET_SETTINGS, Process
from unit.guard.server import EVENING, HOUR, K0S, K0S_WITH_STANDARD_FOLDER, KUBEADM, POD, Server

pytestmark = pytest.mark.contract("B19.11")


@pytest.mark.parametrize("server", [K0S, K0S_WITH_STANDARD_FOLDER, KUBEADM], indirect=True)
def test_volumes_in_memory_are_unmounted_before_the_receipt_and_no_others(server: Server) -> None:
    server.lend(EVENING + 5)
    pod = f"/{server.layout.kubelet_folder}/{POD}/volumes/kubernetes.io~"
    runtime = server.layout.socket.rpartition("/")[0]
    kept = {
        f"{pod}nfs/results": "nfs4",
        f"{pod}local-volume/models": "ext4",
        f"{pod}local-volume/models/ram-disk": "tmpfs",
        f"{runtime}/io.containerd.runtime.v2.task/mine/1/rootfs": "tmpfs",
        f"/{server.layout.kubelet_folder}/pods-of-mine": "tmpfs",
        "/dev/shm": "tmpfs",
    }
    in_memory = {
        f"{pod}secret/token": "tmpfs",
        f"{pod}empty-dir/pages": "hugetlbfs",
        f"{pod}csi/vault/mount": "tmpfs",
        f"/{server.layout.kubelet_folder}/{POD}/volume-subpaths/token/job/0": "tmpfs",
        f"{runtime}/io.containerd.grpc.v1.cri/sandboxes/9c/shm": "tmpfs",
    }
    for path, kind in (kept | in_memory).items():
        server.mount(path, kind)
    while server.api.receipt is None:
        server.wait(1)
    assert server.kernel.mounts == kept


def test_volumes_are_found_where_the_kubelets_folder_is_a_link(server: Server) -> None:
    (server.root / "data").mkdir()
    (server.root / "var/lib").mkdir(parents=True)
    (server.root / KUBEADM.kubelet_folder).symlink_to(server.root / "data")
    server.lend()
    server.mount(f"/data/{POD}/volumes/kubernetes.io~empty-dir/cache", "tmpfs")
    server.command("take-back")
    assert not server.kernel.mounts


@pytest.mark.parametrize("end", ["take-back", "reset"])
def test_the_kernels_settings_are_put_back_unless_somebody_has_changed_them(server: Server, end: str) -> None:
    server.lend()
    server.kernel.change_settings({"kernel/panic": 60})
    if end == "reset":
        server.reset()
        server.processes.clear()
        server.wait(10)
    else:
        server.command("take-back")
    assert server.kernel.settings == BOOT_SETTINGS | {"kernel/panic": 60}


def test_after_a_boot_in_the_night_the_settings_of_that_boot_are_put_back(server: Server) -> None:
    server.lend(EVENING + HOUR)
    server.api.fault = server.api.answer(503, {})
    server.reboot()
    server.kernel.change_settings({"kernel/panic": 3})
    server.api.fault = None
    server.wait(40)
    assert server.kernel.settings == KUBELET_SETTINGS
    server.command("take-back")
    assert server.kernel.settings == BOOT_SETTINGS | {"kernel/panic": 3}


def test_a_replacement_does_not_take_the_kubelets_settings_for_the_owners(server: Server) -> None:
    server.lend()
    server.lend(lending="b2")
    server.command("take-back")
    assert server.kernel.settings == BOOT_SETTINGS


def test_a_kubelet_that_has_joined_since_keeps_its_settings(server: Server) -> None:
    server.lend()
    server.stop_guard()
    server.reset()
    server.join()
    server.command("take-back")
    assert server.kernel.settings == KUBELET_SETTINGS


def test_a_setting_is_saved_from_a_file_that_the_real_kernel_serves(server: Server) -> None:
    real, imitated = Path("/proc/sys/kernel/pid_max"), server.root / "proc/sys/kernel/panic"
    imitated.unlink()
    imitated.symlink_to(real)
    server.lend()
    assert not imitated.is_symlink(), "the guard must not write to this machine"
    server.command("take-back")
    assert server.kernel.settings["kernel/panic"] == int(real.read_text())


def test_another_kubelet_keeps_the_settings_and_the_volumes_in_the_shared_folder(server: Server) -> None:
    server.lend()
    server.start(Process("k3s-agent"))
    server.mount(f"/{KUBEADM.kubelet_folder}/{POD}/volumes/kubernetes.io~secret/key", "tmpfs")
    server.command("take-back")
    assert server.kernel.mounts
    assert server.kernel.settings == KUBELET_SETTINGS
