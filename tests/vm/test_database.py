"""The sites' databases: what a page was told is written stays written, whatever becomes of the machine that runs the server."""

import functools
import http.client
import threading
import time

from nodes import at_once, wait_for

WRITERS = 2


class Writer:
    """A visitor whose pages write one word after the other."""

    def __init__(self, cluster, name):
        self.cluster, self.name, self.over = cluster, name, threading.Event()
        self.written, self.failed = [], []
        self.thread = threading.Thread(target=self.write, daemon=True)

    def write(self):
        number = 0
        while not self.over.is_set():
            number += 1
            word, begun = f"{self.name}-{number}", time.monotonic()
            try:
                status, body = self.cluster.get(f"/words.php?add={word}")
            except (OSError, http.client.HTTPException) as error:
                status, body = 0, repr(error)
            (self.written if status == 200 else self.failed).append((word, time.monotonic() - begun, body[:200]))


def write_after(cluster, site, seconds):
    """A page that connects while no node has the address, or while the new server starts."""
    time.sleep(seconds)
    begun = time.monotonic()
    return *cluster.get(f"/words.php?add=late-{seconds}", site), round(time.monotonic() - begun, 1)


def holder(cluster):
    """The node that runs the server, and the other one."""
    nodes = ["data1", "data2"]
    return sorted(nodes, key=lambda node: cluster.service(node, "address@db")["state"] != "ready")


def all_go_on(writers):
    before = [len(writer.written) for writer in writers]
    wait_for("everybody writes", lambda: all(len(writer.written) > count + 2 for writer, count in zip(writers, before)))


def test_a_database_survives_its_machine(reused, measured):
    cluster = reused
    wait_for("the first word", lambda: cluster.get("/words.php?add=first")[0] == 200)
    wait_for("the other site", lambda: cluster.get("/words.php?add=other", "b.example")[0] == 200)
    status, said = cluster.get("/words.php?of=b_example")
    assert status == 500 and "Access denied" in said
    writers = [Writer(cluster, f"w{number}") for number in range(WRITERS)]
    for writer in writers:
        writer.thread.start()
    all_go_on(writers)

    here, there = holder(cluster)
    assert "Buffered log writes" in cluster.read(here, "/run/supervisor/log/mariadb@db.log")
    cluster.do(here, "lease", "move", "db", there, timeout=60)
    wait_for("the other node", lambda: holder(cluster)[0] == there)
    all_go_on(writers)
    assert not any(writer.failed for writer in writers), [writer.failed for writer in writers]
    measured("the database is moved: longest page, s", round(max(seconds for w in writers for _, seconds, _ in w.written), 1))

    moved = [len(writer.written) for writer in writers]
    site = {"data1": "a.example", "data2": "b.example"}[here]  # it does not wait for its files
    assert cluster.get("/words.php", site)[0] == 200
    cluster.demo("kill", there)
    late = at_once(*(functools.partial(write_after, cluster, site, seconds) for seconds in range(0, 10, 2)))
    assert all(status == 200 for status, _, _ in late), late
    measured("pages that begin 0 to 8 s after the loss, s", [seconds for _, _, seconds in late])
    all_go_on(writers)
    for writer in writers:
        writer.over.set()
        writer.thread.join()
    measured("its machine is lost: longest page, s",
             round(max(seconds for w, count in zip(writers, moved) for _, seconds, _ in w.written[count:]), 1))
    # Who was connected at that moment is told so; everybody else has waited.
    assert all(len(writer.failed) <= 1 for writer in writers), [writer.failed for writer in writers]
    there_now = set(cluster.page("/words.php"))
    assert {word for writer in writers for word, _, _ in writer.written} <= there_now
