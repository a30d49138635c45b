"""MariaDB on a small disk, with the worker that enforces the limits."""

import contextlib
import os
import pathlib
import socket
import threading

from database_server import CLUSTER, SOCKET, Databases
from supervised import BINARY, wait_for

DISK_MIB = 640
GOOD, OLD = "a.example", "b.example"
# A site for each story, for an alarm lasts longer than its test.
KEYS = {
    GOOD: "", OLD: "quota = 16M", "rows.example": "quota = 20M", "empty.example": "database-size = 2M", "programs.example": "database-size = 2M",
    "group.example": "database-size = 16M", "undo.example": "database-size = 16M", "scratch.example": "database-size = 16M",
    "many.example": "database-connections = 3", "events.example": "database-connections = 3", "busy.example": "",
    "temp.example": "database-size = 16M", "files.example": "database-size = 16M", "tables.example": "database-memory = 32M", "locks.example": "",
    "snapshot.example": "database-size = 16M", "small.example": "database-size = 16M",
    "memory.example": "database-memory = 32M", "slow.example": "database-time = 2s", "sort.example": "database-size = 1G",
}


class Server(Databases):
    """Its first process only holds the namespaces, so the server can be restarted."""

    def __init__(self, where, sites=KEYS):
        super().__init__(where)
        self.place, self.alarms, self.server = where / "place", {}, None
        for site in sites:
            (self.shares / site).mkdir(exist_ok=True)
        (where / "cluster.conf").write_text(CLUSTER + "".join(
            f"[share {site}]\naddress = nfs\nuser = {1001 + number}\ndatabase = yes\n{keys}\n" for number, (site, keys) in enumerate(sites.items())))
        self.start("holder", "unshare", "--mount", "--net", "sh", "-c",
                   f"ip link set lo up && mount -t tmpfs none /run && mount -t tmpfs -o size={DISK_MIB}M none {self.place} && "
                   f"touch /run/{os.getpid()} && exec sleep inf")
        wait_for("its disk", self.inside(f"/run/{os.getpid()}").exists)

    def inside(self, path):
        return pathlib.Path(f"/proc/{self.processes[0].pid}/root{path}")

    def spawn(self, log, *command):
        self.start(log, "nsenter", "-t", str(self.processes[0].pid), "-m", "-n", *command)
        return self.processes[-1]

    def start_server(self):
        self.server = self.spawn("server", BINARY, "worker", "database", "serve", "none", str(self.place), str(self.where / "settings"),
                                 "--innodb-buffer-pool-size=32M", "--connect-timeout=600")
        wait_for("the server", lambda: self.as_root("SELECT 1") == "1")

    def start_worker(self, verb):
        notices = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        path = self.where / f"notify{len(self.processes)}"
        notices.bind(str(path))

        def listen():
            while True:
                _, is_alarm, text = notices.recv(8192).decode().partition("ALARM=")
                if is_alarm:
                    self.alarms[verb] = text
        threading.Thread(target=listen, daemon=True).start()
        return self.spawn(verb, "env", f"NOTIFY_SOCKET={path}", BINARY, "worker", "database", verb, SOCKET, str(self.place))

    def await_alarm(self, text, verb="limits", deadline_s=60):
        wait_for(f"the alarm '{text}'", lambda: text in self.alarms.get(verb, ""), deadline_s)

    @contextlib.contextmanager
    def running(self, site, statement, count=1):
        """Clients of the site, as long as the block lasts."""
        clients = [self.spawn("clients", *self.client(site), "-e", statement) for _ in range(count)]
        try:
            yield clients
        finally:
            for client in clients:
                client.kill()
                client.wait()
            self.as_root(f"KILL USER '{self.client(site)[-1]}'")

    def neighbour_writes(self):
        return self.ask(GOOD, "INSERT INTO orders VALUES (1); SELECT 'ok'") == "ok"

    def stop(self):
        for process in reversed(self.processes):
            process.kill()
            process.wait()
