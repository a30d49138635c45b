"""One data node renames a directory that is in use on the other, as a restore does, or a site during its backup.

The other node's kernel hit a BUG when it looked up the new name. Two lookups at once kept the directory in use for ever, so that the node
crashed when it unmounted the filesystem.
"""

import pathlib
import re
import time

from nodes import TOP, UP_S, wait_for
from reused import PLAIN_PROGRAMS

BUSYBOX = f"{PLAIN_PROGRAMS}/busybox"
# One shell for the whole test, so that its working directory stays in use.
SHELL = f"""trap '. /data/b.example/step' USR1
echo listening
while :; do {BUSYBOX} sleep 1; done
"""
SERVICE = f"kind = daemon\nstart = {BUSYBOX} sh /data/b.example/shell\ncapabilities = all\nrequires = ocfs2\n"
PLACE = "/data/a.example/moved"
NAMES = ("a/one", "b/one", "b/two", "b/three")


class Shells:
    def __init__(self, cluster):
        self.cluster, self.steps = cluster, 0
        cluster.send("data1", "b.example", {"shell": SHELL.encode()})
        folder = pathlib.Path(cluster.directory, "applied")
        profile = pathlib.Path(TOP, "profiles/data.profile").read_text().replace("\nservices = ", "\nservices = shell ", 1)
        for name, text in {"cluster.conf": cluster.cluster_file(), "services/shell.service": SERVICE, "profiles/data.profile": profile}.items():
            (folder / name).parent.mkdir(parents=True, exist_ok=True)
            (folder / name).write_text(text)
        cluster.demo("apply", str(folder), timeout=UP_S)

    def run(self, node, commands):
        """The commands may set `result`."""
        self.steps += 1
        self.cluster.send(node, "b.example", {"step": f'result=; {commands}; echo "step {self.steps}: $? <$result>"\n'.encode()})
        wait_for("the shell", lambda: "listening" in self.cluster.do(node, "log", "shell"))
        self.cluster.do(node, "kill", "shell", "USR1")
        found = wait_for(commands, lambda: re.search(rf"step {self.steps}: (\d+) <(.*)>", self.cluster.do(node, "log", "shell")) or time.sleep(1))
        assert found[1] == "0", commands
        return found[2].split()


def test_a_directory_in_use_is_found_under_its_new_name_only(reused_plain):
    cluster = reused_plain
    shells = Shells(cluster)
    shells.run("data1", f"{BUSYBOX} mkdir -p {PLACE}/a/one {PLACE}/b && cd {PLACE}/a/one")
    look = f'for name in {" ".join(NAMES)}; do if [ -d {PLACE}/$name ]; then result="$result $name"; fi; done'
    for old, new in zip(NAMES, (*NAMES[1:], NAMES[0])):
        shells.run("data2", f"{BUSYBOX} mv {PLACE}/{old} {PLACE}/{new}")
        assert shells.run("data1", look) == [new]
    at_once = "for copy in 1 2 3; do (until [ -d {0} ]; do :; done) & jobs=\"$jobs $!\"; done"
    for old, new in (("a/one", "b/one"), ("b/one", "a/one")) * 4:
        shells.run("data1", "jobs=; " + at_once.format(f"{PLACE}/{new}"))
        shells.run("data2", f"{BUSYBOX} mv {PLACE}/{old} {PLACE}/{new}")
        shells.run("data1", "wait $jobs")
    shells.run("data1", "cd /")
    cluster.demo("stop", "data1")
    assert "Busy inodes" not in cluster.console("data1")
