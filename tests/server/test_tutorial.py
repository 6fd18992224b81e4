"""The tutorial, the guide for forty servers and the demo's own suggestions work as written, with the real kubectl."""

from __future__ import annotations

import csv
import os
import re
import subprocess
import sys
from collections.abc import Iterator
from datetime import datetime
from pathlib import Path
from zoneinfo import ZoneInfo

import pytest

from controlplane import build, kubernetes_version
from fivespot.cli.demo.tour import STOPS
from support import eventually
from support.transcript import replay, shell, shell_environment

pytestmark = pytest.mark.server


@pytest.fixture
def demo(tmp_path: Path) -> Iterator[str]:
    """A running demo; the value is the command that it prints for a second terminal."""
    output = tmp_path / "demo.txt"
    command = [sys.executable, "-m", "fivespot.cli", "demo", "--kubeconfig", "demo.kubeconfig", "--for", "10m"]
    with output.open("wb") as stream, subprocess.Popen(command, cwd=tmp_path, stdout=stream) as process:
        try:
            yield eventually(lambda: re.findall(r"second terminal: (.*?);", output.read_text())[0], 120)
        finally:
            process.terminate()
    assert process.returncode == 0


def test_the_tutorial_works_from_top_to_bottom(demo: str, tmp_path: Path) -> None:
    kubectl = build(kubernetes_version()).kubectl
    user = shell_environment(tmp_path, kubectl, tmp_path / "demo.kubeconfig")
    replay("guides/tutorial.md", user)
    # The hours of its report differ from run to run.
    report = shell("fivespot report -l rack=r1 --month all", user).stdout
    assert re.search(r"worker-1 +\S+ +1 +0 +100 % +0 +0 +100 %", report), report


def test_forty_servers_are_lent_booked_and_reported(demo: str, tmp_path: Path) -> None:
    user = shell_environment(tmp_path, build(kubernetes_version()).kubectl, tmp_path / "demo.kubeconfig")
    replay("guides/forty-servers.md", user)
    owners = list(csv.DictReader((tmp_path / "month.csv").read_text().splitlines()))
    assert len(owners) == 40
    assert {(row["activations"], row["lateHandbacks"]) for row in owners} == {("1", "0")}
    booked = shell("kubectl get sm lab-7 -o jsonpath={.status.bookedFrom}", user).stdout
    assert f"{datetime.fromisoformat(booked).astimezone(ZoneInfo('Europe/Berlin')):%a %H:%M}" == "Thu 18:00"


def test_the_example_of_the_readme_works(demo: str, tmp_path: Path) -> None:
    kubectl = build(kubernetes_version()).kubectl
    replay("../README.md", shell_environment(tmp_path, kubectl, tmp_path / "demo.kubeconfig"))


@pytest.mark.long
def test_the_commands_of_the_tour_work_in_a_fresh_terminal(demo: str, tmp_path: Path) -> None:
    commands = [demo, *(stop.command for stop in STOPS)]
    done = shell("\n".join(commands), {"PATH": os.defpath, "HOME": str(tmp_path)})
    assert done.returncode == 0, done.stdout
    assert "Not written" not in done.stdout
