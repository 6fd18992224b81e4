"""The one rig with which tests drive the system, in memory or on a real control plane.

Its reads and writes are plain calls everywhere, also in an async test. Only the passing of time differs: an async test
awaits ``asyncio.sleep``, a test of the command line calls ``rig.wait``, and a test on a server calls ``rig.wait_...``.
"""

from .faults import OfManager, Passing
from .handle import EVENTS, Handle, is_deleting, uid
from .memory import KEY, in_memory, one_machine
from .rig import BOOTSTRAP, CHILDREN, INFRASTRUCTURE, MACHINES, RUNNING_SECONDS, Rig, machine_condition, seconds_between

__all__ = [
    "BOOTSTRAP",
    "CHILDREN",
    "EVENTS",
    "INFRASTRUCTURE",
    "KEY",
    "MACHINES",
    "RUNNING_SECONDS",
    "Handle",
    "OfManager",
    "Passing",
    "Rig",
    "in_memory",
    "is_deleting",
    "machine_condition",
    "one_machine",
    "seconds_between",
    "uid",
]
