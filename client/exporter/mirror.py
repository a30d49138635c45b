"""Makes the files of a suspended site equal to those of its original in another cluster. A pass sends only what has changed."""

import posixpath
import time
import urllib.parse
from collections.abc import Callable, Iterable, Iterator

import importer.exported
import importer.files
from connection.clusters import ClientError
from exporter.live import Site
from importer.account import Account
from importer.exported import Access
from importer.move import run as ask
from importer.tar import Entry

FOLDERS = (".sessions", ".mail")  # `files list` and `fill` take them only by name
SETTLE_S = 2  # a write changes the file's time before its content
PATHS_AT_ONCE = 50

Stamps = dict[str, str]  # of Site.listing()


def listing(site: Site) -> Stamps:
    found = site.listing()
    for folder in FOLDERS:
        try:
            found |= {path: stamp for path, stamp in site.listing(folder).items() if path != folder}
        except ClientError as error:
            if f"find /{folder} in {site.name}: No such file" not in str(error):
                raise
    return found


def folder_of(path: str) -> str:
    return top if (top := path.partition("/")[0]) in FOLDERS else ""


def is_as_listed(entry: Entry, stamp: str) -> bool:
    """The site may have swapped a folder for another one, and may swap it back. The stamps of its files would not show that."""
    seconds, _, fraction = entry.info.pax_headers.get("ctime", "0").partition(".")
    changed = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(int(seconds)))
    return entry.info.isdir() or stamp.endswith(f" {changed} {int(fraction.ljust(9, '0'))}")


class Mirror:
    def __init__(self, source: Site, target: Site, access: tuple[Access, Access], copied: Stamps, save: Callable[[], None]) -> None:
        """`copied` has the source's stamps of what the target has. `save` stores it for a later attempt."""
        self.source, self.target, self.access, self.copied, self.save = source, target, access, copied, save
        self.present = listing(target)
        self.left_out: list[str] = []  # by the last pass

    def _delete(self, stamps: Stamps) -> None:
        """`fill` changes neither the kind of a path nor the mode of a folder."""
        gone: set[str] = set()
        for path, stamp in self.present.items():
            new = stamps.get(path, "-")
            if posixpath.dirname(path) in gone or new[0] != stamp[0] or new[0] == "d" and self.copied.get(path) != new:
                gone.add(path)
        self.present = {path: stamp for path, stamp in self.present.items() if path not in gone}
        for path in [path for path, stamp in self.copied.items() if path not in self.present or stamps.get(path) != stamp]:
            del self.copied[path]
        self.save()
        tops = ["/" + urllib.parse.quote(path, errors="surrogateescape") for path in gone if posixpath.dirname(path) not in gone]
        for at in range(0, len(tops), PATHS_AT_ONCE):
            ask(self.target.transport, "files", "delete", self.target.name, *tops[at:at + PATHS_AT_ONCE], "--yes")

    def _send(self, folder: str, wanted: Stamps, is_live: bool) -> None:
        site, prefix = self.source, folder and f"{folder}/"
        account, exact, missing = Account(site.host, f"/srv/{site.name}/{folder}".rstrip("/")), set(), set(wanted)

        def prepared(entries: Iterable[Entry]) -> Iterator[Entry]:
            for entry in entries:
                info, stamp = entry.info, wanted[entry.path]
                if info.isdir() != (stamp[0] == "d") or not (info.isdir() or info.isreg() or info.issym()):
                    continue
                missing.remove(entry.path)
                if info.isdir() or is_live and is_as_listed(entry, stamp):
                    exact.add(entry.path)
                if info.gid == info.uid and not info.mode & 0o004:
                    info.mode &= 0o700  # `fill` would give it to the web server's group
                entry.path = entry.path.removeprefix(prefix)
                yield entry

        entries = importer.exported.adapted(prepared(site.files(wanted)), importer.exported.homes_of(site.name, site.keys), *self.access)
        for file, names in importer.files.batches(account, entries):
            notes = ask(self.target.transport, "fill", f"{site.name}/{folder}", "--replace", stdin=file).stderr.splitlines()
            refused = [line.removeprefix("supervisor: ") for line in notes if "left out" in line]
            paths = [prefix + name for name in names]
            self.left_out += refused
            self.present |= {path: wanted[path] for path in paths}
            # Each pass shall report what `fill` refuses.
            self.copied |= {path: wanted[path] for path in paths if path in exact and (not refused or wanted[path][0] == "d")}
            if is_live:
                self.save()
        for path in () if is_live else sorted(missing):
            account.leave(f"the special file {path!r}")
        self.left_out += account.not_moved

    def run_pass(self, is_live: bool) -> tuple[Stamps, int]:
        """Returns the source's listing, and how many paths differed."""
        stamps, self.left_out = listing(self.source), []
        time.sleep(SETTLE_S * is_live)
        self._delete(stamps)
        wanted = {path: stamp for path, stamp in stamps.items() if path not in self.copied}
        for folder in ("", *FOLDERS):
            self._send(folder, {path: stamp for path, stamp in wanted.items() if folder_of(path) == folder}, is_live)
        return stamps, len(wanted)
