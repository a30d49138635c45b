"""What shows an NFS address to the network (serve@, netns@, as they are shipped), with a plain process in its server's place.

Guards against an address that outlives its lease: one whose process hangs or is killed stays on the network, while the other data node
takes it, and clients go on with a server that may not serve them any more.
"""

import contextlib
import json
import os
import re
import subprocess
import sys

import pytest

from supervised import SANITIZED, TOP, Hung, Supervised, shipped_service, wait_for
from three_nodes import keygen

sys.path.insert(0, os.path.join(TOP, "tests", "helpers"))
from network import Network  # noqa: E402

pytestmark = [
    pytest.mark.skipif(os.geteuid() != 0, reason="only root makes network namespaces"),
    pytest.mark.skipif(SANITIZED, reason="holds for the product only"),
]

NAME = f"nfs{os.getpid()}"  # /run/netns is the machine's
SERVE = f"serve@{NAME}"


def shipped(name):
    text = shipped_service(name)
    return re.sub(r"(?m)^requires = (network.*\n)?", lambda found: "" if found[1] else found[0], text)


class Node:
    """The only one of its cluster, and so the holder of the lease."""

    def __init__(self, network):
        keys = keygen()
        cluster = (f"cluster = testing\nvoters = data1\n[node data1]\nrole = data\naddress = {network.address(0)}/16\n"
                   f"key = {keys['key']}\ndisk = serial:data\n[address {NAME}]\nrole = data\naddress = 10.99.250.1/16\nprefer = data1\n")
        services = {"gossip": shipped("gossip"), "netns@": shipped("netns@"), "serve@": shipped("serve@"),
                    "nfsd@": "start = /bin/sleep 1000\nrequires = netns@%i\nwhen = lease %i\n"}
        services["serve@"] = services["serve@"].replace("when = storage\n", "")
        self.supervised = Supervised(services, f"gossip {SERVE}", namespace=True, files={
            "cluster.conf": cluster, "node.conf": f"name = data1\nsecret-key = {keys['secret-key']}\n"})
        self.supervised.wrap = ["nsenter", f"--net=/run/netns/{network.name(0)}"]
        os.chmod(os.path.join(self.supervised.config, "node.conf"), 0o600)

    def begin(self, stack):
        self.supervised.wait_state(SERVE, "ready")
        self.space = os.open(f"/proc/{self.pid()}/ns/net", os.O_RDONLY)
        stack.callback(os.close, self.space)

    def pid(self):
        return self.supervised.outside(self.supervised.status(SERVE)["pid"])

    def is_shown(self):
        link = subprocess.run(["nsenter", f"--net=/proc/{os.getpid()}/fd/{self.space}", "ip", "-json", "link", "show", "svc0"],
                              capture_output=True, text=True, check=True).stdout
        return "UP" in json.loads(link)[0]["flags"]


@pytest.fixture
def node():
    with contextlib.ExitStack() as stack:
        made = Node(stack.enter_context(Network(1)))
        stack.enter_context(made.supervised)
        made.begin(stack)
        yield made


def test_an_address_whose_process_hangs_is_taken_away_in_its_place(node):
    assert node.is_shown()
    hung = Hung(node.pid())
    stop = node.supervised.ctl_begin("stop", SERVE)
    hung.wait()
    stop.communicate()
    assert stop.returncode == 0
    assert not node.is_shown()


def test_an_address_whose_process_was_killed_is_shown_again(node):
    node.supervised.replace(SERVE)
    assert node.is_shown()


CONNECTED = """import socket, sys, time
server = socket.create_server(("127.0.0.1", 2049))
client = socket.create_connection(("127.0.0.1", 2049))
served, _ = server.accept()
print(flush=True)
time.sleep(1000)"""


def test_a_server_that_was_only_hidden_may_answer_before_its_clients_ask_anew(node):
    """Each asked again on a new connection, and was told that the server is still at it: a kernel comes back after 15 s then."""
    said = "shown again, and announced when"
    node.supervised.replace(SERVE)
    assert said not in node.supervised.messages()
    with subprocess.Popen(["nsenter", f"--net=/proc/{os.getpid()}/fd/{node.space}", sys.executable, "-c", CONNECTED],
                          stdout=subprocess.PIPE) as server:
        try:
            assert server.stdout.readline()
            node.supervised.replace(SERVE)
            wait_for("it is announced later", lambda: said in node.supervised.messages())
        finally:
            server.kill()
