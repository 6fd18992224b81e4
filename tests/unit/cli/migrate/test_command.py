"""``fivespot migrate``: output, exit codes and edits in place."""

from __future__ import annotations

import json
from pathlib import Path

import pytest
import yaml
from click.testing import CliRunner, Result

from fivespot.cli.main import cli
from fivespot.runtime import ConfigError

INLINE = """\
    enabled: false
    daysOfWeek: [mon-fri]
    hoursOfDay:
      - 9-17
"""
OLD = f"""\
# Zürich, rack 4
apiVersion: 5spot.finos.org/v1alpha1
kind: ScheduledMachine
metadata: {{name: web, labels: {{a: "1e3", b: "y", c: "089"}}}}
spec:
  schedule:
{INLINE}
  # Do not move.
  clusterName: prod
  bootstrapSpec: {{apiVersion: k0smotron.io/v1beta1, kind: Config, spec: {{}}}}
  infrastructureSpec: {{apiVersion: k0smotron.io/v1beta1, kind: Host, spec: {{}}}}
---
kind: Secret
"""
REFERENCE = """\
    apiVersion: spotschedules.5spot.finos.org/v1alpha1
    kind: TimeBasedSpotSchedule
    name: web
  enabled: false
"""
SCHEDULE = """\
apiVersion: spotschedules.5spot.finos.org/v1alpha1
kind: TimeBasedSpotSchedule
metadata:
  name: web
spec:
  daysOfWeek: [mon-fri]
  hoursOfDay: ["9-17"]
"""
NEW = OLD.replace("v1alpha1", "v1beta1").replace(INLINE, REFERENCE) + "---\n" + SCHEDULE


def migrate(*arguments: object, stdin: str = "") -> Result:
    return CliRunner().invoke(cli, ["migrate", *map(str, arguments)], input=stdin, catch_exceptions=False)


def test_standard_output_has_the_converted_objects_and_nothing_else() -> None:
    result = migrate("-", stdin=OLD)
    machine, _, schedule = yaml.safe_load_all(NEW)
    assert list(yaml.safe_load_all(result.stdout)) == [schedule, machine]
    assert (result.exit_code, result.stderr) == (0, "1 converted, 0 skipped, 0 failed\n")


def test_strings_that_kubectl_would_read_as_other_types_are_quoted() -> None:
    assert 'a: "1e3"\n    b: "y"\n    c: "089"' in migrate("-", stdin=OLD).stdout


def test_an_export_from_a_cluster_loses_the_fields_of_the_server() -> None:
    exported = next(yaml.safe_load_all(OLD)) | {"status": {"phase": "Active"}}
    exported["metadata"] |= {"uid": "1", "annotations": {"kubectl.kubernetes.io/last-applied-configuration": "{}"}}
    listed = json.dumps({"kind": "List", "items": [exported]})
    assert migrate("-", stdin=listed).stdout == migrate("-", stdin=OLD).stdout


@pytest.mark.parametrize(
    ("old", "new", "error"),
    [
        ("enabled: false", "cron: 0 9 * * *", "spec.schedule.cron"),
        ("enabled: false", "timeZone: CET", "did you mean timezone?"),
        ("enabled: false", "enabled: maybe", "spec.enabled"),
        ("clusterName: prod", "priority: 1", "spec.clusterName"),
        ("name: web", f"name: {'w' * 64}", "at most 63"),
    ],
)
def test_an_object_that_fails_is_reported_and_does_not_stop_the_others(old: str, new: str, error: str) -> None:
    result = migrate("-", "-o", "json", stdin=f"{OLD.replace(old, new)}---\n{OLD}")
    failed, converted = json.loads(result.stdout)["results"]
    assert error in failed["error"]
    assert (result.exit_code, len(failed["objects"]), len(converted["objects"])) == (1, 0, 2)


@pytest.mark.parametrize(("start", "newline"), [("", "\n"), ("\ufeff", "\r\n")])
def test_an_edit_in_place_changes_only_the_schedule_and_only_once(tmp_path: Path, start: str, newline: str) -> None:
    file, link = tmp_path / "web.yaml", tmp_path / "link.yaml"
    file.write_text(start + OLD, newline=newline)
    file.chmod(0o640)
    link.symlink_to(file)
    for _ in range(2):
        assert migrate("--in-place", link).exit_code == 0
        assert file.read_bytes().decode() == start + NEW.replace("\n", newline)
    assert file.stat().st_mode & 0o777 == 0o640
    assert set(tmp_path.iterdir()) == {file, link}


def test_overlays_without_a_namespace_each_get_their_schedule(tmp_path: Path) -> None:
    files = [tmp_path / overlay / "web.yaml" for overlay in ("staging", "production")]
    for file in files:
        file.parent.mkdir()
        file.write_text(OLD)
    migrate("--in-place", *files)
    assert [file.read_text() for file in files] == [NEW, NEW]


@pytest.mark.parametrize(
    "text",
    [
        json.dumps(next(yaml.safe_load_all(OLD))),
        yaml.safe_dump({"kind": "List", "items": list(yaml.safe_load_all(OLD))}),
        OLD.replace("[mon-fri]", "&days [mon-fri]").replace("spec: {}", "spec: {days: *days}"),
    ],
    ids=["json", "list", "anchor"],
)
def test_a_file_that_cannot_be_edited_leaves_all_files_unchanged(tmp_path: Path, text: str) -> None:
    files = {tmp_path / "good.yaml": OLD.replace("web", "db"), tmp_path / "bad.yaml": text}
    for file, content in files.items():
        file.write_text(content)
    with pytest.raises(ConfigError, match=r"bad\.yaml: cannot be edited in place"):
        migrate("--in-place", *files)
    assert {file: file.read_text() for file in files} == files


def test_a_file_in_utf_16_is_converted_but_not_edited(tmp_path: Path) -> None:
    file = tmp_path / "web.yaml"
    file.write_text(OLD, encoding="utf-16")
    assert migrate(file).exit_code == 0
    with pytest.raises(ConfigError, match=r"web\.yaml: only UTF-8 can be edited in place"):
        migrate("--in-place", file)
