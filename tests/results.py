#!/usr/bin/python3
"""Keeps the result of each test file, by a hash of the files that it depends on. run.sh uses this as a program and as a plugin of pytest.

  results.py todo STAGE [FILE…]     prints the files that are not green; without FILE, the stage if it is not
  results.py begin STAGE            notes what a stage without test files is about to test
  results.py end STAGE green|red    records its result
  results.py status STAGE [FILE…]   prints the counts and what is not green; exit code 1 if one is red or stale
  results.py key STAGE FILE         prints the hash

The installed packages are not part of the hash. Delete BUILD/test-results to start again.
"""

import collections
import functools
import hashlib
import json
import os
import pathlib
import re
import subprocess
import sys
import time

WHOLE = "all"  # in place of a file, for a stage that is not run by pytest
MANUAL = r"docs/|.*\.md$"
NO_PRODUCT = rf"{MANUAL}|tests/|bench/|\."
PROGRAM = r"src/|services/|profiles/|supervisor\.c|image/php/"
INPUTS = {"unit": rf"{PROGRAM}|image/|tests/(unit|sim|fuzz)/", "replay": rf"{PROGRAM}|image/|tests/(unit|fuzz)/",
          "sim": r"src/|services/storage/dlm/|tests/sim/", "model": "tests/model/"}
INPUTS["fuzz"] = INPUTS["replay"]
SETTINGS = r"DEMO_|FULL_|FUZZ_|SIM_|SMF$|OPENCART$|KANBOARD$|SOAK$"  # variables that change what a test does


class Tree:
    """The checkout, with uncommitted changes, as it was when this object was made."""

    def __init__(self, top, folder):
        listed = subprocess.run(["git", "ls-files", "-zco", "--exclude-standard"], cwd=top, check=True, capture_output=True, text=True).stdout
        self.content = {name: (top / name).read_bytes() for name in listed.split("\0") if (top / name).is_file()}
        self.digest = {name: hashlib.sha256(content).hexdigest() for name, content in self.content.items()}
        self.settings = sorted(pair for pair in os.environ.items() if re.match(SETTINGS, pair[0]))
        self.folder = folder
        self.modules = collections.defaultdict(set)
        for name in self.matching(r"(tests|bench)/.*\.py$"):
            self.modules[pathlib.Path(name).stem].add(name)

    @functools.cache
    def matching(self, pattern):
        return frozenset(filter(re.compile(pattern).match, self.content))

    @functools.cache
    def imports(self, name):
        return {path for module in re.findall(rb"(?m)^\s*(?:from|import) (\w+)", self.content[name]) for path in self.modules[module.decode()]}

    def code_of(self, file):
        found, new = set(), {file, str(pathlib.Path(file).with_name("conftest.py"))} & self.content.keys()
        while new:
            found |= new
            new = {path for name in new for path in self.imports(name)} - found
        return found

    def pages_of(self, code):
        """The pages of the manual that it names in full, or all if it puts a name together."""
        named = {page.decode() for name in code for page in re.findall(rb'"(docs(?:/[^"]*)?|[^"]*\.md)"', self.content[name])}
        return named if named <= self.matching("docs/") else self.matching(MANUAL)

    def inputs(self, stage, file):
        if file == WHOLE:
            return self.matching(rf"(?!{MANUAL})({INPUTS[stage]})" if stage in INPUTS else "")
        code = self.code_of(file)
        data = rf"(?!{MANUAL})tests/(helpers/|(system|vm|chaos)/(?![^/]*\.py$))"
        return code | self.matching(f"(?!{NO_PRODUCT})|{data}") | self.pages_of(code)

    def key(self, stage, file):
        return hashlib.sha256(repr((self.settings, [(name, self.digest[name]) for name in sorted(self.inputs(stage, file))])).encode()).hexdigest()

    def path(self, stage, file):
        return self.folder / stage / f"{pathlib.Path(file).stem}.json"

    def read(self, stage, file):
        path = self.path(stage, file)
        return json.loads(path.read_text()) if path.exists() else {}

    def write(self, stage, file, **record):
        path = self.path(stage, file)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.with_suffix(".new").write_text(json.dumps({"key": self.key(stage, file)} | record))
        path.with_suffix(".new").replace(path)

    def state(self, stage, file):
        record = self.read(stage, file)
        return record["state"] if record.get("key") == self.key(stage, file) else "stale"


def checkout():
    return Tree(pathlib.Path(os.environ["TOP"]), pathlib.Path(os.environ["BUILD"], "test-results"))


def file_of(test):
    return test.partition("::")[0]


class Recorder:
    """A file is red from its first failure on. When all its tests of the stage have ended without one, it is green, or skipped if none ran."""

    def __init__(self, stage):
        self.tree, self.stage, self.left, self.red, self.seconds = checkout(), stage, {}, set(), collections.Counter()
        self.ran = set()

    def pytest_collection_finish(self, session):
        self.left = collections.Counter(file_of(item.nodeid) for item in session.items)

    def pytest_xdist_node_collection_finished(self, ids):
        self.left = self.left or collections.Counter(map(file_of, ids))

    def pytest_runtest_logreport(self, report):
        file = file_of(report.nodeid)
        self.seconds[file] += report.duration
        self.left[file] -= report.when == "teardown"
        if report.failed:
            self.red.add(file)
        if report.when == "call" and report.passed or hasattr(report, "wasxfail"):
            self.ran.add(file)
        if report.failed or self.left[file] == 0:
            state = "red" if file in self.red else "green" if file in self.ran else "skipped"
            self.tree.write(self.stage, file, state=state, seconds=round(self.seconds[file]))


class Budget:
    """After the deadline no file starts. The first worker ends its file, so that each run gets further, however long that file takes.

    A file that another worker has to itself stops after the present test, and stays stale.
    """

    def __init__(self, deadline, is_first):
        self.deadline, self.is_first, self.file, self.over = deadline, is_first, None, False

    def pytest_runtest_protocol(self, item):
        continues = item.path == self.file and (self.is_first or not item.get_closest_marker("xdist_group"))
        self.over |= not continues and time.time() > self.deadline
        self.file = item.path
        return self.over or None


def pytest_addoption(parser):
    parser.addoption("--record", metavar="STAGE")
    parser.addoption("--deadline", type=float, metavar="UNIX-TIME")


def pytest_configure(config):
    if config.option.record and not hasattr(config, "workerinput"):
        config.pluginmanager.register(Recorder(config.option.record))
    if config.option.deadline:
        config.pluginmanager.register(Budget(config.option.deadline, getattr(config, "workerinput", {}).get("workerid", "gw0") == "gw0"))


def print_status(stage, states):
    counts = collections.Counter(states.values())
    print(f"{stage:9}", ", ".join(f"{counts[state]} {state}" for state in ("green", "skipped", "red", "stale") if counts[state]))
    for wanted in ("skipped", "red", "stale"):
        if 0 < counts[wanted] < len(states):
            print(f"{wanted:>14}:", *(pathlib.Path(file).stem.removeprefix("test_") for file, state in states.items() if state == wanted))
    return counts["green"] + counts["skipped"] == len(states)


def main(action, stage, *words):
    tree = checkout()
    if action == "key":
        return print(tree.key(stage, *words))
    if action == "begin":
        return tree.write(stage, WHOLE, state="stale")
    if action == "end":
        return tree.write(stage, WHOLE, key=tree.read(stage, WHOLE)["key"], state=words[0])
    states = {file: tree.state(stage, file) for file in words or [WHOLE]}
    if action == "status":
        return not print_status(stage, states)
    # What a skipped one lacked may be installed now. Red ones come last: a slow test that fails must not use up each budget.
    return sys.stdout.writelines(f"{file}\n" for wanted in ("stale", "skipped", "red") for file, state in states.items() if state == wanted)


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
