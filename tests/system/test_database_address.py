"""The address of a database server as it is shipped (address@), among real supervisors in network namespaces, with a small server in
MariaDB's place: what becomes of the pages that are connected when it is moved."""

import concurrent.futures
import contextlib
import os
import pathlib
import re
import signal
import socket
import sys
import time

import pytest

from lease_cluster import LeaseCluster
from supervised import DEADLINE_S, SANITIZED, Hung, wait_for
from three_nodes import keygen
from web_cluster import shipped

pytestmark = [
    pytest.mark.timed("real leases"),
    pytest.mark.skipif(os.geteuid() != 0, reason="only root makes network namespaces"),
    pytest.mark.skipif(SANITIZED, reason="holds for the product only"),
]

ADDRESS = "10.99.250.1"
SERVER = """
import os, socketserver
class Handler(socketserver.StreamRequestHandler):
    def handle(self):
        for line in self.rfile:
            self.wfile.write(os.environ["NODE"].encode() + b"\\n")
socketserver.ThreadingTCPServer.allow_reuse_address = True
socketserver.ThreadingTCPServer(("", 3306), Handler).serve_forever()
"""


class Page:
    """Of a php node's: connected until it ends, and silent between two questions."""

    def __init__(self, cluster):
        with cluster.network.enter(cluster.network.name(cluster.nodes["php1"].index)):
            self.connection = socket.create_connection((ADDRESS, 3306), DEADLINE_S)
        self.answers = self.connection.makefile("r")

    def ask(self):
        self.connection.sendall(b"?\n")
        return self.answers.readline().strip()

    def close(self):
        self.answers.close()
        self.connection.close()


def short_page(cluster):
    with contextlib.closing(Page(cluster)) as page:
        return page.ask()


@pytest.fixture
def pair(tmp_path, request):
    script = tmp_path / "server.py"
    script.write_text(SERVER)
    tmp_path.chmod(0o755)
    server = f"description = server\nkind = daemon\nstart = {sys.executable} -S {script}\nready = tcp 127.0.0.1:3306\nenvironment = NODE="
    extra = {node: {"server": server + node + "\n"} for node in ("data1", "data2")}
    options, stop_timeout = getattr(request, "param", ("", "300ms"))
    extra[None] = {"address@": shipped("address@").replace("stop-timeout = 300ms", f"stop-timeout = {stop_timeout}")}
    with LeaseCluster({"data1": "data", "data2": "data", "php1": "php"}, {"db": ("data", "data1")}, options=f"database = db\n{options}",
                      extra=extra, start="address@db", secrets=f"database-key = {keygen()['secret-key']}\n") as cluster:
        cluster.start()

        def served():
            with contextlib.suppress(OSError):
                return short_page(cluster) == "data1"
        wait_for("data1 serves", served)
        yield cluster


def test_a_page_keeps_its_connection_when_the_database_is_moved(pair):
    """It was told that the server had gone away when it had been silent for a quarter of a second."""
    with concurrent.futures.ThreadPoolExecutor(1) as pool, contextlib.closing(Page(pair)) as page:
        assert page.ask() == "data1"
        moved = pool.submit(pair.nodes["data1"].supervised.ctl, "lease", "move", "db")
        for _ in range(2):
            time.sleep(1)
            # Meanwhile others come and go.
            assert [short_page(pair), page.ask()] == ["data1", "data1"]
        page.close()
        assert moved.result().returncode == 0
    wait_for("the other one serves", lambda: short_page(pair) == "data2")


@pytest.mark.parametrize("pair", [("lease = 6s", "5s")], indirect=True)
def test_a_page_keeps_its_connection_when_process_1_is_slow_as_the_move_begins(pair):
    """Its silence for 0.1 s was taken for a lost lease."""
    def is_told_to_stop():
        pending = re.search(r"ShdPnd:\s*(\w+)", pathlib.Path(f"/proc/{keeper}/status").read_text())[1]
        return int(pending, 16) & 1 << signal.SIGTERM - 1

    data1 = pair.nodes["data1"].supervised
    keeper = data1.outside(data1.status("address@db")["pid"])
    with concurrent.futures.ThreadPoolExecutor(1) as pool, contextlib.closing(Page(pair)) as page:
        assert page.ask() == "data1"
        hung = Hung(keeper)
        moved = pool.submit(data1.ctl, "lease", "move", "db")
        wait_for("the signal", is_told_to_stop)
        data1.signal(signal.SIGSTOP)
        hung.release()
        time.sleep(0.3)
        data1.signal(signal.SIGCONT)
        time.sleep(0.5)
        assert page.ask() == "data1"
        page.close()
        assert moved.result().returncode == 0
    wait_for("the other one serves", lambda: short_page(pair) == "data2")
