"""A node is the lending's only if our join wrote its certificate authority (CA), however that join ended."""

from __future__ import annotations

import os
from dataclasses import replace

import pytest
import trustme

from unit.guard.server import CLUSTER_CA, HOUR, JOIN_CONFIGURATION, K0S, KUBEADM, Server, kubeconfig

pytestmark = pytest.mark.contract("B19.8")

BOTH = pytest.mark.parametrize("server", [KUBEADM, K0S], indirect=True, ids=["kubeadm", "k0s"])
OTHER_CA = trustme.CA().cert_pem.bytes().decode()
BREAKS_OFF = "join-cluster; exit 1"


def assert_the_node_stays(server: Server) -> None:
    server.clean_up()
    assert server.bootstrap(guarded=False).code == 175
    assert server.kubelet in server.processes
    assert server.has(server.layout.kubeconfig)
    assert not server.resets


def assert_the_node_goes(server: Server) -> None:
    assert server.clean_up().code == 0
    assert not server.processes
    assert not any(map(server.has, (server.layout.kubeconfig, server.layout.ca_file, server.layout.join_file)))


@BOTH
def test_a_join_that_lost_power_is_cleaned_up(server: Server) -> None:
    server.bootstrap(guarded=False, join=BREAKS_OFF)
    server.reboot(off_for=12 * HOUR)
    assert_the_node_goes(server)


@pytest.mark.long(in_ci=[0])
@BOTH
@pytest.mark.parametrize("guarded", [False, True])
def test_the_owners_node_after_a_failed_join_stays(server: Server, guarded: bool) -> None:
    server.bootstrap(guarded=guarded, join="exit 1")
    server.join(OTHER_CA)
    server.wait(2)
    assert_the_node_stays(server)


def test_a_node_that_the_owner_joins_to_the_same_cluster_the_next_day_stays(server: Server) -> None:
    server.bootstrap(guarded=False, join="exit 1")
    record = server.root / "var/lib/fivespot-host/lending"
    os.utime(record, (0, record.stat().st_mtime - 12 * HOUR))
    server.skip_the_day()
    server.join()
    assert_the_node_stays(server)


@pytest.mark.long(in_ci=[1])
@pytest.mark.parametrize("guarded", [False, True])
def test_a_node_that_the_owner_sets_up_in_place_of_a_leftover_stays(server: Server, guarded: bool) -> None:
    server.lend(guarded=guarded)
    server.stop_guard()
    server.write(KUBEADM.kubeconfig, kubeconfig(OTHER_CA))
    assert_the_node_stays(server)


@pytest.mark.long(in_ci=[0])
@pytest.mark.parametrize("guarded", [False, True])
def test_a_join_that_is_told_of_no_ca_is_cleaned_up_once_it_has_ended(server: Server, guarded: bool) -> None:
    server.token = (JOIN_CONFIGURATION, "    kubeConfigPath: https://cluster.example/discovery\n")
    server.lend(guarded=guarded)
    assert_the_node_goes(server)


def test_the_guard_bears_with_a_kubeconfig_that_is_half_written(server: Server) -> None:
    half = f"mkdir -p etc/kubernetes; echo clusters: >{KUBEADM.kubeconfig}; sleep 3; rm {KUBEADM.kubeconfig}"
    assert server.lend(join=f"{half}; join-cluster") == server.processes.keys()


def test_the_trusted_key_may_be_any_one_of_a_bundle(server: Server) -> None:
    server.scripts.answer("join-cluster", lambda: server.join(OTHER_CA + CLUSTER_CA))
    server.bootstrap(guarded=False, join=BREAKS_OFF)
    assert_the_node_goes(server)


@pytest.mark.long(in_ci=[1])
@pytest.mark.parametrize("authority", [CLUSTER_CA, OTHER_CA], ids=["RSA", "ECDSA"])
def test_a_discovery_file_names_the_ca_of_a_join_that_broke_off(server: Server, authority: str) -> None:
    server.write("etc/discovery.conf", kubeconfig(authority))
    server.token = (JOIN_CONFIGURATION, "  file:\n    kubeConfigPath: /etc/discovery.conf\n")
    server.scripts.answer("join-cluster", lambda: server.join(authority))
    server.bootstrap(guarded=False, join=BREAKS_OFF)
    assert_the_node_goes(server)


MOVED = "etc/cluster-ca.crt"


@pytest.mark.long
@pytest.mark.parametrize(
    "server",
    [replace(KUBEADM, ca_file=MOVED, join_file=MOVED, spec={"joinConfiguration": {"caCertPath": f"/{MOVED}"}})],
    indirect=True,
)
def test_the_ca_is_removed_where_the_spec_has_put_it(server: Server) -> None:
    server.lend(guarded=False)
    assert_the_node_goes(server)
