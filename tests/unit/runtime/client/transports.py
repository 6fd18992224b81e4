"""The two transports, for the tests that hold both to one contract."""

from __future__ import annotations

from dataclasses import replace
from datetime import datetime

from kubernetes_asyncio.client import ApiClient, Configuration

from fivespot.runtime.client import HttpTransport, Transport
from fivespot.runtime.client.api_client_transport import ApiClientTransport
from fivespot.runtime.client.auth import Access, Credentials, Load
from fivespot.runtime.clock import InlineOffload
from support.faulty_servers import ManualClock


def own_transport(load: Load, *, compress: bool = False) -> Transport:
    credentials = Credentials(load, clock=ManualClock(), offload=InlineOffload())
    return HttpTransport(credentials, user_agent="tests/1.0", compress=compress)


def library_transport(load: Load, *, compress: bool = False) -> Transport:
    async def with_client(now: datetime) -> Access:
        access = await load(now)
        configuration = Configuration(
            access.server, {"BearerToken": access.authorization} if access.authorization else {}
        )
        configuration.connection_pool_maxsize, configuration.trust_env = 0, False
        api = ApiClient(configuration)
        api.user_agent = "tests/1.0"
        return replace(access, api_client=api)

    return ApiClientTransport(with_client, clock=ManualClock(), offload=InlineOffload(), compress=compress)


TRANSPORTS = {"fivespot": own_transport, "kubernetes-asyncio": library_transport}
