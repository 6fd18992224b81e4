"""The pages on `fivespot timeline` and `fivespot why` show what the commands print."""

from __future__ import annotations

import json
import re
import shlex
from pathlib import Path

import pytest
from click.testing import CliRunner

from fivespot.cli.main import cli
from unit.cli.why.judgements import GRACE

ROOT = Path(__file__).resolve().parents[3]
_CONSOLE = re.compile(r"^```console\n\$ fivespot (.*?)\n(.*?)^```$", re.MULTILINE | re.DOTALL)


def consoles(page: str) -> list[tuple[str, str]]:
    """Command lines and what the page says that they print."""
    return _CONSOLE.findall((ROOT / "docs" / page).read_text(encoding="utf-8"))


def test_the_page_on_timelines_shows_what_the_command_prints(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    text = (ROOT / "docs" / "reference" / "timeline.md").read_text(encoding="utf-8")
    [schedule] = re.findall(r"^```yaml\n(.*?)^```$", text, re.MULTILINE | re.DOTALL)
    (tmp_path / "nights.yaml").write_text(schedule)
    monkeypatch.chdir(tmp_path)
    [(command, printed)] = consoles("reference/timeline.md")
    assert CliRunner().invoke(cli, shlex.split(command), catch_exceptions=False).output == printed

    document = json.loads(CliRunner().invoke(cli, f"{command} -o json").output)
    start, end = "2027-03-28T10:00:00Z", "2027-03-28T16:30:00Z"
    assert document["overridden"] == [{"start": start, "end": end, "active": True}]
    sunday = [each for each in document["transitions"] if each["at"].startswith("2027-03-28")]
    assert sunday == [{"at": start, "active": True}, {"at": end, "active": False}]
    keys = {*document, *document["transitions"][0], *document["overridden"][0]}
    assert keys <= set(re.findall(r"`(\w+)`", text.partition("## JSON")[2]))

    (tmp_path / "nights.yaml").write_text(f"{schedule}  leadTime: 15m\n")
    assert "░██  00:00-06:00, 21:45-24:00 (00:00-06:00, 22:00-24:00)" in CliRunner().invoke(cli, command).output


def test_the_page_on_reasons_shows_what_the_command_prints() -> None:
    [(command, printed)] = consoles("reference/why.md")
    assert command == "why team-a/web-1"
    assert printed == GRACE
