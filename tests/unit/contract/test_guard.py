"""The label and the receipt. Hosts keep the guard of an earlier version, so the formats are written out here."""

import time
from datetime import UTC, datetime

import pytest

from fivespot.contract import guard
from fivespot.contract.guard import Receipt, StopCause, read_receipt, read_time_label, time_label

STOPPED = datetime(2026, 3, 13, 17, 4, 30, tzinfo=UTC)
RECEIPT = "fivespot: vacated at 2026-03-13T17:04:30Z (deadline, lending 09af)"


@pytest.mark.parametrize(
    ("cause", "word"),
    [
        (StopCause.DRAINED, "drained"),
        (StopCause.DEADLINE, "deadline"),
        (StopCause.TAKE_BACK, "take-back"),
        (StopCause.REMOVED, "removed"),
    ],
)
def test_a_receipt_has_the_time_the_cause_and_the_lending(cause, word):
    text = f"fivespot: vacated at 2026-03-13T17:04:30Z ({word}, lending 09af)"
    assert Receipt(STOPPED, cause, "09af").encode() == text
    assert read_receipt(text) == (STOPPED, cause, "09af")
    assert read_receipt(text).cause is cause


@pytest.fixture
def host_outside_utc():
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("TZ", "EST5")
        time.tzset()
        yield
    time.tzset()


@pytest.mark.usefixtures("host_outside_utc")
def test_a_receipt_is_written_in_utc_with_whole_seconds():
    local = datetime.fromisoformat("2026-03-13T19:04:30.9+02:00")
    assert Receipt(local, StopCause.DEADLINE, "09af").encode() == RECEIPT


def test_a_receipt_is_found_among_the_other_causes_that_cluster_api_lists():
    found = read_receipt(f"* Node.MemoryPressure: unknown\n* Node.Ready: {RECEIPT}\n* more")
    assert (found.at, found.cause, found.lending) == (STOPPED, StopCause.DEADLINE, "09af")


@pytest.mark.parametrize(
    "message",
    [
        "",
        "Kubelet stopped posting node status.",
        RECEIPT.removeprefix("fivespot: "),
        RECEIPT.removesuffix(")"),
        RECEIPT.replace("-03-", "-13-"),
        RECEIPT.replace("Z", ""),
        RECEIPT.replace("deadline", "boredom"),
        RECEIPT.replace("09af", ""),
        RECEIPT.replace("09af", "09ag"),
    ],
)
def test_a_message_that_is_cut_or_malformed_has_no_receipt(message):
    assert read_receipt(message) is None


@pytest.mark.contract("B18.5")
@pytest.mark.parametrize(
    ("stop_time", "label"),
    [(STOPPED, "1773421470"), (STOPPED.replace(microsecond=900_000), "1773421470"), (None, "never")],
)
def test_the_label_has_the_stop_time_in_unix_seconds_rounded_down(stop_time, label):
    assert time_label(stop_time) == label


@pytest.mark.parametrize("year", [1969, 1970])
def test_a_stop_time_before_all_unix_times_is_still_one_that_a_guard_reads(year):
    assert time_label(datetime(year, 1, 1, tzinfo=UTC)) == "1"


@pytest.mark.parametrize(
    ("label", "instant"),
    [("1773421470", "2026-03-13T17:04:30"), ("1", "1970-01-01T00:00:01"), ("99999999999", "5138-11-16T09:46:39")],
)
def test_a_label_is_read_as_a_time_in_utc(label, instant):
    assert read_time_label(label).isoformat() == f"{instant}+00:00"


@pytest.mark.parametrize("label", [None, "", "never", "now", "0", "017", "-1", "1.5", "17s", "17\n", "1٧", "1" * 12])
def test_any_other_label_has_no_time(label):
    assert read_time_label(label) is None


def test_the_words_and_commands_are_those_that_installed_guards_know():
    assert (guard.STOP_NEVER, guard.STOP_NOW) == ("never", "now")
    assert guard.TAKE_BACK_COMMAND == "sudo /usr/local/bin/fivespot-host take-back"
    assert guard.CLEAN_UP_COMMAND == "sudo sh /var/lib/fivespot-host/fivespot-host clean-up"


@pytest.mark.parametrize(
    ("name", "seconds"),
    [("STOP_AHEAD", 30), ("RECEIPT_WAIT", 60), ("SLOW_POLL", 31), ("FAST_POLL", 5), ("TERM_GRACE", 10)],
)
def test_the_periods_are_those_that_b18_and_b19_promise(name, seconds):
    assert getattr(guard, name).total_seconds() == seconds
