"""The provider of the SDK's page, deployed as the page says, with a service on loopback and its generated roles."""

from __future__ import annotations

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest
import yaml
from aiohttp import web
from aiohttp.test_utils import RawTestServer

from fivespot.providers.sdk import SECRETS, Key
from fivespot.runtime import ForbiddenError, connect, find_condition
from harness import ManagerProcess
from support import eventually_async
from support.rbac import grant

PAGE = Path(__file__).parents[2] / "docs" / "develop" / "provider-sdk.md"
[SOURCE] = re.findall(r"^```python\n(# busy\.py\n.*?)^```$", PAGE.read_text(), re.MULTILINE | re.DOTALL)
HOME = "busy-queue-provider"
EVENTS = ("events.k8s.io/v1", "Event")
KIND = ("spotschedules.5spot.finos.org/v1alpha1", "BusyQueue")


class QueueService:
    token = "made-up-spring"
    down = False

    async def answer(self, request):
        offered = request.headers["Authorization"].removeprefix("Bearer ")
        if self.down:
            return web.Response(status=503)
        if offered != self.token:
            return web.Response(status=401, reason=f"{offered} has expired")
        return web.json_response({"length": 140})


@pytest.fixture(scope="module")
def kubeconfig(control_plane, tmp_path_factory):
    folder, api = tmp_path_factory.mktemp("busy"), control_plane.api
    (folder / "busy.py").write_text(SOURCE)
    command = [sys.executable, "-m", "fivespot.cli", "manifests", "busy:BUSY", "--image", "busy:1"]
    printed = subprocess.run(command, cwd=folder, capture_output=True, text=True, check=True).stdout
    namespace, definition, *others = yaml.safe_load_all(printed)
    api.create(namespace)
    control_plane.install_crds([definition])
    made = grant(api, others)
    yield control_plane.service_account_kubeconfig(HOME, HOME, folder / "kubeconfig")
    for body in (*made, definition, namespace):
        api.delete(body["apiVersion"], body["kind"], body["metadata"]["name"], body["metadata"].get("namespace"))


async def test_its_roles_allow_no_other_secret(kubeconfig, namespace) -> None:
    async with await connect(kubeconfig=str(kubeconfig)) as connection:
        for key in (Key(HOME, "another"), Key(namespace, "queue-token")):
            with pytest.raises(ForbiddenError):
                await connection.client.get(SECRETS, key)
        with pytest.raises(ForbiddenError):
            await connection.client.list(SECRETS, HOME)


async def test_it_lives_through_an_outage_and_a_new_token(control_plane, api, namespace, kubeconfig, tmp_path) -> None:
    service = QueueService()
    messages = []

    def shows(reason, active, words):
        status = api.get(*KIND, "builds", namespace)["status"]
        ready = find_condition(status["conditions"], "Ready")
        messages.append(ready["message"])
        return (ready["reason"], status["active"]) == (reason, active) and words in ready["message"]

    async def until(reason, *, active, words=""):
        await eventually_async(lambda: shows(reason, active, words), 30, what=f"{reason} {words}")

    (tmp_path / "busy.py").write_text(SOURCE)
    metadata = {"name": "builds", "namespace": namespace}
    api.create({"apiVersion": KIND[0], "kind": KIND[1], "metadata": metadata, "spec": {"queue": "linux"}})
    async with RawTestServer(service.answer, host="127.0.0.1") as server:
        path = os.pathsep.join([str(tmp_path), *filter(None, [os.environ.get("PYTHONPATH")])])
        variables = {"PYTHONPATH": path, "QUEUE_URL": str(server.make_url("/length")), "POD_NAMESPACE": HOME}
        flags = ("--provider", "busy:BUSY", "--enable-leader-election")
        with ManagerProcess(control_plane, *flags, kubeconfig=kubeconfig, environment=variables) as manager:
            await until("NoToken", active=False)
            secret = {"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "queue-token", "namespace": HOME}}
            api.create({**secret, "stringData": {"token": f"{service.token}\n"}})
            await until("Busy", active=True)
            [series] = re.findall(r"`(queue_reads\S+)`", PAGE.read_text())
            assert manager.metrics()[series] >= 1

            service.down = True
            # An edit spares the wait for the next poll.
            api.patch(*KIND, "builds", namespace, {"spec": {"queue": "arm"}})
            await until("QueueUnavailable", active=True, words="arm")
            service.down = False
            await until("Busy", active=True)

            service.token = "made-up-summer"
            api.patch(*KIND, "builds", namespace, {"spec": {"queue": "linux"}})
            await until("QueueUnavailable", active=True, words="linux")
            api.patch("v1", "Secret", "queue-token", HOME, {"stringData": {"token": service.token}})
            await until("Busy", active=True)
            await eventually_async(lambda: "linux cannot" in str(api.list(*EVENTS, namespace)), 60, what="the event")
            logs = manager.logs()
    assert {(line["name"], line["length"]) for line in logs if line["msg"] == "queue measured"} == {("builds", 140)}
    assert "forbidden" not in str(logs).lower()
    for shown in (messages, logs, api.list(*EVENTS, namespace)):
        assert ("has expired" in str(shown)) == (shown is logs)
        assert "made-up" not in str(shown)
