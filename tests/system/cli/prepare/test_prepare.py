"""Which servers and which key ``fivespot prepare`` gives the playbook. tests/system/servers runs the real Ansible."""

import base64
import json
import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest
import yaml

from fivespot.cli.setup.prepare.key_files import key_file
from fivespot.cli.shared.cluster import flags
from fivespot.runtime import ConfigError, FivespotError, Key
from fivespot.runtime.resources import SECRETS
from support.apt_repository import write_file
from support.guide import LAB

pytestmark = pytest.mark.skipif(not shutil.which("ssh-keygen"), reason="needs ssh-keygen")

ANSIBLE = """#!/bin/sh
cp "$FIVESPOT_PREPARE_PLAN" plan.json
printf '%s\\n' "$@" >arguments
[ ! -e fails ]
"""


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    write_file(tmp_path / "bin/ansible-playbook", ANSIBLE)
    monkeypatch.setenv("PATH", f"{tmp_path / 'bin'}{os.pathsep}{os.environ['PATH']}")
    for name in ("home", "manifests"):
        (tmp_path / name).mkdir()
    monkeypatch.setenv("HOME", str(tmp_path / "home"))
    monkeypatch.chdir(tmp_path / "manifests")
    write_sets(machine_set(host("lab-1", 41), host("lab-2", 42)))


def host(name, number, **infrastructure):
    return {"name": name, "infrastructure": {"address": f"192.0.2.{number}", **infrastructure}}


def machine_set(*hosts, **metadata):
    _, body = yaml.safe_load_all(LAB)
    return {**body, "metadata": {"name": "lab", **metadata}, "spec": {**body["spec"], "hosts": list(hosts)}}


def single_machine(name, number, **metadata):
    spec = machine_set()["spec"]["template"]["spec"]
    spec["infrastructureSpec"]["spec"]["address"] = f"192.0.2.{number}"
    return {
        "apiVersion": "5spot.finos.org/v1beta1",
        "kind": "ScheduledMachine",
        "metadata": {"name": name, **metadata},
        "spec": spec,
    }


def write_sets(*sets):
    Path("lab.yaml").write_text(yaml.safe_dump_all(sets))


def planned(rig, options=""):
    assert rig.run(f"prepare lab.yaml {options}").exit_code == 0
    return {each["title"]: each for each in json.loads(Path("plan.json").read_text())["hosts"]}


def new_key(name, passphrase=""):
    subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", passphrase, "-f", name], check=True)
    return public(name)


def public(name):
    return Path(f"{name}.pub").read_text().split()[1]


def made_keys():
    return sorted(Path.home().glob(".ssh/fivespot/*/*.key"))


def store(rig, options=""):
    [secret] = yaml.safe_load_all(rig.run(f"prepare lab.yaml --print-secret {options}").stdout)
    stored = rig.of(SECRETS, "lab-ssh")
    if stored.find() is not None:
        stored.delete()
    rig.do(rig.client.create(SECRETS, {**secret, "metadata": {**secret["metadata"], "namespace": rig.namespace}}))
    return secret


def disconnect(monkeypatch):
    def refuse(*_, **__):
        raise ConfigError("the cluster is down")

    monkeypatch.setattr(flags.ClusterFlags, "run", refuse)


def test_the_first_run_makes_the_key_that_the_secret_then_has_outside_the_working_folder(rig):
    first = rig.run("prepare lab.yaml")
    [file] = made_keys()
    assert ("--print-secret" in first.stdout, str(file) in first.stderr) == (True, True)
    made = file.read_bytes()
    assert [each.stat().st_mode & 0o077 for each in (file, *file.parents[:3])] == [0] * 4
    secret = store(rig)
    assert base64.b64decode(secret["data"]["value"]) == made
    assert secret["metadata"] == {"name": "lab-ssh", "labels": {"clusterctl.cluster.x-k8s.io/move": ""}}
    assert "--print-secret" not in rig.run("prepare lab.yaml").stdout
    assert (public(file) in planned(rig)["lab-1"]["options"], file.read_bytes()) == (True, made)
    assert {each.name for each in Path().iterdir()} == {"lab.yaml", "plan.json", "arguments"}


def test_each_secret_has_a_key_of_its_own(rig):
    write_sets(
        machine_set(host("lab-1", 41), host("lab-2", 42, sshKeyRef={"name": "lab-ssh.pub"})),
        machine_set(host("lab-3", 43), namespace="annex"),
        machine_set(host("lab-4", 44), name="days", namespace=rig.namespace),
    )
    assert len({each["login_key"] for each in planned(rig, "--check").values()}) == 3
    files = {title: Path(each["login_key"]) for title, each in planned(rig).items()}
    assert (sorted(set(files.values())), files["lab-1"]) == (made_keys(), files["lab-4"])
    assert len({public(file) for file in made_keys()}) == 3


def test_each_cluster_has_keys_of_its_own():
    servers = ("https://prod:6443", "https://prod:6444", "https://hub/clusters/a", "https://hub/clusters/b")
    assert len({key_file(Path.home(), server, Key("lending", "lab-ssh")) for server in servers}) == len(servers)


def test_servers_keep_a_key_of_the_working_folder_and_each_run_warns_of_the_file(rig):
    key = new_key("lab-key")
    assert key in planned(rig)["lab-1"]["options"]
    assert "lab-key" in rig.run("prepare lab.yaml").stderr
    assert base64.b64decode(store(rig)["data"]["value"]) == Path("lab-key").read_bytes()
    assert "lab-key" in rig.run("prepare lab.yaml").stderr
    Path("lab-key").unlink()
    assert (rig.run("prepare lab.yaml").stderr, made_keys()) == ("", [])
    assert key in planned(rig)["lab-1"]["options"]


def test_a_key_that_cannot_be_kept_stops_everything(rig):
    (Path.home() / ".ssh").touch()
    assert "--key" in rig.refusal("prepare lab.yaml")
    assert not Path("plan.json").exists()


@pytest.mark.parametrize("options", ["--check", "--undo", "--undo --check"])
def test_a_preview_or_an_undo_makes_no_key(rig, options):
    assert set(planned(rig, options)) == {"lab-1", "lab-2"}
    assert not list(Path.home().glob(".ssh"))
    assert ("--check" in Path("arguments").read_text().split()) == ("--check" in options)


@pytest.mark.parametrize("has_another", [False, True])
def test_servers_get_the_key_that_the_cluster_has(rig, has_another):
    if has_another:
        planned(rig)
    key = new_key("first")
    secret = store(rig, "--key first")
    entry = planned(rig)["lab-1"]
    assert (key in entry["options"], bool(made_keys())) == (True, has_another)
    assert ("warning" in rig.run("prepare lab.yaml").stderr) == has_another
    assert not Path(entry["login_key"]).exists()
    assert store(rig) == secret


def test_a_misspelt_file_does_not_become_a_key(rig):
    assert "ssh-keygen" in rig.refusal("prepare lab.yaml --key misspelt")
    assert not Path("misspelt").exists()


def test_no_key_is_made_while_its_secret_may_exist(rig, monkeypatch):
    disconnect(monkeypatch)
    assert "preparation.yaml" in rig.refusal("prepare lab.yaml")
    Path("preparation.yaml").write_text("kubernetes: 1.34")
    assert "ssh-keygen" in rig.refusal("prepare lab.yaml")
    assert not made_keys()
    assert planned(rig, "--undo")
    assert new_key("own") in planned(rig, "--key own")["lab-1"]["options"]


def test_the_key_is_found_again_while_the_cluster_is_down(rig, monkeypatch):
    Path("preparation.yaml").write_text("kubernetes: 1.34")
    first = planned(rig)
    disconnect(monkeypatch)
    assert planned(rig) == first


def test_a_key_is_removed_only_after_the_cluster_has_another(rig):
    store(rig)
    [old] = made_keys()
    new = new_key("new-key")
    assert new in planned(rig, "--key new-key")["lab-1"]["options"]
    assert "lab-ssh" in rig.refusal(f"prepare lab.yaml --key new-key --remove-key {old}.pub")
    store(rig, "--key new-key")
    options = planned(rig, f"--remove-key {old}")["lab-1"]["options"]
    assert f"{new}' --remove-key 'ssh-ed25519 {public(old)}'" in options


@pytest.mark.parametrize("fault", ["passphrase", "not the public key", "missing"])
def test_a_key_that_the_cluster_cannot_use_is_not_printed(rig, fault):
    new_key("own", "open sesame" if fault == "passphrase" else "")
    new_key("other")
    if fault == "not the public key":
        Path("other").replace("own")
    elif fault == "missing":
        Path("own").unlink()
    assert fault in rig.refusal("prepare lab.yaml --print-secret --key own")


def test_each_secret_is_printed_for_the_namespace_of_its_set(rig):
    write_sets(machine_set(host("lab-1", 41)), machine_set(host("lab-1", 42), namespace="annex"))
    printed = yaml.safe_load_all(rig.run("prepare lab.yaml --print-secret -n lending").stdout)
    assert [each["metadata"]["namespace"] for each in printed] == ["lending", "annex"]
    assert not Path("plan.json").exists()


@pytest.mark.parametrize(
    ("fields", "naming"),
    [
        ({"user": "root"}, "user: lending"),
        ({"user": None}, "as root"),
        ({"useSudo": False}, "useSudo"),
        ({"sshKeyRef": None}, "sshKeyRef"),
        ({"address": None}, "address"),
        ({"address": "192.0.2.41"}, "lab-1"),
    ],
)
def test_a_host_that_the_cluster_could_not_use_is_refused_alone(rig, fields, naming):
    write_sets(machine_set(host("lab-1", 41), host("lab-2", 42, **fields)))
    hosts = planned(rig)
    assert (hosts["lab-1"]["refusal"], naming in hosts["lab-2"]["refusal"]) == ("", True)
    assert planned(rig, "--undo --only lab-2")["lab-2"]["refusal"] == ""


@pytest.mark.parametrize("options", ["", "--undo"])
def test_a_machine_outside_a_set_is_prepared_as_a_host_is(rig, options):
    labels = {"workstation-login": "ana"}
    write_sets(machine_set({**host("gpu-box", 49), "labels": labels, "hostID": "SN-1"}))
    as_host = planned(rig, options)["gpu-box"]
    single = single_machine("gpu-box", 49, labels=labels)
    single["spec"]["hostID"] = "SN-1"
    write_sets(single)
    assert planned(rig, options) == {"gpu-box": as_host}
    write_sets(machine_set(host("lab-1", 41)), single)
    assert list(planned(rig, options)) == ["lab-1", "gpu-box"]
    assert planned(rig, f"{options} --only gpu-box") == {"gpu-box": as_host}


def test_the_secret_of_a_machine_outside_a_set_is_printed(rig):
    write_sets(single_machine("gpu-box", 49, namespace="annex"))
    [secret] = yaml.safe_load_all(rig.run("prepare lab.yaml --print-secret").stdout)
    assert (secret["metadata"]["namespace"], secret["metadata"]["name"]) == ("annex", "lab-ssh")


def test_a_machine_that_cannot_be_prepared_is_named(rig):
    single = single_machine("gpu-box", 49)
    single["spec"]["infrastructureSpec"]["spec"]["user"] = "root"
    write_sets(machine_set(host("lab-1", 41)), single)
    assert "user: lending" in planned(rig)["gpu-box"]["refusal"]
    write_sets(single_machine("", 49))
    assert "name" in rig.refusal("prepare lab.yaml --undo")


def test_a_server_that_two_sets_list_alike_is_prepared_once(rig):
    write_sets(machine_set(host("lab-1", 41)), machine_set(host("lab-1", 41), name="days"))
    assert [each["refusal"] for each in planned(rig).values()] == [""]


@pytest.mark.parametrize(
    ("only", "chosen"),
    [
        ("lab-2,lab-1 --only lab-2", [("192.0.2.42", 2201, True), ("192.0.2.41", None, True)]),
        ("192.0.2.41", [("192.0.2.41", None, True)]),
        ("192.0.2.42:2202", [("192.0.2.42", 2202, True)]),
        ("192.0.2.42:2203", [("192.0.2.42", 2203, False)]),
        ("192.0.2.42", [("192.0.2.42", None, False)]),
        ("old.example.com", [("old.example.com", None, False)]),
        ("2001:db8::7,[2001:db8::8]:2222", [("2001:db8::7", None, False), ("2001:db8::8", 2222, False)]),
    ],
)
def test_an_undo_takes_names_and_addresses_and_checks_the_name_of_a_listed_host(rig, only, chosen):
    write_sets(machine_set(host("lab-1", 41), host("lab-2", 42, port=2201), host("lab-3", 42, port=2202)))
    hosts = planned(rig, f"--undo --only {only}").values()
    assert [(each["address"], each.get("port"), "--any-name" not in each["options"]) for each in hosts] == chosen


def test_the_command_that_an_import_names_undoes_the_servers_that_have_left(rig):
    hosts = [host("lab-1", 41), host("lab-2", 41, port=2202), host("lab-3", 43, address="2001:db8::7", port=2203)]
    body = machine_set(*hosts)
    body["spec"]["template"]["spec"]["infrastructureSpec"]["spec"]["port"] = 2222
    write_sets(body)
    Path("hosts.csv").write_text("name,IP,port\nlab-2,192.0.2.41,2202\n")
    [command] = re.findall(
        r"fivespot prepare lab.yaml (.*)", rig.run("hosts hosts.csv -c port=infrastructure.port --into lab.yaml").stderr
    )
    undone = planned(rig, command).values()
    assert [(each["address"], each["port"]) for each in undone] == [("192.0.2.41", 2222), ("2001:db8::7", 2203)]


def test_the_last_host_is_undone_after_it_has_left(rig):
    write_sets(machine_set())
    assert list(planned(rig, "--undo --only 192.0.2.41")) == ["192.0.2.41"]
    assert "lab.yaml" in rig.refusal("prepare lab.yaml --undo")


@pytest.mark.parametrize(
    ("setting", "options", "naming"),
    [
        ("", "--only 192.0.2.9", "lab-1, lab-2"),
        ("", "--undo --only ''", "--only"),
        ("", "--undo lab-1", "--only"),
        ("", "--undo --print-secret", "--undo"),
        ("network: 10.0.0.0/8", "", "networks"),
        ("key_from: [192.0.2.1/24]", "", "key_from[0]"),
        ("kubernetes: 1.40", "", "v1.34"),
        ("- networks", "", "mapping"),
    ],
)
def test_wrong_input_stops_everything(rig, setting, options, naming):
    Path("preparation.yaml").write_text(setting)
    assert naming in rig.refusal(f"prepare lab.yaml {options}")
    assert (Path("plan.json").exists(), made_keys()) == (False, [])


def test_options_reach_ansible_and_its_failure_is_the_commands(rig):
    Path("fails").touch()
    with pytest.raises(FivespotError):
        rig.run("prepare lab.yaml -K -u ana -- --forks 3")
    assert Path("arguments").read_text().split()[1:] == ["--ask-become-pass", "--user=ana", "--forks", "3"]


@pytest.mark.parametrize("name", ["preparation.yml", "preparation.yaml.txt", "racks/preparation.yaml"])
def test_settings_that_are_not_read_are_named(rig, name):
    write_file(Path("racks/lab.yaml"), Path("lab.yaml").read_text())
    write_file(Path(name), "key_from: 192.0.2.0/24\n")
    assert name in rig.run("prepare racks/lab.yaml").stderr
    Path(name).rename("preparation.yaml")
    assert "warning" not in rig.run("prepare racks/lab.yaml").stderr


def test_a_misspelt_host_under_keep_suspend_is_named(rig):
    Path("preparation.yaml").write_text("keep_suspend: [lab1, lab-2]\n")
    said = rig.run("prepare lab.yaml --only lab-1").stderr
    assert ("lab1" in said, "lab-2" in said) == (True, False)


def test_a_secret_with_a_key_that_no_server_has_comes_with_a_warning(rig):
    said = [rig.run("prepare lab.yaml --print-secret").stderr for _ in range(2)]
    assert ["warning" in each for each in said] == [True, False]


def test_the_steps_that_replace_the_key_leave_no_former_one_behind(rig):
    planned(rig)
    store(rig)
    [old] = made_keys()
    new = new_key(file := Path.home() / ".ssh/new-key")
    store(rig, f"--key {file}")
    [rename] = re.findall(r"^ *(mv .*)", rig.run("prepare --help").stdout, re.MULTILINE)
    subprocess.run(rename.replace("KEYFILE", str(old)), shell=True, check=True)
    assert "warning" not in rig.run("prepare lab.yaml").stderr
    rig.of(SECRETS, "lab-ssh").delete()
    assert new in planned(rig)["lab-1"]["options"]
