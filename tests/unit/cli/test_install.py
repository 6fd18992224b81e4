"""``fivespot install`` and ``fivespot example``, which print files of the package and need no cluster."""

import pytest
import yaml
from click.testing import CliRunner

from fivespot.cli.main import cli
from fivespot.runtime import ConfigError
from harness import MANIFESTS


def run(*arguments):
    return CliRunner().invoke(cli, arguments)


def test_the_namespace_precedes_what_is_in_it_and_a_contact_reaches_the_program_as_it_is_written():
    printed = run("install", "--image=localhost:5000/fivespot", "--messages", "--contact=$(POD_NAME) $$").stdout
    objects = list(yaml.load_all(printed, yaml.CSafeLoader))
    first_in_namespace = next(number for number, each in enumerate(objects) if "namespace" in each["metadata"])
    assert "Namespace" in [each["kind"] for each in objects[:first_in_namespace]]
    *_, sender = (each for each in objects if each["kind"] == "Deployment")
    assert sender["spec"]["template"]["spec"]["containers"][0]["args"][-1] == "--contact=$$(POD_NAME) $$$$"


@pytest.mark.parametrize(
    "image", ["", "https://example.com/fivespot", "example.com/Fivespot", "a b", "example.com/", "fivespot:", "a@b"]
)
def test_an_image_that_no_node_could_pull_is_refused(image):
    result = run("install", "--image", image)
    assert (result.exit_code, result.stdout, "--image" in result.stderr) == (2, "", True)


@pytest.mark.parametrize(
    ("flags", "remedy"),
    [
        (["--contact=Ana"], "add --messages"),
        (["--messages", "--message-timezone=Europe/Berln"], "Europe/Berlin"),
        (["--messages", "--owner-domains=*.example.com"], "each subdomain"),
    ],
)
def test_a_setting_of_the_messages_that_could_not_work_is_refused(flags, remedy):
    result = run("install", "--image=example.com/fivespot", *flags)
    assert isinstance(result.exception, ConfigError)
    assert (result.stdout, remedy in str(result.exception)) == ("", True)


def test_each_example_is_listed_and_printed_with_its_comments():
    listed = run("example").stderr
    for file in (MANIFESTS / "examples").iterdir():
        assert file.stem in listed
        assert run("example", file.stem).stdout == file.read_text()
    assert run("example", "../kustomization").exit_code == 2
