"""The guest's disk, kernel and initrd, built into the user's cache, and the check whether the guest can run."""

from __future__ import annotations

import hashlib
import lzma
import os
import platform
import shutil
import tempfile
from dataclasses import dataclass
from functools import partial
from pathlib import Path

import testhosts
from controlplane.build import Say, build_once, say_to_stderr
from controlplane.versions import cache_root
from testhosts.programs import host_programs, run_program

from .debian import debian_archive

QEMU = "qemu-system-x86_64"

_FILES = Path(__file__).with_name("files")
_PACKAGE_OF = {
    QEMU: "qemu-system-x86",
    "qemu-img": "qemu-utils",
    "mmdebstrap": "mmdebstrap",
    "mke2fs": "e2fsprogs",
    "gcc": "gcc libc6-dev",
}
_BOOT_MODULES = ("virtio_pci", "virtio_blk", "virtio_net", "virtio_rng", "crc32c_generic", "ext4")
_ENABLED = ("api-server.socket", "kubelet.service")
_MASKED = (
    "apt-daily.timer",
    "apt-daily-upgrade.timer",
    "getty.target",
    "ldconfig.service",
    "nfs-blkmap.service",
    "nfs-client.target",
    "nfs-server.service",
    "rpcbind.service",
    "systemd-logind.service",
    "systemd-udev-trigger.service",
)
"""Units that the guest does not need, and that are slow under emulation."""
_XZ_MAGIC = b"\xfd7zXZ\0"


@dataclass(frozen=True)
class GuestImage:
    """What a guest boots from. No guest writes to these files.

    :param programs: the folder of the test hosts' programs.
    """

    folder: Path
    programs: Path

    @property
    def disk(self) -> Path:
        return self.folder / "disk.raw"

    @property
    def kernel(self) -> Path:
        return self.folder / "vmlinux"

    @property
    def initrd(self) -> Path:
        return self.folder / "initrd"


def unavailable() -> str | None:
    """Return why the guest cannot run on this machine, with the remedy; None if it can."""
    if platform.machine() != "x86_64":
        return "the guest needs an x86-64 machine, whose kubelet it shares with the test hosts"
    if reason := testhosts.unavailable():
        return reason
    if missing := " ".join(package for name, package in _PACKAGE_OF.items() if shutil.which(name) is None):
        return f"the guest needs programs that are not installed; on Debian, run `apt-get install {missing}`"
    return None


def prepare(say: Say = say_to_stderr) -> GuestImage:
    """Return the image, building it if necessary. It is built again when one of its inputs changes.

    Raises:
        BuildFailed: a download or compiler error.
    """
    archive, programs = debian_archive(say), host_programs(say)
    image = GuestImage(cache_root() / f"guest-image-{_fingerprint(archive, programs)}", programs)
    build_once(image.disk, "the guest's disk", "half a minute", partial(_build, image, archive), lock="guest", say=say)
    return image


def _fingerprint(archive: Path, programs: Path) -> str:
    digest = hashlib.sha256(f"{archive.parent.name} {programs.name}".encode())
    for file in (Path(__file__), *sorted(_FILES.rglob("*"))):
        if file.is_file() and "__pycache__" not in file.parts:
            digest.update(file.name.encode() + file.read_bytes())
    return digest.hexdigest()[:8]


def _build(image: GuestImage, archive: Path) -> None:
    with tempfile.TemporaryDirectory(prefix="new-", dir=image.folder) as name:
        scratch = Path(name)
        root, disk = scratch / "root", scratch / image.disk.name
        root.mkdir()
        run_program("tar", "--extract", "--numeric-owner", "--exclude=./dev/*", "--file", archive, "--directory", root)
        _set_up(root, image.programs)
        _unpack_kernel(root, image.kernel)
        _make_initrd(root, scratch / "initrd", image.initrd)
        run_program("mke2fs", "-q", "-t", "ext4", "-d", root, disk, "6G")
        disk.replace(image.disk)


def _set_up(root: Path, programs: Path) -> None:
    """Prepare the system as the guide prepares a server, and add the programs of the proof."""
    commands = root / "usr/local/bin"
    # The checkout's owner and modes must not reach folders such as /etc.
    run_program("cp", "--recursive", "--no-preserve=all", f"{_FILES}/system/.", root)
    for name in ("kubelet", "kubeadm", "kube-proxy", "flanneld"):
        shutil.copy(programs / "bin" / name, commands)
    shutil.copytree(root / "usr/lib/cni", root / "opt/cni/bin")
    shutil.copy(programs / "image.tar", root / "opt")
    shutil.copy(_FILES / "probe.py", commands)
    run_program("gcc", "-O1", "-static", "-o", commands / "work", _FILES / "work.c")
    (root / "etc/machine-id").write_text(os.urandom(16).hex() + "\n")
    # mmdebstrap copies the one of this machine.
    (root / "etc/resolv.conf").write_text("")
    run_program("chroot", root, "useradd", "--create-home", "owner")
    run_program("chroot", root, "systemctl", "enable", *_ENABLED)
    run_program("chroot", root, "systemctl", "disable", "docker.service", "docker.socket")
    run_program("chroot", root, "systemctl", "mask", *_MASKED)


def _unpack_kernel(root: Path, target: Path) -> None:
    """Under emulation, the kernel would need longer to unpack itself than to boot."""
    [packed] = (file.read_bytes() for file in root.glob("boot/vmlinuz-*"))
    target.write_bytes(lzma.LZMADecompressor().decompress(packed[packed.index(_XZ_MAGIC) :]))


def _make_initrd(root: Path, folder: Path, target: Path) -> None:
    """Pack busybox, ``init`` and the modules for the disk and the network, numbered in the order of loading."""
    [release] = (each.name for each in (root / "lib/modules").iterdir())
    plan = run_program("chroot", root, "modprobe", "--set-version", release, "--show-depends", "--all", *_BOOT_MODULES)
    modules = dict.fromkeys(line.split()[1] for line in plan.splitlines() if line.startswith("insmod "))
    folder.mkdir()
    for number, module in enumerate(modules):
        shutil.copy(root / module.lstrip("/"), folder / f"{number:02}.ko")
    shutil.copy(root / "bin/busybox", folder)
    shutil.copy(_FILES / "init", folder)
    (folder / "init").chmod(0o755)
    run_program("sh", "-c", 'cd "$1" && find . | ./busybox cpio -o -H newc >"$2"', "sh", folder, target)
