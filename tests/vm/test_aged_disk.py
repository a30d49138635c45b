"""A disk was 85 % full once, and its cache files were deleted. At 50 % it refused a new file: inodes needed 4 MiB in one piece.

The feature that cures this was off, because with it a file handle turned the filesystem read-only.
"""

import os
import socket
import subprocess

import pytest

from aging import Ager
from nodes import BUILD, recipe

FOLDER_FILES = 300000 if "SOAK" in os.environ else 30000


@pytest.fixture(scope="module")
def ager(tmp_path_factory):
    return Ager(tmp_path_factory.mktemp("aged"))


def first_alarm(disk):
    """What `ocfs2-space` makes of this disk in its first round."""
    keys = {name: subprocess.check_output([f"{BUILD}/supervisor", "keygen"], text=True).split("\nkey = ")[1].split()[0] for name in recipe.NODES}
    (disk.parent / "cluster.conf").write_text(recipe.cluster_file(keys, recipe.shares(recipe.SITE)))
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as notices:
        notices.bind("")
        notices.settimeout(120)
        environment = {"SUPERVISOR_CONFIG": disk.parent, "SUPERVISOR_NODE": "data1", "NOTIFY_SOCKET": b"@" + notices.getsockname()[1:]}
        with subprocess.Popen([f"{BUILD}/supervisor", "worker", "ocfs2-space", disk, disk.parent], env=environment) as worker:
            try:
                notice = notices.recv(4096).decode()
            finally:
                worker.kill()
    assert notice.startswith(("DEGRADED=", "STATUS=")), notice
    return notice.partition("ALARM=")[2]


def test_a_disk_that_once_was_nearly_full_takes_new_files_until_it_is_full(ager, tmp_path):
    """A disk of format 6. Its migration is cut by a loss of power after each step."""
    disk = ager.format(tmp_path / "disk", "nodiscontig-bg", 256)
    assert first_alarm(disk) == ""
    ager.run(disk, "age:97", stock=True)
    assert "Upgrade" in first_alarm(disk)
    percent, files = ager.run(disk, "crowd:6 migrate:1 cut")["crowd"]
    assert percent < 70 and files > 100, "the alarm comes before the refusal"
    ager.run(disk, "migrate:2 cut")
    assert first_alarm(disk) == ""
    assert ager.run(disk, "crowd:6")["crowd"][0] >= 97
    ager.check(disk)


def test_the_migration_needs_no_remount_and_an_earlier_module_can_go_on(ager, tmp_path):
    disk = ager.format(tmp_path / "disk", "nodiscontig-bg", 256)
    ager.run(disk, "age:97", stock=True)
    ager.run(disk, "migrate:2 folder:10000")
    told = ager.run(disk, "handle crowd:6", stock=True)
    assert told["handle"] == [1] and told["crowd"][0] > 80
    ager.check(disk)


@pytest.mark.parametrize("stock", [False, True])
def test_a_handle_into_the_group_of_mkfs_leaves_the_filesystem_writable(ager, tmp_path, stock):
    assert ager.run(ager.format(tmp_path / "disk", "discontig-bg", 128), "handle", stock)["handle"] == [not stock]


@pytest.mark.parametrize("stock", [False, True])
def test_a_refused_file_does_not_damage_another_one_in_a_power_cut(ager, tmp_path, stock):
    """The journal kept the descriptor of a group that could not be completed, and its replay wrote that into a file."""
    disk = ager.format(tmp_path / "disk", "discontig-bg", 128)
    ager.run(disk, "shred:4000 crowd")
    assert "Delete files" in first_alarm(disk)
    written, = ager.run(disk, "crowd store cut", stock)["store"]
    assert written > 3000
    assert (ager.run(disk, "stored")["stored"] == [written]) != stock


def test_a_table_in_20000_pieces_is_read_back_and_frees_its_space(ager, tmp_path):
    disk = ager.format(tmp_path / "disk", "discontig-bg", 256)
    before, after = ager.run(disk, "age:97 table:20000")["table"]
    assert after <= before + 2  # one group for its tree
    ager.check(disk)


def test_one_folder_takes_very_many_files(ager, tmp_path, measured):
    disk = ager.format(tmp_path / "disk", "discontig-bg", 128 + FOLDER_FILES // 150)
    measured(f"a folder of {FOLDER_FILES} files: each tenth, ms", ager.run(disk, f"age:97 folder:{FOLDER_FILES}")["folder"])
    ager.check(disk)


def test_files_that_were_deleted_but_open_in_a_power_cut_free_their_space(ager, tmp_path):
    disk = ager.format(tmp_path / "disk", "discontig-bg", 128)
    used, = ager.run(disk, "orphans:1000 cut")["orphans"]
    ager.run(disk, f"wait:{used - 45}")
    ager.check(disk)


def test_a_full_filesystem_grows_while_it_is_mounted(ager, tmp_path):
    """First over a copy of the superblock, with a power cut; then to more groups than there are chains."""
    disk = ager.format(tmp_path / "disk", "discontig-bg", 200)
    ager.run(disk, "crowd")
    os.truncate(disk, 1100 << 20)
    assert ager.run(disk, "grow cut")["grow"] == [900]
    assert ager.run(disk, "grow age:97")["age"][0] > 10
    ager.check(disk)
    os.truncate(disk, 40 << 30)
    assert ager.run(disk, "grow folder:3000")["grow"] == [(40 << 10) - 1100]
    ager.check(disk)
