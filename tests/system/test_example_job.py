"""The script of the Job in run-jobs.md keeps its newest work. It runs in a shell here, one `sleep` at a time."""

import os
import subprocess
from contextlib import ExitStack

import pytest
import yaml

from support.doc_pages import read_page
from support.transcript import DOCS

_, JOB = yaml.safe_load_all(read_page(DOCS / "guides/run-jobs.md").files["train.yaml"])
SHELL, FLAG, SCRIPT = JOB["spec"]["template"]["spec"]["containers"][0]["command"]
# A step reports its start, and ends when the test says so. Saving takes no time.
PACED = "exec 3>&1; sleep() { [ $1 != 1 ] || { echo $step >&3; head -n 1 >/dev/null; }; }\n"


class Pod:
    def __init__(self, process):
        self._process = process
        self.loaded = int(process.stdout.readline())

    def work(self, steps):
        for _ in range(steps):
            self._process.stdin.write(b"\n")
            assert self._process.stdout.readline()
        return self

    def evict(self):
        """The step that is under way is finished and saved. Return the exit code."""
        self._process.terminate()
        self._process.stdin.write(b"\n")
        return self._process.wait(60)


@pytest.fixture
def start(tmp_path):
    def start(prelude="", **variables):
        command = [SHELL, FLAG, PACED + prelude + SCRIPT.replace("/data", str(tmp_path))]
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "bufsize": 0}
        process = stack.enter_context(subprocess.Popen(command, env={"PATH": os.defpath, **variables}, **pipes))
        stack.callback(process.kill)
        return Pod(process)

    with ExitStack() as stack:
        yield start


def test_a_copy_that_wakes_after_its_job_has_moved_undoes_nothing(start):
    asleep = start().work(8)
    assert start().work(11).evict() == 143
    asleep.evict()
    assert start().loaded == 12


def test_only_the_two_highest_checkpoints_stay(start, tmp_path):
    asleep = start()
    for _night in range(4):
        start().work(2).evict()
    asleep.evict()
    assert {file.name for file in tmp_path.iterdir()} == {"log", "step-9", "step-12"}


def test_a_checkpoint_that_cannot_be_written_does_not_count(start, tmp_path):
    start().work(4).evict()
    assert start("sync() { return 1; }\n").work(4).evict() == 1
    assert start().loaded == 5
    assert {file.name for file in tmp_path.iterdir()} == {"log", "step-5"}


def test_each_index_has_its_own_checkpoints(start):
    for index in (0, 1):
        start(JOB_COMPLETION_INDEX=str(index)).work(5 * index).evict()
    assert [start(JOB_COMPLETION_INDEX=index).loaded for index in "012"] == [1, 6, 0]
