"""Runs scripts as root, by SSH and perhaps sudo, on a machine that is no node: a rented one before its installation, or a host of VMs."""

import pathlib
import re
import shlex
import socket
import subprocess
import tempfile
from typing import IO

from connection.clusters import ClientError
from connection.transport import ALWAYS, DEFAULTS, SSH_FAILED, Unreachable, own_settings
from installation.machine import Machine

HOST_KEY_CHANGED = "its SSH host key has changed"
PRELUDE = "set -e; export PATH=$PATH:/usr/sbin:/sbin LC_ALL=C; fail() { echo \"$*\" >&2; exit 1; }\n"


def ssh(folder: pathlib.Path, user: str, words: list[str], stdin: IO[bytes] | None = None) -> "subprocess.CompletedProcess[str]":
    with tempfile.NamedTemporaryFile("w") as config:
        print(f"{own_settings(folder)}\n{DEFAULTS}", file=config, flush=True)
        return subprocess.run(["ssh", "-F", config.name, "-l", user, "-S", "none", *(f"-o{option}" for option in ALWAYS), *words],
                              stdin=stdin or subprocess.DEVNULL, capture_output=True, text=True, errors="replace", check=False)


def explain(machine: Machine, done: "subprocess.CompletedProcess[str]") -> str:
    if found := re.search(r'Please login as the user "([\w.-]+)"', done.stdout):  # cloud-init
        return f"{machine.user} may not log in: name the machine as {found[1]}@{machine.host}"
    if "IDENTIFICATION HAS CHANGED" in done.stderr:
        return f"{HOST_KEY_CHANGED}. If you have reinstalled it, run `ssh-keygen -R {machine.host}`"
    text = "; ".join(done.stderr.strip().splitlines()[-3:]) or done.stdout.strip() or "ssh has failed"
    if re.search(r"sudo: (a password|a terminal|sorry|.*not found)|not in the sudoers", done.stderr):
        return f"{text}; expected that {machine.user} may use sudo without a password or a terminal"
    return text


def run(folder: pathlib.Path, machine: Machine, script: str, stdin: IO[bytes] | None = None, /, **variables: object) -> list[str]:
    """The lines that a shell script prints on the machine's `host`. A login script may print its own before them."""
    assignments = "".join(f"{name}={shlex.quote(str(value))}\n" for name, value in variables.items())
    sudo = ["sudo", "-n", "--"] * (machine.user != "root")
    done = ssh(folder, machine.user, ["--", machine.host, shlex.join([*sudo, "sh", "-c", PRELUDE + assignments + script])], stdin)
    if done.returncode != 0:
        error = machine.error(explain(machine, done))
        raise Unreachable(str(error)) if done.returncode == SSH_FAILED else error
    return done.stdout.splitlines()


def address(folder: pathlib.Path, machine: Machine) -> str:
    found = re.search(r"(?m)^hostname (.*)$", ssh(folder, machine.user, ["-G", "--", machine.host]).stdout)
    try:
        return socket.gethostbyname(found[1] if found else machine.host)
    except (OSError, UnicodeError):
        raise ClientError(f"{machine.host}: found no IPv4 address of that name") from None
