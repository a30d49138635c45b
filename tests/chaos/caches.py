"""A disk with a write cache, which forgets with its power all that it was not told to flush.

A QEMU that is killed loses nothing: its host has what it wrote. So QEMU's driver `blklogwrites` notes each write and each flush, in the
format of Linux's dm-log-writes, and the disk is made anew from a copy and from what was written before the last flush.
"""

import os
import struct
import subprocess

from nodes import BUILD, recipe

SECTOR = 512
ENTRY = struct.Struct("<QQQ")  # first sector, sectors, flags
FLUSH, DISCARD = 1, 4


class Cache:
    """The write cache of a running data machine's disk. What was written before it is made counts as flushed."""

    def __init__(self, cluster, node):
        self.disk = os.path.join(cluster.state.disks, f"{node}-data.raw")
        self.copy, self.log = self.disk + ".flushed", self.disk + ".writes"
        machine = recipe.Cluster(cluster.state, BUILD, cluster.site, None).machines[node]
        unflushed = {"direct": False, "no-flush": True}  # the host need not wait for its own disk
        with open(self.log, "wb"):
            pass
        assert machine.qmp("blockdev-add", driver="blklogwrites", file="data-file", log={"driver": "file", "filename": self.log, "cache": unflushed},
                           **{"node-name": "data-writes"}), f"{node}: QEMU does not note what is written"
        assert machine.qmp("blockdev-reopen", options=[{"driver": "raw", "node-name": "data-disk", "file": "data-writes", "cache": unflushed}])
        subprocess.run(["cp", "--sparse=always", self.disk, self.copy], check=True)
        self.copied = os.path.getsize(self.log)  # of what was written meanwhile the copy has some, so all of it counts as flushed

    def writes(self, log):
        """(offset, bytes) of all that is safe."""
        waiting = []
        log.seek(SECTOR)
        while len(head := log.read(SECTOR)) == SECTOR and any(head):
            first, sectors, flags = ENTRY.unpack_from(head)
            if not flags & (FLUSH | DISCARD):
                waiting.append((first * SECTOR, log.read(sectors * SECTOR)))
            if flags & FLUSH or log.tell() <= self.copied:
                yield from waiting
                waiting = []

    def lose(self):
        """When the machine is off."""
        with open(self.log, "rb") as log, open(self.copy, "r+b") as disk:
            for offset, content in self.writes(log):
                os.pwrite(disk.fileno(), content, offset)
        os.replace(self.copy, self.disk)
        os.unlink(self.log)
