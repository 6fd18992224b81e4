"""The pytest plugin behind ``--no-skips``: a run that lacks a program or a privilege must not look green."""

import pytest


@pytest.hookimpl(wrapper=True, tryfirst=True)
def pytest_runtest_makereport(item):
    report = yield
    # pytest reports an expected failure as skipped too.
    if not hasattr(report, "wasxfail") and not item.get_closest_marker("may_skip"):
        _fail_if_skipped(report)
    return report


@pytest.hookimpl(wrapper=True)
def pytest_make_collect_report():
    report = yield
    _fail_if_skipped(report)
    return report


def _fail_if_skipped(report):
    if report.skipped:
        _file, _line, reason = report.longrepr
        report.outcome = "failed"
        report.longrepr = f"--no-skips requires this test to run. {reason}"
