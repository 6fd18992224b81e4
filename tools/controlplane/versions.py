"""The releases that the control plane is built from, and the folders of the results."""

from __future__ import annotations

import os
import re
import subprocess
from functools import cache
from pathlib import Path

DEFAULT_KUBERNETES = "1.34.3"
"""The newest release that conda-forge packages, which saves a quarter of an hour of compiling."""
NEWEST_KUBERNETES = "1.37.2"
"""The release that the embedded API server implements, and that ``./dev prove`` runs on."""
ETCD = "3.7.0"
DEFAULT_CLUSTER_API = "1.14.2"
KUEUE = "0.17.8"
"""The release whose CRDs the shipped queue is checked against."""

NO_PROGRAMS = "FIVESPOT_NO_PROGRAMS"
"""The environment variable with which a test run rules out every program that has to be built or fetched."""

_RELEASE = re.compile(r"v?(1\.\d+\.\d+)")


def kubernetes_version() -> str:
    """The Kubernetes release to run, without the leading ``v``.

    ``FIVESPOT_KUBERNETES_VERSION`` chooses another one than the default, and so does ``KUBEBUILDER_ASSETS``.

    Raises:
        ValueError: a variable is not usable, or the two disagree.
    """
    assets = envtest_assets()
    given = assets and _release_in(assets)
    version = _chosen("FIVESPOT_KUBERNETES_VERSION", given or DEFAULT_KUBERNETES)
    if given and given != version:
        raise ValueError(f"KUBEBUILDER_ASSETS has Kubernetes {given}, FIVESPOT_KUBERNETES_VERSION {version}: unset one")
    return version


def on_newest_kubernetes() -> bool:
    """Whether the release to run has the minor version of the newest."""
    return kubernetes_version().rpartition(".")[0] == NEWEST_KUBERNETES.rpartition(".")[0]


def envtest_assets() -> Path | None:
    """Return the folder that ``KUBEBUILDER_ASSETS`` names, with programs that need no build."""
    folder = os.environ.get("KUBEBUILDER_ASSETS")
    return Path(folder).absolute() if folder else None


@cache
def _release_in(assets: Path) -> str:
    advice = "set it to the output of `setup-envtest use -p path`, or unset it"
    try:
        printed = subprocess.check_output([assets / "kube-apiserver", "--version"], text=True, timeout=60)
    except (OSError, subprocess.SubprocessError) as error:
        raise ValueError(f"KUBEBUILDER_ASSETS has no kube-apiserver that runs ({error}): {advice}") from error
    match = _RELEASE.search(printed)
    if match is None:
        raise ValueError(f"the kube-apiserver in KUBEBUILDER_ASSETS names no release ({printed.strip()}): {advice}")
    return match.group(1)


def cluster_api_version() -> str:
    """The Cluster API release whose definitions are installed and whose core manager can run, without the ``v``.

    ``FIVESPOT_CLUSTER_API_VERSION`` chooses another one than the default.

    Raises:
        ValueError: the variable does not look like ``1.10.7``.
    """
    return _chosen("FIVESPOT_CLUSTER_API_VERSION", DEFAULT_CLUSTER_API)


def _chosen(variable: str, default: str) -> str:
    wanted = os.environ.get(variable) or default
    match = _RELEASE.fullmatch(wanted.strip())
    if match is None:
        raise ValueError(f"{variable}={wanted!r} is not a release such as {default}")
    return match.group(1)


def cache_root() -> Path:
    """The per-user folder of everything that is built once per machine (XDG base directory specification).

    Raises:
        RuntimeError: the test run uses no such programs.
    """
    if NO_PROGRAMS in os.environ:
        raise RuntimeError("this test needs a built program: move it to tests/system or tests/real")
    base = os.environ.get("XDG_CACHE_HOME")
    # The specification says that a relative value is to be ignored.
    root = Path(base) if base and Path(base).is_absolute() else Path.home() / ".cache"
    return root / "fivespot" / "controlplane"


def release_dir(version: str) -> Path:
    """Return the folder of the binaries of a Kubernetes release."""
    return cache_root() / version


def cluster_api_dir(version: str) -> Path:
    """Return the folder of the build results of a Cluster API release."""
    return cache_root() / f"cluster-api-{version}"
