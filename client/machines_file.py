"""The short file of `cluster create`, and the cluster file that it stands for. Pure."""

import dataclasses
import ipaddress
import re

import cluster_file
from clusters import ClientError
from machine import Machine

ROLES = ("data", "php", "web")
HOST = re.compile(r"(?:root@)?([A-Za-z0-9][A-Za-z0-9._-]*)")
# The lease lets a data node pause for 2.4 s, and its disk for 18 s.
DEFAULTS = {"voters": "data1 data2 php1 php2 web1", "lease": "6s", "php-version": "8.4"}
HEALTH_PORT = "7980"
# Name: the last byte, the role, and the preferred node.
ADDRESSES = {"web": (100, "web", "web1"), "nfs-a": (101, "data", "data1"), "nfs-b": (102, "data", "data2"), "db": (103, "data", "data2")}


@dataclasses.dataclass
class Order:
    name: str
    site: str
    web_address: str  # "": each web node serves on its own
    machines: list[Machine]
    top: str  # the other lines, at their line numbers


def host(word: str) -> str:
    if not (found := HOST.fullmatch(word)):
        raise ClientError(f'found "{word}", expected an IPv4 address or a host name, optionally after root@')
    return found[1]


def words_of(key: str, value: str) -> list[str]:
    words = [word.strip("\"'“”") for word in re.split(r"[\s,;]+", value) if word]
    if key in ROLES:
        return [host(word) for word in words]
    form, example = {"cluster": ("[a-z0-9][a-z0-9.-]{0,15}", "hosting"), "site": (r"[\w.-]+", "example.org"),
                     "web-address": (r"(\d+\.){3}\d+", "203.0.113.80")}[key]
    if len(words) != 1 or not re.fullmatch(form, words[0]):
        raise ClientError(f'found "{value}", expected one value such as {example}')
    return words


def parse(path: str, text: str) -> Order:
    own: dict[str, list[str]] = {key: [] for key in ("cluster", "site", "web-address", *ROLES)}
    top = ""
    for number, line in enumerate(text.splitlines(), 1):
        key, value = cluster_file.pair(line)
        try:
            if key.startswith("[") or key in ("network", "database"):
                raise ClientError("expected no such line: `cluster create` writes it, and `site add` adds more sites")
            if key not in ROLES and own.get(key):
                raise ClientError("found it a second time, expected once")
            if key in own:
                own[key] += words_of(key, value)
        except ClientError as error:
            raise ClientError(f"{path}:{number}: {key}: {error}") from None
        top += "\n" if key in own and key != "cluster" else line + "\n"
    for key in ("cluster", "site"):
        if not own[key]:
            raise ClientError(f'{path}: found no key "{key}", expected one')
    for role in ROLES:
        if not 2 <= len(own[role]) <= len(cluster_file.HOST_NUMBERS[role]):
            raise ClientError(f"{path}: {role}: found {len(own[role])} machines, expected two{'' if role == 'data' else ' to 39'}")
    machines = [Machine(f"{role}{number}", role, name) for role in ROLES for number, name in enumerate(own[role], 1)]
    return Order(own["cluster"][0], own["site"][0], "".join(own["web-address"]), machines, top)


def free_network(order: Order) -> ipaddress.IPv4Network:
    """For the inside of the tunnel: one that has no address which the machines use."""
    used = " ".join([order.top, order.web_address, *(" ".join([one.endpoint, *one.cards, *one.nameservers]) for one in order.machines)])
    return ipaddress.IPv4Network(next(f"10.{number}.0.0/24" for number in range(77, 256) if f"10.{number}.0." not in used))


def render(order: Order, database: bool) -> str:
    network = free_network(order)
    common = [server for server in order.machines[0].nameservers if all(server in one.nameservers for one in order.machines)]
    defaults = DEFAULTS | {"network": "wireguard", "database": "db" * database, "nameserver": " ".join(common[:3]),
                           "health-port": "" if order.web_address else HEALTH_PORT}
    text = order.top + "".join(f"{key} = {value}\n" for key, value in defaults.items() if value and not cluster_file.values(order.top, key))
    for machine in order.machines:
        text = cluster_file.add_node(text, machine, network)
    for name, (number, role, prefer) in ADDRESSES.items():
        address = f"{order.web_address}/32" if name == "web" and order.web_address else f"{network[number]}/{network.prefixlen}"
        if name != "db" or database:
            text += f"[address {name}]\naddress = {address}\nrole = {role}\nprefer = {prefer}\n\n"
    return text + f"[site {order.site}]\naddress = nfs-a\nuser = 1001\n" + "database = yes\n" * database
