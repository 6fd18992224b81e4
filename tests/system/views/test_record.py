"""What each view says in each situation, compared with record.yaml. ``FIVESPOT_UPDATE_PAGES=1`` rewrites that file.

The record holds verdicts, codes and exit codes, and no wording.
"""

from __future__ import annotations

import json
import os
from pathlib import Path

import pytest
import yaml

from fivespot.cli.shared.board.view import _MARKS, _mark
from fivespot.lending.kinds import LENDABLE
from fivespot.runtime import Key
from fivespot.views.summaries import summarize
from support.fleet import SCHEDULED_MACHINES
from support.rows import lending_row
from support.situations import NAME, SITUATIONS, bring_about

RECORD = Path(__file__).with_name("record.yaml")
COUNTED = ("activations", "handbacks", "lateStarts", "lateHandbacks")


def words(*parts):
    return " ".join(str(part) for part in parts if part)


def views_of(rig, namespace, branches, rows):
    resource = SITUATIONS[namespace].resource
    obj = rig.do(rig.client.get(resource, Key(namespace, NAME)))
    status, is_machine = obj.decode()["status"], resource == SCHEDULED_MACHINES
    why = rig.run(f"why {namespace}/{resource.plural}/{NAME} -o json")
    answer = json.loads(why.stdout)
    doctor = rig.run(f"doctor -n {namespace} --check machines -o json")
    findings = [f"{each['severity']}:{each['code']}" for each in json.loads(doctor.stdout)["checks"][0]["findings"]]
    branch = branches[namespace, resource.kind]
    assert answer["health"] == branch["health"], namespace
    summary = summarize(LENDABLE[resource], obj)
    ready = next(each for each in status["conditions"] if each["type"] == "Ready")
    said = {
        "status": words(status["phase"], f"Ready={ready['status']}", ready["reason"]),
        "why": words(f"exit={why.exit_code}", answer["verdict"]),
        "tree": words(branch["state"], "ok" if branch["ok"] else "not-ok"),
        "doctor": words(f"exit={doctor.exit_code}", *findings),
        "top": _MARKS[_mark(summary)],
        "report": words(*(f"{field}={rows[namespace][field]}" for field in COUNTED if rows[namespace][field])),
    }
    if is_machine:
        said["why"] = words(said["why"], answer["wanted"]["decidedBy"], (answer["late"] or {}).get("reason"))
    elif "hosts" in status:
        counts = (f"{field}={status[field]}" for field in ("wanted", "ready", "late", "notLaunchable") if status[field])
        said["counts"] = words(*counts, *(f"{note['name']}:{note['reason']}" for note in status.get("trouble", ())))
    if "hosts" not in status:
        row = lending_row(obj, LENDABLE[resource])
        said["ui"] = words(row.state, *(each.code for each in row.problems))
    return said


@pytest.mark.contract("B4.10")
def test_every_view_says_what_the_record_says(rig):
    rig.do(bring_about(rig.system))
    below = [each for root in rig.json("tree -A") for each in root["children"]]
    branches = {(each["namespace"], each["kind"]): each for each in below}
    rows = {row["namespace"]: row for row in rig.json("report -A --by namespace --month all")["rows"]}
    said = {namespace: views_of(rig, namespace, branches, rows) for namespace in SITUATIONS}
    if os.environ.get("FIVESPOT_UPDATE_PAGES"):
        RECORD.write_text(yaml.safe_dump(said, sort_keys=False, width=200))
    assert said == yaml.safe_load(RECORD.read_text())
