"""The k0smotron of ``./dev prove k0smotron`` is read from what the caller supplies, or refused with the remedy."""

import sys

import pytest
import yaml

from testhosts import provider
from testhosts.k0smotron import MANIFESTS, PROGRAM, K0smotron, not_supplied

RULES = [{"resources": ["remotemachines", "remotemachines/status"], "verbs": ["get"]}]
ROLES = [{"kind": "ClusterRole"}, {"kind": "ClusterRole", "rules": RULES}]
PATCH = {"kind": "CustomResourceDefinition", "metadata": {"annotations": {}}}


@pytest.fixture
def file(tmp_path, monkeypatch):
    monkeypatch.setenv(PROGRAM, sys.executable)
    monkeypatch.setenv(MANIFESTS, str(tmp_path))
    (tmp_path / "crd").mkdir()
    return tmp_path / "crd" / "all.yaml"


@pytest.mark.parametrize(("roles", "rules"), [(ROLES, RULES), ([], [])])
def test_a_folder_and_a_file_give_the_crds_of_the_infrastructure_and_its_role(file, monkeypatch, roles, rules):
    file.write_text(yaml.safe_dump_all([None, {"resources": []}, *provider.definitions(), PATCH, *roles]))
    found = K0smotron.supplied()
    assert [each["spec"]["names"]["kind"] for each in found.definitions] == ["RemoteMachine", "RemoteCluster"]
    assert found.rules == rules
    monkeypatch.setenv(MANIFESTS, str(file))
    assert K0smotron.supplied() == found


@pytest.mark.parametrize("variable", [PROGRAM, MANIFESTS])
@pytest.mark.parametrize("value", ["", "/no/such/path"])
def test_half_of_a_k0smotron_is_an_error_and_no_reason_to_skip(file, monkeypatch, variable, value):
    file.write_text(yaml.safe_dump_all(provider.definitions()))
    monkeypatch.setenv(variable, value)
    assert not_supplied() is None
    with pytest.raises(ValueError, match=f"^{variable} "):
        K0smotron.supplied()
