"""Keeps the notification log and the report in the controller's ConfigMap."""

from __future__ import annotations

import asyncio
from typing import Final

import structlog
from msgspec.structs import replace

from fivespot.runtime import Client, FivespotError, ForbiddenError, Key, NotFoundError
from fivespot.runtime.resources import CONFIG_MAPS

from .notification_log import REPORT_INTERVAL, NotificationLog, Report, config_map_content, read_notification_log

_WRITE_SECONDS: Final = 10.0
_READ_RETRY_SECONDS: Final = 5.0
_WRITE_RETRY_SECONDS: Final = 30.0

_log = structlog.get_logger(__name__)


class Store:
    """The ConfigMap. Messages go out even if it cannot be written."""

    def __init__(self, client: Client, key: Key) -> None:
        self._client = client
        self._key = key
        self._stored: tuple[NotificationLog, Report] | None = None
        self._retry_at = 0.0

    async def load(self) -> NotificationLog:
        """Read the log. Waits out a failure that may pass, because an empty log repeats every message."""
        self._stored = None
        while True:
            try:
                notification_log = read_notification_log((await self._client.get(CONFIG_MAPS, self._key)).decode())
            except NotFoundError:
                return NotificationLog()
            except ForbiddenError:
                notification_log = None
            except FivespotError as error:
                _log.warning("cannot read what was sent; will retry", configmap=str(self._key), error=str(error))
                await asyncio.sleep(_READ_RETRY_SECONDS)
                continue
            if notification_log is None:
                _log.warning("what was sent is unreadable, so problems are told again", configmap=str(self._key))
            return notification_log or NotificationLog()

    async def save(self, notification_log: NotificationLog, report: Report) -> bool:
        """Write the log and the report if either has changed or the stored report is old. Calls must not overlap.

        Returns whether they are stored.
        """
        if self._is_stored(notification_log, report):
            return True
        if self._client.clock.monotonic() < self._retry_at:
            return False
        labels = {"app.kubernetes.io/name": "fivespot"}
        metadata = {"name": self._key.name, "namespace": self._key.namespace, "labels": labels}
        body = {
            "apiVersion": "v1",
            "kind": "ConfigMap",
            "metadata": metadata,
            **config_map_content(notification_log, report),
        }
        self._stored = None
        try:
            async with asyncio.timeout(_WRITE_SECONDS):
                # Unlike a POST, an apply has the name in its path, so RBAC can limit the creation to this one object.
                await self._client.apply(CONFIG_MAPS, self._key, body, force=True)
        except (FivespotError, TimeoutError) as error:
            self._retry_at = self._client.clock.monotonic() + _WRITE_RETRY_SECONDS
            _log.warning("cannot store what was sent; will retry", configmap=str(self._key), error=str(error))
            return False
        self._stored = (notification_log, report)
        return True

    def _is_stored(self, notification_log: NotificationLog, report: Report) -> bool:
        if self._stored is None:
            return False
        written = self._stored[1].written
        unchanged = self._stored == (notification_log, replace(report, written=written))
        return unchanged and abs(report.written - written) < REPORT_INTERVAL
