"""Compiles image/apache with the compiler and the headers of the images' Debian release."""

import hashlib
import pathlib
import tempfile

from . import IMAGE
from .command import run
from .debs import Debs, package_list
from .tools import BINUTILS, Tools

SOURCE = pathlib.Path(IMAGE, "apache")
FLAGS = ("-shared -fPIC -O2 -s -std=gnu23 -D_GNU_SOURCE -D_FORTIFY_SOURCE=2 -fstack-protector-strong -fstack-clash-protection -Wl,-z,relro,-z,now "
         "-fno-use-linker-plugin -Wall -Wextra -Wconversion -Wno-unused-parameter -nostdlib")


def _library(debs: Debs, source: pathlib.Path, includes: list[str]) -> bytes:
    packages = package_list(pathlib.Path(IMAGE, "packages"))["image-apache-tools"]
    tools = Tools(debs.cache, debs.other("apache-tools", packages, keep=("cpp-", *BINUTILS)))
    files = sorted(source.glob("*.[ch]"))
    digest = hashlib.sha256(b"".join([" ".join([FLAGS, *includes]).encode(), *(file.read_bytes() for file in files)])).hexdigest()[:12]
    done = pathlib.Path(tools.root, f"{source.name}-{digest}.so")
    if not done.exists():
        with tempfile.TemporaryDirectory(dir=tools.root) as scratch:
            run([tools.path("/usr/bin/x86_64-linux-gnu-gcc-14"), f"--sysroot={tools.root}", *FLAGS.split(), *(f"-isystem{path}" for path in includes),
                 "-o", f"{scratch}/module", *(file.name for file in files if file.suffix == ".c"), tools.path("/usr/lib/x86_64-linux-gnu/libc.so.6")],
                cwd=source, env={"PATH": f"{tools.root}/usr/bin:/usr/bin:/bin"})
            pathlib.Path(scratch, "module").rename(done)
    return done.read_bytes()


def module(debs: Debs) -> bytes:
    return _library(debs, SOURCE, ["=/usr/include/apache2", "=/usr/include/apr-1.0"])


def php_includes(cache: str, version: str, release: int, update: bool = False) -> list[str]:
    """The folders with that PHP's headers. Their paths have the version of the package."""
    headers = Debs(cache, f"php{version}-dev", [f"php{version}-dev"], libraries=False, update=update, release=release)
    [top] = pathlib.Path(headers.root(headers.plan[0]), "usr/include/php").absolute().iterdir()
    return [str(top / part) for part in ("", "main", "Zend", "TSRM")]


def php_extension(debs: Debs, version: str, release: int) -> bytes:
    return _library(debs, SOURCE / "php", php_includes(debs.cache, version, release, debs.update))
