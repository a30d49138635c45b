"""`client-requests`. One stranger with slow requests at some 25 sites once filled a web node, and all sites got 503."""

import contextlib
import itertools
import os
import socket

import pytest

from front import both_ways
from supervised import wait_for
from web_site import CLUSTER, pytestmark  # noqa: F401

LIMIT = 12
HOSTS = [f"{name}.example" for name in "acd"]


@both_ways
def site(request):
    with request.param(f"client-requests = {LIMIT}\n{CLUSTER}".replace("root = /public\n", "")) as running:
        for host in HOSTS:
            running.file(host, "large.bin", "")
            os.truncate(running.path(host, "large.bin"), 1 << 30)
        yield running


def send(stack, site, request, host, client, source="127.0.0.9"):
    connection = stack.enter_context(socket.create_connection(("127.0.0.1", site.port), 60, (source, 0)))
    connection.sendall(f"{request}\r\nHost: {host}\r\nX-Forwarded-For: {client}\r\n\r\n".encode())
    return connection


def downloads(stack, site, clients, **how):
    """The status of each. None is read to its end."""
    return [int(send(stack, site, "GET /large.bin HTTP/1.1", host, client, **how).recv(12, socket.MSG_WAITALL)[9:])
            for client, host in zip(clients, itertools.cycle(HOSTS))]


def status(site, client):
    return site.ask("/name.txt", "b.example", source="127.0.0.9", X_Forwarded_For=client).status


@pytest.mark.parametrize("same, other", [(["203.0.113.10", "203.0.113.10"], "203.0.113.11"),
                                         (["2001:db8::1", "2001:db8:0:0:a::"], "2001:db8:0:1::1")], ids=["IPv4", "IPv6"])
def test_one_client_is_limited_over_all_sites_and_nobody_else_is(site, same, other):
    with contextlib.ExitStack() as stack:
        assert downloads(stack, site, same * LIMIT) == [200] * LIMIT + [429] * LIMIT
        assert (status(site, same[0]), status(site, other)) == (429, 200)
    wait_for("it is served again", lambda: status(site, same[0]) == 200)


def test_a_stranger_cannot_name_other_clients_and_raises_no_alarm(site):
    with contextlib.ExitStack() as stack:
        assert downloads(stack, site, [f"203.0.113.{n}" for n in range(LIMIT + 1)], source="127.0.0.20") == [200] * LIMIT + [429]
        refused = site.ask("/name.txt?refused", "b.example", source="127.0.0.20")
        assert (refused.status, refused.getheader("Retry-After")) == (429, "10") and b"Your address" in refused.body
    for mark in ("refused", "later"):  # the alarms are set after each look at the log
        wait_for("the log", lambda: any(f"?{mark}" in file.read_text() for file in site.path("b.example").glob(".logs/*")))
        site.ask("/name.txt?later", "b.example")
    assert "too many requests" not in site.supervised.ctl("why").stdout


def test_slow_uploads_count_by_their_size(site):
    with contextlib.ExitStack() as stack:
        def is_refused():
            send(stack, site, "POST /index.php HTTP/1.1\r\nContent-Length: 900000", HOSTS[0], "203.0.113.30").sendall(b"x")
            return status(site, "203.0.113.30") == 429

        assert any(is_refused() for _ in range(LIMIT - 2))


def test_requests_that_have_ended_do_not_count(site):
    assert {status(site, "203.0.113.40") for _ in range(5 * LIMIT)} == {200}
