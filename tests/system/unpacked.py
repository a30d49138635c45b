"""Programs of the images, from the same Debian packages, unpacked and not installed: a web server that is installed is also started, and
open to the world."""

import fcntl
import functools
import os
import pathlib
import subprocess
import sys

from supervised import TOP

sys.path.insert(0, os.path.join(TOP, "image"))
from baking.debs import Debs, package_list  # noqa: E402 pylint: disable=wrong-import-position

CACHE = os.environ.get("CACHE", os.path.join(TOP, ".cache"))
PACKAGES = os.path.join(TOP, "image", "packages")
LIGHTTPD = "/usr/sbin/lighttpd"


def unpack(name, packages):
    """With the libraries that they need, but for libc."""
    with open(os.path.join(CACHE, "image.lock"), "w", encoding="utf-8") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        debs = Debs(CACHE, f"test-{name}", packages)
        return debs, [pathlib.Path(debs.root(record)) for record in debs.plan if record["Package"] != "libc6"]


@functools.cache
def has_web_server():
    """Whether lighttpd is installed, or can be as if it were: some containers allow no overlayfs."""
    over = ["unshare", "--mount", "mount", "-t", "overlay", "-o", "lowerdir=/etc:/usr", "overlay", "/mnt"]
    return os.path.exists(LIGHTTPD) or subprocess.run(over, check=False, capture_output=True).returncode == 0


@functools.cache
def web_server():
    """What is to lie over /usr, for overlayfs, so that the web image's lighttpd is there as if it were installed; "" where it is."""
    if os.path.exists(LIGHTTPD) or not has_web_server():
        return ""
    roots = unpack("image-web", package_list(PACKAGES)["image-web"])[1]
    return ":".join(str(root / "usr") for root in roots if (root / "usr").is_dir())


class Programs:
    """What packages of these sections of image/packages hold, or `only` some of them, with the libraries that they need in one directory.
    `mounted_at`: where the programs' users see the directory `unpacked`, if not in its own place."""

    def __init__(self, place, *sections, only=(), mounted_at=None):
        listed = package_list(PACKAGES)
        packages = [package for section in sections for package in listed[section] if not only or package in only]
        self.debs, roots = unpack("+".join([*sections, *only]), packages)
        self.unpacked = self.debs.unpacked
        self.mounted_at = mounted_at
        self.libraries = pathlib.Path(place, "lib")
        for root in roots:
            for folder in ("lib/x86_64-linux-gnu", "usr/lib/x86_64-linux-gnu"):
                self.gather(root / folder, self.libraries)
        self.roots = roots

    def gather(self, folder, into):
        """Links to the files of a directory, as if all packages were in one place."""
        into.mkdir(parents=True, exist_ok=True)
        for path in folder.glob("*.so*") if folder.is_dir() else ():
            link = into / path.name
            if not link.is_symlink():
                link.symlink_to(self.as_seen(path.resolve()))

    def find(self, path):
        found = self.debs.find(path)
        assert found, f"no package has {path}"
        return self.as_seen(found[0])

    def as_seen(self, path):
        return os.path.realpath(path).replace(os.path.realpath(self.unpacked), self.mounted_at, 1) if self.mounted_at else str(path)
