"""The wheel and the source distribution are complete, and their description works on a package index."""

from __future__ import annotations

import re
import subprocess
import sys
import zipfile
from pathlib import Path

import pytest
from hatchling.builders.sdist import SdistBuilder
from hatchling.builders.wheel import WheelBuilder

from fivespot import _files
from support.checkout import git

ROOT = Path(__file__).resolve().parents[2]
SOURCE = "https://git.example.com/fivespot/blob/v1"


def tracked(folder: str) -> set[str]:
    names = git("ls-files", folder).splitlines()
    return {name for name in names if not name.startswith(".") and (ROOT / name).is_file()}


def test_the_wheel_has_every_file_of_the_package_and_nothing_outside_of_it() -> None:
    files = {file.distribution_path for file in WheelBuilder(str(ROOT)).recurse_included_files()}
    assert not tracked("fivespot") - files
    assert {name.partition("/")[0] for name in files} == {"fivespot"}


def contents(folder: Path) -> dict[Path, bytes]:
    return {file.relative_to(folder): file.read_bytes() for file in folder.rglob("*") if file.is_file()}


def test_an_unpacked_wheel_finds_its_own_manifests_and_playbook(tmp_path: Path) -> None:
    [wheel] = WheelBuilder(str(ROOT)).build(directory=str(tmp_path), versions=["standard"])
    with zipfile.ZipFile(wheel) as archive:
        archive.extractall(tmp_path / "site")
    ask = "from fivespot._files import *; print(MANIFESTS, SERVERS, sep='\\n')"
    answer = subprocess.check_output([sys.executable, "-S", "-c", ask], cwd=tmp_path / "site", env={}, text=True)
    manifests, servers = map(Path, answer.splitlines())
    assert manifests.is_relative_to(tmp_path)
    assert contents(servers) == contents(ROOT / "servers")
    ours = contents(ROOT / "manifests")
    assert contents(manifests) == {path: text for path, text in ours.items() if path.parts[0] != "chart"}


def test_an_editable_installation_uses_the_files_of_the_repository(tmp_path: Path) -> None:
    [wheel] = WheelBuilder(str(ROOT)).build(directory=str(tmp_path), versions=["editable"])
    with zipfile.ZipFile(wheel) as archive:
        assert not [name for name in archive.namelist() if name.startswith("fivespot/")]
    assert (_files.MANIFESTS, _files.SERVERS) == (ROOT / "manifests", ROOT / "servers")


def test_the_source_distribution_has_all_that_is_needed_to_build_and_test() -> None:
    builder = SdistBuilder(str(ROOT))
    files = {file.distribution_path for file in builder.recurse_included_files()}
    files.update(builder.get_default_build_data()["force_include"].values())
    assert not tracked(".") - files, "add them to the sdist in pyproject.toml"


@pytest.mark.parametrize("source", ["", SOURCE])
def test_the_metadata_has_only_links_that_work_outside_of_the_repository(
    monkeypatch: pytest.MonkeyPatch, source: str
) -> None:
    if (ROOT / "PKG-INFO").exists():
        pytest.skip("the metadata of a source distribution is fixed")
    monkeypatch.setenv("FIVESPOT_SOURCE_URL", source)
    metadata = WheelBuilder(str(ROOT)).metadata.core
    links = [*re.findall(r"\]\((.*?)\)", metadata.readme), *metadata.urls.values()]
    assert all(link.startswith("https://") for link in links)
    ours = [link.removeprefix(f"{SOURCE}/").partition("#")[0] for link in links if link.startswith(SOURCE)]
    assert bool(ours) == bool(metadata.urls) == bool(source)
    assert all((ROOT / path).exists() for path in ours)


def test_no_message_template_or_page_asks_an_index_for_the_unpublished_name() -> None:
    by_name = re.compile(rb"fivespot(\[\w+\]|[>=~]=)|pipx? install ['\"]?fivespot\b")
    files = {"README.md", *tracked("fivespot"), *tracked("docs"), *tracked("examples")}
    assert not [name for name in files if by_name.search((ROOT / name).read_bytes())]
