"""The pair of data VMs: its state, its faults, and what the sites have written."""

import json

from nodes import SHARES, of_role, wait_for

BLOCK_BYTES = 4096  # of the filesystem


def drbd(cluster, node):
    return json.loads(cluster.do(node, "worker", "drbd", "status", "--json"))


def wait_for_pair(cluster):
    """Both sides primary, current, connected, and writing."""
    def whole():
        states = [drbd(cluster, node) for node in of_role("data")]
        return all((s["connection"], s["role"], s["disk"], s["suspended"]) == ("Connected", "Primary", "UpToDate", False)
                   for s in states)
    wait_for("the pair is whole", whole)


def visits(cluster):
    return {share: cluster.page(host=share)["visits"] for share in SHARES}


def count_on(cluster, before):
    """Each visit that was answered has been kept, and the next one is counted. (A request that nobody waits for any more counts, too.)
    A data machine that goes on may have to begin to serve."""
    wait_for("both sites are served", lambda: all(cluster.get("/?json", share)[0] == 200 for share in SHARES))
    after = visits(cluster)
    assert all(after[share] > before[share] for share in SHARES), (before, after)


def is_alone(cluster, node):
    """Writing, and sure that the other one does not."""
    s = drbd(cluster, node)
    return (s["role"], s["disk"], s["peer_disk"], s["suspended"]) == ("Primary", "UpToDate", "Outdated", False)


def whole_again(cluster, before):
    cluster.wait_ready(of_role("data"))
    wait_for_pair(cluster)
    count_on(cluster, before)


def make_trouble(cluster, node, service, said):
    """The service's log, once it has said that."""
    cluster.do(node, "kill", service, "USR1")
    return wait_for(f"{service} of {node} says {said}", lambda: said in (log := cluster.do(node, "log", service)) and log)
