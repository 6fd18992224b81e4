"""Reads the page as a viewer does."""

from __future__ import annotations

import os
from collections.abc import Callable
from datetime import datetime
from pathlib import Path
from typing import Any

from axe_playwright_python.sync_playwright import Axe
from playwright.sync_api import Locator, Page

from support import eventually
from support.transcript import is_updating

Visit = Callable[..., Page]

PHONE: dict[str, Any] = {"viewport": {"width": 390, "height": 844}, "is_mobile": True, "device_scale_factor": 2}
_DAY = 86_400


def row(page: Page, name: str) -> Locator:
    return page.locator(f'.row[data-id$="/{name}"]')


def server(page: Page, name: str) -> Locator:
    """The card of a server on the owner's page."""
    return page.locator(f'.server[data-id$="/{name}"]')


def press(card: Locator, button: str) -> None:
    """Press a button of a server's card once its forecast, on which the choices depend, has arrived."""
    card.and_(card.page.locator("[data-foreseen]")).get_by_role("button", name=button).click()


def press_enter(target: Locator) -> None:
    """Press Enter on a control once the page takes presses again. A click waits for that by itself."""
    target.click(trial=True)
    target.press("Enter")


def expect_at(page: Page, name: str, instant: datetime, text: str) -> None:
    """Point at an instant of a row until the tooltip has the text."""
    address = f"?zoom=1d&from={int(instant.timestamp()) - _DAY // 2}"
    page.evaluate("address => import('./route.js').then(route => route.navigate(address))", address)

    def shown() -> bool:
        row(page, name).locator("canvas").hover()
        tooltip = page.locator("#tooltip")
        assert text in (tooltip.inner_text() if tooltip.is_visible() else ""), tooltip.inner_text()
        return True

    eventually(shown, what=f"{name} shows {text!r} at {instant}")


def violations(page: Page) -> list[str]:
    """Run all of axe's default rules."""
    # Preloading would fetch the style sheets again, for rules that do not apply.
    found = Axe().run(page, options={"resultTypes": ["violations"], "preload": False}).response["violations"]
    return [f"{rule['id']}: {node['target']}: {node['failureSummary']}" for rule in found for node in rule["nodes"]]


def screenshot(page: Page, name: str) -> None:
    """Save a picture for the documentation, if ``FIVESPOT_UPDATE_PAGES=1 ./dev prove ui`` asks for it."""
    if is_updating() and (folder := os.environ.get("FIVESPOT_UI_IMAGES")):
        page.screenshot(path=Path(folder) / f"ui-{name}.png", scale="css")


def report(fact: str, value: str) -> None:
    """Add a measurement to the page of ``./dev prove ui``."""
    if path := os.environ.get("FIVESPOT_UI_FACTS"):
        with Path(path).open("a") as file:
            file.write(f"{fact}\t{value}\n")
