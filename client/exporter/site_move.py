"""supervisor -H ONE site move SITE… --to=TWO (docs/sites/move.md).

1. The target gets the site, suspended, and its files. The source serves meanwhile.
2. The source pauses it. Each php node confirms that it has stopped the site and flushed its writes.
3. The target gets the changed files and the databases. The source's files must be unchanged, and both must have the same checksums.
4. The source gives it up, and forwards its requests from then on. The target starts it.

The cluster files hold the state: services/operation/move/feature.h has the rules. This machine keeps only a record in the source's folder
`moves`. Until step 4, the record shows that the target's copy is this machine's to write.
"""

import contextlib
import dataclasses
import fcntl
import ipaddress
import json
import os
import secrets
import tarfile
import threading
import time
from collections.abc import Iterator
from typing import IO

import importer.exported
import importer.files
import importer.section
from connection import clusters, document, routing
from connection.clusters import ClientError, Cluster, Node, UsageError
from connection.command import Command
from connection.dialog import confirm, say
from connection.transport import Transport, Unreachable, for_each, printable
from exporter import mirror
from exporter.live import NoSite, Site
from importer.account import Account
from importer.exported import OF_CLUSTER, databases_of
from importer.move import run as ask
from importer.section import Summary

PAUSE_S, EXTEND_S = 120, 30  # the source resumes the site if this client does not extend the pause
FLUSH_S = 300
PROBE_S = 120  # the target's web nodes may not have its new settings yet
PASSES, FEW_PATHS = 3, 50
FAILURES = (ClientError, tarfile.ReadError, OSError)
NAMED_COLUMNS = 10


@dataclasses.dataclass
class Record:
    key: str = ""  # of `moved-from`
    copied: mirror.Stamps = dataclasses.field(default_factory=dict)


@dataclasses.dataclass
class Report:
    site: str
    to: str
    state: str = "not-moved"  # or moved, or unfinished: it may be offline
    error: str = ""
    not_moved: list[str] = dataclasses.field(default_factory=list)
    pause_seconds: float | None = None


def is_arriving(site: Site) -> bool:
    return site.section.word("moving").startswith("in")


def has_left(site: Site, other: Site) -> bool:
    """For the cluster of `other`. A site that moves back forwards until it has arrived."""
    return site.section.word("moved-to") == other.section.word("moved-from") != "" and not is_arriving(site)


def find(transport: Transport, word: str) -> Site | None:
    with contextlib.suppress(NoSite):
        return Site(transport, word)
    return None


def summary_of(transport: Transport) -> Summary:
    return clusters.summarize(ask(transport, "config").stdout, "cluster.conf")


def web_addresses(site: Site) -> list[str]:
    return [node.address for node in clusters.described(site.summary, site.transport.cluster.folder).nodes if node.role == "web"]


def require_verb(transport: Transport, nodes: list[Node], verb: str, usage: str = "") -> None:
    """Of those that are up."""
    for future, node in for_each(nodes, lambda node: transport.capture(node, ["help", verb])).items():
        with contextlib.suppress(Unreachable):
            if (done := future.result()).returncode != 0 or usage not in done.stdout:
                raise ClientError(f"{node.name} of {transport.cluster.name} has an older release: run `cluster upgrade` first")


def differing_columns(checksums: set[str], others: set[str]) -> list[str]:
    return sorted({line.partition(" ")[2] for line in checksums ^ others})


class Move:
    def __init__(self, source: Site, target: Transport, command: Command, report: Report, token: str) -> None:
        self.source, self.target, self.command, self.report, self.token = source, target, command, report, token
        self.path = source.transport.cluster.folder / "moves" / f"{source.name}@{report.to}.json"
        self.record = Record()
        with contextlib.suppress(FileNotFoundError, ValueError):
            self.record = Record(**json.loads(self.path.read_bytes()))

    def step(self, text: str) -> None:
        with contextlib.suppress(OSError):  # a closed terminal must not prevent the next step
            say(f"{self.source.host}: {text}")

    def save(self) -> None:
        clusters.replace(self.path, json.dumps(vars(self.record)))

    def tell_source(self, step: str, *values: str) -> None:
        ask(self.source.transport, "handover", step, self.source.name, self.token, *values)

    def nodes(self, role: str) -> list[Node]:
        """By the cluster file, because a colleague may have added one."""
        return [self.source.transport.cluster.node(node["name"]) for node in self.source.summary["nodes"] if node["role"] == role]

    def check_source(self) -> None:
        site = self.source
        if is_arriving(site) or site.section.word("moved-to"):
            raise ClientError(f"{site.transport.cluster.name} has only a suspended copy: the site has left it, or has not arrived yet")
        require_verb(site.transport, site.transport.cluster.vms, "handover")
        for transport in (site.transport, self.target) if site.has_database else ():
            require_verb(transport, [node for node in transport.cluster.vms if node.role == "data"], "database", "checksum")
        for node in self.nodes("php"):
            site.transport.connect(node)
        trial = site.file.edit([*site.section.drop(["moved-from"]), site.section.add(f"moved-from = {self.token} 192.0.2.1\n")])
        clusters.summarize(trial, site.transport.cluster.name)

    def check_target(self, summary: Summary) -> None:
        site, name = self.source, self.report.to
        listed = json.loads(ask(self.target, "site", "list", "--json").stdout)
        if site.name in listed["removed"]:
            raise ClientError(f"{name} still has the data of a removed site {site.name}: see `site purge`")
        account = Account(site.host, f"/srv/{site.name}")
        planned = importer.section.with_site(summary, account, {key: list(values) for key, values in site.keys.items()})
        account.roots = dict.fromkeys(planned["sites"][-1]["names"], "/")
        importer.section.check_names(summary, account, force=True)
        needed = sum(importer.files.FILE_BYTES + (int(stamp.split()[1]) if stamp[0] == "f" else 0) for stamp in site.listing().values())
        if listed["disk_bytes"] and needed > (room := listed["free_bytes"] - min(listed["disk_bytes"] // 10, 10 << 30)):
            raise ClientError(f"its files need {needed >> 20} MiB, and the disk of {name} has room for {max(room, 0) >> 20}")

    def add(self, copy: Site | None) -> None:
        """A site that moves back takes the place of its old copy, which goes on forwarding meanwhile."""
        site, name = self.source, self.report.to
        if copy and is_arriving(copy):
            if copy.section.word("moved-from") != self.record.key:
                raise ClientError(f"another move is writing its copy in {name}. Repeat the command there, or remove and purge that copy")
            return
        if copy and not has_left(copy, site):
            raise ClientError(f"{name} has another site {site.host}")
        if copy and (sources := copy.section.words("moved-from")[1:]) and not {*sources} & {*web_addresses(site)}:
            raise ClientError(f"a third cluster may still forward its requests to {name}. When that has ended, run "
                              f"`supervisor -H {name} site set {site.host} moved-from=`")
        self.step(f"adding it to {name}")
        self.record = Record(secrets.token_hex(16))
        keys = {"moving": "in", "moved-from": " ".join([self.record.key, *web_addresses(site)])}
        if not copy:
            self.check_target(summary := summary_of(self.target))
            keys = dict.fromkeys((word.partition("=")[0] for word in summary["new_site"]), "") | keys
            keys |= {"suspended": "yes", "database": "yes" if site.has_database else "no"}
            keys |= {"short-name": short for short in site.keys.get("short-name", [])}
        self.save()
        ask(self.target, "site", "set" if copy else "add", site.host, *(f"{key}={value}" for key, value in keys.items()), "--yes")

    def way_to(self, copy: Site) -> list[str]:
        via = self.command.value("--via")
        return [via] if via else self.source.section.words("moved-to")[1:] or web_addresses(copy)

    def probe(self, copy: Site) -> None:
        """Each web node that is up must find the target, as its nginx will."""
        self.step("testing the forwarding")
        words = ["handover", "probe", copy.name, f"key={copy.section.word('moved-from')}", str(PROBE_S), *self.way_to(copy)]
        results = {}
        for future, node in for_each(self.nodes("web"), lambda node: self.source.transport.capture(node, words, PROBE_S + FLUSH_S)).items():
            with contextlib.suppress(Unreachable):
                results[node.name] = future.result()
        if not results:
            raise ClientError(f"no web node of {self.source.transport.cluster.name} responds")
        for name, done in results.items():
            if done.returncode != 0:
                reasons = "; ".join(line.removeprefix("supervisor: ") for line in done.stderr.splitlines())
                raise ClientError(f"{name} cannot forward requests to {self.report.to} ({reasons}). Name another address with --via")

    def copy_keys(self) -> None:
        node = routing.choose(self.target, Command(["apply"]))
        file = document.read(self.target.call(node, ["config"]))
        copy = file.require("site", self.source.host)
        text = file.edit([*(key.replace("") for key in copy.keys if key.name not in OF_CLUSTER),
                          copy.add(importer.section.lines_of(self.source.keys | {"suspended": ["yes"]}))])
        self.target.call(node, ["apply", "-", "--yes"], text.encode())

    def accept_losses(self, lines: list[str]) -> None:
        self.report.not_moved = lines
        if lines and not self.command.has("--force"):
            raise ClientError("\n".join(["--force moves it without:", *lines]))

    def prepare(self) -> mirror.Mirror:
        site = self.source
        facts, certificate = site.facts()
        self.copy_keys()
        access = importer.exported.ask_access(self.target, site.name) if site.has_database else {}
        if certificate:
            importer.exported.put_certificate(self.target, site.name, certificate, facts.certificate)
        files = mirror.Mirror(site, Site(self.target, site.name), (facts.database, access), self.record.copied, self.save)
        self.step("copying the files")
        for _ in range(0 if site.section.word("moving") else PASSES):
            if files.run_pass(is_live=True)[1] < FEW_PATHS:
                break
        self.accept_losses(files.left_out)
        return files

    @contextlib.contextmanager
    def paused(self) -> Iterator[None]:
        ended = threading.Event()

        def extend() -> None:
            while not ended.wait(EXTEND_S):
                with contextlib.suppress(ClientError):  # `leave` finds out whether the pause has lasted
                    self.tell_source("extend", str(PAUSE_S))

        self.tell_source("pause", str(PAUSE_S))
        threading.Thread(target=extend, daemon=True).start()
        try:
            yield
        finally:
            ended.set()

    def flush(self) -> None:
        """A php node that does not respond may still serve the site."""
        site = self.source
        for future, node in for_each(self.nodes("php"), lambda node: site.transport.capture(
                node, ["handover", "flush", site.name, self.token], FLUSH_S)).items():
            if (done := future.result()).returncode != 0:
                raise ClientError(f"{node.name}: {done.stderr.strip().removeprefix('supervisor: ')}")

    def copy_databases(self, names: list[str]) -> list[str]:
        """Returns what was left out. A view may need a later database, so one that has lost a view is loaded again."""
        not_loaded, not_dumped = dict.fromkeys(names, [""]), list[str]()
        for name in (name for name in names * 2 if not_loaded[name]):
            not_loaded[name] = importer.exported.load(self.target, self.source.name, name, self.source.dump(name, not_dumped), trial=False)
        return [*dict.fromkeys(not_dumped), *(line for lines in not_loaded.values() for line in lines)]

    def copy_rest(self, files: mirror.Mirror) -> None:
        """A data node may still be sending a message, or killing a database session. So a difference is final only if it comes again."""
        names, earlier = databases_of(self.source.keys, files.access[0]), None
        for _ in range(PASSES):
            self.step("copying the changed files")
            stamps, _ = files.run_pass(is_live=False)
            self.step("copying the databases")
            left_out = files.left_out + self.copy_databases(names)
            self.accept_losses(left_out)
            self.step("verifying")
            loaded, checksums = Site(self.target, self.source.name).checksums(names), self.source.checksums(names)
            columns = differing_columns(checksums, loaded)
            if mirror.listing(self.source) == stamps and (not columns or checksums == earlier):
                lines = [f"the exact values of the column {column}" for column in columns[:NAMED_COLUMNS]]
                lines += [f"those of {len(columns) - NAMED_COLUMNS} more columns"] * (len(columns) > NAMED_COLUMNS)
                self.accept_losses(left_out + lines)
                return
            earlier = checksums
        raise ClientError("its files or databases keep changing during the pause")

    def check_both(self) -> Site:
        """Returns the copy, which is ready to start. A site that was suspended before the move stays so."""
        site, now, copy = self.source, Site(self.source.transport, self.source.name), Site(self.target, self.source.name)
        if now.keys != site.keys | {"suspended": ["yes"]} or now.host != site.host or now.summary["nodes"] != site.summary["nodes"]:
            raise ClientError("its keys or the nodes have changed during the move: repeat the command")
        if not is_arriving(copy) or copy.section.word("moved-from") != self.record.key:
            raise ClientError(f"its copy in {self.report.to} was replaced during the move")
        if (wanted := "in-suspended" if now.section.words("moving")[2:] == ["0"] else "in") != copy.section.word("moving"):
            ask(self.target, "site", "set", site.name, f"moving={wanted}", "--yes")
        return copy

    def hand_over(self, copy: Site) -> None:
        """Only the source's own success of `leave` allows the start, also when the command is repeated."""
        key = f"key={copy.section.word('moved-from')}"  # the nodes log nothing that follows a =
        self.tell_source("leave", key, *self.way_to(copy))
        self.step(f"starting it on {self.report.to}")
        ask(self.target, "handover", "start", copy.name, key)
        self.report.state = "moved"
        self.path.unlink(missing_ok=True)

    def recover(self) -> None:
        """Ends a pause in one of the clusters. After `cancel`, no `leave` that is still on its way can succeed."""
        try:
            self.tell_source("cancel")
            now = Site(self.source.transport, self.source.name)
            if now.section.word("moved-to") and has_left(now, copy := Site(self.target, now.name)):
                self.hand_over(copy)
            elif not now.section.word("moving"):
                self.report.state = "not-moved"
        except ClientError as error:
            self.step(str(error))

    def run(self, guard: IO[str]) -> None:
        copy = find(self.target, self.source.host)
        if copy and has_left(self.source, copy):
            self.report.state = "unfinished" if is_arriving(copy) else "moved"
            if not is_arriving(copy):
                self.probe(copy)
            self.hand_over(copy)
            return
        self.check_source()
        self.add(copy)
        self.probe(Site(self.target, self.source.name))
        files = self.prepare()
        self.step("pausing")
        begun, self.report.state = time.monotonic(), "unfinished"
        print(self.source.name, self.token, file=guard, flush=True)
        try:
            with self.paused():
                self.step("waiting for its last writes")
                self.flush()
                self.copy_rest(files)
                copy = self.check_both()
                self.step("handing it over")
                self.hand_over(copy)
        except FAILURES:
            self.recover()
            print(file=guard, flush=True)
            if self.report.state != "moved":
                raise
        print(file=guard, flush=True)
        self.report.pause_seconds = round(time.monotonic() - begun, 1)


def end_pause(source: Cluster, target: Cluster, command: Command, name: str, token: str) -> None:
    report = Report(name, target.name, "unfinished")
    with contextlib.closing(Transport(source)) as old, contextlib.closing(Transport(target)) as new:
        try:
            Move(Site(old, name), new, command, report, token).recover()
        except ClientError as error:
            say(f"{name}: {error}")
    say(text_of(report, source.name))


@contextlib.contextmanager
def guarded(source: Cluster, target: Cluster, command: Command) -> Iterator[IO[str]]:
    """Yields a pipe to a child, which survives a kill of this process. If the last line is `SITE TOKEN`, the child ends that pause.

    It forks, so no thread may have been started.
    """
    reader, writer = os.pipe()
    if (child := os.fork()) == 0:
        try:
            os.setsid()
            os.close(writer)
            with open(reader) as pipe:
                if words := ["", *pipe][-1].split():
                    end_pause(source, target, command, *words)
        finally:
            os._exit(0)
    os.close(reader)
    try:
        with open(writer, "w") as pipe:
            yield pipe
    finally:
        os.waitpid(child, 0)


@contextlib.contextmanager
def locked(source: Cluster) -> Iterator[None]:
    """The child of guarded() keeps the lock until it ends."""
    (folder := source.folder / "moves").mkdir(0o700, exist_ok=True)
    with (folder / "lock").open("w") as lock:
        try:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except BlockingIOError:
            say(f"waiting for another `site move` from {source.name}")
            fcntl.flock(lock, fcntl.LOCK_EX)
        yield


def move(source: Transport, target: Transport, command: Command, report: Report, guard: IO[str]) -> None:
    try:
        site = Site(source, report.site)
    except NoSite:
        if not (moved := find(target, report.site)) or not moved.section.word("moved-from") or is_arriving(moved):
            raise
        report.state = "moved"
        return
    Move(site, target, command, report, secrets.token_hex(16)).run(guard)


def text_of(report: Report, source: str) -> str:
    pause = f", after a pause of {report.pause_seconds} s" * (report.pause_seconds is not None)
    return {"moved": "".join([f"{report.site} is on {report.to}{pause}: change its DNS records",
                              *(f"\n  not moved: {line}" for line in report.not_moved)]),
            "not-moved": f"{report.site} has not moved from {source}",
            "unfinished": f"{report.site} may be offline: repeat the command"}[report.state]


def run(transport: Transport, command: Command) -> int:
    command.allow("--to", "--via", "--force", "--yes")
    to, words = command.value("--to"), command.arguments[1:]
    if not to or not words or (cluster := clusters.load(to)).folder == transport.cluster.folder:
        raise UsageError("expected `site move SITE… --to=CLUSTER`, with another cluster")
    try:
        ipaddress.IPv4Address(command.value("--via") or 0)
    except ValueError:
        raise UsageError(f'--via: found "{command.value("--via")}", expected an IPv4 address') from None
    confirm(command, f"Move {' '.join(words)} to {cluster.name}? Each is paused for its last changes.")
    reports = [Report(word, cluster.name) for word in words]
    with locked(transport.cluster), guarded(transport.cluster, cluster, command) as guard, contextlib.closing(Transport(cluster)) as target:
        for report in reports:
            try:
                move(transport, target, command, report, guard)
            except FAILURES as error:
                report.error = str(error)
                say(f"{report.site}: {error}")
            if not command.has("--json"):
                print(printable(text_of(report, transport.cluster.name)), flush=True)
    if command.has("--json"):
        print(json.dumps([dataclasses.asdict(report) for report in reports]))
    return 0 if all(report.state == "moved" and not report.error for report in reports) else 1
