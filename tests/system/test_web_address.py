"""The web address as it is shipped (address@, web@) among real supervisors in network namespaces, with a small web
server in lighttpd's place: who answers at the address while its holder dies, is cut off, hangs."""

import concurrent.futures
import contextlib
import os
import re
import signal
import threading
import time

import pytest

from supervised import BINARY, DEADLINE_S, SANITIZED, Hung, wait_for
from web_cluster import ADDRESS, ADDRESS6, WebCluster

pytestmark = [
    pytest.mark.timed("real leases"),
    pytest.mark.skipif(os.geteuid() != 0, reason="only root makes network namespaces"),
    pytest.mark.skipif(SANITIZED, reason="holds for the product only"),
]


class StallingCluster(WebCluster):
    """Its machines stand still for a second just when the stop command of the address is to run."""

    def services(self, node):
        services = super().services(node)
        if node.role == "web":
            uncaged = re.sub(r"(?m)^(stop|paths-read|seccomp) = .*\n", "", services["address@"])
            worker = f"SUPERVISOR_RUN=@RUN@ SUPERVISOR_NODE={node.name} {BINARY} worker"
            services["address@"] = uncaged + f'stop = /bin/sh -c "sleep 1; {worker} address del %i"\n'
        return services


@pytest.fixture
def site(request):
    kind = getattr(request, "param", WebCluster)
    with kind({"data1": "data", "data2": "data", "web1": "web", "web2": "web", "php1": "php"}, {"web": ("web", "web1")},
              voters=["data1", "data2", "web1"]) as cluster:
        cluster.start_site()
        assert not cluster.holds("web2")
        yield cluster
        cluster.disjoint("web")


class Watcher:
    """How long two had the address at once, and how long nobody answered."""

    def __init__(self, cluster):
        self.cluster, self.over, self.both = cluster, threading.Event(), []
        self.answers = []
        self.threads = [threading.Thread(target=self.look), threading.Thread(target=self.visit)]

    def look(self):
        while not self.over.is_set():
            # One look after the other: who has it after the other had it, has not given it up between.
            if self.cluster.holds("web1") and self.cluster.holds("web2") and self.cluster.holds("web1"):
                self.both.append(time.monotonic())
            self.over.wait(0.005)

    def visit(self):
        while not self.over.is_set():
            if self.cluster.ask(timeout=0.05):
                self.answers.append(time.monotonic())
            self.over.wait(0.01)

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *_):
        self.over.set()
        for thread in self.threads:
            thread.join()

    def gap(self):
        return max(b - a for a, b in zip(self.answers, self.answers[1:]))


def test_killed_holder_is_replaced(site):
    with Watcher(site) as watcher:
        time.sleep(0.3)
        site.cut("web1")
        site.kill("web1")
        site.wait_served("web2")
        time.sleep(0.5)
    print(f"nobody answered for {watcher.gap():.2f} s")


def test_cut_off_holder_gives_it_up_before_the_other_has_it(site):
    with Watcher(site) as watcher:
        time.sleep(0.3)
        site.cut("web1")
        site.wait_served("web2")
        assert not site.holds("web1")
        site.cut("web1", False)
        time.sleep(2)
        assert site.ask(timeout=DEADLINE_S) == "web2"
    assert not watcher.both
    print(f"nobody answered for {watcher.gap():.2f} s")


def test_a_holder_that_lost_it_keeps_no_visitors(site):
    """They never hear of it, and lighttpd waits for them when it is to end."""
    with site.connect(ADDRESS), site.connect(ADDRESS6):
        wait_for("both are there", lambda: site.visitors("web1") == 2)
        site.cut("web1")
        site.wait_served("web2")
        wait_for("none is there", lambda: site.visitors("web1") == 0)


def test_who_was_being_served_by_a_machine_that_died_is_told(site):
    """He sends nothing, so nobody would tell him: he waited until he gave up himself."""
    with concurrent.futures.ThreadPoolExecutor(40) as pool:
        waiting = [pool.submit(site.ask, "/never", 2 * DEADLINE_S, address) for address in 20 * (ADDRESS, ADDRESS6)]
        wait_for("the spare knows them", lambda: "knows 40 visitors" in site.nodes["web2"].supervised.status("visitors")["why"])
        site.cut("web1")
        site.kill("web1")
        site.wait_served("web2")
        begin = time.monotonic()
        assert [one.result() for one in waiting] == 40 * [None]
        took = time.monotonic() - begin
    print(f"told {took:.2f} s after the spare has answered")
    assert took < DEADLINE_S, "they gave up themselves"


@pytest.mark.parametrize("starved, away_s", [(False, 0), (True, 0), (False, 3.5)])
def test_who_waits_is_told_by_a_holder_that_lost_the_address_and_has_it_again(site, starved, away_s):
    """A busy host can cost a lease for a moment. The connections had ended, in silence, and nobody told who waited at them.
    On such a host, who is to tell them may not run at all until the address is back.
    A holder probes for three seconds after the address came. If the address was gone again by then, the holder forgot its clients."""
    site.kill("web2")
    web1 = site.nodes["web1"].supervised
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        waiting = [pool.submit(site.ask, "/never", 2 * DEADLINE_S, address) for address in 2 * (ADDRESS, ADDRESS6)]
        wait_for("they are there", lambda: site.visitors("web1") == 4)
        if starved:
            assert web1.ctl("kill", "visitors", "STOP").returncode == 0
        site.cut("web1")
        wait_for("it has lost them", lambda: not site.holds("web1") and site.visitors("web1") == 0)
        time.sleep(away_s)
        site.cut("web1", False)
        site.wait_served("web1")
        assert web1.ctl("kill", "visitors", "CONT").returncode == 0
        begin = time.monotonic()
        assert [one.result() for one in waiting] == 4 * [None]
        assert time.monotonic() - begin < DEADLINE_S, "they gave up themselves"


def test_stopped_in_order_it_hands_over(site):
    """Both addresses; the spare does not ask who has them: nobody has, that is known."""
    assert site.ask(timeout=DEADLINE_S, address=ADDRESS6) == "web1"
    before = site.mac_for_visitor()
    with Watcher(site) as watcher:
        time.sleep(0.3)
        site.stop("web1")
        site.wait_served("web2")
        # The visitor's kernel, which knows web1 as reachable, has been told otherwise.
        wait_for("the other's address", lambda: site.mac_for_visitor() not in (None, before))
        assert site.ask(timeout=DEADLINE_S, address=ADDRESS6) == "web2"
        time.sleep(0.5)
    assert not watcher.both
    print(f"nobody answered for {watcher.gap():.2f} s")


def test_who_waits_for_an_answer_when_the_address_is_moved_gets_it(site):
    """So does who comes meanwhile."""
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        slow = [pool.submit(site.ask, "/slow", DEADLINE_S, address) for address in (ADDRESS, ADDRESS6)]
        wait_for("both are there", lambda: site.visitors("web1") == 2)
        with Watcher(site) as watcher:
            moved = pool.submit(site.nodes["web1"].supervised.ctl, "lease", "move", "web")
            time.sleep(0.2)
            late = pool.submit(site.ask, "/", DEADLINE_S)
            assert [one.result() for one in slow] == ["web1", "web1"]
            assert late.result() in ("web1", "web2")  # the other one if he came when it was over
            assert moved.result().returncode == 0
            assert not site.holds("web1")
    assert not watcher.both


def test_who_has_just_asked_is_waited_for_as_long_as_anybody(site):
    """He does not keep the door open, and once it was shut he was given a second, when others had five."""
    with concurrent.futures.ThreadPoolExecutor(2) as pool:
        slow = pool.submit(site.ask, "/slow", DEADLINE_S)
        wait_for("he is there", lambda: site.visitors("web1") == 1)
        with Watcher(site) as watcher:
            moved = pool.submit(site.nodes["web1"].supervised.ctl, "lease", "move", "web")
            assert slow.result() == "web1"
            assert moved.result().returncode == 0
    assert not watcher.both


def test_a_move_cuts_no_page_of_a_site_that_always_has_slow_ones_running(site):
    """The move waited in vain for a quiet moment, and then gave the last requests one second."""
    with concurrent.futures.ThreadPoolExecutor(64) as pool:
        pages = [pool.submit(site.ask, "/slow", DEADLINE_S)]
        wait_for("the first page runs", lambda: site.visitors("web1") == 1)
        moved = pool.submit(site.nodes["web1"].supervised.ctl, "lease", "move", "web")
        while not moved.done():
            pages.append(pool.submit(site.ask, "/slow", DEADLINE_S))
            time.sleep(0.4)
        assert moved.result().returncode == 0
        assert {page.result() for page in pages} == {"web1", "web2"}


def test_who_would_wait_for_longer_than_the_move_does_is_told(site):
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        begin = time.monotonic()
        never = pool.submit(site.ask, "/never", 2 * DEADLINE_S)
        wait_for("he is there", lambda: site.visitors("web1") == 1)
        site.nodes["web1"].supervised.ctl("lease", "move", "web")
        assert never.result() is None
        assert time.monotonic() - begin < DEADLINE_S
    site.wait_served("web2")


def test_a_web_server_that_hangs_is_replaced_by_the_spare(site):
    with Watcher(site) as watcher:
        time.sleep(0.3)
        web1 = site.nodes["web1"].supervised

        def gone():
            """Also each one that takes its place hangs."""
            pid = web1.status("lighttpd")["pid"]
            if pid:  # else it was given up
                with contextlib.suppress(AssertionError, ProcessLookupError):  # it has just been replaced
                    os.kill(web1.outside(pid), signal.SIGSTOP)
            return site.ask() == "web2"
        wait_for("web2 answers at the address", gone)
        assert site.ask(timeout=DEADLINE_S) == "web2"
        assert not site.holds("web1")
    assert not watcher.both


@pytest.mark.parametrize("site", [WebCluster, StallingCluster], indirect=True)
def test_who_keeps_the_address_may_crash(site):
    web1 = site.nodes["web1"].supervised
    before = web1.status("address@web")["pid"]
    os.kill(web1.outside(before), signal.SIGKILL)

    def another():
        """Whoever is there when the address goes is told, and asks again: nobody waits for an answer that does not come."""
        answer, now = site.ask(timeout=2 * DEADLINE_S), web1.status("address@web")
        return answer == "web1" and now["state"] == "ready" and now["pid"] != before and now["pid"]
    pid = wait_for("another one", another)
    hung = Hung(web1.outside(pid))
    site.cut("web1")
    hung.wait()
    site.wait_served("web2")
    wait_for("web1 gave it up without its help", lambda: not site.holds("web1"))
