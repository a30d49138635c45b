"""How long visitors wait when the holder of a service address dies: Debian's keepalived (VRRP) and ours, side by side.

    keepalived.py [--count N] [--only WORD]

Two candidates and a visitor (ours: and two more voters), each in a network namespace, on one bridge. Behind the address is the same
small server. The holder's processes are killed in one moment and its cable is cut; then its cable is cut alone, all else left running. The
gap is the longest time without an answer, asked every 10 ms with a patience of 50 ms. For keepalived with `advert_int 1`, its default, and
0.1 (VRRP version 3 has fractions of a second); a backup takes over after three of these and a little more.
"""

import argparse
import http.client
import os
import pathlib
import signal
import statistics
import subprocess
import sys
import tempfile
import threading
import time

TOP = pathlib.Path(__file__).resolve().parents[1]
sys.path[:0] = [str(TOP / "tests" / "system"), str(TOP / "tests" / "helpers")]
os.environ.setdefault("SUPERVISOR_BIN", os.path.join(os.environ.get("BUILD", TOP / "build"), "supervisor"))

from network import Network  # noqa: E402
import web_cluster as ours  # noqa: E402

ADDRESS = "10.99.250.1"
CONFIG = """
global_defs {
    vrrp_garp_master_repeat 2
}
vrrp_instance web {
    version 3
    state BACKUP
    interface eth0
    virtual_router_id 7
    priority %(priority)d
    advert_int %(advert)s
    nopreempt
    virtual_ipaddress {
        %(address)s/32
    }
}
"""


class Pair:
    """Two keepalived with a web server each, and a visitor."""

    def __init__(self, advert):
        self.advert, self.network, self.processes = advert, Network(3), {0: [], 1: []}
        self.temporary = tempfile.TemporaryDirectory(prefix="vrrp-")

    def __enter__(self):
        self.network.__enter__()
        server = os.path.join(self.temporary.name, "server.py")
        pathlib.Path(server).write_text(ours.SERVER, encoding="utf-8")
        for index in (0, 1):
            config = os.path.join(self.temporary.name, f"{index}.conf")
            pathlib.Path(config).write_text(CONFIG % {"priority": 150 - 50 * index, "advert": self.advert, "address": ADDRESS},
                                            encoding="utf-8")
            self.run(index, [sys.executable, "-S", server, f"web{index + 1}"])
            pids = [f"--{option}={self.temporary.name}/{index}.{option}" for option in ("pid", "vrrp_pid", "checkers_pid")]
            self.run(index, ["keepalived", "--dont-fork", "--vrrp", f"--use-file={config}", *pids])
            wait_for(lambda: self.ask() == "web1")
        return self

    def run(self, index, words):
        self.processes[index].append(subprocess.Popen(self.network.command(index, words), start_new_session=True,
                                                      stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL))

    def kill(self, index):
        for process in self.processes.pop(index, []):
            for pid in [process.pid, *children(process.pid)]:
                os.kill(pid, signal.SIGKILL)
            process.wait()

    def fault(self, kind):
        self.network.cut(0)
        if kind == "killed":
            self.kill(0)

    def ask(self, timeout=0.05):
        connection = http.client.HTTPConnection(ADDRESS, 8000, timeout=timeout)
        with self.network.enter(self.network.name(2)):
            try:
                connection.connect()
            except OSError:
                return None
        try:
            connection.request("GET", "/")
            return connection.getresponse().read().decode()
        except (OSError, http.client.HTTPException):
            return None
        finally:
            connection.close()

    def __exit__(self, *_):
        for index in list(self.processes):
            self.kill(index)
        self.network.__exit__()
        self.temporary.cleanup()


class Ours:
    def __init__(self):
        self.cluster = ours.WebCluster({"data1": "data", "data2": "data", "web1": "web", "web2": "web", "php1": "php"},
                                       {"web": ("web", "web1")}, voters=["data1", "data2", "web1"])

    def __enter__(self):
        self.cluster.__enter__()
        self.cluster.start_site()
        return self

    def __exit__(self, *error):
        self.cluster.__exit__(*error)

    def ask(self):
        return self.cluster.ask(timeout=0.05)

    def fault(self, kind):
        if kind == "stopped":
            self.cluster.stop("web1")
            return
        self.cluster.cut("web1")
        if kind == "killed":
            self.cluster.kill("web1")


def children(pid):
    found = pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text(encoding="ascii").split()
    return [int(word) for word in found] + [deeper for word in found for deeper in children(int(word))]


def wait_for(condition, seconds=60):
    end = time.monotonic() + seconds
    while not condition():
        if time.monotonic() > end:
            raise SystemExit("the address is not served")
        time.sleep(0.02)


def gap(site, kind):
    """Seconds from the last answer of the one to the first of the other."""
    time.sleep(1)
    wait_for(lambda: site.ask() == "web1")
    last = time.monotonic()
    thread = threading.Thread(target=site.fault, args=(kind,))
    thread.start()
    while True:
        who = site.ask()
        now = time.monotonic()
        if who == "web1":
            last = now
        elif who == "web2":
            thread.join()
            return now - last
        if now - last > 60:
            raise SystemExit("nobody took over")
        time.sleep(0.01)


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--count", type=int, default=20)
    parser.add_argument("--only", default="", help="measure only those with that word in their name")
    options = parser.parse_args()
    count = options.count
    print("| holder | is | median, s | worst of", count, "|\n|---|---|---|---|")
    for name, make, kinds in (("supervisor, lease = 1s", Ours, ("killed", "cut off", "stopped")),
                              ("keepalived, advert_int 1", lambda: Pair("1"), ("killed", "cut off")),
                              ("keepalived, advert_int 0.1", lambda: Pair("0.1"), ("killed", "cut off"))):
        for kind in kinds if options.only in name else ():
            gaps = []
            for _ in range(count):
                with make() as site:
                    gaps.append(gap(site, kind))
            print(f"| {name} | {kind} | {statistics.median(gaps):.2f} | {max(gaps):.2f} |", flush=True)


if __name__ == "__main__":
    main()
