"""fsck.ocfs2 freed the space of a damaged block group, and of all groups behind it in its chain. Files and directories still pointed there.

The repair then found errors without end, or it reported a sound filesystem in which the next writes overwrote those files.
"""

import random
import re
import shutil
import struct

import pytest

from scripted import BLOCK, Scripted, overwrite
from small_vm import format_disk

SECTOR = 512
ALLOCATORS = ("global_inode_alloc", "inode_alloc:0000", "extent_alloc:0000")
CAPACITY_AT, CHAIN_AT, EXTENTS_AT = 0xc4, 0xd0, 0x144
# The first groups are contiguous. The later ones are made when the free space is in pieces of 256 KiB.
FILL = """
mkdir /data/a.example /data/b.example; cd /data/a.example; mkdir early late filler
for i in $(seq 300); do echo $i | dd of=pieces bs=8192 seek=$i conv=notrunc 2>/dev/null; done
for i in $(seq 1100); do echo $i >early/a-file-with-a-long-name-$i; done
i=0; while dd if=/dev/zero of=filler/$i bs=256k count=1 2>/dev/null; do i=$((i + 1)); done
rm filler/*[02468]; sync; sleep 5
for i in $(seq 2000); do echo $i >late/a-file-with-a-long-name-$i; done
cd /
"""
READ = "say files sh -c 'cd /data/a.example; cat pieces early/* late/* | md5sum'"


@pytest.fixture(scope="module")
def vm(tmp_path_factory):
    return Scripted(tmp_path_factory.mktemp("allocators"))


@pytest.fixture(scope="module")
def files(vm):
    return vm.run(vm.format(vm.folder / "filled", "norefcount"), FILL + READ)["files"]


@pytest.fixture
def disk(vm, files, tmp_path):
    return shutil.copy(vm.folder / "filled", tmp_path / "disk")


def block(disk, number):
    with open(disk, "rb") as file:
        file.seek(number * BLOCK)
        return file.read(BLOCK)


def allocator(vm, disk, name):
    """Its inode, and its groups with the number of their extents. A contiguous group has 0."""
    shown = vm.tool("debugfs.ocfs2", "-R", f"stat //{name}", disk).stdout
    groups = [int(number) for number in re.findall(r"(?m)^\s+\d+\s+(\d+)(?:\s+\d+){5}\s*$", shown)]
    return int(re.search(r"Inode: (\d+)", shown)[1]), {group: struct.unpack_from("<H", block(disk, group), EXTENTS_AT)[0] for group in groups}


def lengthen_chains(vm, disk):
    """Puts the inode groups into one chain, as a node has them with many more than 250,000 files. Returns them in that order."""
    inode, groups = allocator(vm, disk, "inode_alloc:0000")
    free = sum(struct.unpack_from("<H", block(disk, group), 0x0c)[0] for group in groups)
    overwrite(disk, inode * BLOCK + CAPACITY_AT, struct.pack("<HH", 1, 1))
    overwrite(disk, inode * BLOCK + CHAIN_AT, struct.pack("<IIQ", free, 1024 * len(groups), next(iter(groups))).ljust(BLOCK - CHAIN_AT, b"\0"))
    for group, following in zip(groups, [*groups][1:] + [0]):
        overwrite(disk, group * BLOCK + 0x0e, struct.pack("<H", 0))
        overwrite(disk, group * BLOCK + 0x18, struct.pack("<Q", following))
    assert vm.errors(disk) == set()
    return [*groups]


def contents(vm, disk, folder):
    folder.mkdir()
    vm.tool("debugfs.ocfs2", "-R", f"rdump /a.example {folder}", disk)
    found = {path.relative_to(folder): hash(path.read_bytes()) for path in folder.rglob("*") if path.is_file()}
    shutil.rmtree(folder)
    return found


@pytest.fixture(scope="module")
def original(vm, files):
    found = contents(vm, vm.folder / "filled", vm.folder / "original")
    assert len(found) > 3100
    return found


def overwrite_free_space(vm, disk):
    for index, group in enumerate(allocator(vm, disk, "global_bitmap")[1]):
        used = int.from_bytes(block(disk, group)[0x40:], "little")
        for bit in range(struct.unpack_from("<H", block(disk, group), 0x0a)[0]):
            if not used >> bit & 1:
                overwrite(disk, ((index and group) + bit) * BLOCK, b"x" * BLOCK)


def assert_repair_loses_nothing(vm, disk, original):
    """Not even after other files have taken all free space."""
    done = vm.worker(disk, "check")
    assert done.returncode == 0
    overwrite_free_space(vm, disk)
    assert vm.errors(disk) == set() and contents(vm, disk, disk.parent / "contents") == original
    return done.stdout


def test_the_kernel_uses_rebuilt_groups_and_keeps_their_files(vm, disk, files):
    for name in ALLOCATORS:
        for group in allocator(vm, disk, name)[1]:
            overwrite(disk, group * BLOCK, bytes(SECTOR))
    assert vm.worker(disk, "check").returncode == 0
    told = vm.run(disk, f"""
        cd /data/b.example; mkdir new; for i in $(seq 1100); do echo $i >new/a-file-with-a-long-name-$i; done
        say new sh -c 'cat new/* | wc -l'
        yes >all; sync; cd /; echo 3 >/proc/sys/vm/drop_caches
        {READ}
        say removed rm -r /data/a.example /data/b.example""")
    assert (told["new"], told["files"], told["removed"], told["writable"]) == ("1100", files, "", "yes")
    assert vm.errors(disk) == set()


@pytest.mark.parametrize("name", [*ALLOCATORS, "global_bitmap"])
def test_a_contiguous_group_is_rebuilt_without_reading_the_whole_disk(vm, disk, original, name):
    group = next(group for group, extents in allocator(vm, disk, name)[1].items() if not extents or name == "global_bitmap")
    overwrite(disk, group * BLOCK, bytes(SECTOR))
    assert "reading the whole disk" not in assert_repair_loses_nothing(vm, disk, original)


@pytest.mark.parametrize("sector", [0, 1])
@pytest.mark.parametrize("which", [0, -1], ids=["full", "newest"])
def test_a_discontiguous_group_is_rebuilt(vm, disk, original, which, sector):
    """The list of extents goes on in the second sector. The newest group gets free blocks, which must be reserved before fsck runs again."""
    group = [group for group, extents in allocator(vm, disk, "inode_alloc:0000")[1].items() if extents > 11][which]
    overwrite(disk, group * BLOCK + sector * SECTOR, bytes(SECTOR))
    assert "is in use but isn't set" not in assert_repair_loses_nothing(vm, disk, original)


@pytest.mark.parametrize("seed", range(8))
def test_the_groups_behind_a_damaged_one_are_found(vm, disk, original, seed):
    chance, groups = random.Random(seed), lengthen_chains(vm, disk)
    damage = chance.choice([bytes(SECTOR), chance.randbytes(SECTOR), chance.randbytes(BLOCK)])
    overwrite(disk, chance.choice(groups[:-1]) * BLOCK, damage)
    assert_repair_loses_nothing(vm, disk, original)


@pytest.mark.parametrize("link", ["none", "out of range", "loop", "a directory"])
def test_a_wrong_link_costs_nothing(vm, disk, original, link):
    groups = lengthen_chains(vm, disk)
    folder = int(re.search(r"Inode: (\d+)", vm.tool("debugfs.ocfs2", "-R", "stat /a.example", disk).stdout)[1])
    target = {"none": 0, "out of range": 1 << 40, "loop": groups[0], "a directory": folder}[link]
    overwrite(disk, groups[-2] * BLOCK + 0x18, struct.pack("<Q", target))
    assert_repair_loses_nothing(vm, disk, original)


def test_a_group_that_cannot_be_found_stops_the_repair_and_no_file_is_given_up(vm, disk, original):
    for group in lengthen_chains(vm, disk)[:2]:
        overwrite(disk, group * BLOCK, bytes(SECTOR))
    done = vm.worker(disk, "check")
    assert done.returncode == 1 and "block groups, expected" in done.stdout
    overwrite_free_space(vm, disk)
    assert contents(vm, disk, disk.parent / "contents") == original


@pytest.mark.parametrize("verb", ["check", "format"])
def test_a_disk_of_an_earlier_release_keeps_its_files(vm, tmp_path, verb):
    """Its groups are all contiguous. `format` checks it before the mount, because it looks as if its upgrade had been interrupted."""
    format_disk(vm.parts, disk := tmp_path / "disk", "nodiscontig-bg,norefcount")
    told = vm.run(disk, FILL.partition("i=0;")[0] + f"echo 1 >late/1\n{READ}\ncd /")
    for name in ALLOCATORS:
        overwrite(disk, next(iter(allocator(vm, disk, name)[1])) * BLOCK, bytes(SECTOR))
    assert vm.worker(disk, verb).returncode == 0
    overwrite_free_space(vm, disk)
    assert vm.errors(disk) == set() and vm.run(disk, READ)["files"] == told["files"]


def test_data_that_imitates_an_allocator_or_an_inode_is_ignored(vm, disk):
    """A site can write anything into its files, except the generation of the filesystem."""
    def imitation(model, at):
        return model[:0x50] + struct.pack("<Q", at) + model[0x58:0x60] + b"mine" + model[0x64:]

    inode, groups = allocator(vm, disk, "inode_alloc:0000")
    group = next(group for group, extents in groups.items() if extents)
    filler = vm.tool("debugfs.ocfs2", "-R", "stat /a.example/filler/1", disk).stdout
    near_root, in_filler = inode + 40, int(re.search(r"(?m)^\s+0\s+0\s+\d+\s+(\d+)", filler)[1])
    overwrite(disk, near_root * BLOCK, imitation(block(disk, inode), near_root))
    overwrite(disk, in_filler * BLOCK, imitation(block(disk, group + 1), in_filler))
    expected = contents(vm, disk, disk.parent / "contents")
    overwrite(disk, group * BLOCK, bytes(SECTOR))
    assert_repair_loses_nothing(vm, disk, expected)
