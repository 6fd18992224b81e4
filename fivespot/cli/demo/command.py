"""Run ``fivespot demo`` with the flags that were given."""

from __future__ import annotations

import sys
from datetime import timedelta
from pathlib import Path

from fivespot.cli.extras import require_modules

from .session import DemoOptions, run_demo


def demo(
    headless: bool, speed: float, length: timedelta | None, port: int, kubeconfig: Path | None, log: Path | None
) -> None:
    """Watch machines come and go: the whole system in one process."""
    view = not headless and sys.stdout.isatty()
    require_modules("cel_expr_python", *(["rich"] if view else []), extra="demo")

    path = kubeconfig.absolute() if kubeconfig is not None else None
    seconds = length.total_seconds() if length is not None else None
    run_demo(DemoOptions(view=view, speed=speed, seconds=seconds, port=port, kubeconfig=path, log=log))
