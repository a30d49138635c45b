"""One machine alone and everything that can go wrong with it: process 1 frozen or crashed, a helper silent, mounts and
processes that nothing ends, boot that cannot go on.
"""

import os
import re
import tarfile
import time

import pytest

from lone import Lone, bake, trouble_program
from lone_profile import CLUSTER, MODULES, profile
from nodes import BUILD, wait_for


@pytest.fixture(scope="module")
def image():
    directory = os.path.join(BUILD, "vm-lone")
    os.makedirs(directory, exist_ok=True)
    program = trouble_program(directory)
    kernel = os.path.join(directory, "image", "vmlinuz")
    additions = [(program, "/usr/bin/trouble")]
    bake(directory, "web", *additions)
    return bake(directory, "web", *additions, (kernel, "/boot/vmlinuz"))


@pytest.fixture
def lone(image):
    made = Lone(os.path.join(BUILD, "vm-lone"), image)
    try:
        yield made
    finally:
        if not made.off():
            made.kill()
        print(made.said()[-6000:])


def trouble(lone, kind):
    lone.do("kill", kind, "USR1")


# ---- the end


@pytest.fixture
def idle(lone):
    lone.power_on(profile("log network gossip agent stuck", "shutdown-timeout = 15s"), "-- --profile=web")
    lone.wait_ready()
    return lone


def test_nothing_wakes_process_1_while_all_services_are_idle_and_it_ends_at_once(idle, measured):
    """With the gossip process among them, which looks for its siblings all the time."""
    def switches():
        return int(re.search(r"^voluntary_ctxt_switches:\s+(\d+)$", idle.read("/proc/1/status"), re.MULTILINE).group(1))

    def quiet():
        before = switches()
        time.sleep(20)
        return "quiet" if switches() == before else None
    wait_for("a quiet time", quiet, 200)
    measured("idle machine: wake-ups of process 1 in 20 s", 0)
    code, _, err = idle.ctl("reboot", "--kexec")
    assert code == 1 and "no kernel is loaded" in err
    begin = time.monotonic()
    idle.end("poweroff")
    idle.wait_off()
    measured("idle machine: off after, s", round(time.monotonic() - begin, 1))
    said = idle.said()
    assert "still there" not in said and "supervisor: power off" in said
    assert "not fed" not in said


@pytest.mark.kernel_faults("hung")
def test_a_process_that_nothing_ends_and_a_mount_that_hangs_do_not_keep_it_on(idle, measured):
    trouble(idle, "stuck")
    pid = idle.service("stuck")["pid"]
    wait_for("a thread that waits for an answer", lambda: "stuck\n" in idle.do("log", "stuck"))
    begin = time.monotonic()
    idle.end("poweroff")
    idle.wait_off(150)
    measured("stuck process and mount: off after, s", round(time.monotonic() - begin, 1))
    said = idle.said()
    assert re.search(r"shutdown waits for stuck \((stopping|clearing)\)", said)
    assert re.search(rf"killed, \d+ s ago, and still there: trouble\[{pid}\] \(D\)", said)
    assert f"cannot be killed, going on without: trouble[{pid}] (D)" in said
    assert "unmount /mnt/stuck/inner (tmpfs, nothing): does not end" in said
    assert "unmount by force /mnt/stuck (fuse, nothing)" in said
    assert "supervisor: power off" in said


def test_a_mount_from_an_address_that_never_answers_does_not_keep_it_on(lone, measured):
    lone.power_on(profile("log network agent share@a.example"), "-- --profile=web")
    lone.wait_status("the mount hangs", lambda status: [
        s["state"] for s in status["services"] if s["name"] == "share@a.example"] == ["starting"])
    begin = time.monotonic()
    lone.end("poweroff")
    lone.wait_off(150)
    measured("mount of a silent server: off after, s", round(time.monotonic() - begin, 1))
    assert "supervisor: power off" in lone.said()


def test_without_a_process_to_be_had_it_ends_all_the_same(lone, measured):
    """No child can be made: not for a stop command, not for sync, not for reboot(2)."""
    lone.power_on(profile("log network agent nofork"), "-- --profile=web")
    lone.wait_ready()
    trouble(lone, "nofork")
    wait_for("no more processes", lambda: lone.read("/proc/sys/kernel/threads-max") == "1\n")
    begin = time.monotonic()
    assert lone.qmp("system_powerdown")
    lone.wait_off()
    measured("no processes to be had: off after, s", round(time.monotonic() - begin, 1))
    assert "supervisor: sync: Resource temporarily unavailable" in lone.said()
    assert "supervisor: power off" in lone.said()


def test_a_loaded_kernel_is_started(lone):
    lone.power_on(profile("log agent kexec"), "-- --profile=web")
    lone.wait_ready()
    trouble(lone, "kexec")
    wait_for("the kernel is loaded", lambda: lone.read("/sys/kernel/kexec_loaded") == "1\n")
    lone.end("reboot", "--kexec")
    lone.wait_said("supervisor: start the loaded kernel")
    # It finds no init in it, and says so.
    lone.wait_said("Linux version")
    assert "supervisor: reboot\n" not in lone.said()


# ---- the hardware watchdog


@pytest.fixture
def watched(lone):
    files = profile("log network gossip agent freeze segv", "boot-modules = i6300esb", "watchdog = 12s")
    lone.power_on(files, "-- --profile=web")
    lone.wait_ready()
    return lone


ARMED = "supervisor: watchdog /dev/watchdog0: resets this machine after 12 s of silence"


def test_a_frozen_process_1_is_reset(watched):
    assert ARMED in watched.said()
    time.sleep(30)  # it is fed
    assert watched.said().count(ARMED) == 1
    with watched.events() as event:
        trouble(watched, "freeze")
        assert event("WATCHDOG")["data"] == {"action": "reset"}
    watched.wait_said(ARMED, times=2)
    watched.wait_ready()


def test_a_watchdog_that_nobody_can_stop_is_fed_on_where_the_profile_has_none(lone):
    """The image's profile has one, the config disk brings another profile. A driver with `nowayout` lets nobody stop it."""
    lone.power_on(profile("log network gossip agent"), "i6300esb.nowayout=1", "-- --profile=web")
    lone.wait_said("supervisor: watchdog /dev/watchdog0: its driver lets nobody stop it (nowayout): fed on")
    lone.wait_ready()
    wait_for("it has been on for three times as long", lambda: float(lone.read("/proc/uptime").split()[0]) > 3 * 30, 300)
    assert lone.said().count("watchdog /dev/watchdog0: resets this machine after 30 s of silence") == 1


def test_a_helper_that_is_silent_is_replaced(watched, measured):
    for name, why in (("gossip", "does not answer"), ("log", "was stopped by a signal")):
        pid = watched.service(name)["pid"]
        watched.do("kill", name, "STOP")
        begin = time.monotonic()
        wait_for(f"another {name}", lambda name=name, pid=pid: watched.service(name)["pid"] not in (0, pid))
        measured(f"silent {name} replaced after, s", round(time.monotonic() - begin, 1))
        assert f"supervisor: {name}: {why}: killed" in watched.said()
    assert watched.said().count(ARMED) == 1
    assert "not fed" not in watched.said()
    watched.end("poweroff")
    watched.wait_off()
    assert "supervisor: power off" in watched.said()


def test_a_crash_is_reported_on_the_console_and_the_machine_comes_back(watched):
    pid = watched.service("segv")["pid"]
    trouble(watched, "segv")
    watched.wait_said(ARMED, times=2)
    said = watched.said()
    assert f"supervisor: refused: SIGSEGV sent by process {pid}" in said
    assert "supervisor: CRASHED: SIGSEGV at address 0x10, pc 0x10" in said
    assert re.search(r"supervisor: version \S+, build id [0-9a-f]{40}; goal: run; was at: wait or event\n", said)
    assert "supervisor: reboot in 5 s" in said
    assert "Kernel panic" not in said
    watched.wait_ready()


# ---- the config disk

DISKS = {  # QEMU's devices
    "virtio": ["virtio-blk-pci,drive=config,serial=config"],
    "SCSI": ["virtio-scsi-pci", "scsi-hd,drive=config,serial=config"],
    "SATA": ["ahci,id=sata", "ide-hd,bus=sata.0,drive=config,serial=config"],
    "NVMe": ["nvme,drive=config,serial=config"],
}


@pytest.mark.parametrize("kind", DISKS)
def test_a_config_disk_of_any_kind_is_found_and_links_on_it_are_followed(lone, kind):
    """As `tar` packs a folder in which one cluster.conf stands for several, and a service has two names."""
    lone.disk = DISKS[kind]
    files = profile("log agent again")
    files |= {"demo/cluster.conf": files.pop("cluster.conf"), "services/stuck.service": files["services/stuck.service"]}
    links = {"cluster.conf": (tarfile.SYMTYPE, "demo/cluster.conf"), "services/again.service": (tarfile.LNKTYPE, "services/stuck.service"),
             "services/gone.service": (tarfile.SYMTYPE, "../elsewhere/gone.service")}
    lone.power_on(files, "-- --profile=web", links=links)
    lone.wait_ready()
    assert lone.read("/etc/supervisor/cluster.conf") == CLUSTER
    assert lone.service("again")["state"] == "ready"
    assert "services/gone.service is a link to a file that is not on the disk: left out. tar -h puts the file itself there" in lone.said()


# ---- boot cannot go on


def test_the_emergency_shell_runs_on_the_console_tries_again_and_reboots(lone):
    files = {"profiles/web.profile": MODULES + "\nservices = nobody\n"}
    lone.power_on(files, "-- --profile=web --emergency-shell=/usr/bin/trouble")
    # The first one exits with 0, the second with 1.
    lone.wait_said("emergency shell: process 1 of 1, terminal /dev/console", times=3)
    said = lone.said()
    assert "profiles/web.profile:2: services: found \"nobody\"" in said
    assert "supervisor: configuration refused: nothing is started" in said
    assert said.index("supervisor: once more") < said.index("supervisor: reboot\n")
    assert "session 1" in said


def test_without_an_emergency_shell_it_waits_for_its_power_button(lone):
    lone.power_on({"profiles/web.profile": MODULES + "\nservices = nobody\n"}, "-- --profile=web")
    lone.wait_said("supervisor: configuration refused: nothing is started")
    lone.wait_said("supervisor: power button")
    lone.wait_said("lone node: profile web, 0 services")
    assert lone.qmp("system_powerdown")
    lone.wait_off()
    assert "supervisor: power off" in lone.said()
