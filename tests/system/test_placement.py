"""A site ran on each php node that one of its clients was sent to, so another node added no room for sites."""

import collections
import concurrent.futures
import contextlib
import itertools
import os
import socketserver
import struct
import threading
import time

import pytest

import web_site
from front import Front, sites
from supervised import wait_for

pytestmark = web_site.pytestmark
NODES = ["127.0.0.2", "127.0.0.21", "127.0.0.24", "127.0.1.100"]
SITES = {f"s{number}": "balance = sticky" * (number % 2) for number in range(40)} | {"s4": "page-cache = 1m"}
MORE_NODES = "".join(f"[node php{number}]\nrole = php\naddress = {address}/8\nkey = none\n" for number, address in enumerate(NODES[1:], 2))
STDIN, STDOUT, END = 5, 6, 3
released = threading.Event()
fates = []  # of the next requests: each returns the response, or None to end the connection


class NamesItsNode(socketserver.StreamRequestHandler):
    """In place of a site's PHP on all nodes."""

    def handle(self):
        kind, request = None, b""
        while kind != STDIN:
            kind, length, padding = struct.unpack(">xBxxHBx", self.rfile.read(8))
            request += self.rfile.read(length + padding)
        if b"?hold" in request:
            released.wait()
        response = fates.pop(0)() if fates else b"Status: 200\r\n\r\n" + self.connection.getsockname()[0].encode()
        for kind, content in ((STDOUT, response), (END, bytes(8))) if response else ():
            self.wfile.write(struct.pack(">BBHHxx", 1, kind, 1, len(content)) + content)


@contextlib.contextmanager
def serving(node, name, address=""):
    with socketserver.ThreadingTCPServer((address, 10000 + node.users[f"{name}.example"]), NamesItsNode, False) as server:
        server.allow_reuse_address = True
        server.server_bind()
        server.server_activate()
        threading.Thread(target=server.serve_forever, args=[0.01]).start()
        try:
            yield
        finally:
            server.shutdown()


@pytest.fixture(scope="module")
def node():
    front = Front(sites(**SITES) + MORE_NODES)
    front.supervised.write("services/wake/wake.service", "start = /bin/sleep infinity\n")
    with front:
        yield front


def node_of(node, name, client=1, path="/"):
    return node.ask(path, f"{name}.example", source=f"127.9.0.{client}").body.decode()


def test_quiet_sites_have_one_node_each_and_fill_the_nodes_evenly(node):
    homes = collections.Counter()
    for name in SITES:
        with serving(node, name):
            [home] = {node_of(node, www + name, client, f"/index.php/{client}") for client in range(1, 4) for www in ("", "www.")}
        homes[home] += 1
    assert all(9 <= homes[address] <= 11 for address in NODES), homes


def test_a_node_that_refuses_costs_no_request(node):
    with serving(node, "s2"):
        other = NODES[NODES.index(node_of(node, "s2")) - 1]
    with serving(node, "s2", other):
        assert node_of(node, "s2") == other


@pytest.mark.parametrize("name", ["s2", "s4"], ids=["direct", "page-cache"])
def test_a_safe_request_is_repeated_if_its_node_has_died(node, name):
    """The test stands in for `backends`, which notes a death and then ends the connections."""
    death, numbers = node.in_run("backends/death"), itertools.count()
    death.touch()

    def dies():
        os.utime(death)

    def crashes():
        os.utime(death, (time.time() - 60,) * 2)

    def refuses():
        dies()
        return b"Status: 503\r\nSite Repeat: yes\r\n\r\nclosed"

    def status_and_runs(*first, query="", **options):
        fates[:] = [*first, lambda: b"Status: 200\r\n\r\nagain"]
        return node.ask(f"/?{next(numbers)}{query}", f"{name}.example", **options).status, len(first) + 1 - len(fates)

    with serving(node, name):
        try:
            assert status_and_runs(dies) == status_and_runs(dies, method="HEAD") == (200, 2)
            assert status_and_runs(dies, method="POST", body=b"a=1") == status_and_runs(dies, query="&_wpnonce=1") == (503, 1)
            assert status_and_runs(crashes) == status_and_runs(refuses) == (503, 1)
            assert status_and_runs(dies, dies, dies) == (503, 3 if name == "s4" else 2)
        finally:
            fates.clear()


def test_a_busy_site_spreads_and_its_neighbour_does_not(node):
    def nodes_of(name):
        return [node_of(node, name, client) for client in range(1, 30)]

    with serving(node, "s1"), serving(node, "s3"), concurrent.futures.ThreadPoolExecutor() as pool:
        try:
            for _ in range(2):
                pool.submit(node_of, node, "s1", path="/?hold")
            wait_for("all nodes", lambda: set(nodes_of("s1")) == set(NODES) or time.sleep(1))
        finally:
            released.set()
        assert nodes_of("s1") == nodes_of("s1") and len(set(nodes_of("s1"))) == len(NODES) and len(set(nodes_of("s3"))) == 1


def test_a_new_site_does_not_restart_lighttpd(node):
    before = node.in_run("lighttpd/lighttpd.conf").read_text()
    node.file("new.example", "index.php", "")
    node.reload(sites(**SITES, new="") + MORE_NODES)
    with serving(node, "new"):
        wait_for("its page", lambda: node_of(node, "new") in NODES)
    assert node.in_run("lighttpd/lighttpd.conf").read_text() == before
