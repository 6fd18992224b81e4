"""What a snapshot takes from the record and from the state of the watches."""

from datetime import timedelta

import pytest

from fivespot.api import names
from fivespot.contract.handback import Handback
from fivespot.controllers.scheduledmachine.observe.record import Attempt, Record
from fivespot.controllers.scheduledmachine.observe.siblings import NO_SIBLINGS
from fivespot.controllers.scheduledmachine.observe.snapshot_source import SnapshotSource, status_to_decide_by
from fivespot.controllers.scheduledmachine.observe.spec import spec_checksum
from fivespot.controllers.scheduledmachine.settings import MachineSettings
from fivespot.controllers.scheduledmachine.timings import Timings
from fivespot.lending.cluster_api import CLUSTER_KIND, MACHINE_KIND, Known
from fivespot.runtime.objects import replace
from unit.controllers.scheduledmachine.act.contexts import still_context
from unit.controllers.scheduledmachine.build import BOOTSTRAP, NOW, UID, at, entries, spec, stored_status
from unit.controllers.scheduledmachine.inputs import HOURS_KIND, Cached, Read, obj

WEB, START = obj(uid=UID), 1000


class SharedOldServer:
    """The server of the spec is free. The one that existing objects were made for is in use by a sibling."""

    def siblings(self, key, server, made, now, former_names, **_):
        return NO_SIBLINGS if made is None else replace(NO_SIBLINGS, in_use="a sibling has it")


class NoPools:
    def problem(self, namespace, spec):
        return ""


class Watches(Cached):
    def __init__(self, **remembered):
        super().__init__()
        self.broken, self.caught_up, self.relisting = None, lambda _: None, lambda *_: True
        self.servers, self.pools = SharedOldServer(), NoPools()
        self.context = still_context()
        self.record = Record(**{"spec": spec(), "checksum": spec_checksum(WEB)} | remembered)
        self.source = SnapshotSource(self, self.context.clock, Timings(), MachineSettings())

    def outage(self, kind, namespace):
        return "no answer" if kind == self.broken else ""

    def take(self, after=0, schedules=None):
        self.context.seconds = START + after
        self.read[HOURS_KIND] = schedules or hours(active=True)
        return self.source.take(WEB, self.record, stored_status(), fresh=False)


def hours(**status):
    return Read(objects=(obj("hours", status=status),))


@pytest.mark.parametrize(("bad", "field"), [(Read(), "unresolved_for"), (Read(synced=False), "unreadable_for")])
def test_the_time_without_a_verdict_starts_again_after_each_verdict(bad, field):
    watches, looks = Watches(), {1: bad, 6: bad, 7: None, 8: bad, 10: bad}
    assert [getattr(watches.take(*look), field) for look in looks.items()] == [0, 5, 0, 0, 2]


def test_the_wait_for_a_due_change_runs_out_from_its_first_sight():
    watches, due = Watches(), hours(active=True, nextTransitionTime=at())
    looks = {0: None, 100: due, 129: due, 130: due, 131: due}
    assert [watches.take(*look).due_wait for look in looks.items()] == [0, 30, 1, 0, 0]


def test_a_new_leader_awaits_an_old_change_from_its_own_start():
    s = Watches().take(10, hours(active=True, nextTransitionTime=at(hours=1)))
    assert (s.leading_for, s.due_wait) == (10, 20)


@pytest.mark.parametrize(("beyond", "uid"), [(0, "m-1"), (1, "")])
def test_a_cancelled_shutdown_is_remembered_while_a_deletion_may_arrive(beyond, uid):
    assert Watches(cancelled=("m-1", START)).take(Timings().late_deletion + beyond).cancelled_uid == uid


@pytest.mark.parametrize(
    ("attempt", "uncertain"), [(None, False), (Attempt(0, 1), True), (Attempt(0, 1, "m-1"), False)]
)
def test_a_creation_is_uncertain_until_its_machine_is_known(attempt, uncertain):
    assert Watches(attempt=attempt).take().creation_uncertain is uncertain


@pytest.mark.parametrize(
    ("active", "handback", "machines", "matters"),
    [(False, None, 1, True), (False, None, 0, False), (True, None, 1, False), (True, Handback(timedelta()), 1, True)],
)
def test_a_relisting_of_schedules_matters_only_to_a_machine_that_may_end(active, handback, machines, matters):
    watches = Watches(spec=spec(handback=handback))
    watches.machine_cache.objects = (obj(),) * machines
    assert watches.take(0, hours(active=active)).schedule_relisting is matters
    watches.relisting = lambda *_: False
    assert not watches.take(0, hours(active=active)).schedule_relisting


@pytest.mark.parametrize(("broken", "exists"), [(CLUSTER_KIND, Known.UNKNOWN), (MACHINE_KIND, Known.YES)])
def test_a_cluster_is_unknown_while_its_watch_is_broken(broken, exists):
    watches = Watches()
    watches.broken = broken
    assert watches.take().world.cluster.exists is exists


@pytest.mark.parametrize(
    ("owner", "deleted", "counts"), [(UID, at(), True), (UID, None, False), ("other", at(), False)]
)
def test_only_our_leftover_on_its_way_out_says_which_server_is_in_use(owner, deleted, counts):
    watches, left = (
        Watches(),
        obj(metadata={"annotations": {names.ANNOTATION_UID: owner}, "deletionTimestamp": deleted}),
    )
    watches.read[BOOTSTRAP.group_kind].objects = (left,)
    assert bool(watches.take().siblings.in_use) is counts


def test_an_unwritten_status_gives_its_times_and_not_its_phase():
    record = Record()
    record.status.unwritten = {"shutdownRequestedTime": at(), "conditions": entries(("Scheduled", "False", "Closed"))}
    found = status_to_decide_by(obj(status={"phase": "Active"}), record)
    assert (found.written.phase, found.latest.shutdown_requested_time, found.last_want) == ("Active", NOW, "Closed")
