"""Turn built images into a release: one image name, a chart and an ``install.yaml`` that name it by digest."""

from __future__ import annotations

import re
import shutil
import tempfile
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path

import yaml

from controlplane.versions import DEFAULT_KUBERNETES

from . import oci
from .chart import CHART, MANIFESTS, NAMESPACE
from .image import Image, package_version
from .programs import HELM, ReleaseError, run, say
from .registry import Registry


@dataclass(frozen=True)
class Release:
    """The references of what was pushed, and the files that were written."""

    image: str
    chart: str
    chart_archive: Path
    install_file: Path


def check_version(tag: str | None) -> None:
    """Check that the package, the chart and the Git tag, if one is given, name one version.

    :raises ReleaseError: they differ.
    """
    version = package_version()
    if tag is not None and tag != f"v{version}":
        raise ReleaseError(f"the tag is {tag!r}, but fivespot/__init__.py has version {version}; tag it v{version}")
    metadata = yaml.safe_load((CHART / "Chart.yaml").read_text())
    for field in ("version", "appVersion"):
        if metadata[field] != version:
            raise ReleaseError(f"{field} in manifests/chart/Chart.yaml is {metadata[field]}; set it to {version}")


def publish(images: Iterable[Image], registry: Registry, output: Path) -> Release:
    """Push the images under one name and then the chart, and write the chart and ``install.yaml`` to ``output``.

    :raises ReleaseError: helm failed, or the registry refused.
    """
    version = package_version()
    with tempfile.TemporaryDirectory() as folder:
        scratch = Path(folder)
        digest = oci.write_index(scratch / "image", images)
        archive = _package_chart(scratch, registry.image_repository, digest)
        metadata = yaml.safe_load(run(HELM.find(), "show", "chart", archive))
        oci.write_chart(scratch / "chart", archive, metadata)
        installation = _render_installation(archive)

        # A push can fail. In this order, no chart and no file ever names an image that the registry lacks.
        say(f"pushing the image and the chart to {registry.prefix}")
        registry.push(scratch / "image", f"{registry.image_repository}:{version}")
        registry.push(scratch / "chart", f"{registry.chart_repository}:{version}")
        release = Release(
            image=f"{registry.image_repository}@{digest}",
            chart=f"oci://{registry.chart_repository}:{version}",
            chart_archive=output / archive.name,
            install_file=output / "install.yaml",
        )
        output.mkdir(parents=True, exist_ok=True)
        shutil.copyfile(archive, release.chart_archive)
        release.install_file.write_text(installation)
    return release


def _package_chart(scratch: Path, repository: str, digest: str) -> Path:
    """Package a copy of the chart whose default image is the given one. ``templates/_image.tpl`` reads the digest."""
    source = scratch / "source"
    shutil.copytree(CHART, source)
    metadata = yaml.safe_load((source / "Chart.yaml").read_text())
    metadata.setdefault("annotations", {})["5spot.finos.org/image"] = f"{repository}@{digest}"
    (source / "Chart.yaml").write_text(yaml.safe_dump(metadata))
    # The comments of values.yaml are the chart's manual, and a YAML parser would drop them.
    values = (source / "values.yaml").read_text()
    values, replaced = re.subn(r"(?m)^  repository: fivespot$", f"  repository: {repository}", values)
    if replaced != 1:
        raise ReleaseError("image.repository in manifests/chart/values.yaml was changed; set it back to fivespot")
    (source / "values.yaml").write_text(values)
    run(HELM.find(), "package", source, f"--destination={scratch}")
    return scratch / f"fivespot-{metadata['version']}.tgz"


def _render_installation(archive: Path) -> str:
    """Return the namespace and then the chart's default objects, since kubectl applies a file from top to bottom."""
    options = (f"--namespace={NAMESPACE}", f"--kube-version={DEFAULT_KUBERNETES}")
    objects = run(HELM.find(), "template", "fivespot", archive, *options)
    return (MANIFESTS / "manager" / "namespace.yaml").read_text() + objects
