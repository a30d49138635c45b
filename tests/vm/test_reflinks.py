"""A page truncated a file, and copied 200 bytes over it. nfsd made a reflink of that copy, and both data nodes turned read-only.

Deleting such a file was a kernel BUG, a file that was appended twice made fsck.ocfs2 abort, and copies escaped the quota.
stored/format-8-damaged.tar.zst has all of that, by its page damage.php on release 3caf2431. Both data nodes then lost power.
"""

import struct
import subprocess
import zlib

import pytest

from nodes import TOP
from scripted import FLAGS_AT, LOCAL, REFCOUNT, STACK, Scripted, flags, overwrite

FILES = {"a.example/reflinks/" + name: letter * size for name, letter, size in [
    ("inline", b"s", 200), ("inline-shared", b"s", 200), ("source", b"u", 150), ("twice", b"p", 16384), ("copy", b"l", 3000000),
    ("link", b"l", 3000000), ("large", b"l", 3000000), ("updated", b"w", 70000)]}
FILES |= {f"b.example/reflinks/{number}": b"q" * 1500000 for number in range(11)}
CHECKSUMS = "cd /srv; say files crc32 " + " ".join(FILES) + "; cd /"
EXPECTED = "\n".join(f"{zlib.crc32(content):08x} {name}" for name, content in FILES.items())


@pytest.fixture(scope="module")
def vm(tmp_path_factory):
    return Scripted(tmp_path_factory.mktemp("reflinks"))


@pytest.fixture
def damaged(tmp_path):
    subprocess.run(["tar", "-C", tmp_path, "--zstd", "-xf", f"{TOP}/tests/vm/stored/format-8-damaged.tar.zst"], check=True)
    return tmp_path / "disks/data1-data.raw"


def test_a_new_disk_lacks_the_feature(vm, tmp_path):
    with open(tmp_path / "disk", "wb") as file:
        file.truncate(256 << 20)
    assert vm.worker(tmp_path / "disk", "format").returncode == 0
    assert flags(tmp_path / "disk") & (REFCOUNT | STACK) == STACK


def test_a_disk_with_the_feature_gets_no_new_reflink(vm, tmp_path):
    disk = vm.format(tmp_path / "disk", "refcount")
    told = vm.run(disk, """
        mkdir /data/site; chown 1001 /data/site; cd /srv/site
        /init as 1001 sh -c 'seq 50 >small; seq 3000 >target; truncate -s 100 target; /init copy small target 0
                             head -c 8192 /dev/urandom >part; /init copy part twice 0; /init copy part twice 8192'
        say same sh -c 'cmp small target && cat part part | cmp - twice && echo yes'
        cd /""")
    assert told["same"] == "yes"
    assert "Refcount Block: 0" in vm.tool("debugfs.ocfs2", "-R", "stat /site/twice", disk).stdout
    assert vm.errors(disk) == set()


def test_a_damaged_disk_serves_and_becomes_clean_online(vm, damaged):
    """Online means: nothing is shared any more. The clusters that the inline files have lost need the repair."""
    told = vm.run(damaged, f"""
        {CHECKSUMS}
        say before stat -c %y /data/a.example/reflinks/copy
        scrub
        for site in a.example b.example; do /supervisor scrub now $site; done
        say after stat -c %y /data/a.example/reflinks/copy
        say links stat -c %h /data/a.example/reflinks/copy
        say names ls -ia /data/a.example/reflinks
        say damaged /supervisor scrub""")
    assert told["files"] == EXPECTED and told["writable"] == "yes" and "OCFS2: " not in told["kernel"]
    assert (told["after"], told["links"], told["damaged"]) == (told["before"], "2", "no damaged file is known")

    repair = vm.worker(damaged, "check")
    assert repair.returncode == 0 and "removing all reflinks" not in repair.stdout
    assert vm.errors(damaged) == set()
    assert vm.run(damaged, CHECKSUMS)["files"] == EXPECTED


def test_damaged_files_can_be_changed_and_deleted(vm, damaged):
    told = vm.run(damaged, """
        cd /srv/a.example/reflinks
        say changed /init as 1001 sh -ec 'seq 5000 >>inline; echo x >>twice; wc -c <inline; rm *; ls'
        cd /srv/b.example; say deleted /init as 1002 rm -r reflinks; cd /""")
    assert (told["changed"], told["deleted"], told["writable"]) == ("24093", "", "yes") and "OCFS2: " not in told["kernel"]


@pytest.mark.parametrize("first", ["mount", "repair"])
def test_the_orphan_of_a_damaged_file_goes(vm, tmp_path, first):
    """Each mount read it, and turned read-only."""
    disk = vm.format(tmp_path / "disk", "refcount")
    vm.run(disk, """cd /data; seq 50 >small; seq 3000 >target; truncate -s 100 target; /init copy small target 0
                    exec 3<target; rm target; cut""", stock=True)
    orphans = ["debugfs.ocfs2", "-R", "ls //orphan_dir:0000", disk]
    if first == "mount":
        told = vm.run(disk, "sleep 1")
        assert told["writable"] == "yes" and "OCFS2: " not in told["kernel"] and len(vm.tool(*orphans).stdout.splitlines()) == 2
        assert vm.errors(disk) == {"CLUSTER_ALLOC_BIT"}
    assert vm.worker(disk, "check").returncode == 0 and vm.errors(disk) == set()


def test_a_site_that_has_escaped_its_quota_gets_no_copies_above_it(vm, damaged):
    told = vm.run(damaged, """
        free() { stat -f -c %f /data; }
        say before free; scrub; /supervisor scrub now b.example; say after free""", site_keys="quota = 2M\n")
    assert (int(told["before"]) - int(told["after"])) * 4096 < 8 << 20  # with a group of inodes for the records


@pytest.mark.parametrize("interrupted", [False, True])
def test_the_repair_completes_on_a_disk_that_only_the_old_release_has_mounted(vm, damaged, interrupted):
    if interrupted:
        overwrite(damaged, FLAGS_AT, struct.pack("<I", flags(damaged) & ~STACK | LOCAL))
        overwrite(damaged, 8192 + 0x110, b"repairing\0")
        boot = vm.worker(damaged, "format")
        assert boot.returncode == 1 and "cluster repair" in boot.stdout
    repair = vm.worker(damaged, "check")
    assert repair.returncode == 0 and "removing all reflinks" in repair.stdout
    assert flags(damaged) & (REFCOUNT | LOCAL | STACK) == STACK
    assert vm.errors(damaged) == set()
    assert vm.run(damaged, CHECKSUMS)["files"] == EXPECTED


def test_the_repair_leaves_a_file_with_reserved_space_as_it_is(vm, tmp_path):
    """fsck.ocfs2 -y appended zeros to it."""
    disk = vm.format(tmp_path / "disk", "norefcount")
    vm.run(disk, "seq 100000 >/data/file")
    inode = int(vm.tool("debugfs.ocfs2", "-R", "stat /file", disk).stdout.split()[1])
    overwrite(disk, inode * 4096 + 0x20, struct.pack("<Q", 5000))  # i_size
    assert vm.worker(disk, "check").returncode == 0
    assert "Size: 5000\n" in vm.tool("debugfs.ocfs2", "-R", "stat /file", disk).stdout
