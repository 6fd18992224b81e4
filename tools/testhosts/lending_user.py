"""The user ``lending`` of a prepared server, with Debian's sudo, for a provider that logs in as the guide says."""

from __future__ import annotations

from pathlib import Path

from controlplane.build import Say, say_to_stderr
from controlplane.debian import fetch_program

from .host import Host

SUDO_RULE = "/etc/sudoers.d/lending"

_PLAYBOOKS_RULE = Path(__file__).resolve().parents[2] / "servers" / "files" / SUDO_RULE.lstrip("/")
_ADD_USER = """
echo 'lending:*:990:990::/var/lib/lending:/bin/bash' >>/etc/passwd
echo 'lending:x:990:' >>/etc/group
install -d -o 990 -g 990 /var/lib/lending
# k0smotron gives up on a system without these two.
printf 'ID=testhost\\nVERSION_ID=1\\n' >>/etc/os-release
"""
_INSTALL_SUDO = """
install -m 4755 "$package/usr/bin/sudo" /usr/local/bin/
mkdir -p /usr/local/libexec /etc/sudoers.d /etc/pam.d
cp -R "$package/usr/libexec/sudo" /usr/local/libexec/
install -m 440 "$package/etc/sudoers" /etc/
echo 'Path plugin_dir /usr/local/libexec/sudo/' >/etc/sudo.conf
printf '%s required pam_%s.so\\n' auth deny account permit session permit >/etc/pam.d/sudo
# sudo ignores LD_LIBRARY_PATH, and does not pass it on.
printf '%s\\n' /usr/local/libexec/sudo /opt/programs/lib >/etc/ld.so.conf
find "$package" -name 'lib*.so.*' -printf '%h\\n' >>/etc/ld.so.conf
ldconfig -X 2>/dev/null
"""


def sudo_package(say: Say = say_to_stderr) -> Path:
    """Return the folder into which Debian's sudo is unpacked, for the hosts to share."""
    return fetch_program("sudo", say).path.parents[2]


def add_lending_user(host: Host, package: str) -> None:
    """Add the user, who accepts root's key. ``package`` is the host's path of :func:`sudo_package`."""
    rule = f"umask 337\ncat >{SUDO_RULE} <<'END'\n{_PLAYBOOKS_RULE.read_text()}END"
    host.run(f"package={package}\n{_ADD_USER}{_INSTALL_SUDO}{rule}")
