"""Reads a tar archive that may be hostile, in one pass and in little memory. Nothing is unpacked on this machine."""

import dataclasses
import gzip
import io
import lzma
import tarfile
import zlib
from collections.abc import Iterator
from typing import IO, cast

from connection.clusters import ClientError

BLOCK_BYTES = 1 << 20
HEADER_BYTES = 1 << 16  # of one entry, with its long names and its map of holes
NAME_BYTES, PATH_BYTES, DEPTH_MAX = 255, 3800, 200  # what `fill` takes
DAMAGE = (tarfile.TarError, EOFError, zlib.error, lzma.LZMAError, gzip.BadGzipFile, ValueError, OverflowError, RecursionError, IndexError)


class Forward(io.RawIOBase):
    """tarfile would read a header of any size, and follow a negative size backwards."""

    def __init__(self, source: IO[bytes]) -> None:
        self.source, self.at, self.last = source, 0, b""
        self.budget: float = HEADER_BYTES

    def read(self, size: int = -1) -> bytes:
        if not 0 <= size <= self.budget:
            raise tarfile.ReadError("a header is too large")
        self.last = self.source.read(size)
        self.at, self.budget = self.at + len(self.last), self.budget - size
        return self.last

    def seekable(self) -> bool:
        return True

    def tell(self) -> int:
        return self.at

    def seek(self, offset: int, whence: int = 0) -> int:
        while self.at < offset and (skipped := self.source.read(min(offset - self.at, BLOCK_BYTES))):
            self.at += len(skipped)
        if self.at != offset:
            raise tarfile.ReadError("it is cut off")
        return offset


@dataclasses.dataclass
class Entry:
    path: str  # relative, and normalised
    info: tarfile.TarInfo
    content: IO[bytes]  # until the next entry

    def blocks(self) -> Iterator[bytes]:
        return iter(lambda: self.content.read(BLOCK_BYTES), b"")

    def text(self) -> str:
        if self.info.size > BLOCK_BYTES:
            raise ClientError(f"{self.path!r}: found {self.info.size} bytes, expected at most {BLOCK_BYTES}")
        return self.content.read().decode("utf-8-sig", "replace")


def safe_path(name: str) -> str:
    parts = [part for part in name.split("/") if part not in ("", ".")]
    sizes = [len(part.encode("utf-8", "surrogateescape")) for part in parts]
    if name.startswith("/") or ".." in parts or "\0" in name:
        raise ClientError(f"found the path {name[:200]!r}, which leads out of the archive")
    if len(parts) > DEPTH_MAX or sum(sizes) > PATH_BYTES or max(sizes, default=0) > NAME_BYTES:
        raise ClientError(f"found the path {name[:200]!r}, which is too long")
    return "/".join(parts)


def entries(source: IO[bytes]) -> Iterator[Entry]:
    """The caller catches DAMAGE."""
    stream = Forward(source)
    archive = tarfile.TarFile(fileobj=cast(IO[bytes], stream), encoding="utf-8")
    while info := archive.next():
        if info.size < 0 or len(archive.pax_headers or {}) > 100:
            raise tarfile.ReadError("a header is wrong")
        stream.budget = float("inf")
        yield Entry(safe_path(info.name), info, info.isreg() and archive.extractfile(info) or io.BytesIO())
        stream.budget = HEADER_BYTES
        vars(archive)["members"].clear()
    # tarfile takes a wrong or missing header for the end. Only at the real end does gzip check its sum.
    if stream.last != bytes(tarfile.BLOCKSIZE) or source.read(BLOCK_BYTES).strip(b"\0") or source.read(1):
        raise tarfile.ReadError("it is cut off, or a header is wrong")


def open_archive(path: str) -> IO[bytes]:
    with open(path, "rb") as file:
        magic = file.read(5)
    return cast(IO[bytes], gzip.open(path) if magic.startswith(b"\x1f\x8b") else lzma.open(path) if magic == b"\xfd7zXZ" else open(path, "rb"))
