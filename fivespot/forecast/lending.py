"""When a machine is up, drained and gone in the coming windows of its schedule, by the arithmetic of contract B11."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from datetime import datetime, timedelta
from typing import NamedTuple

from fivespot.contract.handback import Handback
from fivespot.forecast.forecast import Forecast, Period
from fivespot.lending.deadline import booking_terms


class Shutdown(NamedTuple):
    """The way down for one close.

    :param unwanted: from then on no machine is created.
    :param gone: when the machine is gone at the latest; None without a deadline.
    """

    unwanted: datetime
    drain: datetime
    gone: datetime | None


@dataclass(frozen=True, slots=True)
class ShutdownTerms:
    """The timeouts of a ScheduledMachine's spec, and the manager's shortest grace."""

    grace: timedelta
    drain: timedelta
    shortest_grace: timedelta = timedelta(0)
    handback: Handback | None = None

    def shutdown(self, close: datetime, *, announced: bool = True, held: datetime | None = None) -> Shutdown:
        """Return what follows from a close, which the schedule may have announced, and a hold until ``held``."""
        handback, grace = self.handback, max(self.grace, self.shortest_grace)
        if handback is None:
            return Shutdown(close, max(close + grace, held or close), None)
        unwanted = handback.unwanted_from(close, self.drain, self.shortest_grace) if announced else close
        drain = max(handback.drain_start(close, grace, self.drain), unwanted + self.shortest_grace, held or unwanted)
        return Shutdown(unwanted, drain, handback.cut_off(close, drain, self.drain) + handback.reserve)


@dataclass(frozen=True, slots=True)
class Lending:
    """One window, or several that one machine outlasts.

    :param start: when the machine is wanted; None if that was so at the start of the period.
    :param close: None, as is ``shutdown``, if no close is known.
    :param too_short: the machine could not be handed back in time, so it is not created.
    """

    start: datetime | None
    close: datetime | None = None
    shutdown: Shutdown | None = None
    too_short: bool = False


def lendings(
    terms: ShutdownTerms,
    forecast: Forecast,
    period: Period,
    *,
    not_before: datetime | None = None,
    up: bool = False,
    going: Lending | None = None,
    missed: Callable[[datetime, datetime], bool] = lambda unwanted, close: False,
) -> list[Lending]:
    """Return what becomes of a machine in each window of a period.

    :param not_before: the end of a time in which the machine does not follow its schedule.
    :param up: it is kept up in that time, rather than down.
    :param going: the lending whose drain has begun ahead of its close. The machine stays down until then, even if the
        schedule no longer closes.
    :param missed: whether no machine was created for a close whose hand-back came due at an instant, for a reason that
        the period does not show.
    """
    if going and going.close and going.shutdown and period.start < going.close and going.shutdown.drain < period.end:
        drain = going.shutdown.drain
        begun = [each for each in _windows(terms, forecast, period, None, missed) if (each.start or drain) <= drain]
        *earlier, current = _merged(begun) or [going]
        later = _windows(terms, forecast, period, max(going.close, not_before or going.close), missed)
        return [*earlier, replace(going, start=current.start), *_merged(list(later))]
    windows = list(_windows(terms, forecast, period, None if up else not_before, missed))
    if up and not_before is not None and period.start < not_before:
        # It goes for the last close that the hold reaches; one before the period is taken to be at its start.
        reached = [each for each in windows if (each.start or period.start) <= not_before]
        close = reached[-1].close if reached else period.start
        kept = Lending(None, close, terms.shutdown(close, held=not_before) if close else None)
        windows = [kept, *windows[len(reached) :]] if not_before < period.end else []
    return _merged(windows)


def around_bookings(
    windows: Iterable[Lending],
    terms: ShutdownTerms,
    bookings: Sequence[tuple[datetime, datetime | None]],
    period: Period,
) -> Iterator[Lending]:
    """Yield what bookings leave of each window (contract B13.5).

    :param bookings: their starts and ends, in order.
    """
    booked = replace(terms, handback=booking_terms(terms.handback))
    for window in windows:
        left: Lending | None = window
        for start, until in () if window.too_short else bookings:
            if left is None or (down := booked.shutdown(start)).unwanted >= period.end:
                break
            opens, usual = left.start or period.start, left.shutdown
            if until is not None and until <= opens:
                continue
            if opens < down.unwanted and usual is not None and usual.drain <= down.drain:
                # The close comes first, but the booking may cut its drain short.
                cut = usual.gone is not None and start < usual.gone
                left = replace(left, shutdown=usual._replace(gone=start)) if cut else left
                break
            if opens < down.unwanted:
                yield Lending(left.start, start, down)
            if until is None or until >= min(left.close or period.end, period.end):
                left = None
            else:
                left = replace(left, start=until, too_short=usual is not None and until >= usual.unwanted)
        if left is not None:
            yield left


def _merged(windows: list[Lending]) -> list[Lending]:
    found: list[Lending] = []
    for lending in windows:
        before = found[-1].shutdown if found and not found[-1].too_short else None
        if before is None or lending.start is None or lending.start > before.drain or lending.too_short:
            found.append(lending)
        else:
            # A window that opens within the grace period keeps the machine.
            found[-1] = replace(lending, start=found[-1].start)
    return found


def _windows(
    terms: ShutdownTerms,
    forecast: Forecast,
    period: Period,
    not_before: datetime | None,
    missed: Callable[[datetime, datetime], bool],
) -> Iterator[Lending]:
    intervals = forecast.intervals(period)
    announced = {verdict.until for _, verdict in forecast.verdicts if verdict.active}
    for interval in intervals:
        opens, close = max(interval.start, not_before or interval.start), interval.whole_end
        if opens >= interval.end:
            continue
        start = opens if opens > period.start else None
        if close is None:
            yield Lending(start)
        else:
            shutdown = terms.shutdown(close, announced=close in announced)
            too_short = (start is not None and start >= shutdown.unwanted) or missed(shutdown.unwanted, close)
            yield Lending(start, close, shutdown, too_short)
