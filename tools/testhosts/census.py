"""A census of a server, to test that after the clean-up the server is as it was before the join.

Take one before the join and one after the clean-up, with any callable that runs a shell script there as root::

    before = census.take(host.run)
    ...
    assert census.differences(before, census.take(host.run)) == []
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping
from enum import StrEnum
from fnmatch import fnmatchcase
from typing import NamedTuple

SCRIPT = r"""(
set +e
section() { printf '\0\0%s\0' "$1"; }
# Left out are the kernel's files, the system's programs, and the contents of images and containers.
walk() {
    find / /usr/local \( -path /proc -o -path /sys -o -path /dev -o -path /usr -o -path /bin -o -path /sbin \
        -o -path /lib -o -path /lib64 -o -path /opt/programs -o -path /opt/host -o -path /opt/shared \
        -o -name 'io.containerd.*' \) -prune -o "$@"
}
section files; walk -printf '%y %m %U:%G\t%l\t%p\0'
section checksums; walk -type f -exec md5sum --zero {} +
section mounts; cat /proc/self/mountinfo
section users; grep -H . /etc/passwd /etc/group
section links; ip -o link
section addresses; ip -o address show scope global
section routes; ip -4 route; ip -6 route
section iptables
for program in iptables-nft ip6tables-nft iptables-legacy ip6tables-legacy; do echo "@$program"; $program-save; done
section nftables; nft --stateless list ruleset
section end
) 2>/dev/null </dev/null
"""
"""Prints a census. It needs GNU's ``find`` and ``md5sum``, and changes nothing."""

# The short list. These paths, and all below them, may be new or changed. Nothing that was there before may be gone.
_RUNTIME = ("/var/lib/containerd", "/run/containerd", "/var/lib/k0s/containerd")
_BOOTSTRAP_DATA = ("/run/cluster-api", "/run/kubeadm", "/run/fivespot-delivery", "/usr/local/bin/k0s")
_NETWORK_PLUGIN = ("/etc/cni/net.d", "/opt/cni/bin", "/var/lib/cni")
_SYSTEM = ("/var/log/journal", "/run/log", "/run/xtables.lock", "/run/sshd.pid", "/run/cgroups", "/run/boot_id")
"""Its logs, the lock of iptables, sshd's process id, and a test host's stand-ins for cgroups and the boot id."""
_RUNNING_SERVICES = ("/run/*systemd/units/invocation:*",)
"""systemd's links for the services that run at the moment, which come and go."""
# These may also be gone, because each join replaces those of the lending before it.
_RECORD = ("/var/lib/fivespot-host", "/run/fivespot-host")
_GUARD = (
    "/usr/local/lib/fivespot-host",
    "/usr/local/bin/fivespot-host",
    "/etc/systemd/system/fivespot-guard.service",
    "/etc/systemd/system/*/fivespot-guard.*",
)
_IDLE_HOST_PORTS = re.compile(r"(?!.*CNI-DN-).*CNI-HOSTPORT-")
"""The chains that the plugin portmap shares among all its users, unless a rule in them leads to a Pod."""

_TABLE_OF_IPTABLES = re.compile(r"ip6? (filter|nat|mangle|raw|security)")
_FOLDER = "d "


class Kind(StrEnum):
    """What a census counts."""

    FILE = "file"
    MOUNT = "mount"
    USER = "user"
    INTERFACE = "interface"
    ROUTE = "route"
    FIREWALL = "firewall"


class Item(NamedTuple):
    """One thing on a server. Files and mounts are named by their paths, without links."""

    kind: Kind
    name: str


Census = Mapping[Item, str]
"""The state of each thing."""


class Difference(NamedTuple):
    """A thing whose state differs. None stands for its absence."""

    item: Item
    before: str | None
    after: str | None

    def __repr__(self) -> str:
        """Say it in one line, for the message of an assertion."""
        what = f"{self.item.kind} {self.item.name}"
        if self.before is None:
            return f"{what} is new ({self.after})"
        if self.after is None:
            return f"{what} is gone ({self.before})"
        return f"{what} has changed from ({self.before}) to ({self.after})"


def take(run: Callable[[str], str]) -> Census:
    """Return the census of a server. ``run`` runs a shell script there as root, and returns its output."""
    return parse(run(SCRIPT))


def parse(output: str) -> Census:
    """Read the output of ``SCRIPT``.

    Raises:
        ValueError: the output is incomplete, so that a comparison would prove nothing.
    """
    names = "files|checksums|mounts|users|links|addresses|routes|iptables|nftables|end"
    _, *parts = re.split(rf"\x00\x00({names})\x00", output)
    sections = dict(zip(parts[::2], parts[1::2], strict=True))
    if "end" not in sections or not all(sections[name] for name in ("files", "checksums", "mounts", "links")):
        raise ValueError(f"the census is incomplete; the server needs find, md5sum and ip: {output[-300:]!r}")
    found = {
        Kind.FILE: _files(sections["files"], sections["checksums"]),
        Kind.MOUNT: _mounts(sections["mounts"]),
        Kind.USER: _users(sections["users"]),
        Kind.INTERFACE: _interfaces(sections["links"], sections["addresses"]),
        Kind.ROUTE: _routes(sections["routes"]),
        Kind.FIREWALL: (*_chains(sections["iptables"]), *_tables(sections["nftables"])),
    }
    # A path can have several mounts, an interface several addresses, and a chain several rules. Their order counts.
    states: dict[Item, list[str]] = defaultdict(list)
    for kind, pairs in found.items():
        for name, state in pairs:
            states[Item(kind, name)].append(state)
    return {item: "; ".join(each) for item, each in states.items()}


def changes(before: Census, after: Census) -> list[Difference]:
    """Return every difference, whether it is allowed or not."""
    items = sorted(before.keys() | after.keys())
    return [
        Difference(each, before.get(each), after.get(each)) for each in items if before.get(each) != after.get(each)
    ]


def differences(
    before: Census, after: Census, *, guarded: bool = False, failed: bool = False, also: Iterable[str] = ()
) -> list[Difference]:
    """Return the differences that the short list does not allow.

    Args:
        before: the census before the join.
        after: the census after the clean-up.
        guarded: the server has or had the guard, which stays with its record.
        failed: the clean-up has failed, so its record stays.
        also: patterns of further paths that may be new or changed, such as the spec's own files.
    """
    may_be_written = (*_RUNTIME, *_BOOTSTRAP_DATA, *_NETWORK_PLUGIN, *_SYSTEM, *also)
    may_differ = (*_RUNNING_SERVICES, *(_RECORD if guarded or failed else ()), *(_GUARD if guarded else ()))

    def is_allowed(change: Difference) -> bool:
        if change.item.kind != Kind.FILE:
            return False
        if _is_in(change.item.name, may_differ):
            return True
        if change.after is None:
            return False
        # Whatever a new folder holds is a difference of its own.
        is_new_folder = change.before is None and change.after.startswith(_FOLDER)
        return is_new_folder or _is_in(change.item.name, may_be_written)

    return [change for change in changes(before, after) if not is_allowed(change)]


def _is_in(path: str, patterns: Iterable[str]) -> bool:
    return any(fnmatchcase(path, pattern) or fnmatchcase(path, f"{pattern}/*") for pattern in patterns)


def _files(listing: str, checksums: str) -> Iterator[tuple[str, str]]:
    sums = {path: checksum for checksum, _, path in (entry.partition("  ") for entry in checksums.split("\0"))}
    for entry in filter(None, listing.split("\0")):
        facts, target, path = entry.split("\t", 2)
        yield path, f"{facts} {target or sums.get(path, '')}".rstrip()


def _mounts(mountinfo: str) -> Iterator[tuple[str, str]]:
    """The numbers of devices, peer groups and namespaces are left out, because a boot changes them."""
    for line in mountinfo.splitlines():
        left, _, right = line.partition(" - ")
        _, _, _, root, path, options, *propagation = left.split(" ")
        words = [*right.split(" ")[:2], re.sub(r":\[\d+\]", "", root), options]
        words += [each.partition(":")[0] for each in propagation]
        yield re.sub(r"\\([0-7]{3})", lambda escape: chr(int(escape[1], 8)), path), " ".join(words)


def _users(lines: str) -> Iterator[tuple[str, str]]:
    for line in lines.splitlines():
        file, name, facts = line.split(":", 2)
        yield f"{name} in {file}", facts


def _interfaces(links: str, addresses: str) -> Iterator[tuple[str, str]]:
    for name, flags, rest in re.findall(r"^\d+: ([^:@]+)\S* <([^>]*)>(.*)", links, re.MULTILINE):
        yield name, " ".join(["up" if "UP" in flags.split(",") else "down", *re.findall(r"master \S+", rest)])
    yield from re.findall(r"^\d+: (\S+) +inet6? (\S+)", addresses, re.MULTILINE)


def _routes(lines: str) -> Iterator[tuple[str, str]]:
    """The kernel's own routes follow from the addresses, and come and go with a bridge's carrier."""
    for line in lines.splitlines():
        if " proto kernel " not in line:
            yield re.sub(r" linkdown| expires \S+", "", line).strip(), "exists"


def _chains(saved: str) -> Iterator[tuple[str, str]]:
    """A built-in chain that accepts everything is the same as none: iptables makes it when it is first used."""
    program = table = ""
    for line in saved.splitlines():
        words = line.split(" ", 2)
        if line.startswith("@"):
            program = line[1:]
        elif line.startswith("*"):
            table = line[1:]
        elif _IDLE_HOST_PORTS.match(line):
            continue
        elif line.startswith(":") and words[1] != "ACCEPT":
            yield f"{program} {table} {words[0][1:]}", f"policy {words[1]}"
        elif line.startswith("-A "):
            yield f"{program} {table} {words[1]}", words[2]


def _tables(ruleset: str) -> Iterator[tuple[str, str]]:
    for name, content in re.findall(r"^table (.*?) \{\n(.*?)^\}", ruleset, re.MULTILINE | re.DOTALL):
        if not _TABLE_OF_IPTABLES.fullmatch(name):
            yield f"nft {name}", " ".join(content.split())
