"""The smallest run of each benchmark that takes a running demo with WordPress. They share one, and `files` leaves it unusable."""

import pytest

import benchmarks
from benchmarks import figures
from nodes import own_machines

PART = "full"


@pytest.fixture(scope="module")
def state():
    with own_machines("bench-wordpress") as cluster:
        cluster.up_with("wordpress")
        yield cluster.state.path


def test_waking(state):
    resting, asleep, third = figures(benchmarks.run("waking", "--state", state, "--count", 1, minutes=30), "| NFS requests |")
    assert resting > 100 and resting > max(asleep, third)


def test_web(state):
    output = benchmarks.run("web", "--state", state, "--count", 1, minutes=30)
    for row in ("a popular file of 4 KiB", "at a new address", "cached front page", "with gzip", "with one file"):
        assert figures(output, f"{row} |")[2] > 0, "the ratio"


def test_files(state):
    output = benchmarks.run("files", "--state", state, "--files", 8, minutes=45)
    assert min(figures(output, "| new file of 6 KB |")) > 0
    assert len(figures(output, "files of a WordPress update |")) == 12
