"""The headers and statuses of services/web/README.md. A client's Site-Fetch once spent the cache's budget for compression."""

import pathlib
import re

import pytest

import web_site
from front import Front, sites
from supervised import TOP

pytestmark = web_site.pytestmark
NAME = r"\bSite-[A-Z][a-z]+(?:-[A-Z][a-z]+)*"
LISTED = set(re.findall(NAME, pathlib.Path(TOP, "services/web/README.md").read_text("utf-8")))
FORGED = {"Site-Name": "c.example", "Site-Client": "192.0.2.1 1 https 192.0.2.2 443 v2 file", "Site-Fetch": "abc123", "Site-Password": "0",
          "Site-Rules": "name=c.example", "Site-Spool": "c.example 1", "Site-Placed": "yes"}
PAGE = """<?php
file_put_contents('runs.txt', 'x', FILE_APPEND);
foreach (['Type', 'Cache-Control', 'Page', 'User'] as $name) header("Site-$name: forged");
header('X-Accel-Redirect: /name.txt');
http_response_code((int)($_GET['status'] ?? 200));
echo 'page';"""


@pytest.fixture(scope="module")
def node():
    with Front(sites(a="", b="page-cache = 1h", c="")) as front:
        yield front


def test_the_page_lists_every_header():
    files = [path for folder in ("services/web", "image/root/web", "image/apache") for path in pathlib.Path(TOP, folder).rglob("*")
             if path.suffix in (".c", ".in", ".lua")]
    assert {name for path in files for name in re.findall(NAME, path.read_text("utf-8"))} == LISTED


@pytest.mark.parametrize("host", ["a.example", "b.example"])
@pytest.mark.parametrize("method", ["GET", "POST"])
def test_a_clients_headers_change_nothing(node, host, method):
    assert node.ask("/", host, **{"Site-Forwarded": f"{'0' * 32} 192.0.2.1 https"}).status == 503
    server = node.tell("/", host=host, method=method, **(dict.fromkeys(LISTED - {"Site-Forwarded"}, "1") | FORGED))["server"]
    assert (server["DOCUMENT_ROOT"], server["REMOTE_ADDR"], server["REQUEST_SCHEME"]) == (f"/srv/{host}", "127.0.0.1", "http")
    assert not {"PAGE_CACHE_FETCH", "PAGE_CACHE_PASS", "PAGE_CACHE_OUTDATED"} & set(server)


@pytest.mark.parametrize("host", ["a.example", "b.example"])
def test_a_pages_headers_and_statuses_do_not_command_nginx(node, host):
    node.file(host, "forge.php", PAGE)
    for runs, status in enumerate((200, 421, 597, 598, 599), 1):
        response = node.ask(f"/forge.php?status={status}", host)
        assert (response.status, response.body) == (500 if status > 590 and host == "b.example" else status, b"page")
        assert "forged" not in str(response.headers) and node.path(host, "runs.txt").read_text() == "x" * runs
