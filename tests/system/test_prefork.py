"""A program that makes its processes itself (`prefork`): told how many, ready with the first, each finishes what it does."""

import contextlib
import os
import pathlib
import signal
import socket
import subprocess
import textwrap
import time

import pytest

from supervised import BINARY, Hung, Supervised, bytes_read, free_port, wait_for

# Makes $WORKERS processes and a new one for each that ends, as php-cgi does. Each writes its pid to a file, and on SIGTERM
# finishes what it does: another file says so.
SERVER = """
    import os, signal, sys, time
    directory, task = sys.argv[1:]
    def work():
        def finish(*_):
            time.sleep(0.3)
            open(f"{directory}/finished-{os.getpid()}", "w").close()
            os._exit(0)
        signal.signal(signal.SIGTERM, finish)
        open(f"{directory}/{os.getpid()}", "w").close()
        while True:
            time.sleep(0.05)
    if task == "die":
        sys.exit("no such extension")
    open(f"{directory}/started", "w").close()
    while task == "hold" and not os.path.exists(f"{directory}/go"):
        time.sleep(0.01)
    running = 0
    while True:
        while running < int(os.environ["WORKERS"]):
            if os.fork() == 0:
                work()
            running += 1
        os.wait()
        running -= 1
"""


def server(place, task="serve"):
    script = place / "server.py"
    script.write_text(textwrap.dedent(SERVER))
    return (f"start = /usr/bin/python3 -S {script} {place} {task}\ninstances = 3\nprefork = WORKERS\nrestart-delay = 20ms\n"
            "restart-delay-max = 50ms\n")


def workers(place):
    return {name for name in os.listdir(place) if name.isdigit()}


def test_it_is_ready_with_its_first_process(tmp_path):
    with Supervised({"pool": server(tmp_path, "hold")}, "pool") as s:
        wait_for("its start", (tmp_path / "started").exists)
        assert s.state("pool") == "starting"
        (tmp_path / "go").touch()
        assert s.wait_state("pool", "ready")["why"] == "3 processes"
        wait_for("all three", lambda: len(workers(tmp_path)) == 3)


def test_one_that_dies_before_that_is_never_ready(tmp_path):
    with Supervised({"pool": server(tmp_path, "die")}, "pool") as s:
        wait_for("some tries", lambda: s.status("pool")["starts"] > 3)
        assert "pool: ready" not in s.messages()


def test_each_finishes_what_it_does(tmp_path):
    with Supervised({"pool": server(tmp_path)}, "pool") as s:
        s.wait_state("pool", "ready")
        before = wait_for("all three", lambda: len(workers(tmp_path)) == 3 and workers(tmp_path))
        assert s.ctl("stop", "pool").returncode == 0
        status = s.wait_state("pool", "down")
        assert status["why"] == ""
        assert workers(tmp_path) == before, "a stopping service made a new process"
        assert {name for name in os.listdir(tmp_path) if name.startswith("finished")} == {f"finished-{pid}" for pid in before}


def test_a_process_that_has_not_run_since_the_stop_signal_is_not_killed(tmp_path):
    """On a busy node, a PHP worker was killed in accept(2), and took a waiting client with it."""
    with Supervised({"pool": server(tmp_path) + f"listen = tcp 127.0.0.1:{free_port()}\nstop-timeout = none\n"}, "pool") as s:
        late, *others = wait_for("all three", lambda: len(workers(tmp_path)) == 3 and workers(tmp_path))
        hung = Hung(int(late))
        s.ctl("stop", "pool", "--no-wait")
        wait_for("the others have ended", lambda: not any(os.path.exists(f"/proc/{pid}") for pid in others))
        time.sleep(0.5)  # the supervisor looks five times a second
        status = pathlib.Path(f"/proc/{late}/status").read_text()
        os.kill(int(late), signal.SIGKILL)
        hung.wait()
        assert "tracing stop" in status
        s.wait_state("pool", "down")


@pytest.mark.timed("the pause must begin within 0.2 s of the stop")
@pytest.mark.parametrize("waiting", [False, True])
def test_pools_that_stop_together_share_one_reading_of_the_connections(tmp_path, waiting):
    (tmp_path / "server").write_text("trap '' TERM; sleep 1000 & wait")
    pool = f"start = /bin/sh {tmp_path}/server\ninstances = 1\nprefork = WORKERS\nrequires = base\nstop-timeout = none\n"
    ports = [free_port() for _ in range(100)]
    pools = {f"pool{port}": pool + f"listen = tcp 127.0.0.1:{port}\n" for port in ports}
    with Supervised(pools | {"base": "start = /bin/sleep 1000\n"}, " ".join(pools)) as s, contextlib.ExitStack() as clients:
        for port in ports:
            s.wait_state(f"pool{port}", "ready")
            if waiting:
                clients.enter_context(socket.create_connection(("127.0.0.1", port)))
        pid = s.main_pid()
        table, before = len(pathlib.Path("/proc/net/tcp").read_text()), bytes_read(pid)
        assert s.ctl("stop", "base", "--force", "--no-wait").returncode == 0
        os.kill(pid, signal.SIGSTOP)
        time.sleep(0.3)  # as if the node were busy: all are due at once
        os.kill(pid, signal.SIGCONT)
        s.wait_state("base", "down")
        assert bytes_read(pid) - before < 40 * table


def test_its_size_can_be_changed(tmp_path):
    with Supervised({"pool": server(tmp_path), "other": "start = /bin/sleep 1000\n"}, "pool other") as s:
        s.wait_state("pool", "ready")
        wait_for("all three", lambda: len(workers(tmp_path)) == 3)
        answer = s.ctl("scale", "pool", "5")
        assert answer.returncode == 0, answer.stderr
        assert sorted(answer.stdout.splitlines()) == ["kept 1", "restarted pool"]
        assert s.wait_state("pool", "ready", 2)["why"] == "5 processes"
        wait_for("five more", lambda: len(workers(tmp_path)) == 8)
        assert s.ctl("reload").returncode == 0 and s.status("pool")["starts"] == 2, "a reload keeps the size"
        assert s.ctl("scale", "pool", "--default").returncode == 0
        assert s.wait_state("pool", "ready", 3)["why"] == "3 processes"


def test_what_its_file_may_say(tmp_path):
    good = "start = /bin/true\ninstances = %i\nprefork = WORKERS\n"
    (tmp_path / "services").mkdir()
    (tmp_path / "profiles").mkdir()
    (tmp_path / "profiles" / "test.profile").write_text("services = pool@5\n")
    for text, finding in ((good, None),
                          (good.replace("instances = %i\n", ""), "prefork: found without instances"),
                          (good + "environment = WORKERS=4\n", "found WORKERS a second time"),
                          (good + "private-pid = yes\n", "found with prefork"),
                          (good.replace("WORKERS", "2x"), "expected the name of an environment variable"),
                          (good.replace("prefork = WORKERS\n", ""), "only with prefork may it be one")):
        (tmp_path / "services" / "pool@.service").write_text(text)
        answer = subprocess.run([BINARY, "check", "--profile=test", tmp_path], capture_output=True, text=True, check=False)
        assert answer.returncode == (1 if finding else 0) and (finding or "") in answer.stdout + answer.stderr, (text, answer)
