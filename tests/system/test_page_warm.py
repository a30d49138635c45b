"""The spare web node took over with an empty cache, so all clients waited for PHP at once. The test plays the other node."""

import select
import socket

import pytest

import web_site
from cached_pages import WEB2
from front import Front, sites
from supervised import wait_for

pytestmark = web_site.pytestmark
PAGE = "<?php file_put_contents('runs.txt', \"$_SERVER[REMOTE_ADDR] $_SERVER[REQUEST_URI]\\n\", FILE_APPEND); echo 'page';"


@pytest.fixture
def node():
    front = Front(sites(a="", b="page-cache = 1h").replace("127.0.0.1/", "127.0.0.6/").replace("127.0.0.2/", "127.0.0.1/") + WEB2)
    front.change("php-cgi/php-cgi@", "%{addresses.web}", "127.0.0.1")
    front.change("wake/wake", "%{addresses.web}", "127.0.0.1")
    front.change("page-cache/page-warm", "127.0.0.5", "%{addresses.web}")  # as shipped
    with front:
        front.file("b.example", "page.php", PAGE)
        yield front


def test_a_page_with_hits_on_one_node_is_cached_on_the_other(node):
    def result(path):
        return node.ask(path, source="127.9.0.1", Accept_Encoding="gzip, br").getheader("X-Page-Cache")

    with socket.socket(type=socket.SOCK_DGRAM) as peer, socket.socket(type=socket.SOCK_DGRAM) as stranger:
        peer.bind(("127.0.0.5", 497))
        stranger.bind(("127.9.0.2", 497))
        wait_for("a sample", lambda: [result(path) for path in ("/name.txt", "/page.php?here") * 9] and select.select([peer], [], [], 0)[0])
        sample, sender = peer.recvfrom(2000)
        stranger.sendto(sample.replace(b"here", b"stranger"), sender)
        for query in (b"x HTTP/1.1\r\nCookie: a", b"x" * 3000, b"there"):
            peer.sendto(sample.replace(b"here", query), sender)
    runs = node.path("b.example", "runs.txt")
    wait_for("the request", lambda: "there" in runs.read_text())
    assert result("/page.php?there") == "hit"
    assert set(runs.read_text().splitlines()) == {"127.9.0.1 /page.php?here", "127.9.0.1 /page.php?there"}
    log = wait_for("the client's line", lambda: "there" in (text := node.supervised.ctl("log", "access-logs").stdout) and text)
    assert "page-warm" not in log


def test_slow_sites_do_not_keep_another_one_cold(node):
    """One after the other, they would take two minutes."""
    node.file("a.example", "slow.php", "<?php sleep(600);")
    with socket.socket(type=socket.SOCK_DGRAM) as peer:
        peer.bind(("127.0.0.5", 497))
        for site, request in [*((f"slow{n}", f"a.example /slow.php?{n}") for n in range(12)), ("b.example", "b.example /page.php")]:
            peer.sendto(f"<190> hit: {site} 127.9.0.1 http identity, {request}".encode(), ("127.0.0.1", 497))
    wait_for("the request", node.path("b.example", "runs.txt").exists)
    node.supervised.ctl("kill", "php-cgi@a.example", "KILL")
