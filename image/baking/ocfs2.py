"""The data nodes' modules with the patches of image/kernel/, built out of tree from Debian's kernel
source of the very version of the kernel package, with that kernel's compiler, so that it loads among
the stock modules.

Built once for a kernel version and a patch, then kept in the cache. Debian's kernel changes every few weeks, and may
change where the patch does. So that nobody is left without a data image, an earlier kernel of the archive does then.
"""

import glob
import hashlib
import os
import pathlib
import re
import shutil
import tempfile

from . import IMAGE, BakeError, tools
from .archive import VERSION_ORDER, Archive, is_older
from .command import run
from .kmod import modinfo

KERNEL_PACKAGE = re.compile(r"linux-image-\d+\.\d+\.\d+\+deb[\d.]+-amd64")
GOOD = "-good-"  # in the name of a plan (debs.py)
FOLDERS = {"ocfs2": "fs/ocfs2", "jbd2": "fs/jbd2", "nfsd": "fs/nfsd", "dlm": "fs/dlm", "drbd": "drivers/block/drbd"}  # in the kernel's source
PATCHES = {module: sorted(glob.glob(f"{glob.escape(str(IMAGE))}/kernel/{module}/*.patch")) for module in FOLDERS}


class Unfit(BakeError):
    """The fix cannot be built for this kernel."""


def sources(archive: Archive) -> list[tuple[str, str]]:
    """(package, version) of the kernel sources in the archive."""
    return list(dict.fromkeys((offer.package, offer.version) for offer in archive.offers(archive.names("linux-source-"))))


def earlier_kernels(cache: str, version: str) -> list[tuple[str, list[str]]]:
    """What the archive still holds of before `version`, the newest first: version, and packages as apt-get wants them."""
    archive = Archive(cache)
    source_of = {older: name for name, older in sources(archive)}
    found = {}
    for image, older, _ in archive.offers([name for name in archive.names("linux-image-") if KERNEL_PACKAGE.fullmatch(name)]):
        if older in source_of and is_older(older, version):
            found[older] = [f"{name}={older}" for name in (image, image.replace("-image-", "-headers-"), source_of[older])]
    return [(older, found[older]) for older in sorted(found, key=VERSION_ORDER, reverse=True)]


def keep_as_good(debs, version: str) -> None:
    """Notes the packages of a kernel that the patches fit. They stay in the cache when the archive drops them."""
    shutil.copyfile(debs.plan_path, debs.plan_path + ".new")
    os.replace(debs.plan_path + ".new", os.path.join(debs.archive.where, f"kernel{GOOD}{version}.plan"))


def good_kernels(cache: str, version: str) -> list[str]:
    """The versions before `version` that were noted so."""
    names = (path.stem.partition(GOOD)[2] for path in pathlib.Path(Archive(cache).where).glob(f"kernel{GOOD}*.plan"))
    return [older for older in names if is_older(older, version)]


def _package(debs, test, what, version):
    found = [r for r in debs.plan if test(r["Package"])]
    if len(found) != 1 or version and found[0]["Version"] != version:
        seen = ", ".join(f"{r['Package']} {r['Version']}" for r in found) or "none"
        raise BakeError(f"{what} of version {version} is needed to build ocfs2 for that kernel; found {seen} "
                        "(--update asks apt again; --stock-ocfs2 does without the fix)")  # fmt: skip
    return found[0]


def _headers(debs, version, release, where):
    """The headers, with the compiler and the tools that they depend on, as one tree under `where`; the path to build in."""
    _package(debs, lambda n: n == "linux-headers-" + release, "linux-headers-" + release, version)
    tools.merge(debs, [r for r in debs.plan if not r["Package"].startswith(("linux-image-", "linux-source"))], where)
    headers = os.path.join(where, "usr/src/linux-headers-" + release)
    makefile = os.path.join(headers, "Makefile")
    # It names its other half by the place where the package would be installed.
    with open(makefile, encoding="utf-8") as file:
        text = file.read()
    os.unlink(makefile)
    with open(makefile, "w", encoding="utf-8") as file:
        file.write(text.replace("/usr/src/", where + "/usr/src/"))
    return headers


def _source(debs, version: str, step) -> str:
    """The modules' folders of the kernel source. They are kept: the whole archive must be decompressed to find them."""
    kept = os.path.join(debs.cache, "kernel", "source-" + version.replace(":", "%3a"))
    if not os.path.isdir(kept):
        step("kernel: unpacking its source (once)")
        record = _package(debs, lambda n: n.startswith("linux-source-"), "linux-source", version)
        package = debs.root(record)
        with tempfile.TemporaryDirectory(dir=os.path.dirname(kept)) as half:
            run(["tar", "-I", "xz -T0", "-xf", os.path.join(package, "usr/src", record["Package"] + ".tar.xz"), "-C", half,
                 *(f"{record['Package']}/{name}" for name in (*FOLDERS.values(), "fs/internal.h"))])
            os.rename(os.path.join(half, record["Package"]), kept)
        # 130 MB that nobody needs any more; the .deb stays.
        shutil.rmtree(package)
    return kept


def apply(patch, where):
    """Applies a patch to the tree at `where`, exactly or not at all."""
    run(["patch", "-p1", "--forward", "--fuzz=0", "--batch", "-d", where, "-i", patch])


def build(cache, debs, version, release, step, module):
    """The path of the built MODULE.ko."""
    changes = (pathlib.Path(patch).read_bytes().partition(b"\n--- ")[2] for patch in PATCHES[module])  # without their descriptions
    digest = hashlib.sha256(b"".join(changes)).hexdigest()[:12]
    done = os.path.join(cache, "kernel", f"{module}-{version}-{digest}.ko".replace(":", "%3a"))
    if os.path.exists(done):
        return done
    if os.path.exists(done + ".unfit"):
        with open(done + ".unfit", encoding="utf-8") as file:
            raise Unfit(file.read())
    os.makedirs(os.path.dirname(done), exist_ok=True)
    pristine = _source(debs, version, step)
    step(f"kernel: compiling {module} with our fixes ({list(FOLDERS).index(module) + 1} of {len(FOLDERS)}; once for kernel {version})")
    with tempfile.TemporaryDirectory(dir=os.path.dirname(done)) as where:
        headers = _headers(debs, version, release, where)
        shutil.copytree(pristine, where, dirs_exist_ok=True)
        source = os.path.join(where, FOLDERS[module])
        try:
            for patch in PATCHES[module]:
                apply(patch, where)
        except BakeError as error:
            with open(done + ".unfit", "w", encoding="utf-8") as file:
                file.write(str(error))
            raise Unfit(str(error)) from None
        _compile(where, source, headers, module)
        built = os.path.join(source, module + ".ko")
        with open(built, "rb") as file:
            magic = modinfo(file.read(), built).get("vermagic", ["none"])[0]
        if magic.split()[0] != release:
            raise BakeError(f"{built}: built for kernel {magic!r}, expected {release}")
        os.rename(built, done)
    return done


def _compile(where, source, headers, module):
    with open(os.path.join(source, "Kbuild"), "w", encoding="utf-8") as file:
        # Only this module: what it links to (stackglue, nodemanager) stays Debian's.
        file.write(f"include $(src)/Makefile\nobj-m := {module}.o\nobj-y :=\n")
    # A trace header includes ../../../fs/dlm/, and `headers` is three levels below the source.
    flags = f"-g0 -fmacro-prefix-map={where}/= -I{headers}"
    # BTF would be stripped again (kmod.py).
    command = ["make", "-s", "-C", headers, f"M={source}", f"KCFLAGS={flags}", "CONFIG_DEBUG_INFO_BTF_MODULES=", f"-j{os.cpu_count()}", "modules"]
    try:
        run(command, env={"PATH": f"{where}/usr/bin:/usr/bin:/bin"})
    except BakeError as error:
        raise Unfit(str(error)) from None
