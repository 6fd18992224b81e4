"""The guide on test hosts, with the real k0smotron that the caller supplies, its user ``lending`` and sudo."""

from __future__ import annotations

import hashlib
import json
import subprocess
import tempfile
import time
from collections.abc import Iterator
from pathlib import Path

import yaml

from controlplane import select, tally
from hosts.newcomer import NAMESPACE, newcomer
from hosts.office import Office, office_of
from hosts.real_hosts import current_version, expect_as_before, failed_job_pods
from release.programs import say
from support.guide import HELLO, LAB
from testhosts import IMAGE, census, unavailable
from testhosts.cluster import SMALL_USER
from testhosts.host import Host
from testhosts.k0smotron import USER, K0smotron, not_supplied
from testhosts.lending_user import SUDO_RULE, add_lending_user, sudo_package
from testhosts.pod_network import FIXED_NETWORK

from .proof import REPORTS, Budget, Proof, Result

_NIGHTS = 3
_WAIT_SECONDS = 300

Fact = tuple[str, str]


class _Lab:
    """The guide's set has the guarded server. Each of the others has a copy of that set with one change."""

    def __init__(self, office: Office, sudo: Path) -> None:
        self._office, self._user = office, office.user
        *servers, _permanent = self._user.cluster.hosts
        self._guarded, self._unguarded, self._broken, self._without_sudo = servers
        self._sound = [self._guarded, self._unguarded]
        for host in servers:
            office.lan.plug_in(host)
            host.run(f"rm {FIXED_NETWORK}")
            add_lending_user(host, self._user.cluster.on_host(sudo))
        self._without_sudo.run(f"rm {SUDO_RULE}")
        self._before = {host.name: census.take(host.run) for host in self._sound}
        self.failures: list[str] = []

    def play(self) -> Iterator[Fact]:
        """Follow the guide, and yield what has happened. A fault that the next step can bear goes to ``failures``."""
        self._user.apply_lab()
        self._add_set("unguarded", self._unguarded, guarded=False)
        self._add_set("broken", self._broken, cleanUpCommands=["kubeadm reset"])
        self._add_set("without-sudo", self._without_sudo)
        yield from self._rehearse()
        yield "After the rehearsal", self._count("after the rehearsal")
        self._user.run("kubectl delete sms broken without-sudo --cascade=foreground --timeout=170s")
        for number in range(1, _NIGHTS + 1):
            self._night()
            yield (
                f"Night {number}",
                f"a Job on each server has reached a Service; {self._count(f'after night {number}')}",
            )
        for user in (USER, SMALL_USER):
            if refused := tally(select(self._user.cluster.plane.audit(), user=user, code=403)):
                self.failures.append(f"{user} was refused: {refused}")

    def _add_set(self, name: str, host: Host, *, guarded: bool = True, **remote: object) -> None:
        _schedule, body = yaml.safe_load_all(self._user.adapted(LAB))
        body["metadata"] = {"name": name, "namespace": NAMESPACE}
        template, [entry] = body["spec"]["template"]["spec"], body["spec"]["hosts"]
        template["handback"]["enforceOnHost"] = guarded
        template["infrastructureSpec"]["spec"].update(remote)
        entry.update(name=host.name, hostID=host.name)
        entry["infrastructure"]["port"] = host.ssh_port
        self._user.api.create(body)
        self._user.run(f"kubectl wait sms/{name} --for=condition=Ready --timeout=2m")

    def _rehearse(self) -> Iterator[Fact]:
        # The server, and the word that the cause of its failure must have.
        cases = {
            "guarded": (self._guarded, None),
            "unguarded": (self._unguarded, None),
            "with a broken clean-up": (self._broken, "clean-up"),
            "without sudo": (self._without_sudo, "sudo"),
        }
        command = ["fivespot", "rehearse", *(host.name for host, _ in cases.values()), "--yes", "-o", "json"]
        done = subprocess.run(command, env=self._user.environment, stdout=subprocess.PIPE, timeout=1500, check=False)
        assert done.returncode == 1, f"rehearse ended with {done.returncode}: {done.stdout}"
        outcomes = {each["machine"].partition("/")[2]: each for each in json.loads(done.stdout)["servers"]}
        for which, (host, word) in cases.items():
            result, cause = outcomes[host.name]["result"], outcomes[host.name].get("cause") or ""
            if result != ("failed" if word else "passed") or (word or "") not in cause:
                self.failures.append(f"the rehearsal {which} has another result than it should: {result} {cause}")
            yield f"Rehearsal {which}", f"{result}: {cause}" if cause else result

    def _night(self) -> None:
        user, until = self._user, self._office.until
        evening = current_version(user.api)
        for host in self._sound:
            self._create_job(host)
        user.open_a_night()
        for host in self._sound:
            until(lambda host=host: "hello" in self._log_of_job(host), what=f"a Job runs on {host.name}")
        user.run("kubectl wait sm --all --for=condition=MachineReady --timeout=170s")
        user.skip_to_the_drain()
        user.run("kubectl wait sm --all --for=jsonpath='{.status.phase}'=Inactive --timeout=170s")
        user.run(f"kubectl wait sm/{self._guarded.name} --for=condition=HostVacated")
        assert not (failed := failed_job_pods(user.api, evening)), f"a Job has used up a retry: {failed}"
        user.run("fivespot override clear tbss/nights; kubectl delete jobs --all")
        for host in self._sound:
            # In a real day the Pods that are left are collected, a minute after their Node.
            user.run(f"kubectl delete pods -A --force --field-selector=spec.nodeName={host.name}")
        user.wait_until_closed()

    def _create_job(self, host: Host) -> None:
        """The guide's Job, which greets only when it has reached the wiki on the permanent node."""
        job = yaml.safe_load(self._user.adapted(HELLO))
        job["metadata"] = {"name": host.name, "namespace": NAMESPACE}
        wiki = self._user.api.get("v1", "Service", "wiki", NAMESPACE)["spec"]["clusterIP"]
        fetch = f"until busybox timeout 3 busybox wget -Y off -qO- http://{wiki}/; do sleep 1; done"
        pod = job["spec"]["template"]["spec"]
        pod["nodeSelector"]["kubernetes.io/hostname"] = host.name
        pod["initContainers"] = [{"name": "fetch", "image": IMAGE, "command": ["sh", "-c", fetch]}]
        self._user.api.create(job)

    def _log_of_job(self, host: Host) -> str:
        if not self._user.api.get("batch/v1", "Job", host.name, NAMESPACE)["status"].get("ready"):
            return ""
        return self._user.run(f"kubectl logs job/{host.name} --container=hello")

    def _count(self, when: str) -> str:
        """Take the census of both servers."""
        known = len(self.failures)
        for host in self._sound:
            try:
                expect_as_before(host, self._before[host.name], guarded=host is self._guarded)
            except AssertionError as error:
                self.failures.append(f"{when}, the census of {host.name} fails: {error}")
        return "the census passes on both" if len(self.failures) == known else "the census fails"


def _prove(_: Budget) -> Result:
    if reason := unavailable():
        return Result([], [reason])
    real, sudo, began = K0smotron.supplied(), sudo_package(), time.monotonic()
    facts = [
        ("Program", f"{real.program.name}, SHA-256 {hashlib.sha256(real.program.read_bytes()).hexdigest()[:16]}"),
        ("Its rights", "its own ClusterRole" if real.rules else "an administrator's, because no role was supplied"),
    ]
    with tempfile.TemporaryDirectory() as home, newcomer(Path(home), 5, k0smotron=real, shared=[sudo]) as user:
        try:
            with office_of(user, wait_timeout=_WAIT_SECONDS) as office:
                lab = _Lab(office, sudo)
                for fact in lab.play():
                    say(f"k0smotron: done: {fact[0]}")
                    facts.append(fact)
        finally:
            user.cluster.plane.copy_logs(REPORTS / "k0smotron")
    return Result([*facts, ("Seconds", f"{time.monotonic() - began:.0f}")], lab.failures)


K0SMOTRON = Proof(
    "k0smotron",
    "With the real k0smotron, a guarded and an unguarded server run a Job on three nights in a row, and are as before "
    "each morning. `rehearse` passes both, and fails a server whose clean-up is broken, and one without sudo.",
    _prove,
    why_skipped=not_supplied,
)
