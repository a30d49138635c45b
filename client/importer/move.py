"""Moves one account into the cluster. Each step can be repeated.

1. The site is added with `closed = /`, so that no client gets files whose .htaccess has not come yet, and with `arriving = importing`.
2. The databases are loaded. If a dump fails, a site that this command has added is purged again.
3. The files are sent in batches. Those of an earlier import that the source no longer has are deleted.
4. The site gets its other names, tasks and keys, and is opened. With `arriving = yes` it waits for the DNS change.

The folder `imports` of the cluster, on this machine, has the progress.
"""

import contextlib
import dataclasses
import json
import os
import pathlib
import re
import subprocess
import tempfile
from collections.abc import Collection, Iterable, Iterator
from typing import IO, Protocol

import importer.dump
import importer.files
import importer.section
from connection import clusters, document, routing
from connection.clusters import ClientError
from connection.command import Command
from connection.dialog import say
from connection.transport import Transport, Unreachable
from importer.account import Account
from importer.section import LATER, Keys
from importer.tar import Entry

LOAD_S, LOAD_BYTES_PER_S = 3600, 50000  # the server sets no time limit for a load, and a dump can sleep
NOT_READY = 3  # of `site add`
USERS_AT_ONCE = 32  # a command has at most 64 arguments
# It runs as the site. A folder stays if the site has put files of its own there.
DELETE = """$code = 0;
while (($path = stream_get_line(STDIN, 8192, chr(0))) !== false)
    if (@filetype("./$path") === 'dir') @rmdir("./$path");
    elseif (@filetype("./$path") && !unlink("./$path")) $code = 1;
exit($code);"""
# A view may need another one, so they are tried until no more succeed.
CREATE_VIEWS = """mysqli_report(MYSQLI_REPORT_OFF);
$db = new mysqli(getenv('DB_HOST'), getenv('DB_USER'), getenv('DB_PASSWORD'));
do {
    [$before, $errors] = [count($input), ''];
    foreach ($input as $i => [$database, $name, $charset, $sql])
        if ($db->select_db($database) && $db->set_charset($charset) && $db->query(hex2bin($sql))) unset($input[$i]);
        else $errors .= strtr("$database.$name: $db->error", "\\n", ' ') . "\\n";
} while ($input && count($input) < $before);
echo $errors;"""


class Source(Protocol):
    identity: str
    is_live: bool  # it changes, so each import loads its databases

    def survey(self, room: int) -> Account:
        """Reads and checks it. It may need `room` bytes."""

    def listing(self, account: Account) -> dict[str, str]:
        """The paths that move, each with a text that changes with its file. That of a folder begins with d."""

    def files(self, account: Account, paths: Collection[str]) -> Iterator[Entry]: ...

    def dumps(self, names: Collection[str]) -> Iterator[tuple[str, Iterable[bytes]]]: ...


@dataclasses.dataclass
class Progress:
    source: str = ""
    keys: Keys = dataclasses.field(default_factory=dict)  # those of the section that the import still manages
    loaded: list[str] = dataclasses.field(default_factory=list)
    was_open: bool = False
    done: bool = False
    views: list[importer.dump.View] = dataclasses.field(default_factory=list)  # that wait for all databases
    notes: list[str] = dataclasses.field(default_factory=list)  # on the loaded databases
    lost: list[str] = dataclasses.field(default_factory=list)


@dataclasses.dataclass
class Job:
    source: Source
    account: Account
    keys: Keys
    omitted: list[str]  # keys of `new-site`
    site: str  # the short name
    exists: bool
    progress: Progress
    goes_live: bool = False  # at the end of the import


def progress_path(transport: Transport, name: str, ending: str) -> pathlib.Path:
    return transport.cluster.folder / "imports" / f"{name}.{ending}"


def read_progress(transport: Transport, name: str) -> Progress:
    path = progress_path(transport, name, "json")
    return Progress(**json.loads(path.read_bytes())) if path.exists() else Progress()


def run(transport: Transport, *words: str, stdin: IO[bytes] | None = None, seconds: int | None = None) -> "subprocess.CompletedProcess[str]":
    """On the node that is in charge now."""
    if stdin:
        stdin.flush()
        stdin.seek(0)
    done = transport.capture(routing.choose(transport, Command(list(words))), words, seconds, stdin)
    if done.returncode != 0 and (done.returncode, words[:2]) != (NOT_READY, ("site", "add")):  # the next step waits, or fails
        raise ClientError(f"{' '.join(words[:3])} has failed:\n{(done.stderr or done.stdout).strip().replace('supervisor: ', '')[-2000:]}")
    return done


def run_php(transport: Transport, site: str, script: str, data: object) -> str:
    """As the site. The script finds the data in $input."""
    with tempfile.TemporaryFile() as file:
        file.write(json.dumps(data, ensure_ascii=False).encode("utf-8", "replace"))
        script = f"$input = json_decode(stream_get_contents(STDIN), true, 9, JSON_THROW_ON_ERROR); {script}"
        return run(transport, "run", site, "--", "php", "-r", script, stdin=file).stdout


class Move:
    later: tuple[str, ...] = LATER

    def __init__(self, transport: Transport, job: Job) -> None:
        self.transport, self.job, self.account, self.progress = transport, job, job.account, job.progress
        self.journal = progress_path(transport, job.account.name, "files")  # a line of JSON for each batch

    def save(self) -> None:
        self.journal.parent.mkdir(0o700, exist_ok=True)
        clusters.replace(self.journal.with_suffix(".json"), json.dumps(dataclasses.asdict(self.progress)))

    def set_keys(self, keys: Keys, is_last: bool = False) -> None:
        node = routing.choose(self.transport, Command(["apply"]))
        text = self.transport.call(node, ["config"])
        changed = importer.section.changed(text, self.account.name, self.progress.keys, keys)
        if is_last and importer.section.arrival_of(text, self.account.name):
            file = document.read(changed)
            site = file.require("site", self.account.name)
            changed = file.edit([*site.drop(["arriving"]), site.add("arriving = yes\n" * (not self.job.goes_live))])
        if changed != text:
            self.transport.call(node, ["apply", "-", "--yes"], changed.encode())
        self.progress.keys = keys
        self.save()

    def add_site(self) -> None:
        self.journal.unlink(missing_ok=True)
        keys = self.job.keys
        users = keys.get("database-user", [])[:USERS_AT_ONCE]
        self.progress.keys = {"closed": ["/"], "databases": keys.get("databases", []), "database-user": users}
        self.save()
        first = {key: values for key, values in keys.items() if key not in self.later} | {"database-user": users}
        words = [f"{key}={value}" for key, values in first.items() for value in values] + [f"{key}=" for key in self.job.omitted]
        try:
            run(self.transport, "site", "add", self.account.name, "closed=/", "arriving=importing", *words, "--yes")
        except ClientError as error:
            if not isinstance(error, Unreachable):
                self.journal.with_suffix(".json").unlink()
            raise

    def add_databases(self) -> None:
        """The users of the last import may still name the earlier ones."""
        names = " ".join([*self.progress.keys.get("databases", []), *self.account.databases]).split()
        self.set_keys(self.progress.keys | {"databases": [" ".join(dict.fromkeys(names))] if names else []})

    def load_databases(self) -> None:
        for name, blocks in self.job.source.dumps([name for name in self.account.databases if name not in self.progress.loaded]):
            say(f"{self.account.name}: loading the database {name}")
            dump = importer.dump.Dump(name, self.account.databases.keys() - {name}, self.account.time_zone)
            with importer.files.spool() as (file, packer):
                packer.writelines(dump.adapted(blocks))
                packer.close()
                try:
                    # A site that was never open has nothing to lose, and a trial would double the time.
                    run(self.transport, "database", "load", f"{self.job.site}/{name}", *["--force"] * (not self.progress.was_open), stdin=file,
                        seconds=LOAD_S + os.fstat(file.fileno()).st_size // LOAD_BYTES_PER_S)
                except ClientError as error:
                    error.args = (f"{error}{dump.place_of(str(error))}",)
                    raise
            self.progress.loaded.append(name)
            self.progress.views += dump.views
            self.progress.notes += dump.notes
            self.save()

    def create_views(self) -> None:
        self.progress.lost += [f"THE VIEW {line}" for line in run_php(self.transport, self.job.site, CREATE_VIEWS, self.progress.views).splitlines()]
        self.progress.views = []
        self.save()

    def moved_files(self) -> dict[str, str]:
        moved: dict[str, str] = {}
        for line in self.journal.read_bytes().splitlines() if self.journal.exists() else ():
            with contextlib.suppress(ValueError):  # the import was killed while it wrote this one
                moved |= json.loads(line)
        return {path: stamp for path, stamp in moved.items() if stamp}

    def note_files(self, stamps: dict[str, str]) -> None:
        with self.journal.open("a", encoding="ascii") as file:
            file.write("\n" + json.dumps(stamps))

    def delete_files(self, paths: list[str]) -> None:
        say(f"{self.account.name}: deleting {len(paths)} files that the source no longer has")
        with tempfile.TemporaryFile() as file:
            file.writelines(path.encode("utf-8", "surrogateescape") + b"\0" for path in sorted(paths, reverse=True))
            run(self.transport, "run", self.job.site, "--", "php", "-r", DELETE, stdin=file)
        self.note_files(dict.fromkeys(paths, ""))

    def copy_files(self) -> None:
        moved, present = self.moved_files(), self.job.source.listing(self.account)
        if gone := [path for path, stamp in moved.items() if present.get(path, "-")[0] != stamp[0]]:
            self.delete_files(gone)
        wanted, count = {path: stamp for path, stamp in present.items() if moved.get(path) != stamp}, 0
        for file, paths in importer.files.batches(self.account, self.job.source.files(self.account, wanted) if wanted else ()):
            for line in run(self.transport, "fill", self.job.site, "--replace", stdin=file).stderr.splitlines():
                if "left out" in line:
                    self.account.leave(line.removeprefix("supervisor: "))
            self.note_files({path: wanted[path] for path in paths})
            say(f"{self.account.name}: {(count := count + len(paths))} of {len(wanted)} files")

    def send_certificate(self) -> None:
        node = routing.choose(self.transport, Command(["certificate", "put"]))
        has_authority = document.top(self.transport.call(node, ["config"])).values("acme")
        self.transport.call(node, ["certificate", "put", self.job.site, *["--interim"] * bool(has_authority)], self.account.certificate)

    def put_certificate(self) -> None:
        try:
            self.send_certificate()
        except Unreachable:
            raise
        except ClientError as error:
            self.account.leave(f"its certificate: {error}")

    def run(self) -> None:
        (self.add_databases if self.job.exists else self.add_site)()
        try:
            self.load_databases()
        except ClientError as error:
            if self.job.exists or isinstance(error, Unreachable):
                raise
            for action in ("remove", "purge"):
                run(self.transport, "site", action, self.job.site, "--yes")
            self.journal.with_suffix(".json").unlink()
            causes = [line for line in str(error).splitlines() if not re.search("--back|undo|as it was", line)]
            raise ClientError("\n".join([*causes, "the new site is removed again"])) from None
        if self.progress.views:
            self.create_views()
        self.copy_files()
        if self.account.certificate and not self.progress.was_open:
            self.put_certificate()
        self.progress.was_open = True
        self.save()
        self.set_keys({key: self.job.keys.get(key, []) for key in self.later}
                      | {"databases": self.progress.keys["databases"], "suspended": ["yes"] * self.account.suspended}, is_last=True)
        self.progress.done = True
        self.save()
