"""The web UI on the real server, whose authentication and RBAC decide what viewers see."""

from __future__ import annotations

import http.client
import re
import ssl
import subprocess
import sys
from contextlib import closing
from pathlib import Path

import pytest

from controlplane import ApiError, ControlPlane
from fivespot.lending.kinds import SCHEDULED_MACHINES
from harness import ManagerProcess
from support import eventually, make_namespace
from support.rbac import as_account, grant
from support.ui_fleet import MANUAL, body, machine

RBAC = "rbac.authorization.k8s.io"


@pytest.fixture
def tenant(control_plane: ControlPlane, namespace: str) -> str:
    """A namespace with a machine, an account ``viewer`` that may read it, and an account ``stranger``."""
    api, metadata = control_plane.api, {"namespace": namespace, "name": "viewer"}
    for name in ("viewer", "stranger"):
        api.create({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": metadata | {"name": name}})
    with (
        closing(as_account(control_plane, namespace, "stranger")) as stranger,
        pytest.raises(ApiError, match="forbidden"),
    ):
        stranger.get("v1", "ServiceAccount", "viewer", namespace)
    rules = [
        {"apiGroups": [group], "resources": [plural], "verbs": ["list", "watch"]}
        for group, plural in (
            (SCHEDULED_MACHINES.group, SCHEDULED_MACHINES.plural),
            (MANUAL.group, MANUAL.plural),
            ("events.k8s.io", "events"),
        )
    ]
    common = {"apiVersion": f"{RBAC}/v1", "metadata": metadata}
    binding = {
        "roleRef": {"apiGroup": RBAC, "kind": "Role", "name": "viewer"},
        "subjects": [{"kind": "ServiceAccount", **metadata}],
    }
    grant(api, [{**common, "kind": "Role", "rules": rules}, {**common, "kind": "RoleBinding", **binding}])
    api.create(body(MANUAL, f"{namespace}/switch", {"enabled": False}))
    uid = api.create(machine(f"{namespace}/web", MANUAL, "switch"))["metadata"]["uid"]
    about = {"kind": SCHEDULED_MACHINES.kind, "namespace": namespace, "name": "web", "uid": uid}
    api.create({"apiVersion": "v1", "kind": "Event", "metadata": metadata, "involvedObject": about, "reason": "Noted"})
    return namespace


def read(connection: http.client.HTTPConnection, token: str, namespace: str) -> tuple[int, str]:
    """Return a refusal, or the stream until it has the machine's event, its explanation and the schedule."""
    awaited = ("Noted", '"why":', "switch/outlook")
    with closing(connection):
        connection.request("GET", f"/stream?machine={namespace}/web", headers={"Authorization": f"Bearer {token}"})
        with connection.getresponse() as response:
            text = ""
            while not all(part in text for part in awaited) and (line := response.readline()):
                text += line.decode()
            return response.status, text


def test_the_manager_shows_each_viewer_what_they_may_list(
    control_plane: ControlPlane, tenant: str, request: pytest.FixtureRequest, tmp_path: Path
) -> None:
    other = make_namespace(control_plane.api, "neighbour")
    request.addfinalizer(lambda: control_plane.api.delete("v1", "Namespace", other))
    control_plane.api.create(machine(f"{other}/web", MANUAL, "switch"))
    # The API server's certificate is valid for loopback, so the page can borrow it.
    (tmp_path / "tls.crt").symlink_to(control_plane.credentials.cert_file)
    (tmp_path / "tls.key").symlink_to(control_plane.credentials.key_file)
    tls = ssl.create_default_context(cafile=control_plane.ca_file)
    viewer, stranger = (control_plane.service_account_token(tenant, name) for name in ("viewer", "stranger"))
    # A dry run, because the control plane may have a manager already.
    flags = ("--ui", "--ui-port=0", f"--ui-cert-dir={tmp_path}", "--dry-run", f"--namespaces={tenant},{other}")
    with ManagerProcess(control_plane, *flags, kubeconfig=control_plane.kubeconfig(tmp_path / "config")) as manager:
        (port,) = eventually(lambda: [line["ui_port"] for line in manager.logs() if "ui_port" in line])

        def visit(token: str) -> tuple[int, str]:
            return read(http.client.HTTPSConnection("127.0.0.1", port, timeout=60, context=tls), token, tenant)

        eventually(lambda: visit(stranger)[0] != 503, 60, what="the machines are listed", poll=0.5)
        status, text = visit(viewer)
        assert (status, f'"id":"{tenant}/web"' in text, other in text) == (200, True, False)
        assert visit("made-up")[0] == 401
        refusal = "may not list ScheduledMachines in any namespace that has some\n"
        assert visit(stranger) == (403, f"user system:serviceaccount:{tenant}:stranger {refusal}")
        assert viewer not in manager.log.read_text()
        assert manager.stop() == 0


def test_the_command_works_with_rights_in_one_namespace(
    control_plane: ControlPlane, tenant: str, tmp_path: Path
) -> None:
    config = control_plane.service_account_kubeconfig(tenant, "viewer", tmp_path / "config")
    command = [sys.executable, "-m", "fivespot.cli", "ui", f"--kubeconfig={config}", "-n"]
    with subprocess.Popen([*command, tenant], stdout=subprocess.PIPE, text=True) as process:
        try:
            assert process.stdout is not None
            ((port, token),) = re.findall(r"^http://127.0.0.1:(\d+)/#token=(.+)$", process.stdout.readline())
            status, text = read(http.client.HTTPConnection("127.0.0.1", int(port), timeout=60), token, tenant)
        finally:
            process.terminate()
    assert (status, process.returncode) == (200, 0)
    assert f'"why":{{"machine":"{tenant}/web"' in text
    refused = subprocess.run([*command, "kube-system"], capture_output=True, text=True, check=False)
    assert refused.returncode == 2
    assert refused.stderr.startswith("fivespot: you may not watch ScheduledMachines in namespace kube-system;")
