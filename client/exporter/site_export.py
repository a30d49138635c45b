"""supervisor -H CLUSTER site export SITE (docs/sites/leave.md). An archive that has failed has no end, so tar and `site import` refuse it."""

import dataclasses
import json
import sys
import tarfile
import time
import zlib
from collections.abc import Iterable
from typing import IO

import importer.section
from connection.clusters import ClientError, UsageError
from connection.command import Command
from connection.dialog import say
from connection.transport import Transport
from exporter.live import Site, scratch
from importer.exported import CERTIFICATE, FACTS, FILES, SECTION, TOP_ENDING, databases_of, dump_of
from importer.tar import BLOCK_BYTES


class Writer:
    """tarfile would remember each entry, and end the archive after an error too."""

    def __init__(self, output: IO[bytes], top: str) -> None:
        self.output, self.top = output, top
        self.gzip = zlib.compressobj(1, wbits=16 + zlib.MAX_WBITS)

    def _write(self, data: bytes) -> None:
        self.output.write(self.gzip.compress(data))

    def add(self, path: str, like: tarfile.TarInfo, blocks: Iterable[bytes]) -> None:
        info = tarfile.TarInfo(f"{self.top}/{path}")
        info.type, info.size, info.linkname, info.mode, info.mtime = like.type, like.size, like.linkname, like.mode & 0o777, like.mtime
        self._write(info.tobuf(tarfile.GNU_FORMAT, "utf-8", "surrogateescape"))
        for block in blocks:
            self._write(block)
        self._write(bytes(-info.size % tarfile.BLOCKSIZE))

    def add_private(self, path: str, blocks: Iterable[bytes]) -> None:
        """Its size comes first, so it waits in a file."""
        with scratch() as file:
            file.writelines(blocks)
            info = tarfile.TarInfo()
            info.size, info.mode, info.mtime = file.tell(), 0o600, int(time.time())
            file.seek(0)
            self.add(path, info, iter(lambda: file.read(BLOCK_BYTES), b""))

    def end(self) -> None:
        self._write(bytes(2 * tarfile.BLOCKSIZE))
        self.output.write(self.gzip.flush())
        self.output.flush()


def run(transport: Transport, command: Command) -> int:
    if len(command.words) != 3 or len(command.arguments) != 2 or command.node:
        raise UsageError("expected `site export SITE >FILE`, without options")
    if sys.stdout.isatty():
        raise UsageError("standard output is a terminal: write the archive into a file or a pipe")
    site = Site(transport, command.arguments[1])
    facts, certificate = site.facts()
    archive = Writer(sys.stdout.buffer, site.name + TOP_ENDING)
    archive.add_private(FACTS, [json.dumps(dataclasses.asdict(facts), indent=1).encode(), b"\n"])
    archive.add_private(SECTION, [f"[site {site.host}]\n{importer.section.lines_of(site.keys)}".encode()])
    if certificate:
        archive.add_private(CERTIFICATE, [certificate])
    # Before the files, so that no row names an upload that is missing.
    for name in (databases := databases_of(site.keys, facts.database)):
        archive.add_private(dump_of(name), site.dump(name))
    count = 0
    try:
        for count, entry in enumerate(site.files(site.listing()), 1):
            archive.add(FILES + entry.path, entry.info, entry.blocks())
    except tarfile.ReadError as error:
        raise ClientError(f"the node's archive is cut off: {error}") from None
    archive.end()
    say(f"{site.host}: exported {count} files and folders, and {len(databases)} databases")
    return 0
