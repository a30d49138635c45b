"""An image's initrd, as files."""

import os
import subprocess

HEADER, TRAILER = 110, b"TRAILER!!!\0"


def end_of_first(data):
    """By the headers, because a file may contain the trailer's name: our program does."""
    at = 0
    while not data.startswith(TRAILER, at + HEADER):
        size, name = (int(data[at + field:at + field + 8], 16) for field in (54, 94))
        at += (HEADER + name + 3 & ~3) + (size + 3 & ~3)
    return at + HEADER + len(TRAILER)


def archives(initrd):
    """The cpio archives of an initrd: all but what is packed, and what is, if anything."""
    data = subprocess.run(["zstd", "-dcqf", initrd], capture_output=True, check=True).stdout
    end = end_of_first(data)
    rest = data[end:].lstrip(b"\0")
    return [data[:end] + bytes(-end % 512), rest] if rest else [data[:end] + bytes(-end % 512)]


def unpack(initrd, where):
    # Without /dev: making a device node needs root, which this must not.
    for archive in archives(initrd):
        subprocess.run(["cpio", "-idmu", "--quiet", "--no-absolute-filenames", "--nonmatching", "dev/*"], input=archive, cwd=where, check=True)
    packed = {where / "image/usr": "usr", **{part: f"usr/lib/parts/{part.name}" for part in where.glob("image/parts/*")}}
    for source, place in packed.items():
        if os.path.exists(source):
            subprocess.run(["unsquashfs", "-quiet", "-no-progress", "-force", "-dest", where / place, source], check=True, stdout=subprocess.DEVNULL)
