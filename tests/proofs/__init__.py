"""Checks that take too long for CI, and their reports (``./dev prove``)."""
