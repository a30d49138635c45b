"""A site that connects to a server again and again leaves a port in TIME_WAIT each time. No limit of sockets counts those.

After 28,232 connections in a minute, no site of the node could connect to that server: the database, for example.
"""

import pathlib
import re
import subprocess
import sys

from supervised import TOP
from veth_namespace import pytestmark  # noqa: F401

# With a tenth of the ports and of the limit, so that a slow machine gets there within the minute too.
CONNECT = """
import pathlib, socket, subprocess, sys
subprocess.run("ip link set lo up && ip address add 192.0.2.1/32 dev lo", shell=True, check=True)
for name, value in {"ip_local_port_range": "32768 35590", "tcp_tw_reuse": 0, "tcp_max_tw_buckets": int(sys.argv[1]) // 10}.items():
    pathlib.Path("/proc/sys/net/ipv4", name).write_text(str(value))
with socket.create_server(("192.0.2.1", 3306)) as server:
    for _ in range(3000):
        socket.create_connection(("192.0.2.1", 3306)).close()
        server.accept()[0].close()
"""


def connect_often(limit):
    return subprocess.run(["unshare", "--net", sys.executable, "-c", CONNECT, limit], capture_output=True, text=True, check=False)


def test_closed_connections_leave_ports_for_new_ones():
    profile = pathlib.Path(TOP, "profiles/php.profile").read_text(encoding="utf-8")
    assert "Cannot assign requested address" in connect_often("65536").stderr  # the default with 16 GiB
    assert connect_often(re.search(r"tcp_max_tw_buckets=(\d+)", profile)[1]).stderr == ""
