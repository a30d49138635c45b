"""Six virtual machines that serve PHP from a replicated filesystem: ./build.sh demo. See USAGE."""

import argparse
import concurrent.futures
import contextlib
import copy
import functools
import http.client
import io
import json
import os
import select
import shutil
import signal
import socket
import subprocess
import sys
import tarfile
import time

import agent
import cluster as recipe
import console
import host as hosts
import host_servers
import machine as machines
from progress import Progress
from startup import Startup, advice, first_machines, phase_of
from state import Busy, DemoError, Interrupted, State, TooSmall, boot_id, interrupts

USAGE = f"""\
usage: {os.environ.get("CALLED", "./build.sh")} demo [--state DIR] [--port N] [--app APP] [--site DIR] [--images DIR]
                          [--deadline SECONDS] [--plain] [--cold-spare] [--database] [--sites N] [VERB …]

  (none)                boot the cluster, stay, power it off on Ctrl-C
  up                    boot it; returns when the site answers
  status [--json]       machines, how far they are, memory, links that are not whole
  down                  power off in order: web, php, data. Disks stay
  reset                 power cut, then remove keys and disks
  client ARG…           `supervisor -H` for this cluster, by SSH: client status, client site add shop.example, client --node php1 why
  mail [NUMBER]         list the messages that the sites and the cluster have sent, or print one. None leaves this machine
  ctl NODE ARG…         run `supervisor ARG…` in a machine; its output and exit code are passed on. Here and with `read`, NODE may be the path
                        of the socket behind any other machine's port supervisor.ctl
  apply FILE|DIR        give the running cluster another cluster.conf, perhaps with services and profiles: state/cluster has the first one
  read NODE PATH        a file of a machine, such as /proc/mounts
  signal NODE PID NUM   a signal to one process of a machine
  clock NODE SECONDS    step its wall clock, back if negative
  console NODE          its serial console; leave with Ctrl-]
  log NODE [-f]         what it said on its console
  kill NODE             power cut
  stop NODE             orderly power off
  start NODE            power on
  hang NODE             stop its clock and processor, as a host that is out of memory does
  resume NODE           let it go on
  slow NODE RATE [SECONDS]  its disk does so many reads and writes a second; 0: as fast as it can; hang: nothing any more;
                        errors: none but with an error. With SECONDS: for so long, then again as fast as it can
  pause NODE SECONDS    stop it as a snapshot or a live migration does, and let it go on
  cut A B | A>B | A     cut a link both ways, one way, or all links of A. The host itself is called host
  delay LINK 50ms       slow down a link          loss LINK 10%   lose frames
  heal [LINK]           all links, or this one, whole again
  net                   counters of the switch
  help                  this text

  --state DIR           where disks, keys and sockets are (build/demo, or $DEMO_STATE)
  --port N              the site's port on 127.0.0.1 (8080); by HTTPS it is at N + 363 (8443), SSH at N - 58 (8022), if these are free
  --app APP             an application instead of the demo's pages: dokuwiki or wordpress, from Debian's packages, or a folder of your own
  --site DIR            a directory of shares, one directory a host name (image/demo/site)
  --images DIR          boot DIR/{{data,php,web}} instead of baking them
  --deadline SECONDS    the most that `up` waits (while there is progress), `apply` (1200) and a power-off (120)
  --database            each site has a database: MariaDB on the data nodes. Also where an application asks for one
  --sites N             add small sites up to N, as s7.example. They rest while unused, and the application gets a page cache
  --plain               a new demo lacks the settings of `cluster create`: no tunnel, no nginx, sites that never rest, a lease of 1 s.
                        Also with --images that were baked without --disk
  --cold-spare          `up` leaves web2 switched off. The host is a member of the cluster then, and switches web2 on when no
                        other web node is alive and ready; `ctl host ARG…` asks it. --no-cold-spare: a later `up` without
"""

APPLY_SECONDS = 1200
POWER_OFF_SECONDS = 120  # an emulated data node with a full cache needs a minute to unmount
SITE_SECONDS = 10  # for one answer of the site
FIRST_PAGE_SECONDS = 90  # of an application, which is compiled for it: each further request would do that beside it, and all take longer
PORT = 8080
EXIT_NO, EXIT_USAGE = 1, 2
READERS = (["apply", "-"], ["certificate", "put"], ["database", "load"])  # commands that take a file from their standard input


def say(text):
    print(text, file=sys.stderr, flush=True)


def why_not_free(port):
    """Of 127.0.0.1; "" if it is."""
    with socket.socket() as probe:
        probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        try:
            probe.bind(("127.0.0.1", port))
        except (OSError, OverflowError) as error:
            return getattr(error, "strerror", None) or str(error)
    return ""


class Demo:
    """One demo: a state directory, its switch and its machines."""

    def __init__(self, options):
        self.build = os.environ.get("BUILD") or os.path.join(recipe.TOP, "build")
        self.state = State(options.state or os.environ.get("DEMO_STATE") or os.path.join(self.build, "demo"))
        self.kept = self._kept()
        self.port = options.port or self.kept.get("port", PORT)
        chosen = vars(options) if options.site or options.app else self.kept
        self.network = self.kept.get("network")  # the host's view of the machines'; None: no cold spare
        self.wish = options.cold_spare  # None: as before
        cold = self.network is not None if self.wish is None else self.wish
        self.read_cluster = functools.partial(
            recipe.Cluster, self.state, self.build, chosen.get("site"), options.images or self.kept.get("images"), cold, chosen.get("app"),
            self.kept.get("database") if options.database is None else options.database, options.sites or self.kept.get("sites", 0), options.plain)
        self.cluster = self.read_cluster()
        self.spare = self.cluster.spare()
        self.switch = self.state.process("switch")
        self.switch_child = None
        self.deadline_s = options.deadline
        self.off_seconds = options.deadline or POWER_OFF_SECONDS

    def _kept(self):
        """The options of the last `up`: later commands, and a later `up`, need not repeat them."""
        try:
            with open(os.path.join(self.state.path, "options"), encoding="utf-8") as file:
                return json.load(file)
        except (OSError, ValueError):
            return {}

    def keep(self):
        with open(os.path.join(self.state.path, "options"), "w", encoding="utf-8") as file:
            json.dump({"port": self.port, "site": self.cluster.site, "app": self.cluster.app,
                       "images": self.cluster.given_images, "network": self.network, "database": self.cluster.database,
                       "sites": self.cluster.count}, file)

    def machine(self, name):
        try:
            return self.cluster.machines[name]
        except KeyError:
            raise DemoError(f"no node \"{name}\"; there are: {', '.join(self.cluster.machines)}") from None

    def running_machine(self, name):
        machine = self.machine(name)
        if not machine.running():
            raise DemoError(f"{name} is off")
        return machine

    def permanent(self):
        """All but the cold spare."""
        return [machine for machine in self.cluster.machines.values() if machine is not self.spare]

    def running(self):
        return [machine for machine in self.cluster.machines.values() if machine.running()]

    # --- the host

    @property
    def host(self):
        return hosts.Host(self.state, self.build, self.network)

    def numbers(self):
        return [machine.number for machine in self.cluster.machines.values()]

    def choose_network(self):
        """Before the switch starts: whether the host is a member, and where."""
        if self.switch.pid():
            if (self.network is None) != (self.spare is None):
                raise DemoError(f"the demo runs {'without' if self.spare else 'with'} a cold spare: demo down, then demo up")
        else:
            self.network = hosts.free_network(self.numbers()) if self.spare else None

    def start_host(self, progress):
        if self.spare and not self.host.running():
            self.host.configure(recipe.NETWORK, recipe.TOP, self.spare, machines.accelerator(self.state, boot_id()))
            self.host.start()
        if self.spare:
            progress.say(f"{self.spare.name} is off: the host switches it on when no other {self.spare.role} node is alive and ready")

    def stop_host(self):
        """Before its siblings: it would switch the spare on when they go. False: it had to be killed."""
        if not self.spare or not self.host.running():
            return True
        say(f"stopping the host's supervisor{', powering off ' + self.spare.name if self.spare.running() else ''}")
        good = self.host.stop()
        self.spare.process.send(signal.SIGKILL)
        return good

    def end_host(self):
        """At once, as a power cut does."""
        if self.spare:
            self.host.kill()
            self.spare.kill()

    def warn_of_spare(self, machine):
        if machine is self.spare and self.host.running():
            say(f"{machine.name} is the cold spare: the host switches it on again as long as no other {machine.role} node is alive and "
                f"ready; demo ctl host stop {machine.service} keeps it off")

    def about_spare(self):
        """Why it is off."""
        if not self.host.running():
            return "cold spare, but the host's supervisor does not run: demo up"
        return f"cold spare: the host switches it on when no other {self.spare.role} node is alive and ready"

    # --- the switch

    def start_switch(self):
        if self.switch.pid():
            return
        if self.running():
            raise DemoError("the switch has ended, and with it the machines' network: demo down, then demo up")
        refused = why_not_free(self.port)
        if refused:
            raise DemoError(f"port {self.port} of 127.0.0.1: {refused}; choose another by --port N")
        program = build_switch(self.build)
        command = [program, f"--host={recipe.HOST_ADDRESS}",
                   f"--forward=127.0.0.1:{self.port}={recipe.WEB_ADDRESS}:80"]
        for above, port in ((recipe.HTTPS_ABOVE, 443), (recipe.SSH_ABOVE, 22)):
            if not why_not_free(self.port + above):
                command += [f"--forward=127.0.0.1:{self.port + above}={recipe.WEB_ADDRESS}:{port}"]
        command += self.cluster.access.prepare({name: f"{recipe.NETWORK}.{number}" for name, (_, number) in recipe.NODES.items()},
                                               [self.port + above for above in (0, recipe.HTTPS_ABOVE, recipe.SSH_ABOVE)])
        command += host_servers.start(self.state) if self.cluster.has_outside else []
        # What the machines may reach outside, for tests: "ADDRESS:PORT=SOCKET …".
        command += [f"--service={service}" for service in os.environ.get("DEMO_SERVICES", "").split()]
        command += [self.host.datagrams(self.numbers())] if self.spare else []
        command += [".", *self.cluster.machines]
        with open(self.state.in_run("switch.log"), "wb") as errors, interrupts.shield():
            self.switch_child = subprocess.Popen(command, cwd=self.state.run, stdin=subprocess.DEVNULL,
                                                 stdout=subprocess.PIPE, stderr=errors, start_new_session=True)
            self.switch.record(self.switch_child.pid)
        with self.switch_child.stdout as out:
            if out.readline() != b"ready\n":
                self.switch_child.wait()
                self.switch.forget()
                with open(self.state.in_run("switch.log"), encoding="utf-8") as file:
                    raise DemoError(file.read().strip() or "the switch ended without a word")

    def end_switch(self):
        self.state.process("dashboard").end()
        host_servers.end(self.state)
        self.switch.end()

    def ask_switch(self, line):
        try:
            with self.state.connect("switch.ctl", 5) as sock, sock.makefile("rw") as lines:
                lines.write(line + "\n")
                lines.flush()
                answer = json.loads(lines.readline())
        except OSError as error:
            raise DemoError(f"the switch does not run or does not answer: {error.strerror or error}") from error
        if not answer["ok"]:
            raise DemoError(answer["error"])
        return answer

    # --- up

    def prepare(self, progress):
        """Another application may need larger disks, and gets a new demo. One that has outgrown its own disks does not lose its data so."""
        try:
            self.cluster.prepare(progress.say)
        except TooSmall as error:
            if self.cluster.app == self.kept.get("app"):
                raise DemoError(f"{error}: `demo reset` removes this demo's disks, another --state DIR has its own") from None
            if self.running() or self.switch.pid():
                raise DemoError(f"{error}: demo down, then this command again") from None
            progress.say(f"{error}, so this is a new demo. The earlier one is kept: demo --state {self.state.set_aside()}")
            self.cluster = self.read_cluster()
            self.spare = self.cluster.spare()
            self.cluster.prepare(progress.say)

    def start_first(self, progress):
        self.choose_network()
        self.prepare(progress)
        self.start_switch()
        self.keep()
        accel = machines.accelerator(self.state, boot_id())
        sizes = " or ".join(str(mib) for mib in sorted({machine.memory_mib for machine in self.permanent()}))
        progress.say(f"{len(self.permanent())} machines of {sizes} MiB, {accel.kind.upper()}")
        for machine in first_machines(self.permanent()):
            if not machine.running():
                machine.start(accel)
        return Startup(self, progress, accel)

    def phase(self, machine, timeout=3):
        """How far a machine is, in the words of progress.py, and a detail."""
        if not machine.running():
            return "off", self.about_spare() if machine is self.spare else ""
        if machine.process.stopped():
            return "hung", "demo resume lets it go on"
        status = self.node_status(machine, timeout)
        if status is not None:
            return phase_of(status)
        return ("kernel" if machine.has_spoken() else "starting"), ""

    def node_status(self, machine, timeout):
        """`supervisor status --json` of the machine, or None while it cannot answer."""
        try:
            _, out, _ = agent.run(self.state, machine.ctl_ports, ["status", "--json"], timeout)
            found = json.loads(out)
            return found if isinstance(found, dict) else None
        except (agent.NoAnswer, agent.Refused, ValueError):
            return None

    def site_answers(self):
        try:
            connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=FIRST_PAGE_SECONDS if self.cluster.app else SITE_SECONDS)
            # An application beside other sites is the last to be copied and served.
            beside = self.cluster.app and self.cluster.site
            connection.request("GET", "/", headers={"Host": self.cluster.app_share.name} if beside else {})
            answer = connection.getresponse()
            answer.read()
            return answer.status, answer.reason
        except (OSError, http.client.HTTPException) as error:
            return None, str(error) or type(error).__name__

    def has_databases(self):
        """Whether the sites' databases are there, if they are to have any: pages are refused by a server that does not know them yet."""
        def services(role):
            return [service for machine in self.cluster.of_role(role) if machine.running()
                    for service in (self.node_status(machine, SITE_SECONDS) or {}).get("services", ())]

        if not recipe.wants_database(self.cluster.shares):
            return True
        data = services("data")
        if not any(service["name"].startswith("database-tend@") and service["state"] == "ready" for service in data):
            return False
        return all(
            service["state"] == "ready" and "not published" not in str(service)
            for service in services("php") if service["name"].startswith(("database-name@", "php-cgi@")))

    def accept_off(self, machine):
        """Other commands may switch machines off while the site is waited for; what has ended by itself is an error."""
        with contextlib.suppress(Busy), self.state.still():
            if not self.switch.pid():
                raise DemoError("powered off from elsewhere")
            if machine.process.recorded() and not machine.running():  # it may have been started since it was seen off
                raise DemoError(self.report(f"{machine.name} went off"))

    def report(self, text):
        """Who is not ready, and why."""
        lines = [text]
        for machine in self.permanent():
            phase, detail = self.phase(machine)
            if phase != "ready":
                lines.append(f"{machine.name}: {phase} {detail}".rstrip())
                status = phase == "services" and self.node_status(machine, SITE_SECONDS)
                lines += advice(machine.name, status) if status else ["    | " + line for line in machine.last_lines()]
        return "\n".join(lines)

    def up(self):
        """Only while it starts machines are other commands kept off: the site may need them to come up at all."""
        progress = Progress(self.cluster.machines)
        self.state.make()
        before = self.running()
        try:
            with self.state.locked():
                before = self.running()
                startup = self.start_first(progress)
            startup.wait()
            with self.state.locked(wait=True):
                self.start_host(progress)
            self.cluster.set_up(self.port, progress.say)
        except Interrupted:
            interrupts.ignore()
            with self.state.locked(wait=True):
                self.power_cut([machine for machine in self.running() if machine not in before])
            say("interrupted: what was started is off again")
            raise
        except DemoError:
            with contextlib.suppress(DemoError), self.state.locked():
                if not self.running():
                    self.end_switch()
            raise
        memory = self.memory_mib()
        if dashboard := self.cluster.access.start_dashboard(self.state):
            progress.say(f"the status page is at {dashboard}")
        progress.say(f"up after {progress.elapsed():.1f} s, {memory} MiB of memory")
        progress.close()
        print(f"http://127.0.0.1:{self.port}/", flush=True)
        for line in self.cluster.credentials():
            print(line, flush=True)

    def memory_mib(self):
        return sum(machine.memory_kib() for machine in self.cluster.machines.values()) // 1024

    # --- off

    def ask_off(self, machine):
        """Until the request has arrived: a QEMU that was started a moment ago has no sockets yet."""
        deadline = time.monotonic() + self.off_seconds
        while not self.try_off(machine) and time.monotonic() < deadline:
            if machine.process.wait(0.2):
                return

    def try_off(self, machine):
        """Whether the machine has taken the request, or QEMU has pressed its power button."""
        try:
            code, _, errors = agent.run(self.state, machine.ctl_ports, ["poweroff"], 10)
            if code == 0:
                return True
            say(f"{machine.name}: poweroff: {errors.decode('utf-8', 'replace').strip()}")
        except agent.NoAnswer:
            pass  # it may well go on: going off is how it answers
        except agent.Refused as error:
            if error.is_goodbye():
                return True
            say(f"{machine.name}: {error}")
        return machine.qmp("system_powerdown")

    def power_off(self, chosen):
        """Orderly, all of `chosen` at once; what is not off by the deadline is cut off. Returns the names of those."""
        asked = [machine for machine in chosen if machine.running()]
        for machine in asked:
            machine.process.send(signal.SIGCONT)
        with concurrent.futures.ThreadPoolExecutor(len(asked) or 1) as pool:
            with interrupts.shield():
                answers = pool.map(self.ask_off, asked)
            list(answers)
        deadline = time.monotonic() + self.off_seconds
        late = []
        for machine in asked:
            if not machine.process.wait(max(0, deadline - time.monotonic())):
                late.append(machine.name)
                machine.qmp("quit")
                if not machine.process.wait(5):
                    machine.kill()
            machine.gone()
        return late

    def power_cut(self, chosen):
        if self.spare in chosen or set(chosen) >= set(self.running()):
            self.end_host()
        for machine in chosen:
            machine.kill()
        if not self.running():
            self.end_switch()

    def down(self):
        late = [] if self.stop_host() else [hosts.NAME]
        for role in reversed(recipe.ROLES):
            running = [machine for machine in self.cluster.of_role(role) if machine.running()]
            if running:
                say(f"powering off {' '.join(machine.name for machine in running)}")
                late += self.power_off(running)
        for machine in self.cluster.machines.values():
            machine.gone()
        self.end_switch()
        for name in late:
            say(f"{name}: not off in {self.off_seconds} s, switched off")
        return EXIT_NO if late else 0

    def stay(self):
        """Until interrupted, or until the switch ends because somebody else said `down`."""
        fd = self.switch.open()
        if fd is None:
            return
        say("Ctrl-C powers the cluster off")
        poll = select.poll()
        poll.register(fd, select.POLLIN)
        poll.poll()
        os.close(fd)
        say("powered off from elsewhere")


def build_switch(build):
    ready = os.path.join(recipe.TOP, "image", "demo", "switch", "switch")  # of a package
    if os.path.exists(ready):
        return ready
    program = os.path.join(build, "demo", "switch")
    os.makedirs(os.path.dirname(program), exist_ok=True)
    done = subprocess.run(["flock", os.path.dirname(program), "make", "-s", "-C", os.path.join(recipe.TOP, "image", "demo", "switch"),
                           f"OUT={os.path.dirname(program)}"], capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise DemoError(f"cannot build the switch:\n{(done.stdout + done.stderr).rstrip()}")
    return program


# --- verbs: each takes the demo and its own arguments, returns the exit code

def need(words, count, usage):
    if len(words) != count:
        say(f"usage: demo {usage}")
        raise SystemExit(EXIT_USAGE)
    return words


def verb_foreground(demo, _):
    try:
        demo.up()
        demo.stay()
        return 0
    except Interrupted:
        say("")
    if not demo.running():
        return EXIT_NO
    try:
        with demo.state.locked():
            return demo.down()
    except Interrupted:
        interrupts.ignore()
        with demo.state.locked():
            say("interrupted again: power cut")
            demo.power_cut(demo.running())
            return EXIT_NO


def verb_up(demo, words):
    need(words, 0, "up")
    demo.up()
    return 0


def verb_down(demo, words):
    need(words, 0, "down")
    with demo.state.locked():
        return demo.down()


def verb_reset(demo, words):
    need(words, 0, "reset")
    with demo.state.locked():
        demo.power_cut(demo.running())
        demo.end_switch()
        for path in (demo.state.disks, demo.state.cluster, demo.state.run, os.path.join(demo.state.path, "host")):
            shutil.rmtree(path, ignore_errors=True)
    return 0


def verb_status(demo, words):
    if words not in ([], ["--json"]):
        need(words, 0, "status [--json]")
    nodes = {}
    for machine in demo.cluster.machines.values():
        phase, detail = demo.phase(machine)
        nodes[machine.name] = {"phase": phase, "detail": detail, "pid": machine.process.pid(),
                               "memory_mib": machine.memory_kib() // 1024}
    links = demo.ask_switch("status")["links"] if demo.switch.pid() else []
    if words:
        print(json.dumps({"nodes": nodes, "links": links, "switch": demo.switch.pid(),
                          "host": demo.host.process.pid() if demo.spare else None,
                          "url": f"http://127.0.0.1:{demo.port}/"}))
    else:
        for name, node in nodes.items():
            print(f"{name:8} {node['phase']:9} {node['memory_mib']:4} MiB  {node['detail']}".rstrip())
        for link in links:
            state = "cut" if link["cut"] else f"{link['delay_ms']} ms, {link['loss_percent']}% lost"
            print(f"link     {link['from']}>{link['to']} {state}")
        print(f"http://127.0.0.1:{demo.port}/" if demo.switch.pid() else "off")
    good = [name for name, node in nodes.items() if node["phase"] == "ready"]
    if demo.spare and demo.host.running() and nodes[demo.spare.name]["phase"] == "off":
        good.append(demo.spare.name)
    return 0 if len(good) == len(nodes) else EXIT_NO


def pass_on(kind, data):
    stream = sys.stdout if kind == agent.STDOUT else sys.stderr
    stream.buffer.write(data)
    stream.buffer.flush()


def ports_of(demo, name):
    """With a path: of a machine that is none of the demo's."""
    return [os.path.abspath(name)] if "/" in name else demo.running_machine(name).ctl_ports


def verb_ctl(demo, words):
    if len(words) < 2:
        need(words, 2, "ctl NODE ARG…")
    if demo.spare and words[0] == hosts.NAME:
        return demo.host.ctl(words[1:])
    ports = ports_of(demo, words[0])
    if (words[1] == "fill" or words[1:3] in READERS) and not sys.stdin.isatty():
        return agent.request(demo.state, ports, agent.FEED, agent.arguments(words[1:]), pass_on, source=sys.stdin.buffer.raw)
    return agent.request(demo.state, ports, agent.RUN, agent.arguments(words[1:]), pass_on)


def verb_apply(demo, words):
    """By a data node that is ready; each would do."""
    path = need(words, 1, "apply FILE|DIR")[0]
    content = io.BytesIO()
    if os.path.isdir(path):
        with tarfile.open(fileobj=content, mode="w", format=tarfile.USTAR_FORMAT) as tar:
            for name in ("cluster.conf", "sites", "services", "profiles"):
                if os.path.exists(os.path.join(path, name)):
                    tar.add(os.path.join(path, name), name)
    else:
        with open(path, "rb") as file:
            content.write(file.read())
    content.seek(0)
    for machine in demo.cluster.machines.values():
        # A busy machine responds late, and the last `apply` may still be restarting other services.
        status = machine.role == "data" and machine.running() and not machine.process.stopped() and demo.node_status(machine, 30)
        if status and (phase_of(status)[0] == "ready" or ("settings-store", "ready") in [(s["name"], s["state"]) for s in status["services"]]):
            try:
                return agent.request(demo.state, machine.ctl_ports, agent.FEED, agent.arguments(["apply", "-", "--yes"]), pass_on,
                                     demo.deadline_s or APPLY_SECONDS, source=content)
            except agent.NoAnswer as error:  # a machine that resets itself keeps its ports open
                raise DemoError(f"{machine.name}: {error}; the file may or may not be applied: apply it again") from error
    raise DemoError("no data machine is ready")


def verb_read(demo, words):
    name, path = need(words, 2, "read NODE PATH")
    return agent.request(demo.state, ports_of(demo, name), agent.READ, os.fsencode(path), pass_on, 30)


def verb_signal(demo, words):
    name, pid, number = need(words, 3, "signal NODE PID NUMBER")
    return agent.request(demo.state, demo.running_machine(name).ctl_ports, agent.SIGNAL, f"{pid} {number}".encode(), pass_on, 30)


def verb_clock(demo, words):
    name, seconds = need(words, 2, "clock NODE SECONDS")
    return agent.request(demo.state, demo.running_machine(name).ctl_ports, agent.CLOCK, os.fsencode(seconds), pass_on, 30)


def verb_kill(demo, words):
    need(words, 1, "kill NODE")
    with demo.state.locked():
        machine = demo.running_machine(words[0])
        machine.kill()
    demo.warn_of_spare(machine)
    return 0


def verb_stop(demo, words):
    need(words, 1, "stop NODE")
    with demo.state.locked():
        machine = demo.running_machine(words[0])
        if demo.power_off([machine]):
            raise DemoError(f"{machine.name}: not off in {demo.off_seconds} s, switched off")
    demo.warn_of_spare(machine)
    return 0


def verb_start(demo, words):
    machine = demo.machine(*need(words, 1, "start NODE"))
    with demo.state.locked():
        if machine.running():
            raise DemoError(f"{machine.name} runs")
        if not demo.switch.pid():
            raise DemoError("the demo is off; start it by: demo up")
        if machine is demo.spare:
            return demo.host.ctl(["start", machine.service])
        machine.start(machines.accelerator(demo.state, boot_id()))
    return 0


def verb_process(verb, number):
    def run(demo, words):
        demo.running_machine(*need(words, 1, f"{verb} NODE")).process.send(number)
        return 0
    return run


def verb_pause(demo, words):
    name, seconds = need(words, 2, "pause NODE SECONDS")
    machine = demo.running_machine(name)
    length = seconds_of("pause", seconds)
    if not machine.qmp("stop"):
        raise DemoError(f"{name}: QEMU did not stop it")
    time.sleep(length)
    if not machine.qmp("cont"):
        raise DemoError(f"{name}: QEMU does not let it go on")
    return 0


def seconds_of(verb, text):
    try:
        length = float(text)
    except ValueError:
        length = -1
    if not 0 <= length <= 3600:
        raise DemoError(f"{verb}: found \"{text}\", expected seconds, at most 3600")
    return length


def throttle(machine, rate):
    limits = dict.fromkeys(("bps", "bps_rd", "bps_wr", "iops", "iops_rd", "iops_wr"), 0)
    limits |= {"bps": 1, "iops": 1} if rate == "hang" else {"iops": int(rate)} if rate.isdecimal() else {}
    for serial in written_disks(machine):
        if not machine.qmp("block_set_io_throttle", device=serial, **limits):
            raise DemoError(f"{machine.name}: QEMU did not take the limit of disk {serial}")


def written_disks(machine):
    disks = [serial for serial, (_, read_only) in machine.disks.items() if not read_only]
    if not disks:
        raise DemoError(f"{machine.name} has no disk that it writes to")
    return disks


def limit_disks(machine, rate):
    """In this order: to exchange a disk lets all through that waits."""
    for serial in written_disks(machine):
        if not machine.break_disk(serial, rate == "errors"):
            raise DemoError(f"{machine.name}: QEMU did not exchange disk {serial}")
    throttle(machine, rate)


def verb_slow(demo, words):
    usage = "slow NODE RATE [SECONDS]"
    name, rate, *length = need(words, 3, usage) if len(words) > 2 else need(words, 2, usage)
    seconds = seconds_of("slow", *length) if length else 0
    if rate not in ("hang", "errors") and (not rate.isdecimal() or int(rate) > 1000000):
        raise DemoError(f"slow: found \"{rate}\", expected reads and writes a second, 0 for no limit, hang, or errors")
    machine = demo.running_machine(name)
    limit_disks(machine, rate)
    if length:
        time.sleep(seconds)
        if rate != "errors":
            throttle(machine, "0")  # at once: the rest takes a moment, in which a disk would go on hanging
        limit_disks(machine, "0")
    return 0


def verb_links(verb):
    def run(demo, words):
        demo.ask_switch(" ".join([verb, *words]))
        return 0
    return run


def verb_net(demo, words):
    need(words, 0, "net")
    stats = demo.ask_switch("stats")
    columns = [key for key in stats["ports"][0] if key != "name"]
    print("port     " + " ".join(f"{name.replace('dropped', 'drop'):>12}" for name in columns))
    for port in stats["ports"]:
        print(f"{port['name']:8} " + " ".join(f"{port[name]:12}" for name in columns))
    return 0


def verb_log(demo, words):
    follow = words[1:] == ["-f"]
    machine = demo.machine(*need(words[:1] if follow else words, 1, "log NODE [-f]"))
    try:
        with open(machine.log(), "rb") as file:
            while True:
                shutil.copyfileobj(file, sys.stdout.buffer)
                sys.stdout.flush()
                if not follow:
                    return 0
                time.sleep(0.2)
    except FileNotFoundError:
        raise DemoError(f"{machine.name} was never started") from None


def verb_console(demo, words):
    machine = demo.running_machine(*need(words, 1, "console NODE"))
    try:
        sock = demo.state.connect(machine.name + ".serial")
    except OSError as error:
        raise DemoError(f"{machine.name}: no console: {error.strerror}") from error
    say(f"console of {machine.name}; leave with Ctrl-]")
    console.attach(sock)
    return 0


VERBS = {
    None: verb_foreground, "up": verb_up, "down": verb_down, "reset": verb_reset, "status": verb_status,
    "client": lambda demo, words: demo.cluster.access.client(words),
    "mail": lambda demo, words: host_servers.show_mail(demo.state, words),
    "ctl": verb_ctl, "apply": verb_apply, "read": verb_read, "signal": verb_signal, "clock": verb_clock,
    "kill": verb_kill, "stop": verb_stop, "start": verb_start,
    "hang": verb_process("hang", signal.SIGSTOP), "resume": verb_process("resume", signal.SIGCONT), "slow": verb_slow, "pause": verb_pause,
    "console": verb_console, "log": verb_log, "net": verb_net,
    "cut": verb_links("cut"), "heal": verb_links("heal"), "delay": verb_links("delay"), "loss": verb_links("loss"),
}


# Verbs after which options may stand as well as before; the others pass their words on as they are.
OPTIONS_AFTER = ("up", "down", "reset", "status", "start", "stop", "kill")


def parse(argv):
    """The options, and the words that are not options: verb and arguments."""
    parser = argparse.ArgumentParser(prog="demo", add_help=False, allow_abbrev=False,
                                     usage="demo [OPTION…] [VERB …] (see: demo help)")
    parser.add_argument("--state")
    parser.add_argument("--port", type=int)
    parser.add_argument("--sites", type=int)
    parser.add_argument("--app")
    parser.add_argument("--site")
    parser.add_argument("--images")
    parser.add_argument("--deadline", type=int)
    parser.add_argument("--plain", action="store_true")
    parser.add_argument("--cold-spare", action=argparse.BooleanOptionalAction, default=None)
    parser.add_argument("--database", action=argparse.BooleanOptionalAction, default=None)
    parser.add_argument("--help", "-h", action="store_true")
    first = copy.deepcopy(parser)
    first.add_argument("words", nargs=argparse.REMAINDER)
    options = first.parse_args(argv)
    if options.words and options.words[0] in OPTIONS_AFTER:
        _, options.words = parser.parse_known_args(options.words, options)
    for name, value, most in (("port", options.port, 65535), ("deadline", options.deadline, 86400)):
        if value is not None and not 0 < value <= most:
            parser.error(f"--{name}: expected 1 to {most}, found {value}")
    return options


def main(argv):
    options = parse(argv)
    verb, words = (options.words[0], options.words[1:]) if options.words else (None, [])
    if options.help or verb == "help":
        print(USAGE, end="")
        return 0
    if verb not in VERBS:
        say(f"demo: no verb \"{verb}\"")
        say(USAGE)
        return EXIT_USAGE
    interrupts.catch()
    try:
        return VERBS[verb](Demo(options), words)
    except (DemoError, agent.NoAnswer, agent.Refused) as error:
        say(f"demo: {error}")
        return EXIT_NO
    except Interrupted as error:
        return 128 + signal.Signals[str(error)]
    except BrokenPipeError:
        return EXIT_NO
    except OSError as error:
        say(f"demo: {error.filename or 'error'}: {error.strerror or error}")
        return EXIT_NO


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
