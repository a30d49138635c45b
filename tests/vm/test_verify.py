"""Each data disk silently loses a block. Nothing compared the disks, so a site's file changed with the node that served it."""

import json
import mmap
import os

from data_pair import wait_for_pair
from nodes import of_role, wait_for

BLOCK = 4096


def disk(cluster, node):
    with open(os.path.join(cluster.state.disks, f"{node}-data.raw"), "r+b") as file:
        return mmap.mmap(file.fileno(), 0)


def findings(cluster):
    return json.loads(cluster.ctl("data1", "verify", "--json").out)


def differences(cluster):
    return {row["block"]: row["content"] for row in findings(cluster)["differences"]}


def has_alarm(cluster, node):
    return "disks-differ" in cluster.ctl(node, "why").out


def wait_whole(cluster):
    wait_for_pair(cluster)
    for node in of_role("data"):
        wait_for(f"the comparison on {node}", lambda node=node: cluster.service(node, "disk-verify")["state"] == "ready")
    cluster.wait_home()


def test_damage_on_either_disk_is_found_and_repaired(reused):
    cluster = reused
    first, second = os.urandom(BLOCK), os.urandom(BLOCK)
    cluster.send("data1", "a.example", {"ledger.bin": first + second})
    with disk(cluster, "data1") as one, disk(cluster, "data2") as two:
        wait_for("the file is on the disks", lambda: min(one.find(first), two.find(second)) > 0)
        zeroed, changed = one.find(first), two.find(second)
        one[zeroed:zeroed + BLOCK] = bytes(BLOCK)
        two[changed:changed + 7] = b"bit rot"

        cluster.do("data2", "verify", "now")
        wait_for("a pass while the sites write", lambda: cluster.page() and findings(cluster)["completed"], 600)
        assert differences(cluster) == {zeroed // BLOCK: {"data1": "zeros", "data2": "data"},
                                        changed // BLOCK: {"data1": "data", "data2": "data"}}
        wait_for("the alarms", lambda: all(has_alarm(cluster, node) for node in of_role("data")))
        shown = wait_for("the file's inode has left the journal", lambda: "file: /a.example/ledger.bin" in (
            text := cluster.do("data1", "verify", "show", str(changed // BLOCK))) and text)
        assert "bit rot" in shown.partition("-data2-")[2], shown[:200]

        for words, reason in ((["data2", "--yes"], "is zeros on data1"), (["data1", "--yes"], "run it on data1"),
                              (["data2", "7", "--yes"], "no such difference"), (["data2", str(changed // BLOCK)], "not repaired")):
            refused = cluster.ctl("data2", "verify", "repair", *words)
            assert refused.code == 1 and reason in refused.err

        # This resync runs from data1 to data2. It must not take data1's damage along.
        cluster.do("data2", "verify", "repair", "data2", str(changed // BLOCK), "--yes", timeout=300)
        wait_whole(cluster)
        wait_for("one difference is left", lambda: list(differences(cluster)) == [zeroed // BLOCK])
        assert (two[zeroed:zeroed + BLOCK], two[changed:changed + BLOCK]) == (first, second)

        cluster.do("data1", "verify", "repair", "data1", "--yes", timeout=300)
        wait_whole(cluster)
        wait_for("the alarms end", lambda: not differences(cluster) and not any(has_alarm(cluster, node) for node in of_role("data")))
        assert (one[zeroed:zeroed + BLOCK], one[changed:changed + BLOCK]) == (first, second)
    assert "fence has ended" not in cluster.do("data1", "events")
    assert "bit rot" in cluster.do("data2", "verify", "show", str(changed // BLOCK))
    assert [cluster.service(node, "disk-verify")["denied"] for node in of_role("data")] == [0, 0]
