"""Makes the service of apprise that sends to a destination."""

from __future__ import annotations

from typing import Any, Final

import apprise
from apprise.plugins import url_to_dict

from .destinations import OWNERS, Destination
from .smtp import Mail
from .urls import UnusableUrl, for_apprise, receivers_query, refusal_of
from .webhooks import JsonWebhook, Slack, Teams

_SMTP: Final = ("mailto", "mailtos")
_GRAPH: Final = ("o365", "azure")
_MAIL: Final = (*_SMTP, *_GRAPH)
_WEBHOOKS: Final = ("json", "jsons", "form", "forms", "xml", "xmls")
_OURS: Final[dict[str, type[apprise.NotifyBase]]] = {
    **dict.fromkeys(_SMTP, Mail),
    **dict.fromkeys(("json", "jsons"), JsonWebhook),
    **dict.fromkeys(("workflow", "workflows"), Teams),
    "slack": Slack,
}
_UNLISTED_OPTIONS: Final = ("user", "pass", "password", "port")
"""The library reads these from every query, and no service lists them."""
_READ_SECONDS: Final = 30.0
"""The library waits 4 seconds for an answer. A webhook that is slower would get its message again with every retry."""


def service_for(destination: Destination, mailbox: str | None, asset: apprise.AppriseAsset) -> apprise.NotifyBase:
    """Return a service that sends to the recipients in the URL, or else to ``mailbox`` alone.

    :raises UnusableUrl: the URL cannot work.
    """
    if destination.unreadable:
        raise UnusableUrl(destination.unreadable)
    url = for_apprise(destination.url)
    scheme = url.partition("://")[0].lower()
    if destination.name == OWNERS and scheme not in _MAIL:
        raise UnusableUrl("owners are told by mail, so its URL must begin with mailtos://, mailto:// or o365://")
    try:
        service = _instantiate(url, scheme, asset)
        if service is not None and mailbox is not None:
            _address_to(service, mailbox)
    except Exception:
        # Each plugin has a parser of its own, whose errors may quote the URL.
        service = None
    if service is None:
        raise refusal_of(destination.url)
    if scheme in _SMTP:
        _check_mail_server(service)
    # With ?optional=yes the library would report a failure as a success.
    service.optional = False
    service.socket_read_timeout = max(service.socket_read_timeout, _READ_SECONDS)
    return service


def _instantiate(url: str, scheme: str, asset: apprise.AppriseAsset) -> apprise.NotifyBase | None:
    arguments = url_to_dict(url)  # type: ignore[no-untyped-call]
    if arguments is None:
        return None
    if scheme in _GRAPH:
        # As HTML every space would become a no-break space, so that no line wraps and no command can be pasted.
        arguments.setdefault("format", "text")
    if scheme in _WEBHOOKS:
        _keep_query(url, arguments)
    if ours := _OURS.get(arguments["schema"]):
        return ours(**arguments, asset=asset)
    return apprise.Apprise.instantiate(arguments, asset=asset)


def _keep_query(url: str, arguments: dict[str, Any]) -> None:
    """Add to a webhook's path the parameters that the library would drop, such as a token."""
    plugin = apprise.NotificationManager()[arguments["schema"]]  # type: ignore[no-untyped-call]
    options = {*plugin.template_args, *_UNLISTED_OPTIONS, *map(str.lower, arguments["params"])}
    if "format" not in arguments:
        # Its value, such as json, is none of the library's.
        options.remove("format")
    if query := receivers_query(url, options):
        # The library would append to the path a slash that ends the query.
        path = url_to_dict(url.partition("?")[0])["fullpath"]  # type: ignore[no-untyped-call]
        arguments["fullpath"] = f"{path or '/'}?{query}"


def _check_mail_server(mail: Any) -> None:
    if not mail.smtp_host:
        raise UnusableUrl("its URL has no valid name of a mail server")
    if not mail.targets:
        raise UnusableUrl("none of the recipients in its URL is a mail address")
    if mail.user and mail.password:
        # The groups of an app password that is copied from a web page can have no-break spaces between them.
        mail.password = mail.password.replace("\N{NO-BREAK SPACE}", " ")
        if not (mail.user + mail.password).isascii():
            raise UnusableUrl("its mail login has a character outside ASCII, which cannot be sent; write % as %25")


def _address_to(service: apprise.NotifyBase, mailbox: str) -> None:
    """Replace all recipients of a mail by one address.

    The address passes none of the library's parsers. In a URL it could become an option, and even the argument
    ``targets`` reads o'neil@example.com as the name "o" and somebody else's address.
    """
    # These are changed in place, so that if apprise renames them, this fails instead of mailing the URL's recipients.
    mail: Any = service
    mail.targets[:] = [(False, mailbox)]
    mail.cc.clear()
    mail.bcc.clear()
