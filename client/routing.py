"""Chooses the node for a command that names none."""

import concurrent.futures
import os
import subprocess
import sys
import threading
import time

from clusters import ClientError, Node, UsageError
from command import Command
from transport import Rejected, Transport, Unreachable, for_each

TAKEOVER_S = 60
NOTICE_S = 5

# The service that a data node must have ready, by action or else by verb. None: it only has to respond.
ON_DATA_NODE = {
    "apply": "settings-store", "site": "settings-store", "fill": "share-files", "certificate": "certificates", "quota": "quota-watch",
    "database": "database-tend", "database access": "database-place", "lease move": None, "config": None, "site list": None,
    "backup": "backup", "restore": "backup", "site clone": "backup", "site purge": "backup", "events": None, "notify": None, "cache": None,
    "verify": "disk-verify",
}
COMMANDS_OTHERS = ("apply", "site add", "site remove", "site rename", "lease move")  # only the nodes in `operators` may
ON_ANY_NODE = ("members", "lease", "timers", "help", "config", "site list", "diagram")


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
    cluster = transport.cluster
    key = command.action if command.action in ON_DATA_NODE else command.verb
    data = [node for node in cluster.vms if node.role == "data"]
    if key in ON_ANY_NODE:
        try:
            return first_ready(transport, data, None)  # they are the least exposed
        except Unreachable as error:
            if isinstance(error, Rejected):
                raise
            return first_ready(transport, cluster.vms, None)
    if command.verb == "run":
        return first_ready(transport, [node for node in cluster.vms if node.role == "php"], "turn-away")  # it starts after the sites
    if command.verb in ("drain", "undrain") and command.arguments:
        return cluster.node(command.arguments[0])
    if command.action == "verify repair" and len(command.arguments) > 1:
        return cluster.node(command.arguments[1])
    if key not in ON_DATA_NODE:
        usage = subprocess.run([os.environ["SUPERVISOR"], "help", command.verb], capture_output=True, text=True, check=False)
        if usage.returncode != 0:
            raise UsageError(usage.stderr.removeprefix("supervisor: "))
        raise UsageError(f"{command.verb} needs --node=NODE; the nodes are: {' '.join(node.name for node in cluster.nodes)}")
    if command.verb in COMMANDS_OTHERS or command.action in COMMANDS_OTHERS:
        data = [node for node in data if node.operates] or data
    return first_ready(transport, data, ON_DATA_NODE[key])
