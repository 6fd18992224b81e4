"""The seven pages of the guide work in their order, on one cluster with real Cluster API and test hosts.

The reader has the wheel, and no checkout.
"""

import csv
import json
import re
import sysconfig
from collections import Counter
from contextlib import contextmanager

import pytest

from controlplane import select, tally
from harness import FLEET_ACCOUNT, SERVICE_ACCOUNT, SYSTEM_NAMESPACE
from hosts.newcomer import NAMESPACE, Newcomer, managers
from hosts.real_hosts import assert_only_evicted, is_tainted, until, wait_for_stubborn_pod
from support.doc_pages import read_page
from support.guide import changed
from support.transcript import DOCS, shell
from support.wheel import install_wheel
from testhosts import HostCluster
from testhosts.cluster import SMALL_USER
from testhosts.lan import Lan
from testhosts.pod_network import FIXED_NETWORK, deploy_pod_network
from testhosts.tenants import JOB, list_processes, stubborn_pods

pytestmark = pytest.mark.usefixtures("hosts_available")

TEAM = "night-jobs"


class Reader:
    """Takes the steps of each page in their order, and reaches the next page only by the link at its end."""

    def __init__(self, user, first_page):
        self.user = user
        self._open(first_page)

    def take_steps(self, last=None, environment=None):
        """Take the open steps up to ``last``, or to the end of the page."""
        while self._steps and (last is None or self._steps[0] <= last):
            section = f"{self._steps.pop(0)}."
            files, steps = read_page(self.page, section)
            if steps:
                self.user.follow(section, self.page, environment)
            else:
                for name, text in files.items():
                    (self.user.home / name).write_text(text)

    def turn_to(self, name):
        self.take_steps()
        assert self.page.read_text().endswith(f"]({name}).\n")
        self._open(name)

    def _open(self, name):
        self.page = DOCS / "guides" / name
        self._steps = [int(number) for number in re.findall(r"^## (\d+)\. ", self.page.read_text(), re.MULTILINE)]


class Training:
    """The Job `train`. Its last step is read from its volume, so that it can end in any night."""

    def __init__(self, user, saving_seconds):
        user.further_values["sleep 40"] = f"sleep {saving_seconds}"
        self._api, self._volume = user.api, user.cluster.volume.path
        self.end_at(100_000)

    def end_at(self, step):
        (self._volume / "last-step").write_text(str(step))

    def status(self):
        return self._api.get("batch/v1", "Job", "train", TEAM)["status"]

    def steps(self):
        return [int(words[1]) for words in self._log() if words[0] == "step"]

    def events(self):
        return [words[0] for words in self._log() if words[0] != "step"]

    def _log(self):
        return [line.split() for line in (self._volume / "log").read_text().splitlines()]


def assert_back(user, lent):
    """Name only hosts that have joined. On any other, the kubelet starts and fails every ten seconds."""
    permanent = user.cluster.hosts[-1]
    assert list(user.nodes()) == [permanent.name]
    for host in lent:
        assert list_processes(host).of_cluster == []
        host.run("test ! -e /etc/kubernetes/kubelet.conf")


@contextmanager
def reader_with_wheel(folder):
    """They have installed fivespot as the first page says, in a cluster that has no node yet."""
    home, programs = folder / "home", install_wheel(folder / "plugin")
    home.mkdir()
    with HostCluster(3, installed=False, connected=False) as cluster:
        user = Newcomer(cluster, home)
        user.environment["PATH"] = user.environment["PATH"].replace(sysconfig.get_path("scripts"), str(programs))
        assert user.run("command -v kubectl-fivespot").startswith(str(programs))
        reader = Reader(user, "existing-cluster.md")
        reader.take_steps(2)
        # Processes stand in for the Pods. The manifests lack this field, so it outlasts the next installation.
        unscheduled = {"spec": {"template": {"spec": {"schedulerName": "none"}}}}
        for name in (SERVICE_ACCOUNT, FLEET_ACCOUNT):
            user.api.patch("apps/v1", "Deployment", name, SYSTEM_NAMESPACE, unscheduled)
        user.run(f"kubectl -n {SYSTEM_NAMESPACE} delete replicasets,pods --all")
        with managers(cluster):
            yield reader


def times_joined(user):
    created = select(user.cluster.plane.audit(), verbs="create", resource="nodes", code=201)
    return Counter(entry["objectRef"]["name"] for entry in created)


def end_the_night(user, lent):
    user.skip_to_the_drain()
    user.run("kubectl wait sm --all --for=jsonpath='{.status.phase}'=Inactive --timeout=170s")
    user.run(f"kubectl wait sm {' '.join(host.name for host in lent)} --for=condition=HostVacated")
    user.run("fivespot override clear tbss/nights")
    assert_back(user, lent)
    user.wait_until_closed()


def wait_for_training(user):
    until(lambda: user.api.get("batch/v1", "Job", "train", TEAM)["status"].get("ready"), timeout=300, what="it runs")


def lend_a_server(reader, user):
    user.lab.write_text(user.adapted(user.lab.read_text()))
    # The preparation would have taken this time.
    user.wait_until_connected()
    reader.take_steps()
    assert times_joined(user)[user.name] == 2
    assert_back(user, [user.host])


def run_a_job(reader, user, training):
    plane = user.cluster.plane
    kubeconfig = plane.user_kubeconfig(user.home / "ana.conf", "ana", group="researchers")
    researcher = user.environment | {"KUBECONFIG": str(kubeconfig)}

    def may_read(kind):
        return shell(f"kubectl auth can-i get {kind} -n {NAMESPACE}", researcher).returncode == 0

    assert not may_read("timebasedspotschedules")
    reader.take_steps(2)
    assert not any(map(may_read, ("scheduledmachines", "secrets")))
    reader.take_steps(3, researcher)
    reader.take_steps(4)
    wait_for_training(user)
    assert is_tainted(user.nodes()[user.name])
    wait_for_stubborn_pod(user.host)
    end_the_night(user, [user.host])
    assert_only_evicted(user, "train", rehearsed=True)
    assert training.events() == ["loaded", "saved"]
    reader.take_steps(environment=researcher)
    assert shell(f"kubectl fivespot timeline {NAMESPACE}/tbss/nights --to +7d", researcher).returncode == 0
    assert tally(select(plane.audit(), user="ana", code=403)) == {}


def write_inventory(user, page, count):
    """The first two rows are test hosts. The others are listed only while the schedule is closed."""
    header = re.search(r"```csv\n(.*)\n", page.read_text())[1]
    hosts = [(host.name, host.ssh_port) for host in user.cluster.hosts[:2]]
    hosts += [(f"lab-{n}", 1000 + n) for n in range(3, count + 1)]
    rows = [f"{header};infrastructure.port:int"]
    for n, (name, port) in enumerate(hosts, start=1):
        rows.append(f"{name};SN-{4710 + n};r1;127.0.0.1;user{n}@example.com;{port}")
    (user.home / "servers.csv").write_text("\n".join(rows))


def add_forty(reader, user, training):
    # The stand-in for k0smotron is a process, so this Deployment only takes the page's patch.
    name = "k0smotron-controller-manager-infrastructure"
    arguments = json.dumps([{"op": "add", "path": "/spec/template/spec/containers/0/args", "value": ["--flag"]}])
    user.run(f"kubectl create namespace k0smotron; kubectl -n k0smotron create deploy {name} --image=x --replicas=0")
    user.run(f"kubectl -n k0smotron patch deployment {name} --type=json -p '{arguments}'")
    write_inventory(user, reader.page, 40)
    reader.take_steps(3)

    write_inventory(user, reader.page, 2)
    for section in ("2.", "3."):
        user.run(read_page(reader.page, section).steps[0].script)
    until(lambda: len(user.run("kubectl get sm -o name").split()) == 2, what="the other members are gone")

    saved, lent = training.steps()[-1], user.cluster.hosts[:-1]
    reader.take_steps()
    assert [times_joined(user)[host.name] for host in lent] == [5, 2]
    assert_back(user, lent)
    assert training.events() == ["loaded", "saved"], "a waiting Job has landed in the rehearsal"

    user.open_a_night()
    user.run("kubectl wait sm --all --for=condition=MachineReady --timeout=170s")
    assert [is_tainted(node) for _, node in sorted(user.nodes().items())] == [True, True, False]
    wait_for_training(user)
    until(lambda: training.steps()[-1] > saved, what="the Job goes on in the grown set")
    end_the_night(user, lent)
    assert "succeeded" not in user.api.get("batch/v1", "Job", "render", TEAM)["status"], "one hour is too short for it"
    user.run("kubectl wait sms/lab --for=condition=Ready")


def operate(reader, user, training):
    (user.home / "operators.url").write_text("json://127.0.0.1")
    reader.take_steps(5)
    owners = csv.DictReader((user.home / "month.csv").read_text().splitlines())
    assert {("2", "0"), ("1", "0")} <= {(row["activations"], row["lateHandbacks"]) for row in owners}

    training.end_at(training.steps()[-1] + 2)
    user.make_certificate()
    reader.take_steps(7)
    assert [times_joined(user)[host.name] for host in user.cluster.hosts[:-1]] == [6, 5], "only one is rehearsed"
    user.run(f"fivespot reclaim {user.name} --for 65m")
    user.open_a_night()
    user.lab.write_text(changed(user.lab.read_text(), reader.page))
    reader.take_steps()

    until(lambda: training.status().get("succeeded"), timeout=300, what="the Job is complete")
    assert list(user.nodes()) == [host.name for host in user.cluster.hosts[1:]]
    assert training.events() == [*3 * ["loaded", "saved"], "finished"]
    assert training.steps() == list(range(1, len(training.steps()) + 1)), "a step was lost or repeated"
    assert "failed" not in training.status(), "a drain has used up a retry"


def uninstall(reader, user):
    """One server is lent and has a booking, and the other is reclaimed."""
    reader.take_steps(2)
    assert_back(user, user.cluster.hosts[:-1])
    assert tally(select(user.cluster.plane.audit(), user=SMALL_USER, code=403)) == {}
    for host in user.cluster.hosts[:-1]:
        host.run("fivespot-host status")
    reader.take_steps()
    kinds = ",".join(user.run("kubectl api-resources --verbs=list -o name").split())
    left = user.run(f"kubectl get {kinds} --all-namespaces -o name 2>/dev/null").split()
    ours = re.compile(f"5spot|fivespot|existing|scheduled(machine|capacit)|/(prod|lending|lab|train|{TEAM})")
    assert [name for name in left if ours.search(name) and not name.startswith("event")] == []


@pytest.mark.timeout(2400)
@pytest.mark.parametrize("saving_seconds", [1, pytest.param(40, marks=pytest.mark.long)])
def test_a_job_outlasts_the_growth_of_the_set_and_the_uninstall_spares_the_permanent_node(tmp_path, saving_seconds):
    """The page's 40 seconds exceed the default grace period of a Pod."""
    with reader_with_wheel(tmp_path) as reader, Lan(reader.user.cluster.plane) as lan:
        user = reader.user
        deploy_pod_network(user.cluster.plane, "iptables")
        for host in user.cluster.hosts:
            lan.plug_in(host)
            host.run(f"rm {FIXED_NETWORK}")
        permanent = user.cluster.hosts[-1]
        user.cluster.join_by_hand(permanent)
        user.api.create(stubborn_pods())
        wait_for_stubborn_pod(permanent)

        def permanent_node():
            node = user.nodes()[permanent.name]
            return node["metadata"]["uid"], node["spec"].get("unschedulable"), permanent.run(f"pgrep -xf '{JOB}'")

        before = permanent_node()
        training = Training(user, saving_seconds)
        # Test hosts come prepared, and must not change the kernel. `./dev prove prepare` runs the playbook.
        reader.turn_to("prepare-a-server.md")
        reader.turn_to("lend-a-server.md")
        lend_a_server(reader, user)
        reader.turn_to("run-jobs.md")
        run_a_job(reader, user, training)
        reader.turn_to("forty-servers.md")
        add_forty(reader, user, training)
        reader.turn_to("routine-tasks.md")
        operate(reader, user, training)
        reader.turn_to("uninstall.md")
        uninstall(reader, user)
        assert permanent_node() == before
