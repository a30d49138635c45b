"""A small VM with the images' kernel, one program and one disk."""

import os
import pathlib
import re
import subprocess
import sys
import time

import pytest

TOP = pathlib.Path(__file__).resolve().parents[2]
sys.path[:0] = [str(TOP / "image/demo"), str(TOP / "image")]
import bake  # noqa: E402
from baking import cpio, debs  # noqa: E402
from lone import MUSL_GCC, headers  # noqa: E402
from machine import EMULATED_CPU, unpacked_kernel  # noqa: E402

CACHE = os.environ.get("CACHE", str(TOP / ".cache"))
with_stock_module = pytest.mark.skipif("SOAK" not in os.environ, reason="shows that these tests can see it: ./build.sh test soak")
MODULES = ["virtio_pci", "virtio_blk", "crc32c_generic", "ocfs2", "nfsd", "nfsv4"]


def make_parts(where, source):
    """The kernel and mkfs.ocfs2 as the image builder gets them, and the VM's only program."""
    out = where / "data"
    subprocess.run([TOP / "image/bake.sh", "--profile=data", "--out", out, "--compress=none"], check=True, capture_output=True)
    (where / "root").mkdir()
    subprocess.run(f"cpio -idm --quiet --nonmatching 'dev/*' < '{out}/initrd'", shell=True, cwd=where / "root", check=True)
    program = where / "init"
    subprocess.run([*MUSL_GCC, "-static", "-O1", "-ffunction-sections", "-Wl,--gc-sections", "-I", TOP, "-isystem", headers(where),
                    "-o", program, TOP / "tests/vm" / source], check=True)
    return where, unpacked_kernel(str(out / "vmlinuz"), str(where)), program


def initrd(parts, path, stock, more_modules=(), more_files=None):
    where, _, program = parts
    choose = bake.kernel if stock else bake.kernel_with_ocfs2
    modules = choose(CACHE, debs.package_list(TOP / "image/packages"), bake.parse_arguments(["--profile=data", "--out", str(where)]))[2]
    tree = cpio.Tree()
    tree.file("/init", program.read_bytes(), 0o755)
    tree.character("/dev/console", 0o600, 5, 1)
    for name, content in (more_files or {}).items():
        tree.file(name, content, 0o755)
    order = modules.closure([*MODULES, *more_modules])
    for name in order:
        tree.file(f"/{name}.ko", modules.stripped(name))
    tree.file("/modules", "".join(f"/{name}.ko\n" for name in order).encode())
    path.write_bytes(cpio.archive(tree, 1))


def format_disk(parts, disk, features="nodiscontig-bg", mib=128):
    root = parts[0] / "root"
    with open(disk, "wb") as file:
        file.truncate(mib << 20)
    # Two slots, as on the data machines: with one, mkfs sets blocks for large trees aside.
    loader = [root / "lib64/ld-linux-x86-64.so.2", "--library-path", root / "lib/x86_64-linux-gnu"]
    subprocess.run([*loader, root / "sbin/mkfs.ocfs2", "-F", "-b", "4K", "-C", "4K", "-N", "2", "-J", "size=8M", "-M", "local",
                    "-T", "mail", f"--fs-features={features}", disk], check=True, capture_output=True)  # fmt: skip


def boot(parts, archive, disk, mode, options="", more=()):
    return subprocess.Popen(
        ["qemu-system-x86_64", "-machine", "q35,hpet=off", "-accel", "tcg", "-cpu", EMULATED_CPU, "-m", "256",
         "-nodefaults", "-no-reboot", "-display", "none", "-serial", "stdio", "-kernel", parts[1], "-initrd", archive,
         "-append", f"console=ttyS0 quiet loglevel=3 panic=-1 no_timer_check cryptomgr.notests {options} -- {mode}",
         "-drive", f"if=none,id=d,file={disk},format=raw,cache=unsafe", "-device", "virtio-blk-pci,drive=d", *more],
        stdin=subprocess.DEVNULL, stdout=subprocess.PIPE)  # fmt: skip


def lines_until(machine, wanted, seconds):
    """Reads the console until a line matches; all that was read. The machine is killed in the end: a power cut."""
    text, deadline = "", time.monotonic() + seconds
    os.set_blocking(machine.stdout.fileno(), False)
    try:
        while time.monotonic() < deadline:
            chunk = machine.stdout.read()
            if chunk:
                text += chunk.decode(errors="replace").replace("\r", "")
                if re.search(wanted, text) or "FAILED" in text:
                    break
            elif machine.poll() is not None:
                break
            else:
                time.sleep(0.02)
    finally:
        machine.kill()
        machine.wait()
    rest = machine.stdout.read()
    return text + (rest or b"").decode(errors="replace").replace("\r", "")


def story(parts, tmp_path, stock, mode):
    """The console of a machine with quotas, in which a thread can be stopped anywhere in the kernel. pytest shows it on failure."""
    archive, disk = tmp_path / "initrd", tmp_path / "disk"
    initrd(parts, archive, stock)
    format_disk(parts, disk, "nodiscontig-bg,usrquota")
    text = lines_until(boot(parts, archive, disk, mode, "preempt=full"), "ENDED\n", 300)
    print(text)
    return text
