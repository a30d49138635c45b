"""supervisor -H CLUSTER site import SOURCE… (docs/sites/migrate.md). It plans all sources, and then moves one after the other."""

import contextlib
import dataclasses
import json
import os
import re
from collections.abc import Iterator

import importer.cpanel
import importer.exported
import importer.files
import importer.move
import importer.report
import importer.section
import importer.ssh
import importer.tar
from connection import clusters
from connection.clusters import ClientError, UsageError
from connection.command import Command
from connection.dialog import ask, confirm, say
from connection.transport import Transport, printable
from importer.account import Account
from importer.exported import Arrival, Export
from importer.move import Job, Progress, Source
from importer.report import Report
from importer.section import Keys

UNKNOWN_DISK_BYTES = 1 << 40


class SiteExists(ClientError):
    pass


class Planner:
    """Knows the cluster as it will be after the accounts that were planned so far."""

    def __init__(self, transport: Transport, command: Command, given: Keys) -> None:
        self.transport, self.command, self.given = transport, command, given
        self.site = clusters.ascii_name("".join(given.pop("site", [])[-1:]))
        arriving = "".join(given.pop("arriving", ["yes"])[-1:])
        if arriving not in ("yes", "no", ""):
            raise UsageError(f"found arriving={arriving}, expected yes or no")
        self.goes_live = arriving != "yes"
        self.summary = clusters.summarize(importer.move.run(transport, "config").stdout, "cluster.conf")
        listed = json.loads(importer.move.run(transport, "site", "list", "--json").stdout)
        if "removed" not in listed or not all("arriving" in site for site in listed["sites"]):
            raise ClientError("the nodes have an older release: run `cluster upgrade` first")
        self.removed, self.disk_bytes = listed["removed"], listed["disk_bytes"] or UNKNOWN_DISK_BYTES
        self.room = (listed["free_bytes"] if listed["disk_bytes"] else UNKNOWN_DISK_BYTES) - min(self.disk_bytes // 10, 10 << 30)
        self.planned: set[str] = set()
        self.told_zone: str | None = None
        self.databases: set[str] | None = None

    def open_source(self, word: str) -> Source:
        roots = importer.section.given_roots(self.given)
        if os.path.exists(word) or not importer.ssh.SOURCE.fullmatch(word):
            archive = importer.cpanel.Archive(word, roots)
            if importer.exported.is_export(word):
                return Export(word, archive.identity)
            return archive
        databases = " ".join(self.given.get("databases", [])).replace(",", " ").split()
        return importer.ssh.Server(word, self.transport.cluster.folder, self.site, databases, roots)

    def progress_of(self, source: Source, name: str) -> Progress:
        """Of a site that exists. Only the operator can say that another source is of the same customer: by `site=`, or by its file name."""
        progress = importer.move.read_progress(self.transport, name)
        if not progress.was_open and not importer.section.is_closed(self.summary, name):
            progress = Progress()  # somebody has opened it by hand, or has added another one
        is_same = self.site == name or importer.cpanel.user_of(progress.source) == (importer.cpanel.user_of(source.identity) or None)
        if progress.source != source.identity and not (self.command.has("--replace") and is_same):
            raise SiteExists(f"the site {name} exists, and was not imported from here; `site={name} --replace` overwrites it")
        if progress.source != source.identity or source.is_live:
            return Progress(source.identity, progress.keys, was_open=progress.was_open or not progress.source)
        return progress

    def protect_live(self, name: str, progress: Progress, text: str) -> None:
        """After the DNS change, the source lacks the new orders."""
        if progress.was_open and not progress.done and not importer.section.arrival_of(text, name) and not self.command.has("--force"):
            raise SiteExists(f"the site {name} is live, and has data that the source lacks; --force overwrites it")

    def settle_zone(self, account: Account, exists: bool) -> None:
        """Changes its `time_zone` from the old server's to the site's key. One answer holds for all sources that do not have it."""
        usual = next((word.partition("=")[2] for word in self.summary["new_site"] if word.startswith("time-zone=")), "")
        if "time-zone" in self.given:
            account.time_zone = self.given["time-zone"][-1]
        elif not account.time_zone and not exists:
            if self.told_zone is None:
                self.told_zone = ask(self.command, "Which time zone has the old server, such as Europe/Berlin or UTC?")
            account.time_zone = self.told_zone
        old = account.time_zone
        if exists:
            account.time_zone = importer.section.zone_of(self.summary, account.name)
        elif "time-zone" not in self.given:
            account.time_zone = "" if old == "UTC" and not usual else old or usual
        if old.lower() != (zone := account.time_zone or "UTC").lower() and (old or not exists or not account.time_zone):
            account.not_moved.insert(len(account.lost), f"THE TIME ZONE of the old server, which is {old or 'unknown'}: tasks, PHP and SQL now use "
                                                        f"{zone}. If that is wrong, run `site set {account.name} time-zone={old or 'ZONE'}`")

    def check_databases(self, account: Account, given: Keys) -> None:
        """The cluster file does not name those of removed sites."""
        if not account.databases or given.get("database-names") == ["private"]:
            return
        if self.databases is None:
            self.databases = {row["name"].lower() for row in json.loads(importer.move.run(self.transport, "database", "--json").stdout)}
        for name in (name for name in account.databases if name.lower() in self.databases):
            raise ClientError(f"found the database {name}, which a removed site still has: see `site purge`")

    def plan(self, word: str) -> Job:
        source = self.open_source(word)
        account = source.survey(self.disk_bytes)
        if self.site not in ("", account.name) or account.name in self.planned:
            raise ClientError(f"found the site {account.name}, expected {self.site or 'each site once'}")
        if not account.files and not isinstance(source, Export):
            raise ClientError("found no files in the home")
        exists = bool(present := importer.section.find_site(self.summary, account.name))
        progress = self.progress_of(source, account.name) if exists else Progress(source.identity)
        self.protect_live(account.name, progress, self.summary["text"])
        importer.section.check_names(self.summary, account, self.command.has("--force") or progress.done)
        given = source.choose_keys(account, self.given, self.command.has("--force")) if isinstance(source, Export) else self.given
        if not isinstance(source, Export):
            self.settle_zone(account, exists)
        keys = importer.section.keys_of(account, given, self.summary, self.disk_bytes)
        summary = importer.section.with_site(self.summary, account, keys)
        if isinstance(source, Export):
            source.take_names(account, summary)
            importer.section.check_names(self.summary, account, self.command.has("--force") or progress.done)
        site, needed = (present or summary["sites"][-1])["site"], 0 if exists else importer.files.needed_bytes(account)
        if site in self.removed:
            raise ClientError(f"a removed site {account.name} still has its data: see `site purge`")
        if needed > max(self.room, 0):
            raise ClientError(f"it needs {needed >> 20} MiB, and the cluster's disk has room for {max(self.room, 0) >> 20}")
        if not exists:
            self.check_databases(account, given)
        self.summary, self.room = summary, self.room - needed
        self.planned.add(account.name)
        usual = [word.partition("=")[0] for word in summary["new_site"]]
        if keys.get("htaccess") == ["yes"]:  # the old Apache had no front controller but that of its rules
            given = {"rewrite": [""]} | given
        return Job(source, account, keys, [key for key in usual if given.get(key) == [""]], site, exists, progress, self.goes_live)


def describe(job: Job) -> str:
    account, progress = job.account, job.progress
    if progress.done:
        return f"{account.name}: imported already"
    action = "OVERWRITE its tables and changed files" if progress.was_open else "continue" if job.exists else "add"
    lines = re.sub(r"\*[0-9A-Fa-f]{40}|AAAA\S+", "…", importer.section.lines_of(job.keys)).splitlines()
    lines += ["it is live at once, so stop its tasks on the old host"] * job.goes_live
    size = f"{account.files} files of {account.file_bytes / 2**20:.1f} MiB, and {sum(account.databases.values()) / 2**20:.1f} MiB in databases"
    return "\n  ".join([f"{account.name}: {action}; {size}", *lines, *(f"not moved: {text}" for text in account.not_moved)])


@contextlib.contextmanager
def isolated(report: Report) -> Iterator[None]:
    """One bad source stops no other."""
    try:
        yield
    except ClientError as error:
        report.error, report.result = str(error), "exists" if isinstance(error, SiteExists) else "refused"
    except importer.tar.DAMAGE as error:
        report.error = f"it is damaged, or no tar archive: {error}"
    except OSError as error:
        report.error = f"{error.filename}: {error.strerror}" if error.filename else str(error)
    if report.error:
        say(f"{report.source}: {report.error}")


def split_arguments(command: Command) -> tuple[list[str], Keys]:
    sources = []
    given: Keys = {}
    for word in command.arguments[1:]:
        if (found := re.fullmatch(r"([A-Za-z_-]+)=(.*)", word)) and not os.path.exists(word):
            given.setdefault(found[1].lower().replace("_", "-"), []).append(found[2].strip())
        else:
            sources.append(word)
    if not sources or len(sources) > 1 and given.keys() & {"site", "databases"}:
        raise UsageError("expected `site import ARCHIVE…`, or one `USER@HOST:PATH` with site=NAME")
    return sources, given


def run(transport: Transport, command: Command) -> int:
    command.allow("--replace", "--force", "--yes")
    sources, given = split_arguments(command)
    planner, reports, jobs = Planner(transport, command, given), [Report(source) for source in sources], []
    for report in reports:
        with isolated(report):
            jobs.append((report, job := planner.plan(report.source)))
            say(describe(job))
    if count := sum(not job.progress.done for _, job in jobs):
        confirm(command, f"Import {count} of {len(sources)}?")
    for number, (report, job) in enumerate(jobs, 1):
        say(f"{job.account.name}: {number} of {len(jobs)}")
        report.site, report.not_moved, report.lost = job.account.name, job.account.not_moved, job.account.lost
        success = "unchanged" if job.progress.done else "applied"
        with isolated(report):
            if not job.progress.done:
                if job.exists:  # the plan may be hours old
                    planner.protect_live(job.account.name, job.progress, importer.move.run(transport, "config").stdout)
                (Arrival if isinstance(job.source, Export) else importer.move.Move)(transport, job).run()
            importer.report.complete(report, transport, job, planner.summary)
        if report.result == "exists":
            continue
        kept = importer.move.read_progress(transport, job.account.name)
        report.state = "imported" if job.progress.done else "unfinished" if kept.source else "refused"
        report.result = success if report.is_fine else {"imported": "not-ready", "unfinished": "partial", "refused": "refused"}[report.state]
    print(json.dumps([dataclasses.asdict(report) for report in reports]) if command.has("--json")
          else printable(importer.report.text_of(reports)))
    return 0 if all(report.is_fine for report in reports) else 1
