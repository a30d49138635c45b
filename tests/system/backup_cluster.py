"""A cluster of processes with a REST repository, for the tests of backups, restores and clones.

A test file imports `h`, `log_for_a_failure` and `pytestmark`, and gets a cluster of its own.
"""

import contextlib
import os
import subprocess
import time

import pytest

from process_cluster import OUTSIDE, ProcessCluster, peers, pytestmark  # noqa: F401
from supervised import wait_for

A, B = "a.example", "b.example"
SITES = (f"[site {A}]\naddress = nfs\nuser = 1001\ndatabase = yes\ncron = 0 0 1 1 * php index.php\nnames = shop.example\n"
         f"[site {B}]\naddress = nfs\nuser = 1002\ndatabase = yes\n")


class Hosting(ProcessCluster):
    def active(self):
        def find():
            return next((name for name in ("data1", "data2")
                         if self.nodes[name].alive and self.nodes[name].supervised.status("backup")["why"].startswith("active")), None)
        return wait_for("an active node", find)

    def run(self, *words, code=0):
        done = self.do(self.active(), *words, code=code)
        return done.stdout + done.stderr

    def client(self, *words):
        return self.inside(self.active(), "mariadb", "--no-defaults", "--skip-ssl", "--socket=/run/mariadb.sock", "-Nn", *words)

    def sql(self, statements):
        return subprocess.check_output(self.client("-e", statements), text=True).split()

    def state(self, site=A):
        found = {}
        for path in (self.data / site).rglob("*"):
            name, st = str(path.relative_to(self.data / site)), path.lstat()
            if name.split("/")[0] not in (".sessions", ".mail", ".database", ".logs"):
                content = os.readlink(path) if path.is_symlink() else (path.read_bytes(), st.st_mtime) if path.is_file() else None
                found[name] = oct(st.st_mode), st.st_uid, st.st_gid, content
        return found, self.sql(f"USE {site.replace('.', '_')}; SHOW TABLES; SELECT * FROM posts")

    def serves(self, text, site=A):
        wait_for(f"{site} shows {text}", lambda: self.get(site) == (200, text))

    def vandalise(self):
        self.put(A, {"index.php": "<?php echo 'hacked';", "up/shell.php": "evil", ".user.ini": "evil=1"})
        (self.data / A / "private").chmod(0o666)
        self.sql("USE a_example; UPDATE posts SET title = 'spam'; CREATE TABLE IF NOT EXISTS evil (n INT)")
        self.serves("hacked")

    def jobs(self):
        return {row["site"]: row for row in self.ask(self.active(), "backup", "list")}

    def wait_saved(self):
        wait_for("all jobs", lambda: all(row["last_good"] for row in self.jobs().values()) or time.sleep(2), 600)

    def add_site(self, name, *keys):
        self.run("site", "add", name, "workers=2", *keys, "--yes")
        wait_for("its directory", (self.data / name / (".database/name" if "database=yes" in keys else ".sessions")).exists)
        self.do("php1", "restart", f"php-cgi@{name}")  # without NFS, it may have started before its directory was made
        return name

    def age_record(self, job, hours, failures=0):
        then = int(time.time()) - hours * 3600
        for path in self.data.glob(f".backup/{'?' * 32}/{job}"):
            path.write_text(f"{then} {then} 1 {int(time.time())} {then} {failures} ")
        self.jobs()  # after a command, the service reads its records again

    def repository(self, site=None):
        return self.directory / "rest/hosting" / (f"site-{site}" if site else "")

    def backups(self, site, *options):
        return self.ask(self.active(), "backup", "list", site, *options)

    def restic(self, *words, site=None):
        return subprocess.check_output(["restic", "--no-cache", "-r", self.repository(site), *words], text=True, errors="replace",
                                       env={**os.environ, **peers.RESTIC_ENVIRONMENT})

    @contextlib.contextmanager
    def open_transaction(self):
        """A dump can pass, but DROP TABLE waits."""
        with subprocess.Popen(self.client("a_example"), stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, bufsize=1) as client:
            client.stdin.write("BEGIN; SELECT * FROM posts;\n")
            assert client.stdout.readline()
            yield


@contextlib.contextmanager
def hosting(sites=SITES, kind=Hosting):
    options = f"database = db\nbackup = rest:http://{OUTSIDE}:8000/hosting\nbackup-hour = {(time.gmtime().tm_hour + 12) % 24}\n"
    with kind(options, sites) as cluster, peers.running(peers.rest_server(cluster.directory / "rest", f"{OUTSIDE}:8000")):
        for name in ("client", "server"):
            subprocess.run(["ssh-keygen", "-qt", "ed25519", "-N", "", "-f", cluster.directory / name], check=True)
        cluster.data_secrets += f"backup-ssh-key = {''.join((cluster.directory / 'client').read_text().splitlines()[1:-1])}\n"
        cluster.start()
        cluster.wait_ready()
        yield cluster


@pytest.fixture(scope="module")
def h(image_programs):
    with hosting() as cluster:
        yield cluster


@pytest.fixture(autouse=True)
def log_for_a_failure(h):
    yield
    print(h.run("log", "backup", "--lines=12"), h.run("backup", "list"))
