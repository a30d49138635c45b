"""A cluster file, or a part of one, as the local program reads and edits it (services/operation/operator/document.c).

The program checks only the form of the lines. clusters.summarize() checks what they mean.
"""

import dataclasses
import functools
import json
import os
import subprocess
from collections.abc import Collection, Iterable
from typing import NewType

from connection.clusters import ClientError

Edit = NewType("Edit", str)


@dataclasses.dataclass(frozen=True)
class Key:
    place: str
    name: str
    value: str  # without the comment, and without quotes around a single word
    quoted: bool  # it had such quotes
    words: list[str]  # the value as a list
    line: int
    text: str  # its lines, as they were typed

    @property
    def written(self) -> str:
        """The value for another file."""
        return f'"{self.value}"' if self.quoted else self.value

    def replace(self, lines: str) -> Edit:
        return Edit(f"={self.place}:{lines}")


@dataclasses.dataclass(frozen=True)
class Section:
    place: int
    kind: str  # site, node or address; "" for the top
    name: str  # of a site: its host name, as the nodes store it
    line: int
    text: str  # with the comments before it
    keys: list[Key]

    def values(self, name: str) -> list[str]:
        return [key.value for key in self.keys if key.name == name]

    def words(self, name: str) -> list[str]:
        return [word for key in self.keys if key.name == name for word in key.words]

    def word(self, name: str) -> str:
        """The first one, or ""."""
        return "".join(self.words(name)[:1])

    def is_set_up(self, name: str) -> bool:
        """`none` declines what the key is for."""
        return self.word(name).lower() not in ("", "none")

    def add(self, lines: str) -> Edit:
        return Edit(f"+{self.place}:{lines}")

    def drop(self, names: Collection[str]) -> list[Edit]:
        return [key.replace("") for key in self.keys if key.name in names]

    def remove(self) -> Edit:
        return Edit(f"-{self.place}:")


@dataclasses.dataclass(frozen=True)
class Document:
    text: str
    sections: list[Section]

    @property
    def top(self) -> Section:
        return self.sections[0]

    def of_kind(self, kind: str) -> list[Section]:
        return [section for section in self.sections if section.kind == kind]

    def find(self, kind: str, name: str) -> Section | None:
        return next((section for section in self.of_kind(kind) if section.name == name), None)

    def require(self, kind: str, name: str) -> Section:
        if not (section := self.find(kind, name)):
            raise ClientError(f"the cluster file has no [{kind} {name}]")
        return section

    def values(self, name: str) -> list[str]:
        """Of all sections."""
        return [value for section in self.sections for value in section.values(name)]

    def edit(self, edits: Iterable[Edit]) -> str:
        """The new text. All other lines stay."""
        text, all_edits = self.text.encode(), [edit.encode() for edit in edits]
        if any(b"\0" in edit for edit in all_edits):  # the rest would be another edit
            raise ClientError("found a NUL byte in a value, expected text")
        return ask(["edit", str(len(text))], text + b"".join(edit + b"\0" for edit in all_edits))


def ask(words: list[str], data: bytes) -> str:
    done = subprocess.run([os.environ["SUPERVISOR"], "worker", "document", *words], input=data, capture_output=True, check=False)
    if done.returncode != 0:
        raise ClientError("\n".join(line.partition(": ")[2] for line in done.stderr.decode("utf-8", "replace").splitlines()))
    return done.stdout.decode()


@functools.lru_cache(maxsize=4)
def read(text: str | bytes, shown_as: str = "cluster.conf") -> Document:
    found = json.loads(ask(["read", shown_as], text.encode("utf-8", "surrogateescape") if isinstance(text, str) else text))
    return Document(found["text"], [
        Section(place, **section | {"keys": [Key(f"{place},{number}", **key) for number, key in enumerate(section["keys"])]})
        for place, section in enumerate(found["sections"])])


def top(text: str) -> Section:
    return read(text).top


def without(text: str, names: Collection[str]) -> str:
    """Drops these keys from the top."""
    return read(text).edit(top(text).drop(names))
