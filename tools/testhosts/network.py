"""The only ways into and out of a test host: relays between its loopback and this machine's, in threads.

A link between the two networks would add an interface and a route to the machine.
"""

from __future__ import annotations

import contextlib
import ctypes
import os
import socket
import subprocess
import threading
from collections.abc import Callable, Iterator, Mapping
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

LOOPBACK = "127.0.0.1"

_CLONE_NEWNET = 0x40000000
_CHUNK = 65536

Dial = Callable[[socket.socket], socket.socket]
"""Opens the far end for a connection that was accepted."""


def socket_in(namespace: Path) -> socket.socket:
    """Return a TCP socket of another network namespace, such as ``/proc/PID/ns/net``."""

    def make() -> socket.socket:
        with namespace.open() as handle:
            if ctypes.CDLL(None, use_errno=True).setns(handle.fileno(), _CLONE_NEWNET):
                raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()), str(namespace))
        return socket.socket()

    # A socket keeps the namespace of the thread that made it, and this thread ends right afterwards.
    with ThreadPoolExecutor(max_workers=1) as pool:
        return pool.submit(make).result()


@contextlib.contextmanager
def own_network() -> Iterator[None]:
    """Give this thread, and the threads and processes that it starts, a network that has only a loopback."""
    libc = ctypes.CDLL(None, use_errno=True)
    with Path("/proc/thread-self/ns/net").open() as before:
        if libc.unshare(_CLONE_NEWNET):
            raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
        try:
            subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
            yield
        finally:
            libc.setns(before.fileno(), _CLONE_NEWNET)


def connected(sock: socket.socket, port: int, address: str = LOOPBACK) -> socket.socket:
    """Connect a socket to a port, by default on the loopback of its namespace; close it if that fails."""
    try:
        sock.connect((address, port))
    except OSError:
        sock.close()
        raise
    sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return sock


def tunnel(hosts: Mapping[str, Callable[[int], socket.socket]], client: socket.socket) -> socket.socket:
    """Answer an HTTP CONNECT to the address of one of the hosts, and refuse any other."""
    head = b""
    while not head.endswith(b"\r\n\r\n") and (byte := client.recv(1)):
        head += byte
    address, _, port = head.decode(errors="replace").removeprefix("CONNECT ").partition(" ")[0].rpartition(":")
    if address not in hosts or not port.isdecimal():
        client.sendall(b"HTTP/1.1 403 Not a test host\r\n\r\n")
        raise ConnectionRefusedError(address)
    server = hosts[address](int(port))
    with contextlib.suppress(OSError):
        client.sendall(b"HTTP/1.1 200 OK\r\n\r\n")
    return server


class Relay:
    """Listens on a socket, which it owns, and copies each connection to and from the far end."""

    def __init__(self, listener: socket.socket, address: tuple[str, int] | str, dial: Dial) -> None:
        self._listener, self._dial = listener, dial
        listener.bind(address)
        listener.listen()
        self._thread = threading.Thread(target=self._accept, daemon=True)
        self._thread.start()

    @property
    def port(self) -> int:
        return int(self._listener.getsockname()[1])

    def close(self) -> None:
        """Stop listening. Open connections last until one of their ends closes."""
        self._listener.shutdown(socket.SHUT_RDWR)
        self._thread.join()
        self._listener.close()

    def _accept(self) -> None:
        with contextlib.suppress(OSError):
            while True:
                threading.Thread(target=self._serve, args=[self._listener.accept()[0]], daemon=True).start()

    def _serve(self, client: socket.socket) -> None:
        with contextlib.suppress(OSError), client, self._dial(client) as server:
            if client.family == socket.AF_INET:
                client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            back = threading.Thread(target=_copy, args=[server, client], daemon=True)
            back.start()
            _copy(client, server)
            back.join()


def _copy(source: socket.socket, sink: socket.socket) -> None:
    with contextlib.suppress(OSError):
        while data := source.recv(_CHUNK):
            sink.sendall(data)
    with contextlib.suppress(OSError):
        sink.shutdown(socket.SHUT_WR)
