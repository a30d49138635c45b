"""What a sandbox costs: between fork and exec, and for each system call; beside Debian's systemd with the same directives.

    sandbox.py [--count N]

Both as PID 1 of namespaces of their own on this machine's kernel, each with two services that end at once: one of which nothing
is asked, and one in php-cgi's cage. When a process was made and when it executed its program is told by the kernel itself (its
process events, netlink(7)). Every command starts a service once; the two take turns. Root, cgroup2, not in a container.
"""

import argparse
import contextlib
import os
import pathlib
import re
import select
import signal
import socket
import statistics
import struct
import subprocess
import sys
import tempfile
import time

TOP = pathlib.Path(__file__).resolve().parents[1]
BUILD = pathlib.Path(os.environ.get("BUILD", TOP / "build"))
SYSTEMD = "/lib/systemd/systemd"
DEADLINE_S = 60
PROGRAM = "/opt/sandbox"  # of a filesystem that only they see
FORK, EXEC = 1, 2

# What of services/php/php-cgi/php-cgi@.service is no cage; and what cluster.conf would say of the share.
NO_CAGE = ("description", "kind", "instances", "prefork", "start", "listen", "listen-from", "defer-accept",
           "requires", "wants", "ready", "environment", "environment-file", "template", "after", "on-demand", "stop-signal",
           "slice", "slice-memory-max", "slice-cpu-max", "slice-freezer",
           "restart", "restart-delay", "restart-delay-max", "healthy-after", "stop-timeout", "memory-max", "pids-max", "oom-score")
SHARE = {"%{share.user}": "800", "%{share.seccomp}": "@php", "%{share.no-shell}": "", "%{share.database-sockets}": "64",
         "%{gossip-port} %{operator-port}": "7946", "/srv/%i": "/opt/site", "%i": "site"}

# The same in systemd's words, line by line where there is a like; it has none of the paths-… and tcp-bind (Landlock).
UNIT = """
User=www-data
Group=www-data
CapabilityBoundingSet=
NoNewPrivileges=yes
SystemCallFilter=%(calls)s
SystemCallErrorNumber=kill
SystemCallArchitectures=native
PrivateTmp=yes
InaccessiblePaths=-/srv -/etc/supervisor -/root
ProtectSystem=strict
ReadWritePaths=/opt/site
PrivateDevices=yes
ProtectProc=invisible
ProcSubset=pid
PrivateIPC=yes
ProtectHostname=yes
ProtectControlGroups=yes
ProtectKernelTunables=yes
ProtectKernelModules=yes
ProtectKernelLogs=yes
RestrictAddressFamilies=AF_UNIX AF_INET AF_INET6
RestrictNamespaces=yes
LockPersonality=yes
MemoryDenyWriteExecute=yes
KeyringMode=private
LimitNOFILE=1024
UMask=0022
"""

# In the new namespaces: nothing of this machine is changed.
SETUP = """set -e
mount --make-rprivate /
mount -t tmpfs tmpfs /run
cp -a /etc /run/etc
rm -rf /run/etc/supervisor /run/etc/systemd/system
mount --bind /run/etc /etc
for i in /opt /lib/systemd/system-generators; do
	mount -t tmpfs tmpfs $i
done
mount -t proc proc /proc
mount --bind /proc/sys /proc/sys
mount -o remount,bind,ro /proc/sys
mount -t cgroup2 cgroup2 /sys/fs/cgroup
cp %(helper)s /opt/sandbox
mkdir /opt/site
chmod 755 /opt /opt/sandbox /opt/site
cp -r %(config)s/. /
export container=bench
exec "$@"
"""


class Births:
    """Seconds from the making of each child of a process until it has executed a program."""

    def __init__(self):
        self.socket = socket.socket(socket.AF_NETLINK, socket.SOCK_DGRAM, 11)  # NETLINK_CONNECTOR
        self.socket.setsockopt(socket.SOL_SOCKET, 33, 8 << 20)  # SO_RCVBUFFORCE
        self.socket.bind((0, 1))  # CN_IDX_PROC
        message = struct.pack("=IIIIHHI", 1, 1, 0, 0, 4, 0, 1)  # PROC_CN_MCAST_LISTEN
        self.socket.send(struct.pack("=IHHII", 16 + len(message), 3, 0, 0, os.getpid()) + message)
        self.born = {}

    def forget(self):
        self.born = {}
        with contextlib.suppress(BlockingIOError):
            while True:
                self.socket.recv(4096, socket.MSG_DONTWAIT)

    def next(self, parent):
        """Of the next child of this process, of which all before are forgotten."""
        end = time.monotonic() + DEADLINE_S
        while select.select([self.socket], [], [], end - time.monotonic())[0]:
            event = self.socket.recv(4096)
            what, _, when, one, _, child, _ = struct.unpack_from("=IIQIIII", event, 36)
            if what == FORK and one == parent:
                self.born[child] = when
            elif what == EXEC and one in self.born:
                return (when - self.born.pop(one)) / 1e9
        sys.exit("error: the service was not started")


def allowed_calls():
    """php-cgi's filter as a list of system calls, for systemd: it has no kinds of a call, so these are left whole."""
    groups = {}
    for line in (TOP / "services/node/seccomp/groups.in").read_text(encoding="utf-8").splitlines():
        found = re.match(r"(@\S+)\s*=\s*([^#]*)", line)
        if found:
            groups.setdefault(found[1], []).extend(found[2].split())

    def expand(word, error):
        name, _, own = word.partition(":")
        if name in groups:
            return [call for inner in groups[name] for call in expand(inner, own or error)]
        return [(name.partition(".")[0], own or error)]
    calls = dict(expand("@php", ""))
    calls.update((name, "") for name, error in expand("@php", "") if name in ("socket", "ioctl", "prctl") or not error)
    return " ".join(name + (f":{error}" if error else "") for name, error in calls.items())


def write(path, text):
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text(text, encoding="utf-8")


class System:
    """One of the two, as PID 1 of its own namespaces."""

    def __init__(self, directory, helper):
        self.directory, self.helper, self.config = directory, helper, directory / self.name
        self.configure()

    def __enter__(self):
        setup = SETUP % {"helper": self.helper, "config": self.config}
        self.cgroup = pathlib.Path(cgroup2()) / f"bench-{self.name}-{os.getpid()}"
        self.cgroup.mkdir()
        self.said = open(self.directory / f"{self.name}.log", "wb")
        self.process = subprocess.Popen(
            ["sh", "-c", 'echo $$ >"$0/cgroup.procs"; exec "$@"', self.cgroup, "unshare", "--mount", "--pid", "--ipc", "--uts", "--cgroup",
             "--net", "--fork", "--kill-child", "sh", "-c", setup, "sh", *self.command], stdin=subprocess.DEVNULL, stdout=self.said,
            stderr=self.said, start_new_session=True)
        try:
            self.pid = self.wait(lambda: self.children() and self.children()[0])
            self.wait(self.is_up)
        except BaseException:
            self.__exit__()
            raise
        return self

    def children(self):
        return [int(word) for word in pathlib.Path(f"/proc/{self.process.pid}/task/{self.process.pid}/children").read_text("ascii").split()]

    def wait(self, condition):
        end = time.monotonic() + DEADLINE_S
        while self.process.poll() is None and time.monotonic() < end:
            value = condition()
            if value:
                return value
            time.sleep(0.1)
        raise SystemExit(f"error: {self.name} does not come up:\n" + (self.directory / f"{self.name}.log").read_text("utf-8", "replace"))

    def run(self, *words):
        return subprocess.run(["nsenter", "--target", str(self.pid), "--mount", "--pid", "--ipc", "--uts", "--cgroup", *words],
                              capture_output=True, text=True, timeout=DEADLINE_S, check=False)

    def do(self, *words):
        done = self.run(*words)
        if done.returncode != 0:
            sys.exit(f"error: {self.name}: {' '.join(words)}: {done.stdout}{done.stderr}")
        return done.stdout

    def __exit__(self, *_):
        with contextlib.suppress(ProcessLookupError, AttributeError):
            os.kill(self.pid, signal.SIGKILL)
        self.process.kill()
        self.process.wait()
        self.said.close()
        for directory, _, _ in os.walk(self.cgroup, topdown=False):
            for _ in range(50):
                with contextlib.suppress(OSError):
                    os.rmdir(directory)
                    break
                time.sleep(0.1)


class Ours(System):
    name = "supervisor"
    command = ["/opt/supervisor", "--profile=bench"]

    def configure(self):
        cage = "".join(line + "\n" for line in (TOP / "services/php/php-cgi/php-cgi@.service").read_text("utf-8").splitlines()
                       if line and line[0] != "#" and line.split()[0] not in NO_CAGE)
        for variable, value in SHARE.items():
            cage = cage.replace(variable, value)
        cage = re.sub(r" \S*%\{share\.\S*", "", cage)  # the words of features that the site does not use
        cage = re.sub(r"(?m)^\S+ =\n", "", cage)
        base = "kind = oneshot\nrestart = never\n"
        where = self.config / "etc/supervisor"
        write(where / "services/plain.service", f"start = {PROGRAM} nothing\n{base}")
        write(where / "services/full.service", f"start = {PROGRAM} nothing\n{base}{cage}")
        write(where / "services/calls.service", f"start = {PROGRAM} calls\n{base}{cage}")
        write(where / "profiles/bench.profile", "description = bench\nservices = log\non-request = plain full calls\n")
        (self.config / "opt").mkdir()
        (self.config / "opt/supervisor").write_bytes((BUILD / "supervisor").read_bytes())
        (self.config / "opt/supervisor").chmod(0o755)

    def is_up(self):
        return self.run(self.command[0], "status").returncode == 0

    def start(self, service):
        self.do(self.command[0], "restart", service)

    def calls(self):
        self.start("calls")
        return self.do(self.command[0], "log", "calls")


class Systemd(System):
    name = "systemd"
    command = [SYSTEMD, "--system", "--unit=bench.target", "--show-status=no", "--log-target=null"]

    def configure(self):
        where = self.config / "etc/systemd/system"
        cage = UNIT % {"calls": allowed_calls()}
        base = "[Unit]\nDefaultDependencies=no\n[Service]\nType=oneshot\n"
        write(where / "bench.target", "[Unit]\nDefaultDependencies=no\n")
        write(where / "plain.service", f"{base}ExecStart={PROGRAM} nothing\n")
        write(where / "full.service", f"{base}ExecStart={PROGRAM} nothing\n{cage}")
        write(where / "calls.service", f"{base}ExecStart={PROGRAM} calls\nStandardOutput=file:/run/calls\n{cage}")

    def is_up(self):
        return self.run("systemctl", "is-active", "bench.target").returncode == 0

    def start(self, service):
        if self.run("systemctl", "restart", service).returncode != 0:
            sys.exit("error: systemd: " + self.do("systemctl", "show", "-p", "Result,ExecMainStatus,ExecMainCode", service))

    def calls(self):
        self.start("calls")
        return self.do("cat", "/run/calls")


def cgroup2():
    for line in pathlib.Path("/proc/mounts").read_text("ascii").splitlines():
        if line.split()[2] == "cgroup2":
            return line.split()[1]
    return sys.exit("error: there is no cgroup2")


def measure_starts(systems, helper, count):
    births, times = Births(), {}
    for _ in range(count + 1):
        births.forget()
        with subprocess.Popen([helper, "forks", "1", helper, "nothing"]) as loop:
            times.setdefault("bare", []).append(births.next(loop.pid))
        for system in systems:
            for service in ("plain", "full"):
                births.forget()
                system.start(service)
                times.setdefault((system.name, service), []).append(births.next(system.pid))
    print("| between fork and exec | median, ms | 90 % | added by the cage, ms |\n|---|---|---|---|")

    def row(text, took, base):
        took = sorted(took)
        median = statistics.median(took)
        added = f"{(median - base) * 1000:.2f}" if base else "–"
        print(f"| {text} | {median * 1000:.2f} | {took[len(took) * 9 // 10] * 1000:.2f} | {added} |", flush=True)
        return median
    row("the least: a small program's fork and exec", times["bare"][1:], 0)
    for system in systems:
        # The first of each also opened what is opened once.
        plain = row(f"{system.name}, no directive", times[system.name, "plain"][1:], 0)
        row(f"{system.name}, php-cgi's cage", times[system.name, "full"][1:], plain)


def measure_calls(systems, helper, rounds=5):
    """Each is asked again and again in turn, since the machine is not the same from second to second."""
    found = {}
    for _ in range(rounds):
        asked = [("no filter", lambda: run(helper, "calls")),
                 ("the list @php alone, as a tree", lambda: run(helper, "filter", "tree", "@php")),
                 ("the same in linear order", lambda: run(helper, "filter", "linear", "@php"))]
        asked += [(f"{system.name}, php-cgi's cage", system.calls) for system in systems]
        for text, ask in asked:
            numbers = re.findall(r"calls ([\d.]+) ([\d.]+) ([\d.]+) filters (\d+)", ask())[-1]
            found.setdefault(text, []).append([float(word) for word in numbers])
    print("\n| nanoseconds a call | getpid | read of a byte | ioctl (FIONREAD) | filters |\n|---|---|---|---|---|")
    for text, all_of_it in found.items():
        print(f"| {text} | " + " | ".join(f"{statistics.median(column):.0f}" for column in zip(*all_of_it)) + " |", flush=True)


def run(*words):
    return subprocess.run([str(word) for word in words], capture_output=True, text=True, check=True).stdout


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--count", type=int, default=150)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="bench-sandbox-") as name, contextlib.ExitStack() as stack:
        directory = pathlib.Path(name)
        directory.chmod(0o755)
        helper = directory / "sandbox"
        run("gcc", "-std=gnu23", "-D_GNU_SOURCE", "-O2", f"-I{TOP}", "-static", "-o", helper, TOP / "bench/sandbox.c",
            TOP / "src/process/seccomp_names.c", TOP / "src/base/random.c", BUILD / "embedded.c",
            f"--embed-dir={BUILD}/embedded", "-lseccomp")
        systems = [stack.enter_context(kind(directory, helper)) for kind in (Ours, Systemd)]
        measure_starts(systems, helper, options.count)
        measure_calls(systems, helper)


if __name__ == "__main__":
    main()
