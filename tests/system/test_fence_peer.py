"""`supervisor fence-peer`, DRBD's handler as a verb, with a fence worker's socket played here and no DRBD: waits, and says 7 only when
it was told that this node goes on alone."""

import os
import socket
import struct
import subprocess

import pytest

from supervised import BINARY

MAGIC = 0x666E6C31
PAIRED, CAMPAIGN, SOLO = 2, 3, 5
UNDECIDED, FENCED, USAGE = 1, 7, 2


class Worker:
    """The fence worker's end of RUN/fence (services/storage/drbd/fence_local.h)."""

    def __init__(self, run):
        self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        self.socket.settimeout(20)
        self.socket.bind(str(run / "fence"))
        self.socket.listen()

    def accept(self):
        """A client, and the kind of its question."""
        client, _ = self.socket.accept()
        client.settimeout(20)
        magic, kind = struct.unpack("=II", client.recv(64))
        assert magic == MAGIC
        return client, kind


def word(state, may_write, resume):
    return struct.pack("=IBBBBQ", MAGIC, state, may_write, resume, 0, 0)


@pytest.fixture(name="run")
def make_run(tmp_path):
    return tmp_path


def handler(run, *words, **environment):
    return subprocess.Popen([BINARY, "fence-peer", *words, f"--run={run}"], env={**os.environ, **environment}, stdin=subprocess.DEVNULL,
                            stderr=subprocess.PIPE, text=True)


def no_drbd():
    return not os.path.exists("/usr/sbin/drbdsetup-84")


@pytest.mark.skipif(not no_drbd(), reason="this machine's DRBD would answer")
@pytest.mark.parametrize("words, environment", [((), {}), (("r0",), {}), ((), {"DRBD_RESOURCE": "r0"})])
def test_it_waits_for_the_decision_and_passes_it_on(run, words, environment):
    worker = Worker(run)
    process = handler(run, *words, **environment)
    client, kind = worker.accept()
    assert kind == 1
    for state, may_write in ((CAMPAIGN, 0), (PAIRED, 1), (SOLO, 1)):  # of an earlier loss, all of it: not decided after this one
        client.send(word(state, may_write, 0))
    with pytest.raises(subprocess.TimeoutExpired):
        process.wait(0.5)
    # A worker that is replaced is asked anew.
    client.close()
    client, _ = worker.accept()
    client.send(word(CAMPAIGN, 0, 0))
    client.send(b"nonsense")
    client, _ = worker.accept()
    client.send(word(SOLO, 1, 1))
    assert process.wait(20) == FENCED
    assert "the peer is fenced" in process.stderr.read()


def test_of_another_resource_it_knows_nothing(run):
    for words, environment in ((("r1",), {}), ((), {"DRBD_RESOURCE": "r1"})):
        process = handler(run, *words, **environment)
        assert process.wait(20) == UNDECIDED
        assert "found resource r1, expected r0" in process.stderr.read()


def test_called_wrongly(run):
    assert handler(run, "r0", "r1").wait(20) == USAGE
    assert handler(run, "--force").wait(20) == USAGE
