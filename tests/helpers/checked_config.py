"""A configuration directory for `supervisor check`."""

import os
import subprocess

import pytest

BIN = os.environ.get("SUPERVISOR_BIN", "build/supervisor")

NODES = [
    ("data1", "data", 11, "disk = serial:data"),
    ("data2", "data", 12, "disk = serial:data"),
    ("php1", "php", 21, "cache = serial:cache"),
    ("php2", "php", 22, "cache = serial:cache"),
    ("web1", "web", 31, ""),
    ("web2", "web", 32, ""),
]
ADDRESSES = """
[address web]
address = 10.77.0.100/24
role = web
prefer = web1
[address nfs-a]
address = 10.77.0.101/24
role = data
prefer = data1
[address nfs-b]
address = 10.77.0.102/24
role = data
prefer = data2
[share a.example]
address = nfs-a
user = 1001
[share b.example]
address = nfs-b
user = 1002
"""


def run(*arguments):
    return subprocess.run([BIN, *map(str, arguments)], capture_output=True, text=True, timeout=60)


def keygen():
    out = run("keygen").stdout
    return dict(line.split(" = ") for line in out.splitlines())


@pytest.fixture
def directory(tmp_path):
    """A configuration directory with the demo's cluster, this node being php1."""
    text = "cluster = demo\nvoters = data1 data2 php1 php2 web1\nphp-version = 8.4\n"
    for name, role, octet, more in NODES:
        keys = keygen()
        text += f"[node {name}]\nrole = {role}\naddress = 10.77.0.{octet}/24\nkey = {keys['key']}\n{more}\n"
        if name == "php1":
            node = tmp_path / "node.conf"
            node.write_text(f"name = {name}\nsecret-key = {keys['secret-key']}\n")
            node.chmod(0o600)
    (tmp_path / "cluster.conf").write_text(text + ADDRESSES)
    (tmp_path / "passwd").write_text(
        "".join(f"{n}:x:{i}:{i}::/:/bin/false\n" for n, i in
                [("root", 0), ("www-data", 33), ("php", 800), ("gossip", 801), ("log", 802)]))
    (tmp_path / "group").write_text(
        "".join(f"{n}:x:{i}:\n" for n, i in
                [("root", 0), ("www-data", 33), ("php", 800), ("gossip", 801), ("log", 802)]))
    return tmp_path
