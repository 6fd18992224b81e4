"""A real Prometheus and Alertmanager on loopback, between given metrics and a receiver that keeps what it is sent."""

from __future__ import annotations

import contextlib
import copy
import json
import tempfile
import threading
from collections.abc import Iterator
from functools import partial
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

from controlplane import free_ports
from controlplane.debian import fetch_program
from controlplane.process import Child, Watchdog, answers, await_ready

ROUTING_KEY = "key-of-the-test"

Json = dict[str, Any]


@contextlib.contextmanager
def alerting(
    metrics: bytes, rules: Path, config: Json, target_labels: dict[str, str]
) -> Iterator[list[tuple[str, Json]]]:
    """Yield the growing list of notifications, each as ``slack`` or ``pagerduty`` and its body.

    :param config: of Alertmanager. Its receivers are redirected to loopback.
    :param target_labels: they replace the metrics' own, as without ``honor_labels``.
    :raises ProgramUnavailable: a program cannot be fetched.
    """
    programs = {name: fetch_program(name) for name in ("prometheus-alertmanager", "prometheus")}
    received: list[tuple[str, Json]] = []

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            self._answer(metrics)

        def do_POST(self) -> None:
            received.append((self.path[1:], json.loads(self.rfile.read(int(self.headers["Content-Length"])))))
            self._answer(b"ok")

        def _answer(self, body: bytes) -> None:
            self.send_response_only(200)
            self.send_header("Content-Type", "text/plain; version=0.0.4")
            self.end_headers()
            self.wfile.write(body)

    with contextlib.ExitStack() as stack:
        folder = Path(tempfile.mkdtemp(prefix="fivespot-alerting-"))
        watchdog = stack.enter_context(contextlib.closing(Watchdog(folder)))
        server = stack.enter_context(ThreadingHTTPServer(("127.0.0.1", 0), Handler))
        threading.Thread(target=server.serve_forever, daemon=True).start()
        stack.callback(server.shutdown)
        own, ports = f"127.0.0.1:{server.server_port}", free_ports(2)
        alertmanager = _on_loopback(config, f"http://{own}", folder)
        prometheus = {
            "global": {"scrape_interval": "1s", "evaluation_interval": "1s"},
            "rule_files": [str(rules)],
            "alerting": {"alertmanagers": [{"static_configs": [{"targets": [f"127.0.0.1:{ports[0]}"]}]}]},
            "scrape_configs": [
                {"job_name": "fivespot", "static_configs": [{"targets": [own], "labels": target_labels}]}
            ],
        }
        commands = (
            [
                *_relocated(programs["prometheus-alertmanager"].path, folder),
                f"--storage.path={folder / 'alerts'}",
                "--cluster.listen-address=",
            ],
            [
                str(programs["prometheus"].path),
                f"--storage.tsdb.path={folder / 'data'}",
                "--rules.alert.resend-delay=1s",
            ],
        )
        for name, settings, port, program in zip(programs, (alertmanager, prometheus), ports, commands, strict=True):
            file = folder / f"{name}.yml"
            file.write_text(json.dumps(settings))
            command = [*program, f"--config.file={file}", f"--web.listen-address=127.0.0.1:{port}"]
            child = Child(name, command, log=folder / f"{name}.log", watchdog=watchdog, env=programs[name].environment)
            stack.callback(child.kill)
            child.start()
            await_ready(child, partial(answers, HTTPConnection("127.0.0.1", port, timeout=30), "/-/ready"))
        yield received


def _relocated(program: Path, folder: Path) -> list[str]:
    """Return the command for an Alertmanager that is unpacked, not installed.

    Debian's build reads its templates from a fixed path. A copy of the program gets a relative one of the same length.
    """
    moved = folder / program.name
    moved.write_bytes(program.read_bytes().replace(b"/usr/share/prometheus/", b"usr//share/prometheus/"))
    moved.chmod(0o700)
    return ["env", f"--chdir={program.parents[2]}", str(moved)]


def _on_loopback(config: Json, url: str, folder: Path) -> Json:
    """Return the configuration without its wait, and with every receiver at the URL."""
    config = copy.deepcopy(config)
    config["route"] |= {"group_wait": "0s", "group_interval": "1s"}
    config["global"] = {"pagerduty_url": f"{url}/pagerduty"}
    (folder / "url").write_text(f"{url}/slack")
    (folder / "key").write_text(ROUTING_KEY)
    for receiver in config["receivers"]:
        if others := set(receiver) - {"name", "slack_configs", "pagerduty_configs"}:
            raise ValueError(f"receiver {receiver['name']}: {', '.join(others)} cannot be redirected to loopback")
        for slack in receiver.get("slack_configs", ()):
            slack.pop("api_url", None)
            slack["api_url_file"] = str(folder / "url")
        for pagerduty in receiver.get("pagerduty_configs", ()):
            pagerduty |= {"url": f"{url}/pagerduty", "routing_key_file": str(folder / "key")}
    return config
