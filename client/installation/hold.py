"""A held node has booted with only the operator's access. It casts no vote and holds no lease, so it may get any cluster file."""

import concurrent.futures
from collections.abc import Callable

from connection.clusters import ClientError, Node
from connection.dialog import say
from connection.transport import Transport, for_each
from installation import upgrade_lock, waiting


def prepare(transport: Transport, node: Node) -> None:
    facts = waiting.ask(transport, node, "machine")
    if "held" not in facts or not facts["running"] or facts["running"] != facts["permanent"]:
        raise ClientError(f"{node.name}: expected a permanent disk image of this release: run `cluster upgrade` first")
    upgrade_lock.take(transport, node)


def _on_each(nodes: list[Node], step: Callable[[Node], None]) -> None:
    futures = for_each(nodes, step)
    concurrent.futures.wait(futures)
    if errors := [str(error) for future in futures if (error := future.exception())]:
        raise ClientError("\n".join([*errors, "the sites are offline; the same command continues from here"]))


def _boot(transport: Transport, node: Node, held: bool) -> None:
    def require_booted() -> None:
        if waiting.ask(transport, node, "machine")["held"] != held:
            raise ClientError(f"{node.name} is still shutting down")

    transport.call(node, ["machine", "hold" if held else "release"])
    if waiting.ask(transport, node, "machine")["held"] != held:
        say(f"{node.name}: {'stopping' if held else 'starting'}")
        transport.shut_down(node, "reboot")
        waiting.retry(transport, require_booted)


def hold_all(transport: Transport, nodes: list[Node]) -> None:
    for is_data in (False, True):  # the others need their file server to shut down
        _on_each([node for node in nodes if (node.role == "data") == is_data], lambda node: _boot(transport, node, held=True))


def release_all(transport: Transport, nodes: list[Node], text: str) -> None:
    """With that cluster file. An interrupted run may have stored another one."""
    for node in nodes:
        if waiting.ask(transport, node, "machine")["held"]:
            transport.call(node, ["machine", "store", "-"], text.encode())
    _on_each(nodes, lambda node: _boot(transport, node, held=False))
