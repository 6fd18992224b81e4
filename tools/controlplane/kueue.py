"""Kueue's CustomResourceDefinitions, taken from its Go module once per machine and release."""

from __future__ import annotations

import json
from functools import partial
from pathlib import Path

from .build import MINIMUM_GO, Say, build_once, download, say_to_stderr
from .clusterapi import read_yaml
from .crds import Crd
from .gotool import find_go
from .versions import KUEUE, cache_root

_PLURALS = ("topologies", "resourceflavors", "clusterqueues", "localqueues")


def kueue_crds(say: Say = say_to_stderr) -> list[Crd]:
    """Return the CRDs of the kinds that make up a queue, for a server without Kueue's manager.

    Raises:
        BuildFailed: the module could not be downloaded.
        GoUnavailable: there is no Go compiler and none could be installed.
    """
    cached = cache_root() / f"kueue-{KUEUE}" / "crds.json"
    build_once(cached, f"the CRDs of Kueue {KUEUE}", "10 seconds", partial(_fetch, cached, say), lock="kueue", say=say)
    crds: list[Crd] = json.loads(cached.read_text())
    return crds


def _fetch(cached: Path, say: Say) -> None:
    source = Path(download(find_go(MINIMUM_GO, say), f"sigs.k8s.io/kueue@v{KUEUE}")["Dir"])
    files = [source / "config" / "components" / "crd" / "bases" / f"kueue.x-k8s.io_{name}.yaml" for name in _PLURALS]
    fresh = cached.with_suffix(".new")
    fresh.write_text(json.dumps([crd for file in files for crd in read_yaml(file)]))
    fresh.replace(cached)
