"""The whole cluster powered off in order: every service stopped, nothing left dirty, everything there again afterwards."""

import os
import re

import pytest

import disks
import evidence
from nodes import NODES, SHARES, of_role

# On each machine what serves stops before what it stands on. Between two lines of one role there is no order.
ORDER = {
    "data": [["nfsd@{lease}", "ocfs2", "dlm", "drbd-primary", "drbd", "network"]],
    "php": [["php-cgi@a.example", "share@a.example", "cachefiles"], ["php-cgi@a.example", "share@a.example", "network"]],
    "web": [["lighttpd", "share-root@nfs-a", "network"]],
}
DISORDER = re.compile(r"supervisor: \S+: (stopped: .*|.*killed.*|.*not ready in.*|failed.*)|Oops|BUG:|Call Trace|blocked for more")


@pytest.fixture(scope="module")
def powered_off(cluster):
    """Everything off; what the services and sites were before."""
    cluster.wait_home()
    for node in of_role("php"):
        cluster.mount(node)
    before = {
        "services": {node: [s["name"] for s in cluster.status(node)["services"] if s["state"] == "ready" and s["starts"]] for node in NODES},
        "visits": {share: cluster.page(host=share)["visits"] for share in SHARES},
        "said": {node: len(cluster.console(node)) for node in NODES},
    }
    before["down"] = cluster.demo("down")
    return before


def ends(cluster, powered_off, node):
    """The console from the moment on when the first machine was told to power off: a data machine may lose its lease with the voters, before it is
    told itself."""
    return cluster.console(node)[powered_off["said"][node]:]


def spoken(end):
    """What is left of it without the kernel's messages, which may stand in the middle of another line."""
    return re.sub(r"\[ *\d+\.\d{6}\] [^\n]*\n", "", end)


def test_roles_go_off_one_after_the_other(powered_off):
    assert [line for line in powered_off["down"].stderr.splitlines() if line] == [
        "powering off web1 web2", "powering off php1 php2", "powering off data1 data2"]


@pytest.mark.parametrize("node", NODES)
def test_every_service_is_stopped_then_the_power(cluster, powered_off, node):
    end = ends(cluster, powered_off, node)
    said = spoken(end)
    for name in powered_off["services"][node]:
        assert f"supervisor: {name}: stopped\n" in said, f"{name}:\n{end}"
    assert said.index("supervisor: all services stopped\n") < said.index("supervisor: power off\n")
    assert not DISORDER.search(end), end


@pytest.mark.parametrize("node", NODES)
def test_what_serves_stops_before_what_it_stands_on(cluster, powered_off, node):
    end = spoken(ends(cluster, powered_off, node))
    lease = {"data1": "nfs-a", "data2": "nfs-b"}.get(node)
    for line in ORDER[node.rstrip("12")]:
        places = [end.index(f"supervisor: {name.format(lease=lease)}: stopped") for name in line]
        assert places == sorted(places), (line, end)


@pytest.mark.parametrize("node", NODES)
def test_no_part_failed_in_the_machines_life(cluster, powered_off, node):
    """The console from its boot on, but for what the tests have killed, what a slow host made late, and the page that eats all memory."""
    assert powered_off
    known = re.compile(r"killed by signal 9|not ready in|did not stop in|not done in|php-cgi@a.example:\d: killed: out of memory")
    # test_5_stuck.py has the watchdog print the stuck threads' stacks, before it resets the node: data1 once, data2 twice.
    console = re.sub(r"(?s)sysrq: Show Blocked State.*?(?=supervisor: \S+: profile )", "", cluster.console(node), count=2 if node == "data2" else 1)
    assert not [line for line in console.splitlines() if DISORDER.search(line) and not known.search(line)]


@pytest.fixture(scope="module")
def halves(cluster, powered_off):
    """(path, metadata) of both halves of the replicated disk; first the one that was detached last: it holds all writes."""
    assert powered_off
    found = [(path, disks.drbd_metadata(path)) for path in
             (os.path.join(cluster.state.disks, f"{node}-data.raw") for node in of_role("data"))]
    return sorted(found, key=lambda half: not half[1].flags & disks.DRBD_WAS_UP_TO_DATE)


def test_no_half_of_the_replicated_disk_was_left_in_use(halves):
    for _, metadata in halves:
        assert metadata.flags & disks.DRBD_CONSISTENT
        assert not metadata.flags & (disks.DRBD_PRIMARY | disks.DRBD_CRASHED_PRIMARY | disks.DRBD_FULL_SYNC)


def test_the_halves_are_the_same_or_know_what_one_lacks(halves):
    """One is always detached a moment before the other, which may write in that moment."""
    (path, last), (other_path, other) = halves
    assert last.flags & disks.DRBD_WAS_UP_TO_DATE
    assert last.bytes == other.bytes and other.bitmap == 0
    if last.bitmap == 0:
        assert last.current == other.current
        assert disks.first_difference(path, other_path, last.bytes) is None
    else:
        assert last.bitmap == other.current


def test_the_cluster_filesystem_was_left_clean(cluster, halves):
    tools = disks.Tools(os.path.join(cluster.image("data"), "initrd"), os.path.join(cluster.directory, "data-image"))
    path, _ = halves[0]
    assert tools.journals(path) == ["", ""]
    checked = tools.run("fsck.ocfs2", "-fn", path)
    assert checked.returncode == 0 and "All passes succeeded" in checked.stdout, checked.stdout + checked.stderr


def test_what_was_promised_while_things_went_wrong_is_there_once_on_both_halves(cluster, powered_off):
    """What test_5_storm.py's clients noted."""
    assert powered_off
    initrd, where = os.path.join(cluster.image("data"), "initrd"), os.path.join(cluster.directory, "evidence")
    disk_of = {node: os.path.join(cluster.state.disks, f"{node}-data.raw") for node in of_role("data")}
    assert evidence.examine(*cluster.promises, disk_of, initrd, where) == []


@pytest.mark.parametrize("node", of_role("php"))
def test_the_client_caches_were_left_clean(cluster, powered_off, node):
    assert powered_off
    assert disks.ext4_is_clean(os.path.join(cluster.state.disks, f"{node}-cache.raw"))


def test_the_next_up_finds_everything_again(cluster, powered_off):
    cluster.up()
    cluster.wait_ready()
    for share in SHARES:
        visits = cluster.page(host=share)["visits"]
        assert visits > powered_off["visits"][share]
        if share == "b.example":  # the first site is also asked by `demo up`
            assert visits == powered_off["visits"][share] + 1
    for node in of_role("data"):
        assert cluster.drbd(node)["ds"] == "UpToDate/UpToDate"
