"""One cluster for the whole session. Its tests are run in the order of their files' names: the last ones power it off.
Those that have a machine of their own run beside them, where pytest has a second worker.
"""

import os
import shutil
import sys

import pytest

sys.path.append(os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), "chaos"))
pytest.register_assert_rewrite("nodes", "lone", "disks")
import lone  # noqa: E402
import nodes  # noqa: E402

# An NFS server forgets a client that is silent for that long: longer than any test waits, so that none passes for that.
OPTIONS = "nfs-lease = 3m"
if "SOAK" not in os.environ:
    # Seven emulated machines on a small host stall, and take seconds to start a program. With the default times, which soak and the chaos suite
    # keep, they would take each other's addresses away in the middle of a test.
    OPTIONS += "\nlease = 2s"
    os.environ.setdefault("DEMO_FAILBACK", "6s")  # three times the lease at least
    os.environ.setdefault("DEMO_HOLD", "15s")
os.environ.setdefault("DEMO_OPTIONS", OPTIONS)

REPORTS_MAX = 2  # of a session: the first failures are the ones to read

running = []  # the cluster, from before it starts
reports = []


@pytest.fixture(scope="session")
def cluster():
    directory = os.path.join(nodes.BUILD, "vm-test")
    made = nodes.Cluster(directory)
    made.reset()
    os.makedirs(directory, exist_ok=True)
    made.make_site()
    shutil.copy(lone.trouble_program(directory), made.site)  # no share: beside them in the data machines' image
    running.append(made)
    os.environ["DEMO_PROGRAMS"] = "/usr/sbin/mke2fs"  # of b.example: test_3_sandbox.py
    try:
        made.up()
        made.wait_home()
        yield made
    finally:
        keep_consoles(made)
        running.clear()
        made.reset()


def keep_consoles(made):
    for node in nodes.NODES:
        for suffix in ("", ".old"):
            path = made.state.in_run(f"{node}.console{suffix}")
            if os.path.exists(path):
                shutil.copy(path, os.path.join(made.directory, f"{node}.console{suffix}"))


@pytest.hookimpl(tryfirst=True)  # xdist reads the groups in the same hook
def pytest_collection_modifyitems(items):
    for item in items:
        group = "cluster" if "cluster" in item.fixturenames else item.path.name
        item.add_marker(pytest.mark.xdist_group(group))
    items.sort(key=lambda item: "cluster" not in item.fixturenames)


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


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item, call):
    report = (yield).get_result()
    if report.failed and running and len(reports) < REPORTS_MAX:
        reports.append(item.name)
        report.sections.append(("the machines", running[0].describe()))
