"""A system call that a filter kills for: who made it, which it was and with what, in log, why and status."""

import json
import ctypes
import os
import re
import struct
import subprocess

import pytest

from supervised import LIBC, TOP, Supervised, wait_for

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="needs root: the kernel tells nobody else")


@pytest.fixture(scope="module", name="hostile")
def compile_hostile(tmp_path_factory):
    path = tmp_path_factory.mktemp("hostile") / "hostile"
    subprocess.run(["gcc", "-O1", "-static", "-o", path, os.path.join(TOP, "tests/helpers/hostile.c")], check=True)
    return path


def kernel_can_name_calls():
    """Whether a BPF program can be attached where signals are made. The test asks the kernel, not the product."""
    def bpf(command, attributes):
        number = {"x86_64": 321, "aarch64": 280}[os.uname().machine]
        return LIBC.syscall(number, command, attributes.ljust(128, b"\0"), 128)

    load, attach, raw_tracepoint = 5, 17, 17  # linux/bpf.h
    return_0, licence, name = map(ctypes.create_string_buffer, (struct.pack("<QQ", 0xB7, 0x95), b"GPL", b"signal_generate"))
    program = bpf(load, struct.pack("=IIQQ", raw_tracepoint, 2, ctypes.addressof(return_0), ctypes.addressof(licence)))
    link = bpf(attach, struct.pack("=Qi", ctypes.addressof(name), program))
    for fd in {program, link} - {-1}:
        os.close(fd)
    return link >= 0


def need_kernel():
    if not kernel_can_name_calls():
        pytest.skip("this kernel attaches no BPF program to a tracepoint")


def test_a_denied_call_is_named(hostile):
    """The reason of the service that died, its log, why and the counts all name the call and its arguments."""
    filtered = "seccomp = @start @basic-io @identity @file-read\nkind = oneshot\nrestart = never\n"
    services = {"link": f"start = {hostile} netlink\n{filtered}", "calm": f"start = /bin/true\n{filtered}"}
    with Supervised(services, "log link calm", namespace=True) as s:
        failed = s.wait_state("link", "failed")
        assert "forbidden system call" in failed["why"]
        need_kernel()
        call = "socket.AF_NETLINK(0x10, 0x3, 0, "
        assert failed["why"].startswith(f"killed for a forbidden system call: {call}")
        assert failed["denied"] == 1 and failed["denied_last"].startswith(call)
        assert f" killed for a denied system call: {call}" in wait_for("its log", lambda: s.ctl("log", "link").stdout)
        why = json.loads(s.ctl("why", "link", "--json").stdout)
        assert [line["text"] for line in why if line["about"] == "denied"][0].startswith(f"1 system call; the last that was told: {call}")
        assert f"denied system calls: 1; {call}" in s.ctl("status", "link").stdout
        assert s.wait_state("calm", "ready")["denied"] == 0


@pytest.mark.parametrize("namespace", [False, True])
def test_in_a_pid_namespace_of_its_own(hostile, namespace):
    """By its number for the supervisor, if the kernel tells that: of any process to the machine's first pid namespace only; else by none."""
    first = os.stat("/proc/self/ns/pid").st_ino == 0xEFFFFFFC and not namespace
    services = {"link": f"start = {hostile} netlink\nseccomp = @start @basic-io @identity @file-read socket.AF_NETLINK:EPERM\n"
                        "private-pid = yes\nkind = oneshot\nrestart = never\n",
                "dies": f"start = {hostile} x32\nseccomp = @start @basic-io\nprivate-pid = yes\nkind = oneshot\nrestart = never\n"}
    with Supervised(services, "log link dies", namespace=namespace) as s:
        need_kernel()
        s.wait_state("dies", "failed")
        told = {"dies": " killed for a denied system call: "}
        if "are not told" not in s.messages():
            s.wait_state("link", "ready")
            told["link"] = " was refused a system call: socket.AF_NETLINK:EPERM"
        for name, what in told.items():
            log = wait_for("its log", lambda: (lambda text: what in text and text)(s.ctl("log", name).stdout))
            who = re.search(rf"(\S+ \S+){what}", log)[1]
            assert re.fullmatch(r"process [1-9]\d+" if first else "a process", who), log


def test_a_flood_of_them_is_counted_and_not_told(hostile, tmp_path):
    """Children that die of it as fast as they can be made: all are counted, few are told, others are served."""
    script = tmp_path / "flood"
    script.write_text(f"for i in $(seq 300); do {hostile} x32 & done\nwait\necho over\nexec sleep 1000\n")
    os.chmod(tmp_path, 0o755)
    with Supervised({"flood": f"start = /bin/sh {script}\nseccomp = @start @basic-io @identity @file-read @event @clock "
                              "execve clone fork vfork wait4 rt_sigsuspend setpgid\n"}, "log flood", namespace=True) as s:
        s.wait_state("flood", "ready")
        need_kernel()
        wait_for("its end", lambda: "over" in s.ctl("log", "flood").stdout)
        status = s.wait_state("flood", "ready")
        assert status["denied"] == 300
        assert "x32" in status["denied_last"]
        told = s.ctl("log", "flood", "-n", "1000").stdout.count("denied system call: ")
        assert 1 <= told < 200
