"""The project that `fivespot new-operator` writes works as it is deployed, unchanged."""

from __future__ import annotations

import base64
import os
import socket
import subprocess
import sys
import urllib.request
from contextlib import ExitStack, contextmanager

import pytest
import yaml

from controlplane.api import ApiError
from fivespot.cli.development.new_operator.project import name_project, write_project
from support import eventually
from support.operators import issue_certificate

pytestmark = pytest.mark.long

NAMES = name_project("Banner")
V1, OLD = "signs.example.com/v1", "signs.example.com/v1alpha1"
CRD = ("apiextensions.k8s.io/v1", "CustomResourceDefinition", "banners.signs.example.com")


def cert_manager_kind(kind):
    schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
    plural, version = f"{kind.lower()}s", {"name": "v1", "served": True, "storage": True, "schema": schema}
    spec = {"group": "cert-manager.io", "scope": "Namespaced", "names": {"kind": kind, "plural": plural}}
    metadata = {"name": f"{plural}.cert-manager.io"}
    return {"apiVersion": CRD[0], "kind": CRD[1], "metadata": metadata, "spec": {**spec, "versions": [version]}}


def on_loopback(manifest, port, authority):
    """Do for a manifest what the Service and cert-manager do in a cluster."""
    conversion = manifest.get("spec", {}).get("conversion", {}).get("webhook")
    for hook in manifest.get("webhooks") or ([conversion] if conversion else []):
        assert "cert-manager.io/inject-ca-from" in manifest["metadata"]["annotations"]
        url = f"https://127.0.0.1:{port}{hook['clientConfig']['service']['path']}"
        hook["clientConfig"] = {"url": url, "caBundle": base64.b64encode(authority).decode()}
    return manifest


def answer_of(port, path):
    try:
        with urllib.request.urlopen(f"http://127.0.0.1:{port}{path}", timeout=5) as response:
            return response.read().decode()
    except OSError:
        return ""


def test_it_runs_under_its_own_role_and_survives_a_change_of_its_storage_version(own_control_plane, tmp_path) -> None:
    enforcing = ["--enable-admission-plugins=OwnerReferencesPermissionEnforcement"]
    plane = own_control_plane(crds=(), audit=False, controller_manager=False, apiserver_arguments=enforcing)
    api, project, log = plane.api, tmp_path / "project", tmp_path / "operator.log"
    write_project(NAMES, project, group="signs.example.com", webhooks=True)
    command = [sys.executable, "-m", "fivespot.cli", "manifests", f"{NAMES.package}:OPERATOR", "--image", "banners:1"]
    printed = subprocess.check_output(command, cwd=project, text=True)

    def apply(text, *flags):
        (tmp_path / "applied.yaml").write_text(text)
        plane.kubectl("apply", "--server-side", *flags, "-f", str(tmp_path / "applied.yaml"))

    apply(yaml.safe_dump_all(map(cert_manager_kind, ("Issuer", "Certificate"))))
    plane.kubectl("wait", "--for=condition=Established", "crd", "--all")
    # No Banner exists yet, so nothing is sent to the Service.
    apply(printed)
    [pod] = [each["spec"]["template"] for each in yaml.safe_load_all(printed) if each["kind"] == "Deployment"]
    plane.kubectl("label", "namespace", NAMES.slug, "pod-security.kubernetes.io/enforce=restricted")
    place = {"name": "a", "namespace": NAMES.slug}
    api.create({"apiVersion": "v1", "kind": "Pod", "metadata": place, "spec": pod["spec"]}, dry_run=True)

    with ExitStack() as stack:
        listeners = [stack.enter_context(socket.create_server(("127.0.0.1", 0))) for _ in range(3)]
        metrics, health, webhooks = (each.getsockname()[1] for each in listeners)
    authority = issue_certificate(tmp_path)
    apply(yaml.safe_dump_all(on_loopback(each, webhooks, authority) for each in yaml.safe_load_all(printed)))
    kubeconfig = plane.service_account_kubeconfig(NAMES.slug, NAMES.slug, tmp_path / "kubeconfig")

    @contextmanager
    def running(name):
        flags = [f"--metrics-port={metrics}", f"--health-port={health}", f"--webhook-port={webhooks}"]
        flags += [f"--webhook-cert-dir={tmp_path}", f"--kubeconfig={kubeconfig}", "--enable-leader-election"]
        environ = {**os.environ, "POD_NAME": name}
        with (
            log.open("a") as errors,
            subprocess.Popen(
                [sys.executable, "-m", NAMES.package, *flags], cwd=project, env=environ, stderr=errors
            ) as process,
        ):
            try:
                eventually(lambda: answer_of(health, "/readyz"), 90, what="it is ready")
                yield
                lease = api.get("coordination.k8s.io/v1", "Lease", f"{NAMES.slug}-leader", NAMES.slug)
                assert lease["spec"]["holderIdentity"] == name
                assert "controller_runtime_reconcile_total" in answer_of(metrics, "/metrics")
            finally:
                process.terminate()
        assert process.returncode == 0, log.read_text()

    def publish(version, name, spec, text):
        apply(yaml.safe_dump({"apiVersion": version, "kind": "Banner", "metadata": {"name": name}, "spec": spec}))

        def published():
            child, status = api.find("v1", "ConfigMap", name, "default"), api.get(V1, "Banner", name, "default")
            return child and child["data"]["text"] == text and status.get("status", {}).get("length") == len(text)

        eventually(published, 60, what=f"{name} is published")

    def store_in(version):
        definition = api.get(*CRD)
        for each in definition["spec"]["versions"]:
            each["storage"] = each["name"] == version
        api.replace(definition)

    with running("first"):
        publish(OLD, "a", {"text": " one ", "repeat": 2}, "one\none")
        publish(V1, "a", {"message": "two"}, "two")
        with pytest.raises(ApiError, match="is blank"):
            api.patch(V1, "Banner", "a", "default", {"spec": {"message": " "}})
        store_in("v1alpha1")
        publish(V1, "b", {"message": "three"}, "three")
    # Its first list needs its own webhook.
    with running("second"):
        publish(V1, "a", {"message": "four"}, "four")
        assert api.get(*CRD)["status"]["storedVersions"] == ["v1", "v1alpha1"]
        store_in("v1")
        publish(OLD, "b", {"text": "five"}, "five")
    assert "forbidden" not in log.read_text().lower()
