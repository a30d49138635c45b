"""Shell scripts in one small VM with the data image's kernel and the real program. /data is a disk, and /srv is its NFS export."""

import contextlib
import os
import pathlib
import re
import shutil
import struct
import subprocess

from nodes import BUILD, recipe
from small_vm import boot, format_disk, initrd, lines_until, make_parts

BLOCK = 4096
FLAGS_AT, LOCAL, STACK, REFCOUNT = 8192 + 0xe0, 0x8, 0x80, 0x1000
FAULT = re.compile(r"kernel BUG|WARNING: CPU|Oops|blocked for more than")
LIBRARY = r"""
/busybox mkdir -p /bin /data /srv /run/cluster; /busybox --install -s /bin
export PATH=/bin SUPERVISOR_CONFIG=/conf SUPERVISOR_NODE=data1 SUPERVISOR_RUN=/run
mount -t nfsd nfsd /proc/fs/nfsd
say() { name=$1; shift; echo "<$name>$("$@" 2>&1)</$name>"; }
start() {
    mount -t ocfs2 -o noatime,heartbeat=none,localalloc=2 /dev/vda /data || { dmesg; echo FAILED; exit; }
    echo '-2 -3 +4 +4.1 +4.2' >/proc/fs/nfsd/versions
    echo 'nfsd 127.0.0.1 2147483647 all' >/proc/net/rpc/auth.unix.ip/channel
    echo 'all /data 2147483647 9216 65534 65534 0' >/proc/net/rpc/nfsd.export/channel
    printf '%s\n' 'all 1 \x00000000 2147483647 /data' >/proc/net/rpc/nfsd.fh/channel
    echo 10 >/proc/fs/nfsd/nfsv4gracetime
    echo 4 >/proc/fs/nfsd/threads
    mount -t nfs4 -o addr=127.0.0.1,clientaddr=127.0.0.1,vers=4.2,proto=tcp,sec=sys,hard 127.0.0.1:/ /srv || { dmesg; echo FAILED; exit; }
}
scrub() {
    for address in nfs-a nfs-b; do /init lock /run/cluster/serving@$address & done
    /supervisor worker scrub /data /sys/fs/ocfs2/vda/damaged_owners &
}
cut() { sync; echo ENDED; sleep 1000; }
stop() {
    killall -q supervisor
    umount /srv
    echo 0 >/proc/fs/nfsd/threads
    echo 1 >/proc/net/rpc/nfsd.export/flush
    echo 1 >/proc/net/rpc/nfsd.fh/flush
    say writable sh -c 'mkdir /data/probe && rmdir /data/probe && echo yes'
    until umount /data 2>/dev/null; do sleep 1; done
    say kernel sh -c 'dmesg | sed 1,/ocfs2:.Mounting/d'
}
"""


def flags(disk):
    with open(disk, "rb") as file:
        file.seek(FLAGS_AT)
        return struct.unpack("<I", file.read(4))[0]


def overwrite(disk, at, data):
    with open(disk, "r+b") as file:
        file.seek(at)
        file.write(data)


@contextlib.contextmanager
def without_lock_manager(disk):
    before = flags(disk)
    overwrite(disk, FLAGS_AT, struct.pack("<I", before & ~STACK | LOCAL))
    yield
    overwrite(disk, FLAGS_AT, struct.pack("<I", before))


class Scripted:
    def __init__(self, folder):
        self.folder, self.root, self.parts = folder, folder / "root", make_parts(folder, "script.c")
        keys = {name: subprocess.check_output([f"{BUILD}/supervisor", "keygen"], text=True).split("\nkey = ")[1].split()[0] for name in recipe.NODES}
        self.cluster = recipe.cluster_file(keys, recipe.shares(recipe.SITE))

    def format(self, disk, features):
        format_disk(self.parts, disk, f"discontig-bg,usrquota,{features}", 128)
        return disk

    def run(self, disk, script, site_keys="", stock=False):
        """NAME -> what `say NAME COMMAND` has printed. `site_keys`: of the last site, b.example. `stock`: with Debian's modules."""
        files = {"/busybox": pathlib.Path("/bin/busybox").read_bytes(), "/supervisor": pathlib.Path(BUILD, "supervisor").read_bytes(),
                 "/script": f"{LIBRARY}\nstart\n{script}\nstop\n".encode(), "/conf/cluster.conf": (self.cluster + site_keys).encode()}
        initrd(self.parts, self.folder / "initrd", stock, more_files=files)
        slots = int(self.tool("debugfs.ocfs2", "-R", "stat //slot_map", disk).stdout.split()[-2])
        overwrite(disk, slots * BLOCK, bytes(8))  # a node that has lost power has left the first slot taken
        with without_lock_manager(disk):
            text = lines_until(boot(self.parts, self.folder / "initrd", disk, "", "mitigations=off loglevel=0"), "ENDED\n", 900)
        print(text)
        assert "ENDED\n" in text and not FAULT.search(text)
        return dict(re.findall(r"(?s)<([\w-]+)>(.*?)</\1>", text))

    def tool(self, name, *words, answer=""):
        return subprocess.run([self.root / "lib64/ld-linux-x86-64.so.2", "--library-path", self.root / "lib/x86_64-linux-gnu",
                               self.root / "sbin" / name, *words], input=answer, capture_output=True, text=True, errors="replace", check=False)

    def errors(self, disk):
        """What fsck.ocfs2 would correct. Each disk with quotas has space reserved past the end of its quota file."""
        with without_lock_manager(disk):
            done = self.tool("fsck.ocfs2", "-fn", disk)
        found = set(re.findall(r"(?m)^\[([A-Z_]+)\]", done.stdout)) - {"INODE_SPARSE_SIZE"}
        return found | ({f"exit code {done.returncode}"} if done.returncode else set())

    def worker(self, disk, verb):
        """`@ocfs2 VERB` with the image's tools, as the only data node."""
        lone = re.sub(r"(?ms)^\[node data2\].*?(?=^\[)", "", self.cluster)
        lone = re.sub(r"(?m)^voters = .*", "voters = data1", lone).replace("data2", "data1")
        for name in ("conf", "dev", "run"):
            (self.root / name).mkdir(exist_ok=True)
        (self.root / "conf/cluster.conf").write_text(lone)
        (self.root / "dev/urandom").write_bytes(os.urandom(BLOCK))
        shutil.copy("/bin/busybox", self.root / "busybox")
        (self.root / "sbin/modprobe").unlink(missing_ok=True)  # the tools try to load their cluster stack
        (self.root / "sbin/modprobe").write_text("#!/busybox false\n")
        (self.root / "sbin/modprobe").chmod(0o755)
        (self.root / "etc/mtab").unlink(missing_ok=True)
        (self.root / "etc/mtab").touch()
        shutil.copy(f"{BUILD}/supervisor", self.root / "supervisor")
        (self.root / "dev/drbd0").unlink(missing_ok=True)
        os.link(disk, self.root / "dev/drbd0")
        done = subprocess.run(["unshare", "--map-root-user", f"--root={self.root}", "/supervisor", "worker", "ocfs2", verb],
                              env={"SUPERVISOR_CONFIG": "/conf", "SUPERVISOR_NODE": "data1", "PATH": os.defpath},
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, errors="replace", check=False)
        print(done.stdout)
        return done
