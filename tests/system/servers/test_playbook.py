"""The real Ansible runs the playbook of `fivespot prepare` on the hosts of `lab.yaml`. A stand-in is its ssh."""

import os
import re
import subprocess
import sys
from pathlib import Path

import pytest
import yaml

from support.apt_repository import write_file
from support.doc_pages import blocks_run_by, read_page
from support.guide import LAB, PREPARE
from support.transcript import DOCS

from .server import HOME, KEY, OWNERS_RULE, RECORD, REPOSITORY

COMMAND = "fivespot prepare lab.yaml --ask-become-pass"
PASSWORD = "open sesame"
PREPARED = "It is prepared."
SSH = f"""#!/bin/sh
for word; do
    case $last in -l) user=$word ;; -i) key=$word ;; esac
    case $word in StrictHostKeyChecking=no) exit 255 ;; 192.0.2.*) address=$word ;; esac
    last=$word
done
[ -e "$HOME/$address" ] || {{ echo "ssh: connect to host $address port 22: No route to host" >&2; exit 255; }}
. "$HOME/$address"
if [ "$user" = lending ]; then
    grep -qsFf "$key" "$FIVESPOT_HOST_ROOT{HOME}/.ssh/authorized_keys" || {{ echo "Permission denied" >&2; exit 255; }}
    cat "$FIVESPOT_HOST_ROOT/etc/ssh/sshrc" 2>/dev/null
    export SUDO_USER=lending
fi
exec sh -c "$word"
"""
SUDO = f"""#!/bin/sh
case "$SUDO_USER $*" in "lending -n -l") exit ;; "lending -n -- "*) shift 2 && exec "$@" ;; esac
while [ "$1" != /bin/sh ]; do
    [ "$1" != -p ] || printf %s "$2"
    shift
done
read -r password && [ "$password" = '{PASSWORD}' ] && exec "$@"
"""


class Checkout:
    """The administrator's folder, with the files of the guide."""

    def __init__(self, home, new_server):
        self.home, self._new_server, self._hosts = home, new_server, []
        (home / "cluster-key.pub").write_text(f"{KEY} Ana's laptop $HOME\n")
        # The stand-in for ssh takes the public key for the private one.
        (home / "cluster-key").write_text(KEY)
        (home / "preparation.yaml").write_text(read_page(PREPARE).files["preparation.yaml"])
        write_file(home / "bin/ssh", SSH)
        write_file(home / "bin/sudo", SUDO)
        write_file(home / "bin/id", "#!/bin/sh\necho root\n")
        write_file(home / "bin/journalctl", "#!/bin/sh\necho sshd has turned lending away\n")
        # The command would ask the API server, and there is none.
        self.add_setting("kubernetes: v1.34.3")

    def list_host(self, *, on=True, **fields):
        number = len(self._hosts) + 1
        address = f"192.0.2.{40 + number}"
        self._hosts.append({"name": f"lab-{number}", "infrastructure": {"address": address}, **fields})
        schedule, machine_set = yaml.safe_load_all(LAB)
        machine_set["spec"]["hosts"] = self._hosts
        (self.home / "lab.yaml").write_text(yaml.safe_dump_all([schedule, machine_set, None]))
        server = self._new_server()
        server.write("/proc/sys/kernel/hostname", f"lab-{number}\n")
        if on:
            exports = (f"export {name}={value}\n" for name, value in server.environment.items())
            (self.home / address).write_text("".join(exports))
        if number == 1:
            self.add_setting(f"repository: {server.repository}")
        return server

    def add_setting(self, line):
        with (self.home / "preparation.yaml").open("a") as file:
            file.write(f"{line}\n")

    def edit_set(self, edit):
        schedule, machine_set, _ = yaml.safe_load_all((self.home / "lab.yaml").read_text())
        edit(machine_set["spec"])
        (self.home / "lab.yaml").write_text(yaml.safe_dump_all([schedule, machine_set, None]))

    def play(self, options="", command=COMMAND):
        """Return the exit code, what became of each host, and the output."""
        environment = {
            "HOME": str(self.home),
            "PATH": f"{self.home}/bin:{Path(sys.executable).parent}:{os.defpath}",
            "LC_ALL": "C.UTF-8",
            "KUBECONFIG": str(self.home / "no-cluster"),
            "ANSIBLE_SSH_TRANSFER_METHOD": "piped",
            # The playbook has to overrule it.
            "ANSIBLE_HOST_KEY_CHECKING": "false",
        }
        key = "" if "--undo" in options or "fivespot" not in command else "--key cluster-key"
        done = subprocess.run(
            f"{command} {key} {options}",
            shell=True,
            cwd=self.home,
            env=environment,
            input=f"{PASSWORD}\n",
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            start_new_session=True,
            check=False,
        )
        recap = re.findall(r"^(?!localhost)(\S+) +: ok=\d+ +(.*) skipped", done.stdout, re.MULTILINE)
        return done.returncode, {name: re.findall(r"(\w+)=[1-9]", counts) for name, counts in recap}, done.stdout


@pytest.fixture
def checkout(tmp_path, new_server):
    (tmp_path / "checkout").mkdir()
    return Checkout(tmp_path / "checkout", new_server)


def test_servers_that_are_off_refused_or_lent_do_not_stop_the_others(checkout):
    checkout.list_host(on=False)
    node, lent = checkout.list_host(), checkout.list_host()
    plain, desk = checkout.list_host(), checkout.list_host(hostID="SN 'ä'", labels={"workstation-login": "ana"})
    node.write("/etc/kubernetes/kubelet.conf")
    lent.lend()
    untouched = node.state(), lent.state()

    code, hosts, output = checkout.play()
    assert code
    assert hosts == {
        "lab-1": ["unreachable"],
        "lab-2": ["failed"],
        "lab-3": [],
        "lab-4": ["changed"],
        "lab-5": ["changed"],
    }, output
    assert ("kubelet.conf" in output, PASSWORD in output) == (True, False)
    assert (node.state(), lent.state()) == untouched
    assert plain.read(f"{HOME}/.ssh/authorized_keys") == f"{KEY}\n"
    assert desk.read(f"{RECORD}/host-id") == "SN 'ä'\n"
    assert plain.read(f"{RECORD}/listed-as") == "lab-4 192.0.2.44:22\n"
    assert "from 192.0.2.0/24" in plain.read("/etc/ufw/rules")
    assert [each.path("/etc/sudoers.d/take-back").exists() for each in (plain, desk)] == [False, True]

    assert checkout.play("--only lab-4,lab-5")[:2] == (0, {"lab-4": [], "lab-5": []})
    (checkout.home / "cluster-key.pub").unlink()
    assert checkout.play("--undo --only lab-4")[:2] == (0, {"lab-4": ["changed"]})
    assert (plain.read("/etc/ufw/rules"), "lending" in desk.read("/etc/passwd")) == (OWNERS_RULE, True)


@pytest.mark.long
def test_the_command_prepares_a_server_and_undoes_that_after_it_has_left_the_list(checkout):
    leaving, staying = checkout.list_host(hostID="{{ 6 * 7 }}"), checkout.list_host()
    checkout.list_host(infrastructure={"address": "192.0.2.43", "user": "root"})
    checkout.edit_set(lambda spec: spec["template"].update(metadata={"labels": {"workstation-login": "ana"}}))
    before = leaving.state("/etc", HOME)
    code, hosts, output = checkout.play()
    assert (code, hosts) == (1, {"lab-1": ["changed"], "lab-2": ["changed"], "lab-3": ["failed"]}), output
    assert (output.count(PREPARED), "user: lending" in output) == (2, True)
    assert leaving.read(f"{RECORD}/host-id") == "{{ 6 * 7 }}\n"
    assert leaving.read("/etc/sudoers.d/take-back").startswith("ana ")

    checkout.edit_set(lambda spec: spec["hosts"].pop(0))
    code, hosts, output = checkout.play("--undo --only 192.0.2.41")
    assert (code, hosts) == (0, {"192.0.2.41": ["changed"]}), output
    assert (leaving.state("/etc", HOME), staying.path(RECORD).exists()) == (before, True)


@pytest.mark.long
def test_hosts_of_one_name_in_two_sets_are_both_prepared(checkout):
    servers = checkout.list_host(), checkout.list_host()
    servers[1].write("/proc/sys/kernel/hostname", "lab-1\n")
    _, first, _ = yaml.safe_load_all((checkout.home / "lab.yaml").read_text())
    host = {**first["spec"]["hosts"].pop(), "name": "lab-1"}
    second = {**first, "metadata": {"name": "annex", "namespace": "annex"}, "spec": {**first["spec"], "hosts": [host]}}
    (checkout.home / "lab.yaml").write_text(yaml.safe_dump_all([first, second]))
    code, hosts, output = checkout.play("-- -e ansible_timeout=20")
    assert (code, hosts) == (0, {"lab/lab-1": ["changed"], "annex/lab-1": ["changed"]}), output
    assert [server.path(RECORD).exists() for server in servers] == [True, True]


@pytest.mark.long
def test_the_guide_prepares_all_servers_with_one_command_and_upgrades_one_first(checkout):
    servers = [checkout.list_host() for _ in range(2)]
    settings = (checkout.home / "preparation.yaml").read_text()
    for page, version in (("forty-servers.md", "v1.34.3"), ("routine-tasks.md", "v1.35.0")):
        (checkout.home / "preparation.yaml").write_text(settings.replace("v1.34.3", version))
        [block] = blocks_run_by(DOCS / "guides" / page, "tests/system/servers/test_playbook.py")
        command = block.steps[0].script.strip().replace("kubectl fivespot", "kubectl-fivespot")
        # It asks for the password by itself only at a terminal.
        assert checkout.play("--ask-become-pass", command)[0] == 0
    assert [server.packages()["kubelet"][:4] for server in servers] == ["1.34", "1.35"]


@pytest.mark.long
@pytest.mark.parametrize(("fault", "remedy"), [("another key", "ssh-keygen"), ("a login script that prints", "sshrc")])
def test_a_server_is_called_prepared_only_after_a_login(checkout, fault, remedy):
    server, _ = checkout.list_host(), checkout.list_host()
    if fault == "another key":
        (checkout.home / "cluster-key").write_text("ssh-ed25519 other")
    else:
        server.write("/etc/ssh/sshrc", "Welcome\n")
    code, hosts, output = checkout.play("--only lab-1")
    assert (code, hosts) == (1, {"lab-1": ["changed", "failed"]}), output
    assert (PREPARED in output, "check_login" in output, "turned lending away" in output) == (False, True, True)
    assert [word for word in ("ssh-keygen", "sshrc", "Match User") if word in output] == [remedy]
    assert checkout.play("--only lab-1 --check")[0] == 1

    (checkout.home / "cluster-key").write_text(KEY)
    code, hosts, output = checkout.play()
    assert hosts["lab-2"] == ["changed"]
    assert output.count(PREPARED) == (2 if fault == "another key" else 1)


@pytest.mark.long
@pytest.mark.parametrize("cause", ["cluster-key", "check_login"])
def test_a_run_without_a_login_says_so(checkout, cause):
    checkout.list_host().write("/etc/ssh/sshrc", "Welcome\n")
    (checkout.home / "cluster-key").unlink() if cause == "cluster-key" else checkout.add_setting("check_login: false")
    code, _, output = checkout.play()
    [verdict] = re.findall(r"No login was tried.*", output)
    assert (code, cause in verdict, PREPARED in output) == (0, True, False), output


@pytest.mark.long
def test_a_port_that_only_the_administrators_ssh_knows_fails_the_login(checkout):
    checkout.list_host()
    checkout.list_host(infrastructure={"address": "192.0.2.42", "port": 2222})
    write_file(checkout.home / "bin/ss", "#!/bin/sh\n")
    for address in ("192.0.2.41", "192.0.2.42"):
        with (checkout.home / address).open("a") as environment:
            environment.write(f"export SSH_CONNECTION='192.0.2.10 40000 {address} 2222'\n")
    _, hosts, output = checkout.play()
    assert (hosts, "port: 2222" in output) == ({"lab-1": ["changed", "failed"], "lab-2": ["changed"]}, True), output


@pytest.mark.long
def test_a_lent_server_gets_a_new_key_and_its_login_is_tried(checkout):
    server = checkout.list_host()
    assert checkout.play()[0] == 0
    server.lend()
    new = KEY.replace("made", "newlyMade")
    (checkout.home / "cluster-key.pub").write_text(new)
    (checkout.home / "cluster-key").write_text("ssh-ed25519 other")
    assert checkout.play()[:2] == (1, {"lab-1": ["changed", "failed"]})
    (checkout.home / "cluster-key").write_text(new)
    code, _, output = checkout.play()
    assert (code, "can log in" in output, PREPARED in output) == (0, True, False), output


@pytest.mark.long
def test_the_playbook_by_itself_names_the_command(checkout):
    checkout.list_host()
    code, hosts, output = checkout.play(command=f"ansible-playbook {REPOSITORY}/servers/prepare.yaml")
    assert (code != 0, hosts, "Run fivespot prepare" in output) == (True, {}, True), output


def test_limit_is_refused_and_does_not_pass_for_a_run(checkout):
    checkout.list_host()
    code, _, output = checkout.play("--undo -- --limit lab-1")
    assert (code != 0, "--only NAME" in output) == (True, True), output


@pytest.mark.long
def test_ansibles_check_mode_changes_nothing(checkout):
    server = checkout.list_host()
    before = server.state()
    code, _, output = checkout.play("--check")
    assert (code, "kubeadm=1.34" in output, server.state()) == (0, True, before), output
    checkout.play()
    prepared = server.state()
    code, _, output = checkout.play("--undo -- --check")
    assert (code, "To do: remove the user lending" in output) == (0, True), output
    assert server.state() == prepared != before


@pytest.mark.long
def test_the_settings_reach_the_server(checkout):
    server = checkout.list_host(labels={"workstation-login": "ana"})
    (checkout.home / "preparation.yaml").write_text("")
    for line in (
        f"repository: {server.repository}",
        "networks: 10.0.0.0/8",
        "tunnel_port: 4789",
        "kubernetes: v1.35",
        "keep_suspend: [lab-1]",
    ):
        checkout.add_setting(line)
    code, _, output = checkout.play()
    assert code == 0, output
    assert server.packages()["kubelet"].startswith("1.35")
    assert "from 10.0.0.0/8 to any port 4789" in server.read("/etc/ufw/rules")
    assert not server.path("/etc/systemd/system/sleep.target").is_symlink()


@pytest.mark.long(in_ci=[2])
@pytest.mark.parametrize(
    ("setting", "options", "naming"),
    [
        ("network: 10.0.0.0/8", "", "setting network."),
        ("", "--only lab-9", "has: lab-1"),
        ("", "-- -e only=lab-2", "no option only"),
        ("", "-- -e command=check", "no option command"),
    ],
)
def test_a_misspelt_name_stops_everything(checkout, setting, options, naming):
    server = checkout.list_host()
    before = server.state()
    checkout.add_setting(setting)
    code, _, output = checkout.play(options)
    assert (code != 0, naming in output, server.state()) == (True, True, before), output


@pytest.mark.long
@pytest.mark.parametrize("name", ["lab.yaml", "preparation.yaml"])
@pytest.mark.parametrize(("addition", "encoding"), [("\tkind: [", "utf-8"), ("# ä", "utf-32-le")])
def test_a_file_that_cannot_be_read_is_named_and_stops_everything(checkout, name, addition, encoding):
    server = checkout.list_host()
    before = server.state()
    file = checkout.home / name
    file.write_text(file.read_text() + addition, encoding)
    code, _, output = checkout.play()
    assert (code, name in output, server.state()) == (2, True, before), output
