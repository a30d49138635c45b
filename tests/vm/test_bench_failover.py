"""The smallest runs of `bench failover` and `bench beside`. The cases that need a further cluster run only in the stage `soak`."""

import os

import benchmarks
from benchmarks import figures

PART = "full"
SMALLEST = ("--count", 1, "--every", 0.25)


def test_failover(tmp_path):
    cases = () if "SOAK" in os.environ else ("--case", "page,web-moved,web,php,data-moved,data")
    output = benchmarks.run("failover", *SMALLEST, *cases, "--directory", tmp_path, minutes=45 if cases else 180)
    for row in ("a warm page, in milliseconds", "web moved on purpose", "web power cut", "php power cut", "data power cut, a page that reads",
                "NFS address moved on purpose, a page that writes (fsync)"):
        runs, seconds = figures(output, f"| {row} |")[:2]
        assert runs == 1 and seconds > 0


def test_beside():
    output = benchmarks.run("beside", "--plain", *SMALLEST, "--case", "page", minutes=45)
    pairs, base, _, failed, compared, _, also_failed = figures(output, "| a warm page, in milliseconds |")[:7]
    assert (pairs, failed, also_failed) == (1, 0, 0) and base > 0 and compared > 0
