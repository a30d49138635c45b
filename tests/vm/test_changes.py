"""Sites with balance = sticky: their php nodes ask the file server for little, and are never left with what is old."""

import collections
import concurrent.futures
import os
import re
import time

from nodes import wait_for

COUNT = 60
FILES = {"from": 0, "to": COUNT}


def size(cluster):
    """Of each file, as php1 has it. Left to itself, its kernel asks again after half an hour."""
    return cluster.fcgi("php1", "cached.php", do="look", **FILES)["bytes"] / COUNT


def is_seen(cluster, new):
    cluster.fcgi("php2", "cached.php", do="make", size=new, **FILES)
    wait_for(f"php1 sees files of {new} bytes", lambda: size(cluster) == new)


def drops(cluster, site="a.example"):
    """How often php1 has forgotten the site's files: its kernel sends this request each time."""
    return cluster.asked("php1", "FSINFO", site)


def asks_nothing(cluster):
    def questions():
        return cluster.asked("php1", "GETATTR") + cluster.asked("php1", "LOOKUP")
    size(cluster)
    time.sleep(3)
    before = questions()
    size(cluster)
    return questions() - before < COUNT / 2


def test_a_directory_is_listed_without_asking_and_a_new_file_is_seen(reused):
    def names(times):
        return reused.fcgi("php1", "cached.php", do="list", **{"from": 0, "to": times})["bytes"] / times

    def asks_little():
        before = reused.asked("php1", "GETATTR")
        names(COUNT)
        return reused.asked("php1", "GETATTR") - before < COUNT / 2
    wait_for("php1 lists what it knows", asks_little, 30)
    known = names(1)
    reused.fcgi("php2", "cached.php", do="make", size=1, **{"from": 1000, "to": 1001})
    wait_for("php1 sees the new one", lambda: names(1) == known + 1)


def test_the_node_that_writes_a_file_does_not_check_it(reused, measured):
    files = {"from": 2000, "to": 2000 + COUNT}

    def requests():
        counts = reused.read("php1", "/proc/1/mountstats").partition("mounted on /srv/a.example ")[2].partition("\ndevice ")[0]
        return collections.Counter({name: int(count) for name, count in re.findall(r"(?m)^\s+([A-Z_]+): (\d+)", counts)})
    reused.mount("php1")
    before = requests()
    reused.fcgi("php1", "cached.php", do="make", size=6000, **files)
    time.sleep(3)
    sent = requests() - before
    measured("NFS requests for each new file", {name: round(count / COUNT, 1) for name, count in sent.items()})
    assert sent["GETATTR"] < 1.7 * COUNT  # one for the directory
    reused.fcgi("php1", "cached.php", do="free", **files)


def test_a_file_that_is_written_by_its_handle_is_seen_and_costs_no_neighbour_its_cache(reused):
    """data2 has never looked these names up, so its kernel cannot say which file has changed."""
    is_seen(reused, 9)
    reused.mount("php1", "b.example")
    silences = reused.do("php1", "log", "hear-changes").count("no longer tells")
    reused.do("data1", "lease", "move", "nfs-a", "data2")
    wait_for("the move", lambda: reused.service("data2", "serve@nfs-a")["state"] == "ready")
    before = drops(reused), drops(reused, "b.example")
    is_seen(reused, 10)
    assert drops(reused) > before[0]
    assert drops(reused, "b.example") == before[1] or reused.do("php1", "log", "hear-changes").count("no longer tells") > silences
    assert "drop the cached names" not in reused.do("php1", "log", "share@a.example")
    reused.do("data2", "lease", "move", "nfs-a", "data1")
    reused.wait_home()


def test_a_session_is_read_without_asking_for_its_lock(reused):
    sid = reused.fcgi("php1", "session.php")["sid"]
    before = reused.asked("php1", "LOCK")
    assert [reused.fcgi("php1", "session.php", sid=sid, look=1)["visits"] for _ in range(10)] == 10 * [1]
    assert reused.asked("php1", "LOCK") - before < 5


def test_no_visit_is_lost_between_two_nodes_while_the_file_server_moves(reused):
    for turn in range(12):
        sid = reused.fcgi("php1", "session.php")["sid"]
        reused.fcgi("php1", "session.php", sid=sid, look=1)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            pages = [pool.submit(reused.fcgi, php, "session.php", sid=sid, times=20) for php in ("php1", "php1", "php2")]
            if turn in (8, 10):
                reused.do("data1", "lease", "move", "nfs-a", "data2" if turn == 8 else "data1")
        assert max(page.result()["visits"] for page in pages) == 61, turn


def test_changes_are_seen_whatever_becomes_of_who_tells_them(reused, tmp_path):
    is_seen(reused, 1)
    wait_for("php1 relies on being told", lambda: asks_nothing(reused))
    is_seen(reused, 2)

    # Its kernel keeps the connections, and takes new ones.
    reused.do("data1", "kill", "tell-changes", "STOP")
    is_seen(reused, 3)
    is_seen(reused, 4)

    reused.demo("kill", "data1")
    wait_for("a dead machine is not missed for ever", lambda: asks_nothing(reused))
    is_seen(reused, 5)

    def drops_and_silences():
        return drops(reused, "b.example"), reused.do("php1", "log", "hear-changes").count("no longer tells")

    # Neither its return nor a new site costs the cache. On a slow host, a data node may stall and cost it.
    before = drops_and_silences()
    reused.demo("start", "data1")
    reused.wait_home()
    reused.apply(reused.cluster_file() + "[site e.example]\naddress = nfs-a\nuser = 1025\n")
    reused.wait_ready()
    after = drops_and_silences()
    assert after[0] == before[0] or after[1] > before[1]
    is_seen(reused, 8)

    with open(os.path.join(reused.state.cluster, "cluster.conf"), encoding="ascii") as file:
        (tmp_path / "cluster.conf").write_text(file.read().replace("balance = sticky", ""))
    reused.demo("apply", str(tmp_path / "cluster.conf"))
    wait_for("nobody is told any more", lambda: "no site has" in reused.service("php1", "hear-changes")["why"])
    reused.wait_ready(["php1", "php2"])
    is_seen(reused, 6)
    is_seen(reused, 7)
