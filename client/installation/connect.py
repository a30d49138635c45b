"""supervisor cluster connect ADDRESS

No node knows another's host key, and the node at ADDRESS may be compromised. So the operator confirms the key of each node.
"""

import base64
import contextlib
import hashlib
import pathlib
import tempfile
from typing import Any

from commands.status import table
from connection import clusters
from connection.clusters import ClientError, Cluster, Node, UsageError
from connection.command import Command
from connection.dialog import confirm, say
from connection.transport import OPERATOR_PORT, Transport, Unreachable, for_each
from installation import machines_file


def fingerprint(host_key: str) -> str:
    """As ssh-keygen -l prints it."""
    return "SHA256:" + base64.b64encode(hashlib.sha256(base64.b64decode(host_key.split()[1])).digest()).decode().rstrip("=")


def fetch(name: str, word: str) -> tuple[str, dict[str, Any]]:
    """The host key at that address, and the summary of the cluster file there. The node learns only the operator's public key."""
    where, colon, port = word.partition(":")
    if "@" in where or colon and not (port.isdecimal() and 0 < int(port) < 65536):
        raise UsageError(f'found "{word}", expected ADDRESS or ADDRESS:PORT of a node')
    node = Node(address := machines_file.host(where).lower(), "", address, False)
    with tempfile.TemporaryDirectory() as scratch:
        pinned = pathlib.Path(scratch, "known_hosts")
        with contextlib.closing(Transport(Cluster(name, int(port or OPERATOR_PORT), [node], clusters.home() / name, str(pinned)))) as transport:
            host_key = transport.host_key(node)
            pinned.write_text(f"{node.name} {host_key}\n", "utf-8")
            return host_key, clusters.summarize(transport.call(node, ["config"]), f"the cluster file of {address}")


def scan(cluster: Cluster) -> dict[str, str]:
    """The host keys of the nodes that respond."""
    keys = {}
    with contextlib.closing(Transport(cluster)) as transport:
        for future, node in for_each(cluster.vms, transport.host_key).items():
            try:
                keys[node.name] = future.result()
            except Unreachable as error:
                say(f"warning: {error}")
    return keys


def run(command: Command, word: str) -> str:
    if command.cluster and "/" in command.cluster:
        raise UsageError(f'-H: found "{command.cluster}", expected the name of the cluster')
    first_key, summary = fetch(command.cluster or "unknown", word)
    if command.cluster not in (None, summary["cluster"]):
        raise ClientError(f"{word}: found the cluster {summary['cluster']}, expected {command.cluster}")
    cluster = clusters.described(summary, clusters.home() / summary["cluster"])
    pinned = clusters.pinned_keys(cluster.folder)
    if pinned and first_key not in pinned.values():
        raise ClientError(f"{word}: found a host key that is not pinned for the cluster {cluster.name}, expected a node that this client knows. "
                          f"To forget that cluster, remove {cluster.folder}")
    found = scan(cluster)
    if first_key not in found.values():
        raise ClientError(f"{word}: found its host key at no address of its cluster file. If the nodes need a jump host, "
                          f"set it for `Host *.{cluster.name}` in ~/.ssh/config")
    rows = [{"name": node.name, "address": node.address, "key": fingerprint(key) if (key := found.get(node.name)) else "",
             "state": "no response" if not key else "new" if node.name not in pinned else "known" if key == pinned[node.name] else "CHANGED"}
            for node in cluster.vms]
    say("\n".join(table(rows, name="NODE", address="ADDRESS", key="FINGERPRINT", state="STATE")) + "\n")
    if command.has("--yes") and (changed := [row["name"] for row in rows if row["state"] == "CHANGED"]):
        raise ClientError(f"nothing was changed: --yes does not accept another host key for {' '.join(changed)}")
    confirm(command, "Compare the fingerprints with your record, or with another operator's.")
    clusters.register(cluster.folder, summary, found)
    return f"pinned the host keys of {len(found)} of {len(cluster.vms)} nodes; next: supervisor -H {cluster.name} status"
