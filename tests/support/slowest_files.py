"""The pytest plugin behind ``--slowest-files``: tests are distributed by file, so files are what a run waits for."""

from collections import Counter


class SlowestFiles:
    """Adds up the time of each file's tests, with their fixtures, and prints the largest sums."""

    def __init__(self, count):
        self._count = count
        self._seconds = Counter()

    def pytest_runtest_logreport(self, report):
        self._seconds[report.nodeid.partition("::")[0]] += report.duration

    def pytest_terminal_summary(self, terminalreporter):
        terminalreporter.write_sep("=", f"slowest files, of {self._seconds.total():.0f} s in all workers")
        for file, seconds in self._seconds.most_common(self._count):
            terminalreporter.write_line(f"{seconds:6.0f} s  {file}")
