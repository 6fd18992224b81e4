"""Access to workload clusters, and the controllers that need it. Loaded only where an administrator turns it on.

Start reading at :mod:`.access`. None of it is public API.
"""

from .assembly import add_controllers
from .settings import WorkloadSettings

__all__ = ["WorkloadSettings", "add_controllers"]
