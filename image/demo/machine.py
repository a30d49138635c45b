"""One virtual machine: its QEMU command line, its start and its end."""

import contextlib
import errno
import hashlib
import json
import lzma
import os
import re
import signal
import socket
import struct
import subprocess

from state import DemoError, interrupts

MEMORY_MIB = 256
# Of what qemu64 lacks, what the kernel's checksums and random numbers use. `max` brings five-level page tables.
# QEMU 7.2's cmpxchg16b can put an operand into EFLAGS. An interrupt just after it ends in a double fault.
EMULATED_CPU = "qemu64,-cx16,+ssse3,+sse4.1,+sse4.2,+popcnt,+aes,+pclmulqdq,+rdrand"
# Virtual machines on a real host hand each other segments of 64 KiB (TSO). Through the demo's switch only frames pass, and each costs an
# emulated machine two interrupts: so they are jumbo frames.
MTU = 9000
CTL_PORTS = 3
ZSTD_MAGIC = b"\x28\xb5\x2f\xfd"
GUEST_LOGS = ("console", "qemu")


class Machine:
    """A node of the cluster as the host sees it. `disks` maps a serial ("data") to (file name, read-only)."""

    def __init__(self, state, name, role, number, image, disks):
        self.state, self.name, self.role, self.number = state, name, role, number
        self.image = image
        self.disks = disks
        self.memory_mib = MEMORY_MIB
        self.processors = 1
        self.process = state.process(name)
        self.child = None

    @property
    def mac(self):
        return f"52:54:00:77:00:{self.number:02d}"

    @property
    def ctl_ports(self):
        return [f"{self.name}.ctl{index}" for index in range(1, CTL_PORTS + 1)]

    def running(self):
        return self.process.pid() is not None

    def log(self, kind="console"):
        return self.state.in_run(f"{self.name}.{kind}")

    def has_spoken(self):
        """Whether its kernel has written to the console."""
        with contextlib.suppress(OSError):
            return os.path.getsize(self.log()) > 0
        return False

    def command(self, accel):
        with open(os.path.join(self.image, "cmdline"), encoding="utf-8") as file:
            cmdline = accel.cmdline(file.read().strip())
        words = ["qemu-system-x86_64", "-name", self.name, "-nodefaults", "-no-user-config", "-display", "none"]
        words += accel.words()
        words += ["-m", str(self.size_mib()), "-smp", str(self.processors), "-action", "watchdog=reset"]
        words += ["-kernel", self.kernel(), "-initrd", os.path.join(self.image, "initrd")]
        words += ["-append", cmdline]
        words += ["-chardev", f"socket,id=serial,path={self.name}.serial,server=on,wait=off,"
                  f"logfile={self.name}.console", "-serial", "chardev:serial"]
        words += ["-qmp", f"unix:{self.name}.qmp,server=on,wait=off"]
        words += ["-netdev", f"stream,id=net,server=off,addr.type=unix,addr.path={self.name}.port",
                  "-device", f"virtio-net-pci,netdev=net,host_mtu={MTU},mac={self.mac},romfile="]
        for serial, (path, read_only) in self.disks.items():
            # The host's page cache is the disk: a demo need not survive the host's own power cut.
            words += ["-drive", f"if=none,id={serial},node-name={serial}-disk,driver=raw,file.driver=file,file.node-name={serial}-file,"
                      f"file.filename={escape(path)},cache=unsafe,readonly={'on' if read_only else 'off'}",
                      "-device", f"virtio-blk-pci,drive={serial},serial={serial}"]
        # Each possible port has two queues, and QEMU polls them all whenever it wakes up. Port 0 is kept for a console.
        words += ["-device", f"virtio-serial-pci,max_ports={1 + CTL_PORTS}"]
        for index, port in enumerate(self.ctl_ports, 1):
            name = "supervisor.ctl" if index == 1 else f"supervisor.ctl.{index}"
            words += ["-chardev", f"socket,id=ctl{index},path={port},server=on,wait=off",
                      "-device", f"virtserialport,chardev=ctl{index},name={name}"]
        words += ["-object", "rng-random,id=rng,filename=/dev/urandom", "-device", "virtio-rng-pci,rng=rng"]
        words += ["-device", "i6300esb"]
        return words

    def size_mib(self):
        """Of its memory. What the image has for new shares stays there: a large application needs more."""
        seeds = 0
        with contextlib.suppress(OSError):
            with open(os.path.join(self.image, "manifest"), encoding="utf-8") as file:
                seeds = sum(int(line.split()[-2]) for line in file if line.startswith("file /usr/share/supervisor/site/"))
        return self.memory_mib + 3 * seeds // (2 << 20)

    def kernel(self):
        return unpacked_kernel(os.path.join(self.image, "vmlinuz"), self.state.path)

    def start(self, accel):
        for kind in GUEST_LOGS:
            with contextlib.suppress(FileNotFoundError):
                os.replace(self.log(kind), self.log(kind) + ".old")
        self._remove_sockets()
        with open(self.log("qemu"), "wb") as errors, interrupts.shield():
            try:
                self.child = subprocess.Popen(self.command(accel), cwd=self.state.run, stdin=subprocess.DEVNULL,
                                              stdout=errors, stderr=errors, start_new_session=True)
            except OSError as error:
                raise DemoError(f"cannot run qemu-system-x86_64: {error.strerror}") from error
            self.process.record(self.child.pid)

    def _remove_sockets(self):
        for name in self.ctl_ports + [self.name + ".serial", self.name + ".qmp"]:
            with contextlib.suppress(FileNotFoundError):
                os.unlink(self.state.in_run(name))

    def reap(self):
        """Takes the exit status of a QEMU that this very command started. Its code, or None."""
        return self.child.poll() if self.child else None

    def kill(self):
        """A power cut."""
        self.process.send(signal.SIGKILL)
        if not self.process.wait(10):
            raise DemoError(f"{self.name}: QEMU (process {self.process.pid()}) does not end")
        self.gone()

    def gone(self):
        self.reap()
        self.process.forget()
        self._remove_sockets()

    def qmp(self, command, timeout=5, **arguments):
        """Sends one command to QEMU itself. False if it does not answer, or refuses."""
        try:
            with self.state.connect(self.name + ".qmp", timeout) as sock, sock.makefile("rw") as lines:
                lines.readline()
                for request in ({"execute": "qmp_capabilities"}, {"execute": command, "arguments": arguments}):
                    lines.write(json.dumps(request) + "\n")
                    lines.flush()
                    while "return" not in (answer := json.loads(lines.readline() or '{"error": "end"}')):
                        if "error" in answer:
                            return False
                return True
        except (OSError, ValueError, socket.timeout):
            return False

    def break_disk(self, serial, broken):
        """`broken`: each read and write of it gives an error from now on, else none does. False: QEMU would not."""
        def reads_from(node):
            disk = {"driver": "raw", "node-name": f"{serial}-disk", "file": node, "cache": {"direct": False, "no-flush": True}}
            return self.qmp("blockdev-reopen", options=[disk])
        errors = f"{serial}-errors"
        whole = reads_from(f"{serial}-file")
        self.qmp("blockdev-del", **{"node-name": errors})  # if there are any
        if not broken or not whole:
            return whole
        rules = [{"event": "none", "iotype": kind, "errno": errno.EIO} for kind in ("read", "write")]
        return self.qmp("blockdev-add", driver="blkdebug", image=f"{serial}-file", **{"node-name": errors, "inject-error": rules}) and \
            reads_from(errors)

    def last_lines(self, count=12):
        """What it said last on its console, or QEMU if that said anything."""
        for kind in ("qemu", "console"):
            with contextlib.suppress(FileNotFoundError):
                with open(self.log(kind), "rb") as file:
                    file.seek(max(0, os.path.getsize(self.log(kind)) - 16384))
                    lines = file.read().decode("utf-8", "replace").replace("\r", "").splitlines()
                if lines:
                    return lines[-count:]
        return []

    def memory_kib(self):
        """Its share of the host's memory, in KiB."""
        pid = self.process.pid()
        with contextlib.suppress(OSError):
            with open(f"/proc/{pid}/smaps_rollup", encoding="ascii") as file:
                for line in file:
                    if line.startswith("Pss:"):
                        return int(line.split()[1])
        return 0


def escape(text):
    """QEMU's option lists double a comma that is meant."""
    return text.replace(",", ",,")


def unpacked_kernel(path, directory):
    """The ELF file inside a bzImage, unpacked once into `directory`; the bzImage itself where that is not possible.

    Under TCG a machine spends 2.5 of its 4.2 s of boot on its kernel unpacking itself. QEMU starts the ELF file
    directly, by its PVH entry. (Boot protocol: Documentation/x86/boot.rst, fields setup_sects, payload_offset and
    payload_length.)
    """
    with open(path, "rb") as file:
        image = file.read()
    target = os.path.join(directory, f"vmlinux-{hashlib.sha256(image).hexdigest()[:16]}")
    if os.path.exists(target):
        return target
    try:
        offset, length = struct.unpack_from("<II", image, 0x248)
        start = ((image[0x1F1] or 4) + 1) * 512 + offset
        payload = image[start:start + length - 4]  # the unpacked size follows
        if payload.startswith(ZSTD_MAGIC):
            kernel = subprocess.run(["zstd", "-dc"], input=payload, capture_output=True, check=True).stdout
        else:
            kernel = lzma.decompress(payload, lzma.FORMAT_XZ)
    except (struct.error, lzma.LZMAError, OSError, subprocess.CalledProcessError):
        return path
    if not kernel.startswith(b"\x7fELF"):
        return path
    with open(target + ".new", "wb") as file:
        file.write(kernel)
    os.replace(target + ".new", target)
    return target


class Accelerator:
    """How the machines run: KVM where it was seen to work, else QEMU's translator."""

    def __init__(self, kind):
        self.kind = kind

    def words(self):
        machine = "q35,hpet=off,smm=off,vmport=off,sata=off,usb=off"
        if self.kind == "kvm":
            return ["-machine", machine + ",accel=kvm", "-cpu", "host"]
        # An ioeventfd saves KVM an exit; here it only costs a change of threads for each request.
        # A machine stalls when its buffer of translated code is full. Only the used part costs memory.
        return ["-machine", machine, "-accel", "tcg,tb-size=1024", "-global", "virtio-pci.ioeventfd=off", "-cpu", EMULATED_CPU]

    def cmdline(self, text):
        # The translator does not speculate: nothing to mitigate, and mitigations cost it dearly. Its time stamp counter never jumps; but a
        # kernel that compares it with its ticks, which come late on a busy host, takes a clock instead that costs each system call dearly.
        # What was translated is found again at the same address only: without norandmaps each start of a large program costs seconds.
        # The rest is cheap on a processor, and dear here: an interrupt for each frame sent, clearing each allocation, pressure statistics.
        cheaper = "mitigations=off tsc=reliable norandmaps virtio_net.napi_tx=0 init_on_alloc=0 psi=0"
        return text if self.kind == "kvm" else " ".join([cheaper, *counter_rate(), text])


def counter_rate(cpuinfo: str = "/proc/cpuinfo") -> list[str]:
    """Tells an emulated kernel how fast its time stamp counter runs: it is the host's own, of whose rate an x86 kernel makes its BogoMIPS.

    Left to itself it measures that for some milliseconds. If a busy host interrupts it there, its clock may run several times too fast.
    """
    with open(cpuinfo, encoding="utf-8", errors="replace") as file:
        text = file.read()
    found = re.search(r"^bogomips\s*: ([0-9.]+)$", text, re.MULTILINE)
    return [f"tsc_early_khz={round(float(found[1]) * 500)}"] if found and " constant_tsc " in text else []


# A boot sector: mov ecx, 50000000; loop $; out 0xf4, 0x2a; hlt; jmp $. The isa-debug-exit device turns it into QEMU's exit code 2 * 0x2a + 1.
# The loop takes a processor 0.1 s. Where /dev/kvm interprets what a kernel does (KVM of a host that is itself a virtual machine without
# nested paging), it takes a minute, and a machine would not have booted after five.
PROBE_SECTOR = bytes([0x66, 0xB9, *(50_000_000).to_bytes(4, "little"), 0x67, 0xE2, 0xFD,
                      0xB0, 0x2A, 0xE6, 0xF4, 0xF4, 0xEB, 0xFD]).ljust(510, b"\0") + b"\x55\xaa"
PROBE_SECONDS = 5


def runs_well(directory, *accelerator):
    """Whether QEMU, told so by its words for an accelerator, runs a machine's own code at the speed of a processor."""
    path = os.path.join(directory, "probe.img")
    with open(path, "wb") as file:
        file.write(PROBE_SECTOR)
    try:
        done = subprocess.run(["qemu-system-x86_64", "-nodefaults", "-no-user-config", "-display", "none", "-m", "16", "-machine", "pc",
                               *accelerator, "-drive", f"file={escape(path)},format=raw,if=ide",
                               "-device", "isa-debug-exit,iobase=0xf4,iosize=4"],
                              timeout=PROBE_SECONDS, stdin=subprocess.DEVNULL, capture_output=True, check=False)
    except (OSError, subprocess.TimeoutExpired):
        return False
    finally:
        os.unlink(path)
    return done.returncode == 2 * 0x2A + 1


def accelerator(state, boot):
    """The answer is kept for this boot of the host: /dev/kvm may exist and take the whole deadline."""
    path = os.path.join(state.path, "accelerator")
    with contextlib.suppress(OSError, ValueError):
        with open(path, encoding="ascii") as file:
            kept_boot, kind = file.read().split()
        if kept_boot == boot and kind in ("kvm", "tcg"):
            return Accelerator(kind)
    usable = os.access("/dev/kvm", os.R_OK | os.W_OK) and runs_well(state.path, "-accel", "kvm", "-cpu", "host")
    kind = "kvm" if usable else "tcg"
    with open(path, "w", encoding="ascii") as file:
        file.write(f"{boot} {kind}\n")
    return Accelerator(kind)
