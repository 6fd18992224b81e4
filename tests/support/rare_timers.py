"""A slower pace for the timers that would be most of the work in a simulation of hours or weeks."""

from datetime import timedelta

from fivespot.controllers.messages import controller, store
from fivespot.controllers.scheduledmachine import Timings
from fivespot.testing.clusterapi import providers

RARE_CLOCK_CHECKS = Timings(clock_check=3600.0)
"""For a manager whose clock is never set, and whose watches never break."""


def slow_down_messages(monkeypatch):
    """Look for messages once a minute, and seldom renew their ConfigMap."""
    monkeypatch.setattr(controller, "_LOOK_SECONDS", 60.0)
    monkeypatch.setattr(store, "REPORT_INTERVAL", timedelta(hours=6))


def slow_down_timers(monkeypatch):
    """Slow down the messages, and seldom repeat a failed join."""
    slow_down_messages(monkeypatch)
    monkeypatch.setattr(providers, "_JOIN_AGAIN", 1000.0)
