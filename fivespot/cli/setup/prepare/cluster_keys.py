"""Chooses the key with which the cluster logs in to each server, and writes the Secrets that hold it."""

from __future__ import annotations

from base64 import b64decode, b64encode
from collections.abc import Collection, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

import click

from fivespot.api import names
from fivespot.cli.shared.cluster.flags import ClusterFlags
from fivespot.cli.shared.cluster.session import Session
from fivespot.cli.shared.console import warn
from fivespot.lending.status import text_at
from fivespot.runtime import ConfigError, FivespotError, Key, NotFoundError
from fivespot.runtime.resources import SECRETS

from .ssh_keys import SshKey, make_key, private_half, read_key, store_key

KEY_FILE: Final = Path("lab-key")
_ENTRY: Final = "value"
"""Where k0smotron looks for the key."""


@dataclass(frozen=True)
class Stored:
    """What the cluster has in the hosts' Secrets.

    :param keys: by Secret. One that does not exist is left out.
    :param problem: why the Secrets cannot be read, if so.
    """

    keys: Mapping[Key, SshKey]
    problem: str = ""

    def lacks(self, secret: Key) -> bool:
        return not self.problem and secret not in self.keys


def read_stored(cluster: ClusterFlags, secrets: Collection[Key], scratch: Path, *, replacing: bool) -> Stored:
    """Read the Secrets, and keep their keys in a folder that only the user can read.

    :param replacing: another key is named, so a Secret without a usable one is no obstacle.
    """

    async def read(session: Session) -> dict[Key, bytes]:
        found = {}
        for secret in secrets:
            try:
                obj = await session.client.get(SECRETS, Key(secret.namespace or session.namespace, secret.name))
            except NotFoundError:
                continue
            found[secret] = b64decode(text_at(obj.decode(), "data", _ENTRY))
        return found

    try:
        found = cluster.run(read)
    except FivespotError as error:
        return Stored({}, str(error))
    try:
        return Stored(
            {each: store_key(key, f"the entry {_ENTRY} of Secret {each.name}", scratch) for each, key in found.items()}
        )
    except ConfigError as error:
        if not replacing:
            raise
        return Stored({}, str(error))


def choose_keys(
    secrets: Collection[Key], stored: Stored, named: Path | None, *, trial_folder: Path | None
) -> dict[Key, SshKey]:
    """Return a key for each Secret: the one that is named, else the Secret's own, else that of the usual file.

    :param trial_folder: where a missing key is made in place of its file, because the run may change nothing.
    :raises ConfigError: the file is missing, and a Secret exists or may exist.
    """
    file = named or KEY_FILE
    own = read_key(file)
    kept = {} if named else dict(stored.keys)
    for secret, key in kept.items():
        if own is not None and own.public != key.public:
            warn(f"Secret {secret.name} has another key than {file}, and counts; --key {file} uses the file instead")
    if not (open_secrets := [secret for secret in secrets if secret not in kept]):
        return kept
    if own is None:
        own = _new_key(file, open_secrets, stored, trial_folder)
    elif stored.problem and not named:
        warn(f"{file} is not compared with the key in the cluster: {stored.problem}")
    return kept | dict.fromkeys(open_secrets, own)


def former_key(file: Path, keys: Mapping[Key, SshKey], stored: Stored) -> str:
    """Return the public key that the servers are to forget.

    :raises ConfigError: the cluster still needs it, or may.
    """
    if (former := read_key(file)) is None:
        raise ConfigError(f"--remove-key: {file} does not exist")
    if stored.problem:
        raise ConfigError(f"--remove-key: cannot tell whether the cluster still logs in with {file}: {stored.problem}")
    for secret, key in (*stored.keys.items(), *keys.items()):
        if key.public == former.public:
            raise ConfigError(
                f"--remove-key: {file} is still the key for Secret {secret.name}, so the cluster would be locked out; "
                "first store a new one, as 'fivespot prepare --help' shows"
            )
    return former.public


def secret_manifest(secret: Key, key: SshKey, namespace: str | None) -> dict[str, Any]:
    """Return the Secret. Without a namespace, kubectl chooses the one in which it also applies the set."""
    namespace = secret.namespace or namespace
    place = {"name": secret.name, **({"namespace": namespace} if namespace else {})}
    return {
        "apiVersion": "v1",
        "kind": "Secret",
        "metadata": {**place, "labels": {names.LABEL_CLUSTERCTL_MOVE: ""}},
        "data": {_ENTRY: b64encode(private_half(key)).decode()},
    }


def _new_key(file: Path, secrets: Collection[Key], stored: Stored, trial_folder: Path | None) -> SshKey:
    by_hand = f"name the cluster's key with --key, or make a new one with: ssh-keygen -t ed25519 -N '' -f {file}"
    for secret in secrets:
        if stored.problem:
            raise ConfigError(f"there is no {file}, and Secret {secret.name} may exist ({stored.problem}); {by_hand}")
        if secret in stored.keys:
            raise ConfigError(f"there is no {file}, and Secret {secret.name} has a key already; {by_hand}")
    if trial_folder is not None:
        click.echo(f"To do: make the cluster's key {file}", err=True)
        return make_key(trial_folder / "key")
    key = make_key(file)
    click.echo(
        f"Made the cluster's key {file}. It gives root on the prepared servers, so keep it out of Git.", err=True
    )
    return key
