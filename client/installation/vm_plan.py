"""The VMs of a cluster on the operator's own hosts: their sizes, addresses and libvirt definitions. Pure."""

import dataclasses
import ipaddress
import re
import uuid
from collections.abc import Collection

from connection.clusters import ClientError
from installation.machine import DATA_MIB, MEMORY_MIB, Machine

DISKS = "/var/lib/libvirt/images"
# Keys of the file of `cluster create`. "": required.
DEFAULTS = {"first-address": "", "gateway": "", "bridge": "br0", "cpus": "2", "data-disk": "50G", "php-disk": "4G",
            "data-memory": "2G", "php-memory": "2G", "web-memory": "512M", "mtu": "1500", "macs": "any"}
MACS = r"any|([0-9a-f][02468ace](:[0-9a-f]{2}){5}( |$))+"
# cache=none obeys flushes. A disk error must reach the node, which then lets its partner take over.
DOMAIN = """\
<domain type="{kind}">
  <name>{name}</name>
  <uuid>{uuid}</uuid>
  <memory unit="MiB">{memory_mib}</memory>
  <vcpu>{cpus}</vcpu>
  <os><type arch="x86_64" machine="q35">hvm</type></os>
  <features><acpi/><apic/></features>
  {cpu}
  <devices>
    <disk type="file" device="disk">
      <driver name="qemu" type="raw" cache="none" discard="unmap" error_policy="report"/>
      <source file="{disk}"/>
      <target dev="vda" bus="virtio"/>
    </disk>
    <interface type="bridge">
      <source bridge="{bridge}"/>
      <mac address="{mac}"/>
      <model type="virtio"/>
      <rom enabled="no"/>
    </interface>
    <serial type="pty"><log file="{console}" append="on"/></serial>
    <watchdog model="i6300esb" action="reset"/>
    <rng model="virtio"><backend model="random">/dev/urandom</backend></rng>
    <controller type="usb" model="none"/>
    <memballoon model="none"/>
  </devices>
</domain>
"""


def mib(text: str) -> int:
    """0: it is no size."""
    found = re.fullmatch(r"([0-9]{1,7}(?:\.[0-9]+)?) *([MGT])(?:I?B)?", text.upper())
    return int(float(found[1]) * 1024 ** "MGT".index(found[2])) if found else 0


def is_address(text: str) -> bool:
    try:
        return bool(ipaddress.IPv4Interface(text))
    except ValueError:
        return False


def checked(key: str, value: str) -> str:
    role, _, what = key.partition("-")
    value = value.lower().replace("-", ":") if key == "macs" else value
    if what in ("disk", "memory"):
        least = (DATA_MIB if what == "disk" else MEMORY_MIB)[role]
        good, expected = mib(value) >= least, f"a size of {least}M or more, such as {DEFAULTS[key]}"
    else:
        good, expected = {"first-address": (is_address(value) and "/" in value, "an address with its prefix length, such as 192.0.2.41/24"),
                          "gateway": (is_address(value) and "/" not in value, "an IPv4 address"),
                          "bridge": (bool(re.fullmatch("[A-Za-z0-9][A-Za-z0-9._-]{0,14}", value)), "the name of a bridge, such as br0"),
                          "mtu": (bool(re.fullmatch("[0-9]{4}", value)) and 1280 <= int(value) <= 9000, "1280 to 9000"),
                          "macs": (bool(re.fullmatch(MACS, value)) and len(set(value.split())) == len(value.split()),
                                   "different MAC addresses, such as 00:50:56:00:00:01"),
                          "cpus": (bool(re.fullmatch("[1-9][0-9]?", value)), "1 to 99")}[key]
    if not good:
        raise ClientError(f'found "{value}", expected {expected}')
    return value


def made_up_mac(endpoint: str) -> str:
    return "52:54:" + ipaddress.IPv4Address(endpoint).packed.hex(":")


@dataclasses.dataclass(frozen=True)
class VmPlan:
    cluster: str
    settings: dict[str, str]  # the keys of DEFAULTS; release 1.10.2 has written neither mtu nor macs

    def mac(self, endpoint: str) -> str:
        """`macs` has one for each address from first-address on."""
        macs = self.settings.get("macs", "any").split()
        index = int(ipaddress.IPv4Address(endpoint)) - int(ipaddress.IPv4Interface(self.settings["first-address"]).ip)
        if macs != ["any"] and index >= len(macs):
            raise ClientError(f"macs: found {len(macs)}, expected one for each address from first-address to {endpoint}")
        return made_up_mac(endpoint) if macs == ["any"] else macs[index]

    def memory_mib(self, role: str) -> int:
        return mib(self.settings.get(f"{role}-memory", "")) or MEMORY_MIB[role]

    def data_mib(self, role: str) -> int:
        return mib(self.settings.get(f"{role}-disk", ""))

    def new_machine(self, name: str, role: str, host: str, endpoints: Collection[str], taken: Collection[str]) -> Machine:
        """Its address follows all `endpoints`: a replaced VM may boot again when its host returns."""
        first, gateway = ipaddress.IPv4Interface(self.settings["first-address"]), self.settings["gateway"]
        address = max([first.ip, *(one + 1 for one in map(ipaddress.IPv4Address, endpoints) if one in first.network)])
        while str(address) in (*taken, gateway, str(first.network.network_address)):
            address += 1
        if address >= first.network.broadcast_address:
            raise ClientError(f"first-address: found no address for {name} from {first.ip} to the end of {first.network}")
        machine = Machine(name, role, host, str(address), stock=False, virtual=True)
        machine.cards = [f"{self.mac(machine.endpoint)} {address}/{first.network.prefixlen} via {gateway} mtu {self.settings.get('mtu', 1500)}"]
        return machine

    def names(self, machine: Machine) -> dict[str, str]:
        """On its host. The UUID tells it from a VM that it has replaced."""
        name = f"{self.cluster}-{machine.name}"
        return {"name": name, "uuid": str(uuid.uuid5(uuid.NAMESPACE_OID, f"{name} {machine.endpoint}")), "disk": f"{DISKS}/{name}.raw",
                "console": f"/var/log/libvirt/qemu/{name}-console.log", "bridge": self.settings["bridge"]}

    def domain(self, machine: Machine, kvm: bool) -> str:
        """With host-model, libvirt refuses a move to a processor that lacks a feature."""
        return DOMAIN.format(**self.names(machine), kind="kvm" if kvm else "qemu", cpu='<cpu mode="host-model"/>' * kvm,
                             mac=self.mac(machine.endpoint), memory_mib=self.memory_mib(machine.role),
                             cpus="1" if machine.role == "witness" else self.settings["cpus"])
