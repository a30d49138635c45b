"""What a client can make a web node hold is limited."""

import contextlib
import itertools
import pathlib
import socket
import struct
import subprocess

import pytest

import web_site
from front import Front, sites
from supervised import children_of_all, wait_for

pytestmark = web_site.pytestmark
HEADERS, SETTINGS, END_STREAM, END_HEADERS, INITIAL_WINDOW, STATUS_200 = 1, 4, 1, 4, 4, 0x88  # HTTP/2
CROWDED, NODE_LIMIT = 100, 120


def frame(kind, flags, stream, body):
    return struct.pack(">xHBBI", len(body), kind, flags, stream) + body


def stall(stack, host, path="/script.js"):
    """An HTTP/2 client that takes no byte of the body. Returns whether the response stays open."""
    connection = stack.enter_context(socket.create_connection(("127.0.0.1", 80), 60))
    fields = {":method": "GET", ":scheme": "http", ":authority": host, ":path": path, "accept-encoding": "gzip, br"}
    block = "".join(f"\0{len(name):c}{name}{len(value):c}{value}" for name, value in fields.items()).encode()
    connection.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(SETTINGS, 0, 0, struct.pack(">HI", INITIAL_WINDOW, 0)) +
                       frame(HEADERS, END_STREAM | END_HEADERS, 1, block))
    with connection.makefile("rb") as stream:
        while True:
            length, kind, flags, _ = struct.unpack(">xHBBI", stream.read(9))
            body = stream.read(length)
            if kind == HEADERS:
                assert (body[0] == STATUS_200) != bool(flags & END_STREAM), "only a request that counts may stay open"
                return body[0] == STATUS_200


@pytest.fixture(scope="module")
def small_node():
    front = Front(sites(a="requests = 16", b="", c="page-cache = 1h\npage-cache-size = 2M", d="", e=""))
    front.change("nginx/nginx.conf.in", "%{front.busy}", "..")
    front.change("nginx/sites.conf.in", "%{front.crowded}", "." * len(str(CROWDED)))
    front.change("nginx/sites.conf.in", "%{front.requests}", str(NODE_LIMIT))
    with front:
        for name in "abcde":
            front.file(f"{name}.example", "script.js", "\n".join(map(str, range(50000))))
        yield front


@pytest.fixture
def node(small_node):
    """Without the clients of the test before."""
    assert small_node.supervised.ctl("restart", "nginx").returncode == 0
    return small_node


def nginx_kib(node):
    workers = children_of_all()[node.supervised.outside(node.supervised.status("nginx")["pid"])]
    return sum(int(pathlib.Path(f"/proc/{pid}/status").read_text().partition("RssAnon:")[2].split()[0]) for pid in workers)


def test_slow_readers_count_for_requests(node):
    """lighttpd is done with such a request at once, so it once counted for nothing."""
    with contextlib.ExitStack() as stack:
        assert not stall(stack, "a.example", "/%")
        assert sum(stall(stack, "a.example", "/name.txt") for _ in range(32)) == 16
        assert [node.ask("/name.txt", host).status for host in ("a.example", "b.example")] == [503, 200]
        wait_for("the alarm", lambda: "a.example had too many requests" in node.supervised.ctl("why").stdout)
    wait_for("it is served again", lambda: node.ask("/name.txt", "a.example").status == 200)


def test_a_crowd_of_slow_readers_is_cheap_and_leaves_room_for_other_sites(node):
    """Each one once kept 700 KiB, and nothing limited their number."""
    with contextlib.ExitStack() as stack:
        assert all(stall(stack, "b.example") for _ in range(10))
        before = nginx_kib(node)
        assert all(stall(stack, "b.example") for _ in range(50))
        each = (nginx_kib(node) - before) / 50
        print(each, "KiB each")
        assert each < 256  # budget.c
        assert node.ask("/script.js", Accept_Encoding="gzip, br").getheader("Content-Encoding") == "gzip"
        held = [sum(stall(stack, f"{name}.example", "/name.txt") for _ in range(60)) for name in "bde"]
        assert held[1] == 8 and 60 + sum(held) == NODE_LIMIT
        assert node.ask("/", "alive.invalid").status == 200


def test_one_client_cannot_fill_the_node():
    """lighttpd is done with these requests at once. Only nginx can count them."""
    front = Front("client-requests = 10\n" + sites(**dict.fromkeys("abcde", "")))
    front.change("nginx/sites.conf.in", "%{front.requests}", "20")
    with front, contextlib.ExitStack() as stack:
        assert sum(stall(stack, f"{name}.example", "/name.txt") for name in "abcde" * 5) == 10
        assert [front.ask("/name.txt", source=source).status for source in ("127.0.0.1", "127.0.0.20")] == [429, 200]


def test_one_client_cannot_fill_the_node_with_headers_that_never_end():
    """nginx counts a request only when it has its headers."""
    def is_served(source):
        with contextlib.suppress(ConnectionError):
            return front.ask("/name.txt", source=source).status == 200

    def hold(source, port):
        connection = stack.enter_context(socket.create_connection(("127.0.0.1", port), 60, (source, 0)))
        with contextlib.suppress(ConnectionError):
            connection.sendall(b"GET / HTTP/1.1\r\nHost: b" if port == 80 else b"\x16\x03\x01")

    front = Front("client-connections = 10\n" + sites(b=""))
    front.change("nginx/nginx.conf.in", "%{front.connections}", "64")
    front.change("nginx/nginx.conf.in", "%{front.workers}", "1")
    front.change("nginx/nginx.conf.in", "client_header_timeout 20s", "client_header_timeout 1h")
    with front:
        with contextlib.ExitStack() as stack:
            for source, port in [*[("127.0.0.20", 80), ("127.0.0.20", 443)] * 50, *[("127.0.0.9", 80)] * 15]:  # the last is a trusted-proxy
                hold(source, port)
            assert [is_served(f"127.0.0.{n}") for n in (20, 21, 9)] == [None, True, True]
        wait_for("it is served again", lambda: is_served("127.0.0.20"))
        server = front.tell("/")["server"]
        assert (server["SERVER_ADDR"], server["SERVER_PORT"]) == ("127.0.0.1", "80")
        assert front.supervised.ctl("restart", "nginx").returncode == 0
        assert {"0.0.0.0%lo:82", "0.0.0.0%lo:83"} <= set(subprocess.check_output(["ss", "-ltn"], text=True).split())


def test_purged_pages_count_until_their_readers_leave(node):
    node.file("c.example", "large.php", "<?php header('Content-Type: image/png'); echo random_bytes(500000);")
    paths = (f"/large.php?{number}" for number in itertools.count())
    folder = node.in_run("page-cache/c.example")

    def fetch(path):
        return node.ask(path, "c.example", Accept_Encoding="br").getheader("X-Page-Cache")

    with contextlib.ExitStack() as stack:
        for path in itertools.islice(paths, 3):
            wait_for("a hit", lambda path=path: fetch(path) == "hit")
            assert stall(stack, "c.example", path)
            node.in_run("page-cache-purge/c.example").touch()
            wait_for("the purge", lambda: not list(folder.iterdir()))
        assert fetch(next(paths)) == "pass: full"
    wait_for("room", lambda: fetch(next(paths)) == "miss")


def test_a_site_whose_pages_cannot_be_counted_stores_none(node):
    """A failed watch was only logged, and the page then counted for nothing."""
    paths = (f"/name.txt?{number}" for number in itertools.count())
    page = node.in_run("page-cache/c.example/unreadable")

    def fetch():
        return node.ask(next(paths), "c.example").getheader("X-Page-Cache")

    node.in_run("page-cache-purge/c.example").touch()
    wait_for("another alarm, which once hid this one", lambda: "web1 confirms no purge" in node.supervised.ctl("why").stdout)
    assert fetch() == "miss"
    page.with_name("new").write_bytes(bytes(100000))
    page.with_name("new").chmod(0)
    page.with_name("new").rename(page)
    wait_for("nothing is stored", lambda: fetch() == "pass: full")
    wait_for("the alarm", lambda: "the pages of c.example cannot be counted" in node.supervised.ctl("why").stdout)
    page.unlink()
    assert fetch() == "pass: full"
    assert node.supervised.ctl("restart", "page-cache").returncode == 0
    assert fetch() == "miss"


def test_long_headers_make_no_long_line_in_the_log(node):
    """One such request once stopped the site's log."""
    text = "\xe4" * 15000
    node.ask("/?" + "q" * 15000, "e.example", Referer=text, User_Agent=text)
    node.ask("/name.txt?after", "e.example")

    def log():
        return "".join(file.read_text() for file in node.path("e.example").glob(".logs/*"))

    wait_for("the next line", lambda: '?after HTTP/1.1" 200 9 "-" "-"\n' in log())
    assert 'q... HTTP/1.1"' in log() and max(map(len, log().splitlines())) < 10000


def test_an_alarm_says_that_lines_of_a_log_were_lost(node):
    node.ask("/name.txt", "c.example")
    wait_for("its log", node.in_run("access-log/c.example").exists)
    assert node.supervised.ctl("stop", "access-logs").returncode == 0
    with open(node.in_run("access-log/c.example"), "ab") as log:
        log.write((b"x" * 4000 + b"\n") * 2500)
    node.supervised.ctl("start", "access-logs")
    wait_for("the alarm", lambda: "lines of c.example were lost" in node.supervised.ctl("why").stdout)


def test_a_flooded_log_takes_no_room_from_the_others(node):
    """Only the service that stores the lines limited them, and only between its waits. The logs share their memory with the cached pages."""
    flooded, quiet = (node.in_run(f"access-log/{name}.example") for name in "db")
    assert node.supervised.ctl("stop", "access-logs").returncode == 0
    node.ask("/name.txt?kept", "b.example")
    for _ in range(2200):
        node.ask("/name.txt?" + "q" * 3000, "d.example", Referer="\xe4" * 2000, User_Agent="\xe4" * 2000)
    wait_for("the alarm", lambda: "web-limit: d.example had more requests than its access log" in node.supervised.ctl("why").stdout)
    assert flooded.stat().st_blocks * 512 <= 16 << 20 < flooded.stat().st_size and b"?kept" in quiet.read_bytes()
    node.ask("/name.txt?after", "d.example")
    node.supervised.ctl("start", "access-logs")
    wait_for("the next line", lambda: any("?after" in file.read_text() for file in node.path("d.example").glob(".logs/*")))
