"""A part of a machine dies: it comes back by itself, and visitors notice at most a pause."""

import pytest

from nodes import NODES, of_role, wait_for


@pytest.mark.parametrize("server", ["lighttpd", "nginx"])
def test_a_killed_web_server_comes_back(cluster, server):
    before, after = cluster.kill_service("web1", server)
    assert after["starts"] == before["starts"] + 1
    assert cluster.page()["web"] == "web1"


def test_a_web_server_that_is_away_refuses_nobody(cluster):
    """Its socket is PID 1's: who comes while it restarts, waits."""
    cluster.do("web1", "kill", "lighttpd", "KILL")
    assert cluster.page()["php"] in of_role("php")


def test_a_killed_php_worker_comes_back(cluster):
    cluster.mount("php1")
    service = cluster.service("php1", "php-cgi@a.example")
    before = cluster.workers("php1", "php-cgi@a.example")
    cluster.demo("signal", "php1", str(min(before)), "9")
    wait_for("its end", lambda: min(before) not in cluster.workers("php1", "php-cgi@a.example"))
    assert cluster.fcgi("php1", "who.php")["php"] == "php1"
    assert cluster.service("php1", "php-cgi@a.example")["pid"] == service["pid"]


def test_killed_workers_all_at_once_come_back(cluster):
    cluster.mount("php2")
    before = cluster.workers("php2", "php-cgi@a.example")
    cluster.do("php2", "kill", "php-cgi@a.example", "KILL")
    # At first perhaps refused: web1 ends what php2 has not answered, as soon as it knows.
    page = wait_for("a page", lambda: cluster.fcgi("php2", "who.php"))
    assert page["pid"] not in before


def lives(cluster, name):
    """Which life of it each other node knows."""
    return {node: cluster.members(node)[name]["generation"] for node in NODES if node != name}


def test_a_killed_gossip_process_comes_back_and_its_node_goes_on_in_the_same_life(cluster):
    """That it is back before anybody calls the node dead takes a real processor: tests/system/test_members.py."""
    earlier = lives(cluster, "php1")
    before, after = cluster.kill_service("php1", "gossip")
    assert after["starts"] == before["starts"] + 1
    wait_for("all alive for php1", lambda: {m["state"] for m in cluster.members("php1").values()} == {"alive"})
    for node in NODES:
        wait_for(f"php1 alive and ready for {node}", lambda node=node: (
            cluster.members(node)["php1"]["state"], cluster.members(node)["php1"]["ready"]) == ("alive", True))
    assert lives(cluster, "php1") == earlier
    assert cluster.page()["php"] in of_role("php")
