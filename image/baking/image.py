"""Collects the files of an image, as the files of image/roles say."""

import contextlib
import os
import posixpath
import stat
from typing import Iterator, Sequence

from . import IMAGE, BakeError, apache, elf, foreign, mariadb, sbom
from .archive import RELEASE
from .cpio import Tree
from .debs import Debs

LIBRARIES = "/usr/lib/x86_64-linux-gnu"


class Image:
    """An image in the making: the tree, and where each file came from."""

    def __init__(self, debs: Debs, native: int | None = RELEASE) -> None:
        """The files of each release but `native` are relocated (foreign.py)."""
        self.tree = Tree()
        self.debs, self.native = debs, native
        self.used: set[sbom.Package] = set()
        self.parts: dict[str, set[str]] = {}  # the paths of each
        self.packed = False  # whether /usr stays compressed in the machine's memory
        self.has_php = False
        self.memory_mib = 0  # what the role's services need

    @contextlib.contextmanager
    def taking_from(self, debs: Debs) -> Iterator[None]:
        before, self.debs = self.debs, debs
        yield
        self.debs = before

    @contextlib.contextmanager
    def part(self, name: str) -> Iterator[None]:
        """The files that are added meanwhile can leave a node's memory together (src/machine/image.h)."""
        before = set(self.tree.nodes)
        yield
        self.parts[name] = set(self.tree.nodes) - before

    def _place(self, path: str) -> str:
        return path if self.debs.release == self.native else foreign.moved(path, self.debs.release)

    def _content(self, data: bytes) -> bytes:
        return data if self.debs.release == self.native else foreign.relocated(data, self.debs.release)

    def _find(self, path: str, wanted_by: str) -> str:
        found = self.debs.find(path)
        if not found:
            raise BakeError(f"{path}: none of the role's packages has it (wanted by {wanted_by}; packages: image/packages)")
        self.used.add(sbom.package(found[1], self.debs.release))
        return found[0]

    def _copy(self, source: str, destination: str, executable: bool = False) -> bytes:
        """Returns the content as the package has it. Nothing in an image is set-uid, whatever its package says."""
        with open(source, "rb") as file:
            data = file.read()
        self.tree.file(self._place(destination), self._content(data), 0o755 if executable or os.stat(source).st_mode & 0o111 else 0o644)
        return data

    def file(self, path: str, where: str, destination: str | None = None) -> bytes:
        return self._copy(self._find(path, where), destination or path)

    def whole_tree(self, path: str, without: Sequence[str], where: str) -> None:
        """Several packages may have files in it."""
        self._find(path, where)
        for record in self.debs.plan:
            if os.path.isdir(self.debs.root(record) + path):
                self.used.add(sbom.package(record, self.debs.release))
                self.host_files(self.debs.root(record) + path, path, without)

    def joined(self, path: str, destination: str, where: str) -> None:
        """The files of a directory as one file, in the order of their names."""
        directory = self._find(path, where)
        parts = []
        for name in sorted(os.listdir(directory)):
            with open(os.path.join(directory, name), "rb") as source:
                parts.append(source.read().rstrip(b"\n") + b"\n")
        self.tree.file(destination, b"".join(parts))

    def locales(self, names: list[str], where: str) -> None:
        """What several have in common is in the package once, and links lead to it."""
        top = "/usr/lib/locale"
        for name in names:
            self.whole_tree(f"{top}/{name}.utf8", (), where)
        for path, (mode, data, _) in list(self.tree.nodes.items()):
            target = posixpath.normpath(posixpath.join(posixpath.dirname(path), data.decode())) if stat.S_ISLNK(mode) else ""
            if target.startswith(top) and target not in self.tree:
                self.file(target, where)

    def plugins(self, record: dict[str, str]) -> None:
        """The files that a package's libraries load from folders beside them, such as ImageMagick's formats."""
        root = self.debs.root(record)
        for where, _, names in os.walk(root + LIBRARIES):
            for name in names if where != root + LIBRARIES else ():
                path = os.path.join(where, name).removeprefix(root)
                if os.path.islink(root + path):
                    self.host_files(root + path, path)
                elif elf.is_elf(data := self._copy(root + path, path)):
                    self.libraries_of(data, path)

    def program(self, path: str, where: str, destination: str | None = None) -> None:
        self.libraries_of(self.file(path, where, destination), path)

    def libraries_of(self, data: bytes, name: str) -> None:
        """Copies what the program's loader would look for, into the directory where it looks."""
        interpreter, needed = elf.wanted(data, name)
        paths = [f"/lib/x86_64-linux-gnu/{soname}" for soname in needed if not soname.startswith("ld-linux")]
        for path in paths + ([interpreter] if interpreter else []):
            if self._place(path) not in self.tree:
                self.libraries_of(self._copy(self._find(path, name), path, executable=True), path)

    def host_files(self, source: str, destination: str, without: Sequence[str] = ()) -> None:
        """A file or a directory of this machine, except the named entries. Symbolic links are not followed."""
        if os.path.islink(source):
            self.tree.link(self._place(destination), self._place(os.readlink(source)))
        elif os.path.isdir(source):
            if posixpath.normpath(destination) != "/":
                self.tree.directory(self._place(destination))
            for name in sorted(set(os.listdir(source)) - set(without)):
                self.host_files(os.path.join(source, name), posixpath.join(destination, name))
        elif os.path.isfile(source):
            self._copy(source, destination)
        else:
            raise BakeError(f"{source}: neither a file, a directory nor a link: cannot be put into an image")

    def add(self, source: str, destination: str) -> None:
        """An operator's files. They are in no part, which a sandbox might hide."""
        before = dict(self.tree.nodes)
        self.host_files(source, destination)
        for paths in self.parts.values():
            paths -= {path for path in paths if self.tree.nodes[path] is not before[path]}

    def role(self, name: str) -> list[str]:
        """Carries out one file of image/roles. Returns the names of the kernel modules that it wants."""
        modules = []
        with open(os.path.join(IMAGE, "roles", name), encoding="utf-8") as file, self.taking_from(self.debs):
            for number, line in enumerate(file, start=1):
                words = line.partition("#")[0].split()
                if words:
                    modules += self.role_line(words, f"image/roles/{name}:{number}")
        extra = os.path.join(IMAGE, "root", name)
        if os.path.isdir(extra):
            self.host_files(extra, "/")
        return modules

    def role_line(self, words: list[str], where: str) -> list[str]:
        match words:
            case ["module", _, *_]:
                return words[1:]
            case ["debian", release, _, *_] if release.isdecimal():
                self.debs = self.debs.other("+".join(words[2:]), words[2:], int(release))
            case ["program", path, "as", destination]:
                self.program(path, where, destination)
            case ["program", _, *_]:
                for path in words[1:]:
                    self.program(path, where)
            case ["file", path]:
                self.file(path, where)
            case ["file", path, destination]:
                self.file(path, where, destination)
            case ["tree", path, *without]:
                self.whole_tree(path, without, where)
            case ["join", path, destination]:
                self.joined(path, destination, where)
            case ["mariadb-upgrade", destination]:
                self.tree.file(destination, mariadb.upgrade_statements(self.debs.cache, self.debs))
            case ["apache-module", _, *_]:
                for name in words[1:]:
                    path = f"/usr/lib/apache2/modules/mod_{name}.so"
                    if name == "site":
                        self.tree.file(path, apache.module(self.debs))
                    else:
                        self.program(path, where)
            case ["php"]:
                self.has_php = True
            case ["locale", _, *_]:
                self.locales(words[1:], where)
            case ["packed"]:
                self.packed = True
            case ["memory", mib] if mib.isdecimal():
                self.memory_mib = int(mib)
            case ["directory", mode, path]:
                self.tree.directory(path, int(mode, 8))
            case ["link", path, target]:
                self.tree.link(path, target)
            case _:
                raise BakeError(f"{where}: expected module, debian, program, file, tree, join, locale, mariadb-upgrade, php, packed, memory, "
                                f"apache-module, directory or link, found: {' '.join(words)}")
        return []
