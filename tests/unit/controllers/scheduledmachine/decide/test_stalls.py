"""When a bootstrap or infrastructure provider needs a person's help."""

from datetime import timedelta

import pytest

from fivespot.api import names
from fivespot.controllers.scheduledmachine.decide.decision import decide
from fivespot.controllers.scheduledmachine.observe.provider_reports import read_provider_report
from fivespot.controllers.scheduledmachine.observe.snapshot import Answers, ChildRole, ProviderReport, Question
from fivespot.lending.child_kinds import REMOTE_FINALIZER
from fivespot.runtime import GroupKind
from fivespot.runtime.objects import replace
from unit.controllers.scheduledmachine.build import CLUSTER, DOWN, NOW, child, machine, snapshot
from unit.controllers.scheduledmachine.inputs import obj

SECOND = timedelta(seconds=1)
SILENT, FAILED = ProviderReport(), ProviderReport("no host", failed=True)


def starting(age, provider_report, data="", *, guarded=False, **cluster):
    marks = {**machine().head.annotations, names.ANNOTATION_GUARD: ""} if guarded else None
    s = snapshot(
        machine=machine(bootstrap_data=data, annotations=marks),
        cluster=replace(CLUSTER, **{"initialized": True} | cluster),
    )
    return decide(replace(s, now=NOW + (age - 3600) * SECOND, answers=Answers(provider_report=provider_report)))


def removing(age, provider_report, provider_id="", finalizers=()):
    left = child(ChildRole.INFRASTRUCTURE, deleting=True)
    left = replace(left, head=replace(left.head, finalizers=finalizers))
    s = snapshot(DOWN, machine=machine(deleting=True, provider_id=provider_id), children=(left,))
    return decide(replace(s, now=NOW + (age - 5) * SECOND, answers=Answers(provider_report=provider_report)))


@pytest.mark.parametrize("plan_at", [starting, removing])
def test_the_provider_is_asked_after_90_seconds_and_its_report_is_a_warning(plan_at):
    assert (plan_at(89, None).ask, plan_at(90, None).ask) == (None, Question.PROVIDER_REPORT)
    assert plan_at(89, None).wake is not None
    [event] = plan_at(90, FAILED).events
    assert event.warning
    assert FAILED.text in event.message


@pytest.mark.contract("B9.3")
@pytest.mark.parametrize(
    ("provider_report", "changes", "stalled"),
    [
        (SILENT, {}, True),
        (SILENT, {"data": "x"}, False),
        (FAILED, {"data": "x"}, True),
        (FAILED, {"initialized": False}, False),
        (FAILED, {"paused": True}, False),
    ],
)
def test_a_start_stalls_without_bootstrap_data_or_with_a_failure(provider_report, changes, stalled):
    plan = starting(90, provider_report, **changes)
    assert (plan.stalled, plan.reason == "ProvisioningStalled") == (stalled, stalled)


@pytest.mark.contract("B19.10")
@pytest.mark.parametrize(("status", "guarded", "translated"), [(174, True, True), (174, False, True), (1, True, False)])
def test_only_an_exit_status_of_the_script_is_translated_and_none_is_blamed_on_the_spec(status, guarded, translated):
    failure = {"failureMessage": f"failed to run command: ssh session wait: Process exited with status {status}"}
    plan = starting(90, read_provider_report(obj(status={"deprecated": {"v1beta1": failure}})), "x", guarded=guarded)
    assert ("containerd" in plan.message) is translated
    assert "infrastructureSpec" not in plan.events[0].message


@pytest.mark.parametrize(
    ("step", "status", "program"),
    [
        ("failed to run command", 1, "sudo kubeadm"),
        ("failed to run command", 99, "kubectl"),
        ("failed to run command", 141, "kubectl"),
        ("failed to upload file: failed to create directory", 1, "sudo -n"),
    ],
)
def test_only_kubeadms_own_exit_status_leads_to_its_preflight_checks(step, status, program):
    config = replace(machine().bootstrap, group_kind=GroupKind("bootstrap.cluster.x-k8s.io", "KubeadmConfig"))
    joining = snapshot(
        machine=machine(bootstrap=config, bootstrap_data="x"), cluster=replace(CLUSTER, initialized=True)
    )
    provider_report = read_provider_report(
        obj(status={"failureMessage": f"{step}: Process exited with status {status}"})
    )
    plan = decide(replace(joining, answers=Answers(provider_report=provider_report)))
    assert plan.repairs[0].command.startswith(program)


@pytest.mark.contract("B9.5")
@pytest.mark.parametrize(
    ("age", "provider_report", "provider_id", "stalled"),
    [
        (90, SILENT, "", True),
        (90, FAILED, "x://1", True),
        (899, SILENT, "x://1", False),
        (900, SILENT, "x://1", True),
        (900, ProviderReport(removing=True), "", False),
    ],
)
def test_a_provider_has_more_time_to_remove_what_it_has_provisioned(age, provider_report, provider_id, stalled):
    plan = removing(age, provider_report, provider_id)
    assert (plan.stalled, plan.reason == "DeletionStalled") == (stalled, stalled)


@pytest.mark.parametrize(
    ("hostless", "finalizer", "advised"),
    [(True, REMOTE_FINALIZER, True), (False, REMOTE_FINALIZER, False), (True, "b", False)],
)
def test_removing_a_finalizer_is_advised_only_for_a_remote_machine_without_a_host(hostless, finalizer, advised):
    plan = removing(90, ProviderReport(hostless=hostless), finalizers=("a", finalizer))
    assert any("/metadata/finalizers/1" in repair.command for repair in plan.repairs) is advised
