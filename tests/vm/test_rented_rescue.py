"""A rented cluster gets other voters and addresses, and is rescued. The tests are one story, in order."""

import contextlib
import re
import shutil
import socket
import subprocess
import time

import pytest

import rented_copy
from cloud import BOOT_S, OPERATOR, address_of, run, stock_debian
from hosting import get
from nodes import wait_for
from rented import MACHINES, TWO_DISKS


@pytest.fixture(scope="module")
def hosting(tmp_path_factory):
    with rented_copy.running(tmp_path_factory.mktemp("rescue")) as story:
        yield story


def test_the_lease_and_the_voters_change_in_a_planned_stop(hosting):
    """An earlier run was interrupted with one node held."""
    text = hosting.do("config").stdout.replace("lease = 6s", "lease = 7s").replace("php2 web1", "php2 web2")
    assert "cannot change while the cluster runs" in hosting.do("apply", "-", "--yes", input=text, code=1).stderr
    (hosting.cloud.folder / "wrong.conf").write_text(text.replace(hosting.servers["php1"].address, address_of(99)))
    assert "found other nodes, addresses or keys" in hosting.do("cluster", "restart", "wrong.conf", "--yes", code=1).stderr
    hosting.do("--node", "php1", "machine", "hold")
    hosting.servers["php1"].cut_power()
    hosting.servers["php1"].start().host_key(7922)
    (hosting.cloud.folder / "new.conf").write_text(text)
    hosting.do("cluster", "restart", "new.conf", "--yes")
    for name in MACHINES:
        assert {"lease = 7s", "voters = data1 data2 php1 php2 web2"} <= set(hosting.do("--node", name, "config").stdout.splitlines())
    hosting.serves_and_has_lost_nothing()


def test_only_the_listed_addresses_reach_the_operators_port(hosting):
    def connects(source):
        with contextlib.suppress(TimeoutError), socket.create_connection((hosting.servers["web1"].address, 7922), 10, (source, 0)):
            return True

    text, stranger = hosting.do("config").stdout, address_of(1)
    assert "your own address" in hosting.do("apply", "-", "--yes", input=f"operator-from = {stranger}/25\n{text}", code=1).stderr
    assert connects(stranger)
    hosting.do("apply", "-", "--yes", input=f"operator-from = 198.51.100.0/24\n{text}")
    wait_for("the new rule", lambda: not connects(stranger) or time.sleep(2))
    assert connects(OPERATOR)


def test_a_public_address_moves_between_the_cards_of_the_web_nodes(hosting):
    """This provider has no Ethernet segment, so the test leads the address to each node's card."""
    public = address_of(80)
    hosting.do("apply", "-", "--yes", input=hosting.do("config").stdout + f"[address public]\naddress = {public}/32\nrole = web\nprefer = web1\n")
    for name in ("web2", "web1"):
        run("ip", "route", "replace", public, "dev", f"tap{hosting.servers[name].number}", "src", OPERATOR)
        wait_for("the move", lambda: hosting.do("lease", "move", "public", name, code=None).returncode == 0)
        wait_for(f"{name} serves it", lambda: get(public, "/", timeout=20)[0] == 200)


def test_a_node_at_a_new_address_is_rescued(hosting):
    cloud, old = hosting.cloud, hosting.servers["php2"]
    old.cut_power()
    new = hosting.servers["php2"] = cloud.rent(19, old.disks[0])
    new.stock = old.stock
    run("install", "-D", stock_debian() / "key.pub", cloud.folder / "old-home/.ssh/id_ed25519.pub")
    cloud.environment["HOME"] = str(cloud.folder / "old-home")
    with new.in_rescue_system():
        said = hosting.do("cluster", "rescue", new.address, "--yes").stderr
    assert f"+ endpoint = {new.address}" in said
    new.host_key(7922)
    text = hosting.do("--node", "php2", "config").stdout
    hosting.do("apply", "-", "--force", "--yes", input=f"operator-from = 198.51.100.0/24\n{text}")
    hosting.wait_whole()


def test_an_operator_who_has_lost_all_keys_gets_in_again(hosting):
    cloud, server = hosting.cloud, hosting.servers["data1"]
    key = cloud.folder / "home/.ssh/id_ed25519"
    key.parent.mkdir(parents=True)
    run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", key)
    shutil.rmtree(cloud.folder / "supervisor")
    cloud.use_key("hosting", key)
    with open(cloud.folder / "supervisor/clusters/hosting/ssh_config", "a", encoding="ascii") as file:
        file.write(f"Match user root\nIdentityFile {stock_debian() / 'key'}\n")  # for the provider's systems, not for the nodes
    cloud.environment["HOME"] = str(cloud.folder / "home")
    assert "permission denied" in hosting.do("cluster", "connect", hosting.servers["web1"].address, "--yes", code=255).stderr
    with server.in_rescue_system():
        done = hosting.do("cluster", "rescue", server.address, "--yes")
    assert "- operator-from" in done.stderr and "+ operator-key = admin" in done.stderr
    for step in re.findall(r"next: (supervisor .*)", done.stdout.replace("ADDRESS", f"{server.address} --yes")):
        wait_for(step, lambda: time.sleep(5) or subprocess.run(["bash", "-o", "pipefail", "-c", step.replace("supervisor", str(cloud.program))],
                                                               env=cloud.environment).returncode == 0, BOOT_S)
    hosting.wait_whole()
    hosting.serves_and_has_lost_nothing()


def test_a_data_disk_that_has_survived_both_machines_serves_again(hosting):
    hosting.servers["data1"].cut_power()
    hosting.serves_and_has_lost_nothing()
    old = hosting.servers["data2"]
    old.cut_power()
    new = hosting.servers["data2"] = hosting.cloud.rent(18, stock_debian() / "disk", disks=TWO_DISKS)
    new.cut_power()
    run("cp", "--sparse=always", old.disks[1], new.disks[1])
    new.start().host_key(22)
    replace = ("node", "replace", "data2", new.address, "--offline", "--images", "images", "--yes")
    assert "--data-disk=vdb" in hosting.do(*replace, code=1).stderr
    hosting.do(*replace, "--data-disk=vdb")
    hosting.serves_and_has_lost_nothing()
    hosting.do("apply", "-", "--force", "--yes", input=hosting.do("--node", "data2", "config").stdout)
