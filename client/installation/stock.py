"""A machine that runs Debian or Ubuntu, reached by SSH. Nothing here changes what is on its disks."""

import contextlib
import json
import os
import pathlib
import re
import shlex
import tarfile
import tempfile
from typing import Any

from commands import health
from installation import cards, probes, root_ssh
from installation.images import Image
from installation.machine import FACTS, Machine, choose_disks, require_drivers

# The files arrive as a tar archive, and stay in memory.
UNPACK = """folder=$(mktemp -d /dev/shm/supervisor.XXXXXX); trap 'rm -r "$folder"' EXIT; cd "$folder"; tar -xmo
[ "$(uname -m)" = x86_64 ] || fail "found $(uname -m), expected x86_64"
"""
# These print one line for each fact. A device is the nearest one on a bus that the image searches.
EXAMINE = """! grep -qsE '^(qemu-system|qemu-kvm$|kvm$)' /proc/[0-9]*/comm || fail "it runs virtual machines, so it is not taken over"
[ -e /sys/kernel/kexec_loaded ] && [ "$(cat /proc/sys/kernel/kexec_load_disabled)" = 0 ] || fail "its kernel has no kexec"
! od -An -tu1 -j4 /sys/firmware/efi/efivars/SecureBoot-* 2>/dev/null | grep -q 1 || fail "found Secure Boot: switch it off"
device() {
	at=$(readlink -f "$1/device") || return 0
	while [ -n "$at" ] && ! grep -shE '^(pci|virtio|xen|vmbus):' "$at/modalias"; do at=${at%/*}; done
}
./supervisor machine --json
echo $(lsblk -nrso TYPE,KNAME "$(findmnt -nvo SOURCE /)" | sed -n 's/^disk //p' | sort -u)
echo $(cat /run/systemd/resolve/resolv.conf /etc/resolv.conf 2>/dev/null | sed -n 's/^nameserver//p')
echo $(for one in /sys/block/*; do echo "${one##*/}=$(device "$one")"; done
	for one in /sys/class/net/*/device; do [ -e "${one%/*}/master" ] || echo "$(cat "${one%/*}/address")=$(device "${one%/*}")"; done)
"""
NETWORK = """ip -json address
ip -json -4 route
ip -json -6 route 2>/dev/null || echo []
ip -json -4 rule
echo $(for one in /sys/class/net/*/device; do basename "${one%/*}"; done)
"""
# An empty disk gets the blocks that it has. Prints nanoseconds.
FLUSH = """if [ -n "$disk" ]; then from=/dev/$disk to=/dev/$disk; else from=/dev/zero to=$(mktemp -p /var/tmp); trap 'rm "$to"' EXIT; fi
write() { dd if="$from" of="$to" bs=4k count="$count" conv=notrunc oflag=dsync status=none; }
write; begun=$(date +%s%N); write; echo $(($(date +%s%N) - begun))
"""
FLUSHES = 50
PROBE_S = 20
# It outlives the connection and the folder.
BOOT = "exec 3<supervisor; setsid sh -c 'sleep 2; exec /proc/self/fd/3 worker take-over boot' </dev/null >/dev/null 2>&1 &"


def run(folder: pathlib.Path, machine: Machine, script: str, *files: pathlib.Path, image: Image | None = None) -> list[str]:
    with tempfile.TemporaryFile() as stream:
        with tarfile.open(fileobj=stream, mode="w", dereference=True) as archive:
            archive.add(image.program if image else os.environ["SUPERVISOR"], "supervisor")
            for file in files:
                archive.add(file, file.name)
        stream.seek(0)
        return root_ssh.run(folder, machine, UNPACK + script, stream)


def examine_network(folder: pathlib.Path, machine: Machine) -> None:
    lines = root_ssh.run(folder, machine, NETWORK)[-5:]
    try:
        network = cards.Network(*map(json.loads, lines[:4]))
        machine.cards, machine.dropped = cards.convert(network, lines[4].split(), machine.endpoint, machine.role == "web")
    except (ValueError, LookupError, TypeError, AttributeError):
        raise machine.error("expected an Ethernet card with an IPv4 address and the default route") from None


def examine(folder: pathlib.Path, machine: Machine, image: Image, data_mib: int) -> None:
    lines, facts = run(folder, machine, EXAMINE, image=image)[-4:], None
    with contextlib.suppress(ValueError, IndexError):
        facts = json.loads(lines[0])
    if not facts or len(lines) < 4 or not health.fits(facts, FACTS):
        raise machine.error("this client does not understand its response")
    machine.nameservers = [word for word in dict.fromkeys(lines[2].split()) if re.fullmatch(r"(?!127\.)[0-9.]+", word)]
    examine_network(folder, machine)
    choose_disks(machine, facts, lines[1], image, data_mib)
    require_drivers(machine, dict(word.partition("=")[::2] for word in lines[3].split()), image)


def measure(folder: pathlib.Path, machine: Machine, image: Image, machines: list[Machine], ports: list[int]) -> None:
    """All of `machines` do this at once. The old system may have a firewall, so silence proves nothing."""
    if len(machines) > 1:
        results: Any = None
        script = shlex.join(["./supervisor", *probes.words(machine, machines, ports, PROBE_S)])
        with contextlib.suppress(ValueError, IndexError):
            results = json.loads(run(folder, machine, script, image=image)[-1])
        if health.fits(results, probes.SHAPE):
            machine.round_trip_ms = max((one["round_trip_us"] for one in results), default=0) / 1000
    if machine.role == "data" and not machine.keeps_data:
        lines = root_ssh.run(folder, machine, FLUSH, disk=machine.data_disk.get("name", ""), count=FLUSHES)
        machine.flush_ms = int(lines[-1]) / FLUSHES / 1e6 if lines and lines[-1].isdecimal() else 0


def load(folder: pathlib.Path, machine: Machine, image: Image, operator_keys: list[str]) -> str:
    """Loads the image's kernel. Returns the host key that it will have."""
    with tempfile.TemporaryDirectory() as scratch:
        seed = pathlib.Path(scratch, "seed.conf")
        seed.write_text(machine.seed(operator_keys), "utf-8")
        script = shlex.join(["./supervisor", "worker", "take-over", "load", image.command_line])
        return "".join(run(folder, machine, script, seed, image.folder / "vmlinuz", image.folder / "initrd", image=image)[-1:])


def boot(folder: pathlib.Path, machine: Machine, image: Image) -> None:
    run(folder, machine, BOOT, image=image)
