"""How the output of a command is compared with the manual."""

import os
import shlex

import pytest

from support.doc_pages import Step, Walkthrough

DONE = "job.batch/hello condition met"


def watch_warning(cause):
    return (
        'I0104 16:04:32.846803   23568 reflector.go:664] "Warning: watch ended with error" '
        f'err="an error on the server (\\"unable to decode an event from the watch stream: {cause}\\") '
        'has prevented the request from succeeding"'
    )


def compare(folder, printed):
    step = Step(1, shlex.join(["printf", "%s\\n", *printed]), DONE)
    Walkthrough({}, [step]).run(folder, os.environ, 30)


@pytest.mark.parametrize("order", [1, -1], ids=["before", "after"])
def test_kubectl_may_log_that_it_canceled_its_own_watch(tmp_path, order):
    compare(tmp_path, [watch_warning("context canceled"), DONE][::order])


@pytest.mark.parametrize(
    "printed",
    [
        [watch_warning("invalid character 'x'"), DONE],
        ["error: context canceled", DONE],
        [watch_warning("context canceled")],
    ],
    ids=["another cause", "another message", "no result"],
)
def test_any_other_difference_from_the_manual_fails(tmp_path, printed):
    with pytest.raises(AssertionError, match="printed"):
        compare(tmp_path, printed)
