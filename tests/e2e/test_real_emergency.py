"""The owner of a test host starts a program, and the host leaves the cluster. `./dev bench emergency` times it."""

import json
import subprocess
import sys

import pytest

from controlplane import select
from e2e.test_real_node import SWITCH, logs_kept, until
from fivespot.contract import agent
from fivespot.contract.reclaim import ANNOTATION_EMERGENCY
from harness import MANAGER_USER
from harness.manager import REPOSITORY
from harness.workload import allow_access
from testhosts import IMAGE, NAMESPACE, HostCluster
from testhosts.owner import PROGRAM, Owner

pytestmark = [
    pytest.mark.server,
    pytest.mark.slow,
    pytest.mark.timeout(600),
    pytest.mark.usefixtures("hosts_available"),
    pytest.mark.contract("F10", "F12", "F13", "F14"),
]

ACCESS = f"--workload-namespaces={NAMESPACE}"


def namesake(name, **spec):
    """A Pod whose process has the name of the owner's program."""
    script = f"printf '#!/bin/sh\\nsleep 600 & wait\\n' >/{PROGRAM}; busybox chmod +x /{PROGRAM}; exec /{PROGRAM}"
    containers = [{"name": "main", "image": IMAGE, "command": ["sh", "-c", script]}]
    spec = {"containers": containers, "terminationGracePeriodSeconds": 0, **spec}
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, "namespace": NAMESPACE}, "spec": spec}


def marks_after_a_scan(api, node):
    """The Node's annotations. The agent answers a change of its ConfigMap with a scan, and one patch for both."""

    def confirmed():
        marks = api.get("v1", "Node", node)["metadata"]["annotations"]
        return agent.WATCHING in marks and marks

    api.patch("v1", "Node", node, None, {"metadata": {"annotations": {agent.WATCHING: None}}})
    api.patch("v1", "ConfigMap", agent.config_map_name(node), agent.NAMESPACE, {"data": {"note": "scan"}})
    return until(confirmed, what="the agent confirms again")


def test_a_program_on_the_host_takes_it_out_until_a_person_ends_that():
    with HostCluster(agent=True) as cluster:
        plane, [host], owner = cluster.plane, cluster.hosts, Owner(cluster)
        api = plane.api
        allow_access(plane, NAMESPACE)
        switch = {**SWITCH, "metadata": {"name": "switch", "namespace": NAMESPACE}, "spec": {"enabled": True}}
        lent = cluster.scheduled_machine(
            host, {**SWITCH, "name": "switch"}, killIfCommands=[PROGRAM], enabled=True, gracefulShutdownTimeout="1h"
        )
        manifests = json.dumps({"apiVersion": "v1", "kind": "List", "items": [switch, lent]})
        plane.kubectl("apply", "-f", "-", stdin=manifests)

        with cluster.manager(ACCESS) as manager, logs_kept(cluster, manager):
            owner.await_agent()
            api.create_many([namesake("plain"), namesake("among-the-hosts", hostPID=True)])
            names = "cat /proc/[0-9]*/comm 2>/dev/null || true"
            until(lambda: host.run(names).split().count(PROGRAM[:15]) == 2, what="both Pods have the name")
            assert agent.REQUESTED not in marks_after_a_scan(api, host.name)
            # A request leaves the Node only once it is recorded.
            stored = api.get(lent["apiVersion"], lent["kind"], host.name, NAMESPACE)
            assert ANNOTATION_EMERGENCY not in stored["metadata"]["annotations"]

            owner.sit_down(by_exec=True)
            owner.leave()
            assert PROGRAM in owner.status["message"]
            assert api.list("v1", "Node") == []
            until(lambda: api.list("v1", "ConfigMap", "5spot-system") == [], what="the settings are gone")

        mark = plane.audit_log.mark()
        with cluster.manager(ACCESS) as manager, logs_kept(cluster, manager):
            plane.kubectl("apply", "-f", "-", stdin=manifests)
            plane.kubectl("apply", "--server-side", "--force-conflicts", "-f", "-", stdin=manifests)
            # A status for a new generation shows that this manager has decided.
            api.patch(lent["apiVersion"], lent["kind"], host.name, NAMESPACE, {"spec": {"priority": 51}})
            until(lambda: owner.status["observedGeneration"] == 2, what="the new manager reports")
            assert owner.status["phase"] == "Inactive"
            assert (
                select(plane.audit(since=mark), user=MANAGER_USER, verbs="create", resource="machines", code=201) == []
            )

            page = (REPOSITORY / "docs" / "emergency-reclaim.md").read_text()
            [words] = [line.split()[1:] for line in page.splitlines() if line.startswith("fivespot reclaim ")]
            command = [sys.executable, "-m", "fivespot.cli", *words]
            subprocess.run([*command, f"--kubeconfig={plane.admin_kubeconfig}"], check=True, capture_output=True)
            until(lambda: owner.status["phase"] == "Active", what="it is lent again")
            assert select(plane.audit(), user=MANAGER_USER, code=403) == []
