"""gossip_cluster.py copies the layout of src/cluster/state.h. Its other users are timed, so this test notices a change first."""

from gossip_cluster import Cluster


def test_the_gossip_process_accepts_the_setup_and_shows_its_state():
    with Cluster(2) as cluster:
        node = cluster.nodes[0]
        cluster.start(node)
        cluster.until(lambda: node.members)
        assert [member["name"] for member in node.members.values()] == ["node0", "node1"]
