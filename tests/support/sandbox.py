"""``./dev sandbox``: the environment of tests/real/e2e with one machine up, for a person to try things on."""

from __future__ import annotations

import argparse
import contextlib
import os
import shlex
import signal
import sys
import time
from collections.abc import Callable
from pathlib import Path

from controlplane import (
    BuildFailed,
    ControlPlane,
    ControlPlaneFailed,
    GoUnavailable,
    KubectlFailed,
    cluster_api_version,
)
from harness.manager import REPOSITORY, ManagerProcess
from testhosts import NAMESPACE, HostCluster, unavailable

from .environment import Environment

_TOKEN_SECONDS = 30 * 86400
_SWITCH = {"apiVersion": "spotschedules.5spot.finos.org/v1alpha1", "kind": "ManualSchedule"}
_TAINT = {"key": "example.com/lent", "effect": "NoSchedule"}
_TO_TRY = """
Then, in a terminal of root, lend host-2, take host-1 back, and watch the Pod move:

kubectl patch manualschedule host-2 --type=merge -p '{"spec":{"enabled":true}}'
kubectl patch manualschedule host-1 --type=merge -p '{"spec":{"enabled":false}}'
kubectl get pods -o wide --watch
"""


def start_machine(plane: ControlPlane, namespace: str) -> None:
    """Create the sandbox's schedule and machine, and wait until the node is ready."""
    plane.kubectl("apply", "-n", namespace, "-f", str(REPOSITORY / "examples" / "sandbox.yaml"))
    plane.kubectl("wait", "-n", namespace, "sm/worker-1", "--for=condition=MachineReady", "--timeout=2m", seconds=150)


def shell_in(folder: Path, plane: ControlPlane, namespace: str) -> dict[str, str]:
    """Prepare a folder for the commands of a page, and return the environment of a reader's shell."""
    (folder / "manifests").symlink_to(REPOSITORY / "manifests")
    return {
        "PATH": tools_path(plane) + os.pathsep + os.environ["PATH"],
        "HOME": str(folder),
        "KUBECONFIG": str(plane.kubeconfig(folder / "kubeconfig", namespace=namespace)),
    }


def tools_path(plane: ControlPlane) -> str:
    """Return the entries of PATH that have fivespot and kubectl."""
    return f"{Path(sys.executable).parent}{os.pathsep}{plane.binaries.kubectl.parent}"


def main() -> int:
    """Run the command. Exit codes: 0 interrupted, 1 a component exited, 2 startup failed."""
    parser = argparse.ArgumentParser(
        prog="./dev sandbox",
        description="Starts Kubernetes, Cluster API and fivespot on loopback, brings up one simulated machine, and "
        "runs until Ctrl-C. The first start builds Kubernetes and Cluster API: 11 to 14 minutes on two cores.",
    )
    parser.add_argument(
        "--node",
        action="store_true",
        help="in place of the simulated machine, two test hosts that join with a real kubeadm and kubelet and run "
        "Pods; needs root, Debian's apt and micromamba",
    )
    given = parser.parse_args()
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.default_int_handler)
    try:
        if given.node and (reason := unavailable()):
            _say(f"error: {reason}\nWithout --node, the sandbox runs with a simulated machine.")
            return 2
        _say(f"error: {_with_hosts() if given.node else _simulated()}")
        return 1
    except (BuildFailed, ControlPlaneFailed, GoUnavailable, KubectlFailed, ValueError) as error:
        _say(f"error: {error}")
        return 2
    except KeyboardInterrupt:
        return 0


def _simulated() -> str:
    _say(f"Starting Kubernetes, Cluster API {cluster_api_version()} and fivespot ...")
    with Environment(token_seconds=_TOKEN_SECONDS) as environment:
        _say("Creating Cluster prod ...")
        environment.create_cluster("default")
        _say("Waiting for worker-1 ...")
        start_machine(environment.plane, "default")
        _say(f"\n{environment.plane.kubectl('get', 'sm,nodes')}")
        return _hand_over(environment.plane, environment.manager, environment.plane.failed)


def _with_hosts() -> str:
    with HostCluster(2, say=_step) as cluster, contextlib.ExitStack() as stack:
        plane = cluster.plane
        _step("starting fivespot")
        manager = stack.enter_context(cluster.manager(token_seconds=_TOKEN_SECONDS))
        for host in cluster.hosts:
            metadata = {"name": host.name, "namespace": NAMESPACE}
            plane.api.create({**_SWITCH, "metadata": metadata, "spec": {"enabled": host is cluster.hosts[0]}})
            plane.api.create(cluster.scheduled_machine(host, {**_SWITCH, "name": host.name}, nodeTaints=[_TAINT]))
        plane.kubectl("apply", "-f", str(REPOSITORY / "examples" / "sandbox-workload.yaml"))
        for step, target, condition in (
            ("waiting for host-1 to join", "sm/host-1", "MachineReady"),
            ("waiting for the Pod of deployment/batch", "deployment/batch", "Available"),
        ):
            _step(step)
            plane.kubectl("wait", target, f"--for=condition={condition}", "--timeout=3m", seconds=200)
        _say(f"\n{plane.kubectl('get', 'sm,nodes,pods')}")
        _say(f"The hosts and the providers log to {plane.folder}/*.log")
        return _hand_over(plane, manager, cluster.failed, _TO_TRY)


def _hand_over(plane: ControlPlane, manager: ManagerProcess, failed: Callable[[], str | None], more: str = "") -> str:
    """Say how to use the sandbox, then wait until a component exits; return what happened."""
    _say(f"The manager logs to {manager.log}")
    _say("Ctrl-C removes everything. To follow docs/develop/test-rigs.md, paste this into another terminal:\n")
    kubeconfig, path = shlex.quote(str(plane.admin_kubeconfig)), shlex.quote(tools_path(plane))
    sys.stdout.write(f'export KUBECONFIG={kubeconfig} PATH={path}:"$PATH"\n')
    sys.stdout.flush()
    sys.stderr.write(more)
    while manager.running:
        if failure := failed():
            return failure
        time.sleep(1)
    return f"the manager exited:\n{manager.tail()}"


def _step(text: str) -> None:
    _say(f"{text[:1].upper()}{text[1:]} ...")


def _say(text: str) -> None:
    sys.stderr.write(f"{text}\n")


if __name__ == "__main__":
    sys.exit(main())
