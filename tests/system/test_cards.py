"""A node gets the network that its machine had. `cluster create` once kept one address of one card, and a new MAC address cut a node off."""

import contextlib
import json
import subprocess

import pytest

from installation_plan import EXAMPLE, client, planned, refusal  # noqa: F401
from supervised import BINARY
from veth_namespace import Namespace, pytestmark  # noqa: F401

PUBLIC, PRIVATE = "52:54:00:00:00:01", "52:54:00:00:00:02"
# As at Linode, DigitalOcean and Hetzner's dedicated servers, all at once.
OLD_SYSTEM = """\
address add 192.168.130.5/17 dev eth0
address add 203.0.113.31/26 dev eth0
route add default via 203.0.113.1 dev eth0
route replace 203.0.113.0/26 via 203.0.113.1 dev eth0 onlink
address add 2001:db8::31/64 dev eth0 nodad
route add default via fe80::1 dev eth0
address add 10.9.0.31/32 dev eth1
link set eth1 mtu 1450
route add 10.9.0.1 dev eth1
route add 10.0.0.0/8 via 10.9.0.1 dev eth1
link add docker0 type bridge
address add 172.17.0.1/16 dev docker0
rule add from 10.9.0.31 table 100
"""
# Only real cards have a device.
AS_HARDWARE = 'mount -t tmpfs none /sys/class/net; for n in 0 1; do mkdir -p /sys/class/net/eth$n/device; done; exec "$@"'


class Machine(Namespace):
    def __init__(self, *macs):
        super().__init__()
        for number, mac in enumerate(macs):
            self.ip("link", "add", f"eth{number}", "address", mac, "type", "veth", "peer", "name", f"far{number}")
            self.ip("link", "set", f"far{number}", "up")

    def run(self, *words, **options):
        return subprocess.run(self.command(["unshare", "--mount", "sh", "-ec", AS_HARDWARE, "-", *words]), capture_output=True, text=True, **options)

    def boot(self, folder):
        return self.run("env", f"SUPERVISOR_CONFIG={folder}", "SUPERVISOR_NODE=web1", BINARY, "worker", "cards")

    def way_to(self, address):
        route, = json.loads(self.ip("-json", "route", "get", address))
        return route.get("gateway"), self.mac(route["dev"]), route["prefsrc"]


@pytest.fixture
def machine():
    with contextlib.ExitStack() as stack:
        yield lambda *macs: stack.enter_context(contextlib.closing(Machine(*macs)))


@pytest.fixture
def old(machine):
    made = machine(PUBLIC, PRIVATE)
    assert made.run("ip", "-batch", "-", input=f"link set eth0 up\nlink set eth1 up\n{OLD_SYSTEM}").returncode == 0
    return made


def converted(client, system, serves_ipv6=True):  # noqa: F811
    lines = system.run("sh", "-ec", client.stock.NETWORK).stdout.splitlines()
    return client.cards.convert(client.cards.Network(*map(json.loads, lines[:4])), lines[4].split(), "203.0.113.31", serves_ipv6)


def with_cards(client, lines):  # noqa: F811
    text = client.node_section.replace_keys(planned(client, EXAMPLE), "web1", ("card",), "".join(f"card = {line}\n" for line in lines))
    with open("cluster.conf", "w", encoding="utf-8") as file:
        file.write(client.clusters.summarize(text, "cluster.conf")["text"])


def test_the_node_has_the_addresses_and_routes_of_the_old_system(client, old, machine, tmp_path):  # noqa: F811
    lines, dropped = converted(client, old)
    assert dropped == ["the routing rule for table 100", "172.17.0.1/16 on docker0"]
    with_cards(client, lines)
    node = machine(PRIVATE, PUBLIC)
    assert node.boot(tmp_path).stderr == ""
    for address in ("198.51.100.1", "203.0.113.32", "192.168.200.1", "10.9.0.1", "10.1.1.1", "2001:db8::32", "2001:db8:1::1"):
        assert node.way_to(address)[:2] == old.way_to(address)[:2], address
    assert node.way_to("198.51.100.1")[2] == "203.0.113.31"
    assert node.addresses("card0") == old.addresses("eth0") and "2001:db8::31/64" in node.addresses("card0", "inet6")
    assert '"mtu":1450' in node.ip("-json", "link", "show", "card1")
    assert not node.addresses("card1", "inet6") and node.setting("ipv6", "card0", "accept_ra") == "0"


def test_only_web_nodes_keep_ipv6(client, old):  # noqa: F811
    lines, dropped = converted(client, old, serves_ipv6=False)
    assert "2001:db8::31/64 on eth0" in dropped and not any(map(client.cards.is_ipv6, lines))


@pytest.mark.parametrize("macs, said", [(["52:54:00:99:99:99", PRIVATE], "card0: no card has its MAC address: using eth0"),
                                        (["52:54:00:99:99:99"], "card1: this machine has no such card"), ([PUBLIC], "card1: this machine has no")])
def test_a_new_mac_address_or_a_missing_second_card_does_not_cut_the_node_off(client, old, machine, tmp_path, macs, said):  # noqa: F811
    with_cards(client, converted(client, old)[0])
    node = machine(*macs)
    done = node.boot(tmp_path)
    assert done.returncode == 0 and said in done.stderr
    assert node.way_to("198.51.100.1") == ("203.0.113.1", macs[0], "203.0.113.31")
    assert machine().boot(tmp_path).returncode == 1


@pytest.mark.parametrize("lines, message", [
    ([f"{PUBLIC} route 10.0.0.0/8"], "expected an address for that MAC address before it"),
    ([f"{PUBLIC} dhcp", f"{PUBLIC} route 10.0.0.1/8"], 'found "10.0.0.1/8", expected a network'),
    ([f"{PUBLIC} 2001:db8::1/64 via 10.0.0.1"], "expected the gateway's IPv6 address"),
    ([f"{PUBLIC} dhcp via 10.0.0.1"], 'found "via", expected MAC ADDRESS/LENGTH'),
    (["any dhcp"] * 5, "more than 4 cards")])
def test_a_wrong_line_is_named(client, lines, message):  # noqa: F811
    assert message in refusal(client, with_cards, client, lines)


def test_two_machines_find_what_passes_between_them(client, machine):  # noqa: F811
    """Blocked UDP once showed only after all disks were erased."""
    first, second = machine(PUBLIC), machine()
    first.ip("link", "set", "far0", "netns", second.holder.pid)
    machines = [client.machine.Machine(f"web{n}", "web", "", f"192.0.2.{n}") for n in (1, 2)]
    for system, card, one in zip((first, second), ("eth0", "far0"), machines):
        system.ip("address", "add", f"{one.endpoint}/24", "dev", card)
        system.ip("link", "set", card, "up")

    def problems(dropped, seconds):
        rules = f"flush ruleset\ntable ip t {{\nchain c {{\ntype filter hook input priority 0\n{dropped} drop\n}}\n}}\n"
        assert second.run("/usr/sbin/nft", "-f", "-", input=rules).returncode == 0
        ports = client.probes.ports_of("tunnel-port = 7000")
        running = [subprocess.Popen(system.command([BINARY, *client.probes.words(one, machines, ports, seconds)]), stdout=subprocess.PIPE)
                   for system, one in zip((first, second), machines)]
        results = [json.loads(process.communicate(timeout=120)[0]) for process in running]
        assert results[0][0]["round_trip_us"] > 0
        return "".join(client.probes.problems(results[0], machines, ports))

    assert problems("ip length > 1280", 600) == ""
    assert problems("ip length > 1279", 5).startswith("only small UDP packets pass to web2")
    assert problems("udp dport 7000", 5) == "no UDP packet passes to web2 and back on port 7000: open that port between the machines"


def test_a_device_without_a_driver_is_named_before_anything_happens(client, tmp_path):  # noqa: F811
    one = client.machine.Machine("web1", "web", "x", cards=[f"{PUBLIC} dhcp"], system_disk={"name": "sda"})
    image = client.images.Image(tmp_path, "", [], 0, 0, "", {}, ["virtio:d00000001v*", "virtio:d00000008v*"])
    devices = {"sda": "virtio:d00000008v00001AF4", "sdb": "pci:unused", PUBLIC: "virtio:d00000001v00001AF4"}
    client.machine.require_drivers(one, devices, image)
    assert "no driver for sda (pci:v00001000d00000012)" in refusal(client, client.machine.require_drivers, one,
                                                                   devices | {"sda": "pci:v00001000d00000012"}, image)
