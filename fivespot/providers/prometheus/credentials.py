"""Read the credentials of an endpoint from a directory, with the file names of Kubernetes' Secret types."""

from __future__ import annotations

import base64
import os
from pathlib import Path
from typing import Final

from fivespot.providers.settings import PrometheusEndpoint
from fivespot.runtime import ConfigError
from fivespot.runtime._files import OUT_OF_MEMORY, read_limited
from fivespot.runtime.client.auth import Access, digest_files
from fivespot.runtime.client.proxy import proxy_from_environment
from fivespot.runtime.client.tls import client_context

_TLS_FILES: Final = ("ca.crt", "tls.crt", "tls.key")
_FILES: Final = (*_TLS_FILES, "token", "username", "password")


def load_access(endpoint: PrometheusEndpoint) -> Access:
    """Return the address and the current credentials of an endpoint. Blocking: it reads files.

    :raises ConfigError: the files cannot be used; the message names them and holds nothing of their content.
    """
    folder = endpoint.credentials
    files = tuple(folder / name for name in _FILES) if folder is not None else ()
    # Taken first, so that a file that changes while it is read is read again.
    digest, tls_identity = digest_files(files), digest_files(files[: len(_TLS_FILES)])
    try:
        present = {path.name: path for path in files if path.exists()}
        if folder is not None and not present:
            raise ConfigError(f"{folder} is not a directory with any of the files {', '.join(_FILES)}")
        for first, second in (("tls.crt", "tls.key"), ("username", "password")):
            if (first in present) != (second in present):
                raise ConfigError(f"{folder} must have both {first} and {second}, or neither")
        authorization = _authorization(present)
    except OSError as error:
        raise ConfigError(f"{error.filename}: {error.strerror}") from None
    except MemoryError:
        raise ConfigError(f"a file in {folder} {OUT_OF_MEMORY}") from None
    tls = None
    if endpoint.url.startswith("https:"):
        tls = client_context(ca=present.get("ca.crt"), certificate=present.get("tls.crt"), key=present.get("tls.key"))
    elif folder is not None:
        raise ConfigError("credentials are only sent over TLS; use an https URL")
    return Access(
        endpoint.url,
        authorization,
        tls,
        proxy=proxy_from_environment(endpoint.url, os.environ),
        files=files,
        files_digest=digest,
        tls_identity=tls_identity,
        source=f"Prometheus endpoint {endpoint.name}",
    )


def trusts_system(endpoint: PrometheusEndpoint) -> bool:
    """Whether :func:`load_access` has to parse the system's CA certificates."""
    folder = endpoint.credentials
    return endpoint.url.startswith("https:") and (folder is None or not os.access(folder / "ca.crt", os.F_OK))


def _authorization(files: dict[str, Path]) -> str:
    if "token" in files:
        if "username" in files:
            raise ConfigError(f"{files['token'].parent} has both token and username; remove one")
        token = read_limited(files["token"]).strip().decode("latin-1")
        if not (token and token.isascii() and token.isprintable()):
            raise ConfigError(f"{files['token']} must hold one line of ASCII text")
        return f"Bearer {token}"
    if "username" in files:
        pair = b":".join(read_limited(files[name]).rstrip(b"\r\n") for name in ("username", "password"))
        return f"Basic {base64.b64encode(pair).decode()}"
    return ""
