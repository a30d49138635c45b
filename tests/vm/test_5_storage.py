"""The replicated disk and the filesystem on it lose their link, their lock manager's control, and a machine's power or time."""

import os
import re
import time

import pytest

import clients
import disks
import faults
from data_pair import BLOCK_BYTES, count_on, drbd, is_alone, make_trouble, visits, whole_again
from nfs_moves import assert_kept, keep_through
from nodes import DEADLINE_S, SHARES, TOP, UP_S, CommandFailed, of_role, qmp_events, recipe, wait_for

WATCHDOG_S = 30 if recipe.STRICT_READS else 10  # with strict reads both must have the same


def with_trouble(node):
    """A data machine with a shorter watchdog, and services that make trouble at SIGUSR1: tests/vm/trouble.c tells which."""
    trouble = "kind = daemon\nstart = /usr/share/supervisor/site/trouble {}\nrestart = never\ncapabilities = all\n"
    with open(os.path.join(TOP, "profiles/data.profile"), encoding="utf-8") as file:
        profile = re.sub(r"(?m)^watchdog = .*", f"watchdog = {WATCHDOG_S}s", file.read())
    return {"profiles/data.profile": re.sub(r"(?m)^services = ", "services = freeze fill hold discard cache ", profile),
            "services/freeze.service": trouble.format("freeze"),
            "services/fill.service": trouble.format(f"fill /data/{share_of(node)}"),
            "services/cache.service": trouble.format("cache /data/sparse"),
            "services/hold.service": trouble.format("hold /data/a.example/orphan"),
            "services/discard.service": trouble.format("discard /data/a.example/orphan")}


def share_of(node):
    return next(share for share, (_, home) in SHARES.items() if home == node)


def test_the_data_machines_leave_room_for_new_files(cluster):
    """Both had set most of a small disk aside for what files hold. No new file could have that, so 2,000 of them were all that it took."""
    visits(cluster)
    # What an earlier test has deleted is freed in the background.
    wait_for("half of the disk is free", lambda: cluster.fcgi("php1", "fill.php", do="look")["free"] > recipe.DATA_MIB << 19)


def test_a_killed_lock_control_comes_back_under_the_mounted_filesystem(cluster):
    for node in of_role("data"):
        before = visits(cluster)
        mounted = cluster.service(node, "ocfs2")["starts"]
        cluster.kill_service(node, "dlm")
        count_on(cluster, before)
        # It was not unmounted for that: nobody could.
        assert cluster.service(node, "ocfs2")["starts"] == mounted
        wait_for(f"{node} goes on from its view", lambda node=node: "going on from view" in cluster.do(node, "log", "dlm"))


def test_of_two_that_lose_each_other_one_goes_on_and_the_other_is_reset(cluster):
    """data1 has the first word, but the other one wins all the same if data1 is slow to speak."""
    before = visits(cluster)
    boots = {node: cluster.members("web1")[node]["generation"] for node in of_role("data")}

    def winner():
        began_anew = [node for node, boot in boots.items() if cluster.members("web1")[node]["generation"] > boot]
        return next((node for node in boots if began_anew and node not in began_anew and is_alone(cluster, node)), None)
    cluster.demo("cut", "data1", "data2")
    try:
        alone = wait_for("one goes on alone, the other one has begun a new life", winner)
        # Both shares are served, and written to, meanwhile.
        count_on(cluster, before)
        assert is_alone(cluster, alone)
    finally:
        cluster.demo("heal")
    whole_again(cluster, before)
    # The old life's locks were given back, its journal replayed, and the new one let in.
    assert "its old life's locks are released" in cluster.do(alone, "log", "dlm")


@pytest.mark.parametrize("victim, survivor", [("data1", "data2"), ("data2", "data1")])
def test_what_was_acknowledged_survives_a_data_machines_power_cut_and_the_other_goes_on(cluster, victim, survivor):
    before = visits(cluster)
    cluster.demo("kill", victim)
    wait_for(f"{survivor} goes on alone", lambda: is_alone(cluster, survivor))
    count_on(cluster, before)
    cluster.demo("start", victim)
    whole_again(cluster, before)


def test_a_machine_that_stood_still_and_lost_is_reset_when_it_goes_on(cluster):
    """And who holds a lock of a share that it served keeps it."""
    before = visits(cluster)
    boots = cluster.members("web1")["data1"]["generation"]

    def hang():
        cluster.demo("hang", "data1")
        wait_for("data2 goes on alone", lambda: is_alone(cluster, "data2"))
        count_on(cluster, before)
    try:
        assert_kept(*keep_through(cluster, hang))
    finally:
        cluster.demo("resume", "data1")
    wait_for("data1 has begun a new life", lambda: cluster.members("web1")["data1"]["generation"] > boots)
    whole_again(cluster, before)


def test_a_data_machine_cut_off_from_all_is_reset_and_comes_back(cluster):
    before = visits(cluster)
    cluster.demo("cut", "data1")
    try:
        wait_for("data2 goes on alone", lambda: is_alone(cluster, "data2"))
        count_on(cluster, before)
        # Nobody tells it, and it does not guess. (It may notice later than the others that they are apart.)
        wait_for("data1's writers wait", lambda: drbd(cluster, "data1")["suspended"])
    finally:
        cluster.demo("heal")
    whole_again(cluster, before)


def test_a_disk_that_hangs_takes_its_own_machine_away_and_not_the_healthy_one(cluster):
    """data1's number is the lower one: it asks for votes first, and could not make use of them."""
    before = visits(cluster)
    boots = cluster.members("web1")["data2"]["generation"]
    cluster.demo("slow", "data1", "hang")
    try:
        wait_for("data2 goes on alone", lambda: is_alone(cluster, "data2"))
        count_on(cluster, before)
    finally:
        cluster.demo("slow", "data1", "0")
    whole_again(cluster, before)
    assert cluster.members("web1")["data2"]["generation"] == boots


def makes_directory(cluster, client):
    """The same one each time; whether that was promised."""
    visitor = clients.Client(client, cluster.port, "a.example", 0, ("mkdir",), resident=False)
    visitor.run()
    return visitor.attempts[0].promised


def spoil_allocators(cluster):
    """Those of extent blocks, on both disks, while the data machines are off. A directory needs such a block when it grows large."""
    tools = disks.Tools(os.path.join(cluster.image("data"), "initrd"), os.path.join(cluster.directory, "data-image"))
    for node in of_role("data"):
        disk = os.path.join(cluster.state.disks, f"{node}-data.raw")
        for slot in range(2):
            chains = tools.run("debugfs.ocfs2", "-R", f"stat //extent_alloc:{slot:04}", disk).stdout
            with open(disk, "r+b") as file:
                file.seek(int(re.search(r"(?m)^\s+0(?:\s+\d+){3}\s+(\d+)$", chains).group(1)) * BLOCK_BYTES)
                assert file.read(7) == b"GROUP01"
                file.seek(-7, os.SEEK_CUR)
                file.write(b"\xff" * 7)


def test_a_filesystem_with_an_error_in_it_is_written_to_by_the_other_machine_until_it_is_repaired(cluster):
    """The steps are those of docs/troubleshoot/recovery.md, "Repair the filesystem"."""
    many = {f"many/a-file-with-a-long-name-{number}": b"" for number in range(150)}
    cluster.wait_home()  # data1 stops first: what data2 has made would be only in data2's journal on data1's disk
    for node in of_role("data"):  # an allocator is empty until its node needs it
        cluster.send(node, "a.example", {f"{node}/{name}": content for name, content in many.items()})
    for node in of_role("data"):
        cluster.demo("stop", node)
    spoil_allocators(cluster)
    for node in of_role("data"):
        cluster.demo("start", node)
    cluster.wait_home()
    before = visits(cluster)
    with pytest.raises(CommandFailed):
        cluster.send("data1", "a.example", many)
    wait_for("data2 serves what data1 cannot write", lambda: cluster.service("data2", "serve@nfs-a")["state"] == "ready")
    count_on(cluster, before)
    assert "read-only: /data met an error" in cluster.do("data1", "why") and "read-only" in cluster.do("data1", "status")
    assert "alarm=read-only" in cluster.do("web1", "members")
    in_use = cluster.ctl("data2", "start", "ocfs2-check")
    assert in_use.code == 1 and "is it mounted?" in in_use.err
    assert "1. drain data1" in cluster.demo("client", "cluster", "repair", code=1).stderr
    assert "rebuilt the block group" in cluster.demo("client", "cluster", "repair", "--yes", timeout=UP_S).stderr
    whole_again(cluster, before)
    cluster.send("data1", "a.example", many)
    assert makes_directory(cluster, 77)


def waits_to_write(cluster, node):
    return cluster.service(node, "drbd-primary")["state"] == "starting"


def assert_promises_are_flushed(cluster, alone):
    """None was: a host that lost its power took along what its disks' caches held. The chaos suite has that story (--only cache)."""
    def flushes():
        return int(cluster.read(alone, "/sys/block/vdb/stat").split()[15])
    before, visitor = flushes(), clients.Client(78, cluster.port, "a.example", 0, ("append",) * 8, resident=False)
    visitor.run()
    assert all(attempt.promised for attempt in visitor.attempts)
    assert flushes() - before >= len(visitor.attempts)


def test_the_last_survivor_goes_on_by_itself_and_the_other_one_waits_for_it(cluster):
    before = visits(cluster)
    cluster.demo("kill", "data2")
    wait_for("data1 goes on alone", lambda: is_alone(cluster, "data1"))
    count_on(cluster, before)
    assert_promises_are_flushed(cluster, "data1")
    before = visits(cluster)
    cluster.demo("kill", "data1")
    for node in of_role("data"):
        cluster.configure(node, with_trouble(node))  # for the next four tests
    # What is on this disk is not the last that was written.
    cluster.demo("start", "data2")
    wait_for("data2 waits", lambda: waits_to_write(cluster, "data2"))
    cluster.demo("start", "data1")
    whole_again(cluster, before)
    for node in of_role("data"):
        cluster.configure(node, {})


def test_a_deleted_file_is_written_all_the_same_for_the_other_machine_that_has_it_open(cluster):
    """Our module drops what a deleted file has in the page cache: its patch 10."""
    make_trouble(cluster, "data2", "hold", "open")
    make_trouble(cluster, "data1", "discard", "deleted")
    assert "it holds: last words" in make_trouble(cluster, "data2", "hold", "it holds")


def test_a_data_node_whose_page_cache_is_full_takes_over(cluster):
    """Linux 6.12 refused to start nfsd's threads with ENOMEM, and the sites of the other node stayed down."""
    cluster.wait_home()
    before, starts = visits(cluster), cluster.service("data2", "nfsd@nfs-a")["starts"]
    make_trouble(cluster, "data2", "cache", "cached")
    cluster.do("data2", "lease", "move", "nfs-a", "data2", timeout=DEADLINE_S)
    wait_for("data2 serves", lambda: cluster.service("data2", "serve@nfs-a")["state"] == "ready")
    assert cluster.service("data2", "nfsd@nfs-a")["starts"] == starts + 1, cluster.do("data2", "log", "nfsd@nfs-a")
    count_on(cluster, before)
    cluster.do("data2", "stop", "cache")
    wait_for("the order is taken", lambda: cluster.ctl("data2", "lease", "move", "nfs-a", "data1").code == 0)
    cluster.wait_home()


def fill_up(cluster):
    """By both data machines: each has some space set aside for itself. Whether nothing is left."""
    for node in of_role("data"):
        cluster.do(node, "kill", "fill", "USR1")
    return cluster.fcgi("php1", "fill.php", do="look")["free"] < faults.FULL_BYTES


def test_a_full_filesystem_takes_writes_again_as_soon_as_files_in_many_pieces_are_deleted(cluster, measured):
    try:
        for node in of_role("data"):
            make_trouble(cluster, node, "fill", "pieces")
        wait_for("the filesystem is full", lambda: fill_up(cluster))
        for share in SHARES:
            assert cluster.fcgi("php2", "fill.php", share=share, do="try")["kept"] is False
        begin = time.monotonic()
        for share in SHARES:
            cluster.fcgi("php2", "fill.php", share=share, do="drop")
        wait_for("a megabyte can be written", lambda: cluster.fcgi("php1", "fill.php", do="try")["kept"], 30)
        measured("full filesystem: written to again after, s", round(time.monotonic() - begin, 1))
    finally:
        for share in SHARES:
            cluster.fcgi("php2", "fill.php", share=share, do="free")


def test_the_watchdog_resets_a_data_machine_whose_process_1_is_frozen_and_the_other_goes_on(cluster, measured):
    """Until then its file server and its gossip go on without it."""
    before = visits(cluster)
    boots = cluster.members("web1")["data1"]["generation"]
    with qmp_events(cluster.state, "data1") as event:
        cluster.do("data1", "kill", "freeze", "USR1")
        begin = time.monotonic()
        count_on(cluster, before)
        assert event("WATCHDOG")["data"] == {"action": "reset"}
        measured(f"watchdog of {WATCHDOG_S} s: reset a machine with a frozen process 1 after, s", round(time.monotonic() - begin, 1))
    wait_for("data2 goes on alone", lambda: is_alone(cluster, "data2"))
    count_on(cluster, before)
    wait_for("data1 has begun a new life", lambda: cluster.members("web1")["data1"]["generation"] > boots)
    whole_again(cluster, before)


def test_one_that_comes_back_alone_after_a_loss_of_power_waits_for_an_operators_word(cluster):
    before = visits(cluster)
    faults.cut_power(cluster, "data1", "data2")
    cluster.demo("start", "data1")
    wait_for("data1 waits", lambda: waits_to_write(cluster, "data1"))
    wait_for("data1 says for whom", lambda: "data2" in cluster.do("data1", "why", "drbd-primary"))
    wait_for("data1 says what helps", lambda: "fence confirm data2" in cluster.do("data1", "why"))
    unsure = cluster.ctl("data1", "fence", "confirm", "data2")
    assert unsure.code == 1 and "thrown away" in unsure.err and waits_to_write(cluster, "data1")
    cluster.do("data1", "fence", "confirm", "data2", "--yes", timeout=DEADLINE_S)
    wait_for("data1 goes on alone", lambda: is_alone(cluster, "data1"))
    count_on(cluster, before)
    cluster.demo("start", "data2")
    whole_again(cluster, before)


def test_a_disk_that_an_operator_has_given_up_never_serves_again_by_itself(cluster):
    """data2 was switched off in order; data1 went on without it, and is lost. So data2 goes on with what it has, by an operator's word.
    Then somebody switches data1 on, with its old disk."""
    before = visits(cluster)
    cluster.demo("stop", "data2")
    wait_for("data1 goes on alone", lambda: is_alone(cluster, "data1"))
    cluster.demo("kill", "data1")
    cluster.demo("start", "data2")
    told = wait_for("data2 says what helps", lambda: "fence confirm data1" in (why := cluster.do("data2", "why")) and why)
    assert "this disk is behind" in told
    answer = cluster.ctl("data2", "fence", "confirm", "data1", "--yes", timeout=DEADLINE_S)
    assert answer.code == 0 and "is BEHIND" in answer.err, answer
    assert is_alone(cluster, "data2")
    count_on(cluster, before)
    before = visits(cluster)
    cluster.demo("start", "data1")
    way_out = "on data1: supervisor fence discard data1"
    wait_for("both say what helps", lambda: all(way_out in cluster.do(node, "why") for node in ("data1", "data2")))
    # Now it is the only one that is there, and its disk says that it wrote last.
    cluster.demo("kill", "data2")
    wait_for("data1 is alone", lambda: cluster.members("web1")["data2"]["state"] == "dead")
    assert waits_to_write(cluster, "data1")
    cluster.demo("start", "data2")
    count_on(cluster, before)
    wait_for("data1 waits again", lambda: way_out in cluster.do("data1", "why"))
    unsure = cluster.ctl("data1", "fence", "discard", "data1")
    assert unsure.code == 1 and "is LOST" in unsure.err and waits_to_write(cluster, "data1")
    cluster.do("data1", "fence", "discard", "data1", "--yes", timeout=DEADLINE_S)
    whole_again(cluster, before)
