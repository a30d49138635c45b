"""An operator's wish that another node drains, between real gossip processes: who obeys, and what the asker hears."""

import pytest

from gossip_cluster import Cluster

pytestmark = pytest.mark.timed("real heartbeats, which a stall makes late")

DRAIN, UNDRAIN = 2, 3
TAKEN, REFUSED, SILENT = 1, 2, 3


@pytest.fixture
def three():
    """The operators of the first one are obeyed."""
    with Cluster(3) as cluster:
        cluster.nodes[0].operates = True
        cluster.start_all()
        cluster.until(cluster.all_alive)
        yield cluster


def wish(cluster, node, serial, kind, other):
    """The answer; 0.1 s later, should there be a second one."""
    node.answers.clear()
    node.wish(kind, node=other, serial=serial)
    cluster.until(lambda: node.answers)
    cluster.run(0.5)
    assert len(node.answers) == 1
    assert node.answers[0][0] == serial
    return node.answers[0][1]


def test_an_operators_wish_is_obeyed_once(three):
    asker, other = three.nodes[0], three.nodes[1]
    assert wish(three, asker, 7, DRAIN, 1) == TAKEN
    assert other.wished == [(7, DRAIN, 0)]
    assert wish(three, asker, 8, UNDRAIN, 1) == TAKEN
    assert other.wished == [(7, DRAIN, 0), (8, UNDRAIN, 0)]
    assert not three.nodes[2].wished


def test_others_are_not_obeyed(three):
    assert wish(three, three.nodes[1], 7, DRAIN, 0) == REFUSED
    assert wish(three, three.nodes[1], 8, DRAIN, 2) == REFUSED
    assert not any(node.wished for node in three.nodes)


def test_silence_is_told(three):
    three.kill(three.nodes[2])
    assert wish(three, three.nodes[0], 7, DRAIN, 2) == SILENT
    three.start(three.nodes[2])
    three.until(three.all_alive)
    assert wish(three, three.nodes[0], 8, DRAIN, 2) == TAKEN
