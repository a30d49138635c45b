"""The VM tests passed while DRBD made the kernel warn in each takeover. Here their conftest.py judges consoles, without a VM."""

import os
import re
import subprocess
import sys

from supervised import TOP

TESTS = """
import pathlib, pytest, kernel_faults

WARNING = "[  764.842805] WARNING: CPU: 0 PID: 197 at kernel/rcu/tree_plugin.h:331 rcu_note_context_switch+0x5ad/0x630"
STALL = "[   50.000001] watchdog: BUG: soft lockup - CPU#0 stuck for 26s! [nfsd:9]"
pathlib.Path("stale.console").write_text(WARNING)
kernel_faults.watch(".")

def say(line):
    with open("data1.console", "a") as console:
        print(line, file=console)

def test_quiet(): say("[  142.398269] dlm: connecting to 1")
def test_warning(): say(WARNING)
def test_next_boot(): pathlib.Path("data1.console").rename("data1.console.old")
def test_stall(): say(STALL)

@pytest.mark.kernel_faults("stall")
def test_allowed(): say(STALL)

@pytest.mark.kernel_faults("stall")
def test_other_kind(): say(WARNING)
"""


def test_a_fault_fails_the_test_in_which_it_appears_unless_its_kind_is_allowed(tmp_path):
    (tmp_path / "test_consoles.py").write_text(TESTS)
    done = subprocess.run([sys.executable, "-m", "pytest", "-p", "conftest", "-rf"], cwd=tmp_path, capture_output=True, text=True, check=False,
                          env={**os.environ, "PYTHONPATH": os.path.join(TOP, "tests/vm")})
    assert re.findall(r"(?m)^FAILED \S+::test_(\w+)", done.stdout) == ["warning", "stall", "other_kind"], done.stdout + done.stderr
    assert done.returncode == 1 and "rcu_note_context_switch" in done.stdout
