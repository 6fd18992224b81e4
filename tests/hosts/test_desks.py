"""The parallel Job of jobs.md finishes on the desks of workstations.md, whatever their owners do to them."""

import sys
import time
from datetime import datetime

import pytest

from hosts.newcomer import NAMESPACE, block_with, newcomer
from hosts.real_hosts import until
from support.doc_pages import read_page
from support.guide import RUN_JOBS, WORKSTATIONS, changed
from support.health_check import PAGE
from support.transcript import DOCS

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("hosts_available")]

PODS = 8
TIMEOUT = 30
"""Instead of the page's five minutes, with which `./dev prove hosts` runs."""
QUICKER = {"sleep 40": "sleep 2", "1800": "20"}


def lend_desks(user, desks):
    user.connect()
    user.apply_lab(WORKSTATIONS.replace("20Gi", "1Mi"))
    user.list_hosts(*desks)
    (user.home / "health-check.yaml").write_text(read_page(PAGE).files["health-check.yaml"])
    user.run(block_with("apply -f health-check.yaml", PAGE))
    user.run(f"sed 's/timeoutSeconds: 300/timeoutSeconds: {TIMEOUT}/' health-check.yaml | kubectl apply -f -")


class ParallelJob:
    def __init__(self, user):
        self.user, self.volume = user, user.cluster.volume.path
        user.follow("2.", RUN_JOBS)
        self.end_at(100_000)
        text = user.adapted(changed(read_page(RUN_JOBS).files["train.yaml"], DOCS / "reference/jobs.md", "train.yaml"))
        for written, own in QUICKER.items():
            assert written in text
            text = text.replace(written, own)
        (user.home / "train.yaml").write_text(text)
        user.run("kubectl apply -f train.yaml")

    def end_at(self, step):
        (self.volume / "last-step").write_text(str(step))

    def status(self, name="train"):
        return self.user.api.get("batch/v1", "Job", name, NAMESPACE)["status"]

    def pods_on(self, desk, phase="Running"):
        pods = self.user.api.list("v1", "Pod", NAMESPACE)
        return [pod for pod in pods if (pod["spec"].get("nodeName"), pod["status"]["phase"]) == (desk.name, phase)]

    def events(self, index):
        """Return what one index has loaded and saved, in order."""
        lines = map(str.split, (self.volume / f"{index}/log").read_text().splitlines())
        return [(words[0], int(words[1])) for words in lines if words[0] in ("loaded", "saved")]

    def saves(self, index):
        return [step for event, step in self.events(index) if event == "saved"]

    def await_progress(self):
        until(lambda: self.status().get("ready") == PODS, timeout=400, what="all Pods run")
        before = {index: max(self.saves(index), default=0) for index in range(PODS)}
        until(lambda: all(max(self.saves(i), default=0) > before[i] for i in before), what="all Pods have saved more")

    def await_release(self, desk):
        """The Pods have to end within five minutes of the health check's timeout, and use no retry."""

        def unknown_since():
            conditions = {each["type"]: each for each in self.user.nodes()[desk.name]["status"]["conditions"]}
            return conditions["Ready"]["status"] == "Unknown" and conditions["Ready"]["lastTransitionTime"]

        assert self.pods_on(desk)
        failed = self.status()["failed"]
        fires = datetime.fromisoformat(until(unknown_since, what="the Node is unreachable")).timestamp() + TIMEOUT
        until(lambda: not self.pods_on(desk), timeout=fires + 300 - time.time(), poll=2, what="the Pods are released")
        sys.stdout.write(f"{desk.name}: released {time.time() - fires:.0f} s after the timeout\n")
        self.await_progress()
        assert self.status()["failed"] == failed


def evening(user):
    user.run("fivespot override set tbss/nights --on --for 2h")
    await_desks(user)


def await_desks(user):
    until(lambda: len(user.nodes()) == len(user.cluster.hosts), timeout=400, poll=2, what="both desks have joined")
    user.run("kubectl wait sm --all --for=condition=MachineReady --timeout=2m")


@pytest.mark.timeout(2400)
def test_an_indexed_job_finishes_after_a_reboot_a_desk_that_is_off_and_one_that_sleeps(tmp_path):
    with newcomer(tmp_path, hosts=3) as user:
        first, second, permanent = user.cluster.hosts
        user.cluster.join_by_hand(permanent)
        lend_desks(user, [first, second])
        evening(user)
        assert "node.kubernetes.io/exclude-disruption" in user.nodes()[first.name]["metadata"]["labels"]
        job = ParallelJob(user)
        job.await_progress()

        for desk in (first, second):
            desk.power_off()
            desk.power_on()
        until(lambda: job.status().get("failed", 0) >= PODS, what="the reboots have used more than six retries")
        job.await_progress()

        sleeper, switched_off = sorted((first, second), key=lambda desk: len(job.pods_on(desk)))
        switched_off.power_off()
        job.await_release(switched_off)
        switched_off.power_on()
        await_desks(user)

        sleeper.suspend()
        job.await_release(sleeper)
        job.await_progress()
        # The old copies save after the morning's drain, so theirs are the last checkpoints that are written.
        user.skip_to_the_drain()
        user.run("kubectl wait sm --all --for=jsonpath='{.status.phase}'=Inactive --timeout=170s")
        user.run("fivespot override clear tbss/nights")
        user.wait_until_closed()
        sleeper.wake()
        until(lambda: sleeper.run("fivespot-host status >/dev/null && echo free || true"), what="the copies have ended")
        assert any(job.saves(index)[-1] < max(job.saves(index)) for index in range(PODS))

        job.end_at(min(max(job.saves(index)) for index in range(PODS)) + 5)
        evening(user)
        until(lambda: job.status().get("succeeded") == PODS, timeout=600, poll=2, what="the Job is complete")
        for index in range(PODS):
            highest = 0
            for event, step in job.events(index):
                assert event == "saved" or step >= highest, f"index {index} lost work: {job.events(index)}"
                highest = max(highest, step)

        user.run("sed 's/{name: train}/{name: wrong}/; s/set -e/exit 42/' train.yaml | kubectl apply -f -")
        user.run("kubectl wait job/wrong --for=condition=Failed --timeout=2m")
