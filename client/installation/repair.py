"""supervisor cluster repair [NODE]

Checks and repairs the shared filesystem, which no node may have mounted meanwhile. One data node does it on its own disk. The other one is
drained, and keeps the disk as it was until the repair has succeeded. After an interruption the same command continues.
"""

from connection.clusters import ClientError, Node
from connection.command import Command
from connection.dialog import confirm, say
from connection.transport import Transport
from installation import rebuild, waiting

CHECK = "ocfs2-check"


def service(transport: Transport, node: Node, name: str) -> dict[str, str]:
    return next((found for found in waiting.ask(transport, node, "status")["services"] if found["name"] == name), {"state": "", "alarm": ""})


def choose(transport: Transport, nodes: list[Node], name: str | None) -> Node:
    """An error that only one node has met may be on its disk alone. A repair there would drop what the other disk still has."""
    fences = {node: waiting.ask(transport, node, "fence") for node in nodes}
    if any(fence["linked"] and not fence["up_to_date"] for fence in fences.values()):
        raise ClientError("one data disk is behind: wait until `supervisor fence` shows both as up to date")
    writers = [node for node in nodes if fences[node]["may_write"] and name in (None, node.name)]
    if not writers:
        raise ClientError(f"found {name or 'no node'}, expected a data node that may write: see `supervisor fence`")
    return min(writers, key=lambda node: service(transport, node, "data-health")["alarm"].startswith("read-only"))


def reachable(transport: Transport, nodes: list[Node]) -> list[Node]:
    found = []
    for node in nodes:
        try:
            transport.connect(node)
            found.append(node)
        except ClientError as error:
            say(f"warning: {error}")
    return found


def check(transport: Transport, node: Node) -> None:
    transport.call(node, ["stop", "ocfs2", "--force"])
    if service(transport, node, CHECK)["state"] == "failed":
        transport.call(node, ["stop", CHECK])
    say(f"{node.name} checks the filesystem; `supervisor --node {node.name} log {CHECK} -f` shows the progress")
    done = transport.capture(node, ["start", CHECK], None)
    say(transport.call(node, ["log", CHECK, "--lines=10000"]))  # the reboot forgets it
    say(f"rebooting {node.name}")
    rebuild.reboot(transport, node)
    if done.returncode != 0:
        raise ClientError(f"the repair has failed: {done.stderr.strip().removeprefix('supervisor: ')}\n"
                          f"{node.name} serves the sites again if it can. Another data node stays drained, with its disk as it was")


def run(transport: Transport, command: Command, name: str | None) -> str:
    command.allow("--yes")
    data_nodes = [node for node in transport.cluster.vms if node.role == "data"]
    nodes = reachable(transport, data_nodes)
    checker = choose(transport, nodes, name)
    others = [node for node in nodes if node != checker]
    steps = [*(f"drain {node.name}" for node in others), f"unmount the filesystem on {checker.name}; all sites go offline",
             f"check and repair it on {checker.name}", f"reboot {checker.name}; the sites come back",
             *(f"reboot {node.name}, which copies the changes" for node in others)]
    say("\n".join(f"{number}. {step}" for number, step in enumerate(steps, 1)))
    confirm(command, "What cannot be repaired is removed, or moved to /data/lost+found.")
    for node in others:
        say(f"draining {node.name}")
        transport.call(node, ["drain", "--force"])  # the other node need not be ready: the sites go offline anyway
    check(transport, checker)
    waiting.retry(transport, lambda: waiting.require_ready(transport, checker, [checker.name]))
    for node in others:
        say(f"the sites are back; rebooting {node.name}")
        rebuild.reboot(transport, node)
    if nodes == data_nodes:
        waiting.retry(transport, lambda: waiting.require_redundancy(transport, [node.name for node in nodes]))
    return "the filesystem is sound"
