"""The web UI: one read-only page over a cache.

Informers (:mod:`.sources`) are reduced to rows (:mod:`fivespot.views.rows`) in a feed (:mod:`.feed`). Each viewer
gets one stream (:mod:`.stream`) of the rows that they may see (:mod:`.viewers`).
The page itself is in ``static``.
"""

from .server import UiSettings, WebUi
from .viewers import ReviewedViewers, TokenViewers

__all__ = ["ReviewedViewers", "TokenViewers", "UiSettings", "WebUi"]
