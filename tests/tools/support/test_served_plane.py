"""The end of the embedded control plane that tests reach over a socket."""

from __future__ import annotations

import gc
import socket
import ssl
import warnings
from contextlib import ExitStack
from urllib.parse import urlsplit

import pytest

from support.embedded.served import ServedControlPlane


@pytest.mark.parametrize("handshake", [True, False], ids=["idle", "connecting"])
def test_a_peer_that_is_silent_at_the_end_leaves_no_socket_open(handshake) -> None:
    with warnings.catch_warnings(record=True) as seen, ExitStack() as stack:
        warnings.simplefilter("always", ResourceWarning)
        with ServedControlPlane(crds=[], install_crds=False) as plane:
            peer = stack.enter_context(socket.create_connection(("127.0.0.1", urlsplit(plane.url).port)))
            if handshake:
                trust = ssl.create_default_context(cafile=plane.ca_file)
                stack.enter_context(trust.wrap_socket(peer, server_hostname="127.0.0.1"))
            plane.api.list("v1", "Namespace")
        del plane
        gc.collect()
    assert not [str(each.message) for each in seen]
