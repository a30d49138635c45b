"""Waits for the demo's site while the machines boot. It starts the data machines first, and gives up only when nothing moves."""

import contextlib
import dataclasses
import fnmatch
import os
import queue
import re
import threading
import time
from typing import Any

from progress import Progress
from state import Busy, DemoError, interrupts

STALL_S = 300  # without any progress
HEAD_START_S = 120  # of data machines without progress: one that is alone needs the others' votes
POLL_S = 3  # each request starts a program on an emulated machine
WRITTEN_BYTES = 1 << 20  # so much more on a disk is progress; a log grows more slowly

# What a machine is doing while one of these services is not ready, in the order of a boot.
STEPS = (("loading drivers", "module@*"),
         ("setting up the network", "firewall cards tunnel network gossip"),
         ("pairing the two data disks", "data-partition drbd fence drbd-primary"),
         ("formatting the data disk", "ocfs2-format"),
         ("mounting the data disk", "dlm ocfs2"),
         ("copying the sites' files", "site-folders share-files share-dirs"),
         ("starting the file server", "nfs-clients@* nfsd@* serve@*"),
         ("starting the database", "mariadb@* database-tend@*"),
         ("waiting for the data nodes", "settings share@* database-name@*"),
         ("starting PHP", "php-cgi@* apache@*"),
         ("starting the web server", "https nginx lighttpd*"))
LAST_STEP = "starting the last services"

Status = dict[str, Any]  # of `supervisor status --json`


def late_services(status: Status) -> list[Status]:
    return [service for service in status.get("services", ())
            if service.get("wanted", True) and service["state"] not in ("ready", "listening", "ended")]


def step_of(status: Status) -> tuple[str, list[Status]]:
    """What the machine is doing, and the services that it waits for."""
    late = late_services(status)
    for step, patterns in STEPS:
        if found := [service for service in late if any(fnmatch.fnmatch(service["name"], pattern) for pattern in patterns.split())]:
            return step, found
    return LAST_STEP, late


def phase_of(status: Status) -> tuple[str, str]:
    """The phase, as progress.py names it, and a detail."""
    if status.get("ready"):
        return "ready", ""
    wanted, late = sum(service.get("wanted", True) for service in status.get("services", ())), late_services(status)
    failed = [service["name"] for service in late if service["state"] == "failed"]
    return "services", f"{wanted - len(late)}/{wanted} " + (f"failed: {' '.join(failed)}" if failed else step_of(status)[0])


def has_mounted(status: Status) -> bool:
    return bool(status) and "ocfs2" not in [service["name"] for service in late_services(status)]


def copied(status: Status) -> str | None:
    """How far the machine is with the sites' first files. None: it copies none."""
    said = next((service.get("why", "") for service in status.get("services", ()) if service["name"] == "share-files"), None)
    found = re.search(r"(\d+) of (\d+) files", said or "")
    return "/".join(found.groups()) if found else "0" if said == "" else None


def advice(name: str, status: Status) -> list[str]:
    """Names the service that holds a machine up, and the command that tells more."""
    candidates = [service for service in late_services(status) if service["state"] == "failed"] or step_of(status)[1]
    if not candidates:
        return []
    service = next((service for service in candidates if service["state"] != "waiting"), candidates[0])
    return [f"    {service['name']}: {service['state']}{': ' + service['why'] if service.get('why') else ''}",
            f"    next: demo ctl {name} why; demo ctl {name} log {service['name']}"]


@dataclasses.dataclass
class Movement:
    """Only a new maximum is progress, so a service that restarts for ever is none."""
    at: float = dataclasses.field(default_factory=time.monotonic)
    best: dict[object, int] = dataclasses.field(default_factory=dict)

    def note(self, what: object, value: int) -> None:
        if value > self.best.get(what, -1):
            self.best[what], self.at = value, time.monotonic()

    def still_s(self) -> float:
        return time.monotonic() - self.at


def first_machines(machines: list[Any]) -> list[Any]:
    """All others wait for the data machines, and would only take their processors meanwhile."""
    return [machine for machine in machines if machine.role == "data"]


class Startup:
    def __init__(self, demo: Any, progress: Progress, accelerator: Any) -> None:
        """The first machines of `demo` are started."""
        self.demo, self.progress, self.accelerator = demo, progress, accelerator
        self.later = [machine for machine in demo.permanent() if not machine.running()]
        self.changes: queue.SimpleQueue[tuple[Any, Any]] = queue.SimpleQueue()
        self.stop = threading.Event()
        self.watched: dict[str, int] = {}  # the process of each machine
        self.statuses: dict[str, Status] = {}
        self.movement = Movement()
        self.answer = ""  # the site's last one; "": it is not being asked

    def copies(self, status: Status) -> bool:
        """An application's page needs all its files. Beside four more machines, a small host copies them several times slower."""
        return bool(self.demo.cluster.app) and has_mounted(status) and copied(status) is not None

    def watch(self, machine: Any) -> None:
        """Thread: reports each status of the machine until it is ready."""
        while not self.stop.is_set() and machine.running():
            if (status := self.demo.node_status(machine, STALL_S)) is not None:  # waits in the port until the machine reads it
                self.changes.put((machine, status))
                if status.get("ready") and not self.copies(status):
                    return
            self.stop.wait(1 if status is None else POLL_S)

    def watch_site(self) -> None:
        """Thread: reports each response of the site until one is good."""
        code: int | None = None
        while not (code and code < 400) and not self.stop.wait(0.5 if code is None else POLL_S):
            code, reason = self.demo.site_answers()
            if code and code < 400 and not self.demo.has_databases():
                code, reason = 503, "its databases are being made"
            self.changes.put((None, (code, reason)))

    def take_change(self) -> bool:
        """Whether the site is up."""
        with contextlib.suppress(queue.Empty):
            machine, news = self.changes.get(timeout=0.25)
            if machine:
                self.statuses[machine.name] = news
                self.movement.note(machine.name, sum(service["state"] == "ready" for service in news.get("services", ())))
                self.progress.set(machine.name, *(("services", f"{copied(news)} files copied") if self.copies(news) else phase_of(news)))
                return False
            code, reason = news
            self.answer = f"{code or ''} {reason}".strip()
            self.movement.note(("site", code), 0)
            return bool(code and code < 400)
        return False

    def look_at(self, machine: Any) -> None:
        pid = machine.process.pid()
        if pid and pid != self.watched.get(machine.name):
            self.watched[machine.name] = pid
            self.progress.set(machine.name, "starting")
            self.movement.best.pop(machine.name, None)
            self.movement.note(pid, 0)
            interrupts.start_thread(self.watch, machine)
        elif not pid:
            self.demo.accept_off(machine)
            self.progress.set(machine.name, "off")
        if pid and self.progress.phases[machine.name][0] == "starting" and machine.has_spoken():
            self.progress.set(machine.name, "kernel")
        for path, _ in machine.disks.values():  # sparse files
            with contextlib.suppress(FileNotFoundError):
                self.movement.note(path, os.stat(path).st_blocks * 512 // WRITTEN_BYTES)

    def head_start_is_over(self) -> bool:
        limit_s = min(HEAD_START_S, (self.demo.deadline_s or STALL_S) / 3)
        statuses = [self.statuses.get(machine.name, {}) for machine in first_machines(self.demo.permanent()) if machine.running()]
        return self.movement.still_s() > limit_s or all(has_mounted(status) and not self.copies(status) for status in statuses)

    def start_later_ones(self) -> None:
        with contextlib.suppress(Busy), self.demo.state.locked():
            if not self.demo.switch.pid():
                raise DemoError("powered off from elsewhere")
            for machine in self.later:
                if not machine.running():
                    machine.start(self.accelerator)
            self.later = []

    def ask_site(self) -> None:
        """Not before web1 is ready: its socket would take the requests, and it would have them all to answer."""
        ready = self.progress.phases["web1"][0] == "ready"
        if not self.answer and not self.later and (ready or self.movement.still_s() > STALL_S / 5):
            self.answer = "no response yet"
            interrupts.start_thread(self.watch_site)

    def wait(self) -> None:
        """Returns when the site responds with 200. The machines may still be busy behind it."""
        deadline_s, begun = self.demo.deadline_s, time.monotonic()
        try:
            while not self.take_change():
                over = deadline_s and time.monotonic() - begun > deadline_s
                if self.later and (over or self.head_start_is_over()):
                    self.start_later_ones()
                for machine in self.demo.permanent():
                    self.look_at(machine)
                self.ask_site()
                if over or self.movement.still_s() > STALL_S:
                    when = f" after {deadline_s} s" if over else f", and nothing has moved for {STALL_S} s"
                    raise DemoError(self.demo.report(f"the site does not answer 200{when}: {self.answer or 'not asked yet'}")
                                    + "\nThe machines stay on: `demo up` waits again, `demo down` powers them off.")
        finally:
            self.stop.set()
