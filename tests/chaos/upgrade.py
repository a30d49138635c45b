"""A cluster in the middle of an upgrade: it is set up by an earlier commit, and its machines come to this checkout one by one."""

import os
import shutil
import subprocess
import tempfile

import faults
import nodes

BEFORE_THE_FAULTS = ("web1", "php1", "data1")  # so that each role has a machine of either release
AFTER_THE_FAULTS = ("web2", "php2", "data2")


def commit_of(name):
    """The hash of a commit, a tag or a branch of this checkout; None if it has no such."""
    done = subprocess.run(["git", "-C", nodes.TOP, "rev-parse", "--verify", "--quiet", "--end-of-options", name + "^{commit}"],
                          capture_output=True, text=True, check=False)
    return done.stdout.strip() or None


def version_in(build):
    return subprocess.run([os.path.join(build, "supervisor"), "version"], capture_output=True, text=True, check=True).stdout


class Cluster(nodes.Cluster):
    """The earlier commit's own demo makes the disks and the cluster file, and switches on the machines that are still `behind`."""

    def __init__(self, directory, commit, plain):
        super().__init__(directory, plain)
        self.commit, self.behind = commit, set(nodes.NODES)
        self.earlier = os.path.join(os.path.abspath(directory), "earlier")
        self.earlier_build = os.path.join(self.earlier, "build")

    def command(self, words):
        if words[-1] == "up" or (words[0] == "start" and words[1] in self.behind):
            return ["env", f"BUILD={self.earlier_build}", os.path.join(self.earlier, "build.sh"), "demo"]
        return super().command(words)

    def up(self, *options):
        """This checkout's images are baked first: that would hold the clients up."""
        shutil.rmtree(self.earlier, ignore_errors=True)
        subprocess.run(["git", "clone", "--quiet", "--no-checkout", nodes.TOP, self.earlier], check=True)
        subprocess.run(["git", "-C", self.earlier, "checkout", "--quiet", "--detach", self.commit], check=True)
        with tempfile.TemporaryDirectory(dir=self.directory) as folder:  # the cluster's own state is left to the earlier demo
            state = nodes.state.State(folder)
            state.make()
            nodes.recipe.Cluster(state, nodes.BUILD, self.site, None, database="--database" in options, plain=self.plain).prepare(print)
        super().up("--deadline", "1200", *options)
        self.first_features = self.features()

    def features(self):
        with open(os.path.join(self.state.disks, "data1-data.raw"), "rb") as disk:
            return os.pread(disk.fileno(), 4, 8192 + 0xe0)

    def upgrade(self, node):
        """As docs/operate/upgrade.md has it."""
        assert self.do(node, "version") == version_in(self.earlier_build), f"{node} does not run the earlier release"
        if node in faults.DATA:
            assert self.features() == self.first_features, "the filesystem has changed its format under a node of the earlier release"
        if node in faults.PHP:
            self.rehearse_php(*set(faults.PHP) - {node})
        self.behind.remove(node)
        faults.restart(self, node)
        assert self.do(node, "version") == version_in(nodes.BUILD), f"{node} does not run this checkout's program"

    def rehearse_php(self, node):
        """An emulated node can need minutes for its first start of php-fpm. The clients wait for one."""
        for share in nodes.SHARES:
            self.fcgi(node, "who.php", share, timeout=nodes.BOOT_S)


def upgraded(node):
    return faults.Fault(f"{node} is upgraded", [node], lambda c: c.upgrade(node), hold=(0, 0), unnoticed=True)


def names_exchanged():
    """Linux 6.1 and a stock 6.12 hash non-ASCII names differently in a directory's index. The names are long, so that there is an index."""
    def do(cluster):
        names = [f"größe-{number}-{'x' * 150}" for number in range(40)]
        for writer in faults.DATA:
            cluster.send(writer, f"a.example/of-{writer}", dict.fromkeys(names, b"found"))
            for name in names[::8]:
                assert cluster.read(faults.other_data(writer), f"/data/a.example/of-{writer}/{name}") == "found"
    return faults.Fault("each data node reads the other's files", [], do, hold=(0, 0), unnoticed=True)


def database_upgraded():
    def wait_home(cluster):
        nodes.wait_for("the database at home", lambda: cluster.service("data2", "database-tend@db")["state"] == "ready", faults.HEAL_S)

    def do(cluster):
        wait_home(cluster)
        print(cluster.do("data2", "database", "upgrade", "--yes", timeout=1800), flush=True)

    def move_home(cluster):
        cluster.do("data1", "lease", "move", "db", "data2", timeout=faults.HEAL_S)
        wait_home(cluster)
    return faults.Fault("MariaDB is upgraded", list(faults.DATA), do, move_home, hold=(0, 0), unnoticed=True)
