"""A provider's cluster in its second year: an aged disk with many files, tables and sites, and WordPress. Its stopped disks are kept in the cache.

Delete CACHE/full-cluster to have them made again.
"""

import contextlib
import dataclasses
import gzip
import http.client
import json
import os
import pathlib
import re
import shutil
import struct
import subprocess
import sys
import tempfile
import time

import disks
import lone
import nodes
from aging import Ager
from nodes import TOP, UP_S, at_once, of_role, wait_for
from outside_world import OUTSIDE, free_port, lead

sys.path.append(os.path.join(TOP, "tests", "helpers"))
import peers  # noqa: E402

KEPT = pathlib.Path(os.environ.get("CACHE", f"{TOP}/.cache")) / "full-cluster"
BLOG = "wordpress.example"
DISK_MIB = 4200
LONG_S = 4 * 3600
NIGHT_S = 3 * 3600  # when the dumps start
# The lease is that of `cluster create`.
ENVIRONMENT = {**nodes.longer_timers(lease_s=6, hold_s=60), "DEMO_DATA_MEMORY": "1024", "DEMO_RESTIC": "yes"}
READER = "kind = daemon\nstart = /usr/share/supervisor/site/trouble read /data/{}/old-*\nnice = 5\ncapabilities = dac_read_search\n"
CUTTER = "kind = daemon\nstart = /usr/share/supervisor/site/trouble cut /data/b.example/cut-at\ncapabilities = all\n"


@dataclasses.dataclass(frozen=True)
class Size:
    name: str
    sites: int
    tables: int  # of each site but WordPress
    files: int
    parts: tuple = ("*.example",)  # the sites that are read before one fault: all, or more than a node caches

    def site_names(self):
        return [*nodes.SHARES, *(f"s{number}.example" for number in range(3, self.sites))]


EMPTY, TENTH = Size("empty", 3, 0, 0), Size("tenth", 11, 50, 30000)
FULL = Size("full", 101, 50, 300000, ("s[12]*", "s[34]*", "s[56]*", "[bsw][.o7-9]*", "a.*"))


def say(text):
    print(time.strftime("%T"), text, flush=True)


def copy_state(source, target):
    os.makedirs(target, exist_ok=True)
    subprocess.run(["cp", "-a", "--sparse=always", f"{source}/cluster", f"{source}/disks", target], check=True)


def toggle_local(path):
    """Between a filesystem of a cluster and of one machine, as services/storage/ocfs2/upgrade.c does."""
    with open(path, "r+b") as disk:
        features, = struct.unpack("<I", os.pread(disk.fileno(), 4, 8192 + 0xe0))
        os.pwrite(disk.fileno(), struct.pack("<I", features ^ 0x88), 8192 + 0xe0)


class Cluster(nodes.Cluster):
    def __init__(self, size, directory, plain=True):
        super().__init__(directory, plain)
        self.size, self.files_read = size, {}
        self.repository = os.path.join(directory, "rest.socket")
        self.environment = {**ENVIRONMENT, "DEMO_SERVICES": f"{OUTSIDE}:8000={self.repository}"}

    def make_site(self):
        super().make_site()
        shutil.copy(lone.trouble_program(self.directory), self.site)

    def image(self, role):
        return nodes.recipe.Cluster(self.state, nodes.BUILD, self.site, None, app="wordpress", database=True, plain=self.plain).image(role)

    def disk(self, node):
        return os.path.join(self.state.disks, f"{node}-data.raw")

    def boot(self):
        super().up("--app", "wordpress", "--database", "--sites", str(self.size.sites), "--deadline", "1500")
        self.wait_home(900)

    def up(self, *_):
        """From a copy of the kept disks."""
        kept = self.kept()
        self.reset()
        copy_state(kept, self.state.path)
        self.offline("copy", self.last_nights_dumps)
        self.boot()

    def last_nights_dumps(self, *_):
        """Empty ones, so that it is day. An emulated node needs an hour for the dumps of 5,000 tables."""
        night = time.strftime("%F", time.gmtime(time.time() - NIGHT_S))
        return ((f"/data/{site}/.database/{night}.sql.gz", gzip.compress(b"")) for site in [BLOG, *self.size.site_names()])

    # --- making it

    def kept(self):
        empty = Cluster(EMPTY, self.directory)
        folder = empty.keep(EMPTY.name, None, empty.install)
        if self.size == EMPTY:
            return folder
        return self.keep(self.size.name, self.keep("aged", folder, lambda: self.offline("age:97")), self.grow)

    def keep(self, name, origin, make):
        folder = KEPT / name
        if not folder.exists():
            self.reset()
            if origin:
                copy_state(origin, self.state.path)
            make()
            copy_state(self.state.path, f"{folder}.new")
            os.rename(f"{folder}.new", folder)
        return folder

    def install(self):
        self.state.make()
        subprocess.run(["truncate", "-s", f"{DISK_MIB}M", *map(self.disk, of_role("data"))], check=True)
        self.boot()
        if self.size != EMPTY:
            self.wait_seeds(self.size.sites)
        self.demo("down", timeout=UP_S)
        for node in of_role("data"):
            with open(os.path.join(self.state.cluster, f"{node}.conf"), "a", encoding="ascii") as file:
                file.write(peers.SECRETS)

    def grow(self):
        self.boot()
        self.wait_seeds(self.size.sites)
        self.demo("down", timeout=UP_S)
        self.offline(f"copy sites:{self.size.files}", self.with_tables)

    def offline(self, steps, files=lambda *_: ()):
        """One VM without DRBD and cluster locks is many times faster. Both disks get the result, and keep their own DRBD metadata."""
        first, second = sorted(map(self.disk, of_role("data")), key=lambda path: not disks.drbd_metadata(path).flags & disks.DRBD_WAS_UP_TO_DATE)
        toggle_local(first)
        with tempfile.TemporaryDirectory() as folder:
            used = Ager(pathlib.Path(folder)).run(first, steps, files=files(first, pathlib.Path(folder)))
            say(f"{self.size.name}: percent in use after {used}")
        toggle_local(first)
        with open(second, "r+b") as disk:
            end = disk.seek(disks.drbd_metadata(second).bytes)
            metadata = disk.read()
            subprocess.run(["cp", "--sparse=always", first, second], check=True)
            os.pwrite(disk.fileno(), metadata, end)

    def tools(self, folder):
        return disks.Tools(os.path.join(self.image("data"), "initrd"), folder)

    def with_tables(self, disk, folder):
        """Each table has its number as its one row."""
        sites = self.size.site_names()
        statements = "".join(f"CREATE OR REPLACE TABLE {site.replace('.', '_')}.old{number} (n INT PRIMARY KEY) SELECT {number} AS n;\n"
                             for site in sites for number in range(1, self.size.tables + 1))
        yield from self.database_after(statements, disk, folder)
        yield from ((f"/data/{site}/tables.php", pathlib.Path(TOP, "tests/vm/site/tables.php").read_bytes()) for site in sites)

    def database_after(self, statements, disk, folder):
        """The database's files after the image's server has run the statements, on this host."""
        tools = self.tools(folder / "tools")
        tools.run("debugfs.ocfs2", "-R", f"rdump /.database/files {folder}", disk)
        done = tools.run("mariadbd", "--no-defaults", "--bootstrap", f"--datadir={folder}/files", f"--lc-messages-dir={tools.root}/usr/share/mysql",
                         "--innodb-data-file-path=ibdata1:4M:autoextend", "--innodb-log-file-size=32M", "--aria-log-file-size=8M",
                         f"--tmpdir={folder}", "--debug-no-sync", "--innodb-flush-log-at-trx-commit=0", answer=statements)
        assert done.returncode == 0, done.stderr[-2000:]
        yield from ((f"/data/.database/{path.relative_to(folder)}", path.read_bytes()) for path in folder.glob("files/**/*") if path.is_file())

    # --- using it

    def wait_page(self, site, path):
        def page():
            with contextlib.suppress(OSError, http.client.HTTPException):
                status, body = self.get(path, site, 600)
                if status == 200:
                    return body
            return time.sleep(2)
        return wait_for(f"{site}{path}", page, 900)

    def wait_tables(self, site):
        assert json.loads(self.wait_page(site, "/tables.php")) == [self.size.tables, sum(range(self.size.tables + 1))], site

    def apply_with(self, lines, to_read="nothing"):
        """And with the services `reader` and `cutter` on the data nodes."""
        folder = pathlib.Path(self.directory, "applied")
        profile = pathlib.Path(TOP, "profiles/data.profile").read_text()
        for name, text in {"cluster.conf": lines + self.cluster_file(), "services/reader.service": READER.format(to_read),
                           "services/cutter.service": CUTTER,
                           "profiles/data.profile": profile.replace("\nservices = ", "\nservices = reader cutter ", 1)}.items():
            (folder / name).parent.mkdir(parents=True, exist_ok=True)
            (folder / name).write_text(text)
        self.demo("apply", str(folder), timeout=UP_S)

    def fill_caches(self):
        """Both data nodes read the next part of the files at once, so that each has locks that the other one masters."""
        def counts(node):
            return re.findall(r"read (\d+) files", self.do(node, "log", "reader", "--grep=files"))

        def read(node):
            wait_for("the reader", lambda: part in self.of_reader(node, "cmdline") and "sigtimedwait" in self.of_reader(node, "wchan"))
            before = len(counts(node))
            self.do(node, "kill", "reader", "USR1")
            return int(wait_for(f"{node} reads", lambda: time.sleep(5) or counts(node)[before:], LONG_S)[0])

        part = self.size.parts[len(self.files_read) % len(self.size.parts)]
        self.favour_data()
        self.apply_with("", part)
        self.files_read[part], = set(at_once(*(lambda node=node: read(node) for node in of_role("data"))))
        for node in of_role("data"):
            limit = self.inodes(node, "max_cached_inodes")
            assert self.files_read[part] >= min(self.size.files, limit)
            wait_for(f"the limit of {node}", lambda: self.inodes(node) < limit + 1000)

    def of_reader(self, node, name):
        return self.read(node, f"/proc/{self.service(node, 'reader')['pid']}/{name}")

    def inodes(self, node, which="cached_inodes"):
        return int(self.read(node, f"/sys/fs/ocfs2/drbd0/{which}"))

    @contextlib.contextmanager
    def backups(self, more=""):
        """A new repository, so the first backup of each site starts at once."""
        port = free_port()
        pathlib.Path(self.repository).unlink(missing_ok=True)
        lead(self.repository, port)
        with tempfile.TemporaryDirectory() as folder, peers.running(peers.rest_server(pathlib.Path(folder), f"127.0.0.1:{port}")):
            self.apply_with(f"backup = rest:http://{OUTSIDE}:8000/{os.path.basename(folder)}\n{more}")
            try:
                yield
            finally:
                self.apply_with("")

    def count_old_files(self, node, folder):
        """Those that still start with their names, on the stopped disk."""
        tools, count = self.tools(folder / f"tools-{node}"), 0
        for site in [BLOG, *self.size.site_names()]:
            tools.run("debugfs.ocfs2", "-R", f"rdump /{site} {folder}", self.disk(node))
            count += sum(path.read_bytes().startswith(f"{path.name}\0".encode()) for path in folder.glob(f"{site}/old-*/*"))
            shutil.rmtree(folder / site)
        return count


def own_machines(size, name="full", **environment):
    cluster = Cluster(size, os.path.join(nodes.BUILD, f"vm-test-{name}"))
    cluster.environment |= environment
    return running(cluster)


@contextlib.contextmanager
def running(cluster):
    os.makedirs(cluster.directory, exist_ok=True)
    cluster.make_site()
    try:
        cluster.up()
        yield cluster
    finally:
        cluster.reset()
