"""Write OCI layouts, the folders from which skopeo pushes. Their digests are known before a registry sees them."""

from __future__ import annotations

import gzip
import hashlib
import json
import shutil
from collections.abc import Iterable
from pathlib import Path
from typing import Any

from .image import Image

Json = dict[str, Any]

_INDEX = "application/vnd.oci.image.index.v1+json"
_MANIFEST = "application/vnd.oci.image.manifest.v1+json"
_EMPTY_TAR = bytes(1024)


def write_index(layout: Path, images: Iterable[Image]) -> str:
    """Write an index from which a node picks the image of its architecture, and return the index's digest."""
    manifests = []
    for image in images:
        shutil.copytree(image.layout / "blobs", layout / "blobs", dirs_exist_ok=True)
        [manifest] = json.loads((image.layout / "index.json").read_text())["manifests"]
        platform = {"os": image.config["os"], "architecture": image.config["architecture"]}
        manifests.append(
            {"mediaType": _MANIFEST, "digest": image.digest, "size": manifest["size"], "platform": platform}
        )
    return _write_root(layout, _INDEX, manifests=manifests)


def write_chart(layout: Path, archive: Path, metadata: Json) -> str:
    """Write a packaged chart with the media types of ``helm push``, and return its digest.

    :param metadata: the content of its ``Chart.yaml``.
    """
    config = _write_blob(layout, "application/vnd.cncf.helm.config.v1+json", json.dumps(metadata).encode())
    layer = _write_blob(layout, "application/vnd.cncf.helm.chart.content.v1.tar+gzip", archive.read_bytes())
    return _write_root(layout, _MANIFEST, config=config, layers=[layer])


def write_empty_image(layout: Path, architecture: str = "amd64") -> str:
    """Write an image without files, and return its digest."""
    rootfs = {"type": "layers", "diff_ids": [_digest(_EMPTY_TAR)]}
    settings = {"os": "linux", "architecture": architecture, "rootfs": rootfs}
    config = _write_blob(layout, "application/vnd.oci.image.config.v1+json", json.dumps(settings).encode())
    layer = _write_blob(layout, "application/vnd.oci.image.layer.v1.tar+gzip", gzip.compress(_EMPTY_TAR, mtime=0))
    return _write_root(layout, _MANIFEST, config=config, layers=[layer])


def _write_root(layout: Path, media_type: str, **fields: object) -> str:
    """Write the manifest or index that a tag will point to, and return its digest."""
    content = json.dumps({"schemaVersion": 2, "mediaType": media_type, **fields}).encode()
    descriptor = _write_blob(layout, media_type, content)
    (layout / "index.json").write_text(json.dumps({"schemaVersion": 2, "manifests": [descriptor]}))
    (layout / "oci-layout").write_text(json.dumps({"imageLayoutVersion": "1.0.0"}))
    return _digest(content)


def _write_blob(layout: Path, media_type: str, content: bytes) -> Json:
    """Store content under its digest, and return the descriptor that refers to it."""
    digest = _digest(content)
    path = layout.joinpath("blobs", *digest.split(":"))
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(content)
    return {"mediaType": media_type, "digest": digest, "size": len(content)}


def _digest(content: bytes) -> str:
    return f"sha256:{hashlib.sha256(content).hexdigest()}"
