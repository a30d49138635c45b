"""`test all` takes hours. It could not go on where it had stopped, so it never ran as one command."""

import os
import pathlib
import subprocess
import sys

import pytest

TESTS = pathlib.Path(__file__).resolve().parents[1]
sys.path.append(str(TESTS))
import results  # noqa: E402
import subjects  # noqa: E402

A, B, PAGE = "tests/system/test_a.py", "tests/system/test_b.py", "tests/system/test_page.py"
FILES = {A: "import middle\ndef test_one(): pass\ndef test_two(): pass\n", B: "def test_one(): pass\n",
         PAGE: 'def test_one(): open("docs/README.md")\n', "tests/system/middle.py": "import deep\n", "tests/system/deep.py": "",
         "docs/README.md": "", "src/main.c": "", "src/README.md": "", "tests/vm/site/a.php": "", ".gitignore": "build\n__pycache__\n"}
DISK = "tests/vm/test_disk.py"
TABLE = "# The tests\n\n## Tests by feature\n\n| paths | system | vm |\n|---|---|---|\n| `services/storage/` `build.sh` | a | disk |\n"
STORAGE = [f"tests/vm/test_{name}.py" for name in
           ("5_storage", "aged_disk", "busy_takeover", "durability", "flushes", "larger_disks", "quota", "restore_cuts", "stored", "verify")]


class Project:
    def __init__(self, top):
        self.top = top
        subprocess.run(["git", "init", "-q", top], check=True)
        for name, text in FILES.items():
            self.append(name, text)

    def append(self, name, text):
        (self.top / name).parent.mkdir(parents=True, exist_ok=True)
        with open(self.top / name, "a", encoding="ascii") as file:
            file.write(text)

    def python(self, *words):
        environment = {**os.environ, "TOP": str(self.top), "BUILD": str(self.top / "build"), "PYTHONPATH": str(TESTS)}
        return subprocess.run([sys.executable, *words], cwd=self.top, env=environment, capture_output=True, text=True, check=False)

    def run(self, *options):
        self.python("-m", "pytest", "-p", "no:cacheprovider", "-p", "results", "--rootdir=.", "--record=processes", *options, A, B, PAGE)
        return self.states()

    def states(self):
        tree = results.Tree(self.top, self.top / "build/test-results")
        return " ".join(tree.state("processes", file) for file in (A, B, PAGE))


@pytest.fixture
def project(tmp_path):
    return Project(tmp_path)


def test_a_change_makes_stale_only_what_depends_on_it(project, monkeypatch):
    assert project.run("-n", "2") == "green green green"
    for name, expected in {"tests/system/deep.py": "stale green green", B: "green stale green", "docs/README.md": "green green stale",
                           "src/README.md": "green green green", "src/main.c": "stale stale stale",
                           "tests/vm/site/a.php": "stale stale stale"}.items():
        project.append(name, "\n")
        assert project.states() == expected, name
        (project.top / name).write_text(FILES[name])
    monkeypatch.setenv("DEMO_SOMETHING", "2")
    assert project.states() == "stale stale stale"


@pytest.mark.parametrize("words", ['"docs"', '"docs/" + name', 'f"docs/{name}"', '"README.md"', '"*.md"'])
def test_a_test_that_may_read_any_page_depends_on_all(project, words):
    project.append(B, f"def page(name): return {words}\n")
    assert project.run() == "green green green"
    project.append("src/README.md", "\n")
    assert project.states() == "green stale green"


def test_a_run_that_dies_keeps_the_results_of_whole_files(project):
    project.append(A, "def test_one(): assert False\n")
    project.append(PAGE, "def test_two(): __import__('os')._exit(1)\n")
    assert project.run() == "red green stale"
    assert project.python(TESTS / "results.py", "todo", "processes", A, B, PAGE).stdout.split() == [PAGE, A]
    status = project.python(TESTS / "results.py", "status", "processes", A, B, PAGE)
    assert (status.returncode, status.stdout.split()) == (1, "processes 1 green, 1 red, 1 stale red: a stale: page".split())


@pytest.mark.parametrize("workers", ["0", "1"])
def test_no_file_starts_after_the_deadline(project, workers):
    project.append(A, "def test_one(): __import__('time').time = lambda: 5e9\n")
    assert project.run("--deadline=4e9", "-n", workers) == "green stale stale"


def test_of_the_files_that_run_at_the_deadline_only_one_goes_on(project):
    """Five workers once ended five long files, ten minutes late."""
    for file in (A, B):
        project.append(file, f"import pytest, time\npytestmark = pytest.mark.xdist_group('{file[-4]}')\n"
                             "def test_one(): time.time = lambda: 5e9\ndef test_two(): pass\n")
    assert project.run("--deadline=4e9", "-n", "2", "--dist=loadgroup") in ("green stale stale", "stale green stale")


def test_a_file_of_which_no_test_ran_is_not_green_and_fails_no_run(project):
    project.append(A, "def test_one(): __import__('pytest').skip()\n")
    project.append(B, "pytestmark = __import__('pytest').mark.skip\n")
    assert project.run("-n", "1") == "green skipped green"
    status = project.python(TESTS / "results.py", "status", "processes", A, B, PAGE)
    assert (status.returncode, status.stdout.split()) == (0, "processes 2 green, 1 skipped skipped: b".split())
    assert project.python(TESTS / "results.py", "todo", "processes", A, B, PAGE).stdout.split() == [B]


def test_a_change_during_a_stage_leaves_it_stale(project):
    def run_stage(change):
        project.python(TESTS / "results.py", "begin", "unit")
        project.append("src/main.c", change)
        project.python(TESTS / "results.py", "end", "unit", "green")
        return project.python(TESTS / "results.py", "status", "unit").stdout.split()

    assert [run_stage("\n"), run_stage("")] == [["unit", "1", "stale"], ["unit", "1", "green"]]


@pytest.fixture
def scenario(project):
    """Runs a VM test of the storage. The result is a function that asks results.py about it."""
    for name, text in {subjects.PAGE: TABLE, DISK: 'import helper\ndef test_one(): "writer.c"\n', "tests/vm/helper.py": "",
                       "tests/vm/writer.c": '#include "small.h"\n', "tests/vm/small.h": "", "services/storage/drbd/a.c": ""}.items():
        project.append(name, text)

    def ask(*words):
        done = project.python(TESTS / "results.py", *words, "scenarios", DISK)
        return done.returncode, " ".join(done.stdout.split())

    ask.run = lambda: project.python("-m", "pytest", "-p", "no:cacheprovider", "-p", "results", "--rootdir=.", "--record=scenarios", DISK)
    ask.run()
    return ask


@pytest.mark.parametrize("name, state", [
    ("services/storage/drbd/a.c", "stale"), ("services/storage/new/b.c", "stale"), ("build.sh", "stale"), (DISK, "stale"),
    ("tests/vm/helper.py", "stale"), ("tests/vm/small.h", "stale"), ("services/storage/drbd/README.md", "green"),
    ("services/storage-other/a.c", "older"), ("src/main.c", "older"), ("tests/vm/site/a.php", "older")])
def test_a_vm_test_is_stale_only_after_a_change_to_what_it_tests(project, scenario, name, state):
    project.append(name, "\n")
    assert scenario("status") == (state == "stale", f"scenarios 1 {state}")


def test_an_older_result_runs_again_only_if_everything_is_asked_for(project, scenario):
    assert scenario("--everything", "todo") == (0, "")
    project.append("LICENSE", "\n")
    assert scenario("todo") == (0, "")
    assert scenario("--everything", "todo") == (0, DISK)
    assert scenario("--everything", "status") == (1, "scenarios 1 stale")


def test_a_change_elsewhere_does_not_hide_a_failure(project, scenario):
    project.append(DISK, "def test_two(): assert False\n")
    scenario.run()
    project.append("LICENSE", "\n")
    assert (scenario("status"), scenario("todo")) == ((1, "scenarios 1 red"), (0, DISK))


def test_any_change_makes_a_system_test_stale_and_a_vm_test_without_a_row(project, scenario):
    (project.top / subjects.PAGE).write_text(TABLE.replace("disk", ""))
    scenario.run()
    assert (project.run(), scenario("status")[1]) == ("green green green", "scenarios 1 green")
    project.append("LICENSE", "\n")
    assert (project.states(), scenario("status")[1]) == ("stale stale stale", "scenarios 1 stale")


def test_in_this_tree_no_storage_test_is_stale_for_the_licence_the_importer_the_demos_page_or_mail(tmp_path):
    """A blank line in LICENSE cost seven hours, so known faults were written into the manual and not mended."""
    tree = results.Tree(TESTS.parent, tmp_path)
    for file in STORAGE:
        tree.write("scenarios", file, state="green")

    def states_after_a_change_to(pattern):
        assert tree.matching(pattern)
        tree.digest |= dict.fromkeys(tree.matching(pattern), "changed")
        return {tree.state("scenarios", file) for file in STORAGE}

    for pattern in ("LICENSE", "client/importer/|services/sites/import/", "image/demo/site/", "services/sites/mail/|services/operation/notify/"):
        assert states_after_a_change_to(pattern) == {"older"}, pattern
    assert states_after_a_change_to("services/storage/") == {"stale"}


def test_the_table_must_have_each_test_and_feature_and_nothing_that_is_gone():
    files = {A, DISK, subjects.STORY, "build.sh", "services/storage/drbd/a.c"}

    def faults(files):
        return [fault.partition(": ")[2].partition(";")[0] for fault in subjects.faults(TABLE, files)]

    assert faults(files) == []
    assert faults(files | {"tests/vm/test_new.py", "services/web/new/a.c"}) == ["lacks tests/vm/test_new.py", "names no test of services/web/new/"]
    assert faults(files - {DISK, "build.sh"}) == [f"names the missing test {DISK}", "names the missing path build.sh"]


def test_the_list_has_the_seconds_of_each_file_also_of_a_stale_one(project):
    tree = results.Tree(project.top, project.top / "build/test-results")
    tree.write("processes", A, state="green", seconds=7)
    tree.write("processes", B, state="green", seconds=300)
    project.append(B, "\n")
    lines = project.python(TESTS / "results.py", "list", "processes", A, B, PAGE).stdout.splitlines()
    assert [" ".join(line.split()) for line in lines[1:]] == ["300 s stale b", "7 s green a", "- s stale page", "307 s in all"]
