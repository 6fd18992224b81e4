"""``Operator``: the settings that its program runs with, and how its manifests fit together."""

from __future__ import annotations

import subprocess
import sys
from functools import wraps

import pytest

from fivespot import _program
from fivespot.operator import Operator
from fivespot.runtime import Key, Resource
from fivespot.runtime.crd import CrdVersion, crd
from fivespot.runtime.models import CustomResource, Status
from fivespot.runtime.operator import controller_for
from fivespot.runtime.resources import CONFIG_MAPS, PODS, SECRETS
from fivespot.runtime.webhooks import Webhooks

BELLS = Resource("example.com", "v1", "bells", "Bell")


class Bell(CustomResource):
    status: Status = Status()


DEFINITION = crd(group=BELLS.group, kind="Bell", plural="bells", versions=[CrdVersion("v1", Bell)])


async def nothing(*_) -> None:
    pass


def by_kind(operator, **options):
    return {each["kind"]: each for each in operator.manifests("bells:1", **options)}


@pytest.fixture
def started(monkeypatch):
    def start(*arguments, **environ):
        calls = []
        monkeypatch.setattr("os.environ", environ)
        monkeypatch.setattr(_program, "run", lambda setup, **options: calls.append(options))
        Operator("bells").main(arguments)
        return calls[0]

    return start


def test_in_a_pod_it_serves_and_elects_where_its_manifests_say(started) -> None:
    settings = started(KUBERNETES_SERVICE_HOST="api", POD_NAMESPACE="tower", POD_NAME="bells-1")["settings"]
    objects = by_kind(Operator("bells"), namespace="tower", with_namespace=True)
    [container] = objects["Deployment"]["spec"]["template"]["spec"]["containers"]
    ports = {each["name"]: each["containerPort"] for each in container["ports"]}
    assert ports == {"metrics": settings.serving.metrics_port, "health": settings.serving.health_port}
    assert (settings.serving.bind_address, settings.election.identity) == ("", "bells-1")
    role = objects["Role"]
    assert settings.election.key == (role["metadata"]["namespace"], *role["rules"][1]["resourceNames"])


def test_elsewhere_it_does_what_flags_say_and_they_go_before_variables(started) -> None:
    plain = started()["settings"]
    assert (plain.serving, plain.election) == (None, None)
    options = started("--health-port=9", "--enable-leader-election", "-n", "a", "-n", "b", HEALTH_PORT="7")
    serving, election = options["settings"].serving, options["settings"].election
    assert (serving.bind_address, serving.health_port, options["namespaces"]) == ("127.0.0.1", 9, ["a", "b"])
    assert election.key == Key("bells", "bells-leader")


def test_a_flag_or_a_variable_selects_the_client(started) -> None:
    runs = [started(), started("--client=kubernetes-asyncio"), started(FIVESPOT_CLIENT="kubernetes-asyncio")]
    assert [options["client"] for options in runs] == ["fivespot", "kubernetes-asyncio", "kubernetes-asyncio"]


def test_a_program_with_a_client_of_its_own_refuses_another(capsys) -> None:
    with pytest.raises(SystemExit, match="2"):
        Operator("bells").main(["--client=fivespot"], client=nothing)
    assert "--client" in capsys.readouterr().err


def test_a_flag_that_cannot_be_used_is_named(started, capsys) -> None:
    with pytest.raises(SystemExit, match="2"):
        started("--metrics-port=http")
    assert "--metrics-port: 'http' is not a port" in capsys.readouterr().err


async def test_the_role_has_what_the_controller_needs_and_no_other_write(fivespot_cluster) -> None:
    cluster, key, names = fivespot_cluster, Key("default", "a"), ["first"]

    async def reconcile(bell, context) -> None:
        context.get(SECRETS, key)
        context.event("Rung", "once")
        await context.apply(CONFIG_MAPS, {"metadata": {"name": names[0]}, "data": bell.metadata.labels})

    controller = controller_for(
        BELLS, Bell, reconcile, owns=[CONFIG_MAPS], reads=[SECRETS], finalizer="example.com/f", finalize=nothing
    )
    role = by_kind(Operator("bells", controllers=[controller]))["ClusterRole"]

    async def children_are(*wanted):
        return tuple(each.head.name for each in await cluster.client.list(CONFIG_MAPS, "default")) == wanted

    await cluster.install(DEFINITION)
    async with cluster.manager(controller, roles=[role], owner_rights=True, strict=True):
        bell = await cluster.client.apply(BELLS, key, {})
        await cluster.until(lambda: children_are("first"))
        await cluster.client.delete(BELLS, key, uid=bell.head.uid)
        await cluster.until(children_are)

    def rights(role):
        return {(*rule["resources"], verb) for rule in role["rules"] for verb in rule["verbs"]}

    needed = rights(cluster.needed_role())
    assert needed <= rights(role)
    assert {verb for _, verb in rights(role) - needed} <= {"get"}


def test_a_controller_without_a_declaration_needs_rules() -> None:
    declared = controller_for(BELLS, Bell, nothing)

    def build(context):
        return declared(context)

    with pytest.raises(ValueError, match="rights of controller build are not known"):
        Operator("bells", controllers=[build]).manifests("bells:1")
    rule = {"apiGroups": [""], "resources": ["nodes"], "verbs": ["list"]}
    assert by_kind(Operator("bells", controllers=[build], rules=[rule]))["ClusterRole"]["rules"] == [rule]
    wrapped, itself = (by_kind(Operator("bells", controllers=[each])) for each in (wraps(declared)(build), declared))
    assert wrapped == itself


def test_the_api_server_is_led_to_the_webhooks_and_trusts_them() -> None:
    webhooks = Webhooks("bells.example.com")
    webhooks.validate(BELLS, Bell)(nothing)
    webhooks.mutate(PODS, dict, configuration={"namespaceSelector": {"matchLabels": {"a": "b"}}})(nothing)
    webhooks.convert(BELLS, Bell, to="v2")(nothing)
    operator = Operator("bells", definitions=[DEFINITION], webhooks=webhooks)
    objects = by_kind(operator, namespace="tower", with_namespace=True)
    assert objects == by_kind(operator, namespace="tower", with_namespace=True)
    certificate, pod = objects["Certificate"], objects["Deployment"]["spec"]["template"]["spec"]
    [own], [foreign] = (objects[f"{verb}WebhookConfiguration"]["webhooks"] for verb in ("Validating", "Mutating"))
    conversion = objects["CustomResourceDefinition"]["spec"]["conversion"]["webhook"]
    for service in (each["clientConfig"]["service"] for each in (own, foreign, conversion)):
        assert [f"{service['name']}.{service['namespace']}.svc"] == certificate["spec"]["dnsNames"]
        assert service["name"] == objects["Service"]["metadata"]["name"]
        [target] = [
            each["targetPort"] for each in objects["Service"]["spec"]["ports"] if each["port"] == service["port"]
        ]
        assert {"name": target, "containerPort": 9443} in pod["containers"][0]["ports"]
    for kind in ("CustomResourceDefinition", "MutatingWebhookConfiguration", "ValidatingWebhookConfiguration"):
        source = objects[kind]["metadata"]["annotations"]["cert-manager.io/inject-ca-from"]
        assert source == f"tower/{certificate['metadata']['name']}"
    assert pod["volumes"][-1]["secret"]["secretName"] == certificate["spec"]["secretName"]
    assert "namespaceSelector" not in own
    assert foreign["namespaceSelector"] == {
        "matchLabels": {"a": "b"},
        "matchExpressions": [{"key": "kubernetes.io/metadata.name", "operator": "NotIn", "values": ["tower"]}],
    }


def test_installations_in_two_namespaces_keep_their_own_rights() -> None:
    first = by_kind(Operator("bells"))
    second = by_kind(Operator("bells"), namespace="tower", with_namespace=True)
    for kind in ("ClusterRole", "ClusterRoleBinding"):
        assert first[kind]["metadata"]["name"] == "bells" != second[kind]["metadata"]["name"]
    assert second["ClusterRoleBinding"]["roleRef"]["name"] == second["ClusterRole"]["metadata"]["name"]


def test_every_name_can_be_imported_and_pydantic_is_loaded_only_for_its_models() -> None:
    code = """
import sys
from fivespot.operator import SECRETS, Operator, controller_for
Operator("bells", controllers=[controller_for(SECRETS, dict, print)])
assert "pydantic" not in sys.modules
from fivespot.operator import *
from fivespot.operator import crd
from fivespot.runtime import resources
assert callable(crd) and set(resources.__all__) <= globals().keys()
assert not {"kubernetes_asyncio", "aiohttp"} & sys.modules.keys()
"""
    subprocess.run([sys.executable, "-c", code], check=True)
