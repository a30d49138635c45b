"""The first format of a data disk, killed before its writes in turn. A loop device is in DRBD's place.

A power cut there once left a device that was neither blank nor a filesystem, and all machines had to be reinstalled.
"""

import os
import pathlib
import stat
import subprocess
from collections.abc import Iterator

import pytest

from drbd_place import DrbdPlace
from supervised import BINARY
from unpacked import needs_programs

pytestmark = needs_programs

BLOCK, BYTES = 4096, 160 << 20
SUPER, FEATURES, LABEL = 2 * BLOCK, 2 * BLOCK + 0xE0, 2 * BLOCK + 0x110
LOCAL, CLUSTER_STACK = 0x08, 0x80
MARK = b"supervisor: this device was blank, and is being formatted\n"
# The workers see no other disk, and no DRBD.
PLACE = """mount --bind dev /dev; mount --bind drbdsetup /usr/sbin/drbdsetup-84
for place in /sys /run /var; do mount -t tmpfs none $place; done
mkdir -p /sys/module/drbd/parameters; touch /sys/module/drbd/parameters/usermode_helper
"""


class Disk:
    def __init__(self, folder: pathlib.Path, device: str) -> None:
        self.folder, self.device = folder, device
        DrbdPlace(folder, "data1")
        settings = folder / "cluster.conf"
        settings.write_text(settings.read_text().replace("serial:data", "/dev/vdb"))
        (folder / "drbdsetup").write_text("#!/bin/sh\necho exists -\n")
        (folder / "drbdsetup").chmod(0o755)
        (folder / "dev").mkdir()
        for name in ("drbd0", "vdb"):
            os.mknod(folder / "dev" / name, stat.S_IFBLK | 0o600, os.stat(device).st_rdev)
        for name in ("null", "urandom"):
            os.mknod(folder / "dev" / name, stat.S_IFCHR | 0o600, os.stat(f"/dev/{name}").st_rdev)

    def work(self, words: str, node: str = "data1", inject: str = "") -> subprocess.CompletedProcess[str]:
        tracer = f"strace -f -o trace -e inject={inject}" if inject else ""
        script = f"{PLACE} exec {tracer} {BINARY} worker {words}"
        environment = {**os.environ, "SUPERVISOR_CONFIG": str(self.folder), "SUPERVISOR_RUN": str(self.folder), "SUPERVISOR_NODE": node}
        return subprocess.run(["unshare", "--mount", "sh", "-ec", script], cwd=self.folder, env=environment, capture_output=True, text=True,
                              stdin=subprocess.DEVNULL, check=False)

    def format(self, inject: str = "") -> subprocess.CompletedProcess[str]:
        return self.work("ocfs2 format", inject=inject)

    def mount_is_refused(self) -> bool:
        said = self.work("ocfs2 mount data", "data2").stderr
        return "not formatted yet" in said or "holds no OCFS2" in said

    def read(self, at: int, count: int) -> bytes:
        with open(self.device, "rb") as disk:
            return os.pread(disk.fileno(), count, at)

    def write(self, at: int, data: bytes) -> None:
        with open(self.device, "r+b") as disk:
            os.pwrite(disk.fileno(), data, at)
            os.fsync(disk)

    def wipe(self) -> None:
        subprocess.run(["blkdiscard", "--force", self.device], check=True, capture_output=True)

    def check(self) -> None:
        assert self.read(LABEL, 7) == b"shared\0" and not self.mount_is_refused()
        self.write(FEATURES, bytes([self.read(FEATURES, 1)[0] & ~CLUSTER_STACK | LOCAL]))  # or fsck asks for a cluster manager
        done = subprocess.run(["fsck.ocfs2", "-fn", self.device], capture_output=True, text=True, check=False)
        assert done.returncode == 0 and "All passes succeeded" in done.stdout and "? n" not in done.stdout, done


@pytest.fixture(name="disk")
def make_disk(tmp_path: pathlib.Path) -> Iterator[Disk]:
    with open(tmp_path / "disk", "wb") as file:
        file.truncate(BYTES)
    loop = subprocess.run(["losetup", "--find", "--show", tmp_path / "disk"], capture_output=True, text=True, check=False)
    if loop.returncode != 0:
        pytest.skip(f"no loop device: {loop.stderr}")
    try:
        yield Disk(tmp_path, loop.stdout.strip())
    finally:
        subprocess.run(["losetup", "--detach", loop.stdout.strip()], check=True)


def test_an_interrupted_format_is_not_mounted_and_starts_again(disk: Disk) -> None:
    """strace counts the calls of each process. The worker's fdatasync comes before and after each of its own writes."""
    cuts = [f"pwrite64:signal=KILL:when={number}" for number in (1, 2, 3, 5, 20, 40, 60, 80, 100)]
    cuts += [f"fdatasync:signal=KILL:when={number}" for number in (2, 4, 5, 6)]
    labels = set()
    for cut in cuts:
        disk.wipe()
        if disk.format(cut).returncode == 0:
            continue
        labels.add(disk.read(LABEL, 10))
        assert disk.mount_is_refused(), cut
        assert disk.format("pwrite64:signal=KILL:when=5").returncode != 0  # the second attempt too
        done = disk.format()
        assert done.returncode == 0, (cut, done.stderr)
        disk.check()
    assert labels == {bytes(10), b"formatting"}


def test_a_disk_that_has_held_data_is_never_formatted(disk: Disk) -> None:
    assert disk.format().returncode == 0
    whole = disk.read(0, 1 << 20)

    disk.write(BYTES - BLOCK, MARK)  # a site's file
    assert disk.format().returncode == 0 and disk.read(0, 1 << 20) == whole
    disk.write(SUPER, b"damage")
    assert "not touched" in disk.format().stderr

    disk.write(BYTES - BLOCK, bytes(BLOCK))
    disk.write(0, bytes(1 << 20) + b"a site's data")
    assert "not touched" in disk.format().stderr

    # An earlier release has mounted it before the last write, and made a directory.
    links = int.from_bytes(whole[SUPER + 0xE8:][:8], "little") * BLOCK + 0x2A
    disk.write(0, whole)
    disk.write(LABEL, b"formatting")
    disk.write(links, bytes([whole[links] + 1]))
    assert not disk.mount_is_refused() and disk.format().returncode == 0
    assert disk.read(0, links) == whole[:links] and disk.read(links, 1)[0] == whole[links] + 1


def test_interrupted_metadata_of_drbd_is_made_again(disk: Disk) -> None:
    def interrupt(number: int) -> bool:
        disk.wipe()
        return disk.work("drbd up", inject=f"pwrite64:signal=KILL:when={number}").returncode != 0

    left = []
    while interrupt(len(left) + 1):
        left.append(any(disk.read(BYTES - 9 * BLOCK, 9 * BLOCK)))
        done = disk.work("drbd up")
        assert done.returncode == 0, done.stderr
    assert any(left)
    for at in (0, BYTES - 10 * BLOCK, BYTES - 2 * BLOCK):
        assert interrupt(len(left))
        disk.write(at, b"data")
        assert "neither blank nor a disk of DRBD" in disk.work("drbd up").stderr


def test_an_interrupted_format_of_a_cache_disk_starts_again(disk: Disk) -> None:
    """The php node did without its cache for ever."""
    settings = disk.folder / "cluster.conf"
    settings.write_text(settings.read_text().replace("[node data1]\n", "[node data1]\ncache = /dev/vdb\n"))

    def start(inject: str = "") -> str:
        return disk.work("cachefiles", inject=inject).stderr

    assert "made a file system" not in start("fsync:signal=KILL:when=3") and any(disk.read(0, 2 << 20))
    said = start()
    assert "made a file system" in said and "open /dev/cachefiles" in said, said
    assert "made a file system" not in start()
    subprocess.run(["mkswap", "--force", disk.device], check=True, capture_output=True)
    assert "made a file system" not in start() and disk.read(4086, 10) == b"SWAPSPACE2"
