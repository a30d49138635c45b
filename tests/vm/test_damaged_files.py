"""One invalid inode made a data node read-only, and then the next one. A damaged directory lost its names in silence, also in backups.

Each test overwrites sectors of a disk, as a failing drive or a fault in the kernel would.
"""

import json
import random
import re
import shutil

import pytest

from scripted import BLOCK, Scripted, overwrite

SECTOR = 512
RECORD_COUNTS_AT = 0x32  # of an extent block: l_count and l_next_free_rec
# In a.example. `pieces` has more extents than its inode can hold. The directories are inline, indexed, and indexed with leaves.
FILL = """
mkdir /data/a.example /data/b.example; cd /data/a.example
mkdir gone gone/below small large index huge; echo sound >sound; echo file >file; echo below >gone/below/file
for i in $(seq 300); do echo $i | dd of=pieces bs=8192 seek=$i conv=notrunc 2>/dev/null; done
for i in $(seq 40); do echo $i >small/a-file-with-a-long-name-$i; done
for i in $(seq 150); do : >large/a-file-with-a-long-name-$i; : >index/a-file-with-a-long-name-$i; done
for i in $(seq 400); do : >huge/a-file-with-a-long-name-$i; done
echo neighbour >/data/b.example/file; chown -R 1001 /data/a.example; chown -R 1002 /data/b.example; cd /
"""
NEIGHBOUR = "say neighbour /init as 1002 sh -ec 'cd /srv/b.example; seq 9000 >new; mkdir folder; rm -r new folder; cat file'"


@pytest.fixture(scope="module")
def vm(tmp_path_factory):
    return Scripted(tmp_path_factory.mktemp("damage"))


@pytest.fixture(scope="module")
def filled(vm):
    vm.run(vm.format(vm.folder / "filled", "norefcount"), FILL)
    return vm.folder / "filled"


@pytest.fixture
def disk(filled, tmp_path):
    return shutil.copy(filled, tmp_path / "disk")


def block_of(vm, disk, path, pattern=r"Inode: (\d+)"):
    return int(re.search(pattern, vm.tool("debugfs.ocfs2", "-R", f"stat {path}", disk).stdout)[1])


def blocks(vm, disk):
    """One of each kind, by the path that it belongs to."""
    first_extent = r"(?m)^\s+0\s+0\s+\d+\s+(\d+)"
    return {"/file": block_of(vm, disk, "/a.example/file"), "/gone": block_of(vm, disk, "/a.example/gone"),
            "/pieces": block_of(vm, disk, "/a.example/pieces", r"Last Extblk: (\d+)"), "/small": block_of(vm, disk, "/a.example/small"),
            "/large": block_of(vm, disk, "/a.example/large", first_extent),
            "/index": block_of(vm, disk, "/a.example/index", r"Indexed Tree Root: (\d+)")}


def test_each_kind_of_damage_costs_only_its_file(vm, disk):
    damaged = blocks(vm, disk)
    for path, block in damaged.items():
        overwrite(disk, block * BLOCK + SECTOR * (path == "/small"), bytes(SECTOR))
    told = vm.run(disk, f"""
        scrub
        cd /srv/a.example
        for name in file gone/below/file pieces index/a-file-with-a-long-name-7; do say read-${{name%%/*}} /init as 1001 wc -c $name; done
        for name in small large; do say list-$name /init as 1001 sh -c "/init list $name >/dev/null"; done
        say rmdir /init as 1001 rmdir large
        say top /init as 1001 sh -c 'cat sound; echo new >new; ls -1 2>/dev/null | wc -l; /init list . | wc -l'
        for i in $(seq 300); do cat file; done 2>/dev/null
        cd /
        {NEIGHBOUR}
        until [ -e /data/.scrub/damaged/a.example ]; do sleep 1; done
        say found /supervisor scrub --json
        say removed /supervisor scrub remove a.example --yes
        say left ls /data/a.example
        say again /init as 1001 sh -ec 'cd /srv/a.example; sleep 4; echo replaced >file; mkdir gone; cat file'""")
    for name in ("read-file", "read-gone", "read-pieces", "read-index", "list-small", "list-large", "rmdir"):
        assert "Input/output error" in told[name] or "I/O error" in told[name], name
    assert told["top"].split()[::2] == ["sound", "11"] and (told["neighbour"], told["writable"]) == ("neighbour", "yes")
    assert told["kernel"].count("OCFS2: damaged file") + told["kernel"].count("ERROR: status") < 200
    found, = json.loads(told["found"])  # nobody has asked for a check
    assert (found["site"], sorted(found["paths"])) == ("a.example", sorted(damaged))
    assert told["removed"].endswith("no damaged file is known") and told["left"].split() == ["huge", "new", "sound"]
    assert told["again"] == "replaced"

    assert vm.worker(disk, "check").returncode == 0 and vm.errors(disk) == set()
    assert vm.run(disk, "say saved sh -c 'cat /data/lost+found/*/file'")["saved"] == "below"


def test_an_extent_block_with_too_many_records_is_damaged(vm, disk):
    """Its signature is sound. The records were read beyond the block."""
    overwrite(disk, blocks(vm, disk)["/pieces"] * BLOCK + RECORD_COUNTS_AT, b"\xff" * 4)
    told = vm.run(disk, f"say read /init as 1001 wc -c /srv/a.example/pieces\n{NEIGHBOUR}")
    assert "has 65535 of 65535 records" in told["kernel"] and "error" in told["read"]
    assert (told["neighbour"], told["writable"]) == ("neighbour", "yes")


def test_a_walk_that_never_ends_is_not_repeated_for_ever(vm, disk):
    """As if each walk had crashed the node: the worker is killed as soon as it has begun."""
    overwrite(disk, block_of(vm, disk, "/a.example/file") * BLOCK, bytes(SECTOR))
    told = vm.run(disk, """
        /init lock /run/cluster/serving@nfs-a &
        until [ -s /run/cluster/serving@nfs-a ]; do sleep 1; done
        for round in 1 2 3; do
            /init as 1001 cat /data/a.example/file
            /supervisor worker scrub /data /sys/fs/ocfs2/vda/damaged_owners &
            until [ "$(stat -c %s /data/.scrub/begun/a.example 2>/dev/null)" = $round ]; do :; done
            kill -9 $!; wait $!
        done
        /init as 1001 cat /data/a.example/file
        /supervisor worker scrub /data /sys/fs/ocfs2/vda/damaged_owners &
        until [ -e /data/.scrub/damaged/a.example ]; do sleep 1; done
        say refused /supervisor scrub
        say requested /supervisor scrub now a.example""")
    assert told["refused"].startswith("a.example (no path is known)") and "\na.example /file\n" in told["requested"]


def test_a_damaged_allocator_still_stops_all_writes(vm, disk):
    overwrite(disk, BLOCK * block_of(vm, disk, "//extent_alloc:0000", r"(?m)^\s+0(?:\s+\d+){3}\s+(\d+)$"), bytes(SECTOR))
    told = vm.run(disk, "mkdir /data/many; for i in $(seq 200); do touch /data/many/a-long-name-for-a-file-$i || break; done")
    assert "Read-only" in told["writable"]


def test_a_directory_that_changes_while_it_is_listed_is_not_taken_for_damaged(vm, disk):
    told = vm.run(disk, """
        cd /srv/a.example
        say removed /init as 1001 rm -r small large huge
        cd /data/a.example; mkdir busy; cd busy
        for i in $(seq 90); do : >name-$i; done
        say resumed /init resume .
        cd /; say owners cat /sys/fs/ocfs2/vda/damaged_owners""")
    assert (told["removed"], told["resumed"], told["owners"]) == ("", "", "")


@pytest.mark.parametrize("stock", [False, True])
def test_a_file_can_be_linked_after_the_server_has_forgotten_its_name(vm, disk, stock):
    """After a takeover, link() failed with ENOENT. The bind mount keeps the name in the client's cache alone."""
    told = vm.run(disk, """
        cd /srv/a.example; touch /kept; mount --bind sound /kept
        for i in 1 2; do sync; echo 2 >/proc/sys/vm/drop_caches; done
        say linked sh -c 'ln sound second && cat second'
        cd /; umount /kept""", stock=stock)
    assert (told["linked"] == "sound") != stock


@pytest.mark.parametrize("seed", range(2))
def test_random_sectors_of_one_site_leave_its_neighbour_alone(vm, disk, seed):
    chance = random.Random(seed)
    listing = "".join(vm.tool("debugfs.ocfs2", "-R", f"ls -l /a.example/{name}", disk).stdout for name in ("small", "large", "index", "huge"))
    inodes = [int(line.split()[0]) for line in listing.splitlines() if "a-file" in line]
    for block in [*chance.sample(inodes, 60), *chance.sample(sorted(blocks(vm, disk).values()), 4)]:
        overwrite(disk, block * BLOCK + chance.choice([0, chance.randrange(8)]) * SECTOR, chance.choice([bytes(SECTOR), chance.randbytes(SECTOR)]))
    told = vm.run(disk, f"""
        scrub
        /init as 1001 sh -c 'cd /srv/a.example; tar -c . | wc -c; for d in *; do touch $d/new; done; rm -r small index' >/dev/null 2>&1
        say removed /supervisor scrub remove a.example --yes
        say read sh -c 'tar -C /data/a.example -c . >/dev/null'
        {NEIGHBOUR}""")
    assert told["removed"].endswith("no damaged file is known") and told["read"] == ""
    assert (told["neighbour"], told["writable"]) == ("neighbour", "yes")
    assert vm.worker(disk, "check").returncode == 0 and vm.errors(disk) == set()


@pytest.mark.parametrize("seed", range(20))
def test_the_repair_completes_after_random_damage(vm, disk, seed):
    """fsck.ocfs2 alone reported the same error for ever, if the last sector of a directory's block was damaged."""
    chance, huge = random.Random(seed), vm.tool("debugfs.ocfs2", "-R", "stat /a.example/huge", disk).stdout
    candidates = [*blocks(vm, disk).values(), *map(int, re.findall(r"(?m)^\s+\d+\s+\d+\s+\d+\s+(\d+)\s+0x0", huge))]
    for block in chance.sample(candidates, 3):
        overwrite(disk, block * BLOCK + chance.choice([0, 7, chance.randrange(8)]) * SECTOR, chance.choice([bytes(SECTOR), chance.randbytes(SECTOR)]))
    assert vm.worker(disk, "check").returncode == 0 and vm.errors(disk) == set()
    assert vm.tool("debugfs.ocfs2", "-R", "cat /b.example/file", disk).stdout == "neighbour\n"
