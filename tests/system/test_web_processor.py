"""Two compressed downloads of a large text file made a neighbour's cached pages wait ten times as long. Any client could do that.

The budgets fill again with time. So each test asks until it is refused, at a rate that any machine has.
"""

import base64
import contextlib
import http.client
import itertools
import os
import socket
import subprocess

import pytest

from backend_gate import has_gate
from front import both_ways
from supervised import wait_for
from web_site import CLUSTER, put, pytestmark  # noqa: F401

MIB = 1 << 20
KEYS = {"a": "", "b": "user = 1001", "c": "", "d": "", "e": "password = /staff /.staff"}
SITES = "client-requests = 100\n" + CLUSTER[:CLUSTER.index("[share a.example]")] + "".join(
    f"[site {name}.example]\naddress = nfs\nport = {{port_{name}}}\n{keys}\n" for name, keys in KEYS.items())
clients = (f"2001:db8:{number:x}::" for number in itertools.count(1))


@both_ways
def site(request):
    sites = SITES.replace("[site d.example]\n", "[site d.example]\npage-cache = 1h\n") if request.param.front else SITES
    with request.param(sites) as running:
        for name in KEYS:
            for file, size in {"small.txt": 20000, "medium.txt": 100000, "large.txt": 4 * MIB, "huge.txt": 17 * MIB}.items():
                running.file(f"{name}.example", file, "")
                os.truncate(running.path(f"{name}.example", file), size)
                os.utime(running.path(f"{name}.example", file), (1e9, 1e9))
        yield running


@pytest.fixture(autouse=True)
def full_budgets(site):
    assert site.supervised.ctl("restart", "lighttpd").returncode == 0


def begin(stack, site, name, path, client=None, **headers):
    """The response, with its body unread. Without `client`, a new one asks."""
    connection = http.client.HTTPConnection("127.0.0.1", site.port, timeout=60, source_address=("127.0.0.9", 0))
    stack.callback(connection.close)
    connection.request("GET", path, headers={"Host": f"{name}.example", "Accept-Encoding": "gzip, br", "X-Forwarded-For": client or next(clients),
                                             **headers})
    return stack.enter_context(connection.getresponse())


def is_compressed(site, name, path, client=None, reads=False):
    with contextlib.ExitStack() as stack:
        response = begin(stack, site, name, path, client)
        assert response.status in (200, 404) and response.getheader("Content-Type").startswith("text/")
        if reads:
            response.read()
        return response.getheader("Content-Encoding") is not None


def use_up(site, name, path="/large.txt", client=None, **how):
    assert is_compressed(site, name, path, client, **how)
    assert not all(is_compressed(site, name, path, client, **how) for _ in range(3000))


def only_with_nginx(site):
    if not site.front:
        pytest.skip("lighttpd does not compress this")


def test_a_client_uses_up_its_own_compression_over_all_sites(site):
    greedy = next(clients)
    assert not all(is_compressed(site, name, "/large.txt", greedy) for name in "abc" * 100)
    assert all(is_compressed(site, name, "/large.txt") for name in "abc")
    assert is_compressed(site, "a", "/small.txt", greedy)


def test_many_clients_use_up_only_one_sites_compression_and_it_is_named(site):
    use_up(site, "a")
    assert is_compressed(site, "b", "/large.txt") and is_compressed(site, "a", "/small.txt")
    assert "a.example sends more text" not in site.supervised.ctl("why").stdout, "a moment is no reason for an alarm"
    refused = 0
    while refused < 1000:
        refused += not is_compressed(site, "a", "/large.txt")
    wait_for("the alarm", lambda: "web-limit: a.example sends more text" in site.supervised.ctl("why").stdout)
    response = site.ask("/large.txt", "a.example", Accept_Encoding="gzip")
    assert (response.body, response.getheader("Content-Type")) == (bytes(4 * MIB), "text/plain; charset=utf-8")


def test_a_huge_file_is_sent_as_it_is_and_costs_nothing(site):
    assert not any(is_compressed(site, "a", "/huge.txt") for _ in range(20))
    assert is_compressed(site, "a", "/large.txt")


def test_a_sites_own_error_page_counts(site):
    only_with_nginx(site)
    put(site, "c.example", "404.html", "x" * 4 * MIB)
    use_up(site, "c", "/missing")


def test_the_cache_of_popular_files_is_no_way_around_the_budget(site):
    """nginx compresses each hit, and lighttpd sees none."""
    greedy = next(clients)
    use_up(site, "a", "/medium.txt", greedy)
    assert not site.front or not os.listdir(f"{site.place}/proc/{site.supervised.status('nginx')['pid']}/root/tmp/files")


def test_pages_of_unknown_length_count_with_what_they_have_sent(site):
    """lighttpd is done with each at once. Only its log has their size."""
    only_with_nginx(site)
    put(site, "a.example", "page.php", "<?php echo str_repeat('x', $_GET['bytes']);")
    greedy = next(clients)
    assert is_compressed(site, "a", f"/page.php?bytes={100 * MIB}", greedy, reads=True)
    wait_for("the charge", lambda: not is_compressed(site, "b", "/medium.txt", greedy))
    assert is_compressed(site, "b", "/medium.txt")


def test_an_endless_page_counts_while_it_runs_and_nginx_takes_turns(site):
    only_with_nginx(site)
    put(site, "a.example", "endless.php", "<?php for (;;) echo str_repeat('x', 65536);")
    with contextlib.ExitStack() as stack:
        response = begin(stack, site, "a", "/endless.php", **{"Accept-Encoding": "gzip"})
        assert response.getheader("Content-Encoding") == "gzip"
        wait_for("the charge", lambda: response.read(50000) and not is_compressed(site, "a", "/medium.txt"))
        assert is_compressed(site, "b", "/medium.txt")
        sockets = subprocess.check_output(["ss", "-Htnm", "state", "established", "dport", "81"], text=True)
        assert ",rb65536," in sockets or not has_gate(), "what nginx compresses in one turn"


def test_pages_for_the_cache_stay_compressed_in_a_flood_of_downloads(site):
    only_with_nginx(site)
    put(site, "d.example", "page.php", "<?php echo str_repeat('x', 100000);")
    put(site, "d.example", "endless.php", "<?php for (;;) echo str_repeat('x', 65536);")
    with contextlib.ExitStack() as stack:
        response = begin(stack, site, "d", "/endless.php", Cookie="session=1", **{"Accept-Encoding": "gzip"})
        wait_for("the debt", lambda: response.read(200000) and not is_compressed(site, "d", "/large.txt"))
        assert is_compressed(site, "d", "/page.php")


def test_a_flood_of_passwords_from_many_addresses_costs_only_its_site(site):
    """A hash takes up to 3 ms, in which lighttpd serves nobody else. `login-limit` counts for each client."""
    def request(who):
        return (f"GET /staff/name.txt HTTP/1.1\r\nHost: e.example\r\nX-Forwarded-For: {next(clients)}\r\nX-Forwarded-Proto: https\r\n"
                f"Authorization: Basic {base64.b64encode(who).decode()}\r\n\r\n").encode()

    def statuses(who, times):
        with contextlib.ExitStack() as stack:
            connections = [stack.enter_context(socket.create_connection(("127.0.0.1", site.port), 60, ("127.0.0.9", 0))) for _ in range(times)]
            for connection in connections:
                connection.sendall(request(who))
            return {int(connection.recv(12, socket.MSG_WAITALL)[9:]) for connection in connections}

    put(site, "e.example", ".staff", "ops:{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g=\n")
    put(site, "e.example", "staff/name.txt", "staff")
    wait_for("the password file", lambda: statuses(b"ops:password", 1) == {200})
    assert all(statuses(b"ops:password", 50) == {200} for _ in range(30)), "a right password costs only the time that it took"
    wait_for("a refusal", lambda: 429 in statuses(b"ops:guess", 300))  # lighttpd delays each 401 by a second
    assert site.ask("/name.txt", "e.example").status == 200
    wait_for("the alarm", lambda: "e.example had more passwords to check" in site.supervised.ctl("why").stdout)
