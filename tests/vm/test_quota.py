"""Quotas and owners of the sites' files, on the real filesystem: only that counts what a user has."""

import io
import json
import os
import tarfile

import pytest

from nodes import CommandFailed, wait_for
from scripted import Scripted

MIB = 1 << 20
SHOP = "\n[share shop.example]\naddress = nfs-a\nuser = {}\nquota = 10M\n"
BLOG = "\n[share {}]\naddress = nfs-b\nuser = 1004\nquota = 2M\n"
OWNER_PAGE = b"<?php echo fileowner('photos'), ' ', fileowner('store/picture.txt'), ' ', file_put_contents('new', 'x');"


def apply(cluster, sections, node="data2"):
    with open(os.path.join(cluster.state.cluster, "cluster.conf"), "rb") as file:
        return cluster.feed(node, ["apply", "-", "--yes"], io.BytesIO(file.read() + sections.encode()))


def usage(cluster, site, node):
    return next((line["bytes"] for line in json.loads(cluster.do(node, "quota", "--json")) if line["site"] == site), -1)


@pytest.fixture(scope="module")
def machines(reused_plain):
    cluster = reused_plain
    apply(cluster, SHOP.format(1003) + BLOG.format("blog.example"))
    for node in ("data1", "data2"):
        wait_for("the quotas", lambda node=node: usage(cluster, "shop.example", node) >= 0)
    return cluster


def test_the_site_that_fills_the_disk_stops_alone_and_returns(tmp_path):
    """All sites failed to write. It needs one small VM. b.example has moved a MiB of logs out of their folder."""
    vm = Scripted(tmp_path)
    told = vm.run(vm.format(tmp_path / "disk", "norefcount"), """
        mkdir -p /data/a.example /data/b.example/.logs /run/quota; chown 1001 /data/a.example; chown -R 1002 /data/b.example
        for log in .logs/access-2026-01-01.log moved.log; do
            dd if=/dev/zero of=/data/b.example/$log bs=1M count=1 conv=fsync; chown 71002:1002 /data/b.example/$log
        done
        for address in nfs-a nfs-b; do
            /init lock /run/cluster/serving@$address &
            until [ -s /run/cluster/serving@$address ]; do sleep 1; done
        done
        ln -s vda /dev/drbd0; /supervisor worker quota 2>/quota.log &
        kib() { echo $(($(/init as $1 stat -f -c "%$3 * %S / 1024" /srv/$2))); }
        write() { /init as $1 dd if=/dev/zero of=/srv/$2 bs=64k count=$3 conv=fsync && echo written; }
        disk=$(kib 0 a.example b)
        until [ $(kib 1002 b.example b) = 3072 ]; do sleep 1; done
        write 1001 a.example/most $((($(kib 0 a.example a) - disk * 15 / 100) / 64))
        until [ $(kib 1001 a.example b) -lt $disk ] && [ $(kib 1001 a.example a) -lt $(kib 0 a.example a) ]; do sleep 1; done
        say greedy write 1001 a.example/rest 9999
        until grep -q 'a.example: stopped' /quota.log; do sleep 1; done
        say neighbour write 1002 b.example/page 32
        say beyond write 1002 b.example/more 32
        /init as 1001 rm /srv/a.example/most /srv/a.example/rest
        until [ $(kib 1001 a.example b) = $disk ]; do sleep 1; done
        say again write 1001 a.example/most 320
        say log cat /quota.log""", site_keys="quota = 4M\n")
    assert [name for name in ("greedy", "neighbour", "beyond", "again") if "written" in told[name]] == ["neighbour", "again"]
    assert "quota exceeded" in told["greedy"] and "b.example: stopped" not in told["log"]


def backup():
    content = io.BytesIO()
    files = {"photos": bytes(6 * MIB), "store/picture.txt": b"picture", "private.txt": b"secret", "owner.php": OWNER_PAGE,
             ".database/dump.sql.gz": bytes(6 * MIB)}
    with tarfile.open(fileobj=content, mode="w:gz") as archive:
        for name, data in files.items():
            info = tarfile.TarInfo(f"./{name}")
            info.size, info.mode = len(data), 0o600 if name == "private.txt" else 0o644
            archive.addfile(info, io.BytesIO(data))
        link = tarfile.TarInfo("./storage")
        link.type, link.linkname = tarfile.SYMTYPE, "/srv/shop.example/store"
        archive.addfile(link)
    content.seek(0)
    return content


def test_a_site_at_60_percent_of_its_quota_is_restored_by_either_node(machines):
    """The backup counted beside the files that it was to replace."""
    for node in ("data1", "data1", "data2"):
        machines.feed(node, ["fill", "shop.example", "--replace"], backup())
        wait_for("it is counted once", lambda: all(6 * MIB <= usage(machines, "shop.example", at) < 7 * MIB for at in ("data1", "data2")))
    wait_for("its page", lambda: machines.get("/owner.php", "shop.example") == (200, "1003 1003 1"))
    assert machines.get("/storage/picture.txt", "shop.example") == (200, "picture")
    assert machines.get("/private.txt", "shop.example")[0] == 403


def test_what_does_not_fit_names_the_quota(machines):
    with pytest.raises(CommandFailed, match=r"would have 1[12]\.\d MiB, and its quota is 10.0 MiB; nothing was changed"):
        machines.send("data1", "shop.example", {"more": bytes(11 * MIB // 2)})
    with pytest.raises(CommandFailed, match="does not fit: the site's quota is 10.0 MiB"):
        machines.send("data1", "shop.example", {"more": bytes(11 * MIB)})
    assert machines.get("/more", "shop.example")[0] == 404


def test_an_alarm_comes_before_the_quota_is_reached(machines):
    assert "alarm=quota" not in machines.do("web1", "members")
    machines.send("data2", "blog.example", {"photos": bytes(1900 << 10)})
    wait_for("the alarm", lambda: "quota: blog.example is nearly full" in machines.ctl("data2", "why").out)
    wait_for("all nodes show it", lambda: "alarm=quota" in machines.do("web1", "members"))


def test_the_next_site_with_that_user_has_its_whole_quota(machines):
    assert "renaming a section moves nothing" in apply(machines, SHOP.format(1003) + BLOG.format("next.example"))
    wait_for("an empty quota", lambda: 0 <= usage(machines, "next.example", "data2") < MIB // 4)
    machines.send("data2", "next.example", {"photos": bytes(MIB)})
    wait_for("no alarm", lambda: "alarm=quota" not in machines.do("web1", "members"))


def test_a_site_without_a_quota_that_fills_the_disk_is_named(machines):
    disk = json.loads(machines.get("/fill.php?do=look")[1])
    machines.send("data2", "b.example", {"hoard": bytes(int(disk["free"] - disk["total"] * 0.16))})
    wait_for("the alarm", lambda: "b.example (user 1002) is filling the disk" in machines.ctl("data2", "why").out)
    machines.send("data2", "b.example", {"hoard": b""})


def test_a_site_cannot_make_a_hard_link_to_a_file_of_roots(machines):
    """The data nodes' workers rely on this default of the kernel."""
    assert machines.read("data1", "/proc/sys/fs/protected_hardlinks") == "1\n"


def test_the_user_changes_while_the_preferred_node_is_off(machines):
    machines.demo("kill", "data1")
    wait_for("data2 serves it", lambda: machines.get("/owner.php", "shop.example")[0] == 200)
    apply(machines, SHOP.format(1005))
    wait_for("its page, as the new user", lambda: machines.get("/owner.php", "shop.example") == (200, "1005 1005 1"))
    machines.demo("start", "data1")  # with the old settings on its config disk
    machines.wait_home()
    assert machines.get("/owner.php", "shop.example") == (200, "1005 1005 1")
