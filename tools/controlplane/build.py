"""Provides the programs of a control plane, once per machine.

Kubernetes comes from conda-forge if that has the release, and is compiled otherwise. etcd is always compiled, because
conda-forge's is too old.

``k8s.io/kubernetes`` is served as a Go module, but its go.mod replaces its staging modules by path, and replacements
of a dependency are ignored. So a main module is generated that requires it and replaces each staging module by the
published one of the same release (v0.X.Y for v1.X.Y).
"""

from __future__ import annotations

import contextlib
import fcntl
import json
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any

from .gotool import find_go, go_environment
from .versions import ETCD, NEWEST_KUBERNETES, cache_root, envtest_assets, kubernetes_version, release_dir

# Required by Kubernetes 1.37, and sufficient for older releases.
MINIMUM_GO = (1, 26)

UNOPTIMIZED = ("-gcflags=all=-dwarf=false -N -l", "-gcflags=std=-dwarf=false")
"""Flags for a program that takes far longer to compile than it ever computes. The standard library keeps the flags of
the other builds, which share it."""

Say = Callable[[str], None]

_CONTROL_PLANE = ("kube-apiserver", "kube-controller-manager", "kubectl")
_COMPILE_TIMES = {
    "kube-apiserver": "10 minutes",
    "kube-controller-manager": "three minutes",
    "kubectl": "a minute",
    "kube-scheduler": "a minute",
}


class BuildFailed(RuntimeError):
    """A step of the build failed; the message holds the command's own error output."""


@dataclass(frozen=True)
class Binaries:
    """The four programs of one control plane."""

    kube_apiserver: Path
    kube_controller_manager: Path
    kubectl: Path
    etcd: Path

    @classmethod
    def of(cls, version: str) -> Binaries:
        """Return the paths of a release's programs, built or not."""
        return cls(*(_program(version, name) for name in (*_CONTROL_PLANE, "etcd")))


def _program(version: str, name: str) -> Path:
    """Prefer envtest's program. Its assets lack the controller manager and the scheduler, which come from the cache."""
    assets = envtest_assets()
    if assets and version == kubernetes_version() and (assets / name).is_file():
        return assets / name
    return release_dir(f"etcd-{ETCD}" if name == "etcd" else version) / "bin" / name


def say_to_stderr(line: str) -> None:
    """Progress goes to stderr, so that stdout stays usable for results."""
    print(f"controlplane: {line}", file=sys.stderr, flush=True)


def build(version: str, say: Say = say_to_stderr) -> Binaries:
    """Return the binaries of ``version``, building them if necessary.

    Safe to call from several processes at once: one builds, the others wait.

    Raises:
        BuildFailed: a compiler or download error.
        GoUnavailable: there is no Go compiler and none could be installed.
    """
    binaries = Binaries.of(version)
    _provide(version, _CONTROL_PLANE, say)
    build_once(
        binaries.etcd, f"etcd {ETCD}", "two minutes", partial(_compile_etcd, binaries.etcd, say), lock="etcd", say=say
    )
    return binaries


def build_scheduler(version: str, say: Say = say_to_stderr) -> Path:
    """Return kube-scheduler of ``version``, building it if necessary. Only a control plane with real nodes runs it."""
    _provide(version, ["kube-scheduler"], say)
    return _program(version, "kube-scheduler")


def _provide(version: str, names: Sequence[str], say: Say) -> None:
    """Install or compile those of Kubernetes' programs that are missing."""

    def complete() -> bool:
        return all(_program(version, name).is_file() for name in names)

    if complete():
        return
    with locked(cache_root() / f"build-{version}.lock", say):
        if complete() or (version != NEWEST_KUBERNETES and _install_from_conda_forge(version, say)):
            return
        for name in names:
            binary = _program(version, name)
            make = partial(_compile_kubernetes, version, binary, say)
            build_once(binary, f"{name} {version}", _COMPILE_TIMES[name], make, lock=f"{name}-{version}", say=say)


def _install_from_conda_forge(version: str, say: Say) -> bool:
    """Link conda-forge's programs into the folder of a release. Return False if they are not available."""
    prefix, links = release_dir(version) / "conda", release_dir(version) / "bin"
    if shutil.which("micromamba") is None:
        say(f"micromamba is not on PATH, so Kubernetes {version} is compiled instead of installed from conda-forge")
        return False
    say(f"installing Kubernetes {version} from conda-forge: about half a minute")
    shutil.rmtree(prefix, ignore_errors=True)
    create = ["micromamba", "create", "--yes", "--prefix", str(prefix), "--channel", "conda-forge"]
    packages = [f"kubernetes-server={version}", f"kubernetes-client={version}"]
    done = subprocess.run([*create, *packages], capture_output=True, text=True, check=False, stdin=subprocess.DEVNULL)
    if done.returncode:
        say(f"Kubernetes {version} is compiled instead, because micromamba failed:\n{done.stderr.strip()[-500:]}")
        return False
    links.mkdir(exist_ok=True)
    for name in _COMPILE_TIMES:
        (links / name).unlink(missing_ok=True)
        (links / name).symlink_to(Path("..", prefix.name, "bin", name))
    return True


def _compile_kubernetes(version: str, binary: Path, say: Say) -> None:
    go = find_go(MINIMUM_GO, say)
    with tempfile.TemporaryDirectory(prefix="new-", dir=release_dir(version)) as scratch:
        module, fresh = _kubernetes_module(go, version, Path(scratch) / "kubernetes"), Path(scratch) / binary.name
        flags = ["-trimpath", "-ldflags", linker_flags(version)]
        run_go([str(go), "build", *flags, "-o", str(fresh), f"k8s.io/kubernetes/cmd/{binary.name}"], cwd=module)
        fresh.replace(binary)


def _compile_etcd(binary: Path, say: Say) -> None:
    go = find_go(MINIMUM_GO, say)
    with tempfile.TemporaryDirectory(prefix="new-", dir=binary.parent) as scratch:
        module, fresh = _etcd_module(Path(scratch) / "module"), Path(scratch) / binary.name
        flags = ["-trimpath", "-ldflags", "-s -w"]
        run_go([str(go), "build", *flags, "-o", str(fresh), "go.etcd.io/etcd/server/v3"], cwd=module)
        fresh.replace(binary)


def linker_flags(version: str) -> str:
    """Flags that strip the binary and set the version it reports, which clients read."""
    major, minor, _ = version.split(".")
    facts = {
        "gitVersion": f"v{version}",
        "gitMajor": major,
        "gitMinor": minor,
        "gitCommit": "module",
        "gitTreeState": "clean",
        "buildDate": "1970-01-01T00:00:00Z",
    }
    packages = ("k8s.io/component-base/version", "k8s.io/client-go/pkg/version")
    return " ".join(
        ["-s", "-w", *(f"-X {package}.{name}={value}" for package in packages for name, value in facts.items())]
    )


def kubernetes_go_mod(version: str, upstream: Mapping[str, Any]) -> str:
    """The main module that builds ``k8s.io/kubernetes`` of ``version``.

    ``upstream`` is its own go.mod, as ``go mod edit -json`` prints it.
    """
    staging = version.replace("1.", "v0.", 1)
    lines = ["module controlplane.fivespot.invalid/kubernetes", "", f"go {upstream['Go']}", ""]
    lines += [f"godebug {item['Key']}={item['Value']}" for item in upstream.get("GoDebug") or ()]
    lines += ["", f"require k8s.io/kubernetes v{version}", ""]
    required = {item["Path"] for item in upstream.get("Require") or ()}
    for item in upstream.get("Replace") or ():
        path = item["Old"]["Path"]
        new = item["New"]
        if new["Path"].startswith("./staging/"):
            lines.append(f"replace {path} => {path} {staging}")
            if path in required:
                # Go's build cache goes by the required version, so other programs can now use what is compiled here.
                lines.append(f"require {path} {staging}")
        else:
            lines.append(f"replace {path} => {new['Path']} {new.get('Version', '')}".rstrip())
    return "\n".join(lines) + "\n"


def _kubernetes_module(go: Path, version: str, folder: Path) -> Path:
    folder.mkdir()
    upstream = download(go, f"k8s.io/kubernetes@v{version}")["GoMod"]
    parsed = json.loads(run_go([str(go), "mod", "edit", "-json", upstream], cwd=folder))
    (folder / "go.mod").write_text(kubernetes_go_mod(version, parsed))
    return folder


def _etcd_module(folder: Path) -> Path:
    # A module of its own: what the chosen Kubernetes release links against must not decide which etcd runs.
    folder.mkdir()
    lines = ["module controlplane.fivespot.invalid/etcd", "go 1.26.0", f"require go.etcd.io/etcd/server/v3 v{ETCD}"]
    (folder / "go.mod").write_text("\n".join(lines) + "\n")
    return folder


def download(go: Path, module: str) -> dict[str, Any]:
    """Downloads one Go module and returns where its parts are, as ``go mod download -json`` prints it."""
    with tempfile.TemporaryDirectory(prefix="fivespot-go-") as nowhere:
        facts: dict[str, Any] = json.loads(run_go([str(go), "mod", "download", "-json", module], cwd=Path(nowhere)))
    return facts


def copy_module(source: Path, target: Path) -> Path:
    """Copy a module out of Go's read-only cache, so that it can be edited, and return the copy."""
    shutil.copytree(source, target, copy_function=shutil.copyfile)
    for folder in (target, *(path for path in target.rglob("*") if path.is_dir())):
        folder.chmod(0o755)
    return target


@contextlib.contextmanager
def locked(path: Path, say: Say) -> Iterator[None]:
    """Hold an exclusive lock between processes, printing a message if it has to wait."""
    path.parent.mkdir(parents=True, exist_ok=True)
    with path.open("w") as handle:
        try:
            fcntl.flock(handle, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            say(f"waiting for another build on this machine ({path})")
            fcntl.flock(handle, fcntl.LOCK_EX)
        yield


def build_once(binary: Path, what: str, usually: str, make: Callable[[], None], *, lock: str, say: Say) -> Path:
    """Return ``binary``, building it if necessary. Concurrent callers wait for the first.

    :param usually: how long it takes the first time, in words.
    :param lock: the name of the lock file in the cache.
    """
    if not binary.is_file():
        binary.parent.mkdir(parents=True, exist_ok=True)
        with locked(cache_root() / f"{lock}.lock", say):
            if not binary.is_file():
                say(f"building {what}: about {usually} the first time")
                began = time.monotonic()
                make()
                say(f"built {what} in {time.monotonic() - began:.0f} s")
    return binary


def run_go(command: list[str], *, cwd: Path) -> str:
    """Runs one command of a build and returns what it printed.

    Raises:
        BuildFailed: it ended with an error.
    """
    done = subprocess.run(
        command, cwd=cwd, env=go_environment(), capture_output=True, text=True, check=False, stdin=subprocess.DEVNULL
    )
    if done.returncode:
        # Downloads are reported line by line before the error; the end is what matters.
        tail = "\n".join((done.stderr + done.stdout).strip().splitlines()[-20:])
        raise BuildFailed(f"{' '.join(command[:4])} ... failed with code {done.returncode}:\n{tail}")
    return done.stdout
