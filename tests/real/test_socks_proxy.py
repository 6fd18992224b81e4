"""Where kubectl gets through a SOCKS proxy, `doctor` and the manager do. Only the proxy knows the server's name."""

import json
import subprocess
import sys
from urllib.parse import urlsplit

import pytest
import yaml

from harness import SERVICE_ACCOUNT, SYSTEM_NAMESPACE, ManagerProcess, install
from support import eventually, make_namespace
from support.busy_machine import HANG_SECONDS
from support.machines import schedule
from support.socks_proxy import socks_proxy

pytestmark = pytest.mark.long

HOST = "api.invalid"


@pytest.fixture(scope="module")
def plane(module_control_plane):
    found = module_control_plane()
    install(found)
    return found


@pytest.fixture
def proxy():
    with socks_proxy(("me", "p@ss")) as running:
        yield running


def behind(proxy, kubeconfig):
    """Rewrite a kubeconfig so that it leads through the proxy."""
    content = yaml.safe_load(kubeconfig.read_text())
    cluster = content["clusters"][0]["cluster"]
    server = urlsplit(cluster["server"])
    cluster["server"] = f"https://{HOST}:{server.port}"
    cluster["tls-server-name"] = server.hostname
    cluster["proxy-url"] = f"socks5://me:p%40ss@{proxy.address}"
    kubeconfig.write_text(yaml.safe_dump(content))
    return kubeconfig


def test_doctor_asks_the_proxy_for_what_kubectl_asks(plane, proxy, tmp_path):
    kubeconfig = behind(proxy, plane.kubeconfig(tmp_path / "kubeconfig"))
    assert SYSTEM_NAMESPACE in plane.kubectl("get", "namespaces", kubeconfig=kubeconfig)
    by_kubectl = set(proxy.asked)
    proxy.asked.clear()

    command = [sys.executable, "-m", "fivespot.cli", "doctor", "--check=crds", "-ojson", f"--kubeconfig={kubeconfig}"]
    done = subprocess.run(command, capture_output=True, text=True, check=False, timeout=HANG_SECONDS)
    assert done.returncode == 0, done.stdout + done.stderr
    assert [(check["name"], check["findings"]) for check in json.loads(done.stdout)["checks"]] == [("crds", [])]
    assert set(proxy.asked) == by_kubectl == {(HOST, urlsplit(plane.url).port)}


@pytest.mark.parametrize("client", ["fivespot", "kubernetes-asyncio"])
def test_the_manager_leads_through_the_proxy_and_outlives_its_tunnels(plane, proxy, tmp_path, client):
    account = plane.service_account_kubeconfig(SYSTEM_NAMESPACE, SERVICE_ACCOUNT, tmp_path / "kubeconfig")
    namespace = make_namespace(plane.api, client, cluster=None)

    def gets_a_verdict(name):
        body = schedule(name, namespace, {"enabled": True}) | {"kind": "ManualSchedule"}
        plane.api.create(body)
        where = body["apiVersion"], body["kind"], name, namespace
        eventually(lambda: plane.api.get(*where).get("status", {}).get("active"), 60, what=f"{name} is active")

    flags = f"--client={client}", "--enable-leader-election"
    with ManagerProcess(plane, *flags, kubeconfig=behind(proxy, account)) as manager:
        gets_a_verdict("before")
        proxy.cut()
        gets_a_verdict("after")
        assert "p%40ss" not in manager.log.read_text()
