"""Collect the feeds of a schedule from its spec and from ConfigMaps, and select their events."""

from __future__ import annotations

import re
from base64 import b64decode
from collections.abc import Iterable, Iterator, Mapping, Sequence
from itertools import chain
from typing import Any, Final, NamedTuple

from fivespot.api.encodings import decode_export
from fivespot.api.names import LABEL_CALENDAR, ProviderReason
from fivespot.providers.sdk import Context, NoVerdict
from fivespot.runtime import Resource
from fivespot.schedule import Zone
from fivespot.schedule.civil import FAR
from fivespot.schedule.freeze.events import MAX_BYTES, MAX_SERIES, CalendarEvent, FeedError
from fivespot.schedule.grammar import DAY
from fivespot.schedule.work import Steps, Work

from .spec import ChangeFreezeScheduleSpec, EventFilter, FeedReference

CONFIG_MAPS: Final = Resource("", "v1", "configmaps", "ConfigMap")

_MAX_FEEDS: Final = 8
_RETRY: Final = 3600.0
"""Seconds between attempts on a feed that has not changed. A change is noticed at once."""

_FOLD: Final = re.compile(r"(?:\r\n?|\n)[ \t]")
_SPLIT_CHARACTER: Final = re.compile(rb"(\r?\n[ \t])([\x80-\xbf]{1,3})")
"""Exporters that count bytes fold lines inside a character (RFC 5545, 3.1)."""
_MAX_SPLITS: Final = MAX_BYTES // 64
"""More folds than a feed with lines of 75 bytes can have."""
_LABEL: Final = re.compile(r"(?<![^\r\n])(?:summary|categories)[^\r\n]*")
_HIDDEN_COMMA: Final = re.compile(r"[^\x00-\x7f]\\,")
"""In East Asian code pages, the second byte of a character may be that of the backslash."""


class SelectedEvents(NamedTuple):
    """The events of all feeds that pass the filter and are not over, as in a ``CalendarFeed``.

    :param openings: for each calendar that is frozen by default, the events that lift its freeze.
    :param end: the instant at which all events that pass the filter are over; ``FAR`` if there are none.
    """

    events: Sequence[CalendarEvent]
    openings: Sequence[Sequence[CalendarEvent]]
    warnings: tuple[str, ...]
    end: int


def unreadable(message: str) -> NoVerdict:
    """Return the failure of a decision whose feeds cannot be read."""
    return NoVerdict(ProviderReason.FEED_UNREADABLE, message, retry=_RETRY)


def feed_texts(spec: ChangeFreezeScheduleSpec, context: Context, namespaces: Sequence[str] | None) -> dict[str, str]:
    """Return the texts of all feeds, by their names in messages.

    :param namespaces: the namespaces whose ConfigMaps may be read; None for all.
    :raises NoVerdict: a feed is missing, or they are too large.
    """
    if spec.config_maps and namespaces is not None and context.namespace not in namespaces:
        raise unreadable(
            f"spec.configMaps: the manager does not read ConfigMaps in namespace {context.namespace}; ask an "
            "administrator to add it to --calendar-namespaces, or use spec.calendar"
        )
    texts = {} if spec.calendar is None else {"spec.calendar": spec.calendar}
    _check_size(texts)
    for reference in spec.config_maps or ():
        texts.update(_from_config_map(reference, context, spec.filter))
        _check_size(texts)
    return texts


def select_events(
    texts: Mapping[str, str], zone: Zone, wanted: EventFilter | None, since: int, work: Work, *, active_during: bool
) -> Steps[SelectedEvents]:
    """Parse feeds, and return the events that pass ``wanted`` (``spec.filter``) and may end after ``since``.

    An event that seems cancelled is left out if it would make the schedule active. Otherwise it counts, with a warning.

    :raises NoVerdict: a feed cannot be read.
    """
    events: list[CalendarEvent] = []
    openings: list[list[CalendarEvent]] = []
    warnings: list[str] = []
    last, series, any_event = -FAR, 0, False
    for origin, text in texts.items():
        from fivespot.schedule.freeze.feed import cached_feed  # noqa: PLC0415 - icalendar takes 6 MB

        try:
            feed = yield from cached_feed(text, zone)
        except FeedError as error:
            raise unreadable(f"{origin}: {error}") from None
        warnings += [f"{origin}: {warning}" for warning in feed.warnings]
        if not (feed.events or feed.openings):
            warnings.append(f"{origin}: has no events; check that it is still being updated")
        selected: list[list[CalendarEvent]] = []
        for calendar in (feed.events, *feed.openings):
            activates = active_during != bool(selected)
            selected.append([])
            for event in calendar:
                end, passes = event.end, wanted is None or _passes_filter(event, wanted)
                any_event = True
                if passes:
                    last = max(last, end)
                # A clock change may move the end.
                if passes and end > since - DAY and not (activates and event.seems_cancelled):
                    selected[-1].append(event)
                    series += event.series is not None
                if work.pause_due(2 + (len(event.summary) + len(event.freezes)) // 32):
                    yield
        if series > MAX_SERIES:
            raise unreadable(f"{origin}: the feeds have more than {MAX_SERIES} recurring events; set spec.filter")
        warnings += [f"{origin}: {warning}" for warning in _cancellation_warning(chain(*selected))]
        events += selected[0]
        openings += selected[1:]
    if any_event and last == -FAR:
        warnings.append("spec.filter selects none of the events")
    return SelectedEvents(events, openings, tuple(warnings), FAR if last == -FAR else last)


def _cancellation_warning(events: Iterable[CalendarEvent]) -> Iterator[str]:
    if (event := next((each for each in events if each.seems_cancelled), None)) is not None:
        yield (
            f'"{event.name}" seems cancelled, but counts because its STATUS does not say so; remove it from the '
            f'calendar, or add "{event.name.partition(":")[0]}:" to spec.filter.excludeSummaries'
        )


def _check_size(texts: Mapping[str, str]) -> None:
    if len(texts) > _MAX_FEEDS:
        raise unreadable(f"there are {len(texts)} feeds, and at most {_MAX_FEEDS} are read; name the keys to read")
    if sum(len(text.encode()) for text in texts.values()) > MAX_BYTES:
        raise unreadable(f"{list(texts)[-1]}: the feeds together are larger than 1 MiB; remove past events")


def _from_config_map(
    reference: FeedReference, context: Context, event_filter: EventFilter | None
) -> Iterator[tuple[str, str]]:
    name = f"ConfigMap {reference.name}"
    config_map = context.get(CONFIG_MAPS, reference.name)
    # The manager's cache holds labelled ConfigMaps only, but the files of `fivespot timeline` may hold any.
    if config_map is None or (config_map["metadata"].get("labels") or {}).get(LABEL_CALENDAR) != "true":
        raise unreadable(f"{name} does not exist, or lacks the label {LABEL_CALENDAR}=true")
    data, binary = config_map.get("data") or {}, config_map.get("binaryData") or {}
    keys = [
        key
        for key in sorted({*data, *binary})
        if (key == reference.key if reference.key else key.lower().endswith(".ics"))
    ]
    if not keys:
        raise unreadable(f"{name} has no key {reference.key or 'that ends in .ics; set spec.configMaps[].key'}")
    for key in keys:
        origin = f"{name}, key {key}"
        yield origin, _decode(origin, data.get(key), binary.get(key), event_filter)


def _decode(origin: str, text: object, binary: Any, event_filter: EventFilter | None) -> str:
    """Decode an entry. kubectl puts every file that is not valid UTF-8 into binaryData."""
    # UTF-16 without a byte order mark can be valid UTF-8.
    if isinstance(text, str) and "\0" not in text[:2]:
        return text
    try:
        raw = text.encode() if isinstance(text, str) else b64decode(binary)
    except (TypeError, ValueError):
        raise unreadable(f"{origin}: must be text in data, or base64 in binaryData") from None
    joined = _SPLIT_CHARACTER.sub(rb"\2\1", raw, count=_MAX_SPLITS)
    decoded, guessed = decode_export(joined)
    if guessed and event_filter and (word := _word_in_doubt(joined, decoded, event_filter)):
        raise unreadable(
            f'{origin}: is not UTF-8, so "{word}" of spec.filter may be hidden by its encoding; save the file as UTF-8'
        )
    return decoded


def _word_in_doubt(raw: bytes, text: str, event_filter: EventFilter) -> str | None:
    """Return a word of the filter that may miss an event, if a text is Windows-1252 only by a guess."""
    unfolded = _FOLD.sub("", text).casefold()
    labels = [label for label in _LABEL.findall(unfolded) if not label.isascii()]
    if not labels:
        return None
    categories: list[str] = [*(event_filter.categories or ()), *(event_filter.exclude_categories or ())]
    if categories and any(label.startswith("categories") and _HIDDEN_COMMA.search(label) for label in labels):
        return categories[0]
    unescaped = unfolded.replace("\\", "")
    # If exports in two encodings were joined, a word may occur in one and be garbled in the other.
    utf8_parts = _FOLD.sub("", raw.decode(errors="replace")).casefold().replace("\\", "")
    words: list[str] = [*categories, *(event_filter.summaries or ()), *(event_filter.exclude_summaries or ())]
    for word in words:
        if not word.isascii() and (word.casefold() not in unescaped or word.casefold() in utf8_parts):
            return word
    return None


def _passes_filter(event: CalendarEvent, event_filter: EventFilter) -> bool:
    def has(texts: list[str] | None, found: str | frozenset[str], default: bool) -> bool:
        return any(text.casefold() in found for text in texts) if texts else default

    return (
        has(event_filter.categories, event.categories, True)
        and has(event_filter.summaries, event.summary, True)
        and not has(event_filter.exclude_categories, event.categories, False)
        and not has(event_filter.exclude_summaries, event.summary, False)
    )
