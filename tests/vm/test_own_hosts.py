"""Two hosts and a witness get a cluster, by the commands of docs/advanced/own-hosts.md. The tests are one story, in order."""

import concurrent.futures
import os
import pathlib
import re
import socket
import time

import pytest

from cloud import BOOT_S, address_of
from hosting import CREATE, SECRET, Hosting, get, packets_during
from nodes import TOP, wait_for
from rack import Rack

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="only root makes namespaces")

SMALL = "cpus = 1\ndata-disk = 536M\nphp-disk = 512M\ndata-memory = 1G\nphp-memory = 1G\n"


class OnOwnHosts(Hosting):
    def __init__(self, rack):
        super().__init__(rack)
        self.a, self.b, self.c = map(rack.add_host, (2, 3, 4))

    def create(self, *words, change=("", ""), code=0):
        manual = re.search(r"(?s)```ini\n(.*?)```", pathlib.Path(TOP, "docs/advanced/own-hosts.md").read_text())[1]
        text = re.sub(r"(?m)^(nameserver|timeserver|data-disk).*", "", manual) + SMALL
        (self.cloud.folder / "hosting.conf").write_text(f"{text.replace(*change)}operator-key = admin {(self.cloud.folder / 'key.pub').read_text()}")
        return self.cloud.supervisor(*CREATE, *words, code=code)

    def page(self, path):
        return get(address_of(80), path)


def vms(host):
    """Each of them starts with the host, and no other disk is left there."""
    names = set(host.virsh("list", "--all", "--autostart", "--name").split())
    assert names == {disk.stem for disk in host.disks.iterdir()}
    return {name.removeprefix("hosting-") for name in names}


@pytest.fixture(scope="module")
def hosting(tmp_path_factory):
    rack = Rack(tmp_path_factory.mktemp("own"))
    for role, *options in (("data", "--with", "mariadb"), ("php",), ("web",), ("witness",)):
        rack.bake(f"images/{role}", role, *options)
    with rack.open():
        yield OnOwnHosts(rack)


def test_no_vm_is_created_unless_all_fit_and_the_plan_is_confirmed(hosting):
    for change, message in ((("br0", "br1"), "found no bridge br1"), (("536M", "900T"), "MiB free in /var/lib/libvirt/images"),
                            (("php-memory = 1G", "php-memory = 90T"), "MiB of free memory"), ((".41/", ".4/"), "203.0.113.4 in use")):
        assert message in hosting.create("--yes", change=change, code=1).stderr
    (foreign := hosting.b.disks / "hosting-web2.raw").touch()
    assert "hosting-web2.raw. Remove it" in hosting.create("--yes", code=1).stderr
    foreign.unlink()
    print(plan := hosting.create(code=1).stderr)
    assert "nothing was changed" in plan and "its loss" not in plan
    assert not any(map(vms, hosting.cloud.servers))


def test_the_vms_are_spread_and_serve_a_site(hosting):
    assert f"http://{address_of(80)}/" in hosting.create("--yes").stdout
    assert list(map(vms, hosting.cloud.servers)) == [{"data1", "php1", "web1"}, {"data2", "php2", "web2"}, {"witness"}]
    hosting.fill()


def test_a_host_is_not_erased_as_if_it_were_a_rented_machine(hosting):
    cloud, (a, b, c) = hosting.cloud, (host.address for host in hosting.cloud.servers)
    cloud.use_key("mistake", cloud.folder / "key")
    (cloud.folder / "mistake.conf").write_text(f"cluster = mistake\nsite = example.org\ndata = {a} {b}\nphp = {c} 192.0.2.1\n"
                                               f"web = 192.0.2.2 192.0.2.3\noperator-key = admin {(cloud.folder / 'key.pub').read_text()}")
    assert cloud.supervisor("cluster", "create", "mistake.conf", "--images", "images", code=1).stderr.count("it runs virtual machines") == 3


def test_a_typing_error_does_not_cut_a_node_off(hosting):
    text = hosting.do("config").stdout
    for key, old, new in (("endpoint", r"(endpoint = 203.0.113).43", r"\1.143"), ("card", "via 203.0.113.1", "via 203.0.113.9"),
                          ("tunnel-key", "tunnel-key = ....", "tunnel-key = Typo")):
        assert f"found another `{key}`" in hosting.do("apply", "-", "--yes", input=re.sub(old, new, text, count=1), code=1).stderr


def test_a_data_vm_moves_under_load_and_the_switch_sees_none_of_its_data(hosting):
    boot, new = hosting.facts("data1")["boot_id"], hosting.cloud.add_host(5)
    move = ("vm", "move", "data1", new.address, "--yes")
    assert "this host has all data nodes" in hosting.do("vm", "move", "data1", hosting.b.address, code=1).stderr
    assert f"that root can run 'ssh {new.address}'" in hosting.do(*move, code=1).stderr
    hosting.a.trust(new)
    copied = 0
    with hosting.no_request_fails():
        for packet in packets_during(lambda: hosting.do(*move), f"port{new.number}"):
            copied += len(packet) * (packet[12:16] == socket.inet_aton(hosting.a.address))
            assert SECRET.encode() not in packet
    assert copied > 10 << 20
    assert (vms(hosting.a), vms(new), hosting.facts("data1")["boot_id"]) == ({"php1", "web1"}, {"data1"}, boot)
    assert "already" in hosting.do(*move).stdout


def test_a_move_that_is_cancelled_leaves_the_vm_where_it_was(hosting):
    new = hosting.cloud.servers[-1]
    hosting.a.virsh("migrate-setspeed", "hosting-php1", "1")
    with concurrent.futures.ThreadPoolExecutor() as pool:
        move = pool.submit(hosting.do, "vm", "move", "php1", new.address, "--yes", code=1)
        wait_for("the copy", lambda: move.done() or "File processed" in hosting.a.virsh("domjobinfo", "hosting-php1") or time.sleep(3), BOOT_S)
        assert not move.done(), move.result().stderr
        hosting.a.virsh("domjobabort", "hosting-php1")
        assert "has not moved" in move.result().stderr  # libvirt 9.0 may replace its own reason by a later error
    assert (vms(hosting.a), vms(new)) == ({"php1", "web1"}, {"data1"}) and "running" in hosting.a.virsh("domstate", "hosting-php1")


def test_a_move_that_was_interrupted_before_its_last_step_is_finished(hosting):
    new = hosting.cloud.servers[-1]
    hosting.do("apply", "-", "--yes", input=hosting.do("config").stdout.replace(f"host = {new.address}", f"host = {hosting.a.address}"))
    (hosting.a.disks / "hosting-data1.raw").touch()
    assert "does not run here" in hosting.do("vm", "move", "data1", hosting.c.address, "--yes", code=1).stderr
    assert (hosting.a.disks / "hosting-data1.raw").exists()
    hosting.do("vm", "move", "data1", new.address, "--yes")
    assert vms(hosting.a) == {"php1", "web1"} and f"host = {new.address}" in hosting.do("config").stdout


def test_the_loss_of_a_whole_host_loses_nothing_that_was_acknowledged(hosting):
    """The host has the database and the public address. Only the disk that has moved is left."""
    hosting.do("lease", "move", "web", "web2")
    with hosting.load():
        hosting.serves_and_has_lost_nothing()
        hosting.b.cut_power()
        hosting.serves_and_has_lost_nothing()
    assert "cannot spare a node" in hosting.do("vm", "move", "web1", hosting.c.address, "--yes", code=1).stderr
    hosting.b.start()
    hosting.wait_whole()
    hosting.serves_and_has_lost_nothing()


def test_a_web_vm_joins_and_leaves_while_the_site_is_served(hosting):
    with hosting.no_request_fails():
        assert address_of(48) in hosting.do("node", "add", "web", hosting.c.address, "--images", "images", "--yes").stdout
        assert get(address_of(48), "/")[0] == 200 and vms(hosting.c) == {"witness", "web3"}
        hosting.do("node", "remove", "web3", "--yes")
    assert "web3" not in hosting.do("config").stdout + hosting.c.virsh("list", "--all", "--persistent")
