"""Debian's docker-registry on loopback, with plain HTTP and one account."""

from __future__ import annotations

import contextlib
import http.client
import json
import tempfile
from collections.abc import Iterator
from pathlib import Path

from controlplane.debian import fetch_program
from controlplane.ports import free_ports
from controlplane.process import Child, Watchdog, answers, await_ready
from release.programs import HELM, run

_USER = "releaser"
_PASSWORD = "for-tests"
_PASSWORD_BCRYPT = "$2b$04$8349wnqpFjGRHY0vBLssYeACtdHAu7QK6Dr8QPqxRsfW5mcE/ED7K"


@contextlib.contextmanager
def running_registry(*, read_only: bool = False) -> Iterator[str]:
    """Run an empty registry, and yield its ``HOST:PORT``."""
    program = fetch_program("docker-registry")
    [port] = free_ports(1)
    host = f"127.0.0.1:{port}"
    folder = Path(tempfile.mkdtemp(prefix="fivespot-registry-"))
    storage = {
        "filesystem": {"rootdirectory": str(folder / "data")},
        "maintenance": {"readonly": {"enabled": read_only}},
    }
    auth = {"htpasswd": {"realm": "tests", "path": str(folder / "htpasswd")}}
    settings = {"version": "0.1", "http": {"addr": host}, "storage": storage, "auth": auth}
    (folder / "htpasswd").write_text(f"{_USER}:{_PASSWORD_BCRYPT}\n")
    (folder / "config.json").write_text(json.dumps(settings))
    # The registry takes every variable REGISTRY_* for a setting, including skopeo's REGISTRY_AUTH_FILE.
    command = ["env", "-u", "REGISTRY_AUTH_FILE", str(program.path), "serve", str(folder / "config.json")]
    with contextlib.closing(Watchdog(folder)) as watchdog:
        server = Child("docker-registry", command, log=folder / "log", watchdog=watchdog, env=program.environment)
        server.start()
        try:
            await_ready(server, lambda: answers(http.client.HTTPConnection(host, timeout=5), "/"))
            yield host
        finally:
            server.kill()


def log_in_skopeo(host: str, auth_file: Path) -> None:
    account = (f"--username={_USER}", "--password-stdin")
    run("skopeo", "login", "--tls-verify=false", f"--authfile={auth_file}", *account, host, stdin=_PASSWORD)


def log_in_helm(host: str, auth_file: Path) -> tuple[str, ...]:
    """Log in, and return the options with which helm reaches the registry."""
    options = ("--plain-http", f"--registry-config={auth_file}")
    run(HELM.find(), "registry", "login", *options, f"--username={_USER}", "--password-stdin", host, stdin=_PASSWORD)
    return options
