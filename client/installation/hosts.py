"""Creates, moves and removes VMs, by virsh on their hosts."""

import dataclasses
import json
import pathlib
import random
import re
import tempfile
from typing import IO

from connection import clusters
from connection.dialog import say
from installation import images, root_ssh
from installation.machine import MIB, Machine
from installation.vm_plan import DISKS, VmPlan

RECORD = "vms.json"  # in the cluster's folder

# It ends the script unless libvirt responds, so "no such VM" is never a guess.
PRELUDE = """export LIBVIRT_DEFAULT_URI=qemu:///system; umask 077
command -v virsh >/dev/null || fail "found no virsh, expected the packages libvirt-daemon-system, qemu-system-x86 and qemu-utils"
vms=$(virsh list --all --uuid --name); running=$(virsh list --uuid)
defined() { echo "$vms" | tr ' ' '\\n' | grep -qxF "$1"; }
runs() { echo "$running" | grep -qF "$uuid"; }
"""
VACANT = """! defined "$name" || fail "found a VM called $name. If it is not needed: virsh destroy $name; virsh undefine $name"
[ ! -e "$disk" ] || fail "found $disk. Remove it if it is not needed"
"""
# Disks are sparse, so what the others may still grow by is not free.
ROOM = """ip -details link show dev "$bridge" up | grep -q ' bridge ' || fail "found no bridge $bridge that is up"
awk '/^MemAvailable/ { print int($2 / 1024) }' /proc/meminfo
free=$(df -BM --output=avail "$disks" | tr -dc 0-9)
find "$disks/" -maxdepth 1 -name '*.raw' -printf '%s %b\\n' | awk -v free="$free" '{ free -= ($1 - 512 * $2) / 2^20 } END { print int(free) }'
cat /etc/machine-id
"""
# A datagram makes the host ask by ARP, if it has an address in that network.
NEIGHBOURS = """for address in $addresses; do
    ! ip route get "$address" | grep -q "^$address dev $bridge " || { ip neighbour flush to "$address"; bash -c "echo >/dev/udp/$address/9"; }
done
sleep 2; ip -4 neighbour show nud reachable; ip -4 -brief address
"""
KVM = "if virsh domcapabilities --virttype kvm >/dev/null 2>&1; then echo yes; else echo no; fi"
CREATE = """if ! defined "$uuid"; then
    ! defined "$name" || fail "found another VM called $name"
    cat >"$disk"
    echo "$checksum  $disk" | b2sum --check --quiet
    truncate -s "$bytes" "$disk"; sync "$disk"; rm -f "$console"
    echo "$domain" | virsh define /dev/stdin
fi
virsh autostart "$uuid"
runs || virsh start "$name"
"""
# QEMU sends memory and disk in the clear, so both pass through SSH. The move continues if the operator's connection breaks.
MIGRATE = """trap '' HUP PIPE
memory_port=7952 socket=/run/supervisor-move.$$ uri="qemu+ssh://root@$target/system?no_tty=1"
there() { ssh -n -oBatchMode=yes -S "$socket" "root@$target" "$@"; }
there -fNM -oExitOnForwardFailure=yes -oServerAliveInterval=15 \\
    -L "127.0.0.1:$memory_port:127.0.0.1:$memory_port" -L "127.0.0.1:$disk_port:127.0.0.1:$disk_port" >/dev/null ||
    fail "expected that root can run 'ssh $target' here without a question, and that no other VM is moving"
trap 'there -q -O exit || :' EXIT
there "umask 077; set -C; : >$disk && truncate -s $(stat -Lc %s "$disk") $disk"
virsh migrate --live --p2p --persistent --undefinesource --abort-on-error --auto-converge --copy-storage-all --copy-storage-synchronous-writes \\
    --listen-address 127.0.0.1 --migrateuri "tcp://127.0.0.1:$memory_port" --disks-port "$disk_port" "$uuid" "$uri" || {
    vms=$(virsh -c "$uri" list --all --uuid)
    defined "$uuid" || [ "$(virsh domstate "$uuid")" != running ] || { there rm "$disk"; fail "$name has not moved, and still runs here"; }
    exit 1
}
"""


@dataclasses.dataclass(frozen=True)
class Hosts:
    folder: pathlib.Path
    plan: VmPlan

    @classmethod
    def load(cls, folder: pathlib.Path) -> "Hosts | None":
        """None: `cluster create` has not made this cluster's VMs."""
        return cls(folder, VmPlan(**json.loads((folder / RECORD).read_bytes()))) if (folder / RECORD).exists() else None

    def save(self) -> None:
        clusters.replace(self.folder / RECORD, json.dumps(dataclasses.asdict(self.plan), indent=1))

    def _run(self, machine: Machine, script: str, stdin: IO[bytes] | None = None, /, **variables: object) -> list[str]:
        return root_ssh.run(self.folder, machine, PRELUDE + script, stdin, **self.plan.names(machine), **variables)

    def _has_kvm(self, machine: Machine) -> bool:
        return self._run(machine, KVM)[-1] == "yes"

    def require_room(self, machines: list[Machine]) -> str:
        """For machines of one host. Returns its machine ID."""
        for machine in machines:
            self._run(machine, VACANT)
        *free, identity = self._run(machines[0], ROOM, disks=DISKS)[-3:]
        needed = {"of free memory": sum(self.plan.memory_mib(one.role) for one in machines),
                  f"free in {DISKS}": sum(one.system_disk["bytes"] // MIB for one in machines)}
        for found, (what, mib) in zip(free, needed.items()):
            if not found.isdecimal() or int(found) < mib:
                raise machines[0].error(f"found {found} MiB {what}, expected {mib} for {' '.join(one.name for one in machines)}")
        return identity

    def examine(self, machines: list[Machine]) -> None:
        """Changes nothing."""
        seen: dict[str, str] = {}
        for host in dict.fromkeys(machine.host for machine in machines):
            say(f"checking {host}")
            guests = [machine for machine in machines if machine.host == host]
            if (other := seen.setdefault(self.require_room(guests), host)) != host:
                raise guests[0].error(f"found the /etc/machine-id of {other}, expected another machine")
            used = re.split(r"[\s/]", " ".join(self._run(guests[0], NEIGHBOURS, addresses=" ".join(one.endpoint for one in guests))))
            for machine in (one for one in guests if one.endpoint in used):
                raise machine.error(f"found {machine.endpoint} in use, expected free addresses from first-address on")
            if not self._has_kvm(guests[0]):
                say(f"warning: {host} has no KVM: its VMs will be emulated, which is too slow for customers")

    def create(self, machine: Machine, image: images.Image, seed: str) -> None:
        with tempfile.TemporaryFile() as disk:
            checksum = images.write_seeded(image, seed, disk)
            self._run(machine, CREATE, disk, checksum=checksum, bytes=machine.system_disk["bytes"],
                      domain=self.plan.domain(machine, self._has_kvm(machine)))

    def host_key(self, machine: Machine) -> str:
        """From the console, which only the host can read."""
        lines = self._run(machine, 'tail -c 65536 "$console"')
        if not (keys := re.findall(r"its host key is (ssh-ed25519 \S{68})", "\n".join(lines))):
            raise machine.error(f"it has not booted; see {self.plan.names(machine)['console']} there")
        return str(keys[-1])

    def has(self, machine: Machine) -> bool:
        return self._run(machine, 'if defined "$uuid"; then echo yes; else echo no; fi')[-1] == "yes"

    def disk_bytes(self, machine: Machine) -> int:
        return int(self._run(machine, 'stat -Lc %s "$disk"')[-1])

    def migrate(self, machine: Machine, target: str) -> None:
        """libvirt 9.0 refuses a port for disks that an earlier move has used."""
        self._run(machine, MIGRATE, target=target, disk_port=random.randrange(20000, 30000))

    def finish_move(self, old: Machine, new: Machine) -> None:
        """The old disk is outdated, and has the node's secret key."""
        self._run(new, 'runs || fail "$name does not run here"; sync "$disk"; virsh autostart "$uuid"')
        self._run(old, '! defined "$name" || fail "$name is still defined here"; rm -f "$disk"')

    def remove(self, machine: Machine) -> None:
        """Its disk stays."""
        self._run(machine, '! defined "$uuid" || virsh undefine "$uuid"')
