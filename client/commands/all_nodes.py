"""Runs a command on all VMs at once. Each line of output starts with its node. The exit code is the highest one."""

import json
import sys
import threading
from typing import Any

from connection import tables
from connection.clusters import ClientError, Node, UsageError
from connection.command import Command
from connection.transport import Transport, for_each, printable

LINE_BYTES = 1 << 20


def parse_json(line: str) -> Any:
    try:
        return json.loads(line)
    except (ValueError, RecursionError):
        return line


class Output:
    def __init__(self, nodes: list[Node], as_json: bool) -> None:
        self.width = max(len(node.name) for node in nodes) + 1
        self.as_json = as_json
        self.lock = threading.Lock()

    def write(self, node: Node, number: int, text: str) -> None:
        with self.lock:
            for line in text.removesuffix("\n").split("\n") if text else ():
                if self.as_json and number == 1:
                    print(json.dumps({"node": node.name, "output": parse_json(line)}), flush=True)
                else:
                    print(f"{node.name + ':':{self.width}} {printable(line)}", file=sys.stdout if number == 1 else sys.stderr, flush=True)

    def error(self, node: Node, error: ClientError) -> int:
        self.write(node, 2, str(error).removeprefix(f"{node.name}: "))
        return error.code


def follow(transport: Transport, node: Node, words: list[str], output: Output) -> int:
    pending = {1: b"", 2: b""}

    def receive(number: int, data: bytes) -> None:
        lines, newline, rest = (pending[number] + data).rpartition(b"\n")
        pending[number] = rest[:LINE_BYTES]
        output.write(node, number, (lines + newline).decode("utf-8", "replace"))

    try:
        return transport.stream(node, words, receive)
    except ClientError as error:
        return error.code if transport.closed.is_set() else output.error(node, error)


def collect(transport: Transport, nodes: list[Node], words: list[str], output: Output) -> int:
    """In the order of the cluster file."""
    worst = 0
    for future, node in for_each(nodes, lambda node: transport.capture(node, words, None)).items():
        try:
            done = future.result()
            output.write(node, 1, done.stdout)
            output.write(node, 2, done.stderr)
            worst = max(worst, done.returncode)
        except ClientError as error:
            worst = max(worst, output.error(node, error))
            if output.as_json:
                output.write(node, 1, json.dumps({"code": error.code, "text": "", "error": str(error)}))
    return worst


def run(transport: Transport, command: Command, role: str | None = None) -> int:
    row = tables.find(command) or tables.Row()
    if row.once or row.asks:
        raise UsageError("this command runs on one node only: leave out --node=all")
    if row.disrupts and not command.has("--yes"):
        raise UsageError(f"{command.verb} on all nodes at once can take all sites offline; --yes does it")
    words = [word for word in command.words if word != "--yes"]
    nodes = [node for node in transport.cluster.vms if role in (None, node.role)]
    if not nodes:
        raise ClientError(f"the cluster has no {role} node")
    output = Output(nodes, command.has("--json"))
    if command.has("--follow", "-f", "--watch"):
        return max(future.result() for future in for_each(nodes, lambda node: follow(transport, node, words, output)))
    return collect(transport, nodes, words, output)
