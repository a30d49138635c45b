"""The workers that compare the data disks, on two files. tests/vm/test_verify.py has DRBD, and the repair."""

import os
import re
import signal
import socket
import struct
import subprocess
import threading

import pytest

from drbd_place import DrbdPlace
from supervised import BINARY, wait_for
from unpacked import needs_programs

pytestmark = needs_programs

BLOCK, BLOCKS = 4096, 40000
EARLY, LATE, FREE = 0, 32256, 39000  # OCFS2's header, the bitmap of its second group, and an unused block
NODES = ("data1", "data2")


class Pair:
    def __init__(self, where):
        self.where, self.folder, self.workers, self.alarm = where, where / "shared", {}, ""
        DrbdPlace(where, "data1")
        settings = where / "cluster.conf"
        settings.write_text(settings.read_text().replace("serial:data", "/dev/zero"))
        (where / "proc").mkdir()
        self.link("UpToDate")
        (where / "data1").touch()
        self.write("data1", BLOCKS + 15, struct.pack(">Q52xI12xiI", BLOCKS * 8, 0x8374026B, -15 * 8, BLOCK).ljust(BLOCK, b"\0"))
        subprocess.run(["mkfs.ocfs2", "-q", "-F", "-M", "local", "-b", "4K", "-C", "4K", "-J", "size=4M",
                        where / "data1", str(BLOCKS)], check=True, stdin=subprocess.DEVNULL)
        subprocess.run(["cp", "--sparse=always", where / "data1", where / "data2"], check=True)
        self.notices = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.notices.bind(str(where / "notify"))
        threading.Thread(target=self.listen, daemon=True).start()

    def listen(self):
        while message := self.notices.recv(8192).decode():
            if "ALARM=" in message:
                self.alarm = message.partition("ALARM=")[2].strip()

    def link(self, peer):
        (self.where / "proc/drbd").write_text(f" 0: cs:Connected ro:Primary/Primary ds:UpToDate/{peer} C r-----\n")

    def write(self, node, block, data):
        with open(self.where / node, "r+b") as disk:
            os.pwrite(disk.fileno(), data, block * BLOCK)

    def start(self, *nodes, interval_s=1):
        for node in nodes:
            script = f"mount --bind {node} /dev/zero && mount --bind proc /proc && exec {BINARY} worker disk-verify {self.folder} {interval_s}"
            environment = {**os.environ, "SUPERVISOR_CONFIG": str(self.where), "SUPERVISOR_NODE": node, "NOTIFY_SOCKET": str(self.where / "notify")}
            self.workers[node] = subprocess.Popen(["unshare", "--mount", "sh", "-c", script], cwd=self.where, env=environment)

    def record(self, key):
        path = self.folder / "record"
        return [int(value) for value in re.findall(rf"(?m)^{key} (\d+)", path.read_text() if path.exists() else "")]

    def interrupted(self, position):
        self.folder.mkdir()
        (self.folder / "record").write_text(f"created 1\nbegun 1\ncompleted 0\nposition {position} of {BLOCKS}\n")

    def await_pass(self):
        wait_for("a whole pass", lambda: any(self.record("completed")), 180)
        return self.record("block")


@pytest.fixture(name="pair")
def two_disks(tmp_path):
    pair = Pair(tmp_path)
    yield pair
    for worker in pair.workers.values():
        worker.kill()
        worker.wait()
    pair.notices.sendto(b"", str(tmp_path / "notify"))


def test_a_used_block_that_differs_is_an_alarm_until_it_is_written(pair):
    pair.write("data2", EARLY, b"rot")
    pair.write("data2", FREE, b"rot")
    pair.start(*NODES)
    assert pair.await_pass() == [EARLY]
    wait_for("the alarm", lambda: pair.alarm.startswith("disks-differ"))
    for node in NODES:
        pair.write(node, EARLY, b"new")
    wait_for("its end", lambda: not pair.alarm and not pair.record("block"), 180)
    assert [path.name.split("-")[1] for path in (pair.folder / "blocks").iterdir() if path.read_bytes().startswith(b"rot")] == ["data2"]


def test_a_write_that_has_reached_only_one_disk_is_no_difference(pair):
    pair.write("data2", EARLY, b"new")
    pair.start("data1")
    wait_for("a request", (pair.folder / "request").exists)
    pair.workers["data1"].send_signal(signal.SIGSTOP)
    pair.start("data2")
    wait_for("the response", (pair.folder / "response").exists, 180)
    for node in NODES:
        pair.write(node, EARLY, b"NEW")
    pair.workers["data1"].send_signal(signal.SIGCONT)
    assert pair.await_pass() == []
    assert not list((pair.folder / "blocks").iterdir())


def test_a_pass_continues_after_a_reboot_and_a_lost_link(pair):
    pair.write("data2", EARLY, b"rot")
    pair.write("data2", LATE, b"rot")
    pair.interrupted(LATE - 1)
    pair.link("DUnknown")
    pair.start(*NODES, interval_s=86400)
    wait_for("the alarm", lambda: "does not end" in pair.alarm)
    assert not (pair.folder / "request").exists()
    pair.link("UpToDate")
    assert pair.await_pass() == [LATE]


def test_a_peer_without_the_service_is_waited_for(pair):
    pair.interrupted(LATE)
    pair.start("data1", interval_s=86400)
    wait_for("the alarm", lambda: "must run on both" in pair.alarm)
    pair.start("data2", interval_s=86400)
    assert pair.await_pass() == []
    wait_for("its end", lambda: not pair.alarm)


def test_an_unreadable_block_is_a_difference(pair):
    os.truncate(pair.where / "data2", LATE * BLOCK)
    pair.interrupted(LATE)
    pair.start(*NODES, interval_s=86400)
    assert LATE in pair.await_pass()
    assert (pair.folder / "record").read_text().endswith(" 0\n")
