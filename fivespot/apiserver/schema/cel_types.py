"""Quantities, IP addresses, CIDRs and URLs of Kubernetes' CEL library.

The CEL library cannot hold opaque values, so each is a map with one entry: the name of its type, and its canonical
text. Equal values are then equal maps.
"""

from __future__ import annotations

import ipaddress
from collections.abc import Callable
from decimal import Decimal
from typing import Any, Final
from urllib.parse import SplitResult, parse_qs, quote, urlsplit

from fivespot.apiserver.protocol.quantity import parse_quantity

from .cel_library import Function

Boxed = dict[str, str]


def _quantity(value: str | int | Boxed) -> Decimal:
    return Decimal(value["quantity"]) if isinstance(value, dict) else parse_quantity(str(value))


def _boxed_quantity(number: Decimal) -> Boxed:
    return {"quantity": str(number.normalize())}


def _integer(value: Boxed) -> int:
    number = _quantity(value)
    if abs(number) >= 2**63 or number % 1:
        raise ValueError("cannot convert value to integer")
    return int(number)


def _ip(value: str | Boxed) -> ipaddress.IPv4Address | ipaddress.IPv6Address:
    address = ipaddress.ip_address(value if isinstance(value, str) else value["ip"])
    if isinstance(address, ipaddress.IPv6Address) and (address.scope_id or address.ipv4_mapped):
        raise ValueError("zones and IPv4-mapped IPv6 addresses are not allowed")
    return address


def _cidr(value: str | Boxed) -> ipaddress.IPv4Interface | ipaddress.IPv6Interface:
    address, _, length = (value if isinstance(value, str) else value["cidr"]).partition("/")
    return ipaddress.ip_interface(f"{_ip(address)}/{int(length)}")


def _contains(outer: Boxed, inner: str | Boxed) -> bool:
    network, other = _cidr(outer).network, _cidr(inner).network
    return other.network_address in network and other.prefixlen >= network.prefixlen


def _is_global_unicast(value: Boxed) -> bool:
    ip = _ip(value)
    return not (ip.is_unspecified or ip.is_loopback or ip.is_multicast or ip.is_link_local or ip.packed == b"\xff" * 4)


def _is_link_local_multicast(value: Boxed) -> bool:
    packed = _ip(value).packed
    return packed[:3] == b"\xe0\0\0" if len(packed) == 4 else packed[0] == 0xFF and packed[1] & 0x0F == 2


def _url(value: str | Boxed) -> SplitResult:
    text = value if isinstance(value, str) else value["url"]
    parts = urlsplit(text)
    if not parts.scheme and not text.startswith("/"):
        raise ValueError("invalid URI for request")
    return parts


def _succeeds(convert: Callable[[Any], object]) -> Callable[[Any], bool]:
    def check(value: Any) -> bool:
        try:
            convert(value)
        except ValueError:
            return False
        return True

    return check


def _of_text(name: str, returns: str, call: Callable[[str], object]) -> Function:
    return Function(name, ("STRING",), returns, call, member=False)


def _getter(name: str, returns: str, call: Callable[[Boxed], object]) -> Function:
    return Function(name, ("MAP",), returns, call)


TYPE_FUNCTIONS: Final = (
    _of_text("isQuantity", "BOOL", _succeeds(_quantity)),
    _of_text("quantity", "MAP", lambda text: _boxed_quantity(_quantity(text))),
    _getter("isInteger", "BOOL", _succeeds(_integer)),
    _getter("asInteger", "INT", _integer),
    _getter("asApproximateFloat", "DOUBLE", lambda value: float(_quantity(value))),
    Function("sign", ("MAP",), "INT", lambda value: int(_quantity(value).compare(0)), member=False),
    Function("compareTo", ("MAP", "MAP"), "INT", lambda a, b: int(_quantity(a).compare(_quantity(b)))),
    Function("isLessThan", ("MAP", "MAP"), "BOOL", lambda a, b: _quantity(a) < _quantity(b)),
    Function("isGreaterThan", ("MAP", "MAP"), "BOOL", lambda a, b: _quantity(a) > _quantity(b)),
    Function("add", ("MAP", "DYN"), "MAP", lambda a, b: _boxed_quantity(_quantity(a) + _quantity(b))),
    Function("sub", ("MAP", "DYN"), "MAP", lambda a, b: _boxed_quantity(_quantity(a) - _quantity(b))),
    _of_text("isIP", "BOOL", _succeeds(_ip)),
    _of_text("ip", "MAP", lambda text: {"ip": str(_ip(text))}),
    _of_text("ip.isCanonical", "BOOL", lambda text: str(_ip(text)) == text),
    _getter("family", "INT", lambda value: _ip(value).version),
    _getter("isUnspecified", "BOOL", lambda value: _ip(value).is_unspecified),
    _getter("isLoopback", "BOOL", lambda value: _ip(value).is_loopback),
    _getter("isLinkLocalUnicast", "BOOL", lambda value: _ip(value).is_link_local),
    _getter("isLinkLocalMulticast", "BOOL", _is_link_local_multicast),
    _getter("isGlobalUnicast", "BOOL", _is_global_unicast),
    _of_text("isCIDR", "BOOL", _succeeds(_cidr)),
    _of_text("cidr", "MAP", lambda text: {"cidr": str(_cidr(text))}),
    _getter("ip", "MAP", lambda value: {"ip": str(_cidr(value).ip)}),
    _getter("masked", "MAP", lambda value: {"cidr": str(_cidr(value).network)}),
    _getter("prefixLength", "INT", lambda value: _cidr(value).network.prefixlen),
    Function("containsIP", ("MAP", "DYN"), "BOOL", lambda cidr, ip: _ip(ip) in _cidr(cidr).network),
    Function("containsCIDR", ("MAP", "DYN"), "BOOL", _contains),
    _of_text("isURL", "BOOL", _succeeds(_url)),
    _of_text("url", "MAP", lambda text: {"url": _url(text).geturl()}),
    _getter("getScheme", "STRING", lambda value: _url(value).scheme),
    _getter("getHost", "STRING", lambda value: _url(value).netloc.rpartition("@")[2]),
    _getter("getHostname", "STRING", lambda value: _url(value).hostname or ""),
    _getter("getPort", "STRING", lambda value: str(_url(value).port or "")),
    _getter("getEscapedPath", "STRING", lambda value: quote(_url(value).path, safe="/%$&+,:;=@")),
    _getter("getQuery", "MAP", lambda value: parse_qs(_url(value).query, keep_blank_values=True)),
)
