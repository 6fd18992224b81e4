"""Leaves optional fields out of a ScheduledMachine's spec, as most users do, so that the defaults are played too."""

from random import Random

__all__ = ["as_written"]

_DEFAULTS = {
    "gracefulShutdownTimeout": ("5m", "300s"),
    "nodeDrainTimeout": ("5m", "300s"),
    "readyTimeout": ("30m", "1800s"),
    "reserve": ("2m", "120s"),
    "minDrain": ("1m", "60s"),
    "onScheduleFailure": ("HandBack",),
    "enforceOnHost": (False,),
}
"""As the manual states them. They are not read from the product, whose defaults are what is tested."""


def as_written(spec, author):
    """Return a spec without the fields that have their default values, except for one author in four.

    :param author: anything with a stable ``repr``. It seeds a draw of its own, which leaves the day's others alone.
    """
    return spec if Random(repr(author)).random() < 0.25 else _shortest(spec)


def _shortest(fields):
    return {
        name: _shortest(value) if name == "handback" else value
        for name, value in fields.items()
        if value not in _DEFAULTS.get(name, ())
    }
