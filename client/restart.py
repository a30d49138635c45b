"""supervisor cluster restart FILE

Applies what cannot change in a running cluster. Nodes with different voters or leases must never run at once. So each node first boots
into a hold, in which only operators reach it. When all are held, they get the file and are released. An interruption leaves old and
held nodes, or held and new ones.
"""

import concurrent.futures
from collections.abc import Callable

import cluster_file
import clusters
import members
import upgrade_lock
import waiting
from clusters import ClientError, Node
from command import Command
from dialog import confirm, say
from transport import Transport, for_each

# A node with a mistake in one of these could not be reached again, or would not find its data.
FIXED = ("cluster", "network", "operator-key", "operator-port", "operator-from", "role", "address", "endpoint", "card", "key", "tunnel-key", "disk")


def settings(text: str) -> list[tuple[str, str]]:
    return [pair for pair in map(cluster_file.pair, cluster_file.joined(text).splitlines()) if pair[0]]


def fixed(text: str) -> list[tuple[str, str]]:
    without_sites = "".join(section for section in cluster_file.sections(text) if not cluster_file.site_of(section))
    return [pair for pair in settings(without_sites) if pair[0] in FIXED or pair[0].startswith("[")]


def on_each(nodes: list[Node], step: Callable[[Node], None]) -> None:
    futures = for_each(nodes, step)
    concurrent.futures.wait(futures)
    if errors := [str(error) for future in futures if (error := future.exception())]:
        raise ClientError("\n".join([*errors, "the sites are offline; the same command continues from here"]))


def boot(transport: Transport, node: Node, held: bool) -> None:
    def require_booted() -> None:
        if waiting.ask(transport, node, "machine")["held"] != held:
            raise ClientError(f"{node.name} is still shutting down")

    transport.call(node, ["machine", "hold" if held else "release"])
    if waiting.ask(transport, node, "machine")["held"] != held:
        say(f"{node.name}: {'stopping' if held else 'starting'}")
        transport.shut_down(node, "reboot")
        waiting.retry(transport, require_booted)


def run(transport: Transport, command: Command, path: str) -> str:
    command.allow("--yes")
    summary, nodes = clusters.read_summary(path, path), transport.cluster.vms
    members.require_known(transport, summary)
    text, differs = summary["text"], False
    if "endpoint" not in summary["nodes"][0]:
        raise ClientError("this command needs a cluster of `supervisor cluster create`")
    for node in nodes:
        facts, own = waiting.ask(transport, node, "machine"), transport.call(node, ["config"])
        if "held" not in facts or not facts["running"] or facts["running"] != facts["permanent"]:
            raise ClientError(f"{node.name}: expected a permanent disk image of this release: run `cluster upgrade` first")
        if fixed(own) != fixed(text):
            raise ClientError(f"{path}: found other nodes, addresses or keys than {node.name} has, expected the same: change these with `apply`")
        upgrade_lock.take(transport, node)
        differs |= settings(own) != settings(text)
    if differs:
        confirm(command, "All nodes will reboot twice. The sites are offline meanwhile.")
        for is_data in (False, True):  # the others need their file server to shut down
            on_each([node for node in nodes if (node.role == "data") == is_data], lambda node: boot(transport, node, held=True))
    for node in nodes:
        if waiting.ask(transport, node, "machine")["held"]:  # an interrupted run may have stored another file
            transport.call(node, ["machine", "store", "-"], text.encode())
    on_each(nodes, lambda node: boot(transport, node, held=False))
    waiting.retry(transport, lambda: waiting.require_redundancy(transport))
    data_node, _ = members.current(transport)
    transport.call(data_node, ["apply", "-", "--force", "--yes"], text.encode())
    clusters.register(transport.cluster.folder, summary, {})
    return f"{transport.cluster.name} runs with {path}"
