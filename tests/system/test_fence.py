"""Fencing among real supervisors, their data nodes' disks played by tests/helpers/fake-fence.py: who goes on writing."""

import json
import os
import signal
import time

import pytest

from fence_pair import NODES, PEER, Pair
from supervised import SANITIZED, wait_for

pytestmark = [
    pytest.mark.timed("real leases"),
    pytest.mark.skipif(os.geteuid() != 0, reason="only root makes network namespaces"),
    pytest.mark.skipif(SANITIZED, reason="holds for the product only"),
]


@pytest.fixture
def pair():
    with Pair() as cluster:
        cluster.start()
        cluster.wait_pair()
        # The first certificate may name those voters alone that were there already.
        wait_for("all have a vote", lambda: "not armed" not in cluster.nodes["data1"].supervised.ctl("fence").stdout)
        yield cluster
        cluster.never_both_alone()


def test_survivor_goes_on_alone_and_takes_its_peer_back(pair):
    for name in ("data1", "data2"):
        killed = time.monotonic_ns()
        epoch = pair.state(PEER[name])[1]
        pair.kill(name)
        pair.wait_state(PEER[name], "solo")
        wait_for("it writes alone", lambda name=name: pair.writes(PEER[name], "alone", killed))
        print(f"writes again after {(pair.writes(PEER[name], 'alone', killed)[0] - killed) / 1e6:.0f} ms")
        pair.start(name)
        pair.wait_pair()  # as its former life was, too
        wait_for("it has a new certificate", lambda name=name, epoch=epoch: pair.state(name)[1] > epoch)
        wait_for("both write", lambda: pair.writes("data1", "pair", killed) and pair.writes("data2", "pair", killed))


def test_link_lost_with_both_alive_leaves_the_preferred_one(pair):
    pair.broken()
    pair.wait_state("data1", "solo")
    pair.reset("data2")
    assert not pair.writes("data2", "alone")
    pair.broken(False)
    pair.start("data2")
    pair.wait_pair()


def test_isolated_node_resets_once_it_hears(pair):
    pair.cut("data1")  # first: else it may have won before
    pair.broken()
    pair.wait_state("data2", "solo")
    assert pair.state("data1")[0] != "solo"
    assert not pair.writes("data1", "alone")
    pair.cut("data1", False)
    pair.reset("data1")
    pair.broken(False)
    pair.start("data1")
    pair.wait_pair()


def test_replaced_gossip_processes_forget_nothing(pair):
    for name in ("data2", "php1", "data1", "web1"):
        os.kill(pair.nodes[name].gossip_pid(), signal.SIGKILL)
        time.sleep(0.7)
    assert pair.state("data1")[0] == pair.state("data2")[0] == "paired"
    pair.kill("data1")
    pair.wait_state("data2", "solo")
    os.kill(pair.nodes["data2"].gossip_pid(), signal.SIGKILL)
    time.sleep(1)
    assert pair.state("data2")[0] == "solo"
    pair.start("data1")
    pair.wait_pair()


def test_without_a_majority_nobody_goes_on(pair):
    for name in ("php1", "php2", "web1"):
        pair.kill(name)
    time.sleep(2)
    assert pair.state("data1")[0] == pair.state("data2")[0] == "paired"
    pair.broken()
    time.sleep(3)
    assert not pair.writes("data1", "alone") and not pair.writes("data2", "alone")
    assert pair.state("data1")[0] == "campaign"
    # A voter that has forgotten does not count: the link must come back.
    pair.start("php1")
    time.sleep(3)
    assert not pair.writes("data1", "alone") and not pair.writes("data2", "alone")
    pair.broken(False)
    pair.wait_pair()


def test_who_may_win_is_ready_for_the_lost_ones_lease_before_it_has_won(pair):
    """One that had just been granted it let it go again, since the storage was not decided yet, and had it back a second later."""
    def to_data2():
        found = json.loads(pair.nodes["data2"].ctl("lease", "--json").stdout)[0]
        return found["nodes"]["data2"]
    wait_for("data1 holds it, data2 could", lambda: to_data2() == "ready" and pair.nodes["data1"].runs_under("files"))
    for name in ("php1", "php2", "web1"):
        pair.kill(name)
    pair.kill("data1")
    pair.wait_state("data2", "campaign")
    for _ in range(20):  # it takes a moment to be told otherwise
        assert to_data2() in ("ready", "asking")
        time.sleep(0.05)
    assert pair.nodes["data2"].supervised.state("shown") == "waiting"


def test_a_node_whose_locks_were_given_up_is_reset(pair):
    pair.nodes["data1"].supervised.ctl("kill", "fence", "USR1")
    pair.reset("data1")
    pair.wait_state("data2", "solo")
    pair.start("data1")
    pair.wait_pair()


def test_replaced_worker_is_told_all(pair):
    pair.kill("data1")
    pair.wait_state("data2", "solo")
    before = time.monotonic_ns()
    os.kill(pair.nodes["data2"].supervised.outside(pair.nodes["data2"].supervised.status("fence")["pid"]), signal.SIGKILL)
    wait_for("the new one is told", lambda: any(int(line[0]) > before and line[1] == "resume" for line in pair.log("data2")))
    wait_for("it writes", lambda: pair.writes("data2", "alone", before))


def test_the_last_writer_says_that_it_will_continue_after_all_were_off(pair):
    pair.kill("data2")
    wait_for("it writes alone", lambda: pair.writes("data1", "alone"))
    others = [name for name in NODES if name != "data2"]
    for name in others:
        pair.kill(name)
    since = time.monotonic_ns()
    pair.start(*others)
    wait_for("its reason", lambda: "if the voters know of no later writer" in pair.nodes["data1"].ctl("why", "shown").stdout)
    wait_for("it writes again", lambda: pair.writes("data1", "alone", since), 120)


def test_orderly_end_fences_nobody(pair):
    for name in ("data2", "data1"):
        node = pair.nodes[name].supervised
        node.signal(signal.SIGTERM)
        assert node.process.wait(20) == 0, node.messages()
        pair.stop(name)
        pair.wait_state(PEER[name], "solo")
        wait_for("it writes", lambda name=name: pair.writes(PEER[name], "alone"))
        pair.start(name)
        pair.wait_pair()
    for name in PEER:
        assert "RESET" not in pair.nodes[name].supervised.messages()
