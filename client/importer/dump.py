"""Adapts what mysqldump has written to InnoDB, and to loading one database at a time. Lines keep their numbers. Pure."""

import re
from collections.abc import Collection, Iterable, Iterator

from connection.clusters import ClientError
from importer.tar import BLOCK_BYTES

View = tuple[str, str, str, str]  # its database, name and character set, and its statement in hexadecimal
STATEMENT_BYTES, VIEWS_BYTES, PLACES_MAX = BLOCK_BYTES, 4 * BLOCK_BYTES, 100000
NAME = rb"(`[^`]+`|\w+)"
CREATE = re.compile(rb"CREATE TABLE |(/\*!\d+ )?CREATE (ALGORITHM|VIEW)")
TABLE = re.compile(rb"CREATE TABLE (?:IF NOT EXISTS )?" + NAME)
EVENT_ZONE = re.compile(rb"(/\*!5\d+ SET time_zone += ')SYSTEM(?=')")
VIEW = re.compile(rb"\bVIEW " + NAME)


def lines_of(blocks: Iterable[bytes]) -> Iterator[bytes]:
    """A long one comes in pieces."""
    rest = b""
    for block in blocks:
        *whole, rest = (rest + block).split(b"\n")
        yield from (line + b"\n" for line in whole)
        if len(rest) >= BLOCK_BYTES:
            yield rest
            rest = b""
    yield rest


def shown(name: bytes) -> str:
    return name.strip(b"`").decode("utf-8", "replace")[:64]


class Dump:
    def __init__(self, database: str, others: Collection[str], zone: str) -> None:
        self.zone = zone or "SYSTEM"  # of the old server
        self.database, self.others = database, [f"`{name}`.".encode() for name in others]
        self.views: list[View] = []  # from the first that names another database: later ones may need it
        self.notes: list[str] = []
        self.places: dict[int, str] = {}  # the table that begins at each line
        self.charset, self.views_bytes = "utf8mb4", 0

    def place_of(self, error: str) -> str:
        found = re.search(r"at line (\d{1,18})", error)
        before = [line for line in self.places if found and line <= int(found[1])]
        return f"\nthat line is in or after the table {self.places[before[-1]]}: mend or remove it, and import again" if before else ""

    def _table(self, name: str, statement: bytes) -> bytes:
        """InnoDB's old row formats have shorter keys than MyISAM, and it counts only in the first column of a key."""
        columns, engine, options = statement.rpartition(b") ENGINE=")
        if not engine or not options.startswith((b"MyISAM", b"Aria")):
            return statement
        options = re.sub(rb" ROW_FORMAT=(COMPACT|REDUNDANT)", b"", options, count=1)
        counter = re.search(rb"[(,]\s*" + NAME + rb" \w*int\b[^,']{0,80} AUTO_INCREMENT\b(?! (PRIMARY|UNIQUE))", columns)
        if counter and not re.search(rb"KEY (?:" + NAME + rb" )?\(" + re.escape(counter[1]) + rb"[,) ]", columns):
            columns += b", KEY (%s)" % counter[1]
            self.notes.append(f"the numbering of {self.database}.{name}: {shown(counter[1])} now counts through the whole table, not in each group")
        return columns + engine + options

    def _view(self, name: str, statement: bytes) -> bytes:
        if not self.views and not any(other in statement for other in self.others):
            return statement
        if (total := self.views_bytes + len(statement)) > VIEWS_BYTES:
            raise ClientError(f"found more than {VIEWS_BYTES >> 20} MiB of views in {self.database}")
        plain = re.sub(rb"DEFINER=`[^`]*`@`[^`]*`", b"", statement, count=1).replace(b"CREATE ", b"CREATE OR REPLACE ", 1)
        self.views.append((self.database, name, self.charset, plain.rstrip().removesuffix(b";").hex()))
        self.views_bytes = total
        return b"\n" * statement.count(b"\n")

    def _statement(self, number: int, statement: bytes) -> bytes:
        if table := TABLE.match(statement):
            if len(self.places) < PLACES_MAX:
                self.places[number] = shown(table[1])
            return self._table(shown(table[1]), statement)
        view = VIEW.search(statement)
        return self._view(shown(view[1]), statement) if view else statement

    def adapted(self, blocks: Iterable[bytes]) -> Iterator[bytes]:
        held, number, at_start, in_program = bytearray(), 1, True, False
        for line in lines_of(blocks):
            if at_start and line.startswith(b"DELIMITER "):
                in_program = line.split()[1:] != [b";"]
            if at_start and (found := re.match(rb"/\*!50001 SET character_set_client += (\w+)", line)):
                self.charset = found[1].decode()
            if at_start and (event := EVENT_ZONE.match(line)):
                line = event[1] + self.zone.encode() + line[event.end():]
            if held or at_start and not in_program and CREATE.match(line):
                held += line
            else:
                yield line
            at_start = line.endswith(b"\n")
            number += at_start
            if held and ((is_whole := at_start and line.rstrip().endswith(b";")) or len(held) > STATEMENT_BYTES):
                yield self._statement(number - held.count(b"\n"), bytes(held)) if is_whole else bytes(held)
                held.clear()
        yield bytes(held)
