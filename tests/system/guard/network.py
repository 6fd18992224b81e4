"""Gives an imitated server a real network namespace, with the real ip, iptables and nft."""

from __future__ import annotations

import json
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import testhosts
from fivespot.contract.guard import FAST_POLL
from testhosts.programs import host_programs
from unit.guard.server import Server

_INSTALL_IPTABLES = Path(testhosts.__file__).with_name("files") / "install-iptables"
_UNSHARE = ("unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc")
_SHOW = """
for program in iptables-nft ip6tables-nft iptables-legacy ip6tables-legacy; do
    $program-save 2>/dev/null | grep -E '^(-A|:.* (-|DROP) )' | sed "s/^/$program /"
done
nft list tables | grep -vE ' (filter|nat|mangle|raw)$' || true
ip -o link | cut -d ' ' -f 2
ip route | sed 's/linkdown //'
ip -6 route | sed '/^fe80/d; s/linkdown //'
"""


class Network:
    def __init__(self, server: Server, holder: int) -> None:
        programs, commands = host_programs(), server.root / "network"
        commands.mkdir()
        subprocess.run([_INSTALL_IPTABLES, programs, "nft", commands], check=True)
        (commands / "nft").symlink_to(programs / "bin/nft")
        (commands / "ip").symlink_to(shutil.which("ip"))
        namespaces = [f"--target={holder}", "--net", "--mount", f"--pid=/proc/{holder}/ns/pid_for_children"]
        variables = [f"PATH={commands}:/usr/bin:/bin", f"LD_LIBRARY_PATH={programs}/lib"]
        self._enter = [shutil.which("nsenter"), *namespaces, "env", *variables]
        for command in commands.iterdir():
            server.scripts.add_program(command.name, f'exec {" ".join(self._enter)} {command.name} "$@"')

    def run(self, script: str) -> str:
        return subprocess.check_output([*self._enter, "sh", "-ec", script], text=True)

    def state(self) -> list[str]:
        return self.run(_SHOW).splitlines()


@contextmanager
def real_network(server: Server) -> Iterator[Network]:
    """The namespaces end with the standard input of their first process."""
    command = [*_UNSHARE, "sh", "-ec", "mount -n -t tmpfs run /run; echo ready; exec cat"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as holder:
        assert holder.stdout.readline() == b"ready\n"
        yield Network(server, holder.pid)


def hand_back(server: Server) -> None:
    server.command("take-back")
    server.reset()
    server.wait(2 * FAST_POLL.seconds)
    assert not server.guard_runs


def publish_port(network_name: str, port: int) -> str:
    """Run the real CNI plugin portmap."""
    config = {
        "cniVersion": "0.3.1",
        "name": network_name,
        "type": "portmap",
        "runtimeConfig": {"portMappings": [{"hostPort": port, "containerPort": 80, "protocol": "tcp"}]},
        "prevResult": {"cniVersion": "0.3.1", "ips": [{"version": "4", "address": "10.244.1.5/24"}]},
    }
    variables = f"CNI_COMMAND=ADD CNI_CONTAINERID=c{port} CNI_NETNS=/run/netns/c CNI_IFNAME=eth0 CNI_PATH=/none"
    return f"echo '{json.dumps(config)}' | {variables} {host_programs()}/cni/portmap\n"
