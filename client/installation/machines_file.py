"""The short file of `cluster create`, and the cluster file that it stands for."""

import dataclasses
import difflib
import ipaddress
import re
from collections.abc import Collection

from connection import document
from connection.clusters import ClientError
from installation import defaults, node_section, vm_plan
from installation.default_settings import OF_CLUSTER, OF_SITES
from installation.machine import Machine, disk_name
from installation.vm_plan import VmPlan

ROLES = ("data", "php", "web")
DISK_KEYS = ("data-disk", "php-disk")  # of rented machines: names; on own hosts: sizes
LISTS = (*ROLES, "hosts", "witness")
HOST = re.compile(r"(?:([A-Za-z0-9_][A-Za-z0-9._-]*)@)?([A-Za-z0-9][A-Za-z0-9._-]*)")
# The resolver takes such a name for an address: 203.0.113.021 is .17, and 203.0.21 is 203.0.0.21.
NUMERIC = re.compile(r"(?i)(.*\.)?([0-9]+|0x[0-9a-f]+)\.?")
# Keys with one value: its form, and what a message expects.
SINGLE = {"cluster": ("[a-z0-9]([a-z0-9.-]{0,14}[a-z0-9-])?", "one name of at most 16 of a-z 0-9 . -, such as hosting"),
          "site": (r"[\w.-]+", "one host name, such as example.org"), "web-address": ("[0-9.]+", "one IPv4 address, such as 203.0.113.80")}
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
    lines: dict[str, int]  # where each key is
    sites: str = ""  # sections, instead of one for `site`


def address(word: str) -> str:
    try:
        return str(ipaddress.IPv4Address(word))
    except ValueError:
        raise ClientError(f'found "{word}", expected an IPv4 address: four numbers up to 255, without leading zeros') from None


def login(word: str) -> tuple[str, str]:
    """The user and the host."""
    if not (found := HOST.fullmatch(word)):
        raise ClientError(f'found "{word}", expected an IPv4 address or a host name, optionally after USER@')
    return found[1] or "root", address(found[2]) if NUMERIC.fullmatch(found[2]) else found[2]


def host(word: str) -> str:
    """Of VMs."""
    user, name = login(word)
    if user != "root":
        raise ClientError(f'found "{word}", expected root: hosts of VMs log in to each other as root')
    return name


def rented_machine(name: str, role: str, word: str, disk: str = "") -> Machine:
    user, where = login(word)
    return Machine(name, role, where, user=user, wanted_disk=disk)


def words_of(line: document.Key, virtual: bool) -> list[str]:
    key, value, words = line.name, line.value, " ".join(line.words).split()
    # A semicolon may part two machines. The words of a comment must not become machines, which are erased.
    if found := re.search(r"\s(;.*)", value) or re.search(r"\..*(;\s*[^\s,;.]+([\s,].*)?)$", value):
        raise ClientError(f'found "{found[1]}", expected # before a comment, and blanks between values')
    if key in DISK_KEYS and not virtual:
        return [disk_name(word) for word in words]
    if key in vm_plan.DEFAULTS:
        return [vm_plan.checked(key, " ".join(words))]
    if key in LISTS:
        return [host(word) if virtual else "@".join(login(word)) for word in words]
    form, expected = SINGLE[key]
    if len(words) != 1 or not re.fullmatch(form, words[0]):
        raise ClientError(f'found "{value}", expected {expected}')
    return [address(words[0]) if key == "web-address" else words[0].removesuffix(".")]


def require_known(key: str, known: Collection[str]) -> None:
    if key not in known:
        hints = difflib.get_close_matches(key, known, 1)
        raise ClientError(f"{key}: unknown key in the top" + "".join(f', did you mean "{hint}"?' for hint in hints))


def rented_machines(own: dict[str, list[str]]) -> list[Machine]:
    for role in ROLES:
        if not 2 <= len(own[role]) <= len(node_section.HOST_NUMBERS[role]):
            raise ClientError(f"{role}: found {len(own[role])} machines, expected two{'' if role == 'data' else ' to 39'}")
    if len(own["witness"]) > 1:
        raise ClientError(f"witness: found {len(own['witness'])} machines, expected one")
    machines = []
    for role in ROLES:
        disks = own.get(f"{role}-disk") or [""]
        if len(disks) not in (1, len(own[role])):
            raise ClientError(f"{role}-disk: found {len(disks)} disks, expected one for all {role} machines, or one for each")
        machines += [rented_machine(f"{role}{i + 1}", role, name, disks[i % len(disks)]) for i, name in enumerate(own[role])]
    return [*machines, *(rented_machine("witness", "witness", name) for name in own["witness"])]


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


def take_line(own: dict[str, list[str]], line: document.Key) -> None:
    key = line.name
    try:
        if key in ("network", "database"):
            raise ClientError("expected no such line: `cluster create` writes it")
        if "hosts" in own and key in ROLES:
            raise ClientError("expected either rented machines or `hosts`, not both")
        if key not in LISTS and own.get(key):
            raise ClientError("found it a second time, expected once")
        if key in own:
            own[key] += words_of(line, "hosts" in own)
    except ClientError as error:
        raise ClientError(f"{key}: {error}") from None


def parse(path: str, data: bytes, top_keys: Collection[str], needs_site: bool = True) -> Order:
    """`top_keys`: those of the top of the cluster file."""
    file = document.read(data, path)
    for section in file.sections[1:]:
        raise ClientError(f'{path}:{section.line}: found "[{section.kind} {section.name}]", expected no section: `site add` adds more sites')
    virtual = bool(file.top.values("hosts"))
    keys = ("hosts", *vm_plan.DEFAULTS) if virtual else (*ROLES, *DISK_KEYS)
    own: dict[str, list[str]] = {key: [] for key in (*SINGLE, "witness", *keys)}
    for line in file.top.keys:
        try:
            take_line(own, line)
            require_known(line.name, [*own, *top_keys])
        except ClientError as error:
            raise ClientError(f"{path}:{line.line}: {error}") from None
    lines = {line.name: line.line for line in file.top.keys}
    top = file.edit(line.replace(f"cluster = {''.join(own['cluster'])}" * (line.name == "cluster") + "\n" * line.text.count("\n"))
                    for line in file.top.keys if line.name in own)
    settings = {key: "".join(own[key]) or default for key, default in vm_plan.DEFAULTS.items() if virtual}
    vms = VmPlan("".join(own["cluster"]), settings) if virtual else None
    try:
        for key in ("cluster", *["site"] * needs_site, *settings):
            if not own[key] and not settings.get(key):
                raise ClientError(f'found no key "{key}", expected one')
        machines = virtual_machines(own, vms) if vms else rented_machines(own)
    except ClientError as error:
        key = str(error).partition(":")[0]
        raise ClientError(f"{path}:{lines[key]}: {error}" if key in lines else f"{path}: {error}") from None
    return Order(own["cluster"][0], "".join(own["site"]), "".join(own["web-address"]), machines, top, vms, lines)


def free_network(order: Order) -> ipaddress.IPv4Network:
    """For the inside of the tunnel: one that has no address which the machines use."""
    used = " ".join([order.top, order.web_address, *(" ".join([one.endpoint, *one.cards, *one.nameservers]) for one in order.machines)])
    return ipaddress.IPv4Network(next(f"10.{number}.0.0/24" for number in range(77, 256) if f"10.{number}.0." not in used))


def render(order: Order, database: bool) -> str:
    network = free_network(order)
    common = [server for server in order.machines[0].nameservers if all(server in one.nameservers for one in order.machines)]
    own = {"database": "db" * database, "nameserver": " ".join(common[:3]),
           "health-port": "" if order.web_address else HEALTH_PORT,
           "voters": "data1 data2 witness" if order.machines[-1].role == "witness" else "data1 data2 php1 php2 web1"}
    # The sites of a backup keep their meaning.
    text = order.top + defaults.missing(order.top, OF_CLUSTER | ({} if order.sites else OF_SITES) | own)
    used: list[str] = []
    text += "".join(node_section.lines_of(machine, network, used) for machine in order.machines) + "\n"
    for name, (number, role, prefer) in ADDRESSES.items():
        address = f"{order.web_address}/32" if name == "web" and order.web_address else f"{network[number]}/{network.prefixlen}"
        if name != "db" or database:
            text += f"[address {name}]\naddress = {address}\nrole = {role}\nprefer = {prefer}\n\n"
    return text + (order.sites or f"[site {order.site}]\naddress = nfs-a\nuser = 1001\n")


def first_site(settings: list[str], database: bool) -> str:
    """More lines for the last section of render(). `settings`: the words of `new-site`, as the program has read them."""
    lines = "".join(f"{key.strip()} = {value.strip()}\n" for key, _, value in (word.partition("=") for word in settings))
    return defaults.missing(lines, {"database": "yes" * database}) + lines
