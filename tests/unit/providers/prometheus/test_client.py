"""The client against servers that misbehave, and the flags that configure it."""

from __future__ import annotations

import asyncio
import contextlib
import json
from pathlib import Path
from typing import Any

import pytest

from fivespot.manager.prometheus_options import prometheus_endpoints
from fivespot.providers.prometheus import client
from fivespot.providers.prometheus.credentials import load_access
from fivespot.providers.prometheus.query import Failure, Query, Reading, Sample, parameters
from fivespot.providers.settings import PrometheusEndpoint
from fivespot.runtime import ConfigError, SystemClock
from fivespot.runtime.clock import InlineOffload, ThreadOffload

SECRET = "s3cr3t"


def http(body: str, status: str = "200 OK") -> bytes:
    return f"HTTP/1.1 {status}\r\nContent-Length: {len(body)}\r\n\r\n{body}".encode()


def vector(series: object, **more: object) -> bytes:
    return http(json.dumps({"status": "success", "data": {"resultType": "vector", "result": [series]}, **more}))


async def ask(*responses: bytes, endless: bytes = b"", heard: list[bytes] | None = None, **more: Any) -> Reading:
    """Query a server that sends one of the responses on each connection, and then ``endless`` over and over."""
    left, handlers = list(responses), []

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        handlers.append(asyncio.current_task())
        with contextlib.suppress(OSError, EOFError), contextlib.closing(writer):
            request = await reader.readuntil(b"timeout=10s")
            if heard is not None:
                heard.append(request)
            writer.write(left.pop(0) if left else b"")
            while endless:
                writer.write(endless)
                await writer.drain()
                await asyncio.sleep(0.005)

    async with await asyncio.start_server(serve, "127.0.0.1", 0) as server:
        endpoint = PrometheusEndpoint("default", f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}", **more)
        asking = client.PrometheusClient(endpoint, SystemClock(), ThreadOffload())
        try:
            return await asking.query(Query("default", "jobs"))
        finally:
            await asking.close()
            await asyncio.gather(*filter(None, handlers))


FRESH = {"value": [1e11, "3"]}
EMPTY = {"status": "success", "data": {"resultType": "vector", "result": []}}
HINT = 'PromQL info: metric might not be a counter: "jobs" (1:6)'
FAILURES = {
    "warning": (vector(FRESH, warnings=["a store\nis down" + "!" * 999]), "QueryFailed", "incomplete: a store is down"),
    "warning after a hint": (vector(FRESH, warnings=[HINT, "PromQL warning: bad"]), "QueryFailed", "warning: bad"),
    "omitted warnings": (vector(FRESH, warnings=[HINT, "2 more annotations omitted"]), "QueryFailed", "omitted"),
    "partial": (vector(FRESH, isPartial=True), "QueryFailed", "incomplete"),
    "partial and empty": (http(json.dumps({**EMPTY, "isPartial": True})), "QueryFailed", "incomplete"),
    "old": (vector({"value": [1000, "3"]}), "QueryNoData", "stale"),
    "histogram": (vector({"histogram": [1, {}]}), "QueryAmbiguous", "histogram"),
    "no number": (vector({"value": [1e11, SECRET]}), "QueryFailed", "no query result"),
    "login page": (http(f"<html>{SECRET}"), "QueryFailed", "no query result"),
    "nested": (http('{"x":' + "[" * 60_000), "QueryFailed", "no query result"),
    "redirect": (http("", "307 Moved\r\nLocation: /elsewhere"), "QueryFailed", "HTTP 307"),
    "forbidden": (http(json.dumps({"status": "error", "error": SECRET}), "403 No"), "QueryFailed", "credentials"),
    "no tenant": (http("no org id\n", "401 No"), "QueryFailed", "X-Scope-OrgID"),
    "no HTTP": (SECRET.encode(), "QueryFailed", "cannot be reached"),
    "cut off": (vector(FRESH)[:-5], "QueryFailed", "cannot be reached"),
}


@pytest.mark.contract("C5")
@pytest.mark.parametrize(("response", "reason", "words"), FAILURES.values(), ids=FAILURES)
async def test_a_bad_response_is_a_short_failure_that_reveals_nothing(response: bytes, reason: str, words: str) -> None:
    found = await ask(response)
    assert isinstance(found, Failure)
    assert found.reason == reason
    assert words in found.message
    assert len(found.message) < 300
    assert SECRET not in found.message
    assert "127.0.0.1" not in found.message


@pytest.mark.parametrize("field", ["warnings", "infos"])
@pytest.mark.parametrize("order", [1, -1])
@pytest.mark.parametrize("prefix", ["", "remote query warning (store-1:10901): "])
async def test_a_hint_comes_with_the_value_in_words_that_do_not_change(field: str, order: int, prefix: str) -> None:
    found = await ask(vector(FRESH, isPartial=False, **{field: [prefix + HINT, "PromQL info: other"][::order]}))
    assert isinstance(found, Sample)
    assert (found.value, found.hint) == (3, "metric might not be a counter")


async def test_a_query_is_repeated_once_when_its_connection_is_closed() -> None:
    assert isinstance(await ask(b"", vector(FRESH)), Sample)
    assert isinstance(await ask(b"", b"", vector(FRESH)), Failure)


@pytest.mark.parametrize(
    ("scheme", "file", "threads"), [("http", "", 0), ("https", "ca.crt", 0), ("https", "token", 1)]
)
async def test_only_the_systems_certificates_are_loaded_in_a_thread(
    scheme: str, file: str, threads: int, tmp_path: Path
) -> None:
    offloaded = []

    class Counted(InlineOffload):
        async def run(self, fn: Any, /, *args: Any, **kwargs: Any) -> Any:
            offloaded.append(fn)
            return fn(*args, **kwargs)

    (tmp_path / file).touch()
    endpoint = PrometheusEndpoint("default", f"{scheme}://127.0.0.1:1", tmp_path if file else None)
    asking = client.PrometheusClient(endpoint, SystemClock(), Counted())
    await asking.query(Query("default", "jobs"))
    await asking.close()
    assert len(offloaded) == threads


async def test_a_response_without_end_is_cut_off_by_size_or_time(monkeypatch: pytest.MonkeyPatch) -> None:
    head = b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n"
    assert "over 64 KiB" in str(await ask(head, endless=b"8000\r\n" + b" " * 0x8000 + b"\r\n"))
    monkeypatch.setattr(client, "_SECONDS", 0.5)
    assert "did not answer in time" in str(await ask(head, endless=b"1\r\n \r\n"))


@pytest.mark.parametrize(
    "text", ["sum(jobs)", "a{x='1'} / b{x='1'}", "jobs # }", "NaN", "1", "a offset 1h", "{" * 4096]
)
def test_only_a_plain_selector_is_rewritten_for_its_age(text: str) -> None:
    lookback = {"lookback_delta": "60s", "max_lookback": "60s"}
    assert parameters(Query("default", text, 60)) == {"query": text, "timeout": "10s", **lookback}


@pytest.mark.parametrize(("max_age", "lookback"), [(3600, "3600s"), (60, "300s")])
def test_a_selector_looks_back_as_far_as_its_samples_may_be_old_and_far_enough_to_see_stale_ones(
    max_age: int, lookback: str
) -> None:
    form = parameters(Query("default", "jobs", max_age))
    assert form["lookback_delta"] == form["max_lookback"] == lookback


def test_the_flags_describe_endpoints(tmp_path: Path) -> None:
    (tmp_path / "token").write_text(f"{SECRET}\n")
    first, second = prometheus_endpoints(["a=HTTPS://p/x/", "b=http://[::1]:9090"], [f"a={tmp_path}"], ["b=x, y"])
    assert first == PrometheusEndpoint("a", "https://p/x", tmp_path)
    assert second == PrometheusEndpoint("b", "http://[::1]:9090", None, ("x", "y"))
    assert load_access(first).authorization == f"Bearer {SECRET}"


@pytest.mark.parametrize(
    ("url", "files", "words"),
    [
        (f"https://u:{SECRET}@p", "token", "write NAME=URL"),
        (f"a=https://u:{SECRET}@p", "token", "must not hold credentials"),
        (f"a=https://p?key={SECRET}", "token", "write the URL as"),
        ("a=p:9090", "token", "write the URL as"),
        ("a=http://p:99999", "token", "write the URL as"),
        ("a=http://p..q", "token", "write the URL as"),
        ("b=https://p", "token", "there is no endpoint a"),
        ("a=http://p", "token", "only sent over TLS"),
        ("a=https://p", "", "is not a directory with any of the files"),
        ("a=https://p", "password", "both username and password"),
        ("a=https://p", "token username password", "both token and username"),
        ("a=https://p", "ca.crt", "no usable CA certificate"),
    ],
)
def test_a_mistake_in_the_flags_is_explained_without_a_secret(tmp_path: Path, url: str, files: str, words: str) -> None:
    for name in files.split():
        (tmp_path / name).write_text(SECRET)
    with pytest.raises(ConfigError, match=words) as refused:
        prometheus_endpoints([url], [f"a={tmp_path}"], [])
    assert SECRET not in str(refused.value)


async def test_an_endpoint_gets_its_own_headers_and_parameters() -> None:
    given = ["a=extra_label=team=a", "a=extra_label=site=b&c"]
    first, second = prometheus_endpoints(["a=http://p", "b=http://q"], [], [], ["a=X-Scope-OrgID=one|two"], given)
    assert second == PrometheusEndpoint("b", "http://q")
    heard: list[bytes] = []
    await ask(vector(FRESH), heard=heard, headers=first.headers, parameters=first.parameters)
    line, *fields = heard[0].decode().split("\r\n")
    assert line == "POST /api/v1/query?extra_label=team%3Da&extra_label=site%3Db%26c HTTP/1.1"
    assert "X-Scope-OrgID: one|two" in fields


@pytest.mark.parametrize(
    ("headers", "given", "words"),
    [
        ([f"a=X-Scope-OrgID: {SECRET}"], [], "write a=KEY=VALUE"),
        ([f"a=X-Key: {SECRET}=="], [], "a KEY such as"),
        ([f"a=X-Tenant={SECRET}\r\nHost: other"], [], "in one line"),
        ([f"a=Authorization=Bearer {SECRET}"], [], "use --prometheus-credentials"),
        (["a=Content-Length=0"], [], "sets content-length itself"),
        (["a=X-Tenant=1", "a=x-tenant=2"], [], "given twice"),
        (["b=X-Tenant=1"], [], "there is no endpoint b"),
        ([], ["a=query=up"], "decides query itself"),
        ([], [f"a={SECRET}"], "write a=KEY=VALUE"),
    ],
)
def test_a_mistake_in_a_header_or_parameter_is_explained(headers: list[str], given: list[str], words: str) -> None:
    with pytest.raises(ConfigError, match=words) as refused:
        prometheus_endpoints(["a=http://p"], [], [], headers, given)
    assert SECRET not in str(refused.value)


def test_the_proxy_variables_apply_to_endpoints(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("HTTP_PROXY", "http://proxy.example:3128")
    monkeypatch.setenv("NO_PROXY", ".svc")
    assert load_access(PrometheusEndpoint("far", "http://metrics.example")).proxy == "http://proxy.example:3128"
    assert load_access(PrometheusEndpoint("near", "http://prometheus.monitoring.svc")).proxy == ""
