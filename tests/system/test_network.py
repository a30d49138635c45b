"""The workers of the node's own address and of service addresses, in network namespaces joined by a veth pair."""

import json
import os
import pathlib
import subprocess
import time

import pytest

from supervised import wait_for
from veth_namespace import Namespace, pytestmark  # noqa: F401

TOP = pathlib.Path(__file__).resolve().parents[2]
BINARY = pathlib.Path(os.environ.get("SUPERVISOR_BIN", TOP / "build/supervisor"))

CLUSTER = """
cluster = test
voters = web1
[node data1]
role = data
address = 10.77.0.11/24
key = {0}
disk = serial:data
[node web1]
role = web
address = 10.77.0.31/24
key = {1}
[address web]
address = 10.77.0.100/24
role = web
prefer = web1
address6 = 2001:db8:77::100/64
"""


class Pair:
    """This node (interface v0) and a neighbour (v1)."""

    def __init__(self, directory):
        self.node, self.neighbour = Namespace(), Namespace()
        self.directory = directory
        keys = [
            line.split(" = ")[1]
            for _ in range(2)
            for line in subprocess.run(
                [BINARY, "keygen"], capture_output=True, text=True, check=True
            ).stdout.splitlines()
            if line.startswith("key = ")
        ]
        (directory / "cluster.conf").write_text(CLUSTER.format(*keys))
        self.node.ip("link", "add", "v0", "type", "veth", "peer", "name", "v1",
                     "netns", self.neighbour.holder.pid)

    def start(self, *words):
        return subprocess.Popen(
            self.node.command([BINARY, "worker", *words]),
            env={"SUPERVISOR_CONFIG": str(self.directory), "SUPERVISOR_NODE": "web1",
                 "PATH": os.environ["PATH"]},
            stdin=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True,
        )

    def worker(self, *words):
        process = self.start(*words)
        _, errors = process.communicate(timeout=60)
        return process.returncode, errors

    def close(self):
        self.node.close()
        self.neighbour.close()


@pytest.fixture
def pair(tmp_path):
    made = Pair(tmp_path)
    yield made
    made.close()


@pytest.fixture
def joined(pair):
    pair.neighbour.ip("addr", "add", "10.77.0.32/24", "dev", "v1")
    pair.neighbour.ip("link", "set", "v1", "up")
    code, errors = pair.worker("network", "up", "v0")
    assert code == 0, errors
    return pair


def test_the_node_gets_its_address_from_the_cluster_file(joined):
    assert joined.node.addresses("v0") == {"10.77.0.31/24"}
    lo, = json.loads(joined.node.ip("-j", "link", "show", "dev", "lo"))
    assert "UP" in lo["flags"]
    assert joined.node.setting("ipv4", "v0", "arp_ignore") == "1"
    assert joined.node.setting("ipv4", "v0", "arp_announce") == "2"


def test_ipv6_is_on_only_where_an_address_needs_it(joined):
    assert [joined.node.setting("ipv6", "v0", name) for name in ("disable_ipv6", "autoconf", "accept_ra")] == ["0", "0", "1"]
    conf = joined.directory / "cluster.conf"
    conf.write_text(conf.read_text().replace("address6", "# address6"))
    assert joined.worker("network", "up", "v0")[0] == 0
    assert joined.node.setting("ipv6", "v0", "disable_ipv6") == "1"
    assert joined.node.addresses("v0", "inet6") == set()


def test_up_twice_and_down(joined):
    assert joined.worker("network", "up", "v0")[0] == 0
    assert joined.worker("network", "down", "v0")[0] == 0
    assert joined.node.addresses("v0") == set()
    assert joined.worker("network", "down", "v0")[0] == 0


def test_ready_means_that_there_is_carrier(pair):
    process = pair.start("network", "up", "v0")
    time.sleep(0.5)
    assert process.poll() is None, "ready though the other end of the cable is down"
    pair.neighbour.ip("link", "set", "v1", "up")
    assert process.wait(timeout=10) == 0


def test_an_interface_that_is_not_there(pair):
    code, errors = pair.worker("network", "up", "v9")
    assert code == 1
    assert "interface v9" in errors and "No such device" in errors


def said(keeper, text):
    """Reads what it says until that."""
    lines = []
    while not lines or text not in lines[-1]:
        lines.append(keeper.stderr.readline())
        assert lines[-1], lines
    return lines


def hold(pair, last="10.77.0.100 is on v0"):
    keeper = pair.start("address", "hold", "web")
    said(keeper, last)
    return keeper


def let_go(keeper):
    keeper.terminate()
    keeper.communicate(timeout=20)
    assert keeper.returncode == 0


def crash(keeper):
    keeper.kill()
    keeper.communicate(timeout=20)


def test_a_service_address_is_taken_told_and_given_up(joined):
    # The neighbour remembers the holder before us; it must not go on sending there.
    joined.neighbour.ip("neigh", "add", "10.77.0.100", "lladdr", "02:00:00:00:00:01",
                        "dev", "v1", "nud", "stale")
    keeper = hold(joined)
    assert joined.node.addresses("v0") == {"10.77.0.31/24", "10.77.0.100/32"}
    assert joined.node.mac("v0") in joined.neighbour.ip("neigh", "show", "10.77.0.100")

    crash(keeper)
    crash(hold(joined))
    assert joined.worker("address", "del", "web")[0] == 0
    assert joined.node.addresses("v0") == {"10.77.0.31/24"}
    assert joined.worker("address", "del", "web")[0] == 0


def of_ipv6(namespace, interface):
    return {address for address in namespace.addresses(interface, "inet6") if not address.startswith("fe80:")}


def test_its_ipv6_address_comes_and_goes_with_it(joined):
    joined.neighbour.ip("addr", "add", "2001:db8:77::1/64", "dev", "v1", "nodad")
    joined.neighbour.ip("neigh", "add", "2001:db8:77::100", "lladdr", "02:00:00:00:00:01", "dev", "v1", "nud", "reachable")
    keeper = hold(joined, "2001:db8:77::100 is on v0")
    wait_for("told", lambda: joined.node.mac("v0") in joined.neighbour.ip("neigh", "show", "2001:db8:77::100"))
    assert of_ipv6(joined.node, "v0") == {"2001:db8:77::100/64"}
    # At once, since nobody is asked for it; and not what this node's own connections come from.
    shown = joined.node.ip("addr", "show", "dev", "v0", "to", "2001:db8:77::100")
    assert "nodad" in shown and "deprecated" in shown and "tentative" not in shown

    crash(keeper)
    assert joined.worker("address", "del", "web")[0] == 0
    assert of_ipv6(joined.node, "v0") == set()
    assert joined.worker("address", "del", "web")[0] == 0


def test_without_ipv6_in_the_machine_the_ipv4_address_is_taken(joined):
    write = joined.node.command(["sh", "-c", "echo 1 > /proc/sys/net/ipv6/conf/v0/disable_ipv6"])
    assert subprocess.run(write).returncode == 0
    keeper = hold(joined, "add 2001:db8:77::100 to v0")
    said(keeper, "socket for announcing 2001:db8:77::100")
    assert "10.77.0.100/32" in joined.node.addresses("v0")
    let_go(keeper)
    assert joined.node.addresses("v0") == {"10.77.0.31/24"}


def test_its_ipv6_address_is_defended_and_taken_away_in_an_instant(joined):
    joined.neighbour.ip("addr", "add", "2001:db8:77::1/64", "dev", "v1", "nodad")
    keeper = hold(joined, "2001:db8:77::100 is on v0")

    def entry():
        return joined.neighbour.ip("neigh", "show", "2001:db8:77::100")
    joined.neighbour.ip("neigh", "replace", "2001:db8:77::100", "lladdr", "02:00:00:00:00:01", "dev", "v1", "nud", "reachable")
    wait_for("the neighbour is told", lambda: joined.node.mac("v0") in entry())
    # Another machine's advertisement, as the kernel sends it when it gets the address.
    time.sleep(1.2)
    joined.neighbour.ip("link", "add", "v2", "link", "v1", "type", "macvlan", "mode", "bridge")
    write = joined.neighbour.command(["sh", "-c", "echo 1 > /proc/sys/net/ipv6/conf/v2/ndisc_notify"])
    assert subprocess.run(write).returncode == 0
    joined.neighbour.ip("addr", "add", "2001:db8:77::100/128", "dev", "v2", "nodad")
    joined.neighbour.ip("link", "set", "v2", "up")
    said(keeper, "2001:db8:77::100 is claimed by another machine as well")
    let_go(keeper)
    assert of_ipv6(joined.node, "v0") == set()


def test_an_address_that_another_machine_has_is_not_taken(joined):
    joined.neighbour.ip("addr", "add", "10.77.0.100/24", "dev", "v1")
    code, errors = joined.worker("address", "hold", "web")
    assert code == 1
    assert f"10.77.0.100 is in use by {joined.neighbour.mac('v1')}" in errors
    assert joined.node.addresses("v0") == {"10.77.0.31/24"}


def test_an_address_is_kept_defended_and_taken_away_in_an_instant(joined):
    """Whoever claims it as well is contradicted; the process that keeps it removes it when it is told to stop."""
    keeper = hold(joined, "2001:db8:77::100 is on v0")

    def entry():
        return joined.neighbour.ip("neigh", "show", "10.77.0.100")
    joined.neighbour.ip("neigh", "replace", "10.77.0.100", "lladdr", "02:00:00:00:00:01", "dev", "v1", "nud", "stale")
    wait_for("the neighbour is told", lambda: joined.node.mac("v0") in entry())
    # Another machine's gratuitous ARP, as the kernel sends it when it gets the address.
    time.sleep(1.2)
    joined.neighbour.ip("link", "add", "v2", "link", "v1", "type", "macvlan", "mode", "bridge")
    joined.neighbour.ip("link", "set", "v2", "up")
    write = joined.neighbour.command(["sh", "-c", "echo 1 > /proc/sys/net/ipv4/conf/v2/arp_notify"])
    assert subprocess.run(write).returncode == 0
    joined.neighbour.ip("addr", "add", "10.77.0.100/32", "dev", "v2")
    joined.neighbour.ip("link", "set", "v2", "down")
    joined.neighbour.ip("link", "set", "v2", "up")
    said(keeper, f"10.77.0.100 is claimed by {joined.neighbour.mac('v2')} as well")
    let_go(keeper)
    assert joined.node.addresses("v0") == {"10.77.0.31/24"}


@pytest.mark.parametrize(
    "words, code, message",
    [
        (["network"], 2, "usage: network"),
        (["network", "sideways"], 2, "usage: network"),
        (["network", "up", "a-name-much-too-long"], 2, "usage: network"),
        (["network", "up", "../v0"], 2, "usage: network"),
        (["address", "hold"], 2, "usage: address"),
        (["address", "hold", "mail"], 2, 'found "mail"'),
        (["netns", "up", "mail"], 2, 'found "mail"'),
        (["netns", "up"], 2, "usage: netns"),
        (["nfsd"], 2, "usage: nfsd"),
        (["nfsd", "web", "data"], 2, "usage: nfsd"),
        (["nfsd", "mail"], 2, 'found "mail"'),
        (["nfs-clients", "mail"], 2, 'found "mail"'),
        (["nfs-clients", "web", "data"], 2, "usage: nfs-clients"),
        (["share"], 2, "usage: share"),
        (["share", "none.example"], 2, 'found "none.example"'),
        (["cachefiles", "relative"], 2, "usage: cachefiles"),
    ],
)
def test_wrong_arguments_are_refused(pair, words, code, message):
    got, errors = pair.worker(*words)
    assert (got, message in errors) == (code, True), errors


def test_a_node_without_a_cache_disk_does_without(pair):
    code, errors = pair.worker("cachefiles")
    assert code == 69
    assert "no cache disk" in errors
