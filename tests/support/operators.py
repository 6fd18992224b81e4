"""The operators in ``examples`` as modules, and managers and webhooks that run in a test's own loop."""

from __future__ import annotations

import asyncio
import runpy
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from functools import cache
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import trustme

from fivespot.runtime import ApiError, Manager, open_manager
from fivespot.runtime.webhooks import Webhooks
from fivespot.testing.cluster import RunningManager

EXAMPLES = Path(__file__).resolve().parents[2] / "examples"


@cache
def example(name: str) -> Any:
    return SimpleNamespace(**runpy.run_path(str(EXAMPLES / f"{name}.py")))


async def until(check: Callable[[], Any], seconds: float = 60) -> Any:
    """Await a coroutine function until its result is true. A refusal or a missing field means "not yet"."""
    last: object = None
    for _ in range(int(seconds / 0.05)):
        try:
            if last := await check():
                return last
        except (ApiError, LookupError) as error:
            last = error
        await asyncio.sleep(0.05)
    raise AssertionError(f"not within {seconds} s; last: {last!r}")


def issue_certificate(folder: Path) -> bytes:
    """Write a certificate for loopback from a new authority, and return that authority."""
    authority = trustme.CA()
    certificate = authority.issue_cert("127.0.0.1")
    certificate.private_key_pem.write_to_path(folder / "tls.key")
    certificate.cert_chain_pems[0].write_to_path(folder / "tls.crt")
    return authority.cert_pem.bytes()


@asynccontextmanager
async def managing(kubeconfig: Path, setup: Callable[[Manager], None]) -> AsyncIterator[Manager]:
    async with open_manager("operator", kubeconfig=str(kubeconfig)) as manager:
        setup(manager)
        async with RunningManager(manager):
            yield manager


@asynccontextmanager
async def serving(kubeconfig: Path, webhooks: Webhooks, folder: Path) -> AsyncIterator[tuple[str, bytes]]:
    """Serve webhooks on loopback; gives their URL and authority."""
    authority = issue_certificate(folder)

    async def listening() -> int:
        return webhooks.port

    async with managing(kubeconfig, lambda it: webhooks.serve(it, address="127.0.0.1", port=0, cert_dir=str(folder))):
        yield f"https://127.0.0.1:{await until(listening)}", authority
