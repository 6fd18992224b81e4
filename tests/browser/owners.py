"""An owner with servers that are lent by night, and their page."""

from collections.abc import Iterator
from contextlib import contextmanager, nullcontext
from datetime import datetime
from itertools import count

from browser.site import Site, open_site
from fivespot.contract.reclaim import read_reclaims
from fivespot.lending.bookings import new_reclaim
from fivespot.lending.kinds import SCHEDULED_MACHINES
from fivespot.runtime import Key
from fivespot.ui import TokenViewers
from support import eventually
from support.ui_fleet import HOURS, body, edit, machine, november, weekdays

_owners = count()


@contextmanager
def open_lab_site(start: datetime) -> Iterator[Site]:
    with open_site(start) as site:
        site.call(site.system.add_cluster, "default")
        site.call(site.client.create, HOURS, body(HOURS, "default/nights", weekdays("UTC", "19:00", "07:00")))
        yield site


class Lab:
    """The servers of a new owner in London, which are lent from 19:00 to 07:00."""

    def __init__(self, site, visit):
        self.site, self._visit, self.user = site, visit, f"owner-{next(_owners)}"

    def booking(self, start, until):
        return new_reclaim(self.user, november(24, 12), start=start, until=until)

    def add(self, name, *bookings, schedule="nights", **spec):
        usual = {"owners": {"users": [self.user]}, "handback": {"deadline": "0s"}}
        quick = {"createAfterSeconds": 0, "deleteAfterSeconds": 0}
        desk = machine(f"default/{name}", HOURS, schedule, quick, **usual | spec)
        desk["metadata"]["annotations"] = {each.key: each.encode() for each in bookings}
        self.site.call(self.site.client.create, SCHEDULED_MACHINES, desk)

    def change(self, name, *, add=(), end=()):
        """Change bookings as another device does."""
        annotations = {each.key: each.encode() for each in add} | dict.fromkeys(each.key for each in end)
        change = {"metadata": {"annotations": annotations}}
        self.site.call(edit, self.site.client, SCHEDULED_MACHINES, f"default/{name}", change)

    def reclaims(self, name):
        obj = self.site.call(self.site.client.get, SCHEDULED_MACHINES, Key("default", name))
        return read_reclaims(obj.head.annotations)

    def stored(self, name):
        return [(each.start, each.until) for each in self.reclaims(name)]

    def open(self, viewers=None, settings=None, **options):
        self.site.stop_ui()
        self.site.viewers = TokenViewers(self.user, self.user)
        self.site.start_ui(
            viewers, act_as=lambda *_: nullcontext(self.site.system.cluster.connect("page").client), **settings or {}
        )
        return self._visit(self.site.address("view=mine"), **options)


def hold_requests(page):
    """Keep the page's changes from its server until the test lets them through."""
    held = []
    page.route("**/reclaims", lambda route: held.append(route))  # noqa: PLW0108 - Playwright sets an attribute on it.
    return held


def first_of(held, page):
    eventually(lambda: page.evaluate("0") or held)
    return held[0]
