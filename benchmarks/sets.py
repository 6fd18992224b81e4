"""Measure a night of a set of 200 hosts and of one of 2,000, with the guard and messages on.

Each size has a real control plane, a mail server, and the three processes that the chart deploys: for machines, for
sets and for messages. The benchmark plays Cluster API. One host in twenty sends no receipt, so its owner gets a mail.
It fails if time or memory grow more than twelvefold.
"""

from __future__ import annotations

import socket
import sys
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from mailbox import Maildir
from pathlib import Path
from statistics import mean

from aiosmtpd.controller import Controller
from aiosmtpd.handlers import Mailbox

from controlplane import ControlPlane
from controlplane.audit import WRITES, select
from fivespot.api import names, scheduledmachineset
from fivespot.runtime.objects import rfc3339
from harness import FLEET_ACCOUNT, MANIFESTS, SYSTEM_NAMESPACE, ManagerProcess
from harness.wait import eventually
from testhosts.k0s import WORKER_CONFIGS
from testhosts.provider import definitions

from ._cluster import Json, add_namespace, installed, scheduled_machine
from ._played_cluster_api import PlayedMachine
from ._process import WAIT_TIMEOUT, cpu_seconds, memory, wait_idle
from ._report import Row, parser, positive, progress, report

_MAX_GROWTH = 12
_SMALL_RUNS_PER_SIDE = 2
_OPERATORS = "operators@example.com"
_NAME = "lab"
"""Of the namespace, the set and its schedule."""
_METADATA = {"name": _NAME, "namespace": _NAME}
_SET = {"apiVersion": f"{names.GROUP}/{scheduledmachineset.VERSION}", "kind": names.SET_KIND}
_SCHEDULE = {"apiVersion": names.PROVIDER_API_VERSION, "kind": "ManualSchedule"}


class _Night:
    """The steps of a set's night, in their order."""

    def __init__(self, plane: ControlPlane, count: int, inbox: Maildir) -> None:
        self._api = plane.api
        self._inbox = inbox
        self._hosts: list[Json] = [
            {"name": f"host-{number}", "hostID": f"sn-{number}", "owners": {"users": [f"owner-{number}@example.com"]}}
            for number in range(count)
        ]
        self._without_receipt = self._hosts[: count // 20]

    def create(self) -> None:
        night = {"name": "night", "active": True, "until": rfc3339(datetime.now(UTC) + timedelta(hours=12))}
        self._api.create({**_SCHEDULE, "metadata": _METADATA, "spec": {"enabled": False, "overrides": [night]}})
        member = scheduled_machine(
            "",
            _NAME,
            _SCHEDULE | {"name": _NAME},
            # The played drains take minutes for a large set, and must make no host late.
            handback={"deadline": "1h", "onScheduleFailure": "HandBack", "enforceOnHost": True},
            nodeDrainTimeout="30m",
            bootstrapSpec={"apiVersion": WORKER_CONFIGS.api_version, "kind": WORKER_CONFIGS.kind, "spec": {}},
        )
        spec = {"template": {"spec": member["spec"]}, "hosts": self._hosts}
        self._api.create({**_SET, "metadata": _METADATA, "spec": spec})
        self._play(self._hosts, PlayedMachine.await_creation)

    def rename_a_tenth(self) -> None:
        renamed = self._hosts[::10]
        for host in renamed:
            host["name"] = f"new-{host['name']}"
        self._patch_spec(_SET, hosts=self._hosts)
        self._play(renamed, PlayedMachine.await_creation)

    def join(self) -> None:
        self._play(self._hosts, PlayedMachine.join)

    def edit_one_host(self) -> None:
        host = self._hosts[-1]
        host["owners"] = {"users": ["successor@example.com"]}
        self._patch_spec(_SET, hosts=self._hosts)
        member = (names.API_VERSION, names.KIND, host["name"], _NAME)
        eventually(lambda: self._api.get(*member)["spec"]["owners"] == host["owners"], WAIT_TIMEOUT, poll=0.1)

    def hand_back(self) -> None:
        self._patch_spec(_SCHEDULE, overrides=None)
        self._play(self._hosts, PlayedMachine.await_deletion)
        self._play(self._without_receipt, PlayedMachine.finish_drain)
        confirming = self._hosts[len(self._without_receipt) :]
        self._play(confirming, PlayedMachine.finish_drain, PlayedMachine.send_receipt, PlayedMachine.finalize)

    def await_mails(self) -> None:
        # A receipt is awaited until the reserve begins, which would be in almost an hour.
        longer_reserve = {"spec": {"handback": {"reserve": "59m"}}}
        for host in self._without_receipt:
            self._api.patch(names.API_VERSION, names.KIND, host["name"], _NAME, longer_reserve)
        self._play(self._without_receipt, PlayedMachine.finalize)
        owners = {host["owners"]["users"][0] for host in self._without_receipt}
        eventually(lambda: owners <= self._recipients(), WAIT_TIMEOUT, what="the mails", poll=1)
        if others := self._recipients() - owners - {_OPERATORS}:
            raise RuntimeError(f"{len(others)} owners got a mail although their hosts sent a receipt")

    def _recipients(self) -> set[str]:
        return {mail["X-RcptTo"] for mail in self._inbox}

    def _patch_spec(self, kind: Json, **spec: object) -> None:
        self._api.patch(kind["apiVersion"], kind["kind"], _NAME, _NAME, {"spec": spec})

    def _play(self, hosts: Sequence[Json], *steps: Callable[[PlayedMachine], None]) -> None:
        def play(host: Json) -> None:
            for step in steps:
                step(PlayedMachine(self._api, host["name"], _NAME))

        with ThreadPoolExecutor(24) as pool:
            list(pool.map(play, hosts))


@contextmanager
def _mail_server(inbox: Path) -> Iterator[str]:
    """Receive mails into a Maildir, and yield the URL to send them to."""
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]
    server = Controller(Mailbox(inbox), "127.0.0.1", port, server_hostname="mail", ready_timeout=WAIT_TIMEOUT)
    server.start()
    try:
        yield f"mailto://127.0.0.1:{port}?from=fivespot@example.com"
    finally:
        server.stop()


def _messenger(plane: ControlPlane, mail_url: str) -> ManagerProcess:
    plane.kubectl("apply", "--server-side", "--validate=false", "-k", str(MANIFESTS / "messages"))
    secret = plane.folder / "destinations"
    secret.mkdir()
    (secret / "owners").write_text(mail_url)
    (secret / "operators").write_text(f"{mail_url}&to={_OPERATORS}")
    flags = ["--controllers=messages", "--message-state=5spot-messages", "--owner-domains=example.com"]
    return ManagerProcess(plane, *flags, f"--message-destinations={secret}", account="5spot-messages")


def measure(count: int) -> dict[str, float]:
    """Return the figures of one night, by their names."""
    with (
        installed(*definitions()) as (plane, _),
        _mail_server(plane.folder / "inbox") as mail_url,
        ManagerProcess(plane) as machines,
        ManagerProcess(plane, "--controllers=scheduledmachineset", account=FLEET_ACCOUNT) as sets,
        _messenger(plane, mail_url) as messages,
    ):
        pids = {"machines": machines.pid, "sets": sets.pid, "messages": messages.pid}

        def timed(step: Callable[[], None]) -> float:
            progress(f"{count} hosts: {step.__name__}")
            begun = time.monotonic()
            step()
            wait_idle(machines.pid)
            return time.monotonic() - begun

        add_namespace(plane, _NAME)
        night = _Night(plane, count, Maildir(plane.folder / "inbox"))
        cpu_before = {name: cpu_seconds(pid) for name, pid in pids.items()}
        memory_before = sum(map(memory, pids.values()))
        figures = {"Wall time until all have a Machine (s)": timed(night.create)}
        figures["Wall time to rename a tenth (s)"] = timed(night.rename_a_tenth)
        timed(night.join)
        mark = plane.audit_log.mark()
        timed(night.edit_one_host)
        set_controller = f"system:serviceaccount:{SYSTEM_NAMESPACE}:{FLEET_ACCOUNT}"
        written = select(plane.audit(since=mark), user=set_controller, verbs=WRITES, resource=names.PLURAL)
        figures["Wall time to hand back (s)"] = timed(night.hand_back)
        timed(night.await_mails)
        for name, pid in pids.items():
            figures[f"CPU time of the process for {name} (s)"] = cpu_seconds(pid) - cpu_before[name]
        peak = sum(memory(pid, "VmHWM") for pid in pids.values())
        figures["Peak memory of the three processes (MiB)"] = peak
        figures["The part of it that the hosts add (MiB)"] = peak - memory_before
        figures["ScheduledMachines written for an edit of one host"] = len(written)
    return figures


def main() -> None:
    options = parser("sets", __doc__)
    options.add_argument("--hosts", type=positive, default=200, help="the smaller size; default: %(default)s")
    given = options.parse_args()
    # A shared machine's speed drifts. The long run averages that out, so the short runs have to span the same time.
    before = [measure(given.hosts) for _ in range(_SMALL_RUNS_PER_SIDE)]
    large = measure(10 * given.hosts)
    after = [measure(given.hosts) for _ in range(_SMALL_RUNS_PER_SIDE)]
    small = {name: mean(run[name] for run in before + after) for name in large}
    rows: list[Row] = [
        {
            "what": name,
            f"{given.hosts:,} hosts": small[name],
            f"{10 * given.hosts:,} hosts": large[name],
            "growth": large[name] / small[name],
        }
        for name in small
    ]
    report(given, "A night of a set, with the guard and messages on", rows)
    if excessive := [row["what"] for row in rows if row["growth"] > _MAX_GROWTH]:
        sys.exit(f"bench: these grow by more than a factor of {_MAX_GROWTH}: {'; '.join(excessive)}")


if __name__ == "__main__":
    main()
