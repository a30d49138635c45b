"""DRBD's peer flushed its disk twice as often as the writer, and yet fsync() could return before it had flushed at all."""

import os
import re

import pytest

from small_vm import boot, format_disk, initrd, lines_until, make_parts

PROGRAMS = {"/drbdmeta": "usr/sbin/drbdmeta", "/drbdsetup-84": "lib/drbd/drbdsetup-84"}
LIBRARIES = {f"/{name}": name for name in ("lib64/ld-linux-x86-64.so.2", "lib/x86_64-linux-gnu/libc.so.6")}


@pytest.fixture(scope="module")
def console(tmp_path_factory):
    """Only the peer's flushes reach the host's disk, so they are slower."""
    folder = tmp_path_factory.mktemp("flushes")
    parts = make_parts(folder, "flushes.c")
    files = {to: (folder / "root" / name).read_bytes() for to, name in (PROGRAMS | LIBRARIES).items()}

    def run(stock, mode=""):
        initrd(parts, folder / "initrd", stock, ["drbd"], files | {"/var/lock/none": b"", "/var/lib/drbd/none": b""})
        for disk in ("own", "peer"):
            format_disk(parts, folder / disk)
            os.truncate(folder / disk, 132 << 20)
        peer = ["-drive", f"if=none,id=p,file={folder}/peer,format=raw,cache=writeback", "-device", "virtio-blk-pci,drive=p"]
        text = lines_until(boot(parts, folder / "initrd", folder / "own", mode, more=peer), "ENDED\n", 300)
        print(text)
        assert "ENDED\n" in text
        return text
    return run


@pytest.fixture(scope="module")
def told(console):
    """With our modules, and with the stock ones."""
    return console(False), console(True)


def test_fsync_returns_when_both_disks_have_flushed(told):
    """How often the stock module returns early depends on the host's disk."""
    assert "EARLY 0\n" in told[0]


def test_a_disk_without_a_cache_waits_for_the_cache_of_its_peer(console):
    """The flushes were dropped above DRBD, so the peer never heard of them."""
    assert "EARLY 0\n" in console(False, "write-through")


def test_a_commit_costs_two_flushes_on_each_disk(told):
    ours, stock = (re.findall(r"FLUSHES (.*)\n", text)[0] for text in told)
    assert ours == "2 2" and stock in ("2 3", "2 4")


def test_a_checkpoint_does_not_flush_for_each_transaction(told):
    """The stock module needs about 200 flushes for these 100, unless a slow host lets background writeback come first."""
    assert int(re.findall(r"CHECKPOINT (.*)\n", told[0])[0]) < 40
