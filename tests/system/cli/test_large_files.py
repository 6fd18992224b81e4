"""A file that is far too large, or is no text, is refused in one line and within a small amount of memory."""

from __future__ import annotations

import io
import json
import os
import random
import subprocess
import sys
from pathlib import Path
from zipfile import ZipFile

import pytest
from click.testing import CliRunner
from openpyxl import Workbook

from fivespot.cli.main import cli, main
from fivespot.runtime._files import MAX_BYTES, read_limited
from support.busy_machine import HANG_SECONDS
from support.kubeconfigs import certificate_user, kubeconfig

MIB = 1 << 20
NOWHERE = "https://127.0.0.1:1"
"""A server that no command gets as far as asking."""
COMMANDS = [
    "timeline -f wrong/token",
    "timeline -f hosts.csv --samples load=wrong/token",
    "hosts wrong/token",
    "hosts hosts.csv --into wrong/token",
    "migrate wrong/token",
    "migrate --in-place wrong/token",
    "conformance --kind Gate --file wrong/token",
    "conformance --kind Gate --spec-active wrong/token",
    "connect lab --only secrets --workload-kubeconfig wrong/token",
    "connect lab --only secrets --workload-kubeconfig with-key",
    "tree --kubeconfig wrong/token",
    "tree --kubeconfig with-token",
    "tree --kubeconfig with-authority",
    "tree --kubeconfig with-certificate",
    "tree --kubeconfig with-key",
    "tree --kubeconfig with-plugin",
    f"manager --prometheus main={NOWHERE} --prometheus-credentials main=wrong",
    "test-message --message-destinations wrong",
]
_CAPPED = """
import resource
resource.setrlimit(resource.RLIMIT_AS, (1 << 30, 1 << 30))
from fivespot.cli.main import main
main()
"""
needs_cap = pytest.mark.skipif(sys.platform != "linux", reason="only Linux enforces a cap on the address space")


@pytest.fixture
def wrong(tmp_path, monkeypatch) -> Path:
    """The file that each of the commands reads, directly or through a kubeconfig."""
    monkeypatch.chdir(tmp_path)
    Path("wrong").mkdir()
    Path("hosts.csv").write_text("name\nlab-1\n")
    file, inline = "wrong/token", certificate_user()
    authority = {"certificate-authority": file, "certificate-authority-data": None}
    plugin = {
        "apiVersion": "client.authentication.k8s.io/v1beta1",
        "command": "true",
        "provideClusterInfo": True,
    }
    for name, user, cluster in (
        ("token", {"tokenFile": file}, {}),
        ("authority", inline, authority),
        ("certificate", inline | {"client-certificate": file, "client-certificate-data": None}, {}),
        ("key", inline | {"client-key": file, "client-key-data": None}, {}),
        ("plugin", {"exec": plugin}, authority),
    ):
        Path(f"with-{name}").write_text(json.dumps(kubeconfig(user, server=NOWHERE, **cluster)))
    Path(file).touch()
    return Path(file)


@pytest.fixture
def refusal(monkeypatch, capsys):
    """Run a command, check that it refuses the file as unreadable, and return its one line."""
    # The commands would set up logging for all later tests of the process.
    monkeypatch.setattr("fivespot.cli.shared.cluster.flags.configure_logging", lambda *_: None)
    monkeypatch.setattr("fivespot.cli.development.conformance.command.configure_logging", lambda *_: None)
    monkeypatch.setattr("structlog.configure", lambda **_: None)

    def run(command: str) -> str:
        monkeypatch.setattr(sys, "argv", ["fivespot", *command.split()])
        with pytest.raises(SystemExit) as ended:
            main()
        assert ended.value.code == (1 if command.startswith("test-message") else 2)
        [line] = "".join(capsys.readouterr()).splitlines()
        assert str(Path("wrong/token")) in line
        return line

    return run


@pytest.mark.parametrize("command", COMMANDS)
def test_a_file_above_the_limit_is_refused_with_the_limit(command, wrong, refusal):
    os.truncate(wrong, MAX_BYTES + 1)
    assert "512 MiB" in refusal(command)


@pytest.mark.parametrize("command", ["exchanges", "timeline -f hosts.csv"])
def test_exchange_data_has_a_lower_limit(command, wrong, refusal):
    os.truncate(wrong, 4 * MIB + 1)
    assert " 4 MiB" in refusal(f"{command} --exchange-data wrong/token")


@pytest.mark.parametrize("command", COMMANDS)
def test_a_large_file_that_is_no_text_is_refused(command, wrong, refusal):
    for content in (bytes(2 * MIB), random.Random(1).randbytes(2 * MIB)):
        wrong.write_bytes(content)
        assert "binary" in refusal(command)


@pytest.mark.long(in_ci=[0])
@pytest.mark.parametrize("encoding", ["utf-8", "utf-16", "utf-16-le", "utf-16-be"])
def test_a_large_text_is_not_taken_for_binary_data(encoding):
    text = "name,remark\n" + "".join(f"lab-{number},{'сервер ' * 10_000}\n" for number in range(9))
    result = CliRunner().invoke(cli, ["hosts", "-", "-o", "json"], input=text.encode(encoding))
    assert len(json.loads(result.stdout)["spec"]["hosts"]) == 9


def test_a_large_workbook_is_read(tmp_path):
    book, file = Workbook(), tmp_path / "hosts.xlsx"
    book.active.append(["name"])
    book.active.append(["lab-1"])
    book.save(file)
    with ZipFile(file, "a") as archive:
        archive.writestr("xl/media/rack.png", random.Random(1).randbytes(2 * MIB))
    result = CliRunner().invoke(cli, ["hosts", str(file), "-o", "json"])
    assert json.loads(result.stdout) == {"spec": {"hosts": [{"name": "lab-1"}]}}


def test_a_stream_is_read_up_to_the_limit_and_no_further():
    assert read_limited(io.BytesIO(b"a" * MIB), most_bytes=MIB) == b"a" * MIB
    longer = io.BytesIO(b"a" * 2 * MIB)
    with pytest.raises(OSError, match="1 MiB"):
        read_limited(longer, most_bytes=MIB)
    assert longer.tell() == MIB + 1


def capped(command: str, **options) -> str:
    """Run a command in 1 GiB of memory, check its exit code, and return its one line."""
    arguments = [sys.executable, "-c", _CAPPED, *command.split()]
    done = subprocess.run(arguments, capture_output=True, text=True, timeout=HANG_SECONDS, check=False, **options)
    assert done.returncode == 2, done.stderr
    [line] = done.stderr.splitlines()
    return line


@pytest.mark.long(in_ci=[0])
@needs_cap
@pytest.mark.parametrize("command", ["timeline -f -", "tree --kubeconfig /dev/stdin"])
def test_an_endless_pipe_is_refused_within_a_gibibyte(command):
    with subprocess.Popen(["yes"], stdout=subprocess.PIPE) as endless:
        assert "512 MiB" in capped(command, stdin=endless.stdout)


@pytest.mark.long
@needs_cap
@pytest.mark.parametrize("command", ["migrate wrong/token", "tree --kubeconfig wrong/token"])
def test_a_text_within_the_limit_that_exhausts_the_memory_is_named(command, wrong):
    wrong.write_text("a line of a log\n" * 1000)
    os.truncate(wrong, MAX_BYTES)
    assert "wrong/token" in capped(command)


@pytest.mark.long
@needs_cap
def test_a_text_whose_many_small_parts_exhaust_the_memory_is_named(wrong):
    wrong.write_text("Jan  5 00:10:01 host kernel: something happened here\n" * 2_000_000)
    assert "wrong/token" in capped("migrate wrong/token")
