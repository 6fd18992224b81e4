"""An infrastructure provider for test hosts: it runs the bootstrap data over SSH, and a clean-up on deletion.

It has the kinds and the habits of k0smotron, so that the manual's manifests run on it:

- It adds its finalizer at once. Without an owning Machine, bootstrap data or ``sshKeyRef`` it does nothing, not even
  during deletion, so the finalizer stays.
- It does nothing while the Cluster is paused, or its infrastructure is not ready.
- It watches only its own objects. It looks for what it lacks after ever longer delays, and misses the end of a pause.
- It has five workers and no time limit, so five hosts that hang stop all others.
- It writes a file's content as it is, whatever its ``encoding`` says. A new folder gets the permissions of the file.
- A join has failed unless it leaves Cluster API's sentinel file.
- It hangs up on a join within five seconds of the deletion, as k0smotron does from 2.3.1 on. The command that runs
  goes on beside the clean-up, and the next one does not begin.
- Of a failed command it reports the exit status, logs standard output, and discards standard error.
- It cleans up a host that is not of k0s only if it is told how. An empty list turns the clean-up of k0s off too.
- A clean-up that fails is only logged.
- It gives the Node its provider ID after the join; see ``provider_id.py``.

It differs in logging in as root. It also repeats each clean-up that has reached its host, which k0smotron does only if
its cache lags behind. ``./dev prove k0smotron`` runs the real one.
"""

from __future__ import annotations

import argparse
import asyncio
import base64
import logging
import math
import shlex
import tempfile
from collections.abc import Awaitable, Callable, Mapping, Sequence
from datetime import UTC, datetime
from functools import partial
from pathlib import Path, PurePosixPath
from typing import Annotated, Any, Literal

import yaml
from pydantic import BaseModel, ConfigDict, Field
from pydantic.alias_generators import to_camel

from fivespot.runtime import (
    DONE,
    Controller,
    Key,
    Manager,
    ManagerContext,
    Object,
    Resource,
    Result,
    ensure_finalizer,
    find_condition,
    merge_patch,
    remove_finalizer,
    run,
)
from fivespot.runtime.crd import CrdVersion, crd, preserve_unknown_fields

from . import k0s, provider_id
from .provider_id import MACHINES
from .ssh import ssh_command

REMOTE_MACHINES = Resource("infrastructure.cluster.x-k8s.io", "v1beta2", "remotemachines", "RemoteMachine")
REMOTE_CLUSTERS = Resource(REMOTE_MACHINES.group, "v1beta2", "remoteclusters", "RemoteCluster")
FINALIZER = f"{REMOTE_MACHINES.qualified}/clean-up"

_CLUSTERS = Resource(MACHINES.group, MACHINES.version, "clusters", "Cluster")
_SECRETS = Resource("", "v1", "secrets", "Secret")
_PROVISIONED = {"initialization": {"provisioned": True}}
_BOOTSTRAP = "BootstrapExecSucceeded"
_NOT_PROVISIONED = "failed to provision RemoteMachine"
_SSH_FAILED = 255
_KEY_REFUSED = "ssh: handshake failed: ssh: unable to authenticate, attempted methods [none publickey]"
"""The words of Go's SSH library, which k0smotron reports. OpenSSH has others."""
_WORKERS = 5
_FIRST_DELAY, _LONGEST_DELAY = 0.005, 1000.0
_DELETION_POLL_SECONDS = 5
_NO_SENTINEL = 254
"""The exit status by which the script of a join says so."""
_K0S_CLEAN_UP = ("systemctl stop k0sworker", "k0s reset")
_log = logging.getLogger("remotemachine")


class SecretName(BaseModel):
    """A Secret in the same namespace, whose key `value` holds a private key."""

    name: str


class RemoteMachineSpec(BaseModel):
    """A test host and the means to log in."""

    model_config = ConfigDict(alias_generator=to_camel)

    address: Literal["127.0.0.1"]
    port: int
    user: str = "root"
    use_sudo: bool = False
    ssh_key_ref: SecretName | None = None
    clean_up_commands: list[str] | None = None
    provider_id: Annotated[str | None, Field(alias="providerID")] = None


class RemoteMachine(BaseModel):
    """A machine on a test host."""

    spec: RemoteMachineSpec
    status: Annotated[dict[str, Any], preserve_unknown_fields()] | None = None


class RemoteCluster(BaseModel):
    """The endpoint of a cluster that needs no infrastructure."""

    spec: Annotated[dict[str, Any], preserve_unknown_fields()]
    status: Annotated[dict[str, Any], preserve_unknown_fields()] | None = None


class ScriptFailed(RuntimeError):
    """The host could not be reached, or a command on it failed."""


class Unreachable(ScriptFailed):
    """The host could not be reached."""


RunScript = Callable[[RemoteMachineSpec, str, str], Awaitable[str]]
"""Runs a script, given the machine and its private key."""


def definitions() -> list[dict[str, Any]]:
    """Return the CustomResourceDefinitions of the kinds that this process serves."""
    return [
        _definition(REMOTE_MACHINES, RemoteMachine),
        _definition(REMOTE_CLUSTERS, RemoteCluster),
        _definition(k0s.WORKER_CONFIGS, k0s.K0sWorkerConfig),
    ]


def _definition(kind: Resource, model: type[BaseModel]) -> dict[str, Any]:
    return crd(
        group=kind.group,
        kind=kind.kind,
        plural=kind.plural,
        singular=kind.kind.lower(),
        versions=[CrdVersion(kind.version, model)],
        categories=["cluster-api"],
        labels={"cluster.x-k8s.io/v1beta2": kind.version},
    )


def script_of(cloud_config: str) -> str:
    """Translate the files and commands of a cloud-config into a shell script."""
    config = yaml.safe_load(cloud_config)
    lines = []
    for file in config.get("write_files", ()):
        path = PurePosixPath(file["path"])
        folder, name, content = map(shlex.quote, (str(path.parent), str(path), file["content"]))
        mode = file.get("permissions", 644)
        lines += [
            f"test -e {folder} || install -d -m {mode} {folder}",
            f"test -e {name} || install -m {mode} /dev/null {name}",
            f"printf %s {content} >{name}",
        ]
    for command in config.get("runcmd", ()):
        # `echo` fails once the provider has hung up.
        # Each command has a shell of its own, because `sh -e` passes over a failure on the left of `&&`.
        lines += ["echo", f"sh -c {shlex.quote(command)} </dev/null"]
    return "\n".join([*lines, f"test -e {k0s.SENTINEL} || exit {_NO_SENTINEL}"])


async def over_ssh(programs: Path, spec: RemoteMachineSpec, key: str, script: str) -> str:
    """Run a script on the host of a machine and return its output.

    :raises ScriptFailed: the host could not be reached, or a command failed.
    """
    with tempfile.NamedTemporaryFile("w") as file:
        file.write(key)
        file.flush()
        command = ssh_command(programs, address=spec.address, port=spec.port, key=Path(file.name))
        pipe = asyncio.subprocess.PIPE
        process = await asyncio.create_subprocess_exec(*command, stdin=pipe, stdout=pipe, stderr=pipe)
        try:
            output, errors = await process.communicate(script.encode())
        finally:
            if process.returncode is None:
                process.kill()
    if process.returncode == _SSH_FAILED:
        said = _KEY_REFUSED if b"Permission denied (publickey" in errors else errors.decode(errors="replace")[-200:]
        raise Unreachable(f"failed to connect to host: {said}")
    if process.returncode == _NO_SENTINEL:
        raise ScriptFailed("bootstrap sentinel file not found")
    if process.returncode:
        _log.warning("a command failed, with this output: %s", output.decode(errors="replace")[-2000:])
        raise ScriptFailed(f"failed to run command: Process exited with status {process.returncode}")
    return output.decode(errors="replace")


class RemoteMachineReconciler:
    """Provisions and cleans up RemoteMachines."""

    def __init__(self, context: ManagerContext, run_script: RunScript) -> None:
        self._client, self._run = context.client, run_script
        self.objects = context.cache.informer(REMOTE_MACHINES)
        self.machines = context.cache.informer(MACHINES)
        self.clusters = context.cache.informer(_CLUSTERS)
        self._delays: dict[Key, float] = {}
        self._second_clean_ups: dict[Key, Callable[[], Awaitable[bool]]] = {}

    async def reconcile(self, key: Key) -> Result:
        # k0smotron's cache can still have the finalizer in the next run.
        if second_clean_up := self._second_clean_ups.pop(key, None):
            await second_clean_up()
        obj, delay = self.objects.get(key), self._delays.pop(key, _FIRST_DELAY)
        if obj is None:
            return DONE
        obj = await ensure_finalizer(self._client, REMOTE_MACHINES, obj, FINALIZER)
        machine = self._machine_of(obj)
        cluster = self._cluster_of(machine) if machine else {}
        if cluster.get("spec", {}).get("paused"):
            return DONE
        found, bootstrap = obj.read(RemoteMachine), machine.decode()["spec"]["bootstrap"] if machine else {}
        if not _has_infrastructure(cluster) or "dataSecretName" not in bootstrap or found.spec.ssh_key_ref is None:
            self._delays[key] = min(2 * delay, _LONGEST_DELAY)
            return Result(requeue_after=delay)
        run_script = partial(self._run, found.spec, await self._value(Key(key.namespace, found.spec.ssh_key_ref.name)))
        if obj.head.deleting:
            clean_up = partial(_clean_up, run_script, _clean_up_commands(found.spec, bootstrap))
            has_reached_host = await clean_up()
            await remove_finalizer(self._client, REMOTE_MACHINES, obj, FINALIZER)
            if has_reached_host:
                self._second_clean_ups[key] = clean_up
        elif found.spec.provider_id is None:
            await self._join(obj, run_script, await self._value(Key(key.namespace, bootstrap["dataSecretName"])))
        elif "initialization" not in (found.status or {}):
            addresses = [{"type": "ExternalIP", "address": found.spec.address}]
            status = {**_PROVISIONED, "addresses": addresses, "conditions": _conditions(found, has_joined=True)}
            await self._client.patch_status(REMOTE_MACHINES, obj, {**status, "deprecated": None})
        return DONE

    async def _join(self, obj: Object, run_script: Callable[[str], Awaitable[str]], cloud_config: str) -> None:
        join = asyncio.ensure_future(run_script(script_of(cloud_config)))
        try:
            while not (await asyncio.wait([join], timeout=_DELETION_POLL_SECONDS))[0]:
                if (current := self.objects.get(obj.key)) is None or current.head.deleting:
                    return
            await join
        except ScriptFailed as error:
            failure = {"failureReason": "ProvisionFailed", "failureMessage": f"{_NOT_PROVISIONED}: {error}"}
            conditions = _conditions(obj.read(RemoteMachine), has_joined=False)
            status = {"deprecated": {"v1beta1": failure}, "conditions": conditions}
            await self._client.patch_status(REMOTE_MACHINES, obj, status)
            raise
        finally:
            join.cancel()
        spec = obj.read(RemoteMachine).spec
        # Without a resourceVersion: a conflict would run `kubeadm join` a second time.
        patch = merge_patch({"spec": {"providerID": f"remote-machine://{spec.address}:{spec.port}"}})
        await self._client.patch(REMOTE_MACHINES, obj.key, patch)

    def _machine_of(self, obj: Object) -> Object | None:
        owner = next((owner for owner in obj.head.owners if owner.kind == MACHINES.kind), None)
        return self.machines.get(Key(obj.key.namespace, owner.name)) if owner else None

    def _cluster_of(self, machine: Object) -> dict[str, Any]:
        cluster = self.clusters.get(Key(machine.key.namespace, machine.decode()["spec"]["clusterName"]))
        return cluster.decode() if cluster else {}

    async def _value(self, secret: Key) -> str:
        return base64.b64decode((await self._client.get(_SECRETS, secret)).decode()["data"]["value"]).decode()


def _has_infrastructure(cluster: Mapping[str, Any]) -> bool:
    ready = find_condition(cluster.get("status", {}).get("conditions"), "InfrastructureReady") or {}
    return ready.get("status") == "True"


def _conditions(found: RemoteMachine, *, has_joined: bool) -> list[dict[str, str]]:
    """Return the conditions after an attempt to join. Cluster API copies ``Ready`` to the Machine."""
    if has_joined:
        facts = [("Ready", "InfoReported", ""), (_BOOTSTRAP, _BOOTSTRAP, "")]
    else:
        hint = "Check the bootstrap logs for more details"
        facts = [("Ready", "IssuesReported", f"* {_BOOTSTRAP}: {hint}"), (_BOOTSTRAP, "InternalError", hint)]
    status = str(has_joined)
    before = find_condition((found.status or {}).get("conditions"), "Ready") or {}
    since = before["lastTransitionTime"] if before.get("status") == status else f"{datetime.now(UTC):%FT%TZ}"
    return [
        {"type": type_, "status": status, "reason": reason, "message": message, "lastTransitionTime": since}
        for type_, reason, message in facts
    ]


def _clean_up_commands(spec: RemoteMachineSpec, bootstrap: Mapping[str, Any]) -> Sequence[str]:
    if spec.clean_up_commands is not None:
        return spec.clean_up_commands
    return _K0S_CLEAN_UP if bootstrap.get("configRef", {}).get("kind") == k0s.WORKER_CONFIGS.kind else ()


async def _clean_up(run_script: Callable[[str], Awaitable[str]], commands: Sequence[str]) -> bool:
    """Run each command, whether or not the one before it has failed. Return False if the host was not reached."""
    try:
        if commands:
            await run_script("\n".join(["set +e", *(f"sh -c {shlex.quote(each)} </dev/null" for each in commands)]))
    except ScriptFailed as error:
        _log.warning("a clean-up failed: %s", error)
        return not isinstance(error, Unreachable)
    return True


class RemoteClusterReconciler:
    """Calls every RemoteCluster provisioned."""

    def __init__(self, context: ManagerContext) -> None:
        self._client = context.client
        self.objects = context.cache.informer(REMOTE_CLUSTERS)

    async def reconcile(self, key: Key) -> Result:
        obj = self.objects.get(key)
        if obj is not None and not obj.read(RemoteCluster).status:
            await self._client.patch_status(REMOTE_CLUSTERS, obj, _PROVISIONED)
        return DONE


def _build_clusters(context: ManagerContext) -> Controller:
    reconciler = RemoteClusterReconciler(context)
    controller = context.controller("remotecluster", reconciler)
    controller.watches(reconciler.objects)
    return controller


def build(run_script: RunScript, context: ManagerContext) -> Controller:
    """Build the controller."""
    reconciler = RemoteMachineReconciler(context, run_script)
    controller = context.controller("remotemachine", reconciler, workers=_WORKERS, timeout=math.inf)
    controller.watches(reconciler.objects)
    return controller


def main() -> None:
    """Run the provider, and the bootstrap provider for k0s, until SIGTERM."""
    parser = argparse.ArgumentParser(description="Provisions RemoteMachines on test hosts.")
    parser.add_argument("--kubeconfig", required=True)
    parser.add_argument("--programs", type=Path, required=True, help="the folder of the test hosts' programs")
    given = parser.parse_args()

    def add_controllers(manager: Manager) -> None:
        manager.add(partial(build, partial(over_ssh, given.programs)))
        manager.add(_build_clusters)
        manager.add(provider_id.build)
        manager.add(k0s.build)

    run(add_controllers, name="ssh-provider", kubeconfig=given.kubeconfig, log_format="text")


if __name__ == "__main__":
    main()
