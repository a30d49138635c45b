"""The worker that passes a site's access log on, with a PHP worker that is played here."""

import socket
import struct
import subprocess
import time

import pytest

from supervised import BINARY, DEADLINE_S

STDIN, STDOUT, END = 5, 6, 3  # records of FastCGI
COLLECT_S = 5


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
    """Gives a function that starts it on a file with these lines: (the PHP worker's socket, the file, open for more)."""
    workers = []
    with socket.create_server(("127.0.0.1", 0)) as server, open(tmp_path / "log", "ab", buffering=0) as file:
        server.settimeout(DEADLINE_S)

        def start(lines):
            file.write(lines)
            arguments = [tmp_path / "log", "/srv/a.example", "/log.php", str(server.getsockname()[1]), "127.0.0.1"]
            workers.append(subprocess.Popen([BINARY, "worker", "access-log", *arguments], stdout=subprocess.DEVNULL))
            return server, file
        yield start
    for worker in workers:
        worker.kill()
        worker.wait()


def test_a_site_with_visitors_all_the_time_has_its_lines_collected(start):
    """Each portion keeps a PHP worker, and waits for both disks. One after the other, they would be a visitor who never rests."""
    server, file = start(b"first\n")
    before = time.monotonic()
    assert take(server, meanwhile=lambda: file.write(b"second\n")) == b"first\n"
    assert take(server) == b"second\n"
    assert time.monotonic() - before >= COLLECT_S


def test_more_than_one_portion_arrives_whole(start):
    lines = b"".join(b"visitor %d\n" % number for number in range(50000))
    server, _ = start(lines)
    got = b""
    while len(got) < len(lines):
        got += take(server)
    assert got == lines
