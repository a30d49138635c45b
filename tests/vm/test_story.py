"""The product's promise, on six machines: a site with a database stays online and loses nothing when a machine of each role loses its power.

This is the one VM test of `./build.sh test`, with the settings of `cluster create`. It must pass on a slow or busy host, so it judges no time.
"""

import concurrent.futures
import contextlib
import http.client
import itertools
import re
import threading
import time

import pytest

from nodes import BOOT_S, DEADLINE_S, SHARES, own_machines, wait_for

PAUSE_S = 0.5  # between a client's requests: the machines need the processors


class Client:
    """Writes numbers to a site, and notes those that the site has acknowledged. A request may fail while a machine is lost."""

    def __init__(self, cluster, site):
        self.cluster, self.site, self.acknowledged = cluster, site, set()

    def post(self, path, form=""):
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.cluster.port, timeout=DEADLINE_S)) as connection:
            connection.request("POST", path, form, {"Host": self.site, "Content-Type": "application/x-www-form-urlencoded"})
            return connection.getresponse().status

    def run(self, over):
        for number in itertools.count():
            with contextlib.suppress(OSError, http.client.HTTPException):
                if self.write(number) == 200:
                    self.acknowledged.add(number)
            if over.wait(PAUSE_S):
                return

    def __repr__(self):
        return f"{type(self).__name__} of {self.site}"


class DatabaseClient(Client):
    def write(self, number):
        return self.post(f"/words.php?add={number}")

    def stored(self):
        return {int(word) for word in self.cluster.page("/words.php", self.site)}


class FileClient(Client):
    def write(self, number):
        return self.post("/record.php", f"do=append&client=1&n={number}")

    def stored(self):
        """From the disk of the data machine that is left, not from a cache."""
        return {int(line.split()[1]) for line in self.cluster.read("data1", f"/data/{self.site}/records/log-1").splitlines()}


@contextlib.contextmanager
def writing(clients):
    over = threading.Event()
    with concurrent.futures.ThreadPoolExecutor(len(clients)) as pool:
        runs = [pool.submit(client.run, over) for client in clients]
        try:
            yield
        finally:
            over.set()
    for run in runs:
        run.result()


def all_are_served(clients, when):
    """Two more writes of each client: the first may have been answered before."""
    for client, before in [(client, len(client.acknowledged)) for client in clients]:
        wait_for(f"{client} is served {when}", lambda: len(client.acknowledged) >= before + 2, BOOT_S)


def sites_cannot_read_each_other(cluster):
    """The site itself finds its secret in every way, so the neighbour's empty list means something."""
    look = {"site": "b.example", "pid": cluster.fcgi("php1", "secrets.php", "b.example", keep=1)["pid"]}
    own = cluster.fcgi("php1", "secrets.php", "b.example", **look)
    assert own["found"] == own["all"]
    assert cluster.fcgi("php1", "secrets.php", "a.example", **look)["found"] == []
    assert cluster.get("/words.php?of=b_example", "b.example")[0] == 200
    status, said = cluster.get("/words.php?of=b_example", "a.example")
    assert status == 500 and "Access denied" in said


@pytest.mark.kernel_faults("stall")  # a busy host causes them
def test_sites_stay_apart_and_lose_nothing_when_a_machine_of_each_role_loses_its_power():
    with own_machines("story", {"DEMO_HOLD": "60s"}) as cluster:
        cluster.make_site()
        cluster.up("--database")
        cluster.wait_home()
        wait_for("the kernel's log", lambda: cluster.do("data1", "log", "kernel", "--grep=Linux version"))
        cluster.apply(re.sub(r"(\[site b.example\][^[]*)htaccess = yes\n", r"\1", cluster.cluster_file()))
        for site, server in (("a.example", "Apache"), ("b.example", "lighttpd")):
            cluster.send("data1", f"{site}/server", {".htaccess": b"DirectoryIndex own.txt\n", "own.txt": b"Apache", "index.html": b"lighttpd"})
            wait_for(f"{server} serves {site}", lambda: cluster.get("/server/", site) == (200, server) or time.sleep(1), BOOT_S)
        clients = [kind(cluster, site) for kind in (DatabaseClient, FileClient) for site in SHARES]
        with writing(clients):
            all_are_served(clients, "after the boot")
            sites_cannot_read_each_other(cluster)

            cluster.demo("kill", "web1")
            all_are_served(clients, "without web1")
            cluster.demo("kill", "php1")
            all_are_served(clients, "without web1 and php1")

            cluster.demo("start", "php1")  # three of the five voters must be alive
            cluster.wait_ready(["php1"])
            for name in ("address@db", "serve@nfs-b"):
                wait_for(f"data2 runs {name}", lambda: cluster.service("data2", name)["state"] == "ready", BOOT_S)
            wait_for("both disks are up to date", lambda: cluster.drbd("data1").get("ds") == "UpToDate/UpToDate", BOOT_S)
            cluster.demo("kill", "data2")
            all_are_served(clients, "without data2")
            assert cluster.service("data1", "dlm")["starts"] == 1, "an idle lock control was taken for a hung one"
        for client in clients:
            assert client.acknowledged - client.stored() == set(), f"{client} has lost writes"
