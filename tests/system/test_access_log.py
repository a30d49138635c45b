"""The worker that passes a site's access log on, with a PHP worker that is played here."""

import select
import socket
import struct
import subprocess
import time
import types

import pytest

from supervised import BINARY, DEADLINE_S, rests, wait_for

STDIN, STDOUT, END = 5, 6, 3  # records of FastCGI
NEVER_S = 60000
PORTION_BYTES = 256 * 1024


def record(kind, body):
    return struct.pack(">BBHHBB", 1, kind, 1, len(body), 0, 0) + body


def take(server, meanwhile=lambda: None):
    """The lines of one request."""
    lines = b""
    with server.accept()[0] as connection, connection.makefile("rb") as stream:
        while True:
            _, kind, _, length, padding, _ = struct.unpack(">BBHHBB", stream.read(8))
            body = stream.read(length + padding)[:length]
            if kind == STDIN and not body:
                break
            lines += body if kind == STDIN else b""
        meanwhile()
        connection.sendall(record(STDOUT, b"Content-Type: text/plain\r\n\r\n") + record(END, bytes(8)))
    return lines


@pytest.fixture(name="start")
def starter(tmp_path):
    """Gives a function that starts it on a file with these lines: the PHP worker's socket, the file, open for more, and its own log."""
    workers = []
    with socket.create_server(("127.0.0.1", 0)) as server, open(tmp_path / "log", "ab", buffering=0) as file:
        server.settimeout(DEADLINE_S)

        def start(lines, every_s=None):
            file.write(lines)
            arguments = [] if every_s is None else [f"--every={every_s}"]
            arguments += [tmp_path / "log", "/srv/a.example", "/log.php", str(server.getsockname()[1]), "127.0.0.1"]
            with open(tmp_path / "own", "ab") as own:
                workers.append(subprocess.Popen([BINARY, "worker", "access-log", *arguments], stdout=own))
            return types.SimpleNamespace(php=server, file=file, shown=(tmp_path / "own").read_bytes, worker=workers[-1])
        yield start
    for worker in workers:
        worker.kill()
        worker.wait()


@pytest.mark.parametrize("every_s, collected_s", [(2, 2), (None, 30)], ids=["as told", "by default"])
def test_a_site_with_visitors_all_the_time_has_its_lines_collected(start, every_s, collected_s):
    """Each portion keeps a PHP worker, and waits for both disks. One after the other, they would be a visitor who never rests."""
    before = time.monotonic()
    log = start(b"first\n", every_s)
    log.php.settimeout(collected_s + DEADLINE_S)
    assert take(log.php, meanwhile=lambda: log.file.write(b"second\n")) == b"first\n"
    assert take(log.php) == b"second\n"
    assert time.monotonic() - before >= collected_s


def test_lines_that_wait_are_shown_and_go_when_it_is_stopped(start):
    log = start(b"first\n", NEVER_S)
    assert take(log.php, meanwhile=lambda: log.file.write(b"second\nthi")) == b"first\n"
    wait_for("the second line is shown", lambda: log.shown() == b"first\nsecond\n")
    log.file.write(b"rd\n")
    wait_for("the third line is shown", lambda: log.shown() == b"first\nsecond\nthird\n")
    assert not select.select([log.php], [], [], 0)[0]
    log.worker.terminate()
    assert take(log.php) == b"second\nthird\n"
    assert log.worker.wait(DEADLINE_S) == 0
    assert log.shown() == b"first\nsecond\nthird\n"


def test_the_worker_of_a_quiet_site_sleeps_until_its_next_line(start):
    log = start(b"first\n", 1)
    assert take(log.php) == b"first\n"
    wait_for("it sleeps for longer than between two looks", lambda: rests(log.worker.pid, 6), 120)
    log.file.write(b"second\n")
    assert take(log.php) == b"second\n"


def test_lines_are_shown_once_while_php_takes_none(start):
    log = start(b"first\n", NEVER_S)
    log.php.accept()[0].close()
    assert log.shown() == b"first\n"
    log.worker.terminate()
    assert take(log.php) == log.shown() == b"first\n"


def test_full_portions_do_not_wait_and_all_arrives_whole(start):
    lines = b"".join(b"visitor %d\n" % number for number in range(100000))
    log = start(lines, NEVER_S)
    got = b""
    while len(lines) - len(got) >= PORTION_BYTES:
        got += take(log.php)
    log.worker.terminate()
    while len(got) < len(lines):
        got += take(log.php)
    assert got == log.shown() == lines


def test_a_line_that_is_longer_than_a_portion_is_cut(start):
    """It once stopped the log for ever."""
    log = start(b"x" * (2 * PORTION_BYTES) + b"\nnext\n", 1)
    assert take(log.php) + take(log.php) == b"x" * 4095 + b"\nnext\n"


@pytest.mark.parametrize("every", ["", "0", "5s", "-1"])
def test_an_interval_that_is_none_is_refused(start, every):
    assert start(b"", every).worker.wait(DEADLINE_S) == 2
