"""``fivespot new-provider``: names, files, and what it refuses. The project itself is tested on a server."""

from __future__ import annotations

import re
import subprocess
import sys
from fnmatch import fnmatch
from importlib.resources import files
from pathlib import Path

import pytest
import yaml
from click.testing import CliRunner
from hatchling.builders.wheel import WheelBuilder

from fivespot import __version__
from fivespot.cli.development.new_provider.project import name_project, write_project
from fivespot.cli.main import cli
from fivespot.cli.shared.scaffold import Names
from fivespot.runtime import ConfigError


@pytest.fixture(scope="module", params=["hours", "feed"])
def project(tmp_path_factory: pytest.TempPathFactory, request: pytest.FixtureRequest) -> Path:
    folder = tmp_path_factory.mktemp("new") / request.param
    flags = ["--feed"] if request.param == "feed" else []
    assert CliRunner().invoke(cli, ["new-provider", "OfficeHours", "--output", str(folder), *flags]).exit_code == 0
    return folder


def test_names_follow_from_the_kind() -> None:
    assert name_project("OfficeHours") == Names("OfficeHours", "office_hours_provider", "office-hours-provider")
    assert name_project("NYSECalendar2") == Names("NYSECalendar2", "nyse_calendar2_provider", "nyse-calendar2-provider")


@pytest.mark.parametrize(
    ("kind", "words"),
    [
        ("office-hours", "letters and digits only, such as OfficeHours"),
        ("officeHours", "write it in CamelCase"),
        ("Office Hours", "such as OfficeHours"),
        ("9to5", "such as OfficeHours"),
        ("", "such as OfficeHours"),
        ("../Evil", "such as Evil"),
        ("Ärger", "write it in CamelCase"),
        ("A" * 51, "51 characters, at most 50"),
        ("AaBbCcDdEeFfGgHhIiJjKkLlMmNnOoPpQqRrSsTtUuVvWwXxYy", "cannot be a package"),
        ("ManualSchedule", "ManualSchedule comes with fivespot already"),
    ],
)
def test_a_name_that_cannot_be_a_kind_is_refused_with_a_better_one(kind: str, words: str) -> None:
    with pytest.raises(ConfigError, match=re.escape(words)):
        name_project(kind)


def test_nothing_is_overwritten(tmp_path: Path) -> None:
    target = tmp_path / "mine"
    target.mkdir()
    (target / "README.md").write_text("mine")
    result = CliRunner().invoke(cli, ["new-provider", "OfficeHours", "--output", str(target)])
    assert isinstance(result.exception, ConfigError)
    assert f"{target} already exists and is not empty" in str(result.exception)
    assert [path.name for path in target.iterdir()] == ["README.md"]
    file = tmp_path / "file"
    file.write_text("")
    with pytest.raises(ConfigError, match="nothing is overwritten"):
        write_project(name_project("OfficeHours"), file)


def test_a_folder_that_cannot_be_made_is_said(tmp_path: Path) -> None:
    (tmp_path / "file").write_text("")
    with pytest.raises(ConfigError, match=r"file: (Not a directory|File exists)|Not a directory"):
        write_project(name_project("OfficeHours"), tmp_path / "file" / "project")


def test_every_template_is_used_and_filled(project: Path) -> None:
    common = files("fivespot.cli.development.new_provider") / "template"
    templates = [path for folder in (common, common / project.name) for path in folder.iterdir() if path.is_file()]
    texts = {
        path: path.read_text() for path in project.rglob("*") if path.is_file() and "__pycache__" not in path.parts
    }
    assert len(texts) == len(templates)
    assert not [path for path, text in texts.items() if re.search(r"@[A-Z]+@", text)]


@pytest.mark.long(in_ci=[0])
@pytest.mark.parametrize("flags", [[], ["-n", "team", "--with-namespace"]])
def test_manifests_belong_together(project: Path, flags: list[str]) -> None:
    arguments = ["manifests", "office_hours_provider:PROVIDER", "--image", "hours:1", "--env", "URL=a?b=c", *flags]
    command = [sys.executable, "-B", "-m", "fivespot.cli", *arguments]
    documents = list(yaml.safe_load_all(subprocess.run(command, cwd=project, capture_output=True, check=True).stdout))
    kinds = [document["kind"] for document in documents]
    assert kinds[:3] == ["Namespace", "CustomResourceDefinition", "ServiceAccount"]
    assert kinds[-1] == "Deployment"
    [deployment] = documents[-1:]
    pod = deployment["spec"]["template"]["spec"]
    assert {"name": "URL", "value": "a?b=c"} in pod["containers"][0]["env"]
    namespaces = {document["metadata"].get("namespace") for document in documents}
    assert namespaces == {None, documents[0]["metadata"]["name"]}
    bound = [subject for document in documents for subject in document.get("subjects", ())]
    assert {(subject["namespace"], subject["name"]) for subject in bound} == {
        (deployment["metadata"]["namespace"], pod["serviceAccountName"])
    }


@pytest.mark.parametrize("variable", ["URL", "=a", "A B=c", "POD_NAMESPACE=a", "HEALTH_PORT=1"])
def test_a_variable_that_cannot_be_set_is_refused(variable: str) -> None:
    arguments = ["manifests", "fivespot.providers.manual.provider:PROVIDER", "--image", "a:1", "--env", variable]
    refused = CliRunner().invoke(cli, arguments).exception
    assert isinstance(refused, ConfigError)
    assert variable.partition("=")[0] in str(refused)
    assert "variable" in str(refused) or "NAME=VALUE" in str(refused)


def test_what_is_written_is_formatted_and_has_no_lint(project: Path) -> None:
    ruff = [sys.executable, "-m", "ruff"]
    for arguments in (["check", "--no-cache", "."], ["format", "--no-cache", "--check", "."]):
        done = subprocess.run([*ruff, *arguments], cwd=project, capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stdout


def test_the_project_pins_a_wheel_that_a_clone_has_too(project: Path) -> None:
    wheel = project / f"fivespot-{__version__}-py3-none-any.whl"
    [requirement] = WheelBuilder(str(project)).metadata.core.dependencies_complex.values()
    assert requirement.url == wheel.as_uri()
    assert not [each for each in (project / ".gitignore").read_text().split() if fnmatch(wheel.name, each)]
