"""``python -m testhosts``: install and build what test hosts need, where they can run."""

from __future__ import annotations

import sys

from controlplane import BuildFailed, GoUnavailable
from controlplane.build import say_to_stderr

from .programs import node_js, prepare, unavailable


def main() -> int:
    """Run the command. Exit codes: 0 done or not needed here, 2 a step failed."""
    if reason := unavailable():
        say_to_stderr(f"nothing is installed for test hosts: {reason}")
        return 0
    try:
        prepare()
        node_js()
    except (BuildFailed, GoUnavailable) as error:
        print(f"error: {error}", file=sys.stderr)
        return 2
    return 0


if __name__ == "__main__":
    sys.exit(main())
