"""A real mail server and a webhook on loopback, which keep what they receive."""

from __future__ import annotations

import email
import email.policy
import json
import socket
import ssl
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any, NamedTuple, Self

from aiosmtpd.controller import Controller
from aiosmtpd.smtp import AuthResult

from support.busy_machine import HANG_SECONDS


class Mail(NamedTuple):
    recipients: list[str]
    content: email.message.EmailMessage
    sender: str
    login: tuple[str, str] | None

    @property
    def text(self) -> str:
        return f"{self.content['Subject']}\n\n{self.content.get_content()}"


class MailServer:
    """Refuses connections until it is started, and then the addresses that begin with ``unknown``.

    While ``busy`` is set, it defers the addresses that begin with that word.

    With ``tls`` it offers STARTTLS, and then accepts every login whose password does not begin with ``wrong``.
    With ``tls_first`` it waits for the handshake before it greets, as on port 465.
    With ``plain_login`` it accepts those logins without TLS.
    """

    def __init__(
        self, tls: ssl.SSLContext | None = None, *, tls_first: bool = False, plain_login: bool = False
    ) -> None:
        self._options: dict[str, Any] = {"tls_context": tls, "authenticator": _log_in} if tls else {}
        if tls_first:
            self._options = {"ssl_context": tls, "authenticator": _log_in, "auth_require_tls": False}
        if plain_login:
            self._options |= {"authenticator": _log_in, "auth_require_tls": False}
        self.busy = True
        self.mails: list[Mail] = []
        self._controller: Controller | None = None
        # A socket that is bound and does not listen keeps the port from being given to another program.
        self._placeholder = socket.socket()
        self._placeholder.bind(("127.0.0.1", 0))
        self._port = self._placeholder.getsockname()[1]
        self.address = f"127.0.0.1:{self._port}"
        self.url = f"mailto://{self.address}?from=fivespot@example.com"

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self._placeholder.close()
        if self._controller is not None:
            self._controller.stop()

    def start(self) -> None:
        self._placeholder.close()
        self._controller = Controller(
            self, "127.0.0.1", self._port, server_hostname="mail", ready_timeout=HANG_SECONDS, **self._options
        )
        self._controller.start()

    async def handle_RCPT(self, server, session, envelope, address, options) -> str:
        if address.startswith("unknown"):
            return "550 no such mailbox"
        if self.busy and address.startswith("busy"):
            return "450 try again later"
        envelope.rcpt_tos.append(address)
        return "250 OK"

    async def handle_DATA(self, server, session, envelope) -> str:
        content = email.message_from_bytes(envelope.content, policy=email.policy.default)
        self.mails.append(Mail(envelope.rcpt_tos, content, envelope.mail_from, session.auth_data))
        return "250 OK"


def _log_in(server, session, envelope, mechanism, data) -> AuthResult:
    login = (data.login.decode(), data.password.decode())
    return AuthResult(success=not login[1].startswith("wrong"), handled=False, auth_data=login)


class Webhook(ThreadingHTTPServer):
    """Answers each POST with ``status``, once ``may_answer`` is set. A failure quotes the path, as proxies do."""

    def __init__(self, tls: ssl.SSLContext | None = None) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        if tls is not None:
            self.socket = tls.wrap_socket(self.socket, server_side=True)
        self.address = f"127.0.0.1:{self.server_port}"
        self.payloads: list[Any] = []
        self.paths: list[str] = []
        self.headers: list[email.message.Message] = []
        self.answer = b"ok"
        self.status = 200
        self.may_answer = threading.Event()
        self.may_answer.set()

    def __enter__(self) -> Self:
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        self.may_answer.set()
        self.shutdown()
        self.server_close()


class _Handler(BaseHTTPRequestHandler):
    server: Webhook

    def do_POST(self) -> None:
        body = self.rfile.read(int(self.headers["Content-Length"]))
        self.server.paths.append(self.path)
        self.server.headers.append(self.headers)
        self.server.payloads.append(json.loads(body) if "json" in self.headers["Content-Type"] else body)
        self.server.may_answer.wait()
        answer = self.server.answer if self.server.status == 200 else self.path.encode()
        self.send_response(self.server.status)
        self.send_header("Content-Length", str(len(answer)))
        self.end_headers()
        self.wfile.write(answer)

    def log_message(self, *_: object) -> None:
        pass
