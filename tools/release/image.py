"""Build the Containerfile with buildah, without a container engine or a registry, and list the result's contents."""

from __future__ import annotations

import ast
import json
import os
import platform
import runpy
import shutil
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from .programs import GRYPE, REPOSITORY, SYFT, ReleaseError, cache, require, run, say

Json = dict[str, Any]

ARCHITECTURES = ("amd64", "arm64")

_SUITE = "trixie"
_BASE = f"localhost/debian:{_SUITE}"


@dataclass(frozen=True)
class Image:
    """The only image of an OCI layout."""

    layout: Path

    @property
    def digest(self) -> str:
        """The digest of the manifest, by which a registry knows the image."""
        return str(json.loads((self.layout / "index.json").read_text())["manifests"][0]["digest"])

    @property
    def config(self) -> Json:
        return self._document(self._document(self.digest)["config"]["digest"])

    @property
    def layers(self) -> list[Path]:
        return [self._blob(layer["digest"]) for layer in self._document(self.digest)["layers"]]

    @property
    def size(self) -> int:
        """The size of the compressed layers in bytes."""
        return sum(layer.stat().st_size for layer in self.layers)

    def _blob(self, digest: str) -> Path:
        return self.layout.joinpath("blobs", *digest.split(":"))

    def _document(self, digest: str) -> Json:
        document: Json = json.loads(self._blob(digest).read_text())
        return document


def native_architecture() -> str:
    """Return this machine's architecture as OCI names it."""
    return {"x86_64": "amd64", "aarch64": "arm64"}.get(platform.machine(), platform.machine())


def package_version(source: Path = REPOSITORY) -> str:
    """Return the version of fivespot in a source tree."""
    return str(runpy.run_path(str(source / "fivespot" / "__init__.py"))["__version__"])


def buildah() -> list[str]:
    """Return the command of a buildah whose storage is separate from the user's own images."""
    return ["buildah", f"--root={cache() / 'storage'}", f"--runroot={cache() / 'run'}"]


def build(
    folder: Path,
    *,
    architecture: str,
    base: str | None = None,
    cached: bool = True,
    context: Path = REPOSITORY,
    revision: str = "HEAD",
) -> Image:
    """Build the image into ``folder``, with the output of the build in ``build.log`` beside it.

    :param base: the image to build on; by default one that is made from Debian's packages.
    :param context: the source tree.
    :param revision: the commit of that tree. Its time is the time of the image and of every file in it.
    :raises ReleaseError: a program is missing, or the build failed.
    """
    require("buildah", "git")
    commit, timestamp = run("git", "-C", REPOSITORY, "log", "-1", "--format=%H %ct", revision).split()
    if context == REPOSITORY and run("git", "-C", REPOSITORY, "status", "--porcelain", "--", ":!docs"):
        commit += "-dirty"
    version = package_version(context)
    arguments = {"BASE": base or debian_base(), "VERSION": version, "REVISION": commit}
    name = f"localhost/fivespot:{architecture}" + ("" if revision == "HEAD" else f"-{revision}")
    folder.mkdir(parents=True, exist_ok=True)
    say(f"building fivespot {version} for {architecture}: about two minutes")
    with tempfile.TemporaryDirectory() as scratch:
        id_file = Path(scratch) / "id"
        # buildah 1.28 looks a LABEL up in its cache before it expands arguments, and would reuse an older image.
        recipe = Path(scratch) / "Containerfile"
        recipe.write_text((context / "Containerfile").read_text().replace("$REVISION", commit))
        options = [
            f"--file={recipe}",
            *("--isolation=chroot", "--layers", "--force-rm", "--identity-label=false", f"--no-cache={not cached}"),
            *(f"--platform=linux/{architecture}", f"--timestamp={timestamp}", f"--tag={name}"),
            *(f"--build-arg={key}={value}" for key, value in arguments.items()),
            *pip_secrets(Path(scratch)),
            f"--iidfile={id_file}",
        ]
        _follow([*buildah(), "build", *options, str(context)], folder / "build.log")
        # Not by its tag, which a build in another checkout may have moved.
        image_id = id_file.read_text().removeprefix("sha256:")
    image = Image(folder / "oci")
    shutil.rmtree(image.layout, ignore_errors=True)
    run(*buildah(), "push", image_id, f"oci:{image.layout}:{version}")
    return image


def write_sboms(image: Image) -> tuple[Path, Path]:
    """Write bills of materials beside the image, and return the paths of the CycloneDX one and the SPDX one."""
    cyclonedx, spdx = (image.layout.with_name(f"sbom.{suffix}.json") for suffix in ("cdx", "spdx"))
    source = (f"oci-dir:{image.layout}", "--source-name=fivespot", f"--source-version={image.digest}")
    outputs = (f"--output=cyclonedx-json={cyclonedx}", f"--output=spdx-json={spdx}")
    say("writing the SBOMs")
    run(SYFT.find(), "scan", *source, *outputs, env={"SYFT_CHECK_FOR_APP_UPDATE": "false"})
    return cyclonedx, spdx


def scan(sbom: Path) -> str:
    """Return a table of the known vulnerabilities that have a fix.

    :raises ReleaseError: one is of high severity or worse, or there is no vulnerability database.
    """
    options = ("--only-fixed", "--fail-on=high")
    return run(GRYPE.find(), f"sbom:{sbom}", *options, env={"GRYPE_CHECK_FOR_APP_UPDATE": "false"})


def debian_base() -> str:
    """Return the name of an image in the storage of :func:`buildah` that is made from Debian's packages."""
    if _BASE not in run(*buildah(), "images", "--format={{.Name}}:{{.Tag}}").split():
        require("mmdebstrap")
        say(f"making a base image from the packages of Debian {_SUITE}: about a minute, once")
        with tempfile.TemporaryDirectory() as scratch:
            archive = Path(scratch) / "base.tar"
            run("mmdebstrap", "--variant=apt", _SUITE, archive)
            container = run(*buildah(), "from", "scratch").strip()
            run(*buildah(), "add", container, archive, "/")
            run(*buildah(), "commit", "--rm", container, _BASE)
    return _BASE


def pip_secrets(folder: Path) -> list[str]:
    """Give the build the package index and the certificate authorities of the user's pip, outside of any layer."""
    lines = run(sys.executable, "-m", "pip", "config", "list").splitlines()
    configured = {key: ast.literal_eval(value) for key, _, value in (line.partition("=") for line in lines)}
    settings, secrets = ["[global]"], [f"--secret=id=pip.conf,src={folder / 'pip.conf'}"]
    if index := os.environ.get("PIP_INDEX_URL", configured.get("global.index-url")):
        settings.append(f"index-url = {index}")
    if authorities := os.environ.get("PIP_CERT", configured.get("global.cert")):
        settings.append("cert = /run/secrets/ca.crt")
        secrets.append(f"--secret=id=ca.crt,src={authorities}")
    (folder / "pip.conf").write_text("\n".join(settings) + "\n")
    return secrets


def _follow(command: list[str], log: Path) -> None:
    """Run a build, report each of its steps, and log the rest."""
    with (
        log.open("w", buffering=1) as file,
        subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as process,
    ):
        for line in process.stdout or ():
            file.write(line)
            if "] STEP " in line:
                say(f"  {line.strip()[:100]}")
    if process.returncode:
        tail = "\n".join(log.read_text().splitlines()[-15:])
        raise ReleaseError(f"the build failed; the end of {log}:\n{tail}")
