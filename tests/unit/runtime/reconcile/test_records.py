"""A reconciler's records go with their objects and with the term of leadership."""

from __future__ import annotations

import asyncio
import random
from contextlib import asynccontextmanager

import pytest

from fivespot.runtime import DONE, Change, ChangeType, Controller, Key, Records, SystemClock

from .fakes import FakeInformer, make_object

pytestmark = pytest.mark.virtual_time

A = Key("ns", "a")


class Counting:
    """Appends the version of the object to its record in each run, a second after it has read the object."""

    def __init__(self, predicate=None):
        self.dropped = []
        self.records = Records(list, dropped=lambda key, record: self.dropped.append((key, record)))
        self.widgets, self.parts = FakeInformer(make_object("a")), FakeInformer()
        self.controller = Controller("widgets", self, clock=SystemClock(), rng=random.Random(1), records=self.records)
        self.controller.watches(self.widgets, predicate=predicate)
        self.controller.watches(self.parts)

    async def reconcile(self, key):
        obj = self.widgets.objects.get(key)
        await asyncio.sleep(1)
        if obj is not None:
            self.records.of(obj).append(obj.head.version)
        return DONE

    def delete(self):
        obj = self.widgets.objects.pop(A)
        self.widgets.emit(Change(ChangeType.DELETED, obj, obj))

    @asynccontextmanager
    async def term(self):
        task = asyncio.create_task(self.controller.run())
        await asyncio.sleep(5)
        yield
        task.cancel()
        await asyncio.wait([task])


@pytest.mark.parametrize("running", [False, True], ids=["at rest", "during a run"])
async def test_a_record_lasts_until_its_object_is_deleted_whatever_the_predicate(running):
    counting = Counting(lambda change: change.type is not ChangeType.DELETED)
    async with counting.term():
        counting.widgets.put(make_object("a", version=2))
        await asyncio.sleep(0.5 if running else 5)
        counting.delete()
        await asyncio.sleep(5)
        assert list(counting.records.items()) == []
        assert counting.dropped == [(A, [1, 2])]


async def test_an_object_that_is_created_again_gets_a_new_record():
    counting = Counting()
    async with counting.term():
        counting.widgets.put(make_object("a", version=2, uid="another"))
        await asyncio.sleep(5)
        assert counting.records.get(A) == [2]
        assert counting.dropped == [(A, [1])]


async def test_the_deletion_of_another_object_of_that_name_leaves_the_record():
    counting = Counting()
    async with counting.term():
        part = make_object("a", uid="part")
        counting.parts.emit(Change(ChangeType.DELETED, part, part))
        await asyncio.sleep(5)
        assert counting.records.get(A) == [1, 1]


async def test_a_new_term_begins_without_records_even_of_objects_that_went_meanwhile():
    counting = Counting()
    async with counting.term():
        assert counting.records.get(A) == [1]
    async with counting.term():
        assert counting.records.get(A) == [1]
    counting.delete()
    async with counting.term():
        assert counting.records.get(A) is None
    assert len(counting.dropped) == 2


def test_a_callback_that_fails_keeps_no_record():
    records = Records(list, dropped=lambda key, record: record[0])
    for name in "ab":
        records.of(make_object(name))
    records.clear()
    assert list(records.items()) == []
