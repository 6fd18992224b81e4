"""A slower pace for the timers that would be most of the work in a simulation of weeks."""

from datetime import timedelta

from fivespot.controllers.messages import controller, store
from fivespot.testing.clusterapi import providers


def slow_down_timers(monkeypatch):
    """Look for messages once a minute, and seldom renew their ConfigMap or repeat a failed join."""
    monkeypatch.setattr(controller, "_LOOK_SECONDS", 60.0)
    monkeypatch.setattr(store, "REPORT_INTERVAL", timedelta(hours=6))
    monkeypatch.setattr(providers, "_JOIN_AGAIN", 1000.0)
