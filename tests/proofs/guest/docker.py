"""Two nights of the guest on Flannel and kube-proxy, while its owner runs a container in real Docker."""

from __future__ import annotations

import shutil
import tempfile
import time
from functools import partial
from pathlib import Path
from urllib.parse import urlsplit

from controlplane.build import say_to_stderr
from hosts.office import BALANCER, Office, office
from proofs.proof import REPORTS, Budget, Result
from testguest import Guest, prepare, unavailable
from testhosts import IMAGE
from testhosts.census import Kind

from .evening import set_up
from .lender import HOST, WAIT_TIMEOUT, use_kubelet_defaults
from .outcome import outcome_of
from .server import Server

_LOGS = REPORTS / "docker"
_NIGHTS = 2
_PUBLISHED_PORT = 8000
_NETWORK = (Kind.INTERFACE, Kind.ROUTE, Kind.FIREWALL)
"""Docker and the services of a whole system keep writing files, so only these are compared."""
_START_DOCKER = f"""
# Docker makes FORWARD drop packets only if it has to turn forwarding on itself, as on most desks.
sysctl net.ipv4.ip_forward=0
systemctl start docker
iptables --list-rules FORWARD | grep -x -- '-P FORWARD DROP'
docker load --input /opt/image.tar
docker run --detach --name mine --publish {_PUBLISHED_PORT}:80 {IMAGE} sh -c 'echo docker >index.html; busybox httpd -f'
"""


def docker(_: Budget) -> Result:
    """Put the guest on the LAN of a permanent node, and lend it with the guide's example."""
    if reason := unavailable():
        return Result([], [reason])
    image = prepare()
    shutil.rmtree(_LOGS, ignore_errors=True)
    began = time.monotonic()
    with tempfile.TemporaryDirectory() as home, office(Path(home), hosts=1, wait_timeout=WAIT_TIMEOUT) as lab:
        cluster, plane = lab.user.cluster, lab.user.cluster.plane
        use_kubelet_defaults(cluster)
        with Guest(
            HOST,
            image,
            key=cluster.ssh_key,
            api_port=urlsplit(plane.url).port,
            folder=plane.folder / "guest",
            watchdog=plane.watchdog,
            lan=lab.lan,
        ) as guest:
            server = Server(guest)
            outcome = outcome_of("beside Docker", server, partial(_play_nights, lab, server), _LOGS)
        if outcome.failure:
            say_to_stderr(f"the logs are in {plane.copy_logs(_LOGS / 'cluster').parent}")
    facts = [("Seconds", f"{time.monotonic() - began:.0f}"), ("The clean-up's journal", "; ".join(outcome.findings))]
    return Result(facts, [outcome.failure] if outcome.failure else [])


def _play_nights(lab: Office, server: Server) -> list[str]:
    say_to_stderr("booting the guest")
    server.guest.boot()
    set_up(server)
    server.run(_START_DOCKER)
    lab.set_up_desk(server.guest)
    lab.user.host, lab.user.name = server.guest, HOST
    lab.user.apply_lab()
    for night in range(1, _NIGHTS + 1):
        say_to_stderr(f"night {night} of {_NIGHTS}")
        # The emulated clock falls behind, and a certificate from the future would fail the join.
        server.run(f"date --set=@{time.time():.0f}")
        lab.night()
        lab.end_night()
        lab.expect_desk_as_before(_NETWORK)
        assert lab.colleague_fetches(_PUBLISHED_PORT) == "docker", "the port that Docker publishes is dead"
        fetched = server.run(f"docker exec mine busybox timeout 20 busybox wget -qO- http://{BALANCER}/")
        assert fetched == "wiki\n", "the owner's container does not reach the LoadBalancer address"
    journal = server.run("journalctl --identifier=fivespot-host --output=cat").splitlines()
    removals = [line for line in journal if line.startswith("removed ")]
    assert sum("cni0" in line for line in removals) == _NIGHTS, journal
    return list(dict.fromkeys(removals))
