"""The tutorial and the tour work as written, with the real kubectl."""

from __future__ import annotations

import os
import pty
import re
import subprocess
import sys
import threading
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import pytest

from controlplane import build, kubernetes_version
from fivespot.cli.setup.demo.tour import STOPS
from support import eventually
from support.transcript import DOCS, replay, shell, shell_environment

LEND_A_SET = """
kubectl apply -f examples/gpu.yaml
kubectl wait sms/gpu --for=condition=Ready
kubectl fivespot timeline sms/gpu
kubectl fivespot reclaim gpu-1 --from "thu 18:00" --for 14h
"""
LEND_THE_TRADING_FLOOR = """
kubectl apply -f manifests/examples/trading-floor.yaml
kubectl wait sms/racks --for=condition=Ready
kubectl fivespot reclaim rack-1 --from "thu 18:00" --for 14h
kubectl fivespot report --by owner --month all
"""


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
    (tmp_path / "examples").symlink_to(DOCS.parent / "examples")
    replay("guides/tutorial.md", user)
    done = shell(LEND_A_SET, user)
    assert done.returncode == 0, done.stdout


@pytest.fixture
def screen(tmp_path: Path) -> Iterator[bytearray]:
    """The demo as the README starts it, on a small terminal and without flags; the value is all that it has drawn."""
    ours, theirs = pty.openpty()
    drawn = bytearray()

    def read() -> None:
        # Linux reports the closing of the other end as an error.
        with suppress(OSError):
            while block := os.read(ours, 65536):
                drawn.extend(block)

    reader = threading.Thread(target=read)
    command = [sys.executable, "-m", "fivespot.cli", "demo"]
    terminal = {**os.environ, "TERM": "xterm", "COLUMNS": "80", "LINES": "24", "TMPDIR": "/tmp"}
    with subprocess.Popen(command, cwd=tmp_path, env=terminal, stdin=theirs, stdout=theirs) as process:
        os.close(theirs)
        reader.start()
        try:
            yield drawn
        finally:
            process.terminate()
    reader.join()
    os.close(ours)
    assert process.returncode == 0


@pytest.mark.long
def test_the_second_terminal_works_during_the_story_and_after_it(screen: bytearray, tmp_path: Path) -> None:
    kubectl = build(kubernetes_version()).kubectl
    second_terminal = {"PATH": f"{kubectl.parent}{os.pathsep}{os.defpath}", "HOME": str(tmp_path), "LANG": "C.UTF-8"}
    pasted = eventually(lambda: re.findall(rb"second terminal: (\. \S+/env)", bytes(screen))[0], 120).decode()
    (tmp_path / "manifests").symlink_to(DOCS.parent / "manifests")

    def try_the_trading_floor() -> None:
        done = shell(pasted + LEND_THE_TRADING_FLOOR, second_terminal)
        assert done.returncode == 0, done.stdout
        hours = re.findall(r"^(?!equities@)\S+ +(\d+\.\d) ", done.stdout, re.MULTILINE)
        # Every row of the demo's lab has at least the five nights of the past week, of nearly twelve hours each.
        assert min(map(float, hours)) > 55, done.stdout

    try_the_trading_floor()
    doctor = shell(f"{pasted}; fivespot doctor --strict --check clusters --check keys --check hosts", second_terminal)
    assert doctor.returncode == 0, doctor.stdout
    # The cause does not fit beside its row.
    eventually(lambda: re.search(rb"lab-24 [^\n]*imaging@example.com[^\n]*\n +[^\n]*unreachable", bytes(screen)), 240)
    eventually(lambda: b"TeardownOverdue" in bytes(screen), 240)
    assert shell(f"{pasted}; kubectl delete -f manifests/examples/trading-floor.yaml", second_terminal).returncode == 0
    try_the_trading_floor()


@pytest.mark.long
def test_the_commands_of_the_tour_work_in_a_fresh_terminal(demo: str, tmp_path: Path) -> None:
    commands = [demo, *(stop.command for stop in STOPS)]
    done = shell("\n".join(commands), {"PATH": os.defpath, "HOME": str(tmp_path)})
    assert done.returncode == 0, done.stdout
    assert "Not written" not in done.stdout
