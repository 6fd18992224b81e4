"""In a pod, the plugin's commands choose the cluster and the namespace by the rules of client-go's clientcmd."""

from __future__ import annotations

import asyncio
import json
import os
import ssl

import pytest
import trustme

from fivespot.cli.shared.cluster.flags import ClusterFlags
from fivespot.runtime import ConfigError, connect
from support.faulty_servers import serving

HOME = ".kube/config"
OTHER = {"cluster": "other", "user": "me"}

CASES = {
    "no file": ({}, {}, ("pod", "of-the-account")),
    "POD_NAMESPACE": ({}, {"POD_NAMESPACE": "downward"}, ("pod", "downward")),
    "a cluster at home": ({HOME: {**OTHER, "namespace": "team"}}, {}, ("other", "team")),
    "a namespace at home": ({HOME: {"namespace": "team"}}, {"POD_NAMESPACE": "downward"}, ("pod", "team")),
    "a namespace in KUBECONFIG": ({"k": {"namespace": "team"}, HOME: OTHER}, {"KUBECONFIG": "k"}, ("pod", "team")),
    "KUBECONFIG is missing": ({HOME: OTHER}, {"KUBECONFIG": "k"}, ("pod", "of-the-account")),
    "no current context": ({HOME: None}, {}, ("pod", "of-the-account")),
    "a cluster without a namespace": ({HOME: OTHER}, {}, ("other", "of-the-account")),
}


async def answer(exchange):
    await exchange.answer(200, b"{}")


@pytest.fixture
async def pod(tmp_path, monkeypatch):
    """Yield two servers by name, and a function that writes a kubeconfig with a context."""
    authority, context = trustme.CA(), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    authority.issue_cert("127.0.0.1").configure_cert(context)
    account = tmp_path / "account"
    account.mkdir()
    authority.cert_pem.write_to_path(account / "ca.crt")
    (account / "token").write_text("pod")
    (account / "namespace").write_text("of-the-account")
    async with serving(answer, context) as own, serving(answer, context) as other:
        for name in [name for name in os.environ if name.startswith(("KUBE", "POD_"))]:
            monkeypatch.delenv(name)
        monkeypatch.chdir(tmp_path)
        monkeypatch.setenv("HOME", str(tmp_path))
        monkeypatch.setenv("KUBERNETES_SERVICE_HOST", "127.0.0.1")
        monkeypatch.setenv("KUBERNETES_SERVICE_PORT", str(own.port))
        monkeypatch.setattr("fivespot.runtime.client.connection.SERVICE_ACCOUNT", account)

        def write(name, selected):
            cluster = {"server": other.url, "certificate-authority": str(account / "ca.crt")}
            content = {
                "current-context": "here" if selected else "",
                "contexts": [{"name": "here", "context": selected or OTHER}],
                "clusters": [{"name": "other", "cluster": cluster}],
                "users": [{"name": "me", "user": {"token": "other"}}],
            }
            (tmp_path / name).parent.mkdir(exist_ok=True)
            (tmp_path / name).write_text(json.dumps(content))

        yield {"pod": own, "other": other}, write


@pytest.fixture(params=CASES)
def expected(request, pod, monkeypatch):
    files, environment, result = CASES[request.param]
    for name, context in files.items():
        pod[1](name, context)
    for name, value in environment.items():
        monkeypatch.setenv(name, value)
    return result


def asked(servers):
    [(name, token)] = {(name, seen.headers["authorization"]) for name, each in servers.items() for seen in each.seen}
    assert token == f"Bearer {name}"
    return name


async def namespace_of_a_command(**flags):
    async def work(session):
        return session.namespace

    return await asyncio.to_thread(ClusterFlags(**flags).run, work)


async def test_a_command_goes_there(pod, expected):
    namespace = await namespace_of_a_command()
    assert (asked(pod[0]), namespace) == expected


@pytest.mark.parametrize(
    ("flags", "words"),
    [
        ({}, "no cluster named 'typo'"),
        ({"context": "typo"}, "no context named 'typo'"),
        ({"kubeconfig": "typo"}, "typo"),
    ],
)
async def test_a_mistake_does_not_lead_to_the_cluster_of_the_pod(pod, flags, words):
    servers, write = pod
    write(HOME, {"cluster": "typo"})
    with pytest.raises(ConfigError, match=words):
        await namespace_of_a_command(**flags)
    assert not servers["pod"].seen


async def test_a_manager_keeps_to_its_service_account(pod):
    servers, write = pod
    write(HOME, OTHER)
    async with await connect() as connection:
        await connection.check()
    assert asked(servers) == "pod"
