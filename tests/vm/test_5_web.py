"""The web address and the PHP nodes behind it, while machines and programs die, hang and leave: what a visitor sees."""

import concurrent.futures
import signal
import socket
import threading
import time

import pytest

import nodes
from nodes import agent, at_once, of_role, wait_for
from visitors import Visitors

ADDRESS = "10.77.0.100"


def holds(cluster, node):
    try:
        return f"{ADDRESS}\n" in cluster.read(node, "/proc/net/fib_trie")
    except (agent.NoAnswer, agent.Refused):
        return False


def holders(cluster):
    return [node for node, held in zip(("web1", "web2"), at_once(
        lambda: holds(cluster, "web1"), lambda: holds(cluster, "web2"))) if held]


def connected(cluster, node):
    """How many visitors are connected to the address, as the node's kernel has it."""
    local = f"{socket.inet_aton(ADDRESS)[::-1].hex().upper()}:0050"
    return len([row for row in map(str.split, cluster.read(node, "/proc/net/tcp").splitlines()) if row[1:4:2] == [local, "01"]])


def back(cluster, node):
    cluster.demo("start", node)
    cluster.wait_ready([node])


def wait_asked(cluster, php):
    """That a php node is ready, the web nodes hear a moment after it says so itself."""
    wait_for(f"{php} makes pages", lambda: php in at_once(*4 * [lambda: cluster.page("/who.php?ms=300")["php"]]))


def test_a_session_goes_on_at_the_other_php_node(cluster):
    first = cluster.fcgi("php1", "session.php")
    assert (first["php"], first["visits"]) == ("php1", 1)
    again = cluster.fcgi("php2", "session.php", sid=first["sid"])
    assert (again["php"], again["visits"], again["sid"]) == ("php2", 2, first["sid"])
    # A session of one site is none of another's: that one makes a new one.
    other = cluster.fcgi("php2", "session.php", share="b.example", sid=first["sid"])
    assert other["visits"] == 1 and other["sid"] != first["sid"]


def test_a_php_node_that_leaves_is_missed_by_nobody(cluster, measured):
    with Visitors(cluster) as visitors:
        cluster.demo("stop", "php2")
        time.sleep(2)
    back(cluster, "php2")
    measured("php2 powered off in order: longest request, s", visitors.longest())
    assert not visitors.bad


def test_a_php_node_is_drained_when_its_pages_are_done(cluster, measured):
    """It was said that it may be switched off at once, and the pages that it was making went with it."""
    def is_asked():
        return any(row[1].endswith(f":{nodes.PORTS['a.example']:04X}") and row[3] in ("01", "08")  # established or half closed
                   for row in map(str.split, cluster.read("php2", "/proc/net/tcp").splitlines()))

    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        page = pool.submit(cluster.fcgi, "php2", "who.php", ms=8000)
        wait_for("the page is being made", is_asked)
        begin = time.monotonic()
        cluster.do("php2", "drain", timeout=200)
        measured("php2, making a page of 8 s, drained after, s", round(time.monotonic() - begin, 1))
        assert not is_asked()
        assert page.result(timeout=200)["php"] == "php2"
    cluster.do("php2", "undrain")
    cluster.wait_ready(["php2"])


def test_a_machine_whose_supervisor_hangs_would_be_reset(cluster):
    for node in of_role("web") + of_role("php"):
        assert "watchdog /dev/watchdog0: resets this machine after 30 s of silence" in cluster.console(node), node


def test_what_runs_on_a_php_node_that_dies_ends_at_once(cluster, measured):
    """It is unsafe to repeat, and has run, perhaps: so it is not run again elsewhere, but its visitor is told, and may ask again."""
    ends, begun = {}, set()
    cluster.page("/who.php?run=none")  # there are notes
    wait_asked(cluster, "php2")

    def ask(number):
        begin = time.monotonic()
        begun.add(str(begin))
        status, _ = cluster.get(f"/who.php?run={begin}&ms=40000&nonce=1", timeout=100)
        ends[str(begin)] = (status, time.monotonic() - begin)
        if status != 200:
            ends[number] = cluster.get("/who.php", timeout=100)
    threads = [threading.Thread(target=ask, args=(number,)) for number in range(4)]
    for count, thread in enumerate(threads, 1):  # one by one: each locks the notes
        thread.start()
        wait_for(f"page {count} has begun", lambda count=count: count == sum(
            run in begun for _, run in map(str.split, cluster.page("/who.php?runs")["runs"])))
    measured("four pages have begun after, s", round(time.monotonic() - min(map(float, begun)), 1))
    killed = time.monotonic()
    cluster.demo("kill", "php2")
    for thread in threads:
        thread.join()
    again = [ends.pop(number) for number in range(4) if number in ends]
    ran = [line.split() for line in cluster.page("/who.php?runs")["runs"]]
    back(cluster, "php2")
    failed = [float(begin) + seconds - killed for begin, (status, seconds) in ends.items() if status >= 500]
    measured("php2 killed at work: its visitors are told after, s", [round(seconds, 1) for seconds in failed])
    assert failed and max(failed) < 25, (killed, ends, ran)
    # Each once, on a node: those of php1 came to their end, those of php2 did not; who asked again was served.
    assert sorted(run for _, run in ran if run in ends) == sorted(ends)
    for node, run in ran:
        if run in ends:
            assert ends[run][0] == (200 if node == "php1" else 503), (node, ends[run])
    assert len(again) == len(failed) and all(status == 200 for status, _ in again)


def test_the_web_address_moves_when_it_is_told_to(cluster, measured):
    """Nothing is lost: what is under way at that moment is answered first. Whom the operator asks has
    just had its gossip process replaced: it learns anew who could hold the address."""
    (first,) = wait_for("one holder", lambda: len(holders(cluster)) == 1 and holders(cluster))
    spare = "web2" if first == "web1" else "web1"
    cluster.wait_ready([spare])
    cluster.kill_service("data1", "gossip")
    with Visitors(cluster) as visitors:  # with time enough: on his way to here a first packet that is lost is repeated after 6 s
        # Refused for a moment: nothing is known of the spare yet.
        wait_for("the order is taken", lambda: cluster.ctl("data1", "lease", "move", "web", spare).code == 0)
        served = len(visitors.good)
        wait_for("visitors are served again", lambda: len(visitors.good) > served + 5)
    measured("web address moved: nobody served for, s", visitors.gap())
    assert visitors.bad == []
    assert holders(cluster) == [spare]
    wait_for("the address in the log", lambda: f"{ADDRESS} is on card0" in cluster.do(spare, "log", "address@web"), 10)


@pytest.mark.parametrize("fault", ["killed", "hung", "cut off"])
def test_the_spare_takes_the_web_address(cluster, measured, fault):
    wait_for("one holder", lambda: len(holders(cluster)) == 1)
    (first,) = holders(cluster)
    spare = "web2" if first == "web1" else "web1"
    cluster.wait_ready([spare])
    shown = cluster.certificate()
    with socket.create_connection(("127.0.0.1", cluster.port)), Visitors(cluster, timeout=3) as visitors:  # the first one says nothing
        wait_for("he is connected", lambda: connected(cluster, first) > 0)
        begin = time.monotonic()
        if fault == "killed":
            cluster.demo("kill", first)
        elif fault == "hung":
            cluster.demo("hang", first)
        else:
            cluster.demo("cut", first)
        wait_for(f"{spare} holds the address", lambda: holds(cluster, spare))
        served = len(visitors.good)
        wait_for("visitors are served again", lambda: len(visitors.good) > served + 5)
        seconds = time.monotonic() - begin
        assert cluster.certificate() == shown
    assert cluster.page("/who.php")["web"] == spare
    measured(f"{first} {fault}: nobody served for, s", (visitors.gap(), round(seconds, 1)))
    if fault == "killed":
        back(cluster, first)
    elif fault == "hung":
        cluster.demo("resume", first)
    else:
        cluster.demo("heal")
    # Soon the address goes home. That it was given up meanwhile is seen by the visitor who said nothing.
    wait_for(f"{first} has no visitors any more", lambda: connected(cluster, first) == 0)
    cluster.wait_home()
    wait_for("web1 alone holds it", lambda: holders(cluster) == ["web1"])
    assert cluster.page("/who.php")["web"] == "web1"


def test_a_switch_port_that_was_deaf_at_the_takeover_learns_of_it_later(cluster, measured):
    """As one that has just come up. It hears none of the first announcements."""
    wait_for("one holder", lambda: len(holders(cluster)) == 1)
    (first,) = holders(cluster)
    spare = "web2" if first == "web1" else "web1"
    cluster.wait_ready([spare])
    with Visitors(cluster, timeout=1) as visitors:
        cluster.demo("cut", f"{spare}>host")
        cluster.demo("kill", first)
        wait_for(f"{spare} holds the address", lambda: holds(cluster, spare))
        time.sleep(6)
        served = len(visitors.good)
        cluster.demo("heal")
        begin = time.monotonic()
        wait_for("visitors are served again", lambda: len(visitors.good) > served)
        measured("switch port that was deaf: nobody served for, s", round(time.monotonic() - begin, 1))
    back(cluster, first)


def test_a_web_server_that_hangs_is_replaced(cluster, measured):
    """By a new one, or if that takes too long by the other node: whichever comes first."""
    (node,) = wait_for("one holder", lambda: len(holders(cluster)) == 1 and holders(cluster))
    cluster.wait_ready(of_role("web"))
    pid = cluster.service(node, "lighttpd")["pid"]
    with Visitors(cluster, timeout=3) as visitors:
        cluster.demo("signal", node, str(pid), str(int(signal.SIGSTOP)))
        wait_for("another lighttpd", lambda: cluster.service(node, "lighttpd")["pid"] not in (0, pid))
        served = len(visitors.good)
        wait_for("visitors are served again", lambda: len(visitors.good) > served + 5)
    measured(f"{node} lighttpd hung: nobody served for, s", visitors.gap())
    cluster.wait_ready(of_role("web"))
    wait_for("one holder", lambda: len(holders(cluster)) == 1)
