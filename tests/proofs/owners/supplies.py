"""The folder that every server has as ``/mnt/supplies``: repositories of Kubernetes, and the scripts of releases."""

from __future__ import annotations

import shutil
from pathlib import Path

from compat import packed_preparation
from controlplane.build import say_to_stderr
from proofs.proof import REPOSITORY
from support.apt_repository import Package, make_repository, write_file
from support.releases import PREPARING_RELEASES, preparation_script
from testhosts import KUBELET
from testhosts.containerd import build_containerd
from testhosts.programs import host_programs

CONTAINERD_2 = "2.3.4"
_NUMBER = int(KUBELET.split(".")[1])
MINOR, EARLIER_MINOR, _LATER_MINOR = (f"v1.{_NUMBER + step}" for step in (0, -1, 2))
_KUBELET_UNIT = REPOSITORY / "tools/testguest/files/system/etc/systemd/system/kubelet.service"


def repository(kind: str, minor: str = MINOR) -> str:
    """Return the URL of a repository.

    :param kind: ``current``; ``ended``, whose key has expired and is renewed in a later version; ``stale``, whose
        renewed key is only in ``/mnt/supplies/renewed.key``; or ``weak``, whose signature apt rejects.
    """
    return f"file:/mnt/supplies/{kind}/{minor}/deb"


def make_supplies(folder: Path) -> dict[str, Path]:
    """Fill a new folder, and return all folders that a server needs, by their names in ``/mnt``."""
    programs = {name: Path("/mnt/programs/bin", name) for name in ("kubeadm", "kubelet")}
    packages = _packages(KUBELET, programs)
    make_repository(folder / "current" / MINOR / "deb", packages)
    make_repository(folder / "weak" / MINOR / "deb", packages, weak=True)
    renewed = make_repository(folder / "ended" / MINOR / "deb", packages, expired=True)
    write_file(folder / "ended" / _LATER_MINOR / "deb/Release.key", renewed)
    shutil.copytree(folder / "ended" / MINOR, folder / "stale" / MINOR)
    write_file(folder / "renewed.key", renewed)
    earlier = dict.fromkeys(programs, f"#!/bin/sh\necho {EARLIER_MINOR}.0\n")
    make_repository(folder / "current" / EARLIER_MINOR / "deb", _packages(f"{EARLIER_MINOR[1:]}.0", earlier))
    for release in PREPARING_RELEASES:
        write_file(folder / release / "prepare-server", preparation_script(release))
    write_file(folder / "prepare-server", packed_preparation())
    containerd = build_containerd(CONTAINERD_2, say_to_stderr)[0].parent
    return {"supplies": folder, "programs": host_programs(), "containerd": containerd}


def _packages(version: str, programs: dict[str, str | Path]) -> list[Package]:
    kubelet = {
        "/usr/bin/kubelet": programs["kubelet"],
        "/usr/lib/systemd/system/kubelet.service": _KUBELET_UNIT.read_text().replace("/usr/local/bin", "/usr/bin"),
        "/etc/kubernetes/manifests/.kubelet-keep": "",
        "/var/lib/kubelet/.kubelet-keep": "",
    }
    plugins = {f"/opt/cni/bin/{name}": Path("/mnt/programs/cni", name) for name in ("bridge", "host-local", "loopback")}
    start = "systemctl daemon-reload; systemctl enable --now kubelet"
    return [
        Package("kubeadm", f"{version}-1.1", {"/usr/bin/kubeadm": programs["kubeadm"]}),
        Package("kubelet", f"{version}-1.1", kubelet, "Depends: kubernetes-cni, iptables", start),
        Package("kubernetes-cni", files=plugins),
    ]
