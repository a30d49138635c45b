"""A machine that runs Debian or Ubuntu, reached by root's SSH. Nothing here writes to its disks."""

import ipaddress
import json
import os
import pathlib
import re
import shlex
import socket
import subprocess
import tarfile
import tempfile
from typing import IO, Any

import health
from images import Image
from machine import FACTS, Machine, choose_disks
from transport import ALWAYS, DEFAULTS, SSH_FAILED, Unreachable, quoted

# The files arrive as a tar archive, and stay in memory.
UNPACK = """set -e; PATH=$PATH:/usr/sbin:/sbin
folder=$(mktemp -d /dev/shm/supervisor.XXXXXX); trap 'rm -r "$folder"' EXIT; cd "$folder"; tar -xmo
[ "$(uname -m)" = x86_64 ] || { echo "found $(uname -m), expected x86_64" >&2; exit 1; }
"""
# One line for each fact.
EXAMINE = """[ -e /sys/kernel/kexec_loaded ] && [ "$(cat /proc/sys/kernel/kexec_load_disabled)" = 0 ] ||
    { echo "its kernel has no kexec" >&2; exit 1; }
! od -An -tu1 -j4 /sys/firmware/efi/efivars/SecureBoot-* 2>/dev/null | grep -q 1 || { echo "found Secure Boot: switch it off" >&2; exit 1; }
./supervisor machine --json
ip -json address
ip -json -4 route show default
echo $(lsblk -nrso TYPE,KNAME "$(findmnt -nvo SOURCE /)" | sed -n 's/^disk //p' | sort -u)
echo $(cat /run/systemd/resolve/resolv.conf /etc/resolv.conf 2>/dev/null | sed -n 's/^nameserver//p')
"""
# It outlives the connection and the folder.
BOOT = "exec 3<supervisor; setsid sh -c 'sleep 2; exec /proc/self/fd/3 worker take-over boot' </dev/null >/dev/null 2>&1 &"


def ssh(folder: pathlib.Path, words: list[str], stdin: IO[bytes] | int = subprocess.DEVNULL) -> "subprocess.CompletedProcess[str]":
    with tempfile.NamedTemporaryFile("w") as config:
        print(f"Include {quoted(folder / 'ssh_config')}\n{DEFAULTS}", file=config, flush=True)
        return subprocess.run(["ssh", "-F", config.name, "-l", "root", "-S", "none", *(f"-o{option}" for option in ALWAYS), *words],
                              stdin=stdin, capture_output=True, text=True, errors="replace", check=False)


def run(folder: pathlib.Path, machine: Machine, script: str, *files: pathlib.Path) -> list[str]:
    with tempfile.TemporaryFile() as stream:
        with tarfile.open(fileobj=stream, mode="w", dereference=True) as archive:
            archive.add(os.environ["SUPERVISOR"], "supervisor")
            for file in files:
                archive.add(file, file.name)
        stream.seek(0)
        done = ssh(folder, ["--", machine.host, shlex.join(["sh", "-c", UNPACK + script])], stream)
    if done.returncode != 0:
        error = machine.error("; ".join(done.stderr.strip().splitlines()[-3:]) or done.stdout.strip() or "ssh has failed")
        raise Unreachable(str(error)) if done.returncode == SSH_FAILED else error
    return done.stdout.splitlines()


def endpoint(folder: pathlib.Path, machine: Machine) -> str:
    found = re.search(r"(?m)^hostname (.*)$", ssh(folder, ["-G", "--", machine.host]).stdout)
    try:
        return socket.gethostbyname(found[1] if found else machine.host)
    except (OSError, UnicodeError):
        raise machine.error("found no IPv4 address of that name") from None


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
    lines = run(folder, machine, EXAMINE)[-5:]  # a login script may print its own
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
        seed.write_text("".join([*(f"operator-key = {key}\n" for key in operator_keys), *(f"card = {card}\n" for card in machine.cards)]), "utf-8")
        script = shlex.join(["./supervisor", "worker", "take-over", "load", image.command_line])
        return "".join(run(folder, machine, script, seed, image.folder / "vmlinuz", image.folder / "initrd")[-1:])


def boot(folder: pathlib.Path, machine: Machine) -> None:
    run(folder, machine, BOOT)
