"""Data nodes lose power at a bad moment for the recovery of their journals."""

import concurrent.futures
import os
import re
import time

import disks
import faults
from data_boots import boots, shipped
from data_pair import BLOCK_BYTES, count_on, is_alone, visits, whole_again
from nodes import BOOT_S, DEADLINE_S, at_once, of_role, wait_for


def kernel_log(cluster, node):
    return cluster.do(node, "log", "kernel", "--grep=ocfs2:")


def gated_mount():
    """The mount waits until the service `gate` is stopped."""
    return {"services/gate.service": "start = /usr/share/supervisor/site/trouble halt\nready = notify\nstart-timeout = none\n",
            "services/ocfs2.service": shipped("services/storage/ocfs2/ocfs2.service") + "after = gate\n",
            "profiles/data.profile": re.sub(r"(?m)^services = ", "services = gate ", shipped("profiles/data.profile"))}


def test_both_nodes_mount_at_the_same_time_after_a_power_cut(cluster):
    """The first takes the second for dead, but the second recovers its own slot. The first once waited for that slot's quota file for ever."""
    def consoles_say(words):
        return all(f"supervisor: {words}" in cluster.console(node) for node in of_role("data"))

    before = visits(cluster)
    faults.cut_power(cluster, *of_role("data"))
    for node in of_role("data"):
        cluster.configure(node, gated_mount())
        cluster.demo("start", node)
    wait_for("both wait at the gate", lambda: consoles_say("dlm: ready"), BOOT_S)
    for node in of_role("data"):
        cluster.configure(node, {})
    first = boots(cluster)
    cluster.demo("delay", "data1", "data2", "100ms")  # so the first still holds the superblock's lock when the second asks for it
    try:
        at_once(*(lambda node=node: cluster.do(node, "stop", "gate") for node in of_role("data")))
        wait_for("both mounts", lambda: consoles_say("ocfs2: ready"))
    finally:
        cluster.demo("heal")
    whole_again(cluster, before)
    assert boots(cluster) == first
    for node in of_role("data"):
        assert "not unmounted cleanly" in (log := kernel_log(cluster, node)) and "Begin replay journal" not in log, "each replays its own journal"
        wait_for(f"the quota recovery of {node}", lambda node=node: "Finishing quota recovery" in kernel_log(cluster, node))
        assert "Beginning quota recovery" not in kernel_log(cluster, node)
    cluster.wait_home()


def cut_data1_when_block_changes(cluster, disk, block):
    """During its unmount. The slow link keeps it from getting much further."""
    with open(disk, "rb") as file, concurrent.futures.ThreadPoolExecutor() as beside:
        first = os.pread(file.fileno(), BLOCK_BYTES, block * BLOCK_BYTES)
        cluster.demo("delay", "data1", "data2", "50ms")
        try:
            beside.submit(cluster.ctl, "data1", "stop", "ocfs2", "--force", timeout=DEADLINE_S)
            end = time.monotonic() + DEADLINE_S
            while os.pread(file.fileno(), BLOCK_BYTES, block * BLOCK_BYTES) == first:
                assert time.monotonic() < end, "the block does not change"
                time.sleep(0.005)
            faults.cut_power(cluster, "data1")
        finally:
            cluster.demo("heal")


def test_a_power_cut_in_an_unmount_loses_nothing_then_or_at_the_next_one(cluster):
    """data1 has freed its slot, so it replays its journal itself. data2 did not learn of that, and skipped the replay after the next cut."""
    def look(request):
        return tools.run("debugfs.ocfs2", "-R", request, disk).stdout

    tools = disks.Tools(os.path.join(cluster.image("data"), "initrd"), os.path.join(cluster.directory, "data-image"))
    disk = os.path.join(cluster.state.disks, "data2-data.raw")
    cluster.wait_home()
    cluster.send("data1", "a.example", {"allocated": bytes(4 * BLOCK_BYTES)})
    before = visits(cluster)
    slot = int(re.findall(r"Mounting device .* slot (\d)", kernel_log(cluster, "data1"))[-1])
    cut_data1_when_block_changes(cluster, disk, int(look("bmap //slot_map 0")))
    assert tools.journals(disk)[slot] == "Dirty", "the cut came too late"
    assert "Bitmap Total: 0 " in look(f"stat //local_alloc:{slot:04}"), "the unmount's last change is still in the journal"
    cluster.demo("start", "data1")
    whole_again(cluster, before)
    assert "not unmounted cleanly" in kernel_log(cluster, "data1")

    cluster.wait_home()
    replays, before = kernel_log(cluster, "data2").count("End replay journal"), visits(cluster)
    cluster.send("data1", "a.example", {"acknowledged": b"twelve boxes"})
    cluster.demo("kill", "data1")
    wait_for("data2 goes on alone", lambda: is_alone(cluster, "data2"))
    count_on(cluster, before)
    assert kernel_log(cluster, "data2").count("End replay journal") == replays + 1
    assert cluster.read("data2", "/data/a.example/acknowledged") == "twelve boxes"
    cluster.demo("start", "data1")
    whole_again(cluster, before)
    cluster.wait_home()
