"""What ``fivespot connect`` prints, and when it refuses. Every kubeconfig leads to the embedded server here."""

import base64
import json
import os
from pathlib import Path

import pytest
import trustme
import yaml

from fivespot.cli.shared.cluster import flags
from fivespot.runtime import ConfigError, TransportError
from fivespot.runtime.client.kubeconfig_context import select_context
from fivespot.runtime.resources import CONFIG_MAPS, SECRETS
from fivespot.testing.clusterapi import SIMULATED_REMOTE, install_definitions
from harness import MANIFESTS
from support.kubeconfigs import AUTHORITY, certificate_user, encoded, kubeconfig, piped


@pytest.fixture(autouse=True)
def use(rig, tmp_path, monkeypatch):
    """Install k0smotron's kinds. The value is a function that replaces the user's kubeconfig."""

    def write(*user, **cluster):
        (tmp_path / "config").write_text(json.dumps(kubeconfig(*user, **cluster)))

    rig.do(install_definitions(rig.client, [SIMULATED_REMOTE]))
    rig.wait(1)
    monkeypatch.setenv("KUBECONFIG", str(tmp_path / "config"))
    write()
    return write


def connect_line(options=""):
    """Return the command, which names the user's own kubeconfig unless the options name another."""
    source = "" if "--workload-" in options else f"--workload-kubeconfig {os.environ['KUBECONFIG']}"
    return f"connect lab {source} {options}"


def printed(rig, options=""):
    items = rig.json(connect_line(options))["items"]
    return {each["metadata"]["name"] if each["kind"] == "Secret" else each["kind"]: each for each in items}


def stored_kubeconfig(objects):
    return yaml.safe_load(base64.b64decode(objects["lab-kubeconfig"]["data"]["value"]))


def test_clusterctl_moves_the_stand_in_for_the_control_plane(rig):
    assert "clusterctl.cluster.x-k8s.io" in printed(rig)["CustomResourceDefinition"]["metadata"]["labels"]


def test_it_stores_one_certificate_without_files_other_users_or_the_key_of_the_ca(rig, use, tmp_path):
    user = certificate_user()
    (tmp_path / "admin.key").write_bytes(base64.b64decode(user["client-key-data"]))
    (tmp_path / "ca.pem").write_bytes(AUTHORITY.private_key_pem.bytes() + AUTHORITY.cert_pem.bytes())
    in_files = user | {"client-key-data": None, "client-key": "admin.key", "token": "spare"}
    use(in_files, **{"certificate-authority-data": None, "certificate-authority": "ca.pem"})
    objects = printed(rig)
    assert [each["user"] for each in stored_kubeconfig(objects)["users"]] == [user]
    assert base64.b64decode(objects["lab-ca"]["data"]["tls.crt"]) == AUTHORITY.cert_pem.bytes()
    assert list(yaml.safe_load_all(rig.run(connect_line()).stdout)) == list(objects.values())
    assert rig.of(SECRETS, "lab-ca").find() is None


@pytest.mark.parametrize(
    "user", [{"token": "hunter22"}, {"exec": {"command": "login"}}, certificate_user() | {"as": "ana"}]
)
def test_a_login_that_the_providers_cannot_use_is_refused_unless_the_secrets_are_left_out(rig, use, user):
    use(user)
    assert "--workload-kubeconfig" in rig.refusal(connect_line())
    assert "Secret" not in {each["kind"] for each in printed(rig, "--only shared --only cluster").values()}


@pytest.mark.parametrize("server", ["https://127.0.0.1:6443", "https://localhost:6443", "https://example.com/k8s/c-1"])
def test_an_address_that_no_server_can_join_needs_an_endpoint_which_later_runs_keep(rig, use, server):
    use(server=server)
    assert "--endpoint" in rig.refusal(connect_line())
    rig.api.create(printed(rig, "--endpoint [2001:db8::1]:8443")["Cluster"])
    assert stored_kubeconfig(printed(rig))["clusters"][0]["cluster"]["server"] == "https://[2001:db8::1]:8443"


@pytest.mark.parametrize("endpoint", ["api.example.com", "api.example.com:port", "http://api.example.com:80", ":6443"])
def test_a_malformed_endpoint_is_refused(rig, endpoint):
    assert "HOST:PORT" in rig.refusal(f"connect lab --endpoint {endpoint}")


def test_the_endpoint_that_kubeadm_publishes_outranks_the_users_tunnel(rig, use):
    use(server="https://127.0.0.1:16443")
    data = {"kubeconfig": json.dumps(kubeconfig(server="https://api.example.com:6443"))}
    rig.do(
        rig.client.create(CONFIG_MAPS, {"metadata": {"name": "cluster-info"}, "data": data}, namespace="kube-public")
    )
    try:
        assert printed(rig)["Cluster"]["spec"]["controlPlaneEndpoint"] == {"host": "api.example.com", "port": 6443}
    finally:
        rig.of(CONFIG_MAPS, "cluster-info", "kube-public").delete()


@pytest.mark.parametrize(
    ("answers", "authority", "host"),
    [(False, AUTHORITY, "192.0.2.10"), (True, AUTHORITY, "192.0.2.77"), (False, trustme.CA(), None)],
    ids=["wrong guess", "right guess", "another cluster"],
)
def test_an_address_that_kubeadm_has_guessed_wrongly_is_replaced(rig, tmp_path, monkeypatch, answers, authority, host):
    user, guessed = certificate_user(), "https://192.0.2.77:6443"
    cluster = {"server": guessed, "certificate-authority-data": encoded(authority.cert_pem.bytes())}
    (tmp_path / "made.conf").write_text(json.dumps(kubeconfig(user, **cluster)))
    reach = flags.connect

    async def connect(*, kubeconfig, **others):
        if kubeconfig == str(tmp_path / "made.conf") and not answers:
            raise ConfigError("no route") from TransportError("no route")
        return await reach(**others)

    monkeypatch.setattr(flags, "connect", connect)
    given = f"--workload-kubeconfig {tmp_path / 'made.conf'}"
    if host is None:
        assert "no route" in rig.refusal(f"connect lab {given}")
    else:
        stored = stored_kubeconfig(printed(rig, given))
        assert (stored["clusters"][0]["cluster"]["server"], stored["users"][0]["user"]) == (
            f"https://{host}:6443",
            user,
        )


@pytest.mark.parametrize("name", ["lab-ca", "lab-kubeconfig", "RemoteCluster", "Cluster"])
@pytest.mark.parametrize("options", ["", "--only secrets"])
def test_an_object_of_somebody_else_is_never_printed_over(rig, name, options):
    foreign = printed(rig)[name]
    del foreign["metadata"]["annotations"]
    rig.api.create(foreign)
    assert name in rig.refusal(connect_line(options))


def test_its_own_secret_is_printed_again_until_it_holds_a_real_key(rig):
    objects = printed(rig)
    rig.api.create(objects["lab-ca"])
    assert printed(rig) == objects
    rig.of(SECRETS, "lab-ca").patch(stringData={"tls.key": AUTHORITY.private_key_pem.bytes().decode()})
    assert "tls.key" in rig.refusal(connect_line())


def test_the_certificate_of_another_user_is_replaced_only_by_one_that_is_named(rig, tmp_path):
    rig.api.create(printed(rig)["lab-kubeconfig"])
    rig.of(SECRETS, "lab-kubeconfig").annotate({"5spot.finos.org/stored-user": "revocable"})
    assert "revocable" in rig.refusal(f"connect lab --workload-context {kubeconfig()['current-context']}")
    assert "Cluster" in printed(rig, "--only cluster")
    assert "lab-kubeconfig" in printed(rig, f"--workload-kubeconfig {tmp_path / 'config'}")


@pytest.mark.parametrize(
    "options",
    [
        "--workload-kubeconfig {pipe}",
        "--kubeconfig {pipe} --workload-context {context}",
        "--kubeconfig {pipe} --workload-kubeconfig {pipe}",
    ],
)
def test_a_kubeconfig_may_come_from_a_pipe(rig, monkeypatch, options):
    user, reach = certificate_user(), flags.connect

    async def connect(*, kubeconfig, **others):
        if kubeconfig:  # Each real connection reads it too.
            select_context([Path(kubeconfig)], None)
        return await reach(**others)

    monkeypatch.setattr(flags, "connect", connect)
    with piped(json.dumps(kubeconfig(user))) as pipe:
        objects = printed(rig, options.format(pipe=pipe, context=kubeconfig()["current-context"]))
    assert stored_kubeconfig(objects)["users"][0]["user"] == user


def test_an_empty_pipe_is_refused_and_not_replaced_by_the_users_own_certificate(rig):
    with piped("") as pipe:
        assert "empty" in rig.refusal(f"connect lab --workload-kubeconfig {pipe}")


@pytest.mark.parametrize("options", ["", "--only secrets", "--kubeconfig {own}"])
def test_the_users_own_key_is_not_printed_unless_it_is_named(rig, options):
    assert "--workload-kubeconfig" in rig.refusal(f"connect lab {options.format(own=os.environ['KUBECONFIG'])}")


def test_the_parts_without_a_secret_need_no_named_kubeconfig(rig):
    kinds = {each["kind"] for each in rig.json("connect lab --only shared --only cluster")["items"]}
    assert ("Cluster" in kinds, "Secret" in kinds) == (True, False)


def test_the_namespace_and_the_users_roles_are_printed_only_if_they_are_asked_for(rig):
    assert {"Namespace", "Role"}.isdisjoint(printed(rig))
    namespace, *roles = rig.json("connect lab -n new --only user --only namespace")["items"]
    assert (namespace["kind"], namespace["metadata"]["name"]) == ("Namespace", "new")
    assert roles == list(yaml.safe_load_all((MANIFESTS / "users/cluster-api.yaml").read_text()))

    for each in (namespace, *roles):
        rig.api.create(each)
    assert rig.json("connect other -n new --only user --only namespace")["items"] == [namespace, *roles]


def test_a_namespace_that_somebody_else_has_made_is_left_out_with_a_warning(rig):
    result = rig.run("connect lab --only namespace --only shared")
    kinds = [each["kind"] for each in yaml.safe_load_all(result.stdout)]
    assert (kinds[0], rig.namespace in result.stderr) == ("CustomResourceDefinition", True)
