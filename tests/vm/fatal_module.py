"""Builds tests/vm/fatal/fatal.c.in for the kernel of the data image."""

import hashlib
import os
import pathlib
import sys
import tempfile

TOP = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(TOP / "image"))

import bake  # noqa: E402
from baking import debs, ocfs2  # noqa: E402

CACHE = os.environ.get("CACHE", str(TOP / ".cache"))


def build() -> bytes:
    """It is kept in the cache, because unpacking the compiler takes a while."""
    options = bake.parse_arguments(["--profile=data", "--out", "unused"])
    packages, record, modules, _ = bake.kernel_with_ocfs2(CACHE, debs.package_list(TOP / "image/packages"), options)
    code = (TOP / "tests/vm/fatal/fatal.c.in").read_bytes()
    done = pathlib.Path(CACHE, "kernel", f"fatal-{modules.version}-{hashlib.sha256(code).hexdigest()[:12]}.ko")
    if not done.exists():
        with tempfile.TemporaryDirectory(dir=done.parent) as where:
            source = pathlib.Path(where, "fatal")
            source.mkdir()
            (source / "fatal.c").write_bytes(code)
            (source / "Makefile").touch()
            ocfs2._compile(where, str(source), ocfs2._headers(packages, record["Version"], modules.version, where), "fatal")
            (source / "fatal.ko").rename(done)
    return done.read_bytes()
