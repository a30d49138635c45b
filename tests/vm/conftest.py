"""The tests on virtual machines are in five parts, which tests/run.sh runs one after the other. Each test gets its part as a marker.

The tests of `cluster` share one cluster, in the order of their files' names: the last ones power it off. After a failure the next test gets
a new cluster, so that one failure does not cause others.
"""

import contextlib
import os
import shutil
import sys
import textwrap

import pytest

CHAOS, HELPERS = (os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), name) for name in ("chaos", "helpers"))
sys.path += [CHAOS, HELPERS]
pytest.register_assert_rewrite("nodes", "lone", "disks", "hosting", *(name.removesuffix(".py") for name in os.listdir(HELPERS)))
import kernel_faults  # noqa: E402
import lone  # noqa: E402
import nodes  # noqa: E402
from reused import Reused  # noqa: E402

PARTS = {
    "story": "runs in ./build.sh test",
    "cluster": "shares six machines with other tests",
    "scenarios": "has six machines of its own, or the running ones of reused.py",
    "full": "the story of a full, aged cluster, and the benchmarks' clusters",
    "machines": "needs an image or a single machine",
}
REPORTS_MAX = 2  # of a session: the first failures are the ones to read
CONSOLE_LINES = 60
RENEWALS_MAX = 5  # a new cluster takes a minute or two, and a broken product fails in each one

running = []  # the cluster, from before it starts
reports = []
failures = []  # the tests that failed on the running cluster
renewals = []  # the tests after which a cluster was replaced


@pytest.fixture(scope="session")
def cluster():
    directory = os.path.join(nodes.BUILD, "vm-test")
    made = nodes.Cluster(directory)
    # a.example can rest, and b.example cannot. Its program is for test_3_sandbox.py.
    made.environment = {**nodes.SHIPPED_TIMERS, "DEMO_LAST_SITE": "idle-stop = never\nprograms = /usr/sbin/mke2fs"}
    made.reset()
    os.makedirs(directory, exist_ok=True)
    made.make_site()
    shutil.copy(lone.trouble_program(directory), made.site)  # no share: beside them in the data machines' image
    running.append(made)
    try:
        made.up()
        made.wait_home()
        yield made
    finally:
        keep_consoles(made, os.path.join(directory, *failures[:1]))
        running.clear()
        failures.clear()
        made.reset()


@pytest.fixture(scope="session")
def reused_cluster():
    kept = Reused()
    yield kept
    kept.cluster.reset()


@pytest.fixture(scope="module")
def reused(request, reused_cluster):
    with reused_cluster.lend(request.session, plain=False) as lent:
        yield lent


@pytest.fixture(scope="module")
def reused_plain(request, reused_cluster):
    with reused_cluster.lend(request.session, plain=True) as lent:
        yield lent


def keep_consoles(made, directory):
    os.makedirs(directory, exist_ok=True)
    for node in nodes.NODES:
        for suffix in ("", ".old"):
            path = made.state.in_run(f"{node}.console{suffix}")
            if os.path.exists(path):
                shutil.copy(path, os.path.join(directory, f"{node}.console{suffix}"))


def pytest_configure(config):
    for part, meaning in PARTS.items():
        config.addinivalue_line("markers", f"{part}: {meaning}")
    config.addinivalue_line("markers", "kernel_faults(KIND, ...): these kinds of kernel_faults.py do not fail the test")


def part_of(item):
    if hasattr(item.module, "PART"):
        return item.module.PART
    if item.path.stem == "test_random_files":
        return "story"
    if item.path.stem in ("test_story", "test_full"):
        return item.path.stem.removeprefix("test_")
    if "cluster" in item.fixturenames:
        return "cluster"
    return "scenarios" if hasattr(item.module, "own_machines") or {"hosting", "reused_cluster"} & set(item.fixturenames) else "machines"


@pytest.hookimpl(tryfirst=True)  # -m and xdist read the markers in the same hook
def pytest_collection_modifyitems(items):
    for item in items:
        item.add_marker(part_of(item))
        item.add_marker(pytest.mark.xdist_group("cluster" if part_of(item) == "cluster" else item.path.name))
    # The reused cluster runs until the session ends, and no other should run beside it.
    items.sort(key=lambda item: (part_of(item) != "cluster", "reused_cluster" in item.fixturenames, "reused_plain" in item.fixturenames))


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item):
    """Ends the cluster after a failure, and all fixtures that are built on it. pytest has no public call for that."""
    if failures and len(renewals) < RENEWALS_MAX:
        renewals.append(failures[0])
        with contextlib.suppress(Exception, pytest.fail.Exception):  # a fixture may fail to clean up a broken cluster
            item.session._setupstate.teardown_exact(None)


@pytest.fixture
def measured(record_property):
    """measured(WHAT, VALUE): a number for the reader of the log."""
    return record_property


def pytest_terminal_summary(terminalreporter):
    for reports in list(terminalreporter.stats.values()):
        for report in reports:
            if getattr(report, "when", None) == "call":
                for what, value in report.user_properties:
                    terminalreporter.write_line(f"measured: {what}: {value}")


def fail_on_kernel_faults(item, report):
    """Those of a fixture's start count for the test itself, which still runs."""
    if report.when == "setup":
        return
    faults = "\n".join(kernel_faults.take(*(kind for marker in item.iter_markers("kernel_faults") for kind in marker.args)))
    if faults and report.failed:
        report.sections.append(("kernel faults", faults))
    elif faults:
        report.outcome, report.longrepr = "failed", textwrap.indent(f"the kernel has reported a fault:\n{faults}", "E   ")


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item, call):
    report = (yield).get_result()
    fail_on_kernel_faults(item, report)
    if report.failed and running and len(reports) < REPORTS_MAX:
        reports.append(item.name)
        report.sections.append(("the machines", running[0].describe()))
    if report.failed and part_of(item) == "scenarios":  # a fixture that several tests share does not see their failures
        report.sections += kernel_faults.console_ends(CONSOLE_LINES).items()
    if report.failed and running and part_of(item) == "cluster":
        failures.append(item.originalname)
