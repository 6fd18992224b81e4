"""A cluster with fivespot's manifests installed, test hosts that have not joined it yet, and their providers."""

from __future__ import annotations

import base64
import contextlib
import secrets
import socket
import subprocess
import sys
from collections.abc import Sequence
from functools import partial
from pathlib import Path
from string import Template
from typing import Any, Self
from urllib.parse import urlsplit

import yaml

from controlplane import read_crds
from controlplane.build import Say, say_to_stderr
from controlplane.credentials import PROVIDERS, WORKLOAD
from controlplane.process import Child
from fivespot.api import names
from fivespot.testing.clusterapi import is_usable
from harness import MANIFESTS, SERVICE_ACCOUNT, SYSTEM_NAMESPACE, ManagerProcess, install
from harness.wait import eventually

from . import k0s, provider
from .agent import SHARED, deploy_agent
from .host import Distribution, Host
from .k0smotron import K0smotron
from .network import LOOPBACK, Relay, own_network, tunnel
from .plane import JoinableControlPlane
from .programs import KUBELET, prepare
from .ssh import make_key
from .volume import Volume

Json = dict[str, Any]

NAMESPACE = "default"
CLUSTER = "prod"
SMALL_USER = "cluster-api"

_KEY = "ssh-key"
_HERE = Path(__file__).parent


class HostCluster:
    """All of it except fivespot's manager, as a context manager. It is its own workload cluster, ``default/prod``.

    Args:
        hosts: the distribution of each host, or a number of hosts with kubeadm.
        agent: install the agent of emergency reclaim too.
        installed: whether fivespot's manifests are applied; if not, the cluster knows nothing of fivespot.
        connected: whether the Cluster exists; if not, Cluster API knows nothing of the cluster.
        small_role: connect it as the user of ``manifests/users/cluster-api.yaml``, not as an administrator.
        shared: further folders that the hosts can read; :meth:`on_host` says where.
        k0smotron: runs in place of the stand-in. The caller's thread then reaches nothing but this cluster.
    """

    def __init__(
        self,
        hosts: int | Sequence[Distribution] = 1,
        *,
        agent: bool = False,
        installed: bool = True,
        connected: bool = True,
        small_role: bool = False,
        shared: Sequence[Path] = (),
        k0smotron: K0smotron | None = None,
        say: Say = say_to_stderr,
    ) -> None:
        self._distributions = [Distribution.KUBEADM] * hosts if isinstance(hosts, int) else hosts
        self._agent = agent
        self._installed = installed
        self._connected = connected
        self._small_role = small_role
        self._k0smotron = k0smotron
        self._say = say
        self._shared = (*(SHARED if agent else ()), *shared)
        crds = [
            *(read_crds(MANIFESTS / "crds") if installed else ()),
            *(() if k0smotron else provider.definitions()),
        ]
        self.plane = JoinableControlPlane(crds=crds, say=say)
        self.hosts: list[Host] = []

    def __enter__(self) -> Self:
        programs, plane = prepare(self._say), self.plane
        with contextlib.ExitStack() as stack:
            if self._k0smotron:
                stack.enter_context(own_network())
            self._say("starting Kubernetes, Cluster API and its kubeadm bootstrap provider")
            stack.enter_context(plane)
            key, port = make_key(programs, plane.folder / _KEY), int(urlsplit(plane.url).port or 0)
            self.ssh_key = key
            self.admin_conf = plane.user_kubeconfig(plane.folder / "admin.conf", WORKLOAD, group="system:masters")
            """A kubeconfig with a client certificate, as `kubeadm init` writes one."""
            self._prepare_joins()
            self._provider = self._k0smotron.start(plane) if self._k0smotron else self._start_stand_in(programs)
            stack.callback(self._provider.kill)
            if self._connected:
                self.connect()
            if self._installed:
                install(plane)
                # The manager runs as a process; a host would try to pull the image of its Pods.
                plane.kubectl("scale", "deployment", "--all", "--replicas=0", "--namespace", SYSTEM_NAMESPACE)
            if self._agent:
                deploy_agent(plane)
            self.volume = stack.enter_context(Volume(plane.folder, plane.watchdog))
            for number, distribution in enumerate(self._distributions, start=1):
                host = Host(
                    number,
                    distribution,
                    programs=programs,
                    key=key,
                    api_port=port,
                    folder=plane.folder,
                    watchdog=plane.watchdog,
                    volume=self.volume,
                    shared=self._shared,
                )
                self._say(f"booting {host.name}")
                self.hosts.append(stack.enter_context(host))
            dial = partial(tunnel, {host.address: host.connect for host in self.hosts})
            stack.callback(Relay(socket.socket(socket.AF_UNIX), str(plane.tunnel), dial).close)
            if self._connected:
                self.wait_until_usable()
            self._stack = stack.pop_all()
        return self

    def __exit__(self, *_: object) -> None:
        self._stack.close()

    def wait_until_usable(self, namespace: str = NAMESPACE) -> None:
        """Return when Cluster API has reached the cluster."""
        cluster = partial(self.plane.api.get, "cluster.x-k8s.io/v1beta2", "Cluster", CLUSTER, namespace)
        eventually(lambda: is_usable(cluster()), 90, what="the Cluster is usable", poll=0.25)

    def join_by_hand(self, host: Host) -> None:
        """Run ``kubeadm join`` at a host's console, which makes it a node that Cluster API knows nothing of."""
        name, secret = secrets.token_hex(3), secrets.token_hex(8)
        data = {
            "token-id": name,
            "token-secret": secret,
            "usage-bootstrap-authentication": "true",
            "usage-bootstrap-signing": "true",
            "auth-extra-groups": "system:bootstrappers:kubeadm:default-node-token",
        }
        metadata = {"name": f"bootstrap-token-{name}", "namespace": "kube-system"}
        token = {"metadata": metadata, "type": "bootstrap.kubernetes.io/token", "stringData": data}
        self.plane.api.create({"apiVersion": "v1", "kind": "Secret", **token})
        flags = "--discovery-token-unsafe-skip-ca-verification --ignore-preflight-errors=SystemVerification"
        host.run(f"kubeadm join {urlsplit(self.plane.url).netloc} --token={name}.{secret} {flags}")
        self.plane.kubectl("wait", "--for=create", f"node/{host.name}", "--timeout=120s", seconds=150)

    def on_host(self, shared: Path) -> str:
        """Return the path under which the hosts have a shared folder."""
        return f"/opt/shared/{self._shared.index(shared)}"

    def failed(self) -> str | None:
        """Return the process that ended unexpectedly, with the end of its log; None while all run."""
        for child in (self._provider, *(host.child for host in self.hosts if host.is_on)):
            if not child.running:
                return f"{child.name} ended; the end of {child.log}:\n{child.tail()}"
        return self.plane.failed()

    def manager(
        self, *arguments: str, token_seconds: int = 3600, environment: dict[str, str] | None = None
    ) -> ManagerProcess:
        """Return fivespot's manager as it is shipped, not started yet. Nothing renews its token."""
        plane = self.plane
        token = plane.service_account_token(SYSTEM_NAMESPACE, SERVICE_ACCOUNT, seconds=token_seconds)
        kubeconfig = plane.kubeconfig(plane.folder / "fivespot.kubeconfig", token=token, namespace=SYSTEM_NAMESPACE)
        shipped = ("--enable-leader-election", "--require-admission-policy")
        return ManagerProcess(plane, *shipped, *arguments, kubeconfig=kubeconfig, environment=environment)

    def scheduled_machine(self, host: Host, schedule: Json, **spec: Any) -> Json:
        """Return a ScheduledMachine of a host's name that lends it, with ``spec`` added."""
        infrastructure = {"address": LOOPBACK, "port": host.ssh_port, "sshKeyRef": {"name": _KEY}}
        if host.distribution is Distribution.K0S:
            bootstrap: Json = {"kind": k0s.WORKER_CONFIGS.kind, "spec": {}}
        else:
            # This check looks at the machine's kernel. The others stay: they refuse a host that was not cleaned up.
            registration = {"ignorePreflightErrors": ["SystemVerification"]}
            bootstrap = {"kind": "KubeadmConfig", "spec": {"joinConfiguration": {"nodeRegistration": registration}}}
        kind = provider.REMOTE_MACHINES
        return {
            "apiVersion": names.API_VERSION,
            "kind": names.KIND,
            "metadata": {"name": host.name, "namespace": NAMESPACE},
            "spec": {
                "clusterName": CLUSTER,
                "schedule": schedule,
                "gracefulShutdownTimeout": "0s",
                "machineTemplate": {"version": f"v{KUBELET}"},
                "bootstrapSpec": {"apiVersion": "bootstrap.cluster.x-k8s.io/v1beta2", **bootstrap},
                "infrastructureSpec": {"apiVersion": kind.api_version, "kind": kind.kind, "spec": infrastructure},
                **spec,
            },
        }

    def _prepare_joins(self) -> None:
        plane, api = self.plane, self.plane.api
        authority = plane.ca_file.read_text()
        values = {"url": plane.url, "authority": base64.b64encode(authority.encode()).decode(), "version": KUBELET}
        api.create_many(yaml.safe_load_all(Template((_HERE / "join.yaml").read_text()).substitute(values)))
        self._store_key(NAMESPACE)

    def _store_key(self, namespace: str) -> None:
        metadata = {"name": _KEY, "namespace": namespace}
        key = {"value": self.ssh_key.read_text()}
        self.plane.api.create({"apiVersion": "v1", "kind": "Secret", "metadata": metadata, "stringData": key})

    def connect(self, namespace: str = NAMESPACE) -> None:
        """Make the Cluster. One in a further namespace counts as another cluster, and gets the SSH key too."""
        if namespace != NAMESPACE:
            self.plane.kubectl("create", "namespace", namespace)
            self._store_key(namespace)
        where = (f"--kubeconfig={self.admin_conf}", f"--namespace={namespace}")
        command = [sys.executable, "-m", "fivespot.cli", "connect", CLUSTER, *where]
        user = [f"--workload-kubeconfig={self.admin_conf}"]
        if self._small_role:
            self.plane.kubectl("apply", "-f", str(MANIFESTS / "users/cluster-api.yaml"))
            kubeconfig = self.plane.user_kubeconfig(self.plane.folder / "cluster-api.conf", SMALL_USER)
            user = [f"--workload-kubeconfig={kubeconfig}"]
        for flags in (["--only=shared"], user):
            done = subprocess.run([*command, *flags], capture_output=True, text=True, timeout=120, check=False)
            if done.returncode:
                raise RuntimeError(done.stderr)
            self.plane.kubectl("apply", "--server-side", "-f", "-", stdin=done.stdout)

    def _start_stand_in(self, programs: Path) -> Child:
        plane = self.plane
        kubeconfig = plane.kubeconfig(plane.folder / "provider.kubeconfig", token=plane.credentials.tokens[PROVIDERS])
        start = f"from {provider.__name__} import main; main()"
        child = Child(
            "ssh-provider",
            [sys.executable, "-c", start, f"--kubeconfig={kubeconfig}", f"--programs={programs}"],
            log=plane.folder / "ssh-provider.log",
            watchdog=plane.watchdog,
            env={"PYTHONPATH": str(_HERE.parent), "TMPDIR": str(plane.folder)},
        )
        child.start()
        return child
