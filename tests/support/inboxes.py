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

from support.busy_machine import HANG_SECONDS


class Mail(NamedTuple):
    recipients: list[str]
    content: email.message.EmailMessage

    @property
    def text(self) -> str:
        return f"{self.content['Subject']}\n\n{self.content.get_content()}"


class MailServer:
    """Refuses connections until it is started, and then the addresses that begin with ``unknown``."""

    def __init__(self) -> None:
        self.mails: list[Mail] = []
        self._controller: Controller | None = None
        # A socket that is bound and does not listen keeps the port from being given to another program.
        self._placeholder = socket.socket()
        self._placeholder.bind(("127.0.0.1", 0))
        self._port = self._placeholder.getsockname()[1]
        self.url = f"mailto://127.0.0.1:{self._port}?from=fivespot@example.com"

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self._placeholder.close()
        if self._controller is not None:
            self._controller.stop()

    def start(self) -> None:
        self._placeholder.close()
        self._controller = Controller(self, "127.0.0.1", self._port, server_hostname="mail", ready_timeout=HANG_SECONDS)
        self._controller.start()

    async def handle_RCPT(self, server, session, envelope, address, options) -> str:
        if address.startswith("unknown"):
            return "550 no such mailbox"
        envelope.rcpt_tos.append(address)
        return "250 OK"

    async def handle_DATA(self, server, session, envelope) -> str:
        content = email.message_from_bytes(envelope.content, policy=email.policy.default)
        self.mails.append(Mail(envelope.rcpt_tos, content))
        return "250 OK"


class Webhook(ThreadingHTTPServer):
    """Answers each POST with ``status``, once ``may_answer`` is set. A failure quotes the path, as proxies do."""

    def __init__(self, tls: ssl.SSLContext | None = None) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        if tls is not None:
            self.socket = tls.wrap_socket(self.socket, server_side=True)
        self.address = f"127.0.0.1:{self.server_port}"
        self.payloads: list[Any] = []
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
        self.server.payloads.append(json.loads(self.rfile.read(int(self.headers["Content-Length"]))))
        self.server.may_answer.wait()
        answer = b"ok" if self.server.status == 200 else self.path.encode()
        self.send_response(self.server.status)
        self.send_header("Content-Length", str(len(answer)))
        self.end_headers()
        self.wfile.write(answer)

    def log_message(self, *_: object) -> None:
        pass
