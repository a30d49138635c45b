"""The sections of the nodes in a cluster file. The program itself checks the result."""

import ipaddress
import itertools

from connection import document
from connection.clusters import ClientError
from installation.machine import Machine

# The last byte of the nodes' addresses. A file server remembers the role of an address, so no other role ever gets it.
HOST_NUMBERS = {"data": range(11, 13), "witness": range(13, 14), "php": range(21, 60), "web": range(61, 100)}
DATA_PARTITION = "partition:supervisor-data"
OF_MACHINE = ("endpoint", "card", "key", "tunnel-key", "host")
OWN_VM = "# `cluster create` has made this VM"


def address_lines(machine: Machine) -> str:
    return f"endpoint = {machine.endpoint}\n" + "".join(f"card = {card}\n" for card in machine.cards)


def host_line(host: str) -> str:
    return f"host = {host}    {OWN_VM}\n"


def machine_lines(machine: Machine) -> str:
    return f"{address_lines(machine)}key = {machine.key}\ntunnel-key = {machine.tunnel_key}\n" + host_line(machine.host) * machine.virtual


def addresses(text: str) -> list[str]:
    """Of the nodes in the tunnel, and the service addresses."""
    return [section.word("address").partition("/")[0] for section in document.read(text).sections if section.kind in ("node", "address")]


def lines_of(machine: Machine, network: ipaddress.IPv4Network, used: list[str]) -> str:
    """A whole section. Its address is added to `used`."""
    hosts = dict(enumerate(itertools.islice(network.hosts(), 254), 1))
    address = next((hosts[number] for number in HOST_NUMBERS[machine.role] if number in hosts and str(hosts[number]) not in used), None)
    if not address:
        raise ClientError(f"found no free address for another {machine.role} node in {network}")
    disk = {"data": f"disk = {DATA_PARTITION}\n", "php": f"cache = {DATA_PARTITION}\n"}.get(machine.role, "")
    used.append(str(address))
    return f"\n[node {machine.name}]\nrole = {machine.role}\naddress = {address}/{network.prefixlen}\n{disk}{machine_lines(machine)}"


def add_node(text: str, machine: Machine) -> str:
    """After the last node, because the order of the others must not change."""
    file = document.read(text)
    nodes = file.of_kind("node")
    return file.edit([nodes[-1].add(lines_of(machine, ipaddress.IPv4Interface(nodes[0].word("address")).network, addresses(text)))])


def replace_keys(text: str, name: str, keys: tuple[str, ...], lines: str) -> str:
    """In the section of that node, if there is one."""
    file = document.read(text)
    node = file.find("node", name)
    return file.edit([*node.drop(keys), node.add(lines)] if node else [])


def replace_node(text: str, machine: Machine) -> str:
    return replace_keys(text, machine.name, OF_MACHINE, machine_lines(machine))


def set_host(text: str, name: str, host: str) -> str:
    return replace_keys(text, name, ("host",), host_line(host))


def remove_node(text: str, name: str, successor: str) -> str:
    """Addresses that preferred it prefer `successor`."""
    file = document.read(text)
    preferring = [key for section in file.of_kind("address") for key in section.keys if (key.name, key.value) == ("prefer", name)]
    return file.edit([file.require("node", name).remove(), *(key.replace(f"prefer = {successor}\n") for key in preferring)])
