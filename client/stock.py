"""A machine that runs Debian or Ubuntu, reached by SSH. Nothing here writes to its disks."""

import ipaddress
import json
import os
import pathlib
import re
import shlex
import tarfile
import tempfile
from typing import Any

import health
import root_ssh
from images import Image
from machine import FACTS, Machine, choose_disks

# The files arrive as a tar archive, and stay in memory.
UNPACK = """folder=$(mktemp -d /dev/shm/supervisor.XXXXXX); trap 'rm -r "$folder"' EXIT; cd "$folder"; tar -xmo
[ "$(uname -m)" = x86_64 ] || fail "found $(uname -m), expected x86_64"
"""
# One line for each fact.
EXAMINE = """! grep -qsE '^(qemu-system|qemu-kvm$|kvm$)' /proc/[0-9]*/comm || fail "it runs virtual machines, so it is not taken over"
[ -e /sys/kernel/kexec_loaded ] && [ "$(cat /proc/sys/kernel/kexec_load_disabled)" = 0 ] || fail "its kernel has no kexec"
! od -An -tu1 -j4 /sys/firmware/efi/efivars/SecureBoot-* 2>/dev/null | grep -q 1 || fail "found Secure Boot: switch it off"
./supervisor machine --json
ip -json address
ip -json -4 route show default
echo $(lsblk -nrso TYPE,KNAME "$(findmnt -nvo SOURCE /)" | sed -n 's/^disk //p' | sort -u)
echo $(cat /run/systemd/resolve/resolv.conf /etc/resolv.conf 2>/dev/null | sed -n 's/^nameserver//p')
"""
# It outlives the connection and the folder.
BOOT = "exec 3<supervisor; setsid sh -c 'sleep 2; exec /proc/self/fd/3 worker take-over boot' </dev/null >/dev/null 2>&1 &"


def run(folder: pathlib.Path, machine: Machine, script: str, *files: pathlib.Path) -> list[str]:
    with tempfile.TemporaryFile() as stream:
        with tarfile.open(fileobj=stream, mode="w", dereference=True) as archive:
            archive.add(os.environ["SUPERVISOR"], "supervisor")
            for file in files:
                archive.add(file, file.name)
        stream.seek(0)
        return root_ssh.run(folder, machine, UNPACK + script, stream)


def card(links: list[dict[str, Any]], routes: list[dict[str, Any]], public: str) -> str:
    """The value of `card` for the interface of the default route."""
    link = next(link for link in links if link["ifname"] == routes[0]["dev"])
    addresses = [address for address in link["addr_info"] if address["family"] == "inet"]
    address = next((address for address in addresses if address["local"] == public), addresses[0])
    if not re.fullmatch("[0-9a-f:]{17}", link["address"]):
        raise ValueError(link["address"])
    if address.get("dynamic"):
        return f"{link['address']} dhcp mtu {link['mtu']:d}"
    own, gateway = ipaddress.IPv4Interface((address["local"], address["prefixlen"])), ipaddress.IPv4Address(routes[0]["gateway"])
    return f"{link['address']} {own} via {gateway} mtu {link['mtu']:d}"


def examine(folder: pathlib.Path, machine: Machine, image: Image, data_mib: int) -> None:
    lines = run(folder, machine, EXAMINE)[-5:]
    try:
        facts, links, routes = map(json.loads, lines[:3])
        machine.cards = [card(links, routes, machine.endpoint)]
        machine.nameservers = [word for word in dict.fromkeys(lines[4].split()) if re.fullmatch(r"(?!127\.)[0-9.]+", word)]
    except (ValueError, LookupError, TypeError, StopIteration):
        raise machine.error("expected an Ethernet card with an IPv4 address and the default route") from None
    if not health.fits(facts, FACTS):
        raise machine.error("this client does not understand its response")
    choose_disks(machine, facts, lines[3], image, data_mib)


def load(folder: pathlib.Path, machine: Machine, image: Image, operator_keys: list[str]) -> str:
    """Loads the image's kernel. Returns the host key that it will have."""
    with tempfile.TemporaryDirectory() as scratch:
        seed = pathlib.Path(scratch, "seed.conf")
        seed.write_text(machine.seed(operator_keys), "utf-8")
        script = shlex.join(["./supervisor", "worker", "take-over", "load", image.command_line])
        return "".join(run(folder, machine, script, seed, image.folder / "vmlinuz", image.folder / "initrd")[-1:])


def boot(folder: pathlib.Path, machine: Machine) -> None:
    run(folder, machine, BOOT)
