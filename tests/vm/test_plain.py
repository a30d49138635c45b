"""A cluster without the settings of `cluster create`, as older releases made it: lighttpd alone, php-cgi, no tunnel, no resting sites."""

import contextlib
import select
import socket
import time

import pytest

from nodes import BOOT_S, NODES, SHARES, at_once, longer_timers, of_role, own_machines, recipe, wait_for
from visitors import Visitors
from vm_settings import SITE, apply

ADDRESS6 = socket.inet_pton(socket.AF_INET6, recipe.ADDRESS6).hex()
PAGES = "php-cgi@a.example"


@pytest.fixture(scope="module")
def plain():
    with own_machines("plain", longer_timers(lease_s=6, hold_s=60), plain=True) as cluster:
        cluster.make_site()
        cluster.up()
        cluster.wait_home()
        yield cluster


def test_each_site_is_mounted_on_all_php_and_web_nodes(plain):
    for node in of_role("php") + of_role("web"):
        for site, (address, _) in SHARES.items():
            device, _, options = plain.mounts(node)[f"/srv/{site}"]
            assert device == f"{address}:/{site}" and "hard" in options
            assert ("nosymfollow" in options) == ("ro" in options) == node.startswith("web")
    assert {name: member["address"] for name, member in plain.members("web1").items()} == NODES


def test_only_a_request_without_a_domain_gets_the_first_site(plain):
    assert plain.page(host="127.0.0.1")["host"] == "a.example"
    assert plain.get(host="nobody.invalid")[0] == 404


def test_requests_are_spread_over_both_php_nodes(plain):
    makers = [page["php"] for page in at_once(*[lambda: plain.page("/who.php?ms=200")] * 12)]
    assert set(makers) == set(of_role("php")), makers


def test_a_killed_worker_of_php_cgi_is_replaced(plain):
    service, before = plain.service("php1", PAGES), plain.workers("php1", PAGES)
    assert plain.process_status("php1", service["pid"])["Name"] == "php-cgi8.4"
    plain.demo("signal", "php1", str(min(before)), "9")

    def replaced():
        now = plain.workers("php1", PAGES)
        return min(before) not in now and len(now) == len(before) and now
    assert len(wait_for("another in its place", replaced) & before) == len(before) - 1
    assert plain.service("php1", PAGES)["pid"] == service["pid"]


def test_a_remounted_site_is_seen_by_the_running_lighttpd(plain):
    pid = plain.service("web1", "lighttpd")["pid"]
    plain.do("web1", "restart", "share@a.example", "--force")
    wait_for("its file", lambda: plain.get("/still.txt")[0] == 200)
    assert plain.service("web1", "lighttpd")["pid"] == pid


@contextlib.contextmanager
def suspended(cluster, node, service):
    cluster.do(node, "kill", service, "STOP")
    try:
        yield
    finally:
        cluster.do(node, "kill", service, "CONT")


def test_a_file_is_closed_while_lighttpd_waits_for_another_sites_server(plain):
    """The lighttpd with the old settings then took clients for ever."""
    apply(plain, plain.cluster_file() + SITE)
    wait_for("the new site", lambda: "/srv/c.example" in plain.mounts("web1") and plain.get("/?json", "c.example")[1].count("c.example"))
    pid = plain.service("web1", "lighttpd")["pid"]

    def status(key):
        return plain.process_status("web1", pid)[key]

    def copies():
        """One that ends while lighttpd starts stays a zombie until a later one ends."""
        return [copy for copy in plain.workers("web1", "lighttpd") if not plain.process_status("web1", copy)["State"].startswith("Z")]

    wait_for("the end of earlier reloads", lambda: not copies())
    # share@ would end the wait after eleven seconds, and a slow host needs longer to apply the file.
    with socket.create_connection(("127.0.0.1", plain.port)) as client, suspended(plain, "web1", "share@b.example"):
        plain.demo("cut", "web1", "data2")
        client.sendall(b"GET /never-seen.txt HTTP/1.0\r\nHost: b.example\r\n\r\n")
        wait_for("lighttpd waits", lambda: status("State").startswith("D") or select.select([client], [], [], 0)[0])
        assert not select.select([client], [], [], 0)[0], client.recv(999)
        apply(plain, plain.cluster_file() + SITE + "closed = /still.txt\n")
        wait_for("the late reload", lambda: "has not reloaded yet" in plain.service("web1", "https")["why"])
        assert int(status("ShdPnd"), 16) and not copies()
        plain.demo("heal")
    wait_for("the reload", lambda: "has not reloaded yet" not in plain.service("web1", "https")["why"] and not copies())
    plain.wait_home()
    assert plain.service("web1", "lighttpd")["pid"] == pid
    assert {plain.get("/still.txt", "c.example")[0] for _ in range(20)} == {403}


def test_a_web_node_refuses_a_site_for_as_long_as_its_server_is_silent(plain):
    """The forced unmount ends the probe's request too. That was taken for a response, and lighttpd waited again, with all other sites."""
    def count(text):
        return plain.do("web1", "log", "share@a.example").count(text)
    for node in of_role("data"):
        plain.demo("cut", node)
    wait_for("the silence", lambda: plain.service("web1", "share@a.example")["why"] == "the server does not answer")
    returns = count("answers again")
    for _ in range(8):
        assert plain.get()[0] == 503
        time.sleep(1)
    assert count("answers again") == returns
    plain.demo("heal")
    wait_for("the site", lambda: plain.get()[0] == 200, BOOT_S)
    plain.wait_home()


def test_the_site_is_served_after_a_power_cut_of_each_role(plain):
    assert ADDRESS6 not in plain.read("web2", "/proc/net/if_inet6")
    visits = plain.page()["visits"]
    with Visitors(plain) as visitors:
        for node in ("web1", "php1", "data1"):
            if node == "data1":  # three of the five voters must be alive
                plain.demo("start", "php1")
                plain.wait_ready(["php1"])
            plain.demo("kill", node)
            enough = len(visitors.good) + 5
            wait_for(f"pages without {node}", lambda enough=enough: len(visitors.good) > enough)
    wait_for("the other data node", lambda: '"data":"data2"' in plain.get("/?json")[1])
    assert plain.page()["visits"] > visits
    assert ADDRESS6 in plain.read("web2", "/proc/net/if_inet6")
    assert any(line.split()[1].endswith(":0050") for line in plain.read("web2", "/proc/net/tcp6").splitlines()[1:])
    assert f"{recipe.ADDRESS6} is on eth0" in plain.do("web2", "log", "address@web")
