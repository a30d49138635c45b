"""What services write: nobody waits for the log process, and no line that it has read dies with it."""

import os
import re
import signal
import sys

import pytest

from supervised import SANITIZED, Supervised, wait_for

# Counts as fast as it can, in portions that end in the middle of lines, and notes how far it is.
WRITER = """import sys
done = open(sys.argv[1], "w", buffering=1)
for number in range(int(sys.argv[2])):
    print(number)
    if number % 1000 == 0:
        done.write(f"{number}\\n")
sys.stdout.flush()
done.write("end\\n")
import time
time.sleep(1000000)
"""


def writing(lines, **options):
    s = Supervised({}, "writer log", files={"writer.py": WRITER}, **options)
    s.write("services/writer.service", f"start = {sys.executable} {s.config}/writer.py {s.path('done')} {lines}\\n".replace("\\n", "\n"))
    return s


def progress(s):
    if not os.path.exists(s.path("done")):
        return ["0"]
    with open(s.path("done"), encoding="ascii") as file:
        return file.read().split()[-1:] or ["0"]


def kept(s):
    text = ""
    for name in ("writer.log.1", "writer.log"):
        if os.path.exists(os.path.join(s.run, "log", name)):
            with open(os.path.join(s.run, "log", name), encoding="ascii") as file:
                text += "".join(line for line in file if line.endswith("\n"))  # one may be being written
    return [line.split("Z ", 1)[1] for line in text.splitlines()]


def test_nobody_waits_for_a_log_that_was_stopped():
    with writing(10**9) as s:
        s.wait_state("writer", "ready")
        assert s.ctl("stop", "log").returncode == 0
        before = progress(s)
        wait_for("the writer goes on", lambda: int(progress(s)[0]) > int(before[0]) + 100000)
        assert s.state("writer") == "ready"
        alarm = wait_for("an alarm", lambda: s.status()["alarm"])
        assert re.fullmatch(r"log: nobody reads what services write; lost so far: [1-9]\d* lines", alarm)
        assert "log: nobody reads" in s.ctl("why").stdout
        assert s.ctl("start", "log").returncode == 0
        wait_for("no alarm", lambda: not s.status()["alarm"])
        wait_for("how many those were", lambda: re.search(r"\(\d+ lines were lost here: no log process ran\)", "\n".join(kept(s)))
                 or "lines were lost here" in s.messages())


def test_a_log_process_that_hangs_is_replaced():
    with writing(10**9) as s:
        s.wait_state("writer", "ready")
        pid = s.wait_state("log", "ready")["pid"]
        os.kill(pid, signal.SIGSTOP)
        wait_for("another one", lambda: s.status("log")["state"] == "ready" and s.status("log")["pid"] != pid)
        assert "log: was stopped by a signal: killed" in s.messages()
        before = progress(s)
        wait_for("the writer goes on", lambda: int(progress(s)[0]) > int(before[0]) + 10000)


def test_no_line_dies_with_the_log_process():
    lines = 8000
    with writing(lines) as s:
        s.wait_state("writer", "ready")
        for _ in range(5):
            pid = s.wait_state("log", "ready")["pid"]
            os.kill(pid, signal.SIGKILL)
            wait_for("its successor", lambda pid=pid: s.status("log")["pid"] not in (0, pid))
        wait_for("the last line", lambda: kept(s)[-1:] == [str(lines - 1)])
        found = kept(s)
        assert set(found) == {str(number) for number in range(lines)}


@pytest.mark.skipif(os.geteuid() != 0 or SANITIZED, reason="only root can mount a small disk")
def test_a_full_disk_is_told_and_so_is_what_was_lost():
    s = writing(20000, namespace=True)
    s.prefix = ["--mount", "sh", "-c", f"mkdir -p {s.run}/log; mount -t tmpfs -o size=64k tmpfs {s.run}/log; exec \"$@\"", "sh"]
    with s:
        alarm = wait_for("an alarm", lambda: s.status()["alarm"])
        assert alarm == "log: lines of writer are lost: No space left on device"
        wait_for("the writer's end", lambda: progress(s) == ["end"])
