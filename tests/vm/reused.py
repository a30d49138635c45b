"""One running cluster for the scenarios that need no machines of their own. A start costs minutes.

It has the tests' pages. A scenario may change the settings and cut the power. The files and tables that it has written stay.
There are two kinds, and only one runs at a time:

- `reused`: the settings of `cluster create`, a database for each site, and ways to servers outside.
- `reused_plain`: for tests of storage alone. It has long timers, and the programs of PLAIN_PROGRAMS in its data nodes' image.
"""

import contextlib
import os
import pathlib
import shutil

import lone
import nodes

FOLDER = pathlib.Path(nodes.BUILD, "vm-test-reused")
OUTSIDE = "10.77.0.250"
SOCKETS = {port: FOLDER / f"{port}.socket" for port in (443, 2525, 14000)}  # what the VMs reach at these ports of OUTSIDE
CACHE_MIB = 256  # the demo's own cache disks have no room for a PHP version
PLAIN_LEASE_S = 16
PLAIN_PROGRAMS = "/usr/share/supervisor/site"  # busybox, and tests/vm/trouble.c


class Reused:
    def __init__(self):
        self.cluster = nodes.Cluster(str(FOLDER))
        self.settings = None  # of the running cluster, after its first start

    def applied(self):
        return self.cluster.do("data1", "config").partition("\n")[2]

    def start_usual(self):
        services = " ".join(f"{OUTSIDE}:{port}={path}" for port, path in SOCKETS.items())
        self.cluster.environment = {**nodes.SHIPPED_TIMERS, "DEMO_HOLD": "60s", "DEMO_SERVICES": services}
        self.cluster.state.make()
        for node in nodes.of_role("php"):
            with open(os.path.join(self.cluster.state.disks, f"{node}-cache.raw"), "wb") as disk:
                disk.truncate(CACHE_MIB << 20)
        self.cluster.up("--database")

    def start_plain(self):
        self.cluster.environment = nodes.longer_timers(PLAIN_LEASE_S, hold_s=60)
        for program in ("/bin/busybox", lone.trouble_program(self.cluster.directory)):
            shutil.copy(program, self.cluster.site)
        self.cluster.up()

    def start(self, plain):
        self.cluster.reset()
        self.cluster.plain = plain
        self.cluster.make_site()
        (self.start_plain if plain else self.start_usual)()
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
    def lend(self, session, plain):
        """After a failure the next scenario gets a new cluster."""
        failures = session.testsfailed
        if self.settings and self.cluster.plain == plain:
            self.restore()
        else:
            self.start(plain)
        yield self.cluster
        if session.testsfailed > failures:
            self.settings = None
