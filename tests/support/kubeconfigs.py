"""Kubeconfigs as people have them. Nothing connects to their server."""

import base64
import os
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import trustme

AUTHORITY = trustme.CA()


def encoded(content):
    return base64.b64encode(content).decode()


def certificate_user(**validity):
    issued = AUTHORITY.issue_cert("admin.invalid", **validity)
    return {
        "client-certificate-data": encoded(issued.cert_chain_pems[0].bytes()),
        "client-key-data": encoded(issued.private_key_pem.bytes()),
    }


def kubeconfig(user=None, **cluster):
    usual = {"server": "https://192.0.2.10:6443", "certificate-authority-data": encoded(AUTHORITY.cert_pem.bytes())}
    return {
        "current-context": "admin",
        "contexts": [{"name": "admin", "context": {"cluster": "lab", "user": "admin"}}],
        "clusters": [{"name": "lab", "cluster": usual | cluster}],
        "users": [{"name": "admin", "user": user or certificate_user()}, {"name": "other", "user": {"token": "other"}}],
    }


@contextmanager
def piped(text: str) -> Iterator[Path]:
    """Yield the path of a pipe that holds a short text, as a shell makes one for ``<(...)``."""
    reading, writing = os.pipe()
    with os.fdopen(writing, "wb") as pipe:
        pipe.write(text.encode())
    with os.fdopen(reading, "rb"):
        yield Path(f"/dev/fd/{reading}")
