"""Install the layouts other than the default, and check what each of their accounts can and cannot do."""

from __future__ import annotations

import json
import re
import sys
from pathlib import Path

import yaml

from controlplane import KubectlFailed
from harness import MANIFESTS, SYSTEM_NAMESPACE
from proofs.proof import REPOSITORY, Proof
from release.chart import CHART, layout_values
from release.image import Image, build, buildah, native_architecture
from release.programs import run
from support.rig import Rig

from .cluster import DEFAULT_IMAGE, BareCluster, Facts, Json, SwitchedMachine, https_status, steps
from .pod import Pod, Unpacked


def _prove(scratch: Path) -> Facts:
    manager = Unpacked.of(build(scratch / "manager", architecture=native_architecture()))
    project = scratch / "night-shift"
    custom = yaml.safe_load((CHART / "ci" / "custom-values.yaml").read_text())
    images = {
        DEFAULT_IMAGE: manager,
        "{repository}@{digest}".format(**custom["image"]): manager,
        "night-shift:0.1.0": Unpacked.of(_provider_image(project)),
    }
    with BareCluster(images) as cluster:
        for namespace in ("team-a", "team-b"):
            cluster.plane.kubectl("create", "namespace", namespace)
            cluster.create_cluster(namespace)
        yield from _split(cluster, project)
        yield from _namespaced(cluster)
        yield from _customized(cluster, custom)
        assert not cluster.forbidden(), cluster.forbidden()
        yield "Forbidden requests of all managers", "none"


def _provider_image(project: Path) -> Image:
    run(sys.executable, "-m", "fivespot.cli", "new-provider", "NightShift", "--output", project)
    recipe = (
        (REPOSITORY / "docs" / "operate" / "install.md").read_text().partition("```dockerfile\n")[2].partition("```")[0]
    )
    (project / "Containerfile").write_text(
        re.sub("FROM .*", f"FROM localhost/fivespot:{native_architecture()}", recipe)
    )
    run(*buildah(), "build", "--isolation=chroot", f"--tag=oci:{project / 'oci'}", project)
    return Image(project / "oci")


def _refusal(cluster: BareCluster, body: Json, *options: str) -> str:
    """Return the reason why the server would not create an object, or "" if it would."""
    try:
        cluster.plane.kubectl("create", "--dry-run=server", "--validate=false", "-f-", *options, stdin=json.dumps(body))
    except KubectlFailed as error:
        return error.stderr
    return ""


def _unmarked(cluster: BareCluster, namespace: str, account: str) -> str:
    """Return the reason why an account cannot create an infrastructure object that no ScheduledMachine asked for."""
    resource = cluster.family.machine
    body = {"apiVersion": resource.api_version, "kind": resource.kind, "metadata": {"name": "stolen"}, "spec": {}}
    return _refusal(cluster, body, f"--namespace={namespace}", f"--as=system:serviceaccount:{account}")


def _split(cluster: BareCluster, project: Path) -> Facts:
    cluster.install(layout_values("split"))
    pods = [cluster.pod(), cluster.pod("5spot-providers")]
    machine = SwitchedMachine(cluster, "team-a", "split")
    machine.wait_ready()
    machine.down()
    assert "cannot create" in _unmarked(cluster, "team-a", f"{SYSTEM_NAMESPACE}:5spot-providers")
    yield "Split", "a machine up and down; RBAC denies infrastructure to the providers' account"

    provider = ("--provider", "night_shift_provider:PROVIDER")
    definition = run(sys.executable, "-m", "fivespot.cli", "crds", *provider, env={"PYTHONPATH": str(project)})
    cluster.apply("-f-", "-f", MANIFESTS / "provider" / "namespace.yaml", stdin=definition)
    cluster.install(layout_values("provider"), namespace="night-shift")
    pods.append(cluster.pod("night-shift-provider", "night-shift"))
    shift = Rig.on(cluster, "team-a", "shift")
    shift.bring_up(active=None, schedule=cluster.schedule("NightShift", "team-a", "shift", {"opens": 0, "closes": 24}))
    shift.delete()
    shift.wait_gone()
    assert [pod.stop() for pod in pods] == [0, 0, 0]
    yield "A team's own provider", "the project of `fivespot new-provider`, in a second release, brings a machine up"


def _namespaced(cluster: BareCluster) -> Facts:
    cluster.install(
        {**layout_values("namespaced"), "admissionPolicies": {"extraAccounts": ["team-b:5spot-controller"]}}
    )
    pod = cluster.pod()
    outside, inside = (SwitchedMachine(cluster, namespace) for namespace in ("team-b", "team-a"))
    inside.wait_ready()
    inside.down()
    assert not outside.get()["metadata"].get("finalizers")
    assert "cannot create" in _unmarked(cluster, "team-b", f"{SYSTEM_NAMESPACE}:5spot-controller")
    stop = ("annotate", "lease", "5spot-leader", "-n", SYSTEM_NAMESPACE)
    cluster.plane.kubectl(*stop, "5spot.finos.org/stop=proof")
    events = ("events.k8s.io/v1", "Event", SYSTEM_NAMESPACE)
    inside.until(lambda: any(event["reason"] == "Stopped" for event in cluster.api.list(*events)), what="the stop")
    cluster.plane.kubectl(*stop, "5spot.finos.org/stop-")
    assert pod.stop() == 0
    yield "One namespace", "a machine up and down; another namespace is neither served nor accessible"

    kubectl, off = cluster.plane.kubectl, {"install": False}
    kubectl("create", "rolebinding", "owner", "-n", "team-b", "--clusterrole=cluster-admin", "--user=owner")
    reader = ("--clusterrole=5spot-definitions", "--serviceaccount=team-b:5spot-controller")
    kubectl("create", "clusterrolebinding", "team-b-definitions", *reader)
    values = {"namespaces": ["team-b"], "rbac": {"clusterRoles": False}, "crds": off, "admissionPolicies": off}
    cluster.install(values, "--kube-as-user=owner", namespace="team-b")
    pod = cluster.pod(namespace="team-b")
    outside.wait_ready()
    outside.down()
    assert "marks of a ScheduledMachine" in _unmarked(cluster, "team-b", "team-b:5spot-controller")
    assert pod.stop() == 0
    yield "Installed by a namespace's owner", "a machine up and down; the controller policy restricts its account too"


def _customized(cluster: BareCluster, values: Json) -> Facts:
    plane = cluster.plane
    certificate = (f"--cert={plane.credentials.cert_file}", f"--key={plane.credentials.key_file}")
    plane.kubectl("create", "secret", "tls", "serving", "-n", SYSTEM_NAMESPACE, *certificate)
    plane.kubectl("create", "configmap", "authorities", "-n", SYSTEM_NAMESPACE, f"--from-file={plane.ca_file}")
    plane.kubectl("create", "priorityclass", values["priorityClassName"], "--value=1000000")
    roles = run(sys.executable, "-m", "fivespot.cli", "rbac", "--kubeconfig", plane.admin_kubeconfig)
    values["rbac"]["enumerated"] = roles
    cluster.install(values)
    controller, providers = cluster.pod("spot-controller"), cluster.pod("spot-providers")
    labels = {"node-restriction.kubernetes.io/pool": "spot"}
    machine = SwitchedMachine(cluster, "team-a", "custom", machineTemplate={"labels": labels})
    machine.wait_ready()
    machine.down()
    yield "Other names, limits, a permitted key, enumerated kinds", "a machine up and down"

    assert "marks of a ScheduledMachine" in _unmarked(cluster, "team-a", f"{SYSTEM_NAMESPACE}:machines")
    for group, admitted in (("metal.example.com", True), ("other.example.com", False)):
        rack = {"apiVersion": f"{group}/v1", "kind": "Rack", "spec": {}}
        refusal = _refusal(cluster, Rig.on(cluster, "team-a", "rack").body(infrastructureSpec=rack))
        assert not refusal if admitted else "metal.example.com or k0smotron.io" in refusal, refusal
    yield "Policies", "the renamed account is restricted; an extra group is admitted and another is not"

    yield from _optional_features(cluster, controller)
    assert https_status(controller.ports()[0], "/metrics", plane.token, plane.ca_file) == 200
    assert providers.python(f"import urllib.request as u; print(u.urlopen('{plane.url}/livez').status)") == "200"
    assert [controller.stop(), providers.stop()] == [0, 0]
    yield "Certificates", "metrics use the mounted Secret; the container trusts the private authority"


def _optional_features(cluster: BareCluster, controller: Pod) -> Facts:
    metadata = {"name": "feed", "namespace": "team-a", "labels": {"5spot.finos.org/calendar": "true"}}
    feed = "BEGIN:VCALENDAR\nBEGIN:VEVENT\nDTSTART;VALUE=DATE:20271224\nEND:VEVENT\nEND:VCALENDAR\n"
    cluster.api.create({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"feed.ics": feed}})
    schedules = [
        cluster.schedule("ChangeFreezeSchedule", "team-a", "feed", {"configMaps": [{"name": "feed"}]}),
        cluster.schedule("CapitalMarketsSchedule", "team-a", "own", {"exchange": "XOWN"}),
        cluster.schedule("CapitalMarketsSchedule", "team-a", "packaged", {"exchange": "XNYS"}),
    ]
    names = ("{kind}/{name}".format(**reference) for reference in schedules)
    cluster.plane.kubectl("wait", "-n", "team-a", "--for=condition=Ready", *names)
    [port] = {line["ui_port"] for line in controller.logs() if "ui_port" in line}
    assert https_status(port, "/", "", cluster.plane.ca_file) == 200
    yield "Optional features", "a calendar from a ConfigMap and an exchange of our own are read; the web page is served"


INSTALL = Proof(
    "install",
    "The chart's split, one-namespace and provider layouts bring machines up and down with the rights that they grant.",
    steps(_prove),
)
