"""Each static file of a site without `page-cache` cost a new connection to lighttpd, however often it was requested."""

import os
import pathlib
import time

import pytest

import web_site
from front import Front, sites
from supervised import wait_for

pytestmark = web_site.pytestmark
SITES = {"a": "", "b": "rewrite = front-controller\ncache = 24h", "c": "rate-limit = / 20/1h\nrewrite = front-controller"}
PAGE = "<?php header('X-Accel-Expires: 600'); header('X-Accel-Buffering: yes'); file_put_contents('runs.txt', '.', FILE_APPEND); echo uniqid();"


@pytest.fixture(scope="module")
def node():
    front = Front(sites(**SITES))
    front.change("nginx/nginx.conf.in", "inactive=5s", "inactive=1h")  # so that a slow test can look into the cache
    with front:
        yield front


def old_file(node, site, name, text):
    node.file(f"{site}.example", name, text)
    os.utime(node.path(f"{site}.example", name), (1e9, 1e9))


def cached(node):
    """Not the files that nginx is just writing."""
    folder = pathlib.Path(f"{node.place}/proc/{node.supervised.status('nginx')['pid']}/root/tmp/files")
    return [path.read_bytes() for path in folder.iterdir() if not path.suffix]


def is_cached(node, text):
    return any(entry.endswith(text.encode()) for entry in cached(node))


def bodies(node, path, times=16, **how):
    return {node.ask(path, **how).body for _ in range(times)}


def test_a_popular_file_is_kept_for_a_moment_and_only_for_its_site(node):
    old_file(node, "a", "style.css", "of a")
    old_file(node, "b", "style.css", "of b")
    first = node.ask("/style.css")
    wait_for("a copy", lambda: bodies(node, "/style.css") == {b"of b"} and is_cached(node, "of b"))
    assert {**node.ask("/style.css").headers, "Date": ""} == {**first.headers, "Date": ""}
    assert node.ask("/style.css", host="a.example").body == b"of a"
    assert node.ask("/style.css", If_None_Match=first.getheader("ETag")).status == 304
    assert node.ask("/style.css", Range="bytes=3-").body == b"b"
    node.file("b.example", "style.css", "changed")
    wait_for("the change, although browsers may keep it for a day", lambda: bodies(node, "/style.css") == {b"changed"})
    assert not is_cached(node, "changed")


def test_a_page_with_the_name_of_a_file_runs_once_for_each_request(node):
    node.file("b.example", "index.php", PAGE)
    assert len(bodies(node, "/captcha.png")) == len(node.path("b.example", "runs.txt").read_text()) == 16


def test_each_request_counts_once_for_the_rate_limit(node):
    old_file(node, "c", "limited.css", "limited")
    statuses = [node.ask(path, host="c.example").status for path in ["/page.png"] * 4 + ["/limited.css"] * 17]
    assert statuses == [200] * 20 + [429]


def test_a_stranger_cannot_flood_the_cache(node):
    old_file(node, "b", "large.bin", "l" * 140000)
    old_file(node, "b", "flood.bin", "f" * 120000)
    bodies(node, "/large.bin")
    begun = int(time.time())
    for number in range(60):
        bodies(node, f"/flood.bin?{number}", 4)
    seconds = int(time.time()) - begun + 2
    assert sum(map(len, cached(node))) < seconds << 20 and not is_cached(node, "lll")
