"""Measure the resident memory that 60 ScheduledMachines of 1.4 MB cost, and how much of it their deletion returns.

All of them become active, so their embedded specs pass through the manager several times: in watch events, in the
bodies of creates, and in the responses. The server is the stub.
"""

from __future__ import annotations

import json
import time

from fivespot.api import names
from fivespot.runtime import ManagerSettings

from ._manager import Build, MeasuredManager, add_build_options, builds, running
from ._report import Row, parser, progress, report
from ._scenes import fleet
from ._server import send, serving_tls

_COUNT = 60
_BYTES = 1_400_000
_PATH = f"/apis/{names.API_VERSION}/{names.PLURAL}"


def measure(build: Build) -> Row:
    """Add the large machines to a manager that has a small one, and delete them again."""
    progress(f"measuring {build}")
    body = json.loads(fleet(1)[_PATH].make(0))
    body["spec"]["bootstrapSpec"]["spec"] = {"files": ["x" * _BYTES]}
    body["status"] = {"phase": "Inactive", "spotSchedule": body["status"]["spotSchedule"]}
    added = [f"large-{number + 1}" for number in range(_COUNT)]
    with serving_tls("fleet", 1) as account, running(build, account, "--controllers=scheduledmachine") as manager:
        manager.settle("Active", 1)
        before = manager.memory()
        for name in added:
            send(account, "POST", _PATH, body | {"metadata": body["metadata"] | {"name": name}})
        held = _trimmed(manager, 1 + _COUNT)
        for name in added:
            send(account, "DELETE", f"{_PATH}/{name}")
        return {
            "build": str(build),
            "MiB before": before,
            "with them": held,
            "growth / bytes": (held - before) * 2**20 / (_COUNT * _BYTES),
            "after deletion": _trimmed(manager, 1),
            "peak": manager.memory("VmHWM"),
        }


def _trimmed(manager: MeasuredManager, active: int) -> float:
    """Return the resident MiB after the next periodic trimming of the heap."""
    manager.settle("Active", active)
    time.sleep(ManagerSettings().look_interval + 1)
    return manager.memory()


def main() -> None:
    options = parser("large", __doc__)
    add_build_options(options)
    given = options.parse_args()
    about = f"{_COUNT} ScheduledMachines, {_COUNT * _BYTES / 2**20:.0f} MiB in all"
    report(given, about, [measure(build) for build in builds(given)])


if __name__ == "__main__":
    main()
