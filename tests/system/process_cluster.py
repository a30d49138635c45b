"""A cluster without VMs: the shipped services in their sandboxes, with the images' programs, each node in namespaces of its own.

One directory stands in for the replicated filesystem and for NFS. The test itself is on the same network, at OUTSIDE, with no way out.
"""

import contextlib
import http.client
import json
import os
import re
import ssl
import subprocess
import sys

import pytest

from lease_cluster import LeaseCluster
from supervised import SANITIZED, TOP, shipped_service, wait_for
from unpacked import PHP_VERSION, needs_programs

sys.path.append(os.path.join(TOP, "tests", "helpers"))
import peers  # noqa: E402

pytestmark = [pytest.mark.timed("real leases"), needs_programs, pytest.mark.skipif(SANITIZED, reason="these sandboxes need the static program")]

OUTSIDE = "10.99.200.1"
NODES = {"data1": "data", "data2": "data", "php1": "php", "web1": "web"}
SERVICES = {"data": "settings-store share-dirs share-owner@%{sites.standing} %{share-owners} certificates history backup "
                    "%{notify} database@%{databases}",
            "php": "settings php-cgi@%{shares} apache@%{shares.htaccess} site-limits", "web": "settings lighttpd %{notify}"}
NOTHING = "kind = oneshot\nstart = /bin/true\n"
# As a mount would, it waits for the site's directory. A sandbox that is made earlier never sees it.
MOUNT = "kind = oneshot\nstart = /bin/sh -c 'until [ -d /srv/%i ]; do sleep 0.1; done'\nstart-timeout = none\n"
# The arguments after the first are those of Supervised: the program, the profile, --config and --run.
ENTER = """top=$1 config=${4#*=} run=${5#*=}
mount -t tmpfs -o mode=755 root "$top/root"; cd "$top/root"
mkdir -p data srv home root old tmp run/supervisor "$run" /etc/supervisor
for name in usr etc dev proc sys var; do mkdir $name; mount --rbind /$name $name; done
cp -a /bin /sbin /lib /lib64 .; cp "$2" init; chmod 1777 tmp
for name in data srv; do mount --bind "$top/data" $name; done
mount --bind "$config" etc/supervisor; mount --bind "$run" run/supervisor
mount --bind "$top/passwd" etc/passwd
pivot_root . old; cd /; umount -l /old; exec /init "$3"
"""


class ProcessCluster(LeaseCluster):
    ROLES, LEASES = NODES, {"db": ("data", "data2"), "nfs": ("data", "data1")}
    database_key = f"{'B' * 42}A="

    def __init__(self, options, sites):
        super().__init__(self.ROLES, dict(self.LEASES), voters=["data1", "php1", "web1"],
                         options=f"lease = 3s\nphp-version = {PHP_VERSION}\n{options}")
        self.sites = sites

    def __enter__(self):
        peers.packages()
        super().__enter__()
        self.data = self.directory / "data"
        self.data.mkdir()
        (self.directory / "root").mkdir()
        subprocess.run(["cp", f"{TOP}/image/root/common/etc/passwd", self.directory], check=True)
        self.wrap = ["sh", "-ec", ENTER, "sh", str(self.directory)]
        self.network.in_namespace(self.network.hub, f"address add {OUTSIDE}/16 dev hub", "link set lo up")
        self.stack.enter_context(self.network.enter(self.network.hub))
        self.data_secrets = peers.SECRETS
        return self

    def cluster_file(self):
        return super().cluster_file() + self.sites

    def services(self, node):
        services = dict.fromkeys(("network", "ocfs2", "quota", "https-store", "module@", "address@", "swap"), NOTHING)
        services["share@"] = MOUNT if node.role == "php" else "start = /bin/sleep infinity\n"
        if node.role == "data":
            services |= {f"under-{name}": f"start = /bin/sleep infinity\nwhen = lease {name}\n" for name in self.leases}
            services["database-place"] = "kind = oneshot\nstart = /usr/bin/install -d -o 804 -g 804 -m 700 /data/.database\ncapabilities = all\n"
            services["mariadb@"] = re.sub(r"(?m)^(devices|limit-nofile) .*", "", shipped_service("mariadb@")).replace("/dev/dlm_database", "none")
            for name in ("backup", "share-files", "share-owner@", "share-owners"):  # a container may lack it, and there are no quotas here
                services[name] = shipped_service(name).replace(" sys_resource", "")
        return services

    def start(self, *names):
        for name in names or self.nodes:
            self.start_more = "log gossip monitor metrics@%{metrics-port} %{syslog} " + SERVICES[NODES[name]]
            self.secrets = f"database-key = {self.database_key}\n" * (NODES[name] != "web") + self.data_secrets * (NODES[name] == "data")
            super().start(name)

    def wait_ready(self):
        for name, node in self.nodes.items():
            try:
                wait_for(f"{name} is ready", lambda: node.supervised.status()["ready"])
            except AssertionError:
                pytest.fail(node.ctl("why").stdout)

    def address(self, name):
        return self.network.address(self.nodes[name].index)

    def add_database_address(self):
        database = next(lease for lease in self.ask("data1", "lease") if lease["name"] == "db")
        self.network.in_namespace(self.network.name(self.nodes[database["holder"]].index),
                                  f"address add {database['address'].partition('/')[0]}/32 dev lo")

    def inside(self, name, *words):
        return ["nsenter", "-m", "-n", "-p", "-t", str(self.nodes[name].supervised.main_pid()), *words]

    def do(self, name, *words, code=0, **options):
        done = subprocess.run(self.inside(name, "/init", *words), **options or {"input": ""}, capture_output=True, text=True, timeout=600)
        assert code in (None, done.returncode), f"{words}: {done.stdout}{done.stderr}"
        return done

    def ask(self, name, *words):
        return json.loads(self.do(name, *words, "--json").stdout)

    def change(self, old, new, code=0):
        return self.do("data1", "apply", "-", "--yes", input=re.sub(old, new, self.do("data1", "config").stdout, count=1), code=code)

    def put(self, site, files):
        """As the site's own pages would."""
        user = (self.data / site).stat().st_uid
        for name, text in files.items():
            path = self.data / site / name
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_text(text)
            for made in [path, *path.parents][:name.count("/") + 1]:
                os.chown(made, user, user)

    def get(self, site, path="/", secure=False, **headers):
        connection = (http.client.HTTPSConnection(self.address("web1"), timeout=60, context=ssl._create_unverified_context()) if secure
                      else http.client.HTTPConnection(self.address("web1"), timeout=60))
        with contextlib.closing(connection):
            connection.request("GET", path, headers={"Host": site, **headers})
            self.response = connection.getresponse()
            return self.response.status, self.response.read().decode()
