"""All sites of a php node have its address. While one had 105 open requests to itself, its neighbour's wp-cron got 429, and no alarm came."""

import base64
import contextlib
import os
import re
import socket

import pytest

from front import Front, both_ways, sites
from supervised import wait_for
from web_site import CLUSTER, pytestmark  # noqa: F401

LIMIT = 6
PHP_NODE, OTHER_PHP_NODE, ENDPOINT = "127.0.0.2", "127.0.0.12", "127.0.1.2"
KEYS = {"a": "", "b": "user = 1001", "c": "", "d": "", "e": "rate-limit = /search 1/24h"}
NODES = CLUSTER[:CLUSTER.index("[share a.example]")].replace(".4/8", ".4/24") + f"[node php2]\nrole = php\naddress = {OTHER_PHP_NODE}/8\nkey = none\n"


def with_tunnel(address):
    key = base64.b64encode(address[1].encode().ljust(32)).decode()
    return f"card = any dhcp\nendpoint = 127.0.1.{address[1]}\ntunnel-key = {key}\naddress = 127.0.0.{address[1]}/24\nkey"


SITES = (f"client-requests = {LIMIT}\nnetwork = wireguard\n" + re.sub(r"address = 127.0.0.(\d+)/8\nkey", with_tunnel, NODES) +
         "".join(f"[site {name}.example]\naddress = nfs\nport = {{port_{name}}}\n{keys}\n" for name, keys in KEYS.items()))


@both_ways
def node(request):
    with request.param(SITES) as running:
        for name in KEYS:
            running.file(f"{name}.example", "large.bin", "")
            os.truncate(running.path(f"{name}.example", "large.bin"), 1 << 30)
        yield running


@pytest.fixture
def site(node):
    """Without the requests and alarms of the test before."""
    for source in (PHP_NODE, ENDPOINT):
        wait_for("its requests have ended", lambda source=source: {status(node, name, source) for name in "abcd"} == {200})
    assert node.supervised.ctl("stop", "web-limits").returncode == 0
    for sign in node.in_run("access-log").glob(".*"):
        sign.unlink()
    assert node.supervised.ctl("start", "web-limits").returncode == 0
    return node


def status(site, name, source=PHP_NODE, path="/name.txt"):
    return site.ask(path, f"{name}.example", source=source).status


def hold(stack, site, name, source=PHP_NODE):
    """The status of a download that is not read to its end."""
    connection = stack.enter_context(socket.create_connection(("127.0.0.1", site.port), 60, (source, 0)))
    connection.sendall(f"GET /large.bin HTTP/1.1\r\nHost: {name}.example\r\n\r\n".encode())
    return int(connection.recv(12, socket.MSG_WAITALL)[9:])


def alarm(site, is_raised):
    """Each server writes its file only once in a second. So `is_raised` repeats the refused request."""
    def lines():
        return is_raised() and [line for line in site.supervised.ctl("why").stdout.splitlines() if "web-limit:" in line]

    return wait_for("the alarm", lines)[0]


@pytest.mark.parametrize("source", [PHP_NODE, ENDPOINT], ids=["address", "endpoint"])
def test_a_site_that_floods_itself_leaves_its_neighbour_alone_and_is_named(site, source):
    with contextlib.ExitStack() as stack:
        assert [hold(stack, site, "a", source) for _ in range(3 * LIMIT)] == [200] * LIMIT + [429] * 2 * LIMIT
        assert [hold(stack, site, "b", source) for _ in range(LIMIT - 1)] == [200] * (LIMIT - 1)
        assert status(site, "a", "127.0.0.20") == status(site, "a", OTHER_PHP_NODE) == 200
        text = alarm(site, lambda: status(site, "a", source) == 429)
        assert "a.example had too many open requests from one php node" in text and "b.example" not in text


def test_a_site_cannot_fill_the_web_node_by_requesting_many_names(site):
    with contextlib.ExitStack() as stack:
        assert [hold(stack, site, name) for name in "abcd" * LIMIT] == [200] * 2 * LIMIT + [429] * 2 * LIMIT
        assert status(site, "a", "127.0.0.20") == status(site, "a", OTHER_PHP_NODE) == 200
        text = alarm(site, lambda: status(site, "a") == 429)
        assert f"{PHP_NODE} is a php node" in text and ".example" not in text, "the requested sites are not to blame"


def test_a_rate_limit_holds_for_a_php_node_and_raises_the_alarm(site):
    """A neighbour could otherwise guess passwords without a limit."""
    assert [status(site, "e", path="/search") for _ in range(2)] == [404, 429]
    assert status(site, "e", "127.0.0.20", "/search") == status(site, "a", path="/search") == 404
    assert "e.example refused a php node for its rate-limit" in alarm(site, lambda: status(site, "e", path="/search") == 429)


def test_only_a_php_nodes_connections_raise_the_alarm():
    def is_closed(source):
        stack.enter_context(socket.create_connection(("127.0.0.1", 80), 60, (source, 0)))  # a request can overtake the tenth, and displace it
        with contextlib.suppress(ConnectionError):
            return not status(front, "b", source)
        return True

    with Front("client-connections = 10\n" + sites(b="")) as front, contextlib.ExitStack() as stack:
        for source in ["127.0.0.20"] * 10 + [PHP_NODE] * 10:
            stack.enter_context(socket.create_connection(("127.0.0.1", 80), 60, (source, 0)))
        text = alarm(front, lambda: is_closed("127.0.0.20") and is_closed(PHP_NODE))
        assert f"{PHP_NODE} is a php node whose sites had too many connections" in text and "127.0.0.20" not in text
