"""A part of an image that stays compressed in the machine's memory: a squashfs, made from the tree without root.

To compress it well takes half a minute, and what it holds seldom changes (the supervisor is not in it): the last ones
are kept in the cache.
"""

import contextlib
import hashlib
import io
import os
import posixpath
import stat
import tarfile
import tempfile

from .command import run
from .cpio import Tree
from .tools import Tools

# Larger blocks take less room, and more time and memory for each page that is read. Level 9 would bake six times as fast, but
# a php node would keep 8 % more in its memory.
OPTIONS = ["-comp", "zstd", "-b", "64K"]
KEPT = 24
PARTS = "/usr/lib/parts"  # src/machine/image.h


def _tar(tree: Tree, top: str, mtime: int) -> bytes:
    """The nodes below `top` as a tar."""
    out = io.BytesIO()
    with tarfile.open(fileobj=out, mode="w", format=tarfile.GNU_FORMAT) as tar:
        for path, (mode, data, _) in sorted(tree.nodes.items(), key=lambda node: node[0].split("/")):
            if not path.startswith(top + "/"):
                continue
            info = tarfile.TarInfo(path.removeprefix(top + "/"))
            info.mode, info.mtime = stat.S_IMODE(mode), mtime
            if stat.S_ISLNK(mode):
                info.type, info.linkname = tarfile.SYMTYPE, data.decode()
            elif stat.S_ISDIR(mode):
                info.type = tarfile.DIRTYPE
            else:
                info.size = len(data)
            tar.addfile(info, io.BytesIO(data))
    return out.getvalue()


def _forget_old(where: str) -> None:
    with contextlib.suppress(FileNotFoundError):  # somebody else forgets as well
        paths = sorted((os.path.join(where, name) for name in os.listdir(where)), key=os.path.getmtime)
        for path in paths[:-KEPT]:
            os.unlink(path)


def squashfs(tree: Tree, top: str, mtime: int, cache: str, tools: Tools) -> bytes:
    """The files below `top`."""
    tar = _tar(tree, top, mtime)
    where = os.path.join(cache, "squashfs")
    os.makedirs(where, exist_ok=True)
    path = os.path.join(where, hashlib.sha256(" ".join([tools.key, *OPTIONS]).encode() + tar).hexdigest())
    with contextlib.suppress(FileNotFoundError), open(path, "rb") as kept:
        os.utime(path)
        return kept.read()
    with tempfile.TemporaryDirectory(dir=cache) as directory:
        made = os.path.join(directory, "usr")
        root = ["-root-mode", "755", "-root-uid", "0", "-root-gid", "0", "-root-time", str(mtime)]
        run([tools.path("/usr/bin/sqfstar"), "-quiet", "-no-progress", *OPTIONS, *root, "-mkfs-time", str(mtime), made],
            input=tar, env={"PATH": "/usr/bin:/bin"})
        with open(made, "rb") as file:
            data = file.read()
        os.replace(made, path)
    _forget_old(where)
    return data


def split_off(tree: Tree, name: str, paths: set[str]) -> Tree:
    """Moves these files of /usr into a tree of their own. Links take their place, to where a node mounts that part."""
    part = Tree()
    tree.directory(f"{PARTS}/{name}")
    for path in paths:
        mode, data, _ = tree.nodes[path]
        if stat.S_ISREG(mode) and path.startswith("/usr/"):
            part.file(path, data, stat.S_IMODE(mode))
            tree.link(path, posixpath.relpath(f"{PARTS}/{name}{path.removeprefix('/usr')}", posixpath.dirname(path)))
    return part
