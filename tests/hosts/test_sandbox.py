"""``./dev sandbox`` does what docs/develop/test-rigs.md promises."""

from __future__ import annotations

import os
import re
import signal
import subprocess
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from harness.manager import REPOSITORY
from support.doc_pages import read_page
from support.sandbox import main

PAGE = REPOSITORY / "docs" / "develop" / "test-rigs.md"


@contextmanager
def sandbox(*arguments: str) -> Iterator[str]:
    """Run the command until it has printed its `export` line, yield that, and press Ctrl-C."""
    with subprocess.Popen(
        ["./dev", "sandbox", *arguments], cwd=REPOSITORY, stdout=subprocess.PIPE, text=True, start_new_session=True
    ) as process:
        assert process.stdout is not None
        try:
            export = process.stdout.readline()
            assert export.startswith("export KUBECONFIG=")
            yield export
        finally:
            os.killpg(process.pid, signal.SIGINT)
    assert process.returncode == 0
    assert not Path(export.split()[1].removeprefix("KUBECONFIG=")).exists()


@pytest.mark.long
def test_one_command_brings_a_machine_up_and_ctrl_c_removes_everything() -> None:
    with sandbox() as export:
        nodes = subprocess.check_output(["sh", "-c", f"{export}kubectl get nodes"], text=True)
    assert re.search(r"worker-1\S* +Ready", nodes)


@pytest.mark.long
@pytest.mark.usefixtures("hosts_available")
def test_with_real_nodes_a_pod_moves_from_one_host_to_the_other(tmp_path: Path) -> None:
    marked = re.findall(r"test_sandbox.py -->\n(```console\n.*?```\n)", PAGE.read_text(), re.DOTALL)
    assert marked
    with sandbox("--node") as export:
        (tmp_path / "page.md").write_text("".join([f"```sh\n{export}```\n", *marked]))
        read_page(tmp_path / "page.md").run(tmp_path, {"PATH": os.environ["PATH"], "HOME": str(tmp_path)}, 300)


def test_without_root_real_nodes_are_refused_with_the_reason(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    monkeypatch.setattr(os, "geteuid", lambda: 1000)
    monkeypatch.setattr(signal, "signal", lambda *_: None)
    monkeypatch.setattr(sys, "argv", ["sandbox", "--node"])
    assert main() == 2
    assert "need root" in capsys.readouterr().err
