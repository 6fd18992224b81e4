"""A stand-in for an OpenID Connect provider on loopback. It signs in whoever is typed into its form."""

from __future__ import annotations

import base64
import html
import json
import ssl
import time
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from threading import Thread
from urllib.parse import parse_qsl, urlsplit

from cryptography.hazmat.primitives import hashes
from cryptography.hazmat.primitives.asymmetric import padding, rsa

from controlplane.credentials import Credentials

_COMMON_SCOPES = {"openid", "email", "profile"}
"""Some providers refuse a request with any other scope, and so does this one."""


def _encoded(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).decode().rstrip("=")


class Issuer(ThreadingHTTPServer):
    """:ivar claims: by login, what its ID token has beside or in place of the usual claims."""

    def __init__(self, credentials: Credentials, audience: str) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(credentials.cert_file, credentials.key_file)
        self.socket = tls.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)
        self.url = f"https://127.0.0.1:{self.server_port}"
        self.claims: dict[str, dict] = {}
        self._audience = audience
        self._key = rsa.generate_private_key(65537, 2048)

    def discovery(self) -> dict:
        return {
            "issuer": self.url,
            "authorization_endpoint": f"{self.url}/authorize",
            "token_endpoint": f"{self.url}/token",
            "jwks_uri": f"{self.url}/keys",
            "id_token_signing_alg_values_supported": ["RS256"],
        }

    def public_keys(self) -> dict:
        modulus = self._key.public_key().public_numbers().n.to_bytes(256)
        return {"keys": [{"kty": "RSA", "alg": "RS256", "n": _encoded(modulus), "e": "AQAB"}]}

    def id_token(self, login: str) -> str:
        usual = {"iss": self.url, "aud": self._audience, "sub": login, "email": login, "exp": int(time.time()) + 3600}
        parts = ({"alg": "RS256"}, usual | self.claims.get(login, {}))
        signed = ".".join(_encoded(json.dumps(part).encode()) for part in parts)
        return f"{signed}.{_encoded(self._key.sign(signed.encode(), padding.PKCS1v15(), hashes.SHA256()))}"


class _Handler(BaseHTTPRequestHandler):
    server: Issuer

    def do_GET(self) -> None:
        address = urlsplit(self.path)
        if address.path == "/authorize":
            self._authorize(dict(parse_qsl(address.query)))
        else:
            self._answer(json.dumps(self.server.public_keys() if address.path == "/keys" else self.server.discovery()))

    def do_POST(self) -> None:
        form = dict(parse_qsl(self.rfile.read(int(self.headers["Content-Length"])).decode()))
        tokens = {"id_token": self.server.id_token(form["code"]), "access_token": "unused", "expires_in": 3600}
        self._answer(json.dumps(tokens))

    def _authorize(self, query: dict[str, str]) -> None:
        if not _COMMON_SCOPES.issuperset(query["scope"].split()):
            self.send_error(400, "invalid_scope")
            return
        # The login itself serves as the authorization code.
        state = f'<input type="hidden" name="state" value="{html.escape(query["state"])}">'
        login = '<label>Login <input name="code"></label>'
        self._answer(f'<form action="{html.escape(query["redirect_uri"])}">{state}{login}</form>', "text/html")

    def _answer(self, text: str, content_type: str = "application/json") -> None:
        self.send_response(200)
        self.send_header("Content-Type", content_type)
        self.send_header("Content-Length", str(len(text.encode())))
        self.end_headers()
        self.wfile.write(text.encode())


@contextmanager
def running_issuer(credentials: Credentials, audience: str) -> Iterator[Issuer]:
    with Issuer(credentials, audience) as issuer:
        Thread(target=issuer.serve_forever, daemon=True).start()
        try:
            yield issuer
        finally:
            issuer.shutdown()
