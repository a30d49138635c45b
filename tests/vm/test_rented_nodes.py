"""The nodes of a rented cluster die, join and leave. The tests are one story, in order."""

import contextlib
import http.client
import pathlib
import re
import time

import pytest

import peers
import rented_copy
from cloud import BOOT_S, OPERATOR, address_of, private_card, stock_debian
from hosting import SITE, get
from nodes import TOP, wait_for
from rented import TWO_DISKS


@pytest.fixture(scope="module")
def hosting(tmp_path_factory):
    peers.packages()
    with rented_copy.running(tmp_path_factory.mktemp("nodes")) as story:
        yield story


def test_a_dead_data_node_is_replaced_and_then_serves_alone(hosting):
    empty = hosting.cloud.rent(18, stock_debian() / "disk", disks=TWO_DISKS)
    replace = ("node", "replace", "data2", empty.address, "--images", "images", "--yes")
    assert "data2 is alive" in hosting.do(*replace, code=1).stderr
    hosting.servers["data2"].cut_power()
    hosting.serves_and_has_lost_nothing()
    assert "cannot spare a node" in hosting.do("cluster", "upgrade", "--images", "images", "--yes", code=1).stderr
    empty.host_key(22)
    print(hosting.do(*replace).stderr)
    hosting.servers["data2"] = empty
    hosting.servers["data1"].cut_power()
    hosting.serves_and_has_lost_nothing()
    hosting.shows_the_blog()
    hosting.servers["data1"].start()
    hosting.wait_whole()


def test_the_site_survives_a_power_cut_of_each_php_and_web_node(hosting):
    for names in (("php1", "web1"), ("php2", "web2")):
        for name in names:
            hosting.servers[name].cut_power()
        hosting.serves_and_has_lost_nothing()
        hosting.shows_the_blog()
        for name in names:
            hosting.servers[name].start()
        hosting.wait_whole()


def test_haproxy_passes_the_clients_address_on_through_a_web_nodes_power_cut(hosting):
    def client():
        with contextlib.closing(http.client.HTTPConnection(OPERATOR, timeout=60, source_address=(address_of(1), 0))) as connection:
            with contextlib.suppress(OSError, http.client.HTTPException):
                connection.request("GET", "/client.php", headers={"Host": SITE})
                return connection.getresponse().read().decode().partition(" ")[0]

    settings = re.search(r"```text\n(defaults\n.*?)listen https", pathlib.Path(TOP, "docs/operate/network.md").read_text(), re.S)[1]
    for name, address in (("web1", "203.0.113.31"), ("web2", "203.0.113.32")):
        settings = settings.replace(address, hosting.servers[name].address)
    hosting.do("apply", "-", "--yes", input=f"proxy-protocol-from = {OPERATOR}\n{hosting.do('config').stdout}")
    with peers.running(peers.haproxy(hosting.cloud.folder, settings)):
        wait_for("the client's address", lambda: client() == address_of(1) or time.sleep(1), BOOT_S)
        hosting.servers["web1"].cut_power()
        wait_for("ten pages in a row", lambda: all(client() == address_of(1) for _ in range(10)) or time.sleep(1), BOOT_S)
    hosting.servers["web1"].start()
    hosting.wait_whole()


def test_a_web_node_joins_and_leaves_while_the_site_is_served(hosting):
    """This one has booted the disk image."""
    seed = hosting.cloud.folder / "seed"
    seed.write_text(f"operator-key = admin {(stock_debian() / 'key.pub').read_text()}")
    server = hosting.cloud.rent(17, hosting.cloud.bake("seeded", "web", "--seed", seed) / "disk.raw", memory_mib=512)
    host_key = server.host_key(7922)
    with hosting.no_request_fails():
        assert host_key in hosting.do("node", "add", "web", server.address, "--images", "images", "--yes").stderr
        assert get(server.address, "/")[0] == 200
        assert "no voter" in hosting.do("node", "remove", "web1", "--yes", code=1).stderr
        hosting.do("node", "remove", "web3", "--pause=0", "--yes")
    assert "web3" not in hosting.do("config").stdout


def test_a_missing_second_card_is_an_alarm(hosting):
    server = hosting.servers["web1"]
    for more, missing in (([], True), (private_card(13), False)):
        server.cut_power()
        server.more = more
        server.start()
        wait_for("its page", lambda: get(server.address, "/", timeout=20)[0] == 200 or time.sleep(1), BOOT_S)
        assert ("card1: this machine has no such card" in hosting.do("--node", "web1", "why", code=None).stdout) == missing
