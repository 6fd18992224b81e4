"""The owner of a test host starts a program, and the host leaves the cluster. `./dev bench emergency` times it."""

import json
import subprocess
import sys
from pathlib import Path

import pytest

from controlplane import select
from fivespot.contract import agent
from fivespot.contract.reclaim import ANNOTATION_EMERGENCY
from harness import MANAGER_USER
from harness.agent import AGENT, AGENT_NAMESPACE
from harness.alerting import alerting
from harness.manager import REPOSITORY
from harness.workload import allow_access
from hosts.real_hosts import SWITCH, logs_kept, until
from support.doc_pages import manifests_of
from support.machines import MACHINE
from support.rbac import grant
from support.rig import Rig
from testhosts import IMAGE, NAMESPACE, HostCluster
from testhosts.cluster import SMALL_USER
from testhosts.owner import PROGRAM, Owner
from testhosts.programs import node_js

pytestmark = [
    pytest.mark.long,
    pytest.mark.usefixtures("hosts_available"),
    pytest.mark.contract("F10", "F12", "F13", "F14"),
]

ACCESS = f"--workload-namespaces={NAMESPACE}"
PAGE = REPOSITORY / "docs" / "operate" / "emergency-reclaim.md"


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
    """Emergency reclaim works under the small role with the page's addition."""
    with HostCluster(agent=True, small_role=True) as cluster:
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
            rig = Rig(api, NAMESPACE, host.name)
            rig.wait_condition("ReclaimArmed", "False", timeout=120)
            refusal = rig.condition("ReclaimArmed")
            role, _ = grant(api, manifests_of(REPOSITORY / "manifests/users/arm-reclaim.yaml"))
            [rule], granted = role["rules"], plane.audit_log.mark()
            assert refusal["reason"] == "ArmingFailed"
            assert all(word in refusal["message"] for word in (*rule["verbs"], role["metadata"]["namespace"]))
            # The first edit saves the wait for a retry, and the second changes a ConfigMap that exists.
            settings = ("v1", "ConfigMap", agent.config_map_name(host.name), agent.NAMESPACE)
            for script in ("pricer.py", "trader.py"):
                rig.edit(killIfArguments=[script])
                until(lambda script=script: script in str(api.find(*settings)), what="the settings are written")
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
            until(lambda: api.find(*settings) is None, what="the settings are gone")
            requests = select(plane.audit(since=granted), user=SMALL_USER, resource="configmaps")
            assert ({each["verb"] for each in requests}, select(requests, code=403)) == (set(rule["verbs"]), [])

        mark = plane.audit_log.mark()
        with cluster.manager(ACCESS) as manager, logs_kept(cluster, manager):
            plane.kubectl("apply", "-f", "-", stdin=manifests)
            plane.kubectl("apply", "--server-side", "--force-conflicts", "-f", "-", stdin=manifests)
            # A status for a new generation shows that this manager has decided.
            api.patch(lent["apiVersion"], lent["kind"], host.name, NAMESPACE, {"spec": {"priority": 51}})
            until(lambda: owner.status["observedGeneration"] == 4, what="the new manager reports")
            assert owner.status["phase"] == "Inactive"
            assert (
                select(plane.audit(since=mark), user=MANAGER_USER, verbs="create", resource="machines", code=201) == []
            )

            [words] = [
                line.split()[1:] for line in PAGE.read_text().splitlines() if line.startswith("fivespot reclaim ")
            ]
            command = [sys.executable, "-m", "fivespot.cli", *words]
            subprocess.run([*command, f"--kubeconfig={plane.admin_kubeconfig}"], check=True, capture_output=True)
            until(lambda: owner.status["phase"] == "Active", what="it is lent again")
            assert select(plane.audit(), user=MANAGER_USER, code=403) == []


def lend(cluster, **spec):
    allow_access(cluster.plane, NAMESPACE)
    switch = {**SWITCH, "metadata": {"name": "switch", "namespace": NAMESPACE}, "spec": {"enabled": True}}
    cluster.plane.api.create(switch)
    cluster.plane.api.create(cluster.scheduled_machine(cluster.hosts[0], {**SWITCH, "name": "switch"}, **spec))


def test_node_js_and_a_python_script_each_take_the_host_back():
    node, python = node_js(), Path(sys.base_prefix)
    with HostCluster(agent=True, shared=[node]) as cluster:
        api, [host], owner = cluster.plane.api, cluster.hosts, Owner(cluster)
        host.run("echo 'setTimeout(() => {}, 6e5)' >/tmp/app.js; echo 'import time; time.sleep(600)' >/tmp/trader.py")
        lend(cluster, killIfCommands=["node"], killIfArguments=["trader.py"])
        node, python = cluster.on_host(node), cluster.on_host(python)
        programs = [
            ("node", f"{node}/bin/node /tmp/app.js", "MainThread"),
            ("trader.py", f"env LD_LIBRARY_PATH={python}/lib {python}/bin/python3 /tmp/trader.py", "python3"),
        ]
        with cluster.manager(ACCESS) as manager, logs_kept(cluster, manager):
            for entry, command, comm in programs:
                api.patch(*MACHINE, host.name, NAMESPACE, {"metadata": {"annotations": {ANNOTATION_EMERGENCY: None}}})
                owner.await_agent()
                # In a file, or the command line of the shell that waits would match.
                host.run(f"echo 'exec {command}' >/tmp/run")
                owner.sit_down(by_exec=True, command="sh /tmp/run")
                until(lambda comm=comm: host.run("cat /proc/$(cat /tmp/pid)/comm").strip() == comm, what=comm)
                owner.leave()
                assert f"process-match: {entry}" in owner.status["message"]


def test_an_agent_that_hangs_is_restarted_and_one_that_stays_away_raises_the_alert():
    with HostCluster(agent=True) as cluster:
        api, [host], owner = cluster.plane.api, cluster.hosts, Owner(cluster)
        lend(cluster, killIfCommands=[PROGRAM])

        def container():
            [pod] = api.list("v1", "Pod", AGENT_NAMESPACE)
            return pod["status"]["containerStatuses"][0]

        with cluster.manager(ACCESS) as manager, logs_kept(cluster, manager):
            owner.await_agent()
            until(lambda: container()["ready"], what="the agent is ready")
            [line] = host.run("grep -ls 'health-por[t]=8081' /proc/[0-9]*/cmdline || true").split()
            host.run(f"kill -STOP {line.split('/')[2]}")
            until(lambda: not container()["ready"], what="the probe fails")
            until(lambda: container()["restartCount"] and container()["ready"], timeout=180, what="it is restarted")
            owner.await_agent()

            api.delete("apps/v1", "DaemonSet", AGENT, AGENT_NAMESPACE)
            until(lambda: api.list("v1", "Pod", AGENT_NAMESPACE) == [], what="the agent is gone")
            lent = Rig(api, NAMESPACE, host.name)
            lent.wait_condition("ReclaimArmed", "False", timeout=120)
            assert lent.condition("ReclaimArmed")["reason"] == "AgentStopped"
            metrics = "".join(f"{name} {value}\n" for name, value in manager.metrics().items()).encode()

    config = {"route": {"receiver": "slack", "group_by": ["alertname"]}}
    config["receivers"] = [{"name": "slack", "slack_configs": [{"text": "{{ .CommonLabels }}"}]}]
    with alerting(metrics, REPOSITORY / "manifests" / "monitoring" / "fivespot.rules", config, {}) as sent:
        [message] = until(lambda: [each for each in map(str, sent) if "Unprotected" in each], what="the alert fires")
    assert host.name in message
