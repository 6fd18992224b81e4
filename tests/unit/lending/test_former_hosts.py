"""The totals of a set's former members count each of them once, wherever the copying stands."""

from datetime import UTC, datetime
from itertools import product

import pytest

from fivespot.api.history import MONTHS
from fivespot.lending.former_hosts import FormerHosts, MonthlyTotals, read_former_hosts
from fivespot.lending.status import SetStatus

pytestmark = pytest.mark.contract("D11")

# Powers of two, so that a sum tells who was counted and how often.
SECONDS = {"a": 1, "b": 2, "c": 4}
ACCOUNTS = {uid: MonthlyTotals(datetime(2026, 3, n, tzinfo=UTC), f"2026-03 {n}\n", uid) for uid, n in SECONDS.items()}


def stored(former_hosts):
    return read_former_hosts(SetStatus(former_hosts=former_hosts.to_status()))


@pytest.mark.parametrize("fates", list(product(["leaving", "staying", "gone", "settled"], repeat=3)), ids="-".join)
def test_a_member_counts_once_from_the_moment_that_its_object_is_gone(fates):
    def those(*wanted):
        return {uid for uid, fate in zip(ACCOUNTS, fates, strict=True) if fate in wanted}

    former_hosts = stored(FormerHosts().entered(ACCOUNTS)).entered(ACCOUNTS)
    for _repeated in range(2):
        former_hosts = stored(former_hosts.settled(gone=those("settled"), staying=those("staying")))
    assert former_hosts.leaving.keys() == those("leaving", "gone")
    total, former = former_hosts.without(those("leaving", "staying")), those("gone", "settled")
    if not former:
        assert total is None
        return
    assert total.totals()["2026-03"].ready_seconds == sum(SECONDS[uid] for uid in former)
    assert total.since == min(ACCOUNTS[uid].since for uid in former)


@pytest.mark.parametrize("extra", [0, 2])
def test_the_totals_begin_with_the_oldest_month_that_is_kept(extra):
    months = [f"{2020 + number // 12}-{number % 12 + 1:02}" for number in range(MONTHS + extra)]
    since = datetime(2019, 12, 20, tzinfo=UTC)
    total = FormerHosts().entered({"a": MonthlyTotals(since, "".join(f"{month} 1\n" for month in months))}).without(())
    assert list(total.totals()) == months[extra:]
    assert total.since == (datetime(2020, 3, 1, tzinfo=UTC) if extra else since)


def test_a_full_list_takes_no_new_entry_and_still_renews_its_own():
    full = FormerHosts().entered({str(number): ACCOUNTS["a"] for number in range(401)})
    assert len(full.leaving) == 400
    assert full.entered({"new": ACCOUNTS["b"], "0": ACCOUNTS["c"]}).leaving == {**full.leaving, "0": ACCOUNTS["c"]}


def test_outcomes_and_advice_add_up_with_the_shorter_lines_of_an_earlier_release():
    since = datetime(2026, 3, 1, tzinfo=UTC)
    earlier = MonthlyTotals(since, "2026-03 60 1 0 1 0 30 70 0 0 0\n")
    present = MonthlyTotals(since, "2026-03 60 5 0 3 0 30 9000 0 0 0 30 40 0 2 1 0\n")
    totals = stored(FormerHosts(earlier, {"a": present}).settled(gone="a", staying=())).total.totals()["2026-03"]
    assert (totals.enough_for_teardown, totals.missed_starts, totals.interrupted_stays) == (70, 2, 1)


@pytest.mark.contract("B14.10")
@pytest.mark.parametrize(("other", "lacking"), [(f"2026-03{' 1' * 18}\n", True), (f"2026-02{' 1' * 18}\n", False)])
def test_a_month_lacks_the_hours_offered_if_a_line_of_release_0_6_is_among_its_parts(other, lacking):
    since = datetime(2026, 2, 1, tzinfo=UTC)
    present = MonthlyTotals(since, f"2026-03{' 1' * 19} 7200 0 0\n")
    totals = stored(
        FormerHosts(MonthlyTotals(since, other), {"a": present}).settled(gone="a", staying=())
    ).total.totals()["2026-03"]
    assert (totals.offered_seconds, bool(totals.lacking)) == (7200, lacking)
