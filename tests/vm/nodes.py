"""The six virtual machines of the demo, for tests: a directory and a port of their own, the demo's site and the tests' pages.

Machines are asked through the demo's agent, as `demo ctl` and `demo read` do it. Nothing is timed here: everything is waited for by
asking, with deadlines that a slow machine keeps too.
"""

import concurrent.futures
import contextlib
import http.client
import io
import json
import os
import re
import shutil
import signal
import socket
import ssl
import subprocess
import sys
import tarfile
import threading
import time
import types
import urllib.parse

import kernel_faults

TOP = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
BUILD = os.environ.get("BUILD", os.path.join(TOP, "build"))
DEMO = os.path.join(TOP, "image", "demo")
os.environ["DEMO_OUTSIDE"] = "no"  # a test brings its own backup server and mail relay
sys.path.insert(0, DEMO)
import agent  # noqa: E402
import cluster as recipe  # noqa: E402
import state  # noqa: E402

NODES = {name: f"{recipe.NETWORK}.{number}" for name, (_, number) in recipe.NODES.items()}
SHARES = {"a.example": ("10.77.0.101", "data1"), "b.example": ("10.77.0.102", "data2")}
PORTS = {"a.example": 9001, "b.example": 9002}  # of their PHP workers
USERS = {"a.example": 1001, "b.example": 1002}
HOME = {"data1": "serve@nfs-a", "data2": "serve@nfs-b", "web1": "address@web"}  # who shows which address
PREVIOUS_RELEASE = "96aa9b5e"
DEADLINE_S = 120
PAUSE_MAX_S = 5
BOOT_S = 300  # all that a machine runs is translated first
ANSWER_S = 20  # a machine that is reset while it is asked never answers: asked again
CTL_PORTS = 3
UP_S = 2400  # to bake the images too. The demo itself gives up when nothing moves, and tells what the machines wait for
FIRMWARE_S = 3
NICE = 5

# The cluster's timers, as the demo's environment. An NFS server forgets a silent client after nfs-lease: that is longer than any test
# waits, so that no test passes because of it.
SHIPPED_TIMERS = {"DEMO_OPTIONS": "nfs-lease = 3m"}


def longer_timers(lease_s, hold_s):
    """Emulated machines on a small host stall. With the shipped timers they may take each other's addresses in the middle of a test."""
    return {"DEMO_OPTIONS": f"{SHIPPED_TIMERS['DEMO_OPTIONS']}\nlease = {lease_s}s", "DEMO_FAILBACK": f"{3 * lease_s}s", "DEMO_HOLD": f"{hold_s}s"}


def of_role(role):
    return [name for name in NODES if name.startswith(role)]


class CommandFailed(AssertionError):
    """A machine was asked, and said that it could not: as one that has just started may, for a moment."""


def wait_for(what, condition, deadline_s=DEADLINE_S):
    """Asks again and again; what it last answered is in the message of a failure. No answer, or a command that fails, is no yes.

    A question takes processor time from the machine that is waited for. So a long wait pauses for up to three times as long as it asks.
    """
    begun = time.monotonic()
    while True:
        asked = time.monotonic()
        try:
            value = condition()
        except (agent.NoAnswer, agent.Refused, CommandFailed) as error:
            value = error
        if value and not isinstance(value, Exception):
            return value
        now = time.monotonic()
        if now > begun + deadline_s:
            raise AssertionError(f"{what}: not within {deadline_s} s; last: {value!r}")
        time.sleep(max(0.1, min(3 * (now - asked), (now - begun) / 10, PAUSE_MAX_S)))


def at_once(*calls):
    """Runs all calls in threads; returns their results in order."""
    with concurrent.futures.ThreadPoolExecutor(len(calls)) as pool:
        return [future.result() for future in [pool.submit(call) for call in calls]]


@contextlib.contextmanager
def qmp_events(machines, name):
    """Calls next(NAME): the next event of that name of this machine's QEMU."""
    with machines.connect(name + ".qmp", DEADLINE_S) as sock, sock.makefile("rw") as lines:
        lines.readline()
        lines.write('{"execute": "qmp_capabilities"}\n')
        lines.flush()

        def next_event(wanted):
            while True:
                line = lines.readline()
                assert line, f"QEMU ended without {wanted}"
                event = json.loads(line)
                if event.get("event") == wanted:
                    return event
        yield next_event


@contextlib.contextmanager
def own_machines(name, timers=None, plain=False):
    """Six machines for one test alone; what they said last is printed if it fails."""
    cluster = Cluster(os.path.join(BUILD, f"vm-test-{name}"), plain)
    cluster.environment = timers or SHIPPED_TIMERS
    cluster.reset()
    try:
        yield cluster
    except BaseException:
        print(cluster.describe(60))
        raise
    finally:
        cluster.reset()
        shutil.rmtree(cluster.directory, ignore_errors=True)


class Cluster:
    def __init__(self, directory, plain=False):
        """With the settings of `cluster create`. `plain` is for old disks, for tests of storage alone, and for test_plain.py."""
        self.directory, self.plain = directory, plain
        self.state = state.State(os.path.join(directory, "state"))
        self.site = os.path.join(directory, "site")
        self.port = None
        self.database = False
        self.environment = {}  # of the demo; the process's own environment overrides it
        self.promises = ([], {})  # what clients were promised, and of which share each of them is: tests/chaos/clients.py
        kernel_faults.watch(self.state.run)

    # --- the demo's own commands

    def command(self, _words):
        """Which demo is given these words: this checkout's, without looking at the build again."""
        return ["/usr/bin/python3", os.path.join(DEMO, "demo.py")]

    def demo(self, *words, code=0, timeout=400):
        """./build.sh demo WORDS. code=None: any."""
        kernel_faults.collect()
        done = subprocess.run([*self.command(words), "--state", self.state.path, *words], env={**self.environment, **os.environ},
                              stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=timeout, check=False)
        if code is not None:
            assert done.returncode == code, f"demo {' '.join(words)}: exit code {done.returncode}\n{done.stdout}{done.stderr}"
        return done

    def make_site(self, **more):
        """The demo's site; each share gets the tests' pages as well, and what is in `more`: a = {name: text} for a.example."""
        shutil.rmtree(self.site, ignore_errors=True)
        shutil.copytree(os.path.join(DEMO, "site"), self.site)
        pages = os.path.join(TOP, "tests", "vm", "site")
        for share in SHARES:
            for name in os.listdir(pages):
                shutil.copy(os.path.join(pages, name), os.path.join(self.site, share, name))
        for share, files in more.items():
            for name, text in files.items():
                with open(os.path.join(self.site, f"{share}.example", name), "w", encoding="ascii") as file:
                    file.write(text)

    def choose_port(self):
        self.port = None
        while self.port is None:
            with socket.socket() as probe, socket.socket() as secure, socket.socket() as ssh, contextlib.suppress(OSError, OverflowError):
                probe.bind(("127.0.0.1", 0))
                secure.bind(("127.0.0.1", probe.getsockname()[1] + recipe.HTTPS_ABOVE))
                ssh.bind(("127.0.0.1", probe.getsockname()[1] + recipe.SSH_ABOVE))
                self.port = probe.getsockname()[1]

    def inside(self, address):
        """An address of NODES or SHARES, as the nodes use it among themselves."""
        return address if self.plain else address.replace(recipe.NETWORK, recipe.production.NETWORK)

    def php_port(self, php, share="a.example"):
        return f"{self.inside(NODES[php])}:{PORTS[share]}"

    def mount(self, node, share="a.example"):
        """(device, type, options). A site is mounted when it is first used."""
        if node.startswith("php"):
            self.fcgi(node, "who.php", share)
        if found := self.mounts(node).get(f"/srv/{share}"):
            return found
        path = f"/srv/.at-{HOME[SHARES[share][1]].partition('@')[2]}/{share}"
        with contextlib.suppress(agent.Refused):  # the site's files are closed to root
            self.read(node, f"{path}/still.txt")
        return self.mounts(node)[path]

    def kind(self):
        return ["--plain"] * self.plain

    def up_with(self, app, *options):
        """An application in place of the tests' site, installed if it has an installer."""
        self.choose_port()
        self.demo("--port", str(self.port), "--app", app, *self.kind(), *options, "up", timeout=UP_S)
        self.wait_home(600)

    def up(self, *options):
        self.choose_port()
        self.database = "--database" in options
        return self.demo("--port", str(self.port), "--site", self.site, *self.kind(), *options, "up", timeout=UP_S)

    def boot_with_sites(self, count):
        """On the same disks."""
        self.demo("down", timeout=UP_S)
        self.demo("--sites", str(count), "up", timeout=UP_S)
        self.wait_home(600)

    def wait_seeds(self, count):
        """Until the last of so many sites have their files."""
        for last in (count - 2, count - 1):
            wait_for(f"the seed of s{last}", lambda last=last: f"s{last}.example: 1 files" in self.do(of_role("data")[last % 2], "log", "share-files")
                     or time.sleep(3), UP_S)

    def cluster_file(self):
        """As the demo has written it."""
        with open(os.path.join(self.state.cluster, "cluster.conf"), encoding="ascii") as file:
            return file.read()

    def apply(self, text):
        path = os.path.join(self.directory, "applied.conf")
        with open(path, "w", encoding="ascii") as file:
            file.write(text)
        return self.demo("apply", path, timeout=UP_S)

    def password(self):
        """Of the application's admin."""
        return recipe.application.password(os.path.join(self.state.cluster, "password"))

    def reset(self):
        if os.path.exists(self.state.path):
            self.demo("reset", code=None)
            shutil.rmtree(self.state.path, ignore_errors=True)

    def console(self, node, old=False):
        with contextlib.suppress(FileNotFoundError):
            with open(self.state.in_run(f"{node}.console{'.old' if old else ''}"), "rb") as file:
                return file.read().decode("utf-8", "replace").replace("\r", "")
        return ""

    def configure(self, node, files):
        """The machine's next power-on finds these files, too, in /etc/supervisor: name -> text, or bytes."""
        path = os.path.join(self.state.disks, f"{node}-config.raw")
        with tarfile.open(path) as old, tarfile.open(path + ".new", "w", format=tarfile.USTAR_FORMAT) as new:
            for name in ("node.conf", "cluster.conf"):
                new.addfile(old.getmember(name), old.extractfile(name))
            for name, content in files.items():
                info = tarfile.TarInfo(name)
                content = content.encode() if isinstance(content, str) else content
                info.size, info.mode = len(content), 0o600
                new.addfile(info, io.BytesIO(content))
        os.replace(path + ".new", path)

    def hold_in_firmware(self, node):
        """One that has reset itself stands still for a while, as firmware makes a real one do. An emulated one would boot at once, and take
        from the machines that are taking over a processor that they do not share with it in a real cluster."""
        process = self.state.process(node)
        process.send(signal.SIGSTOP)
        threading.Timer(FIRMWARE_S, process.send, [signal.SIGCONT]).start()

    def favour_data(self):
        """All wait for the data machines. In a real cluster each has a processor of its own; here it would get a third of one when all have
        work. So the others step back: by their threads, and by their sessions where the kernel shares out among those."""
        for node in of_role("php") + of_role("web"):
            pid = self.state.process(node).pid()
            with contextlib.suppress(OSError):
                for thread in os.listdir(f"/proc/{pid}/task"):
                    os.setpriority(os.PRIO_PROCESS, int(thread), NICE)
                with open(f"/proc/{pid}/autogroup", "w", encoding="ascii") as file:
                    file.write(str(NICE))
            time.sleep(0.1)  # who is not root may change a session so often

    def image(self, role):
        return recipe.Cluster(self.state, BUILD, self.site, None, database=self.database, plain=self.plain).image(role)

    # --- one machine

    def _ports(self, node):
        return [f"{node}.ctl{index}" for index in range(1, CTL_PORTS + 1)]

    def ctl(self, node, *words, timeout=ANSWER_S):
        code, out, err = agent.run(self.state, self._ports(node), words, timeout)
        return types.SimpleNamespace(code=code, out=out.decode("utf-8", "replace"), err=err.decode("utf-8", "replace"))

    def do(self, node, *words, timeout=ANSWER_S):
        answer = self.ctl(node, *words, timeout=timeout)
        if answer.code != 0:
            raise CommandFailed(f"{node}: supervisor {' '.join(words)}: exit code {answer.code}\n{answer.out}{answer.err}")
        return answer.out

    def feed(self, node, words, source, timeout=600):
        """As do(), with a file at its standard input."""
        said = bytearray()
        code = agent.request(self.state, self._ports(node), agent.FEED, agent.arguments(words), lambda _, data: said.extend(data), timeout,
                             source=source)
        if code != 0:
            raise CommandFailed(f"{node}: supervisor {' '.join(words)}: exit code {code}\n{said.decode()}")
        return said.decode()

    def send(self, node, share, files):
        """From the machine that runs the VMs, through a port that takes 4 KiB at a time: name -> bytes."""
        content = io.BytesIO()
        with tarfile.open(fileobj=content, mode="w:gz") as archive:
            for name, data in files.items():
                info = tarfile.TarInfo(name)
                info.size = len(data)
                archive.addfile(info, io.BytesIO(data))
        content.seek(0)
        return self.feed(node, ["fill", share, "--replace"], content)

    def read(self, node, path):
        return agent.read(self.state, self._ports(node), path, ANSWER_S).decode("utf-8", "replace")

    def status(self, node):
        return json.loads(self.do(node, "status", "--json"))

    def service(self, node, name):
        return json.loads(self.do(node, "status", name, "--json"))["services"][0]

    def members(self, node):
        return {member["name"]: member for member in json.loads(self.do(node, "members", "--json"))}

    def mounts(self, node):
        """Mount point -> (device, type, options) as the kernel tells them."""
        return {words[1]: (words[0], words[2], words[3].split(","))
                for words in (line.split() for line in self.read(node, "/proc/mounts").splitlines())}

    def asked(self, node, operation, host="a.example"):
        """How often a node has asked the file server for that (READ, OPEN), for one share."""
        counts = self.read(node, "/proc/1/mountstats").partition(f"mounted on /srv/{host} ")[2]
        return sum(map(int, re.findall(rf"^\s+{operation}(?:_PLUS)?: (\d+)", counts.partition("\ndevice ")[0], re.MULTILINE)))

    def process_status(self, node, pid):
        """/proc/PID/status as a mapping."""
        return {key: value.strip() for key, _, value in
                (line.partition(":") for line in self.read(node, f"/proc/{pid}/status").splitlines())}

    def drbd(self, node):
        """The fields of the device's line in /proc/drbd: {"cs": "Connected", "ro": …, "ds": …}."""
        for line in self.read(node, "/proc/drbd").splitlines():
            if line.lstrip().startswith("0:"):
                return dict(word.split(":", 1) for word in line.split()[1:] if ":" in word)
        return {}

    def wait_ready(self, nodes=None, deadline_s=BOOT_S):
        """Until every service of these nodes is ready."""
        for node in nodes or NODES:
            wait_for(f"{node} ready", lambda node=node: self.is_ready(node), deadline_s)

    def is_ready(self, node):
        try:
            status = self.status(node)
        except (agent.NoAnswer, agent.Refused):
            return False
        return status["ready"] and not status["stopping"]

    def is_home(self):
        """Whether every service address is where it prefers to be, and is served there."""
        return all(self.service(node, name)["state"] == "ready" for node, name in HOME.items())

    def wait_home(self, deadline_s=BOOT_S):
        """Until every node is ready, and every service address at home."""
        self.wait_ready(deadline_s=deadline_s)
        wait_for("all addresses at home", self.is_home, deadline_s)

    def workers(self, node, name):
        """The processes that a service has made."""
        pid = self.service(node, name)["pid"]
        return {int(child) for child in self.read(node, f"/proc/{pid}/task/{pid}/children").split()}

    def kill_service(self, node, name):
        """SIGKILL, then its new process. Returns (before, after)."""
        before = self.service(node, name)
        self.do(node, "kill", name, "KILL")

        def again():
            now = self.service(node, name)
            return now if now["state"] == "ready" and now["pid"] not in (0, before["pid"]) else None
        return before, wait_for(f"{name} of {node} back", again)

    # --- the site

    def get(self, path="/", host="a.example", timeout=DEADLINE_S):
        """(status, body) through the web address."""
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=timeout)
        try:
            connection.request("GET", path, headers={"Host": host})
            answer = connection.getresponse()
            return answer.status, answer.read().decode("utf-8", "replace")
        finally:
            connection.close()

    def certificate(self, host="a.example", timeout=DEADLINE_S):
        """What it shows by HTTPS, as OpenSSL's program tells its names and its number."""
        context = ssl.create_default_context()
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        with socket.create_connection(("127.0.0.1", self.port + recipe.HTTPS_ABOVE), timeout=timeout) as plain, \
                context.wrap_socket(plain, server_hostname=host) as secure:
            pem = ssl.DER_cert_to_PEM_cert(secure.getpeercert(True))
        return subprocess.run(["openssl", "x509", "-noout", "-serial", "-ext", "subjectAltName"], input=pem, capture_output=True, text=True,
                              check=True).stdout

    def page(self, path="/?json", host="a.example", timeout=DEADLINE_S):
        status, body = self.get(path, host, timeout)
        assert status == 200, f"{host}{path}: {status}\n{body}"
        return json.loads(body)

    def fcgi(self, php, page, share="a.example", via="web1", timeout=DEADLINE_S, **query):
        """A page made by a chosen PHP machine, asked from inside a web machine."""
        out = self.do(via, "fcgi", self.php_port(php, share), f"/srv/{share}/{page}", urllib.parse.urlencode(query),
                      timeout=timeout)
        return json.loads(out.replace("\r", "").partition("\n\n")[2])

    # --- for a failure's report

    def stuck(self, node):
        """What waits in the kernel for a file server or for the lock manager, and where: only a listing of that time can explain a hang."""
        lines = []
        with contextlib.suppress(agent.NoAnswer, agent.Refused):
            for pid in range(1, int(self.read(node, "/proc/loadavg").split()[-1]) + 1):
                with contextlib.suppress(agent.Refused):
                    where = self.read(node, f"/proc/{pid}/wchan")
                    if re.match("rpc|nfs|dlm|ocfs2", where):
                        lines.append(f"{pid} {self.read(node, f'/proc/{pid}/comm').strip()}: {where}")
        return "".join(f"    waits: {line}\n" for line in lines)

    def describe(self, lines=25):
        """What every machine says of itself, and the end of its console."""
        parts = []
        for node in NODES:
            try:
                answer = self.ctl(node, "status", timeout=5)
                parts.append(f"--- {node}\n{answer.out}{answer.err}")
                parts.append(self.ctl(node, "members", timeout=5).out)
            except (agent.NoAnswer, agent.Refused) as error:
                parts.append(f"--- {node}: {error}\n")
            parts.append(self.stuck(node))
            parts.append("".join(f"    | {line}\n" for line in self.console(node).splitlines()[-lines:]))
        return "".join(parts)
