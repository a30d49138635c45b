"""The race of inits: lighttpd started by each, in a small machine whose instructions are counted.

The clock of that machine goes on by a nanosecond with each instruction, and at once to the next event when there is nothing to do
(QEMU's -icount): what comes out is the same within 1 % on any host, however busy. bench/race.c looks on from inside.

    ./build.sh bench inits
"""

import argparse
import os
import re
import shutil
import statistics
import subprocess
import sys
import tempfile
from typing import Any, Callable

TOP = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
sys.path[:0] = [os.path.join(TOP, "image"), os.path.join(TOP, "image", "demo")]

import bake  # noqa: E402
from baking.cpio import archive  # noqa: E402
from baking.debs import Debs, package_list  # noqa: E402
from machine import Accelerator, unpacked_kernel  # noqa: E402

CACHE = os.environ.get("CACHE") or os.path.join(TOP, ".cache")
BUILD = os.environ.get("BUILD") or os.path.join(TOP, "build")
COUNTED = ["-icount", "shift=0,sleep=off", "-rtc", "clock=vm", "-seed", "1"]
COUNTER_RATE = "tsc_early_khz=1000000"  # under -icount, not that of the host
DEADLINE_S = 100
WEB = "/usr/sbin/lighttpd -D -f /etc/lighttpd.conf"
WEB_CONF = """server.modules = ("mod_staticfile")
server.compat-module-load = "disable"
server.document-root = "/www"
server.port = 80
server.upload-dirs = ("/tmp")
"""
SERVICE = f"start = {WEB}\ncapabilities = all\nready = now\nrestart-delay = none\n"

Image = Any  # bake.Image: of before type annotations


def text(image: Image, path: str, content: str, mode: int = 0o644) -> None:
    image.tree.file(path, content.encode(), mode)


def limit(_: Image) -> list[str]:
    """No init at all: what nobody can be faster than."""
    return ["poweroff -f", *WEB.split()]


def ours(image: Image) -> list[str]:
    with open(os.path.join(BUILD, "supervisor"), "rb") as file:
        image.tree.file("/sbin/supervisor", file.read(), 0o755)
    text(image, "/etc/supervisor/services/web-server.service", SERVICE)
    text(image, "/etc/supervisor/profiles/race.profile", "services = web-server log\n")
    return ["15", "/sbin/supervisor", "--profile=race"]


def busybox(image: Image) -> list[str]:
    image.tree.link("/sbin/init", "/bin/busybox")
    text(image, "/etc/inittab", f"::respawn:{WEB}\n")
    return ["12", "/sbin/init"]


def runit(image: Image) -> list[str]:
    for program in ("/sbin/runit", "/usr/bin/runsvdir", "/usr/bin/runsv"):
        image.program(program, "runit")
    text(image, "/etc/runit/1", "#!/bin/sh\n", 0o755)
    text(image, "/etc/runit/2", "#!/bin/sh\nexec /usr/bin/runsvdir -P /etc/service\n", 0o755)
    text(image, "/etc/runit/3", "#!/bin/sh\n", 0o755)
    text(image, "/etc/service/web/run", f"#!/bin/sh\nexec {WEB}\n", 0o755)
    return ["echo >/run/runit.stopit; chmod 100 /run/runit.stopit; kill -CONT 1", "/sbin/runit"]


def s6(image: Image) -> list[str]:
    for program in ("s6-svscan", "s6-supervise", "s6-svscanctl"):
        image.program(f"/usr/bin/{program}", "s6")
    text(image, "/service/web/run", f"#!/bin/sh\nexec {WEB}\n", 0o755)
    text(image, "/service/.s6-svscan/finish", "#!/bin/sh\npoweroff -f\n", 0o755)
    return ["/usr/bin/s6-svscanctl -t /service", "/usr/bin/s6-svscan", "/service"]


def finit(image: Image) -> list[str]:
    image.program("/sbin/finit", "finit")
    text(image, "/etc/finit.conf", f"service [2345] {WEB} -- web server\n")
    return ["12", "/sbin/finit"]  # SIGUSR2


def systemd(image: Image) -> list[str]:
    own = "/usr/lib/x86_64-linux-gnu/systemd"  # libraries that only its programs look for there
    names = ("libsystemd-core-252.so", "libsystemd-shared-252.so")
    for name in names:
        image.tree.link(f"/lib/x86_64-linux-gnu/{name}", f"{own}/{name}")
    for name in names:
        image.program(f"{own}/{name}", "systemd")
    for program in ("/lib/systemd/systemd", "/lib/systemd/systemd-shutdown"):
        image.program(program, "systemd")
    units = {"web.service": f"[Unit]\nDefaultDependencies=no\n[Service]\nExecStart={WEB}\nRestart=always\nRestartSec=0\n",
             "default.target": "[Unit]\nDefaultDependencies=no\nWants=web.service\n",
             "poweroff.target": "[Unit]\nDefaultDependencies=no\nRequires=off.service\nAfter=off.service\n",
             "off.service": "[Unit]\nDefaultDependencies=no\nSuccessAction=poweroff-force\n[Service]\nType=oneshot\nExecStart=/bin/true\n"}
    for name, unit in units.items():
        text(image, f"/etc/systemd/system/{name}", unit)
    text(image, "/etc/machine-id", "0123456789abcdef0123456789abcdef\n")
    text(image, "/etc/os-release", "ID=race\n")
    return ["38", "/lib/systemd/systemd"]  # SIGRTMIN+4


INITS: dict[str, Callable[[Image], list[str]]] = {
    "limit": limit, "supervisor": ours, "busybox": busybox, "runit": runit, "s6": s6, "finit": finit, "systemd": systemd}


def boot(kernel: str, initrd: str, arguments: list[str], random: bool) -> str:
    """What the machine says on its console."""
    accel = Accelerator("tcg")
    words = [word + ",thread=single" if word.startswith("tcg") else word for word in accel.words()]
    if not random:
        words = [word.replace(",+rdrand", "") for word in words]
    quoted = " ".join(f'"{word}"' if " " in word else word for word in arguments)
    done = subprocess.run(
        ["timeout", str(DEADLINE_S), "qemu-system-x86_64", "-nodefaults", "-no-user-config", "-no-reboot", "-display", "none", *words, "-m", "256",
         "-smp", "1", "-serial", "stdio", "-kernel", kernel, "-initrd", initrd, *COUNTED, "-append",
         f"nokaslr norandmaps audit=0 quiet console=ttyS0 cryptomgr.notests rdinit=/race {accel.cmdline(COUNTER_RATE)} -- {quoted}"],
        stdin=subprocess.DEVNULL, capture_output=True, check=False)  # fmt: skip
    return done.stdout.decode(errors="replace") + done.stderr.decode(errors="replace")


def stamps(said: str, what: str) -> float:
    """Milliseconds of the kernel's log."""
    found = re.search(rf"\[ *(\d+\.\d+)\] {what}", said)
    return float(found[1]) * 1000 if found else float("nan")


def race(name: str, race_program: str, kernel: str, where: str, random: bool = True) -> str:
    packages = package_list(os.path.join(TOP, "image/packages"))
    image = bake.Image(Debs(CACHE, "race", packages["image-race"], release=12), native=12)
    image.program("/usr/sbin/lighttpd", name)
    image.program("/bin/busybox", name)
    for applet in ("sh", "poweroff", "chmod", "kill", "true"):
        image.tree.link(f"/bin/{applet}", "/bin/busybox")
    with open(race_program, "rb") as file:
        image.tree.file("/race", file.read(), 0o755)
    for directory in ("/proc", "/sys", "/run", "/tmp", "/var/log", "/root"):
        image.tree.directory(directory)
    image.tree.character("/dev/console", 0o600, 5, 1)
    image.tree.character("/dev/null", 0o666, 1, 3)
    text(image, "/etc/passwd", "root:x:0:0::/root:/bin/sh\nnobody:x:65534:65534::/:/bin/sh\n")
    text(image, "/etc/group", "root:x:0:\ntty:x:5:\nnogroup:x:65534:\n")
    text(image, "/etc/lighttpd.conf", WEB_CONF)
    text(image, "/www/index.html", "hello\n")
    arguments = INITS[name](image)
    initrd = os.path.join(where, name)
    with open(initrd, "wb") as file:
        file.write(archive(image.tree, 1))
    said = boot(kernel, initrd, arguments, random)
    found = re.search(r"RACE first (\d+) memory (\d+) again([\d ]+)", said)
    if not found or os.environ.get("RACE_CONSOLE"):
        print(said[-3000:], file=sys.stderr)
    if not found:
        return f"| {name} | did not answer | | | |"
    again = statistics.median(int(us) for us in found[3].split()) / 1000
    off = stamps(said, "reboot: (?:Power down|System halted)") - stamps(said, "race: off")
    return f"| {name}{'' if random else ', no hardware random generator'} | {int(found[1]) / 1000:.1f} | {again:.1f} | {off:.1f} | {found[2]} |"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--only", nargs="+", choices=INITS, help="these inits (all)")
    names = parser.parse_args().only
    where = tempfile.mkdtemp(prefix="bench-inits-")
    try:
        program = os.path.join(where, "race")
        subprocess.run(["musl-gcc", "-static", "-O2", "-o", program, os.path.join(TOP, "bench/race.c")], check=True)
        packages = package_list(os.path.join(TOP, "image/packages"))
        kernel = unpacked_kernel(bake.kernel(CACHE, packages, bake.parse_arguments(["--profile=web", "--out", where]))[3], where)
        print("| init | first answer, ms | again after a kill, ms | power off, ms | memory, KiB |\n|---|---|---|---|---|", flush=True)
        for name in names or INITS:
            print(race(name, program, kernel, where), flush=True)
        if not names:
            print(race("supervisor", program, kernel, where, random=False), flush=True)
    finally:
        shutil.rmtree(where)


if __name__ == "__main__":
    main()
