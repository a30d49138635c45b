"""The programs of the images, at their real paths.

A test file with `needs_programs` in its pytestmark sees the /usr of all roles over the host's. The mounts are in a mount namespace of the
pytest process, so the host does not change. The programs have their own libraries (image/baking/foreign.py).
"""

import contextlib
import fcntl
import functools
import hashlib
import os
import pathlib
import shutil
import stat
import subprocess
import sys
import tempfile

import pytest

from supervised import BINARY, LIBC, TOP

sys.path.insert(0, os.path.join(TOP, "image"))
from baking import php  # noqa: E402
from baking.archive import Archive  # noqa: E402
from baking.debs import Debs, package_list  # noqa: E402
from baking.image import Image  # noqa: E402

CACHE = os.environ.get("CACHE", os.path.join(TOP, ".cache"))
IMAGE = pathlib.Path(TOP, "image")
CLONE_NEWNS = 0x20000

# The role files of each image, by the name that bake.py gives its set of packages.
IMAGES = {"web": ("common", "web"), "php": ("common", "php"),
          "data+mariadb+restic": ("common", "data", "data+mariadb", "data+restic")}
TAKEN = ("/usr/", "/etc/php/", "/etc/mime.types")
LOGIN_SHELLS = ("/usr/lib/ssh-door", "/usr/lib/operator-login")
LINKS_TO_INIT = ("/usr/sbin/supervisor", *LOGIN_SHELLS)

PHP_VERSIONS = [version.number for version in php.versions()]
PHP_VERSION = PHP_VERSIONS[-1]  # of the tests' sites
PHP = f"/usr/bin/php-cgi{PHP_VERSION}"
LIGHTTPD = "/usr/sbin/lighttpd"

needs_programs = pytest.mark.usefixtures("image_programs")


def image_files():
    packages, files = package_list(IMAGE / "packages"), {}
    for name, roles in IMAGES.items():
        image = Image(Debs(CACHE, name, [package for role in roles for package in packages[f"image-{role}"]]), native=None)
        for role in roles:
            image.role(role)
        if image.has_php:
            php.add_all(image, [])
        files.update(image.tree.nodes)
    return {path: node for path, node in files.items() if path.startswith(TAKEN) and path not in LINKS_TO_INIT}


def write_tree(root):
    for name, (mode, data, _) in image_files().items():
        path = root / name[1:]
        path.parent.mkdir(parents=True, exist_ok=True)
        if stat.S_ISLNK(mode):
            path.symlink_to(data.decode())
        elif stat.S_ISREG(mode):
            # An image has no such cache. The host's would lead the loader to the host's libraries.
            path.write_bytes(data.replace(b"/etc/ld.so.cache", b"/etc/no.so.cache") if path.name.startswith("ld-") else data)
            path.chmod(stat.S_IMODE(mode))
    for folder, _, _ in os.walk(root):
        os.chmod(folder, 0o755)


def digest_of_inputs():
    paths = [path for pattern in ("packages", "php.ini", "php/*", "apache/**/*", "roles/*", "root/**/*", "baking/*.py")
             for path in IMAGE.glob(pattern)]
    for release in {version.release for version in php.versions()}:
        paths += [path for path in pathlib.Path(Archive(CACHE, release).where).glob("*.plan") if path.name.startswith(tuple(IMAGES))]
    contents = [path.read_bytes() for path in sorted([*paths, pathlib.Path(__file__)]) if path.is_file()]
    return hashlib.sha256(b"".join(contents)).hexdigest()[:16]


@contextlib.contextmanager
def locked(directory, how):
    fd = os.open(directory, os.O_RDONLY)
    try:
        fcntl.flock(fd, how)
        yield
    finally:
        os.close(fd)


@functools.cache
def tree():
    """The files in the cache. Each process that uses a tree holds a lock on it until it ends."""
    trees = pathlib.Path(CACHE, "test-programs").absolute()
    trees.mkdir(parents=True, exist_ok=True)
    with locked(trees, fcntl.LOCK_EX):
        root = trees / digest_of_inputs()
        if not root.exists():
            for old in list(trees.iterdir()):
                with contextlib.suppress(BlockingIOError), locked(old, fcntl.LOCK_EX | fcntl.LOCK_NB):
                    shutil.rmtree(old)
            write_tree(trees / "new")
            root = (trees / "new").rename(trees / digest_of_inputs())  # with the plans that were just made
        fcntl.flock(os.open(root, os.O_RDONLY), fcntl.LOCK_SH)
    return root


def mount(undo, *words):
    subprocess.run(["mount", *words], check=True)
    undo.callback(subprocess.run, ["umount", "--lazy", words[-1]], check=True)


def lay_over(undo, top, scratch):
    """Writes go to `scratch`. The mounts below `top` stay visible: a container's /etc/hosts, for example."""
    upper, work, merged = (tempfile.mkdtemp(dir=scratch) for _ in range(3))
    os.chmod(upper, 0o755)
    subprocess.run(["mount", "-t", "overlay", "-o", f"lowerdir={top[1:]}:{top},upperdir={upper},workdir={work}", "overlay", merged],
                   check=True, cwd=tree())
    for target in subprocess.run(["findmnt", "-lno", "TARGET"], check=True, capture_output=True, text=True).stdout.splitlines():
        if target.startswith(top + "/"):
            subprocess.run(["mount", "--bind", target, merged + target.removeprefix(top)], check=True)
    mount(undo, "--rbind", merged, top)


@functools.cache
def enter_namespace():
    """False without root, or in a container that allows no overlayfs."""
    trial = ["unshare", "--mount", "mount", "-t", "overlay", "-o", "lowerdir=/etc:/usr", "overlay", "/mnt"]
    if subprocess.run(trial, check=False, capture_output=True).returncode != 0 or LIBC.unshare(CLONE_NEWNS) != 0:
        return False
    subprocess.run(["mount", "--make-rprivate", "/"], check=True)
    return True


@contextlib.contextmanager
def mounted():
    if not enter_namespace():
        pytest.skip("the programs of the images need root, a mount namespace and overlayfs")
    with contextlib.ExitStack() as undo:
        scratch = tempfile.mkdtemp(prefix="programs-")
        undo.callback(os.rmdir, scratch)
        mount(undo, "-t", "tmpfs", "tmpfs", scratch)
        for top in ("/usr", "/etc"):
            lay_over(undo, top, scratch)
        # Tests add users. A changed file of the overlay gets a new inode once the kernel drops its name, and Landlock then denies it.
        for name in ("/etc/passwd", "/etc/group"):
            undo.enter_context(open(name, "rb"))
        # Without the settings of a PHP that the host has.
        mount(undo, "--bind", shutil.copytree(tree() / "etc/php", f"{scratch}/php"), "/etc/php")
        for shell in LOGIN_SHELLS:
            shutil.copyfile(BINARY, shell)
            os.chmod(shell, 0o755)
        yield
