"""Two clusters of processes on one network, `one` and `two`, with one operator."""

import contextlib

from installed_cluster import Installed
from lease_cluster import Network
from process_cluster import NODES, ProcessCluster


class One(Installed):
    name = "one"

    def cluster_file(self):
        return super().cluster_file().replace("cluster = hosting", f"cluster = {self.name}")

    def connect(self):
        (self.home / "host-keys").write_text("".join(self.do(name, "host-key").stdout for name in NODES))
        (self.home / "created.conf").write_text(self.cluster_file())
        self.type("supervisor cluster connect created.conf host-keys")
        (self.home / f".config/supervisor/clusters/{self.name}/ssh_config").write_text(f"IdentityFile {self.home}/key\n")


class Joined(Network):
    """Another cluster has made it."""

    def __init__(self, network):
        self.tag = network.tag

    def __enter__(self):
        return self

    def __exit__(self, *_):
        pass

    def in_namespace(self, name, *lines):
        if name != self.hub:
            super().in_namespace(name, *lines)


class Two(One):
    name = "two"
    database_key = f"{'C' * 42}A="

    def __init__(self, one):
        ProcessCluster.__init__(self, "", one.sites)
        self.options, self.home, self.network = one.options, one.home, Joined(one.network)
        for node in self.nodes.values():
            node.index += len(NODES)

    def cluster_file(self):
        return super().cluster_file().replace("10.99.250.", "10.99.251.")


@contextlib.contextmanager
def two_clusters(home, options=""):
    one = One(home)
    one.options += options
    one.network.count *= 2
    with one, Two(one) as two:
        for cluster in (one, two):
            cluster.start()
        for cluster in (one, two):
            cluster.wait_ready()
            cluster.connect()
            cluster.add_database_address()
        yield one, two
