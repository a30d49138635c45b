"""Bakes the image of a role: kernel, initramfs, kernel command line, manifest, package list.

See `./build.sh image --help`, and image/roles/README.md for what goes in.
"""

import argparse
import copy
import fcntl
import hashlib
import os
import re
import shutil
import signal
import stat
import subprocess
import sys
import time

from baking import BakeError, disk, elf, ocfs2, packed, php, sbom
from baking.archive import RELEASE, VERSION_ORDER
from baking.command import run
from baking.cpio import Tree, archive
from baking.debs import Debs, package_list
from baking.image import Image
from baking.kmod import Modules
from baking.tools import BINUTILS, Tools

HERE = os.path.dirname(os.path.abspath(__file__))
TOP = os.path.dirname(HERE)

# Only what a role may load: most of the kernel package is drivers for machines that are not ours.
KERNEL_PARTS = ["--exclude=*/drivers/gpu", "--exclude=*/drivers/media", "--exclude=*/drivers/infiniband",
                "--exclude=*/drivers/net/wireless", "--exclude=*/drivers/scsi/*/*",
                "--exclude=*/drivers/usb", "--exclude=*/drivers/staging", "--exclude=*/drivers/iio",
                "--exclude=*/drivers/input/*/*", "--exclude=*/drivers/hwmon", "--exclude=*/kernel/sound"]  # fmt: skip

# Dependencies that are needed, though they are not in Debian's section libs.
KERNEL_BUILD = ("linux-image-", "linux-headers-", "linux-kbuild-", "linux-source-", "gcc-", "cpp-", *BINUTILS)

COMMAND_LINE = [
    "console=ttyS0",
    "net.ifnames=0",
    "quiet",
    "loglevel=4",
    # A dead kernel is worth nothing to the cluster: reset, the siblings take over meanwhile.
    "panic=1",
    # Memory in which the report of a crash survives the reset: services/nfs/nfsd/last-crash.c.
    # The alignment keeps it away from the top, which the boot loader overwrites.
    "reserve_mem=64K:64M:oops ramoops.mem_name=oops ramoops.record_size=32768",
    # The kernel checks by a busy loop that the timer ticks; on a busy host the ticks come late, and
    # it goes on with other timers or not at all. (It skips this by itself under KVM.)
    "no_timer_check",
    # The self tests of every cipher and checksum: half of the instructions of a boot.
    "cryptomgr.notests",
    # A node has no tracefs, and the jitter generator serves only FIPS mode. Together a tenth of a boot's instructions.
    "initcall_blacklist=jent_mod_init,trace_eval_init,tracer_init_tracefs,ftrace_check_for_weak_functions",
    # Nobody reads it here; without it, calls that a filter refuses can be counted (src/process/denied.h).
    "audit=0",
    # With huge pages, each small service takes 2 to 8 MiB more.
    "transparent_hugepage=madvise",
]

# The default, tmpfs, may fill only half of the memory that the initrd leaves.
LARGE_IMAGE = ["rootfstype=ramfs"]
KERNEL_MIB = 96

COMPRESSORS = {
    "none": None,
    # The bytes must not depend on the number of processors: zstd's do not (its -T1 is the same as
    # -T8), xz's do. Level 9 takes a second, 19 takes twenty for 11 % less. The kernel knows only
    # CRC32 of xz's checksums.
    "zstd": ["/usr/bin/zstd", "-9", "-T0", "-q", "-c"],
    "xz": ["/usr/bin/xz", "-T1", "--check=crc32", "-c"],
}


def step(text):
    print(f"    {text}", file=sys.stderr, flush=True)


def known_roles():
    return sorted(name for name in os.listdir(os.path.join(HERE, "roles")) if name != "common" and not {"+", "."} & set(name))


def known_parts(role):
    """What `--with` may add to the images of a role: files of image/roles that are called ROLE+NAME."""
    return sorted(name.partition("+")[2] for name in os.listdir(os.path.join(HERE, "roles")) if name.startswith(role + "+"))


def parse_arguments(argv):
    parser = argparse.ArgumentParser(
        prog=f"{os.environ.get('CALLED', './build.sh')} image",
        description="Bake the VM image of a role from Debian packages: DIR/vmlinuz, DIR/initrd, "
        "DIR/cmdline, DIR/manifest and DIR/sbom.json. The same inputs give the same bytes.",
    )
    parser.add_argument("--profile", required=True, metavar="NAME", help="the profile the VM starts with")
    parser.add_argument("--role", metavar="ROLE",
                        help="the files to bake in, if not those named like the profile: " + ", ".join(known_roles()))  # fmt: skip
    parser.add_argument("--out", required=True, metavar="DIR", help="where the image goes")
    parser.add_argument("--add", action="append", default=[], metavar="SRC:DEST",
                        help="put a file or a directory into the image; may be repeated")  # fmt: skip
    parser.add_argument("--php", action="extend", nargs="+", default=[], metavar="NAME",
                        help="one more PHP extension, as in Debian's package php-NAME: redis, ldap …")  # fmt: skip
    parser.add_argument("--with", action="extend", nargs="+", default=[], metavar="NAME", dest="parts",
                        help="what only some images of the role have: on data nodes, mariadb for databases and restic for backups")  # fmt: skip
    parser.add_argument("--disk", action="store_true",
                        help="also write DIR/disk.raw and DIR/disk.qcow2, and what `cluster create` and `cluster upgrade` need")  # fmt: skip
    parser.add_argument("--seed", metavar="FILE", help="with --disk: the operator's keys and the cards of a node that has not joined")
    parser.add_argument("--append", default="", metavar="WORDS", help="more parameters for the kernel's command line")
    parser.add_argument("--compress", choices=COMPRESSORS, default="zstd", help="the initrd's form (default: %(default)s)")
    parser.add_argument("--binary", metavar="FILE", help="the supervisor (default: build/supervisor)")
    parser.add_argument("--stock-ocfs2", action="store_true",
                        help="keep Debian's ocfs2, nfsd, dlm and drbd modules, which lose acknowledged NFS writes: for tests")  # fmt: skip
    parser.add_argument("--older-kernel", action="store_true", help="take an older kernel if the patches do not fit the newest")
    parser.add_argument("--update", action="store_true", help="ask apt again which package versions there are")
    return parser.parse_args(argv)


def put_supervisor(image, binary):
    try:
        with open(binary, "rb") as file:
            data = file.read()
    except OSError as error:
        raise BakeError(f"{binary}: {error.strerror} (the supervisor; `./build.sh` makes it, --binary names another)") from None
    if not elf.is_elf(data):
        raise BakeError(f"{binary}: not an ELF program")
    if elf.wanted(data, binary)[1]:
        raise BakeError(f"{binary}: must be linked statically: it is the first program of the VM")
    image.tree.file("/init", data, 0o755)
    # The kernel opens this for init before anything is mounted.
    image.tree.character("/dev/console", 0o600, 5, 1)


def put_modules(tree, modules, names):
    files = {modules.paths[name]: modules.stripped(name) for name in modules.closure(names)}
    for path, data in (files | modules.indexes(files)).items():
        tree.file(f"/lib/modules/{modules.version}/{path}", data)


def initrd_of(image, modules, compressor, cache):
    """The bytes of the initrd, and the MiB of memory that a machine needs for it; 0: nobody has measured that."""
    mtime = int(os.environ.get("SOURCE_DATE_EPOCH", "1"))
    tools = modules.tools
    outside, last = image.tree, Tree()
    if image.packed:
        rest = copy.deepcopy(image.tree)
        for name, paths in image.parts.items():
            last.file(f"/image/parts/{name}", packed.squashfs(packed.split_off(rest, name, paths), "/usr", mtime, cache, tools))
        last.file("/image/usr", packed.squashfs(rest, "/usr", mtime, cache, tools))
        outside = image.tree.without("/usr")
        put_modules(outside, modules, ["loop", "squashfs"])
    needed = 0
    if image.memory_mib:
        size_mib = sum(len(data) for tree in (outside, last) for _, data, _ in tree.nodes.values()) >> 20
        # While the kernel unpacks the initrd, it holds both forms.
        needed = max(image.memory_mib + size_mib, KERNEL_MIB + 2 * size_mib)
        outside.file("/image/memory", f"{needed}\n".encode())
    initrd = archive(outside, mtime)
    if compressor:
        initrd = run([tools.path(compressor[0]), *compressor[1:]], input=initrd)
    if image.packed:
        # An archive of its own, as it is: to compress it once more would only cost time. It begins at a multiple of four.
        initrd += b"\0" * (-len(initrd) % 4) + archive(last, mtime)
    return initrd, needed


def kernel(cache, packages, options, version=""):
    """The kernel's packages and the record of the one that holds it, its modules, its file."""
    update = options.update and not version
    debs = Debs(cache, "kernel" + version, packages["image-kernel"], update=update, say=step, keep=KERNEL_BUILD)
    image = next((r for r in debs.plan if ocfs2.KERNEL_PACKAGE.fullmatch(r["Package"])), None)
    if not image:
        raise BakeError("apt resolved linux-image-amd64 to no kernel package")
    modules = Modules(debs.root(image, KERNEL_PARTS), Tools(cache, debs.other("tools", packages["image-tools"], keep=BINUTILS)))
    vmlinuz = os.path.join(debs.root(image, KERNEL_PARTS), "boot", "vmlinuz-" + modules.version)
    if not os.path.exists(vmlinuz):
        raise BakeError(f"{image['Package']} {image['Version']} holds no boot/vmlinuz-{modules.version}")
    return debs, image, modules, vmlinuz


def older_kernels(cache, packages, newest):
    """(version, packages, name of the plan), the newest first: those that the cache has kept, and those of the archive."""
    found = [(version, packages, ocfs2.GOOD + version) for version in ocfs2.good_kernels(cache, newest)]
    found += [(version, {**packages, "image-kernel": pinned}, "-" + version) for version, pinned in ocfs2.earlier_kernels(cache, newest)]
    return sorted(found, key=lambda one: VERSION_ORDER(one[0]), reverse=True)


def kernel_with_ocfs2(cache, packages, options):
    """The newest kernel that the patches fit, as kernel(). If it is not Debian's newest, "Unfit" of its record is that version."""
    found = kernel(cache, packages, options)
    newest, earlier = found[1]["Version"], None
    while True:
        debs, record, modules, vmlinuz = found
        try:
            for name in ocfs2.PATCHES:
                modules.replace(name, ocfs2.build(cache, debs, record["Version"], modules.version, step, name))
        except ocfs2.Unfit as error:
            step(f"ocfs2: the fix cannot be built for kernel {record['Version']}: {error}")
        else:
            if earlier is None:
                ocfs2.keep_as_good(debs, newest)
            return debs, record | ({} if earlier is None else {"Unfit": newest}), modules, vmlinuz
        if not options.older_kernel:
            raise BakeError(f"the kernel patches do not fit Debian's kernel {newest}: get a newer release of supervisor. "
                            "--older-kernel takes the last kernel that they fit, without the security fixes since then")
        earlier = older_kernels(cache, packages, newest) if earlier is None else earlier
        if not earlier:
            raise BakeError(f"the kernel patches fit no kernel of the archive, from {newest} down: get a newer release of supervisor")
        version, wanted, plan = earlier.pop(0)
        step(f"ocfs2: trying kernel {version}, which lacks what was mended in {newest}")
        found = kernel(cache, wanted, options, plan)


def write(path, data):
    with open(path + ".new", "wb") as file:
        file.write(data)
    os.replace(path + ".new", path)


def manifest(image, options, sizes, memory_mib):
    lines = [f"profile {options.profile}", f"initrd {options.compress}"]
    lines += [f"size {name} {size}" for name, size in sizes.items()]
    lines += [f"size total {sum(sizes.values())}"]
    lines += [f"memory {memory_mib} MiB"] if memory_mib else []
    lines += sorted({f"package {package.name} {package.version}" for package in image.used})
    for path, (mode, data, _) in sorted(image.tree.nodes.items()):
        if stat.S_ISREG(mode):
            lines.append(f"file {path} {stat.S_IMODE(mode):04o} {len(data)} {hashlib.sha256(data).hexdigest()}")
        elif stat.S_ISLNK(mode):
            lines.append(f"link {path} {data.decode()}")
        else:
            lines.append(f"{'directory' if stat.S_ISDIR(mode) else 'device'} {path} {stat.S_IMODE(mode):04o}")
    return "".join(line + "\n" for line in lines).encode()


def bake(options):
    started = time.monotonic()
    role = options.role or options.profile
    if role not in known_roles():
        raise BakeError(f"no image is known for {role!r}: expected one of {', '.join(known_roles())} (image/roles)")
    options.parts = sorted(set(options.parts))
    for part in set(options.parts) - set(known_parts(role)):
        raise BakeError(f"--with {part}: expected one of {', '.join(known_parts(role)) or 'none'} for the role {role}")
    if odd := re.search(r"[^A-Za-z0-9 _.,:=/+@-]", f"{options.append} {options.profile}"):  # they become a line of a GRUB script
        raise BakeError(f"--append, --profile: found {odd[0]!r}, expected letters, digits, spaces and _.,:=/+@-")
    if options.seed and not options.disk:
        raise BakeError("--seed needs --disk")
    seed = disk.read_seed(options.seed) if options.seed else None
    additions = [text.rpartition(":") for text in options.add]
    for source, _, destination in additions:
        if not source or not destination.startswith("/"):
            raise BakeError(f"--add {source}:{destination}: expected SRC:/DEST, the second an absolute path")
        if not os.path.lexists(source):
            raise BakeError(f"--add: {source} does not exist")
    cache = os.environ.get("CACHE") or os.path.join(TOP, ".cache")
    os.makedirs(cache, exist_ok=True)
    packages = package_list(os.path.join(HERE, "packages"))

    with open(os.path.join(cache, "image.lock"), "w", encoding="utf-8") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        step(f"{role}: choosing and unpacking Debian's packages")
        files = ["common", *["common+disk"] * options.disk, role, *(f"{role}+{part}" for part in options.parts)]
        wanted = list({package for file in files for package in packages.get("image-" + file, [])})
        image = Image(Debs(cache, "+".join([role, *options.parts, *["disk"] * options.disk]), wanted, update=options.update, say=step))
        names = [name for file in files for name in image.role(file)]
        if image.has_php:
            php.add_all(image, options.php)
            with image.part("shell"):  # last: sandboxes hide it, so no other program may need a library in it
                image.role("php.shell")
        elif options.php:
            raise BakeError(f"--php: the role {role} has no PHP")
        choose = kernel_with_ocfs2 if "ocfs2" in names and not options.stock_ocfs2 else kernel
        _, kernel_record, modules, vmlinuz = choose(cache, packages, options)
        unfit = kernel_record.get("Unfit", "")
        disk_tools = Tools(cache, image.debs.other("disk-tools", packages["image-disk-tools"])) if options.disk else None

    step(f"{role}: adding the kernel modules")
    if image.has_php:
        modules.traced.add("nfsv4")  # services/php/limits/meters.c
    put_modules(image.tree, modules, names)
    if options.disk:
        image.tree.file("/image/drivers", disk.drivers(modules, names))
        if not (additions or options.role or options.binary):  # `cluster upgrade` can build it again
            image.tree.file("/image/options", disk.options(options.parts, options.php, options.append))
    image.used.add(sbom.package(kernel_record, RELEASE))
    image.tree.file(f"/image/{sbom.NAME}", sbom.text(options.profile, image.used))
    if options.disk:
        image.tree.file("/image/packages", sbom.for_updates(image.used, image.debs.chosen_at()))
        if unfit:
            image.tree.file("/image/packages.unfit", unfit.encode())  # for services/operation/updates
    put_supervisor(image, options.binary or os.path.join(os.environ.get("BUILD") or os.path.join(TOP, "build"), "supervisor"))
    program = image.tree.read("/init")
    for source, _, destination in additions:
        image.add(source, destination)

    step(f"{role}: compressing {sum(len(data) for _, data, _ in image.tree.nodes.values()) / 1e6:.0f} MB of files")
    initrd, memory_mib = initrd_of(image, modules, COMPRESSORS[options.compress], cache)
    os.makedirs(options.out, exist_ok=True)
    shutil.copyfile(vmlinuz, os.path.join(options.out, "vmlinuz"))
    write(os.path.join(options.out, "initrd"), initrd)
    words = [*COMMAND_LINE, *(LARGE_IMAGE if image.parts else []), *options.append.split(), "--", f"--profile={options.profile}"]
    write(os.path.join(options.out, "cmdline"), " ".join(words).encode() + b"\n")
    write(os.path.join(options.out, sbom.NAME), image.tree.read(f"/image/{sbom.NAME}"))
    sizes = {name: os.path.getsize(os.path.join(options.out, name)) for name in ("vmlinuz", "initrd")}
    write(os.path.join(options.out, "manifest"), manifest(image, options, sizes, memory_mib))
    disk.remove(options.out)
    if disk_tools:
        step(f"{role}: writing the disk")
        disk.write(options.out, disk_tools,
                   disk.Content(options.profile, options.parts, memory_mib, seed, disk.drivers(modules, names), program,
                                modules.version, unfit))
    total = sum(sizes.values())
    step(f"{role}: {options.out}, kernel {modules.version} {sizes['vmlinuz'] / 1e6:.1f} MB + initrd {sizes['initrd'] / 1e6:.1f} MB "
         f"= {total / 1e6:.1f} MB" + (f", for machines of {memory_mib} MiB or more" if memory_mib else "")
         + f", in {time.monotonic() - started:.1f} s")  # fmt: skip


def main():
    # As an exception it lets what is half done be removed.
    signal.signal(signal.SIGTERM, lambda number, frame: sys.exit(128 + number))
    try:
        bake(parse_arguments(sys.argv[1:]))
    except BakeError as error:
        print(f"error: {error}", file=sys.stderr)
        return 1
    except OSError as error:
        print(f"error: {error.filename}: {error.strerror}", file=sys.stderr)
        return 1
    except (KeyboardInterrupt, subprocess.SubprocessError) as error:
        print(f"error: stopped: {error or 'interrupted'}", file=sys.stderr)
        return 130
    return 0


if __name__ == "__main__":
    sys.exit(main())
