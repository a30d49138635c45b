"""The files of an imported home: which of them move, and the archives that `fill` gets."""

import contextlib
import gzip
import os
import posixpath
import re
import tarfile
import tempfile
from collections.abc import Iterable, Iterator
from typing import IO, cast

from connection.clusters import ClientError
from importer.account import Account
from importer.tar import Entry

FILE_BYTES = 8192  # a quota allows one file for so many bytes
BATCH_BYTES, BATCH_FILES = 256 << 20, 10000  # an interrupted import repeats one batch
NAMES_BYTES, NAME_OVERHEAD = 1 << 30, 150  # in the memory of this machine: about five million files
OF_CLUSTER = (".sessions", ".partial", ".mail", ".cron", ".served-by", ".logs", ".database")  # src/site/served.h
LEFT_OUT = {re.escape(name): f"{name}, whose name the cluster uses" for name in OF_CLUSTER}
LEFT_OUT[r"\.ssh"] = "the folder .ssh, except its authorized keys"
OF_PANEL = {"mail": "", r"etc/[^/]+/(passwd|shadow|quota|@pwcache)": "", r"ssl/(keys|certs|csrs|ssl\.db[^/]*)": "", "access-logs": "",
            r"\.cl\.selector": "the version, extensions and settings in CloudLinux's PHP Selector",
            r"\.(cpanel|cagefs|cphorde|spamassassin|trash)": "the panel's own folders and its trash"}


class Home:
    """Judges the entries of a home directory, in their order."""

    def __init__(self, account: Account, of_panel: bool) -> None:
        self.account = account
        self.left_out = [(re.compile(rf"{pattern}(/|\Z)"), text) for pattern, text in (LEFT_OUT | (OF_PANEL if of_panel else {})).items()]
        self.is_folder, self.names_bytes = {"": True}, 0

    def takes(self, path: str, kind: bytes) -> bool:
        for pattern, text in self.left_out:
            if pattern.match(path):
                if text:
                    self.account.leave(text)
                return False
        self._claim(path, kind == tarfile.DIRTYPE)
        if kind not in (*tarfile.REGULAR_TYPES, tarfile.DIRTYPE, tarfile.SYMTYPE, tarfile.LNKTYPE):
            self.account.leave(f"{path!r}, which is no file, folder or link")
            return False
        return bool(path)

    def remember(self, name: str) -> str:
        self.names_bytes += len(name) + NAME_OVERHEAD
        if self.names_bytes > NAMES_BYTES:
            raise ClientError(f"found too many files: their names take more than {NAMES_BYTES >> 20} MiB")
        return name

    def _claim(self, path: str, is_folder: bool) -> None:
        if path not in self.is_folder:
            self.remember(path)
            self._claim(posixpath.dirname(path), True)
        elif not (is_folder and self.is_folder[path]):
            raise ClientError(f"found {path!r} twice, or files behind that link")
        self.is_folder[path] = is_folder

    def count(self, size: int, room: int) -> None:
        self.account.files = len(self.is_folder) - 1
        self.account.file_bytes += size
        if needed_bytes(self.account) > room:
            raise ClientError(f"found more than the {room >> 20} MiB for which the cluster's disk has room")


def needed_bytes(account: Account) -> int:
    """Tables take more than their dump."""
    return account.file_bytes + account.files * FILE_BYTES + 2 * sum(account.databases.values())


def link_target(account: Account, path: str, target: str) -> str | None:
    """Relative, because the web nodes and SFTP do not know the old path."""
    folder = posixpath.dirname(f"{account.home}/{path}")
    whole = posixpath.normpath(posixpath.join(folder, target))
    if account.is_in_home(whole):
        return posixpath.relpath(whole, folder)
    account.leave(f"the link {path!r} to {target!r}, outside the home")
    return None


@contextlib.contextmanager
def spool() -> Iterator[tuple[IO[bytes], IO[bytes]]]:
    """A temporary file, and what writes to it. By gzip a node sees that it has got all of it."""
    with tempfile.TemporaryFile(dir=os.environ.get("TMPDIR") or "/var/tmp") as file, gzip.GzipFile("", "wb", 1, file) as packer:
        yield file, cast(IO[bytes], packer)


def header(account: Account, entry: Entry, batch: dict[str, bytes]) -> tarfile.TarInfo | None:
    """A new one, so that nothing else of the customer's header reaches a node. `batch` has the kinds of the earlier entries."""
    old, info = entry.info, tarfile.TarInfo(entry.path)
    info.mode, info.mtime = old.mode & 0o777, int(min(max(old.mtime, 0), 1 << 32))
    if old.isreg():
        info.size = old.size
    elif old.isdir():
        info.type = tarfile.DIRTYPE
    elif old.islnk() and batch.get(old.linkname) == tarfile.REGTYPE:
        info.type, info.linkname = tarfile.LNKTYPE, old.linkname
    elif target := link_target(account, entry.path, f"{account.home}/{old.linkname}" if old.islnk() else old.linkname):
        info.type, info.linkname = tarfile.SYMTYPE, target
        if old.islnk():
            account.leave(f"the hard link {entry.path!r}: it is a symbolic link now")
    else:
        return None
    return info


def batches(account: Account, entries: Iterable[Entry]) -> Iterator[tuple[IO[bytes], list[str]]]:
    """Archives, with the paths in each."""
    rest, more = iter(entries), True
    while more:
        batch: dict[str, bytes] = {}
        with spool() as (file, packer):
            with tarfile.open(fileobj=packer, mode="w", format=tarfile.GNU_FORMAT, encoding="utf-8") as archive:
                for entry in rest:
                    if info := header(account, entry, batch):
                        archive.addfile(info, entry.content)
                        batch[entry.path] = info.type
                    if len(batch) >= BATCH_FILES or packer.tell() >= BATCH_BYTES:
                        break
                else:
                    more = False
            packer.close()
            if batch:
                yield file, list(batch)
