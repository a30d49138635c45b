"""nginx, lighttpd and resting sites from the shipped files, in one supervisor with namespaces of its own.

The test's thread enters that network, so ordinary clients reach port 80.
"""

import contextlib
import itertools
import os
import pathlib
import re
import shutil
import socket
import sys

import pytest

import web_site
from sandboxed_site import ENTER, NOTHING
from supervised import LIBC, Supervised, source_of
from unpacked import PHP_VERSION

CLONE_NEWNET = 0x40000000
NODES = web_site.CLUSTER.partition("[share")[0]
ELSEWHERE = ("network", "share@", "share-root@", "module@", "https-store", "hear-changes", "swap")
SERVICES = ("log backends lighttpd wake php-cgi@%{shares} apache@%{shares.htaccess} warm-up@%{shares.warm-up} keep-warm@%{shares.warm-up} "
            "cron@%{shares.cron} command@%{shares}")


def sites(**keys):
    """A cluster file with NAME.example for each name."""
    return NODES + "".join(f"[share {name}.example]\naddress = nfs\n{lines}\n" for name, lines in keys.items())


class Front(web_site.Site):
    port, front = 80, True

    def __init__(self, cluster=web_site.CLUSTER, idle_stop="1h"):
        self.top, self.users = f"php-version = {PHP_VERSION}\nidle-stop = {idle_stop}\nports = by-user\n", {}
        self.numbers, self.changed = itertools.count(1002), {}
        self.supervised = Supervised(dict.fromkeys(ELSEWHERE, NOTHING), SERVICES, namespace=True, extra=["--node=php1"])
        self.change("wake/wake", "/run/supervisor", "@RUN@")
        self.change("php-cgi/php-cgi@", "/run/supervisor", "@RUN@")
        self.change("backends/backends", "ready = notify", "ready = now")  # it waits for the gossip
        self.change("access-log/access-logs", "@access-logs ", "@access-logs --every=1 ")
        # This node's datagrams come from web1's address. It would repeat its own hits, and refill a purged cache.
        self.change("page-cache/page-warm", " %{addresses.web}", " 127.0.0.5")
        self.write_cluster(cluster)
        os.makedirs(self.supervised.path("stage/srv/.certificates"))
        os.symlink(".", self.supervised.path("stage/srv/.at-nfs"))
        for name in self.users:
            os.mkdir(self.supervised.path(f"stage/srv/{name}"))
        self.supervised.prefix = ["--net", "--mount", sys.executable, "-c", ENTER, self.supervised.path("stage")]

    def change(self, name, old, new):
        """In a service's file, or in a template."""
        name += "" if name.endswith(".in") else ".service"
        text = self.changed.get(name) or source_of(name).read_text(encoding="utf-8")
        assert old in text
        self.changed[name] = text.replace(old, new)
        self.supervised.write(f"services/{name}", self.changed[name])

    def write_cluster(self, cluster):
        def with_user(header):
            return f"{header[0]}user = {self.users.setdefault(header[1], 1001 if header[1] == 'b.example' else next(self.numbers))}\n"

        cluster = re.sub(r"(?m)^(user|port) = .*\n", "", cluster).format().replace("warm-up =", "idle-stop = never\nwarm-up =")
        self.supervised.write("cluster.conf", self.top + re.sub(r"\[(?:share|site) (.*)\]\n", with_user, cluster))

    def reload(self, cluster):
        self.write_cluster(cluster)
        done = self.supervised.ctl("reload")
        assert done.returncode == 0, done.stderr
        return done.stdout

    def flood(self, stack, host, paths):
        """Sends the requests and reads no response. `stack` closes the connections."""
        for path in paths:
            stack.enter_context(socket.create_connection(("127.0.0.1", self.port))).sendall(
                f"GET {path} HTTP/1.1\r\nHost: {host}\r\n\r\n".encode())

    def away(self, _share):
        return pathlib.Path(self.place, "srv", "..at-nfs.away")

    def __enter__(self):
        with contextlib.ExitStack() as stack:
            stack.enter_context(self.supervised)
            stack.callback(self.print_logs)
            self.place = f"/proc/{self.supervised.main_pid()}/root"
            home, inside = (stack.enter_context(open(f"/proc/{who}/ns/net", "rb")) for who in ("thread-self", self.supervised.main_pid()))
            assert LIBC.setns(inside.fileno(), CLONE_NEWNET) == 0
            stack.callback(LIBC.setns, home.fileno(), CLONE_NEWNET)
            for name, user in self.users.items():
                self.file(name, "index.php", web_site.TELL)
                self.file(name, "name.txt", name)
                shutil.rmtree(self.path(name, ".sessions"))
                for folder in ("", ".sessions"):
                    os.chown(self.path(name, folder), user, 33)
            for name in ("nginx", "lighttpd", "wake"):
                self.supervised.wait_state(name, "ready")
            self.stack = stack.pop_all()
        return self

    def __exit__(self, *error):
        return self.stack.__exit__(*error)

    def print_logs(self):
        for name in ("nginx", "lighttpd", "wake", "page-cache", "php-cgi@a.example", "apache@a.example"):
            print(name, self.supervised.ctl("log", name, "-n", "8").stdout)


both_ways = pytest.fixture(scope="module", params=[web_site.Site, Front], ids=["direct", "front"])
