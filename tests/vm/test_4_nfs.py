"""The file server of a share goes away and comes back, on its node or on the other one: who holds a lock keeps it, and gets no error.

Guards against the worst of a takeover: a server that starts without knowing who was there grants the lock to whoever asks
first, and two PHP machines write one file. And against the second worst: it knows, and makes everybody wait for somebody who is dead.
"""

import re
import time

import pytest

from nfs_moves import LEASE, OTHER, SERVER, SERVICE, SHARE, assert_kept, at_home, keep_through, move, serves
from nodes import SHARES, at_once, of_role, wait_for


def gaps(holder, thief):
    return {"a write": round(holder["longest"], 1), "an open": round(thief["longest"], 1)}


def test_a_lock_is_kept_through_a_restart_of_the_server(cluster, measured):
    answers = keep_through(cluster, lambda: cluster.do(SERVER, "restart", SERVICE, "--force"))
    assert_kept(*answers)
    measured(f"{SERVICE} restarted: longest, s", gaps(answers[0], answers[2]))


def test_a_lock_is_kept_when_the_server_is_killed(cluster, measured):
    answers = keep_through(cluster, lambda: cluster.kill_service(SERVER, SERVICE))
    assert_kept(*answers)
    measured(f"{SERVICE} killed: longest, s", gaps(answers[0], answers[2]))


def test_locks_are_kept_when_the_address_moves_and_moves_back(cluster, measured):
    for node in (OTHER, SERVER):
        def page_is_counted(node=node):
            """After a slow move it says at first that the site is back in a moment."""
            wait_for(f"a page while {node} serves", lambda: cluster.get("/?json")[0] == 200)
        answers = keep_through(cluster, lambda node=node: move(cluster, node, page_is_counted))
        assert_kept(*answers)
        measured(f"{LEASE} moved to {node}: longest, s", gaps(answers[0], answers[2]))


def test_nothing_is_done_twice_or_lost_when_the_address_moves(cluster, measured):
    """What the old server had carried out but not answered was asked again of the new one: a directory just made was there already, a
    file just renamed was there no more. Few of those who were at it, each time: it takes some moves to be seen. And a file just made was
    nothing to the new server, which looked for it on the disk, when it was in the other node's journal yet: who had it open lost it."""
    seconds = 10
    begin, moves = time.monotonic(), []

    def move_about():
        for node in (OTHER, SERVER) * 10:
            if time.monotonic() > begin + seconds - 1:
                return
            # Where it has just been, its services may still be on their way back to standby.
            wait_for("the order is taken", lambda node=node: cluster.ctl(SERVER, "lease", "move", LEASE, node).code == 0)
            wait_for(f"{node} serves {LEASE}", lambda node=node: serves(cluster, node))
            moves.append(node)
            time.sleep(0.5)  # for them to be at it again
    pages = {"web1": "once.php", "web2": "held.php"}
    answers = at_once(*[lambda php=php, web=web: cluster.fcgi(php, pages[web], SHARE, web, s=seconds)
                        for php in of_role("php") for web in of_role("web")], move_about)[:-1]
    measured(f"mkdir, create, rename, unlink, rmdir, or a new file that is held, during {len(moves)} moves: rounds",
             [answer["done"] for answer in answers])
    assert not [failed for answer in answers for failed in answer["failed"]]
    assert moves and sum(answer["done"] for answer in answers) > 0
    at_home(cluster)


def test_who_waits_for_a_lock_while_its_server_is_replaced_has_it_when_it_is_free(cluster, measured):
    """The new server knows nobody who waits; the clients' kernel asks it again by itself."""
    held_s = 8
    cluster.fcgi("php1", "lock.php", SHARE, do="reset")

    def wait_on_php2():
        wait_for("php1 has the lock", lambda: cluster.fcgi("php2", "lock.php", SHARE, "web2", do="holding")["holding"])
        return cluster.fcgi("php2", "lock.php", SHARE, "web2", do="wait")

    def replace():
        wait_for("php2 waits", lambda: cluster.fcgi("php2", "lock.php", SHARE, "web2", do="asked")["asked"])
        cluster.do(SERVER, "restart", SERVICE, "--force")
    holder, waiter, _ = at_once(lambda: cluster.fcgi("php1", "lock.php", SHARE, do="hold", ms=1000 * held_s), wait_on_php2, replace)
    assert holder["unlocked"] and waiter["locked"]
    assert waiter["journal"] == ["php1 has it", "php1 lets go", "php2 has it"]
    measured("server replaced while one waits for a lock: it has it, s after it was free", round(waiter["seconds"] - held_s, 1))
    assert waiter["seconds"] < 25


def test_a_lock_is_kept_through_a_power_cut_of_the_server(cluster, measured):
    def cut():
        cluster.demo("kill", SERVER)
        wait_for(f"{OTHER} serves {LEASE}", lambda: serves(cluster, OTHER))
    answers = keep_through(cluster, cut)
    assert_kept(*answers)
    wait_for(f"a page while {OTHER} serves", lambda: cluster.get("/?json")[0] == 200)
    measured(f"{SERVER} power cut: longest, s", gaps(answers[0], answers[2]))
    cluster.demo("start", SERVER)
    at_home(cluster)


def test_new_locks_are_given_as_soon_as_all_have_claimed_back_theirs(cluster, measured):
    """Not only when the grace period would end by itself, after 15 s (nfs-grace)."""
    def ended():
        return re.findall(r"grace period over after (\d+) ms", cluster.do(SERVER, "log", f"nfs-clients@{LEASE}"))

    def restart():
        before = len(ended())
        cluster.do(SERVER, "restart", SERVICE, "--force")
        wait_for("the grace period is over", lambda: len(ended()) > before)
        return int(ended()[-1])
    tries = []
    wait_for("one that was over sooner", lambda: tries.append(restart()) or tries[-1] < 10000)
    measured("grace period over after, ms", tries)


def test_the_keeper_of_the_clients_names_may_die_meanwhile(cluster):
    """It comes back by itself, the server goes on, and no name is lost."""
    server = cluster.service(SERVER, SERVICE)
    before, after = cluster.kill_service(SERVER, f"nfs-clients@{LEASE}")
    assert after["starts"] == before["starts"] + 1
    assert cluster.service(SERVER, SERVICE)["pid"] == server["pid"]
    assert_kept(*keep_through(cluster, lambda: cluster.do(SERVER, "restart", SERVICE, "--force")))
    last = [line for line in cluster.do(SERVER, "log", f"nfs-clients@{LEASE}").splitlines() if "may reclaim" in line][-1]
    assert "4 clients may reclaim" in last, last


@pytest.mark.parametrize("node, words", [("web1", "ro"), ("php1", "rw")])
def test_only_php_machines_write(cluster, node, words):
    assert words in cluster.mount(node)[2]


def test_a_share_mounted_anew_is_seen_by_who_runs_already(cluster):
    """lighttpd and the workers have mount namespaces of their own. The site's are made anew with its mount, the other site's stay."""
    other = next(share for share in SHARES if share != SHARE)
    for share in SHARES:
        cluster.mount("php2", share)
    workers = cluster.service("php2", f"php-cgi@{other}")["pid"]
    lighttpd = cluster.service("web2", "lighttpd")["pid"]
    cluster.do("php2", "restart", f"share@{SHARE}", "--force")
    cluster.do("web2", "restart", f"share-root@{LEASE}", "--force")
    cluster.wait_ready(["php2", "web2"])
    assert cluster.fcgi("php2", "who.php", SHARE)["php"] == "php2"
    assert workers == cluster.service("php2", f"php-cgi@{other}")["pid"]
    assert cluster.service("web2", "lighttpd")["pid"] == lighttpd


@pytest.mark.parametrize("node", [*of_role("php"), *of_role("web")])
def test_every_client_listens_for_its_servers_announcements(cluster, node):
    """In a sandbox without AF_PACKET it heard none, and connections to a server that had died lasted until TCP gave them up."""
    cluster.mount(node)
    assert "packet socket" not in cluster.do(node, "log", f"share@{SHARE}" if node.startswith("php") else f"share-root@{LEASE}")
