"""Progress and questions of the commands that take minutes. They go to standard error, so that --json stays JSON."""

import sys
from typing import Any

from connection.clusters import ClientError
from connection.command import Command
from connection.transport import printable


def say(text: str) -> None:
    sys.stderr.write(printable(text) + "\n")
    sys.stderr.flush()


def warn_of_hosts(summary: dict[str, Any]) -> None:
    for warning in summary["host_warnings"]:
        say(f"warning: {warning}")


def ask(command: Command, question: str) -> str:
    """Empty with --yes, and without a terminal."""
    if command.has("--yes") or not sys.stdin.isatty():
        return ""
    print(f"{question} ", end="", file=sys.stderr, flush=True)
    return sys.stdin.readline().strip()


def confirm(command: Command, question: str) -> None:
    if command.has("--yes"):
        return
    if not sys.stdin.isatty():
        raise ClientError("nothing was changed; --yes carries out this plan")
    print(f"{question} Type yes: ", end="", file=sys.stderr, flush=True)
    if sys.stdin.readline().strip().lower() != "yes":
        raise ClientError("nothing was changed")
