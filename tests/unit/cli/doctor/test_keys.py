"""``fivespot doctor`` finds a missing SSH key while the machines are down."""

from __future__ import annotations

from fivespot.api import names
from fivespot.runtime.resources import SECRETS
from fivespot.testing.faults import Fail, Rule
from simulation.fleet import SWITCHES
from unit.cli.cluster.terminal import Terminal


def lend(terminal: Terminal, **keys: str) -> None:
    kind = terminal.system.family.machine
    terminal.create(SWITCHES, "closed", {"enabled": False})
    for name, key in keys.items():
        host = {"apiVersion": kind.api_version, "kind": kind.kind, "spec": {"sshKeyRef": {"name": key}}}
        terminal.add_machine(name, "closed", infrastructureSpec=host)


def check(terminal: Terminal) -> dict:
    [result] = terminal.json(f"doctor -n {terminal.namespace} --check keys")["checks"]
    return result


def test_a_missing_key_is_one_error_for_all_its_machines_until_it_is_created(terminal: Terminal) -> None:
    lend(terminal, left="rack-key", right="rack-key")
    [finding] = check(terminal)["findings"]
    assert (finding["code"], finding["also"]) == ("SshKeyMissing", [f"{terminal.namespace}/right"])
    assert "create secret generic rack-key" in finding["command"]

    body = {"metadata": {"name": "rack-key"}, "stringData": {"value": "private"}}
    terminal.do(terminal.system.cluster.client.create(SECRETS, body, namespace=terminal.namespace))
    result = check(terminal)
    assert (result["status"], names.LABEL_CLUSTERCTL_MOVE in result["summary"]) == ("ok", True)
    terminal.patch(SECRETS, "rack-key", metadata={"labels": {names.LABEL_CLUSTERCTL_MOVE: ""}})
    assert names.LABEL_CLUSTERCTL_MOVE not in check(terminal)["summary"]


def test_a_reference_that_is_no_name_stays_out_of_the_command(terminal: Terminal) -> None:
    lend(terminal, odd="../key; reboot")
    [finding] = check(terminal)["findings"]
    assert (finding["code"], "reboot" in str(finding)) == ("SshKeyMissing", False)


def test_a_user_who_may_not_get_secrets_passes_a_strict_run(terminal: Terminal) -> None:
    lend(terminal, left="rack-key")
    faults = terminal.system.cluster.faults
    faults.add(Rule(Fail(403), verb="get", resource=SECRETS.plural))
    try:
        result = terminal.run(f"doctor -n {terminal.namespace} --check keys --strict")
    finally:
        faults.clear()
    assert (result.exit_code, "1 not checked" in result.output) == (0, True)
