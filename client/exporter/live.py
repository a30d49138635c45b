"""Reads a site of a cluster, which may be running or suspended. None of its code runs, and the nodes store nothing."""

import contextlib
import json
import os
import re
import subprocess
import tempfile
import urllib.parse
from collections.abc import Collection, Iterator
from typing import IO

import importer.exported
import importer.move
import importer.tar
from connection import clusters, document, routing
from connection.clusters import ClientError
from connection.command import Command
from connection.dialog import say
from connection.transport import Transport, exit_code
from importer.exported import Facts
from importer.tar import BLOCK_BYTES, Entry

# What tar says of a site that writes meanwhile.
CHANGED = re.compile(r"/usr/bin/tar: .*: (file changed as we read it|File removed before we read it|File shrank by \d+ bytes?; padding with zeros"
                     r"|socket ignored|Cannot (stat|open|readlink): (No such file or directory|Not a directory))"
                     r"|/usr/bin/tar: Exiting with failure status due to previous errors|supervisor: the archive is incomplete, .*")
TORN = re.compile(r"(as we read it|with zeros)$")


def scratch() -> IO[bytes]:
    return tempfile.TemporaryFile(dir=os.environ.get("TMPDIR") or "/var/tmp")


class NoSite(ClientError):
    pass


class Site:
    def __init__(self, transport: Transport, word: str) -> None:
        self.transport = transport
        summary = clusters.summarize(importer.move.run(transport, "config").stdout, "cluster.conf")
        listed = json.loads(importer.move.run(transport, "site", "list", "--json").stdout)
        host = clusters.ascii_name(word)
        if not (rows := [row for row in listed["sites"] if word == row["site"] or host in (row["site"], row["host"])]):
            raise NoSite(f"{transport.cluster.name} has no site {word}; `site list` shows them")
        self.name, self.host, self.has_database = rows[0]["site"], rows[0]["host"], rows[0]["database"]
        self.disk_bytes = listed["disk_bytes"]
        self.summary, self.file = summary, document.read(summary["text"])
        self.section = self.file.of_kind("site")[[site["site"] for site in summary["sites"]].index(self.name)]
        self.keys = importer.exported.read_keys([self.section])
        self.keys.setdefault("php-version", self.file.top.values("php-version") or summary["php_versions"][:1])
        if self.section.word("suspended") in ("restoring", "empty"):
            raise ClientError(f"{self.host} waits for the end of a restore")

    def facts(self) -> tuple[Facts, bytes]:
        """With the key and the chain of its certificate."""
        try:
            kind, _, pem = importer.move.run(self.transport, "certificate", "get", self.name).stdout.partition("\n")
        except ClientError as error:
            if "found get, expected" in str(error):
                raise ClientError("the nodes have an older release: run `cluster upgrade` first") from None
            raise
        access = importer.exported.ask_access(self.transport, self.name) if self.has_database else {}
        return Facts(self.host, self.name, access, kind.removeprefix("kind: ")), pem.encode()

    @contextlib.contextmanager
    def _output(self, words: list[str], stdin: IO[bytes] | None = None, harmless: re.Pattern[str] | None = None,
                left_out: list[str] | None = None) -> Iterator[IO[bytes]]:
        """Of a command that must succeed, or have only harmless complaints."""
        node = routing.choose(self.transport, Command(words))
        with tempfile.TemporaryFile() as messages:
            process = self.transport.start(node, words, stdin=stdin or subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=messages)
            assert process.stdout
            damage = ""
            with process.stdout:
                try:
                    yield process.stdout
                except importer.tar.DAMAGE as error:
                    damage = f"its output is damaged: {error}"
            code = exit_code(node, process)
            messages.seek(0)
            lines = [line.decode("utf-8", "replace").rstrip("\n") for line in messages]
        complaints = [line for line in lines if not (harmless and harmless.fullmatch(line))]
        if damage or code != 0 and (complaints or not lines):
            raise ClientError("\n".join([f"{' '.join(words[:3])} has failed:", *(complaints[-10:] or [damage])]).replace("supervisor: ", ""))
        for line in (line for line in lines if line in complaints or TORN.search(line)):
            say(f"{self.host}: {line.removeprefix('supervisor: ')}")
        if left_out is not None:
            left_out += [line.removeprefix("supervisor: ") for line in lines if line.endswith("is not in the dump")]

    def listing(self, top: str = "") -> dict[str, str]:
        """Each path, after its folder, with a text that changes with its file. That of a folder begins with d."""
        found, total = {}, 0
        with self._output(["files", "list", self.name, f"/{top}", "--json"]) as output:
            for row in map(json.loads, output):
                if path := urllib.parse.unquote(row.get("path", "/")[1:], errors="surrogateescape"):
                    changed = f"{row['changed']} {row.get('changed_ns', 0)}"
                    found[path] = f"d {row['mode']}" if row["directory"] else f"f {row['bytes']} {row['inode']} {changed}"
                    total += row["bytes"]
        if 0 < self.disk_bytes < total:
            raise ClientError(f"{self.host}: found {total >> 20} MiB of files, more than the disk has: see its sparse files in `files list`")
        return found

    def files(self, paths: Collection[str]) -> Iterator[Entry]:
        """Without those that the site deletes meanwhile."""
        if not (missing := set(paths)):
            return
        with scratch() as names:
            names.writelines(b"./%s\0" % path.encode("utf-8", "surrogateescape") for path in paths)
            names.seek(0)
            with self._output(["files", "tar", self.name, "--listed"], names, CHANGED) as output:
                for entry in importer.tar.entries(output):
                    if entry.path not in missing or entry.info.islnk():
                        raise ClientError(f"the node has sent {entry.path!r}, which it had not listed so")
                    missing.remove(entry.path)
                    yield entry

    def _database(self, name: str) -> str:
        return f"{self.name}/{name}" if name else self.name

    def dump(self, name: str, left_out: list[str] | None = None) -> Iterator[bytes]:
        """Of one moment. It empties the database that loads it. What it lacks is added to `left_out`."""
        with self._output(["database", "dump", self._database(name), "--replace"], left_out=left_out) as output:
            yield from iter(lambda: output.read(BLOCK_BYTES), b"")

    def checksums(self, names: list[str]) -> set[str]:
        """A line "CHECKSUM COLUMN" for each column of these databases."""
        found: set[str] = set()
        for name in names:
            with self._output(["database", "checksum", self._database(name)]) as output:
                found |= {line.decode("utf-8", "replace").removeprefix("-- Checksum ").rstrip("\n") + f" of {name}" * bool(name) for line in output}
        return found
