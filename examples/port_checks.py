"""Work per object, and events from outside: checks the address in each ConfigMap with the label `example.com/check`.

A timer connects to `data.address` every minute. A daemon holds a connection to `data.feed`, and so does a stream to
the feed of all objects: each line of the first, and each `NAMESPACE/NAME` of the second, has the address checked at
once. The result is the annotation `example.com/reachable`. Whoever can write such a ConfigMap decides where the
program connects, so it reads one namespace only.
"""

import argparse
import asyncio
from collections.abc import AsyncGenerator
from contextlib import aclosing, closing
from functools import partial

from fivespot.runtime import Controller, Key, ManagerContext, Object, Selector, merge_patch, run
from fivespot.runtime.objects import Exists
from fivespot.runtime.resources import CONFIG_MAPS

LABEL, REACHABLE = "example.com/check", "example.com/reachable"


async def connect(address: str) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
    host, _, port = address.rpartition(":")
    return await asyncio.wait_for(asyncio.open_connection(host, int(port)), 5)


async def lines(address: str) -> AsyncGenerator[str]:
    reader, writer = await connect(address)
    with closing(writer):
        async for line in reader:
            yield line.decode().strip()


def build(namespace: str, feed: str, context: ManagerContext) -> Controller:
    checks = context.cache.informer(CONFIG_MAPS, namespace=namespace, selector=Selector(Exists(LABEL)))

    async def check(key: Key) -> None:
        if (obj := checks.get(key)) is None:
            return
        try:
            (await connect(obj.decode()["data"]["address"]))[1].close()
            reachable = "true"
        except OSError:
            reachable = "false"
        if obj.head.annotations.get(REACHABLE) != reachable:
            change = merge_patch({"metadata": {"annotations": {REACHABLE: reachable}}}, obj.head)
            await context.client.patch(CONFIG_MAPS, key, change)

    async def check_again(obj: Object) -> None:
        controller.enqueue(obj.key)

    async def follow(obj: Object) -> None:
        if address := obj.decode()["data"].get("feed"):
            async with aclosing(lines(address)) as news:
                async for _ in news:
                    controller.enqueue(obj.key)
            raise ConnectionError(f"{address} hung up")  # and so the daemon starts again

    async def named() -> AsyncGenerator[Key]:
        async with aclosing(lines(feed)) as names:
            async for name in names:
                yield Key(*name.split("/", 1))

    controller = context.controller("port-checks", check)
    controller.watches(checks)
    controller.timer(checks, check_again, interval=60)
    controller.daemon(checks, follow)
    controller.watches_stream(named)
    return controller


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description="Checks the addresses in ConfigMaps.")
    parser.add_argument("--kubeconfig")
    parser.add_argument("--namespace", default="default")
    parser.add_argument("--feed", required=True, help="HOST:PORT that sends a line NAMESPACE/NAME for each check")
    args = parser.parse_args()
    run(
        lambda manager: manager.add(partial(build, args.namespace, args.feed)),
        name="port-checks",
        kubeconfig=args.kubeconfig,
    )
