"""The worker `@drbd primary`, with a program in DRBD's place.

Two new disks, declared equal by data1 just before data2 told, late, how its disk had been when it connected: data1 believed that, and waited
for a disk that is current; data2 saw two of them, and waited for data1. Such a pair never began.

A disk that is behind, its peer being lost for good: an operator's word let this node go on, said so, and nothing came of it, since the worker
waited for a disk that is current. Only that word may force it.
"""

import socket
import struct
import time

import pytest

from drbd_place import POSSIBLE, DrbdPlace
from supervised import DEADLINE_S, wait_for

LOCAL_MAGIC, SOLO = 0x666E6C31, 5  # services/storage/drbd/fence_local.h, src/cluster/fence.h

DRBDSETUP = """#!/bin/sh
echo "$*" >>{log}
[ "$1" = events2 ] || exit 0
echo "exists resource name:r0 role:Secondary suspended:no"
echo "exists connection name:r0 peer-node-id:0 conn-name: connection:{connection} role:Secondary"
echo "exists device name:r0 volume:0 minor:0 disk:{disk}"
echo "exists peer-device name:r0 volume:0 peer-disk:{peer_disk} replication:Established"
echo "exists -"
exec sleep 60
"""

pytestmark = POSSIBLE


@pytest.fixture(name="start")
def make_start(tmp_path):
    """start(PEER_DISK): a worker on data2 whose DRBD says that of data1's disk, and to whom nobody says that it may write; DRBD's log.
    With `connection` and `disk` DRBD says those, too."""
    started = []
    place = DrbdPlace(tmp_path, "data2")

    def start(peer_disk, connection="Connected", disk="UpToDate"):
        drbdsetup = DRBDSETUP.format(log=place.log, peer_disk=peer_disk, connection=connection, disk=disk)
        started.append(place.start(drbdsetup, "drbd primary"))
        wait_for("DRBD is watched", lambda: place.log.exists() and "events2" in place.log.read_text())
        return place.log
    yield start
    for process in started:
        process.kill()
        process.wait()


def test_who_waits_for_an_agreement_on_two_disks_that_are_current_tells_once_more_how_they_stand(start):
    log = start("UpToDate")
    wait_for("it is told", lambda: "resume-sync" in log.read_text())
    time.sleep(2.5)  # once is enough
    assert log.read_text().splitlines() == ["events2 r0", "pause-sync 0", "resume-sync 0"]


def test_who_waits_for_the_others_disk_has_nothing_to_tell(start):
    log = start("Inconsistent")
    time.sleep(2.5)
    assert log.read_text().splitlines() == ["events2 r0"]


@pytest.mark.parametrize("disk, force, asked", [
    ("UpToDate", 0, "primary 0"),
    ("Outdated", 0, None),
    ("Outdated", 1, "primary 0 --force"),
    ("Inconsistent", 1, None),
])
def test_a_disk_that_is_behind_is_promoted_by_force_and_only_if_that_was_said(tmp_path, start, disk, force, asked):
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as fence:
        fence.bind(str(tmp_path / "fence"))
        fence.listen()
        fence.settimeout(DEADLINE_S)
        log = start("DUnknown", "StandAlone", disk)
        client = fence.accept()[0]
        assert client.recv(64)
        client.send(struct.pack("=I4BQ", LOCAL_MAGIC, SOLO, 1, 1, force, 0))
        if asked:
            wait_for("DRBD is asked", lambda: asked in log.read_text().splitlines())
        else:
            time.sleep(2)
        assert log.read_text().splitlines() == ["events2 r0"] + ([asked] if asked else [])
        client.close()
