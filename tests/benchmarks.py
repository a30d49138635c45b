"""Runs a benchmark as `./build.sh bench` does, and reads its figures."""

import os
import pathlib
import re
import subprocess

TOP = pathlib.Path(__file__).resolve().parents[1]


def run(*words, minutes):
    """Its output. At the deadline it gets Ctrl-C, so that it ends its VMs and processes. It must find its modules by itself."""
    environment = {"TOP": str(TOP), "BUILD": str(TOP / "build"), "CACHE": str(TOP / ".cache"), **os.environ, "PYTHONPATH": ""}
    done = subprocess.run(["timeout", "-s", "INT", "-k", "5m", f"{minutes}m", TOP / "bench/run.sh", *map(str, words)], env=environment,
                          stdin=subprocess.DEVNULL, capture_output=True, text=True)
    assert done.returncode == 0, f"exit code {done.returncode}\n{done.stdout}{done.stderr}"
    print(done.stdout)
    return done.stdout


def figures(output, row):
    """The numbers that follow this text, in the last line that has it."""
    rests = re.findall(re.escape(row) + "(.*)", output)
    assert rests and not re.search(r"\b(nan|inf)\b", rests[-1]), f"{row}:\n{output}"
    found = [float(number) for number in re.findall(r"(?<![\w.])-?\d+(?:\.\d+)?", rests[-1])]
    assert found, f"{row}:\n{output}"
    return found
