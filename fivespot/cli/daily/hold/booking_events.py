"""Lists what a new booking, a reclaim that starts in the future, will cause, for the command's output. Pure."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import datetime

from fivespot.contract.reclaim import Reclaim
from fivespot.forecast.inputs import ForecastInputs
from fivespot.forecast.lending import FOREVER, Window, forecast_machine
from fivespot.schedule.period import Period
from fivespot.views.facts import Claim, Fact


def booking_events(
    booking: Reclaim, forecast_inputs: ForecastInputs, windows: list[Window], now: datetime
) -> Iterator[Fact]:
    """Yield the drain that a booking causes, its start and its end.

    :param windows: the active periods that the schedule has announced. After them it may be active at any time.
    """
    close = windows[-1].close if windows else None
    forecast = forecast_machine(forecast_inputs, [*windows, *([Window(close)] if close else ())], Period(now, FOREVER))
    for lending in forecast.lendings:
        if lending.close == booking.start and lending.shutdown is not None and not lending.too_short:
            drain = lending.shutdown.drain
            certain = forecast_inputs.running and lending.start is None and (close is None or drain < close)
            if certain:
                yield Fact(Claim.DRAIN_BEGINS, drain)
            else:
                yield Fact(Claim.DRAIN_MAY_BEGIN, drain, "if the server is lent then")
    yield Fact(Claim.MUST_BE_BACK, booking.start)
    if booking.until is not None:
        stays = forecast.kept_by_owner(booking.until)
        yield Fact(Claim.BOOKING_ENDS_IDLY if stays else Claim.BOOKING_ENDS, booking.until)
