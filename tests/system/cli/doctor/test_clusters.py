"""``fivespot doctor`` on a Cluster's credential and conditions. ``hosts/test_mistakes.py`` follows the remedies."""

import json
from datetime import datetime, timedelta

import pytest

from fivespot.api import names
from fivespot.runtime.resources import SECRETS
from fivespot.testing.clusterapi.core import CLUSTERS
from fivespot.testing.faults import Fail, Rule
from support.kubeconfigs import certificate_user, kubeconfig


def check(rig):
    [result] = rig.json(f"doctor -n {rig.namespace} --check clusters")["checks"]
    return [(each["severity"], each["code"]) for each in result["findings"]]


def store(rig, user):
    rig.of(SECRETS, "prod-kubeconfig").patch(stringData={"value": json.dumps(kubeconfig(user))})


@pytest.mark.parametrize(
    ("days", "found"), [(31, []), (29, [("warning", "KubeconfigExpiring")]), (-1, [("error", "KubeconfigExpired")])]
)
def test_a_certificate_is_reported_from_30_days_before_its_end(rig, days, found):
    now = datetime.fromisoformat(rig.get()["metadata"]["creationTimestamp"])
    store(rig, certificate_user(not_after=now + timedelta(days=days)))
    assert check(rig) == found


@pytest.mark.parametrize(
    ("user", "usable"), [({"token": "t"}, True), ({"exec": {"command": "x"}}, False), ({"client-key": "/key"}, False)]
)
def test_without_k0smotron_a_token_will_do_but_no_plugin_or_file(rig, user, usable):
    store(rig, user)
    assert check(rig) == ([] if usable else [("error", "KubeconfigUnusable")])


def test_a_control_plane_with_machines_need_not_be_external(rig):
    kind = rig.system.family.control_plane
    rig.of(kind, "other").add({"create": "Never"})
    rig.of(CLUSTERS, "prod").edit(controlPlaneRef={"name": "other"})
    assert check(rig) == [("error", "DrainSkipped")]
    rig.of(rig.machines).patch(metadata={"labels": {"cluster.x-k8s.io/control-plane": ""}})
    assert check(rig) == []


def test_a_user_who_may_not_read_secrets_hears_of_a_lasting_failure_and_of_nothing_else(rig):
    rig.wait(600)
    rig.cluster.faults.add(Rule(Fail(403), verb="get", resource=SECRETS.plural))
    try:
        rig.of(SECRETS, "prod-kubeconfig").patch(metadata={"labels": {names.LABEL_CLUSTER: None}})
        rig.wait(200)
        assert check(rig) == []
        rig.wait(200)
        assert check(rig) == [("error", "ClusterNotReady")]
    finally:
        rig.cluster.faults.clear()
