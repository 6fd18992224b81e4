"""Functions of Kubernetes' CEL environment give the same results on both servers."""

from __future__ import annotations

import pytest

from support.targets import Target

TRUE = (
    "lists.range(3) == [0, 1, 2]",
    "[3, 1, 2].sortBy(x, -x) == [3, 2, 1]",
    "[2, 1, 2].distinct().sort() == [1, 2]",
    "[[1], [2, 3]].flatten().slice(1, 3).reverse() == [3, 2]",
    "sets.contains([1, 2], [2]) && sets.equivalent([1, 2], [2, 1]) && !sets.intersects([1], [2])",
    "{'a': 'a'}.all(k, v, k == v) && [5].transformList(i, v, i + v) == [5]",
    "quantity('1000m') == quantity('1') && quantity('1Gi').isGreaterThan(quantity('1G'))",
    "quantity('1k').add(1).sub(quantity('2')).asInteger() == 999",
    "!quantity('500m').isInteger() && quantity('500m').asApproximateFloat() == 0.5",
    "quantity('1').compareTo(quantity('2')) == -1 && quantity('1').isLessThan(quantity('2'))",
    "sign(quantity('-1Mi')) == -1 && !isQuantity('1K')",
    "ip('::1').family() == 6 && ip('127.0.0.2').isLoopback() && ip('0.0.0.0').isUnspecified()",
    "ip('10.0.0.1').isGlobalUnicast() && !ip('255.255.255.255').isGlobalUnicast()",
    "ip('fe80::1').isLinkLocalUnicast() && ip('ff02::1').isLinkLocalMulticast()",
    "!ip.isCanonical('2001:DB8::1') && !isIP('::ffff:1.2.3.4') && !isIP('fe80::1%eth0')",
    "cidr('10.0.0.0/8').containsIP('10.1.2.3') && !cidr('10.0.0.0/8').containsIP(ip('::1'))",
    "cidr('10.0.0.0/8').containsCIDR('10.1.0.0/16') && !cidr('10.0.0.0/8').containsCIDR(cidr('10.0.0.0/7'))",
    "cidr('10.1.2.3/8').masked() == cidr('10.0.0.0/8') && cidr('10.1.2.3/8').ip() == ip('10.1.2.3')",
    "cidr('::/64').prefixLength() == 64 && !isCIDR('10.0.0.0/255.0.0.0') && !isCIDR('10.0.0.0')",
    "url('https://a@[::1]:80/').getHost() == '[::1]:80' && url('https://[::1]:80/').getHostname() == '::1'",
    "url('https://a:80/').getScheme() == 'https' && url('https://a/').getPort() == '' && !isURL('a/b')",
    "url('/a b?k=1&k=2').getEscapedPath() == '/a%20b' && url('/?k=1&k=2').getQuery() == {'k': ['1', '2']}",
    "!format.dns1123Label().validate('a-1').hasValue() && format.dns1035Label().validate(('1')).hasValue()",
    "format.dns1123Subdomain().validate('a-').hasValue() && !format.dns1123SubdomainPrefix().validate('a-').hasValue()",
    "format.named('date').value().validate(')').value() == ['invalid date'] && !format.named('other').hasValue()",
    "!format.qualifiedName().validate('a/b').hasValue() && format.labelValue().validate('a/b').hasValue()",
    "[format.uri(), format.uuid(), format.byte(), format.datetime()].all(f, f.validate('?').hasValue())",
)


@pytest.mark.usefixtures("cleared")
def test_lists_sets_quantities_addresses_urls_and_formats(target: Target, ns: str) -> None:
    rules = [{"rule": f"self == ({rule})"} for rule in TRUE]
    size = {"type": "string", "maxLength": 9, "x-kubernetes-validations": [{"rule": "quantity(self).isInteger()"}]}
    members = {"holds": {"type": "boolean", "x-kubernetes-validations": rules}, "size": size}
    kind = target.define({"type": "object", "properties": members})
    target.create(kind.path(ns), kind.body("a", {"holds": True, "size": "1Ki"})).ok()
    refused = target.create(kind.path(ns), kind.body("b", {"holds": False, "size": "large"}))
    assert len(refused.body["details"]["causes"]) == len(TRUE) + 1
