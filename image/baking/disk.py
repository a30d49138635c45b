"""Makes a bootable disk of an image. docs/reference/formats.md has the format, and services/operation/machine reads it."""

import hashlib
import io
import json
import os
import pathlib
import re
import struct
import tarfile
import tempfile
import uuid
from typing import NamedTuple

from . import IMAGE, BakeError
from .command import run
from .kmod import Modules
from .tools import Tools

MIB, SECTOR = 1 << 20, 512
BIOS_BOOT = "21686148-6449-6E6F-744E-656564454649"
# Name: start and size in MiB, and the type for sfdisk. grub.cfg and GRUB_PREFIX depend on the order.
PARTITIONS = {"bios": (1, 1, BIOS_BOOT), "efi": (2, 8, "uefi"), "boot": (10, 2, "linux"), "settings": (12, 4, "linux"),
              "a": (16, 1024, "linux"), "b": (1040, 1024, "linux")}
DISK_MIB = 2065
GRUB_PREFIX = "(,gpt3)/"
GRUB_MODULES = "part_gpt tar normal configfile linux loadenv regexp test echo sleep reboot".split()
FILES = ("image.json", "supervisor", "boot.img", "slot.tar", "disk.raw", "disk.qcow2")
CHECKED = ("vmlinuz", "initrd", "boot.img", "slot.tar", "supervisor")


class Content(NamedTuple):
    profile: str
    parts: list[str]
    memory_mib: int
    seed: bytes | None
    drivers: bytes  # of drivers()
    program: bytes  # for the machines that `cluster create` takes over: the operator's may be an ARM
    kernel: str  # as uname -r
    unfit_kernel: str  # Debian's newest version, if the patches do not fit it


def read_seed(path: str) -> bytes:
    """Checks only the names of its keys: the node reports a wrong value on its console."""
    text = pathlib.Path(path).read_text("utf-8-sig", "replace")
    for number, line in enumerate(text.splitlines(), 1):
        if not re.match(r"\s*(#|$|(operator[-_]key|card)\s*=)", line, re.IGNORECASE):
            raise BakeError(f'{path}:{number}: found "{line.split()[0].partition("=")[0]}", expected operator-key or card')
    if len(text) > 1 << 16 or not re.search(r"(?im)^\s*operator", text):
        raise BakeError(f"{path}: expected an operator-key, in at most 64 KiB")
    return text.encode()


def drivers(modules: Modules, names: list[str]) -> bytes:
    return "".join(f"{alias} {name}\n" for name in modules.closure(names) for alias in modules.aliases(name)
                   if alias.startswith(("pci:", "virtio:", "xen:", "vmbus:")) or name == "hv_vmbus").encode()


def options(parts: list[str], php: list[str], append: str) -> bytes:
    """One on each line."""
    return "\n".join([*(f"--with={name}" for name in parts), *(f"--php={name}" for name in php), *[f"--append={append}"] * bool(append)]).encode()


def tar(files: dict[str, bytes]) -> bytes:
    content = io.BytesIO()
    with tarfile.open(fileobj=content, mode="w", format=tarfile.USTAR_FORMAT) as archive:
        for name, data in files.items():
            info = tarfile.TarInfo(name)
            info.size = len(data)
            archive.addfile(info, io.BytesIO(data))
    return content.getvalue()


def slot_archive(out: pathlib.Path, profile: str, command_line: str) -> tuple[str, bytes]:
    script = f"if linux /vmlinuz $parameters {command_line}; then if initrd /initrd; then boot; fi; fi\n"
    files = {"boot.cfg": script.encode(), "vmlinuz": (out / "vmlinuz").read_bytes(), "initrd": (out / "initrd").read_bytes()}
    digest = hashlib.blake2b(b"".join(files.values()), digest_size=8).hexdigest()
    name = f"{profile} {digest} {(pathlib.Path(IMAGE).parent / 'VERSION').read_text('ascii').strip()}"
    return name, tar({"id": name.encode(), **files})


def boot_archive(seed: bytes | None) -> bytes:
    files = {"grubenv": b"# GRUB Environment Block\nslot=a\n".ljust(2 * SECTOR, b"#"), "grub.cfg": pathlib.Path(IMAGE, "grub.cfg").read_bytes()}
    return tar(files | ({"seed.conf": seed} if seed else {}))


def grub(tools: Tools, platform: str, module: str) -> bytes:
    with tempfile.NamedTemporaryFile() as out:
        run([tools.path("/usr/bin/grub-mkimage"), "-O", platform, "-d", tools.path(f"/usr/lib/grub/{platform}"), "-p", GRUB_PREFIX, "-o", out.name,
             module, *GRUB_MODULES])
        return pathlib.Path(out.name).read_bytes()


def bios_loader(tools: Tools) -> tuple[bytes, bytes]:
    """The code of the MBR, and the partition that it loads. grub-bios-setup sets the same two pointers, but needs a mounted disk."""
    first = PARTITIONS["bios"][0] * MIB // SECTOR
    mbr = bytearray(pathlib.Path(tools.path("/usr/lib/grub/i386-pc/boot.img")).read_bytes()[:440])
    core = bytearray(grub(tools, "i386-pc", "biosdisk"))
    struct.pack_into("<Q", mbr, 0x5C, first)
    struct.pack_into("<Q", core, SECTOR - 12, first + 1)
    return bytes(mbr), bytes(core)


def efi_partition(tools: Tools) -> bytes:
    environment = {"PATH": os.defpath, "TZ": "UTC", "SOURCE_DATE_EPOCH": "315532800",  # FAT begins in 1980
                   "GCONV_PATH": tools.path("/usr/lib/x86_64-linux-gnu/gconv")}
    with tempfile.TemporaryDirectory() as folder:
        pathlib.Path(folder, "grub").write_bytes(grub(tools, "x86_64-efi", "efi_gop"))
        for program, *words in (["mformat", "-C", "-N", "0", "-T", str(PARTITIONS["efi"][1] * MIB // SECTOR), "-h", "64", "-s", "32", "::"],
                                ["mmd", "::EFI", "::EFI/BOOT"], ["mcopy", "grub", "::EFI/BOOT/BOOTX64.EFI"]):
            run([tools.path(f"/usr/bin/{program}"), "-i", "fat", *words], cwd=folder, env=environment)
        return pathlib.Path(folder, "fat").read_bytes()


def partition_table() -> bytes:
    def fixed_id(name: str) -> uuid.UUID:
        return uuid.uuid5(uuid.NAMESPACE_OID, f"supervisor-{name}")

    rows = [f"start={start}MiB, size={size}MiB, type={kind}, uuid={fixed_id(name)}, name=supervisor-{name}"
            for name, (start, size, kind) in PARTITIONS.items()]
    return "\n".join(["label: gpt", f"label-id: {fixed_id('disk')}", *rows, ""]).encode()


def write_raw(path: pathlib.Path, tools: Tools, contents: dict[str, bytes]) -> bytes:
    """Returns all that precedes the slots."""
    mbr, core = bios_loader(tools)
    with open(path, "w+b") as raw:
        raw.truncate(DISK_MIB * MIB)
        run([tools.path("/usr/sbin/sfdisk"), "--quiet", "--no-reread", "--no-tell-kernel", str(path)], input=partition_table())
        raw.write(mbr)
        for name, data in {"bios": core, "efi": efi_partition(tools), **contents}.items():
            start, size, _ = PARTITIONS[name]
            if len(data) > size * MIB:
                raise BakeError(f"found {len(data) // MIB} MiB for the partition supervisor-{name}, expected at most {size}")
            raw.seek(start * MIB)
            raw.write(data)
        raw.seek(0)
        return raw.read(PARTITIONS["a"][0] * MIB)


def remove(folder: str) -> None:
    """The disk of an earlier image must not pass for this one's."""
    if os.path.exists(os.path.join(folder, FILES[0])):
        for name in FILES:
            pathlib.Path(folder, name).unlink(missing_ok=True)


def write(folder: str, tools: Tools, content: Content) -> None:
    """Adds FILES to a folder that has vmlinuz, initrd and cmdline."""
    out = pathlib.Path(folder).absolute()
    # gpt: the kernel reads the copy of a partition table that a power cut has torn.
    command_line = "rdinit=/boot-from-disk gpt console=tty0 " + (out / "cmdline").read_text("utf-8").strip()
    name, slot = slot_archive(out, content.profile, command_line)
    (out / "slot.tar").write_bytes(slot)
    (out / "supervisor").write_bytes(content.program)
    (out / "supervisor").chmod(0o755)
    (out / "boot.img").write_bytes(write_raw(out / "disk.raw", tools, {"boot": boot_archive(content.seed), "a": slot}))
    run([tools.path("/usr/bin/qemu-img"), "convert", "-f", "raw", "-O", "qcow2", str(out / "disk.raw"), str(out / "disk.qcow2")])
    checksums = {file: hashlib.blake2b((out / file).read_bytes()).hexdigest() for file in CHECKED}
    facts = {"id": name, "parts": content.parts, "memory_mib": content.memory_mib, "disk_mib": DISK_MIB, "command_line": command_line,
             "blake2b": checksums, "drivers": content.drivers.decode().split()[::2], "kernel": content.kernel,
             "unfit_kernel": content.unfit_kernel}
    (out / "image.json").write_text(json.dumps(facts, indent=1) + "\n", "utf-8")
