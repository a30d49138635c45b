"""The machine that runs the VMs as a member of the cluster: a supervisor with the profile `host`, and the cold spare that it switches on.

It runs as whoever runs the demo. Its gossip reaches the machines through the switch (switch/datagram.h): here, machine 10.77.0.N has the
loopback address NETWORK.N, and this host 10.77.0.254 is NETWORK.254.
"""

import contextlib
import os
import re
import shutil
import signal
import socket
import subprocess

from machine import Machine
from state import DemoError, Process, boot_id, interrupts, start_time

NAME = "host"
LAST = 254  # byte of its address
PORT = 7946
OFF_SECONDS = 100  # more than its shutdown-timeout
# What only root can give: an ordinary user's processes have nobody to become.
NEEDS_ROOT = re.compile(r"(?m)^(user|group|root|scheduling|nice|memory-max|pids-max|hidden|read-only|protect-proc|private-\w+) = .*$")


def free_network(numbers):
    """"127.77.N", such that nobody has the gossip's port there."""
    for third in range(1, 255):
        with contextlib.ExitStack() as stack, contextlib.suppress(OSError):
            for number in (*numbers, LAST):
                probe = stack.enter_context(socket.socket(socket.AF_INET, socket.SOCK_DGRAM))
                probe.bind((f"127.77.{third}.{number}", PORT))
            return f"127.77.{third}"
    raise DemoError(f"--cold-spare: no free addresses in 127.77.0.0/16 for UDP port {PORT}")


class SpareProcess(Process):
    """A QEMU that somebody else started: its number is in a file that it has written itself."""

    def __init__(self, path, run, name):
        super().__init__(path)
        self.run, self.name = run, name

    def _read(self):
        with contextlib.suppress(OSError, ValueError):
            with open(self.path, encoding="ascii") as file:
                pid = int(file.read())
            with open(f"/proc/{pid}/cmdline", "rb") as file:
                words = file.read().split(b"\0")
            if os.readlink(f"/proc/{pid}/cwd") == os.path.realpath(self.run) and os.fsencode(self.name) in words:
                return {"pid": pid, "start": start_time(pid), "boot": boot_id()}
        return None


class Spare(Machine):
    """A machine that the host switches on and off."""

    def __init__(self, state, name, role, number, image, disks):
        super().__init__(state, name, role, number, image, disks)
        self.pid_file = f"{name}.qemu"
        self.process = SpareProcess(state.in_run(self.pid_file), state.run, name)

    @property
    def service(self):
        return f"spare-{self.role}@{self.name}"

    def command(self, accel):
        return super().command(accel) + ["-pidfile", self.pid_file]

    def start(self, accel):
        raise AssertionError("the host does")

    def gone(self):
        """Its sockets may be those of its next life already."""

    def file(self, accel):
        """For the worker `vm`: the program, then an argument a line, a value behind its option."""
        words = self.command(accel)
        program, env = shutil.which(words[0]), shutil.which("env")
        if not program or not env:
            raise DemoError(f"cannot run {words[0]}: not found")
        lines = [env, f"--chdir={self.state.run}", program]
        for word in words[1:]:
            if lines[-1].startswith("-") and " " not in lines[-1] and not word.startswith("-"):
                lines[-1] += " " + word
            else:
                lines.append(word)
        return "\n".join(lines) + "\n"


class Host:
    """Its supervisor, below DIR/host."""

    def __init__(self, state, build, network):
        self.state, self.network = state, network
        self.program = os.path.join(build, "supervisor")
        self.config = os.path.join(state.path, "host", "config")
        self.run = os.path.join(state.path, "host", "run")
        self.process = state.process(NAME)

    def datagrams(self, numbers):
        """The switch's option."""
        return f"--datagrams={self.network}.{LAST}:{PORT}={','.join(map(str, numbers))}"

    def write(self, name, text, mode=0o644):
        path = os.path.join(self.config, name)
        os.makedirs(os.path.dirname(path), exist_ok=True)
        with open(os.open(path + ".new", os.O_CREAT | os.O_WRONLY | os.O_TRUNC, mode), "w", encoding="utf-8") as file:
            file.write(text)
        os.replace(path + ".new", path)

    def configure(self, cluster_network, top, spare, accel):
        for name, mode in (("cluster.conf", 0o644), (NAME + ".conf", 0o600)):
            with open(os.path.join(self.state.cluster, name), encoding="utf-8") as file:
                text = file.read()
            self.write({NAME + ".conf": "node.conf"}.get(name, name), text.replace(cluster_network + ".", self.network + "."), mode)
        self.write("profiles/host.profile", f"role = host\nshutdown-timeout = 90s\nservices = log gossip {spare.service}\n")
        self.write(f"vm/{spare.name}", spare.file(accel))
        for name in ("node/log", "node/gossip", f"vm/spare-{spare.role}@") if os.geteuid() else ("node/gossip",):
            with open(os.path.join(top, "services/node", name + ".service"), encoding="utf-8") as file:
                text = file.read().replace("%{gossip-address}", f"{self.network}.{LAST}")  # the switch has this port at the other addresses
            self.write(f"services/{os.path.basename(name)}.service", NEEDS_ROOT.sub("", text) if os.geteuid() else text)

    def start(self):
        os.makedirs(os.path.dirname(self.run), exist_ok=True)
        with open(self.state.in_run("host.log"), "wb") as out, interrupts.shield():
            child = subprocess.Popen([self.program, "--profile=host", f"--config={self.config}", f"--run={self.run}"], cwd="/",
                                     stdin=subprocess.DEVNULL, stdout=out, stderr=out, start_new_session=True)
            self.process.record(child.pid)
        with contextlib.suppress(subprocess.TimeoutExpired):
            child.wait(0.5)
            self.process.forget()
            raise DemoError(f"the host's supervisor ended with exit code {child.returncode}:\n{self.said()}")

    def said(self):
        with contextlib.suppress(OSError):
            with open(self.state.in_run("host.log"), encoding="utf-8", errors="replace") as file:
                return file.read().strip()
        return ""

    def running(self):
        return self.process.pid() is not None

    def ctl(self, words):
        if not self.running():
            raise DemoError("the host's supervisor does not run: its last words are in " + self.state.in_run("host.log"))
        return subprocess.run([self.program, *words, f"--run={self.run}"], check=False).returncode

    def stop(self):
        """In order, the spare included. False if it had to be killed."""
        if not self.running():
            self.process.forget()
            return True
        self.process.send(signal.SIGTERM)
        good = self.process.wait(OFF_SECONDS)
        self.kill()
        return good

    def kill(self):
        self.process.send(signal.SIGKILL)
        self.process.wait(5)
        self.process.forget()
