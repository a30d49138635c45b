"""The smallest run of each benchmark that boots a cluster of its own kind."""

import benchmarks
from benchmarks import figures

PART = "full"


def test_demo():
    output = benchmarks.run("demo", minutes=45)
    for row in ("blank disks: first page after", "the same disks: first page after", "web1: memory (RSS / PSS)"):
        assert min(figures(output, row)) > 0


def test_locks():
    output = benchmarks.run("locks", "--files", 8, minutes=30)
    assert figures(output, "| new file of 6 KB |")[0] > 0, "lookups"
    assert figures(output, "| file of `fill`, one data node |")[:3] == [0, 0, 0]


def test_site():
    output = benchmarks.run("site", "--count", 1, "--cold", 1, minutes=45)
    for row in ("| cold |", "| warmed up |", "| warm |", "a processor for each machine:"):
        assert figures(output, row)[0] > 0


def test_sites():
    output = benchmarks.run("sites", "--sizes", 10, "--count", 1, minutes=60)
    for row in ("boot of a php node, s", "warm page, ms", "memory of a web node, MiB", "power cut of the file server, s"):
        assert figures(output, f"| {row} |")[0] > 0
