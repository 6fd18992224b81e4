"""When two specs mean one server."""

from __future__ import annotations

from itertools import product

import pytest

from fivespot.lending.servers import read_server, server_of

pytestmark = pytest.mark.contract("B15.1")


def server(host_id=None, **infrastructure):
    return server_of({"hostID": host_id, "infrastructureSpec": {"spec": infrastructure}})


@pytest.mark.parametrize(
    ("first", "second", "same"),
    [
        (server(address="Rack7.Example"), server(address="rack7.example", port=22), True),
        (server(address="rack7", port=2200), server(address="rack7"), False),
        (server("sn-1", pool="lab"), server("sn-1", address="rack7"), True),
        (server("sn-1", address="gate"), server("sn-2", address="gate"), False),
        (server("sn-1", address="rack7"), server(address="rack7"), True),
        (server("sn-1"), server(address="rack7"), False),
    ],
)
def test_ids_decide_and_else_address_and_port(first, second, same):
    assert (first.same_as(second), second.same_as(first)) == (same, same)


@pytest.mark.parametrize("given", [{}, {"instanceType": "m7.large"}, {"address": ""}, {"address": {"host": "a"}}])
def test_a_spec_without_id_and_address_names_no_server(given):
    assert server(**given) is None


def test_an_index_finds_exactly_the_same_servers():
    servers = [
        found for each in product((None, "a", "b"), ("", "x", "y")) if (found := server(each[0], address=each[1]))
    ]
    for first, second in product(servers, servers):
        assert bool({*first.searches} & {*second.keys}) == first.same_as(second)


def test_a_mark_is_read_back_and_garbage_is_none():
    made = server("sn-1", address="rack7", port=2200)
    assert read_server(made.encode()) == made
    assert [read_server(text) for text in (None, "", "{}", "[]", '{"hostID":1}')] == [None] * 5
