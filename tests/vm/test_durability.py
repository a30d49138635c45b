"""What an NFS server on OCFS2 has acknowledged survives a power cut, and its threads each other: with the
module that the images carry, and not with the stock one, which shows that these tests can see it (./build.sh test soak).

The story: nfsd answered small synchronous writes, creates and renames while they were in the page
cache or in the running transaction only; a data node that lost power took them along (187 of 1,446
records, 23 of 244 names). The patches in image/kernel/ocfs2 cure both, and what follows.

And a file in 243 pieces, as many as an inode has room for, was deleted on a filesystem that was full: its name was gone, its
space stayed taken, also after a restart, because OCFS2 wanted blocks for a tree that a deletion does not make any larger.

And right after a takeover, threads of nfsd that met a directory which was just being removed waited for each other for ever.

And each temporary table of the database was written to the disks, and waited for, as it was deleted.

And a site whose files were all deleted had a usage below zero, which `quota` showed as 17592186044416.0 MiB.
"""

import os
import re
import subprocess

import pytest

from small_vm import boot, format_disk, initrd, lines_until, make_parts, story, with_stock_module

ENOUGH = 100
FULL_KIB = 64
ROUNDS = 10000 if "SOAK" in os.environ else 150
ROUNDS_STOCK = 3000  # the stock module was seen to hang after 4, 87 and 91
HUNG = "hung_task: blocked tasks"


@pytest.fixture(scope="module")
def parts(tmp_path_factory):
    return make_parts(tmp_path_factory.mktemp("durability"), "durability.c")


def power_cut(parts, tmp_path, stock, mode="write"):
    """How much was acknowledged, and how many records and names were found afterwards."""
    archive, disk = tmp_path / "initrd", tmp_path / "disk"
    initrd(parts, archive, stock)
    format_disk(parts, disk)
    text = lines_until(boot(parts, archive, disk, mode), f"ACKNOWLEDGED {ENOUGH}\n", 180)
    acknowledged = [int(number) for number in re.findall(r"ACKNOWLEDGED (\d+)\n", text)]
    assert acknowledged and acknowledged[-1] >= ENOUGH, text[-2000:]
    text = lines_until(boot(parts, archive, disk, "check"), r"FOUND .*\n", 120)
    found = re.search(r"FOUND (\d+) records (\d+) names\n", text)
    assert found, text[-2000:]
    return acknowledged[-1], int(found[1]), int(found[2])


def test_what_was_acknowledged_survives(parts, tmp_path):
    acknowledged, records, names = power_cut(parts, tmp_path, stock=False)
    print(f"acknowledged {acknowledged}, found {records} records and {names} names")
    assert records >= acknowledged
    assert names >= acknowledged


@with_stock_module
def test_the_stock_module_is_seen_to_lose(parts, tmp_path):
    acknowledged, records, names = power_cut(parts, tmp_path, stock=True)
    print(f"acknowledged {acknowledged}, found {records} records and {names} names")
    assert records < acknowledged or names < acknowledged


@with_stock_module
@pytest.mark.parametrize("stock", [False, True])
def test_what_a_database_has_written_into_reserved_room_survives_but_not_with_the_stock_module(parts, tmp_path, stock):
    acknowledged, records, _ = power_cut(parts, tmp_path, stock, "direct")
    print(f"acknowledged {acknowledged}, found {records} records")
    assert (records < acknowledged) == stock


def deleted_when_full(parts, tmp_path, stock):
    """What the machine told: {"CUT": (KiB free, KiB that were given up), …}."""
    archive, disk = tmp_path / "initrd", tmp_path / "disk"
    initrd(parts, archive, stock)
    format_disk(parts, disk)
    text = lines_until(boot(parts, archive, disk, "full"), "ENDED\n", 180)
    assert "ENDED\n" in text and int(re.search(r"FULL (\d+)\n", text)[1]) < FULL_KIB, text[-2000:]
    return {what: (int(free), int(given)) for what, free, given in re.findall(r"([A-Z]+) (\d+) of (\d+)\n", text)}


def test_the_space_of_what_is_deleted_on_a_full_filesystem_comes_back(parts, tmp_path):
    told = deleted_when_full(parts, tmp_path, stock=False)
    print(told)
    assert set(told) == {"CUT", "BACK", "TREE"} and all(free >= given for free, given in told.values()), told
    root = parts[0] / "root"
    done = subprocess.run([root / "lib64/ld-linux-x86-64.so.2", "--library-path", root / "lib/x86_64-linux-gnu", root / "sbin/fsck.ocfs2",
                           "-fn", tmp_path / "disk"], stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)  # fmt: skip
    assert done.returncode == 0, done.stdout + done.stderr


@with_stock_module
def test_the_stock_module_is_seen_to_keep_it_until_ours_mounts_it(parts, tmp_path):
    told = deleted_when_full(parts, tmp_path, stock=True)
    print(told)
    assert told["BACK"][0] < FULL_KIB
    # It was only stuck: a machine with the other module takes it away as soon as it mounts the filesystem.
    initrd(parts, tmp_path / "initrd", stock=False)
    text = lines_until(boot(parts, tmp_path / "initrd", tmp_path / "disk", "again"), r"BACK .*\n", 120)
    back = re.search(r"BACK (\d+) of (\d+)\n", text)
    assert back and int(back[1]) >= int(back[2]), text[-2000:]


@pytest.mark.parametrize("stock", [False, pytest.param(True, marks=with_stock_module)])
def test_a_temporary_file_is_not_written_when_it_is_deleted_but_with_the_stock_module(parts, tmp_path, stock):
    """Most of them: the journal's own commit, every five seconds, may meet one."""
    archive, disk = tmp_path / "initrd", tmp_path / "disk"
    initrd(parts, archive, stock)
    format_disk(parts, disk)
    text = lines_until(boot(parts, archive, disk, "scratch"), "ENDED\n", 180)
    assert "ENDED\n" in text, text[-2000:]
    written = [int(kib) >= int(size) for kib, size in re.findall(r"WRITTEN (\d+) of (\d+)\n", text)]
    assert written.count(stock) > len(written) / 2, text


def rounds(parts, tmp_path, stock, most):
    """How often a directory was opened by its handle while it was removed, and the console's end: a hang leaves its stacks there."""
    archive, disk = tmp_path / "initrd", tmp_path / "disk"
    initrd(parts, archive, stock)
    format_disk(parts, disk)
    text = lines_until(boot(parts, archive, disk, "handles"), f"ROUND {most}\n", 180 + most)
    told = re.findall(r"ROUND (\d+)\n", text)
    assert told, text[-2000:]
    return int(told[-1]), text[text.rindex("ROUND"):]


def test_who_opens_what_is_being_removed_does_not_wait_for_ever(parts, tmp_path):
    done, end = rounds(parts, tmp_path, False, ROUNDS)
    print(end)
    assert HUNG not in end and done >= ROUNDS


@with_stock_module
def test_with_the_stock_module_the_two_are_seen_to_wait_for_each_other(parts, tmp_path):
    done, end = rounds(parts, tmp_path, True, ROUNDS_STOCK)
    print(f"hangs after {done} rounds")
    assert HUNG in end


def test_a_directory_is_removed_at_each_step_of_opening_its_handle(parts, tmp_path):
    """A check for a dying inode before ocfs2_iget() is not enough: the inode may begin to die after the check."""
    assert "PATH /data/above/removed\nENDED\n" in story(parts, tmp_path, False, "removal")


@with_stock_module
def test_the_stock_module_is_seen_to_hang_at_one_of_these_steps(parts, tmp_path):
    text = story(parts, tmp_path, True, "removal")
    assert HUNG in text and "__wait_on_freeing_inode" in text and "ocfs2_nfs_sync_lock" in text


@pytest.mark.parametrize("stock", [False, pytest.param(True, marks=with_stock_module)])
@pytest.mark.parametrize("mode", ["sync", "index"])
def test_a_user_whose_files_are_deleted_has_no_usage_but_with_the_stock_module(parts, tmp_path, mode, stock):
    """sync: what was freed during a quota sync counted twice. index: chown left a large directory's index with the old owner."""
    before, after = [(int(size), int(files)) for size, files in re.findall(r"USAGE (\S+) (\S+)\n", story(parts, tmp_path, stock, mode))]
    assert before[0] > 0 and before[1] == 1
    assert after[0] < 0 if stock else after == (0, 0)
