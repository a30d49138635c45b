"""The worker @fence itself, with a program in DRBD's place that is slow to tell how things stand.

One that is started while the link is up, in the place of one that was killed, is told the last order again, to connect. It was carried out
before it was known that the link is up; DRBD refused ("address already in use"), the worker ended, and so did all that came after it: from
then on nobody would have answered DRBD's question.

And one whose peer leaves in order: DRBD tells of the connection in one line and of the peer's disk in the next. What lay between the two was
taken for a loss without consent: a campaign, writers frozen, the service addresses taken away.
"""

import socket
import struct
import time

import pytest

from drbd_place import POSSIBLE, DrbdPlace
from supervised import DEADLINE_S, wait_for

MAGIC = 0x73743032
CUT, CONNECT = 3, 4

DRBDSETUP = """#!/bin/sh
echo "$1" >>{log}
case $1 in
events2)
	sleep 0.5
	echo "exists resource name:r0 role:Primary suspended:no"
	echo "exists connection name:r0 peer-node-id:0 conn-name: connection:{connection} role:Primary"
	echo "exists device name:r0 volume:0 minor:0 disk:UpToDate"
	echo "exists peer-device name:r0 volume:0 peer-disk:UpToDate replication:Established"
	echo "exists -"
	while [ ! -e {log}.connected ] && [ ! -e {log}.cut ] && [ ! -e {log}.lost ]; do sleep 0.05; done
	[ ! -e {log}.connected ] || echo "change connection name:r0 connection:Connected role:Primary"
	[ ! -e {log}.cut ] || echo "change connection name:r0 connection:StandAlone role:Unknown"
	if [ -e {log}.lost ]; then
		echo "change connection name:r0 peer-node-id:0 conn-name: connection:TearDown role:Unknown"
		sleep 0.05
		while [ ! -e {log}.agreed ]; do sleep 0.05; done
		echo "change peer-device name:r0 volume:0 replication:Off peer-disk:Outdated"
	fi
	exec sleep 60 ;;
connect)
	echo "$*" >{log}.asked
	[ {connection} = StandAlone ] || exit 10
	touch {log}.connected ;;
disconnect)
	touch {log}.cut ;;
esac
"""

pytestmark = POSSIBLE


@pytest.fixture(name="start")
def make_start(tmp_path):
    """start(CONNECTION[, LEASE]): a worker whose DRBD says that; (process, the supervising process's end of its channel, DRBD's log)."""
    started = []
    place = DrbdPlace(tmp_path, "data1")

    def start(connection, lease=None):
        if lease:
            file = tmp_path / "cluster.conf"
            file.write_text(f"lease = {lease}\n" + file.read_text())
        ours, its = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        ours.settimeout(DEADLINE_S)
        drbdsetup = DRBDSETUP.format(log=place.log, connection=connection)
        process = place.start(drbdsetup, f"fence 3<&{its.fileno()}", [its.fileno()])
        its.close()
        started.append((process, ours))
        return process, ours, place.log
    yield start
    for process, ours in started:
        ours.close()  # it ends by that
        process.wait(DEADLINE_S)


def order(channel, kind, number):
    """struct fence_orders of src/cluster/state.h, with nothing but the link's command."""
    channel.send(struct.pack("=I194xBxI", MAGIC, kind, number).ljust(520, b"\0"))


def next_facts(channel):
    message = channel.recv(200)
    assert message, "the worker has ended"
    assert struct.unpack("=II", message[:8]) == (MAGIC, 0)
    known, connected, peer_outdated, cut, carried_out = struct.unpack("=BB2xB2xB4xI", message[8:24])
    assert known
    return connected, peer_outdated, cut, carried_out


def facts_with(channel, number):
    """The first facts that say that this order was carried out."""
    while True:
        connected, _, cut, carried_out = next_facts(channel)
        if carried_out == number:
            return connected, cut


@pytest.mark.parametrize("connection, kind, asked, then", [
    ("Connected", CONNECT, [], (1, 0)),
    ("Connected", CUT, ["disconnect"], (0, 1)),
    ("StandAlone", CONNECT, ["connect"], (1, 0)),
    ("StandAlone", CUT, [], (0, 1)),
])
def test_an_order_that_was_there_before_the_worker_is_carried_out_by_what_is_so(start, connection, kind, asked, then):
    process, channel, log = start(connection)
    order(channel, kind, 1)
    assert facts_with(channel, 1) == then
    assert process.poll() is None
    wait_for("what DRBD was asked", lambda: log.exists())
    assert log.read_text().split() == ["events2"] + asked


@pytest.mark.parametrize("at_once", [True, False])
def test_what_is_lost_is_told_with_what_the_peer_agreed_to(start, at_once):
    _, channel, log = start("Connected")
    assert next_facts(channel)[:2] == (1, 0)
    if at_once:
        log.with_name("drbd.agreed").touch()
    log.with_name("drbd.lost").touch()
    if not at_once:  # a loss that is told by half is one all the same
        assert next_facts(channel)[:2] == (0, 0)
        log.with_name("drbd.agreed").touch()
    assert next_facts(channel)[:2] == (0, 1)


def test_only_probes_after_the_loss_of_the_link_count(start, tmp_path):
    """The tunnel's last probes may be from before it was blocked."""
    def publish(quarters):
        (tmp_path / "draft").write_bytes(struct.pack("=QQ", int(time.clock_gettime(time.CLOCK_BOOTTIME) * 1000), quarters))
        (tmp_path / "draft").rename(tmp_path / "reach")

    def unreached():
        return struct.unpack_from("=I", channel.recv(200), 28)[0]

    _, channel, log = start("Connected")
    publish(1)
    assert unreached() == 0
    log.with_name("drbd.lost").touch()
    assert unreached() == 3
    for quarters in (4, 0):
        publish(quarters)
        assert unreached() == quarters


@pytest.mark.parametrize("lease, times", [
    ("1s", "--timeout=10 --ping-int=1 --ping-timeout=5 --connect-int=1"),
    ("5s", "--timeout=50 --ping-int=5 --ping-timeout=25 --connect-int=5"),
])
def test_drbd_is_told_the_times_that_follow_from_the_lease(start, lease, times):
    """A peer that stalled for a second or two was lost by the link whatever the lease forgave."""
    _, channel, log = start("StandAlone", lease)
    order(channel, CONNECT, 1)
    assert facts_with(channel, 1) == (1, 0)
    assert times in log.with_name("drbd.asked").read_text()


@pytest.mark.parametrize("worker", ["fence", "disk-verify /none 1"])
def test_the_workers_of_a_pair_are_ready_on_an_only_data_node(tmp_path, worker):
    """They were restarted for ever, so the node was never ready or locked down."""
    place = DrbdPlace(tmp_path, "data1")
    file = tmp_path / "cluster.conf"
    file.write_text(file.read_text().partition("[node data2]")[0])
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as notices, pytest.MonkeyPatch.context() as patch:
        notices.bind(str(tmp_path / "notify"))
        notices.settimeout(DEADLINE_S)
        patch.setenv("NOTIFY_SOCKET", notices.getsockname())
        process = place.start("", worker)
        try:
            while b"READY=1" not in notices.recv(4096):
                pass
        finally:
            process.terminate()
    assert process.wait(DEADLINE_S) == 0
