"""The smallest runs of the two benchmarks that start from the kept disks of full.py."""

import benchmarks
from benchmarks import figures

PART = "full"


def test_density():
    output = benchmarks.run("density", "--sites", 2, minutes=180)
    assert figures(output, "| after its php node died |")[2] > 100 and min(figures(output, "| one server, idle |")) > 0


def test_full():
    output = benchmarks.run("full", "--sizes", "empty", minutes=90)
    assert figures(output, "measured: empty: power cut of data1: longest wait, s:")[0] > 0
