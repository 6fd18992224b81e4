"""The ScheduledCapacity controller: a number of another object follows a schedule (contract E).

``target``, ``decide`` and ``status`` are pure; ``inputs`` has the caches, and ``access`` the requests for a target.
"""

from .controller import build

__all__ = ["build"]
