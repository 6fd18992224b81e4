"""A bootstrap provider for ``K0sWorkerConfig``, whose data joins a test host with the imitation in ``files/k0s``.

Files and commands come in k0smotron's order, and as there the Node gets the name of the Machine.
"""

from __future__ import annotations

import base64
import contextlib
import gzip
import hashlib
from collections.abc import Sequence
from pathlib import PurePosixPath
from typing import Annotated, Any

import yaml
from pydantic import BaseModel, Field

from fivespot.runtime import (
    DONE,
    AlreadyExistsError,
    Controller,
    Key,
    ManagerContext,
    Resource,
    Result,
    owner_reference,
)
from fivespot.runtime.crd import preserve_unknown_fields

WORKER_CONFIGS = Resource("bootstrap.cluster.x-k8s.io", "v1beta2", "k0sworkerconfigs", "K0sWorkerConfig")
SENTINEL = "/run/cluster-api/bootstrap-success.complete"
"""The last command of bootstrap data makes this file."""

_SECRETS = Resource("", "v1", "secrets", "Secret")
_CONFIG_MAPS = Resource("", "v1", "configmaps", "ConfigMap")
_JOIN_FILE = "/etc/k0s.token"
_KUBELET_ARGUMENTS = "--kubelet-extra-args"


class File(BaseModel):
    """A file to write before any command runs."""

    path: str
    content: str
    permissions: str = "0644"


class K0sWorkerConfigSpec(BaseModel):
    """The fields of k0smotron's spec that the imitation honours."""

    args: list[str] = []
    files: list[File] = []
    pre_k0s_commands: Annotated[list[str], Field(alias="preK0sCommands")] = []
    post_k0s_commands: Annotated[list[str], Field(alias="postK0sCommands")] = []


class K0sWorkerConfig(BaseModel):
    """The bootstrap configuration of a test host that imitates k0s."""

    spec: K0sWorkerConfigSpec
    status: Annotated[dict[str, Any], preserve_unknown_fields()] | None = None


def cloud_config(spec: K0sWorkerConfigSpec, *, node: str, kubeconfig: str, kubelet_config: str) -> str:
    """Return the bootstrap data of a worker that joins with the given kubeconfig."""
    token = base64.b64encode(gzip.compress(kubeconfig.encode(), mtime=0)).decode()
    files = [
        File(path=_JOIN_FILE, content=token, permissions="0600"),
        File(path="/run/cluster-api/worker-profile.yaml", content=kubelet_config),
        *spec.files,
    ]
    arguments = [f"--token-file={_JOIN_FILE}", *_worker_arguments(spec.args, node)]
    commands = [
        *spec.pre_k0s_commands,
        f"/usr/local/bin/k0s install worker {' '.join(arguments)}",
        "systemctl start k0sworker",
        *spec.post_k0s_commands,
        f"mkdir -p {PurePosixPath(SENTINEL).parent} && touch {SENTINEL}",
    ]
    return yaml.safe_dump({"write_files": [file.model_dump() for file in files], "runcmd": commands})


def _worker_arguments(given: Sequence[str], node: str) -> list[str]:
    """k0s keeps only the last ``--kubelet-extra-args``, so those of the spec are merged with the Node's name."""
    own, of_kubelet = [], [f"--hostname-override={node}"]
    for argument in given:
        flag, _, value = argument.partition("=")
        if flag == _KUBELET_ARGUMENTS:
            of_kubelet.append(value.strip("\"'"))
        else:
            own.append(argument)
    return [*own, f'{_KUBELET_ARGUMENTS}="{" ".join(of_kubelet)}"']


class WorkerConfigReconciler:
    """Writes the bootstrap data of each K0sWorkerConfig that a Machine owns."""

    def __init__(self, context: ManagerContext) -> None:
        self._client = context.client
        self.objects = context.cache.informer(WORKER_CONFIGS)

    async def reconcile(self, key: Key) -> Result:
        obj = self.objects.get(key)
        if obj is None:
            return DONE
        config = obj.read(K0sWorkerConfig)
        machine = next((owner for owner in obj.head.owners if owner.kind == "Machine"), None)
        if machine is None or config.status:
            return DONE
        data = cloud_config(
            config.spec,
            node=machine.name,
            kubeconfig=await self._kubeconfig(await self._create_token(obj.head.uid)),
            kubelet_config=await self._config_map(Key("kube-system", "kubelet-config"), "kubelet"),
        )
        # The garbage collector may not have removed the Secret of the previous night yet.
        name = f"{key.name}-{obj.head.uid}"
        owners = [owner_reference(WORKER_CONFIGS, obj)]
        metadata = {"name": name, "namespace": key.namespace, "ownerReferences": owners}
        await self._create_secret(metadata, "cluster.x-k8s.io/secret", {"value": data})
        status = {"dataSecretName": name, "initialization": {"dataSecretCreated": True}}
        await self._client.patch_status(WORKER_CONFIGS, obj, status)
        return DONE

    async def _create_token(self, uid: str) -> str:
        """Create a bootstrap token. It is derived from the uid, so that a retry makes the same one."""
        digest = hashlib.sha256(uid.encode()).hexdigest()
        data = {
            "token-id": digest[:6],
            "token-secret": digest[-16:],
            "usage-bootstrap-authentication": "true",
            "auth-extra-groups": "system:bootstrappers:kubeadm:default-node-token",
        }
        metadata = {"name": f"bootstrap-token-{data['token-id']}", "namespace": "kube-system"}
        await self._create_secret(metadata, "bootstrap.kubernetes.io/token", data)
        return f"{data['token-id']}.{data['token-secret']}"

    async def _kubeconfig(self, token: str) -> str:
        config = yaml.safe_load(await self._config_map(Key("kube-public", "cluster-info"), "kubeconfig"))
        config["clusters"][0]["name"] = "k0s"
        config["users"] = [{"name": "bootstrap", "user": {"token": token}}]
        config["contexts"] = [{"name": "k0s", "context": {"cluster": "k0s", "user": "bootstrap"}}]
        config["current-context"] = "k0s"
        return yaml.safe_dump(config)

    async def _config_map(self, key: Key, entry: str) -> str:
        return str((await self._client.get(_CONFIG_MAPS, key)).decode()["data"][entry])

    async def _create_secret(self, metadata: dict[str, Any], secret_type: str, data: dict[str, str]) -> None:
        body = {"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "type": secret_type, "stringData": data}
        with contextlib.suppress(AlreadyExistsError):
            await self._client.create(_SECRETS, body)


def build(context: ManagerContext) -> Controller:
    """Build the controller."""
    reconciler = WorkerConfigReconciler(context)
    controller = context.controller("k0sworkerconfig", reconciler)
    controller.watches(reconciler.objects)
    return controller
