"""Two of forty servers are late: the real API server, the shipped roles, a real mail server and a webhook.

The test plays Cluster API and the schedule. With ``-s`` it prints the messages and their delays.
"""

from __future__ import annotations

import json
import subprocess
import sys
from contextlib import ExitStack
from datetime import UTC, datetime, timedelta

import pytest

from controlplane import ApiError, select
from fivespot.runtime.objects import rfc3339
from harness import MANIFESTS, SYSTEM_NAMESPACE, ManagerProcess, install, wait
from harness.providers import ProviderKind
from harness.wait import eventually
from support.cluster import make_namespace
from support.inboxes import MailServer, Webhook
from support.machines import infrastructure
from support.messages import SHIPPED
from support.rbac import as_account
from support.rig import Rig

pytestmark = [pytest.mark.long, pytest.mark.first, pytest.mark.contract("G1", "G3", "G9")]

ACCOUNT = "5spot-messages"
TOKEN = "s3cr3tT0ken"
LATE = (7, 23)


class Lab:
    def __init__(self, plane, secret, stack):
        self.plane = plane
        install(plane)
        plane.kubectl("apply", "--server-side", "--validate=false", "-k", str(MANIFESTS / "messages"))
        self.mail = stack.enter_context(MailServer())
        self.webhook = stack.enter_context(Webhook())
        (secret / "owners").write_text(self.mail.url)
        (secret / "chat").write_text(f"json://{self.webhook.address}/{TOKEN}")
        schedules = ProviderKind(plane.api, "Played")
        schedules.install()
        self.rig = Rig(plane.api, make_namespace(plane.api, "lab"), provider=schedules, wait_timeout=60, poll=0.5)
        self.manager = stack.enter_context(ManagerProcess(plane, "--require-admission-policy"))
        [deployment] = (body for body in SHIPPED if body["kind"] == "Deployment")
        shipped_flags = deployment["spec"]["template"]["spec"]["containers"][0]["args"][1:]
        self.flags = flags = [flag for flag in shipped_flags if flag != "--metrics-secure"]
        flags += [f"--message-destinations={secret}", "--owner-domains=example.com", "--contact=Platform team", "-v"]
        self.messenger = stack.enter_context(
            ManagerProcess(plane, *flags, account=ACCOUNT, environment={"no_proxy": "*"})
        )

    def hand_back_all_but_two(self):
        """Lend forty servers, announce a close, and return before it, once 38 are back."""
        rig = self.rig
        drain_seconds = int(20 * wait.slowdown())
        rig.provider.create(rig.namespace, active=True)
        servers = [rig.named(f"lab-{number:02}") for number in range(40)]
        for number, server in enumerate(servers):
            server.create(
                infrastructureSpec=infrastructure(spec={"address": f"192.0.2.{number}"}),
                owners={"users": [f"owner-{number}@example.com"]},
                handback={"deadline": "0s", "reserve": "10s", "minDrain": "1s"},
                nodeDrainTimeout=f"{drain_seconds}s",
            )
        for server in servers:
            server.wait_made()
            server.node_ready(node=server.name)
        for server in servers:
            server.wait_ready()
        for number in LATE:
            servers[number].hold_machine()
        self.deadline = datetime.now(UTC).replace(microsecond=0) + timedelta(seconds=drain_seconds + 15)
        rig.provider.status(rig.namespace, nextTransitionTime=rfc3339(self.deadline))
        for number, server in enumerate(servers):
            server.wait_phase("ShuttingDown" if number in LATE else "Inactive")
        assert self.seconds_late() < 0

    def seconds_late(self):
        return (datetime.now(UTC) - self.deadline).total_seconds()

    def wait_until_late_by(self, seconds):
        eventually(lambda: self.seconds_late() >= seconds, 600, poll=0.5)

    def close_schedule(self):
        self.wait_until_late_by(0)
        self.rig.provider.status(self.rig.namespace, active=False, nextTransitionTime=None)

    def assert_everybody_is_told_once(self, within):
        eventually(lambda: self.webhook.payloads and len(self.mail.mails) >= 2, 200, what="the messages", poll=0.5)
        delay = self.seconds_late()
        assert delay < within
        self.wait_until_late_by(delay + 11)
        [operators] = self.webhook.payloads
        mails = {recipient: mail.text for mail in self.mail.mails for recipient in mail.recipients}
        print(f"\nafter {delay:.0f} s", operators["title"], operators["message"], *mails.values(), sep="\n\n")  # noqa: T201
        assert len(self.mail.mails) == len(mails) == operators["message"].count("192.0.2.") == 2
        for number in LATE:
            owner = f"owner-{number}@example.com"
            assert f"lab-{number:02} (192.0.2.{number}), owned by {owner}" in operators["message"]
            assert f"lab-{number:02} is late" in mails[owner]
            assert mails[owner].count("192.0.2.") == 1
        assert TOKEN not in self.messenger.log.read_text()

    def doctor(self):
        kubeconfig = self.plane.kubeconfig(self.plane.folder / "doctor.kubeconfig")
        command = [
            sys.executable,
            "-m",
            "fivespot.cli",
            "doctor",
            "--check=messages",
            "-ojson",
            f"--kubeconfig={kubeconfig}",
        ]
        [check] = json.loads(subprocess.run(command, stdout=subprocess.PIPE, check=False).stdout)["checks"]
        return [finding["code"] for finding in (*check["findings"], *check.get("notes", ()))]


@pytest.fixture
def lab(own_control_plane, tmp_path):
    with ExitStack() as stack:
        yield Lab(own_control_plane(), tmp_path, stack)


def test_operators_and_owners_are_told_by_an_account_that_writes_only_its_own_state(lab):
    lab.mail.start()
    lab.hand_back_all_but_two()
    lab.close_schedule()
    lab.assert_everybody_is_told_once(within=120)
    assert lab.doctor() == []

    audit = lab.plane.audit(stages=("ResponseStarted", "ResponseComplete"))
    requests = select(audit, user=f"system:serviceaccount:{SYSTEM_NAMESPACE}:{ACCOUNT}")
    assert select(requests, code=403) == []
    used = {(each["objectRef"]["resource"], each["verb"]) for each in requests if "objectRef" in each}
    used |= {(each["objectRef"]["resource"], "create") for each in select(requests, code=201)}
    # An informer lists only on a server that cannot stream the first objects in a watch.
    used |= {("scheduledmachines", "list"), ("scheduledcapacities", "list")}
    roles = [body for body in SHIPPED if "rules" in body and not body["metadata"]["name"].endswith("metrics-auth")]
    rules = [rule for role in roles for rule in role["rules"]]
    assert used == {(resource, verb) for rule in rules for resource in rule["resources"] for verb in rule["verbs"]}
    account = as_account(lab.plane, SYSTEM_NAMESPACE, ACCOUNT)
    for api_version, kind in (("v1", "ConfigMap"), ("coordination.k8s.io/v1", "Lease")):
        metadata = {"name": "5spot-leader", "namespace": SYSTEM_NAMESPACE}
        with pytest.raises(ApiError, match="forbidden"):
            account.create({"apiVersion": api_version, "kind": kind, "metadata": metadata})
    account.close()


def test_they_are_told_although_the_machine_controller_is_killed(lab):
    lab.mail.start()
    lab.hand_back_all_but_two()
    lab.manager.kill()
    lab.assert_everybody_is_told_once(within=120)


@pytest.mark.timeout(1200)
@pytest.mark.contract("G6.1")
def test_operators_are_told_by_both_replicas_while_a_dead_webhook_refuses_all_writes(lab):
    def titles(word):
        return [each["title"] for each in lab.webhook.payloads if each["title"].endswith(word)]

    environment = {"no_proxy": "*", "POD_NAME": "second"}
    with ManagerProcess(lab.plane, *lab.flags, account=ACCOUNT, environment=environment):
        lab.hand_back_all_but_two()
        everything = {"apiGroups": ["*"], "apiVersions": ["*"], "resources": ["*/*"], "operations": ["*"]}
        dead = {
            "name": "policy.example.com",
            # The mail server has not been started, so its port refuses connections.
            "clientConfig": {"url": f"https://{lab.mail.address}"},
            "rules": [everything],
            "sideEffects": "None",
            "admissionReviewVersions": ["v1"],
        }
        kind = "ValidatingWebhookConfiguration"
        body = {"apiVersion": "admissionregistration.k8s.io/v1", "kind": kind, "metadata": {"name": "dead"}}
        lab.plane.api.create({**body, "webhooks": [dead]})
        eventually(lambda: titles("late"), 240, what="the message", poll=0.5)
        print(f"\ntold after {lab.seconds_late():.0f} s")  # noqa: T201
        assert lab.seconds_late() < 180
        lab.wait_until_late_by(lab.seconds_late() + 20)
        lab.plane.kubectl("delete", kind, "dead")
        # The API server takes a moment to forget the webhook.
        lab.wait_until_late_by(lab.seconds_late() + 5)
        lab.close_schedule()
        for number in LATE:
            lab.rig.named(f"lab-{number:02}").let_machine_go()
        eventually(lambda: titles("back"), 300, what="the ending", poll=0.5)
        lab.wait_until_late_by(lab.seconds_late() + 20)
    print(*(each["title"] for each in lab.webhook.payloads), sep="\n")  # noqa: T201
    assert len(titles("late")) <= 2
    assert len(titles("back")) <= 2


@pytest.mark.timeout(1200)
def test_a_mail_server_that_is_away_for_five_minutes_delays_only_the_mails(lab):
    lab.hand_back_all_but_two()
    lab.close_schedule()
    lab.wait_until_late_by(120)
    assert len(lab.webhook.payloads) == 1
    assert lab.messenger.metrics()['fivespot_message_destination_failing{destination="owners"}'] == 1
    assert lab.doctor() == ["DestinationFailing"]
    lab.wait_until_late_by(300)
    lab.mail.start()
    lab.assert_everybody_is_told_once(within=300 + 120)
    assert lab.doctor() == []
