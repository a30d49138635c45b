"""Root's SSH to a machine that is no node: a rented one before its installation, or a host of VMs."""

import pathlib
import re
import shlex
import socket
import subprocess
import tempfile
from typing import IO

from clusters import ClientError
from machine import Machine
from transport import ALWAYS, DEFAULTS, SSH_FAILED, Unreachable, own_settings

PRELUDE = "set -e; export PATH=$PATH:/usr/sbin:/sbin LC_ALL=C; fail() { echo \"$*\" >&2; exit 1; }\n"


def ssh(folder: pathlib.Path, words: list[str], stdin: IO[bytes] | None = None) -> "subprocess.CompletedProcess[str]":
    with tempfile.NamedTemporaryFile("w") as config:
        print(f"{own_settings(folder)}\n{DEFAULTS}", file=config, flush=True)
        return subprocess.run(["ssh", "-F", config.name, "-l", "root", "-S", "none", *(f"-o{option}" for option in ALWAYS), *words],
                              stdin=stdin or subprocess.DEVNULL, capture_output=True, text=True, errors="replace", check=False)


def run(folder: pathlib.Path, machine: Machine, script: str, stdin: IO[bytes] | None = None, /, **variables: object) -> list[str]:
    """The lines that a shell script prints on the machine's `host`. A login script may print its own before them."""
    assignments = "".join(f"{name}={shlex.quote(str(value))}\n" for name, value in variables.items())
    done = ssh(folder, ["--", machine.host, shlex.join(["sh", "-c", PRELUDE + assignments + script])], stdin)
    if done.returncode != 0:
        error = machine.error("; ".join(done.stderr.strip().splitlines()[-3:]) or done.stdout.strip() or "ssh has failed")
        raise Unreachable(str(error)) if done.returncode == SSH_FAILED else error
    return done.stdout.splitlines()


def address(folder: pathlib.Path, host: str) -> str:
    found = re.search(r"(?m)^hostname (.*)$", ssh(folder, ["-G", "--", host]).stdout)
    try:
        return socket.gethostbyname(found[1] if found else host)
    except (OSError, UnicodeError):
        raise ClientError(f"{host}: found no IPv4 address of that name") from None
