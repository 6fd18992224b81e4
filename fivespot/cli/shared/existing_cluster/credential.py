"""Takes from a kubeconfig the one kind of credential that Cluster API and k0smotron can both use."""

from __future__ import annotations

import base64
import os
import re
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, Final

from fivespot.cli.shared.cluster.flags import ClusterFlags
from fivespot.cli.shared.console import unusable
from fivespot.runtime import ConfigError
from fivespot.runtime._files import read_limited
from fivespot.runtime.client.connection import kubeconfig_files
from fivespot.runtime.client.kubeconfig_context import KubeconfigContext, select_context

USER_ROLES: Final = "the roles that 'fivespot connect NAME --only user' prints"
MAKE_KUBECONFIG: Final = "kubeadm kubeconfig user --client-name=cluster-api"
"""Prints, on a control plane node, a kubeconfig for the user to whom those roles are bound."""
PASS_KUBECONFIG: Final = (
    "pass --workload-kubeconfig FILE with a client certificate for Cluster API, which this command prints on a "
    f"control plane node: {MAKE_KUBECONFIG}"
)
_CERTIFICATE: Final = re.compile(rb"-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----")


@dataclass(frozen=True, slots=True)
class Credential:
    """A client certificate and its key, as PEM."""

    certificate: bytes
    key: bytes = field(repr=False)


def read_context(flags: ClusterFlags) -> KubeconfigContext:
    """Read the context that the flags select. :raises ConfigError: there is none, or it cannot be used."""
    files = [path for path in kubeconfig_files(flags.kubeconfig, os.environ) if flags.kubeconfig or path.exists()]
    if not files:
        raise ConfigError(f"there is no kubeconfig; {PASS_KUBECONFIG}")
    return select_context(files, flags.context)


def read_credential(context: KubeconfigContext) -> Credential:
    """Return the user's certificate. :raises ConfigError: the user logs in by other means."""
    certificate, key = (_read_content(context.user, name) for name in ("client-certificate", "client-key"))
    if not certificate or not key:
        raise ConfigError(
            f"{context.source} has no client certificate with its key. Cluster API runs no login plugin, and "
            f"k0smotron drops a token; {PASS_KUBECONFIG}"
        )
    if context.user.get("as"):
        raise ConfigError(f"{context.source} impersonates another user, which k0smotron does not do; {PASS_KUBECONFIG}")
    return Credential(certificate, key)


def read_authority(cluster: Mapping[str, Any]) -> bytes:
    """Return the CA certificates of a kubeconfig's cluster, without a key that may be in the same file."""
    return b"".join(each + b"\n" for each in _CERTIFICATE.findall(_read_content(cluster, "certificate-authority")))


def _read_content(section: Mapping[str, Any], name: str) -> bytes:
    """Return the content of a field that is either inline or the name of a file; empty if it is absent."""
    if path := section.get(name):
        with unusable(f"the kubeconfig's {name} {path}"):
            return read_limited(Path(path))
    try:
        return base64.b64decode(section.get(f"{name}-data") or "")
    except (ValueError, TypeError):
        raise ConfigError(f"the kubeconfig's {name}-data is not base64") from None
