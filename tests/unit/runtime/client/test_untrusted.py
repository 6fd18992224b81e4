"""Kubeconfigs that somebody else wrote. No test sends a request."""

import base64
import json

import pytest
import yaml

from fivespot.runtime import ConfigError
from fivespot.runtime.client import connect_untrusted
from support.workload import kubeconfig

SECRET = "s3cret-s3cret"


async def refusal(text):
    with pytest.raises(ConfigError) as caught:
        await connect_untrusted(text if isinstance(text, bytes) else text.encode())
    assert SECRET not in str(caught.value)
    assert caught.value.__cause__ is None
    return str(caught.value)


@pytest.mark.parametrize(
    ("given", "compared"),
    [
        ("https://API.invalid", "https://api.invalid:443"),
        ("https://api.invalid:6443/k8s/", "https://api.invalid:6443/k8s"),
        ("https://[::1]:6443", "https://[::1]:6443"),
    ],
)
async def test_the_server_has_one_form_in_yaml_and_json(given, compared):
    text = kubeconfig(server=given)
    for each in (text, json.dumps(yaml.safe_load(text), indent="\t")):
        async with await connect_untrusted(each.encode()) as connection:
            assert connection.server == compared


async def test_a_plugin_is_not_run(tmp_path):
    plugin = {"apiVersion": "client.authentication.k8s.io/v1", "command": "touch", "args": [str(tmp_path / "ran")]}
    assert "exec" in await refusal(kubeconfig("", user={"exec": plugin}))
    assert not (tmp_path / "ran").exists()


@pytest.mark.parametrize(
    ("section", "field"),
    [
        *(("cluster", name) for name in ("proxy-url", "certificate-authority", "insecure-skip-tls-verify")),
        *(("user", name) for name in ("auth-provider", "tokenFile", "client-certificate", "client-key", "as")),
    ],
)
async def test_a_field_that_reaches_beyond_the_kubeconfig_is_refused_by_name(section, field):
    assert field in await refusal(kubeconfig(SECRET, **{section: {field: SECRET}}))


@pytest.mark.parametrize(
    "server",
    ["http://api.invalid", "api.invalid:6443", f"https://me:{SECRET}@api.invalid", "https://a.invalid:x", "", 7],
)
async def test_a_server_has_tls_and_nothing_but_host_port_and_path(server):
    assert "server" in await refusal(kubeconfig(SECRET, server))


@pytest.mark.parametrize(
    "text",
    [
        b"",
        b"\xff",
        f"token: [{SECRET}",
        "[" * 3000,
        "#" * 200_000,
        kubeconfig() + "a: &a [1]\nb: *a\n",
        kubeconfig().replace("current-context: it", f"current-context: {SECRET}"),
        kubeconfig(f"{SECRET}\nX-Other: header"),
        kubeconfig(user={"client-certificate-data": SECRET}),
        kubeconfig(cluster={"certificate-authority-data": base64.b64encode(SECRET.encode()).decode()}),
    ],
    ids=["empty", "binary", "open", "deep", "long", "alias", "context", "header", "certificate", "authority"],
)
async def test_a_malformed_one_is_refused_without_being_quoted(text):
    assert "kubeconfig" in await refusal(text)
