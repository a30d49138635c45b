"""Runs the steps of age.c on a disk, in one small VM with the data image's kernel."""

import re
import subprocess

from small_vm import boot, format_disk, initrd, lines_until, make_parts

STEPS_S = 3600


class Ager:
    def __init__(self, folder):
        self.folder, self.parts = folder, make_parts(folder, "age.c")

    def format(self, disk, features, mib):
        format_disk(self.parts, disk, f"{features},usrquota", mib)
        return disk

    def run(self, disk, steps, stock=False, files=()):
        """Step -> the numbers that it has printed. `stock`: with Debian's module. `files`: (path, content) for the step `copy`."""
        archive = self.folder / ("stock" if stock else "patched")
        if not archive.exists():
            initrd(self.parts, archive, stock)
        with open(self.folder / "to-copy", "wb") as stream:
            stream.writelines(f"{path} {len(content)}\n".encode() + content for path, content in files)
            stream.write(b"the end\n" + bytes(4096))
        drive = ["-drive", f"if=none,id=files,file={stream.name},format=raw", "-device", "virtio-blk-pci,drive=files"]
        text = lines_until(boot(self.parts, archive, disk, steps, "panic_on_warn=1 mitigations=off", drive), "ENDED\n", STEPS_S)
        assert "ENDED\n" in text, text[-3000:]
        return {name: [int(word) for word in numbers.split()] for name, numbers in re.findall(r"(?m)^([a-z]+) ([\d ]+)$", text)}

    def check(self, disk):
        root = self.folder / "root"
        done = subprocess.run([root / "lib64/ld-linux-x86-64.so.2", "--library-path", root / "lib/x86_64-linux-gnu", root / "sbin/fsck.ocfs2",
                               "-fn", disk], stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
        assert done.returncode == 0 and not re.search(r"(?m)^\[[A-Z_]+\]", done.stdout), done.stdout[-2000:] + done.stderr
