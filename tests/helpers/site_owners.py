"""Site owners with the real sftp and rsync."""

import shutil
import subprocess
import sys

import pytest

import sandboxed_site
from https_site import change_cluster, of
from sandboxed_site import NOTHING, Site
from supervised import BINARY, SANITIZED, TOP, wait_for

# What the image has and this machine has not: the names of the sites' owners, and the user ssh.
ENTER = f"""
mount -t tmpfs -o mode=755 tmpfs /var/lib
mkdir /var/lib/extrausers
ln -s /run/ssh-users/passwd /var/lib/extrausers/passwd
mount --bind {TOP}/image/root/common/etc/passwd /etc/passwd
mount --bind {TOP}/image/root/common/etc/group /etc/group
mount --bind {TOP}/image/root/php/etc/nsswitch.conf /etc/nsswitch.conf
exec "$@"
"""

needs_ssh = pytest.mark.skipif(SANITIZED or not all(shutil.which(name) for name in ("ssh", "sftp", "ssh-keygen")),
                               reason="openssh-client is not installed, or this is the second time")


class Customers(Site):
    """Both ends on one machine: the web node's is 127.0.0.1, the php node's 127.0.0.2."""

    def __init__(self, place):
        self.place = place
        self.keys = {}
        for name in ("ann", "bob", "eve", "backups"):
            subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", place / name], check=True)
            self.keys[name] = (place / f"{name}.pub").read_text("ascii").strip()

        super().__init__({"network": NOTHING, "ssh-store": NOTHING, "ssh-users": of("ssh", "ssh-users"), "ssh@": of("ssh", "ssh@"),
                          "ssh-forward@": of("ssh", "ssh-forward@").replace("0.0.0.0", "127.0.0.1").replace("%{listen6}", "::1"),
                          "transfer@": of("ssh", "transfer@"), "command@": of("tasks", "command@")},
                         "log ssh-forward@%{ssh} ssh@%{ssh} transfer@%{shares.ssh} command@%{shares}")
        change_cluster(self, top=f"backup-key = {self.keys['backups']}", a=f"ssh-key = {self.keys['ann']}",
                       b=f"ssh-key = {self.keys['ann']}\nssh-key = {self.keys['bob']}")
        self.prefix += ["/bin/sh", "-ec", ENTER, "sh"]

    def __enter__(self):
        super().__enter__()
        try:
            return self.make_known()
        except BaseException:
            self.__exit__(*sys.exc_info())
            raise

    def make_known(self):
        """The host key, as share-dirs makes it on a data node; then all are there."""
        made = self.in_network("env", f"SUPERVISOR_CONFIG={self.config}", "SUPERVISOR_NODE=php1", BINARY, "worker", "share-dirs", "/srv", "33")
        assert made.returncode == 0, made.stderr
        self.known = self.place / "known"
        public = self.in_network("ssh-keygen", "-y", "-f", "/srv/.ssh/host-key").stdout
        self.known.write_text(f"127.0.0.1,::1 {public}", "ascii")
        for name in ("ssh-forward@22", "ssh@22", "transfer@b.example"):
            wait_for(name, lambda: self.status(name)["state"] in ("ready", "listening"), 5)
        return self

    def options(self, who):
        return ["-F", "none", "-o", f"UserKnownHostsFile={self.known}", "-o", "StrictHostKeyChecking=yes", "-o", "BatchMode=yes",
                "-o", "IdentitiesOnly=yes", "-i", str(self.place / who)]

    def ssh(self, who, site, *command, address="127.0.0.1"):
        return self.in_network("ssh", *self.options(who), f"{site}@{address}", *command)

    def sftp(self, who, batch, site="b.example"):
        return self.in_network("sftp", "-b", "-", *self.options(who), f"{site}@127.0.0.1", input=batch)

    def rsync(self, who, *words):
        return self.in_network("rsync", "-e", "ssh " + " ".join(self.options(who)), *words)


pytestmark = [needs_ssh, *sandboxed_site.pytestmark]
