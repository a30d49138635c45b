"""What the program's tables say about its verbs (src/cli/verbs.h) and keys."""

import dataclasses
import json
import os
import subprocess

from connection.clusters import UsageError
from connection.command import Command


@dataclasses.dataclass(frozen=True)
class Row:
    usage: str = ""
    node: str = ""
    service: str = ""
    asks: bool = False  # unless it gets --yes
    once: bool = False
    disrupts: bool = False


def ask_help(*words: str) -> "subprocess.CompletedProcess[str]":
    return subprocess.run([os.environ["SUPERVISOR"], "help", *words], capture_output=True, encoding="utf-8", check=False)


def find(command: Command) -> Row | None:
    """None: only a node of a later release may know the verb."""
    rows = [Row(row["usage"], row["node"], row["service"], "--yes" in row["options"], row["once"], row["disrupts"])
            for row in json.loads(ask_help("--json").stdout) if row["verb"] == command.verb]
    return next((row for row in rows if row.usage.split()[:1] == command.arguments[:1]), rows[0] if rows else None)


def require(command: Command) -> Row:
    if not (row := find(command)):
        raise UsageError(ask_help(command.verb).stderr.removeprefix("supervisor: ") or f"unknown verb {command.verb}")
    return row


def top_keys() -> list[str]:
    """Of the top of the cluster file."""
    return [row["key"] for row in json.loads(ask_help("keys", "--json").stdout) if row["where"] == "cluster.conf"]
