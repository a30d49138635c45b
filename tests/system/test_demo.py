"""The demo command: real command, real switch, machines played by tests/helpers/fake-qemu.py."""

import base64
import contextlib
import json
import lzma
import os
import pathlib
import pty
import signal
import socket
import struct
import subprocess
import sys
import tarfile
import termios
import time

import pytest

TOP = pathlib.Path(__file__).resolve().parents[2]
BUILD = pathlib.Path(os.environ.get("BUILD", TOP / "build"))
DEMO = TOP / "image/demo/demo.py"
NODES = ("data1", "data2", "php1", "php2", "web1", "web2")
sys.path.insert(0, str(TOP / "image/demo"))

import cluster as recipe  # pylint: disable=wrong-import-position
import demo as command  # pylint: disable=wrong-import-position
import machine as machines  # pylint: disable=wrong-import-position
from state import Process, State, start_time  # pylint: disable=wrong-import-position
from supervised import SANITIZED, free_port  # pylint: disable=wrong-import-position

pytestmark = pytest.mark.skipif(SANITIZED, reason="no part of the program; once is enough")


def until(predicate, seconds=60.0):
    deadline = time.monotonic() + seconds
    while not predicate():
        assert time.monotonic() < deadline, "waited in vain"
        time.sleep(0.05)


class Demo:
    def __init__(self, directory):
        self.ills = directory / "ills"
        self.state = directory / "state"
        images = directory / "images"
        tools = directory / "tools"
        for path in (self.ills, tools):
            path.mkdir()
        for role in ("data", "php", "web"):
            (images / role).mkdir(parents=True)
            (images / role / "cmdline").write_text(f"quiet -- --profile={role}\n", encoding="ascii")
            (images / role / "vmlinuz").write_bytes(bytes(1024))
            (images / role / "initrd").write_bytes(b"")
        (tools / "qemu-system-x86_64").symlink_to(TOP / "tests/helpers/fake-qemu.py")
        self.port = free_port()
        self.words = ["/usr/bin/python3", str(DEMO), f"--state={self.state}", f"--port={self.port}", f"--images={images}"]
        self.environment = {
            **os.environ,
            "PATH": f"{tools}:{os.environ['PATH']}",
            "FAKE_QEMU": str(self.ills),
            "BUILD": str(BUILD),
            "PYTHONDONTWRITEBYTECODE": "1",
        }

    def start(self, *words):
        return subprocess.Popen(
            [*self.words, *words],
            env=self.environment,
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.PIPE,
            text=True,
        )

    def start_waiting(self):
        """An `up` that has started all machines, and so lets other commands work."""
        waiting = self.start("up")
        until(lambda: len(self.pids()) == 7)
        with State(str(self.state)).locked(wait=True):
            return waiting

    def run(self, *words, code=0):
        done = self.start(*words)
        try:
            out, errors = done.communicate(timeout=120)
        finally:
            done.kill()  # a late one would start machines after the test has ended
        assert done.returncode == code, f"{words}: exit code {done.returncode}\n{out}{errors}"
        return out, errors

    def nodes(self):
        """Phases of all nodes, whatever the exit code of `status` is."""
        process = self.start("status", "--json")
        return {name: node["phase"] for name, node in json.loads(process.communicate(timeout=60)[0])["nodes"].items()}

    def wait_ready(self):
        """`up` returns when the site answers; the others come soon."""
        end = time.monotonic() + 60
        while set(phases := self.nodes().values()) != {"ready"}:
            assert time.monotonic() < end, phases
            time.sleep(0.1)

    def pids(self):
        """Of everything that runs for this state directory."""
        found = []
        for path in (self.state / "run").glob("*.pid"):
            if pid := Process(str(path)).pid():
                found.append(pid)
        return found

    def strays(self):
        """Processes that work in the state directory, recorded or not."""
        found = []
        for path in pathlib.Path("/proc").glob("[0-9]*/cwd"):
            with contextlib.suppress(OSError):
                if os.readlink(path) == str(self.state / "run"):
                    found.append(path.parent.name)
        return found

    def ill(self, name, *words):
        (self.ills / name).write_text(" ".join(words), encoding="ascii")

    def end(self):
        for path in (self.state / "run").glob("*.pid"):
            Process(str(path)).end(1, signal.SIGKILL)
        for pid in self.strays():
            os.kill(int(pid), signal.SIGKILL)


@pytest.fixture
def demo(tmp_path):
    made = Demo(tmp_path)
    yield made
    made.end()


@pytest.fixture(scope="module")
def up(tmp_path_factory):
    """One that is up, for tests that leave it as it was."""
    made = Demo(tmp_path_factory.mktemp("up"))
    out, _ = made.run("up")
    assert out == f"http://127.0.0.1:{made.port}/\n"
    made.wait_ready()
    yield made
    made.end()


# --- its life


def test_up_status_down(demo):
    out, errors = demo.run("up")
    assert out == f"http://127.0.0.1:{demo.port}/\n"
    for name in NODES:
        assert f"{name:8} starting" in errors
    assert "up after" in errors and "MiB of memory" in errors
    demo.wait_ready()
    _, errors = demo.run("down")
    assert errors.splitlines() == ["powering off web1 web2", "powering off php1 php2", "powering off data1 data2"]
    assert demo.pids() == []
    assert set(demo.nodes().values()) == {"off"}
    demo.run("status", code=1)
    demo.run("down")


def test_second_up_finds_all_running(up):
    before = sorted(up.pids())
    up.run("up")
    assert sorted(up.pids()) == before


def test_foreground_powers_off_on_interrupt(demo):
    for number in (signal.SIGINT, signal.SIGTERM):
        process = demo.start()
        assert process.stdout.readline() == f"http://127.0.0.1:{demo.port}/\n"
        process.send_signal(number)
        _, errors = process.communicate(timeout=60)
        assert process.returncode == 0
        assert "powering off data1 data2" in errors
        assert demo.pids() == []


def test_foreground_ends_when_the_demo_is_taken_down_elsewhere(demo):
    process = demo.start()
    process.stdout.readline()
    demo.run("down")
    _, errors = process.communicate(timeout=60)
    assert process.returncode == 0
    assert "powered off from elsewhere" in errors


def test_up_that_is_interrupted_leaves_nothing_running(demo):
    demo.ill("web1", "mute")
    process = demo.start("up")
    until(lambda: len(demo.pids()) == 7)
    process.send_signal(signal.SIGINT)
    _, errors = process.communicate(timeout=60)
    assert process.returncode == 128 + signal.SIGINT, errors
    assert "what was started is off again" in errors
    assert demo.pids() == []


def test_second_interrupt_cuts_the_power(demo):
    demo.ill("data1", "deaf")
    process = demo.start()
    process.stdout.readline()
    process.send_signal(signal.SIGINT)
    until(lambda: len(demo.pids()) < 7)
    process.send_signal(signal.SIGINT)
    _, errors = process.communicate(timeout=60)
    assert "interrupted again: power cut" in errors and process.returncode == 1, errors
    assert demo.pids() == []


INTERRUPTED_START = """
import os, signal, sys, threading, time
sys.path.insert(0, sys.argv[1])
from state import Interrupted, interrupts
start = threading._start_new_thread

def interrupted_start(*what):
    start(*what)
    time.sleep(0.1)  # it runs
    os.kill(os.getpid(), signal.SIGINT)

interrupts.catch()
threading._start_new_thread = interrupted_start
try:
    interrupts.start_thread(time.sleep, 0)
except Interrupted:
    print("interrupted")
"""


def test_interrupt_while_a_thread_starts_is_an_interrupt():
    """It was a KeyError, now and then: the exit code was wrong, and machines were left on."""
    done = subprocess.run(["/usr/bin/python3", "-c", INTERRUPTED_START, DEMO.parent], capture_output=True, text=True, check=False)
    assert (done.stdout, done.stderr) == ("interrupted\n", "")


def test_interrupt_at_any_moment_leaves_nothing_behind(demo):
    """A machine was started and not yet recorded when the signal came: nobody would ever have ended it."""
    demo.run("up")
    demo.run("down")
    for moment in range(12):
        process = demo.start("up")
        time.sleep(0.05 + 0.04 * moment)
        process.send_signal(signal.SIGTERM)
        process.communicate(timeout=60)
        assert demo.strays() == []


def test_up_after_the_switch_has_ended_asks_for_a_down(demo):
    demo.run("up")
    Process(str(demo.state / "run/switch.pid")).end()
    assert "the switch has ended" in demo.run("up", code=1)[1]
    demo.run("down")
    assert demo.pids() == []


def test_killed_foreground_is_cleaned_up_by_down(demo):
    process = demo.start()
    process.stdout.readline()
    process.kill()
    process.communicate()
    assert len(demo.pids()) == 8, "the machines, the switch and the status page"
    demo.run("down")
    assert demo.pids() == []


def test_disks_and_keys_survive_down_and_go_with_reset(demo):
    demo.run("up")
    disk = demo.state / "disks/data1-data.raw"
    with open(disk, "r+b") as file:
        file.write(b"precious")
    node = (demo.state / "cluster/web1.conf").read_text(encoding="ascii")
    demo.run("down")
    demo.run("up")
    assert disk.read_bytes()[:8] == b"precious"
    assert (demo.state / "cluster/web1.conf").read_text(encoding="ascii") == node
    demo.run("reset")
    assert demo.pids() == []
    assert not disk.exists() and not (demo.state / "cluster").exists()


def test_kill_start_stop_of_one_machine(demo):
    demo.run("up")
    demo.run("kill", "php1")
    assert demo.nodes() == {**dict.fromkeys(NODES, "ready"), "php1": "off"}
    assert "php1 is off" in demo.run("kill", "php1", code=1)[1]
    assert "php1 is off" in demo.run("ctl", "php1", "status", code=1)[1]
    demo.run("start", "php1")
    until(lambda: demo.nodes()["php1"] == "ready")
    assert "php1 runs" in demo.run("start", "php1", code=1)[1]
    demo.run("stop", "php1")
    assert demo.nodes()["php1"] == "off"
    demo.run("down")
    assert "the demo is off" in demo.run("start", "php1", code=1)[1]


def test_a_hung_machine_says_so_and_goes_on(up):
    up.run("hang", "php1")
    until(lambda: up.nodes()["php1"] == "hung")
    up.run("resume", "php1")
    until(lambda: up.nodes()["php1"] == "ready")


def test_a_hung_machine_is_powered_off_in_order(demo):
    demo.run("up")
    demo.run("hang", "php1")
    _, errors = demo.run("down")
    assert "switched off" not in errors


def test_a_slow_disk(up):
    up.run("slow", "data1", "20")
    assert json.loads((up.state / "run/data1.qmp-last").read_text()) == {
        "device": "data", "bps": 0, "bps_rd": 0, "bps_wr": 0, "iops": 20, "iops_rd": 0, "iops_wr": 0}
    assert "no disk that it writes to" in up.run("slow", "web1", "20", code=1)[1]
    assert 'found "fast"' in up.run("slow", "data1", "fast", code=1)[1]
    assert 'found "long"' in up.run("slow", "data1", "hang", "long", code=1)[1]
    up.run("slow", "data1", "hang", "0.1")
    assert json.loads((up.state / "run/data1.qmp-last").read_text())["bps"] == 0  # it is over


def test_machine_deaf_to_power_off_is_switched_off_in_the_end(demo):
    demo.run("up")
    demo.ill("php2", "deaf")
    process = demo.start("--deadline=2", "stop", "php2")
    _, errors = process.communicate(timeout=120)
    assert process.returncode == 1 and "php2: not off in 2 s, switched off" in errors
    assert demo.nodes()["php2"] == "off"


# --- what goes wrong


def test_machine_that_ends_is_reported_with_its_last_words(demo):
    demo.ill("php1", "panics")
    demo.ill("web1", "mute")  # else the site may answer before
    _, errors = demo.run("up", code=1)
    assert "php1 went off" in errors and "    | panic?" in errors
    demo.run("down")
    demo.ill("php1", "dies")
    _, errors = demo.run("up", code=1)
    assert "php1 went off" in errors and "    | qemu: no such luck" in errors


def test_deadline_says_who_is_not_ready(demo):
    demo.ill("data2", "mute")
    demo.ill("web1", "mute")
    demo.run("--deadline=1", "up", code=1)
    until(lambda: demo.nodes()["php1"] == "ready" and demo.nodes()["web1"] == "kernel")
    _, errors = demo.run("--deadline=3", "up", code=1)
    assert "the site does not answer 200 after 3 s: not asked yet" in errors
    assert "data2: kernel\n    | kernel of data2" in errors and "web1: kernel" in errors
    assert "php1: " not in errors
    assert len(demo.pids()) == 7, "left as it is, to be looked at"


def impatient(demo, **limits):
    """The demo with other constants in startup.py."""
    program = f"import sys, demo, startup; vars(startup).update({limits}); sys.exit(demo.main(sys.argv[1:]))"
    demo.words[1:2] = ["-c", f"import sys; sys.path.insert(0, {str(DEMO.parent)!r}); {program}"]


def test_the_other_machines_start_when_the_data_disk_is_mounted(demo):
    impatient(demo, HEAD_START_S=3600, STALL_S=900)
    demo.ill("data2", "stuck")
    waiting = demo.start("up")
    assert any("data2    services 1/2 mounting the data disk" in line or print(line) for line in waiting.stderr)
    until(lambda: demo.nodes()["data1"] == "ready")
    assert len(demo.pids()) == 3
    demo.ill("data2")
    waiting.communicate(timeout=60)
    assert waiting.returncode == 0 and "off" not in demo.nodes().values()


def test_the_other_machines_wait_until_an_application_is_copied(demo, tmp_path):
    """On two cores, they took most of the time that the data machines needed for WordPress' files."""
    (tmp_path / "app").mkdir()
    impatient(demo, HEAD_START_S=3600, STALL_S=900)
    demo.ill("data1", "copies")
    waiting = demo.start("--app", str(tmp_path / "app"), "up")
    assert any("data1    services 7/9 files copied" in line or print(line) for line in waiting.stderr)
    until(lambda: demo.nodes()["data2"] == "ready")
    assert len(demo.pids()) == 3
    demo.ill("data1")
    until(lambda: "off" not in demo.nodes().values())
    waiting.kill()
    waiting.communicate()


def test_a_data_machine_that_is_stuck_does_not_keep_the_voters_off(demo):
    impatient(demo, HEAD_START_S=1)
    demo.ill("data2", "stuck")
    demo.run("up")
    assert "off" not in demo.nodes().values()


def test_up_waits_while_something_moves_and_then_names_the_service(demo):
    demo.ill("data2", "stuck")
    demo.ill("web1", "stuck")
    demo.run("--deadline=1", "up", code=1)
    until(lambda: demo.nodes()["data2"] == "services")
    demo.run("cut", "web1")
    impatient(demo, STALL_S=6)
    waiting = demo.start("up")
    with open(demo.state / "disks/data2-data.raw", "r+b", buffering=0) as disk:
        for _ in range(20):
            disk.write(b"x" * (1 << 20))
            time.sleep(0.5)
    assert waiting.poll() is None, "it gave up while a disk was being written"
    _, errors = waiting.communicate(timeout=60)
    assert waiting.returncode == 1 and "nothing has moved for 6 s" in errors
    assert "    ocfs2: starting: no READY=1 from it\n    next: demo ctl data2 why; demo ctl data2 log ocfs2" in errors


def test_two_commands_at_once_do_not_collide(demo):
    demo.run("up")
    with State(str(demo.state)).locked():
        assert "another demo command is at work" in demo.run("down", code=1)[1]


def test_machines_can_be_mended_while_up_waits_for_the_site(demo):
    """It kept every other command off until its deadline, also those that would have brought the site up."""
    demo.ill("web1", "mute")
    demo.ill("php2", "mute")
    waiting = demo.start_waiting()
    demo.run("kill", "php2")
    demo.run("kill", "web1")
    assert "hi" in demo.run("ctl", "data1", "echo", "hi", code=3)[0]
    time.sleep(1)
    assert waiting.poll() is None, "it goes on waiting"
    (demo.ills / "web1").unlink()
    demo.run("start", "web1")
    out, errors = waiting.communicate(timeout=60)
    assert (waiting.returncode, out) == (0, f"http://127.0.0.1:{demo.port}/\n"), errors
    assert "php2     off" in errors and demo.nodes()["php2"] == "off"


def test_up_that_looks_at_a_machine_which_is_off_refuses_no_command(demo):
    """It looks four times a second, and a command that came in that moment was told that another one is at work."""
    demo.ill("web1", "mute")
    waiting = demo.start_waiting()
    demo.run("kill", "php2")
    end = time.monotonic() + 3
    while time.monotonic() < end:
        with State(str(demo.state)).locked():
            pass
    assert waiting.poll() is None, "it goes on waiting"
    demo.run("down")
    waiting.communicate(timeout=60)


def test_a_machine_that_was_started_since_up_saw_it_off_has_not_gone_off(up):
    waiting = command.Demo(command.parse(up.words[2:]))
    waiting.accept_off(waiting.machine("php2"))  # raises DemoError if it takes the machine for lost


def test_down_while_up_waits_for_the_site(demo):
    demo.ill("web1", "mute")
    demo.ill("web2", "late")
    waiting = demo.start_waiting()
    demo.run("down")
    _, errors = waiting.communicate(timeout=60)
    assert waiting.returncode == 1 and "demo: powered off from elsewhere" in errors
    assert demo.pids() == []


def test_port_in_use(demo):
    with socket.create_server(("127.0.0.1", demo.port)):
        _, errors = demo.run("up", code=1)
    assert f"port {demo.port} of 127.0.0.1: Address already in use; choose another by --port N" in errors
    assert demo.pids() == []


def test_state_in_a_place_with_a_long_name(tmp_path):
    """Names of Unix sockets end at 107 bytes; directories do not."""
    made = Demo(tmp_path)
    made.words[2] = f"--state={tmp_path / ('x' * 120)}"
    made.state = tmp_path / ("x" * 120)
    try:
        made.run("up")
        assert made.run("ctl", "web1", "echo", "hi", code=3)[0] == "hi\n"
        made.run("down")
    finally:
        made.end()


@pytest.mark.parametrize(
    "words, code, error",
    [
        (["frobnicate"], 2, 'no verb "frobnicate"'),
        (["--port=0", "up"], 2, "--port: expected 1 to 65535, found 0"),
        (["--port=x", "up"], 2, "--port"),
        (["up", "--port=0"], 2, "--port: expected 1 to 65535, found 0"),
        (["up", "--json"], 2, "usage: demo up"),
        (["--deadline=0", "up"], 2, "--deadline: expected 1 to 86400, found 0"),
        (["--what"], 2, "usage"),
        (["up", "now"], 2, "usage: demo up"),
        (["ctl", "web1"], 2, "usage: demo ctl NODE ARG…"),
        (["ctl", "web9", "status"], 1, 'no node "web9"; there are: data1'),
        (["kill"], 2, "usage: demo kill NODE"),
        (["apply", "/none.conf"], 1, "demo: /none.conf: No such file or directory"),
        (["console", "web1"], 1, "web1 is off"),
        (["log", "web1"], 1, "web1 was never started"),
        (["cut", "a", "b"], 1, "the switch does not run"),
        (["--site=/nowhere", "up"], 1, "--site /nowhere: No such file or directory"),
        (["--app=/nowhere", "up"], 1, "--app /nowhere: expected dokuwiki, wordpress, a folder or a description; found no such file"),
        (["net"], 1, "the switch does not run"),
    ],
)
def test_bad_commands(demo, words, code, error):
    assert error in demo.run(*words, code=code)[1]
    assert demo.pids() == []


def test_a_folder_with_an_application_is_the_only_site(demo, tmp_path):
    """Named once; the disks have room for it, and those of a smaller demo are never taken for it."""
    (tmp_path / "My Shop").mkdir()
    (tmp_path / "My Shop/index.php").write_bytes(b"<?php" + bytes(40 << 20))
    demo.run(f"--app={tmp_path}/My Shop", "up")
    text = (demo.state / "cluster/cluster.conf").read_text()
    assert text.count("[site ") == 1 and "[site my-shop.example]\n" in text and "\nrewrite = front-controller\n" in text
    assert (demo.state / "disks/php1-cache.raw").stat().st_size > 64 << 20
    demo.run("down")
    demo.run("up")
    assert text == (demo.state / "cluster/cluster.conf").read_text()
    demo.run("down")
    demo.run(f"--site={TOP}/image/demo/site", "up")
    assert "[site a.example]" in (demo.state / "cluster/cluster.conf").read_text()


def test_an_application_gets_a_new_demo_if_the_disks_are_too_small_and_the_earlier_one_is_kept(demo, tmp_path):
    """The README's second command failed after its first."""
    (tmp_path / "shop").mkdir()
    with open(tmp_path / "shop/index.php", "wb") as file:
        file.write(bytes(70 << 20))
    app, disk, settings = f"--app={tmp_path}/shop", "disks/data1-data.raw", "cluster/cluster.conf"
    demo.run("up")
    before = (demo.state / disk).stat().st_ino, (demo.state / settings).read_text()
    assert "demo down, then" in demo.run(app, "up", code=1)[1]
    demo.run("down")
    earlier = pathlib.Path(demo.run(app, "up")[1].partition("demo --state ")[2].split()[0])
    assert "[site shop.example]" in (demo.state / settings).read_text() and (demo.state / disk).stat().st_size >= 280 << 20
    demo.run("down")
    demo.run(f"--state={earlier}", "up")
    demo.run(f"--state={earlier}", "down")
    assert ((earlier / disk).stat().st_ino, (earlier / settings).read_text()) == before
    os.truncate(demo.state / disk, 100 << 20)
    assert "`demo reset`" in demo.run("up", code=1)[1], "an application that has grown keeps its demo"


def test_site_with_a_name_that_is_no_host(demo, tmp_path):
    (tmp_path / "site/Not A Host").mkdir(parents=True)
    (tmp_path / "site/c.example").mkdir()
    _, errors = demo.run(f"--site={tmp_path}/site", "up", code=1)
    assert "expected directories named as hosts (a.example), found Not A Host" in errors


def test_help(demo):
    out, _ = demo.run("help")
    assert out.startswith("usage: ./build.sh demo")
    assert demo.run("--help")[0] == out
    assert not demo.state.exists()


# --- talking to machines


def test_ctl_passes_output_and_exit_code_on(up):
    out, errors = up.run("ctl", "data1", "echo", "a b", "", "c", code=3)
    assert (out, errors) == ("a b  c\n", "complaint\n")


def test_ctl_asks_any_machine_by_the_path_of_its_socket(up):
    """An operator's own machines have no other client."""
    assert up.run("ctl", str(up.state / "run/data1.ctl1"), "echo", "hi", code=3)[0] == "hi\n"
    assert "No such file" in up.run("ctl", str(up.state / "none/data1.ctl"), "status", code=1)[1]


def test_options_may_follow_the_verb_but_are_left_to_ctl(up):
    assert up.run("status", f"--state={up.state}", "--json")[0].startswith('{"nodes"')
    assert up.run("ctl", "data1", "echo", "--port=0", code=3)[0] == "--port=0\n"


def test_ctl_skips_what_an_earlier_client_left(up):
    assert up.run("ctl", "data1", "stale") == ("", "")


def test_ctl_refused_and_broken(up):
    assert "demo: not today" in up.run("ctl", "data1", "refuse", code=1)[1]
    assert "a frame of 1073741824 bytes" in up.run("ctl", "data1", "huge", code=1)[1]


def test_ctl_of_a_machine_that_goes_off_meanwhile(demo):
    demo.run("up")
    assert "the machine went off" in demo.run("ctl", "data1", "crash", code=1)[1]


def test_links(up):
    up.run("cut", "data1", "data2")
    up.run("delay", "web1>php1", "20ms")
    out, _ = up.run("status")
    assert "link     data1>data2 cut" in out and "link     data2>data1 cut" in out
    assert "link     web1>php1 20 ms, 0% lost" in out
    up.run("heal")
    assert "link" not in up.run("status")[0]
    assert 'no port "data9"' in up.run("cut", "data9", code=1)[1]
    assert up.run("net")[0].splitlines()[0].split()[:2] == ["port", "queued"]


def test_console_shows_passes_on_and_leaves(up):
    """Against a console of our own: what the machine writes, what is typed, and Ctrl-]."""
    path = up.state / "run/web2.serial"
    os.rename(path, f"{path}.kept")
    try:
        with socket.socket(socket.AF_UNIX) as server:
            server.bind(str(path))
            server.listen()
            leader, follower = pty.openpty()
            process = subprocess.Popen([*up.words, "console", "web2"], env=up.environment, stdin=follower, stdout=follower,
                                       stderr=subprocess.PIPE, text=True)
            serial, _ = server.accept()
            until(lambda: not termios.tcgetattr(follower)[3] & termios.ICANON)
            serial.sendall(b"login: ")
            seen = b""
            while b"login: " not in seen:
                seen += os.read(leader, 100)
            os.write(leader, b"root\x03")
            assert serial.recv(5, socket.MSG_WAITALL) == b"root\x03"
            os.write(leader, b"\x1d")
            _, errors = process.communicate(timeout=10)
            assert process.returncode == 0 and "leave with Ctrl-]" in errors
            assert termios.tcgetattr(follower)[3] & termios.ICANON
            serial.close()
            os.close(leader)
            os.close(follower)
    finally:
        os.rename(f"{path}.kept", path)


def test_log(up):
    assert up.run("log", "php2")[0] == "kernel of php2\npanic?\n"


# --- parts


def test_config_disk_holds_the_node_and_the_cluster(up):
    with tarfile.open(up.state / "disks/php1-config.raw") as tar:
        assert sorted(tar.getnames()) == ["cluster.conf", "node.conf"]
        node = tar.extractfile("node.conf").read().decode()
        cluster = tar.extractfile("cluster.conf").read().decode()
        assert tar.getmember("node.conf").mode == 0o600
    assert node.startswith("name = php1\nsecret-key = ")
    assert len(base64.b64decode(node.split()[-1])) == 32
    assert cluster.count("[node ") == 6 and cluster.count("\nkey = ") == 6
    assert (up.state / "disks/php1-config.raw").stat().st_mode & 0o077 == 0
    assert (up.state / "disks/php1-config.raw").stat().st_size % 512 == 0


def test_the_sample_sites_of_a_new_demo_never_rest_and_a_stored_demo_keeps_its_file(demo, tmp_path):
    """A site that can rest has no .served-by, so the page did not name its data node."""
    (tmp_path / "images/web/image.json").touch()
    state = State(str(demo.state))
    state.make()

    def prepared():
        recipe.Cluster(state, str(BUILD), None, str(tmp_path / "images")).prepare(print)
        return (demo.state / "cluster/cluster.conf").read_text()

    new = prepared()
    assert new.count("\nidle-stop = never") == 2 and "\nidle-stop = 15m" in new and prepared() == new
    stored = new.replace(recipe.NAMES_DATA_NODE + "\n", "").replace("port-25 = closed\n", "")
    (demo.state / "cluster/cluster.conf").write_text(stored)
    assert prepared() == stored != new


def test_the_program_accepts_the_demos_cluster(up, tmp_path):
    for node in ("data1", "data2", "web1", "web2"):  # profile php wants the image's user php
        (tmp_path / "node.conf").touch(0o600)
        (tmp_path / "node.conf").write_bytes((up.state / f"cluster/{node}.conf").read_bytes())
        (tmp_path / "cluster.conf").write_bytes((up.state / "cluster/cluster.conf").read_bytes())
        done = subprocess.run(
            [BUILD / "supervisor", "check", f"--profile={node[:-1]}", f"--node={node}", tmp_path],
            capture_output=True,
            text=True,
            check=False,
        )
        assert done.returncode == 0, done.stdout + done.stderr


def test_a_number_that_another_process_has_now_is_never_signalled(tmp_path):
    with subprocess.Popen(["sleep", "60"]) as stranger:
        process = Process(str(tmp_path / "x.pid"))
        process.record(stranger.pid)
        record = json.loads((tmp_path / "x.pid").read_text(encoding="ascii"))
        for change in ({"start": record["start"] - 1}, {"boot": "another"}):
            (tmp_path / "x.pid").write_text(json.dumps({**record, **change}), encoding="ascii")
            assert process.pid() is None and process.open() is None
            assert not process.send(signal.SIGKILL)
        (tmp_path / "x.pid").write_text("garbage", encoding="ascii")
        assert process.pid() is None
        assert stranger.poll() is None
        stranger.kill()


def test_a_zombie_does_not_count_as_running(tmp_path):
    child = subprocess.Popen(["true"])
    until(lambda: start_time(child.pid) is None)
    process = Process(str(tmp_path / "x.pid"))
    process.record(child.pid)
    assert process.pid() is None
    child.wait()


def test_lock_is_free_again_after_its_holder(tmp_path):
    state = State(tmp_path)
    for _ in range(2):
        with state.locked():
            pass


def test_kernel_is_unpacked_once_and_only_if_it_can_be(tmp_path):
    kernel = b"\x7fELF" + b"kernel" * 1000
    packed = lzma.compress(kernel, lzma.FORMAT_XZ)
    image = bytearray(2 * 512 + 100) + packed + b"\x01\x02\x03\x04"
    image[0x1F1] = 1
    struct.pack_into("<II", image, 0x248, 100, len(packed) + 4)
    path = tmp_path / "vmlinuz"
    path.write_bytes(image)
    out = machines.unpacked_kernel(str(path), str(tmp_path))
    assert pathlib.Path(out).read_bytes() == kernel
    os.utime(out, (1, 1))
    assert machines.unpacked_kernel(str(path), str(tmp_path)) == out
    assert os.stat(out).st_mtime == 1
    path.write_bytes(bytes(4096))
    assert machines.unpacked_kernel(str(path), str(tmp_path)) == str(path)
    path.write_bytes(b"short")
    assert machines.unpacked_kernel(str(path), str(tmp_path)) == str(path)


# --- a cold spare


def host_files(demo):
    config = demo.state / "host/config"
    return {name: (config / name).read_text(encoding="utf-8") for name in ("cluster.conf", "node.conf", "vm/web2")}


def switch_spare_on(demo):
    """As if no web node were there: these machines do not gossip."""
    shipped = (TOP / "services/node/vm/spare-web@.service").read_text(encoding="utf-8")
    services = demo.state / "host/config/services"
    services.mkdir(exist_ok=True)
    kept = [line for line in shipped.splitlines() if line.split(" ")[0] not in ("when", "linger")]
    (services / "spare-web@.service").write_text("\n".join(kept) + "\n", encoding="utf-8")
    demo.run("ctl", "host", "reload")


def test_cold_spare_is_switched_on_by_the_host(demo):
    _, errors = demo.run("up", "--cold-spare")
    assert "web2 is off: the host switches it on when no other web node is alive and ready" in errors
    assert demo.nodes() == {**dict.fromkeys(NODES, "ready"), "web2": "off"}
    out, _ = demo.run("status")
    assert "cold spare: the host switches it on when no other web node is alive and ready" in out
    files = host_files(demo)
    network = files["cluster.conf"].split("[node host]\nrole = host\naddress = ")[1].split(".254/24")[0]
    assert network.startswith("127.77.") and "10.77.0." not in files["cluster.conf"] and "name = host" in files["node.conf"]
    assert [line for line in files["vm/web2"].splitlines() if line.startswith("-")][-1] == "-pidfile web2.qemu"
    out, _ = demo.run("ctl", "host", "members")
    assert "web1" in out and "host" in out
    demo.run("up")
    _, errors = demo.run("up", "--no-cold-spare", code=1)
    assert "the demo runs with a cold spare: demo down, then demo up" in errors

    switch_spare_on(demo)
    until(lambda: demo.nodes()["web2"] == "ready")
    demo.run("status")
    out, _ = demo.run("ctl", "web2", "echo", "it", code=3)
    assert out == "it\n"
    _, errors = demo.run("kill", "web2")
    assert "the host switches it on again" in errors
    until(lambda: demo.nodes()["web2"] == "ready")
    _, errors = demo.run("stop", "web2")
    assert "the host switches it on again" in errors
    until(lambda: demo.nodes()["web2"] == "ready")
    demo.run("ctl", "host", "stop", "spare-web@web2")
    assert demo.nodes()["web2"] == "off"
    demo.run("start", "web2")
    until(lambda: demo.nodes()["web2"] == "ready")

    _, errors = demo.run("down")
    assert errors.splitlines() == ["stopping the host's supervisor, powering off web2", "powering off web1", "powering off php1 php2",
                                   "powering off data1 data2"]
    assert demo.pids() == [] and demo.strays() == []
    demo.run("up", "--no-cold-spare")
    assert set(demo.nodes().values()) == {"ready"}


def test_reset_ends_the_host_and_its_spare(demo):
    demo.run("up", "--cold-spare")
    switch_spare_on(demo)
    until(lambda: demo.nodes()["web2"] == "ready")
    demo.run("reset")
    until(lambda: not demo.strays())
    assert demo.pids() == [] and not (demo.state / "host").exists()
    left = [path for path in pathlib.Path("/proc").glob("[0-9]*/cmdline") if str(demo.state / "host").encode() in read_bytes(path)]
    assert left == []


def read_bytes(path):
    with contextlib.suppress(OSError):
        return path.read_bytes()
    return b""


def test_host_that_cannot_run_is_said(demo):
    demo.run("up", "--cold-spare")
    pid = Process(str(demo.state / "run/host.pid")).pid()
    os.kill(pid, signal.SIGKILL)
    until(lambda: not Process(str(demo.state / "run/host.pid")).pid())
    out, _ = demo.run("status", code=1)
    assert "cold spare, but the host's supervisor does not run" in out
    _, errors = demo.run("ctl", "host", "members", code=1)
    assert "the host's supervisor does not run" in errors
    demo.run("up")
    demo.run("status")
