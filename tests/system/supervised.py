"""A real supervising process over services of the test's own.

Three ways to run it, one life cycle to see: as PID 1 of a PID namespace, or as an ordinary process (a subreaper).
Everything is waited for by asking the supervisor itself, with generous deadlines: a slow machine is no failure.
"""

import contextlib
import ctypes
import hashlib
import json
import os
import pathlib
import shutil
import signal
import socket
import subprocess
import tempfile
import time

TOP = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
BINARY = os.environ.get("SUPERVISOR_BIN", os.path.join(TOP, "build", "supervisor"))
SANITIZED = os.path.basename(os.path.dirname(BINARY)) == "asan"
# Who only asks again and again does so with the product, whatever is tested: a sanitized program takes twenty times as long to start.
ASKER = os.path.join(os.environ.get("BUILD", os.path.join(TOP, "build")), "supervisor")
DEADLINE_S = int(os.environ.get("DEADLINE_S", "60"))
LIBC = ctypes.CDLL(None, use_errno=True)
PTRACE_DETACH, PTRACE_SEIZE, PTRACE_INTERRUPT, WAIT_ALL = 17, 0x4206, 0x4207, 0x40000000


def source_of(name):
    """The path of FEATURE or FEATURE/FILE, whichever group it belongs to."""
    path, = pathlib.Path(TOP, "services").glob(f"*/{name}")
    return path


def shipped_service(name):
    """The text of a built-in service, whichever feature it belongs to."""
    path, = pathlib.Path(TOP, "services").glob(f"*/*/{name}.service")
    return path.read_text(encoding="utf-8")


def based_on(name):
    """The comment that makes a file of this name a current override; "" if it replaces no built-in file."""
    folder, file = os.path.split(name)
    feature = "*" if file.endswith(".service") else os.path.basename(folder)
    for path in pathlib.Path(TOP, "services").glob(f"*/{feature}/{file}") if name.startswith("services/") else ():
        code = b"".join(line for line in path.read_bytes().splitlines(keepends=True) if line[0] not in b"#\n")
        mark = "--" if ".lua" in file else ";" if file == "fpm.conf.in" else "//" if ".php" in file else "#"
        return f"\n{mark} based on {hashlib.blake2b(code, digest_size=16).hexdigest()[:12]}\n"
    return ""


def open_files(pid):
    """But those by which the kernel tells process 1 of denied calls: it opens them a second after its start, or sooner."""
    time.sleep(0.05)  # clients are gone
    count = 0
    for fd in os.listdir(f"/proc/{pid}/fd"):
        with contextlib.suppress(FileNotFoundError):
            count += not os.readlink(f"/proc/{pid}/fd/{fd}").startswith("anon_inode:bpf")
    return count


def wait_for(what, condition, deadline_s=DEADLINE_S):
    """Asks again and again, less often the longer it takes; what it last answered is in the message of a failure."""
    begin = time.monotonic()
    end = begin + deadline_s
    while True:
        value = condition()
        if value:
            return value
        now = time.monotonic()
        if now > end:
            raise AssertionError(f"{what}: not within {deadline_s} s; last: {value!r}")
        time.sleep(min(0.01 + (now - begin) / 10, 0.2))


def children_of_all():
    """{pid: its children}. (/proc/PID/task/PID/children leaves some out while others come and go.)"""
    below = {}
    for name in os.listdir("/proc"):
        if name.isdigit():
            with contextlib.suppress(FileNotFoundError, ProcessLookupError), open(f"/proc/{name}/stat", "rb") as file:
                below.setdefault(int(file.read().rpartition(b")")[2].split()[1]), []).append(int(name))
    return below


bound = []


def free_port(family=socket.AF_INET, kind=socket.SOCK_STREAM):
    """A port of the loopback interface. One of TCP stays bound until the tests end, so that no other test that runs
    meanwhile is given it: clients are refused there, and a server may listen (with SO_REUSEADDR, as all do)."""
    holder = socket.socket(family, kind)
    holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    holder.bind(("::1" if family == socket.AF_INET6 else "127.0.0.1", 0))
    port = holder.getsockname()[1]
    if kind == socket.SOCK_STREAM:
        bound.append(holder)
    else:
        holder.close()
    return port


def bytes_read(pid):
    """Without those of its children."""
    with open(f"/proc/{pid}/task/{pid}/io", encoding="ascii") as file:
        return int(file.readline().split()[1])


def wakeups(pid):
    """How often a process has gone to sleep, and so been woken."""
    with open(f"/proc/{pid}/status", encoding="ascii") as file:
        return int(next(line.split()[1] for line in file if line.startswith("voluntary_ctxt_switches")))


def rests(pid, seconds):
    """No wake-up for so long."""
    before = wakeups(pid)
    time.sleep(seconds)
    return wakeups(pid) == before


class Hung:
    """A process that does nothing any more until it is killed: not after a signal either, SIGCONT included."""

    def __init__(self, pid):
        self.pid = pid
        for request in (PTRACE_SEIZE, PTRACE_INTERRUPT):
            assert LIBC.ptrace(request, pid, None, None) == 0, os.strerror(ctypes.get_errno())
        os.waitpid(pid, WAIT_ALL)

    def release(self):
        assert LIBC.ptrace(PTRACE_DETACH, self.pid, None, None) == 0, os.strerror(ctypes.get_errno())

    def wait(self):
        """Its death is told to its parent once it was told here."""
        while not os.WIFSIGNALED(os.waitpid(self.pid, WAIT_ALL)[1]):
            pass


class Supervised:
    """Use as a context: services is {file name: text}; a profile called "test" holds those listed in `start`.

    @RUN@ in any text stands for the run directory of this supervisor.
    """

    def __init__(self, services, start, namespace=False, files=None, extra=()):
        self.directory = tempfile.mkdtemp(prefix="supervised-")
        self.config = os.path.join(self.directory, "config")
        self.run = os.path.join(self.directory, "run", "supervisor")
        self.namespace = namespace
        self.extra = list(extra)
        self.wrap = []  # a program that executes its arguments, the supervisor
        self.prefix = []  # with a namespace: more options of unshare(1), and a program that executes its arguments
        os.makedirs(os.path.dirname(self.run))
        if SANITIZED:
            # An empty root holds no dynamic loader, and the shipped filter no calls of a sanitizer.
            with open(os.path.join(TOP, "services/node/node/log.service"), encoding="utf-8") as file:
                self.write("services/log.service", "".join(line for line in file
                                                           if line.split(" ")[0] not in ("root", "seccomp", "memory-max")))
        for name, text in services.items():
            self.write(f"services/{name}.service", text)
        self.write("profiles/test.profile", f"description = test\nservices = {start}\n")
        for name, text in (files or {}).items():
            self.write(name, text)
        os.chmod(self.directory, 0o755)
        self.process = None

    def write(self, name, text):
        path = os.path.join(self.config, name)
        os.makedirs(os.path.dirname(path), exist_ok=True)
        with open(path, "w", encoding="utf-8") as file:
            file.write(text.replace("@RUN@", self.run) + based_on(name))
        return path

    def path(self, name):
        return os.path.join(self.directory, name)

    def __enter__(self):
        command = [*self.wrap, BINARY, "--profile=test", f"--config={self.config}", f"--run={self.run}", *self.extra]
        if self.namespace:
            command = ["unshare", "--pid", "--fork", "--kill-child", "--mount-proc", *self.prefix, *command]
        self.console = open(self.path("console"), "wb")
        self.process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=self.console, stderr=self.console,
                                        start_new_session=True)
        wait_for("the control socket", lambda: os.path.exists(os.path.join(self.run, "control"))
                 or self.process.poll() is not None)
        assert self.process.poll() in (None, 0), self.messages()  # 0: what it was to run is done already
        return self

    def __exit__(self, kind, value, traceback):
        wrong = kind is not None
        if wrong and self.process.poll() is None:
            subprocess.run(["ps", "-o", "pid,ppid,sid,stat,etime,args", "-p", ",".join(map(str, [self.main_pid(), *self.processes()]))],
                           check=False)
        try:
            if self.process.poll() is None:
                self.signal(signal.SIGTERM)
                self.process.wait(timeout=DEADLINE_S)
        except subprocess.TimeoutExpired:
            wrong = True
            raise
        finally:
            if self.process.poll() is None:
                self.process.kill()
                self.process.wait()
            self.console.close()
            if wrong:
                print(self.messages())
            shutil.rmtree(self.directory, ignore_errors=True)

    def main_pid(self):
        """The supervisor itself, seen from outside its namespace."""
        if not self.namespace:
            return self.process.pid
        with open(f"/proc/{self.process.pid}/task/{self.process.pid}/children", encoding="ascii") as file:
            return int(file.read().split()[0])

    def signal(self, number):
        os.kill(self.main_pid(), number)

    def messages(self):
        with open(self.path("console"), encoding="utf-8", errors="replace") as file:
            return file.read()

    def ctl(self, *arguments, timeout=DEADLINE_S, program=BINARY):
        return subprocess.run([program, *arguments], env={**os.environ, "SUPERVISOR_RUN": self.run}, text=True,
                              capture_output=True, timeout=timeout, check=False)

    def ctl_begin(self, *arguments):
        return subprocess.Popen([BINARY, *arguments], env={**os.environ, "SUPERVISOR_RUN": self.run}, text=True,
                                stdout=subprocess.PIPE, stderr=subprocess.PIPE)

    def processes(self):
        """All below the supervisor, seen from outside its namespace."""
        below, found = children_of_all(), [self.main_pid()]
        for pid in found:
            found += below.get(pid, [])
        return found[1:]

    def outside(self, pid):
        """A pid that the supervisor tells, as it is seen from outside its namespace."""
        if not self.namespace:
            return pid
        for found in self.processes():
            with contextlib.suppress(FileNotFoundError, ProcessLookupError), open(f"/proc/{found}/status", encoding="utf-8") as file:
                if any(line.startswith("NSpid:") and int(line.split()[-1]) == pid for line in file):
                    return found
        raise AssertionError(f"no process has pid {pid} inside")

    def workers(self, name):
        """The processes that a service with `prefork` has made, as soon as all are there, as they are seen from outside."""
        status = self.wait_state(name, "ready")
        count = int(status["why"].split()[0])
        main = self.outside(status["pid"])

        def all_there():
            below = children_of_all().get(main, [])
            return sorted(below) if len(below) == count else None
        return wait_for(f"{count} workers of {name}", all_there)

    def status(self, name=None):
        answer = self.ctl("status", *([name] if name else []), "--json", program=ASKER)
        assert answer.returncode == 0, answer.stderr
        status = json.loads(answer.stdout)
        return status["services"][0] if name else status

    def state(self, name):
        return self.status(name)["state"]

    def wait_state(self, name, state, starts=0):
        """Its status, as soon as it is in that state, after so many starts at least."""
        def there():
            status = self.status(name)
            return status if status["state"] == state and status["starts"] >= starts else None
        return wait_for(f"{name} {state}", there)

    def replace(self, name):
        """Kills its process, and waits for the next one to be ready."""
        before = self.wait_state(name, "ready")
        os.kill(self.outside(before["pid"]), signal.SIGKILL)
        return self.wait_state(name, "ready", before["starts"] + 1)
