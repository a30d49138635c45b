"""A created cluster in which all sites could rest ran no PHP page. No site was awake at boot, so the lock-down dropped a capability that
the mount of a site needs. The tests are one story, in order.
"""

import json
import os
import socket
import tarfile
import time

import pytest

from cloud import BOOT_S, GATEWAY, OPERATOR, Cloud, address_of, run
from hosting import CREATE, SECRET, SITE, Hosting, get
from nodes import BUILD, recipe, wait_for

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="only root makes network namespaces")

MACHINES = {"data": (11, 13), "php": (15, 17), "web": (19, 12)}
NODES = [f"{role}{number}" for role in MACHINES for number in (1, 2)]


class AllResting(Hosting):
    def __init__(self, cloud, wordpress):
        super().__init__(cloud)
        self.wordpress = wordpress
        self.operator_key = f"operator-key = admin {(cloud.folder / 'key.pub').read_text()}"
        self.servers = {role: [self.rent(role, number) for number in numbers] for role, numbers in MACHINES.items()}
        self.address = self.servers["web"][0].address
        for server in cloud.servers:
            server.host_key(7922)

    def rent(self, role, number):
        """With a static address: a DHCP client has the same capability, and would hide the fault."""
        seed = f"{self.operator_key}card = any {address_of(number)}/32 via {GATEWAY}\n"
        return self.cloud.rent(number, self.cloud.folder / "images" / role / "disk.raw", more=self.cloud.seed_drive(number, seed))

    def page(self, path):
        return get(self.address, path)

    def shows_the_blog(self):
        wait_for("WordPress' first post", lambda: "Hello world!" in self.page("/")[1] or time.sleep(1), BOOT_S)

    def php_states(self):
        return [json.loads(self.do("--node", name, "status", "--json").stdout) for name in ("php1", "php2")]

    def wait_locked_down(self):
        wait_for("the lock-down", lambda: not any(state["lock_down"] for state in self.php_states()) or time.sleep(1))


@pytest.fixture(scope="module")
def hosting(tmp_path_factory):
    cloud = Cloud(tmp_path_factory.mktemp("resting"))
    run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", "", "-f", cloud.folder / "key")
    cloud.use_key("hosting", cloud.folder / "key")
    for role, *options in (("data", "--with", "mariadb"), ("php",), ("web",)):
        cloud.bake(f"images/{role}", role, *options)
    wordpress = recipe.application.share_of(recipe.application.place("wordpress"), BUILD, print)
    with cloud.open():
        yield AllResting(cloud, wordpress)


def test_the_smallest_cluster_in_which_all_sites_rest_serves_wordpress(hosting):
    folder = hosting.cloud.folder
    lines = ["cluster = hosting", f"site = {SITE}", hosting.operator_key,
             *(f"{role} = {one.address} {other.address}" for role, (one, other) in hosting.servers.items())]
    (folder / "hosting.conf").write_text("\n".join(lines))
    hosting.cloud.supervisor(*CREATE, "--yes")
    hosting.wait_locked_down()
    assert f"share@{SITE}" not in [service["name"] for state in hosting.php_states() for service in state["services"]]
    hosting.do("apply", "-", "--yes", input=hosting.do("config").stdout + "root = /wordpress\nphp = max_execution_time=600\n")
    hosting.do("fill", SITE, hosting.wordpress.folder)
    wait_for("WordPress' installer", lambda: "<form" in hosting.page("/wp-admin/install.php")[1] or time.sleep(1), BOOT_S)
    recipe.application.install(hosting.wordpress.installer, 80, SITE, SECRET, hosting.address)
    hosting.shows_the_blog()


def test_it_has_the_defaults_of_a_new_cluster(hosting):
    assert "still lacks  backups (key backup), a mail relay (key mail-relay), a second admin" in hosting.do("status", code=None).stdout
    assert get(hosting.address, "/", site="unknown.example")[0] == 404
    (hosting.cloud.folder / "shop").mkdir()
    (hosting.cloud.folder / "shop/index.php").write_text("<?php echo 'shop';")
    assert hosting.do("site", "add", "shop.example", "--yes").stderr == ""
    hosting.do("fill", "shop.example", "shop")
    wait_for("the front controller", lambda: get(hosting.address, "/cart", site="shop.example") == (200, "shop") or time.sleep(1), BOOT_S)


def test_it_does_so_after_both_php_nodes_have_rebooted(hosting):
    for server in hosting.servers["php"]:
        server.cut_power()
        server.start()
    hosting.wait_whole()
    hosting.wait_locked_down()
    hosting.shows_the_blog()


def test_the_kernel_log_of_each_node_reaches_the_client_the_support_archive_and_syslog(hosting):
    assert "] Linux version " in hosting.do("--node", "php1", "log", "kernel", "--grep=version").stdout
    hosting.do("support", "support.tar.gz")
    with tarfile.open(hosting.cloud.folder / "support.tar.gz") as archive:
        assert {member.name.split("/")[1] for member in archive
                if member.name.endswith("/log/kernel.log") and b"] Linux version " in archive.extractfile(member).read()} == set(NODES)
    with socket.create_server((OPERATOR, 514)) as server:
        assert "reboot" not in hosting.do("apply", "-", "--yes", input=f"syslog = {OPERATOR}\n{hosting.do('config').stdout}").stdout
        server.settimeout(BOOT_S)
        with server.accept()[0] as connection:
            connection.settimeout(BOOT_S)
            received = b""
            while b" kernel - - - [    0.000000] Linux version " not in received:
                assert (more := connection.recv(1 << 16))
                received += more
