"""A takeover made the kernel warn, and nobody saw it: the console shows no warnings, and no command showed the kernel's log.

The faults here are real, and on purpose. The tests share one machine, in order.
"""

import os

import pytest

import kernel_faults
from lone import Lone, bake, trouble_program
from lone_profile import profile
from nodes import wait_for

WARNS = "rcutree.rcu_fanout_leaf=1"  # the kernel refuses this value with WARN_ON()
HEADLINE = "WARNING: CPU: 0"  # as long as a process name can be
GLUTTON = f"""start = /bin/busybox sh -c "echo -n '{HEADLINE}' >/proc/self/comm; a=a; while :; do a=$a$a; done"
user = 1001
memory-max = 8M
restart = never
"""

pytestmark = pytest.mark.kernel_faults("warning", "hung")


@pytest.fixture(scope="module")
def lone(tmp_path_factory):
    folder = tmp_path_factory.mktemp("kernel")
    made = Lone(folder, bake(folder, "web", ("/bin/busybox", "/bin/busybox"), (trouble_program(folder), "/usr/bin/trouble")))
    made.console_level = 4  # as in the images
    files = profile("log kernel agent stuck", "on-request = glutton", "lock-down = yes")
    made.boot = lambda *words: made.power_on(files | {"services/glutton.service": GLUTTON}, *words, "-- --profile=web")
    yield made
    made.kill()
    print(made.said()[-6000:])


def log(lone):
    return lone.do("log", "kernel", "--lines=10000")


def events(lone):
    return [line.split(" ", 2)[2] for line in lone.read("/run/events/kernel").splitlines()]


def test_a_warning_is_in_the_log_and_is_one_event_also_after_a_restart(lone):
    lone.boot(WARNS)
    lone.wait_status("the lock-down", lambda status: not status["lock_down"])
    lone.do("restart", "kernel")
    lone.do("restart", "kernel")
    wait_for("the messages of the boot", lambda: "Run /init as init process" in log(lone))
    assert log(lone).count("[    0.000000] Linux version ") == 1
    (event,) = events(lone)
    assert event.startswith(HEADLINE) and "rcu_init_geometry" in event and log(lone).count(event) == 1


def test_a_process_name_makes_no_event(lone):
    lone.ctl("start", "glutton")
    wait_for("its name at the start of a message", lambda: f"] {HEADLINE} invoked oom-killer" in log(lone))
    assert len(events(lone)) == 1 and kernel_faults.take() == []


def test_a_warning_fails_a_test_although_the_power_is_cut_afterwards(lone):
    lone.kill()
    lone.boot(WARNS)
    lone.wait_said("start_kernel+")
    for _ in range(2):  # two consoles are kept
        lone.kill()
        lone.boot("sysctl.kernel.hung_task_timeout_secs=2")
        wait_for("a new console", lambda: os.path.exists(lone.log()))
    (report,) = kernel_faults.take()
    assert HEADLINE in report and " rcu_init+" in report


def test_a_task_that_hangs_for_long_makes_few_events_and_the_kernel_goes_on_reporting(lone):
    def reports():
        return log(lone).count("blocked for more than")

    lone.wait_ready()
    lone.do("kill", "stuck", "USR1")
    wait_for("a thread that waits", lambda: "stuck\n" in lone.do("log", "stuck"))
    lone.do("kill", "stuck", "KILL")
    wait_for("the kernel's last report", lambda: reports() == 10)
    assert len(events(lone)) == 5 and all(event.startswith("INFO: task ") for event in events(lone))
    assert len(kernel_faults.take()) == 10
    lone.do("restart", "kernel")  # ends the hour
    assert events(lone)[5].startswith("5 more faults")
    wait_for("another report", lambda: reports() > 10)
