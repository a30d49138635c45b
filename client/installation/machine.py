"""A machine on its way to becoming a node, and whether it is fit for that. Pure."""

import dataclasses
import fnmatch
import re
from typing import Any

from connection.clusters import ClientError, Node
from installation.cards import is_ipv6
from installation.images import Image

MIB = 1 << 20
MEMORY_MIB = {"data": 1024, "php": 1024, "web": 512, "witness": 512}
FIRMWARE_SHARE = 0.1  # of the memory that a provider sells, the kernel may see so much less
DATA_MIB = {"data": 512, "php": 512, "web": 0, "witness": 0}
# Models of disks that are wiped when the machine stops: at AWS, Azure and Google.
EPHEMERAL = re.compile(r"Amazon EC2 NVMe Instance Storage|Microsoft NVMe Direct Disk|nvme_card[0-9]*$|EphemeralDisk")
SYSTEM = "system"  # instead of the name of a data disk

Disk = dict[str, Any]
# Of `supervisor machine --json`, for health.fits().
FACTS = {"unjoined": bool, "boot_id": str, "memory_mib": int, "running": str, "permanent": str, "slots": {"a": str, "b": str},
         "disks": [{"name": str, "bytes": int, "sector_bytes": int, "data_bytes": int, "content": str, "fingerprint": str}]}


@dataclasses.dataclass
class Machine:
    name: str
    role: str
    host: str  # as the operator names it to ssh
    endpoint: str = ""
    cards: list[str] = dataclasses.field(default_factory=list)
    nameservers: list[str] = dataclasses.field(default_factory=list)
    system_disk: Disk = dataclasses.field(default_factory=dict)
    data_disk: Disk = dataclasses.field(default_factory=dict)  # empty: the rest of the system disk
    stock: bool = True  # it runs another system; otherwise our disk image
    virtual: bool = False  # a VM that we make on `host`
    user: str = "root"  # on `host`; any other uses sudo
    wanted_disk: str = ""  # the operator's choice of `data_disk`
    may_keep_data: bool = False  # `wanted_disk` may be that of an earlier data node
    disks: list[Disk] = dataclasses.field(default_factory=list)  # all that it has
    dropped: list[str] = dataclasses.field(default_factory=list)  # of its network
    round_trip_ms: float = 0  # to the farthest other machine; 0: not measured
    flush_ms: float = 0
    # What has happened so far.
    host_key: str = ""
    key: str = ""
    tunnel_key: str = ""
    written: bool = False
    joined: bool = False

    @property
    def node(self) -> Node:
        return Node(self.name, self.role, self.endpoint, False)

    @property
    def keeps_data(self) -> bool:
        return bool(self.data_disk.get("content") == "data")

    def error(self, text: str) -> ClientError:
        return ClientError(f"{self.name} ({self.host}): {text}")

    def seed(self, operator_keys: list[str]) -> str:
        """Without IPv6, because a node that has not joined has no firewall."""
        return "".join([*(f"operator-key = {key}\n" for key in operator_keys), *(f"card = {card}\n" for card in self.cards if not is_ipv6(card))])

    def data_mib(self, image: Image) -> int:
        return room_mib(self.data_disk) if self.data_disk else room_mib(self.system_disk, image)


def room_mib(disk: Disk, image: Image | None = None) -> int:
    """Of the data partition, on a disk with or without the image. sfdisk aligns both ends to a MiB, and the table has a copy at the disk's end."""
    return int(disk["bytes"] - 34 * 512) // MIB - (image.disk_mib - 1 if image else 1)


def model(disk: Disk) -> str:
    """Older images report none."""
    return str(disk.get("model", ""))


def is_ephemeral(disk: Disk) -> bool:
    return bool(EPHEMERAL.match(model(disk)))


def disk_name(word: str) -> str:
    if not re.fullmatch("[a-z]+([0-9]+n[0-9]+)?", name := word.removeprefix("/dev/")):
        raise ClientError(f'found "{word}", expected a whole disk such as sdb or nvme1n1, or {SYSTEM}')
    return name


def is_kept(machine: Machine, disk: Disk) -> bool:
    return machine.may_keep_data and (disk["name"], disk["content"]) == (machine.wanted_disk, "data")


def choose_data_disk(machine: Machine, others: dict[str, Disk], data_mib: int) -> Disk:
    """Empty: the rest of the system disk. Not even the operator can have a disk with content erased."""
    fit = {name: disk for name, disk in others.items() if disk["content"] == "empty" and room_mib(disk) >= data_mib}
    if not data_mib or machine.wanted_disk in (SYSTEM, machine.system_disk["name"]):
        return {}
    if not machine.wanted_disk:
        return max((disk for disk in fit.values() if not is_ephemeral(disk)), key=lambda disk: disk["bytes"], default={})
    if not (wanted := others.get(machine.wanted_disk)):
        raise machine.error(f"found no disk {machine.wanted_disk} with sectors of 512 bytes, expected one of: {' '.join([SYSTEM, *others])}")
    if wanted["name"] not in fit and not is_kept(machine, wanted):
        raise machine.error(f"found {'room for %d MiB' % room_mib(wanted) if wanted['content'] == 'empty' else 'data'} on {wanted['name']}, "
                            f"expected an empty disk with room for {data_mib} MiB")
    return wanted


def choose_disks(machine: Machine, facts: dict[str, Any], system: str, image: Image, data_mib: int = 0) -> None:
    """Raises if the machine is too small."""
    memory_mib = max(MEMORY_MIB[machine.role], image.memory_mib)
    if facts["memory_mib"] < max(memory_mib * (1 - FIRMWARE_SHARE), image.memory_mib):
        raise machine.error(f"found {facts['memory_mib']} MiB of memory, expected {memory_mib} or more for the role {machine.role}")
    disks = {disk["name"]: disk for disk in facts["disks"] if disk["sector_bytes"] == 512}
    if system not in disks:
        raise machine.error(f'found the system on "{system}", expected one disk with sectors of 512 bytes')
    machine.system_disk, machine.disks = disks.pop(system), facts["disks"]
    for disk in facts["disks"]:
        if disk["content"] in ("system", "data") and disk["name"] != system and not is_kept(machine, disk):
            keep = f", or keep its data with `node replace --data-disk={disk['name']}`" * (disk["content"] == machine.role == "data")
            raise machine.error(f"found a disk of another node, {disk['name']}: detach it{keep}")
    data_mib = max(data_mib, DATA_MIB[machine.role])
    machine.data_disk = choose_data_disk(machine, disks, data_mib)
    found_mib, rest_mib = machine.system_disk["bytes"] // MIB, 0 if machine.data_disk else data_mib
    if found_mib < image.disk_mib or room_mib(machine.system_disk, image) < rest_mib:
        raise machine.error(f"found {found_mib} MiB on {system}, expected {image.disk_mib + rest_mib} or more for the role {machine.role}")


def require_drivers(machine: Machine, devices: dict[str, str], image: Image) -> None:
    """`devices`: the modalias of each disk and card, by the disk's name or the card's MAC address."""
    needed = [machine.system_disk["name"], machine.data_disk.get("name"), *(card.split()[0] for card in machine.cards)]
    for name in dict.fromkeys(needed):
        if image.drivers and devices.get(name) and not any(fnmatch.fnmatchcase(devices[name], pattern) for pattern in image.drivers):
            raise machine.error(f"the image has no driver for {name} ({devices[name]}): choose virtio devices at the provider")


def recognise(machine: Machine, planned: Disk, disks: list[Disk], content: str) -> str:
    """The name of a disk under another kernel. `content`: what it has if an earlier run has begun with it."""
    same_size = [disk for disk in disks if disk["bytes"] == planned["bytes"]]
    found = ([disk for disk in same_size if disk["content"] == content]
             or [disk for disk in same_size if (disk["content"], disk["fingerprint"]) == (planned["content"], planned["fingerprint"])])
    if len(found) == 1 or found and planned["content"] == "empty":
        return str(max(found, key=lambda disk: (model(disk) == model(planned), disk["name"] == planned["name"]))["name"])
    raise machine.error(f"the new system finds {len(found)} disks like {planned['name']}, expected one; its image may lack the driver")
