"""``fivespot connect`` with a separate management cluster, on two real API servers and real Cluster API."""

import pytest

from controlplane import ControlPlane
from hosts.newcomer import newcomer
from support.transcript import shell

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("hosts_available")]


def test_cluster_api_reaches_the_other_cluster_and_a_renewal_cannot_redirect_it(tmp_path):
    with newcomer(tmp_path) as user, ControlPlane(controller_manager=False) as workload:
        workload.user_kubeconfig(tmp_path / "other.conf", "cluster-api")
        connect = f"fivespot connect prod --workload-kubeconfig other.conf --endpoint {workload.url}"

        def refusal(command):
            done = shell(command, user.environment)
            assert (done.returncode, "apiVersion" in done.stdout) == (2, False)
            return done.stdout

        assert "nodes" in refusal(connect)
        workload.kubectl("apply", "-f", "-", stdin=user.run("fivespot connect prod --only user"))
        workload.user_kubeconfig(tmp_path / "admin.conf", "admin", group="system:masters")
        assert "clusterctl init" in refusal("fivespot connect prod --kubeconfig admin.conf --only cluster")
        for part in ("shared", "secrets", "cluster"):
            user.run(f"{connect} --only {part} | kubectl apply --server-side -f -")
        user.wait_until_connected()
        assert user.findings() == []

        assert "--workload-kubeconfig" in refusal("fivespot connect prod")
        workload.user_kubeconfig(tmp_path / "other.conf", "cluster-api")
        user.run(f"{connect} | kubectl apply --server-side -f -")
