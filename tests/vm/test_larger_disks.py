"""The data machines' disks are replaced by larger ones, one after the other, while the sites are online."""

import json
import os

from nodes import of_role, own_machines, recipe
from test_5_storage import wait_for_pair

LARGER_MIB = 2 * recipe.DATA_MIB


def total_mib(cluster):
    return json.loads(cluster.get("/fill.php?do=look")[1])["total"] >> 20


def test_the_filesystem_grows_into_larger_disks():
    with own_machines("larger") as cluster:
        cluster.make_site()
        cluster.up()
        cluster.wait_home()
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
        for node in reversed(of_role("data")):  # the first one is to mount it first
            cluster.demo("stop", node)
        for node in of_role("data"):
            cluster.demo("start", node)
        cluster.wait_home()
        assert cluster.page()["visits"] > before
        assert recipe.DATA_MIB < total_mib(cluster) <= LARGER_MIB
