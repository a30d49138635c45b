"""A name server that is silent: pages hang in look-ups, and whoever asks what is wrong is told, by the service as it is shipped."""

import contextlib
import json
import os
import pathlib
import subprocess
import sys

import pytest

from supervised import SANITIZED, TOP, Supervised, wait_for
from three_nodes import keygen

pytestmark = pytest.mark.skipif(os.geteuid() != 0 or SANITIZED, reason="only root makes network namespaces; its cage is that of the product")

LOOPBACK = "import os, subprocess, sys; subprocess.run(['ip', 'link', 'set', 'lo', 'up'], check=True); os.execv(sys.argv[1], sys.argv[1:])"
# The first packet that comes gets lost. Each answer is told.
SERVER = """
import socket
server = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
server.bind(("127.0.0.1", 53))
server.recv(512)
while True:
    question, client = server.recvfrom(512)
    assert question[2:] == b"\\1\\0\\0\\1\\0\\0\\0\\0\\0\\0\\x09localhost\\0\\0\\1\\0\\1", question
    server.sendto(question[:2] + b"\\x81\\x83" + question[4:], client)  # there is no such name
    print("answered", flush=True)
"""


@contextlib.contextmanager
def name_server(node):
    with subprocess.Popen(["nsenter", "--net", f"--target={node.main_pid()}", sys.executable, "-c", SERVER], stdout=subprocess.PIPE) as process:
        try:
            yield process.stdout
        finally:
            process.kill()


def test_who_must_see_to_it_is_told():
    keys = keygen()
    service = pathlib.Path(TOP, "services/node/names/nameserver@.service").read_text(encoding="utf-8")
    cluster = (f"cluster = testing\nvoters = data1\nnameserver = 127.0.0.1\n[node data1]\nrole = data\naddress = 10.0.0.1/24\n"
               f"disk = serial:data\nkey = {keys['key']}\n")
    node = Supervised({"nameserver@": service}, "nameserver@%{nameservers}", namespace=True,
                      files={"cluster.conf": cluster, "node.conf": f"name = data1\nsecret-key = {keys['secret-key']}\n"})
    os.chmod(os.path.join(node.config, "node.conf"), 0o600)
    node.prefix = ["--net", sys.executable, "-c", LOOPBACK]
    with node:
        def status():
            return json.loads(node.ctl("status", "--json").stdout)

        with name_server(node) as answers:
            assert answers.readline() == b"answered\n"
            assert "ALARM" not in node.messages(), "for one packet"
        wait_for("it is silent", lambda: status()["alarm"].startswith("nameserver: 127.0.0.1 does not answer"))
        assert status()["ready"], "another node would have no better one"
        with name_server(node):
            wait_for("all is well", lambda: status()["alarm"] == "")
        assert node.status("nameserver@127.0.0.1")["denied"] == 0
