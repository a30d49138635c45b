"""The smallest run of each benchmark that needs no VM. tests/vm/test_bench_*.py have the others.

A new key in php-cgi@.service broke `bench sandbox`, and nothing noticed.
"""

import os
import re

import pytest

import benchmarks
from benchmarks import TOP, figures
from supervised import BINARY, SANITIZED

pytestmark = pytest.mark.skipif(SANITIZED, reason="no part of the program; once is enough")
needs_root = pytest.mark.skipif(os.geteuid() != 0, reason="only root makes namespaces")


def test_each_benchmark_has_a_test():
    names = set(re.findall(r"(?m)^  (\w+) ", benchmarks.run("help", minutes=1))) - {"all"}
    tests = "".join(path.read_text() for path in TOP.glob("tests/*/test_bench*.py"))
    assert len(names) > 15 and names - set(re.findall(r'benchmarks\.run\("(\w+)"', tests)) == set()


def test_size():
    output = benchmarks.run("size", minutes=2)
    assert figures(output, "build/supervisor") == [os.path.getsize(BINARY)]
    assert figures(output, ".text")[0] > 100_000 and figures(output, "C sources and headers")[0] > 10_000


@pytest.mark.timed("it compiles the whole program")
def test_build():
    output = benchmarks.run("build", minutes=30)
    assert figures(output, "the program, from its sources") > figures(output, "nothing to do")


def test_restart():
    output = benchmarks.run("restart", "--count", 3, "--services", 16, "--seconds", 1, minutes=5)
    for row in ("bare fork/exec loop", "restart-delay = 1ms", "other services", "16 services: resident memory"):
        assert figures(output, row)[0] > 0


@needs_root
@pytest.mark.timed("real heartbeats")
def test_gossip():
    output = benchmarks.run("gossip", "--sizes", 3, "--count", 1, "--seconds", 2, minutes=10)
    rows = re.findall(r"(?m)^3 nodes, (.*?): packets/s ([\d.]+).* not seen 0,", output)
    assert [name for name, packets in rows if float(packets) > 0] == ["supervisor", "serf, profile lan", "serf, profile local"]


@needs_root
@pytest.mark.timed("real leases")
def test_keepalived():
    output = benchmarks.run("keepalived", "--count", 1, minutes=10)
    assert figures(output, "lease = 1s | killed")[0] > 0.5
    assert figures(output, "advert_int 1 | killed")[0] > 2
    assert len(re.findall(r"(?m)\| [\d.]+ \| [\d.]+ \|$", output)) == 7


@needs_root
@pytest.mark.timed("systemd has a minute to start")
def test_sandbox():
    output = benchmarks.run("sandbox", "--count", 1, minutes=10)
    assert figures(output, "supervisor, no directive")[0] > 0 and figures(output, "systemd, no directive")[0] > 0
    unfiltered = figures(output, "no filter")[-1]
    assert figures(output, "supervisor, php-cgi's cage")[-1] > unfiltered and figures(output, "systemd, php-cgi's cage")[-1] > unfiltered
