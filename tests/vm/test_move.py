"""A site moves from the six VMs to a cluster of processes, and back, while a client writes.

tests/system/test_site_move.py has no NFS, where a php node may hold a write that the data nodes have not seen.
"""

import concurrent.futures
import contextlib
import fcntl
import http.client
import itertools
import json
import os
import pathlib
import re
import socket
import sys
import threading

from nodes import TOP, recipe, wait_for
from outside_world import pass_on
from reused import OUTSIDE, SOCKETS

sys.path.append(os.path.join(TOP, "tests", "system"))
import process_cluster  # noqa: E402
import unpacked  # noqa: E402
from two_clusters import One  # noqa: E402

SITE = "moved.example"
PAGE = """<?php $db = new mysqli(getenv('DB_HOST'), getenv('DB_USER'), getenv('DB_PASSWORD'), getenv('DB_NAME'));
$db->query('CREATE TABLE IF NOT EXISTS posts (n INT PRIMARY KEY)');
if (!$n = (int)$_GET['n'])
    exit(json_encode([array_column($db->query('SELECT n FROM posts')->fetch_all(), 0), file('posts.txt', FILE_IGNORE_NEW_LINES)]));
if ($db->query("INSERT INTO posts VALUES ($n)") && file_put_contents('posts.txt', "$n\\n", FILE_APPEND | LOCK_EX))
    echo 'saved ', getenv('DB_HOST'), ' ', $_SERVER['REMOTE_ADDR'];"""


@contextlib.contextmanager
def relay(listener, connect):
    def accept():
        with contextlib.suppress(OSError):
            while inner := listener.accept()[0]:
                with contextlib.suppress(OSError):
                    outer = connect()
                    for ends in ((inner, outer), (outer, inner)):
                        threading.Thread(target=pass_on, args=ends, daemon=True).start()

    with listener:
        threading.Thread(target=accept, daemon=True).start()
        try:
            yield
        finally:
            listener.shutdown(socket.SHUT_RDWR)


@contextlib.contextmanager
def second_cluster(vms, home):
    """This thread is in its network. Relays lead from there to the VMs' ports, and from the VMs to its web node."""
    folder = pathlib.Path(vms.state.cluster, "supervisor/clusters/demo")
    ports = [vms.port, *map(int, re.findall(r"Port (\d+)", (folder / "ssh_config").read_text()))]
    ways = {("127.0.0.1", port): port for port in ports} | {(process_cluster.OUTSIDE, 443): vms.port + recipe.HTTPS_ABOVE}
    with contextlib.ExitStack() as stack:
        host = stack.enter_context(concurrent.futures.ThreadPoolExecutor(1))
        host.submit(int).result()  # its thread starts in the host's network
        stack.enter_context(unpacked.mounted())
        one = One(home)
        one.options += "front-proxy = yes\n"
        stack.enter_context(one)
        one.start()
        one.wait_ready()
        one.connect()
        one.add_database_address()
        for name in ("data1", "data2"):  # as an NFS server would
            serving = stack.enter_context(open(f"{one.nodes[name].supervised.run}/cluster/serving@nfs", "w", buffering=1))
            serving.write("1\n")
            fcntl.lockf(serving, fcntl.LOCK_EX)
        (home / ".config/supervisor/clusters/demo").symlink_to(folder)
        for address, port in ways.items():
            stack.enter_context(relay(socket.create_server(address), lambda port=port: host.submit(
                socket.create_connection, ("127.0.0.1", port)).result()))
        SOCKETS[443].unlink(missing_ok=True)
        stack.enter_context(relay(socket.create_server(str(SOCKETS[443]), family=socket.AF_UNIX),
                                  lambda: socket.create_connection((one.address("web1"), 443))))
        yield one


class Author(threading.Thread):
    def __init__(self, cluster):
        super().__init__()
        self.cluster, self.saved, self.ends = cluster, [], threading.Event()

    def run(self):
        for number in itertools.count(1):
            if self.ends.wait(0.5):
                return
            with contextlib.suppress(OSError, http.client.HTTPException):
                if (text := self.cluster.get(f"/post.php?n={number}", SITE)[1]).startswith("saved "):
                    self.saved.append((number, *text.split()[1:]))

    def next_post(self):
        """Its database server and its client's address."""
        count = len(self.saved) + 1  # one may be on its way
        return wait_for("a post", lambda: self.saved[count:], 300)[0][1:]


def test_a_site_moves_out_and_back_and_loses_no_write(reused, tmp_path, measured):
    def move(source, target, via):
        [report] = json.loads(one.type(f"supervisor -H {source} site move {SITE} --to {target} --via={via} --yes --json"))
        measured(f"pause of the move to {target}, s", report["pause_seconds"])

    reused.demo("client", "site", "add", SITE, "database=yes", "quota=", "--yes")
    wait_for("its directory", lambda: reused.send("data1", SITE, {"post.php": PAGE.encode()}))
    author = Author(reused)
    with second_cluster(reused, tmp_path) as one:
        author.start()
        try:
            home, client = author.next_post()
            move("demo", "one", OUTSIDE)
            away, forwarded_client = author.next_post()
            assert away != home and forwarded_client == client
            move("one", "demo", process_cluster.OUTSIDE)
            assert author.next_post() == (home, client)
        finally:
            author.ends.set()
            author.join()
        assert [server for server, _ in itertools.groupby(post[1] for post in author.saved)] == [home, away, home]
        for stored in json.loads(one.get(SITE, "/post.php?n=0")[1]):
            assert {post[0] for post in author.saved} <= set(map(int, stored))
