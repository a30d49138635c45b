"""A cluster of processes as `cluster create` leaves it, and the tutorial's application."""

import os
import pathlib
import re
import subprocess

from process_cluster import ProcessCluster
from supervised import BINARY, TOP

PAGE = os.path.join(TOP, "docs/start/wordpress.md")
SITE = "blog.example"
WEB_NODE = "203.0.113.31"
NEW_SITE = re.search(r'"new-site": "(.*?)"', pathlib.Path(TOP, "client/installation/default_settings.py").read_text())[1]


class Installed(ProcessCluster):
    """As `cluster create` leaves it, with the operator's machine in `home`."""

    def __init__(self, home):
        self.home = home
        (home / "bin").mkdir()
        (home / "bin/supervisor").symlink_to(BINARY)
        key = self.type("ssh-keygen -qt ed25519 -N '' -f key; cat key.pub")
        super().__init__(f"database = db\nnew-site = {NEW_SITE}\noperator-key = admin {key}",
                         "[site example.org]\naddress = nfs\nuser = 1001\n")

    def cluster_file(self):
        return super().cluster_file().replace("cluster = testing", "cluster = hosting")

    def services(self, node):
        more = {"data": "share-files", "php": "apache@%{shares.htaccess} command@%{shares} cron@%{shares.cron} turn-away", "web": ""}[node.role]
        return super().services(node) | {"operated": f"kind = group\nwants = operator {more}\n"}

    def connect(self):
        (self.home / "host-keys").write_text("".join(self.do(name, "host-key").stdout for name in self.nodes))
        (self.home / "created.conf").write_text(self.cluster_file())
        self.type("supervisor cluster connect created.conf host-keys")
        (self.home / ".config/supervisor/clusters/hosting/ssh_config").write_text(f"IdentityFile {self.home}/key\n")

    def add_addresses(self):
        """That of the database, and the page's example for a web node."""
        self.add_database_address()
        self.network.in_namespace(self.network.name(self.nodes["web1"].index), f"address add {WEB_NODE}/32 dev lo")
        self.network.in_namespace(self.network.hub, f"route add {WEB_NODE} via {self.address('web1')}")

    def type(self, commands, code=0):
        done = subprocess.run(["bash", "-euo", "pipefail", "-c", commands], cwd=self.home, input="", capture_output=True, text=True, timeout=600,
                              env={"HOME": str(self.home), "PATH": f"{self.home}/bin:{os.environ['PATH']}"})
        assert done.returncode == code, commands + done.stdout + done.stderr
        self.messages = done.stderr
        return done.stdout

    def curl(self, path, options=""):
        return self.type(f"curl -sik --resolve {SITE}:443:{WEB_NODE} {options} https://{SITE}{path}")
