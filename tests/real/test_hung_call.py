"""SIGTERM ends a program whose blocking call never returns."""

from __future__ import annotations

import os
import subprocess
import sys

import pytest

from support.busy_machine import HANG_SECONDS

PROGRAM = """
import asyncio, sys, threading
from fivespot.operator import NAMESPACES
from fivespot.runtime import run

def hang():
    print("hanging", flush=True)
    threading.Event().wait()

def build(context):
    controller = context.controller("hangs", lambda key: asyncio.to_thread(hang), timeout=0.5)
    controller.watches(context.cache.informer(NAMESPACES), predicate=lambda change: change.key.name == "default")
    return controller

run(lambda manager: manager.add(build), name="hangs", event_loop=sys.argv[1])
"""


@pytest.mark.contract("C20")
@pytest.mark.parametrize("loop", ["asyncio", "uvloop"])
def test_the_process_ends_without_its_hung_thread(control_plane, loop) -> None:
    environment = os.environ | {"KUBECONFIG": str(control_plane.admin_kubeconfig)}
    with subprocess.Popen([sys.executable, "-c", PROGRAM, loop], env=environment, stdout=subprocess.PIPE) as program:
        try:
            assert program.stdout.readline() == b"hanging\n"
            program.terminate()
            assert program.wait(HANG_SECONDS) == 0
        finally:
            program.kill()
