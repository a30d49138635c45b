"""The demo's Ethernet switch: a real process, real sockets, and a machine's end of each port in Python."""

import contextlib
import itertools
import json
import os
import pathlib
import select
import signal
import socket
import struct
import subprocess
import sys
import threading
import time
import urllib.request

import pytest

TOP = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(TOP / "tests/helpers"))

from supervised import SANITIZED, free_port  # pylint: disable=wrong-import-position
from ethernet import BROADCAST, Guest, TinyHost, checksum, frame, mac  # pylint: disable=wrong-import-position

BUILD = pathlib.Path(os.environ.get("BUILD", TOP / "build"))
FRAME_MAX = 65550

pytestmark = pytest.mark.skipif(SANITIZED, reason="no part of the program; once is enough")


def until(predicate, seconds=30.0):
    """The switch answers commands before or after it has read what a port sent."""
    deadline = time.monotonic() + seconds
    while not predicate():
        assert time.monotonic() < deadline, "waited in vain"
        time.sleep(0.01)


class Switch:
    def __init__(self, program, directory, options=(), ports=("a", "b", "c")):
        self.directory = directory
        self.process = subprocess.Popen(
            [program, *options, str(directory), *ports],
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
        )
        self.ready = self.process.stdout.readline() == "ready\n"

    def guests(self, *names):
        return [Guest(f"{self.directory}/{name}.port", 1 + "abc".index(name)) for name in names]

    def connect(self):
        sock = socket.socket(socket.AF_UNIX)
        sock.settimeout(60)
        sock.connect(f"{self.directory}/switch.ctl")
        return sock

    def ask(self, line):
        with self.connect() as sock, sock.makefile("rw") as lines:
            lines.write(line + "\n")
            lines.flush()
            return json.loads(lines.readline())

    def do(self, line):
        answer = self.ask(line)
        assert answer["ok"], answer

    def stats(self, port):
        return next(p for p in self.ask("stats")["ports"] if p["name"] == port)

    def wait_connected(self, *names):
        """A connection is taken when the switch comes to it, not when connect(2) returns."""
        until(lambda: all(p["connected"] for p in self.ask("status")["ports"] if p["name"] in names))

    def end(self):
        self.process.send_signal(signal.SIGTERM)
        _, errors = self.process.communicate(timeout=60)
        return self.process.returncode, errors


@pytest.fixture(scope="module")
def program(tmp_path_factory):
    out = BUILD / "test-switch"
    done = subprocess.run(
        ["make", "-s", "-C", str(TOP / "image/demo/switch"), f"OUT={out}", "SANITIZE=1"],
        capture_output=True,
        text=True,
        check=False,
    )
    assert done.returncode == 0, done.stderr
    return str(out / "switch")


@pytest.fixture
def switch(program, tmp_path):
    made = Switch(program, tmp_path, ["--seed=7"])
    assert made.ready
    yield made
    code, errors = made.end()
    assert code == 0
    assert "Sanitizer" not in errors and "runtime error" not in errors, errors


@pytest.fixture
def with_host(program, tmp_path):
    """A switch with the host's port; it ends even where the test fails."""
    made = []

    def start(options, ports):
        made.append(Switch(program, tmp_path, ["--host=10.77.0.254/24", *options], ports))
        assert made[0].ready
        return made[0]

    yield start
    assert [switch.end()[0] for switch in made] == [0]


@pytest.fixture
def three(switch):
    guests = switch.guests("a", "b", "c")
    switch.wait_connected("a", "b", "c")
    yield guests
    for guest in guests:
        guest.sock.close()


def learn(guests):
    """Every guest has spoken once, and all have heard it."""
    for speaker in guests:
        hello = frame(BROADCAST, speaker.mac)
        speaker.send(hello)
        for listener in guests:
            if listener is not speaker:
                assert listener.hears(hello)


def test_broadcast_reaches_all_others(three):
    a, b, c = three
    a.send(frame(BROADCAST, a.mac))
    assert b.hears(frame(BROADCAST, a.mac))
    assert c.hears(frame(BROADCAST, a.mac))
    assert a.hears_nothing()


def test_unknown_address_is_flooded_and_a_learnt_one_is_not(three):
    a, b, c = three
    a.send(frame(b.mac, a.mac))
    assert b.hears(frame(b.mac, a.mac))
    assert c.hears(frame(b.mac, a.mac))
    b.send(frame(a.mac, b.mac))
    assert a.hears(frame(a.mac, b.mac))
    a.send(frame(b.mac, a.mac, b"again"))
    assert b.hears(frame(b.mac, a.mac, b"again"))
    assert c.hears_nothing()


def test_address_that_moves_is_followed(three):
    """A service address goes from one node to the other with its MAC address."""
    a, b, c = three
    moving = mac(99)
    b.send(frame(BROADCAST, moving))
    assert a.hears(frame(BROADCAST, moving)) and c.hears(frame(BROADCAST, moving))
    c.send(frame(BROADCAST, moving))
    assert a.hears(frame(BROADCAST, moving)) and b.hears(frame(BROADCAST, moving))
    a.send(frame(moving, a.mac))
    assert c.hears(frame(moving, a.mac))
    assert b.hears_nothing()


def test_frame_to_an_address_of_its_own_port_goes_nowhere(three):
    a, b, c = three
    learn(three)
    a.send(frame(a.mac, a.mac))
    assert a.hears_nothing() and b.hears_nothing() and c.hears_nothing()


def test_addresses_go_with_their_machine(switch, three):
    a, b, c = three
    learn(three)
    b.sock.close()
    until(lambda: switch.ask("stats")["macs"] == 2)
    again = switch.guests("b")[0]
    switch.wait_connected("b")
    a.send(frame(b.mac, a.mac))
    assert again.hears(frame(b.mac, a.mac))
    assert c.hears(frame(b.mac, a.mac))


def test_newest_connection_of_a_port_wins(switch, three):
    a, b, _ = three
    again = switch.guests("b")[0]
    with pytest.raises(EOFError):
        b.receive()
    a.send(frame(BROADCAST, a.mac))
    assert again.hears(frame(BROADCAST, a.mac))


def test_order_and_content_survive(three):
    a, b, _ = three
    learn(three)
    sent = [frame(b.mac, a.mac, bytes([i % 256]) * (1 + 37 * i % 9000)) for i in range(200)]
    for data in sent:
        a.send(data)
        assert b.hears(data)


def test_frames_in_pieces_and_in_one_piece(three):
    a, b, _ = three
    learn(three)
    first, second = frame(b.mac, a.mac, b"1" * 500), frame(b.mac, a.mac, b"2" * 60)
    stream = b"".join(struct.pack(">I", len(f)) + f for f in (first, second))
    for i in range(0, len(stream), 7):
        a.sock.sendall(stream[i : i + 7])
    assert b.hears(first) and b.hears(second)
    a.sock.sendall(stream)
    assert b.hears(first) and b.hears(second)


def test_largest_frame_passes(three):
    a, b, _ = three
    learn(three)
    largest = frame(b.mac, a.mac, b"x" * (FRAME_MAX - 14))
    a.send(largest)
    assert b.hears(largest)


# --- links


def test_cut_pair_is_cut_both_ways_for_floods_too(switch, three):
    a, b, c = three
    learn(three)
    switch.do("cut a b")
    a.send(frame(b.mac, a.mac))
    b.send(frame(a.mac, b.mac))
    a.send(frame(BROADCAST, a.mac))
    assert c.hears(frame(BROADCAST, a.mac))
    assert a.hears_nothing() and b.hears_nothing()
    assert switch.stats("b")["dropped_cut"] == 2
    switch.do("heal a b")
    a.send(frame(b.mac, a.mac))
    assert b.hears(frame(b.mac, a.mac))


def test_one_way_cut(switch, three):
    a, b, _ = three
    learn(three)
    switch.do("cut a>b")
    a.send(frame(b.mac, a.mac))
    b.send(frame(a.mac, b.mac))
    assert a.hears(frame(a.mac, b.mac))
    assert b.hears_nothing()


def test_cut_of_one_port_isolates_it(switch, three):
    a, b, c = three
    learn(three)
    switch.do("cut a")
    a.send(frame(BROADCAST, a.mac))
    b.send(frame(BROADCAST, b.mac))
    assert c.hears(frame(BROADCAST, b.mac))
    assert c.hears_nothing() and b.hears_nothing() and a.hears_nothing()
    links = {(l["from"], l["to"]) for l in switch.ask("status")["links"]}
    assert links == {("a", "b"), ("b", "a"), ("a", "c"), ("c", "a")}
    switch.do("heal")
    assert switch.ask("status")["links"] == []
    a.send(frame(BROADCAST, a.mac))
    assert b.hears(frame(BROADCAST, a.mac)) and c.hears(frame(BROADCAST, a.mac))


def test_heal_of_one_pair_leaves_the_others(switch):
    switch.do("cut a")
    switch.do("heal a b")
    links = {(l["from"], l["to"]) for l in switch.ask("status")["links"]}
    assert links == {("a", "c"), ("c", "a")}


def test_delay(switch, three):
    a, b, _ = three
    learn(three)
    switch.do("delay a>b 300ms")
    start = time.monotonic()
    for i in range(5):
        a.send(frame(b.mac, a.mac, bytes([i])))
    for i in range(5):
        assert b.hears(frame(b.mac, a.mac, bytes([i])))
    assert time.monotonic() - start >= 0.29
    # The other direction knows of no delay: this one would not be here in time.
    switch.do("delay a>b 60s")
    b.send(frame(a.mac, b.mac))
    assert a.hears(frame(a.mac, b.mac))


def test_shorter_delay_overtakes_and_a_cut_catches_what_is_under_way(switch, three):
    a, b, c = three
    learn(three)
    before = switch.stats("a")["in_frames"]
    switch.do("delay a 8s")
    a.send(frame(b.mac, a.mac, b"slow"))
    a.send(frame(c.mac, a.mac, b"caught"))
    until(lambda: switch.stats("a")["in_frames"] == before + 2)
    switch.do("cut a c")
    switch.do("delay a b 0ms")
    a.send(frame(b.mac, a.mac, b"fast"))
    assert b.hears(frame(b.mac, a.mac, b"fast"))
    assert b.hears(frame(b.mac, a.mac, b"slow"))
    until(lambda: switch.ask("stats")["delayed"] == 0)
    switch.do("heal")
    assert c.hears_nothing()


def test_loss_is_as_large_as_said(switch, three):
    a, b, _ = three
    learn(three)
    switch.do("loss a b 25%")
    before = switch.stats("a")["in_frames"]
    for i in range(400):
        a.send(frame(b.mac, a.mac, struct.pack(">I", i)))
    until(lambda: switch.stats("a")["in_frames"] == before + 400)
    heard = 400 - switch.stats("b")["dropped_loss"]
    assert 240 < heard < 360
    assert all(b.receive() for _ in range(heard)) and b.hears_nothing()
    switch.do("loss a b 100%")
    a.send(frame(b.mac, a.mac))
    assert b.hears_nothing()


# --- what must not hurt


@pytest.mark.parametrize(
    "line, error",
    [
        ("cut", "cut: expected a link: A B, A>B or A"),
        ("cut a nobody", 'no port "nobody"'),
        ("cut a a", "cut: a port has no link to itself"),
        ("cut a>a", "cut: a port has no link to itself"),
        ("cut a>b c", "cut: expected A>B alone, found more words"),
        ("cut a>", 'no port ""'),
        ("cut a b c", "cut: expected a link: A B, A>B or A"),
        ("cut a b c d e f", "too many words"),
        ("delay a b", 'delay: found "b", expected 0ms to 60s, such as 50ms'),
        ("delay a b 50", 'delay: found "50", expected 0ms to 60s, such as 50ms'),
        ("delay a b 61s", 'delay: found "61s", expected 0ms to 60s, such as 50ms'),
        ("delay a b -1ms", 'delay: found "-1ms", expected 0ms to 60s, such as 50ms'),
        ("delay 5ms", "delay: expected a link and a value"),
        ("loss a b 101%", 'loss: found "101%", expected 0% to 100%, such as 10%'),
        ("loss a b 100.1%", 'loss: found "100.1%", expected 0% to 100%, such as 10%'),
        ("loss a b 5", 'loss: found "5", expected 0% to 100%, such as 10%'),
        ("heal nobody", 'no port "nobody"'),
        ("status now", "status: takes no argument"),
        ("", "empty command"),
        (
            'say "hi"\\',
            'no command "say"; there are: cut, delay, heal, loss, stats, status',
        ),
        ("\x7f\"", 'no command "\x7f\""; there are: cut, delay, heal, loss, stats, status'),
    ],
)
def test_bad_commands_are_refused_with_reason(switch, line, error):
    assert switch.ask(line) == {"ok": False, "error": error}
    assert switch.ask("status")["links"] == []


def test_endless_command_line_drops_its_client_only(switch):
    with switch.connect() as sock:
        with contextlib.suppress(BrokenPipeError, ConnectionResetError):
            sock.sendall(b"x" * 4096)
            assert sock.recv(1) == b""
    assert switch.ask("status")["ok"]


def test_many_commands_in_one_write_are_answered_in_order(switch):
    with switch.connect() as sock, sock.makefile("r") as lines:
        sock.sendall(b"cut a b\nstatus\nheal\nstatus\n")
        answers = [json.loads(lines.readline()) for _ in range(4)]
    assert [len(a.get("links", [])) for a in answers] == [0, 2, 0, 0]


def test_more_clients_than_places_wait(switch):
    clients = [switch.connect() for _ in range(17)]
    clients[16].sendall(b"status\n")
    clients[0].close()
    assert json.loads(clients[16].makefile().readline())["ok"]
    for client in clients[1:]:
        client.close()


def test_oversized_frame_disconnects_its_port_only(switch, three):
    a, b, c = three
    learn(three)
    a.sock.sendall(struct.pack(">I", FRAME_MAX + 1) + b"x" * 100)
    with pytest.raises((EOFError, ConnectionResetError)):
        a.receive()
    assert switch.stats("a")["bad_frames"] == 1
    b.send(frame(c.mac, b.mac))
    assert c.hears(frame(c.mac, b.mac))


def test_runt_frames_are_dropped_and_counted(switch, three):
    a, b, _ = three
    for length in (0, 1, 13):
        a.send(b"x" * length)
    a.send(frame(BROADCAST, a.mac))
    assert b.hears(frame(BROADCAST, a.mac))
    assert switch.stats("a")["bad_frames"] == 3


def test_port_that_stops_reading_blocks_nobody(switch, three):
    """Its queue fills, frames for it are dropped and counted, and the others go on as before."""
    a, b, c = three
    learn(three)
    big = b"x" * 8000
    before = switch.stats("a")["in_frames"]
    for i in range(3000):
        a.send(frame(b.mac, a.mac, big))
        if i % 100 == 0:
            a.send(frame(c.mac, a.mac, bytes([i // 100])))
            assert c.hears(frame(c.mac, a.mac, bytes([i // 100])))
    until(lambda: switch.stats("a")["in_frames"] == before + 3030)
    stats = switch.stats("b")
    assert stats["dropped_full"] > 0
    assert stats["queued"] <= 1024
    assert all(b.receive() for _ in range(3000 - stats["dropped_full"])) and b.hears_nothing()
    a.send(frame(b.mac, a.mac, b"and on"))
    assert b.hears(frame(b.mac, a.mac, b"and on"))


def test_table_of_addresses_is_bounded(switch, three):
    a, b, _ = three
    for i in range(3000):
        a.send(frame(b.mac, b"\x02\x00\x00\x00" + struct.pack(">H", i)))
        while b.receive(0) is not None:
            pass
    until(lambda: switch.stats("a")["in_frames"] == 3000)
    assert switch.ask("stats")["macs"] == 2048


# --- its command line, and the way in from the host


@pytest.mark.parametrize(
    "words, error",
    [
        ([], "expected a directory and at least one port"),
        (["."], "expected a directory and at least one port"),
        ([".", "A"], "found A"),
        ([".", "-x"], "found -x"),
        ([".", "a/b"], "found a/b"),
        ([".", "x" * 33], "found " + "x" * 33),
        ([".", "a", "a"], "this name is taken: a"),
        ([".", "host"], "this name is taken: host"),
        (["--forward=127.0.0.1:1=1.2.3.4:5", ".", "a"], "--forward needs --host"),
        (["--datagrams=127.77.1.254:7946=1", ".", "a"], "--datagrams needs --host"),
        (["--service=10.77.0.250:25=x", ".", "a"], "--service needs --host"),
        (["--seed=x", ".", "a"], "--seed: expected a number, found x"),
        (["--what", ".", "a"], "unknown option, or one without its value: --what"),
    ],
)
def test_wrong_arguments(program, tmp_path, words, error):
    done = subprocess.run([program, *words], cwd=tmp_path, capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 2
    assert error in done.stderr and "usage:" in done.stderr


@pytest.mark.parametrize(
    "words, error",
    [
        (["--host=10.0.0.1", ".", "a"], "expected ADDRESS/BITS"),
        (["--host=10.0.0.1/99", ".", "a"], "expected ADDRESS/BITS"),
        (["--host=10.0.0.1/24", "--forward=127.0.0.1:0=1.2.3.4:5", ".", "a"], "expected ADDRESS:PORT"),
        (["--host=10.0.0.1/24", "--forward=0.0.0.0:8000=1.2.3.4:5", ".", "a"], "must be a loopback address"),
        (["/nowhere", "a"], "cannot listen at /nowhere/a.port: No such file or directory"),
        (["x" * 120, "a"], "File name too long"),
        (["--host=10.0.0.1/24", "--service=10.0.0.9:25", ".", "a"], "expected ADDRESS:PORT=SOCKET"),
        (["--host=10.0.0.1/24", "--service=10.1.0.9:25=x", ".", "a"], "must be a free one of the host's network"),
        (["--host=10.0.0.1/24", "--datagrams=127.77.1.254:7946", ".", "a"], "expected 127.A.B.C:PORT=N,N"),
        (["--host=10.0.0.1/24", "--datagrams=10.77.1.254:7946=1", ".", "a"], "expected 127.A.B.C:PORT=N,N"),
        (["--host=10.0.0.1/24", "--datagrams=127.77.1.254:7946=1,", ".", "a"], "expected 127.A.B.C:PORT=N,N"),
        (["--host=10.0.0.1/24", "--datagrams=127.77.1.254:7946=255", ".", "a"], "expected 127.A.B.C:PORT=N,N"),
    ],
)
def test_what_the_system_refuses(program, tmp_path, words, error):
    done = subprocess.run([program, *words], cwd=tmp_path, capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 1
    assert error in done.stderr


def test_port_in_use_is_a_clear_error(program, tmp_path):
    with socket.socket() as taken:
        taken.bind(("127.0.0.1", 0))
        taken.listen()
        port = taken.getsockname()[1]
        done = subprocess.run(
            [program, "--host=10.77.0.254/24", f"--forward=127.0.0.1:{port}=10.77.0.100:80", str(tmp_path), "a"],
            capture_output=True,
            text=True,
            timeout=60,
            check=False,
        )
    assert done.returncode == 1
    assert f"127.0.0.1:{port}=10.77.0.100:80: cannot listen there: Address already in use" in done.stderr


def test_the_host_reaches_the_web_address_through_its_forward(with_host):
    port = free_port()
    switch = with_host([f"--forward=127.0.0.1:{port}=10.77.0.100:80"], ("a", "b"))
    (a,) = switch.guests("a")
    switch.wait_connected("a")
    seen = []
    thread = threading.Thread(target=lambda: seen.append(TinyHost(a).serve_one()))
    thread.start()
    with urllib.request.urlopen(f"http://127.0.0.1:{port}/page", timeout=60) as answer:
        assert answer.read() == b"hello"
    thread.join()
    assert seen[0].startswith(b"GET /page ")
    assert switch.end()[0] == 0


def test_a_browser_may_open_many_connections_while_the_switch_has_no_processor(with_host):
    """One that finds no room asks again only after a second."""
    port = free_port()
    switch = with_host([f"--forward=127.0.0.1:{port}=10.77.0.100:80"], ("a", "b"))
    with contextlib.ExitStack() as stack:
        switch.process.send_signal(signal.SIGSTOP)
        stack.callback(switch.process.send_signal, signal.SIGCONT)
        for _ in range(30):
            stack.enter_context(socket.create_connection(("127.0.0.1", port), timeout=10))


def asks_for_a_connection(data):
    return data is not None and data[12:14] == b"\x08\0" and data[23] == 6 and data[47] & 0x12 == 2


def test_a_visitor_whose_connection_nobody_answers_is_tried_again_and_follows_the_address(with_host):
    port = free_port()
    switch = with_host([f"--forward=127.0.0.1:{port}=10.77.0.100:80"], ("a", "b"))
    a, b = switch.guests("a", "b")
    switch.wait_connected("a", "b")
    begin = time.monotonic()
    with socket.create_connection(("127.0.0.1", port)) as visitor:
        tries = 0
        while tries < 2:  # a has the address, and hangs
            data = a.receive()
            if asks_for_a_connection(data):
                tries += 1
            else:
                TinyHost(a).arp(data)
        assert time.monotonic() - begin > 0.5
        # b says that the address is its own now: gratuitous ARP.
        b.send(frame(BROADCAST, b.mac)[:12] + b"\x08\x06\0\1\x08\0\6\4\0\1" + (b.mac + TinyHost.ADDRESS) * 2)
        begin = time.monotonic()
        seen = []
        thread = threading.Thread(target=lambda: seen.append(TinyHost(b).serve_one()))
        thread.start()
        visitor.sendall(b"GET / HTTP/1.0\r\n\r\n")
        assert visitor.recv(100).endswith(b"hello")
        print(f"answered by the new holder after {time.monotonic() - begin:.2f} s")
        thread.join()


GATEWAY = socket.inet_aton("10.77.0.254")


def acquainted(with_host):
    """A machine whose address slirp knows, and slirp's answer to its question."""
    switch = with_host([], ("a",))
    (a,) = switch.guests("a")
    switch.wait_connected("a")
    host = TinyHost(a)
    a.send(
        frame(BROADCAST, a.mac)[:12]
        + b"\x08\x06\0\1\x08\0\6\4\0\1" + a.mac + host.ADDRESS + b"\0" * 6 + GATEWAY
    )
    answer = a.receive()
    assert answer[20:22] == b"\0\2" and answer[28:32] == GATEWAY
    return a, host, answer


def test_the_host_does_not_answer_for_a_machine_that_is_gone(with_host):
    """What is for a machine without power is flooded, to slirp as well: its peers were told of the end of their connections by a reset."""
    a, host, _ = acquainted(with_host)
    asked = a.mac + mac(77) + b"\x08\0" + b"\0" * 12 + socket.inet_aton("10.77.0.11") + b"\0" * 4 + b"\x08\1" * 2 + b"\0" * 16
    host.tcp(asked, 0x10, 1000, 1, b"hello")
    assert a.receive(0.5) is None


def test_a_machine_does_not_get_out(with_host):
    """slirp is restricted: the host's own services cannot be reached at its address, and it gives nobody an address."""
    a, host, answer = acquainted(with_host)
    with socket.socket() as service:
        service.bind(("127.0.0.1", 0))
        service.listen()
        # A segment that looks as if it answered one: its ports and addresses are turned round.
        port = struct.pack(">H", service.getsockname()[1])
        asked = a.mac + answer[6:12] + b"\x08\0" + b"\0" * 12 + GATEWAY + b"\0" * 4 + port + port + b"\0" * 16
        host.tcp(asked, 2, 1000, 0)
        assert not select.select([service], [], [], 0.5)[0]
    dhcp = struct.pack(">HHHH", 68, 67, 308, 0) + b"\1\1\6\0" + b"\0" * 24 + a.mac + b"\0" * 202
    dhcp += b"\x63\x82\x53\x63\x35\1\1\xff".ljust(64, b"\0")
    head = struct.pack(">BBHIBBH", 0x45, 0, 20 + len(dhcp), 0, 64, 17, 0) + b"\0" * 4 + b"\xff" * 4
    head = head[:10] + checksum(head) + head[12:]
    a.send(BROADCAST + a.mac + b"\x08\0" + head + dhcp)
    while (heard := a.receive(0.5)) is not None:
        assert heard[23] != 17, "an answer to DHCP"


# --- a process of the host that takes part


class Datagrams:
    """A process of the host, and a machine with the last byte 1, which answers ARP and speaks UDP."""

    HOST, MACHINE, STRANGER = (socket.inet_aton(f"10.77.0.{last}") for last in (254, 1, 9))

    def __init__(self, with_host):
        self.process, self.network, port = self.free()
        self.port = struct.pack(">H", port)
        self.switch = with_host([f"--datagrams={self.network}.254:{port}=1,2"], ("a", "b"))
        self.a, self.b = self.switch.guests("a", "b")
        self.switch.wait_connected("a", "b")
        self.machine = (f"{self.network}.1", port)

    def free(self):
        for third in range(1, 255):
            sock = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
            with contextlib.suppress(OSError):
                sock.bind((f"127.78.{third}.254", 20000 + third))
                sock.settimeout(60)
                return sock, f"127.78.{third}", 20000 + third
            sock.close()
        raise AssertionError("no free address")

    def to_host(self, payload, source=None, port=None, cut=0):
        udp = (port or self.port) + self.port + struct.pack(">HH", 8 + len(payload), 0) + payload
        head = struct.pack(">BBHIBBH", 0x45, 0, 20 + len(udp), 0x4000, 64, 17, 0) + (source or self.MACHINE) + self.HOST
        head = head[:10] + checksum(head) + head[12:]
        data = b"\x52\x55\x0a\x4d\x00\xfe" + self.a.mac + b"\x08\0" + head + udp
        self.a.send(data[: len(data) - cut])

    def heard(self, guest, timeout=20.0):
        """The next UDP datagram that the machine gets, checked; on the way it answers who asks for its address."""
        while (data := guest.receive(timeout)) is not None:
            if data[12:14] == b"\x08\x06" and data[38:42] == self.MACHINE and guest is self.a:
                assert data[28:32] == self.HOST and data[22:28] == data[6:12]
                guest.send(data[6:12] + guest.mac + b"\x08\x06\0\1\x08\0\6\4\0\2" + guest.mac + self.MACHINE + data[22:32])
            elif data[12:14] == b"\x08\0" and data[23] == 17:
                assert data[:6] == guest.mac and checksum(data[14:34]) == b"\0\0"
                udp = data[34:]
                padded = data[26:34] + struct.pack(">HH", 17, len(udp)) + udp + b"\0" * (len(udp) % 2)
                assert checksum(padded) == b"\0\0" and data[26:34] == self.HOST + self.MACHINE
                assert udp[:4] == self.port * 2
                return udp[8:]
        return None


def test_a_process_of_the_host_speaks_with_a_machine(with_host):
    net = Datagrams(with_host)
    # It has never been heard of: what comes first is lost, as gossip may be, and asks for its address.
    numbers = (b"%d" % n for n in itertools.count())

    def latest_is_heard():
        latest = next(numbers)
        net.process.sendto(latest, net.machine)
        while (heard := net.heard(net.a, 0.2)) not in (None, latest):
            pass
        return heard == latest
    until(latest_is_heard)
    for text in (b"even", b"odd", b"", bytes(range(256)) * 5, b"x" * 1472):
        net.process.sendto(text, net.machine)
        assert net.heard(net.a) == text
        net.to_host(text)
        assert net.process.recvfrom(2000) == (text, net.machine)
    assert net.heard(net.b, 0.1) is None
    # What is too long for a frame, or comes from another process, goes nowhere.
    net.process.sendto(b"x" * 1473, net.machine)
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as other:
        other.bind((net.network + ".253", net.machine[1]))
        other.sendto(b"from elsewhere", net.machine)
    assert net.heard(net.a, 0.3) is None
    # Nor does what is cut off, comes from another port, or from somebody of whom nobody spoke.
    net.to_host(b"short", cut=3)
    net.to_host(b"port", port=b"\0\7")
    net.to_host(b"stranger", source=net.STRANGER)
    net.to_host(b"good")
    assert net.process.recvfrom(2000)[0] == b"good"


def test_its_link_is_cut_like_any_other(with_host):
    net = Datagrams(with_host)
    net.to_host(b"hello")
    assert net.process.recvfrom(2000)[0] == b"hello"
    net.switch.do("cut a>host")
    net.to_host(b"lost")
    net.process.sendto(b"heard", net.machine)
    assert net.heard(net.a) == b"heard"
    net.switch.do("heal")
    net.to_host(b"again")
    assert net.process.recvfrom(2000)[0] == b"again"


def test_nobody_else_stands_in_for_a_machine(program, tmp_path):
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as taken:
        taken.bind(("127.78.255.1", 0))
        port = taken.getsockname()[1]
        done = subprocess.run([program, "--host=10.77.0.254/24", f"--datagrams=127.78.255.254:{port}=1", str(tmp_path), "a"],
                              capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 1
    assert "cannot stand in for 1: Address already in use" in done.stderr
