"""A run of `prepare-server` that is killed before any one of its changes is completed by the next."""

import itertools
import re
import signal

import pytest

from .server import HOME, RECORD

WORKSTATION = "--workstation=ana"
pytestmark = pytest.mark.long

STRIDE = 10
"""Each test takes every tenth moment, from another first one."""
FIRST_MOMENTS = range(STRIDE)
LEAST_MOMENTS = 13
"""A run that ends sooner shows that the stand-ins no longer offer their moments to kill it."""


def outcome(server):
    files = server.state("/etc", "/home", HOME, "/opt", "/proc", "/run/active")
    return files, server.packages(), server.path(RECORD).exists()


def killed_servers(new_server, first, command, prepare=lambda _: None):
    for moment in itertools.count(first, STRIDE):
        server = new_server()
        prepare(server)
        run = server.run(command, WORKSTATION, killed_at=moment)
        if run.code != -signal.SIGKILL:
            assert (run.code, moment >= LEAST_MOMENTS) == (0, True), run.output
            return
        yield server


@pytest.mark.parametrize("first", FIRST_MOMENTS)
def test_apply_is_completed_and_its_record_is_whole(new_server, first):
    whole = new_server()
    before = whole.state("/etc", "/home", HOME)
    whole.succeed("apply", WORKSTATION)
    for server in killed_servers(new_server, first, "apply"):
        server.succeed("apply", WORKSTATION)
        assert outcome(server) == outcome(whole)
        assert re.search("reload\n(restart lending-no-routing\n)+$", server.read("/run/journal"))
        server.succeed("undo")
        assert server.state("/etc", "/home", HOME) == before


@pytest.mark.parametrize("first", FIRST_MOMENTS)
def test_half_an_apply_is_undone(new_server, first):
    before = new_server().state("/etc", "/home", HOME, "/opt", "/run/active")
    for server in killed_servers(new_server, first, "apply"):
        server.succeed("undo")
        assert server.state("/etc", "/home", HOME, "/opt", "/run/active") == before


@pytest.mark.parametrize("first", FIRST_MOMENTS)
def test_undo_is_completed_also_if_it_migrates_the_record(new_server, first):
    whole = new_server()
    whole.prepare_as("0.11.0", WORKSTATION)
    whole.succeed("undo")
    for server in killed_servers(new_server, first, "undo", lambda server: server.prepare_as("0.11.0", WORKSTATION)):
        server.succeed("undo")
        assert outcome(server) == outcome(whole)
