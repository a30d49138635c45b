"""Services of a data node as they are shipped, in their cages: data-health, and a filesystem that gets full and turns read-only; drbd, and a
disk that cannot be used."""

import json
import os
import subprocess

import pytest

from supervised import SANITIZED, Supervised, shipped_service, wait_for
from three_nodes import keygen

pytestmark = pytest.mark.skipif(os.geteuid() != 0 or SANITIZED, reason="only root mounts; its cage is that of the product")


@pytest.fixture
def filesystem(tmp_path):
    """One of 4 MiB."""
    subprocess.run(["mount", "-t", "tmpfs", "-o", "size=4m", "none", tmp_path], check=True)
    try:
        yield tmp_path
    finally:
        subprocess.run(["umount", "-l", tmp_path], check=True)


def data_node(name, *changes):
    """data1 with one shipped service, changed here and there."""
    keys = keygen()
    service = shipped_service(name)
    for before, after in changes:
        assert before in service
        service = service.replace(before, after)
    cluster = (f"cluster = testing\nvoters = data1\n[node data1]\nrole = data\naddress = 10.0.0.1/24\nkey = {keys['key']}\n"
               "disk = serial:data\n")
    node = Supervised({name: service}, name, namespace=True,
                      files={"cluster.conf": cluster, "node.conf": f"name = data1\nsecret-key = {keys['secret-key']}\n"})
    os.chmod(os.path.join(node.config, "node.conf"), 0o600)
    return node


def test_why_a_disk_is_not_used_is_told_where_people_look_first(tmp_path):
    """`exited with 1`, and the rest in a log that they had to know of."""
    with data_node("drbd", ("requires = network module@drbd data-partition\n", ""), ("/sys/module/drbd", str(tmp_path))) as node:
        wait_for("the reason", lambda: "exited with 1: find disk serial:data: this machine has none" in
                 node.ctl("why").stdout.splitlines()[0])
        assert "drbdsetup" not in node.ctl("why").stdout.splitlines()[0]


def test_who_must_see_to_it_is_told(filesystem):
    with data_node("data-health", ("after = ocfs2\n", ""), ("@data-health /data\n", f"@data-health {filesystem}\n")) as node:
        def alarm():
            return json.loads(node.ctl("status", "--json").stdout)["alarm"]

        node.wait_state("data-health", "ready")
        assert alarm() == ""
        (filesystem / "large").write_bytes(bytes(3900 << 10))
        wait_for("it is nearly full", lambda: alarm() == f"nearly-full: {filesystem} has 0 of 4 MiB left")
        subprocess.run(["mount", "-o", "remount,ro", filesystem], check=True)
        wait_for("it takes no changes", lambda: alarm().startswith("read-only: "))
        subprocess.run(["mount", "-o", "remount,rw", filesystem], check=True)
        (filesystem / "large").unlink()
        wait_for("all is well", lambda: alarm() == "")
        assert node.status("data-health")["denied"] == 0
