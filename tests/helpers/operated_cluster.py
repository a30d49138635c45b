"""A cluster of processes that `supervisor -H` can reach."""

import contextlib
import json
import os
import pathlib
import re
import subprocess
import tempfile

import pytest

from settings_cluster import NODES, Sites
from supervised import BINARY, DEADLINE_S, SANITIZED, TOP, shipped_service, wait_for
from unpacked import needs_programs

pytestmark = [needs_programs, pytest.mark.skipif(SANITIZED, reason="the shipped sandboxes allow no sanitizer")]

ROLES = ("read", "operate", "admin")
OWN_ADDRESS = "10.99.200.1"
TALKS = 'kind = oneshot\nstart = /bin/echo "{}"\n'


def output(*command):
    return subprocess.run(command, check=True, capture_output=True, text=True).stdout


class Operated(Sites):
    """The operator's machine is the bridge's namespace. Each of its keys has a configuration folder of its own."""

    def prepare(self):
        self.network.in_namespace(self.network.hub, f"addr add {OWN_ADDRESS}/16 dev hub")
        self.data = self.directory / "data"
        self.data.mkdir()
        self.wrap = ["sh", "-ec", 'mount -t tmpfs -o mode=755 run /run; mount --bind "$0" /data; exec "$@"', str(self.data)]
        for name in (*ROLES, "stranger"):
            output("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", f"{name}@test", "-f", self.directory / name)
        self.options = "lease = 5s\n" + "".join(f"operator-key = {role} {self.public(role)}\n" for role in ROLES)
        self.start_more += " log %{operator} php-cgi@a.example"
        self.start()
        self.wait_settled()
        self.host_keys = self.directory / "host-keys"
        self.host_keys.write_text("".join(output("env", f"SUPERVISOR_CONFIG={node.supervised.config}", BINARY, "host-key")
                                          for node in self.nodes.values()))
        for name in (*ROLES, "stranger"):
            self.run("cluster", "connect", self.write(), self.host_keys, key=name, cluster=None)
            (self.folder(name) / "ssh_config").write_text(f"IdentityFile {self.directory / name}\nIdentitiesOnly yes\n")
        self.wait_well()

    def services(self, node):
        services = super().services(node)
        services.pop("under-nfs", None)
        if node.role == "data":
            services["under-nfs"] = "start = /bin/sleep infinity\nwhen = lease nfs\n"
        host_key = shipped_service("operator-host-key").replace("/etc/supervisor", tempfile.gettempdir())
        php = TALKS.format("hunter2") + "environment = %{share.no-htaccess}PLAIN=yes\n"  # or the key `htaccess` of a new site is refused
        return {**services, "network": TALKS.format("the link is up"), "php-cgi@": php, "operator-host-key": host_key}

    def wait_well(self):
        def is_well():
            report = json.loads(self.run("status", "--json", code=None).stdout)
            return [node["state"] for node in report["nodes"] if node["version"]] == ["ready"] * len(NODES) and report["addresses"][0]["holder"]
        wait_for("all nodes respond", is_well, 3 * DEADLINE_S)

    def public(self, key):
        return (self.directory / f"{key}.pub").read_text().strip()

    def folder(self, key):
        return self.directory / f"home 100% {key}/supervisor/clusters/testing"

    def command(self, *words, key="admin", cluster="testing", inside=None):
        return ["nsenter", f"--net=/run/netns/{inside or self.network.hub}", "env", f"XDG_CONFIG_HOME={self.folder(key).parents[2]}", BINARY,
                *(["-H", cluster] if cluster else []), *words]

    def run(self, *words, code=0, feed="", **how):
        done = subprocess.run(self.command(*words, **how), input=feed, capture_output=True, text=True, timeout=3 * DEADLINE_S, check=False)
        assert code in (None, done.returncode), done.stdout + done.stderr
        return done

    def ssh(self, *words, feed=""):
        """To data1 as admin, without the client."""
        return subprocess.run(["nsenter", f"--net=/run/netns/{self.network.hub}", "ssh", "-F", self.folder("admin") / "ssh_config", "-p7922",
                               f"-oUserKnownHostsFile={self.host_keys}", "-oHostKeyAlias=data1", f"_operator@{self.network.address(0)}", *words],
                              input=feed, capture_output=True, text=True, timeout=DEADLINE_S, check=False)

    def config(self):
        return self.nodes["data1"].ctl("config").stdout.partition("\n")[2]  # without the version

    def audit_log(self, node):
        return self.nodes[node].ctl("log", "operator", "--lines=1000").stdout


@contextlib.contextmanager
def operated(kind):
    for name in ("passwd", "group"):  # in the overlay
        with open(f"/etc/{name}", "a", encoding="utf-8") as file:
            file.write(re.search(r"_operator:.*\n", pathlib.Path(TOP, "image/root/common/etc", name).read_text())[0])
    os.makedirs("/data", exist_ok=True)  # it stays: removing it would unmount it from the nodes of a test that runs beside this one
    with kind() as cluster:
        try:
            cluster.prepare()
        except AssertionError:
            print(cluster.nodes["data1"].ctl("status").stdout, cluster.nodes["data1"].ctl("log", "operator-ssh").stdout)
            raise
        yield cluster
