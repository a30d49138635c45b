"""An archive of `site export` as the source of `site import` (docs/sites/leave.md). Its customer may have edited it."""

import dataclasses
import io
import json
import re
from collections.abc import Collection, Iterable, Iterator

import importer.dump
import importer.files
import importer.move
import importer.tar
from connection import document, routing
from connection.clusters import ClientError
from connection.command import Command
from connection.dialog import say
from connection.transport import Transport, printable
from importer.account import SQL_NAME, Account, checked, host_name, size_of
from importer.section import LATER, Keys, Summary, lines_of
from importer.tar import Entry

FORMAT = 1
FACTS, SECTION, CERTIFICATE, MAIN_DUMP, FILES = "export.json", "site.conf", "certificate.pem", "database.sql", "files/"
TOP_ENDING = ".export"  # of the one folder at its top
MAIN = ""  # as the name of the site's main database
OF_CLUSTER = ("address", "user", "port", "seed", "moving", "moved-to", "moved-from")  # they mean nothing in another one
REPEATED = (*LATER, "front-controllers", "redirect", "header", "closed", "no-php", "password", "rate-limit", "backup-exclude", "php", "warm-up")
# What an owner may choose. Other keys give a site more of the cluster.
OF_OWNER = (*REPEATED, "root", "rewrite", "cache", "https", "hsts", "balance", "page-cache", "php-version", "php-extensions", "htaccess", "shell",
            "time-zone", "old-path", "database", "databases", "database-names", "database-charset", "block", "block-agent", "block-query")
REWRITTEN_BYTES = 8 << 20
CHECKSUM, CHECKSUMS_MAX = b"-- Checksum ", 100000  # a comment for each column of a dump

Access = dict[str, str]  # of `database access`; empty without a database


def read_keys(sections: Iterable[document.Section]) -> Keys:
    keys: Keys = {}
    for key in (key for section in sections for key in section.keys if key.name not in OF_CLUSTER):
        if key.value.endswith("\\"):  # it would take the next key as its continuation
            raise ClientError(f"{SECTION}: found {key.text[:100]!r}, expected no backslash at the end of a value")
        keys.setdefault(key.name, []).append(key.written.replace("\t", " "))
    return keys


def words_of(keys: Keys, name: str) -> list[str]:
    return document.top(lines_of({name: keys.get(name, [])})).words(name)


def ask_access(transport: Transport, site: str) -> Access:
    return dict(json.loads(importer.move.run(transport, "database", "access", site, "--json").stdout))


def with_access(text: bytes, old: Access, new: Access) -> bytes:
    """Each cluster derives other passwords. Only a file with the password is a file of settings."""
    if old["password"].encode() not in text:
        return text
    words = {old[key].encode(): new[key].encode() for key in ("host", "name")}
    text = text.replace(old["password"].encode(), new["password"].encode())
    return re.sub(rb"(?<![\w.-])(%s)(?![\w.-])" % b"|".join(map(re.escape, words)), lambda found: words[found[0]], text)


def adapted(entries: Iterable[Entry], homes: list[str], old: Access, new: Access) -> Iterator[Entry]:
    """To the new cluster. Links to any of the site's `homes` then name the first."""
    for entry in entries:
        for home in homes[1:] if entry.info.issym() else ():
            if (entry.info.linkname + "/").startswith(home + "/"):
                entry.info.linkname = homes[0] + entry.info.linkname.removeprefix(home)
        if old and new and entry.info.isreg() and entry.info.size <= REWRITTEN_BYTES:
            text = with_access(entry.content.read(), old, new)
            entry.info.size, entry.content = len(text), io.BytesIO(text)
        yield entry


def homes_of(site: str, keys: Keys) -> list[str]:
    return [f"/srv/{site}", *(path.rstrip("/") for path in words_of(keys, "old-path"))]


def load(transport: Transport, site: str, name: str, blocks: Iterable[bytes], trial: bool) -> list[str]:
    """Returns what the server has left out."""
    with importer.files.spool() as (file, packer):
        packer.writelines(blocks)
        packer.close()
        words = ["database", "load", f"{site}/{name}" if name else site, *["--force"] * (not trial)]
        done = importer.move.run(transport, *words, stdin=file, seconds=importer.move.LOAD_S + file.tell() // importer.move.LOAD_BYTES_PER_S)
    return [line.removeprefix("supervisor: ") for line in done.stderr.splitlines() if " is left out: " in line]


def noting_checksums(blocks: Iterable[bytes], checksums: list[str]) -> Iterator[bytes]:
    for line in importer.dump.lines_of(blocks):
        if line.startswith(CHECKSUM) and len(checksums) < CHECKSUMS_MAX:
            checksums.append(line[:1000].decode("utf-8", "replace").rstrip())
        yield line


def put_certificate(transport: Transport, site: str, pem: bytes, kind: str) -> None:
    node = routing.choose(transport, Command(["certificate", "put"]))
    is_interim = kind == "acme" and bool(document.top(transport.call(node, ["config"])).values("acme"))
    transport.call(node, ["certificate", "put", site, *["--interim"] * is_interim], pem)


@dataclasses.dataclass
class Facts:
    host: str
    site: str  # the short name
    database: Access
    certificate: str  # own, acme or none
    format: int = FORMAT


def read_facts(text: str) -> Facts:
    try:
        found = json.loads(text)
        if found["format"] != FORMAT:
            raise ClientError(f"{FACTS}: found the format {str(found['format'])[:20]}, expected {FORMAT}: use a later release")
        access = {key: checked(re.compile(pattern), found["database"][key], f"the {key} of a database")
                  for key, pattern in {"host": r"[\d.]+", "name": r"[\w.-]+", "password": r"[\w-]{32}"}.items() if found["database"]}
        return Facts(host_name(found["host"]), checked(re.compile(r"[a-z0-9.-]+"), found["site"], "a short name"), access, found["certificate"])
    except (ValueError, KeyError, TypeError, AttributeError):
        raise ClientError(f"{FACTS}: expected JSON with format, host, site, database and certificate") from None


def is_export(path: str) -> bool:
    with importer.tar.open_archive(path) as file:
        return next((entry.path for entry in importer.tar.entries(file) if entry.path), "").partition("/")[0].endswith(TOP_ENDING)


class Export:
    is_live = False

    def __init__(self, path: str, identity: str) -> None:
        self.path, self.identity = path, identity
        self.facts = Facts("", "", {}, "none")
        self.keys: Keys = {}
        self.new_access: Access = {}

    def _entries(self) -> Iterator[Entry]:
        """Without the top folder."""
        with importer.tar.open_archive(self.path) as file:
            for entry in importer.tar.entries(file):
                top, _, entry.path = entry.path.partition("/")
                if entry.info.islnk():
                    entry.info.linkname = importer.tar.safe_path(entry.info.linkname).removeprefix(f"{top}/{FILES}")
                yield entry

    def _home(self, account: Account) -> Iterator[Entry]:
        home = importer.files.Home(account, of_panel=False)
        for entry in self._entries():
            if entry.path.startswith(FILES) and home.takes(path := entry.path.removeprefix(FILES), entry.info.type):
                yield Entry(path, entry.info, entry.content)

    def survey(self, room: int) -> Account:
        account, texts = Account(), {}
        home = importer.files.Home(account, of_panel=False)
        for entry in self._entries():
            if entry.path.startswith(FILES):
                if home.takes(entry.path.removeprefix(FILES), entry.info.type):
                    home.count(entry.info.size, room)
            elif (name := database_of(entry.path)) is not None:
                if name == MAIN:
                    account.databases[MAIN] = entry.info.size
                else:
                    account.add_database(checked(SQL_NAME, name, "the name of a database"), entry.info.size)
                home.count(0, room)
            elif entry.path in (FACTS, SECTION, CERTIFICATE):
                texts[entry.path] = entry.text()
            elif not entry.info.isdir():
                account.leave(f"the file {entry.path!r}, which is no part of an export")
        for name in (name for name in (FACTS, SECTION) if name not in texts):
            raise ClientError(f"found no {name}, expected a whole archive of `site export`")
        self.facts, self.keys = read_facts(texts[FACTS]), read_keys(document.read(texts[SECTION], SECTION).sections)
        for name in (name for name in databases_of(self.keys, self.facts.database) if name not in account.databases):
            raise ClientError(f"found no {dump_of(name)}, expected a dump of each database")
        account.name, account.home, account.roots = self.facts.host, f"/srv/{self.facts.site}", {self.facts.host: "/"}
        account.certificate = texts.get(CERTIFICATE, "").encode()
        account.quota = size_of("".join(self.keys.get("quota", [])[:1]))
        account.suspended = is_suspended(self.keys)
        return account

    def choose_keys(self, account: Account, given: Keys, trusted: bool) -> Keys:
        """As if the operator had given them all. `new-site` adds only limits."""
        keys = {key: [""] for key in OF_OWNER if key != "closed"}
        for key, values in self.keys.items():
            if key in ("suspended", "arriving"):
                continue
            if trusted or key in OF_OWNER or key in ("mail", "outgoing") and values == ["none"]:
                keys[key] = values
            elif key not in (*given, "quota"):
                account.leave(f"the key `{key} = {values[0]}`: give it as {key}=VALUE, or take all such keys with --force")
        return keys | given

    def take_names(self, account: Account, summary: Summary) -> None:
        """Three keys have host names. The program knows them all."""
        account.roots |= {name: "/" for name in summary["sites"][-1]["names"] if name != f"www.{account.name}"}

    def listing(self, account: Account) -> dict[str, str]:
        return {entry.path: f"{'d' if entry.info.isdir() else 'f'} {entry.info.size} {entry.info.mtime} {entry.info.mode}"
                for entry in self._home(account)}

    def files(self, account: Account, paths: Collection[str]) -> Iterator[Entry]:
        wanted = (entry for entry in self._home(account) if entry.path in paths)
        return adapted(wanted, homes_of(self.facts.site, self.keys), self.facts.database, self.new_access)

    def dumps(self, names: Collection[str]) -> Iterator[tuple[str, Iterable[bytes]]]:
        for entry in self._entries() if names else ():
            if (name := database_of(entry.path)) is not None and name in names:
                yield name, entry.blocks()


def is_suspended(keys: Keys) -> bool:
    return any(word.lower() not in ("no", "off", "false", "0") for word in words_of(keys, "suspended"))


def databases_of(keys: Keys, access: Access) -> list[str]:
    return [*words_of(keys, "databases"), MAIN] if access else []


def dump_of(name: str) -> str:
    return f"databases/{name}.sql" if name else MAIN_DUMP


def database_of(path: str) -> str | None:
    found = re.fullmatch(r"databases/([^/]+)\.sql", path)
    return found[1] if found else MAIN if path == MAIN_DUMP else None


class Arrival(importer.move.Move):
    later = REPEATED

    @property
    def export(self) -> Export:
        assert isinstance(self.job.source, Export)
        return self.job.source

    def compare(self, name: str, checksums: list[str]) -> None:
        """Nodes before 1.13.0 have no checksums."""
        try:
            loaded = set(importer.move.run(self.transport, "database", "checksum", f"{self.job.site}/{name}".rstrip("/"),
                                           seconds=importer.move.LOAD_S).stdout.split("\n"))
        except ClientError as error:
            if "found checksum, expected" not in str(error):
                raise
            return
        for line in (line for line in checksums if line not in loaded):
            say(printable(f"{self.account.name}: the column {line.split(' ', 3)[-1]} of {dump_of(name)} differs from its checksum after the load"))

    def load_databases(self) -> None:
        """A view may need a later database, so one that has lost a view is loaded again."""
        names = [name for name in self.account.databases if name not in self.progress.loaded]
        for is_last in (False, True):
            for name, blocks in self.export.dumps(names):
                say(f"{self.account.name}: loading {dump_of(name)}")
                checksums: list[str] = []
                left_out = load(self.transport, self.job.site, name, noting_checksums(blocks, checksums), self.progress.was_open)
                if checksums and not self.progress.was_open:
                    self.compare(name, checksums)
                if is_last or not left_out:
                    for line in left_out:
                        self.progress.lost.append(line)
                    self.progress.loaded.append(name)
                    self.save()
            names = [name for name in names if name not in self.progress.loaded]
        if self.export.facts.database:
            self.export.new_access = ask_access(self.transport, self.job.site)

    def send_certificate(self) -> None:
        put_certificate(self.transport, self.job.site, self.account.certificate, self.export.facts.certificate)
