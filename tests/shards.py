#!/usr/bin/python3
"""Divides the tests into parts that take equally long. run.sh calls this.

  shards.py choose K/N   reads lines "STAGE WORKERS FILE", and prints "STAGE FILE" for those of the K-th part
  shards.py write        copies the seconds of each green result in BUILD/test-results into tests/seconds

FILE is `all` for a stage without test files.
"""

import collections
import json
import os
import pathlib
import sys
from collections.abc import Iterable

Seconds = dict[tuple[str, str], int]  # by the stage and the file's stem

TABLE = pathlib.Path(os.environ.get("TOP", "."), "tests/seconds")
HEADER = "# STAGE FILE SECONDS, as measured. ./build.sh test seconds writes this table, and --shard reads it.\n"
# Guesses for a file that was never measured. Those of the other stages count as a whole stage does.
TYPICAL = {"processes": 30, "timed": 60, "asan": 30, "machines": 240, "cluster": 180, "story": 450, "scenarios": 450, "full": 1800}
TYPICAL_STAGE = 180
UNDIVIDED = "cluster"


def parse(text: str) -> Seconds:
    return {(stage, name): int(seconds) for stage, name, seconds in (line.split() for line in text.splitlines() if not line.startswith("#"))}


def divide(lines: Iterable[str], seconds: Seconds, count: int) -> list[list[str]]:
    """Gives the longest piece that is left to the shortest part. The order of the lines does not matter."""
    pieces: dict[str, list[str]] = collections.defaultdict(list)
    length: dict[str, float] = collections.defaultdict(float)
    for stage, workers, file in sorted(map(str.split, lines)):
        piece = stage if stage == UNDIVIDED else f"{stage} {file}"
        pieces[piece].append(f"{stage} {file}")
        length[piece] += max(seconds.get((stage, pathlib.Path(file).stem), TYPICAL.get(stage, TYPICAL_STAGE)), 1) / max(int(workers), 1)
    parts: list[list[str]] = [[] for _ in range(count)]
    totals = [0.0] * count
    for piece in sorted(pieces, key=lambda piece: -length[piece]):
        shortest = totals.index(min(totals))
        parts[shortest] += pieces[piece]
        totals[shortest] += length[piece]
    return [sorted(part) for part in parts]


def measured(folder: pathlib.Path) -> Seconds:
    """A red file may have ended early, and a skipped one did not run."""
    records = {(path.parent.name, path.stem): json.loads(path.read_text()) for path in folder.glob("*/*.json")}
    return {name: record["seconds"] for name, record in records.items() if record["state"] == "green"}


def write() -> None:
    """Keeps the rows that this machine has not measured: it may have run only one shard."""
    names = {"all", *(path.stem for path in TABLE.parent.glob("*/test_*.py"))}
    table = parse(TABLE.read_text()) | measured(pathlib.Path(os.environ["BUILD"], "test-results"))
    TABLE.write_text(HEADER + "".join(f"{stage} {name} {seconds}\n" for (stage, name), seconds in sorted(table.items()) if name in names))


def main() -> None:
    match sys.argv[1:]:
        case ["choose", shard]:
            number, count = map(int, shard.split("/"))
            sys.stdout.writelines(f"{line}\n" for line in divide(sys.stdin, parse(TABLE.read_text()), count)[number - 1])
        case ["write"]:
            write()
        case _:
            sys.exit(__doc__)


if __name__ == "__main__":
    main()
