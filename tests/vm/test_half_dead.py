"""Nodes that gossip still hears, on a cluster with the settings of `cluster create`. The tests are one story, in order.

With its tunnel blocked, data1 once won the vote, and no page came until the tunnel was open again.
"""

import contextlib
import time
from collections.abc import Iterator

import pytest

import rented_copy
from cloud import BOOT_S
from hosting import get
from nodes import wait_for
from rented import Rented

TUNNEL = "udp dport 7948"
KEEPALIVE_S = 60  # of the kernel's NFS client


@pytest.fixture(scope="module")
def hosting(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Rented]:
    with rented_copy.running(tmp_path_factory.mktemp("half-dead")) as story:
        yield story


@contextlib.contextmanager
def blocked(hosting: Rented, *matches: str) -> Iterator[None]:
    """The tunnel's packets that match. Afterwards the cluster must be whole again."""
    hosting.cloud.drop(*(f"{match} {TUNNEL}" for match in matches))
    try:
        yield
    finally:
        hosting.cloud.drop()
    hosting.serves_and_has_lost_nothing()
    hosting.wait_whole()


def wait_said(hosting: Rented, node: str, verb: str, text: str) -> None:
    wait_for(f"{text!r} on {node}", lambda: text in hosting.do("--node", node, verb, code=None).stdout or time.sleep(1), BOOT_S)


def resets(hosting: Rented) -> dict[str, int]:
    return {name: hosting.servers[name].said().count("; RESET") for name in ("data1", "data2")}


def serve_from_data1(hosting: Rented) -> None:
    wait_for("the move", lambda: hosting.do("lease", "move", "nfs-a", "data1", code=None).returncode == 0 or time.sleep(1), BOOT_S)


@pytest.mark.parametrize("sick, well, ways", [("data1", "data2", "saddr daddr"), ("data2", "data1", "saddr daddr"), ("data1", "data2", "daddr")])
def test_the_data_node_that_the_clients_reach_wins(hosting: Rented, sick: str, well: str, ways: str) -> None:
    before, begin = resets(hosting), time.monotonic()
    with blocked(hosting, *(f"ip {way} {hosting.servers[sick].address}" for way in ways.split())):
        wait_for("a loser", lambda: resets(hosting) != before or time.sleep(0.2), BOOT_S)
        assert resets(hosting)[well] == before[well]
        hosting.serves_and_has_lost_nothing()
        print(f"{sick} blocked ({ways}): a page that writes after {time.monotonic() - begin:.0f} s")


def test_neither_wins_while_all_tunnels_are_blocked(hosting: Rented) -> None:
    before = resets(hosting)
    with blocked(hosting, ""):
        for name in before:
            wait_said(hosting, name, "why", "asks for no votes")
        wait_said(hosting, "data1", "why", "no packets reach")
    assert resets(hosting) == before


def test_a_data_node_that_only_its_peer_reaches_gives_its_addresses_away(hosting: Rented) -> None:
    sick, peer = (hosting.servers[name].address for name in ("data1", "data2"))
    serve_from_data1(hosting)
    before = resets(hosting)
    with blocked(hosting, f"ip daddr {sick} ip saddr != {peer}"):
        hosting.serves_and_has_lost_nothing()
    assert resets(hosting) == before


def test_the_site_is_served_without_the_tunnels_of_a_php_and_a_web_node(hosting: Rented) -> None:
    with blocked(hosting, *(f"ip daddr {hosting.servers[name].address}" for name in ("php1", "web1"))):
        wait_for("web1 is not ready", lambda: get(hosting.servers["web1"].address, "/", 7980, timeout=10)[0] == 503 or time.sleep(1), BOOT_S)
        hosting.serves_and_has_lost_nothing()


def test_no_web_node_waits_for_a_paused_node_that_has_resumed(hosting: Rented) -> None:
    """It has the address until it hears of its loss, and may acknowledge a request in that time."""
    serve_from_data1(hosting)
    before = resets(hosting)["data1"]
    hosting.servers["data1"].tell_qemu("stop")
    wait_said(hosting, "data2", "fence", "goes on without data1")
    hosting.servers["data1"].tell_qemu("cont")
    wait_for("its reset", lambda: resets(hosting)["data1"] > before or time.sleep(0.2), BOOT_S)
    begin = time.monotonic()
    wait_for("pages", lambda: all(get(hosting.servers[name].address, "/")[0] == 200 for name in ("web1", "web2")) or time.sleep(1), BOOT_S)
    print(f"pages from both web nodes {time.monotonic() - begin:.0f} s after the reset")
    assert time.monotonic() - begin < KEEPALIVE_S * 3 / 4
    hosting.serves_and_has_lost_nothing()
    hosting.wait_whole()
