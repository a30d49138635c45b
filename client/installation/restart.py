"""supervisor cluster restart FILE

Applies what cannot change in a running cluster. Nodes with different voters or leases must never run at once. So each node first boots
into a hold, in which only operators reach it. When all are held, they get the file and are released. An interruption leaves old and
held nodes, or held and new ones.
"""

from connection import clusters, document
from connection.clusters import ClientError
from connection.command import Command
from connection.dialog import confirm
from connection.transport import Transport
from installation import hold, members, waiting

# A node with a mistake in one of these could not be reached again, or would not find its data.
FIXED = ("cluster", "network", "operator-key", "operator-port", "operator-from", "role", "address", "endpoint", "card", "key", "tunnel-key", "disk")


def settings(text: str) -> list[tuple[str, str, list[tuple[str, str]]]]:
    return [(one.kind, one.name, [(key.name, key.value) for key in one.keys]) for one in document.read(text).sections]


def fixed(text: str) -> list[tuple[str, str, list[tuple[str, str]]]]:
    return [(kind, name, [key for key in keys if key[0] in FIXED]) for kind, name, keys in settings(text) if kind != "site"]


def run(transport: Transport, command: Command, path: str) -> str:
    command.allow("--yes")
    summary, nodes = clusters.read_summary(path, path), transport.cluster.vms
    members.require_known(transport, summary)
    text, differs = summary["text"], False
    if "endpoint" not in summary["nodes"][0]:
        raise ClientError("this command needs a cluster of `supervisor cluster create`")
    for node in nodes:
        hold.prepare(transport, node)
        own = transport.call(node, ["config"])
        if fixed(own) != fixed(text):
            raise ClientError(f"{path}: found other nodes, addresses or keys than {node.name} has, expected the same: change these with `apply`")
        differs |= settings(own) != settings(text)
    if differs:
        confirm(command, "All nodes will reboot twice. The sites are offline meanwhile.")
        hold.hold_all(transport, nodes)
    hold.release_all(transport, nodes, text)
    waiting.retry(transport, lambda: waiting.require_redundancy(transport))
    data_node, _ = members.current(transport)
    transport.call(data_node, ["apply", "-", "--force", "--yes"], text.encode())
    clusters.register(transport.cluster.folder, summary, {})
    return f"{transport.cluster.name} runs with {path}"
