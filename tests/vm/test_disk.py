"""Two machines that boot the disk image, one by BIOS and one by UEFI: seeds, joining, the tunnel between them, and the slots.

The tests are one story, in order.
"""

import http.server
import json
import lzma
import os
import socket
import threading

import pytest

from cloud import BOOT_S, OPERATOR, Cloud, address_of, run
from nodes import wait_for
from rented_pair import Node, archive_of, invitation, operator_key, rent_pair

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="only root makes network namespaces")

SETTINGS_AT, SLOT_B_AT = 12 << 20, 1040 << 20


def config_drive(cloud):
    """As docs/advanced/by-hand.md makes it, for web13."""
    keys = json.loads(cloud.supervisor("keygen", "--json").stdout)
    text = (f"cluster = by-hand\nvoters = web13\ngateway = {address_of(1)}\n{operator_key(cloud)}"
            f"[node web13]\nrole = web\naddress = {address_of(13)}/24\nkey = {keys['key']}\n"
            f"[node data]\nrole = data\naddress = {address_of(14)}/24\nkey = {'C' * 42}A=\ndisk = serial:data\n"
            f"[node php]\nrole = php\naddress = {address_of(15)}/24\nkey = {'D' * 42}A=\n"
            f"[address web]\naddress = {address_of(100)}/24\nrole = web\nprefer = web13\n"
            f"[address nfs]\naddress = {address_of(101)}/24\nrole = data\nprefer = data\n[site a.example]\naddress = nfs\nuser = 1001\n")
    disk = cloud.folder / "config.img"
    disk.write_bytes(archive_of({"node.conf": f"name = web13\nsecret-key = {keys['secret-key']}\n", "cluster.conf": text}))
    return ["-drive", f"if=none,id=config,file={disk},format=raw,readonly=on", "-device", "virtio-blk-pci,drive=config,serial=config"]


@pytest.fixture(scope="module")
def pair(tmp_path_factory):
    cloud = Cloud(tmp_path_factory.mktemp("disk"))
    cloud.bake("web", "web")
    cloud.bake("panics", "web", append="rdinit=/missing")
    for name in ("key", "stranger"):
        run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", cloud.folder / name)
    with cloud.open():
        yield rent_pair(cloud)


def test_a_new_node_makes_its_own_key_and_obeys_only_the_key_of_its_seed(pair):
    first, second = (node.facts() for node in pair)
    assert first["unjoined"] and second["unjoined"] and first["key"] != second["key"]
    for node in pair:
        assert f"its host key is {node.server.host_key(7922)}" in node.server.said()
        assert "resets this machine after 30 s" in node.server.said()
        assert b"Permission denied" in node.ssh("machine", key="stranger").stderr
    pair[0].do("machine erase vda")
    assert pair[0].facts()["disks"][0]["data_bytes"] == 535 << 20


def test_joined_nodes_meet_in_the_tunnel_and_find_the_mtu(pair):
    archive = invitation(pair)
    assert "with this node's key" in pair[0].refuses(f"machine join {pair[1].name}", archive)
    for node in pair:
        node.do(f"machine join {node.name}", archive)
        node.reset()
    for node, other in (pair, pair[::-1]):
        assert not node.facts()["unjoined"]
        wait_for("the other node", lambda: node.sees(other))
        wait_for("the path's MTU", lambda: "MTU 1450" in node.tunnel()["why"])
    assert "has not joined" in pair[0].refuses("machine erase vda")
    with socket.create_connection((pair[0].server.address, 7980), 60) as health:
        health.sendall(b"GET / HTTP/1.0\r\n\r\n")
        assert health.recv(100).startswith(b"HTTP/1.1 503"), "it has no php node"


def test_a_node_with_a_new_mac_address_is_reached_and_its_screen_shows_who_it_is(pair):
    node, other = pair
    node.server.mac, node.server.card = "52:54:00:99:99:99", "vmxnet3"  # as after a move to VMware
    node.reset()
    run("ip", "neighbour", "flush", "dev", "tap11")
    wait_for("the other node", lambda: node.sees(other), BOOT_S)
    fingerprint = run("ssh-keygen", "-lf", "-", input=node.server.host_key(7922)).split()[1]
    for text in ("web11: ", f"addresses: {node.server.address}", f"host key: {fingerprint}", "supervisor: "):
        wait_for(text, lambda: text in node.server.screen())
        assert text in node.server.said()


def test_a_security_update_of_the_kernel_is_an_alarm(pair):
    class Archive(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.wfile.write(b"HTTP/1.0 200 OK\r\n\r\n" + lzma.compress(b"Package: linux-image-amd64\nVersion: 99.1-1\n"))

    with http.server.HTTPServer((OPERATOR, 8000), Archive) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        pair[0].do("restart updates")
        wait_for("the alarm", lambda: b"security updates, such as linux-image-amd64" in pair[0].ssh("why").stdout)
        server.shutdown()


@pytest.mark.parametrize("dropped, alarm", [("ip length > 1000", "only small packets"), ("udp dport 7948", "no packets")])
def test_a_broken_tunnel_is_not_ready_and_says_so(pair, dropped, alarm):
    node = pair[0]
    node.cloud.drop(dropped)
    wait_for("the alarm", lambda: (tunnel := node.tunnel())["state"] == "starting" and f"{alarm} reach web12" in tunnel["alarm"])
    node.cloud.drop()
    wait_for("its end", lambda: (tunnel := node.tunnel())["state"] == "ready" and not tunnel["alarm"])


def test_a_node_returns_with_its_clock_set_back_and_one_copy_of_its_settings_torn(pair):
    node, other = pair
    assert "secrets:1:" in node.refuses("machine secrets -", b"mail-pasword = x\n")
    node.do("machine secrets -", b"mail-password = kept-on-disk\n")
    with open(node.server.disks[0], "rb") as disk:
        wait_for("both copies", lambda: os.pread(disk.fileno(), 4 << 20, SETTINGS_AT).count(b"kept-on-disk") == 2)
    node.server.more += ["-rtc", "base=2024-01-01"]
    node.reset(SETTINGS_AT + 600)
    wait_for("the other node", lambda: node.sees(other), BOOT_S)
    wait_for("responses to its probes", lambda: "MTU 1450" in node.tunnel()["why"])
    assert node.do("machine secrets") == "mail-password = kept-on-disk\n"


def test_an_image_that_is_cut_off_cannot_be_booted_and_the_running_one_cannot_be_overwritten(pair):
    node, image = pair[0], pair[0].cloud.folder / "web"
    assert b"incomplete or damaged" in node.write("b", image, cut=3 << 20).stderr
    assert "no image" in node.refuses("machine try b 60")
    assert b"is running that slot" in node.write("a", image).stderr


@pytest.mark.kernel_faults("panic")
def test_an_image_whose_kernel_panics_boots_once(pair):
    for node in pair:
        assert node.write("b", node.cloud.folder / "panics").returncode == 0
        node.do("machine try b 600")
        node.reset()
    for node in pair:
        assert node.facts()["running"] == "a"
        assert node.server.said().count("Kernel panic - not syncing") == 1


def test_an_image_stays_only_if_it_is_kept_and_the_other_slot_boots_if_it_is_lost(pair):
    kept, abandoned = pair
    for node, seconds in ((kept, 3600), (abandoned, 10)):
        assert node.write("b", node.cloud.folder / "web").returncode == 0
        node.do(f"machine try b {seconds}")
        node.reset()
    assert kept.facts()["running"] == "b"
    kept.do("machine note 0123-a")
    assert b"not permanent" in kept.write("a", kept.cloud.folder / "web").stderr
    kept.do("machine keep b")
    kept.reset()
    assert (kept.facts()["running"], kept.facts()["upgrade"]) == ("b", "0123-a")
    kept.reset(SLOT_B_AT)
    wait_for("the end of the trial", lambda: "was not made permanent" in abandoned.server.said() and abandoned.facts()["running"] == "a", BOOT_S)
    assert kept.facts()["running"] == "a"
    wait_for("the alarm", lambda: b"permanent image did not boot" in kept.ssh("why").stdout)
    assert b"did not boot" not in abandoned.ssh("why").stdout


def test_a_node_that_was_built_by_hand_gets_slots_but_a_config_disk_takes_no_joined_node_over(pair):
    joined, cloud = pair[0], pair[0].cloud
    pair[1].server.cut_power()
    joined.server.more += (drive := config_drive(cloud))
    joined.reset()
    node = Node(cloud, 13, drive)
    assert not node.facts()["unjoined"] and node.write("b", cloud.folder / "web").returncode == 0
    node.do("machine try b 3600")
    node.reset()
    assert node.facts()["running"] == "b" and "cluster = by-hand" in node.do("config")
    node.do("machine keep b")
    assert joined.facts() and "cluster = pair" in joined.do("config")
