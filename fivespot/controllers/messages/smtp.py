"""Sends the mails that apprise writes over a connection of ours, because apprise accepts no TLS context."""

from __future__ import annotations

import smtplib
import ssl
import warnings
from collections.abc import Iterator, Mapping, Sequence
from contextlib import closing, contextmanager, suppress
from typing import Any, Final

from .trust import tls_context

# The plugin imports a module that Python 3.11 and 3.12 warn of.
with warnings.catch_warnings(action="ignore", category=DeprecationWarning):
    from apprise.plugins.email import NotifyEmail, SecureMailMode

TLS_PORT: Final = 465
"""A server on this port waits for the TLS handshake before it greets (RFC 8314)."""
_PERMANENT: Final = 500
"""A reply below this code asks for another try (RFC 5321, 4.2.1)."""


class Mail(NotifyEmail):  # type: ignore[no-untyped-call]
    """``mailto://`` and ``mailtos://``. Like every plugin, it reports results and causes in its log.

    :ivar deferred: the addresses that the last mail has not reached, and may reach at another try.
    """

    def __init__(self, *, secure_mode: str | None = None, **arguments: Any) -> None:
        super().__init__(secure_mode=secure_mode, **arguments)  # type: ignore[no-untyped-call]
        self.deferred: set[str] = set()
        self._reached: set[str] = set()
        # A password goes without TLS only if the URL's option mode says so. One letter of the scheme is easily missed.
        if self.password and not secure_mode and self.secure_mode == SecureMailMode.INSECURE:
            self.secure_mode = SecureMailMode.STARTTLS

    def send(self, body: str, title: str = "", *_: Any, body_format: Any = None, **__: Any) -> bool:
        mails = self.prepare_emails(
            subject=title,
            body=body,
            notify_format=self.resolve_format(body_format),
            from_addr=self.from_addr,
            to=self.targets,
            cc=self.cc,
            bcc=self.bcc,
            reply_to=self.reply_to,
            smtp_host=self.smtp_host,
            headers={"X-Application": self.app_id, **self.headers},
            names=self.names,
            pgp=self.pgp,
            pgp_mode=self.pgp_mode,
            tzinfo=self.tzinfo,
        )
        try:
            with self._session() as server:
                results = [self._submit(server, mail) for mail in mails if not self.is_delivered(mail.recipient)]
        except OSError as error:
            if self.port == TLS_PORT and self.secure_mode == SecureMailMode.INSECURE:
                self.logger.warning("No TLS on the port for TLS")
            self.logger.warning("No session. Connection error: %s", error)
            return False
        return all(results)

    @contextmanager
    def _session(self) -> Iterator[smtplib.SMTP]:
        tls = tls_context(verify=self.verify_certificate)
        with closing(self._connect(tls)) as server:
            if server.sock is not None:
                # Servers delay their answer to a wrong password for longer than a connection may take.
                server.sock.settimeout(max(self.socket_connect_timeout, self.socket_read_timeout))
            if self.secure_mode == SecureMailMode.STARTTLS and not isinstance(server, smtplib.SMTP_SSL):
                server.starttls(context=tls)
            if self.user and self.password:
                try:
                    server.login(self.user, self.password)
                except smtplib.SMTPException as error:
                    self.logger.warning("Login failed: %s", error)
                    raise
            yield server
            with suppress(OSError):
                server.quit()

    def _connect(self, tls: ssl.SSLContext) -> smtplib.SMTP:
        host, port, timeout = self.smtp_host, self.port or 0, self.socket_connect_timeout
        if self.secure_mode == SecureMailMode.SSL:
            return smtplib.SMTP_SSL(host, port, timeout=timeout, context=tls)
        if self.secure_mode == SecureMailMode.STARTTLS and port == TLS_PORT:
            try:
                return smtplib.SMTP_SSL(host, port, timeout=timeout, context=tls)
            except ssl.SSLCertVerificationError:
                raise
            except ssl.SSLError:
                # Some servers offer STARTTLS on this port too, which is then required.
                pass
        return smtplib.SMTP(host, port, timeout=timeout)

    def _submit(self, server: smtplib.SMTP, mail: Any) -> bool:
        try:
            refused = server.sendmail(str(self.from_addr[1]), mail.to_addrs, mail.body)
        except OSError as error:
            if isinstance(error, smtplib.SMTPSenderRefused) and not self._reached:
                raise
            self.logger.warning("Connection error: %s", error)
            self.deferred |= set(mail.to_addrs) - _refused_for_good(error, mail.to_addrs) - self._reached
            return False
        self.logger.info("Sent a mail")
        self._reached |= set(mail.to_addrs) - refused.keys()
        self.deferred = (self.deferred | (refused.keys() - _permanent(refused))) - self._reached
        if refused:
            self.logger.warning("Refused: %s", refused)
            return False
        self.mark_delivered(mail.recipient)
        return True


def _refused_for_good(error: OSError, addresses: Sequence[str]) -> set[str]:
    if isinstance(error, smtplib.SMTPRecipientsRefused):
        return _permanent(error.recipients)
    is_permanent = isinstance(error, smtplib.SMTPResponseException) and error.smtp_code >= _PERMANENT
    return set(addresses) if is_permanent else set()


def _permanent(replies: Mapping[str, tuple[int, bytes]]) -> set[str]:
    return {address for address, (code, _) in replies.items() if code >= _PERMANENT}
