"""Checks that take longer than ``./dev test`` may, and their reports (``./dev prove``)."""
