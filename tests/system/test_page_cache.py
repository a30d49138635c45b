"""The page cache and compression, with the real nginx, lighttpd and PHP."""

import concurrent.futures
import contextlib
import http.client
import itertools
import os
import pathlib
import random
import signal
import socket
import ssl
import time
import urllib.parse
import zlib

import pytest

import web_site
from cached_pages import PAGE, WEB2, cached, result
from front import Front, sites
from supervised import wait_for

pytestmark = web_site.pytestmark
SITES = {"a": "page-cache = 1h\npage-cache-size = 1M", "b": "page-cache = 1h\nnames = other.example *.wild.example", "c": "page-cache = 1s", "d": "",
         "e": "page-cache = 1h\nrate-limit = /large.zip 1/1h"}
numbers = itertools.count()


def page(*headers, **query):
    return "/page.php?" + urllib.parse.urlencode({"n": next(numbers), "h[]": headers, **query}, doseq=True)


@pytest.fixture(scope="module")
def node():
    front = Front(sites(**SITES) + WEB2)
    front.change("page-cache/page-cache", "%{address}:", "127.0.0.1:")
    front.change("nginx/nginx.conf.in", "lock_timeout 3s", "lock_timeout 30s")  # for a slow machine
    with front:
        for name in SITES:
            front.file(f"{name}.example", "page.php", PAGE)
        yield front


def test_a_public_page_is_made_once(node):
    path = page("Cache-Control: max-age=600", us=700000)
    with concurrent.futures.ThreadPoolExecutor(12) as pool:
        responses = list(pool.map(lambda _: node.ask(path, Accept_Encoding="gzip"), range(12)))
    assert sorted(response.getheader("X-Page-Cache") for response in responses) == ["hit"] * 11 + ["miss"]
    again = node.ask(path + "&utm_source=x&fbclid=1", Accept_Encoding="deflate, gzip", Cookie="_ga=1; _fbp=2")
    assert {response.body for response in responses} == {again.body}
    assert [again.getheader(name) for name in ("Content-Encoding", "Cache-Control", "Vary")] == ["gzip", "max-age=600", "Accept-Encoding"]
    assert not [name for name in again.headers if name.lower().startswith(("site-", "x-accel"))]
    assert result(node, path, host="d.example") is None


def test_a_redirect_keeps_the_query_of_each_client(node):
    node.file("b.example", "folder/index.html", "")
    for query in ("", "", "?gclid=7", ""):
        assert node.ask("/folder" + query).getheader("Location") == "/folder/" + query


@pytest.mark.parametrize("headers", [
    {"Cookie": "_ga=own; cookieyes-consent=consentid:own,consent:yes; CookieConsent={stamp:%27a==%27}; cmplz_banner-status=own; __gads=ID=own"},
    {"Cookie": "_gat_gtag_UA_1_1=own", "Accept": "text/html,application/xhtml+xml,application/xml;q=0.9,image/avif,image/webp,*/*;q=0.8"},
    {"X_Forwarded_For": "own", "X_Forwarded_Proto": "http", "X_Forwarded_Port": "80", "X_Amzn_Trace_Id": "own"},
    {"CF_IPCountry": "own", "CF_Visitor": '{"scheme":"http"}', "If_None_Match": '"own"'},
], ids=["consent", "browser", "balancer", "cdn"])
def test_ordinary_visitors_fill_the_cache_and_leave_nothing_of_theirs_in_it(node, headers):
    path = page()
    assert b"own" in node.ask(path, **headers).body
    body = cached(node, path + "&utm_source=own", **headers).body
    assert b"own" not in body and node.ask(path).body == body


def test_a_page_that_is_public_no_more_gets_the_clients_request_again(node):
    path = page()
    assert result(node, path, host="e.example", Cookie="_ga=own") == "pass: tracking"
    node.file("e.example", "status.txt", "403")
    response = node.ask(path, "e.example", Cookie="_ga=own")
    node.path("e.example", "status.txt").unlink()
    assert (response.status, b"own" in response.body) == (403, True)


def test_a_stranger_cannot_keep_the_cache_empty(node):
    """Each POST with any cookie once purged it, and an odd request made the next clients pass it by."""
    path, how = page(), {"host": "e.example"}
    waiting = node.in_run("page-cache-purge/e.example~")

    def post(target, cookie, body=""):
        node.ask(target, method="POST", body=body, Cookie=cookie, Content_Type="application/x-www-form-urlencoded", **how)
        node.ask(page(), **how)  # the service looks at purges before it takes a request

    assert result(node, path, X_Odd="1", **how) == "pass: request-header"
    assert node.ask(path, User_Agent="x" * 20000, Referer="x" * 20000, **how).status == 431
    assert result(node, path, **how) == "miss"
    before = cached(node, path, **how).body
    post(page(), "cookieyes-consent=yes")
    post(page() + "&wc-ajax=get_refreshed_fragments", "woocommerce_items_in_cart=1")
    post(page(), "wordpress_logged_in_1=x", "action=heartbeat")
    assert node.ask(path, **how).body == before
    wait_for("a hit in spite of him", lambda: post(page(), "any=1") or (result(node, path, **how) == "hit" and waiting.exists()))
    before = cached(node, path, **how).body
    post(page(), "any=1")
    wait_for("the purge that had to wait", lambda: node.ask(path, **how).body != before, 200)


@pytest.mark.parametrize("code", ["echo '[1,'; flush(); missing();", "echo '[1,'; str_repeat('x', 1 << 30);", "echo '<html>'; die('no database');"])
def test_half_a_page_is_not_stored(node, code):
    name = f"half{next(numbers)}.php"
    node.file("b.example", name, f"<?php {code}")
    assert result(node, "/" + name) in ("pass: incomplete", "pass: stream")


def test_a_large_file_counts_once_for_the_rate_limit(node):
    node.file("e.example", "large.zip", bytes(1500000))
    assert [node.ask("/large.zip", "e.example").status for _ in range(2)] == [200, 429]


def test_clients_of_a_slow_private_page_do_not_wait_for_each_other():
    with Front(sites(b="page-cache = 1h")) as own, concurrent.futures.ThreadPoolExecutor(2) as pool:
        own.file("b.example", "meet.php", """<?php header('Cache-Control: no-store'); touch('in-' . getmypid());
            for ($tries = 0; count(glob('in-*')) < 2 && $tries < 500; $tries++) usleep(50000);
            echo count(glob('in-*'));""")
        assert list(pool.map(lambda _: own.ask("/meet.php").body, range(2))) == [b"2"] * 2


PRIVATE_RESPONSES = ["Set-Cookie: a=b", "set-cookie: a=b", "Cache-Control: public, PRIVATE", "Cache-Control: no-store", "Pragma: no-cache",
                     "Cache-Control: no-cache", "Cache-Control: max-age=0", "Vary: Cookie", "Vary: Accept-Encoding, User-Agent", "Vary: *"]
TEMPTING_RESPONSES = ["Cache-Control: public", "X-Accel-Expires: 600", "Vary: Accept-Encoding", "X-Accel-Redirect: /name.txt", "X-Other: 1"]
PRIVATE_REQUESTS = [("Cookie", "PHPSESSID={}"), ("Cookie", "_ga=1; woocommerce_items_in_cart={}"), ("Cookie", "_gaz={}"), ("Cookie", "{}"),
                    ("Cookie", "_ga=1,id={}"), ("Cookie", "_ga={}"), ("Authorization", "Bearer {}"), ("X-Api-Key", "{}"),
                    ("X-Forwarded-Host", "{}"), ("X-Forwarded-Proto", "{}"), ("X-Forwarded-Port", "{}"), ("CF-Visitor", "{}"),
                    ("CF-IPCountry", "{}"), ("Accept", "application/{}+json"), ("Site-Other", "{}"), ("X-Real-IP", "{}")]


@pytest.mark.parametrize("seed", range(3))
def test_no_client_gets_what_was_meant_for_another(node, seed):
    chance, hits = random.Random(seed), 0
    for _ in range(25):
        private, status = chance.sample(PRIVATE_RESPONSES, chance.choice([0, 0, 1, 2])), chance.choice([200] * 8 + [403, 404, 500, 599])
        headers = private + chance.sample(TEMPTING_RESPONSES, 2)
        chance.shuffle(headers)
        path, made_for = page(*headers, status=status), {}
        for turn in range(10):
            secret, place = f"secret{turn}", chance.choice([(node.ask, "b.example")] * 4 + [(node.enter, "b.example"), (node.ask, "other.example")])
            request = {name: value.format(secret) for name, value in chance.sample(PRIVATE_REQUESTS, chance.choice([0, 0, 1]))}
            if place[0] == node.enter:
                request.pop("X-Forwarded-Proto", None)
            body = place[0](path + chance.choice(["", f"&utm_id={secret}"]), host=place[1], **request).body.decode()
            assert "secret" not in body.replace(secret, "") and place[1] in body, (path, request)
            if body in made_for:
                hits += 1
                assert (private, status, made_for[body]) == ([], 200, place), path
                assert "Authorization" not in request and request.get("Cookie", f"_ga={secret}") == f"_ga={secret}"
            made_for[body] = place
    assert hits > 10


@pytest.mark.parametrize("path, how, reason", [
    (page(), {"Cookie": "id=1"}, "cookie"), (page(), {"method": "POST"}, "method"), (page("Set-Cookie: a=b"), {}, "set-cookie"),
    (page(status=404), {}, "status"), (page("X-Page-Cache: miss"), {}, "x-page-cache"), (page(pad=3 << 20), {}, "size"),
])
def test_the_response_says_why_not(node, path, how, reason):
    assert result(node, path, **how) == f"pass: {reason}"


def test_a_purge_reaches_a_web_node_that_was_away(node):
    path = page()
    neighbour = cached(node, path, host="a.example").body
    before = cached(node, path).body
    node.ask(page(), method="POST")
    node.ask(page(status=403), method="POST", Cookie="id=1")
    assert node.ask(path).body == before
    for purge in (lambda: node.ask(page(), method="POST", Cookie="id=1"), lambda: node.ask(page("X-Page-Cache: purge")),
                  lambda: node.supervised.ctl("cache", "purge", "b.example")):
        before = cached(node, path).body
        purge()
        wait_for("a new page", lambda before=before: node.ask(path).body != before)
    assert node.ask(path, host="a.example").body == neighbour
    assert "web2 is not purged" in node.supervised.ctl("cache", "purge", "b.example").stderr
    wait_for("the alarm", lambda: "web2 confirms no purge" in node.supervised.ctl("why").stdout)  # port 80 is open on its address
    with socket.create_server(("127.0.0.5", 497)) as web2:
        web2.settimeout(60)
        with web2.accept()[0] as connection:
            assert b"b.example\n" in connection.recv(100)
            connection.send(b"\0")
    wait_for("the alarm's end", lambda: "no purge" not in node.supervised.ctl("why").stdout)


@contextlib.contextmanager
def events_lost(node):
    """The service stands still, and its inotify queue overflows."""
    pid = node.supervised.outside(node.supervised.status("page-cache")["pid"])
    file = node.in_run("page-cache/a.example/other")
    os.kill(pid, signal.SIGSTOP)
    try:
        file.touch()
        for number in range(int(pathlib.Path("/proc/sys/fs/inotify/max_queued_events").read_text()) + 1000):
            file = file.rename(file.with_name(str(number)))
        file.unlink()
        yield
    finally:
        os.kill(pid, signal.SIGCONT)


@pytest.mark.parametrize("meanwhile", [contextlib.nullcontext, events_lost])
def test_a_page_that_nginx_stores_just_after_its_purge_is_removed(node, meanwhile):
    """The service had passed it on before the purge, and it then stayed for its whole life. The test plays a late nginx."""
    path = page()
    before = cached(node, path).body
    file, = (file for file in node.in_run("page-cache/b.example").iterdir() if before in file.read_bytes())
    late = file.rename(node.in_run("page-cache/late"))
    node.supervised.ctl("cache", "purge", "b.example")
    with meanwhile(node):
        late.rename(file)
    wait_for("a new page", lambda: node.ask(path).body != before)


def test_the_alarm_about_a_web_node_ends_when_it_is_removed(node):
    node.ask(page("X-Page-Cache: purge"))
    wait_for("the alarm", lambda: "web2 confirms no purge" in node.supervised.ctl("why").stdout)
    node.reload(sites(**SITES))
    wait_for("the alarm's end", lambda: "no purge" not in node.supervised.ctl("why").stdout)
    node.reload(sites(**SITES) + WEB2)


def test_a_client_with_a_cookie_gets_cached_files_but_no_page_that_looks_like_one(node):
    node.file("b.example", "style.css", "p {}")
    assert cached(node, "/style.css", Cookie="id=1").body == b"p {}"
    assert result(node, "/style.css", Cookie="id=1", Cache_Control="no-cache") == "pass: cookie"
    node.file("b.example", "photo.php", "<?php file_put_contents('runs.txt', $who = $_COOKIE['id'] ?? '-', FILE_APPEND); echo $who;")
    assert cached(node, "/photo.php/me.jpg").body == b"-"
    assert [node.ask("/photo.php/me.jpg", Cookie=f"id={who}").body for who in (1, 2)] == [b"1", b"2"]
    assert node.ask("/photo.php/me.jpg").body == b"-"
    assert node.path("b.example", "runs.txt").read_text() == "-12"


def test_slow_sites_do_not_keep_another_out_of_the_cache():
    slow = [f"slow{number}" for number in range(6)]
    with Front(sites(**dict.fromkeys([*slow, "b"], "page-cache = 1h\nworkers = 1"))) as own, contextlib.ExitStack() as stack:
        for name in [*slow, "b"]:
            own.file(f"{name}.example", "page.php", PAGE)
            own.tell("/", host=f"{name}.example")
        for name in slow:
            own.flood(stack, f"{name}.example", [page(us=600 * 10**6) for _ in range(30)])
        wait_for("all at lighttpd", lambda: pathlib.Path("/proc/thread-self/net/tcp").read_text().count(":0051 01 ") >= 180)
        assert result(own, page()) == "miss"
        for name in slow:
            own.supervised.ctl("kill", f"php-cgi@{name}.example", "KILL")


def test_an_alarm_says_when_slow_pages_take_every_fetch():
    slow = [f"slow{number}" for number in range(20)]
    with Front(sites(**dict.fromkeys(slow, "page-cache = 1h"))) as own, contextlib.ExitStack() as stack:
        own.supervised.ctl("stop", "lighttpd")
        stack.enter_context(socket.create_server(("127.0.0.1", 81), backlog=1000))  # it never responds
        for name in slow:
            own.flood(stack, f"{name}.example", [page() for _ in range(28)])
        wait_for("the alarm", lambda: "page-cache: too many pages are slow" in own.supervised.ctl("why").stdout)


def test_a_site_fills_only_its_own_share(node):
    path = page()
    neighbour = cached(node, path).body
    results = [result(node, page(pad=200000), host="a.example") for _ in range(30)]
    assert "pass: full" in results
    assert sum(file.stat().st_size for file in pathlib.Path(node.place, "run/page-cache/a.example").iterdir()) < 1.25 * (1 << 20)
    assert node.ask(path).body == neighbour
    node.supervised.ctl("cache", "purge", "a.example")


def test_a_stale_page_is_served_while_the_site_fails_but_not_once_it_is_gone(node):
    path = page()
    cached(node, path, host="c.example")
    node.file("c.example", "status.txt", "500")
    time.sleep(13)  # its life, and the time in which nobody waits for the next one
    assert result(node, path, host="c.example") == "stale"
    node.supervised.ctl("kill", "php-cgi@c.example", "STOP")
    assert result(node, path, host="c.example") == "stale"
    node.supervised.ctl("kill", "php-cgi@c.example", "CONT")
    node.supervised.ctl("stop", "lighttpd")
    assert (result(node, path, host="c.example"), node.ask(page()).status) == ("stale", 503)
    node.supervised.ctl("start", "lighttpd")
    node.file("c.example", "status.txt", "404")
    wait_for("its end", lambda: node.ask(path, host="c.example").status == 404)


def test_a_new_guard_counts_for_cached_pages(node):
    path = page()
    cached(node, path)
    for guard, status in (("closed = /page.php", 403), ("password = / /.htpasswd", 301), ("suspended = yes", 503), ("", 200)):
        node.reload(sites(**{**SITES, "b": f"{SITES['b']}\n{guard}"}) + WEB2)
        wait_for(guard, lambda status=status: node.ask(path).status == status)
    wait_for("its PHP, which a hit does not need", lambda: node.ask(page()).status == 200)


def test_an_nginx_that_has_not_reloaded_yet_gets_the_new_rules_and_stores_nothing():
    front = Front(sites(b="page-cache = 1h\nclosed = /page.php"))
    front.change("nginx/nginx", "reload-signal = HUP", "reload-signal = CONT")
    with front:
        front.file("b.example", "page.php", PAGE)
        assert front.ask(page()).status == 403
        front.reload(sites(b="page-cache = 1h"))
        response = front.ask(page())
        assert (response.status, response.getheader("X-Page-Cache")) == (200, "pass: x-page-cache")


@pytest.mark.parametrize("host", ["b.example", "d.example"])
def test_long_pages_are_compressed_and_streams_flow(node, host):
    assert node.ask(page(pad=5 << 20), host=host, Accept_Encoding="gzip").body.endswith(b" " * (5 << 20))
    brotli = node.ask(page(pad=5 << 20), host=host, Accept_Encoding="gzip, br, zstd")
    assert brotli.getheader("Content-Encoding") == "br" and len(brotli.body) < 50000
    node.file(host, "stream.php", "<?php header($_GET['h']); while (true) { echo 'data: 1\n\n'; flush(); sleep(1); }")
    for header, decode in (("Content-Type:text/event-stream", bytes), ("X-Accel-Buffering:no", zlib.decompressobj(31).decompress)):
        connection = http.client.HTTPConnection("127.0.0.1", timeout=30)
        connection.request("GET", f"/stream.php?h={header}", headers={"Host": host, "Accept-Encoding": "gzip"})
        response = connection.getresponse()
        assert (decode(response.read1(1000)) or decode(response.read1(1000))).startswith(b"data: 1")
        connection.close()


def test_an_unknown_host_name_gets_nothing_of_the_first_site():
    def certificate(name):
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        with socket.create_connection(("127.0.0.1", 443)) as plain, context.wrap_socket(plain, server_hostname=name) as secure:
            return secure.getpeercert(binary_form=True)

    with Front("unknown-hosts = refuse\n" + sites(a="names = *.a.example")) as own:
        own.file("a.example", "404.html", "a.example")
        for host in ("nobody.example", "127.0.0.1", "x.y.a.example"):
            response = own.ask("/name.txt", host, Site_Name="a.example")
            assert response.status == 404 and b"Page not found" in response.body
        assert [own.ask("/name.txt", host).status for host in ("x.a.example", "alive.invalid")] == [200, 200]
        assert not own.in_run("access-log/.default").exists()
        with os.popen("openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=a.example -keyout - 2>/dev/null") as pem:
            own.file(".certificates", "a.example.pem", pem.read())
        own.supervised.wait_state("https", "ready")
        wait_for("its certificate", lambda: own.in_run("https/a.example.pem").exists() and b"a.example" in certificate("a.example"))
        assert b"a.example" not in certificate("nobody.example") + certificate(None)


@pytest.mark.parametrize("turn", ["first", "renewed"])
def test_each_site_has_its_own_certificate_without_a_reload(node, tmp_path, turn):
    pem = tmp_path / f"{turn}.pem"
    assert os.system(f"openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=b -addext subjectAltName=DNS:other.example "
                     f"-keyout - >{pem} 2>/dev/null") == 0
    node.file(".certificates", "next.pem", pem.read_text())
    node.path(".certificates", "next.pem").rename(node.path(".certificates", "b.example.pem"))
    context = ssl.create_default_context(cafile=pem)
    context.set_alpn_protocols(["h2"])

    def protocol(name):
        try:
            with socket.create_connection(("127.0.0.1", 443)) as plain, context.wrap_socket(plain, server_hostname=name) as secure:
                return secure.selected_alpn_protocol()
        except ssl.SSLCertVerificationError as error:
            return error.verify_message

    wait_for("its certificate", lambda: protocol("Other.example") == "h2")
    assert "self-signed" in protocol("d.example")
    assert "mismatch" in protocol("any.wild.example") and "self-signed" in protocol("too.deep.wild.example")
