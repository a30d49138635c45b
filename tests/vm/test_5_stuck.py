"""Faults inside the data nodes' kernels.

NFS threads once waited for each other for ever. Their node went on gossiping and kept its addresses, so its sites hung until a person came.
And a site's quota usage fell below zero and stayed there.
"""

import contextlib
import json
import re
import signal
import threading
import time

import pytest

from data_boots import boots, shipped
from data_pair import count_on, is_alone, make_trouble, visits, whole_again
from nodes import NODES, USERS, CommandFailed, agent, at_once, of_role, wait_for

LIMIT_S = 15  # of data1's watchdog, until the last test resets that node
RESET_TRACE = "sysrq: Show Blocked State"
PARALLEL_MIB = 12  # each is one request: more than a server has threads


def files_of(cluster, node):
    peer = next(other for other in of_role("data") if other != node)
    troubles = {"opener": "opener /data", "maker": f"maker /data{'/lost+found' if node == 'data1' else ''} {cluster.inside(NODES[peer])}",
                "block": "block /data/a.example/blocked", "halt": "halt",
                "negative": f"usage {USERS['b.example']} -8192 -1", "inflated": f"usage {USERS['b.example']} 99000000 999"}
    files = {f"services/{name}.service": f"kind = daemon\nstart = /usr/share/supervisor/site/trouble {words}\nrestart = never\ncapabilities = all\n"
             for name, words in troubles.items()}
    files["profiles/data.profile"] = re.sub(r"(?m)^services = ", f"services = {' '.join(troubles)} ", shipped("profiles/data.profile"))
    if node == "data1":
        watchdog = shipped("services/nfs/nfsd/nfsd-watchdog.service")
        files["services/nfsd-watchdog.service"] = re.sub(r"@nfsd-watchdog \d+", f"@nfsd-watchdog {LIMIT_S}", watchdog)
    else:
        files["services/dlm-watchdog.service"] = re.sub(r"@dlm-watchdog \d+", "@dlm-watchdog 20",
                                                        shipped("services/storage/dlm/dlm-watchdog.service"))
    return files


@pytest.fixture(scope="module")
def troubled(cluster):
    cluster.wait_home()
    before = visits(cluster)
    for node in of_role("data"):  # both at once: the demo refuses a second command while one runs
        cluster.state.process(node).send(signal.SIGSTOP)
    for node in of_role("data"):
        cluster.demo("kill", node)
    for node in of_role("data"):
        cluster.configure(node, files_of(cluster, node))
        cluster.demo("start", node)
    whole_again(cluster, before)
    cluster.wait_home()
    yield cluster
    for node in of_role("data"):
        cluster.configure(node, {})


def write_in_background(cluster, php, name):
    def write():
        with contextlib.suppress(CommandFailed, agent.NoAnswer, agent.Refused, ValueError):
            cluster.fcgi(php, "large.php", via="web2", name=name, mib=PARALLEL_MIB)
    thread = threading.Thread(target=write, daemon=True)
    thread.start()
    return thread


def last_words(cluster, node):
    time.sleep(2)  # each question starts a program on an emulated machine
    return re.search("(ended|FAILED).*", cluster.do(node, "log", "maker"))


def test_each_data_node_opens_handles_of_directories_that_the_other_one_is_removing(troubled, measured):
    """A handle of what exists opens, one of what is gone is stale, and no node hangs or reads a wiped inode."""
    for node in of_role("data"):
        make_trouble(troubled, node, "opener", "listening")
    for node in of_role("data"):
        troubled.do(node, "kill", "maker", "USR1")
    for node in of_role("data"):
        end = wait_for(f"the maker of {node}", lambda node=node: last_words(troubled, node), 300)
        measured(f"handles made by {node}", end[0])
        assert end[1] == "ended"
    for node in of_role("data"):
        assert "rw" in troubled.mounts(node)["/data"][2]


def usage(cluster):
    site = next(site for site in json.loads(cluster.do("data2", "quota", "--json")) if site["site"] == "b.example")
    return site["bytes"], site["files"]


def test_a_wrong_usage_is_recounted(troubled):
    """A negative one automatically, one that is too high on request. The result is what the kernel had counted before."""
    assert troubled.fcgi("php1", "large.php", share="b.example", name="counted", mib=3)["done"]
    # Sizes around the largest file that OCFS2 stores inside its inode.
    troubled.send("data2", "b.example", {f"sizes/{size}": bytes(size) for size in (1, 3600, 3890, 4000, 4096, 4097)})
    time.sleep(25)  # the nodes exchange their changes every 10 s, and `quota` looks every 10 s
    right = usage(troubled)
    assert right[0] > 3 << 20
    make_trouble(troubled, "data2", "negative", "set")
    wait_for("the recount", lambda: any("b.example: usage corrected from -8192 bytes" in troubled.do(node, "log", "quota-watch")
                                        for node in of_role("data")), 240)
    wait_for("the right usage", lambda: usage(troubled) == right)
    make_trouble(troubled, "data2", "inflated", "set")
    troubled.do("data2", "restart", "quota-recount", timeout=240)
    wait_for("the recount", lambda: f"from 99000000 bytes in 999 files to {right[0]} bytes in {right[1]} files"
             in troubled.do("data2", "log", "quota-recount"))
    assert troubled.fcgi("php1", "large.php", share="b.example", name="counted")["done"]


@pytest.mark.parametrize("rate", ["30", "hang"])
def test_a_server_that_waits_for_slow_disks_is_not_reset(troubled, rate):
    """Both disks, as on one SAN: with one, the other node would go on alone. Fencing may still reset a node whose disk is the last to answer
    again, so the watchdog's own traces are what counts."""
    at_once(*(lambda node=node: troubled.demo("slow", node, rate) for node in of_role("data")))
    try:
        end = time.monotonic() + 2 * LIMIT_S
        writers = []
        while time.monotonic() < end:
            writers = [thread for thread in writers if thread.is_alive()] or [write_in_background(troubled, "php1", "slow")]
            time.sleep(0.5)
    finally:
        at_once(*(lambda node=node: troubled.demo("slow", node, "0") for node in of_role("data")))
    writers[0].join()
    assert troubled.fcgi("php1", "large.php", name="slow")["done"]
    # A node whose disk crawled may have drained itself.
    wait_for("all addresses at home", lambda: all([troubled.ctl(node, "undrain") for node in of_role("data")]) and troubled.is_home(), 300)
    troubled.wait_home()
    assert not [node for node in of_role("data") if RESET_TRACE in troubled.console(node)]


@pytest.mark.kernel_faults("hung")
def test_a_node_whose_server_is_stuck_is_reset_and_the_other_one_serves(troubled, measured):
    before, first = visits(troubled), boots(troubled)
    assert troubled.fcgi("php1", "large.php", name="blocked", mib=1)["done"]
    troubled.configure("data1", {})
    make_trouble(troubled, "data1", "block", "blocking")
    begin = time.monotonic()
    writer = write_in_background(troubled, "php1", "blocked")
    wait_for("data2 goes on alone", lambda: is_alone(troubled, "data2"))
    wait_for("data2 serves data1's address", lambda: troubled.service("data2", "serve@nfs-a")["state"] == "ready")
    measured(f"stuck NFS server, limit {LIMIT_S} s: its address is served again after, s", round(time.monotonic() - begin, 1))
    count_on(troubled, before)
    writer.join()
    assert troubled.fcgi("php1", "large.php", name="blocked")["done"]
    console = troubled.console("data1").partition(RESET_TRACE)[2]
    assert re.search(r"task:nfsd/\d+ +state:D", console) and "ocfs2_file_write_iter" in console
    whole_again(troubled, before)
    now = boots(troubled)
    assert now["data1"] > first["data1"] and now["data2"] == first["data2"]
    troubled.wait_home()


def wait_alarm(cluster, node, kind):
    wait_for(f"the alarm {kind}", lambda: f"ALARM: {node}: {kind}" in cluster.do("web1", "members") or time.sleep(1))


def test_a_node_whose_locks_stay_stopped_raises_an_alarm_and_is_reset(troubled):
    """A recovery once ran for seven minutes. No NFS thread was stuck, so nothing noticed."""
    before, first = visits(troubled), boots(troubled)
    troubled.configure("data2", {})
    make_trouble(troubled, "data2", "halt", "halted")
    wait_alarm(troubled, "data2", "recovery")
    wait_for("data2 boots again", lambda: boots(troubled)["data2"] > first["data2"] or time.sleep(1), 300)
    whole_again(troubled, before)
    assert boots(troubled)["data1"] == first["data1"]
    troubled.wait_home()


def test_a_node_rejoins_although_the_lock_control_of_its_peer_hangs(troubled):
    before = visits(troubled)
    troubled.do("data1", "drain", timeout=240)
    troubled.do("data2", "kill", "dlm", "STOP")
    troubled.ctl("data1", "undrain", timeout=240)
    whole_again(troubled, before)
    troubled.wait_home()


def test_a_node_that_does_not_mount_raises_an_alarm(troubled):
    before = visits(troubled)
    troubled.do("data1", "stop", "ocfs2", "--force", timeout=240)
    wait_alarm(troubled, "data1", "rejoin")
    troubled.demo("stop", "data1")
    troubled.demo("start", "data1")
    whole_again(troubled, before)
    wait_for("the end of the alarm", lambda: "rejoin" not in troubled.do("web1", "members"))
    troubled.wait_home()
