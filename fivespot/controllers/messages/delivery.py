"""Sends a message with the apprise library, which no other module imports."""

from __future__ import annotations

import logging
import re
import warnings
from collections import defaultdict
from threading import Semaphore
from typing import Any, Final

import apprise

from fivespot.runtime.clock import DedicatedOffload

from .destinations import OWNERS, Destination, Outcome
from .wording import Message

_MAIL_SCHEMES: Final = ("mailto://", "mailtos://")
_LONGEST_BODY: Final = 12_000
_READ_SECONDS: Final = 30.0
"""The library waits 4 seconds for an answer. A webhook that is slower would get its message again with every retry."""
_THREADS_PER_DESTINATION: Final = 4
"""A server that answers byte by byte outlasts every socket timeout, and a thread cannot be ended from outside."""

_FAILURES: Final = {
    r"error=([1-5]\d\d)\b": "the server answered with HTTP status {}",
    r"(?:\(|was refused: )([45]\d\d),? b['\"]": "the mail server answered with code {}",
    r"CERTIFICATE_VERIFY_FAILED": "the server's certificate is not trusted",
    r"\[SSL|STARTTLS extension": "TLS could not be agreed on; check the URL's scheme and port",
    r"timed out": "the server did not answer in time",
    r"Connection refused": "the connection was refused",
    r"Name or service not known|name resolution": "the server's name was not found",
    r"Connection error": "the connection failed",
}
"""The library gives the cause of a failure only in its log, whose lines can quote the URL and the server's answer. So
the lines are matched, and nothing of them is passed on but a status code."""
_PARTLY_DELIVERED: Final = re.compile(r"^Sent |^SMTP recipient \S+ was refused", re.MULTILINE)


class _UnusableUrl(Exception):
    """Its text does not quote the URL."""


class AppriseSender:
    """A :class:`~.destinations.Sender` that gives each call a thread, so that one that hangs holds up no other."""

    def __init__(self) -> None:
        # urllib3 logs the whole URL of a request whose response has a malformed header.
        for name in (apprise.LOGGER_NAME, "urllib3"):
            logging.getLogger(name).propagate = False
        logging.getLogger(apprise.LOGGER_NAME).setLevel(logging.DEBUG)
        # The first URL would load all plugins in a thread, beside the renewals of the Lease. That of mail imports a
        # module that Python 3.11 and 3.12 warn of.
        with warnings.catch_warnings(action="ignore", category=DeprecationWarning):
            apprise.NotificationManager().load_modules()  # type: ignore[no-untyped-call]
        # With a timeout of its own, the library would use a shared pool of threads, for which the process waits at
        # its exit. Without a storage path and plugin paths, it writes no file and loads only its own plugins.
        self._asset = apprise.AppriseAsset(
            app_id="fivespot",
            app_desc="fivespot",
            image_url_mask="",
            image_url_logo="",
            async_mode=False,
            service_timeout=0,
            interpret_emojis=False,
            http_redirects=False,
        )
        self._offload = DedicatedOffload()
        self._threads: dict[Destination, Semaphore] = defaultdict(lambda: Semaphore(_THREADS_PER_DESTINATION))

    async def check(self, destination: Destination) -> str:
        try:
            await self._offload.run(self._service, destination, None)
        except _UnusableUrl as error:
            return str(error)
        return ""

    async def send(self, destination: Destination, message: Message, mailbox: str | None) -> Outcome:
        threads = self._threads[destination]
        if not threads.acquire(blocking=False):
            return Outcome(delivered=False, failure="earlier attempts still hang")

        def in_thread() -> Outcome:
            try:
                return self._notify(self._service(destination, mailbox), message)
            except _UnusableUrl as error:
                return Outcome(delivered=False, failure=str(error))
            except Exception as error:
                return Outcome(delivered=False, failure=f"apprise raised {type(error).__name__}")
            finally:
                threads.release()

        return await self._offload.run(in_thread)

    def _service(self, destination: Destination, mailbox: str | None) -> apprise.NotifyBase:
        url = destination.url
        if not url or "\n" in url or re.search(r"[\s,]\w+://", url):
            raise _UnusableUrl("its value must be one URL, in UTF-8; give each URL a key of its own")
        if destination.name == OWNERS and not url.lower().startswith(_MAIL_SCHEMES):
            raise _UnusableUrl("owners are told by mail, so its URL must begin with mailtos:// or mailto://")
        try:
            service = apprise.Apprise.instantiate(url, asset=self._asset)
            if service is not None and mailbox is not None:
                _address_to(service, mailbox)
        except Exception:
            # Each plugin has a parser of its own, whose errors may quote the URL.
            service = None
        if service is None:
            raise _UnusableUrl("apprise does not accept its URL; check the scheme, the tokens, and from= of a mail")
        # With ?optional=yes the library would report a failure as a success.
        service.optional = False
        service.socket_read_timeout = max(service.socket_read_timeout, _READ_SECONDS)
        return service

    def _notify(self, service: apprise.NotifyBase, message: Message) -> Outcome:
        # Markdown, which Teams is sent, joins lines unless an empty one is between them.
        is_markdown = service.resolve_format(apprise.NotifyFormat.TEXT) == apprise.NotifyFormat.MARKDOWN
        body = message.body(min(service.body_maxlen, _LONGEST_BODY), "\n\n" if is_markdown else "\n")
        with apprise.Apprise(service, asset=self._asset).notify(
            body, message.title, message.tone, body_format=apprise.NotifyFormat.TEXT, log_level=logging.DEBUG
        ) as result:
            if result:
                return Outcome(delivered=True)
            # The payload has users' text, which must not pass for a cause.
            log = "\n".join(entry.message for entry in result.logs() if "Payload" not in entry.message)
        # One wrong address in a URL must not send the same message to the others with every retry.
        return Outcome(delivered=_PARTLY_DELIVERED.search(log) is not None, failure=_failure_in(log))


def _address_to(service: apprise.NotifyBase, mailbox: str) -> None:
    """Replace all recipients of a mail by one address.

    The address passes none of the library's parsers. In a URL it could become an option, and even the argument
    ``targets`` reads o'neil@example.com as the name "o" and somebody else's address.
    """
    # These are changed in place, so that a release which renames them fails instead of mailing the URL's recipients.
    mail: Any = service
    mail.targets[:] = [(False, mailbox)]
    mail.cc.clear()
    mail.bcc.clear()


def _failure_in(log: str) -> str:
    for pattern, failure in _FAILURES.items():
        if found := re.search(pattern, log):
            return failure.format(*found.groups())
    return "the service did not accept the message"
