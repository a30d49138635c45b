"""`rate-limit` and `login-limit` in the real lighttpd. The rates are so low that no bucket leaks during a test."""

import base64
import subprocess

import pytest

from front import Front, both_ways
from supervised import BINARY, wait_for
from web_site import CLUSTER, Site, put, pytestmark  # noqa: F401

KEYS = {"a": "", "b": "user = 1001\nrewrite = front-controller\nrate-limit = /search 3/24h\nlogin-limit = 3/24h\npassword = /staff /.staff",
        "c": "rate-limit = / 1/24h", "d": "login-limit = none", "e": "rate-limit = *.php 1/s"}
SITES = CLUSTER[:CLUSTER.index("[share a.example]")] + "".join(
    f"[site {name}.example]\naddress = nfs\nport = {{port_{name}}}\n{keys}\n" for name, keys in KEYS.items())


@both_ways
def site(request):
    with request.param(SITES) as running:
        for name in "abd":
            for script in ("blog/wp-login.php", "xmlrpc.php"):
                put(running, f"{name}.example", script, "<?php")
        put(running, "b.example", ".staff", "ops:{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g=\n")
        yield running


def status(site, client, path, **how):
    """Through the trusted proxy."""
    return site.ask(path, source="127.0.0.9", X_Forwarded_For=client, X_Forwarded_Proto="https", **how).status


def test_a_client_is_limited_however_it_spells_the_path_and_nobody_else_is(site):
    assert [status(site, "203.0.113.1", "/search") for _ in range(4)] == [200, 200, 200, 429]
    for path in ("/search/x", "//Search?q", "/%73earch", "/x/../search", "/index.php/search"):
        assert status(site, "203.0.113.1", path) == 429, path
    assert status(site, "203.0.113.1", "/searching") == status(site, "203.0.113.2", "/search") == 200
    assert status(site, "203.0.113.1", "/", host="c.example") == 200


def test_only_a_trusted_proxy_names_the_client(site):
    first, second = (site.ask("/", host="c.example", X_Forwarded_For=f"203.0.113.{number}") for number in (10, 11))
    assert (first.status, second.status) == (200, 429) and b"Too many requests" in second.body
    assert 80000 < int(second.getheader("Retry-After")) <= 86400
    assert site.ask("/.well-known/acme-challenge/token", host="c.example").status == 404


def test_an_ipv6_client_is_its_network(site):
    first, same, other = "2001:db8::1", "2001:0DB8:0:0:9::", "2001:db8::1:0:0:0:1"
    assert [status(site, client, "/", host="c.example") for client in (first, same, other)] == [200, 429, 200]


def test_an_ipv4_address_in_ipv6_form_is_that_address(site):
    """All of them once counted as one /64."""
    if not site.front:
        pytest.skip("lighttpd ignores this form in X-Forwarded-For")
    clients = "::ffff:203.0.113.20", "203.0.113.20", "::ffff:203.0.113.21"
    assert [status(site, client, "/", host="c.example") for client in clients] == [200, 429, 200]


def test_a_client_that_waits_is_served_again(site):
    for expected in (429, 200):
        wait_for(f"status {expected}", lambda: site.ask("/", host="e.example").status == expected)


def test_many_clients_displace_only_their_own_sites_counts(site):
    def both():
        return status(site, "203.0.113.30", "/search"), status(site, "203.0.113.30", "/", host="c.example")

    assert [both() for _ in range(4)][-1] == (429, 429)
    for number in range(2049):
        status(site, f"2001:db8:1:{number:x}::", "/name.txt", host="c.example")
    assert both() == (429, 200)


def test_logins_count_once_in_any_form_and_by_default(site):
    def post(path, body=b"pwd=x", **how):
        return status(site, "203.0.113.40", path, method="POST", body=body, **how)

    assert [post("/blog/wp-login.php/x"), post("/xmlrpc.php", iter([b"x"])), post("/xmlrpc.php")] == [200] * 3
    assert post("/blog/wp-login.php") == post("/xmlrpc.php", iter([b"x"])) == 429
    assert post("/") == status(site, "203.0.113.40", "/blog/wp-login.php") == 200
    assert [post("/xmlrpc.php", host="a.example") for _ in range(60)].index(429) >= 30
    assert {post("/xmlrpc.php", host="d.example") for _ in range(60)} == {200}


def test_only_wrong_passwords_count_and_at_the_limit_none_is_checked(site):
    def enter(password, client="203.0.113.50", **how):
        return status(site, client, "/staff", Authorization="Basic " + base64.b64encode(b"ops:" + password).decode(), **how)

    clients = (f"2001:db8:2:{number:x}::" for number in range(65536))
    wait_for("the password file", lambda: enter(b"password", next(clients)) == 200)
    for _ in range(5):
        assert (status(site, "203.0.113.50", "/staff"), enter(b"password"), enter(b"password", method="POST", body=iter([b"x"]))) == (401, 200, 200)
    assert [enter(word) for word in (b"a", b"b", b"password", b"c", b"password")] == [401, 401, 200, 401, 429]


@pytest.mark.parametrize("server", [Site, Front], ids=["direct", "front"])
def test_guesses_at_many_sites_count_together(server):
    def post(client, name):
        return status(site, client, "/xmlrpc.php", host=f"{name}.example", method="POST", body=b"pwd=x")

    def enter(client):
        return status(site, client, "/staff", Authorization="Basic " + base64.b64encode(b"ops:password").decode())

    text = SITES.replace("rate-limit = / 1/24h", "").replace("rate-limit = *.php 1/s", "login-limit = 500/1h")
    with server("login-limit = 4/24h\n" + text) as site:
        for name in KEYS:
            put(site, f"{name}.example", "xmlrpc.php", "<?php")
        assert [post("203.0.113.60", name) for name in "abcabc"] == [200] * 4 + [429] * 2
        assert [post("203.0.113.60", name) for name in "de"] == [200] * 2, "these sites allow more"
        assert status(site, "203.0.113.60", "/xmlrpc.php") == 200
        assert [post("203.0.113.61", name) for name in "bbbbbac"] == [200, 200, 200, 429, 429, 200, 429]
        assert {post("127.0.0.2", name) for name in "acacac"} == {200}, "a php node"
        put(site, "b.example", ".staff", "ops:{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g=\n")
        clients = (f"2001:db8:2:{number:x}::" for number in range(65536))
        wait_for("the password file", lambda: enter(next(clients)) == 200)
        assert {enter("203.0.113.62") for _ in range(9)} == {200}


@pytest.mark.parametrize("line, expected", [("rate-limit = 60/1m", "a path and a rate"), ("rate-limit = / 60", "REQUESTS/TIME"),
                                            ("login-limit = 0/1m", "1 to"), ("login-limit = 5/10ms", "at least 1s")])
def test_a_wrong_rate_is_named_with_its_line(tmp_path, line, expected):
    text = SITES.format(**{f"port_{name}": 9000 + ord(name) for name in KEYS}) + line
    (tmp_path / "cluster.conf").write_text(text)
    done = subprocess.run([BINARY, "check", tmp_path], capture_output=True, text=True, check=False)
    assert done.returncode == 1 and f"cluster.conf:{len(text.splitlines())}: " in done.stderr and expected in done.stderr, done
