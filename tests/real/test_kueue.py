"""The shipped queue for Kueue, on an API server with Kueue's own CRDs. Kueue's manager and webhooks do not run."""

import pytest
import yaml

from controlplane import KubectlFailed, kueue_crds
from support.guide import KUEUE

pytestmark = pytest.mark.long


@pytest.fixture(scope="module")
def apply(module_control_plane):
    plane = module_control_plane(crds=kueue_crds(), install_crds=False, audit=False, controller_manager=False)
    plane.kubectl("create", "namespace", "night-jobs")
    return lambda text, *flags: plane.kubectl("apply", "--validate=strict", *flags, "-f", "-", stdin=text)


def test_the_queue_passes_a_strict_apply_in_the_version_that_kueue_stores(apply):
    objects = list(yaml.safe_load_all(KUEUE))
    assert len(apply(KUEUE, "-o", "name").splitlines()) == len(objects)
    stored = {
        (f"{crd['spec']['group']}/{version['name']}", crd["spec"]["names"]["kind"])
        for crd in kueue_crds()
        for version in crd["spec"]["versions"]
        if version["storage"]
    }
    assert {(obj["apiVersion"], obj["kind"]) for obj in objects} == stored


@pytest.mark.parametrize(
    ("written", "mistake", "refusal"),
    [
        ("topologyName:", "topology:", "unknown field"),
        ("nominalQuota: 10Ti", "nominalQuota: plenty", "nominalQuota"),
        ("nodeLabels: {node.cluster.x-k8s.io/pool: lab}", "nodeLabels: {}", "at least one nodeLabel"),
    ],
)
def test_the_definitions_refuse_a_mistake(apply, written, mistake, refusal):
    with pytest.raises(KubectlFailed, match=refusal):
        apply(KUEUE.replace(written, mistake).replace("lent-lab", "other"), "--dry-run=server")


def test_a_toleration_cannot_be_taken_out_of_a_flavor_with_a_topology(apply):
    """That is why the manual advises a new flavor."""
    [flavor] = (obj for obj in yaml.safe_load_all(KUEUE) if obj["kind"] == "ResourceFlavor")
    flavor["metadata"]["name"] = "tolerant"
    tolerations = [{"key": "example.com/lent", "operator": "Exists"}]
    apply(yaml.safe_dump({**flavor, "spec": {**flavor["spec"], "tolerations": tolerations}}))
    with pytest.raises(KubectlFailed, match="tolerations are immutable"):
        apply(yaml.safe_dump(flavor))
