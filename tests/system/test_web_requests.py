"""Ordinary requests that the web server once refused, and the limits that keep one site's requests from stopping another's."""

import contextlib
import hashlib
import http.client
import json
import os
import pathlib
import signal
import socket

import pytest

from front import both_ways
from supervised import wait_for
from web_site import CLUSTER, TELL, put, pytestmark  # noqa: F401

SITES = CLUSTER[:CLUSTER.index("[share a.example]")] + """[share a.example]
address = nfs
port = {port_a}
[share b.example]
address = nfs
port = {port_b}
user = 1001
upload = 1M
rewrite = front-controller
redirect = /kontakt /about#form
redirect = /green /new?x=1#top
[share c.example]
address = nfs
port = {port_c}
front-controllers = /shop/v2
requests = 100000
[share d.example]
address = nfs
port = {port_d}
requests = 40
workers = 2
[share e.example]
address = nfs
port = {port_e}
redirect = /* https://elsewhere.example/*
redirect = former.example e.example
https = redirect
"""

BODY = """<?php
file_put_contents('called', 'x', FILE_APPEND);
echo json_encode([hash_file('sha256', 'php://input'), $_SERVER['CONTENT_LENGTH'], $_SERVER['REMOTE_ADDR'], $_SERVER['HTTPS'] ?? 'off']);
"""


@both_ways
def site(request):
    with request.param(SITES) as running:
        yield running


def test_a_query_may_have_line_breaks_and_a_path_may_not(site):
    assert site.tell("/?q=a%0D%0Ab")["get"] == {"q": "a\r\nb"}
    assert site.ask("/name%0A.txt").status == 400


def test_path_info_may_name_any_file(site):
    put(site, "a.example", "dav.php", TELL)
    for rest in ("/x/.file", "/x/page.php", "/x/page.php.bak"):
        server = site.tell("/dav.php" + rest, host="a.example")["server"]
        assert (server["SCRIPT_NAME"], server["PATH_INFO"]) == ("/dav.php", rest)


def test_a_page_sees_none_of_the_web_servers_own_headers(site):
    assert [name for name in site.tell("/", Site_Spool="a.example 1")["server"] if "SITE_" in name] == []


def test_an_application_in_a_folder_has_its_own_front_controller(site):
    for share in ("b.example", "c.example"):
        for folder in ("blog", "wp-content", "shop/v2"):
            put(site, share, f"{folder}/index.php", TELL)
    for path, script in {"/blog/hello": "/blog/index.php", "/blog/old.php": "/blog/index.php", "/old/page.php": "/index.php",
                         "/wp-content/cache/made.css": "/index.php", "/shop/v2/cart": "/index.php"}.items():
        assert site.tell(path)["server"]["SCRIPT_NAME"] == script, path
    assert site.tell("/shop/v2/cart", host="c.example")["server"]["SCRIPT_NAME"] == "/shop/v2/index.php"
    assert site.ask("/blog/hello", "c.example").status == 404


def test_a_script_of_mode_600_is_run(site):
    put(site, "b.example", "own/page.php", TELL)
    os.chown(site.path("b.example", "own/page.php"), 1001, 1001)
    site.path("b.example", "own/page.php").chmod(0o600)
    assert site.tell("/own/page.php/x")["server"]["SCRIPT_NAME"] == "/own/page.php"


def test_files_have_the_types_of_debians_list(site):
    for name, expected in {"a.ics": "text/calendar", "a.OTF": "font/otf", "a.webmanifest": "application/manifest+json",
                           "a.css": "text/css; charset=utf-8", "a.nobody-knows": "application/octet-stream"}.items():
        put(site, "a.example", name, "x")
        assert site.ask("/" + name, "a.example").getheader("Content-Type") == expected


def test_cookies_may_be_long(site):
    cookie = "; ".join(f"c{number}={'x' * 4000}" for number in range(7))
    assert site.tell("/", Cookie=cookie)["server"]["HTTP_COOKIE"] == cookie


def test_a_redirect_puts_the_query_before_the_fragment(site):
    assert site.ask("/kontakt?utm=1").getheader("Location") == "/about?utm=1#form"
    assert site.ask("/green?utm=1").getheader("Location") == "/new?x=1&utm=1#top"


def test_no_redirect_takes_the_certificate_authority_away(site):
    put(site, ".certificates", "challenge/token", "token.key")
    for host in ("e.example", "former.example"):
        assert site.ask("/name.txt", host).status == 301
        assert site.ask("/.well-known/acme-challenge/token", host).body == b"token.key"


@pytest.mark.parametrize("size", [0, 5, 1 << 20, (1 << 20) + 1, 60 << 20])
def test_a_chunked_upload_arrives_whole_and_with_its_length(site, size):
    """The web server once collected it in memory, which had no room for 60 MiB."""
    put(site, "a.example", "put.php", BODY)
    body = os.urandom(size)
    answer = site.ask("/put.php", "a.example", "PUT", (body[at:at + 100000] for at in range(0, size, 100000)), X_Forwarded_For="203.0.113.7",
                      X_Forwarded_Proto="https")
    assert (answer.status, json.loads(answer.body)) == (200, [hashlib.sha256(body).hexdigest(), str(size), "127.0.0.1", "off"])
    wait_for("nothing of it is left", lambda: not list(site.path("a.example").glob(".uploads/*")))


def test_a_chunked_upload_keeps_what_a_trusted_proxy_says(site):
    put(site, "a.example", "put.php", BODY)
    assert json.loads(site.enter("/put.php", host="a.example", method="PUT", body=iter([b"x"])).body)[2:] == ["203.0.113.7", "on"]


@pytest.mark.parametrize("parts", [12, 40], ids=["cut off", "too large"])
def test_a_page_never_gets_a_part_of_a_chunked_upload(site, parts):
    put(site, "b.example", "put.php", BODY)

    def stored():
        return list(site.path("b.example").glob(".uploads/*"))

    with socket.create_connection(("127.0.0.1", site.port), 60) as connection:
        chunk = b"%x\r\n%s\r\n" % (100000, bytes(100000))
        connection.sendall(b"PUT /put.php HTTP/1.1\r\nHost: b.example\r\nTransfer-Encoding: chunked\r\n\r\n" + chunk * 12)
        wait_for("a part is stored", stored)
        if parts > 12:
            with contextlib.suppress(OSError):
                connection.sendall(chunk * (parts - 12) + b"0\r\n\r\n")
            assert connection.recv(12) == b"HTTP/1.1 413"
    wait_for("the part is removed", lambda: not stored())
    assert not (site.path("b.example") / "called").exists()


@contextlib.contextmanager
def waiting_clients(site, count, request):
    with contextlib.ExitStack() as stack:
        def add():
            stack.enter_context(socket.create_connection(("127.0.0.1", site.port), 60)).sendall(request)
        for _ in range(count):
            add()
        yield add


@pytest.mark.parametrize("count, asked", [
    (48, b"GET /hangs.php HTTP/1.1\r\nHost: d.example\r\n\r\n"),
    (48, b"GET /large.bin HTTP/1.1\r\nHost: d.example\r\n\r\n"),
    (2, b"POST /index.php HTTP/1.1\r\nHost: d.example\r\nContent-Length: 900000\r\n\r\n"),
    (2, b"POST /index.php HTTP/1.1\r\nHost: d.example\r\nTransfer-Encoding: chunked\r\n\r\n"),
], ids=["pages that hang", "slow downloads", "slow uploads", "slow chunked uploads"])
def test_a_site_with_too_many_requests_gets_the_errors_itself(site, count, asked):
    """1,500 clients of one hung site once took all of lighttpd's connections, and the web address moved."""
    put(site, "d.example", "hangs.php", "<?php while (file_exists('hang')) { usleep(50000); clearstatcache(); }")
    put(site, "d.example", "hang", "")
    put(site, "d.example", "large.bin", "")
    os.truncate(site.path("d.example", "large.bin"), 1 << 30)
    with waiting_clients(site, count, asked) as add:
        # Some of them were refused if the requests of the test before still had their places.
        wait_for("the site is full", lambda: site.ask("/name.txt", "d.example").status == 503 or add())
        assert site.front or site.ask("/name.txt", "d.example").getheader("Connection") == "close"
        assert site.tell("/", host="a.example")["script"] == "index.php"
        wait_for("why names it", lambda: "d.example had too many requests" in site.supervised.ctl("why").stdout)
        (site.path("d.example") / "hang").unlink()
    wait_for("it is served again", lambda: site.ask("/", "d.example").status == 200)


def test_no_site_takes_more_than_it_leaves_for_the_others(site):
    with waiting_clients(site, 70, b"POST /index.php HTTP/1.1\r\nHost: c.example\r\nContent-Length: 900000\r\n\r\n"):
        wait_for("the site is full", lambda: site.ask("/name.txt", "c.example").status == 503)
        assert site.ask("/name.txt", "a.example").status == 200
    wait_for("it is served again", lambda: site.ask("/name.txt", "c.example").status == 200)


def test_requests_that_have_ended_do_not_count(site):
    with contextlib.ExitStack() as stack:
        for _ in range(100):
            connection = stack.enter_context(contextlib.closing(http.client.HTTPConnection("127.0.0.1", site.port, timeout=60)))
            connection.request("GET", "/name.txt", headers={"Host": "d.example"})
            assert connection.getresponse().read() == b"d.example"


def test_a_configuration_counts_only_after_lighttpd_has_tried_it(site):
    """700 closed paths once made a pattern that stopped lighttpd on both web nodes."""
    if site.front:
        pytest.skip("the same with nginx in front")
    s = site.supervised
    cluster, template = pathlib.Path(s.config, "cluster.conf"), pathlib.Path(s.config, "services/lighttpd/lighttpd.conf.in")
    running = pathlib.Path(site.place, "lighttpd/lighttpd.conf")
    before, good = running.read_text(), template.read_text()
    template.write_text(good + '$HTTP["url"] =~ "(" { server.tag = "x" }\n')
    for command in (["reload", "--check"], ["reload"]):
        answer = s.ctl(*command)
        assert (answer.returncode, "lighttpd refuses the new configuration" in answer.stdout + answer.stderr) == (1, True), answer
    refusals = s.messages().count("reload refused")
    s.signal(signal.SIGHUP)
    wait_for("the signal's reload is refused too", lambda: s.messages().count("reload refused") > refusals)
    assert running.read_text() == before
    template.write_text(good)
    many = "".join(f"closed = /customers/invoices-of-the-year/folder-number-{number}\n" for number in range(700))
    cluster.write_text(cluster.read_text().replace("[share b.example]\n", "[share b.example]\n" + many))
    assert s.ctl("reload").returncode == 0
    assert s.ctl("restart", "lighttpd").returncode == 0
    assert [site.ask(f"/customers/invoices-of-the-year/folder-number-{number}").status for number in (699, 700)] == [403, 200]
