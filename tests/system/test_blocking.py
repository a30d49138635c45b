"""A crawler with a new address for each request passed `rate-limit`, and nothing could refuse it."""

import os
import socket
import subprocess

import pytest

from front import Front, sites
from supervised import BINARY, wait_for
from web_site import pytestmark  # noqa: F401

HOSTILE = "x\\$1;}.*{"
IN_FILE = HOSTILE.replace("{", "{{").replace("}", "}}")  # Front formats the file
TOP = "block = 198.51.100.0/24, 2001:db8:bad::/48\nblock-agent = EvilBot\nblock-query = everywhere=\n"
OWN = f"block = 203.0.113.66 127.0.0.20 127.0.0.2\nblock-agent = WordPress 'Old Browser/1.0' '{IN_FILE}'\nblock-query = filter_color\n"
CACHED = "page-cache = 1h\n"
PATHS = "/", "/name.txt", "/missing"


@pytest.fixture(scope="module")
def node():
    with Front(TOP + sites(a=CACHED + OWN, b=CACHED, c=OWN)) as front:
        yield front


def ask(node, site, path="/", client="203.0.113.1", **how):
    """Through the trusted proxy."""
    return node.ask(path, f"{site}.example", source="127.0.0.9", X_Forwarded_For=client, **how)


def blocked_at(node, path="/", **how):
    return "".join(site for site in "abc" if ask(node, site, path, **how).status == 403)


def wait_for_hit(node, site):
    wait_for("a hit", lambda: ask(node, site).getheader("X-Page-Cache") == "hit")


@pytest.mark.parametrize("how, expected", [
    ({}, ""), ({"client": "198.51.100.9"}, "abc"), ({"client": "::ffff:198.51.100.9"}, "abc"), ({"client": "2001:db8:bad:1::1"}, "abc"),
    ({"client": "198.51.101.9"}, ""), ({"client": "203.0.113.66"}, "ac"), ({"client": "203.0.113.1, 203.0.113.66, 192.0.2.1"}, "ac"),
    ({"client": "203.0.113.66, 203.0.113.1"}, ""), ({"User_Agent": "Mozilla/5.0 (compatible; evilbot/2.1)"}, "abc"),
    ({"User_Agent": "an Old Browser/1.0"}, "ac"), ({"User_Agent": "Old Browser/1x0"}, ""), ({"User_Agent": HOSTILE}, "ac"),
    ({"User_Agent": "EvilBot" + "x" * 9000}, "abc"), ({"client": "203.0.113.66", "method": "POST", "body": b"x"}, "ac")])
def test_a_block_holds_for_pages_cached_pages_and_files(node, how, expected):
    for site in "ab":
        wait_for_hit(node, site)
    assert [blocked_at(node, path, **how) for path in PATHS] == [expected] * len(PATHS)


def test_a_query_is_blocked_and_a_path_is_no_query(node):
    assert [blocked_at(node, path) for path in ("/?a=1&Filter_Color=red", "/name.txt?everywhere=1", "/filter_color?a")] == ["ac", "abc", ""]


def test_a_refusal_is_logged_and_no_proxy_stores_it(node):
    refused = ask(node, "c", "/?refused", "203.0.113.66")
    assert (refused.status, refused.getheader("Cache-Control")) == (403, "no-store")
    wait_for("the log", lambda: any('?refused HTTP/1.1" 403' in file.read_text() for file in node.path("c.example").glob(".logs/*")))


def test_a_blocked_client_cannot_name_another_address(node):
    for named in ("203.0.113.1", "127.0.0.2"):
        assert node.ask("/", "a.example", source="127.0.0.20", X_Forwarded_For=named).status == 403


def test_the_sites_own_requests_and_a_certificate_authority_pass(node):
    assert node.ask("/", "c.example", source="127.0.0.2", User_Agent="WordPress/6.9").status == 200
    token = "/.well-known/acme-challenge/token"
    (node.path("c.example", ".well-known/acme-challenge") / "token").write_text("proof")
    assert ask(node, "c", token, "198.51.100.9").body == b"proof"
    for path in (f"{token}/../../../index.php", f"/index.php?{token}", f"{token}.php"):
        assert blocked_at(node, path, client="198.51.100.9") == "abc"


def test_the_first_block_restarts_nothing_and_keeps_downloads_and_cached_pages():
    with Front(sites(a=CACHED, b=CACHED, c="")) as node, socket.create_connection(("127.0.0.1", 80)) as download:
        node.file("a.example", "large.bin", "")
        os.truncate(node.path("a.example", "large.bin"), 32 << 20)
        download.sendall(b"GET /large.bin HTTP/1.0\r\nHost: a.example\r\n\r\n")
        wait_for_hit(node, "a")
        pids = [node.supervised.status(name)["pid"] for name in ("nginx", "lighttpd")]
        for top, own, expected in (("", "block = 203.0.113.66", "a"), ("block = 203.0.113.64/30\n", "", "abc"), ("", "", "")):
            node.reload(top + sites(a=CACHED + own, b=CACHED, c=""))
            wait_for("the new rules", lambda: blocked_at(node, client="203.0.113.66") == expected)  # noqa: B023
            assert ask(node, "a").getheader("X-Page-Cache") == "hit"
        assert pids == [node.supervised.status(name)["pid"] for name in ("nginx", "lighttpd")]
        assert sum(map(len, iter(lambda: download.recv(1 << 20), b""))) > 32 << 20


@pytest.mark.parametrize("line, expected", [
    ("block = example.org", "addresses or networks"), ("block = 192.0.2.1/33", "addresses or networks"),
    ("block = ::ffff:192.0.2.1", "without ::ffff:"),
    ("block = 255.255.255.255", "address of a client"), ("block-agent = Mozilla/5.0 (compatible; EvilBot)", "ordinary browsers"),
    ("block-agent = safari", "ordinary browsers"), ("block-query = s=", "3 to 200"), ("block-query = " + "x" * 201, "3 to 200")])
def test_a_wrong_value_is_named_with_its_line(tmp_path, line, expected):
    text = "front-proxy = yes\n" + sites(a=line)
    (tmp_path / "cluster.conf").write_text(text)
    done = subprocess.run([BINARY, "check", tmp_path], capture_output=True, text=True, check=False)
    assert done.returncode == 1 and f"cluster.conf:{len(text.splitlines())}: " in done.stderr and expected in done.stderr, done
