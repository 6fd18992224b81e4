"""The provider of test hosts forgives as little as RemoteMachine, and their tunnel leads to hosts only."""

import asyncio
import socket
import subprocess
from functools import partial

import pytest
import yaml

from fivespot.runtime import Key, NotFoundError, Resource, owner_reference
from fivespot.testing.clusterapi.core.definitions import core_definitions
from testhosts import provider
from testhosts.network import tunnel

MACHINES = Resource("cluster.x-k8s.io", "v1beta2", "machines", "Machine")
SECRETS = Resource("", "v1", "secrets", "Secret")
KEY = Key("default", "host")


def body(resource, **fields):
    metadata = {"name": KEY.name, "namespace": KEY.namespace}
    return {"apiVersion": resource.api_version, "kind": resource.kind, "metadata": metadata, **fields}


async def live_and_die(cluster, *, missing=None, clean_up_fails=False, clean_up=("kubeadm reset --force",)):
    """Create a RemoteMachine and delete it; return the scripts that ran, and the object if it is still there."""
    client, scripts = cluster.client, []

    async def run_script(spec, key, script):
        scripts.append(script)
        if clean_up_fails and "reset" in script:
            raise provider.ScriptFailed("connection refused")
        return "host-1\n"

    await cluster.install(*provider.definitions(), *core_definitions())
    await client.create(SECRETS, body(SECRETS, data={"value": "cnVuY21kOiBbam9pbl0="}))  # runcmd: [join]
    reference = {"apiGroup": provider.REMOTE_MACHINES.group, "kind": "RemoteMachine", "name": KEY.name}
    bootstrap = {"configRef": reference} if missing == "bootstrap data" else {"dataSecretName": KEY.name}
    spec = {"clusterName": "prod", "bootstrap": bootstrap, "infrastructureRef": reference}
    machine = await client.create(MACHINES, body(MACHINES, spec=spec))
    login = {} if missing == "key" else {"sshKeyRef": {"name": KEY.name}}
    wanted = body(
        provider.REMOTE_MACHINES, spec={"address": "127.0.0.1", "port": 22, "cleanUpCommands": clean_up, **login}
    )
    wanted["metadata"]["ownerReferences"] = [] if missing == "owner" else [owner_reference(MACHINES, machine)]
    async with cluster.manager(partial(provider.build, run_script)):
        created = await client.create(provider.REMOTE_MACHINES, wanted)
        await asyncio.sleep(60)
        await client.delete(provider.REMOTE_MACHINES, KEY, uid=created.head.uid)
        await asyncio.sleep(600)
    try:
        return scripts, await client.get(provider.REMOTE_MACHINES, KEY)
    except NotFoundError:
        return scripts, None


@pytest.mark.parametrize("missing", ["owner", "bootstrap data", "key"])
async def test_an_incomplete_machine_is_never_released(fivespot_cluster, missing):
    scripts, left = await live_and_die(fivespot_cluster, missing=missing)
    assert scripts == []
    assert provider.FINALIZER in left.head.finalizers


@pytest.mark.parametrize("clean_up_fails", [False, True])
async def test_a_machine_joins_once_and_goes_whether_or_not_its_clean_up_works(fivespot_cluster, clean_up_fails):
    (join, clean_up), left = await live_and_die(fivespot_cluster, clean_up_fails=clean_up_fails)
    assert "join" in join
    assert "kubeadm reset --force" in clean_up
    assert left is None


async def test_a_host_that_is_not_of_k0s_is_not_cleaned_up_by_default(fivespot_cluster):
    scripts, left = await live_and_die(fivespot_cluster, clean_up=None)
    assert (len(scripts), left) == (1, None)


def test_bootstrap_data_writes_its_files_verbatim_and_stops_at_a_failure(tmp_path):
    content, file = "it's $HOME\n%s `x`\n", tmp_path / "a b" / "file"
    files = [{"path": str(file), "permissions": "0640", "encoding": "base64", "content": content}]
    script = provider.script_of(yaml.safe_dump({"write_files": files, "runcmd": ["false && true", "echo too far"]}))
    done = subprocess.run(["sh", "-e"], input=script, text=True, capture_output=True, check=False)
    assert (done.returncode, done.stdout) == (1, "")
    assert (file.read_text(), file.stat().st_mode & 0o777) == (content, 0o640)


def test_the_tunnel_refuses_an_address_that_no_host_has():
    asked = []
    near, far = socket.socketpair()
    with near, far:
        near.sendall(b"CONNECT 10.77.0.2:10250 HTTP/1.1\r\n\r\n")
        with pytest.raises(ConnectionRefusedError):
            tunnel({"10.77.0.1": asked.append}, far)
        assert near.recv(100).startswith(b"HTTP/1.1 403")
    assert asked == []
