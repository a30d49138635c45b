"""`standby = yes`: the process of a service that waits for a lease alone is there before, and begins when it is told.

The service is the shipped keeper of an address (@address hold), for it is seen from outside whether it has begun: the address is on
the machine, or not.
"""

import os
import pathlib
import signal
import time

import pytest

from lease_cluster import LeaseCluster
from supervised import SANITIZED, free_port, wait_for

pytestmark = [
    pytest.mark.timed("real leases"),
    pytest.mark.skipif(os.geteuid() != 0, reason="only root makes network namespaces"),
    pytest.mark.skipif(SANITIZED, reason="times hold for the product only"),
]

ADDRESS = "10.99.250.1"
KEEPER = ("description = keeper\nkind = daemon\nstart = @address hold web\nstop = @address del web\nready = notify\nstandby = yes\n"
          "when = lease web\nwhen = path @RUN@-open\nrestart = always\nstart-timeout = 5s\nstop-timeout = 300ms\n"
          "capabilities = net_admin net_raw bpf\nseccomp = ~@never ~@module ~@set-clock ~@mount\n")
CALM_S = 3  # what ended just now is not prepared for its next start at once


class Cluster(LeaseCluster):
    def services(self, node):
        services = super().services(node)
        return {**services, "keeper": KEEPER} if node.role == "web" else services

    def start(self, *names):
        super().start(*names)
        for name in names or self.nodes:
            self.open(name)

    def open(self, name, is_open=True):
        path = pathlib.Path(self.nodes[name].supervised.run + "-open")
        path.touch() if is_open else path.unlink()
        self.nodes[name].ctl("start", "gossip")  # a look at the conditions, as for any other change

    def has_address(self, name):
        with self.network.enter(self.network.name(self.nodes[name].index)):
            return f"{ADDRESS}\n" in pathlib.Path("/proc/thread-self/net/fib_trie").read_text(encoding="ascii")

    def keepers(self, name):
        """The pids, seen from outside, of all processes that keep the address or wait to."""
        found = []
        for pid in self.nodes[name].supervised.processes():
            try:
                words = pathlib.Path(f"/proc/{pid}/cmdline").read_bytes().split(b"\0")
            except FileNotFoundError:
                continue
            if words[1:4] == [b"worker", b"address", b"hold"]:
                found.append(pid)
        return found

    def waiting(self, name, besides=()):
        """The one process that waits there."""
        def one():
            pids = [pid for pid in self.keepers(name) if pid not in besides]
            return pids[0] if len(pids) == 1 and self.keeper(name)["pid"] == 0 else None
        return wait_for(f"a keeper waits on {name}", one)

    def spare(self):
        """Who does not run it, and has a process that waits."""
        name = wait_for("one runs", lambda: {("ready", "waiting"): "web2", ("waiting", "ready"): "web1"}.get(
            (self.keeper("web1")["state"], self.keeper("web2")["state"])))
        return name, self.waiting(name)

    def keeper(self, name):
        return self.nodes[name].supervised.status("keeper")

    def said(self, name):
        return self.nodes[name].supervised.messages()

    def move(self, to):
        result = self.nodes["data1"].ctl("lease", "move", "web", to)
        assert result.returncode == 0, result.stderr
        return self.nodes[to].supervised.outside(self.nodes[to].supervised.wait_state("keeper", "ready")["pid"])


@pytest.fixture(scope="module")
def three():
    with Cluster({"web1": "web", "web2": "web", "data1": "data"}, {"web": ("web", "web1")}) as cluster:
        cluster.start()
        cluster.nodes["web1"].supervised.wait_state("keeper", "ready")
        yield cluster
        cluster.disjoint("web")


def environment(pid):
    return pathlib.Path(f"/proc/{pid}/environ").read_bytes().split(b"\0")


def process_status(pid):
    lines = pathlib.Path(f"/proc/{pid}/status").read_text(encoding="utf-8").splitlines()
    return dict(line.split(":\t", 1) for line in lines)


def test_it_is_there_before_and_begins_when_it_is_told(three):
    """In its cage; it is the process that then runs, and who has let go waits in its turn."""
    waiting = three.waiting("web2")
    status = process_status(waiting)
    assert (status["Seccomp"], status["NoNewPrivs"]) == ("2", "1")
    assert int(status["CapBnd"], 16) == int(status["CapEff"], 16) == 1 << 12 | 1 << 13 | 1 << 39
    time.sleep(0.5)
    assert three.keepers("web2") == [waiting] and not three.has_address("web2")
    assert three.keeper("web2")["state"] == "waiting" and three.keeper("web2")["starts"] == 0
    first = three.keepers("web1")
    assert len(first) == 1  # none waits beside it

    assert three.move("web2") == waiting
    assert three.has_address("web2") and not three.has_address("web1")
    assert three.keeper("web2")["starts"] == 1
    second = three.waiting("web1", besides=first)
    assert three.move("web1") == second
    assert three.said("web1").count("on standby") == three.said("web2").count("on standby") == 0


def test_it_is_there_only_while_nothing_but_the_lease_is_missing(three):
    """Another condition, an operator's stop: then it ends, quietly, and comes back."""
    spare, first = three.spare()
    three.open(spare, False)
    wait_for("none waits", lambda: not three.keepers(spare))
    time.sleep(CALM_S + 0.5)
    assert not three.keepers(spare)
    three.open(spare)
    second = three.waiting(spare, besides=[first])
    assert three.nodes[spare].ctl("stop", "keeper").returncode == 0
    wait_for("none waits", lambda: not three.keepers(spare))
    three.nodes[spare].ctl("start", "keeper", "--no-wait")
    third = three.waiting(spare, besides=[first, second])
    assert "on standby" not in three.said(spare)
    assert three.move(spare) == third


def test_after_a_reload_it_is_what_the_files_say_now(three):
    """The service's own, and the cluster's; without the key, or the service, there is none."""
    spare, first = three.spare()
    supervised = three.nodes[spare].supervised

    def reload(**files):
        for name, text in files.items():
            supervised.write({"keeper": "services/keeper.service", "cluster": "cluster.conf",
                              "profile": "profiles/test.profile"}[name], text)
        result = supervised.ctl("reload")
        assert result.returncode == 0, result.stderr

    def none():
        wait_for("none waits", lambda: not three.keepers(spare))

    reload(keeper=KEEPER + "environment = MARK=1\n")
    second = three.waiting(spare, besides=[first])
    assert b"MARK=1" in environment(second)
    reload(cluster=three.cluster_file().replace("prefer = web1\n", "prefer = web1\nhold = 4s\n"))
    third = three.waiting(spare, besides=[first, second])
    assert b"MARK=1" in environment(third)
    reload(keeper=KEEPER.replace("standby = yes\n", ""), cluster=three.cluster_file())
    none()
    time.sleep(CALM_S + 0.5)
    assert not three.keepers(spare)
    reload(keeper=KEEPER)
    assert b"MARK=1" not in environment(three.waiting(spare))
    reload(profile="description = test\nservices = gossip under-web\n")
    none()
    assert "on standby" not in supervised.messages()
    reload(profile="description = test\nservices = gossip under-web keeper\n")
    three.waiting(spare)


def test_its_sockets_are_open_before(three):
    """Where sd_listen_fds(3) looks for them; its own way to process 1 comes behind them."""
    spare, first = three.spare()
    supervised, port = three.nodes[spare].supervised, free_port()
    supervised.write("services/keeper.service", KEEPER + f"listen = tcp 127.0.0.1:{port}\n")
    assert supervised.ctl("reload").returncode == 0
    second = three.waiting(spare, besides=[first])
    assert {b"LISTEN_FDS=1", b"SUPERVISOR_GATE=4"} <= set(environment(second))
    assert os.readlink(f"/proc/{second}/fd/3") == os.readlink(f"/proc/{second}/fd/0") != os.readlink(f"/proc/{second}/fd/4")
    assert three.move(spare) == second
    supervised.write("services/keeper.service", KEEPER)
    assert supervised.ctl("reload").returncode == 0


def test_one_that_hangs_while_it_waits_is_replaced(three):
    """As any that is not ready in time."""
    spare, waiting = three.spare()
    os.kill(waiting, signal.SIGSTOP)
    assert three.move(spare) != waiting
    assert three.has_address(spare)
    assert waiting not in three.keepers(spare)


def test_one_that_dies_while_it_waits_costs_only_its_time(three):
    """It is not made again at once, for it might die again; the start makes its own then."""
    spare, waiting = three.spare()
    before = three.keeper(spare)["starts"]
    os.kill(waiting, signal.SIGKILL)
    wait_for("it is reaped", lambda: "keeper: on standby: ended" in three.said(spare))
    assert three.keeper(spare)["state"] == "waiting"
    time.sleep(CALM_S + 1)
    assert three.keepers(spare) == []
    assert three.move(spare) != waiting
    assert three.has_address(spare)
    assert three.keeper(spare)["starts"] == before + 1
