"""One `apply` and one `undo` of `prepare-server`."""

from .server import HOME, KEY, OWNERS_RULE, RECORD


def test_a_server_is_prepared_and_restored(server):
    places = ("/etc", "/home", "/opt", HOME, RECORD)
    before = server.state(*places)
    server.succeed("apply")
    assert server.read(f"{HOME}/.ssh/authorized_keys") == f"{KEY}\n"
    assert {"kubeadm", "kubelet"} < set(server.packages())
    assert server.read("/etc/ufw/rules") != OWNERS_RULE
    server.succeed("undo")
    assert server.state(*places) == before
    assert "kubelet" not in server.packages()
