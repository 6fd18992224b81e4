"""The advice for a missing extra suits the installer that the user has used, and needs no checkout."""

import shlex
import sys
from importlib import metadata

import pytest

from fivespot._extras import require_modules
from fivespot.runtime import ConfigError

METADATA = """Name: fivespot
Requires-Dist: click<9,>=8.2
Requires-Dist: apprise<2.5,>=2.4; extra == 'messages'
Requires-Dist: requests<3,>=2.34.2; extra == "messages"
Requires-Dist: matplotlib<4,>=3.10; extra == 'plot'
"""
LIBRARIES = ["apprise<2.5,>=2.4", "requests<3,>=2.34.2"]


@pytest.fixture
def prefix(monkeypatch, tmp_path):
    """An environment that lacks apprise."""
    prefix = tmp_path / "fivespot-2"
    (prefix / "fivespot-1.dist-info").mkdir(parents=True)
    (prefix / "fivespot-1.dist-info/METADATA").write_text(METADATA)
    monkeypatch.syspath_prepend(prefix)
    monkeypatch.setattr(sys, "prefix", str(prefix))
    monkeypatch.setattr(sys, "executable", "/my tools/python")
    monkeypatch.setitem(sys.modules, "apprise", None)
    return prefix


def advice():
    with pytest.raises(ConfigError, match="apprise is not installed; run ") as error:
        require_modules("apprise", extra="messages")
    return str(error.value).partition("; run ")[2]


@pytest.mark.parametrize(
    ("file", "text", "command"),
    [
        ("pipx_metadata.json", "{}", ["pipx", "inject", "fivespot-2"]),
        ("fivespot-1.dist-info/INSTALLER", "uv", ["uv", "pip", "install", "--python", "/my tools/python"]),
        ("fivespot-1.dist-info/INSTALLER", "pip\n", ["/my tools/python", "-m", "pip", "install"]),
    ],
)
def test_the_libraries_of_the_extra_are_added_to_this_environment(prefix, file, text, command):
    (prefix / file).write_text(text)
    assert shlex.split(advice()) == [*command, *LIBRARIES]


def test_the_environment_of_the_demo_is_completed_by_dev(prefix):
    (prefix / ".fivespot-demo-only").touch()
    assert advice().startswith("./dev setup")


def test_sources_that_are_not_installed_are_installed_with_the_extra(prefix, monkeypatch):
    monkeypatch.setattr(metadata.Distribution, "discover", lambda **_: iter(()))
    assert advice().startswith("pip install '.[messages]'")
