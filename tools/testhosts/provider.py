"""An infrastructure provider for test hosts: it runs the bootstrap data over SSH, and a clean-up on deletion.

It is as unforgiving as k0smotron's RemoteMachine, on purpose. It adds its finalizer at once. Without an owning Machine,
bootstrap data or ``sshKeyRef`` it does nothing, not even during deletion, so the finalizer stays. A clean-up that fails
is only logged.
"""

from __future__ import annotations

import argparse
import asyncio
import base64
import logging
import shlex
import tempfile
from collections.abc import Awaitable, Callable, Iterable
from functools import partial
from pathlib import Path, PurePosixPath
from typing import Annotated, Any, Literal

import yaml
from pydantic import BaseModel, ConfigDict, Field
from pydantic.alias_generators import to_camel

from fivespot.runtime import (
    DONE,
    Change,
    Controller,
    Key,
    Manager,
    ManagerContext,
    Object,
    Resource,
    Result,
    ensure_finalizer,
    merge_patch,
    remove_finalizer,
    run,
)
from fivespot.runtime.crd import CrdVersion, crd, preserve_unknown_fields

from . import k0s
from .ssh import ssh_command

SSH_MACHINES = Resource("infrastructure.cluster.x-k8s.io", "v1beta2", "sshmachines", "SSHMachine")
FINALIZER = f"{SSH_MACHINES.qualified}/clean-up"

_MACHINES = Resource("cluster.x-k8s.io", "v1beta2", "machines", "Machine")
_SECRETS = Resource("", "v1", "secrets", "Secret")
_log = logging.getLogger("sshmachine")


class SecretName(BaseModel):
    """A Secret in the same namespace, whose key `value` holds a private key."""

    name: str


class SSHMachineSpec(BaseModel):
    """A test host and the means to log in."""

    model_config = ConfigDict(alias_generator=to_camel)

    address: Literal["127.0.0.1"]
    port: int
    ssh_key_ref: SecretName | None = None
    clean_up_commands: list[str] = ["kubeadm reset --force"]
    provider_id: Annotated[str | None, Field(alias="providerID")] = None


class SSHMachine(BaseModel):
    """A machine on a test host."""

    spec: SSHMachineSpec
    status: Annotated[dict[str, Any], preserve_unknown_fields()] | None = None


class ScriptFailed(RuntimeError):
    """The host could not be reached, or a command on it failed."""


RunScript = Callable[[SSHMachineSpec, str, str], Awaitable[str]]
"""Runs a script, given the machine and its private key."""


def definitions() -> list[dict[str, Any]]:
    """Return the CustomResourceDefinitions of the kinds that this process serves."""
    return [_definition(SSH_MACHINES, SSHMachine), _definition(k0s.WORKER_CONFIGS, k0s.K0sWorkerConfig)]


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
        decoded = " | base64 -d" if file.get("encoding") == "base64" else ""
        lines += [
            f"mkdir -p {folder}",
            f"printf %s {content}{decoded} >{name}",
            f"chmod {file.get('permissions', 644)} {name}",
        ]
    # A shell of its own for each: `sh -e` passes over a failure on the left of `&&`.
    lines += [f"sh -c {shlex.quote(command)} </dev/null" for command in config.get("runcmd", ())]
    return "\n".join(lines)


async def over_ssh(programs: Path, spec: SSHMachineSpec, key: str, script: str) -> str:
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
    if process.returncode:
        raise ScriptFailed(f"exit code {process.returncode}: {errors.decode(errors='replace')[-2000:]}")
    return output.decode(errors="replace")


class SSHMachineReconciler:
    """Provisions and cleans up SSHMachines."""

    def __init__(self, context: ManagerContext, run_script: RunScript) -> None:
        self._client, self._run = context.client, run_script
        self.objects = context.cache.informer(SSH_MACHINES)
        self.machines = context.cache.informer(_MACHINES)

    async def reconcile(self, key: Key) -> Result:
        obj = self.objects.get(key)
        if obj is None:
            return DONE
        obj = await ensure_finalizer(self._client, SSH_MACHINES, obj, FINALIZER)
        found, data = obj.read(SSHMachine), self._bootstrap_secret(obj)
        if data is None or found.spec.ssh_key_ref is None:
            return DONE
        login = Key(key.namespace, found.spec.ssh_key_ref.name)
        if obj.head.deleting:
            try:
                await self._run(found.spec, await self._value(login), "\n".join(found.spec.clean_up_commands))
            except ScriptFailed as error:
                _log.warning("the clean-up of %s failed: %s", key, error)
            await remove_finalizer(self._client, SSH_MACHINES, obj, FINALIZER)
        elif found.spec.provider_id is None:
            script = f"{script_of(await self._value(data))}\nuname -n"
            output = await self._run(found.spec, await self._value(login), script)
            # Without a resourceVersion: a conflict would run `kubeadm join` a second time.
            patch = merge_patch({"spec": {"providerID": f"ssh://{output.split()[-1]}"}})
            await self._client.patch(SSH_MACHINES, key, patch)
        elif not found.status:
            await self._client.patch_status(SSH_MACHINES, obj, {"initialization": {"provisioned": True}})
        return DONE

    def _bootstrap_secret(self, obj: Object) -> Key | None:
        owner = next((owner for owner in obj.head.owners if owner.kind == _MACHINES.kind), None)
        machine = self.machines.get(Key(obj.key.namespace, owner.name)) if owner else None
        name = machine.decode()["spec"]["bootstrap"].get("dataSecretName") if machine else None
        return Key(obj.key.namespace, name) if name else None

    async def _value(self, secret: Key) -> str:
        return base64.b64decode((await self._client.get(_SECRETS, secret)).decode()["data"]["value"]).decode()


def _infrastructure_of(change: Change) -> Iterable[Key]:
    return [Key(change.key.namespace, change.object.decode()["spec"]["infrastructureRef"]["name"])]


def build(run_script: RunScript, context: ManagerContext) -> Controller:
    """Build the controller."""
    reconciler = SSHMachineReconciler(context, run_script)
    controller = context.controller("sshmachine", reconciler, workers=32, timeout=300)
    controller.watches(reconciler.objects)
    controller.watches(reconciler.machines, _infrastructure_of)
    return controller


def main() -> None:
    """Run the provider, and the bootstrap provider for k0s, until SIGTERM."""
    parser = argparse.ArgumentParser(description="Provisions SSHMachines on test hosts.")
    parser.add_argument("--kubeconfig", required=True)
    parser.add_argument("--programs", type=Path, required=True, help="the folder of the test hosts' programs")
    given = parser.parse_args()

    def add_controllers(manager: Manager) -> None:
        manager.add(partial(build, partial(over_ssh, given.programs)))
        manager.add(k0s.build)

    run(add_controllers, name="ssh-provider", kubeconfig=given.kubeconfig, log_format="text")


if __name__ == "__main__":
    main()
