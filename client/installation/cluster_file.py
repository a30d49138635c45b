"""Writes and edits the text of a cluster file. Pure. The program itself checks the result."""

import ipaddress
import itertools
import re
from collections.abc import Collection

from connection.clusters import ClientError
from installation.machine import Machine

# The last byte of the nodes' addresses. A file server remembers the role of an address, so no other role ever gets it.
HOST_NUMBERS = {"data": range(11, 13), "witness": range(13, 14), "php": range(21, 60), "web": range(61, 100)}
SECTION = r"(?m)^(?=[ \t]*\[)"
DATA_PARTITION = "partition:supervisor-data"
OF_MACHINE = ("endpoint", "card", "key", "tunnel-key", "host")
OWN_VM = "# `cluster create` has made this VM"


def pair(line: str) -> tuple[str, str]:
    key, _, value = re.sub(r"(^|\s)#.*", "", line).partition("=")
    return key.strip().lower().replace("_", "-"), value.strip()


def values(text: str, key: str) -> list[str]:
    return [value for name, value in map(pair, text.splitlines()) if name == key]


def is_set_up(text: str, key: str) -> bool:
    """`none` declines what the key is for."""
    return any(value.strip("\"'").lower() != "none" for value in values(text, key))


def joined(text: str) -> str:
    """With each key on one line."""
    return re.sub(r"\\[ \t]*\n", " ", re.sub(r"(?m)^[ \t]*#.*\\[ \t]*\n", "", text))


def settings(text: str) -> list[tuple[str, str]]:
    return [found for found in map(pair, joined(text).splitlines()) if found[0]]


def without(text: str, keys: Collection[str]) -> str:
    return "".join(line + "\n" for line in text.splitlines() if pair(line)[0] not in keys)


def site_of(section: str) -> str:
    """Empty for another kind of section."""
    found = re.match(r"(?i)\s*\[\s*(?:site|share)\s+([^\]\s]+)", section)
    return found[1] if found else ""


def sections(text: str) -> list[str]:
    """The first is the top."""
    return re.split(SECTION, text)


def is_section(text: str, kind: str, name: str) -> bool:
    return re.match(rf"\s*\[\s*{kind}\s+{re.escape(name)}\s*\]", text, re.IGNORECASE) is not None


def address_lines(machine: Machine) -> str:
    return f"endpoint = {machine.endpoint}\n" + "".join(f"card = {card}\n" for card in machine.cards)


def host_line(host: str) -> str:
    return f"host = {host}    {OWN_VM}\n"


def machine_lines(machine: Machine) -> str:
    return f"{address_lines(machine)}key = {machine.key}\ntunnel-key = {machine.tunnel_key}\n" + host_line(machine.host) * machine.virtual


def add_node(text: str, machine: Machine, network: ipaddress.IPv4Network) -> str:
    """After the last node, because the order of the others must not change."""
    used = {value.partition("/")[0] for value in values(text, "address")}
    hosts = dict(enumerate(itertools.islice(network.hosts(), 254), 1))
    address = next((hosts[number] for number in HOST_NUMBERS[machine.role] if number in hosts and str(hosts[number]) not in used), None)
    if not address:
        raise ClientError(f"found no free address for another {machine.role} node in {network}")
    disk = {"data": f"disk = {DATA_PARTITION}\n", "php": f"cache = {DATA_PARTITION}\n"}.get(machine.role, "")
    parts = sections(text)
    last = max((i for i, part in enumerate(parts) if re.match(r"(?i)\s*\[\s*node\s", part)), default=len(parts) - 1)
    parts[last] = (f"{parts[last].rstrip()}\n\n[node {machine.name}]\nrole = {machine.role}\naddress = {address}/{network.prefixlen}\n"
                   f"{disk}{machine_lines(machine)}\n")
    return "".join(parts)


def replace_keys(text: str, name: str, keys: tuple[str, ...], lines: str) -> str:
    """In the section of that node."""
    def replaced(section: str) -> str:
        kept = [line for line in section.splitlines(True) if pair(line)[0] not in keys]
        return kept[0] + lines + "".join(kept[1:])

    return "".join(replaced(part) if is_section(part, "node", name) else part for part in sections(text))


def replace_node(text: str, machine: Machine) -> str:
    return replace_keys(text, machine.name, OF_MACHINE, machine_lines(machine))


def set_host(text: str, name: str, host: str) -> str:
    return replace_keys(text, name, ("host",), host_line(host))


def remove_node(text: str, name: str, successor: str) -> str:
    """Addresses that preferred it prefer `successor`."""
    kept = "".join(part for part in sections(text) if not is_section(part, "node", name))
    return "".join(f"prefer = {successor}\n" if pair(line) == ("prefer", name) else line for line in kept.splitlines(True))


def network_of(text: str, name: str) -> ipaddress.IPv4Network:
    section = next(part for part in sections(text) if is_section(part, "node", name))
    return ipaddress.IPv4Interface(values(section, "address")[0].strip("\"'")).network
