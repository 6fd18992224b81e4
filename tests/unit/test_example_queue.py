"""The shipped queue for Kueue fits the guide's servers and Jobs. Kueue does not run: the rules follow its source."""

import pytest
import yaml

from support.doc_pages import manifests_of
from support.guide import HELLO, KUEUE, LAB, RUN_JOBS

OBJECTS = list(yaml.safe_load_all(KUEUE))
GUIDE_JOBS = [obj for obj in manifests_of(RUN_JOBS) if obj["kind"] == "Job"]


def specs(kind):
    return {obj["metadata"]["name"]: obj["spec"] for obj in OBJECTS if obj["kind"] == kind}


def resource_groups():
    [local] = specs("LocalQueue").values()
    return specs("ClusterQueue")[local["clusterQueue"]]["resourceGroups"]


def flavors():
    found = [specs("ResourceFlavor")[each["name"]] for group in resource_groups() for each in group["flavors"]]
    assert found
    return found


def name_of(obj):
    return obj["metadata"]["name"]


def test_the_queue_admits_a_job_only_if_a_lent_node_has_room():
    """Kueue looks at Nodes only if each flavor of a queue has a topology, and at their labels only by host name."""
    _schedule, machine_set = yaml.safe_load_all(LAB)
    for flavor in flavors():
        assert flavor["nodeLabels"] == machine_set["spec"]["template"]["spec"]["machineTemplate"]["labels"]
        assert specs("Topology")[flavor["topologyName"]]["levels"][-1] == {"nodeLabel": "kubernetes.io/hostname"}


def test_the_queue_gives_no_job_a_toleration():
    assert not any("tolerations" in flavor for flavor in flavors())


@pytest.mark.parametrize("job", GUIDE_JOBS, ids=name_of)
def test_the_queue_has_quota_for_all_that_a_job_of_the_guide_requests(job):
    containers = job["spec"]["template"]["spec"]["containers"]
    requested = {name for container in containers for name in container["resources"]["requests"]}
    assert requested
    assert requested <= {name for group in resource_groups() for name in group["coveredResources"]}


@pytest.mark.parametrize("job", [yaml.safe_load(HELLO), *GUIDE_JOBS], ids=name_of)
def test_a_pod_that_kueue_fails_during_the_drain_uses_up_no_retry(job):
    """The first rule that matches decides. The Pod has not started, so it has no exit code."""
    failed = {"type": "TerminatedByKueue", "status": "True"}
    rules = job["spec"]["podFailurePolicy"]["rules"]
    assert [rule["action"] for rule in rules if failed in rule.get("onPodConditions", ())][:1] == ["Ignore"]
