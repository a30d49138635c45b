"""Sites whose php nodes rely on being told what changes: they ask for nothing else, and are never left with what is old."""

import os
import time

import pytest

from nodes import own_machines, wait_for

COUNT = 60
FILES = {"from": 0, "to": COUNT}


def size(cluster):
    """Of each file, as php1 has it. Left to itself, its kernel asks again after five minutes: later than any test waits."""
    return cluster.fcgi("php1", "cached.php", do="look", **FILES)["bytes"] / COUNT


def is_seen(cluster, new):
    cluster.fcgi("php2", "cached.php", do="make", size=new, **FILES)
    wait_for(f"php1 sees files of {new} bytes", lambda: size(cluster) == new)


def asks_nothing(cluster):
    def questions():
        return cluster.asked("php1", "GETATTR") + cluster.asked("php1", "LOOKUP")
    size(cluster)
    time.sleep(3)
    before = questions()
    size(cluster)
    return questions() - before < COUNT / 2


@pytest.mark.skipif("SOAK" not in os.environ, reason="machines of its own, minutes: ./build.sh test soak")
def test_changes_are_seen_whatever_becomes_of_who_tells_them(monkeypatch, tmp_path):
    monkeypatch.setenv("DEMO_OPTIONS", "balance = sticky")
    with own_machines("changes") as cluster:
        cluster.make_site()
        cluster.up()
        cluster.wait_home()
        is_seen(cluster, 1)
        wait_for("php1 relies on being told", lambda: asks_nothing(cluster))
        is_seen(cluster, 2)

        # Its kernel keeps the connections, and takes new ones.
        cluster.do("data1", "kill", "tell-changes", "STOP")
        is_seen(cluster, 3)
        is_seen(cluster, 4)

        cluster.demo("kill", "data1")
        wait_for("a dead machine is not missed for ever", lambda: asks_nothing(cluster))
        is_seen(cluster, 5)

        with open(os.path.join(cluster.state.cluster, "cluster.conf"), encoding="ascii") as file:
            (tmp_path / "cluster.conf").write_text(file.read().replace("balance = sticky", ""))
        cluster.demo("apply", str(tmp_path / "cluster.conf"))
        wait_for("nobody is told any more", lambda: "no site has" in cluster.service("php1", "hear-changes")["why"])
        cluster.wait_ready(["php1", "php2"])
        is_seen(cluster, 6)
        is_seen(cluster, 7)
