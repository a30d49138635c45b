"""Process 1 does not parse the cluster file. A sandboxed child does, and whatever happens to that child, the services run on.

The child lives for milliseconds, so these tests catch it by tracing process 1. tests/unit/test_compiler.c tries its sandbox from inside.
"""

import contextlib
import os
import pathlib
import resource
import shutil
import signal
import subprocess

import pytest

from supervised import BINARY, LIBC, PTRACE_INTERRUPT, PTRACE_SEIZE, SANITIZED, WAIT_ALL, Supervised, wait_for

PTRACE_DETACH, PTRACE_SYSCALL = 17, 24
TRACE_FORKS, EVENT_FORK = 2, 1
DAC_OVERRIDE, DAC_READ_SEARCH = 1 << 1, 1 << 2
NOBODY = 65534
CLUSTER = """cluster = testing
voters = data1
[node data1]
role = data
address = 127.79.4.1/8
key = pOCSkrZRwni5dyxWn1+puxPZBrRqtoyd+dwrRAn4ogk=
disk = serial:data
[address nfs]
address = 127.79.4.9/8
role = data
prefer = data1
[share a.example]
address = nfs
"""
ONE_MORE = CLUSTER + "[share b.example]\naddress = nfs\n"
NODE = "name = data1\nsecret-key = AQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQE=\n"
SLEEPER = "start = /bin/sleep 1000000\n"


def node(namespace=False):
    s = Supervised({"site@": SLEEPER}, "site@%{shares}", namespace, {"cluster.conf": CLUSTER})
    os.chmod(s.write("node.conf", NODE), 0o600)
    return s


def pids(s):
    return {service["name"]: service["pid"] for service in s.status()["services"]}


def status_of(pid):
    return dict(line.split(":\t", 1) for line in pathlib.Path(f"/proc/{pid}/status").read_text().splitlines() if ":\t" in line)


def trace(request, pid, data=0):
    assert LIBC.ptrace(request, pid, None, data) == 0


def next_fork(parent, before, command):
    """The first child of a traced process, still traced and stopped; None if `command` ends first."""
    def stopped():
        pid, status = os.waitpid(parent, WAIT_ALL | os.WNOHANG)
        return status if pid else command.poll() is not None
    status = wait_for("a fork, or the end of the command", stopped)
    if status is True:
        trace(PTRACE_INTERRUPT, parent)
        os.waitpid(parent, WAIT_ALL)
        return None
    assert status >> 16 == EVENT_FORK
    child, = set(children(parent)) - before
    os.waitpid(child, WAIT_ALL)
    return child


def children(pid):
    return map(int, pathlib.Path(f"/proc/{pid}/task/{pid}/children").read_text().split())


@contextlib.contextmanager
def caught_reload(s):
    """Yields the command `reload`, and the compiler or None. The compiler stands still just after it has put on its filter."""
    parent = s.main_pid()
    filters, before = status_of(parent)["Seccomp_filters"], set(children(parent))
    trace(PTRACE_SEIZE, parent, TRACE_FORKS)
    command = s.ctl_begin("reload")
    try:
        child = next_fork(parent, before, command)
        while child and status_of(child)["Seccomp_filters"] == filters:
            trace(PTRACE_SYSCALL, child)
            assert os.WIFSTOPPED(os.waitpid(child, WAIT_ALL)[1]), "the compiler ended without a filter"
    finally:
        trace(PTRACE_DETACH, parent)
    yield command, child


def refusal(command):
    _, error = command.communicate(timeout=120)
    assert command.returncode == 1, error
    return error


def expect_nothing_changed(s, before):
    """And the next reload works."""
    assert pids(s) == before
    assert pathlib.Path(s.run, "cluster/cluster.conf").read_text() == CLUSTER
    wait_for("the compiler to be reaped", lambda: s.processes() == [s.outside(before["site@a.example"])])
    assert s.ctl("reload").returncode == 0
    s.wait_state("site@b.example", "ready")
    assert pids(s)["site@a.example"] == before["site@a.example"]


def test_the_compiler_runs_in_a_sandbox(namespace):
    with node(namespace) as s:
        s.wait_state("site@a.example", "ready")
        with caught_reload(s) as (command, compiler):
            try:
                status = status_of(compiler)
                limits = {limit: resource.prlimit(compiler, limit)[1] for limit in (resource.RLIMIT_AS, resource.RLIMIT_CPU, resource.RLIMIT_CORE)}
                # As a service with uid 0 and the same capability, or any process of the same user.
                peer = ["setpriv", "--bounding-set=-all,+dac_read_search"] if os.geteuid() == 0 else []
                forged = subprocess.run([*peer, "readlink", "-v", f"/proc/{compiler}/fd/1"], capture_output=True, text=True, check=False)
            finally:
                trace(PTRACE_DETACH, compiler)
        assert (status["Name"], status["NoNewPrivs"], status["Seccomp"]) == ("compiler", "1", "2")
        assert {int(status[kind], 16) for kind in ("CapPrm", "CapEff", "CapInh", "CapAmb")} <= {0, DAC_READ_SEARCH, DAC_OVERRIDE}
        assert limits == {resource.RLIMIT_AS: resource.RLIM_INFINITY if SANITIZED else 4 << 30, resource.RLIMIT_CPU: 300, resource.RLIMIT_CORE: 0}
        assert "Permission denied" in forged.stderr
        command.communicate(timeout=120)
        assert command.returncode == 0


def test_a_killed_compiler_changes_nothing(namespace):
    with node(namespace) as s:
        s.wait_state("site@a.example", "ready")
        before = pids(s)
        s.write("cluster.conf", ONE_MORE)
        with caught_reload(s) as (command, compiler):
            os.kill(compiler, signal.SIGKILL)
            os.waitpid(compiler, WAIT_ALL)
        assert "cluster.conf: not compiled: the compiler was killed by signal 9 (Killed)" in refusal(command)
        expect_nothing_changed(s, before)


def test_a_hung_compiler_changes_nothing():
    """Its death is not even told to process 1, as long as this test traces it: so it is with one that waits for a dead disk."""
    with node() as s:
        s.wait_state("site@a.example", "ready")
        before = pids(s)
        s.write("cluster.conf", ONE_MORE)
        with caught_reload(s) as (command, compiler):
            try:
                assert "cluster.conf: not compiled: the compiler did nothing for 10 s and was killed" in refusal(command)
                wait_for("its end", lambda: status_of(compiler)["State"].startswith("Z"))
            finally:
                os.kill(compiler, signal.SIGKILL)
                os.waitpid(compiler, WAIT_ALL)
        expect_nothing_changed(s, before)


def test_there_is_no_compiler_without_a_cluster_file():
    with Supervised({"lone": SLEEPER}, "lone") as s:
        s.wait_state("lone", "ready")
        with caught_reload(s) as (command, compiler):
            if compiler:
                trace(PTRACE_DETACH, compiler)
        command.communicate(timeout=120)
        assert command.returncode == 0 and compiler is None


@pytest.mark.parametrize("name, text, message", [
    ("cluster.conf", CLUSTER + "php = display_error=1\n", 'cluster.conf:14: php: found "display_error", which is no setting of PHP'),
    ("node.conf", NODE + "colour = red\n", "node.conf:3: "),
    ("services/site@.service", SLEEPER + "seccomp = read opne\n", 'services/site@.service:2: seccomp: unknown system call "opne"'),
], ids=["cluster", "node", "service"])
def test_a_message_names_the_users_file_and_line(name, text, message):
    """At a reload and at the start."""
    with node() as s:
        s.wait_state("site@a.example", "ready")
        before = pids(s)
        s.write(name, text)
        assert f"{s.config}/{message}" in refusal(s.ctl_begin("reload"))
        assert pids(s) == before
        start = subprocess.run([BINARY, "--profile=test", f"--config={s.config}", f"--run={s.path('other')}"],
                               capture_output=True, text=True, timeout=120, check=False)
        assert start.returncode == 1 and f"{s.config}/{message}" in start.stderr


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root")
@pytest.mark.parametrize("who", [[], ["--bounding-set=-dac_read_search"], [f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups"]],
                         ids=["root", "root of a container", "ordinary user"])
def test_it_reads_a_node_file_that_is_not_roots(who):
    """As in a container whose configuration is a directory of its user."""
    s = node()
    program = shutil.copy(BINARY, s.directory)  # the checkout may be closed to others
    s.wrap = ["setpriv", *who, "sh", "-c", f'shift; exec {program} "$@"', "sh"]
    subprocess.run(["chown", "-R", str(NOBODY), s.config, os.path.dirname(s.run)], check=True)
    with s:
        s.wait_state("site@a.example", "ready")
        s.write("cluster.conf", ONE_MORE)
        assert s.ctl("reload").returncode == 0
        s.wait_state("site@b.example", "ready")
