"""The guard's way into a bootstrap spec, and the formats that it shares with the manager."""

from __future__ import annotations

import copy
import json
import re
from datetime import UTC, datetime
from typing import Any

import pytest

from fivespot.contract.guard import Receipt, StopCause, read_receipt, read_time_label, time_label
from fivespot.guard import why_no_script, why_unsupported, with_clean_up, with_guard

from .server import PROD

K0S = "K0sWorkerConfig"
KUBEADM = "KubeadmConfig"
MORNING = datetime(2027, 3, 10, 6, 59, 30, tzinfo=UTC)


def bootstrap(kind: str, spec: object, version: str = "v1beta2") -> dict[str, Any]:
    return {"apiVersion": f"bootstrap.cluster.x-k8s.io/{version}", "kind": kind, "spec": spec}


def guarded(given: dict[str, Any], lending: str = "9f") -> dict[str, Any]:
    return with_guard(given, PROD, lending=lending, window_start=MORNING, stop_time=MORNING)["spec"]


def registration(**fields: object) -> dict[str, Any]:
    return {"joinConfiguration": {"nodeRegistration": fields}}


@pytest.mark.contract("B19.1")
@pytest.mark.parametrize(
    ("kind", "version", "word"),
    [
        (K0S, "v1beta1", "Start"),
        (K0S, "v1beta2", "K0s"),
        (KUBEADM, "v1beta1", "Kubeadm"),
        (KUBEADM, "v1beta2", "Kubeadm"),
    ],
)
def test_the_same_guard_goes_directly_around_the_join_whatever_the_spec_has(kind: str, version: str, word: str) -> None:
    before = f"pre{word}Commands"
    after = f"post{word}Commands"
    own_file = {"path": "/etc/motd", "content": "$(hello)"}
    given = bootstrap(kind, {"files": [own_file], before: ["first"], after: ["last"], "other": 1}, version)
    unchanged = copy.deepcopy(given)
    alone = guarded(bootstrap(kind, {}, version))
    *unpack_and_clear, arm = alone[before]
    assert guarded(given) == {
        "files": [own_file, *alone["files"]],
        before: [*unpack_and_clear, "first", arm],
        after: [*alone[after], "last"],
        "other": 1,
    }
    assert given == unchanged


@pytest.mark.contract("B19.1")
def test_each_file_fits_a_kubeadm_config_and_is_no_template() -> None:
    for file in guarded(bootstrap(KUBEADM, {}))["files"]:
        assert 0 < len(file["content"]) <= 10_240, file["path"]
        assert not re.search(r"\{[{%#]", file["content"]), file["path"]


@pytest.mark.contract("B19.1")
@pytest.mark.parametrize("kind", [K0S, KUBEADM])
def test_a_join_uploads_few_files_and_adds_little_to_etcd(kind: str) -> None:
    given = bootstrap(kind, {})
    for spec, most_bytes in ((guarded(given), 26_000), (with_clean_up(given, PROD)["spec"], 18_000)):
        # The bootstrap provider adds up to two files of its own.
        assert len(spec["files"]) <= 5 - 2
        assert len(json.dumps(spec)) <= most_bytes


@pytest.mark.contract("B2.12")
@pytest.mark.parametrize(
    "given",
    [
        bootstrap(
            K0S, {"k0sInstallDir": "/srv", "args": ["--data-dir=/srv/k0s", "--cri-socket=remote:/run/crio.sock"]}
        ),
        bootstrap(KUBEADM, registration(criSocket="unix:///run/crio/crio.sock")),
        bootstrap(KUBEADM, registration(kubeletExtraArgs={"root-dir": "/srv"}), "v1beta1"),
    ],
)
def test_only_the_guard_needs_the_usual_runtime_and_folders(given: dict[str, Any]) -> None:
    assert why_unsupported(given)
    assert not why_no_script(given)


@pytest.mark.parametrize("lending", ["", "a b", "a\n", "$(id)"])
def test_the_name_of_a_lending_cannot_become_a_command(lending: str) -> None:
    with pytest.raises(ValueError, match="hexadecimal"):
        guarded(bootstrap(K0S, {}), lending)


@pytest.mark.contract("B19.2")
@pytest.mark.parametrize(
    ("given", "named"),
    [
        (bootstrap("TalosConfig", {}), KUBEADM),
        (bootstrap(K0S, {}, "v1"), "v1beta2"),
        (bootstrap(K0S, "text"), "spec"),
        (bootstrap(K0S, {"postK0sCommands": "true"}), "postK0sCommands"),
        (bootstrap(K0S, {"files": [3, {"path": "/var/run//fivespot-delivery/join.sh"}]}), "files[1]"),
        (bootstrap(K0S, {"ignition": {}}, "v1beta1"), "ignition"),
        (bootstrap(K0S, {"provisioner": {"type": "ignition"}}), "provisioner.type"),
        (bootstrap(K0S, {"provisioner": {"platform": "windows"}}), "platform"),
        (bootstrap(K0S, {"provisioner": {"customUserDataRef": {}}}), "customUserDataRef"),
        (bootstrap(K0S, {"k0sInstallDir": "/srv"}), "k0sInstallDir"),
        (bootstrap(K0S, {"args": ["--data-dir", "/srv/k0s"]}), "--data-dir"),
        (bootstrap(K0S, {"args": ["--kubelet-root-dir=/srv/kubelet"]}), "--kubelet-root-dir"),
        (bootstrap(K0S, {"args": ["--kubelet-extra-args=--root-dir=/var/lib/kubelet"]}), "--root-dir"),
        (bootstrap(K0S, {"args": ["--cri-socket=remote:/run/crio.sock"]}), "--cri-socket"),
        (bootstrap(K0S, {"args": ["--kubelet-extra-args='--v=2 --cert-dir=/pki'"]}), "--cert-dir"),
        (bootstrap(KUBEADM, {"format": "ignition"}), "format"),
        (bootstrap(KUBEADM, {"files": [{"path": "/a"}] * 199}), "files"),
        (bootstrap(KUBEADM, {"joinConfiguration": {"controlPlane": {}}}), "controlPlane"),
        (bootstrap(KUBEADM, registration(criSocket="unix:///run/crio/crio.sock")), "criSocket"),
        (bootstrap(KUBEADM, registration(kubeletExtraArgs={"root-dir": "/srv"}), "v1beta1"), "root-dir"),
        (bootstrap(KUBEADM, registration(kubeletExtraArgs=[{"name": "cert-dir", "value": "/srv"}])), "cert-dir"),
    ],
)
def test_a_spec_that_cannot_be_guarded_has_its_field_named(given: dict[str, Any], named: str) -> None:
    assert named in why_unsupported(given)


@pytest.mark.parametrize(
    "given",
    [
        bootstrap(K0S, None),
        bootstrap(K0S, {"args": ["--kubelet-root-dir=/var/lib/kubelet"]}),
        bootstrap(K0S, {"args": ["--labels=a=b", '--data-dir="/var/lib/k0s/"'], "k0sInstallDir": "/opt/bin/"}),
        bootstrap(K0S, {"files": [{"path": "/usr/local/bin/fivespot-hostname"}]}),
        bootstrap(KUBEADM, registration(criSocket="unix:///var/run/containerd/containerd.sock", name="{{ host }}")),
    ],
)
def test_other_spellings_of_the_defaults_are_accepted(given: dict[str, Any]) -> None:
    assert not why_unsupported(given)


@pytest.mark.parametrize("cause", StopCause)
def test_a_receipt_is_found_in_what_cluster_api_makes_of_it(cause: StopCause) -> None:
    receipt = Receipt(MORNING, cause, "9f")
    assert read_receipt(f"* Node.Ready: {receipt.encode()}\n* more") == receipt
    assert read_receipt(receipt.encode()[:-2]) is None
    assert read_receipt(receipt.encode().replace("-03-", "-13-")) is None


def test_only_a_time_is_read_from_the_label() -> None:
    assert read_time_label(time_label(MORNING)) == MORNING
    assert not any(map(read_time_label, [None, time_label(None), "now", "012", "9" * 30, "²"]))
