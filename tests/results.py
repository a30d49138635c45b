#!/usr/bin/python3
"""Keeps the result of each test file, by a hash of the files that it depends on. run.sh uses this as a program and as a plugin of pytest.

  results.py todo STAGE [FILE…]     prints the files that are stale, skipped or red; without FILE, the stage if it is
  results.py begin STAGE            notes what a stage without test files is about to test
  results.py end STAGE green|red    records its result
  results.py status STAGE [FILE…]   prints the counts and what is not green; exit code 1 if one is red or stale
  results.py list STAGE [FILE…]     the same, with a line for each file and the seconds of its last run
  results.py key STAGE FILE         prints the hash of all that the file depends on

tests/README.md explains the states. With --everything before the action, an older result counts as stale.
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

import subjects

WHOLE = "all"  # in place of a file, for a stage that is not run by pytest
MANUAL = r"docs/|.*\.md$"
NO_PRODUCT = rf"{MANUAL}|tests/|bench/|\."
PROGRAM = r"src/|services/|profiles/|supervisor\.c|image/php/"
INPUTS = {"unit": rf"{PROGRAM}|image/|tests/(unit|sim|fuzz)/", "replay": rf"{PROGRAM}|image/|tests/(unit|fuzz)/",
          "sim": r"src/|services/storage/dlm/|tests/sim/", "model": "tests/model/"}
INPUTS["fuzz"] = INPUTS["replay"]
INPUTS["deep"] = r".*\.([ch]|clang-tidy)$|tests/model/"
DATA = rf"(?!{MANUAL})tests/(helpers/|(system|vm|chaos)/(?![^/]*\.py$))"
STATES = ("green", "older", "skipped", "red", "stale")
SETTINGS = r"DEMO_|FULL_|FUZZ_|SIM_|SMF$|OPENCART$|KANBOARD$|SOAK$"  # variables that change what a test does


class Tree:
    """The checkout, with uncommitted changes, as it was when this object was made."""

    def __init__(self, top, folder):
        listed = subprocess.run(["git", "ls-files", "-zco", "--exclude-standard"], cwd=top, check=True, capture_output=True, text=True).stdout
        self.content = {name: (top / name).read_bytes() for name in listed.split("\0") if (top / name).is_file()}
        self.digest = {name: hashlib.sha256(content).hexdigest() for name, content in self.content.items()}
        self.settings = sorted(pair for pair in os.environ.items() if re.match(SETTINGS, pair[0]))
        self.folder = folder
        self.subjects = subjects.parse(self.content.get(subjects.PAGE, b"").decode())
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

    def named_pages(self, code):
        return {page.decode() for name in code for page in re.findall(rb'"(docs(?:/[^"]*)?|[^"]*\.md)"', self.content[name])}

    def pages_of(self, code):
        """The pages of the manual that it names in full, or all if it puts a name together."""
        named = self.named_pages(code)
        return named if named <= self.matching("docs/") else self.matching(MANUAL)

    def inputs(self, stage, file):
        if file == WHOLE:
            return self.matching(rf"(?!{MANUAL})({INPUTS[stage]})" if stage in INPUTS else "")
        code = self.code_of(file)
        return code | self.matching(f"(?!{NO_PRODUCT})|{DATA}") | self.pages_of(code)

    @functools.cache
    def words(self, name):
        return {word.decode() for word in re.findall(rb"[\w.-]*\w", self.content[name])}

    def data_of(self, code):
        """The tests' programs and pages that the code names, or another of them."""
        found, new = set(), code
        while new:
            found |= new
            words = set().union(*map(self.words, new))
            new = {name for name in self.matching(DATA) - found if pathlib.Path(name).name in words}
        return found - code

    def own_inputs(self, stage, file):
        """Those that make a result stale. A change to any other input makes it older."""
        if not file.startswith("tests/vm/") or file not in self.subjects:
            return self.inputs(stage, file)
        code = self.code_of(file)
        tested = {name for name in self.matching(f"(?!{MANUAL})") if subjects.covers(self.subjects[file], name)}
        pages = {page for page in self.matching("docs/") if page.endswith(tuple(self.named_pages(code)))}
        return code | self.data_of(code) | tested | pages

    def hash(self, names):
        return hashlib.sha256(repr((self.settings, [(name, self.digest[name]) for name in sorted(names)])).encode()).hexdigest()

    def key(self, stage, file):
        return self.hash(self.inputs(stage, file))

    def own_key(self, stage, file):
        return self.hash(self.own_inputs(stage, file))

    def path(self, stage, file):
        return self.folder / stage / f"{pathlib.Path(file).stem}.json"

    def read(self, stage, file):
        path = self.path(stage, file)
        return json.loads(path.read_text()) if path.exists() else {}

    def write(self, stage, file, **record):
        path = self.path(stage, file)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.with_suffix(".new").write_text(json.dumps({"key": self.key(stage, file), "own": self.own_key(stage, file)} | record))
        path.with_suffix(".new").replace(path)

    def state(self, stage, file):
        record = self.read(stage, file)
        if record.get("own") != self.own_key(stage, file):
            return "stale"
        return "older" if record["state"] == "green" and record["key"] != self.key(stage, file) else record["state"]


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


def short(file):
    return pathlib.Path(file).stem.removeprefix("test_")


def print_counts(stage, states):
    counts = collections.Counter(states.values())
    print(f"{stage:9}", ", ".join(f"{counts[state]} {state}" for state in STATES if counts[state]))


def print_open(states):
    for wanted in ("skipped", "red", "stale"):
        if 0 < len(names := [short(file) for file, state in states.items() if state == wanted]) < len(states):
            print(f"{wanted:>14}:", *names)


def print_seconds(states, seconds):
    """The slowest first. A file that never ran has no seconds."""
    for file in sorted(states, key=lambda file: -(seconds[file] or 0)):
        print(f"{'-' if seconds[file] is None else seconds[file]:>9} s  {states[file]:8}{short(file)}")
    if len(states) > 1:
        print(f"{sum(filter(None, seconds.values())):>9} s  in all")


def main(*words):
    everything = words[0] == "--everything"
    action, stage, *words = words[everything:]
    tree = checkout()
    if action == "key":
        return print(tree.key(stage, *words))
    if action == "begin":
        return tree.write(stage, WHOLE, state="stale", begun=time.time())
    if action == "end":
        record = tree.read(stage, WHOLE)
        return tree.write(stage, WHOLE, key=record["key"], own=record["own"], state=words[0], seconds=round(time.time() - record["begun"]))
    states = {file: tree.state(stage, file) for file in words or [WHOLE]}
    if everything:
        states = {file: "stale" if state == "older" else state for file, state in states.items()}
    if action == "todo":
        # What a skipped one lacked may be installed now. Red ones come last: a slow test that fails must not use up each budget.
        return sys.stdout.writelines(f"{file}\n" for wanted in ("stale", "skipped", "red") for file, state in states.items() if state == wanted)
    print_counts(stage, states)
    if action == "list":
        print_seconds(states, {file: tree.read(stage, file).get("seconds") for file in states})
    else:
        print_open(states)
    return bool({"red", "stale"} & set(states.values()))


if __name__ == "__main__":
    sys.exit(main(*sys.argv[1:]))
