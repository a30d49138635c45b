"""The data machines' disks are replaced by larger ones, one after the other, while the sites are online."""

import json
import os
import time

from data_pair import wait_for_pair
from nodes import of_role, recipe, wait_for

LARGER_MIB = 2 * recipe.DATA_MIB


def total_mib(cluster):
    return json.loads(cluster.get("/fill.php?do=look")[1])["total"] >> 20


def test_the_filesystem_grows_into_larger_disks(reused_plain):
    cluster = reused_plain
    before = cluster.page()["visits"]
    assert total_mib(cluster) <= recipe.DATA_MIB
    for node in of_role("data"):
        cluster.demo("stop", node)
        path = os.path.join(cluster.state.disks, f"{node}-data.raw")
        os.unlink(path)
        with open(path, "wb") as disk:
            disk.truncate(LARGER_MIB << 20)
        cluster.demo("start", node)
        cluster.wait_ready([node])
        wait_for_pair(cluster)
    assert cluster.page()["visits"] > before
    wait_for("the space", lambda: total_mib(cluster) > recipe.DATA_MIB or time.sleep(1))
    assert total_mib(cluster) <= LARGER_MIB
