"""Somebody who has a kubeadm cluster without a Cluster object, and follows the manual in a terminal."""

import json
import re
import shutil
from contextlib import contextmanager
from datetime import UTC, datetime, timedelta
from zoneinfo import ZoneInfo

import yaml

from fivespot.cli.setup.prepare.key_files import key_file, make_folder_of
from fivespot.runtime import Key
from harness import FLEET_ACCOUNT, MANIFESTS, SYSTEM_NAMESPACE, ManagerProcess
from hosts.real_hosts import logs_kept, until
from support.control_plane_node import ControlPlaneNode
from support.doc_pages import Walkthrough, read_page
from support.guide import CONNECT, HELLO, LAB, LEND, changed
from support.transcript import DOCS, shell, shell_environment
from testhosts import HostCluster, census
from testhosts.cluster import SMALL_USER
from testhosts.programs import IMAGE
from testhosts.volume import ON_HOSTS

RECIPE = DOCS / "guides/other-distributions.md"
NAMESPACE = "lending"
INDENT = "\n" + 14 * " "
KUBELET_FLAGS = f"{INDENT}kubeletExtraArgs:"
SCHEDULE = ("spotschedules.5spot.finos.org/v1alpha1", "TimeBasedSpotSchedule", "nights", NAMESPACE)


def zone_with_office_hours():
    """Return a time zone in which the manual's schedule is closed for the next hours."""
    zones = ("Europe/London", "America/New_York", "Pacific/Honolulu", "Asia/Tokyo", "Asia/Dubai")
    return next(zone for zone in zones if 8 <= datetime.now(ZoneInfo(zone)).hour <= 16)


def block_with(words, page):
    [block] = [each for each in re.findall(r"```\w+\n(.*?)```", page.read_text(), re.DOTALL) if words in each]
    return block


class Newcomer:
    """They lend ``host``, at first the first test host, and write ``name`` where the manual has `lab-1`."""

    def __init__(self, cluster, home):
        self.cluster, self.api, self.home, self.host = cluster, cluster.plane.api, home, cluster.hosts[0]
        self.environment = shell_environment(home, cluster.plane.binaries.kubectl, cluster.admin_conf)
        self.control_plane_node = ControlPlaneNode(home / "control-plane-node")
        self.environment["PATH"] = self.control_plane_node.with_ssh(self.environment["PATH"])
        self.environment["FIVESPOT_REHEARSAL_IMAGE"] = IMAGE
        self._keep_key()
        self.make_certificate()
        self.lab = home / "lab.yaml"
        self.name = self.host.name
        self.further_values = {}
        self.censuses = {}
        self._zone = zone_with_office_hours()

    def _keep_key(self):
        """Put the key that the test hosts accept where `fivespot prepare` would have made it for the guides."""
        server = yaml.safe_load(self.cluster.admin_conf.read_text())["clusters"][0]["cluster"]["server"]
        for secret in ("lab-ssh", "racks-ssh"):
            make_folder_of(file := key_file(self.home, server, Key(NAMESPACE, secret)))
            shutil.copy(self.cluster.ssh_key, file)

    @property
    def own_values(self):
        return {
            "lab-1": self.name,
            "lab-2": "host-2",
            "nfs: {server: 192.0.2.20, path: /srv/train}": f"hostPath: {{path: {ON_HOSTS}}}",
            "-lt 100000": "-lt $(cat /data/last-step)",
            "address: 192.0.2.41": f"address: 127.0.0.1, port: {self.host.ssh_port}",
            "busybox:1.37": IMAGE,
            "Europe/Berlin": self._zone,
            # The tests have no terminal on which it could ask.
            "fivespot rehearse": "fivespot rehearse --yes",
            # This check looks at the kernel of the machine that runs the tests.
            KUBELET_FLAGS: f"{INDENT}ignorePreflightErrors: [SystemVerification]{KUBELET_FLAGS}",
            **self.further_values,
        }

    def adapted(self, text):
        for written, own in self.own_values.items():
            text = text and text.replace(written, own)
        return text

    def follow(self, section, page, environment=None):
        """Save the files of a section and run its commands, by default as the administrator."""
        files, steps = read_page(page, section)
        assert steps
        files = {name: self.adapted(text) for name, text in files.items()}
        for step in steps:
            if "fivespot doctor" in step.script:
                # A reader's typing leaves the controllers this time.
                self.run("kubectl wait sms --all --for=condition=Ready --timeout=2m")
            own = step._replace(script=self.adapted(step.script), expected=self.adapted(step.expected))
            Walkthrough(files, [own]).run(self.home, environment or self.environment, 750)

    def make_certificate(self):
        """Have kubeadm print a new certificate, with a wrong guess of the address."""
        file = self.cluster.plane.user_kubeconfig(self.control_plane_node.kubeconfig, SMALL_USER)
        kubeconfig = yaml.safe_load(file.read_text())
        kubeconfig["clusters"][0]["cluster"]["server"] = "https://127.0.0.1:0"
        file.write_text(yaml.safe_dump(kubeconfig))

    def take_censuses(self):
        self.censuses = {host.name: census.take(host.run) for host in self.cluster.hosts}

    def create_namespace(self):
        self.follow("3.", CONNECT)

    def connect(self):
        self.follow("4.", CONNECT)
        self.wait_until_connected()

    def connect_without_kubeadm(self):
        """Put the commands of other-distributions.md in place of the one with ssh."""
        file = shutil.copy(self.control_plane_node.kubeconfig, self.home / "cluster-api.conf")
        self.follow("1.", RECIPE)
        assert not file.exists()
        self.wait_until_connected()

    def apply_lab(self, lab=LAB, *, doctor=True):
        """Write their own values into the text of `lab.yaml`, and apply it."""
        self.lab.write_text(self.adapted(lab))
        if doctor:
            self.follow("2.", LEND)
        else:
            self.run(read_page(LEND, "2.").steps[0].script)
            self.run("kubectl wait sms/lab --for=condition=Ready --timeout=2m")

    def apply_schedule(self):
        """Apply only the schedule of `lab.yaml`."""
        self.lab.write_text(self.adapted(LAB.partition("\n---\n")[0]))
        self.run("kubectl apply -f lab.yaml")

    def follow_other_distributions(self):
        """Lend a host that has been joined by hand."""
        settings = block_with("registerWithTaints", RECIPE)
        self.host.run(f"echo '{settings}' >>/var/lib/kubelet/config.yaml")
        self.host.run(block_with("systemctl disable", RECIPE))
        clean_up = yaml.safe_load(block_with("cleanUpCommands:", RECIPE))["cleanUpCommands"]
        self.host.run("\n".join(f"{command} || true" for command in clean_up))
        self.follow("2.", RECIPE)
        self.follow("3.", RECIPE)
        self.apply_lab(changed(LAB, RECIPE))

    def list_hosts(self, *hosts):
        """Make these test hosts the members of the set."""
        entries = [
            {"name": host.name, "infrastructure": {"address": "127.0.0.1", "port": host.ssh_port}} for host in hosts
        ]
        self.run(f"kubectl patch sms/lab --type=merge -p '{json.dumps({'spec': {'hosts': entries}})}'")

    def run(self, script):
        done = shell(f"set -o pipefail\n{script}", self.environment)
        assert done.returncode == 0, f"{script}\n{done.stdout}"
        return done.stdout

    def findings(self, flags=""):
        printed = shell(f"fivespot doctor --check clusters --check hosts -o json {flags}", self.environment).stdout
        return [finding for check in json.loads(printed)["checks"] for finding in check["findings"]]

    def open_a_night(self):
        """Open the schedule for an hour, as the evening would."""
        self.run("fivespot override set tbss/nights --on --for 1h --reason night")

    def run_job(self, job=HELLO):
        """Start a Job named `hello` anew, and return when it runs."""
        (self.home / "job.yaml").write_text(self.adapted(job))
        self.run("kubectl delete --ignore-not-found --cascade=foreground -f job.yaml; kubectl apply -f job.yaml")
        self.run("kubectl wait job/hello --for=jsonpath='{.status.ready}'=1 --timeout=170s")

    def skip_to_the_drain(self):
        """Move the end of the override so near that the hand-back for it begins."""
        [override] = self.api.get(*SCHEDULE)["spec"]["overrides"]
        end = datetime.now(UTC) + timedelta(minutes=7, seconds=2)
        self.api.patch(*SCHEDULE, {"spec": {"overrides": [{**override, "until": f"{end:%Y-%m-%dT%H:%M:%SZ}"}]}})

    def wait_until_connected(self):
        self.cluster.wait_until_usable(NAMESPACE)

    def wait_until_closed(self):
        until(lambda: self.condition("Scheduled")["reason"] == "ScheduleInactive", what="the schedule has closed")

    def scheduled_machine(self):
        return self.api.get("5spot.finos.org/v1beta1", "ScheduledMachine", self.name, NAMESPACE)

    def has_guard(self):
        return self.scheduled_machine()["spec"].get("handback", {}).get("enforceOnHost", False)

    def status(self):
        return self.scheduled_machine()["status"]

    def condition(self, type_):
        return {each["type"]: each for each in self.status()["conditions"]}[type_]

    def nodes(self):
        return {node["metadata"]["name"]: node for node in self.api.list("v1", "Node")}


@contextmanager
def newcomer(home, hosts=1, **options):
    """They have a checkout and their namespace, and have not connected the cluster yet."""
    with HostCluster(hosts, connected=False, **options) as cluster, managers(cluster):
        # For `doctor`, a Deployment without replicas serves nothing. Its Pod must not start beside the process.
        unscheduled = {"spec": {"replicas": 1, "template": {"spec": {"schedulerName": "none"}}}}
        cluster.plane.api.patch("apps/v1", "Deployment", FLEET_ACCOUNT, SYSTEM_NAMESPACE, unscheduled)
        (home / "manifests").symlink_to(MANIFESTS)
        user = Newcomer(cluster, home)
        user.create_namespace()
        yield user


@contextmanager
def managers(cluster):
    """fivespot's managers run as processes, with the roles that they ship with."""
    flags = (
        "--controllers=scheduledcapacity,scheduledmachineset",
        "--lease-name=5spot-fleet-leader",
        "--require-admission-policy",
        "--enable-leader-election",
    )
    with (
        cluster.manager() as manager,
        ManagerProcess(cluster.plane, *flags, account=FLEET_ACCOUNT, environment={"POD_NAMESPACE": SYSTEM_NAMESPACE}),
        logs_kept(cluster, manager),
    ):
        yield
