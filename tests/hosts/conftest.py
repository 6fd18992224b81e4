"""Tests on hosts in namespaces, which join a control plane with the real kubeadm."""

import pytest

import testhosts
from controlplane import BuildFailed, GoUnavailable


def pytest_collection_finish(session):
    """Build the hosts' programs before the first test, outside its time limit."""
    needed = any("hosts_available" in item.fixturenames for item in session.items)
    if needed and not session.config.option.collectonly and testhosts.unavailable() is None:
        try:
            testhosts.prepare()
        except (BuildFailed, GoUnavailable) as error:
            pytest.exit(f"the programs of the test hosts cannot be built: {error}", returncode=2)


@pytest.fixture
def hosts_available():
    """Skip the test where test hosts cannot run."""
    if reason := testhosts.unavailable():
        pytest.skip(reason)
