"""The web server as it is shipped, with PHP as it is shipped behind it, on the loopback interface: what applications expect of both.

The files below services/ are used as they are, but for where the sites lie and who listens where."""

import concurrent.futures
import contextlib
import http.client
import json
import os
import re
import signal
import time

import pytest

from supervised import wait_for
from web_site import TELL, pytestmark, site  # noqa: F401


@pytest.mark.parametrize("host, share", [
    ("a.example", "a"), ("www.a.example", "a"), ("b.example", "b"), ("B.Example:8080", "b"), ("www.b.example", "b"),
    ("shop.example", "b"), ("xn--mnchen-3ya.example", "b"), ("new.shop.example", "b"),
    ("blog.shop.example", "c"),  # c says so itself, which counts for more than b's wildcard
    ("a-example", "a"), ("127.0.0.1", "a"), ("127.0.0.1:8080", "a"), ("[::1]", "a"),
])
def test_each_host_name_has_one_site(site, host, share):
    assert site.ask("/name.txt", host=host).body.decode() == f"{share}.example"


@pytest.mark.parametrize("host", ["very.new.shop.example", "xshop.example", "nobody.example:80", "1.2.example"])
def test_the_first_site_does_not_get_the_clients_of_another_domain(site, host):
    """It got those of a removed site, with their cookies and passwords."""
    assert [site.ask(path, host=host).status for path in ("/", "/name.txt", "/index.php", "/a.example/name.txt")] == 4 * [404]


@pytest.mark.parametrize("proxy, seen", [("127.0.0.9", "203.0.113.7"), ("127.0.0.8", "127.0.0.8")])
def test_only_a_known_proxy_is_believed_who_the_visitor_is(site, proxy, seen):
    connection = http.client.HTTPConnection("127.0.0.1", site.port, timeout=60, source_address=(proxy, 0))
    with contextlib.closing(connection):
        connection.request("GET", "/index.php", headers={"Host": "a.example", "X-Forwarded-For": "203.0.113.7"})
        assert json.loads(connection.getresponse().read())["server"]["REMOTE_ADDR"] == seen


def test_what_is_no_file_is_a_page_of_the_application(site):
    got = site.tell("/2024/05/hello-world/?page=2&a=b%20c")
    assert (got["script"], got["server"]["REQUEST_URI"], got["server"]["SCRIPT_NAME"]) == (
        "index.php", "/2024/05/hello-world/?page=2&a=b%20c", "/index.php")
    assert got["get"] == {"page": "2", "a": "b c"}
    posted = site.tell("/comment", method="POST", body="text=hello", Content_Type="application/x-www-form-urlencoded")
    assert (posted["post"], posted["server"]["REQUEST_METHOD"]) == ({"text": "hello"}, "POST")
    # The status is the application's.
    assert site.ask("/gone?status=410").status == 410


def test_files_and_directories_are_what_they_are(site):
    site.file("b.example", "admin/index.php", TELL)
    site.file("b.example", "admin/tool.php", TELL.replace("basename(__FILE__)", "'tool'"))
    site.file("b.example", "admin/style.css", "p {}")
    assert site.tell("/admin/")["server"]["SCRIPT_NAME"] == "/admin/index.php"
    assert site.ask("/admin").getheader("Location") == "/admin/"
    assert site.tell("/admin/tool.php?x=1")["script"] == "tool"
    assert site.ask("/admin/style.css").body == b"p {}"
    assert site.ask("/admin/no-such.css").status == 200  # the application says what that is


def test_without_it_what_is_missing_is_404(site):
    assert site.ask("/2024/05/hello-world/", host="a.example").status == 404


@pytest.mark.parametrize("host", ["a.example", "b.example"])
def test_a_path_behind_a_script_is_the_scripts(site, host):
    got = site.tell("/index.php/wiki/start?do=edit", host=host)
    assert (got["server"]["PATH_INFO"], got["server"]["SCRIPT_NAME"], got["get"]) == ("/wiki/start", "/index.php", {"do": "edit"})


@pytest.mark.parametrize("host", ["a.example", "b.example"])
def test_a_picture_is_never_run(site, host):
    site.file(host, "upload/picture.jpg", "<?php echo 'run';")
    for path in ("/upload/picture.jpg/x.php", "/upload/picture.jpg/x.php/y", "/upload/picture.jpg%00.php", "/upload/picture.jpg"):
        answer = site.ask(path, host=host)
        assert answer.body != b"run", path


def test_nothing_is_run_where_visitors_put_their_files(site):
    site.file("b.example", "uploads/2024/evil.php", "<?php echo 'run';")
    site.file("b.example", "uploads/photo.txt", "a photo")
    site.file("b.example", "uploads-of-ours/tool.php", "<?php echo 'run';")
    for path in ("/uploads/2024/evil.php", "/uploads/2024/evil.php/x", "//uploads/./2024//evil.php", "/x/../uploads/2024/evil.php",
                 "/uploads/2024/evil%2ephp", "/%75ploads/2024/evil.php", "/uploads/2024/evil.php?x"):
        assert site.ask(path).status == 403, path
    assert site.ask("/uploads/photo.txt").body == b"a photo"
    assert site.ask("/uploads-of-ours/tool.php").body == b"run"


def test_what_is_closed_nobody_gets(site):
    site.file("c.example", "conf/users.txt", "secret")
    site.file("c.example", "configuration.txt", "open")
    for path in ("/conf/users.txt", "/conf", "/conf/", "//conf/users.txt", "/x/../conf/users.txt", "/%63onf/users.txt", "/data/index.php", "/Conf/x"):
        assert site.ask(path, host="c.example").status == 403, path
    assert site.ask("/configuration.txt", host="c.example").body == b"open"


# "secret", as htpasswd makes it with its options -m, -B, -s and -d, and two others that take too long to be tried.
USERS = """# whom we let in
anna:$apr1$abcdefgh$h9FWgUz3n9YxylKLlR5SQ/
bert:$2y$05$abcdefghijklmnopqrstuuOQiyCxlgf/oeuTqixKmWdcYUh4Hjl0a\r
carl:{SHA}5en6G6MezRroT3XKqkdPOmY/BfQ=
dora:abNANd1rDfiNc
eva:$2y$10$abcdefghijklmnopqrstuuqflPDzB6gcMhKa1rZqKiun2YGL5sa2u
fritz:$6$abcdefgh$ltjgWl6579NluT/Vi1nwEvcil.G5Nbc4NiXZaNGStk8PSwGfQv72N2CKPPrVACtLtip/cZ/1GM/O6IND4WQhG.
gerd:secret
hans
ina:"""


def test_a_part_of_a_site_is_for_those_who_have_a_password(site):
    for name in ("team/style.css", "team/tool.php", "teams.css"):
        site.file("b.example", name, TELL if name.endswith(".php") else "p {}")
    (site.path("b.example") / ".htpasswd").write_text(USERS)
    for name in ("anna", "bert", "carl", "dora"):
        wait_for("the file is read", lambda name=name: site.enter("/team/style.css", f"{name}:secret").body == b"p {}")
    for who in ("", "anna:wrong", "anna:", ":", "eva:secret", "fritz:secret", "gerd:secret", "hans:", "ina:", "nobody:secret", "# whom we let in:"):
        answer = site.enter("/team/style.css", who)
        assert (answer.status, answer.getheader("X-Frame-Options"), b"a name and a password" in answer.body) == (401, "SAMEORIGIN", True), who
        assert answer.getheader("WWW-Authenticate").startswith('Basic realm="/team"')
    for path in ("/team", "/team/", "/team/tool.php", "/team/any/page", "//team/style.css", "/%74eam/style.css", "/x/../team/style.css",
                 "/x/%2e%2e/team/", "/team%2fstyle.css", "/index.php/team", "/index.php//team/page", "/team?x", "/Team/page"):
        assert site.enter(path).status == 401, path
    server = json.loads(site.enter("/team/tool.php", "anna:secret").body)["server"]
    assert (server["REMOTE_USER"], server["AUTH_TYPE"]) == ("anna", "Basic")
    assert site.enter("/teams.css").body == b"p {}"
    assert site.enter("/.htpasswd", "anna:secret").status == 403
    assert json.loads(site.enter("/page/team").body)["server"]["REQUEST_URI"] == "/page/team"


def test_a_password_never_goes_by_http(site):
    answer = site.ask("/team/style.css?x=1", Authorization="Basic YW5uYTpzZWNyZXQ=")
    assert (answer.status, answer.getheader("Location"), answer.getheader("WWW-Authenticate")) == (301, "https://b.example/team/style.css?x=1", None)
    # Who gives out certificates has none.
    assert site.ask("/.well-known/acme-challenge/x", host="e.example").status == 404
    assert site.ask("/", host="e.example").status == 301


ANNA, BERTA = (line for line in USERS.replace("carl", "berta").splitlines() if line.startswith(("anna", "berta")))


def look_again(site):
    """Returns when all password files were looked at since: the second change of one is seen by the next look at all."""
    for name in ("one", "two"):
        (site.path("b.example") / ".htpasswd").write_text(BERTA.replace("berta", name))
        wait_for("that is read", lambda name=name: site.enter("/team/style.css", f"{name}:secret").status != 401)


def test_the_owner_of_a_site_changes_its_passwords(site):
    """Where there is no such file nobody gets in, nor by one that is another site's."""
    def enter(who):
        return site.enter("/name.txt", who, host="e.example").status

    users = site.path("e.example", "private") / ".users"
    assert enter("anna:secret") == 401
    users.write_text(ANNA)
    wait_for("the file is there", lambda: enter("anna:secret") == 200)
    users.write_text(BERTA)
    wait_for("it is another one", lambda: enter("berta:secret") == 200)
    assert enter("anna:secret") == 401
    # A part of it may be others'.
    site.file("e.example", "members/list.txt", "a list")
    (site.path("e.example", "private") / ".members").write_text(ANNA)
    wait_for("that file is there", lambda: site.enter("/members/list.txt", "anna:secret", host="e.example").body == b"a list")
    assert site.enter("/members/list.txt", "berta:secret", host="e.example").status == 401
    site.away("e.example").touch()
    try:
        if not site.front:  # there all sites of the address are away, so no look can be seen
            look_again(site)
            users.unlink()
            look_again(site)
        # What was known counts, but there is nothing to see.
        assert (enter("berta:secret"), enter("anna:secret")) == (503, 401)
    finally:
        site.away("e.example").unlink()
    users.unlink(missing_ok=True)
    wait_for("the file is gone", lambda: enter("berta:secret") == 401)
    site.file("b.example", "users.txt", BERTA)
    os.symlink(site.inside(site.path("b.example", "users.txt")), users)
    look_again(site)
    # A site that can rest gives 503 until its copy is current.
    assert wait_for("a verdict", lambda: {enter("berta:secret")} - {503}) == {401}


def test_visitors_may_see_one_directory_alone(site):
    site.file("d.example", "public/index.php", TELL)
    got = site.tell("/any/page", host="d.example")
    assert got["server"]["DOCUMENT_ROOT"].endswith("/srv/d.example/public")
    assert site.tell("/name.txt", host="d.example")["server"]["SCRIPT_NAME"] == "/index.php"


@pytest.mark.parametrize("status, path, host, to", [
    (301, "/old.html", "b.example", "/new"),
    (301, "/old.html?a=b", "b.example", "/new?a=b"),
    (301, "/blog/2024/hello?x=1", "b.example", "https://blog.example/2024/hello?x=1"),
    (301, "/price/$1", "b.example", "/cost%20in$1${url.path}"),
    (301, "/About", "b.example", "/about-us"),
    (301, "/about", "b.example", "/about-us"),
    (301, "/any/page?x=1", "old.example", "//b.example/any/page?x=1"),
    (302, "/sale", "b.example", "/winter%20sale"),
    (302, "/sale?a=b", "b.example", "/winter%20sale?a=b"),
    (302, "/try/this?x=1", "b.example", "https://try.example/this?x=1"),
    (302, "/any/page?x=1", "soon.example", "//b.example/any/page?x=1"),
])
def test_old_places_lead_to_new_ones_for_ever_or_for_a_while(site, status, path, host, to):
    answer = site.ask(path, host=host)
    assert (answer.status, answer.getheader("Location"), answer.body) == (status, to, b"")


def test_answers_have_the_headers_that_a_site_wants(site):
    """Files, pages, which may say something else, redirects and errors."""
    site.file("b.example", "framed.php", "<?php header('X-Frame-Options: DENY'); header('X-Generator: Pages 1.0'); header('X-Own: yes');")
    for path, status in (("/name.txt", 200), ("/framed.php", 200), ("/old.html", 301), ("/sale", 302), ("/uploads/x.php", 403)):
        answer = site.ask(path)
        assert (answer.status, answer.headers.get_all("X-Frame-Options"), answer.getheader("X-Generator")) == (status, ["SAMEORIGIN"], None), path
        assert answer.headers.get_all("Content-Security-Policy") == ["""default-src 'self'; img-src *; report-uri "/csp?a=%41$1\\b\""""], path
    assert site.ask("/framed.php").getheader("X-Own") == "yes"
    assert site.ask("/name.txt", host="a.example").getheader("X-Frame-Options") is None


def test_only_the_old_place_is_redirected(site):
    for path in ("/old.html/x", "/old_html", "/x/old.html", "/blog"):
        assert site.tell(path)["server"]["REQUEST_URI"] == path


def test_text_is_sent_compressed(site):
    text = "Many words, many words. " * 1000
    site.file("b.example", "long.css", text)
    answer = site.ask("/long.css", Accept_Encoding="gzip")
    assert (answer.getheader("Content-Encoding"), answer.body.decode()) == ("gzip", text)
    assert site.front or int(answer.getheader("Content-Length")) < len(text) / 10
    assert site.ask("/long.css").getheader("Content-Encoding") is None


def test_files_are_asked_for_again_only_if_they_changed(site):
    site.file("b.example", "logo.png", b"\x89PNG" + bytes(5000))
    first = site.ask("/logo.png")
    assert first.getheader("Cache-Control") == "max-age=3600"
    assert site.ask("/logo.png", If_None_Match=first.getheader("ETag")).status == 304
    assert site.ask("/logo.png", If_Modified_Since=first.getheader("Last-Modified")).status == 304
    part = site.ask("/logo.png", Range="bytes=1-3")
    assert (part.status, part.body) == (206, b"PNG")
    assert site.ask("/").getheader("Cache-Control") is None
    assert site.ask("/name.txt", host="a.example").getheader("Cache-Control") is None


SESSION = """<?php
register_shutdown_function(function () { if (isset($_GET['last'])) $_SESSION['last'] = $_GET['last']; });
class Late { function __destruct() { if (isset($_GET['late'])) $_SESSION['late'] = $_GET['late']; } }
$late = new Late;
session_start();
if (isset($_GET['name'])) $_SESSION['name'] = $_GET['name'];
echo json_encode([session_id(), $_SESSION]);
if (isset($_GET['fatal'])) no_such_function();
"""


@pytest.mark.parametrize("share", ["b.example", "c.example"], ids=["least-connection", "sticky"])
def test_a_session_is_written_when_it_changes_and_else_once_a_minute(site, share):
    site.file(share, "session.php", SESSION)

    def page(query, cookie):
        return json.loads(site.ask(f"/session.php?{query}", share, Cookie=f"PHPSESSID={cookie}").body)

    foreign = "f" * 32
    own, empty = page("", foreign)
    assert own != foreign and not empty  # an identity that a visitor made up is not taken
    assert page("name=Anna&last=1&late=2", own) == [own, {"name": "Anna"}]
    everything = {"name": "Anna", "last": "1", "late": "2"}
    assert page("", own) == [own, everything]
    file = site.path(share, ".sessions") / f"sess_{own}"
    now = time.time()
    for age, again in ((20, False), (3600, True), (-3600, True)):
        os.utime(file, (now - age, now - age))
        assert page("", own) == [own, everything]
        assert (abs(file.stat().st_mtime - (now - age)) > 10) == again
    # As PHP does it by itself: also a page that fails keeps what it had learnt.
    assert site.ask("/session.php?name=Berta&fatal", share, Cookie=f"PHPSESSID={own}").status in (200, 500)
    assert page("", own)[1]["name"] == "Berta"


def test_a_site_may_have_its_own_file_before_each_page(site):
    """As security plugins do: what this program has there is gone then, but mail() is still one that leaves its own alone."""
    site.file("b.example", "guarded/.user.ini", f"auto_prepend_file = {site.inside(site.path('b.example', 'guard.php'))}\n")
    site.file("b.example", "guard.php", "<?php $guard = 'guarded';")
    site.file("b.example", "guarded/page.php", "<?php echo json_encode([$guard, function_exists('mail'), @mail('a@b.example', 'x', 'y')]);")
    assert site.ask("/guarded/page.php").body == b'["guarded",true,false]'


def test_a_new_release_is_run_as_soon_as_the_link_leads_to_it(site):
    """Its main page, and what that includes. The old files are still there."""
    for number in (1, 2):
        site.file("d.example", f"releases/{number}/version.php", f"<?php return {number};")
        site.file("d.example", f"releases/{number}/index.php", "<?php echo 'release ', __DIR__[-1], require __DIR__ . '/version.php';")
        for name in ("version.php", "index.php"):  # what is new is not compiled for later
            os.utime(site.path("d.example", f"releases/{number}/{name}"), (10**9, 10**9))
    link, new = site.path("d.example", "public") / "app", site.path("d.example", "public") / "app.new"
    for number in (1, 2, 1):
        os.symlink(f"../releases/{number}", new)
        os.replace(new, link)
        wait_for("the release that the link leads to",
                 lambda number=number: site.ask("/app/index.php", host="d.example").body == b"release %d%d" % (number, number))
        # None of the workers goes by what it knew.
        assert {site.ask("/app/index.php", host="d.example").body for _ in range(100)} == {b"release %d%d" % (number, number)}


def is_sorry(answer):
    """What the web server says itself, for a while."""
    assert (answer.status, answer.getheader("Retry-After"), answer.getheader("Cache-Control")) == (503, "10", "no-store")
    return b"Please try again in a few seconds." in answer.body


def test_a_site_whose_file_server_is_away_says_so(site):
    """Nothing of it is touched meanwhile: the other sites would wait as well."""
    site.away("b.example").touch()
    try:
        wait_for("it is noticed", lambda: site.ask("/name.txt").status == 503)
        for path in ("/", "/index.php", "/name.txt", "/any/page", "/index.php/x"):
            assert is_sorry(site.ask(path)), path
        assert is_sorry(site.ask("/comment", method="POST", body="text=hello"))
        assert site.ask("/", host="d.example").status < 500
    finally:
        site.away("b.example").unlink()
    wait_for("it is back", lambda: site.ask("/name.txt").status == 200)


def test_a_page_whose_worker_dies_is_said_to_be_away(site):
    site.file("b.example", "dies.php", "<?php file_put_contents('pid', getmypid()); sleep(60);")
    pid = site.path("b.example") / "pid"
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        answer = pool.submit(site.ask, "/dies.php")
        wait_for("it is being made", lambda: pid.exists() and pid.read_text())
        os.kill(site.supervised.outside(int(pid.read_text())), signal.SIGKILL)
        assert is_sorry(answer.result())


def test_a_site_without_php_workers_says_so(site):
    assert site.supervised.ctl("stop", "php-cgi@c.example").returncode == 0
    try:
        assert is_sorry(site.ask("/", host="c.example"))
        assert site.ask("/name.txt", host="c.example").status == 200
    finally:
        assert site.supervised.ctl("start", "php-cgi@c.example").returncode == 0
    wait_for("it is back", lambda: site.ask("/", host="c.example").status == 200)


def test_a_site_may_have_its_own_page_for_what_is_missing(site):
    general = site.ask("/missing.html", host="a.example")
    assert (general.status, b"There is no page at this address." in general.body) == (404, True)
    site.file("c.example", "404.html", "<h1>Nothing here</h1>")
    own = site.ask("/missing.html", host="c.example")
    assert (own.status, own.body, own.getheader("Content-Type")) == (404, b"<h1>Nothing here</h1>", "text/html; charset=utf-8")


def test_an_application_has_its_own_words_for_errors(site):
    for status in (404, 500, 503):
        site.file("a.example", "error.php", f"<?php http_response_code({status}); echo 'mine';")
        answer = site.ask("/error.php", host="a.example")
        assert (answer.status, answer.body, answer.getheader("Retry-After")) == (status, b"mine", None)


def test_each_site_keeps_the_log_of_its_visitors(site):
    """Also when lighttpd dies, or who passes the lines on; and no line twice."""
    def lines():
        text = "".join(path.read_text() for path in site.path("c.example").glob(".logs/access-*.log"))
        return [line for line in text.splitlines() if "/name.txt?" in line]

    for number in range(3):
        assert site.ask(f"/name.txt?{number}", host="c.example", User_Agent='a "browser"').status == 200
        if number == 0:
            site.supervised.replace("access-logs" if site.front else "access-log@c.example")
        if number == 1:
            # lighttpd keeps some for up to four seconds, and these end with it.
            wait_for("the first lines are there", lambda: len(lines()) == 2)
            site.supervised.replace("lighttpd")
    wait_for("all lines are there", lambda: len(lines()) >= 3)
    assert [re.search(r'"GET /name.txt\?(\d) HTTP/1.1" 200', line)[1] for line in lines()] == ["0", "1", "2"]
    assert lines()[0].startswith("127.0.0.1 c.example - [")
    assert site.ask("/.logs/", host="c.example").status == 403
    assert "/name.txt?2" in site.supervised.ctl("log", "access-logs" if site.front else "access-log@c.example").stdout


def test_a_page_that_fails_has_words_for_it(site):
    site.file("a.example", "error.php", "<?php no_such_function();")
    answer = site.ask("/error.php", host="a.example")
    assert (answer.status, b"This page could not be made." in answer.body) == (500, True)


def test_a_download_may_be_larger_than_the_web_servers_memory(site):
    site.file("a.example", "download.php", "<?php for ($i = 0; $i < 300; $i++) echo str_repeat('0123456789abcdef', 65536);")
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", site.port, timeout=60)) as connection:
        connection.request("GET", "/download.php", headers={"Host": "a.example"})
        answer, size = connection.getresponse(), 0
        while data := answer.read(1 << 20):
            size += len(data)
    assert size == 300 << 20


def test_ten_slow_uploads_at_once(site):
    """They are passed on as they come: so many would not fit into the web server's memory."""
    size, parts = 1500000, 15
    head = b'--x\r\nContent-Disposition: form-data; name="file"; filename="a.jpg"\r\nContent-Type: image/jpeg\r\n\r\n'
    tail = b"\r\n--x--\r\n"

    def upload(_):
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", site.port, timeout=60)) as connection:
            connection.putrequest("POST", "/", skip_host=True)
            for name, value in (("Host", "a.example"), ("Content-Type", "multipart/form-data; boundary=x"),
                                ("Content-Length", str(len(head) + size + len(tail)))):
                connection.putheader(name, value)
            connection.endheaders(head)
            for _ in range(parts):
                connection.send(bytes(size // parts))
                time.sleep(0.05)
            connection.send(tail)
            return json.loads(connection.getresponse().read())["files"]
    with concurrent.futures.ThreadPoolExecutor(10) as pool:
        assert list(pool.map(upload, range(10))) == [{"file": {"size": size, "error": 0}}] * 10


def test_what_is_too_large_is_told_so(site):
    """b.example takes files of 1 MiB, and a form around them; a.example 64."""
    answer = site.ask("/", method="POST", body=bytes(2 << 20 | 1))
    assert (answer.status, b"Please try a smaller file." in answer.body) == (413, True)
    assert site.ask("/", host="a.example", method="POST", body=bytes(2 << 20 | 1)).status == 200
