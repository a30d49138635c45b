"""Chooses the node for a command that names none."""

import concurrent.futures
import sys
import threading
import time

from connection import tables
from connection.clusters import ClientError, Node, UsageError
from connection.command import Command
from connection.transport import Rejected, Transport, Unreachable, for_each

TAKEOVER_S = 60
NOTICE_S = 5


def is_ready(transport: Transport, node: Node, service: str) -> bool:
    rows = [row for row in transport.query(node, "status")["services"] if row["name"].partition("@")[0] == service]
    if not rows:
        raise ClientError(f"{node.name} has no service {service}")
    # `backup` runs on both data nodes, and one of them stands by.
    return any(row["state"] == "ready" and (service != "backup" or row["why"].startswith("active")) for row in rows)


def first_ready(transport: Transport, nodes: list[Node], service: str | None) -> Node:
    """Asks all nodes at once, so a dead one delays nothing. Waits for a takeover."""
    begun, found, notice = time.monotonic(), threading.Event(), threading.Lock()

    def wait(node: Node) -> None:
        transport.connect(node)
        while service and not found.is_set() and not is_ready(transport, node, service):
            waited = time.monotonic() - begun
            if waited > TAKEOVER_S:
                raise ClientError(f"{node.name}: {service} is not ready; see `supervisor -H {transport.cluster.name} why`")
            if not found.wait(1) and waited > NOTICE_S and sys.stderr.isatty() and notice.acquire(blocking=False):
                print(f"supervisor: waiting for a node on which {service} is ready", file=sys.stderr)

    errors: list[ClientError] = []
    futures = for_each(nodes, wait)
    try:
        for future in concurrent.futures.as_completed(futures):
            try:
                future.result()
                return futures[future]
            except ClientError as error:
                errors.append(error)
    finally:
        found.set()
    kind = next(kind for kind in (Rejected, Unreachable, ClientError) if all(isinstance(error, kind) for error in errors))
    raise kind("\n".join(sorted(map(str, errors))))


def choose(transport: Transport, command: Command) -> Node:
    cluster, row = transport.cluster, tables.require(command)
    data = [node for node in cluster.vms if node.role == "data"]
    named = [argument for word, argument in zip(row.usage.split(), command.arguments) if word.strip("[]") == "NODE"]
    match row.node:
        case "any":
            try:
                return first_ready(transport, data, None)  # they are the least exposed
            except Unreachable as error:
                if isinstance(error, Rejected):
                    raise
                return first_ready(transport, cluster.vms, None)
        case "data" | "php":
            return first_ready(transport, [node for node in cluster.vms if node.role == row.node], row.service)
        case "operator":
            return first_ready(transport, [node for node in data if node.operates] or data, row.service)
        case "named" if named:
            return cluster.node(named[0])
    raise UsageError(f"{command.verb} needs --node=NODE; the nodes are: {' '.join(node.name for node in cluster.nodes)}")
