"""The machine that runs VMs: a cold spare is started when the last node of its role is lost, and stopped in order. The VM is played by a
program that has QEMU's monitor and nothing else."""

import contextlib
import json
import os
import pathlib
import re
import signal
import subprocess
import sys
import time

import pytest

from lease_cluster import LeaseCluster
from supervised import BINARY, SANITIZED, TOP, wait_for

pytestmark = pytest.mark.skipif(SANITIZED, reason="holds for the product only")
needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="only root makes network namespaces")

LINGER_S = 5
VM = r'''
import json, os, re, signal, sys
NAME, DEAF = sys.argv[1], int(sys.argv[2])
fd = next(int(m[1]) for word in sys.argv if (m := re.fullmatch(r"socket,id=supervisor,fd=(\d+)", word)))
assert sys.argv[-2:] == ["-mon", "chardev=supervisor,mode=control"], sys.argv
def note(text):
    with open(NAME, "a") as file:
        file.write(text + "\n")
note(f"on {os.getpid()}")
signal.signal(signal.SIGUSR1, lambda *_: os._exit(0))
os.write(fd, b'{"QMP": {}}\n')
presses = 0
try:
    for line in os.fdopen(os.dup(fd)):
        os.write(fd, b'{"return": {}}\n{"event": "SOMETHING"}\n')
        if json.loads(line)["execute"] == "system_powerdown":
            presses += 1
            if presses > DEAF:
                note("off in order")
                sys.exit(0)
            note("did not listen")
except OSError:
    pass
while True:  # the monitor's end is no end of a machine
    signal.pause()
'''


class Host:
    def __init__(self, directory):
        self.notes = directory / "notes"
        self.program = directory / "vm.py"
        self.program.write_text(VM)
        text = pathlib.Path(TOP, "services/node/vm/spare-web@.service").read_text(encoding="utf-8").replace("%i", "web2")
        for key, value in (("linger", f"{LINGER_S}s"), ("stop-timeout", "8s"), ("restart-delay", "100ms")):
            text, count = re.subn(f"(?m)^{key} = .*", f"{key} = {value}", text)
            assert count == 1, key
        self.service = text

    def file(self, deaf=0):
        return f"# the spare\n{sys.executable}\n-S\n{self.program}\n\n{self.notes}\n{deaf}\n-append quiet two words\n"

    def lines(self):
        return self.notes.read_text().splitlines() if self.notes.exists() else []

    def pid(self):
        return int([line for line in self.lines() if line.startswith("on ")][-1].split()[1])


@pytest.fixture
def host(tmp_path):
    os.chmod(tmp_path, 0o777)
    return Host(tmp_path)


def cluster_of(host, **nodes):
    return LeaseCluster({"web1": "web", "web2": "web", "data1": "data", "host1": "host"}, {}, voters=["data1", "web1", "host1"],
                        extra={"host1": {"spare": host.service}}, **nodes)


def start(cluster, host, *names, deaf=0):
    cluster.start(*names)
    if "host1" in names:
        cluster.nodes["host1"].supervised.write("vm/web2", host.file(deaf))


def is_back(on, name):
    return any(member["name"] == name and member["state"] == "alive" and member["ready"]
               for member in json.loads(on.ctl("members", "--json").stdout))


@needs_root
@pytest.mark.timed("real heartbeats, which a stall makes late")
def test_spare_is_on_while_no_other_web_node_is(host):
    with cluster_of(host) as cluster:
        start(cluster, host, "web1", "data1", "host1")
        on = cluster.nodes["host1"].supervised
        wait_for("the host knows web1", lambda: "1 is alive and ready, and" in on.ctl("why", "spare").stdout)
        assert on.state("spare") == "waiting" and host.lines() == []

        cluster.kill("web1")
        lost = time.monotonic()
        wait_for("the spare is on", lambda: on.state("spare") == "ready")
        print(f"spare on after {time.monotonic() - lost:.2f} s")
        # A power cut of the spare itself: it is needed, so it is switched on again.
        os.kill(on.outside(host.pid()), signal.SIGKILL)
        wait_for("on again", lambda: len(host.lines()) == 2 and on.state("spare") == "ready")

        # Another one is back: not at once, which would take the spare away from under its visitors each time that one falters.
        back = time.monotonic()
        start(cluster, host, "web1")
        wait_for("the spare is off", lambda: on.state("spare") == "waiting")
        assert time.monotonic() - back > LINGER_S
        assert host.lines()[2:] == ["off in order"]

        # Switched off from inside: as long as it is needed, it is switched on again; else it stays off.
        cluster.kill("web1")
        wait_for("the spare is on", lambda: on.state("spare") == "ready")
        os.kill(on.outside(host.pid()), signal.SIGUSR1)
        wait_for("on again", lambda: len(host.lines()) == 5 and on.state("spare") == "ready")
        start(cluster, host, "web1")
        wait_for("web1 is back", lambda: is_back(on, "web1"))
        with contextlib.suppress(AssertionError, ProcessLookupError):  # it may be off already
            os.kill(on.outside(host.pid()), signal.SIGUSR1)
        wait_for("the spare is off", lambda: on.state("spare") == "waiting")
        time.sleep(0.5)
        assert sum(line.startswith("on ") for line in host.lines()) == 4

        # And once more; now the power button is pressed by the host's own end.
        cluster.kill("web1")
        wait_for("the spare is on", lambda: on.state("spare") == "ready")
        cluster.stop("host1")
        assert host.lines()[-1] == "off in order"


@needs_root
@pytest.mark.timed("real heartbeats, which a stall makes late")
def test_host_that_has_heard_nobody_yet_starts_nothing(host):
    """It comes up before the others: to know of nobody is not to know that nobody is there."""
    with cluster_of(host) as cluster:
        start(cluster, host, "host1", deaf=1)
        on = cluster.nodes["host1"].supervised
        wait_for("gossip", lambda: on.state("gossip") == "ready")
        time.sleep(3)
        assert on.state("spare") == "waiting" and host.lines() == []
        assert "too early to tell" in on.ctl("why", "spare").stdout
        # Nor does it without any gossip at all.
        os.kill(on.outside(on.status("gossip")["pid"]), signal.SIGSTOP)
        time.sleep(4)
        assert on.state("spare") == "waiting" and host.lines() == []


def run_vm(tmp_path, name):
    return subprocess.Popen([BINARY, "worker", "vm", name], env={"SUPERVISOR_CONFIG": str(tmp_path)}, stderr=subprocess.PIPE, text=True)


@pytest.mark.timed("real heartbeats, which a stall makes late")
def test_machine_that_does_not_listen_is_told_again(host, tmp_path):
    (tmp_path / "vm").mkdir()
    (tmp_path / "vm/x").write_text(host.file(deaf=1))
    worker = run_vm(tmp_path, "x")
    wait_for("it is on", host.lines)
    time.sleep(0.3)
    worker.send_signal(signal.SIGTERM)
    wait_for("it does not listen", lambda: "did not listen" in host.lines())
    assert worker.poll() is None
    assert worker.wait(20) == 0
    assert host.lines()[1:] == ["did not listen", "off in order"]


@pytest.mark.timed("real heartbeats, which a stall makes late")
def test_machine_ends_with_its_worker(host, tmp_path):
    (tmp_path / "vm").mkdir()
    (tmp_path / "vm/x").write_text(host.file())
    worker = run_vm(tmp_path, "x")
    wait_for("it is on", host.lines)
    worker.kill()
    worker.wait()
    wait_for("it is gone", lambda: not os.path.exists(f"/proc/{host.pid()}") or
             pathlib.Path(f"/proc/{host.pid()}/stat").read_text().rpartition(")")[2].split()[0] == "Z")


@pytest.mark.parametrize("text, complaint", [
    (None, "read .*/vm/x: No such file or directory"),
    ("", "expected the absolute path of a program, then an argument a line"),
    ("# nothing\n\n", "expected the absolute path of a program"),
    ("qemu-system-x86_64\n-m 256\n", "expected the absolute path of a program"),
    ("/bin/true\n" + "-x y\n" * 300, "at most 510 words"),
    ("/bin/true\n" + "#" * 70000, "expected the absolute path"),
    ("/nowhere/qemu\n-m 256\n", "exec /nowhere/qemu: No such file or directory"),
], ids=["none", "empty", "comments", "no path", "many", "long", "no program"])
def test_wrong_file_is_said(tmp_path, text, complaint):
    (tmp_path / "vm").mkdir()
    if text is not None:
        (tmp_path / "vm/x").write_text(text)
    worker = run_vm(tmp_path, "x")
    _, errors = worker.communicate(timeout=20)
    assert worker.returncode not in (0, None)
    assert re.search(complaint, errors), errors
