"""The Job of run-jobs.md goes on over three nights, for a user who has only the rights of that page."""

import pytest

from controlplane import select, tally
from e2e.newcomer import NAMESPACE, newcomer
from e2e.real_hosts import provide_volume, until
from support.doc_pages import Walkthrough, read_page
from support.transcript import DOCS, shell, shell_environment

pytestmark = [pytest.mark.server, pytest.mark.slow, pytest.mark.long, pytest.mark.usefixtures("hosts_available")]

PAGE = DOCS / "guides/run-jobs.md"
TEAM = "team-a"
STEPS = 90
"""Instead of the page's 100,000. The first two nights end after a few of them."""


class Researcher:
    """Has Kubernetes' role `edit` in one namespace, and is in the page's group."""

    def __init__(self, administrator, home):
        home.mkdir()
        plane = administrator.cluster.plane
        administrator.run(f"kubectl create namespace {TEAM}")
        administrator.run(f"kubectl -n {TEAM} create rolebinding edit --clusterrole=edit --user=ana")
        kubeconfig = plane.user_kubeconfig(home / "config", "ana", group="researchers", namespace=TEAM)
        self.environment = shell_environment(home, plane.binaries.kubectl, kubeconfig)
        self._home, self._adapted = home, administrator.adapted

    def follow(self, section):
        files, steps = read_page(PAGE, section)
        assert steps
        files = {name: self._adapted(text).replace("100000", str(STEPS)) for name, text in files.items()}
        Walkthrough(files, steps).run(self._home, self.environment, 180)

    def may(self, request):
        return shell(f"kubectl auth can-i {request}", self.environment).returncode == 0


@pytest.mark.timeout(1500)
def test_the_job_saves_at_each_drain_and_finishes_in_its_third_night_without_repeating_a_step(tmp_path):
    with newcomer(tmp_path) as administrator:
        api = administrator.api
        administrator.follow("3.")
        administrator.wait_until_connected()
        administrator.follow("4.")
        log_file = provide_volume(administrator.cluster) / "log"
        log_file.touch()

        def log():
            return log_file.read_text().splitlines()

        def job_status():
            return api.get("batch/v1", "Job", "train", TEAM)["status"]

        def morning():
            administrator.skip_to_the_drain()
            until(lambda: administrator.status()["phase"] == "Inactive", timeout=300, what="the server is back")
            administrator.run("fivespot override clear tbss/nights")
            administrator.wait_until_closed()

        ana = Researcher(administrator, tmp_path / "ana")
        assert not ana.may(f"get timebasedspotschedules -n {NAMESPACE}")
        administrator.follow("For the administrator", PAGE)
        assert not any(ana.may(f"get {kind} -n {NAMESPACE}") for kind in ("scheduledmachines", "secrets"))
        ana.follow("When the servers come")
        ana.follow("A Job")

        for night in (1, 2, 3):
            ana.follow("Why a Job waits")
            assert "succeeded" not in job_status()
            before = len(log())
            administrator.run("fivespot override set tbss/nights --on --for 1h")
            until(lambda before=before: len(log()) > before + 2, timeout=240, what=f"the Job works in night {night}")
            if night == 3:
                until(lambda: job_status().get("succeeded"), timeout=STEPS + 120, what="the Job is complete")
            morning()

        lines = log()
        assert [line for line in lines if line.startswith("step")] == [f"step {n}" for n in range(1, STEPS + 1)]
        events = [line.split()[0] for line in lines if not line.startswith("step")]
        assert events == [*3 * ["loaded", "saved"], "finished"]
        assert "failed" not in job_status(), "a drain has used up a retry"

        until(lambda: not api.list("v1", "Pod", TEAM), what="the Pods have gone with their Node, as the page says")
        ana.follow("Where the logs go")
        assert tally(select(administrator.cluster.plane.audit(), user="ana", code=403)) == {}
