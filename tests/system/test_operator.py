"""What an operator does and asks: leases shown and moved, nodes drained, why something waits, what timers follow from the file."""

import json
import os
import pathlib
import signal
import socket
import struct
import subprocess
import time

import pytest

from fence_pair import Pair
from lease_cluster import LeaseCluster
from supervised import BINARY, DEADLINE_S, SANITIZED, bytes_read, wait_for
from three_nodes import keygen

real_cluster = pytest.mark.skipif(os.geteuid() != 0 or SANITIZED,
                                  reason="only root makes network namespaces; times hold for the product only")

NODES = {"data1": "data", "data2": "data", "php1": "php", "web1": "web", "web2": "web"}
SLEEP = "kind = daemon\nready = now\nstart = /bin/sleep 1000\n"
EXTRA = {
    "data1": {"lonely": SLEEP + "when = member web < 2\n", "quorate": SLEEP + "when = quorum\n"},
    "web1": {"below": SLEEP},
}


class Cluster(LeaseCluster):
    """The service under the lease requires one outside of it, on web1."""

    def services(self, node):
        services = super().services(node)
        if node.name == "web1":
            services["under-web"] += "requires = below\n"
        return services


@pytest.fixture
def five():
    with Cluster(NODES, {"web": ("web", "web1")}, extra=EXTRA) as cluster:
        cluster.start()
        assert cluster.wait_holder("web") == "web1"
        ready(cluster)
        yield cluster
        cluster.disjoint("web")


def call(cluster, node, *arguments):
    result = cluster.nodes[node].ctl(*arguments)
    return result.returncode, result.stdout.strip(), result.stderr.strip()


def leases(cluster, node):
    code, out, _ = call(cluster, node, "lease", "--json")
    assert code == 0
    return {lease["name"]: lease for lease in json.loads(out)}


def why(cluster, node, *name):
    code, out, err = call(cluster, node, "why", "--json", *name)
    assert code == 0, err
    return [(line["depth"], line["about"], line["name"], line["text"]) for line in json.loads(out)]


def ready(cluster):
    """Each node knows of each that it is ready, and of the spare that it could hold the lease."""
    def known():
        members = [json.loads(call(cluster, name, "members", "--json")[1]) for name in cluster.nodes]
        return all(member["state"] == "alive" and member["ready"] for seen in members for member in seen) and \
            all("ready" in leases(cluster, name)["web"]["nodes"].values() for name in cluster.nodes)
    wait_for("all are ready", known)


@real_cluster
@pytest.mark.timed("real leases")
def test_leases_are_shown_moved_and_drained(five):
    seen = leases(five, "data1")["web"]
    assert seen["holder"] == "web1" and seen["prefer"] == "web1" and not seen["held"]
    assert seen["nodes"] == {"web1": "held", "web2": "ready"}
    assert leases(five, "web1")["web"]["held"]
    assert "web1" in call(five, "data1", "lease")[1]

    # From a node whose operators count, and from one whose do not.
    assert call(five, "data1", "lease", "move", "web", "web2")[:2] == (0, "web: held by web2")
    five.wait_holder("web", ["web2"])
    code, _, err = call(five, "php1", "lease", "move", "web", "web1")
    assert code == 1 and "not obeyed" in err
    assert call(five, "web2", "lease", "move", "web")[:2] == (0, "web: held by web1")
    code, _, err = call(five, "data1", "lease", "move", "web", "php1")
    assert code == 1 and "php1 is of role php" in err
    code, _, err = call(five, "data1", "lease", "move", "mail")
    assert code == 1 and 'no lease called "mail"' in err

    code, out, err = call(five, "data1", "drain", "web1")
    assert (code, out) == (0, "web1 holds nothing and may be switched off; undrain takes it back"), err
    five.wait_holder("web", ["web2"])
    assert not five.nodes["web1"].runs_under("web")
    assert call(five, "web1", "why")[1].splitlines()[0] == "operator: this node is drained: supervisor undrain"
    # The last one that could.
    wait_for("web1 is known not to be ready", lambda: not leases(five, "web2")["web"]["nodes"]["web1"] == "ready")
    code, _, err = call(five, "web2", "drain")
    assert code == 1 and "--force drains web2 all the same" in err
    assert call(five, "data1", "undrain", "web1")[:2] == (0, "web1 takes part again")
    ready(five)
    assert call(five, "web2", "drain")[0] == 0
    assert five.wait_holder("web", ["web1"]) == "web1"
    code, _, err = call(five, "php1", "drain", "web1", "--force")
    assert code == 1 and "does not obey operators" in err


def connect(cluster, client, server, port):
    """Closed by a reset: the services here accept nobody, and would never close their side."""
    with cluster.network.enter(cluster.network.name(cluster.nodes[client].index)):
        connection = socket.socket()
    connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    connection.connect((cluster.network.address(cluster.nodes[server].index), port))
    return connection


@real_cluster
@pytest.mark.timed("real leases")
def test_a_drain_waits_for_a_request_that_waits_for_its_site():
    """The test holds the connection, as `wake` does until the node has memory for the site."""
    nodes = {"data1": "data", "php1": "php", "php2": "php", "web1": "web"}
    site = "[site a.example]\naddress = nfs\nport = 9000\nidle-stop = 1h\n"
    with LeaseCluster(nodes, {"nfs": ("data", "data1")}, voters=["data1", "php2", "web1"], options=site) as cluster:
        cluster.start()
        with cluster.network.enter(cluster.network.name(cluster.nodes["php1"].index)):
            waker = socket.create_server(("", 9000))
        with waker, connect(cluster, "web1", "php1", 9000):
            drain = cluster.nodes["php1"].supervised.ctl_begin("drain", "--force")
            assert any("a request waits for its site to wake" in line for line in drain.stderr)
        assert "holds nothing" in "".join(drain.communicate(timeout=60))


@real_cluster
@pytest.mark.timed("real leases")
def test_a_drain_does_not_read_all_connections_once_for_each_site():
    nodes = {"data1": "data", "php1": "php", "php2": "php", "web1": "web"}
    sites = {f"site{number}": SLEEP + f"listen = tcp %{{address}}:{9000 + number}\n" for number in range(100)}
    with LeaseCluster(nodes, {}, voters=["data1", "php2", "web1"], extra={"php1": sites}) as cluster:
        cluster.start()
        process = pathlib.Path(f"/proc/{cluster.nodes['php1'].supervised.main_pid()}")
        wait_for("all sites listen", lambda: (process / "net/tcp").read_text().count("\n") > len(sites))
        table, before = len((process / "net/tcp").read_text()), bytes_read(process.name)
        assert call(cluster, "php1", "drain", "--force")[0] == 0
        assert table <= bytes_read(process.name) - before < 20 * table


@real_cluster
@pytest.mark.timed("real leases")
def test_a_node_is_drained_when_nobody_is_connected_and_its_vote_counts_no_more():
    """Each `drain` by itself left a majority alive: an operator who took its word three times had switched off the quorum. And
    a PHP node was said to be free while its pages still ran."""
    nodes = {"data1": "data", "php1": "php", "php2": "php", "php3": "php", "php4": "php", "web1": "web"}
    pages = {"pages": SLEEP + "listen = tcp %{address}:9000\n", "inside": SLEEP + "listen = tcp 127.0.0.1:9001\n"}
    with LeaseCluster(nodes, {}, voters=["data1", "php1", "php2", "php3", "web1"], extra={"php1": pages, "php2": pages}) as cluster:
        cluster.start()
        wait_for("all are ready", lambda: all(
            member["state"] == "alive" and member["ready"] for member in json.loads(call(cluster, "data1", "members", "--json")[1])))
        free = "{} holds nothing and may be switched off; undrain takes it back"

        for node, asked in (("php1", "data1"), ("php2", "php2")):
            with connect(cluster, "web1", node, 9000):
                drain = cluster.nodes[asked].supervised.ctl_begin("drain", node)
                told = ""
                while "answers who is connected to it" not in told:  # "" at its end: fails below
                    told = drain.stderr.readline()
                    assert told, drain.communicate()
                assert ("pages answers" in told) == (node == asked)
                assert drain.poll() is None
            out, err = drain.communicate(timeout=60)
            assert (drain.returncode, out.strip()) == (0, free.format(node)), err

        wait_for("both are known to be drained", lambda: [member["tags"] for member in json.loads(
            call(cluster, "data1", "members", "--json")[1])].count("drain=done") == 2)
        code, _, err = call(cluster, "data1", "drain", "php3")
        why = "without php3 no majority of the voters is left: php1, php2 are drained or not alive"
        assert code == 1 and f"{why}; --force drains php3 all the same" in err
        code, _, err = call(cluster, "data1", "drain", "php3", "--force")
        assert code == 1 and f"php3 holds nothing, but leave it on: {why}" in err
        assert call(cluster, "data1", "undrain", "php1")[0] == 0
        wait_for("one of them is back", lambda: call(cluster, "data1", "drain", "php3")[:2] == (0, free.format("php3")))


@real_cluster
@pytest.mark.timed("real leases")
def test_conditions_come_and_go_with_members_and_are_explained(five):
    data1 = five.nodes["data1"].supervised
    assert data1.state("lonely") == "waiting" and data1.state("quorate") == "ready"
    assert why(five, "data1", "lonely") == [
        (0, "service", "lonely", "waiting: waits for member web < 2"),
        (1, "members", "web", "2 are alive and ready, and `member web < 2` is asked for: web1 (ready), web2 (ready)"),
    ]
    assert why(five, "web2", "under-web") == [
        (0, "service", "under-web", "waiting: lease web is held by web1"),
        (1, "lease", "web", "is held by web1"),
        (2, "operator", "", "to have it here: supervisor lease move web web2"),
    ]
    assert call(five, "web2", "why")[1] == "nothing waits here"

    five.kill("web2")
    wait_for("lonely runs", lambda: data1.state("lonely") == "ready")
    five.start("web2")
    wait_for("lonely stops", lambda: data1.state("lonely") == "waiting")

    # A holder that lacks something is given a moment; then another one takes over, and it says what it lacks.
    assert five.holder("web") == "web1"
    began = time.monotonic()
    assert call(five, "web1", "stop", "below", "--force")[0] == 0
    five.wait_holder("web", ["web2"])
    assert time.monotonic() - began > 2
    lease = leases(five, "web1")["web"]
    assert lease["why"] == "web1 could not hold it: under-web requires below, which is not ready"

    for name in ("web1", "php1", "data2"):
        five.kill(name)
    wait_for("no quorum", lambda: data1.state("quorate") == "waiting")
    wait_for("all are dead", lambda: (1, "quorum", "", "2 of 5 voters are alive, 3 are needed; silent: data2 php1 web1")
             in why(five, "data1", "quorate"))
    wait_for("nobody holds it", lambda: five.nodes["web2"].supervised.state("under-web") == "waiting")
    chain = wait_for("it is explained", lambda: [line for line in why(five, "web2", "under-web") if line[1] == "quorum"])
    assert chain[0][3] == "2 of 5 voters are alive, 3 are needed; silent: data2 php1 web1"


@real_cluster
@pytest.mark.timed("real leases")
def test_fence_is_shown_and_confirmed_with_care(five):
    fence = json.loads(call(five, "data1", "fence", "--json")[1])
    assert fence["peer"] == "data2" and fence["quorum"] and set(fence["voters"]) == set(NODES)
    assert json.loads(call(five, "php1", "fence", "--json")[1])["peer"] == ""
    # Nobody is asked to type a name for nothing.
    code, _, err = call(five, "data1", "fence", "confirm", "data2")
    assert code == 1 and "data2 is alive, not off" in err and "going to write" not in err
    assert call(five, "data1", "fence", "confirm", "data2", "--yes", "--force")[0] == 2
    code, _, err = call(five, "data1", "fence", "confirm", "php1", "--yes")
    assert code == 1 and "not the other data node" in err
    code, _, err = call(five, "data1", "fence", "confirm", "data2", "--yes")
    assert code == 1
    for wrong in (["fence", "confirm"], ["fence", "x"], ["lease", "move"], ["lease", "x", "y"], ["drain", "a", "b"],
                  ["why", "a", "b"]):
        assert call(five, "data1", *wrong)[0] == 2, wrong


@real_cluster
@pytest.mark.timed("real leases")
def test_frozen_storage_is_explained_and_goes_on_by_an_operators_word():
    with Pair() as pair:
        pair.start()
        pair.wait_pair()
        # The first certificate may be older than the others' first word.
        wait_for("all have a vote", lambda: set(json.loads(call(pair, "data1", "fence", "--json")[1])["voters"].values()) == {"armed"})
        for name in ("php1", "php2", "web1"):
            pair.kill(name)
        pair.broken()
        pair.wait_state("data1", "campaign")
        votes = wait_for("the votes are told", lambda: [
            line for line in why(pair, "data1") if line[1] == "votes" and "no answer: php1 php2 web1" in line[3]])
        assert votes[0][3].startswith("yes: data1")
        # Both data nodes are there: nobody is off.
        code, _, err = call(pair, "data1", "fence", "confirm", "data2", "--yes")
        assert code == 1 and "data2 is alive, not off" in err
        pair.kill("data2")
        wait_for("the way out is told", lambda: any(line[1] == "operator" and "fence confirm data2" in line[3]
                                                    for line in why(pair, "data1")))
        assert call(pair, "data1", "fence", "confirm", "data2", "--yes")[:2] == (0, "goes on without data2")
        assert json.loads(call(pair, "data1", "fence", "--json")[1])["may_write"]


@real_cluster
@pytest.mark.timed("real leases")
def test_a_disk_that_is_behind_is_used_by_an_operators_word_who_is_told_so():
    """However much else there is to say."""
    with Pair() as pair:
        pair.extra = {"data2": {f"fails-{number}": "kind = oneshot\nstart = /bin/false\nrestart = never\n" for number in range(60)}}
        pair.start()
        pair.wait_pair()
        data2 = pair.nodes["data2"].supervised
        data2.signal(signal.SIGTERM)
        assert data2.process.wait(DEADLINE_S) == 0, data2.messages()
        pair.stop("data2")
        wait_for("data1 writes alone", lambda: pair.writes("data1", "alone"))
        pair.kill("data1")
        pair.start("data2")
        wait_for("the way out is told", lambda: any(line[1] == "operator" and "fence confirm data1" in line[3]
                                                    for line in why(pair, "data2")))
        assert any("this disk is behind" in line[3] for line in why(pair, "data2"))
        assert not pair.writes("data2", "alone")
        code, _, err = call(pair, "data2", "fence", "confirm", "data1")
        assert code == 1 and "is BEHIND" in err and "going to write without data1" in err
        assert not pair.writes("data2", "alone")
        code, out, err = call(pair, "data2", "fence", "confirm", "data1", "--yes")
        assert code == 0 and out.startswith("goes on without data1") and "is BEHIND" in err
        wait_for("data2 writes alone", lambda: pair.writes("data2", "alone"))


def timers(directory, *arguments):
    return subprocess.run([BINARY, "timers", *arguments, str(directory)], capture_output=True, text=True, check=False)


def test_timers_follow_from_the_file(tmp_path):
    head = "cluster = c\nvoters = d\n"
    keys = keygen()
    node = f"[node d]\nrole = data\naddress = 10.0.0.1/24\nkey = {keys['key']}\ndisk = serial:data\n"
    (tmp_path / "node.conf").write_text(f"name = d\nsecret-key = {keys['secret-key']}\n")
    (tmp_path / "node.conf").chmod(0o600)
    (tmp_path / "cluster.conf").write_text(head + "lease = 2s\n" + node)
    result = timers(tmp_path, "--json")
    assert result.returncode == 0, result.stderr
    said = json.loads(result.stdout)
    assert said["timers_ms"]["grant"] == 2000 and said["timers_ms"]["hold"] == 1600
    assert said["timers_ms"]["drbd-timeout"] == 2000
    assert len(said["inequalities"]) >= 6 and all(line["holds"] for line in said["inequalities"])
    assert "hold + 5% < grant - 5%" in timers(tmp_path).stdout
    (tmp_path / "cluster.conf").write_text(head + "lease = 2s\ndrbd-timeout = 500ms\n" + node)
    for verb in ("timers", "check"):
        result = subprocess.run([BINARY, verb, str(tmp_path)], capture_output=True, text=True, check=False)
        assert result.returncode == 1
        assert "hold = 1600ms, drbd-timeout + ping-timeout = 1500ms" in result.stderr
    (tmp_path / "cluster.conf").unlink()
    (tmp_path / "node.conf").unlink()
    assert "there is no cluster.conf" in timers(tmp_path).stderr
