"""Package metadata that depends on where the repository is published.

Set ``FIVESPOT_SOURCE_URL`` to the address under which the files of the release can be browsed, such as
``https://github.com/OWNER/fivespot/blob/v0.13.0``. The project's URLs and the README's links then point there.
Without it, relative links become plain text, because they would be broken on the page of a package index.
"""

from __future__ import annotations

import os
import re
from pathlib import Path
from typing import Any

from hatchling.metadata.plugin.interface import MetadataHookInterface

_RELATIVE_LINK = re.compile(r"(?P<image>!?)\[(?P<text>[^\]]*)\]\((?![a-z]+:|#)(?P<path>[^)\s]+)\)")
_URLS = {"Source": "", "Documentation": "docs/README.md", "Changelog": "CHANGELOG.md", "Security": "SECURITY.md"}


class SourceLinks(MetadataHookInterface):
    """Fills in the dynamic fields ``readme`` and ``urls``."""

    def update(self, metadata: dict[str, Any]) -> None:
        base = os.environ.get("FIVESPOT_SOURCE_URL", "").rstrip("/")
        readme = Path(self.root, "README.md").read_text(encoding="utf-8")
        text = _RELATIVE_LINK.sub(lambda link: _rewrite(link, base), readme)
        metadata["readme"] = {"content-type": "text/markdown", "text": text}
        metadata["urls"] = {name: f"{base}/{path}" for name, path in _URLS.items()} if base else {}


def _rewrite(link: re.Match[str], base: str) -> str:
    if link["image"]:
        return f"![{link['text']}]({base.replace('/blob/', '/raw/')}/{link['path']})" if base else ""
    return f"[{link['text']}]({base}/{link['path']})" if base else link["text"]
