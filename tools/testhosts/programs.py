"""The programs of a test host, unpacked into the user's cache once per machine, and the check whether hosts can run."""

from __future__ import annotations

import hashlib
import io
import json
import os
import shutil
import subprocess
import sys
import tarfile
import tempfile
from collections.abc import Mapping, Sequence
from functools import partial
from pathlib import Path

from controlplane import BuildFailed, build, build_cluster_api, cluster_api_version, kubernetes_version
from controlplane.build import Say, build_once, build_scheduler, say_to_stderr
from controlplane.clusterapi import KUBEADM, cluster_api_manifests, replaces_api
from controlplane.versions import cache_root

from .containerd import build_containerd, containerd_version
from .flanneld import FLANNEL, build_flanneld

KUBELET = "1.34.3"
"""The release of kubelet, kubeadm and kube-proxy: the newest of conda-forge, which saves minutes of compiling."""
NODE_JS = "24"
"""A release of Node.js that gives its main thread another name than the program's."""
IMAGE = "localhost/busybox:test"
"""The only image of a host, which no registry has. It serves as the sandbox image too."""
UNSHARE = ("unshare", "--net", "--mount", "--pid", "--uts", "--ipc", "--fork", "--kill-child")

_PACKAGES = {
    "busybox-static": ("bin/busybox",),
    "containerd": ("bin/containerd", "bin/containerd-shim-runc-v2", "bin/ctr"),
    "containernetworking-plugins": ("cni/bridge", "cni/host-local", "cni/loopback", "cni/portmap"),
    "curl": ("bin/curl",),
    "iptables": ("bin/xtables-legacy-multi", "bin/xtables-nft-multi"),
    "libfaketime": (),
    "mawk": ("bin/mawk",),
    "nftables": ("bin/nft",),
    "openssh-client": ("bin/ssh", "bin/ssh-keygen"),
    "openssh-server": ("bin/sshd",),
    "procps": ("bin/pgrep", "bin/pkill", "bin/ps"),
    "runc": ("bin/runc",),
    "systemd": ("systemd/systemd", "systemd/systemctl"),
}
"""Debian's packages, and where in the cache the programs go that are taken from each."""
_LIBRARIES = ("lib*.so.*", "systemd/lib*.so", "faketime/lib*.so.*", "xtables/lib*.so")
_KUBERNETES_PROGRAMS = ("kubelet", "kubeadm", "kube-proxy")
_APPLETS = ("cat", "echo", "hostname", "ls", "ps", "sh", "sleep")
_KUBELET_SKEW = 3
"""The number of minor releases by which a kubelet may be older than the API server."""


def unavailable() -> str | None:
    """Return why test hosts cannot run on this machine, with the remedy; None if they can."""
    if sys.platform != "linux" or os.geteuid() != 0:
        return "test hosts need root on Linux, for their namespaces and mounts; run the command with sudo"
    installers = () if _installed().is_file() else ("apt-get", "dpkg-deb", "micromamba")
    needed = ["unshare", "nsenter", "pivot_root", "ip", *installers]
    if missing := [name for name in needed if shutil.which(name) is None]:
        return f"test hosts need {', '.join(missing)} on PATH; see docs/develop/test-rigs.md"
    kubernetes = kubernetes_version()
    if not 0 <= int(kubernetes.split(".")[1]) - int(KUBELET.split(".")[1]) <= _KUBELET_SKEW:
        return f"test hosts have kubelet {KUBELET}, which Kubernetes {kubernetes} does not support"
    if not replaces_api(cluster_api_version()):
        return "test hosts need Cluster API 1.11 or newer"
    probe = "mount -n -t proc proc /proc && ip link add probe type bridge && ip link add one type veth peer name two"
    done = subprocess.run([*UNSHARE, "sh", "-c", probe], capture_output=True, text=True, check=False)
    return f"test hosts need namespaces with bridges and veth pairs: {done.stderr.strip()}" if done.returncode else None


def prepare(say: Say = say_to_stderr) -> Path:
    """Build and install all that a cluster with test hosts runs; return the folder of the hosts' programs.

    Raises:
        BuildFailed: a download or compiler error.
    """
    build(kubernetes_version(), say)
    build_scheduler(kubernetes_version(), say)
    build_cluster_api(say=say)
    build_cluster_api(say=say, component=KUBEADM)
    cluster_api_manifests(say=say, component=KUBEADM)
    return host_programs(say)


def host_programs(say: Say = say_to_stderr) -> Path:
    """Return the folder with ``bin``, ``lib``, ``cni``, ``systemd`` and ``image.tar``, filling it if necessary."""
    what = f"the programs of test hosts from Debian's packages and conda-forge (kubelet {KUBELET})"
    image = _installed()
    built = [build_flanneld(say), *(build_containerd(version, say) if (version := containerd_version()) else ())]
    install = partial(_install, image, built)
    return build_once(image, what, "half a minute", install, lock="hosts", say=say).parent


def node_js(say: Say = say_to_stderr) -> Path:
    """Return a folder with ``bin/node`` and its libraries, which runs from any path; install it if necessary."""
    done = cache_root() / f"nodejs-{NODE_JS}" / "installed"
    prefix = done.with_name("prefix")

    def install() -> None:
        shutil.rmtree(prefix, ignore_errors=True)
        run_program(
            "micromamba", "create", "--yes", "--prefix", prefix, "--channel", "conda-forge", f"nodejs={NODE_JS}"
        )
        done.touch()

    build_once(done, f"Node.js {NODE_JS} from conda-forge", "20 seconds", install, lock="nodejs", say=say)
    return prefix


def _installed() -> Path:
    """Return the file that is written last. Another choice of programs gets another folder."""
    choice = repr((_PACKAGES, _KUBERNETES_PROGRAMS, FLANNEL, containerd_version(), _APPLETS, IMAGE))
    return cache_root() / f"hosts-{KUBELET}-{hashlib.sha256(choice.encode()).hexdigest()[:8]}" / "image.tar"


def _install(image: Path, built: Sequence[Path]) -> None:
    """Fill the folder of ``image``. Programs that were built replace those of the same name in a package."""
    target = image.parent
    with tempfile.TemporaryDirectory(prefix="new-", dir=target) as name:
        scratch = Path(name)
        debian, conda = _unpack_debian(scratch), scratch / "conda"
        run_program(
            "micromamba", "create", "--yes", "--prefix", conda, "--channel", "conda-forge", f"kubernetes-node={KUBELET}"
        )
        wanted = {f"bin/{name}": conda / "bin" / name for name in _KUBERNETES_PROGRAMS}
        wanted |= {path: _find(debian, Path(path).name) for paths in _PACKAGES.values() for path in paths}
        wanted |= {f"bin/{program.name}": program for program in built}
        # From release 255 on, systemd starts services through this program.
        wanted |= {f"systemd/{file.name}": file for file in debian.glob("usr/lib/systemd/systemd-executor")}
        for pattern in _LIBRARIES:
            libraries = debian.glob(f"**/lib/*-linux-gnu*/{pattern}")
            wanted |= {f"lib/{file.name}": file for file in libraries if file.is_file()}
        for path, file in wanted.items():
            (target / path).parent.mkdir(exist_ok=True)
            shutil.copy(file, target / path)
        (scratch / image.name).write_bytes(_image((target / "bin" / "busybox").read_bytes()))
        (scratch / image.name).replace(image)


def _unpack_debian(scratch: Path) -> Path:
    """Unpack the packages and the dependencies that this machine lacks, without touching the state of its apt."""
    for folder in ("lists", "archives"):
        (scratch / folder / "partial").mkdir(parents=True)
    settings = scratch / "apt.conf"
    settings.write_text(
        f'Dir::State::Lists "{scratch}/lists"; Dir::State::extended_states "{scratch}/states"; '
        f'Dir::Cache "{scratch}";\n'
        'Debug::NoLocking "true"; APT::Sandbox::User "root"; Acquire::Languages "none";\n'
        "#clear APT::Update;\n"
    )
    apt = ("apt-get", "--config-file", settings, "--yes")
    run_program(*apt, "update")
    run_program(*apt, "install", "--download-only", "--reinstall", "--no-install-recommends", *_PACKAGES)
    for package in (scratch / "archives").glob("*.deb"):
        run_program("dpkg-deb", "--extract", package, scratch / "debian")
    return scratch / "debian"


def _find(root: Path, name: str) -> Path:
    for folder in ("usr/lib/systemd", "lib/systemd", "usr/bin", "usr/sbin", "bin", "usr/lib/cni"):
        if (root / folder / name).is_file():
            return root / folder / name
    raise BuildFailed(f"none of the packages {', '.join(_PACKAGES)} has the program {name}")


def _image(busybox: bytes) -> bytes:
    """Return an image of busybox in the format of ``docker save``."""
    layer = _tar({"bin/busybox": busybox}, links={f"bin/{name}": "busybox" for name in _APPLETS})
    config = {
        "os": "linux",
        "architecture": run_program("dpkg", "--print-architecture").strip(),
        "config": {"Env": ["PATH=/bin"], "Cmd": ["sleep", "2147483647"]},
        "rootfs": {"type": "layers", "diff_ids": [f"sha256:{hashlib.sha256(layer).hexdigest()}"]},
    }
    manifest = [{"Config": "config.json", "RepoTags": [IMAGE], "Layers": ["layer.tar"]}]
    documents = {"config.json": json.dumps(config).encode(), "manifest.json": json.dumps(manifest).encode()}
    return _tar({"layer.tar": layer, **documents}, links={})


def _tar(files: Mapping[str, bytes], *, links: Mapping[str, str]) -> bytes:
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w") as archive:
        for name, content in files.items():
            entry = tarfile.TarInfo(name)
            entry.size, entry.mode = len(content), 0o755
            archive.addfile(entry, io.BytesIO(content))
        for name, target in links.items():
            entry = tarfile.TarInfo(name)
            entry.type, entry.linkname = tarfile.SYMTYPE, target
            archive.addfile(entry)
    return buffer.getvalue()


def run_program(*command: str | Path) -> str:
    """Run one command of an installation and return its output.

    Raises:
        BuildFailed: it ended with an error.
    """
    done = subprocess.run(command, capture_output=True, text=True, check=False, stdin=subprocess.DEVNULL)
    if done.returncode:
        tail = "\n".join((done.stdout + done.stderr).strip().splitlines()[-20:])
        raise BuildFailed(f"{command[0]} failed with code {done.returncode}:\n{tail}")
    return done.stdout
