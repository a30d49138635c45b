"""A machine dies, or is stopped in order: the others say so, go on, and take it back."""

import time

import pytest

from nodes import NODES, at_once, of_role, wait_for
from visitors import Visitors

# The kernel keeps a file of the cache in use for ten seconds after the last one has closed it.
FORGOTTEN_S = 12


def first_time(condition, deadline_s=120):
    """Seconds of the host's clock until it holds, and what it then was."""
    begin = time.monotonic()
    value = wait_for("it", condition, deadline_s)
    return time.monotonic() - begin, value


def test_all_machines_have_the_same_time(cluster):
    """Also web2, whose clock test_1_agent.py has set two hours ahead: nobody but the time service has put it right."""
    def ahead(node):
        begin = time.time()
        booted_at = next(int(line.split()[1]) for line in cluster.read(node, "/proc/stat").splitlines() if line.startswith("btime"))
        now = booted_at + float(cluster.read(node, "/proc/uptime").split()[0])
        return round(now - begin)
    wait_for("all clocks are right", lambda: all(abs(ahead(node)) < 10 for node in NODES))


def test_heartbeats_wait_for_no_disk_and_no_other_program(cluster):
    for node in NODES:
        assert "memory locked, real-time" in cluster.do(node, "members", "--stats")


class TestPhp2Killed:
    """A power cut of php2; its fixture gives the power back after the last of these tests."""

    @pytest.fixture(scope="class")
    def session(self, cluster):
        """Begun there."""
        begun = cluster.page("/session.php")
        assert (begun["php"], begun["visits"]) == ("php2", 1)
        return begun["sid"]

    @pytest.fixture(scope="class")
    def visitors(self, cluster, session):
        """They begin to ask after the power cut, before anybody has noticed."""
        assert session
        cluster.demo("kill", "php2")
        with Visitors(cluster, count=4) as visitors:
            yield visitors
        cluster.demo("start", "php2")

    @pytest.fixture(scope="class")
    def seconds(self, cluster, visitors):
        """How long each other node took to call it dead."""
        assert visitors
        others = [node for node in NODES if node != "php2"]
        return dict(zip(others, at_once(*[lambda node=node: first_time(
            lambda: cluster.members(node)["php2"]["state"] == "dead")[0] for node in others])))

    def test_it_is_dead_for_all_others(self, seconds, measured):
        measured("php2 killed: called dead after, s", {node: round(s, 1) for node, s in seconds.items()})
        assert len(seconds) == 5

    def test_the_others_stay_alive(self, cluster, seconds):
        for node in seconds:
            wait_for(f"all others are alive for {node}", lambda node=node: {
                name: member["state"] for name, member in cluster.members(node).items()} == {**dict.fromkeys(NODES, "alive"), "php2": "dead"})

    def test_every_request_is_answered_without_it(self, cluster, seconds, measured):
        assert seconds
        times = []
        for _ in range(3):
            begin = time.monotonic()
            pages = at_once(*[cluster.page] * 8)
            times.append(round(time.monotonic() - begin, 1))
            assert {page["php"] for page in pages} == {"php1"}
        measured("php2 dead: eight requests at once took, s", times)

    def test_who_asked_when_it_was_idle_has_lost_nothing(self, cluster, visitors, seconds, session, measured):
        """What it had begun, the other one goes on with."""
        assert seconds
        visitors.stop()
        measured("php2 killed while idle: longest request, s", visitors.longest())
        assert not visitors.bad
        begin = time.monotonic()
        goes_on = cluster.page(f"/session.php?sid={session}")
        measured("the session begun on php2 goes on after, s", round(time.monotonic() - begin, 2))
        assert (goes_on["php"], goes_on["visits"], goes_on["sid"]) == ("php1", 2, session)


def test_a_node_that_is_back_is_alive_for_all_and_works_again(cluster, measured):
    measured("php2 powered on: ready after, s", round(first_time(lambda: cluster.is_ready("php2"))[0], 1))
    for node in NODES:
        wait_for(f"php2 alive for {node}", lambda node=node: [
            (m["state"], m["ready"]) for m in [cluster.members(node)["php2"]]] == [("alive", True)])
    wait_for("its site is back on it", lambda: cluster.page("/who.php")["php"] == "php2")


class TestData2Stopped:
    """data2 powered off in order; b.example, which it serves, is away until it is back."""

    @pytest.fixture(scope="class")
    def served(self, cluster):
        """How far data1's console was, and how often it had begun to serve."""
        return len(cluster.console("data1")), cluster.service("data1", "serve@nfs-a")["starts"]

    @pytest.fixture(scope="class")
    def visits(self, cluster, served):
        assert served
        before = {host: cluster.page(host=host)["visits"] for host in ("a.example", "b.example")}
        cluster.demo("stop", "data2")
        yield before
        cluster.demo("start", "data2")

    def test_it_says_goodbye(self, cluster, visits):
        assert visits
        assert "supervisor: power off" in cluster.console("data2")
        for node in NODES:
            if node != "data2":
                wait_for(f"{node} knows that data2 left", lambda node=node: cluster.members(node)["data2"]["state"] == "left")

    def test_the_other_one_needs_no_votes_and_takes_no_address_away(self, cluster, visits, served):
        """data2's disk is behind by its own consent. It was taken for lost at first: writers waited for votes, and nfs-a was away."""
        assert visits
        wait_for("data1 goes on alone", lambda: "solo" in cluster.do("data1", "fence"))
        since, starts = served
        said = cluster.console("data1")[since:]
        assert "writers wait" not in said and "serve@nfs-a: stopped" not in said, said
        assert cluster.service("data1", "serve@nfs-a")["starts"] == starts

    def test_the_other_one_goes_on_alone(self, cluster, visits):
        assert [cluster.page()["visits"] for _ in range(2)] == [visits["a.example"] + 1, visits["a.example"] + 2]
        assert cluster.drbd("data1")["ro"].startswith("Primary/")


def test_a_data_machine_that_is_back_has_what_it_missed(cluster, measured):
    def up_to_date():
        return all(cluster.drbd(node).get("ds") == "UpToDate/UpToDate" for node in of_role("data"))
    measured("data2 powered on: ready after, s", round(first_time(lambda: cluster.is_ready("data2"))[0], 1))
    wait_for("both data machines up to date", up_to_date)
    assert cluster.mounts("data2")["/data"][1] == "ocfs2"
    # Its share comes back to it, and what the other one wrote alone is there.
    cluster.wait_home()
    wait_for("pages say that data2 serves", lambda: cluster.page(host="b.example")["data"] == "data2")
    text = cluster.fcgi("php1", "note.php", write="after the return")["note"]
    assert cluster.fcgi("php2", "note.php")["note"] == text


def read_from_server(cluster, first, end):
    """How many of the files cached-FIRST to cached-END php1 does not have, neither in memory nor on its cache disk."""
    before = cluster.asked("php1", "READ")
    cluster.fcgi("php1", "cached.php", do="read", **{"from": first, "to": end})
    return cluster.asked("php1", "READ") - before


def test_a_full_cache_gives_up_what_was_used_longest_ago_and_not_what_is_in_use(cluster):
    has_shell = "shell on the cache disk" in cluster.do("php1", "status", "php-versions")  # it takes nearly half
    hot, files = 4, 30 if has_shell else 46  # of a megabyte each; the cache disk has 64
    cluster.fcgi("php2", "cached.php", do="make", **{"from": 0, "to": files})
    try:
        read_from_server(cluster, 0, hot)
        time.sleep(FORGOTTEN_S)
        read_from_server(cluster, 0, hot)  # by relatime, its last use for a day
        read_from_server(cluster, hot, files // 2)
        time.sleep(FORGOTTEN_S)
        read_from_server(cluster, 0, hot)
        read_from_server(cluster, files // 2, files)
        wait_for("the cache was full", lambda: "culled" in cluster.do("php1", "log", "cachefiles"))
        time.sleep(FORGOTTEN_S)
        cluster.demo("stop", "php1")  # only what is on the disk is left
        cluster.demo("start", "php1")
        cluster.wait_ready(["php1"])
        cluster.mount("php1")
        wait_for("the waking site has read its files", lambda: cluster.service("php1", "prefetch@a.example")["state"] == "ended")
        assert read_from_server(cluster, 0, hot) < hot
        assert read_from_server(cluster, hot, 2 * hot) >= hot
    finally:
        cluster.fcgi("php2", "cached.php", do="free", **{"from": 0, "to": files})
