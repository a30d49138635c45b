"""For tests of the services that talk to servers outside of the cluster."""

import base64
import contextlib
import os
import pathlib
import re
import signal
import subprocess
from collections.abc import Iterator

from supervised import TOP, Supervised, wait_for


def whole_log(s: Supervised, service: str) -> str:
    """`log` alone prints the last 50 lines."""
    return str(s.ctl("log", service, "--lines=100000").stdout)


def put_intruder(s: Supervised, directory: pathlib.Path, program: str) -> None:
    """Before the supervisor starts: tests/helpers/intruder.c in the place of a program, in its namespace only."""
    intruder = directory / "intruder"
    subprocess.run(["gcc", "-O1", "-o", intruder, f"{TOP}/tests/helpers/intruder.c"], check=True)
    s.prefix += ["/bin/sh", "-ec", f'mount --bind {intruder} {program}; chmod 777 /srv/b.example; exec "$@"', "sh"]


def intruder_got(s: Supervised, service: str) -> list[str]:
    found = wait_for("the intruder", lambda: re.search(r"intruder got:(.*) end", whole_log(s, service)))
    return str(found[1]).split()


@contextlib.contextmanager
def stopped(pid: int) -> Iterator[pathlib.Path]:
    """Yields the process's directory in /proc. A running process may unmap memory while it is read."""
    process = pathlib.Path(f"/proc/{pid}")
    os.kill(pid, signal.SIGSTOP)
    try:
        wait_for("the process stops", lambda: "State:\tT" in (process / "status").read_text("utf-8"))
        yield process
    finally:
        os.kill(pid, signal.SIGCONT)


def has_secret_key(s: Supervised, service: str) -> bool:
    """Whether the node's key is in the memory of the service's main process, as text or as bytes."""
    text = pathlib.Path(s.config, "node.conf").read_bytes().split(b"secret-key = ")[1].split()[0]
    with stopped(s.outside(s.status(service)["pid"])) as process, open(process / "mem", "rb", buffering=0) as memory:
        for start, end in re.findall(r"^(\w+)-(\w+) rw", (process / "maps").read_text("utf-8"), re.M):
            memory.seek(int(start, 16))
            part = memory.read(int(end, 16) - int(start, 16))
            if text in part or base64.b64decode(text) in part:
                return True
    return False
