"""Three supervisors, with the gate between the web node and the php nodes."""

import contextlib
import ctypes
import json
import os
import pathlib
import random
import re
import signal
import socket
import struct
import subprocess

import pytest

from supervised import BINARY, SANITIZED, Supervised, shipped_service, wait_for

SO_ATTACH_FILTER, SO_DETACH_FILTER = 26, 27

NAMES = ["php1", "php2", "web1", "data1"]
ROLES = {"php1": "php", "php2": "php", "web1": "web", "data1": "data"}

DUTY = ("description = what makes it ready, while there is such a file\nstart = /bin/sleep 600\n"
        "ready = command /usr/bin/test -e @RUN@-fit\nstart-timeout = none\n")


def has_gate():
    """Root, and a cgroup2 that is ours to attach to."""
    return os.geteuid() == 0 and any(os.access(f"{place}/cgroup.procs", os.W_OK)
                                     for place in ("/sys/fs/cgroup", "/sys/fs/cgroup/unified"))


pytestmark = [
    pytest.mark.timed("real heartbeats, which a stall makes late"),
    pytest.mark.skipif(not has_gate(), reason="needs root and a cgroup2"),
    pytest.mark.skipif(SANITIZED, reason="holds for the product only"),
]


def keygen():
    out = subprocess.run([BINARY, "keygen"], capture_output=True, text=True, check=True).stdout
    return dict(line.split(" = ") for line in out.splitlines() if " = " in line)


class Site:
    def __init__(self, stack, directory):
        self.stack, self.directory = stack, directory
        self.keys = {name: keygen() for name in NAMES}
        self.port, self.net = random.randrange(20000, 30000), random.randrange(16, 250)
        self.running, self.sockets = {}, {}
        for name in ("php1", "php2"):
            # Nobody accepts: whoever connects stays in the queue, some hundred in a test.
            self.sockets[name] = stack.enter_context(socket.create_server((self.address(name), self.port), backlog=4096))

    def address(self, name):
        return f"127.81.{self.net}.{NAMES.index(name) + 1}"

    def cluster_file(self, port=None):
        lines = ["cluster = testing", f"gossip-port = {self.port + 1}", "voters = php1 php2 web1"]
        for name in NAMES:
            lines += [f"[node {name}]", f"role = {ROLES[name]}", f"address = {self.address(name)}/8",
                      f"key = {self.keys[name]['key']}"]
        lines.append("disk = serial:data")  # of the last one, which no cluster can do without; it never runs
        lines += ["[address nfs]", "role = data", f"address = 127.81.{self.net}.9/8", "prefer = data1",
                  "[share a.example]", "address = nfs", f"port = {port or self.port}"]
        return "\n".join(lines) + "\n"

    def start(self, name, start, services=None):
        without = {"gossip": "", "backends": ""}
        for service in without:
            shipped = shipped_service(service)
            # The machine's network and modules are not ours to set up here.
            without[service] = re.sub(r"(?m)^requires = network.*\n", "", shipped)
        files = {"cluster.conf": self.cluster_file(),
                 "node.conf": f"name = {name}\nsecret-key = {self.keys[name]['secret-key']}\n"}
        supervised = Supervised({**without, **(services or {})}, start, files=files)
        os.chmod(os.path.join(supervised.config, "node.conf"), 0o600)
        self.running[name] = self.stack.enter_context(supervised)
        return self.running[name]

    def die(self, name, silent=True):
        """All its processes at once. Its kernel is silent as well, as far as one can tell from outside, or goes on answering."""
        supervised = self.running.pop(name)
        if silent:
            self.silence(name)
        processes = supervised.processes()
        supervised.signal(signal.SIGKILL)
        supervised.process.wait()
        for pid in processes:
            with contextlib.suppress(ProcessLookupError):
                os.kill(int(pid), signal.SIGKILL)

    def silence(self, name):
        """Whoever asks for a connection hears nothing: the kernel drops the packet (BPF: return 0)."""
        drop = ctypes.create_string_buffer(struct.pack("HBBI", 0x06, 0, 0, 0))
        self.sockets[name].setsockopt(socket.SOL_SOCKET, SO_ATTACH_FILTER, struct.pack("HP", 1, ctypes.addressof(drop)))

    def revive(self, name):
        self.sockets[name].setsockopt(socket.SOL_SOCKET, SO_DETACH_FILTER, 0)

    def seen(self):
        """Who answers a program of web1 that asks php1, and php2, and what became of its connection to php2."""
        try:
            return (self.directory / "seen").read_text(encoding="ascii").split()
        except FileNotFoundError:
            return None

    def until(self, *wanted):
        try:
            wait_for(f"web1's programs see {wanted}", lambda: self.seen() == list(wanted))
        except AssertionError as error:
            raise AssertionError(f"{error}; they see {self.seen()}") from None

    def fit(self, name, fit=True):
        """The node is ready, or not any more."""
        path = pathlib.Path(self.running[name].run + "-fit")
        if fit:
            path.touch()
        else:
            path.unlink()
            self.running[name].ctl("restart", "duty", "--no-wait")

    def knows(self):
        """The php nodes that web1 knows to be alive and ready."""
        members = json.loads(self.running["web1"].ctl("members", "--json").stdout)
        return [member["name"] for member in members if member["role"] == "php" and member["state"] == "alive" and member["ready"]]
