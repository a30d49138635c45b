"""supervisor node replace NODE MACHINE --data-disk=DISK --offline

Both data machines are gone, and a data disk has survived. The other nodes believe only a data node that they know, so each gets the new
one's keys on its system disk.
"""

import contextlib
import pathlib
import re
import time

from connection import clusters, document
from connection.clusters import ClientError, Node, UsageError
from connection.command import Command
from connection.dialog import confirm, say
from connection.transport import Transport, Unreachable
from installation import hold, members, node_section, waiting


def survivors(transport: Transport, dead: Node) -> list[Node]:
    nodes = []
    for node in (node for node in transport.cluster.vms if node != dead):
        try:
            hold.prepare(transport, node)
            nodes.append(node)
        except Unreachable:
            if node.role != "data":
                raise
    return nodes


def require_offline(transport: Transport, nodes: list[Node], dead: Node) -> None:
    for node in (node for node in nodes if not waiting.ask(transport, node, "machine")["held"]):
        for member in waiting.ask(transport, node, "members"):
            if member["role"] == "data" and member["state"] == "alive" and member["ready"]:
                raise ClientError(f"{member['name']} is serving: leave --offline out")
        if members.is_alive(transport, node, dead.name):
            raise ClientError(f"{dead.name} is alive: power it off first")


def agreed_file(transport: Transport, nodes: list[Node], dead: Node) -> str:
    """Any one node may be compromised. An interrupted run has given the new machine to some."""
    texts = [re.sub(r"\A#: version .*\n", "", transport.call(node, ["config"])) for node in nodes]
    if len({node_section.replace_keys(text, dead.name, node_section.OF_MACHINE, "") for text in texts}) != 1:
        raise ClientError("the nodes have different cluster files: compare them with `--node all config`")
    return texts[0]


def secrets_for(transport: Transport, command: Command, nodes: list[Node], text: str) -> str:
    if path := command.value("--secrets"):
        return pathlib.Path(path).read_text("utf-8")
    if data := [node for node in nodes if node.role == "data"]:
        return transport.call(data[0], ["machine", "secrets"])
    if any(document.top(text).is_set_up(key) for key in ("backup", "mail-relay", "hetzner-floating-ip")):
        say("warning: only the data nodes had the passwords. If the new node asks for one, repeat the command with --secrets=FILE")
    found = {transport.call(node, ["machine", "secrets"]) for node in nodes if node.role == "php"}
    if len(found) != 1:
        raise ClientError("the php nodes have different secrets: name the right ones with --secrets=FILE")
    return found.pop()


def run(transport: Transport, command: Command) -> str:
    command.allow("--images", "--data-disk", "--offline", "--secrets", "--yes")
    cluster, words = transport.cluster, command.arguments
    if len(words) != 3 or words[0] != "replace" or cluster.node(words[1]).role != "data" or not command.value("--images"):
        raise UsageError("expected `node replace DATA-NODE MACHINE --offline --images=DIR`")
    dead = cluster.node(words[1])
    nodes = survivors(transport, dead)
    summary = clusters.summarize(agreed_file(transport, nodes, dead), "cluster.conf")
    installation = members.installation_for(transport, command, summary, "data", words[2], dead.name)
    [machine] = installation.machines
    if not machine.joined:
        require_offline(transport, nodes, dead)
    installation.examine()
    if not machine.keeps_data and all(node.role != "data" for node in nodes):
        raise machine.error("expected the disk of a data node, named with --data-disk=DISK")
    secrets = secrets_for(transport, command, nodes, summary["text"])
    confirm(command, f"{installation.show_plan()} The other nodes will reboot twice.")

    installation.write_disks(document.top(summary["text"]).values("operator-key"), [])
    text = members.with_machine(summary, machine)
    installation.join(text, {"data": secrets}, int(time.time()))  # newer than the settings on the data disk
    hold.hold_all(transport, nodes)
    hold.release_all(transport, nodes, text)
    with contextlib.closing(Transport(clusters.register(cluster.folder, clusters.summarize(text, "cluster.conf"), installation.host_keys))) as new:
        waiting.retry(new, lambda: waiting.ask(new, new.cluster.node(machine.name), "fence"))
    installation.finish()
    on = f"supervisor -H {cluster.name} --node {machine.name}"
    return (f"{machine.name} runs at {machine.endpoint}\nnext: `{on} why` says whether it waits for its partner\n"
            f"next: when the sites are back: {on} config | {on} apply - --force --yes")
