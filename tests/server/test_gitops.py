"""A repository sees no drift, and the health checks for Argo CD and Flux judge real statuses as docs/gitops.md says.

Neither tool runs here. The checks are built by kustomize and evaluated as the tools document it: Lua 5.1 without its
standard libraries, and CEL in the order failed, current.
"""

from __future__ import annotations

import asyncio
import json
import shutil
from collections.abc import Callable
from dataclasses import dataclass
from importlib import import_module
from pathlib import Path
from typing import Any

import pytest
import yaml

from controlplane import Api, ControlPlane, KubectlFailed
from fivespot.api.scheduledcapacity import SCHEDULED_CAPACITIES
from fivespot.contract import read_provider
from fivespot.controllers.scheduledmachineset import SETS
from fivespot.providers.registry import SHIPPED
from harness import MANIFESTS, ManagerProcess, install
from release.programs import HELM, ReleaseError, run
from simulation.lab import hosts, running_lab
from simulation.pools import running
from support import eventually, make_namespace
from support.capacities import POOLS
from support.doc_pages import manifests_of
from support.machines import MACHINE, SCHEDULE, machine, schedule
from support.scenario import BOOTSTRAP, MACHINES

Json = dict[str, Any]
DOCS = MANIFESTS.parent / "docs"
ALWAYS = {"daysOfWeek": ["mon-sun"], "hoursOfDay": ["0-23"]}
REPORTING = ("ScheduledMachine", "ScheduledMachineSet", "ScheduledCapacity")
WITH_DEFAULT_VERDICT = ("TimeBasedSpotSchedule", "CapitalMarketsSchedule")


@dataclass
class HealthChecks:
    lua: dict[str, str]
    cel: dict[str, Json]

    def argo(self, obj: Json) -> str:
        script = self.lua[f"resource.customizations.health.{obj['apiVersion'].partition('/')[0]}_{obj['kind']}"]
        lua = import_module("lupa.lua51").LuaRuntime()
        judge = lua.eval("function(script, obj) return setfenv(loadstring(script), {obj = obj, ipairs = ipairs})() end")
        return str(judge(script, lua.table_from(obj, recursive=True)).status)

    def flux(self, obj: Json) -> str:
        # Flux compares the generations only if the status has one.
        generation = obj["metadata"]["generation"]
        if obj.get("status", {}).get("observedGeneration", generation) != generation:
            return "in progress"
        cel = import_module("cel_expr_python.cel")
        environment = cel.NewEnv(variables={"status": cel.Type.DYN})
        for verdict in ("failed", "current"):
            result = environment.compile(self.cel[obj["kind"]][verdict]).eval(data={"status": obj["status"]}).value()
            assert isinstance(result, bool), result
            if result:
                return verdict
        return "in progress"


@pytest.fixture(scope="module")
def checks(control_plane: ControlPlane, tmp_path_factory: pytest.TempPathFactory) -> HealthChecks:
    """Both components, applied to the examples of the page."""
    folder = tmp_path_factory.mktemp("gitops")
    shutil.copytree(MANIFESTS / "gitops", folder / "fivespot")
    kustomization, flux = manifests_of(DOCS / "gitops.md")
    kustomization["components"].append("fivespot/flux")
    settings = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "argocd-cm"}, "data": {"url": "kept"}}
    (folder / "kustomization.yaml").write_text(yaml.safe_dump(kustomization))
    (folder / "install.yaml").write_text(yaml.safe_dump_all([settings, flux]))
    built = {
        obj["metadata"]["name"]: obj for obj in yaml.safe_load_all(control_plane.kubectl("kustomize", str(folder)))
    }
    assert built["argocd-cm"]["data"].pop("url") == "kept"
    expressions = built["machines"]["spec"]["healthCheckExprs"]
    return HealthChecks(built["argocd-cm"]["data"], {entry["kind"]: entry for entry in expressions})


@pytest.mark.programs
def test_every_kind_has_both_checks(checks: HealthChecks) -> None:
    assert {key.partition("_")[2] for key in checks.lua} == checks.cel.keys() >= {*REPORTING, *SHIPPED}


def first_examples(namespace: str) -> list[Json]:
    """The first object of each kind on its page."""
    kinds = ("ScheduledMachine", *SHIPPED)
    found = (next(obj for obj in manifests_of(DOCS / f"{kind.lower()}.md") if obj["kind"] == kind) for kind in kinds)
    return [{**obj, "metadata": {"name": "new", "namespace": namespace}} for obj in found]


@pytest.mark.contract("C9")
@pytest.mark.programs
def test_an_object_that_no_controller_has_seen_is_in_progress_and_a_script_can_give_its_verdict(
    own_control_plane: Callable[..., ControlPlane], checks: HealthChecks
) -> None:
    api = own_control_plane(audit=False, controller_manager=False).api
    namespace = make_namespace(api, "unseen")

    def read(obj: Json) -> Any:
        return read_provider(json.dumps(obj).encode(), name="new", generation=1)

    for example in first_examples(namespace):
        created = api.create(example)
        assert checks.argo(created) == "Progressing"
        if example["kind"] in WITH_DEFAULT_VERDICT:
            assert "status" not in created
        else:
            assert (created["status"], checks.flux(created)) == ({"observedGeneration": -1}, "in progress")
        if example["kind"] in SHIPPED:
            assert read(created).reason == "StatusActiveMissing"
            for active in (False, True):
                found = read(api.patch_status(SCHEDULE[0], example["kind"], "new", namespace, {"active": active}))
                assert (found.active, found.display.observed_generation) == (active, None)


@pytest.mark.long
@pytest.mark.programs
def test_helm_waits_for_a_controller(own_control_plane: Callable[..., ControlPlane], tmp_path: Path) -> None:
    plane = own_control_plane(audit=False, controller_manager=False)
    install(plane, definitions=False)
    namespace = make_namespace(plane.api, "helm")
    reference = {"apiVersion": SCHEDULE[0], "kind": SCHEDULE[1], "name": "web"}
    own = [schedule("web", namespace, {}), machine("web", namespace, schedule=reference)]
    (tmp_path / "templates").mkdir()
    (tmp_path / "Chart.yaml").write_text(yaml.safe_dump({"apiVersion": "v2", "name": "web", "version": "1.0.0"}))

    def helm(objects: list[Json], timeout: str) -> None:
        (tmp_path / "templates" / "all.yaml").write_text(yaml.safe_dump_all(objects))
        flags = [f"--namespace={namespace}", f"--kubeconfig={plane.admin_kubeconfig}", f"--timeout={timeout}"]
        run(HELM.find(), "upgrade", "--install", "web", tmp_path, "--wait", *flags)

    every_kind = first_examples(namespace)
    with pytest.raises(ReleaseError, match="InProgress") as waiting:
        helm(every_kind, "10s")
    assert all(obj["kind"] in str(waiting.value) for obj in every_kind if obj["kind"] not in WITH_DEFAULT_VERDICT)
    with ManagerProcess(plane):
        helm(own, "60s")


@pytest.mark.usefixtures("manager")
@pytest.mark.programs
def test_health_follows_a_machine_and_its_schedule(api: Api, namespace: str, checks: HealthChecks) -> None:
    def health(kind: tuple[str, str], reason: str, condition: str = "Ready", name: str = "web") -> tuple[str, str]:
        def reported() -> Json:
            obj = api.get(*kind, name, namespace)
            status = obj.get("status", {})
            assert status.get("observedGeneration") == obj["metadata"]["generation"]
            assert (condition, reason) in [(each["type"], each["reason"]) for each in status["conditions"]]
            return obj

        obj = eventually(reported, 30, what=reason)
        return checks.argo(obj), checks.flux(obj)

    reference = {"apiVersion": SCHEDULE[0], "kind": SCHEDULE[1], "name": "web"}
    created = api.create(machine("web", namespace, schedule=reference, gracefulShutdownTimeout="1h"))
    assert checks.argo(created) == "Progressing"
    assert health(MACHINE, "ProviderNotFound") == ("Progressing", "in progress")

    assert checks.argo(api.create(schedule("web", namespace, {"timezone": "Europe/Berln"}))) == "Progressing"
    assert health(SCHEDULE, "InvalidSpec") == ("Degraded", "failed")
    assert health(MACHINE, "ProviderNotReady") == ("Degraded", "in progress")

    assert checks.argo(api.patch(*SCHEDULE, "web", namespace, {"spec": {"timezone": "UTC"}})) == "Progressing"
    assert health(SCHEDULE, "WindowClosed") == health(MACHINE, "ScheduleInactive") == ("Healthy", "current")

    api.patch(*SCHEDULE, "web", namespace, {"spec": ALWAYS})
    assert health(MACHINE, "MachineCreated") == ("Progressing", "in progress")
    ready = {"type": "Ready", "status": "True", "reason": "Ready", "message": ""}
    ready["lastTransitionTime"] = created["metadata"]["creationTimestamp"]
    api.patch_status(*MACHINES, "web", namespace, {"nodeRef": {"name": "node"}, "conditions": [ready]})
    assert health(MACHINE, "MachineReady") == ("Healthy", "current")

    assert checks.argo(api.patch(*MACHINE, "web", namespace, {"spec": {"enabled": False}})) == "Progressing"
    assert health(MACHINE, "GracePeriodActive") == ("Healthy", "current")

    api.patch(*MACHINE, "web", namespace, {"metadata": {"annotations": {"cluster.x-k8s.io/paused": ""}}})
    assert health(MACHINE, "Paused", "Paused") == ("Suspended", "current")
    api.patch(*MACHINE, "web", namespace, {"metadata": {"annotations": None}})

    unknown = {"apiVersion": BOOTSTRAP[0], "kind": "NotInstalled", "spec": {}}
    api.create(machine("broken", namespace, schedule=reference, bootstrapSpec=unknown))
    assert health(MACHINE, "MachineCreationFailed", name="broken") == ("Degraded", "failed")


@pytest.mark.programs
async def test_health_follows_a_set(fivespot_cluster, checks: HealthChecks) -> None:
    def health() -> tuple[str, str]:
        obj = {"apiVersion": SETS.api_version, "kind": SETS.kind, **lab.checker.objects(SETS)[0]}
        return checks.argo(obj), checks.flux(obj)

    async with running_lab(fivespot_cluster) as lab:
        await lab.create(hosts("ab"), wait=5)
        assert health() == ("Progressing", "in progress")
        await asyncio.sleep(120)
        assert health() == ("Healthy", "current")
        await lab.edit(hosts=hosts("a"))
        assert (health(), lab.status["removing"]) == (("Healthy", "current"), 1)
        await lab.edit(hosts=[{"name": "c", "infrastructure": {"create": "Invalid"}}], wait=300)
        assert health() == ("Degraded", "failed")


@pytest.mark.programs
@pytest.mark.virtual_time
async def test_health_follows_a_capacity(checks: HealthChecks) -> None:
    async def health() -> tuple[str, str]:
        obj = await w.get(SCHEDULED_CAPACITIES)
        return checks.argo(obj), checks.flux(obj)

    async with running() as w:
        await w.change(POOLS, status={"replicas": 5, "readyReplicas": 5})
        assert await health() == ("Healthy", "current")
        await w.says(active=False)
        assert await health() == ("Progressing", "in progress")
        await asyncio.sleep(660)
        assert await health() == ("Degraded", "failed")


@pytest.mark.usefixtures("manager")
@pytest.mark.parametrize("options", [["--server-side"], []], ids=["server-side", "client-side"])
def test_no_kind_differs_from_its_manifest_after_a_reconcile(
    api: Api, kubectl: Callable[..., str], namespace: str, options: list[str]
) -> None:
    """The examples of each kind's page, whose lists would show a default that the schema fills in."""
    pages: dict[Path, str] = {DOCS / f"{kind.lower()}.md": kind for kind in ("ScheduledMachine", *SHIPPED)}
    pages[DOCS / "overrides.md"] = SCHEDULE[1]
    examples = [obj for page, kind in pages.items() for obj in manifests_of(page) if obj["kind"] == kind]
    assert {obj["kind"] for obj in examples} == set(pages.values())
    for number, obj in enumerate(examples):
        obj["metadata"] = {"name": f"example-{number}", "namespace": namespace}
    manifest = "\n".join(map(json.dumps, examples))
    kubectl("apply", *options, "-f", "-", stdin=manifest)

    def without_drift() -> bool:
        kinds = {(obj["apiVersion"], obj["kind"]) for obj in examples}
        assert all("conditions" in obj.get("status", {}) for kind in kinds for obj in api.list(*kind, namespace))
        try:
            return kubectl("diff", *options, "-f", "-", stdin=manifest) == ""
        except KubectlFailed as error:
            # A status that is written between kubectl's read and its dry run shows as a difference too.
            raise AssertionError(error) from error

    eventually(without_drift, 60, what="every example is reconciled")
