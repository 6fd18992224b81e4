"""``fivespot demo`` as a program."""

from __future__ import annotations

import json
import os
import pty
import re
import signal
import socket
import subprocess
import sys
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from datetime import date, timedelta
from functools import partial
from pathlib import Path
from urllib.error import URLError
from urllib.request import Request, urlopen

import pytest
import yaml

from fivespot.cli.setup.demo import lab
from fivespot.cli.setup.demo.session import FAREWELL
from fivespot.providers.registry import SHIPPED
from harness.wait import eventually
from support.busy_machine import HANG_SECONDS
from support.doc_pages import manifests_of
from support.kind_pages import page_of
from support.schedule_kinds import grant

ROOT = Path(__file__).resolve().parents[4]
COMMAND = (sys.executable, "-m", "fivespot.cli", "demo")
WITHOUT = "import sys; sys.modules[{!r}] = None; from fivespot.cli import main; main()"


def environment(folder: Path) -> dict[str, str]:
    return {
        **os.environ,
        "TMPDIR": str(folder),
        "TERM": "xterm",
        "COLUMNS": "120",
        "LINES": "50",
    }


@contextmanager
def demo(folder: Path, *arguments: str) -> Iterator[subprocess.Popen[str]]:
    """The program, which is ended if it does not end by itself in time."""
    process = subprocess.Popen(
        [*COMMAND, *arguments],
        stdout=subprocess.PIPE,
        stderr=subprocess.PIPE,
        text=True,
        env=environment(folder),
        cwd=folder,
    )
    alarm = threading.Timer(HANG_SECONDS, process.kill)
    alarm.start()
    try:
        with process:
            yield process
    finally:
        alarm.cancel()
        process.kill()


def read_until(process: subprocess.Popen[str], pattern: str) -> re.Match[str]:
    assert process.stdout is not None
    for line in process.stdout:
        if found := re.search(pattern, line):
            return found
    assert process.stderr is not None
    raise AssertionError(f"ended before {pattern!r}: {process.stderr.read()}")


def refused(folder: Path, *command: str) -> str:
    """Return the output on standard error of a demo that does not start."""
    done = subprocess.run(
        command, capture_output=True, text=True, check=False, timeout=HANG_SECONDS, env=environment(folder), cwd=folder
    )
    assert done.returncode == 2, done
    assert done.stdout == ""
    return done.stderr


def test_machines_come_and_go_and_ctrl_c_leaves_nothing(tmp_path: Path) -> None:
    with demo(tmp_path, "--headless", "--speed", "1200") as running:
        config = Path(read_until(running, r"export KUBECONFIG=(\S+)")[1])
        assert config.stat().st_mode & 0o077 == 0
        url = yaml.safe_load(config.read_text())["clusters"][0]["cluster"]["server"]
        for seen in ("> fivespot override set manualschedule/build-farm", "Machine/ci-1 +Running", "Node/.* ready"):
            read_until(running, seen)
        # Over HTTP, on the fast clock: what kubectl would see.
        with urlopen(f"{url}/apis/5spot.finos.org/v1beta1/scheduledmachines", timeout=HANG_SECONDS) as answer:
            items = json.load(answer)["items"]
        assert [item["metadata"]["name"] for item in items] == [
            "ci-1",
            "pricing-1",
            "pricing-2",
            "web-1",
            "web-2",
            "web-3",
        ]
        read_until(running, "Machine/ci-1 +gone")
        running.send_signal(signal.SIGINT)
        _, errors = running.communicate(timeout=HANG_SECONDS)
    assert running.returncode == 0
    assert errors == f"{FAREWELL}\n"
    assert list(tmp_path.iterdir()) == []
    with pytest.raises(URLError):
        urlopen(f"{url}/version", timeout=HANG_SECONDS)


@pytest.mark.long
def test_the_lab_is_lent_for_a_night_and_the_silent_server_is_named_with_its_owner(tmp_path: Path) -> None:
    with demo(tmp_path, "--scenario", "lab", "--speed", "3600") as running:
        read_until(running, r"Mon 19:.*ScheduledMachineSet/lab .*40 of 40")
        read_until(running, r"Mon 21:.*ScheduledMachine/lab-3 +Inactive \(Reclaimed\).*genomics@example.com")
        read_until(running, r"Tue 06:4.*ScheduledMachine/lab-24 .*(unreachable since|last heard from)")
        read_until(running, r"Tue 06:4.*ScheduledMachine/lab-40 +confirmed free")
        morning = read_until(running, r"Tue 07:01.*39 of 40.*")[0]
        assert re.findall(r"lab-\d+|\w+@example.com", morning) == ["lab-24", "imaging@example.com"]
        read_until(running, r"Tue 08:00.*ScheduledMachine/lab-24 .*TeardownOverdue")
        read_until(running, r"Tue 17:.* Machine/lab-24 +gone")
        running.send_signal(signal.SIGINT)
        running.communicate(timeout=HANG_SECONDS)
    assert running.returncode == 0


@pytest.mark.long
def test_ctrl_c_during_the_past_week_leaves_nothing(tmp_path: Path) -> None:
    with demo(tmp_path, "--scenario", "lab", "--kubeconfig", "mine") as running:
        assert running.stderr is not None
        assert "1 of 7" in running.stderr.readline()
        running.send_signal(signal.SIGINT)
        _, errors = running.communicate(timeout=HANG_SECONDS)
    assert running.returncode == 0, errors
    assert list(tmp_path.iterdir()) == []


def test_on_any_date_the_story_of_the_lab_and_its_past_week_are_in_one_month() -> None:
    for days in range(366):
        today = date(2028, 1, 1) + timedelta(days=days)
        story = lab.scenario(today)
        assert story.start.date() < today
        assert (story.start - story.past).month == story.chapters[-1].at.month


def first_example(kind: str) -> dict:
    found = next(obj for obj in manifests_of(page_of(kind)) if obj["kind"] == kind)
    return {**found, "metadata": {"name": "example", "namespace": "default"}}


@pytest.mark.long
def test_the_set_of_the_tutorial_and_every_kind_of_schedule_work_in_it(tmp_path: Path) -> None:
    with demo(tmp_path, "--headless", "--speed", "600") as running:
        config = Path(read_until(running, r"export KUBECONFIG=(\S+)")[1])
        url = yaml.safe_load(config.read_text())["clusters"][0]["cluster"]["server"]
        others = [first_example(kind) for kind in SHIPPED]
        nights, _single_machine = manifests_of(ROOT / "docs" / "guides" / "tutorial.md")
        [servers] = manifests_of(ROOT / "examples" / "gpu.yaml")
        # The demo starts in the morning.
        nights["spec"]["overrides"] = [{"name": "today", "active": True, "until": "forever"}]
        for body in (*others, grant(others[0], "team-a"), nights, servers):
            path = (
                f"{url}/apis/{body['apiVersion']}/namespaces/default/{body['kind'].lower()}s/{body['metadata']['name']}"
            )
            request = Request(
                f"{path}?fieldManager=test&force=true",
                json.dumps(body).encode(),
                {"Content-Type": "application/apply-patch+yaml"},
                method="PATCH",
            )
            with urlopen(request, timeout=HANG_SECONDS):
                pass
        read_until(running, r"ScheduledMachine/gpu-1 +Active \(MachineReady\)")

        def is_reported(body: dict) -> bool:
            path = f"{url}/apis/{body['apiVersion']}/namespaces/default/{body['kind'].lower()}s/example"
            with urlopen(path, timeout=HANG_SECONDS) as answer:
                return json.load(answer)["status"]["observedGeneration"] == 1

        for body in others:
            eventually(partial(is_reported, body), HANG_SECONDS, what=f"{body['kind']} has a status")
        running.send_signal(signal.SIGINT)
        running.communicate(timeout=HANG_SECONDS)
    assert running.returncode == 0


@pytest.mark.long
def test_it_ends_by_itself_after_its_time_and_may_be_cut_off_by_its_reader(tmp_path: Path) -> None:
    config = tmp_path / "mine"
    with demo(tmp_path, "--headless", "--for", "1s", "--kubeconfig", "mine", "--log", "log") as running:
        assert read_until(running, r"export KUBECONFIG=(\S+)")[1] == str(config)
        assert running.stdout is not None
        running.stdout.close()
        running.wait(HANG_SECONDS)
        assert running.stderr is not None
        assert running.stderr.read() == f"{FAREWELL}\n"
    assert running.returncode == 0
    assert [path.name for path in tmp_path.iterdir()] == ["log"]
    assert "controller started" in (tmp_path / "log").read_text()


@pytest.mark.long
def test_on_a_terminal_it_draws_and_gives_the_screen_back(tmp_path: Path) -> None:
    ours, theirs = pty.openpty()
    with subprocess.Popen(
        [*COMMAND, "--for", "1s", "--speed", "600"],
        stdin=theirs,
        stdout=theirs,
        stderr=theirs,
        env=environment(tmp_path),
    ) as running:
        os.close(theirs)
        alarm = threading.Timer(HANG_SECONDS, running.kill)
        alarm.start()
        shown = b""
        try:
            while block := os.read(ours, 65536):
                shown += block
        except OSError:
            pass  # This is how Linux says that the other end is closed.
        finally:
            alarm.cancel()
            os.close(ours)
    assert running.returncode == 0
    text = shown.decode()
    for expected in ("time x 600", "office-hours", "web-3", "try this next"):
        assert expected in text
    # The other screen, the cursor gone; and both again as they were.
    assert text.index("\x1b[?1049h") < text.index("office-hours") < text.index("\x1b[?1049l")
    assert text.index("\x1b[?25l") < text.rindex("\x1b[?25h")
    assert list(tmp_path.iterdir()) == []


@pytest.mark.long
def test_keys_skip_kill_change_the_pace_and_quit_during_a_pause(tmp_path: Path) -> None:
    ours, theirs = pty.openpty()
    # At this speed the first action is two real minutes ahead, and the test ends the program before.
    dialogue = [
        (b"web-3", b" "),
        (b"Overridden", b"\x1b[Bk"),
        (b"ScheduledMachine/web-2  Terminated", b"+"),
        (b"time x 10", b"?"),
        (b"back: the kill switch is on", b"p"),
        (b"PAUSED", b"q"),
    ]
    with subprocess.Popen(
        [*COMMAND, "--speed", "1"], stdin=theirs, stdout=theirs, stderr=theirs, env=environment(tmp_path)
    ) as running:
        os.close(theirs)
        alarm = threading.Timer(115, running.kill)
        alarm.start()
        shown = b""
        try:
            while block := os.read(ours, 65536):
                shown += block
                if dialogue and dialogue[0][0] in shown:
                    os.write(ours, dialogue.pop(0)[1])
                    shown = b""
        except OSError:
            pass  # This is how Linux says that the other end is closed.
        finally:
            alarm.cancel()
            os.close(ours)
    assert (dialogue, running.returncode) == ([], 0)


@pytest.mark.long
def test_an_unusable_port_is_reported_in_one_line(tmp_path: Path) -> None:
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = str(taken.getsockname()[1])
        told = refused(tmp_path, *COMMAND, "--headless", "--port", port)
    assert told.startswith(f"fivespot: --port {port}: ")
    assert "address already in use" in told
    assert told.count("\n") == 1
    assert list(tmp_path.iterdir()) == []


@pytest.mark.long
def test_all_missing_libraries_are_named_at_once(tmp_path: Path) -> None:
    code = "import sys; sys.modules['rich'] = sys.modules['cel_expr_python'] = None; sys.stdout.isatty = lambda: True; "
    told = refused(tmp_path, sys.executable, "-c", f"{code}from fivespot.cli import main; main()", "demo")
    assert re.fullmatch(r"fivespot: cel-expr-python, rich are not installed; run .* install .*'rich<.*\n", told)


@pytest.mark.long
def test_lines_need_no_drawing_library(tmp_path: Path) -> None:
    command = (sys.executable, "-c", WITHOUT.format("rich"), "demo", "--headless", "--for", "1s")
    done = subprocess.run(
        command,
        capture_output=True,
        text=True,
        check=False,
        timeout=HANG_SECONDS,
        env=environment(tmp_path),
        cwd=tmp_path,
    )
    assert done.returncode == 0, done.stderr


@pytest.mark.long
def test_a_library_that_is_missing_is_named(tmp_path: Path) -> None:
    told = refused(tmp_path, sys.executable, "-c", WITHOUT.format("cel_expr_python"), "demo", "--headless")
    assert re.fullmatch(r"fivespot: cel-expr-python is not installed; run .* install .*'cel-expr-python>=.*\n", told)
