"""Reads and makes SSH keys with ``ssh-keygen``."""

from __future__ import annotations

import re
import shutil
import subprocess
import tempfile
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from fivespot.cli.shared.documents import read_file
from fivespot.runtime import ConfigError

_PUBLIC: Final = re.compile(r"(?:ssh|ecdsa)-[a-z0-9-]+ [A-Za-z0-9+/=]+(?=\s|$)")
_SECONDS: Final = 60


@dataclass(frozen=True)
class SshKey:
    """A key pair.

    :param public: its type and its value, without a comment.
    :param file: where the private key belongs. An administrator may have only the public one.
    """

    public: str
    file: Path


def read_key(file: Path) -> SshKey | None:
    """Read the key that has this file, or this file with the ending ``.pub``; None if it has neither."""
    private = file.with_suffix("") if file.suffix == ".pub" else file
    public = Path(f"{private}.pub")
    if public.exists():
        found = _PUBLIC.match(read_file(str(public)).decode("utf-8-sig", "replace").strip())
        if found is None:
            raise ConfigError(f"{public} is not a public SSH key; write it with: ssh-keygen -y -f {private} >{public}")
        return SshKey(found[0], private)
    return SshKey(_public_half(private, str(private)), private) if private.exists() else None


def make_key(file: Path) -> SshKey:
    """Write a new key without a passphrase."""
    if (made := _ssh_keygen("-q", "-t", "ed25519", "-N", "", "-C", "fivespot", "-f", str(file))).returncode:
        raise ConfigError(f"ssh-keygen cannot make {file}: {made.stderr}")
    return SshKey(_public_half(file, str(file)), file)


def store_key(private: bytes, source: str, folder: Path) -> SshKey:
    """Put a private key into a file that ssh accepts."""
    # OpenSSH rejects a key without a last line break, which k0smotron accepts.
    with tempfile.NamedTemporaryFile(dir=folder, delete=False) as file:
        file.write(private.replace(b"\r\n", b"\n").strip() + b"\n")
    return SshKey(_public_half(Path(file.name), source), Path(file.name))


def private_half(key: SshKey) -> bytes:
    """Read a private key that the cluster can use. Raises :class:`ConfigError`."""
    if not key.file.exists():
        raise ConfigError(f"{key.file} is missing, and the Secret needs that private key; name its file with --key")
    if _public_half(key.file, str(key.file)) != key.public:
        raise ConfigError(
            f"{key.file}.pub is not the public key of {key.file}; "
            f"run ssh-keygen -y -f {key.file} >{key.file}.pub, and prepare the servers again"
        )
    return read_file(str(key.file))


def _public_half(file: Path, source: str) -> str:
    done = _ssh_keygen("-y", "-P", "", "-f", str(file))
    if found := _PUBLIC.match(done.stdout):
        return found[0]
    if "UNPROTECTED" in done.stderr:
        raise ConfigError(f"others may read {source}; run: chmod 600 {file}")
    if "passphrase" in done.stderr:
        raise ConfigError(f"{source} has a passphrase, which the cluster cannot enter; ssh-keygen -p -N '' removes it")
    raise ConfigError(f"{source} is not a private SSH key; 'fivespot prepare --help' says how to replace it")


def _ssh_keygen(*arguments: str) -> subprocess.CompletedProcess[str]:
    if (program := shutil.which("ssh-keygen")) is None:
        raise ConfigError("ssh-keygen is not installed; install OpenSSH's client, such as the package openssh-client")
    return subprocess.run(
        [program, *arguments], stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=_SECONDS, check=False
    )
