"""Says where the user's computer keeps the key of each Secret: away from the manifests, which go into Git."""

from __future__ import annotations

from collections.abc import Collection
from pathlib import Path
from urllib.parse import quote

from fivespot.cli.shared.cluster.flags import ClusterFlags
from fivespot.runtime import ConfigError, FivespotError, Key


def key_file(home: Path, server: str, secret: Key) -> Path:
    """Return the file for a Secret of the cluster that has this API server."""
    cluster = server.rpartition("://")[2].rstrip("/").replace(":", "_")
    name = f"{secret.namespace}_{secret.name}.key"
    return home / ".ssh" / "fivespot" / quote(cluster, safe="") / quote(name, safe="")


def key_files(cluster: ClusterFlags, secrets: Collection[Key]) -> dict[Key, Path]:
    """Return the file for each Secret, also if the cluster is down; none if no kubeconfig names a cluster."""
    try:
        server, namespace = cluster.destination()
    except FivespotError:
        return {}
    return {each: key_file(Path.home(), server, Key(each.namespace or namespace, each.name)) for each in secrets}


def make_folder_of(file: Path) -> None:
    """Make the missing folders of a key's file, for the user alone. Raises :class:`ConfigError`."""
    try:
        for folder in reversed(file.parents):
            if not folder.is_dir():
                folder.mkdir(mode=0o700)
    except OSError as error:
        raise ConfigError(f"cannot make {file} ({error}); make a key elsewhere, and name it with --key") from error
