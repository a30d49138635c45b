"""The short file of `cluster create`, and the cluster file that it stands for. Pure."""

import dataclasses
import ipaddress
import re

import cluster_file
import defaults
import vm_plan
from clusters import ClientError
from machine import Machine
from vm_plan import VmPlan

ROLES = ("data", "php", "web")
LISTS = (*ROLES, "hosts", "witness")
HOST = re.compile(r"(?:root@)?([A-Za-z0-9][A-Za-z0-9._-]*)")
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
    vms: VmPlan | None  # None: the machines are rented
    sites: str = ""  # sections, instead of one for `site`


def host(word: str) -> str:
    if not (found := HOST.fullmatch(word)):
        raise ClientError(f'found "{word}", expected an IPv4 address or a host name, optionally after root@')
    return found[1]


def words_of(key: str, value: str) -> list[str]:
    words = [word.strip("\"'“”") for word in re.split(r"[\s,;]+", value) if word]
    if key in vm_plan.DEFAULTS:
        return [vm_plan.checked(key, " ".join(words))]
    if key in LISTS:
        return [host(word) for word in words]
    form, example = {"cluster": ("[a-z0-9][a-z0-9.-]{0,15}", "hosting"), "site": (r"[\w.-]+", "example.org"),
                     "web-address": (r"(\d+\.){3}\d+", "203.0.113.80")}[key]
    if len(words) != 1 or not re.fullmatch(form, words[0]):
        raise ClientError(f'found "{value}", expected one value such as {example}')
    return words


def rented_machines(own: dict[str, list[str]]) -> list[Machine]:
    for role in ROLES:
        if not 2 <= len(own[role]) <= len(cluster_file.HOST_NUMBERS[role]):
            raise ClientError(f"{role}: found {len(own[role])} machines, expected two{'' if role == 'data' else ' to 39'}")
    if len(own["witness"]) > 1:
        raise ClientError(f"witness: found {len(own['witness'])} machines, expected one")
    return [*(Machine(f"{role}{number}", role, name) for role in ROLES for number, name in enumerate(own[role], 1)),
            *(Machine("witness", "witness", name) for name in own["witness"])]


def virtual_machines(own: dict[str, list[str]], vms: VmPlan) -> list[Machine]:
    """Spread so that any one host may fail."""
    hosts = own["hosts"]
    if len(hosts) < 2 or len(set(hosts)) < len(hosts):
        raise ClientError(f"hosts: found {' '.join(hosts) or 'none'}, expected two or more different ones")
    if len(own["witness"]) != 1 or own["witness"][0] in hosts[:2]:
        raise ClientError(f"witness: found {' '.join(own['witness']) or 'none'}, expected one host other than the first two, for the third vote")
    places = [(f"{role}{number}", role, name) for role in ROLES for number, name in enumerate(hosts[:2] if role == "data" else hosts, 1)]
    machines: list[Machine] = []
    for place in (*places, ("witness", "witness", own["witness"][0])):
        machines.append(vms.new_machine(*place, [one.endpoint for one in machines], own["web-address"]))
    return machines


def parse(path: str, text: str, needs_site: bool = True) -> Order:
    virtual = bool(cluster_file.values(text, "hosts"))
    keys = ("hosts", *vm_plan.DEFAULTS) if virtual else ROLES
    own: dict[str, list[str]] = {key: [] for key in ("cluster", "site", "web-address", "witness", *keys)}
    top = ""
    for number, line in enumerate(text.splitlines(), 1):
        key, value = cluster_file.pair(line)
        try:
            if key.startswith("[") or key in ("network", "database"):
                raise ClientError("expected no such line: `cluster create` writes it, and `site add` adds more sites")
            if virtual and key in ROLES:
                raise ClientError("expected either rented machines or `hosts`, not both")
            if key not in LISTS and own.get(key):
                raise ClientError("found it a second time, expected once")
            if key in own:
                own[key] += words_of(key, value)
        except ClientError as error:
            raise ClientError(f"{path}:{number}: {key}: {error}") from None
        top += "\n" if key in own and key != "cluster" else line + "\n"
    settings = {key: "".join(own[key]) or default for key, default in vm_plan.DEFAULTS.items() if virtual}
    vms = VmPlan("".join(own["cluster"]), settings) if virtual else None
    try:
        for key in ("cluster", *["site"] * needs_site, *settings):
            if not own[key] and not settings.get(key):
                raise ClientError(f'found no key "{key}", expected one')
        machines = virtual_machines(own, vms) if vms else rented_machines(own)
    except ClientError as error:
        raise ClientError(f"{path}: {error}") from None
    return Order(own["cluster"][0], "".join(own["site"]), "".join(own["web-address"]), machines, top, vms)


def free_network(order: Order) -> ipaddress.IPv4Network:
    """For the inside of the tunnel: one that has no address which the machines use."""
    used = " ".join([order.top, order.web_address, *(" ".join([one.endpoint, *one.cards, *one.nameservers]) for one in order.machines)])
    return ipaddress.IPv4Network(next(f"10.{number}.0.0/24" for number in range(77, 256) if f"10.{number}.0." not in used))


def render(order: Order, database: bool) -> str:
    network = free_network(order)
    common = [server for server in order.machines[0].nameservers if all(server in one.nameservers for one in order.machines)]
    own = {"network": "wireguard", "database": "db" * database, "nameserver": " ".join(common[:3]),
           "health-port": "" if order.web_address else HEALTH_PORT,
           "voters": "data1 data2 witness" if order.machines[-1].role == "witness" else "data1 data2 php1 php2 web1"}
    # The sites of a backup keep their meaning.
    text = order.top + defaults.missing(order.top, defaults.OF_CLUSTER | ({} if order.sites else defaults.OF_SITES) | own)
    for machine in order.machines:
        text = cluster_file.add_node(text, machine, network)
    for name, (number, role, prefer) in ADDRESSES.items():
        address = f"{order.web_address}/32" if name == "web" and order.web_address else f"{network[number]}/{network.prefixlen}"
        if name != "db" or database:
            text += f"[address {name}]\naddress = {address}\nrole = {role}\nprefer = {prefer}\n\n"
    return text + (order.sites or f"[site {order.site}]\naddress = nfs-a\nuser = 1001\n")


def first_site(settings: list[str], database: bool) -> str:
    """More lines for the last section of render(). `settings`: the words of `new-site`, as the program has read them."""
    lines = "".join(f"{key.strip()} = {value.strip()}\n" for key, _, value in (word.partition("=") for word in settings))
    return defaults.missing(lines, {"database": "yes" * database}) + lines
