"""The smallest run of each benchmark that boots one VM at a time."""

import benchmarks
from benchmarks import figures


def test_boot():
    output = benchmarks.run("boot", "--roles", "web", "--forms", "zstd", "--count", 1, minutes=30)
    assert min(figures(output, "| web, zstd |")) > 0
    assert figures(output, "self tests on")[1] > figures(output, "| web, zstd |")[1], "instructions"


def test_inits():
    output = benchmarks.run("inits", "--only", "supervisor", "systemd", minutes=30)
    assert 0 < figures(output, "| supervisor |")[0] < figures(output, "| systemd |")[0]
    assert "did not answer" not in output
