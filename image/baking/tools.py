"""Programs of the images' Debian release that run on the host, without root and without being installed.

Every program whose output ends up in an image comes from here, so the result does not depend on the host's release.
"""

import contextlib
import hashlib
import os
import shutil
import tempfile

from . import elf
from .command import run
from .debs import Debs

BINUTILS = ("binutils", "libbinutils", "libctf", "libsframe")  # needed, though they are not in Debian's section libs
# The compiler finds its other parts by argv[0].
WRAPPER = """#!/bin/sh
here=$(readlink -f "$0")
lib=${{here%/*}}/{libraries}
exec "$lib/ld-linux-x86-64.so.2" --inhibit-cache --library-path "$lib" --argv0 "$0" "$here.real" "$@"
"""


def _is_dynamic_program(path: str) -> bool:
    if os.path.islink(path) or ".so" in os.path.basename(path) or not os.access(path, os.X_OK):
        return False
    with open(path, "rb") as file:
        data = file.read()
    return elf.is_elf(data) and elf.wanted(data, path)[0] is not None


def merge(debs: Debs, records: list[dict[str, str]], root: str) -> None:
    """Puts these packages into one tree, in which each program starts through the tree's loader. The files are hard links into the cache."""
    for record in records:
        run(["cp", "-alf", debs.root(record) + "/.", root])
    for folder, _, names in os.walk(root):
        for path in filter(_is_dynamic_program, (os.path.join(folder, name) for name in names)):
            os.rename(path, path + ".real")
            with open(path, "w", encoding="utf-8") as file:
                file.write(WRAPPER.format(libraries=os.path.relpath(root + "/usr/lib/x86_64-linux-gnu", folder)))
            os.chmod(path, 0o755)


class Tools:
    """The merged tree of a set of packages, kept in the cache."""

    def __init__(self, cache: str, debs: Debs) -> None:
        where = os.path.join(os.path.abspath(cache), "tools")
        self.key = hashlib.sha256(" ".join([WRAPPER, *(record["SHA256"] for record in debs.plan)]).encode()).hexdigest()[:16]
        self.root = os.path.join(where, self.key)
        if os.path.isdir(self.root):
            return
        os.makedirs(where, exist_ok=True)
        half = tempfile.mkdtemp(dir=where)
        try:
            merge(debs, debs.plan, half)
            with contextlib.suppress(OSError):  # another process was first
                os.rename(half, self.root)
        finally:
            shutil.rmtree(half, ignore_errors=True)

    def path(self, program: str) -> str:
        return self.root + program
