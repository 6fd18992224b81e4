"""Which folders the script is told of, for a spec that moves them."""

from __future__ import annotations

import pytest

from fivespot.guard.layout import layout_settings

MOVED = "--kubelet-extra-args=--root-dir=/data"


@pytest.mark.contract("B19.15")
@pytest.mark.parametrize(
    ("arguments", "certificates"),
    [
        ([MOVED], "/var/lib/k0s/kubelet/pki"),
        (["--data-dir /srv/k0s/", MOVED], "/srv/k0s/kubelet/pki"),
        (["--data-dir=/srv/k0s", "--kubelet-root-dir=/srv/kubelet", MOVED], "/srv/kubelet/pki"),
        (['--kubelet-extra-args="--root-dir=/data --cert-dir=/keys"'], "/keys"),
    ],
)
def test_the_kubelets_own_flag_does_not_move_the_certificate_of_k0s(arguments: list[str], certificates: str) -> None:
    settings = layout_settings("k0s", {"args": arguments})
    assert (settings["root-dir"], settings["cert-dir"]) == ("/data", certificates)
