"""Small Debian packages, in a signed repository that has the layout of Kubernetes' own."""

from __future__ import annotations

import hashlib
import shutil
import subprocess
import tempfile
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from email.utils import formatdate
from pathlib import Path

PROGRAMS = ("apt-get", "dpkg-deb", "gpg", "gpgconf")
"""What making and using a repository needs."""


@dataclass(frozen=True)
class Package:
    """
    :param files: the text for each path. Text that begins with ``#!`` is a program, and a Path is a link's target.
    :param fields: further lines of the control file.
    """

    name: str
    version: str = "1"
    files: Mapping[str, str | Path] = field(default_factory=dict)
    fields: str = ""
    after_installation: str = ""

    def build(self, folder: Path) -> Path:
        archive = folder / f"{self.name}_{self.version}_all.deb"
        with tempfile.TemporaryDirectory() as scratch:
            tree = Path(scratch, "tree")
            files = {**self.files, "/DEBIAN/control": self.control}
            if self.after_installation:
                files["/DEBIAN/postinst"] = f"#!/bin/sh\n{self.after_installation}\n"
            for path, content in files.items():
                write_file(tree / path.lstrip("/"), content)
            for each in (tree, *tree.rglob("*")):
                if each.is_dir() and not each.is_symlink():
                    each.chmod(0o755)
            _run("dpkg-deb", "--root-owner-group", "-Znone", "--build", tree, archive)
        return archive

    @property
    def control(self) -> str:
        lines = (f"Package: {self.name}", f"Version: {self.version}", "Architecture: all", "Maintainer: fivespot")
        return "".join(f"{line}\n" for line in (*lines, "Description: for tests", *self.fields.splitlines()))


def write_file(file: Path, content: str | Path) -> None:
    """Write a file as :class:`Package` describes it."""
    file.parent.mkdir(parents=True, exist_ok=True)
    file.unlink(missing_ok=True)
    if isinstance(content, Path):
        file.symlink_to(content)
    else:
        file.write_text(content)
        file.chmod(0o755 if content.startswith("#!") else 0o644)


def make_repository(folder: Path, packages: Iterable[Package], *, expired: bool = False, weak: bool = False) -> str:
    """Fill a new folder. Its key is in ``Release.key``, and dated back for a guest whose clock is behind.

    :param expired: ``Release.key`` has expired, and only the key that is returned has been renewed.
    :param weak: the signature uses SHA-1, which apt rejects with any key.
    """
    folder.mkdir(parents=True)
    entries = []
    for package in packages:
        archive = package.build(folder)
        digest, size = _digest_and_size(archive)
        entries.append(f"{package.control}Filename: ./{archive.name}\nSize: {size}\nSHA256: {digest}\n\n")
    (folder / "Packages").write_text("".join(entries))
    digest, size = _digest_and_size(folder / "Packages")
    made = 1_700_000_000
    (folder / "Release").write_text(f"Date: {formatdate(made, usegmt=True)}\nSHA256:\n {digest} {size} Packages\n")
    home = tempfile.mkdtemp()
    gpg = ("gpg", f"--homedir={home}", "--batch", "--passphrase=", f"--faked-system-time={made}!")
    try:
        algorithm, digest = ("rsa2048", "SHA1") if weak else ("ed25519", "SHA512")
        _run(*gpg, "--quick-generate-key", "fivespot tests", algorithm, "sign", "1y" if expired else "never")
        _run(*gpg, "--armor", f"--output={folder / 'Release.key'}", "--export")
        if expired:
            # Debian 13 accepts a signature that was made before the key expired.
            gpg = (*gpg, f"--faked-system-time={made + 400 * 86_400}!")
            fingerprint = _run(*gpg, "--with-colons", "--fingerprint").split("fpr:::::::::")[1][:40]
            _run(*gpg, "--quick-set-expire", fingerprint, "never")
        _run(*gpg, f"--digest-algo={digest}", f"--output={folder / 'InRelease'}", "--clearsign", folder / "Release")
        return _run(*gpg, "--armor", "--export")
    finally:
        _run("gpgconf", f"--homedir={home}", "--kill", "gpg-agent")
        shutil.rmtree(home, ignore_errors=True)


def _digest_and_size(file: Path) -> tuple[str, int]:
    return hashlib.sha256(file.read_bytes()).hexdigest(), file.stat().st_size


def _run(*command: str | Path) -> str:
    done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert done.returncode == 0, f"{command}: {done.stderr}"
    return done.stdout
