"""The provider of test hosts forgives as little as RemoteMachine, and their tunnel leads to hosts only."""

import asyncio
import shlex
import socket
import subprocess
from contextlib import asynccontextmanager
from functools import partial

import pytest
import yaml

from fivespot.runtime import Key, Resource, merge_patch, owner_reference
from fivespot.testing.clusterapi.core.definitions import core_definitions
from testhosts import k0s, provider
from testhosts.network import tunnel

MACHINES = Resource("cluster.x-k8s.io", "v1beta2", "machines", "Machine")
CLUSTERS = Resource("cluster.x-k8s.io", "v1beta2", "clusters", "Cluster")
SECRETS = Resource("", "v1", "secrets", "Secret")
KEY = Key("default", "host")
RESET = "kubeadm reset --force"


def body(resource, name=KEY.name, **fields):
    metadata = {"name": name, "namespace": KEY.namespace}
    return {"apiVersion": resource.api_version, "kind": resource.kind, "metadata": metadata, **fields}


async def set_cluster(client, *, paused=False, ready="True"):
    cluster = await client.patch(CLUSTERS, KEY, merge_patch({"spec": {"paused": paused}}))
    condition = {"type": "InfrastructureReady", "status": ready, "reason": "Test", "message": ""}
    condition["lastTransitionTime"] = "2027-01-01T00:00:00Z"
    await client.patch_status(CLUSTERS, cluster, {"conditions": [condition]})


@asynccontextmanager
async def running_provider(cluster, failure=None, seconds=0, slow="reset"):
    """Yield the scripts that have begun. One with the word ``slow`` takes so many seconds, and raises the failure."""
    scripts = []

    async def run_script(spec, key, script):
        scripts.append(script)
        if slow in script:
            await asyncio.sleep(seconds)
            if failure:
                raise failure
        return ""

    await cluster.install(*provider.definitions(), *core_definitions())
    await cluster.client.create(SECRETS, body(SECRETS, data={"value": "cnVuY21kOiBbam9pbl0="}))  # runcmd: [join]
    await cluster.client.create(CLUSTERS, body(CLUSTERS, spec={"paused": False}))
    await set_cluster(cluster.client)
    async with cluster.manager(partial(provider.build, run_script)):
        yield scripts


async def join(client, name=KEY.name, *, missing=None, clean_up=(RESET,), bootstrap_kind="KubeadmConfig"):
    reference = {"apiGroup": provider.REMOTE_MACHINES.group, "kind": "RemoteMachine", "name": name}
    data = {} if missing == "bootstrap data" else {"dataSecretName": KEY.name}
    bootstrap = {"configRef": {**reference, "kind": bootstrap_kind}, **data}
    spec = {"clusterName": KEY.name, "bootstrap": bootstrap, "infrastructureRef": reference}
    machine = await client.create(MACHINES, body(MACHINES, name, spec=spec))
    login = {} if missing == "key" else {"sshKeyRef": {"name": KEY.name}}
    remote = {"address": "127.0.0.1", "port": 22, "cleanUpCommands": clean_up, **login}
    wanted = body(provider.REMOTE_MACHINES, name, spec=remote)
    wanted["metadata"]["ownerReferences"] = [] if missing == "owner" else [owner_reference(MACHINES, machine)]
    created = await client.create(provider.REMOTE_MACHINES, wanted)
    await asyncio.sleep(60)
    return created


async def delete(client, *objects):
    """Return the RemoteMachines that are left after an hour."""
    for obj in objects:
        await client.delete(provider.REMOTE_MACHINES, obj.key, uid=obj.head.uid)
    await asyncio.sleep(3600)
    return await client.list(provider.REMOTE_MACHINES)


@pytest.mark.parametrize("missing", ["owner", "bootstrap data", "key"])
async def test_an_incomplete_machine_is_never_released(fivespot_cluster, missing):
    client = fivespot_cluster.client
    async with running_provider(fivespot_cluster) as scripts:
        [left] = await delete(client, await join(client, missing=missing))
    assert scripts == []
    assert provider.FINALIZER in left.head.finalizers


@pytest.mark.parametrize(("failure", "runs"), [(None, 2), (provider.ScriptFailed, 2), (provider.Unreachable, 1)])
async def test_a_machine_joins_once_and_goes_whether_or_not_its_clean_up_works(fivespot_cluster, failure, runs):
    client = fivespot_cluster.client
    async with running_provider(fivespot_cluster, failure) as scripts:
        assert not await delete(client, await join(client))
    assert [("join" in script, RESET in script) for script in scripts] == [(True, False), *runs * [(False, True)]]


@pytest.mark.parametrize(
    ("kind", "clean_up", "is_reset"),
    [("KubeadmConfig", None, False), ("K0sWorkerConfig", None, True), ("K0sWorkerConfig", [], False)],
)
async def test_only_a_k0s_host_without_any_list_gets_the_default_clean_up(fivespot_cluster, kind, clean_up, is_reset):
    client = fivespot_cluster.client
    async with running_provider(fivespot_cluster) as scripts:
        assert not await delete(client, await join(client, clean_up=clean_up, bootstrap_kind=kind))
    assert any("reset" in script for script in scripts) == is_reset


@pytest.mark.parametrize("state", [{"paused": True}, {"ready": "False"}])
async def test_a_clean_up_waits_while_the_cluster_is_paused_or_not_ready(fivespot_cluster, state):
    client = fivespot_cluster.client
    async with running_provider(fivespot_cluster) as scripts:
        joined = await join(client)
        await set_cluster(client, **state)
        await asyncio.sleep(1)
        assert await delete(client, joined)
        assert len(scripts) == 1
        await set_cluster(client)
        assert bool(await delete(client)) == ("paused" in state), "only a change of the object ends a pause"
        if "paused" in state:
            await client.patch(provider.REMOTE_MACHINES, KEY, merge_patch({"metadata": {"labels": {"a": "b"}}}))
            assert not await delete(client)
    assert RESET in scripts[-1]


async def test_a_deletion_breaks_a_join_off(fivespot_cluster):
    client = fivespot_cluster.client
    async with running_provider(fivespot_cluster, seconds=86_400, slow="join") as scripts:
        assert not await delete(client, await join(client))
    assert [RESET in script for script in scripts] == [False, True, True]


async def test_five_clean_ups_that_hang_stop_the_sixth(fivespot_cluster):
    client = fivespot_cluster.client
    async with running_provider(fivespot_cluster, seconds=86_400) as scripts:
        left = await delete(client, *[await join(client, f"host-{number}") for number in range(6)])
    assert (len(left), sum(RESET in script for script in scripts)) == (6, 5)


def test_k0s_gets_one_argument_with_all_flags_of_the_kubelet():
    spec = k0s.K0sWorkerConfigSpec(args=['--kubelet-extra-args="--v=2 --max-pods=9"', "--kubelet-extra-args=--v=3"])
    install, *_ = yaml.safe_load(k0s.cloud_config(spec, node="a", kubeconfig="", kubelet_config=""))["runcmd"]
    merged = [word for word in shlex.split(install) if word.startswith("--kubelet-extra-args")]
    assert merged == ["--kubelet-extra-args=--hostname-override=a --v=2 --max-pods=9 --v=3"]


def test_bootstrap_data_writes_its_files_verbatim_and_stops_at_a_failure(tmp_path):
    content, file = "it's $HOME\n%s `x`\n", tmp_path / "a b" / "file"
    files = [{"path": str(file), "permissions": "0750", "encoding": "base64", "content": content}]
    script = provider.script_of(yaml.safe_dump({"write_files": files, "runcmd": ["false && true", "echo too far"]}))
    done = subprocess.run(["sh", "-e"], input=script, text=True, capture_output=True, check=False)
    assert (done.returncode, done.stdout.strip()) == (1, "")
    assert (file.read_text(), file.stat().st_mode & 0o777) == (content, 0o750)
    assert file.parent.stat().st_mode & 0o777 == 0o750


def test_no_further_command_of_a_join_begins_after_the_provider_has_hung_up(tmp_path):
    commands = ["echo begun; until test -e hung-up; do sleep 0.01; done; touch first", "touch second"]
    script = provider.script_of(yaml.safe_dump({"runcmd": commands}))
    with subprocess.Popen(["sh", "-ec", script], cwd=tmp_path, stdout=subprocess.PIPE, text=True) as shell:
        next(line for line in shell.stdout if "begun" in line)
        shell.stdout.close()
        (tmp_path / "hung-up").touch()
    assert sorted(file.name for file in tmp_path.iterdir()) == ["first", "hung-up"]


def test_the_tunnel_refuses_an_address_that_no_host_has():
    asked = []
    near, far = socket.socketpair()
    with near, far:
        near.sendall(b"CONNECT 10.77.0.2:10250 HTTP/1.1\r\n\r\n")
        with pytest.raises(ConnectionRefusedError):
            tunnel({"10.77.0.1": asked.append}, far)
        assert near.recv(100).startswith(b"HTTP/1.1 403")
    assert asked == []
