"""Tenants read statuses and events, so those do not quote an error that the provider's author did not expect."""

import asyncio
import math
from contextlib import asynccontextmanager
from functools import partial
from types import SimpleNamespace

import pytest
from aiohttp import ClientResponseError
from structlog.testing import capture_logs

from fivespot.providers.sdk import ApiModel, NoVerdict, Provider, Verdict, build_controller, hysteresis
from support.rig import in_memory

pytestmark = pytest.mark.contract("C26")

TOKEN = "tk9f3a77c1d2e4b5"
"""It is in no Secret that fivespot has read, as if it came from a variable or a file."""


class Empty(ApiModel):
    """Nothing to set."""


def fail(*_):
    raise LookupError(f"no account for {TOKEN}")


async def fail_later(*_):
    fail()


async def fail_in_a_group(spec, at):
    async with asyncio.TaskGroup() as group:
        group.create_task(fail_later())


def fail_in_steps(spec, at):
    yield
    fail()


async def share(spec, at, context):
    return await context.shared(fail_later)


@asynccontextmanager
async def failing_lifespan():
    yield fail()


class FailingPoller:
    run = fail_later

    def __init__(self, manager, changed):
        pass

    def forget(self, key):
        pass


def explain_the_failure(spec, at):
    try:
        fail()
    except LookupError as error:
        raise NoVerdict("NoAccount", "ask the service desk for an account") from error


async def shown_and_logged(cluster, **parts):
    provider = Provider("Ticket", spec=Empty, **{"decide": lambda spec, at: Verdict(True), **parts})
    await cluster.install(provider.definition())
    schedule = in_memory(cluster).of(provider.resource, "lab")
    schedule.add({})
    with capture_logs() as logs:
        async with cluster.manager(partial(build_controller, provider)):
            await asyncio.sleep(120)
            assert schedule.state("Ready")[0] == "False"
            return str((schedule.status, schedule.events())), str(logs)


PLACES = {
    "prepare": {"prepare": fail},
    "decide": {"decide": fail},
    "async decide": {"decide": fail_later},
    "task group": {"decide": fail_in_a_group},
    "generator": {"decide": fail_in_steps},
    "shared request": {"decide": share},
    "lifespan": {"lifespan": failing_lifespan},
    "poller": {"poller": FailingPoller},
}


@pytest.mark.parametrize("parts", PLACES.values(), ids=PLACES)
async def test_tenants_see_the_type_and_the_log_has_the_text(fivespot_cluster, parts):
    shown, logged = await shown_and_logged(fivespot_cluster, **parts)
    assert ("LookupError" in shown, TOKEN in shown, "no account for" in logged) == (True, False, True)


def refused_like_httpx(code):
    error = OSError(TOKEN)
    error.response = SimpleNamespace(status_code=code)
    return error


@pytest.mark.parametrize(
    ("error", "words"),
    [
        (ClientResponseError(SimpleNamespace(real_url=TOKEN), (), status=401, message=TOKEN), "HTTP 401 Unauthorized"),
        (refused_like_httpx(503), "HTTP 503 Service Unavailable"),
        (refused_like_httpx(522), "HTTP 522)"),
        (refused_like_httpx(TOKEN), "OSError;"),
    ],
)
async def test_tenants_see_an_http_status(fivespot_cluster, error, words):
    async def decide(spec, at):
        raise error

    shown, _ = await shown_and_logged(fivespot_cluster, decide=decide)
    assert (words in shown, TOKEN in shown) == (True, False)


@pytest.mark.parametrize("result", [{"token": TOKEN}, Verdict(TOKEN), Verdict(True, message=[TOKEN])])
async def test_a_result_of_a_wrong_type_is_not_quoted(fivespot_cluster, result):
    shown, _ = await shown_and_logged(fivespot_cluster, decide=lambda spec, at: result)
    assert ("Verdict" in shown, TOKEN in shown) == (True, False)


@pytest.mark.parametrize(("value", "off", "words"), [(math.nan, 0, "not a number"), (0, 1, "must differ")])
async def test_an_error_of_the_sdks_own_functions_is_shown(fivespot_cluster, value, off, words):
    def decide(spec, at):
        return Verdict(hysteresis(value, on=1, off=off, active=None))

    shown, _ = await shown_and_logged(fivespot_cluster, decide=decide)
    assert words in shown


async def test_no_verdict_shows_its_own_text_and_logs_its_cause(fivespot_cluster):
    shown, logged = await shown_and_logged(fivespot_cluster, decide=explain_the_failure)
    assert ("service desk" in shown, TOKEN in shown, "no account for" in logged) == (True, False, True)


async def test_each_new_text_is_logged_once(fivespot_cluster):
    def decide(spec, at):
        raise OSError("refused" if fivespot_cluster.elapsed < 30 else "forbidden")

    _, logged = await shown_and_logged(fivespot_cluster, decide=decide)
    assert (logged.count("OSError: refused"), logged.count("OSError: forbidden")) == (1, 1)
