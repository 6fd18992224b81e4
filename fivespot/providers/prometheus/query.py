"""Instant queries of Prometheus' HTTP API: the parameters of a request, and the reading in its response. Pure."""

from __future__ import annotations

import math
import re
from datetime import datetime
from typing import Final, NamedTuple, TypeAlias

import msgspec

from fivespot.contract.provider import clean

QUERY_FAILED: Final = "QueryFailed"
QUERY_NO_DATA: Final = "QueryNoData"
QUERY_AMBIGUOUS: Final = "QueryAmbiguous"
"""Reasons of a Ready that is False."""

JITTER: Final = 0.1
"""The share by which an interval varies, in either direction."""
QUERY_SECONDS: Final = 10
LARGEST_RESPONSE: Final = 65_536
"""Bytes. A response with one series has a few hundred."""

_LOOKBACK: Final = 300
_QUOTED_BYTES: Final = 200
_HINT: Final = re.compile(r"(?:^|: )PromQL info: (.*)", re.DOTALL)
"""Thanos puts the name of a remote engine before the hints that it passes on."""
_AGE_LABEL: Final = "fivespot_sample_age"
_AGGREGATE: Final = "aggregate them in spec.query, for example with sum() or max()"
_STRING: Final = r"""(?:"(?:[^"\\]|\\.)*+"|'(?:[^'\\]|\\.)*+'|`[^`]*+`)"""
_SELECTOR: Final = re.compile(rf"""(?!(?i:nan|inf)$)(?:[a-zA-Z_:][\w:]*+)?\s*+(?:\{{(?:{_STRING}|[^"'`{{}}#])*+\}})?""")


class Query(NamedTuple):
    """A question to an endpoint; schedules with equal ones share the answer.

    :param max_age: in seconds; None leaves it to the server.
    """

    endpoint: str
    expression: str
    max_age: int | None = None


class Poll(NamedTuple):
    """A query, to be repeated every ``interval`` seconds."""

    query: Query
    interval: float


class Sample(NamedTuple):
    """The value of an expression; None for an empty result.

    :param at: the time of the response on our clock.
    :param recorded: whether it is replayed from a range query, whose step stands in for the interval.
    :param hint: the server's remark on the query, which does not put the value in doubt.
    """

    value: float | None
    at: datetime
    recorded: bool = False
    hint: str = ""


class Failure(NamedTuple):
    """The reason why a query has no value, as condition Ready reports it."""

    reason: str
    message: str


Reading: TypeAlias = Sample | Failure

NOT_A_NUMBER: Final = Failure(QUERY_NO_DATA, "the value is NaN, as after a division of zero by zero")


class _Series(msgspec.Struct):
    metric: dict[str, str] = {}
    value: tuple[float, str] | None = None


class _Data(msgspec.Struct, rename="camel"):
    result_type: str
    result: msgspec.Raw


class _Response(msgspec.Struct):
    status: str
    data: _Data | None = None
    error: str = ""
    warnings: list[str] | None = None
    infos: list[str] | None = None
    is_partial: bool = msgspec.field(default=False, name="isPartial")


def parameters(query: Query) -> dict[str, str]:
    """Return the form of a request to ``/api/v1/query``."""
    text = query.expression
    form = {"query": text, "timeout": f"{QUERY_SECONDS}s"}
    if query.max_age is None:
        return form
    # A result carries the time of its evaluation, not that of its samples. timestamp() reveals the latter, but only of
    # a plain selector; for other expressions the server has to leave old samples out.
    lookback = query.max_age
    if _SELECTOR.fullmatch(text):
        form["query"] = f'{text} or label_replace(time() - timestamp({text}), "{_AGE_LABEL}", "1", "", "")'
        # A shorter one would make a stale sample an empty result, on which spec.onEmpty acts.
        lookback = max(lookback, _LOOKBACK)
    # Prometheus reads the first, VictoriaMetrics the second.
    return {**form, "lookback_delta": f"{lookback}s", "max_lookback": f"{lookback}s"}


def read_response(query: Query, status: int, body: bytes, now: datetime) -> Reading:
    """Return the reading in a response. Never raises, and quotes nothing but Prometheus' own errors and warnings.

    :param body: may be cut off after :data:`LARGEST_RESPONSE` bytes.
    """
    if status == 200 and len(body) > LARGEST_RESPONSE:
        return Failure(QUERY_AMBIGUOUS, f"the result has over {LARGEST_RESPONSE // 1024} KiB of series; {_AGGREGATE}")
    if status == 401 and body.startswith(b"no org id"):
        remedy = "an administrator has to set its header X-Scope-OrgID with --prometheus-header"
        return Failure(QUERY_FAILED, f"endpoint {query.endpoint} needs a tenant; {remedy}")
    if status in (401, 403):
        return Failure(QUERY_FAILED, f"endpoint {query.endpoint} refuses the manager's credentials (HTTP {status})")
    try:
        response = msgspec.json.decode(body, type=_Response)
        if status != 200 or response.status != "success" or response.data is None:
            error = clean(response.error, _QUOTED_BYTES) or f"HTTP {status}"
            return Failure(QUERY_FAILED, f"endpoint {query.endpoint} rejects the query: {error}")
        return _incomplete(response) or _read_data(query, response.data, now, _hint(response))
    except (msgspec.DecodeError, ValueError, RecursionError):
        return Failure(QUERY_FAILED, f"endpoint {query.endpoint} answers with HTTP {status} and no query result")


def _incomplete(response: _Response) -> Failure | None:
    if response.is_partial:
        # A cluster of VictoriaMetrics says so without a warning.
        return Failure(QUERY_FAILED, "the result is incomplete: a storage node of the endpoint did not answer")
    # Prometheus 2 has its hints among the warnings; 3 has a field for them.
    warnings = [each for each in response.warnings or () if not _HINT.search(each)]
    if warnings:
        return Failure(QUERY_FAILED, f"the result may be incomplete: {clean(min(warnings), _QUOTED_BYTES)}")
    return None


def _hint(response: _Response) -> str:
    """Return a hint that is stable across responses: hints come in any order, and their details may hold times."""
    notes = [*(response.warnings or ()), *(response.infos or ())]
    first = min((found[1] for each in notes if (found := _HINT.search(each))), default="")
    return clean(re.split(r'[:("]', first, maxsplit=1)[0].strip(), _QUOTED_BYTES)


def _read_data(query: Query, data: _Data, now: datetime, hint: str) -> Reading:
    if data.result_type == "scalar":
        found = [_Series(value=msgspec.json.decode(data.result, type=tuple[float, str]))]
    elif data.result_type == "vector":
        found = msgspec.json.decode(data.result, type=list[_Series])
    else:
        kind = clean(data.result_type, 16)
        return Failure(QUERY_AMBIGUOUS, f"the result is a {kind}; spec.query must return one series or a scalar")
    ages = [float(each.value[1]) for each in found if _AGE_LABEL in each.metric and each.value is not None]
    series = [each for each in found if _AGE_LABEL not in each.metric]
    if not series:
        return Sample(None, now, hint=hint)
    if len(series) > 1:
        return Failure(QUERY_AMBIGUOUS, f"the result has {len(series)} series; {_AGGREGATE}")
    if series[0].value is None:
        return Failure(QUERY_AMBIGUOUS, "the result is a histogram; spec.query must return a number")
    evaluated, text = series[0].value
    limit = query.max_age or _LOOKBACK
    if max([now.timestamp() - evaluated, *ages]) > limit:
        return Failure(QUERY_NO_DATA, f"the sample is stale: it is more than {limit} s old")
    value = float(text)
    return NOT_A_NUMBER if math.isnan(value) else Sample(value, now, hint=hint)
