"""A lease among real gossip processes, the supervising process of each played by the test."""

import time

import pytest

from gossip_cluster import NOBODY, Cluster

pytestmark = pytest.mark.timed("real leases")

MOVE = 1


@pytest.fixture
def three(request):
    """Its lease is granted for a second, or as a test says."""
    with Cluster(3, leases=1) as cluster:
        cluster.grant_ms = getattr(request, "param", cluster.grant_ms)
        for node in cluster.nodes[1:]:  # else the first one to be ready takes it
            node.eligible = False
        cluster.start_all()
        cluster.until(lambda: held(cluster) == [0])
        for node in cluster.nodes[1:]:
            node.eligible = True
            node.show()
        yield cluster


def held(cluster):
    now = time.clock_gettime(time.CLOCK_BOOTTIME) * 1000
    return [node.index for node in cluster.running() if node.hold and node.hold["held"] and now < node.hold["until_ms"]]


def tell_all(cluster):
    """And returns when all have read it."""
    for node in cluster.nodes:
        cluster.configure(node)
    for node in cluster.nodes:
        cluster.ask(node)


def move(node, to):
    node.wish(MOVE, to=to)


def test_all_know_the_holder(three):
    three.until(lambda: all(node.lease and node.lease["holder"] == 0 for node in three.nodes))
    three.until(lambda: [node.lease["state"] for node in three.nodes] == [3, 1, 1])
    three.until(lambda: three.nodes[1].lease["nodes"][:3] == [3, 1, 1])


def test_a_dead_holder_is_followed_by_one(three):
    three.kill(three.nodes[0])
    three.until(lambda: held(three))
    for _ in range(20):
        three.run(0.1)
        assert len(held(three)) <= 1
    three.until(lambda: held(three))


@pytest.mark.parametrize("three", [8000], indirect=True)
def test_a_process_in_the_place_of_another_goes_on_holding(three):
    before = three.nodes[0].hold
    three.restart(three.nodes[0])
    three.until(lambda: held(three) == [0])
    assert time.clock_gettime(time.CLOCK_BOOTTIME) * 1000 < before["until_ms"]
    assert three.nodes[0].hold["serial"] != before["serial"]


def test_told_again_it_goes_on(three):
    serial = three.nodes[0].hold["serial"]
    for _ in range(5):
        tell_all(three)
        three.run(0.3)
        three.until(lambda: held(three) == [0])
    assert three.nodes[0].hold["serial"] == serial


def test_moves_of_operators_alone(three):
    move(three.nodes[2], 2)
    three.run(1)
    assert 2 not in held(three)
    three.nodes[2].operates = True
    tell_all(three)
    move(three.nodes[2], 2)
    three.until(lambda: held(three) == [2] and three.nodes[2].lease["nodes"][:2] == [1, 1])
    move(three.nodes[2], NOBODY)  # its own
    three.until(lambda: held(three) in ([0], [1]))


def test_alone_nobody_holds(three):
    three.kill(three.nodes[1])
    three.kill(three.nodes[2])
    three.until(lambda: not held(three))
    three.run(2)
    assert not held(three)
