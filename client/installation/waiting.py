"""Waits for nodes that boot, and for a cluster that can lose any one node."""

import time
from collections.abc import Callable
from typing import Any, TypeVar

from commands import health
from connection.clusters import ClientError, Node
from connection.dialog import say
from connection.transport import Transport
from installation.machine import FACTS

BOOT_S = 900
LOOK_S = 5
REPORT_S = 60

Result = TypeVar("Result")


def retry(transport: Transport, attempt: Callable[[], Result], seconds: float = BOOT_S, final: tuple[type[ClientError], ...] = ()) -> Result:
    """Until it raises no ClientError, or a `final` one. Now and then it shows the last one."""
    begun = reported = time.monotonic()
    while True:
        try:
            return attempt()
        except ClientError as error:
            if isinstance(error, final) or time.monotonic() - begun > seconds or transport.closed.wait(LOOK_S):
                raise
            if time.monotonic() - reported > REPORT_S:
                say(f"waiting: {error}")
                reported = time.monotonic()


def ask(transport: Transport, node: Node, verb: str) -> Any:
    response = transport.query(node, verb)
    if not health.fits(response, FACTS if verb == "machine" else health.SHAPES[verb]):
        raise ClientError(f"{node.name}: this client does not understand its response to `{verb}`")
    return response


def require_ready(transport: Transport, observer: Node, names: list[str]) -> None:
    states = {member["name"]: "unknown" if member["stale"] else health.state_of(member) for member in ask(transport, observer, "members")}
    if late := [f"{name} is {states.get(name, 'unknown')}" for name in names if states.get(name) != "ready"]:
        raise ClientError(", ".join(late))


def require_redundancy(transport: Transport, names: list[str] | None = None) -> None:
    """Raises what is missing. `names`: the nodes that have to be ready, if not all."""
    for node in (node for node in transport.cluster.vms if node.role == "data"):
        require_ready(transport, node, names or [node.name for node in transport.cluster.nodes])
        text, problem = health.replication({node.name: {"fence": ask(transport, node, "fence")}})
        if problem:
            raise ClientError(f"{problem.text}: {text}")
        if free := [lease["name"] for lease in ask(transport, node, "lease") if not lease["holder"]]:
            raise ClientError(f"no node holds the address {free[0]}")


def require_spare(transport: Transport) -> None:
    """Before a step that may cost a node."""
    try:
        require_redundancy(transport)
    except ClientError as error:
        raise ClientError(f"the cluster cannot spare a node now: {error}") from None
