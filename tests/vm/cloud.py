"""A provider of virtual servers, in a network namespace that has no way out.

Its network is routed. Each machine has a /32 and a gateway outside it. Foreign source addresses are dropped, and so are, silently, packets
above 1450 bytes between machines. The machines have no watchdog and no disk serials. Those with odd numbers boot by BIOS and have a static
address; the others boot by UEFI and use DHCP. Number 13 has a static IPv6 address, and 15 gets one from its router.
"""

import contextlib
import ctypes
import json
import os
import pathlib
import shutil
import socket
import subprocess
import sys
import tempfile
import threading
import time

import kernel_faults
from nodes import BUILD, PREVIOUS_RELEASE, TOP, wait_for

sys.path.append(os.path.join(TOP, "image"))
from baking import archive  # noqa: E402
from machine import Accelerator, runs_well  # noqa: E402

CACHE = pathlib.Path(os.environ.get("CACHE") or os.path.join(TOP, ".cache"))
GATEWAY, OPERATOR, METADATA = "172.31.1.1", "198.51.100.1", "169.254.169.254"
NUMBERS = range(11, 20)
BOOT_S = 1200
VIRTIO = "virtio-blk-pci"
# kexec loads an image without a pause. Six emulated machines on a busy host need longer for that than the default for a soft lockup.
STOCK_CMDLINE = "root=LABEL=root rw quiet no_timer_check cryptomgr.notests watchdog_thresh=60"
CLONE_NEWNET = 0x40000000


def run(*words, **options):
    done = subprocess.run(list(map(str, words)), capture_output=True, text=True, check=False, **options)
    assert done.returncode == 0, f"{words}: {done.stdout[-2000:]}{done.stderr[-4000:]}"
    return done.stdout


def address_of(number):
    return f"203.0.113.{number}"


def mac_of(number):
    return f"52:54:00:cc:00:{number}"


def private_card(number):
    """As arguments of QEMU. It drops all packets: an unsent one can damage the installer of 1.10.2 (reset_cards in take_over.c)."""
    return ["-device", f"virtio-net-pci,mac=52:54:00:dd:00:{number},romfile="]


def host_key(address, port):
    """Waits for an SSH server."""
    words = ["ssh-keyscan", "-T", "20", "-t", "ed25519", "-p", str(port), address]
    found = wait_for(f"sshd at {address}", lambda: time.sleep(1) or subprocess.run(words, capture_output=True, text=True).stdout, BOOT_S)
    return found.strip().partition(" ")[2]


def add_cloud_init(root, key):
    """As in Debian's cloud image: root is told to log in as `debian`, who has sudo."""
    seed = root / "var/lib/cloud/seed/nocloud"
    seed.mkdir(parents=True)
    (seed / "meta-data").write_text(json.dumps({"instance-id": "rented", "public-keys": [key.read_text().strip()]}))
    (seed / "user-data").write_text("#cloud-config\n{}\n")
    (root / "etc/cloud/cloud.cfg.d/provider.cfg").write_text(
        "datasource_list: [NoCloud]\nnetwork: {config: disabled}\nssh_genkeytypes: [ed25519]\nssh_deletekeys: false\n")


def stock_debian(release=12):
    """A folder with Debian's cloud kernel, a root filesystem with systemd and sshd, and the key for its login. 13 has cloud-init."""
    folder = CACHE / f"stock-debian-{release}"
    root = folder / "root"
    if (folder / "disk").exists():
        return folder
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    (folder / "apt.conf").write_text("".join(line for line in run("apt-config", "dump", "Acquire").splitlines(True) if "::http" in line))
    run("mmdebstrap", "--variant=essential", f"--aptopt={folder / 'apt.conf'}", f"--keyring={archive.KEYRING}",
        "--include=linux-image-cloud-amd64,systemd-sysv,udev,openssh-server,iproute2" + ",cloud-init,sudo" * (release > 12),
        archive.CODENAMES[release], root, archive.host_mirrors()[0])
    run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", "", "-f", folder / "key")
    if release > 12:
        add_cloud_init(root, folder / "key.pub")
    else:
        run("install", "-D", folder / "key.pub", root / "root/.ssh/authorized_keys")
    (root / "etc/resolv.conf").write_text("")
    for number in NUMBERS:
        static = f"Address={address_of(number)}/32\n[Route]\nGateway={GATEWAY}\nGatewayOnLink=yes"
        static += "\n[Network]\nAddress=2001:db8:13::2/64\nGateway=fe80::1" * (number == 13)
        (root / f"etc/systemd/network/private{number}.network").write_text(
            f"[Match]\nMACAddress=52:54:00:dd:00:{number}\n[Network]\nAddress=10.9.0.{number}/24\n"
            "[Route]\nDestination=10.8.0.0/16\nGateway=10.9.0.1\n")
        (root / f"etc/systemd/network/{number}.network").write_text(
            f"[Match]\nMACAddress={mac_of(number)}\n[Network]\n{static if number % 2 else 'DHCP=ipv4'}\n")
    run("chroot", root, "systemctl", "enable", "systemd-networkd")
    for name in ("vmlinuz", "initrd.img"):
        shutil.copy(root / name, folder)
    run("/usr/sbin/mke2fs", "-q", "-t", "ext4", "-L", "root", "-d", root, folder / "disk.new", "1G")
    shutil.rmtree(root)
    (folder / "disk.new").rename(folder / "disk")
    return folder


def released_package():
    """The Debian package of the previous release, from this repository's history."""
    folder = CACHE / f"release-{PREVIOUS_RELEASE}"
    if not any(folder.glob("*.deb")):
        with tempfile.TemporaryDirectory() as source:
            run("sh", "-ec", f"git -C '{TOP}' archive {PREVIOUS_RELEASE} | tar -x", cwd=source)
            run("./build.sh", "package", folder, cwd=source, env={"PATH": os.environ["PATH"], "CACHE": str(CACHE)})
    return next(folder.glob("*.deb"))


class Server:
    def __init__(self, cloud, number, disk, memory_mib=1024, serial=True, more=(), disks=((VIRTIO, 2600 << 20),)):
        """`disks`: QEMU's device and the bytes of each. The first gets a copy of `disk`."""
        self.cloud, self.number, self.memory_mib, self.serial, self.more = cloud, number, memory_mib, serial, list(more)
        self.address, self.mac, self.card = address_of(number), mac_of(number), "virtio-net-pci"
        self.boots_its_disk, self.rescue_disk = True, None
        self.stock = disk.parent if disk.parent.name.startswith("stock-debian") else None
        self.devices = {cloud.folder / f"{number}-{index}.raw": device for index, (device, _) in enumerate(disks)}
        self.disks = list(self.devices)
        self.console = cloud.folder / f"{number}.console"
        self.process = self.thread = None
        self.off, self.lock = threading.Event(), threading.Lock()
        run("cp", "--sparse=always", disk, self.disks[0])
        for path, (_, size) in zip(self.disks, disks):
            run("truncate", "-s", size, path)

    def is_stock(self):
        with open(self.disks[0], "rb") as disk:
            return disk.read(520)[512:] != b"EFI PART"

    def command(self):
        accelerator = self.cloud.accelerator
        words = ["qemu-system-x86_64", "-nodefaults", "-display", "none", *accelerator.words(), "-m", self.memory_mib, *self.more,
                 "-qmp", f"unix:{self.console.with_suffix('.qmp')},server=on,wait=off",
                 "-netdev", f"tap,id=net,ifname=tap{self.number},script=no,downscript=no",
                 "-device", f"{self.card},netdev=net,mac={self.mac},romfile=" + ",bootindex=1" * (not self.boots_its_disk)]
        words += ["-chardev", f"file,id=serial,path={self.console},append=on", "-serial", "chardev:serial"] if self.serial else ["-vga", "std"]
        words += [] if self.number % 2 else ["-bios", "/usr/share/ovmf/OVMF.fd"]
        words += [] if self.boots_its_disk else ["-boot", "strict=on"]
        words += ["-device", "virtio-scsi-pci"] * any(device.startswith("scsi") for device in self.devices.values())
        for index, disk in enumerate(filter(None, [self.rescue_disk, *self.disks])):
            words += ["-drive", f"if=none,id=disk{index},file={disk},format=raw,cache=unsafe,discard=unmap",
                      "-device", f"{self.devices.get(disk, VIRTIO)},drive=disk{index}" + f",bootindex={index + 1}" * self.boots_its_disk]
        if self.is_stock() or self.rescue_disk:  # it has no boot loader, so QEMU has to end at a reboot
            words += ["-no-reboot", "-kernel", self.stock / "vmlinuz", "-initrd", self.stock / "initrd.img",
                      "-append", accelerator.cmdline(STOCK_CMDLINE) + " console=ttyS0" * self.serial]
        return list(map(str, words))

    def keep_running(self):
        while True:
            with self.lock:
                if self.off.is_set():
                    return
                self.process = subprocess.Popen(self.command(), stdin=subprocess.DEVNULL)
            if self.process.wait() != 0 or "-no-reboot" not in self.process.args:
                return

    def start(self):
        self.off.clear()
        self.thread = threading.Thread(target=self.keep_running)
        self.thread.start()
        return self

    def cut_power(self):
        with self.lock:
            self.off.set()
            if self.process:
                self.process.kill()
        self.thread.join()

    def reinstall(self):
        self.cut_power()
        size = self.disks[0].stat().st_size
        run("cp", "--sparse=always", self.stock / "disk", self.disks[0])
        os.truncate(self.disks[0], size)
        self.start().host_key(22)

    @contextlib.contextmanager
    def in_rescue_system(self):
        self.cut_power()
        self.rescue_disk = self.console.with_suffix(".rescue")
        run("cp", "--sparse=always", self.stock / "disk", self.rescue_disk)
        self.start().host_key(22)
        yield
        self.cut_power()
        self.rescue_disk.unlink()
        self.rescue_disk = None
        self.start()

    def tell_qemu(self, command, **arguments):
        with socket.socket(socket.AF_UNIX) as qmp, qmp.makefile() as lines:
            qmp.connect(str(self.console.with_suffix(".qmp")))
            for request in ({"execute": "qmp_capabilities"}, {"execute": command, "arguments": arguments}):
                qmp.sendall(json.dumps(request).encode())
                response = next(one for one in map(json.loads, lines) if {"return", "error"} & set(one))
                assert "return" in response, response
            return response["return"]

    def throttle(self, iops, bps):
        """The disk that has the data. 0: no limit."""
        self.tell_qemu("block_set_io_throttle", device=f"disk{len(self.disks) - 1}", iops=iops, bps=bps, iops_rd=0, iops_wr=0, bps_rd=0, bps_wr=0)

    def screen(self):
        """The text in the memory of its VGA card."""
        self.tell_qemu("pmemsave", val=0xb8000, size=1 << 15, filename=str(self.console.with_suffix(".screen")))
        return self.console.with_suffix(".screen").read_bytes()[::2].decode("ascii", "replace")

    def said(self):
        return self.console.read_text(errors="replace") if self.console.exists() else ""

    def host_key(self, port):
        return host_key(self.address, port)

    def discard(self):
        self.cut_power()
        print(f"--- console of {self.address}\n{self.said()[-3000:]}")
        for disk in self.disks:
            disk.unlink(missing_ok=True)


class Cloud:
    """The operator has the installed package. Bake images before open(), after which this thread and its children are in the namespace."""

    def __init__(self, folder):
        self.folder, self.servers = folder, []
        self.outside = open("/proc/thread-self/ns/net")
        kernel_faults.watch(folder)
        self.accelerator = Accelerator("kvm" if runs_well(str(folder), "-accel", "kvm", "-cpu", "host") else "tcg")
        self.environment = {**os.environ, "BUILD": BUILD, "CACHE": str(CACHE), "TARGET": "", "XDG_CONFIG_HOME": str(folder), "SSH_AUTH_SOCK": "",
                            "XDG_CACHE_HOME": str(folder / "cache")}
        run(os.path.join(TOP, "image/package.sh"), folder, env=self.environment)
        self.environment["BUILD"] = str(folder / "build")
        self.program = folder / "package/usr/bin/supervisor"
        self.install()

    def install(self, package=None):
        """Today's, unless another is named."""
        shutil.rmtree(self.folder / "package", ignore_errors=True)
        run("dpkg-deb", "--extract", package or next(self.folder.glob("*.deb")), self.folder / "package")

    def supervisor(self, *words, code=0, **options):
        options = options or {"stdin": subprocess.DEVNULL}
        done = subprocess.run([self.program, *map(str, words)], cwd=self.folder, env=self.environment, capture_output=True, text=True,
                              timeout=4 * BOOT_S, **options)
        assert code in (None, done.returncode), f"{words}: {done.stdout}{done.stderr}"
        return done

    def bake(self, out, role, *options, append=""):
        self.supervisor("image", "--disk", f"--profile={role}", "--out", out, "--append", self.accelerator.cmdline(append), *options)
        return self.folder / out

    def let_the_client_bake(self):
        """Only the image builder leaves the namespace, for Debian's archive. RELEASE makes its images differ."""
        script = self.folder / "package/usr/lib/supervisor/image/installed"
        real = script.rename(script.with_name("installed.real"))
        script.write_text(f'#!/bin/sh\nexec nsenter --net=/proc/{os.getpid()}/fd/{self.outside.fileno()} {real} "$@" '
                          f'${{RELEASE:+"--append={self.accelerator.cmdline("release.name=$RELEASE")}"}}\n')
        script.chmod(0o755)
        return self.folder / "cache/supervisor-images/hosting"

    def use_key(self, cluster, key):
        folder = self.folder / "supervisor/clusters" / cluster
        folder.mkdir(parents=True, exist_ok=True)
        (folder / "ssh_config").write_text(f"IdentityFile {key}\nUserKnownHostsFile {self.folder}/known_hosts\nStrictHostKeyChecking accept-new\n"
                                           "BatchMode yes\nServerAliveCountMax 12\nConnectTimeout 45\n")  # emulated machines are slow

    def seed_drive(self, number, text, label="cidata", user_data="user-data"):
        """As arguments of QEMU."""
        folder = self.folder / f"seed{number}"
        (folder / user_data).parent.mkdir(parents=True, exist_ok=True)
        (folder / user_data).write_text(text)
        run("genisoimage", "-quiet", "-r", "-V", label, "-o", f"{folder}.iso", folder)
        return ["-drive", f"if=none,id=seed,media=cdrom,file={folder}.iso", "-device", "ahci,id=sata", "-device", "ide-cd,drive=seed,bus=sata.0"]

    def rent(self, number, disk, **options):
        self.servers.append(Server(self, number, disk, **options).start())
        return self.servers[-1]

    @staticmethod
    def drop(*matches):
        """Between the machines, instead of the earlier matches."""
        rules = "".join(f"{match} drop\n" for match in ("ip length > 1450", *matches))
        run("/usr/sbin/nft", "-f", "-",
            input=f"flush ruleset\ntable ip cloud {{\nchain path {{\ntype filter hook forward priority 0\n{rules}}}\n}}\n")

    @contextlib.contextmanager
    def network(self):
        for name, value in (("ipv4/ip_forward", "1"), ("ipv6/conf/all/forwarding", "1"),
                            ("ipv4/conf/default/rp_filter", "1"), ("ipv4/conf/all/rp_filter", "1")):
            pathlib.Path("/proc/sys/net", name).write_text(value)
        lines = ["link set lo up", *(f"address add {address}/32 dev lo" for address in (GATEWAY, OPERATOR, METADATA))]
        for number in NUMBERS:
            lines += [f"tuntap add tap{number} mode tap", f"link set tap{number} up", f"address add {address_of(1)}/24 dev tap{number} noprefixroute",
                      f"route add {address_of(number)} dev tap{number} src {OPERATOR}"]
        for number in (13, 15):
            lines += [f"address add {address}/64 dev tap{number} nodad" for address in ("fe80::1", f"2001:db8:{number}::1")]
        run("ip", "-batch", "-", input="\n".join(lines) + "\n")
        self.drop()
        dhcp = subprocess.Popen(["/usr/sbin/dnsmasq", "--keep-in-foreground", "--conf-file=/dev/null", "--port=0", "--pid-file", "--leasefile-ro",
                                 f"--dhcp-range={address_of(0)},static,255.255.255.0", "--dhcp-option=option:netmask,255.255.255.255",
                                 f"--dhcp-option=option:classless-static-route,{GATEWAY}/32,0.0.0.0,0.0.0.0/0,{GATEWAY}", "--dhcp-authoritative",
                                 "--dhcp-range=2001:db8:15::,ra-only",
                                 *(f"--dhcp-host={mac_of(number)},{address_of(number)}" for number in NUMBERS)])
        try:
            yield
        finally:
            dhcp.kill()
            dhcp.wait()

    @contextlib.contextmanager
    def open(self):
        libc = ctypes.CDLL(None)
        with contextlib.ExitStack() as stack:
            assert libc.unshare(CLONE_NEWNET) == 0
            stack.callback(libc.setns, self.outside.fileno(), CLONE_NEWNET)
            stack.enter_context(self.network())
            try:
                yield self
            finally:
                for server in self.servers:
                    server.discard()
