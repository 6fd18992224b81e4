"""What k0smotron and Cluster API really write, and what people read of it."""

import pytest

from fivespot.api.names import ANNOTATION_RECEIPT_HOOK
from fivespot.views.plain_words import plain, plain_but_for_errors

SAYS = "RemoteMachine gpu-7 is not provisioned, and its provider says: failed to provision RemoteMachine:"
OPEN = "failed to upload file: failed to open remote file for writing"
DIAL = "failed to connect to host: not connected: client connect: ssh dial: dial tcp"
HOOKS = "Waiting for pre-terminate hooks to succeed (hooks: {})"
BACKUP = "pre-terminate.delete.hook.machine.cluster.x-k8s.io/backup"


@pytest.mark.parametrize(
    ("error", "word"),
    [
        (f"{DIAL} 10.0.0.7:22: connect: connection timed out", "off"),
        (f"{DIAL} [2001:db8::7]:22: connect: network is unreachable", "off"),
        (f"{DIAL} 10.0.0.7:22: connect: connection refused", "port"),
        (f"{DIAL}: lookup gpu-7.lab.test on 10.96.0.10:53: no such host", "DNS"),
        ("failed to upload file: failed to create directory: Process exited with status 1", "sudo"),
        ("failed to upload file: can't access stat command: sudo error: sudo required: user is not root", "password"),
        (f"{OPEN}: stat command not found or unsupported stat implementation", "password"),
        ("failed to run command: start command: no supported sudo method found", "password"),
        ("failed to upload file: failed to write to remote file: write: broken pipe", "copied"),
        (f"{DIAL}: lookup gpu-7.lab.test on 10.96.0.10:53: read udp 10.96.0.10:53: i/o timeout", "DNS"),
        ("failed to parse ssh key: ssh: no key found", "Secret"),
        ("failed to run command: Process exited with status 127", "127"),
        ("failed to run command: read tcp 10.0.0.7:22: i/o timeout", "breaks off"),
    ],
)
def test_a_known_error_gives_way_to_its_cause_except_in_the_details(error, word):
    message = f"it did not join: {SAYS} {error}"
    assert plain(message).startswith("it did not join: ")
    assert word in plain(message)
    assert ("sudo" in plain(message)) is (word in ("sudo", "password"))
    assert "RemoteMachine" not in plain(message)
    assert plain_but_for_errors(message) == message


@pytest.mark.parametrize(
    "message",
    [
        f"{SAYS} failed to connect to host: host key mismatch",
        "reclaimed by ana until further notice: failed to run command",
        HOOKS.format(f"{BACKUP},{ANNOTATION_RECEIPT_HOOK}"),
        HOOKS.format(f"{ANNOTATION_RECEIPT_HOOK},{BACKUP}"),
        HOOKS.format(f"{ANNOTATION_RECEIPT_HOOK}-audit"),
    ],
)
def test_unknown_errors_and_the_hooks_of_others_stay(message):
    assert plain(message) == message


def test_the_wait_at_our_own_hook_names_the_guard():
    said = plain(f"draining may take 1 h 30 min: {HOOKS.format(ANNOTATION_RECEIPT_HOOK)}")
    assert said == "draining may take 1 h 30 min: waiting for the guard to free the server"
