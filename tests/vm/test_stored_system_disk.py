"""System disks that the previous release has written boot today's image, by BIOS and by UEFI, and keep their keys, settings and secrets."""

import os

import pytest

from cloud import BOOT_S, Cloud, released_package, run
from nodes import wait_for
from rented_pair import invitation, rent_pair

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="only root makes network namespaces")

SECRETS = "mail-password = kept-on-disk\n"


def stored(node):
    facts = node.facts()
    return facts["key"], facts["tunnel_key"], node.do("config"), node.do("machine secrets")


def test_a_system_disk_of_the_previous_release_keeps_all_in_an_upgrade(tmp_path):
    cloud = Cloud(tmp_path)
    today = cloud.bake("today", "web")
    cloud.install(released_package())
    cloud.bake("web", "web")
    run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", tmp_path / "key")
    with cloud.open():
        pair = rent_pair(cloud)
        archive = invitation(pair)
        for node in pair:
            node.do(f"machine join {node.name}", archive)
            node.reset()
        for node, other in (pair, pair[::-1]):
            node.facts()
            node.do("machine secrets -", SECRETS.encode())
            before, release = stored(node), node.do("version")
            assert node.write("b", today).returncode == 0
            node.do("machine try b 3600")
            node.reset()
            assert node.facts()["running"] == "b" and node.do("version") != release
            assert stored(node) == before and SECRETS in before  # the host key too: ssh would refuse another
            wait_for("the other node", lambda: node.sees(other), BOOT_S)
            node.do("machine keep b")
            assert node.facts()["permanent"] == "b"
