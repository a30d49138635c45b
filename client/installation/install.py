"""Turns machines into nodes. Each step is recorded in the cluster's folder, so the same command continues after an interruption."""

import base64
import concurrent.futures
import contextlib
import dataclasses
import functools
import json
import os
import pathlib
import re
import subprocess
import threading
from collections.abc import Callable

from commands import health
from commands.status import size, table
from connection import clusters, document, ustar
from connection.clusters import ClientError, Cluster
from connection.dialog import say
from connection.transport import OPERATOR_PORT, RESPONSE_S, Denied, Rejected, Transport, Unreachable, for_each
from installation import probes, root_ssh, stock, waiting
from installation.hosts import RECORD, Hosts
from installation.images import Image
from installation.machine import DATA_MIB, MIB, Machine, choose_disks, is_ephemeral, model, recognise

INSTALLER_ROLE = "web"  # its image is the smallest
JOURNAL, PINNED = "installing.json", "installing_hosts"
PROBE_S = 30


def random_key() -> str:
    return base64.b64encode(os.urandom(32)).decode()


def with_trial_keys(machine: Machine) -> Machine:
    """To check a cluster file before the node has made its keys."""
    return dataclasses.replace(machine, key=random_key(), tunnel_key=random_key())


def invitation(text: str, secrets: str, time: int) -> bytes:
    return ustar.pack({"cluster.conf": text.encode(), "secrets": secrets.encode()}, mtime=time)


def scan_host_key(machine: Machine) -> str:
    scan = subprocess.run(["ssh-keyscan", "-T", "15", "-t", "ed25519", "-p", str(OPERATOR_PORT), machine.endpoint],
                          capture_output=True, text=True, errors="replace", check=False)
    found = re.search(r"(?m)^[^#\s]+ (ssh-ed25519 \S+)$", scan.stdout)
    return found[1] if found else ""


def disk_rows(machine: Machine) -> list[dict[str, str]]:
    data = "data" if machine.role == "data" else "cache"
    uses = {machine.system_disk["name"]: f"system and {data}" if DATA_MIB[machine.role] and not machine.data_disk else "system",
            machine.data_disk.get("name"): data + ", which is kept" * machine.keeps_data}
    return [{"node": machine.name, "name": disk["name"], "size": size(disk["bytes"]), "model": model(disk),
             "use": uses.get(disk["name"], "none: ephemeral" if is_ephemeral(disk) else "none")} for disk in machine.disks]


class Installation:
    def __init__(self, name: str, folder: pathlib.Path, machines: list[Machine], images: dict[str, Image], hosts: Hosts | None) -> None:
        """With `hosts`, the machines are VMs that do not exist yet."""
        self.name, self.folder, self.machines, self.images, self.hosts = name, folder, machines, images, hosts
        self.database_key = random_key()  # of a new cluster
        self.resumed = (folder / JOURNAL).exists()
        self._lock = threading.Lock()
        folder.mkdir(0o700, parents=True, exist_ok=True)
        if self.resumed:
            journal = json.loads((folder / JOURNAL).read_bytes())
            self.machines, self.database_key = [Machine(**fields) for fields in journal["machines"]], journal["database_key"]
            if [(one.role, one.host, one.virtual) for one in self.machines] != [(one.role, one.host, one.virtual) for one in machines]:
                raise ClientError(f"the installation of {' '.join(one.host for one in self.machines)} is not finished. Repeat its command, "
                                  f"or give it up by removing {folder / JOURNAL}")
            for recorded, named in zip(self.machines, machines):
                recorded.user, recorded.wanted_disk, recorded.may_keep_data = named.user, named.wanted_disk, named.may_keep_data
            say("continuing the interrupted installation")

    @property
    def host_keys(self) -> dict[str, str]:
        return {machine.name: machine.host_key for machine in self.machines if machine.host_key}

    def _pin(self, machine: Machine, host_key: str) -> None:
        if not clusters.HOST_KEY.fullmatch(f"{machine.name} {host_key}"):
            raise machine.error("it has sent no host key")
        with self._lock:
            machine.host_key = host_key
            clusters.replace(self.folder / PINNED, "".join(f"{name} {key}\n" for name, key in self.host_keys.items()))

    def _record(self) -> None:
        with self._lock:
            journal = {"machines": [dataclasses.asdict(machine) for machine in self.machines], "database_key": self.database_key}
            clusters.replace(self.folder / JOURNAL, json.dumps(journal, indent=1))

    def finish(self) -> None:
        (self.folder / JOURNAL).unlink()
        (self.folder / PINNED).unlink()

    def _transport(self, machines: list[Machine]) -> "contextlib.closing[Transport]":
        return contextlib.closing(Transport(Cluster(self.name, OPERATOR_PORT, [machine.node for machine in machines], self.folder, PINNED)))

    def _on_all(self, step: Callable[[Transport, Machine], None], only: list[Machine] | None = None, outcome: str = "") -> None:
        machines = {machine.node: machine for machine in only or self.machines}
        with self._transport(self.machines) as transport:
            futures = for_each(list(machines), lambda node: step(transport, machines[node]))
            concurrent.futures.wait(futures)
        if errors := [str(error) for future in futures if (error := future.exception())]:
            raise ClientError("\n".join([*errors, f"{outcome}the same command continues from here"]))

    # --- nothing is changed

    def _examine_unjoined(self, machine: Machine, data_mib: int) -> bool:
        """Whether the machine has booted our disk image. The plan shows its host key, for a comparison with the console."""
        if not (host_key := scan_host_key(machine)):
            return False
        self._pin(machine, host_key)
        with self._transport([machine]) as transport:
            facts = waiting.ask(transport, machine.node, "machine")
            machine.cards = document.read(transport.call(machine.node, ["config"])).values("card")
        if not facts["unjoined"]:
            raise machine.error("it is a member of a cluster already")
        if not facts["slots"].get(facts["running"], "").startswith(machine.role + " "):
            raise machine.error(f"expected it to have booted the disk image of the role {machine.role}")
        machine.stock = False
        system = " ".join(disk["name"] for disk in facts["disks"] if disk["content"] == "system")
        choose_disks(machine, facts, system, self.images[machine.role], data_mib)
        return True

    def _examine(self, machine: Machine, data_mib: int) -> None:
        machine.endpoint = root_ssh.address(self.folder, machine)
        try:
            stock.examine(self.folder, machine, self.images[machine.role], data_mib)
        except Unreachable:
            if not self.resumed and not self._examine_unjoined(machine, data_mib):
                raise

    def _notice_new_system(self, machine: Machine) -> None:
        """A written machine that takes the old login has been reinstalled."""
        if scan_host_key(machine) == machine.host_key:
            return
        try:
            root_ssh.run(self.folder, machine, ":")
        except ClientError as error:
            if root_ssh.HOST_KEY_CHANGED in str(error):
                raise
            return
        say(f"{machine.name}: it has a new system, so its installation starts again")
        machine.written = machine.joined = False
        machine.host_key = ""

    def _plan_disk(self, hosts: Hosts, machine: Machine, data_mib: int) -> None:
        image, memory_mib = self.images[machine.role], hosts.plan.memory_mib(machine.role)
        disk = {"name": "vda", "bytes": (image.disk_mib + max(data_mib, hosts.plan.data_mib(machine.role))) * MIB, "sector_bytes": 512,
                "content": "system", "fingerprint": ""}
        choose_disks(machine, {"memory_mib": memory_mib, "disks": [disk]}, "vda", image)

    def examine(self, data_mib: int = 0) -> None:
        """One machine at a time, because ssh may ask about its host key. After an interruption, a machine may have a new Debian."""
        if self.hosts and not self.resumed:
            for machine in self.machines:
                self._plan_disk(self.hosts, machine, data_mib)
            self.hosts.examine(self.machines)
        errors = []
        for machine in (machine for machine in self.machines if machine.stock):
            say(f"{machine.name}: checking {machine.host}")
            try:
                if machine.written:
                    self._notice_new_system(machine)
                if not machine.written:
                    self._examine(machine, data_mib)
            except ClientError as error:
                errors.append(str(error))
        if (joined := [one.name for one in self.machines if one.joined]) and not all(one.written for one in self.machines):
            errors.append(f"{' '.join(joined)} have joined a cluster with the old keys of the others: reinstall them too")
        if errors:
            raise ClientError("\n".join([*errors, "nothing was changed"]))

    def measure(self, ports: list[int]) -> None:
        if not self.resumed and (machines := [machine for machine in self.machines if machine.stock]):
            self._on_all(lambda _, machine: stock.measure(self.folder, machine, self.images[machine.role], machines, ports), machines)

    def show_plan(self) -> str:
        """Returns what the operator has to confirm."""
        if self.hosts:
            rows = [{"name": one.name, "host": one.host, "endpoint": one.endpoint, "memory": size(self.hosts.plan.memory_mib(one.role) * MIB),
                     "disk": size(one.system_disk["bytes"])} for one in self.machines]
            say("\n".join(table(rows, name="NODE", host="HOST", endpoint="ADDRESS", memory="MEMORY", disk="DISK")) + "\n")
            return "These VMs will be created."
        rows = [{"name": one.name, "endpoint": one.endpoint,
                 "erased": " ".join(disk["name"] for disk in (one.system_disk, {} if one.keeps_data else one.data_disk) if disk),
                 "data": size(one.data_mib(self.images[one.role]) << 20) if DATA_MIB[one.role] else "",
                 "trip": f"{one.round_trip_ms:.1f} ms" * bool(one.round_trip_ms), "flush": f"{one.flush_ms:.1f} ms" * bool(one.flush_ms)}
                for one in self.machines]
        say("\n".join(table(rows, name="NODE", endpoint="ADDRESS", erased="ERASES", data="DATA", trip="ROUND TRIP", flush="FLUSH")) + "\n")
        rows = [{"node": one.name, "card": card} for one in self.machines for card in [*one.cards, *(f"dropped: {what}" for what in one.dropped)]]
        say("\n".join(table(rows, node="NODE", card="CARD")).lstrip() + "\n")
        rows = [row for machine in self.machines for row in disk_rows(machine)]
        say("\n".join(table(rows, node="NODE", name="DISK", size="SIZE", model="MODEL", use="USE")).lstrip() + "\n")
        for machine in (machine for machine in self.machines if is_ephemeral(machine.data_disk or machine.system_disk)):
            say(f"warning: {machine.name}: the provider wipes {(machine.data_disk or machine.system_disk)['name']} when the machine stops")
        for machine, warning in ((machine, warning) for machine in self.machines for warning in probes.warnings(machine)):
            say(f"warning: {machine.name}: {warning}")
        for machine in (machine for machine in self.machines if not machine.stock):
            say(f"{machine.name}: its console must show the host key {machine.host_key}")
        return "Everything on the erased disks will be lost."

    # --- a reset brings the old system back

    def _start_installer(self, transport: Transport, machine: Machine, operator_keys: list[str]) -> None:
        if machine.written:
            return
        if hosts := self.hosts:
            say(f"{machine.name}: creating its VM on {machine.host}")
            hosts.create(machine, self.images[machine.role], machine.seed(operator_keys))
            self._pin(machine, waiting.retry(transport, functools.partial(hosts.host_key, machine)))
        elif machine.stock:
            try:
                say(f"{machine.name}: starting the installer")
                self._pin(machine, stock.load(self.folder, machine, self.images[INSTALLER_ROLE], operator_keys))
                self._record()
                stock.boot(self.folder, machine, self.images[INSTALLER_ROLE])
            except Unreachable:
                if not machine.host_key:  # otherwise the installer may be running already
                    raise
        try:
            facts = waiting.retry(transport, lambda: waiting.ask(transport, machine.node, "machine"), final=(Denied,))
        except Denied as error:
            again = "remove its VM" if self.hosts else "reset the machine"
            raise ClientError(f"{error}. Load that key into ssh-agent, or name it as IdentityFile for `Host *.{self.name}` in ~/.ssh/config. "
                              f"To use another operator-key, {again} first") from None
        except Rejected:
            raise machine.error(f"another system than its installer responds at port {OPERATOR_PORT}") from None
        except ClientError as error:
            raise ClientError(f"{error}. Open TCP port {OPERATOR_PORT} in any firewall on the way, or reset the machine") from None
        recognise(machine, machine.system_disk, facts["disks"], "system")
        machine.key, machine.tunnel_key = str(facts.get("key")), str(facts.get("tunnel_key"))
        if not all(re.fullmatch("[A-Za-z0-9+/]{43}=", key) for key in (machine.key, machine.tunnel_key)):
            raise machine.error("it has sent no public keys")

    def _probe(self, transport: Transport, machine: Machine, ports: list[int]) -> None:
        done = transport.capture(machine.node, probes.words(machine, self.machines, ports, PROBE_S), RESPONSE_S + PROBE_S)
        results = None
        with contextlib.suppress(ValueError):
            results = json.loads(done.stdout)
        if not results or not health.fits(results, probes.SHAPE):
            raise machine.error(f"cannot test its network: {done.stderr.strip()}")
        if found := probes.problems(results, self.machines, ports):
            raise ClientError("\n".join(str(machine.error(problem)) for problem in found))

    # --- the old system is gone

    def _write(self, transport: Transport, machine: Machine) -> None:
        if machine.written:
            return
        image, node = self.images[machine.role], machine.node
        facts = waiting.ask(transport, node, "machine")
        system = recognise(machine, machine.system_disk, facts["disks"], "system")
        data = recognise(machine, machine.data_disk, facts["disks"], "data") if machine.data_disk else system
        if not facts["running"]:
            say(f"{machine.name}: writing the system to {system}")
            transport.call(node, ["machine", "install", system, image.blake2b["boot.img"]], image.folder / "boot.img")
            transport.call(node, ["machine", "write", "a", image.blake2b["slot.tar"]], image.folder / "slot.tar")
        if DATA_MIB[machine.role] and not machine.keeps_data:
            say(f"{machine.name}: erasing the data partition on {data}")
            transport.call(node, ["machine", "erase", data])
        machine.written = True
        self._record()

    def _write_and_boot(self, transport: Transport, machine: Machine, seconds: int) -> None:
        def require_booted() -> None:
            facts = waiting.ask(transport, machine.node, "machine")
            if not facts["running"] and not rebooted:
                say(f"{machine.name}: booting from its disk")
                transport.shut_down(machine.node, "reboot")
                rebooted.append(machine)
            if not facts["running"]:
                raise ClientError(f"{machine.name} is still shutting down")

        rebooted: list[Machine] = []
        self._write(transport, machine)
        try:
            if not machine.joined:
                waiting.retry(transport, require_booted, seconds)
        except ClientError as error:
            raise machine.error(f"it has not booted from its disk in {seconds} s ({error}). Read its console. The provider must boot the "
                                "disk's own boot loader, and no kernel of its own: at Linode, choose Direct Disk") from None

    def write_disks(self, operator_keys: list[str], ports: list[int], boot_s: int = waiting.BOOT_S) -> None:
        """No disk is written before every machine has shown that it runs our kernel, sees its disk and reaches the others. Only one is
        written before it has shown that such a disk boots."""
        if self.hosts:
            self.hosts.save()
        else:
            (self.folder / RECORD).unlink(missing_ok=True)  # of an installation that was given up
        self._record()
        self._on_all(lambda transport, machine: self._start_installer(transport, machine, operator_keys))
        if len(self.machines) > 1 and not any(machine.joined for machine in self.machines):
            erased = any(machine.written for machine in self.machines)
            self._on_all(lambda transport, machine: self._probe(transport, machine, ports), outcome="no disk was erased; " * (not erased))
        write = functools.partial(self._write_and_boot, seconds=boot_s)
        first = max(self.machines, key=lambda machine: (machine.written, machine.stock, machine.role == INSTALLER_ROLE))
        self._on_all(write, [first], "no other disk was erased; " * (sum(machine.written for machine in self.machines) < 2))
        self._on_all(write)

    def join(self, text: str, secrets: dict[str, str], time: int = 1) -> None:
        """`secrets`: lines of node.conf, by role. Settings that were applied after `time` replace `text`."""
        def join_one(transport: Transport, machine: Machine) -> None:
            node = machine.node
            if not machine.joined and waiting.ask(transport, node, "machine")["unjoined"]:
                transport.call(node, ["machine", "join", machine.name], invitation(text, secrets.get(machine.role, ""), time))
            machine.joined = True
            self._record()
            with contextlib.suppress(ClientError):  # an interrupted run may have rebooted it
                if waiting.ask(transport, node, "machine")["unjoined"]:
                    say(f"{machine.name}: booting")
                    transport.shut_down(node, "reboot")

        self._on_all(join_one)
