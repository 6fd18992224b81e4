"""A provider's conformance tests use a cluster only on request, and then leave its schedules alone."""

from __future__ import annotations

import os
import subprocess
import sys

from fivespot.operator import Key, connect
from fivespot.providers.sdk import ApiModel, Provider, Verdict
from fivespot.runtime import SystemClock
from fivespot.testing.conformance import with_provider
from support.busy_machine import HANG_SECONDS
from support.operators import until

WORKING_COPY = """
from fivespot.providers.sdk import ApiModel, Provider, Verdict
from fivespot.testing.conformance import RULES, ProviderConformance, Subject

class Spec(ApiModel):
    'Without the field room, which the installed definition has.'
    lit: bool = False

class TestLamp(ProviderConformance):
    provider = Provider("Lamp", spec=Spec, decide=lambda spec, at: Verdict(spec.lit))
    subject = Subject(kind="Lamp", active={"lit": True}, inactive={"lit": False})
    skip = tuple(rule.id for rule in RULES if rule.id != "verdict")

class TestInALiveNamespace(TestLamp):
    namespace = "default"
"""
DEPLOYED = """
class TestDeployed(TestLamp):
    provider = None
"""
REQUEST = "FIVESPOT_CONFORMANCE_KUBECONFIG"


class LampSpec(ApiModel):
    """A lamp."""

    lit: bool = False
    room: str = ""


LAMP = Provider("Lamp", spec=LampSpec, decide=lambda spec, at: Verdict(spec.lit))


def run_tests(folder, text, **variables) -> str:
    (folder / "test_lamp.py").write_text(text)
    environment = os.environ | {REQUEST: ""} | variables
    command = [sys.executable, "-m", "pytest", "-p", "no:cacheprovider"]
    done = subprocess.run(
        command, cwd=folder, env=environment, capture_output=True, text=True, timeout=HANG_SECONDS, check=False
    )
    assert (done.returncode, "2 passed" in done.stdout) == (0, True), done.stdout
    return done.stdout


def test_the_kubeconfig_of_the_shell_is_not_even_read(tmp_path) -> None:
    output = run_tests(tmp_path, WORKING_COPY + DEPLOYED, KUBECONFIG=str(tmp_path / "missing"))
    assert any("TestDeployed" in line and REQUEST in line for line in output.splitlines())


def test_on_request_a_live_schedule_and_its_definition_stay(own_control_plane, tmp_path) -> None:
    plane = own_control_plane(crds=[LAMP.definition()])
    kind = {"apiVersion": LAMP.resource.api_version, "kind": "Lamp"}
    live = plane.api.create({**kind, "metadata": {"name": "hall", "namespace": "default"}, "spec": {"room": "hall"}})
    run_tests(tmp_path, WORKING_COPY, **{REQUEST: str(plane.admin_kubeconfig)})
    assert any("/lamps/" in each["requestURI"] and each["verb"] == "patch" for each in plane.audit())
    assert plane.api.get(*kind.values(), "hall", "default") == live


async def test_a_schedule_that_appears_elsewhere_during_the_run_is_not_decided(control_plane, namespace) -> None:
    kubeconfig = str(control_plane.admin_kubeconfig)

    async def work(restart):
        theirs = await client.apply(LAMP.resource, Key("default", "porch"), {"spec": {}})
        ours = await client.apply(LAMP.resource, Key(namespace, "desk"), {"spec": {"lit": True}})

        async def decided():
            return (await client.get(LAMP.resource, ours.key)).decode()["status"]["active"]

        await until(decided)
        await restart()
        assert (await client.get(LAMP.resource, theirs.key)).head.version == theirs.head.version

    async with await connect(kubeconfig=kubeconfig) as connection:
        client = connection.client
        await with_provider(LAMP, client, work, clock=SystemClock(), kubeconfig=kubeconfig, namespace=namespace)
