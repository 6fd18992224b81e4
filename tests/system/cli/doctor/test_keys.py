"""``fivespot doctor`` finds a missing SSH key while the machines are down."""

from __future__ import annotations

from fivespot.api import names
from fivespot.runtime.resources import SECRETS
from fivespot.testing.faults import Fail, Rule
from support.fleet import SWITCHES
from support.rig import Rig


def lend(rig: Rig, **keys: str) -> None:
    kind = rig.system.family.machine
    rig.of(SWITCHES, "closed").add({"enabled": False})
    for name, key in keys.items():
        host = {"apiVersion": kind.api_version, "kind": kind.kind, "spec": {"sshKeyRef": {"name": key}}}
        rig.named(name).create("closed", infrastructureSpec=host)


def check(rig: Rig) -> dict:
    [result] = rig.json(f"doctor -n {rig.namespace} --check keys")["checks"]
    return result


def test_a_missing_key_is_one_error_for_all_its_machines_until_it_is_created(rig: Rig) -> None:
    lend(rig, left="rack-key", right="rack-key")
    [finding] = check(rig)["findings"]
    assert (finding["code"], finding["also"]) == ("SshKeyMissing", [f"{rig.namespace}/right"])
    assert "create secret generic rack-key" in finding["command"]

    body = {"metadata": {"name": "rack-key"}, "stringData": {"value": "private"}}
    rig.do(rig.client.create(SECRETS, body, namespace=rig.namespace))
    result = check(rig)
    assert (result["status"], names.LABEL_CLUSTERCTL_MOVE in result["summary"]) == ("ok", True)
    rig.of(SECRETS, "rack-key").patch(metadata={"labels": {names.LABEL_CLUSTERCTL_MOVE: ""}})
    assert names.LABEL_CLUSTERCTL_MOVE not in check(rig)["summary"]


def test_a_reference_that_is_no_name_stays_out_of_the_command(rig: Rig) -> None:
    lend(rig, odd="../key; reboot")
    [finding] = check(rig)["findings"]
    assert (finding["code"], "reboot" in str(finding)) == ("SshKeyMissing", False)


def test_a_user_who_may_not_get_secrets_passes_a_strict_run(rig: Rig) -> None:
    lend(rig, left="rack-key")
    faults = rig.cluster.faults
    faults.add(Rule(Fail(403), verb="get", resource=SECRETS.plural))
    try:
        result = rig.run(f"doctor -n {rig.namespace} --check keys --strict")
    finally:
        faults.clear()
    assert (result.exit_code, "1 not checked" in result.output) == (0, True)


def test_a_key_under_the_name_of_its_file_is_an_error_only_for_k0smotron(rig: Rig) -> None:
    lend(rig, left="rack-key")
    body = {"metadata": {"name": "rack-key"}, "stringData": {"id_ed25519": "private"}}
    rig.do(rig.client.create(SECRETS, body, namespace=rig.namespace))
    assert check(rig)["findings"] == []
    rig.named("left").edit(infrastructureSpec={"kind": "RemoteMachine"})
    assert [each["code"] for each in check(rig)["findings"]] == ["SshKeyMissing"]
