"""Additions to the spec of a bootstrap object, beside what its author has written."""

import pytest

from fivespot.lending.child_kinds import KATA_PATHS, REGISTER_TAINTS, add_kata_file

LENT = {"key": "lent", "value": "nights", "effect": "NoSchedule"}


def test_kubeadm_gets_our_taint_in_place_of_one_with_the_same_key_and_effect():
    others = ["malformed", LENT | {"key": "gpu"}, LENT | {"effect": "NoExecute"}]
    registration = {"taints": [LENT | {"value": "days"}, *others]}
    REGISTER_TAINTS["KubeadmConfig"]({"joinConfiguration": {"nodeRegistration": registration}}, [LENT])
    assert registration["taints"] == [*others, LENT]


@pytest.mark.parametrize(
    ("argument", "added"),
    [
        ("--taints=lent=days:NoSchedule", False),
        ("--taints 'gpu:NoExecute,lent:NoSchedule'", False),
        ("--taints=lent=nights:NoExecute", True),
        ("--labels lent:NoSchedule", True),
        (7, True),
    ],
)
def test_k0s_gets_only_the_taints_that_its_arguments_lack(argument, added):
    spec = {"args": [argument]}
    REGISTER_TAINTS["K0sWorkerConfig"](spec, [LENT])
    assert spec["args"] == [argument] + ["--taints=lent=nights:NoSchedule"] * added


@pytest.mark.parametrize(("before", "after"), [(None, ["--taints=lent=nights:NoSchedule"]), ("text", "text")])
def test_a_null_field_is_created_and_one_of_the_wrong_type_stays(before, after):
    spec = {"args": before}
    REGISTER_TAINTS["K0sWorkerConfig"](spec, [LENT])
    assert spec == {"args": after}


@pytest.mark.parametrize("kind", KATA_PATHS)
def test_the_kata_file_replaces_only_a_file_of_its_path(kind):
    others = ["malformed", {"path": "/etc/motd"}]
    spec = {"files": [{"path": KATA_PATHS[kind], "content": "old"}, *others]}
    add_kata_file(kind, "RemoteMachine", spec, "web")
    assert spec["files"][:-1] == others
    assert "contentFrom" in spec["files"][-1]
