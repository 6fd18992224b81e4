"""Common mistakes in the kinds that build on something else: kind, spec, and the message of the refusal."""

from .schedule_kinds import COMPOSITE, MIRROR, PROMETHEUS

MISTAKES = (
    (COMPOSITE, {"leadTime": "5m"}, "at least one of all, any, not and atLeast must be given"),
    (
        COMPOSITE,
        {"atLeast": 1, "any": [{"kind": "ManualSchedule", "name": "a"}]},
        "atLeast and of must be given together",
    ),
    (
        COMPOSITE,
        {"atLeast": 2, "of": [{"kind": "ManualSchedule", "name": "a"}]},
        "atLeast must not exceed the number of schedules in of",
    ),
    (
        COMPOSITE,
        {"not": [{"kind": "manualschedule", "name": "a"}]},
        "must be a kind such as TimeBasedSpotSchedule, in CamelCase",
    ),
    (COMPOSITE, {"all": [{"kind": "ManualSchedule", "name": "team-b/a"}]}, "must be the name of an object"),
    (MIRROR, {"source": {"kind": "ManualSchedule", "name": "calendars/a"}}, "must be the name of an object"),
    (
        MIRROR,
        {"source": {"namespace": "calendars", "kind": "tbss", "name": "a"}},
        "must be a kind such as TimeBasedSpotSchedule, in CamelCase",
    ),
    (
        PROMETHEUS,
        {"query": "up", "activateAbove": 1, "endpoint": "http://prometheus:9090"},
        "must be the name that an administrator gave to a Prometheus, not a URL",
    ),
    (
        PROMETHEUS,
        {"query": "up", "activateAbove": 1, "deactivateBelow": 1.5},
        "deactivateBelow must not be greater than activateAbove",
    ),
    (PROMETHEUS, {"query": "up", "activateAbove": 1, "interval": "1s"}, "must be at least 5s"),
)
