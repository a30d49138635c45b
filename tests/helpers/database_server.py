"""Debian's MariaDB with the sites' databases."""

import base64
import hashlib
import os
import secrets
import subprocess

from supervised import BINARY, TOP, wait_for
from unpacked import needs_programs

pytestmark = needs_programs

SITES = ("a.example", "b.example")
USERS = {"a.example": 1001, "b.example": 1002}
KEY = secrets.token_bytes(32)
SOCKET = "/run/mariadb.sock"
CLUSTER = """cluster = c
voters = data1
database = db
[node data1]
role = data
address = 10.0.0.1/24
key = none
disk = serial:data
[address nfs]
address = 10.0.0.11/24
role = data
prefer = data1
[address db]
address = 10.0.0.12/24
role = data
prefer = data1
"""
# As the supervising process does it: the socket is there first. It has its place below /run: here in a mount namespace.
LISTEN = """
import os, socket, subprocess, sys
subprocess.run(["mount", "-t", "tmpfs", "none", "/run"], check=True)
listener = socket.socket(socket.AF_UNIX)
listener.bind(sys.argv[1])
listener.listen()
server = os.dup(listener.fileno())
os.dup2(server, 3)
os.environ.update(LISTEN_FDS="1", LISTEN_PID=str(os.getpid()))
os.execv(sys.argv[2], sys.argv[2:])
"""


def password(site):
    made = hashlib.blake2b(b"database of " + site.encode(), key=KEY, digest_size=24).digest()
    return base64.urlsafe_b64encode(made).decode()


class Databases:
    """A data node's server, and what looks after it."""

    def __init__(self, where):
        self.where, self.shares = where, where / "shares"
        self.processes = []
        with open(os.path.join(TOP, "services/sites/database/mariadb.cnf.in"), encoding="utf-8") as file:
            settings = file.read().replace("/data/.database", str(where / "place"))
        (where / "settings").write_text(settings + "user = root\n")
        (where / "place").mkdir()
        for site in SITES:
            (self.shares / site).mkdir(parents=True)
            os.chown(self.shares / site, USERS[site], 33)
        pair = subprocess.run([BINARY, "keygen"], capture_output=True, text=True, check=True).stdout.splitlines()
        (where / "node.conf").write_text(f"name = data1\n{pair[0]}\ndatabase-key = {base64.b64encode(KEY).decode()}\n")
        (where / "cluster.conf").write_text(CLUSTER)
        self.environment = {**os.environ, "SUPERVISOR_CONFIG": str(where), "SUPERVISOR_NODE": "data1"}

    def start(self, name, *command, gate=()):
        environment = {**self.environment, **{"SUPERVISOR_GATE": str(end.fileno()) for end in gate}}
        self.processes.append(subprocess.Popen(command, env=environment, stdin=subprocess.DEVNULL, stderr=open(self.where / name, "ab"),
                                               pass_fds=[end.fileno() for end in gate]))

    def serve(self, lock="none", gate=(), options=()):
        worker = [BINARY, "worker", "database", "serve", lock, str(self.where / "place"), str(self.where / "settings"), *options]
        self.start("server", "unshare", "--mount", "/usr/bin/python3", "-c", LISTEN, SOCKET, *worker, gate=gate)
        wait_for("its socket", lambda: self.run("test", "-S", SOCKET).returncode == 0)

    def worker(self, log, *arguments):
        self.start(log, "nsenter", "-t", str(self.processes[0].pid), "-m", BINARY, "worker", "database", *arguments)
        return self.processes[-1]

    def tend(self, *options):
        """Without --portable-names the databases have the names of their sites, as release 1.2.0 made them."""
        self.worker("tend", "tend", *options, SOCKET, str(self.shares), *SITES)
        wait_for("the last site's dump", lambda: f"{SITES[-1]}: dumped" in self.log("tend"))

    def log(self, name):
        return (self.where / name).read_text()

    def run(self, *command, **options):
        return subprocess.run(["nsenter", "-t", str(self.processes[0].pid), "-m", *command], env=self.environment, capture_output=True,
                              text=True, check=False, timeout=60, **options)

    def client(self, site, secret=None):
        published = self.shares / site / ".database/name"
        name = published.read_text().strip() if published.exists() else site
        return ["mariadb", "--no-defaults", "--skip-ssl", f"--socket={SOCKET}", f"--user={name}", f"--password={secret or password(site)}",
                "-N", name]

    def ask(self, site, statement, secret=None):
        done = self.run(*self.client(site, secret), "-e", statement)
        return done.stdout.strip() or done.stderr

    def as_root(self, statement):
        return self.run("mariadb", "--no-defaults", "--skip-ssl", f"--socket={SOCKET}", "-N", "-e", statement).stdout.strip()

    def stop(self):
        for process in reversed(self.processes):
            process.terminate()
            process.wait()
