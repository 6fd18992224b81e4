"""other-distributions.md works as written, with real Cluster API and a test host."""

import pytest

from hosts.newcomer import newcomer
from hosts.real_hosts import assert_only_evicted, is_tainted, wait_for_stubborn_pod
from testhosts.tenants import list_processes, stubborn_pods

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("hosts_available")]


def test_a_server_that_was_joined_by_hand_is_lent_twice_and_keeps_no_container(tmp_path):
    with newcomer(tmp_path) as user:
        host = user.host
        user.connect_without_kubeadm()
        user.cluster.join_by_hand(host)
        user.follow_other_distributions()
        user.api.create(stubborn_pods())
        for night in (1, 2):
            user.open_a_night()
            user.run_job()
            assert is_tainted(user.nodes()[host.name])
            wait_for_stubborn_pod(host)
            user.skip_to_the_drain()
            user.run(f"kubectl wait sm/{host.name} --for=jsonpath='{{.status.phase}}'=Inactive --timeout=170s")
            assert_only_evicted(user, "hello", at_least=night)
            assert user.nodes() == {}
            assert list_processes(host).of_cluster == []
            user.run("fivespot override clear tbss/nights; kubectl delete job/hello --cascade=foreground")
            user.wait_until_closed()
