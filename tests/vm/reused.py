"""One running cluster for the scenarios that need no machines of their own. A start costs minutes.

It has the settings of `cluster create`, the tests' pages, and a database for each site. A scenario may change the settings and cut the power.
The files and tables that it has written stay.
"""

import contextlib
import os
import pathlib

import nodes

OUTSIDE = "10.77.0.250"
HTTPS_SOCKET = pathlib.Path(nodes.BUILD, "vm-test-reused/https.socket")  # what the VMs reach at port 443 of OUTSIDE


class Reused:
    def __init__(self):
        self.cluster = nodes.Cluster(os.path.join(nodes.BUILD, "vm-test-reused"))
        self.cluster.environment = {**nodes.SHIPPED_TIMERS, "DEMO_HOLD": "60s", "DEMO_SERVICES": f"{OUTSIDE}:443={HTTPS_SOCKET}"}
        self.settings = None  # of the running cluster, after its first start

    def applied(self):
        return self.cluster.do("data1", "config").partition("\n")[2]

    def start(self):
        self.cluster.reset()
        self.cluster.make_site()
        self.cluster.up("--database")
        self.cluster.wait_home()
        self.settings = self.applied()

    def restore(self):
        self.cluster.demo("heal")
        for node in nodes.NODES:
            if not self.cluster.state.process(node).pid():
                self.cluster.demo("start", node)
        self.cluster.wait_home()
        if self.applied() != self.settings:
            self.cluster.apply(self.settings)
            self.cluster.wait_home()

    @contextlib.contextmanager
    def lend(self, session):
        """After a failure the next scenario gets a new cluster."""
        failures = session.testsfailed
        if self.settings:
            self.restore()
        else:
            self.start()
        yield self.cluster
        if session.testsfailed > failures:
            self.settings = None
