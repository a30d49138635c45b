"""A service that was added after the lock-down failed with "Operation not permitted", and the reload had not warned of it."""

import json

import pytest

from lone import Lone, bake
from lone_profile import MODULES
from nodes import wait_for

SLEEPER = "start = /bin/busybox sleep 1000000\ncapabilities = {}\n"


def settings(services, *lines, **capabilities):
    return {
        "profiles/web.profile": "\n".join([MODULES, f"services = log agent {services}", "lock-down = yes", "on-request = copy", *lines]),
        "services/copy.service": "kind = oneshot\nstart = /bin/busybox cp -r /etc/supervisor/next/. /etc/supervisor\n",
        **{f"services/{name}.service": SLEEPER.format(value) for name, value in capabilities.items()}}


@pytest.fixture
def lone(tmp_path):
    made = Lone(tmp_path, bake(tmp_path, "web", ("/bin/busybox", "/bin/busybox")))
    yield made
    made.kill()
    print(made.said()[-6000:])


def test_a_later_service_runs_or_a_reboot_is_asked_for_and_helps(lone):
    later = settings("pinger locker", "sysctl = vm.swappiness=7", pinger="net_raw", locker="ipc_lock")
    folders = {"next": later, "modular": settings("module@nfsv4")}
    lone.power_on(settings("") | {f"{folder}/{name}": text for folder, files in folders.items() for name, text in files.items()},
                  "-- --profile=web")
    lone.wait_said("lock-down: no more kernel modules")
    assert "warning" not in lone.do("reload", "--check")
    assert json.loads(lone.do("reload", "--check", "modular", "--json"))["warning"] == "a reboot is needed to load the kernel module nfsv4"

    lone.do("start", "copy")
    needed = "a reboot is needed before a service can have ipc_lock"
    said = lone.do("reload", "--no-wait").splitlines()
    assert said[0] == f"warning: {needed}" and {"started pinger", "started locker"} <= set(said)
    assert lone.status()["lock_down"] == needed
    wait_for("the service that needs nothing new", lambda: lone.service("pinger")["state"] == "ready")
    assert lone.read("/proc/sys/vm/swappiness") == "7\n"

    lone.kill()
    lone.power_on(later, "-- --profile=web")
    lone.wait_said("lock-down: no more kernel modules")
    lone.do("restart", "locker")
    assert lone.status()["lock_down"] == ""
