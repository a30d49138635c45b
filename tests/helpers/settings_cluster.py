"""A cluster of processes that takes `supervisor apply`."""

import json
import os
import pathlib
import re
import tempfile

import pytest

from lease_cluster import LeaseCluster
from supervised import SANITIZED, TOP, wait_for

pytestmark = [
    pytest.mark.timed("real leases"),
    pytest.mark.skipif(os.geteuid() != 0, reason="only root makes network namespaces"),
    pytest.mark.skipif(SANITIZED, reason="holds for the product only"),
]

NODES = {"data1": "data", "data2": "data", "php1": "php", "web1": "web"}
SHARE = "[share {name}]\naddress = nfs\nuser = {user}\n"
SITE = "description = site %i\nkind = daemon\nstart = /bin/sleep 1000000\nready = now\nenvironment = USER_ID=%{share.user}\n"


class Sites(LeaseCluster):
    """Each node runs a service for each share, and the shipped service that cares for the settings."""

    def __init__(self):
        super().__init__(NODES, {"nfs": ("data", "data1")}, voters=["data1", "data2", "php1"], start="site@%{shares}")
        self.shares = {"a.example": 1001}

    def cluster_file(self):
        return super().cluster_file() + "".join(SHARE.format(name=name, user=user) for name, user in self.shares.items())

    def shipped(self, role):
        name = "settings-store" if role == "data" else "settings"
        text = pathlib.Path(TOP, f"services/operation/settings/{name}.service").read_text(encoding="utf-8")
        text = re.sub(r"(?m)^(requires = ocfs2|after = network gossip)$", "", text)
        text = re.sub(r"(?m)^paths-(read|write) = .*$", lambda line: f"{line[0]} {tempfile.gettempdir()}", text)
        return name, text.replace("/data/.settings", str(self.directory / "settings"))

    def services(self, node):
        services = super().services(node)
        services["site@"] = SITE
        name, text = self.shipped(node.role)
        services[name] = text + ("requires = ocfs2\n" if "ocfs2" in services else "")
        return services

    def sites(self, name):
        return {service["name"]: service["pid"] for service in json.loads(self.nodes[name].ctl("status", "--json").stdout)["services"]
                if service["name"].startswith("site@") and service["state"] == "ready"}

    def wait_sites(self, *sites, among=None):
        wanted = {f"site@{site}" for site in sites}
        for name, node in self.nodes.items():
            if node.alive and (among is None or name in among):
                wait_for(f"{name} runs {wanted}", lambda name=name: set(self.sites(name)) == wanted)

    def wait_settled(self):
        """Each asks the data nodes."""
        for node in self.nodes.values():
            node.supervised.wait_state("settings-store" if node.role == "data" else "settings", "ready")
        wait_for("all see each other", lambda: all(
            {member["state"] for member in json.loads(node.ctl("members", "--json").stdout)} == {"alive"} for node in self.nodes.values()))

    def write(self, text=None):
        path = self.directory / "new.conf"
        path.write_text(text or self.cluster_file())
        return str(path)

    def apply(self, *arguments, on="data1", code=0):
        answer = self.nodes[on].ctl("apply", *arguments, "--yes")
        assert answer.returncode == code, answer.stdout + answer.stderr
        return answer


@pytest.fixture
def sites():
    with Sites() as cluster:
        cluster.start()
        cluster.wait_settled()
        yield cluster
