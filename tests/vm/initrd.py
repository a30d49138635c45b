"""An image's initrd, as files."""

import os
import subprocess


def archives(initrd):
    """The cpio archives of an initrd: all but what is packed, and what is, if anything."""
    data = subprocess.run(["zstd", "-dcqf", initrd], capture_output=True, check=True).stdout
    end = data.index(b"TRAILER!!!\0") + 11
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
