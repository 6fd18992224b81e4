"""Whether a new machine gets the Kata file, or waits for it."""

import pytest

from fivespot.api import ConditionType, Reason
from fivespot.controllers.scheduledmachine.observe.spec import TemplateKind
from fivespot.controllers.scheduledmachine.observe.workload import with_access
from fivespot.runtime import GroupKind
from unit.controllers.scheduledmachine.build import BOOTSTRAP, spec, stored_status

KATA = {"unsupported": ("kata",), "bootstrap": TemplateKind(GroupKind(BOOTSTRAP.group, "KubeadmConfig"), "v1")}


@pytest.mark.parametrize("change", [{"unsupported": ()}, {"bootstrap": None}, {"bootstrap": spec().bootstrap}])
def test_a_machine_that_wants_no_file_or_cannot_get_it_ignores_the_copy(change):
    given = spec(**KATA | change)
    assert with_access(given, stored_status(kataHash="a")) == spec(access=True, bootstrap=given.bootstrap)


def test_the_file_is_a_part_of_the_template():
    one, other = (with_access(spec(**KATA), stored_status(kataHash=content)) for content in "ab")
    assert one.kata
    assert one.template_hash != other.template_hash


@pytest.mark.parametrize(
    ("status", "reason", "pending"),
    [("False", "CopyFailed", "why"), ("True", "Copied", ""), ("False", Reason.NOT_ADMITTED, None)],
)
def test_only_an_admitted_machine_waits_for_its_copy(status, reason, pending):
    condition = {"type": ConditionType.KATA_CONFIGURED, "status": status, "reason": reason, "message": "why"}
    assert with_access(spec(**KATA), stored_status(conditions=[condition])).kata_pending == pending
