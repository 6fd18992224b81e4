"""lend-outside-trading.md works as written, with real Cluster API and a test host."""

import json
from datetime import UTC, datetime, timedelta

import pytest
import yaml

from hosts.newcomer import NAMESPACE, newcomer
from hosts.real_hosts import until
from support.doc_pages import Walkthrough, read_page
from support.guide import HELLO
from support.trading import EXAMPLE, GUIDE, by_name, closure, gate
from testhosts.tenants import list_processes

pytestmark = [pytest.mark.long, pytest.mark.usefixtures("hosts_available")]

MINUTE = timedelta(minutes=1)
BEFORE_OPENING, AFTER_CLOSE, HANDBACK = 60 * MINUTE, 30 * MINUTE, 7 * MINUTE


def whole_minute(seconds):
    """Return the first whole minute that is at least so many seconds away."""
    return (datetime.now(UTC) + timedelta(seconds=seconds) + MINUTE).replace(second=0, microsecond=0)


def session(opening, close):
    return {"date": f"{opening:%F}", "start": f"{opening:%H:%M}", "end": f"{close:%H:%M}"}


class Trader:
    """Has a copy of the example with their own server in it."""

    def __init__(self, user):
        self.user, self.file = user, user.home / EXAMPLE.name
        self.follow("1.")
        as_in_the_first_guide = self.file.read_text().replace("rack-1", "lab-1").replace("192.0.2.71", "192.0.2.41")
        self._text = user.adapted(as_in_the_first_guide)

    def example(self):
        return by_name(yaml.safe_load_all(self._text))

    def save(self, objects):
        self.file.write_text("\n---\n".join(map(json.dumps, objects.values())))

    def follow(self, section, steps=slice(None)):
        Walkthrough({}, read_page(GUIDE, section).steps[steps]).run(self.user.home, self.user.environment, 400)

    def set_sessions(self, *sessions):
        """Keep the margins of the example, and replace its exchange. The freeze begins in a later year."""
        objects = self.example()
        market, freeze = objects["nyse"]["spec"], objects["year-end"]["spec"]
        del market["exchange"]
        market["specialSessions"] = sessions
        freeze["calendar"] = freeze["calendar"].replace("DATE:202", "DATE:209")
        self.save(objects)

    def machines(self):
        return self.user.api.list("cluster.x-k8s.io/v1beta2", "Machine", NAMESPACE)

    def run_job(self):
        self.user.run_job(HELLO.replace("pool: lab", "pool: racks"))

    def assert_back(self):
        assert (self.machines(), self.user.nodes()) == ([], {})
        assert list_processes(self.user.host).of_cluster == []


@pytest.mark.timeout(1200)
def test_a_rack_runs_a_job_from_a_close_to_an_opening_and_is_taken_back_by_the_kill_switch(tmp_path):
    with newcomer(tmp_path) as user:
        user.connect()
        trader = Trader(user)
        trader.follow("2.")

        lent_from = whole_minute(15)
        today = session(lent_from - 300 * MINUTE, lent_from - AFTER_CLOSE)
        tomorrow = session(lent_from + 900 * MINUTE, lent_from + 1200 * MINUTE)
        trader.set_sessions(today, tomorrow)
        trader.follow("3.")
        [machine] = until(trader.machines, what="the margin after the close has passed")
        assert datetime.fromisoformat(machine["metadata"]["creationTimestamp"]) >= lent_from
        trader.run_job()

        # The next opening comes near only now, so that a slow join cannot miss the night.
        back_by = whole_minute(5) + HANDBACK
        trader.set_sessions(today, session(back_by + BEFORE_OPENING, back_by + 300 * MINUTE))
        user.run(f"kubectl apply -f {trader.file}")
        until(lambda: user.status()["phase"] == "Inactive", timeout=500, what="the rack is back")
        assert back_by - HANDBACK <= datetime.now(UTC) < back_by
        assert user.condition("HostVacated")["status"] == "True"
        trader.assert_back()

        # The margin before that opening begins, and then the next evening.
        trader.set_sessions(today, session(whole_minute(0) + AFTER_CLOSE, back_by + 300 * MINUTE))
        user.run(f"kubectl apply -f {trader.file}")
        user.wait_until_closed()
        trader.set_sessions(today, tomorrow)
        user.run(f"kubectl apply -f {trader.file}")
        trader.run_job()
        trader.follow("6.", slice(1))
        trader.assert_back()

        gated = trader.example() | gate()
        trader.save(gated)
        trader.follow("4.")
        gated["nyse"]["spec"] |= closure()
        trader.save(gated)
        trader.follow("5.")
        assert user.status()["phase"] == "Terminated", "applying the file leaves the kill switch alone"
        trader.follow("6.", slice(1, None))
        until(lambda: user.status()["phase"] != "Terminated", what="the kill switch is removed")
