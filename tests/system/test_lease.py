"""Leases among real supervisors: who holds one while machines are killed, frozen, cut off, and helpers die."""

import os
import signal
import time

import pytest

from lease_cluster import LeaseCluster
from supervised import SANITIZED, wait_for

pytestmark = [
    pytest.mark.timed("real leases"),
    pytest.mark.skipif(os.geteuid() != 0, reason="only root makes network namespaces"),
    pytest.mark.skipif(SANITIZED, reason="holds for the product only"),
]

NODES = {"data1": "data", "data2": "data", "php1": "php", "web1": "web", "web2": "web"}
VOTERS = list(NODES)


# A holder that gets no processor for so long loses its lease, and rightly: not by a machine that is merely busy.
LEASE_S = 3


@pytest.fixture
def five():
    with LeaseCluster(NODES, {"web": ("web", "web1")}, options=f"lease = {LEASE_S}s") as cluster:
        cluster.start()
        assert cluster.wait_holder("web") == "web1"
        yield cluster
        cluster.disjoint("web")


def other(name):
    return {"web1": "web2", "web2": "web1"}[name]


def test_killed_holder_is_replaced(five):
    killed = time.monotonic_ns()
    five.kill("web1")
    five.wait_holder("web", ["web2"])
    print(f"takeover after {(five.ticks('web2', 'web')[-1][0] - killed) / 1e6:.0f} ms")
    # It comes back, and takes nothing away.
    five.start("web1")
    wait_for("web1 is up", lambda: five.nodes["web1"].supervised.state("gossip") == "ready")
    time.sleep(LEASE_S)
    five.wait_holder("web", ["web2"])
    assert len(five.runs("web")) == 2


def test_frozen_holder_lets_go_when_it_wakes_up(five):
    for _ in range(2):
        holder = five.wait_holder("web")
        five.nodes[holder].gossip_pid_before = five.nodes[holder].gossip_pid()
        five.freeze(holder)
        five.wait_holder("web", [other(holder)])
        five.thaw(holder)
        time.sleep(1.5)
        five.wait_holder("web", [other(holder)])
        five.disjoint("web")


def test_cut_off_holder_lets_go_before_another_takes(five):
    five.cut("web1")
    five.wait_holder("web", ["web2"])
    assert five.nodes["web1"].supervised.state("under-web") != "ready"
    five.cut("web1", False)
    time.sleep(LEASE_S)
    five.wait_holder("web", ["web2"])


def test_gossip_process_that_is_replaced_keeps_the_lease(five):
    for name in ("web1", "data1", "web1"):
        five.nodes[name].supervised.replace("gossip")
        time.sleep(LEASE_S)
    five.wait_holder("web", ["web1"])
    assert [run[2] for run in five.runs("web")] == ["web1"]


def test_hung_gossip_process_loses_the_lease_and_is_replaced(five):
    """Nobody renews: the supervisor lets go by its own clock, and some seconds later it has another one."""
    pid = five.nodes["web1"].gossip_pid()
    os.kill(pid, signal.SIGSTOP)
    five.wait_holder("web", ["web2"])
    assert five.nodes["web1"].supervised.state("under-web") != "ready"
    five.disjoint("web")
    web1 = five.nodes["web1"].supervised
    wait_for("another one", lambda: web1.status("gossip")["starts"] == 2 and web1.state("gossip") == "ready")
    assert "gossip: does not answer: killed" in web1.messages()
    time.sleep(LEASE_S)
    five.wait_holder("web", ["web2"])


def test_restarted_voters_change_nothing(five):
    for name in ("data1", "php1", "data2"):
        five.kill(name)
        five.start(name)
        wait_for(f"{name} is up", lambda name=name: five.nodes[name].supervised.state("gossip") == "ready")
        time.sleep(1.5)
    assert [run[2] for run in five.runs("web")] == ["web1"]


@pytest.mark.parametrize("holder", ["web1", "web2"])
def test_nodes_and_addresses_come_and_go_and_the_lease_stays(five, holder):
    """All voters forgot their grants at once, so `node add` restarted every address."""
    wait_for("the move", lambda: five.holder("web") == holder or five.nodes["data1"].ctl("lease", "move", "web", holder).returncode == 0)
    five.wait_holder("web", [holder])
    text, runs = five.cluster_file(), len(five.runs("web"))
    more = "[address first]\nrole = php\nprefer = php1\naddress = 10.99.251.1/16\n"
    more += "[node web0]\nrole = web\naddress = 10.99.251.2/16\nkey = none\n[node web1]"
    for changed in (text.replace("[node web1]", more), text):
        for node in five.nodes.values():
            node.supervised.write("cluster.conf", changed)
            assert node.ctl("reload", "--no-wait").returncode == 0
        time.sleep(2 * LEASE_S)
        five.wait_holder("web", [holder])
        assert len(five.runs("web")) == runs


def test_minority_holds_nothing(five):
    for name in ("data1", "data2", "php1"):
        five.kill(name)
    wait_for("web1 has let go", lambda: five.nodes["web1"].supervised.state("under-web") != "ready")
    time.sleep(LEASE_S)
    assert not any(five.nodes[name].runs_under("web") for name in ("web1", "web2"))
    five.start("php1")
    five.wait_holder("web")


def test_orderly_end_hands_over_at_once(five):
    five.stop("web1")
    five.wait_holder("web", ["web2"])
    gap_ms = (five.ticks("web2", "web")[-1][0] - five.ticks("web1", "web")[-1][1]) / 1e6
    print(f"gap {gap_ms:.0f} ms")
    assert gap_ms < LEASE_S * 1000 / 2, "it waited for the lease to run out"


def test_voters_cannot_change_while_the_cluster_runs(five):
    web = five.nodes["web1"].supervised
    for change in (("voters = data1 data2 php1 web1 web2", "voters = data1 data2 web1"),
                   (f"lease = {LEASE_S}s", "lease = 2s")):
        text = five.cluster_file()
        assert change[0] in text
        web.write("cluster.conf", text.replace(*change))
        answer = web.ctl("reload")
        assert answer.returncode != 0
        assert f"{change[1].split()[-3 if 'lease' in change[1] else 0]}: cannot change while the cluster runs" in answer.stderr
        # The next gossip process does not read the file itself.
        os.kill(five.nodes["web1"].gossip_pid(), signal.SIGKILL)
    time.sleep(1)
    five.wait_holder("web", ["web1"])
    assert len(five.runs("web")) == 1
