"""The routes of a manager's two ports: metrics on one; probes and debug views on the other."""

from __future__ import annotations

import ipaddress
from collections.abc import Callable, Mapping
from typing import Any

import msgspec
from aiohttp import web

from fivespot.runtime.clock import Offload
from fivespot.runtime.telemetry.metrics import Metrics

from .access_review import AccessReview
from .health import Connectivity, Health, HealthReport
from .serving_certificate import ServingCertificate


def metrics_routes(
    metrics: Metrics, offload: Offload, certificate: ServingCertificate | None, reviews: AccessReview | None
) -> list[web.RouteDef]:
    """Route ``/metrics``; with a certificate, only for tokens that ``reviews`` allows."""

    async def scrape(request: web.Request) -> web.Response:
        if certificate is not None:
            # A certificate that was renewed serves the connections after the next scrape.
            # A mounted Secret is in memory (tmpfs), so this does not block.
            certificate.refresh()
            if reviews is None:
                return web.Response(status=500, text="tokens cannot be checked\n")
            access = await reviews.check(request.headers.get("Authorization", ""), request.path)
            if access.status != 200:
                return web.Response(status=access.status, text=f"{access.why}\n")
        body, content_type = await metrics.negotiate(request.headers.get("Accept", ""), offload)
        return web.Response(body=body, headers={"Content-Type": content_type})

    return [web.get("/metrics", scrape), _not_found("/metrics")]


def health_routes(
    health: Health, connectivity: Connectivity, views: Mapping[str, Callable[[], Any]] | None
) -> list[web.RouteDef]:
    """Route the probes, and ``/debug/NAME`` unless ``views`` is None."""

    async def live(request: web.Request) -> web.Response:
        return _probe(request, health.live())

    async def ready(request: web.Request) -> web.Response:
        return _probe(request, health.ready())

    async def status(_: web.Request) -> web.Response:
        found = {"healthy": health.live().ok, "ready": health.ready().ok, "k8s_connected": connectivity.connected}
        return _json(found, 200 if found["healthy"] and found["ready"] else 503)

    async def debug(request: web.Request) -> web.Response:
        assert views is not None
        if not is_loopback(request.remote or ""):
            return web.Response(status=403, text="debug views answer peers on the loopback interface only\n")
        view = views.get(request.match_info["view"])
        if view is None:
            return web.Response(status=404, text=f"no such view; there are: {', '.join(sorted(views))}\n")
        return _json(view())

    return [
        web.get("/healthz", live),
        web.get("/health", live),
        web.get("/readyz", ready),
        web.get("/ready", ready),
        web.get("/health/status", status),
        *([web.get("/debug/{view:[^/]*}", debug)] if views is not None else []),
        _not_found("/healthz, /readyz, /health/status"),
    ]


def _not_found(there_are: str) -> web.RouteDef:
    async def other(_: web.Request) -> web.Response:
        return web.Response(status=404, text=f"not found; there are: {there_are}\n")

    return web.get("/{other:.*}", other)


def _probe(request: web.Request, report: HealthReport) -> web.Response:
    return web.Response(status=200 if report.ok else 503, text=report.text(verbose="verbose" in request.query))


def _json(value: Any, status: int = 200) -> web.Response:
    body = msgspec.json.format(msgspec.json.encode(value, enc_hook=str), indent=2) + b"\n"
    return web.Response(status=status, body=body, content_type="application/json")


def is_loopback(peer: str) -> bool:
    """Whether an address is of the loopback interface, also where it is mapped into IPv6; False for none."""
    try:
        address = ipaddress.ip_address(peer.partition("%")[0])
    except ValueError:
        return False
    mapped = getattr(address, "ipv4_mapped", None)
    return bool((mapped or address).is_loopback)
