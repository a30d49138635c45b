"""supervisor vm move NODE HOST

The hosts say where the VM is, and the cluster file follows last. So the same command continues after an interruption.
"""

import dataclasses

from commands.status import size
from connection import clusters
from connection.clusters import ClientError, UsageError
from connection.command import Command
from connection.dialog import confirm, say, warn_of_hosts
from connection.transport import Transport
from installation import machines_file, members, node_section, waiting
from installation.hosts import Hosts


def run(transport: Transport, command: Command) -> str:
    command.allow("--yes")
    if len(command.arguments) != 3 or command.arguments[0] != "move":
        raise UsageError("expected `vm move NODE HOST`")
    node, target = transport.cluster.node(command.arguments[1]), machines_file.host(command.arguments[2])
    if not (hosts := Hosts.load(transport.cluster.folder)):
        raise ClientError("this command needs a cluster that `supervisor cluster create` has made on your own hosts")
    _, summary = members.current(transport)
    old = members.vm_of(summary, node)
    if old.host == target:
        return f"{node.name} is on {target} already"
    new = dataclasses.replace(old, host=target)
    if hosts.has(old):
        name = hosts.plan.names(old)["name"]
        if hosts.has(new):
            raise ClientError(f"both hosts have {name}. If it is still moving, repeat this command afterwards")
        waiting.require_spare(transport)
        new.system_disk = {"bytes": hosts.disk_bytes(old)}
        hosts.require_room([new])
        warn_of_hosts(clusters.summarize(node_section.set_host(summary["text"], node.name, target), "cluster.conf"))
        confirm(command, f"{node.name} will move from {old.host} to {target}.")
        say(f"{node.name}: copying up to {size(new.system_disk['bytes'])}; `virsh domjobinfo {name}` on {old.host} shows the progress")
        hosts.migrate(old, target)
    hosts.finish_move(old, new)
    data_node, summary = members.current(transport)  # hours may have passed
    transport.call(data_node, ["apply", "-", "--yes"], node_section.set_host(summary["text"], node.name, target).encode())
    return f"{node.name} runs on {target}"
