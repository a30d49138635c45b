"""What no client gets from the real lighttpd, and what one site cannot do to another through it.

A link once gave away a neighbour's files and TLS key, and /%E4 behind any path switched every guard off.
"""

import contextlib
import os
import random
import socket
import struct
import subprocess
import sys
import urllib.parse

import pytest

import sandboxed_site
from front import Front, both_ways
from supervised import wait_for
from web_site import CLUSTER, TELL, Site, put, pytestmark  # noqa: F401

SITES = CLUSTER[:CLUSTER.index("[share a.example]")] + """[share a.example]
address = nfs
port = {port_a}
[share b.example]
address = nfs
port = {port_b}
user = 1001
names = shop.example
rewrite = front-controller
closed = /closed /deep/er *.sql composer.json /exports/*.csv /logs/**/today
no-php = /uploads
password = /members /.members
password = /board /.board
redirect = /sale /offers 302
[share c.example]
address = nfs
port = {port_c}
password = / /.members
rewrite = front-controller
redirect = /old/* https://elsewhere.example/*
[share d.example]
address = nfs
port = {port_d}
closed = /
[share e.example]
address = nfs
port = {port_e}
root = /current/public
no-php = /
"""

SECRET = "MARKER"
PAGE = "<?php echo 'MARK', 'ER'; // MARKER"
GUARDED = {
    "closed/plain.txt": SECRET, "closed/page.php": PAGE, "closed/index.html": SECRET, "closed/pl\udce4ne.txt": SECRET, "deep/er/x.txt": SECRET,
    "members/plain.txt": SECRET, "members/page.php": PAGE, "members/index.php": PAGE, "members/pl\udce4ne.txt": SECRET,
    "uploads/page.php": PAGE, "uploads/2024/index.php": PAGE, "uploads/tool.phar": SECRET,
    ".env": SECRET, ".git/config": SECRET, "app/.hidden/page.php": PAGE,
    "dump.sql": SECRET, "app/OLD.SQL": SECRET, "app/composer.json": SECRET, "exports/all.csv": SECRET, "logs/today": SECRET, "logs/a/b/today": SECRET,
    **dict.fromkeys(("wp-config.php.bak", "wp-config.php~", "wp-config.php.old", "wp-config.php.save", "wp-config.php_2024", "#wp-config.php#",
                     "wp-config.phpold", "wp-config.php.txt", "OLD.PHP", "view.phtml", "page.php5", "config.inc", "config.inc.bak"), PAGE),
}
OPEN = ("closedown.txt", "deep/x.txt", "app/sql.txt", "exports/2024/all.csv", "logs/a/today.txt", "uploads/photo.txt", "mode.php.js", "tool.phar",
        "acme.inc-report.docx", "www.phpbb.example.zip", ".well-known/security.txt", "gr\udcfcn.txt", "100%.txt", "why?.txt", "a&b (1).txt")
ANNA, BERT = (name + ":{SHA}5en6G6MezRroT3XKqkdPOmY/BfQ=" for name in ("anna", "bert"))  # secret


def link(site, share, name, target):
    path = site.path(share) / name
    path.parent.mkdir(parents=True, exist_ok=True)
    path.unlink(missing_ok=True)
    path.symlink_to(site.inside(target))


def url(name):
    return "/" + urllib.parse.quote(os.fsencode(name))


def fill(site):
    for name, content in {**GUARDED, **dict.fromkeys(OPEN, "open"), ".members": ANNA, ".board": BERT}.items():
        put(site, "b.example", name, content)
    wait_for("the passwords are read", lambda: site.enter("/members/plain.txt", "anna:secret").status == 200)


@both_ways
def site(request):
    with request.param(SITES) as running:
        fill(running)
        yield running


def by_http1(site, host, target):
    """All that comes back. The client is a trusted proxy that speaks TLS, so a password is asked for."""
    with socket.create_connection(("127.0.0.1", site.port), 60, ("127.0.0.9", 0)) as connection:
        connection.sendall(b"GET %s HTTP/1.1\r\nHost: %s\r\nX-Forwarded-For: 203.0.113.7\r\nX-Forwarded-Proto: https\r\n"
                           b"Site-Rules: name=b.example port=1 requests=9 root=\r\nSite-Password: 7\r\nConnection: close\r\n\r\n" % (target, host))
        return connection.makefile("rb").read()


def by_http2(site, host, target):
    """The DATA frames of the response."""
    def frame(kind, flags, stream, payload):
        return struct.pack(">I", len(payload))[1:] + struct.pack(">BBI", kind, flags, stream) + payload

    def text(value):
        size, more = len(value), b""
        if size >= 127:
            more, size = bytes([(size - 127) & 127 | 128, (size - 127) >> 7]), 127
        return bytes([size]) + more + value

    headers = {b":method": b"GET", b":scheme": b"http", b":authority": host, b":path": target,
               b"x-forwarded-for": b"203.0.113.7", b"x-forwarded-proto": b"https"}
    with socket.create_connection(("127.0.0.1", site.port), 60, ("127.0.0.9", 0)) as connection:
        connection.sendall(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n" + frame(4, 0, 0, b"") +
                           frame(1, 5, 1, b"".join(b"\0" + text(name) + text(value) for name, value in headers.items())))
        stream, body = connection.makefile("rb"), b""
        while len(head := stream.read(9)) == 9:
            payload = stream.read(int.from_bytes(head[:3], "big"))
            body += payload if head[3] == 0 else b""
            if head[3] in (3, 7) or head[3] in (0, 1) and head[4] & 1:
                break
        return body


def spell(chance, name):
    """One of the many ways to ask for a file."""
    def letter(byte):
        plain = bytes([byte]) if byte > 127 or chr(byte).isalnum() or chr(byte) in "._-~" else b"%%%02X" % byte
        return chance.choices([plain, b"%%%02X" % byte, b"%%%02x" % byte, plain.swapcase()], [40, 3, 3, 1])[0]

    slashes = [b"/"] * 12 + [b"//", b"/./", b"/x/../", b"%2F", b"/%2e/", b"/x/%2e%2e/", b"/%E4/../", b"/index.php/../", b"\\", b"/;/"]
    endings = [b""] * 8 + [b"/", b"/.", b"/x", b"/%E4", b"/\xe4", b"/%FF", b"/%C0%AF", b"/x.php", b"/x.css", b"/board", b"/%E4/..", b"%00",
                           b"%00.css", b"%0A", b"%20", b".", b"?", b"?%E4", b"?x=%0D%0A", b"#x", b";x", b"/../%E4/.."]
    parts = os.fsencode(name).split(b"/")
    if parts[-1].startswith(b"index.") and chance.random() < 0.5:
        parts[-1] = b""
    return b"/" + b"".join(chance.choice(slashes) + b"".join(map(letter, part)) for part in parts).removeprefix(b"/") + chance.choice(endings)


@pytest.mark.parametrize("ask", [by_http1, by_http2])
def test_no_spelling_of_a_guarded_path_is_served(site, ask):
    seed = int(os.environ.get("SEED", 1))
    chance = random.Random(seed)
    hosts = [b"b.example", b"B.EXAMPLE", b"b.example.", b"b.example:80", b"www.b.example", b"shop.example"]
    requests = [(chance.choice(hosts), spell(chance, name)) for name in GUARDED for _ in range(60)]
    served = [(host, target) for host, target in requests if SECRET.encode() in ask(site, host, target)]
    assert served == [], f"SEED={seed}"
    # These spellings do lead to files.
    assert sum(ask(site, chance.choice(hosts), spell(chance, "deep/x.txt")).endswith(b"open") for _ in range(60)) >= 10


def test_what_only_looks_like_a_guarded_file_is_served(site):
    assert [name for name in OPEN if site.ask(url(name)).body != b"open"] == []


def test_the_pages_of_an_application_are_guarded_in_any_case_of_letters(site):
    expected = {"/Closed/page": 403, "/index.php/CLOSED/x": 403, "/MEMBERS/page": 401, "/index.php/Members": 401, "/members%E4": 200}
    for path, status in expected.items():
        assert site.enter(path).status == status, path


def test_the_password_of_one_part_opens_no_other_part(site):
    """The longest path counted, also one that the client had appended to a script's name."""
    put(site, "b.example", "board/page.php", PAGE)
    put(site, "b.example", "board/index.php", PAGE)
    wait_for("the passwords are read", lambda: site.enter("/board/page.php", "bert:secret").body == b"MARKER")
    for path in ("/board/page.php", "/board/page.php/members", "/board/index.php/members"):
        assert site.enter(path, "anna:secret").status == 401, path


def test_a_whole_site_can_be_closed_or_kept_from_php(site):
    put(site, "e.example", "releases/1/public/page.php", PAGE)
    put(site, "e.example", "releases/1/public/index.html", "open")
    link(site, "e.example", "current", "releases/1")
    assert [site.ask(path, "d.example").status for path in ("/", "/name.txt", "/index.php")] == [403] * 3
    assert (site.ask("/page.php", "e.example").status, site.ask("/", "e.example").body) == (403, b"open")


def test_the_path_of_a_certificate_authority_gives_tokens_and_nothing_else(site):
    put(site, ".certificates", "challenge/token", "token.key")
    put(site, "c.example", ".well-known/acme-challenge/page.php", PAGE)
    link(site, "c.example", ".well-known/acme-challenge/linked", "../../name.txt")
    for host in ("c.example", "d.example"):
        assert site.ask("/.well-known/acme-challenge/token", host).body == b"token.key"
    for name, status in {"x?p=7": 404, "linked": 404, "page.php": 401, "x/y": 401, "": 401}.items():
        assert site.enter(f"/.well-known/acme-challenge/{name}", host="c.example").status == status, name


def test_a_link_gives_nothing_from_outside_its_site(site):
    outside = site.in_run("passwords/key.pem")
    outside.write_text(SECRET)
    put(site, "b.example", "settings.txt", SECRET)
    neighbour = site.path("b.example")
    for name, target in {"relative.txt": "../b.example/settings.txt", "absolute.txt": neighbour / "settings.txt", "key.txt": outside,
                         "folder": "../b.example", "up": "..", "twice.txt": "relative.txt", "loop.txt": "loop.txt",
                         "listing/index.html": neighbour / "settings.txt", "404.html": outside, "403.html": outside}.items():
        link(site, "a.example", name, target)
    for path in ("/relative.txt", "/absolute.txt", "/key.txt", "/folder/settings.txt", "/up/b.example/settings.txt", "/twice.txt", "/loop.txt",
                 "/listing/", "/missing.txt"):
        answer = site.ask(path, "a.example")
        assert (answer.status in (403, 404), SECRET.encode() in answer.body) == (True, False), path


def test_links_inside_a_site_are_followed(site):
    put(site, "e.example", "shared/storage/picture.txt", "a picture")
    put(site, "e.example", "shared/missing.html", "our own words")
    for number in (2, 3):
        put(site, "e.example", f"releases/{number}/public/release.txt", str(number))
        link(site, "e.example", f"releases/{number}/public/storage", site.path("e.example") / "shared/storage")
        link(site, "e.example", f"releases/{number}/public/404.html", "../../../shared/missing.html")
        link(site, "e.example", f"releases/{number}/public/index.htm", "release.txt")
        link(site, "e.example", "current", f"releases/{number}")
        got = [site.ask(path, "e.example").body for path in ("/release.txt", "/", "/storage/picture.txt", "/nothing")]
        assert got == [b"%d" % number, b"%d" % number, b"a picture", b"our own words"]


def test_a_link_does_not_lead_around_a_guard(site):
    for target, status in {".env": 403, "closed/plain.txt": 403, "members/plain.txt": 401, "members/page.php": 403, "index.php": 403}.items():
        link(site, "b.example", "shortcut.txt", target)
        assert site.enter("/shortcut.txt").status == status, target
    link(site, "b.example", "shortcut.php", "uploads/page.php")
    assert site.ask("/shortcut.php").status == 403


def test_a_pipe_in_a_site_does_not_stop_the_web_server(site):
    for name in ("pipe.txt", "pipes/index.html", "413.html"):
        path = site.path("b.example") / name
        path.parent.mkdir(exist_ok=True)
        os.mkfifo(path)
    assert [site.ask(path).status for path in ("/pipe.txt", "/pipes/")] == [403, 403]
    assert site.ask("/", method="POST", Content_Length=str(1 << 40)).status == 413


SWAP = """
import ctypes, os
os.chdir("/srv/a.example")
os.symlink("/srv/b.example", "other")
exchange = ctypes.CDLL(None).renameat2
print(flush=True)
while True:
    exchange(-100, b"folder", -100, b"other", 2)
"""
ASK_OFTEN = """
import http.client
connection, bodies = http.client.HTTPConnection("127.0.0.1", timeout=60), set()
for number in range(3000):
    connection.request("GET", f"/folder/{number % 300}.txt", headers={"Host": "a.example"})
    bodies.add(connection.getresponse().read()[:6])
print(b" ".join(bodies).decode())
"""


def test_a_link_that_is_swapped_in_after_the_check_is_stopped_by_the_kernel():
    """The mount has nosymfollow, as share@ gives it on web nodes (tests/vm/test_3_neighbours.py)."""
    pages = {f"srv/{folder}/{number}.txt": text for folder, text in (("a.example/folder", "mine"), ("b.example", SECRET)) for number in range(300)}
    with sandboxed_site.site(pages) as s:
        s.wait_state("lighttpd", "ready")
        assert s.in_network("mount", "-o", "remount,bind,nosymfollow", "/srv").returncode == 0
        assert s.ctl("restart", "lighttpd").returncode == 0
        enter = ["nsenter", "--mount", f"--target={s.main_pid()}", sys.executable, "-c", SWAP]
        with subprocess.Popen(enter, stdout=subprocess.PIPE) as swapper, contextlib.ExitStack() as end:
            end.callback(swapper.kill)
            swapper.stdout.readline()
            bodies = s.in_network(sys.executable, "-c", ASK_OFTEN).stdout.split()
    assert "mine" in bodies and SECRET not in bodies


@pytest.mark.parametrize("web", [Site, Front])
def test_redirects_and_headers_hold(web):
    cluster = CLUSTER.replace("cache = 1h\n", "cache = 1h\nhsts = 1\n").replace("balance = sticky\n", "https = redirect\n")
    with web(cluster) as site:
        site.file("b.example", "style.css", "p {}")
        site.file("b.example", "own.php", "<?php header('Strict-Transport-Security: max-age=5');")
        for path, host, expected in (("/old.html?a", "b.example", (301, "/new?a")), ("/sale", "b.example", (302, "/winter%20sale")),
                                     ("/x", "old.example", (301, "//b.example/x")), ("/x?y", "c.example", (301, "https://c.example/x?y")),
                                     ("/.well-known/acme-challenge/x", "c.example", (404, None))):
            response = site.ask(path, host)
            assert (response.status, response.getheader("Location")) == expected
        response = site.enter("/style.css")
        assert [response.getheader(name) for name in ("Cache-Control", "Strict-Transport-Security", "X-Frame-Options")] == [
            "max-age=3600", "max-age=86400", "SAMEORIGIN"]
        assert site.enter("/own.php").getheader("Strict-Transport-Security") == "max-age=5"


def test_an_early_error_gets_the_page_of_its_own_site(site):
    """401.html and 413.html were never used: lighttpd gives these errors before it knows the document root."""
    for status in (400, 401, 413):
        for share in ("a.example", "c.example"):
            put(site, share, f"{status}.html", f"{status} of {share}")
    asked = b"GET /name.txt HTTP/1.1\r\nHost: a.example\r\n\r\n"
    secure = b"Host: c.example\r\nX-Forwarded-For: 203.0.113.7\r\nX-Forwarded-Proto: https\r\nConnection: close\r\n"
    for request, own in {b"GET / HTTP/1.1\r\n" + secure: b"401 of c.example", b"GET / HTTP/1.1\r\nBad Name: x\r\n" + secure: b"Error 400",
                         b"POST / HTTP/1.1\r\nContent-Length: 999999999\r\n" + secure: b"413 of c.example"}.items():
        with socket.create_connection(("127.0.0.1", site.port), 60, ("127.0.0.9", 0)) as connection:
            connection.sendall(asked + request + b"\r\n")
            responses = connection.makefile("rb").read()
        assert (b" of a.example" in responses, own in responses) == (False, True), request
