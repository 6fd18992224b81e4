"""The Helm chart, rendered by helm and compared with what kustomize renders. The proof ``install`` runs the result."""

from __future__ import annotations

import functools
import os
import re
import subprocess
import sys
from collections.abc import Iterable
from ipaddress import ip_address, ip_network
from pathlib import Path
from typing import Any

import pytest
import yaml

from controlplane import build, kubernetes_version
from fivespot import __version__
from fivespot.cli.setup.manager.flags import manager
from fivespot.manager.options import CONTROLLERS, FLEET_CONTROLLERS
from fivespot.manager.prometheus_options import prometheus_endpoints
from fivespot.schedule.market.catalog import Catalog
from harness import MANIFESTS
from release.chart import CHART, LAYOUTS, NAMESPACE, layout_values, outdated, render
from release.programs import HELM, ReleaseError, run

Json = dict[str, Any]
Objects = dict[str, Json]

KEEP = {"helm.sh/resource-policy": "keep"}
KEPT_KINDS = {"CustomResourceDefinition", "ValidatingAdmissionPolicy", "ValidatingAdmissionPolicyBinding"}


def by_name(bodies: Iterable[Json]) -> Objects:
    objects: Objects = {}
    for body in bodies:
        name = f"{body['kind']}/{body['metadata']['name']}"
        assert name not in objects
        objects[name] = body
    return objects


def chart(namespace: str = NAMESPACE, **values: Any) -> Objects:
    return by_name(body for bodies in render(values, namespace).values() for body in bodies)


@functools.cache
def customized() -> Objects:
    return chart("platform", **yaml.safe_load((CHART / "ci" / "custom-values.yaml").read_text()))


def pod(deployment: Json) -> Json:
    spec: Json = deployment["spec"]["template"]["spec"]
    return spec


def flags(deployment: Json) -> Json:
    """Parse the container's arguments as the manager does, except for files, which exist only in the pod."""
    command, *arguments = pod(deployment)["containers"][0]["args"]
    assert command == "manager"
    parsed, rest, _ = manager.make_parser(manager.context_class(manager)).parse_args(arguments)
    assert not rest
    return parsed


def granted(objects: Objects, account: str) -> set[str]:
    """Return the resources on which an account has any right."""
    bindings = [body for body in objects.values() if account in [each["name"] for each in body.get("subjects", ())]]
    roles = [objects["{kind}/{name}".format(**binding["roleRef"])] for binding in bindings]
    return {resource for role in roles for rule in role.get("rules", ()) for resource in rule["resources"]}


def test_helm_reports_the_release_that_was_asked_for() -> None:
    asked = os.environ.get("FIVESPOT_HELM_VERSION") or HELM.version
    # A Helm that is built from its Go module does not know its patch number.
    minor = asked.rpartition(".")[0]
    assert run(HELM.find(), "version", "--short").startswith(f"v{minor}")


def test_the_generated_files_are_up_to_date() -> None:
    assert [str(path.relative_to(MANIFESTS)) for path, _ in outdated()] == [], "run ./dev manifests"


def test_the_chart_has_the_version_of_the_package_and_passes_lint() -> None:
    metadata = yaml.safe_load((CHART / "Chart.yaml").read_text())
    assert metadata["version"] == metadata["appVersion"] == __version__
    run(HELM.find(), "lint", "--strict", f"--kube-version={kubernetes_version()}", CHART)


@pytest.mark.parametrize("layout", [pytest.param("", id="combined"), *LAYOUTS])
def test_the_chart_and_the_kustomization_render_the_same_objects(layout: str) -> None:
    namespace = LAYOUTS.get(layout, NAMESPACE)
    text = run(build(kubernetes_version()).kubectl, "kustomize", MANIFESTS / layout)
    kustomized = by_name(yaml.load_all(text, yaml.CSafeLoader))
    rendered = chart(namespace, **(layout_values(layout) if layout else {}))
    # Helm needs the namespace before it installs, and only Helm reads the annotation.
    del kustomized[f"Namespace/{namespace}"]
    if layout == "agent":
        del kustomized[f"Namespace/{NAMESPACE}"]
    for body in rendered.values():
        if body["kind"] in KEPT_KINDS and layout != "agent":
            annotations = body["metadata"].pop("annotations")
            assert {key: annotations.pop(key) for key in KEEP} == KEEP
            body["metadata"] |= {"annotations": annotations} if annotations else {}
    assert rendered.keys() == kustomized.keys()
    for name, body in rendered.items():
        assert body == kustomized[name], name


def test_the_monitoring_objects_are_those_of_the_manifests() -> None:
    objects = chart(monitoring={"serviceMonitor": True, "prometheusRule": True, "dashboard": True})
    folder = MANIFESTS / "monitoring"
    texts = ((folder / f"{name}.yaml").read_text() for name in ("service-monitor", "prometheus-rule"))
    written = by_name(body for text in texts for body in yaml.safe_load_all(text))
    assert {name: objects.get(name) for name in written} == written
    assert objects["ConfigMap/5spot-dashboard"]["data"]["fivespot.json"] == (folder / "dashboard.json").read_text()


def test_nothing_refers_to_the_default_namespace_or_account_once_they_are_changed() -> None:
    objects = {name: body for name, body in customized().items() if body["kind"] != "CustomResourceDefinition"}
    assert [name for name, body in objects.items() if "5spot-system" in str(body)] == []
    assert [name for name, body in objects.items() if re.search("5spot-(controller|fleet)", str(body))] == []
    [condition] = objects["ValidatingAdmissionPolicy/scheduledmachine-controller"]["spec"]["matchConditions"]
    assert "['system:serviceaccount:platform:machines', 'system:serviceaccount:team-b:own']" in condition["expression"]


@pytest.mark.contract("B13.6")
def test_the_owners_role_is_never_installed_without_its_policy() -> None:
    role, binding = "ClusterRole/5spot-owner", "ValidatingAdmissionPolicyBinding/scheduledmachine-owner"
    usual = chart()
    assert {role, binding} <= usual.keys()
    assert not {role, binding} & chart(admissionPolicies={"install": False}).keys()
    assert {role, binding} & chart(rbac={"clusterRoles": False}, namespaces=["a"]).keys() == {binding}
    assert "ClusterRole/spot-owner" in customized()
    assert usual[role]["rules"][1] == usual["ClusterRole/5spot-view"]["rules"][1], "it reads every kind of schedule"


def test_split_deployments_run_each_controller_once_and_share_no_lease() -> None:
    machines, providers = (flags(customized()[f"Deployment/spot-{name}"]) for name in ("controller", "providers"))
    assert machines["controllers"] == ["scheduledmachine"]
    assert set(providers["controllers"][0].split(",")) == set(CONTROLLERS) - {"scheduledmachine"}
    assert machines["lease_name"] != providers["lease_name"]


def test_split_providers_cannot_touch_machines_and_the_machine_controller_cannot_write_verdicts() -> None:
    machines, providers = granted(customized(), "machines"), granted(customized(), "spot-providers")
    assert {"machines", "scheduledmachines", "racks"} <= machines - providers
    assert {"manualschedules/status", "configmaps"} <= providers - machines


def rules_of(objects: Objects, account: str) -> set[str]:
    bindings = [body for body in objects.values() if account in [each["name"] for each in body.get("subjects", ())]]
    roles = [objects["{kind}/{name}".format(**binding["roleRef"])] for binding in bindings]
    return {str(rule) for role in roles for rule in role.get("rules", ())}


@pytest.mark.parametrize("values", [{}, {"layout": "split"}, {"namespaces": ["a"]}])
def test_the_fleet_has_its_own_account_and_lease_and_changes_nothing_for_the_machine_controller(values: Json) -> None:
    targets = {"capacityGroups": ["pools.example.com"], "scaleTargets": ["deployments.apps"]}
    objects, without = chart(**values, fleet=targets), chart(**values, fleet={"enabled": False})
    assert "Deployment/5spot-fleet" not in without
    assert objects["Deployment/5spot-controller"] == without["Deployment/5spot-controller"]
    assert rules_of(objects, "5spot-controller") == rules_of(without, "5spot-controller")
    given = flags(objects["Deployment/5spot-fleet"])
    assert given["controllers"] == [",".join(FLEET_CONTROLLERS)]
    assert (given["lease_name"], given["capacity_groups"]) == ("5spot-fleet-leader", ["banlieue.io,pools.example.com"])
    resources = granted(objects, pod(objects["Deployment/5spot-fleet"])["serviceAccountName"])
    assert {"machinedeployments/scale", "deployments/scale"} <= resources
    assert not {"machines", "secrets", "scheduledmachines/status"} & resources
    [rule] = objects["ValidatingAdmissionPolicy/scheduledcapacity-controller"]["spec"]["matchConstraints"][
        "resourceRules"
    ]
    assert "pools.example.com" in rule["apiGroups"]


@pytest.mark.parametrize(
    "values",
    [
        {"crds": {"install": False}},
        {"admissionPolicies": {"install": False}},
        {"namespaces": ["a"], "rbac": {"clusterRoles": False}},
    ],
)
def test_a_release_that_does_not_install_what_the_fleet_needs_has_none_unless_it_asks(values: Json) -> None:
    assert "Deployment/5spot-fleet" not in chart(**values)
    assert "Deployment/5spot-fleet" in chart(**values, fleet={"enabled": True})


def test_a_cluster_with_5_spots_capacities_gets_nothing_of_either_kind_also_where_the_chart_is_only_rendered() -> None:
    def rendered(*kinds: str) -> str:
        served = [f"--api-versions=5spot.finos.org/v1alpha1/{kind}" for kind in kinds]
        return run(HELM.find(), "template", CHART, f"--kube-version={kubernetes_version()}", *served)

    # The owners' policy names the fleet's account among those that it leaves alone, whether that exists or not.
    assert not re.search("scheduledcapacit|(?<!:)5spot-fleet|name: scheduledmachineset", rendered("ScheduledCapacity"))
    assert rendered("ScheduledCapacity", "ScheduledMachineSet") == rendered()


def test_values_that_are_reused_from_a_release_without_the_fleet_render_the_same() -> None:
    assert chart(fleet=None, extraManagers=None, admissionPolicies={"extraFleetAccounts": None}) == chart()


def test_extra_arguments_of_the_machine_controller_do_not_reach_the_fleet_but_a_dry_run_does() -> None:
    given = flags(chart(extraArgs=["--lease-name=ours", "--dry-run"])["Deployment/5spot-fleet"])
    assert (given["lease_name"], given["dry_run"]) == ("5spot-fleet-leader", True)


def test_the_choice_of_a_client_reaches_every_manager() -> None:
    deployments = [body for body in customized().values() if body["kind"] == "Deployment"]
    assert {flags(body).get("client") for body in deployments} == {"kubernetes-asyncio"}


def test_the_default_time_to_become_ready_reaches_the_fleet() -> None:
    assert flags(chart(limits={"readyTimeout": "1h"})["Deployment/5spot-fleet"])["ready_timeout"] == "1h"


def test_extra_managers_share_no_lease_account_or_namespace_and_are_all_restricted() -> None:
    values = {"namespaces": ["a"], "extraManagers": {"east": ["b", "c"]}, "calendarNamespaces": ["c"]}
    bodies = [body for bodies in render({**values, "serviceAccount": {"name": "own"}}).values() for body in bodies]
    places = {(body["kind"], body["metadata"].get("namespace"), body["metadata"]["name"]): body for body in bodies}
    assert len(places) == len(bodies)
    found = {}
    for deployment in (body for body in bodies if body["kind"] == "Deployment"):
        given, account = flags(deployment), pod(deployment)["serviceAccountName"]
        bindings = [body for body in bodies if account in [each["name"] for each in body.get("subjects", ())]]
        bound = {body["metadata"].get("namespace") for body in bindings} - {None, NAMESPACE}
        assert bound == set(given["namespaces"][0].split(","))
        policy = "scheduledcapacity-controller" if "fleet" in account else "scheduledmachine-controller"
        assert f":{account}'" in str(places["ValidatingAdmissionPolicy", None, policy]["spec"]["matchConditions"])
        found[account] = (given.get("lease_name"), given["namespaces"], given.get("calendar_namespaces"))
    assert {
        account: [each for each in settings if isinstance(each, str | list)] for account, settings in found.items()
    } == {
        "own": [["a"]],
        "5spot-fleet": ["5spot-fleet-leader", ["a"]],
        "5spot-east-controller": ["5spot-east-leader", ["b,c"], ["c"]],
        "5spot-east-fleet": ["5spot-east-fleet-leader", ["b,c"]],
    }


def test_access_to_workload_clusters_goes_to_the_machine_controller_of_its_namespace_alone() -> None:
    access = {
        "namespaces": ["b"],
        "servers": ["https://hosted.example.com:30443"],
        "egress": {"ports": [{"port": 30443}]},
    }
    objects = chart(layout="split", namespaces=["a"], extraManagers={"east": ["b"]}, workloadAccess=access)
    deployments = {body["metadata"]["name"]: body for body in objects.values() if body["kind"] == "Deployment"}
    assert [name for name in deployments if "secrets" in granted(objects, name)] == ["5spot-east-controller"]
    assert [name for name in deployments if "30443" in str(objects[f"NetworkPolicy/{name}"])] == [
        "5spot-east-controller"
    ]
    assert [name for name, body in deployments.items() if "workload" in str(flags(body))] == ["5spot-east-controller"]
    assert flags(deployments["5spot-east-controller"])["workload_servers"] == access["servers"]


def test_providers_that_do_not_run_get_no_rights() -> None:
    resources = granted(chart(providers=["manualschedule"]), "5spot-controller")
    assert {name for name in resources if name.endswith("schedules/status")} == {"manualschedules/status"}


def test_a_large_limit_is_not_written_with_an_exponent() -> None:
    assert flags(customized()["Deployment/spot-controller"])["max_deletions_per_minute"] == "1000000"


@pytest.mark.parametrize("name", ["spot-controller", "spot-providers"])
def test_every_file_that_a_manager_reads_is_mounted_and_no_other(name: str) -> None:
    [container] = pod(customized()[f"Deployment/{name}"])["containers"]
    settings = [*container["args"], *(variable.get("value", "") for variable in container["env"])]
    read = {setting.partition("/etc/fivespot/")[2].partition("/")[0] for setting in settings} - {""}
    assert {mount["name"] for mount in container["volumeMounts"]} == {"tmp", *read}


def test_a_proxy_from_a_secret_is_not_used_for_the_api_server() -> None:
    variable = {"name": "HTTPS_PROXY", "valueFrom": {"secretKeyRef": {"name": "proxy", "key": "url"}}}
    [container] = pod(chart(extraEnv=[variable])["Deployment/5spot-controller"])["containers"]
    assert {"name": "NO_PROXY", "value": "$(KUBERNETES_SERVICE_HOST),.svc,.cluster.local"} in container["env"]


def test_with_cidrs_and_without_peers_only_the_probes_are_open_to_any_address() -> None:
    policy = customized()["NetworkPolicy/spot-controller"]["spec"]
    assert all(rule.get("to") for rule in policy["egress"])
    assert policy["ingress"] == [{"ports": [{"protocol": "TCP", "port": 8081}]}]


@pytest.mark.parametrize(("address", "allowed"), [("169.254.25.10", True), ("198.51.100.53", False)])
def test_dns_reaches_a_cache_on_the_node_and_no_other_address(address: str, allowed: bool) -> None:
    policies = [body for body in chart(messages={"secret": "urls"}).values() if body["kind"] == "NetworkPolicy"]
    assert len(policies) == 3
    for policy in policies:
        rules = [rule for rule in policy["spec"]["egress"] if {"protocol": "UDP", "port": 53} in rule["ports"]]
        blocks = [peer["ipBlock"]["cidr"] for rule in rules for peer in rule["to"] if "ipBlock" in peer]
        assert any(ip_address(address) in ip_network(block) for block in blocks) == allowed


def test_the_documented_values_for_openshift_leave_nothing_that_it_rejects() -> None:
    objects = chart(**yaml.safe_load((CHART / "ci" / "openshift-values.yaml").read_text()))
    [endpoint] = objects["ServiceMonitor/5spot-controller"]["spec"]["endpoints"]
    assert endpoint["authorization"] == {"credentials": {"name": "metrics-reader", "key": "token"}}
    assert "File" not in str(endpoint)
    dns = objects["NetworkPolicy/5spot-controller"]["spec"]["egress"][0]
    assert dns["ports"] == [{"protocol": "UDP", "port": 5353}, {"protocol": "TCP", "port": 5353}]
    assert (
        not {"runAsUser", "runAsGroup", "fsGroup"}
        & pod(objects["Deployment/5spot-controller"])["securityContext"].keys()
    )


def test_the_headers_and_parameters_of_an_endpoint_reach_the_manager() -> None:
    given = flags(customized()["Deployment/spot-providers"])
    [endpoint] = prometheus_endpoints(
        given["prometheus"], [], [], given["prometheus_header"], given["prometheus_parameter"]
    )
    assert endpoint.headers == (("X-Scope-OrgID", "team-a|shared"),)
    assert endpoint.parameters == (("dedup", "true"), ("extra_label", "team=a"), ("extra_label", "site=b c"))


@pytest.mark.parametrize(
    ("given", "served"),
    [({}, []), ({"namespaces": []}, []), ({"namespaces": ["a"]}, ["a"]), ({"namespaces": ["*"]}, ["a", "b"])],
)
def test_an_endpoint_serves_only_the_namespaces_that_it_lists(given: Json, served: list[str]) -> None:
    objects = chart(prometheus={"endpoints": {"default": {"url": "http://prometheus.invalid", **given}}})
    parsed = flags(objects["Deployment/5spot-controller"])
    [endpoint] = prometheus_endpoints(parsed["prometheus"], [], parsed.get("prometheus_namespaces", []))
    assert list(filter(endpoint.serves, "ab")) == served


@pytest.mark.parametrize("layout", ["combined", "split"])
def test_every_deployment_can_run_in_a_cluster_that_has_only_its_control_plane(layout: str) -> None:
    objects = chart(layout=layout, messages={"secret": "destinations"})
    deployments = [body for body in objects.values() if body["kind"] == "Deployment"]
    assert len(deployments) >= 3
    for each in deployments:
        assert {"key": "node-role.kubernetes.io/control-plane", "effect": "NoSchedule"} in pod(each)["tolerations"]


def test_enumerated_kinds_replace_the_wildcards() -> None:
    role = (MANIFESTS / "rbac" / "scheduledmachine-controller.yaml").read_text().replace('"*"', "named")
    resources = granted(chart(layout="split", rbac={"enumerated": role}), "5spot-controller")
    assert "named" in resources
    assert "*" not in resources


def test_the_administrator_of_a_namespace_needs_no_object_outside_of_it() -> None:
    off = {"install": False}
    objects = chart("team-b", namespaces=["team-b"], rbac={"clusterRoles": False}, crds=off, admissionPolicies=off)
    assert {body["metadata"].get("namespace") for body in objects.values()} == {"team-b"}


def test_an_extra_rule_on_several_groups_stays_within_the_namespaces() -> None:
    rule = {"apiGroups": ["apiextensions.k8s.io", ""], "resources": ["*"], "verbs": ["get"]}
    objects = chart(namespaces=["a"], rbac={"extraRules": [rule]})
    assert [body["kind"] for body in objects.values() if rule in body.get("rules", ())] == ["Role"]


def test_the_quota_counts_every_kind() -> None:
    quota = yaml.safe_load((MANIFESTS / "users" / "resource-quota.yaml").read_text())
    counted = {name.removeprefix("count/").partition(".")[0] for name in quota["spec"]["hard"]}
    assert {path.stem for path in (MANIFESTS / "crds").iterdir()} <= counted


@pytest.mark.parametrize(
    ("values", "message"),
    [
        ({"replica": 2}, "replica"),
        ({"providers": ["manual"]}, "providers: manual is not one of .*manualschedule"),
        ({"namespaces": ["a"], "metrics": {"secure": True}}, "metrics.secure: .* cluster-wide"),
        ({"namespaces": ["a"], "ui": {"enabled": True}}, "ui.enabled: .* cluster-wide"),
        ({"ui": {"actions": True}}, "ui.actions: .* ui.enabled"),
        ({"namespaces": ["a"], "calendarNamespaces": ["b"]}, "calendarNamespaces: b is not watched"),
        ({"providers": ["manualschedule"], "calendarNamespaces": ["b"]}, "calendarNamespaces: .* does not run"),
        (
            {"providers": ["manualschedule"], "prometheus": {"endpoints": {"a": {"url": "http://a"}}}},
            "prometheus.endpoints: .* does not run",
        ),
        ({**layout_values("provider"), "limits": {"shortestGrace": "5m"}}, "limits: has no effect"),
        ({"admissionPolicies": {"install": False, "extraAccounts": ["a:b"]}}, "extraAccounts: .* installs no policies"),
        ({"admissionPolicies": {"permittedKeys": None}}, "permittedKeys"),
        ({"namespaces": ["a"], "workloadAccess": {"namespaces": ["b"]}}, "workloadAccess.namespaces: .* works in b"),
        ({"workloadAccess": {"servers": ["https://a.example.com"]}}, "no effect without workloadAccess.namespaces"),
        ({"layout": "agent", "namespaces": ["a"]}, "no effect with `layout: agent`"),
        ({"extraManagers": {"east": ["a"]}}, "extraManagers: without `namespaces`"),
        ({"namespaces": ["a"], "extraManagers": {"east": ["b", "a"]}}, "extraManagers.east: .* namespace a"),
        ({"serviceAccount": {"name": "5spot-fleet"}}, "serviceAccount.name: .* 5spot-fleet"),
        ({"fleet": {"enabled": False, "scaleTargets": ["deployments.apps"]}}, "fleet.scaleTargets: .* no fleet"),
        ({"layout": "provider"}, "provider.object and provider.plural"),
        ({"rbac": {"enumerated": "roles.yaml"}}, "--set-file"),
        ({"exchangeData": "exchanges.json"}, "exchangeData"),
        ({"serviceAccount": {"name": "x'] && false || ['"}}, "serviceAccount.name"),
        ({"networkPolicy": {"apiServer": {"ports": []}}}, "apiServer.ports"),
        ({"networkPolicy": {"extraEgress": [{"ipBlock": {"cidr": "10.0.0.0/8"}}]}}, "extraEgress"),
        ({"prometheus": {"endpoints": {"a": {"url": "http://a", "egress": {"port": 9090}}}}}, "a.egress"),
        ({"networkPolicy": {"dnsPorts": []}}, "dnsPorts"),
        ({"namespaces": ["a"], "monitoring": {"tokenSecret": "t"}}, "monitoring.tokenSecret: .* not secure"),
        ({"proxy": {"https": "http://user:password@proxy"}}, "proxy.https"),
    ],
)
def test_values_that_cannot_work_are_rejected_by_name(values: Json, message: str) -> None:
    with pytest.raises(ReleaseError, match=message):
        render(values)


@pytest.mark.long
def test_exported_calendars_are_loaded_by_the_commands_of_their_page(own_control_plane, tmp_path: Path) -> None:
    plane = own_control_plane(audit=False, crds=[])
    page = (MANIFESTS.parent / "docs/schedules/exchanges.md").read_text()
    (commands,) = re.findall(r"test_chart.py -->\n```sh\n(.*?)```", page, re.DOTALL)
    (tmp_path / "manifests").symlink_to(MANIFESTS)
    path = os.pathsep.join([str(HELM.find().parent), str(Path(sys.executable).parent), os.environ["PATH"]])
    env = {"PATH": path, "KUBECONFIG": str(plane.admin_kubeconfig), "KUBECACHEDIR": str(tmp_path / "cache")}
    install = "helm install fivespot manifests/chart -n 5spot-system --create-namespace"
    script = ["bash", "-ec", f"{install}; {commands}"]
    done = subprocess.run(script, cwd=tmp_path, env=os.environ | env, capture_output=True, text=True, check=False)
    if done.returncode:
        pytest.fail(done.stderr)
    deployment = plane.api.get("apps/v1", "Deployment", "5spot-controller", NAMESPACE)
    file, container = Path(flags(deployment)["exchange_data"]), pod(deployment)["containers"][0]
    (mount,) = (each for each in container["volumeMounts"] if each["mountPath"] == str(file.parent))
    (volume,) = (each for each in pod(deployment)["volumes"] if each["name"] == mount["name"])
    data = plane.api.get("v1", "ConfigMap", volume["configMap"]["name"], NAMESPACE)["data"][file.name]
    assert sorted(Catalog.parse(data.encode()).mounted) == ["XSES", "XSHG"]


@pytest.mark.parametrize("text", ['{"code": "A"}', '[\n  {"code": "A"}\n]\n', '\ufeff[\r\n{"name": "São Paulo"}]\r\n'])
def test_exchange_data_reaches_the_pod_as_it_was_saved(text: str) -> None:
    assert chart(exchangeData=text)["ConfigMap/5spot-exchange-data"]["data"]["exchanges.json"] == text


@pytest.mark.contract("G9")
@pytest.mark.parametrize("layout", ["combined", "split"])
def test_messages_add_their_plain_manifests_to_a_release_and_change_nothing_else(layout: str) -> None:
    added = by_name(yaml.safe_load_all((MANIFESTS / "messages" / "messages.yaml").read_text()))
    without = chart(layout=layout, messages=None, contact=None)
    assert not added.keys() & without.keys()
    assert chart(layout=layout, messages={"secret": "5spot-messages"}) == without | added


def test_only_the_messages_get_their_secret_and_their_egress() -> None:
    objects = {name: body for name, body in customized().items() if body["kind"] in ("Deployment", "NetworkPolicy")}
    assert [name for name, body in objects.items() if "'destinations'" in str(body)] == ["Deployment/spot-messages"]
    assert [name for name, body in objects.items() if "2525" in str(body)] == ["NetworkPolicy/spot-messages"]
    given = flags(objects["Deployment/spot-messages"])
    assert given["owner_domains"] == ["example.com,lab.example.com"]
    assert given["contact"] == flags(objects["Deployment/spot-controller"])["contact"]


def test_one_deployment_sends_the_messages_of_all_managers_and_none_in_a_dry_run() -> None:
    rendered = render({"namespaces": ["a"], "extraManagers": {"east": ["b"]}, "messages": {"secret": "urls"}})
    ours = [body for bodies in rendered.values() for body in bodies if "messages" in body["metadata"]["name"]]
    assert [flags(body)["namespaces"] for body in ours if body["kind"] == "Deployment"] == [["a,b"]]
    assert {body["metadata"].get("namespace") for body in ours if "roleRef" in body} == {"a", "b", NAMESPACE}
    assert "Deployment/5spot-messages" not in chart(messages={"secret": "urls"}, extraArgs=["--dry-run"])
    with pytest.raises(ReleaseError, match=r"messages\.secret"):
        chart(messages={"ownerDomains": ["example.com"]})
