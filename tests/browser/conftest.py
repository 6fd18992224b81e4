"""Fixtures for tests in Chromium."""

from __future__ import annotations

import os
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from typing import Any

import pytest
from playwright.sync_api import Browser, Page, expect, sync_playwright

from browser.site import Site, open_site
from controlplane.chromium import chromium as find_chromium
from support.ui_fleet import NOW, START, play_bank

_TIMEOUT_MS = 45_000


# Not for the session: while Playwright runs, its event loop keeps other tests from starting theirs.
@pytest.fixture(scope="module")
def chromium() -> Iterator[Browser]:
    path, environment = find_chromium()
    expect.set_options(timeout=_TIMEOUT_MS)
    offline = ["--disable-gpu", "--disable-quic", "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"]
    with (
        sync_playwright() as playwright,
        playwright.chromium.launch(executable_path=path, args=offline, env={**os.environ, **environment}) as browser,
    ):
        yield browser


@pytest.fixture(scope="module")
def bank(chromium: Browser) -> Iterator[Site]:
    """The fleet of :func:`play_bank`, with a day of history."""
    with open_site(START) as site:
        site.skip_to(NOW, play_bank)
        yield site


@pytest.fixture
def visit(chromium: Browser) -> Iterator[Callable[..., Page]]:
    """Opens pages. Any script error, policy violation or request to another origin fails the test."""
    problems: list[str] = []

    def open_page(address: str, **options: Any) -> Page:
        usual: dict[str, Any] = {
            "viewport": {"width": 1440, "height": 940},
            "timezone_id": "Europe/London",
            "reduced_motion": "reduce",
        }
        page = stack.enter_context(chromium.new_context(**usual | options)).new_page()
        page.set_default_timeout(_TIMEOUT_MS)
        origin = "/".join(address.split("/")[:3])
        page.on("pageerror", lambda error: problems.append(f"{error.stack}"))
        page.on("console", lambda line: problems.append(line.text) if "Security Policy" in line.text else None)
        page.on("request", lambda request: None if request.url.startswith(origin) else problems.append(request.url))
        page.goto(address)
        # The page imports its scripts after it has loaded, and they set the theme. A proxy's page has neither.
        page.locator("html[data-theme], html:not(:has(#loading))").wait_for(state="attached")
        return page

    with ExitStack() as stack:
        yield open_page
    assert not problems
