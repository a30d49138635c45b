"""Locks between the PHP machines, however they are taken, and what becomes of those that a dead machine held.

Guards against a server that keeps them until it forgets the machine by itself: PHP holds a session for as long as a page runs, so whoever
was being served by that machine, and asked again, waited with the next one for half a minute; a page that locks its whole site took that away.
"""

import contextlib
import os
import re
import subprocess
import threading
import time

from nfs_moves import LEASE, OTHER, SERVER, SHARE, at_home, move
from nodes import TOP, CommandFailed, agent, at_once, of_role, wait_for

COUNTS = 30


def with_count(cluster):
    """A PHP machine with a service that counts in a file of the share, under locks of fcntl(2), when it gets SIGUSR1 (tests/vm/count.c). It
    is no part of the image, and nobody may run a file of the config disk: the dynamic loader is run, and reads it."""
    program = os.path.join(cluster.directory, "count")
    subprocess.run(["gcc", "-O1", "-o", program, os.path.join(TOP, "tests/vm/count.c")], check=True)
    with open(program, "rb") as file:
        content = file.read()
    with open(os.path.join(TOP, "profiles/php.profile"), encoding="utf-8") as file:
        profile = re.sub(r"(?m)^services = ", "services = count ", file.read())
    owner = cluster.fcgi("php1", "lock.php", SHARE, do="reset")["owner"]
    service = (f"start = /lib64/ld-linux-x86-64.so.2 /etc/supervisor/count /srv/{SHARE}/lock-number {COUNTS}\n"
               f"user = {owner}\nrequires = share@{SHARE}\n")
    return {"count": content, "services/count.service": service, "profiles/php.profile": profile}


def back_with_count(cluster):
    cluster.configure("php2", with_count(cluster))
    cluster.demo("start", "php2")
    cluster.wait_ready(["php2"])
    cluster.configure("php2", {})


def test_a_dead_machines_locks_are_free_at_once(cluster, measured):
    """php2 dies in the middle of a page that holds a session of b.example: php1 goes on with it. In the same moment a.example is served by the
    other data machine: that one does not wait for php2 either."""
    other = "b.example"
    session = cluster.fcgi("php2", "session.php", other)["sid"]
    cluster.fcgi("php2", "who.php", SHARE)

    def hold():
        with contextlib.suppress(CommandFailed, agent.NoAnswer, agent.Refused, ValueError):
            cluster.fcgi("php2", "session.php", other, sid=session, hold=600)
    threading.Thread(target=hold, daemon=True).start()
    wait_for("php2 holds the session", lambda: cluster.get("/session-held", other) == (200, session))
    cluster.demo("kill", "php2")
    begin = time.monotonic()

    def go_on():
        return cluster.fcgi("php1", "session.php", other, sid=session), time.monotonic() - begin

    def open_anew():
        wait_for("php2 is dead", lambda: all(cluster.members(node)["php2"]["state"] == "dead" for node in of_role("data")))
        move(cluster, OTHER)
        cluster.fcgi("php1", "keep.php", SHARE, "web2", do="reset")
        return time.monotonic() - begin
    (again, session_s), opens_s = at_once(go_on, open_anew)
    assert (again["php"], again["sid"], again["visits"]) == ("php1", session, 2)
    measured("php2 dead: its session goes on after, s", round(session_s, 1))
    measured(f"php2 dead, {LEASE} moved: first opens after, s", round(opens_s, 1))
    # On a slow machine the old server may have given it up before the move.
    wait_for("nobody waits for it", lambda: "nobody who lives is left to wait for" in cluster.do(OTHER, "log", f"nfs-clients@{LEASE}")
             or "php2 is dead" in cluster.do(SERVER, "log", f"nfsd@{LEASE}"))
    back_with_count(cluster)
    at_home(cluster)


def test_locks_of_fcntl_and_flock_exclude_each_other_on_two_machines(cluster):
    """Databases in a file lock by fcntl(2), PHP's pages by flock(2)."""
    if cluster.ctl("php2", "status", "count").code != 0:
        cluster.demo("kill", "php2")
        back_with_count(cluster)
    cluster.fcgi("php1", "lock.php", SHARE, do="reset")
    cluster.do("php2", "kill", "count", "USR1")
    cluster.fcgi("php1", "lock.php", SHARE, do="count", n=COUNTS)
    wait_for("php2 has counted", lambda: "counted" in cluster.do("php2", "log", "count"))
    assert cluster.fcgi("php1", "lock.php", SHARE)["number"] == str(2 * COUNTS)
