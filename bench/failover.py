"""How long visitors wait when a machine dies, and when things are moved on purpose. ./build.sh bench failover

    failover.py [--count N] [--case NAME[,NAME…]] [--minutes M] [--resume] [--table] [--timeline] [--packets]
                [--directory DIR]

Six machines as in the demo, booted once; where an address is does not matter, so nothing goes home by itself. A steady client asks again
and again, each time on a new connection, whether the requests before have been answered or not; the *gap* is the longest time without an
answer, from the last good one before the fault to the first good one after it. *Detection* is from the fault until the first sibling says
dead. *Takeover* is from the fault until an answer bears another web node's name; for data nodes, until something that was asked after the
fault is answered. All of it is seen from outside, by one clock, and the fault is a signal to QEMU by this very process. The cases take
turns; each repetition begins when all is whole again.

Each repetition is written to DIR/results.json at once. One that comes to nothing (the machines are not whole again in time, the site does not
answer, a command fails) is counted and shown as such, and the machines are booted anew; after three of those in a row it ends. What nobody
answered within half a minute stands in the table as "late". --minutes ends after the repetition under way, --resume goes on with what is there,
--table only prints it. --timeline prints what the machines' logs say around each fault, by the same clock; --packets keeps what
each machine sends and receives then, DIR/CASE-REPETITION-NODE.pcap. The cases vrrp… have Debian's
keepalived in the place of our leases for the web address (vrrp.py), and boot machines of their own; so does web-cold, where the second
web node is switched off until the host misses the first, and so do the cases database… and author….
"""

import argparse
import calendar
import contextlib
import http.client
import json
import os
import re
import signal
import statistics
import subprocess
import sys
import threading
import time
import urllib.parse
from collections.abc import Callable

TOP = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
sys.path[:0] = [os.path.join(TOP, "tests", "vm"), os.path.join(TOP, "tests", "helpers"), os.path.join(TOP, "bench")]
os.environ["DEMO_FAILBACK"] = "no"

import author  # noqa: E402
import nodes  # noqa: E402  pylint: disable=wrong-import-position
import vrrp  # noqa: E402  pylint: disable=wrong-import-position

PATIENCE_S = 20
SETTLE_S = 300
LONGEST_S = 30  # that a fault is waited for
AFTER_S = 2  # the client goes on after that
ASKING_MAX = 100  # requests under way
PAGES = 100
LOST_IN_A_ROW = 3
PACKET_BYTES = 400  # enough to see what NFS asks


class Lost(Exception):
    """A repetition that came to nothing."""


class Steady(threading.Thread):
    """One kind of request, again and again, whether the ones before have been answered or not."""

    def __init__(self, port, share, page, form=None, every_s=0.05):
        super().__init__(daemon=True)
        self.port, self.share, self.page, self.form, self.every_s = port, share, page, form, every_s
        self.answers = []  # (asked, answered, who made it; None: failed, error)
        self.over = threading.Event()
        self.room = threading.Semaphore(ASKING_MAX)

    def ask(self, number):
        asked, by, error = time.monotonic(), None, ""
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=PATIENCE_S)
        try:
            if self.form is None:
                connection.request("GET", self.page, headers={"Host": self.share})
            else:
                body = urllib.parse.urlencode({**self.form, "n": number})
                connection.request("POST", self.page, body,
                                   {"Host": self.share, "Content-Type": "application/x-www-form-urlencoded"})
            answer = connection.getresponse()
            text = answer.read()
            if answer.status == 200:
                by = json.loads(text)
            else:
                error = str(answer.status)
        except (OSError, ValueError, http.client.HTTPException) as problem:
            error = type(problem).__name__
        finally:
            connection.close()
            self.room.release()
        self.answers.append((asked, time.monotonic(), by, error))

    def run(self):
        number, due = int(time.time() * 100), time.monotonic()
        while not self.over.is_set():
            number += 1
            self.room.acquire()  # pylint: disable=consider-using-with
            threading.Thread(target=self.ask, args=(number,), daemon=True).start()
            due = max(due + self.every_s, time.monotonic() - 1)
            self.over.wait(max(0, due - time.monotonic()))

    def good(self):
        return sorted(((answered, by) for _, answered, by, _ in list(self.answers) if by is not None), key=lambda answer: answer[0])

    def gap(self, fault, until):
        times = [t for t, _ in self.good()]
        before = max((t for t in times if t <= fault), default=fault)
        marks = [before] + [t for t in times if fault < t < until] + [until]
        return max(b - a for a, b in zip(marks, marks[1:]))

    def failed(self, since, until):
        return sum(by is None and since <= asked <= until for asked, _, by, _ in list(self.answers))

    def taken_over(self, key, was, since):
        """Until another than WAS stands at KEY of an answer; without a key, until what was asked after the fault is answered."""
        asked = {answered: at for at, answered, _, _ in list(self.answers)}
        return next((t - since for t, by in self.good() if asked[t] >= since and (key is None or by.get(key) not in (None, was))), None)


class Deaths(threading.Thread):
    """When one machine says of the others that they are dead, as `members --watch` tells it."""

    def __init__(self, cluster, witness):
        super().__init__(daemon=True)
        self.cluster, self.witness = cluster, witness
        self.seen = []  # (when, name)
        self.line = b""

    def output(self, kind, data):
        now = time.monotonic()
        if kind != nodes.agent.STDOUT:
            return
        *lines, self.line = (self.line + data).split(b"\n")
        for line in lines:
            with contextlib.suppress(ValueError):
                event = json.loads(line)
                if event.get("event") == "dead":
                    self.seen.append((now, event.get("name")))

    def run(self):
        ports = [f"{self.witness}.ctl{index}" for index in range(1, nodes.CTL_PORTS + 1)]
        words = nodes.agent.arguments(["members", "--watch", "--json"])
        while True:
            self.line = b""
            with contextlib.suppress(nodes.agent.NoAnswer, nodes.agent.Refused):
                nodes.agent.request(self.cluster.state, ports, nodes.agent.RUN, words, self.output)
            time.sleep(1)


class Results:
    """What was measured, in a file that is whole at any time."""

    def __init__(self, path, resume):
        self.path, self.runs = path, []
        if os.path.exists(path):
            if resume:
                with open(path, encoding="utf-8") as file:
                    self.runs = json.load(file)
            else:
                os.replace(path, path + ".old")

    def add(self, run):
        self.runs.append(run)
        with open(self.path + ".new", "w", encoding="utf-8") as file:
            json.dump(self.runs, file, indent=1)
        os.replace(self.path + ".new", self.path)

    def count(self, case):
        """Some cases have two clients: a repetition is a fault."""
        return len({run["at"] for run in self.runs if run["case"] == case})

    def lose(self, case, why):
        why = str(why).splitlines()[0] if str(why) else type(why).__name__
        print(f"    {case}: LOST: {why}", flush=True)
        self.add({"case": case, "what": case, "at": time.time(), "load": os.getloadavg()[0], "lost": why})

    def table(self):
        def cell(rows, key):
            values = [row[key] for row in rows if row.get(key) is not None]
            late = sum(bool(row.get("late")) for row in rows) if key == "takeover" else 0
            return (f"{statistics.median(values):.2f} / {max(values):.2f}" if values else "–") + (f", {late} late" if late else "")
        lines = ["| case (seconds: median / worst) | n | detection | takeover | gap | failed requests: under way, later |",
                 "|---|---|---|---|---|---|"]
        lost = [run for run in self.runs if "lost" in run]
        for what in dict.fromkeys(run["what"] for run in self.runs if run not in lost):
            rows = [run for run in self.runs if run["what"] == what and run not in lost]
            lines.append(f"| {what} | {len(rows)} | {cell(rows, 'detection')} | {cell(rows, 'takeover')} | {cell(rows, 'gap')} | "
                         f"{sum(row['under_way'] for row in rows)}, {sum(row['failed'] for row in rows)} |")
        lines += ["", *(f"Lost: {run['case']}: {run['lost']}" for run in lost)] if lost else []
        loads = [run["load"] for run in self.runs]
        if loads:
            lines.append(f"\nLoad of the host (this included): {statistics.median(loads):.1f}, {min(loads):.1f} to {max(loads):.1f}, on "
                         f"{os.cpu_count()} processors.")
        return "\n".join(lines)


class Consoles(threading.Thread):
    """What the machines write on their consoles, and when: the supervising process says there what becomes of its services."""

    def __init__(self, cluster, names):
        super().__init__(daemon=True)
        self.lines, self.over = [], threading.Event()
        self.files = {name: open(cluster.state.in_run(f"{name}.console"), "rb") for name in names}  # pylint: disable=consider-using-with
        for file in self.files.values():
            file.seek(0, os.SEEK_END)

    def run(self):
        parts = dict.fromkeys(self.files, b"")
        while not self.over.wait(0.004):
            now = time.monotonic()
            for name, file in self.files.items():
                *lines, parts[name] = (parts[name] + file.read()).split(b"\n")
                self.lines += [(now, f"{name:6} {line.decode('utf-8', 'replace').strip()}") for line in lines]


class Timeline:
    """What the machines' own logs say, by the clock of the host: how far each machine's clock is ahead is asked for first."""

    STAMP = re.compile(r"(\d{4})-(\d\d)-(\d\d)T(\d\d):(\d\d):(\d\d\.\d{3})Z (.*)")

    def __init__(self, cluster, names):
        self.cluster = cluster
        self.ahead = {name: self.look(name) for name in names}
        self.consoles = Consoles(cluster, names)
        self.consoles.start()

    def look(self, name):
        """/proc/timer_list: what the kernel's clocks show at this moment, and how far they are apart."""
        best = None
        for _ in range(5):
            before = time.monotonic()
            text = self.cluster.read(name, "/proc/timer_list")
            after = time.monotonic()
            now = int(re.search(r"now at (\d+) nsecs", text)[1])
            offset = int(re.search(r"^ clock 1:$.*?\.offset:\s+(\d+) nsecs", text, re.MULTILINE | re.DOTALL)[1])
            ahead = (now + offset) / 1e9 - (before + after) / 2
            if best is None or after - before < best[0]:
                best = (after - before, ahead)
        return best[1]

    def lines(self, name, since, until):
        """All but the access logs, which have a line for each of the clients' requests."""
        names = [service["name"] for service in self.cluster.status(name)["services"] if not service["name"].startswith("access-log@")]
        for service in names:
            with contextlib.suppress(nodes.agent.Refused, nodes.agent.NoAnswer):
                for line in self.cluster.read(name, f"/run/supervisor/log/{service}.log").splitlines():
                    found = self.STAMP.match(line)
                    if not found:
                        continue
                    year, month, day, hour, minute = (int(found[i]) for i in range(1, 6))
                    wall = calendar.timegm((year, month, day, hour, minute, 0)) + float(found[6])
                    at = wall - self.ahead[name]
                    if since <= at <= until:
                        yield at, f"{name:6} {service}: {found[7]}"

    def show(self, fault, until, more):
        self.consoles.over.set()
        found = [line for name in self.ahead for line in self.lines(name, fault - 0.2, until)]
        for at, text in sorted(found + self.consoles.lines + more):
            print(f"        {at - fault:7.3f} {text}", flush=True)


class Bench:
    longest_s = LONGEST_S
    needs_plain = False

    def __init__(self, options, results):
        self.options, self.results = options, results
        self.cluster = nodes.Cluster(options.directory, options.plain or self.needs_plain)
        if not self.cluster.plain:
            self.cluster.environment = {"DEMO_OPTIONS": "client-requests = none"}  # all its clients have one address
        self.machines = nodes.recipe.Cluster(self.cluster.state, nodes.BUILD, self.cluster.site, None, plain=self.cluster.plain).machines
        self.deaths, self.clients = [], []

    # --- before and after

    def boot(self):
        self.cluster.reset()
        os.makedirs(self.options.directory, exist_ok=True)
        self.cluster.make_site()
        self.up()
        self.deaths = [Deaths(self.cluster, witness) for witness in nodes.of_role("php")]
        self.wait_whole()
        for deaths in self.deaths:
            deaths.start()
        for page in (self.page(), self.reader(), self.writer()):  # what is made once, is made now
            page.ask(int(time.time() * 100))

    def up(self):
        self.cluster.up()

    def leases(self):
        return {entry["name"]: entry["holder"] for entry in json.loads(self.cluster.do("php1", "lease", "--json"))}

    def addresses(self):
        return ("web", "nfs-a", "nfs-b")

    def whole(self):
        leases = self.leases()
        return (all(leases.get(name) for name in self.addresses())
                and all(self.cluster.drbd(node).get("ds") == "UpToDate/UpToDate" for node in nodes.of_role("data"))
                and all(json.loads(self.cluster.do(node, "fence", "--json")).get("state") == "paired" for node in nodes.of_role("data"))
                and all(self.cluster.is_ready(node) for node in nodes.NODES))

    def wait_whole(self):
        """Asked seldom: the asking is work for the machines, too."""
        end = time.monotonic() + SETTLE_S
        while True:
            with contextlib.suppress(nodes.agent.NoAnswer, nodes.agent.Refused, AssertionError):
                if self.whole():
                    break
            if time.monotonic() > end:
                print(self.cluster.describe(), flush=True)
                raise Lost(f"not as before within {SETTLE_S} s")
            time.sleep(1)
        time.sleep(1)

    def holder(self, lease):
        return self.leases()[lease]

    def spread(self):
        """Each data node serves one address."""
        leases = self.leases()
        if leases["nfs-a"] == leases["nfs-b"]:
            other = self.other(leases["nfs-a"])
            self.cluster.do(leases["nfs-b"], "lease", "move", "nfs-b", other)
            self.wait_whole()

    @staticmethod
    def other(node):
        return next(name for name in nodes.NODES if name[:-1] == node[:-1] and name != node)

    # --- clients

    def page(self):
        return Steady(self.cluster.port, "a.example", "/who.php?json", every_s=self.options.every)

    def reader(self):
        return Steady(self.cluster.port, "a.example", "/note.php", every_s=2 * self.options.every)

    def writer(self):
        return Steady(self.cluster.port, "a.example", "/record.php", {"do": "append", "client": 90}, every_s=2 * self.options.every)

    # --- one fault

    def first_death(self, node, since):
        return min((when for deaths in self.deaths for when, name in deaths.seen if name == node and when >= since), default=None)

    def is_over(self, clients, node, key, fault, detect):
        """Each client has been served by the other machine, or after the fault; and who should be found dead has been."""
        return (all(client.taken_over(key, node, fault) is not None for client in clients)
                and (not detect or self.first_death(node, fault) is not None))

    @staticmethod
    def wait_served(clients):
        """A site that is still at what was before would be measured for that. It is said when it takes long."""
        begin = time.monotonic()
        time.sleep(1.5)
        while not all(client.good() and client.good()[-1][0] > time.monotonic() - 0.4 - client.every_s for client in clients):
            if time.monotonic() > begin + SETTLE_S:
                raise Lost(f"the site does not answer within {SETTLE_S} s")
            time.sleep(0.1)
        if time.monotonic() > begin + 3:
            print(f"    the site did not answer steadily for {time.monotonic() - begin:.1f} s", flush=True)

    def record(self, name):
        for node, machine in self.machines.items():
            path = os.path.join(os.path.abspath(self.options.directory), f"{name}-{node}.pcap")
            machine.qmp("object-add", **{"qom-type": "filter-dump", "id": "packets", "netdev": "net", "file": path, "maxlen": PACKET_BYTES})

    def disturb(self, case, clients, node, key, fault, detect=True):
        """clients: what the row is called -> a client."""
        asked = [name for name in nodes.NODES if (name != node or not detect) and os.path.exists(self.cluster.state.in_run(f"{name}.ctl1"))]
        timeline = Timeline(self.cluster, asked) if self.options.timeline else None
        self.clients = list(clients.values())
        for client in self.clients:
            client.start()
        self.wait_served(clients.values())
        if self.options.packets:
            self.record(f"{case}-{self.results.count(case) + 1}")
        load, at, start = os.getloadavg()[0], time.time(), time.monotonic()
        fault()
        done = time.monotonic()
        over = False
        while not over and time.monotonic() < start + self.longest_s:
            time.sleep(0.1)
            over = self.is_over(clients.values(), node, key, start, detect)
        time.sleep(AFTER_S)
        end = time.monotonic()
        for client in clients.values():
            client.over.set()
        time.sleep(0.5)
        if self.options.packets:
            for machine in self.machines.values():
                machine.qmp("object-del", id="packets")
        death = self.first_death(node, start) if detect else None
        for what, client in clients.items():
            takeover = client.taken_over(key, node, start) if case != "php" else None
            run = {"case": case, "what": what, "at": at, "load": load, "node": node, "gap": client.gap(start, end), "takeover": takeover,
                   "detection": death - start if death else None, "under_way": client.failed(0, start), "failed": client.failed(start, end),
                   "command": done - start, "late": not over}
            self.results.add(run)
            print(f"    {what}, {node}: " + ", ".join(f"{name} {run[name]:.2f}" for name in ("detection", "takeover", "gap")
                                                      if run[name] is not None)
                  + f", failed {run['under_way']} + {run['failed']}, load {load:.1f}", *{answer[3] for answer in list(client.answers)}, flush=True)
        if timeline:
            more = [(t, f"client {what}: answered") for what, client in clients.items()
                    for t, _ in [next(((t, by) for t, by in client.good() if t > start + 0.5), (start, None))]]
            timeline.show(start, end, more + ([(death, "a sibling says dead")] if death else []))

    def kill(self, node):
        machine = self.machines[node]
        return lambda: machine.process.send(signal.SIGKILL)

    def start_again(self, node):
        self.machines[node].kill()  # it is dead already: what is left of it goes
        self.cluster.demo("start", node)

    # --- the cases

    def case_page(self, case):
        """No fault. One client waits for each response, so its median gap is the time of a page."""
        client = self.reader()
        for number in range(PAGES):
            client.ask(number)
        times = [answered - asked for asked, answered, _, _ in client.answers[PAGES // 2:]]
        self.results.add({"case": case, "what": "a warm page, in milliseconds", "at": time.time(), "load": os.getloadavg()[0],
                          "gap": 1000 * statistics.median(times), "under_way": 0, "failed": client.failed(0, time.monotonic())})

    def case_web_killed(self, case):
        node = self.holder("web")
        self.disturb(case, {"web power cut": self.page()}, node, "web", self.kill(node))
        self.start_again(node)

    def case_web_hung(self, case):
        node = self.holder("web")
        process = self.machines[node].process
        self.disturb(case, {"web hangs": self.page()}, node, "web", lambda: process.send(signal.SIGSTOP))
        process.send(signal.SIGCONT)

    def case_web_moved(self, case):
        node = self.holder("web")
        self.disturb(case, {"web moved on purpose": self.page()}, node, "web",
                     lambda: self.cluster.do(node, "lease", "move", "web", self.other(node)), detect=False)

    def case_php_killed(self, case):
        node = self.cluster.page()["php"]  # a quiet site runs on no other
        self.disturb(case, {"php power cut": self.page()}, node, None, self.kill(node))
        self.start_again(node)

    def case_data_killed(self, case):
        self.spread()
        node = self.holder("nfs-a")
        clients = {"data power cut, a page that writes (fsync)": self.writer(), "data power cut, a page that reads": self.reader()}
        self.disturb(case, clients, node, None, self.kill(node))
        self.start_again(node)

    def case_data_disk(self, case):
        self.spread()
        node = self.holder("nfs-a")
        clients = {"a data machine's disk hangs, a page that writes (fsync)": self.writer(),
                   "a data machine's disk hangs, a page that reads": self.reader()}
        try:
            self.disturb(case, clients, node, None, lambda: self.cluster.demo("slow", node, "hang"))
        finally:
            self.cluster.demo("slow", node, "0")

    def case_data_moved(self, case):
        node = self.holder("nfs-a")
        clients = {"NFS address moved on purpose, a page that writes (fsync)": self.writer()}
        self.disturb(case, clients, node, None, lambda: self.cluster.do(node, "lease", "move", "nfs-a", self.other(node)), detect=False)

    CASES = {"page": case_page, "web-moved": case_web_moved, "web-hung": case_web_hung, "web": case_web_killed, "php": case_php_killed,
             "data-moved": case_data_moved, "data-disk": case_data_disk, "data": case_data_killed}


class Vrrp(Bench):
    """The web address by keepalived, all else as it is."""

    needs_plain = True

    def up(self):
        vrrp.bake(self.cluster, self.options.directory)
        self.cluster.up("--images", vrrp.images(self.options.directory))

    def addresses(self):
        return ("nfs-a", "nfs-b")

    def holder(self, lease):
        return self.cluster.page("/who.php?json")["web"] if lease == "web" else super().holder(lease)

    def whole(self):
        return super().whole() and self.holder("web")

    def case_killed(self, case):
        node = self.holder("web")
        self.disturb(case, {"web power cut: keepalived": self.page()}, node, "web", self.kill(node))
        self.start_again(node)

    def case_hung(self, case):
        node = self.holder("web")
        process = self.machines[node].process
        self.disturb(case, {"web hangs: keepalived": self.page()}, node, "web", lambda: process.send(signal.SIGSTOP))
        process.send(signal.SIGCONT)

    def case_stopped(self, case):
        node = self.holder("web")
        self.disturb(case, {"web moved on purpose: keepalived stopped": self.page()}, node, "web",
                     lambda: self.cluster.do(node, "stop", "keepalived"), detect=False)
        self.cluster.do(node, "start", "keepalived")

    CASES = {"vrrp-stopped": case_stopped, "vrrp-hung": case_hung, "vrrp": case_killed}


class Parts(threading.Thread):
    """When a machine that is off comes to which point, as its console tells."""

    MARKS = {"switched on": None, "kernel runs": "", "supervisor runs": ": profile ", "network": "supervisor: network: ready",
             "lighttpd": "supervisor: lighttpd: ready", "lease": "supervisor: lease web: held here",
             "address": "supervisor: address@web: ready"}

    def __init__(self, machine):
        super().__init__(daemon=True)
        self.machine, self.seen, self.over = machine, {}, threading.Event()
        with contextlib.suppress(FileNotFoundError):
            os.unlink(machine.log())  # of its last boot

    def run(self):
        old = self.machine.process.pid()
        while not self.over.wait(0.02):
            if self.machine.process.pid() in (None, old):
                continue
            self.seen.setdefault("switched on", time.monotonic())
            with contextlib.suppress(OSError):
                with open(self.machine.log(), encoding="utf-8", errors="replace") as file:
                    text = file.read()
                for name, mark in self.MARKS.items():
                    if text and mark is not None and mark in text:
                        self.seen.setdefault(name, time.monotonic())


class Cold(Bench):
    """The second web node is switched off; the host, a member of the cluster, switches it on."""

    longest_s = 90

    def __init__(self, options, results):
        super().__init__(options, results)
        self.machines = nodes.recipe.Cluster(self.cluster.state, nodes.BUILD, self.cluster.site, None, True, plain=self.cluster.plain).machines

    def up(self):
        self.cluster.up("--cold-spare", "--sites", str(self.options.sites))
        if self.options.sites:
            self.cluster.wait_seeds(self.options.sites)

    def whole(self):
        node = self.holder("web")
        if node == "web2" and self.cluster.is_ready("web1"):  # it would go on for minutes, in case that web1 dies again
            self.cluster.demo("ctl", "host", "stop", "spare-web@web2")
            self.cluster.demo("ctl", "host", "start", "--no-wait", "spare-web@web2")
        return (node == "web1" and not self.machines["web2"].running()
                and all(self.cluster.is_ready(name) for name in nodes.NODES if name != "web2"))

    def case_web_cold(self, case):
        client = Steady(self.cluster.port, "a.example", "/who.php?json", every_s=0.25)
        parts = Parts(self.machines["web2"])
        parts.start()
        fault, kill = None, self.kill("web1")

        def cut():
            nonlocal fault
            fault = time.monotonic()
            kill()

        self.disturb(case, {"web power cut, the spare is off": client}, "web1", "web", cut)
        parts.over.set()
        run = self.results.runs.pop()
        run["parts"] = {name: when - fault for name, when in parts.seen.items()}
        self.results.add(run)
        print("        " + ", ".join(f"{name} {when:.2f}" for name, when in run["parts"].items()), flush=True)
        self.start_again("web1")

    CASES = {"web-cold": case_web_cold}


class Database(Bench):
    """The sites have a database: a page that asks it, on a new connection each time."""

    rehearsed = False

    def up(self):
        self.cluster.up("--database")
        self.cluster.favour_data()

    def addresses(self):
        return (*super().addresses(), "db")

    def asker(self):
        return Steady(self.cluster.port, "a.example", "/words.php", every_s=2 * self.options.every)

    def rehearse(self):
        """Each data machine has begun a server since its boot, served pages with it, and ended it: what runs for the first time is translated
        by the emulator, which takes longer than all else."""
        if self.rehearsed:
            return
        self.clients = [self.asker()]
        self.clients[0].start()
        for _ in range(2):
            node = self.holder("db")
            heir = self.other(node)
            self.cluster.do(node, "lease", "move", "db", heir, timeout=60)
            nodes.wait_for("the next server", lambda name=heir: self.cluster.service(name, "database@db")["state"] == "ready")
        self.clients[0].over.set()
        self.rehearsed = True

    def settled(self) -> str:
        """The node whose server is the next to go."""
        self.rehearse()
        node: str = self.holder("db")
        nodes.wait_for("a server that has settled", lambda: "connections" in self.cluster.service(node, "database-tend@db")["why"])
        return node

    def case_moved(self, case):
        node, client = self.settled(), self.asker()

        def move():
            self.cluster.do(node, "lease", "move", "db", self.other(node), timeout=60)
            moved = time.monotonic()
            while client.taken_over(None, node, moved) is None and time.monotonic() < moved + self.longest_s:
                time.sleep(0.1)

        self.disturb(case, {"database moved on purpose": client}, node, None, move, detect=False)

    def case_killed(self, case):
        node = self.settled()
        self.disturb(case, {"database: power cut": self.asker()}, node, None, self.kill(node))
        self.rehearsed = False
        self.start_again(node)

    CASES = {"database-moved": case_moved, "database": case_killed}


class Blog(Bench):
    """WordPress, with an author who saves one post after the other. A gap is the longest wait."""

    def up(self) -> None:
        self.cluster.up_with("wordpress")
        self.cluster.favour_data()

    def boot(self) -> None:
        self.cluster.reset()
        self.up()
        self.author = author.Author(self.cluster)

    def addresses(self) -> tuple[str, ...]:
        return (*super().addresses(), "db")

    def watch(self, case: str, what: str, at: float, event: Callable[[], object]) -> None:
        longest, failed = self.author.waits_during(event)
        print(f"    {what}: {longest:.2f}, failed {failed}", flush=True)
        self.results.add({"case": case, "what": f"WordPress author: {what}", "at": at, "load": os.getloadavg()[0], "gap": longest,
                          "under_way": 0, "failed": failed})

    def come_back(self, node: str) -> None:
        self.start_again(node)
        self.wait_whole()

    def case_killed(self, case: str) -> None:
        files, at = self.holder("nfs-a"), time.time()
        if self.holder("db") == files:
            self.cluster.do(files, "lease", "move", "db", self.other(files), timeout=120)
            self.wait_whole()
        self.author.waits_during(lambda: None)
        self.watch(case, "no fault", at, lambda: None)
        what, node = {"author-php": ("php node", self.author.php_node()), "author-files": ("file server", files),
                      "author-database": ("database", self.other(files))}[case]
        self.watch(case, f"power cut of the {what}", at, self.kill(node))
        self.watch(case, f"a {node[:-1]} node returns", at, lambda: self.come_back(node))

    CASES = dict.fromkeys(("author-php", "author-files", "author-database"), case_killed)


KINDS = (Bench, Vrrp, Cold, Database, Blog)


def repeat(bench, options, results, end, cases):
    """True: all done, or the time is over. False: one came to nothing, and the machines are to be booted anew."""
    case = cases[0]
    try:
        bench.boot()
        for number in range(options.count):
            for case in cases:
                if results.count(case) <= number and time.monotonic() < end:
                    bench.wait_whole()
                    bench.CASES[case](bench, case)
    except (Lost, AssertionError, OSError, subprocess.SubprocessError, nodes.agent.NoAnswer, nodes.agent.Refused) as problem:
        for client in bench.clients:
            client.over.set()
        results.lose(case, problem)
        return False
    finally:
        bench.cluster.reset()
    return True


def measure(kind, options, results, end):
    """The cases take turns, so that an early end leaves as many of each."""
    cases = [case for case in options.cases if case in kind.CASES]
    lost = 0
    while lost < LOST_IN_A_ROW and any(results.count(case) < options.count for case in cases) and time.monotonic() < end:
        before = sum("lost" not in run for run in results.runs)
        if repeat(kind(options, results), options, results, end, cases):
            return
        lost = lost + 1 if before == sum("lost" not in run for run in results.runs) else 1


def main():
    parser = argparse.ArgumentParser(prog="build.sh bench failover", description="What visitors see when a machine dies.")
    known = [case for kind in KINDS for case in kind.CASES]
    parser.add_argument("--count", type=int, default=20, metavar="N", help="runs of each case (20)")
    parser.add_argument("--case", default=",".join(known), metavar="CASE,…", help=f"only these of {', '.join(known)}")
    parser.add_argument("--every", type=float, default=0.05, metavar="S", help="seconds between two pages; more if they queue up (0.05)")
    parser.add_argument("--minutes", type=float, default=24 * 60, metavar="M", help="begin no run after so long")
    parser.add_argument("--resume", action="store_true", help="add to the results that are there")
    parser.add_argument("--table", action="store_true", help="measure nothing, print what is there")
    parser.add_argument("--plain", action="store_true", help="as `demo --plain`; keepalived is always so")
    parser.add_argument("--sites", type=int, default=0, metavar="N", help="for web-cold: add small sites up to so many, 4 or more")
    parser.add_argument("--timeline", action="store_true", help="of each run, what happened on which machine when")
    parser.add_argument("--packets", action="store_true", help="of each run, what each machine sent and received")
    parser.add_argument("--directory", default=os.path.join(nodes.BUILD, "bench-failover"), metavar="DIR",
                        help="of the machines and the results")
    options = parser.parse_args()
    options.cases = options.case.split(",")
    unknown = set(options.cases) - set(known)
    if unknown:
        parser.error(f"--case: found {', '.join(sorted(unknown))}, expected {', '.join(known)}")
    if options.sites and options.sites < 4:
        parser.error(f"--sites: found {options.sites}, expected 4 or more")
    os.makedirs(options.directory, exist_ok=True)
    results = Results(os.path.join(options.directory, "results.json"), options.resume or options.table)
    end = time.monotonic() + 60 * options.minutes
    try:
        for kind in () if options.table else KINDS:
            measure(kind, options, results, end)
    finally:
        print("\n" + results.table(), flush=True)


if __name__ == "__main__":
    main()
