"""Kubeconfigs, certificates and plugins for the tests of logins."""

from __future__ import annotations

import base64
import json
import ssl
import sys
from dataclasses import dataclass, field
from datetime import datetime
from pathlib import Path
from typing import Any

import trustme
import yaml

from support.faulty_servers import Exchange


@dataclass
class Pki:
    """A CA with the files that kubeconfigs name, in one folder."""

    folder: Path
    ca: trustme.CA = field(default_factory=trustme.CA)

    def __post_init__(self) -> None:
        self.ca.cert_pem.write_to_path(self.folder / "ca.crt")

    @property
    def ca_data(self) -> str:
        return base64.b64encode((self.folder / "ca.crt").read_bytes()).decode()

    def server(self, *names: str, client: ssl.VerifyMode = ssl.CERT_OPTIONAL) -> ssl.SSLContext:
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self.ca.issue_cert(*(names or ("127.0.0.1",))).configure_cert(context)
        self.ca.configure_trust(context)
        context.verify_mode = client
        return context

    def client(self, name: str, not_after: datetime | None = None) -> tuple[str, str]:
        """PEM texts of a certificate and its key."""
        issued = self.ca.issue_cert("person.invalid", common_name=name, not_after=not_after)
        chain = b"".join(blob.bytes() for blob in issued.cert_chain_pems).decode()
        return chain, issued.private_key_pem.bytes().decode()


async def accept(exchange: Exchange) -> None:
    await exchange.answer(200, b'{"gitVersion":"v1"}')


def config(server: str, user: dict[str, Any] | None = None, **cluster: Any) -> dict[str, Any]:
    return {
        "apiVersion": "v1",
        "kind": "Config",
        "current-context": "here",
        "contexts": [{"name": "here", "context": {"cluster": "c", "user": "u", "namespace": "team"}}],
        "clusters": [{"name": "c", "cluster": {"server": server, **cluster}}],
        "users": [{"name": "u", "user": user or {}}],
    }


CA: dict[str, Any] = {"certificate-authority": "ca.crt"}
"""The cluster's part for a server of the fixture ``pki``, for a file beside it."""


def write(path: Path, content: Any) -> Path:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(content if isinstance(content, str) else yaml.safe_dump(content))
    return path


def jwt(ends: datetime) -> str:
    def part(value: Any) -> str:
        return base64.urlsafe_b64encode(json.dumps(value).encode()).decode().rstrip("=")

    return f"{part({'alg': 'none'})}.{part({'exp': int(ends.timestamp())})}.c2ln"


def plugin(folder: Path, status: dict[str, Any], *, code: int = 0) -> dict[str, Any]:
    """The exec section of a plugin that counts its runs in a file."""
    body = {"apiVersion": "client.authentication.k8s.io/v1", "kind": "ExecCredential", "status": status}
    write(folder / "answer.json", json.dumps(body))
    write(
        folder / "plugin.py",
        "import os, pathlib, sys\n"
        f"runs = pathlib.Path({str(folder / 'runs')!r})\n"
        "runs.write_text((runs.read_text() if runs.exists() else '') + os.environ['WHO'] + '\\n')\n"
        f"print(pathlib.Path({str(folder / 'answer.json')!r}).read_text())\n"
        f"print('a reason\\nof two lines', file=sys.stderr)\nsys.exit({code})\n",
    )
    return {
        "exec": {
            "apiVersion": "client.authentication.k8s.io/v1",
            "command": sys.executable,
            "args": [str(folder / "plugin.py")],
            "env": [{"name": "WHO", "value": "me"}],
            "interactiveMode": "Never",
        }
    }
