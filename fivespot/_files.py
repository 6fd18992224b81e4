"""Locate the folders ``manifests`` and ``servers``, which the package carries for its commands."""

from __future__ import annotations

from pathlib import Path
from typing import Final

_PACKAGE: Final = Path(__file__).resolve().parent
# The wheel's build puts both folders into `_carried`. An editable installation runs from the repository, and has them
# beside the package. They are real paths either way, because Ansible opens them.
_ROOT: Final = _PACKAGE / "_carried" if (_PACKAGE / "_carried").is_dir() else _PACKAGE.parent

MANIFESTS: Final = _ROOT / "manifests"
"""What is installed in a cluster. A wheel has no ``chart`` in it."""
EXAMPLES: Final = MANIFESTS / "examples"
"""Files that a user starts from, such as ``lab.yaml``."""
SERVERS: Final = _ROOT / "servers"
"""The playbook and the scripts that prepare a server."""
