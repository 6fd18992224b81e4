"""``fivespot rehearse`` tells the faults of real hosts apart, on Flannel and kube-proxy."""

import json
import os
import pty
import signal
import subprocess

import pytest

from controlplane import select
from fivespot.api import names
from fivespot.guard import NOT_CLEANED_UP, REFUSALS
from hosts.newcomer import NAMESPACE
from hosts.office import office
from testhosts import IMAGE
from testhosts.pod_network import FIXED_NETWORK
from testhosts.programs import host_programs
from testhosts.ssh import make_key
from testhosts.tenants import list_processes

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("hosts_available")]

WAITING_POD = {
    "apiVersion": "v1",
    "kind": "Pod",
    "metadata": {"name": "waiting", "namespace": NAMESPACE},
    "spec": {
        "nodeSelector": {"node.cluster.x-k8s.io/pool": "lab"},
        "tolerations": [{"key": "example.com/lent", "operator": "Exists"}],
        "containers": [{"name": "job", "image": IMAGE, "command": ["sleep", "86400"]}],
    },
}


def command_for(*hosts):
    return ["fivespot", "rehearse", *(host.name for host in hosts), "--yes", "--image", IMAGE, "-o", "json"]


def abandon_a_rehearsal(user, host):
    """Press Ctrl-C twice during the join, and follow the advice of doctor."""
    with subprocess.Popen(command_for(host), env=user.environment, stderr=subprocess.PIPE, text=True) as process:
        user.run(f"kubectl wait --for=create machine/{host.name}-rehearsal --timeout=2m")
        process.send_signal(signal.SIGINT)
        next(line for line in process.stderr if "Ctrl-C" in line)
        process.send_signal(signal.SIGINT)
        assert (process.wait(60), "Traceback" in process.stderr.read()) == (130, False)
    user.run(f"kubectl wait sm/{host.name}-rehearsal --for=condition=MachineReady --timeout=170s")
    [check] = json.loads(user.run("fivespot doctor --check orphans -o json"))["checks"]
    user.run(check["notes"][0]["command"])
    assert (list_processes(host).of_cluster, host.name in user.nodes()) == ([], False)


def rehearse(user, *hosts):
    command = command_for(*hosts)
    done = subprocess.run(command, env=user.environment, capture_output=True, text=True, timeout=1500, check=False)
    assert done.stdout, done.stderr
    return done.returncode, {each["machine"].partition("/")[2]: each for each in json.loads(done.stdout)["servers"]}


@pytest.mark.timeout(2400)
@pytest.mark.contract("H1", "H2", "H4", "H6")
def test_a_wrong_key_a_closed_tunnel_and_a_server_that_is_off_fail_and_the_sound_one_passes(tmp_path):
    with office(tmp_path, hosts=6) as lab:
        user = lab.user
        *desks, permanent = user.cluster.hosts
        sound, wrong_key, closed, off, unnamed = desks
        for desk in desks:
            lab.lan.plug_in(desk)
            desk.run(f"rm {FIXED_NETWORK}")
        other_key = make_key(host_programs(), tmp_path / "other-key").with_suffix(".pub").read_text()
        wrong_key.run(f"echo '{other_key}' >/tmp/keys; mount --bind /tmp/keys /etc/ssh/authorized_keys")
        closed.run("iptables -A INPUT -p udp --dport 8472 -j DROP")
        # Otherwise the relay in front of its SSH port would answer for it.
        off.cut_off()
        off.power_off()
        user.apply_lab()
        user.list_hosts(*desks)
        user.run(f"kubectl wait --for=create sm/{unnamed.name} && kubectl wait sm --all --for=condition=Ready")
        user.api.create(WAITING_POD)

        code, outcomes = rehearse(user, sound, wrong_key, closed, off)

        assert (code, outcomes.pop(sound.name)["result"]) == (1, "passed")
        causes = {wrong_key.name: "refuses the SSH key", closed.name: "does not reach", off.name: "off or unreachable"}
        assert {name: cause in outcomes[name]["cause"] for name, cause in causes.items()} == dict.fromkeys(causes, True)
        assert "8472" in closed.run(outcomes[closed.name]["remedies"][0]["command"].removeprefix("sudo "))
        assert "unable to authenticate" in user.run(outcomes[wrong_key.name]["remedies"][0]["command"])

        joined = select(user.cluster.plane.audit(), verbs="create", resource="nodes", code=201)
        expected = sorted(host.name for host in (permanent, sound, sound, closed))
        assert sorted(entry["objectRef"]["name"] for entry in joined) == expected
        assert list(user.nodes()) == [permanent.name]
        assert [list_processes(desk).of_cluster for desk in (sound, closed)] == [[], []]
        unnamed.run("test ! -e /usr/local/bin/fivespot-host; test ! -e /etc/kubernetes/kubelet.conf")
        assert "nodeName" not in user.api.get("v1", "Pod", "waiting", NAMESPACE)["spec"]
        assert user.run(f"kubectl get sm,manualschedules -l {names.LABEL_REHEARSAL} -o name") == ""
        assert "0 errors, 0 warnings" in user.run("fivespot doctor --check orphans --check machines --check hosts")

        closed.run("iptables -I INPUT -p udp --dport 8472 -j ACCEPT")
        assert rehearse(user, closed)[0] == 0

        abandon_a_rehearsal(user, sound)
        assert user.run(f"kubectl get sm,manualschedules -l {names.LABEL_REHEARSAL} -o name") == ""


def close_the_terminal_of_a_rehearsal(user, host):
    """Close it during the join, and return the exit code."""
    window, terminal = pty.openpty()
    streams = dict.fromkeys(("stdin", "stdout", "stderr"), terminal)
    with subprocess.Popen(["setsid", "--ctty", *command_for(host)], env=user.environment, **streams) as process:
        os.close(terminal)
        user.run(f"kubectl wait --for=create machine/{host.name}-rehearsal --timeout=2m")
        os.close(window)
        return process.wait(600)


@pytest.mark.timeout(2400)
@pytest.mark.contract("H2", "H6")
def test_a_clean_up_that_leaves_the_node_fails_and_a_closed_terminal_leaves_nothing(tmp_path):
    with office(tmp_path, hosts=3) as lab:
        user = lab.user
        *desks, permanent = user.cluster.hosts
        sound, broken = desks
        for desk in desks:
            lab.lan.plug_in(desk)
            desk.run(f"rm {FIXED_NETWORK}")
        user.apply_lab()
        user.list_hosts(*desks)
        # Without --force it asks a question, which nobody answers.
        own_list = [{"op": "add", "path": "/spec/hosts/1/infrastructure/cleanUpCommands", "value": ["kubeadm reset"]}]
        user.run(f"kubectl patch sms/lab --type=json -p '{json.dumps(own_list)}'")
        first_command = "{.spec.infrastructureSpec.spec.cleanUpCommands[0]}"
        user.run(f"kubectl wait sm/{broken.name} --for=create --for=jsonpath='{first_command}'")
        user.run("kubectl wait sm --all --for=condition=Ready")

        code, outcomes = rehearse(user, sound, broken)

        failure = outcomes[broken.name]
        assert (code, outcomes[sound.name]["result"], failure["round"]) == (1, "passed", 2), outcomes
        assert REFUSALS[NOT_CLEANED_UP].cause in failure["cause"]
        assert [each["code"] for each in failure["remedies"] if each["code"] == "ConfirmHandback"] == []
        broken.run("test ! -e /var/lib/kubelet/pki/kubelet-client-current.pem && test ! -e /sys/class/net/cni0")
        assert "KUBE-SERVICES" not in broken.run("iptables-save")

        assert close_the_terminal_of_a_rehearsal(user, sound) == 128 + signal.SIGHUP
        assert user.run(f"kubectl get sm,manualschedules -l {names.LABEL_REHEARSAL} -o name") == ""
        assert ([list_processes(desk).of_cluster for desk in desks], list(user.nodes())) == ([[], []], [permanent.name])
