"""Adapts the webhooks of apprise. JSON and Teams use a connection of ours, because apprise accepts no TLS context."""

from __future__ import annotations

import json
import re
from collections.abc import Mapping
from typing import Any, Final

import requests
from apprise import NotifyBase, NotifyFormat, NotifyType
from apprise.plugins.custom_json import NotifyJSON
from apprise.plugins.slack import NotifySlack
from apprise.plugins.workflows import NotifyWorkflows
from requests.adapters import HTTPAdapter

from .trust import tls_context

_ACCEPTED: Final = range(200, 300)
_ESCAPE: Final = re.compile(r"\\\]\\\(|\\(?P<harmless>[-.()!#+=|}]|(?<=[^\W_]\\)_(?=[^\W_]))|\\.")
"""An escape of Markdown. Within a line, the harmless characters begin no emphasis, link, tag or card function."""


class JsonWebhook(NotifyJSON):  # type: ignore[no-untyped-call]
    """``json://`` and ``jsons://``."""

    def send(self, body: str, title: str = "", notify_type: NotifyType = NotifyType.INFO, **_: Any) -> bool:  # type: ignore[override]
        payload: dict[str, object] = {
            "version": self.json_version,
            "title": title,
            "message": body,
            "attachments": [],
            "type": notify_type.value,
        }
        # ?:NAME=VALUE adds a field. For one that exists, it gives the new name, or none to remove the field.
        for name, value in self.payload_extras.items():
            if name not in payload:
                payload[name] = value
            elif value:
                payload[value] = payload.pop(name)
            else:
                del payload[name]
        url = _url(self, "https" if self.secure else "http", self.fullpath)
        return _call(self, str(self.method), url, payload, self.headers, params=self.params, auth=self.request_auth)


class Teams(NotifyWorkflows):
    """``workflows://``, with room for a long list: the library assumes 1,000 characters, and Teams takes 28 KB."""

    body_maxlen = 28_000

    def send(self, body: str, title: str = "", notify_type: NotifyType = NotifyType.INFO, **_: Any) -> bool:
        path = f"/workflows/{self.workflow}/triggers/manual/paths/invoke"
        if self.power_automate:
            path = "/powerautomate/automations/direct" + (f"/cu/{self.routing_id}" if self.routing_id else "") + path
        query = {"api-version": self.api_version, "sp": "/triggers/manual/run", "sv": "1.0", "sig": self.signature}
        if self.notify_format == NotifyFormat.MARKDOWN:
            title, body = _without_needless_escapes(title), _without_needless_escapes(body)
        card = self.gen_payload(body, title, notify_type)  # type: ignore[no-untyped-call]
        return bool(card) and _call(self, "POST", _url(self, "https", path), card, {}, params=query)


class Slack(NotifySlack):
    """``slack://``. Slack takes the text of a notification from an attachment's ``fallback``, which apprise omits."""

    def _send(self, url: str, payload: Any, *arguments: Any, **options: Any) -> Any:
        for attachment in payload.get("attachments", ()):
            if title := attachment.get("title"):
                attachment.setdefault("fallback", title)
        return super()._send(url, payload, *arguments, **options)  # type: ignore[no-untyped-call]


class _Adapter(HTTPAdapter):
    def build_connection_pool_key_attributes(
        self, request: requests.PreparedRequest, verify: Any, cert: Any = None
    ) -> tuple[dict[str, Any], dict[str, Any]]:
        host, pool = super().build_connection_pool_key_attributes(request, verify, cert)
        return host, {**pool, "ssl_context": tls_context(verify=bool(verify))}


def _without_needless_escapes(markdown: str) -> str:
    """Remove needless escapes: apprise escapes all punctuation, and Teams on a phone shows each backslash."""
    return _ESCAPE.sub(lambda escape: escape["harmless"] or escape[0], markdown)


def _url(service: NotifyBase, scheme: str, path: str) -> str:
    port = f":{service.port}" if service.port else ""
    return f"{scheme}://{service.host}{port}{path}"


def _call(
    service: NotifyBase, method: str, url: str, payload: object, headers: Mapping[str, str], **options: Any
) -> bool:
    """Send the payload. Like every plugin, report the cause of a failure in the service's log."""
    try:
        with requests.Session() as session:
            session.mount("https://", _Adapter())
            with session.request(
                method,
                url,
                data=json.dumps(payload),
                headers={"User-Agent": service.app_id, "Content-Type": "application/json", **headers},
                verify=service.verify_certificate,
                timeout=service.request_timeout,
                allow_redirects=service.redirects,
                **options,
            ) as response:
                status = response.status_code
    except OSError as error:
        service.logger.warning("Connection error: %s", error)
        return False
    if status not in _ACCEPTED:
        service.logger.warning("Refused: error=%d", status)
    return status in _ACCEPTED
