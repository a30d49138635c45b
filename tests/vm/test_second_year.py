"""A cluster that the previous release has created is kept running with today's. The tests are one story, in order."""

import os
import shutil
import socket
import subprocess
import time

import pytest

from cloud import BOOT_S, OPERATOR, Cloud, address_of, released_package, run, stock_debian
from hosting import CREATE
from nodes import wait_for
from rented import MACHINES, Rented, rent_with_debian

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="only root makes network namespaces")

GROWTH_MIB = 200
UPGRADE = ("cluster", "upgrade", "--pause=5", "--yes")


@pytest.fixture(scope="module")
def hosting(tmp_path_factory):
    cloud = Cloud(tmp_path_factory.mktemp("second-year"))
    stock_debian()
    cloud.install(released_package())
    for role, *options in (("data", "--with", "mariadb", "restic"), ("php",), ("web",)):
        cloud.bake(f"images/{role}", role, *options)
    with cloud.open():
        yield Rented(cloud, rent_with_debian(cloud))


def slots(hosting):
    return {(facts["running"], facts["permanent"]) for facts in map(hosting.facts, MACHINES)}


def test_the_old_release_creates_the_cluster(hosting):
    hosting.write_file()
    hosting.cloud.supervisor(*CREATE, "--yes")
    hosting.fill()
    hosting.cloud.install()
    (hosting.cloud.folder / "next").symlink_to(hosting.cloud.let_the_client_bake())


def test_a_second_upgrade_is_refused(hosting):
    cloud = hosting.cloud
    lock = [cloud.program, "-H", "hosting", "--node", "data2", "machine", "lock"]
    with subprocess.Popen(lock, env=cloud.environment, stdout=subprocess.PIPE) as other:
        assert other.stdout.readline() == b"locked\n"
        said = hosting.do(*UPGRADE, "--images=images", code=1).stderr
        other.terminate()
    assert "data2: another upgrade is running" in said


def test_an_upgrade_builds_its_images_and_fails_no_request(hosting):
    with hosting.no_request_fails():
        print(hosting.do(*UPGRADE).stderr)
    assert "--with=restic" in hosting.facts("data1")["image_options"] and hosting.facts("data1")["kernel"].endswith("-amd64")
    assert slots(hosting) == {("b", "b")}


def test_a_new_laptop_undoes_the_upgrade_with_only_the_key_and_one_address(hosting):
    shutil.rmtree(hosting.cloud.folder / "supervisor")
    hosting.cloud.use_key("hosting", stock_debian() / "key")
    hosting.do("cluster", "connect", hosting.servers["web1"].address, "--yes")
    hosting.wait_whole()
    assert hosting.do("cluster", "upgrade", "--back", code=1).stderr.count(" 1.12.0\n") == len(MACHINES), "the plan"
    with hosting.no_request_fails():
        hosting.do(*UPGRADE, "--back")
    assert slots(hosting) == {("a", "a")}
    assert "have these images already" in hosting.do(*UPGRADE, "--back").stdout


def test_the_upgrade_is_repeated(hosting):
    with hosting.no_request_fails():
        hosting.do(*UPGRADE, "--images=next")
    assert slots(hosting) == {("b", "b")}


def test_an_upgrade_to_a_broken_image_falls_back_and_stops(hosting):
    cloud = hosting.cloud
    (cloud.folder / "empty").touch()
    cloud.bake("broken/web", "web", "--add", "empty:/usr/sbin/lighttpd")
    for role in ("data", "php"):
        (cloud.folder / "broken" / role).symlink_to(f"../next/{role}")
    with hosting.no_request_fails():
        said = hosting.do(*UPGRADE, "--images=broken", "--timeout=60", code=1).stderr
    print(said)
    assert "web1 has fallen back" in said and "web2: writing" not in said
    hosting.wait_whole()


def test_a_php_node_joins_and_leaves(hosting):
    server = hosting.cloud.rent(18, stock_debian() / "disk")
    server.host_key(22)
    with hosting.no_request_fails():
        hosting.do("node", "add", "php", server.address, "--images", "next", "--yes")
        for name in ("php1", "php2"):
            hosting.do("drain", name)
        hosting.serves_and_has_lost_nothing()
        for name in ("php1", "php2"):
            hosting.do("undrain", name)
        hosting.wait_whole()
        hosting.do("node", "remove", "php3", "--yes")
    assert "php3" not in hosting.do("config").stdout


def boot_and_tear_the_partition_table(server):
    """As if the power had failed between the new entries and their header."""
    with open(server.disks[0], "r+b") as disk:
        header, entries = disk.read(1024), disk.read(1024)
        server.start()
        wait_for("the new entries", lambda: os.pread(disk.fileno(), 1024, 1024) != entries, BOOT_S)
        server.cut_power()
        os.pwrite(disk.fileno(), header, 0)


def test_larger_disks_give_more_space_while_the_site_is_served(hosting):
    """data1 has its data on the system disk, and loses power while it grows. data2 has a second disk."""
    with hosting.no_request_fails():
        for name in ("data1", "data2"):
            server = hosting.servers[name]
            server.tell_qemu("block_resize", device=f"disk{len(server.disks) - 1}", size=server.disks[-1].stat().st_size + (GROWTH_MIB << 20))
            wait_for("the alarm", lambda: "not-grown: its disk" in hosting.do("--node", name, "why", code=None).stdout or time.sleep(10))
            hosting.do("--node", name, "poweroff", code=None)
            server.thread.join()
            if name == "data1":
                boot_and_tear_the_partition_table(server)
            server.start()
            hosting.wait_whole()
            assert "corrupt" not in run("sh", "-c", f"/usr/sbin/sfdisk --verify {server.disks[-1]} 2>&1")
        grown = f"has grown by {GROWTH_MIB - 1} MiB"  # DRBD takes a little
        wait_for("the space", lambda: grown in hosting.do("--node", "data1", "log", "ocfs2-space").stdout or time.sleep(5))
    assert hosting.do("--node", "data2", "status", "ocfs2-space").returncode == 0


def test_a_host_joins_from_outside_the_tunnel_and_gets_new_settings(hosting, tmp_path):
    """It needs that for a cold spare. Here it is the operator's machine."""
    keys = dict(line.split(" = ") for line in run(hosting.cloud.program, "keygen").splitlines() if " = " in line)
    text = hosting.do("config").stdout + f"[node host]\nrole = host\naddress = 10.77.0.254/24\nendpoint = {OPERATOR}\nkey = {keys['key']}\n"
    hosting.do("apply", "-", "--yes", input=text)
    run("install", "-Dm600", "/dev/stdin", tmp_path / "etc/node.conf", input=f"name = host\nsecret-key = {keys['secret-key']}\n")
    (tmp_path / "etc/cluster.conf").write_text(text)
    script = 'mount --mkdir --bind etc /etc/supervisor; mount -t tmpfs -o mode=755 run /run; exec "$0" --profile=host'
    with subprocess.Popen(["unshare", "--mount", "sh", "-ec", script, hosting.cloud.program], cwd=tmp_path) as host:
        try:
            hosting.wait_whole()
            hosting.do("apply", "-", "--yes", input=f"sites-may-reach = 192.0.2.7\n{hosting.do('config').stdout}")
            assert "192.0.2.7" in run("nsenter", "--mount", "--target", host.pid, hosting.cloud.program, "config")
            with pytest.raises(TimeoutError):
                socket.create_connection((hosting.servers["data1"].address, 7946), 10, (address_of(1), 0))
            hosting.wait_whole()
        finally:
            host.terminate()
