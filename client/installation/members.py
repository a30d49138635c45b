"""supervisor node add|replace|remove"""

import contextlib
import itertools
import math
import time
from typing import Any

from connection import clusters, document, routing
from connection.clusters import ClientError, Node, UsageError
from connection.command import Command
from connection.dialog import confirm, say, warn_of_hosts
from connection.transport import Transport, Unreachable
from installation import images, machines_file, node_section, vm_plan, waiting
from installation.hosts import Hosts
from installation.install import INSTALLER_ROLE, JOURNAL, Installation, with_trial_keys
from installation.machine import DATA_MIB, MIB, Machine, disk_name

BALANCER_S = 60


def current(transport: Transport) -> tuple[Node, dict[str, Any]]:
    """A data node that can apply settings, and the summary of its cluster file."""
    node = routing.choose(transport, Command(["apply"]))
    return node, clusters.summarize(transport.call(node, ["config"]), "cluster.conf")


def require_known(transport: Transport, summary: dict[str, Any]) -> None:
    if {node["name"] for node in summary["nodes"]} != {node.name for node in transport.cluster.nodes}:
        raise ClientError("the cluster has other nodes than this client knows: run `supervisor cluster connect` again")


def require_database(summary: dict[str, Any], loaded: dict[str, images.Image]) -> None:
    if "data" in loaded and "mariadb" not in loaded["data"].parts and document.top(summary["text"]).values("database"):
        raise ClientError(f"{loaded['data'].folder}: the cluster has a database, so this image needs --with mariadb")


def balancer_seconds(command: Command, summary: dict[str, Any]) -> int:
    return command.seconds("--pause", BALANCER_S if summary["health_port"] else 0)


def drain(transport: Transport, node: Node, pause_s: int) -> None:
    say(f"{node.name}: draining")
    transport.call(node, ["drain"])
    if node.role == "web" and pause_s:
        say(f"{node.name}: giving the load balancer {pause_s} s to notice")
        time.sleep(pause_s)


def is_alive(transport: Transport, observer: Node, name: str) -> bool:
    return any(member["name"] == name and member["state"] in ("alive", "suspect") for member in waiting.ask(transport, observer, "members"))


def with_machine(summary: dict[str, Any], machine: Machine) -> str:
    if machine.endpoint in node_section.addresses(summary["text"]):
        raise machine.error(f"found {machine.endpoint}, which is an address of the cluster, expected the machine's own")
    if any(node["name"] == machine.name for node in summary["nodes"]):
        return node_section.replace_node(summary["text"], machine)
    return node_section.add_node(summary["text"], machine)


def vm_of(summary: dict[str, Any], node: Node) -> Machine:
    entry: dict[str, str] = next((one for one in summary["nodes"] if one["name"] == node.name), {})
    if "host" not in entry:
        raise ClientError(f"cluster.conf: found no key `host` in [node {node.name}], expected the host of its VM")
    return Machine(node.name, node.role, entry["host"], entry["endpoint"], stock=False, virtual=True)


def new_machine(summary: dict[str, Any], hosts: Hosts | None, name: str, role: str, host: str) -> Machine:
    if not hosts:
        marks = [node_section.OWN_VM, *(vm_plan.made_up_mac(node["endpoint"]) for node in summary["nodes"] if "host" in node)]
        if any(mark in summary["text"] for mark in marks):  # it would erase a host
            raise ClientError("this cluster runs on your own hosts: get its folder, with vms.json, from the operator who created it")
        return machines_file.rented_machine(name, role, host)
    endpoints = [node["endpoint"] for node in summary["nodes"]]
    return hosts.plan.new_machine(name, role, machines_file.host(host), endpoints, node_section.addresses(summary["text"]))


def images_for(transport: Transport, command: Command, roles: set[str]) -> dict[str, images.Image]:
    """Without --images, they are built as those of the nodes that respond."""
    if folder := command.value("--images"):
        return images.load(folder, roles)
    facts: dict[str, list[dict[str, object]]] = {role: [] for role in roles}
    for node in (node for node in transport.cluster.vms if node.role in roles):
        with contextlib.suppress(Unreachable):
            facts[node.role].append(waiting.ask(transport, node, "machine"))
    return images.build(transport.cluster.name, images.options_of(facts), (transport.cluster.folder / JOURNAL).exists())


def installation_for(transport: Transport, command: Command, summary: dict[str, Any], role: str, host: str, name: str) -> Installation:
    cluster = transport.cluster
    if "endpoint" not in summary["nodes"][0]:
        raise ClientError("this command needs a cluster of `supervisor cluster create`")
    hosts = Hosts.load(cluster.folder)
    loaded = images_for(transport, command, {role} if hosts else {role, INSTALLER_ROLE})
    require_database(summary, loaded)
    machine = new_machine(summary, hosts, name, role, host)
    if disk := command.value("--data-disk"):
        if hosts or not DATA_MIB[role]:
            raise UsageError("found --data-disk, expected it only for a rented data or php machine")
        machine.wanted_disk, machine.may_keep_data = disk_name(disk), role == "data"
    return Installation(cluster.name, cluster.folder, [machine], loaded, hosts)


def install(transport: Transport, command: Command, role: str, host: str, name: str = "") -> str:
    def require_alive() -> None:
        if not is_alive(new, data_node, name):
            raise ClientError(f"{data_node.name} does not hear {name}")

    cluster = transport.cluster
    data_node, summary = current(transport)
    names = [node["name"] for node in summary["nodes"]]
    name = name or next(f"{role}{number}" for number in itertools.count(1) if f"{role}{number}" not in names)
    installation = installation_for(transport, command, summary, role, host, name)
    [machine] = installation.machines
    if not installation.resumed:
        require_known(transport, summary)
        if is_alive(transport, data_node, name):
            raise ClientError(f"{name} is alive: drain it and power it off first")
    facts = waiting.ask(transport, data_node, "machine")
    installation.examine(max(disk["data_bytes"] for disk in facts["disks"]) // MIB if role == "data" else 0)
    warn_of_hosts(clusters.summarize(with_machine(summary, with_trial_keys(machine)), "cluster.conf"))
    secrets = transport.call(data_node, ["machine", "secrets"])
    database_keys = document.read(secrets, "node.conf").top.values("database-key")
    installation.measure([])
    confirm(command, installation.show_plan())

    installation.write_disks(document.top(summary["text"]).values("operator-key"), [])
    data_node, summary = current(transport)  # minutes have passed
    text = with_machine(summary, machine)
    if machine.key not in summary["text"]:
        say(f"{machine.name}: telling the other nodes")
        transport.call(data_node, ["apply", "-", "--yes"], text.encode())
    installation.join(text, {"data": secrets, "php": "".join(f"database-key = {key}\n" for key in database_keys)})
    with contextlib.closing(Transport(clusters.register(cluster.folder, clusters.summarize(text, "cluster.conf"), installation.host_keys))) as new:
        waiting.retry(new, require_alive)
        installation.finish()  # another node may need replacing during the copy
        if role == "data":
            say(f"{machine.name}: copying the data; this continues if you interrupt the command")
            waiting.retry(new, lambda: waiting.require_redundancy(new, [machine.name]), math.inf)
        waiting.retry(new, lambda: waiting.require_ready(new, data_node, [machine.name]))
    return f"{machine.name} is ready at {machine.endpoint}"


def remove(transport: Transport, command: Command, node: Node) -> str:
    data_node, summary = current(transport)
    require_known(transport, summary)
    others = [other.name for other in transport.cluster.nodes if other.role == node.role and other != node]
    if node.role not in ("php", "web") or not others or any(one["votes"] for one in summary["nodes"] if one["name"] == node.name):
        raise ClientError(f"{node.name} cannot be removed: expected a php or web node that is no voter, and not the last of its role")
    confirm(command, f"{node.name} will be drained, powered off and removed from the cluster.")
    if is_alive(transport, data_node, node.name):
        drain(transport, node, balancer_seconds(command, summary))
        transport.shut_down(node, "poweroff")

    def require_gone() -> None:
        if is_alive(transport, data_node, node.name):
            raise ClientError(f"{node.name} is still running")

    waiting.retry(transport, require_gone)
    if hosts := Hosts.load(transport.cluster.folder):
        try:
            hosts.remove(vm_of(summary, node))
        except Unreachable as error:
            say(f"warning: {error}; remove the VM there if the host returns")
    data_node, summary = current(transport)
    text = node_section.remove_node(summary["text"], node.name, others[0])
    transport.call(data_node, ["apply", "-", "--yes"], text.encode())
    clusters.register(transport.cluster.folder, clusters.summarize(text, "cluster.conf"), {})
    return f"{node.name} is removed. Its disk was not erased"


def run(transport: Transport, command: Command) -> str:
    command.allow("--images", "--data-disk", "--pause", "--yes")
    match command.arguments:
        case ["add", "php" | "web" as role, host]:
            return install(transport, command, role, host)
        case ["replace", name, host] if transport.cluster.node(name).role in node_section.HOST_NUMBERS:
            return install(transport, command, transport.cluster.node(name).role, host, name)
        case ["remove", name]:
            return remove(transport, command, transport.cluster.node(name))
    raise UsageError("expected `node add php|web MACHINE`, `node replace NODE MACHINE` or `node remove NODE`")
