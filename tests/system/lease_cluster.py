"""Real supervisors with their gossip processes, each in a network namespace of its own on one bridge, or all on loopback
addresses; services of theirs run under leases, and write down when they do.

Whatever runs under a lease adds the time (CLOCK_MONOTONIC, which all share) to a file of its node every few
milliseconds: runs() has the intervals, and disjoint() checks that no two nodes ever ran at once.
"""

import contextlib
import os
import pathlib
import random
import re
import signal
import sys
import time

from supervised import TOP, Supervised, wait_for
from three_nodes import keygen

sys.path.insert(0, os.path.join(TOP, "tests", "helpers"))
from network import Network  # noqa: E402

TICK_S = 0.01
WRITER = """
import os, time
fd = os.open("@FILE@", os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o644)
os.write(fd, b"begin %d\\n" % time.monotonic_ns())
while True:
    os.write(fd, b"%d\\n" % time.monotonic_ns())
    time.sleep(@TICK@)
"""


class Node:
    def __init__(self, cluster, index, name, role):
        self.cluster, self.index, self.name, self.role = cluster, index, name, role
        self.keys = keygen()
        self.supervised = None
        self.stack = None

    @property
    def alive(self):
        return self.supervised is not None

    def ctl(self, *arguments):
        return self.supervised.ctl(*arguments)

    def gossip_pid(self):
        return self.supervised.outside(self.supervised.wait_state("gossip", "ready")["pid"])

    def runs_under(self, lease):
        return self.supervised.state(f"under-{lease}") == "ready"


class LeaseCluster:
    """nodes: {name: role}; leases: {name: (role, prefer or None)}; extra services: {node name or None for all: {file: text}}."""

    def __init__(self, nodes, leases, voters=None, options="", extra=None, start="", secrets=""):
        self.network = Network(len(nodes))
        self.nodes = {name: Node(self, i, name, role) for i, (name, role) in enumerate(nodes.items())}
        self.leases, self.voters = leases, voters or list(nodes)
        self.options, self.extra, self.start_more = options, extra or {}, start
        self.secrets = secrets  # more lines of each node.conf
        self.wrap = []  # a program that runs in each node's namespaces, and executes its arguments
        self.port = random.randrange(20000, 30000)
        self.stack = contextlib.ExitStack()

    def __enter__(self):
        self.stack.enter_context(self.network)
        self.directory = pathlib.Path(self.stack.enter_context(contextlib.closing(Directory())).path)
        return self

    def __exit__(self, *error):
        for node in self.nodes.values():
            if node.alive:
                self.kill(node.name)
        self.stack.__exit__(*error)

    def cluster_file(self):
        lines = ["cluster = testing", f"gossip-port = {self.port}", f"voters = {' '.join(self.voters)}", self.options]
        for node in self.nodes.values():
            lines += [f"[node {node.name}]", f"role = {node.role}", f"address = {self.network.address(node.index)}/16",
                      f"key = {node.keys['key']}"]
            if node.role == "data":
                lines.append("disk = serial:data")
        for i, (name, (role, prefer)) in enumerate(self.leases.items()):
            lines += [f"[address {name}]", f"role = {role}", f"address = 10.99.250.{i + 1}/16"]
            if prefer:
                lines.append(f"prefer = {prefer}")
        return "\n".join(lines) + "\n"

    def file_of(self, name, lease):
        return self.directory / f"{name}-{lease}"

    def services(self, node):
        shipped = pathlib.Path(TOP, "services/node/node/gossip.service").read_text(encoding="utf-8")
        # All of it but the machine's network, which is not ours to set up here.
        services = {"gossip": re.sub(r"(?m)^requires = network\n", "", shipped)}
        for lease, (role, _) in self.leases.items():
            if role != node.role:
                continue
            script = self.directory / f"write-{node.name}-{lease}.py"
            script.write_text(WRITER.replace("@FILE@", str(self.file_of(node.name, lease)))
                              .replace("@TICK@", str(TICK_S)))
            services[f"under-{lease}"] = (f"description = under the lease\nkind = daemon\nwhen = lease {lease}\n"
                                          f"start = {sys.executable} -S {script}\nready = now\n")
        services.update(self.extra.get(None, {}))
        services.update(self.extra.get(node.name, {}))
        return services

    def start(self, *names):
        for name in names or self.nodes:
            node = self.nodes[name]
            services = self.services(node)
            files = {"cluster.conf": self.cluster_file(),
                     "node.conf": f"name = {name}\nsecret-key = {node.keys['secret-key']}\n{self.secrets}"}
            names = " ".join(name for name in services if not name.endswith("@"))
            node.supervised = Supervised(services, f"{names} {self.start_more}", namespace=True, files=files)
            # It goes before all others, as on a machine of its own.
            node.supervised.wrap = ["nice", "-n", "-20", "nsenter", f"--net=/run/netns/{self.network.name(node.index)}", *self.wrap]
            os.chmod(os.path.join(node.supervised.config, "node.conf"), 0o600)
            os.utime(os.path.join(node.supervised.config, "cluster.conf"), (1, 1))  # as from a disk that was made long ago
            node.stack = contextlib.ExitStack()
            node.stack.enter_context(node.supervised)

    # --- troubles

    def kill(self, name):
        """As a machine that loses its power: all of it at once, and nothing is said."""
        node = self.nodes[name]
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # it may have reset itself, and the others are to end all the same
            os.kill(node.supervised.main_pid(), signal.SIGKILL)
        node.supervised.process.wait()
        node.stack.close()
        node.supervised = None

    def stop(self, name):
        """In good order."""
        node = self.nodes[name]
        node.stack.close()
        node.supervised = None

    def freeze(self, name):
        node = self.nodes[name]
        for pid in [node.supervised.main_pid(), *node.supervised.processes()]:
            os.kill(pid, signal.SIGSTOP)

    def thaw(self, name):
        """The supervisor gets the processor first: what a service may do between its waking and its end, no supervisor
        can prevent."""
        node = self.nodes[name]
        pids = [node.supervised.main_pid(), *node.supervised.processes()]
        gossip = node.gossip_pid_before
        os.kill(pids[0], signal.SIGCONT)
        os.kill(gossip, signal.SIGCONT)
        wait_for(f"{name} lets go", lambda: not any(node.runs_under(lease) for lease, (role, _) in self.leases.items()
                                                    if role == node.role))
        for pid in pids[1:]:
            with contextlib.suppress(ProcessLookupError):
                os.kill(pid, signal.SIGCONT)

    def cut(self, name, cut=True):
        self.network.cut(self.nodes[name].index, cut)

    # --- what is seen

    def ticks(self, name, lease):
        """[(first, last)] of each run on that node, nanoseconds."""
        path = self.file_of(name, lease)
        runs = []
        for line in path.read_text().splitlines() if path.exists() else []:
            words = line.split()
            if words[0] == "begin":
                runs.append([int(words[1]), int(words[1])])
            elif line:
                runs[-1][1] = int(words[0])
        return [tuple(run) for run in runs]

    def runs(self, lease):
        return sorted((first, last, name) for name in self.nodes for first, last in self.ticks(name, lease))

    def disjoint(self, lease):
        runs = self.runs(lease)
        for (_, end, one), (begin, _, other) in zip(runs, runs[1:]):
            assert one == other or end < begin, f"{one} and {other} both ran: {(end - begin) / 1e6:.1f} ms: {runs}"
        return runs

    def holder(self, lease):
        """Who runs under it now: has written within a moment."""
        now = time.monotonic_ns()
        running = [name for name in self.nodes
                   if (ticks := self.ticks(name, lease)) and now - ticks[-1][1] < 20 * TICK_S * 1e9]
        return running[0] if len(running) == 1 else None

    def wait_holder(self, lease, among=None):
        def held():
            name = self.holder(lease)
            return name if name and (among is None or name in among) else None
        return wait_for(f"somebody of {among or 'all'} holds {lease}", held)


class Directory:
    def __init__(self):
        import tempfile
        self.temporary = tempfile.TemporaryDirectory(prefix="leases-")
        self.path = self.temporary.name
        os.chmod(self.path, 0o777)

    def close(self):
        self.temporary.cleanup()
