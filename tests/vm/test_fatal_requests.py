"""A data node records whose request has crashed or hung its kernel, in a place that survives the reset.

The client repeats that request on the next server. Without the record, nothing could tell that server which site to refuse.
"""

import os
import re
import struct
import subprocess

import pytest

import fatal_module
from small_vm import TOP, bake, boot, format_disk, initrd, lines_until, make_parts

CRASH, HANG = 1, 2
UNKNOWN, CULPRIT = 0, 7
FIRST_PAGE = 4096 - 512
CLUSTER = """cluster = demo
voters = data1
[node data1]
role = data
address = 10.77.0.11/24
disk = serial:data
key = AQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQE=
"""
IDLE = "version: 8.4.11\n 0: cs:Connected ro:Primary/Primary ds:UpToDate/UpToDate C r-----\n    ns:0 lo:0 pe:0 ua:0 ap:0 ep:1\n"


@pytest.fixture(scope="module")
def parts(tmp_path_factory):
    made = make_parts(tmp_path_factory.mktemp("fatal"), "fatal/init.c")
    with open(os.environ.get("SUPERVISOR_BIN", TOP / "build/supervisor"), "rb") as program:
        files = {"/supervisor": program.read(), "/fatal.ko": fatal_module.build(), "/cluster.conf": CLUSTER.encode(), "/idle": IDLE.encode()}
    initrd(made, made[0] / "initrd", stock=False, more_modules=["drbd", "ramoops"], more_files=files)
    return made


def records(disk):
    """(kind, export) of each."""
    with open(disk, "rb") as file:
        file.seek(FIRST_PAGE + 16)
        return [(kind, export) for _, kind, export in struct.iter_unpack("<qII", file.read(512 - 16)) if kind]


def tool(parts, name, *words):
    root = parts[0] / "root"
    subprocess.run([root / "lib64/ld-linux-x86-64.so.2", "--library-path", root / "lib/x86_64-linux-gnu", root / "sbin" / name, *words],
                   check=True, capture_output=True)


@pytest.mark.parametrize("request_name, expected", [
    ("fatal-bug", (CRASH, CULPRIT)),
    ("fatal-panic", (CRASH, CULPRIT)),
    ("fatal-hang", (HANG, CULPRIT)),
    ("fatal-spin", (HANG, CULPRIT)),
    ("fatal-deadlock", (HANG, CULPRIT)),
    ("local", (HANG, UNKNOWN)),
])
def test_a_fault_is_recorded_once_and_no_neighbour_is_blamed(parts, tmp_path, request_name, expected):
    disk = tmp_path / "disk"
    format_disk(parts, disk)
    reserve, *ramoops = next(words for words in bake.COMMAND_LINE if "ramoops" in words).replace("ramoops.", "").split()
    options = f'{reserve} RAMOOPS="{" ".join(ramoops)}"'
    machine = boot(parts, parts[0] / "initrd", disk, request_name, options, ["-action", "reboot=reset"])
    console = lines_until(machine, "SECOND BOOT", 600)
    assert "SECOND BOOT" in console and records(disk) == [expected], console
    if request_name in ("fatal-hang", "fatal-spin", "local"):
        assert re.search(r"task:nfsd/8 +state:D", console), "the neighbour has not waited"
    if request_name == "fatal-bug":
        assert "has crashed in the kernel, in a request of nfsd/7" in console
        tool(parts, "fsck.ocfs2", "-fn", disk)
        tool(parts, "fsck.ocfs2", "-fy", disk)
        assert records(disk) == [expected]
