"""Hosts on one switch, in a network namespace that has no way out.

A host is a set of namespaces with this machine's libvirtd, the images' sshd, and the bridge br0. Its changes to /etc and /var stay in a
folder, and survive a power cut. It has no systemd and no AppArmor.
"""

import contextlib
import os
import subprocess
import sys

import kernel_faults
from cloud import Cloud, address_of, host_key, run
from nodes import TOP, wait_for

sys.path.append(os.path.join(TOP, "tests/system"))
import unpacked  # noqa: E402

# Process 1 of a host, in its folder. $1: the number, $2: the address, $3: the accelerator, $4: the images' programs.
INIT = """
mount -t sysfs sysfs /sys; mount -t tmpfs -o mode=755 tmpfs /run; mkdir /run/sshd /run/lock
mount -t overlay -o "lowerdir=/usr:$4/usr" overlay /usr
for name in etc var; do
    mkdir -p $name $name.work
    mount -t overlay -o lowerdir=/$name,upperdir=$name,workdir=$name.work overlay /$name
done
mkdir -p root/.ssh libvirt-etc libvirt-lib/images /etc/libvirt /var/lib/libvirt /var/log/libvirt/qemu
mount --bind libvirt-etc /etc/libvirt; mount --bind libvirt-lib /var/lib/libvirt
cp -p ../key root/.ssh/id_ed25519; cp ../key.pub root/.ssh/authorized_keys; mount -c --bind root /root
[ "$3" = kvm ] || [ ! -e /dev/kvm ] || mount --bind /dev/null /dev/kvm
hostname "host$1"; printf '%032d\\n' "$1" >/etc/machine-id
groupadd -f kvm; id libvirt-qemu || useradd -r -U -G kvm libvirt-qemu; id sshd || useradd -r sshd; usermod -p '*' root
printf 'host_uuid_source = "machine-id"\\nauth_unix_rw = "none"\\n' >/etc/libvirt/libvirtd.conf
printf 'security_driver = "none"\\ncgroup_controllers = []\\n' >/etc/libvirt/qemu.conf
until ip link show eth0 2>/dev/null; do sleep 0.1; done
ip link add br0 address "02:00:00:00:00:0$1" type bridge; ip link set eth0 master br0 up; ip link set br0 up; ip link set lo up
ip address add "$2/24" dev br0
cd /; virtlogd --daemon; libvirtd &
until virsh list; do sleep 1; done
/usr/sbin/sshd -De -f /dev/null -h /root/.ssh/id_ed25519
exit 1
"""


class Host:
    def __init__(self, rack, number):
        self.rack, self.number, self.address, self.folder = rack, number, address_of(number), rack.folder / f"host{number}"
        self.disks, self.process = self.folder / "libvirt-lib/images", None
        self.folder.mkdir(exist_ok=True)
        kernel_faults.watch(self.folder / "var/log/libvirt/qemu", "*-console.log")

    def start(self):
        with open(self.folder / "log", "a") as log:
            self.process = subprocess.Popen(["unshare", "--net", "--mount-proc", "--uts", "--ipc", "--pid", "--kill-child", "bash", "-ec", INIT,
                                             "init", str(self.number), self.address, self.rack.accelerator.kind, self.rack.programs],
                                            cwd=self.folder, env={"PATH": "/usr/sbin:/usr/bin"}, stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        wait_for("its namespace", lambda: os.readlink(f"/proc/{self.process.pid}/ns/net") != os.readlink("/proc/thread-self/ns/net"))
        run("ip", "link", "add", f"port{self.number}", "up", "master", "switch", "type", "veth", "peer", "eth0", "netns", self.process.pid)
        self.key = host_key(self.address, 22)
        return self

    def cut_power(self):
        kernel_faults.collect()
        if self.process.poll() is None:
            run("ip", "link", "delete", f"port{self.number}")
            self.process.kill()
        self.process.wait()

    def trust(self, other):
        with open(self.folder / "root/.ssh/known_hosts", "a") as file:
            print(other.address, other.key, file=file)

    def virsh(self, *words):
        return run("ssh", "-F", self.rack.folder / "supervisor/clusters/hosting/ssh_config", f"root@{self.address}", "virsh", *words)

    def discard(self):
        self.cut_power()
        for log in (self.folder / "log", *self.folder.glob("var/log/libvirt/qemu/*-console.log")):
            print(f"--- {log}\n{log.read_text(errors='replace')[-2000:]}")
        for disk in self.disks.glob("*"):
            disk.unlink()


class Rack(Cloud):
    def __init__(self, folder):
        super().__init__(folder)
        self.programs = unpacked.tree()

    @contextlib.contextmanager
    def network(self):
        run("ip", "-batch", "-", input=f"link set lo up\nlink add switch up address 02:00:00:00:00:01 type bridge\n"
                                       f"address add {address_of(1)}/24 dev switch\n")
        run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", "", "-f", self.folder / "key")
        self.use_key("hosting", self.folder / "key")
        yield

    def add_host(self, number):
        self.servers.append(Host(self, number))
        return self.servers[-1].start()
