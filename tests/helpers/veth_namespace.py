"""A network namespace for the workers of addresses."""

import json
import os
import shutil
import subprocess

import pytest


def can_make_namespaces():
    if shutil.which("ip") is None or os.geteuid() != 0:
        return False
    made = subprocess.run(
        ["unshare", "-n", "ip", "link", "add", "v0", "type", "veth", "peer", "name", "v1"],
        capture_output=True,
    )
    return made.returncode == 0


pytestmark = pytest.mark.skipif(
    not can_make_namespaces(), reason="needs root, iproute2 and veth interfaces"
)


class Namespace:
    """A network namespace, held by a process that sleeps in it."""

    def __init__(self):
        self.holder = subprocess.Popen(
            ["unshare", "-n", "sh", "-c", "echo made; exec sleep 600"], stdout=subprocess.PIPE
        )
        self.holder.stdout.readline()

    def command(self, words):
        return ["nsenter", f"--net=/proc/{self.holder.pid}/ns/net", *map(str, words)]

    def ip(self, *words):
        done = subprocess.run(
            self.command(["ip", *words]), capture_output=True, text=True, timeout=20
        )
        assert done.returncode == 0, done.stderr
        return done.stdout

    def addresses(self, interface, family="inet"):
        (link,) = json.loads(self.ip("-j", "addr", "show", "dev", interface))
        return {f"{a['local']}/{a['prefixlen']}" for a in link["addr_info"] if a["family"] == family}

    def setting(self, family, interface, name):
        read = self.command(["cat", f"/proc/sys/net/{family}/conf/{interface}/{name}"])
        return subprocess.run(read, capture_output=True, text=True).stdout.strip()

    def mac(self, interface):
        (link,) = json.loads(self.ip("-j", "link", "show", "dev", interface))
        return link["address"]

    def close(self):
        self.holder.kill()
        self.holder.wait()
