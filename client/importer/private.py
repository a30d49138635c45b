"""The files that the old web server could not read. `fill` would give this one each file that has a group's bits. Pure."""

import posixpath
import tarfile
from collections.abc import Iterable, Iterator

from importer.account import Account
from importer.files import Home
from importer.tar import Entry

# Users and groups of web servers.
OF_WEB_SERVER = ("apache", "http", "httpd", "nginx", "nobody", "nogroup", "psaserv", "www", "www-data", "wwwrun")


def is_private(info: tarfile.TarInfo) -> bool:
    """Only its group has kept it from being private, and the web server is not known to be in that."""
    needed = 0o001 if info.isdir() else 0o004
    if info.issym() or info.mode & needed or not info.mode & 0o077:
        return False
    return not {info.uname, info.gname} & {*OF_WEB_SERVER} if info.gname else info.uid == info.gid


def with_parents(path: str) -> set[str]:
    parts = path.split("/")
    return {"/".join(parts[:count]) for count in range(len(parts) + 1)}


class Privacy:
    """Paths are from the top of the home, without a first slash."""

    def __init__(self, given_roots: Iterable[str]) -> None:
        self.roots = set(given_roots)
        self.found: list[str] = []
        self.links: dict[str, str] = {}
        self.reached: set[str] = set()  # the roots, and what their links lead to
        self.open: set[str] = set()  # the roots, and the way to them

    def note(self, home: Home, path: str, info: tarfile.TarInfo) -> None:
        if info.issym():
            self.links[path] = home.remember(info.linkname)
        elif is_private(info):
            self.found.append(home.remember(path))

    def finish(self, account: Account) -> None:
        """Call it when the document roots are known."""
        targets = {path: posixpath.normpath(posixpath.join(account.home, posixpath.dirname(path), target)).removeprefix(account.home).strip("/")
                   for path, target in self.links.items()}
        roots = {root.strip("/") for root in (*self.roots, *account.roots.values())}
        roots |= {targets[link] + root[len(link):] for root in roots for link in with_parents(root) & targets.keys()}
        self.open = {parent for root in roots for parent in with_parents(root)}
        self.reached = roots | {target for path, target in targets.items() if with_parents(path) & roots}
        hidden = set(filter(self.hides, self.found))
        for path in sorted(hidden):
            if not path.endswith(".php") and with_parents(path) & hidden == {path}:  # a script runs all the same
                account.leave(f"the access to {path!r}, which only its owner and its group could read: `chmod go+rX` lets clients get it")
        for root in roots.intersection(self.found):
            if any(root in with_parents(path) for path in hidden if not path.endswith(".php")):
                account.lose(f"THE ACCESS to the files in {root} that only their group could read: the old web server probably had that group")

    def hides(self, path: str) -> bool:
        return path not in self.open and bool(with_parents(path) & self.reached)

    def kept(self, entries: Iterable[Entry]) -> Iterator[Entry]:
        for entry in entries:
            if is_private(entry.info) and self.hides(entry.path):
                entry.info.mode &= 0o700
            yield entry
