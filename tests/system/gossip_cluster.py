"""Real gossip processes over loopback addresses; this module plays the supervising process of each."""

import base64
import contextlib
import os
import pathlib
import random
import select
import signal
import socket
import struct
import subprocess
import time

from supervised import DEADLINE_S

TOP = pathlib.Path(__file__).resolve().parents[2]
BINARY = pathlib.Path(os.environ.get("SUPERVISOR_BIN", TOP / "build/supervisor"))

# src/cluster/state.h
MAGIC = 0x73743032
SETUP, NODE, CLUSTER = 1, 2, 3
NOBODY = 0xFFFF
STATES = ["unknown", "alive", "suspect", "dead", "left"]
DROPS = ["short", "magic", "source", "flood", "replay", "boot", "seal", "content", "send", "conflict", "kernel"]
CONFLICTS = ["", "twins", "clones", "elsewhere"]
LEASES = 16


class Reader:
    """The fields of a struct, one after the other."""

    def __init__(self, data):
        self.data, self.at = data, 0

    def take(self, form):
        values = struct.unpack_from("=" + form, self.data, self.at)
        self.at += struct.calcsize("=" + form)
        return values if len(values) != 1 else values[0]

    def named(self, form, names):
        return dict(zip(names.split(), self.take(form)))


def read_member(reader):
    name, revoked = reader.take("32s36xB3x")
    member = {"name": name.rstrip(b"\0").decode(), "revoked": revoked, "leases": reader.take(f"{LEASES}B")}
    member |= reader.named("4B3H6x4IQ128s", "state ready conflict tags_bytes services services_ready services_failed generation incarnation"
                                            " elsewhere tags_hash boot tags")
    member["state"], member["conflict"] = STATES[member["state"]], CONFLICTS[member["conflict"]]
    member["tags"] = member["tags"][:member.pop("tags_bytes")]
    return member, reader.named("BBH3I3Q", "version session loss rtt_us rtt_min_us rtt_last_us sent received missed")


def read_cluster(data):
    reader = Reader(data)
    state = reader.named("IHHQQQ", "magic kind reserved setup answered changes")
    assert (state["magic"], state["kind"]) == (MAGIC, CLUSTER)
    state["wished"] = reader.take("IHH4x")
    state |= reader.named("HHB7x", "self nodes leases")
    state["answers"] = [reader.take("II") for _ in range(8)]
    state["progress"] = reader.named("8QIBB2x", "ticks late in out bytes_in bytes_out suspicions objections health locked realtime")
    state["progress"]["dropped"] = dict(zip(DROPS, reader.take("11Q")))
    reader.take("512x")  # no data nodes
    state["lease"] = [reader.named("32sHH4BI4xQQ", "name holder heir state yes held vacated serial until_ms holder_until_ms")
                      for _ in range(LEASES)][:state["leases"]]
    state["member"] = [read_member(reader) for _ in range(state["nodes"])]
    assert reader.at == len(data)
    return state


# It is a real-time process on a machine, too (services/node/node/gossip.service): who gets no processor for half a second is a suspect.
FIRST = ["chrt", "--fifo", "1"]
if subprocess.run([*FIRST, "true"], capture_output=True, check=False).returncode != 0:
    FIRST = []


@contextlib.contextmanager
def urgent():
    """What the supervising process does without delay: on a machine it goes before others, too."""
    before = os.sched_getscheduler(0)
    if FIRST:
        os.sched_setscheduler(0, os.SCHED_FIFO, os.sched_param(1))
    try:
        yield
    finally:
        if FIRST:
            os.sched_setscheduler(0, before, os.sched_param(1 if before == os.SCHED_FIFO else 0))


def keygen():
    out = subprocess.run([BINARY, "keygen"], capture_output=True, text=True, check=True).stdout
    pairs = dict(line.split(" = ") for line in out.splitlines() if " = " in line)
    return base64.b64decode(pairs["secret-key"]), base64.b64decode(pairs["key"])


class Node:
    """A name, an address and a key pair; a process only while started."""

    def __init__(self, index, name, address, port):
        self.index, self.name, self.address, self.port = index, name, address, port
        self.secret, public = keygen()
        self.publics = [public]
        self.socket = None
        self.boot = 0
        self.process = self.channel = None
        self.members, self.peers, self.history, self.conflicts = {}, {}, [], []
        self.progress, self.tags, self.operates = None, b"", False
        self.wished, self.answers = [], []
        self.hold, self.lease, self.in_use, self.eligible = None, None, False, True
        self.setup, self.last = 0, None  # number of the last setup; the state that was shown last, as it came
        self.said = {}

    def open(self):
        self.socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.socket.bind((self.address, self.port))
        self.socket.setblocking(False)

    def state(self, index):
        member = self.members.get(index)
        return member["state"] if member else None

    def show(self, **said):
        """How the node is, as its supervising process shows it: ready, services, up, failed, leaving, asked, wish."""
        self.said |= said
        get = lambda name: self.said.get(name, 0)  # noqa: E731
        seen = self.hold["serial"] if self.hold else 0
        self.channel.send(struct.pack("=IHHQQ4B3H2x16x", MAGIC, NODE, 0, self.setup, get("asked"), get("ready"), 0, 0, get("leaving"),
                                      get("services"), get("up"), get("failed")) +
                          struct.pack("=IHHHH32x", *self.said.get("wish", (0, 0, 0, 0, 0))) +
                          struct.pack("=BB2xI", self.eligible, self.in_use, seen).ljust(8 * LEASES, b"\0"))

    def wish(self, kind, node=0, lease=0, to=0, serial=None):
        self.show(wish=(serial or self.said.get("wish", (0,))[0] + 1, kind, node, lease, to))

    def take(self, data):
        state, before = read_cluster(data), self.last and read_cluster(self.last)
        self.last, self.progress = data, state["progress"] | {"answered": state["answered"], "changes": state["changes"]}
        if state["setup"] != self.setup:
            return
        for index, (member, peer) in enumerate(state["member"]):
            if self.state(index) != member["state"]:
                self.history.append((index, member["state"]))
            if self.members.get(index, member)["conflict"] != member["conflict"]:
                self.conflicts.append((index, member["conflict"]))
            self.members[index], self.peers[index] = member, peer
        if state["wished"][0] and state["wished"] != (before and before["wished"]):
            self.wished.append(state["wished"])
        self.answers += [answer for answer in state["answers"] if answer[0] and not (before and answer in before["answers"])]
        if state["lease"]:
            self.take_lease(state["lease"][0], [member["leases"][0] for member in self.members.values()])

    def take_lease(self, lease, nodes):
        """What runs under the lease starts and stops at once."""
        self.lease = {"holder": lease["holder"], "heir": lease["heir"], "state": lease["state"], "nodes": nodes}
        seen, self.hold = self.hold, {key: lease[key] for key in ("held", "serial", "until_ms")}
        if not seen or seen["serial"] != self.hold["serial"]:
            self.in_use = bool(self.hold["held"])
            self.show()


class Cluster:
    """With leases = 1 all nodes vote about one lease, which the first one is preferred for."""

    grant_ms = 1000

    def __init__(self, count, leases=0):
        self.nodes, self.leases = [], leases
        for _ in range(50):
            port, net = random.randrange(20000, 30000), random.randrange(16, 250)
            try:
                nodes = [Node(i, f"node{i}", f"127.77.{net}.{i + 1}", port) for i in range(count)]
                for node in nodes:
                    node.open()
            except OSError:
                continue
            self.nodes = nodes
            return
        raise RuntimeError("no free addresses")

    def __enter__(self):
        return self

    def __exit__(self, *_):
        for node in self.nodes:
            self.kill(node)
            node.socket.close()

    def setup(self, node, secret=None):
        """The cluster file, as the node's supervising process shows it."""
        node.setup += 1
        lease = struct.pack("=32s32sHHI", b"address", b"test", 0, 0, 0) if self.leases else b""
        nodes = [struct.pack("=32s32s64s4s4xHBBBB2x", other.name.encode(), b"test", b"".join(other.publics), socket.inet_aton(other.address),
                             other.port, len(other.publics), self.leases, 0, other.operates) for other in self.nodes]
        return struct.pack("=IHHQQHHBB2x32s32s128s", MAGIC, SETUP, 0, node.setup, node.boot, node.index, len(self.nodes), self.leases,
                           len(node.tags), b"testing", secret or node.secret, node.tags) + \
            struct.pack("=16I", self.grant_ms, self.grant_ms * 4 // 5, 250, 100, 300, 100, 300, 500, *[0] * 8) + \
            lease.ljust(72 * LEASES, b"\0") + b"".join(nodes)

    def configure(self, node):
        node.channel.send(self.setup(node))
        node.show()

    def start(self, node, new_boot=True, configure=True, known=b"", prefix=()):
        if new_boot:
            node.boot = random.getrandbits(64) | 1
        ours, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        node.members, node.peers, node.history, node.conflicts = {}, {}, [], []
        node.progress, node.hold, node.lease, node.last = None, None, None, None
        node.said.pop("leaving", None)
        ours.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 1 << 20)
        node.channel = ours

        def hand_over():
            os.dup2(theirs.fileno(), 3)

        node.process = subprocess.Popen([*FIRST, *prefix, BINARY, "worker", "gossip"], stdin=node.socket,
                                        stderr=subprocess.PIPE, close_fds=False,
                                        preexec_fn=hand_over, text=True)
        theirs.close()
        ours.setblocking(False)
        if known:
            ours.send(known)
        if configure:
            self.configure(node)

    def start_all(self):
        for node in self.nodes:
            self.start(node)

    def kill(self, node):
        if node.process is None:
            return
        node.process.send_signal(signal.SIGKILL)
        node.process.wait()
        node.process.stderr.close()
        node.channel.close()
        node.process = node.channel = None

    def pump(self, seconds):
        """Takes in what the processes say for at most that long, or until something came."""
        channels = {node.channel: node for node in self.nodes if node.channel}
        ready, _, _ = select.select(list(channels), [], [], seconds)
        for channel in ready:
            try:
                while data := channel.recv(1 << 16):
                    channels[channel].take(data)
            except BlockingIOError:
                pass
            except ConnectionResetError:
                data = b""
            if not data:
                raise AssertionError(f"{channels[channel].name} ended: "
                                     f"{channels[channel].process.communicate()[1]}")

    def run(self, seconds):
        end = time.monotonic() + seconds
        while (rest := end - time.monotonic()) > 0:
            self.pump(rest)

    def run_blind(self, seconds):
        time.sleep(seconds)

    def until(self, condition, seconds=DEADLINE_S):
        """Seconds that it took. Mostly under one; on a machine where each of these processes gets its turn late, all take the others' silence
        for their own fault, and wait."""
        start = time.monotonic()
        while not condition():
            rest = start + seconds - time.monotonic()
            assert rest > 0, "not within %s s: %s" % (
                seconds, {n.name: {i: m["state"] for i, m in n.members.items()} for n in self.nodes})
            self.pump(min(rest, 0.2))
        return time.monotonic() - start

    def ask(self, node):
        """Its counters, and what it knows of the way to each."""
        asked = node.said.get("asked", 0) + 1
        node.show(asked=asked)
        self.until(lambda: node.progress and node.progress["answered"] == asked)
        return node.progress

    def restart(self, node):
        """Another process for the same boot, that is shown what the one before knew."""
        with urgent():
            known = node.last
            self.kill(node)
            self.start(node, new_boot=False, known=known)

    def running(self):
        return [node for node in self.nodes if node.process]

    def all_see(self, subject, state):
        return all(node.state(subject.index) == state for node in self.running()
                   if node is not subject)

    def all_alive(self):
        return all(self.all_see(node, "alive") for node in self.running())
