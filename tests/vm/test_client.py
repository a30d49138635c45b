"""An operator steers the six VMs by `supervisor -H` alone, while the database's node dies."""

import json
import os
import re
import subprocess
import tarfile

from nodes import NODES, wait_for
from vm_settings import apply

SITE = "shop.example"
PROBE = "<?php @fsockopen($_GET['to'], 7922, $error, $text, 30); echo $error;"
EPERM = "1"


def interrupt_an_upload(cluster):
    """Each file is one block of the archive, so tar alone would take any part of it for the whole."""
    command = [*cluster.command([]), "--state", cluster.state.path, "client", "--node=data1", "fill", f"{SITE}/half"]
    with subprocess.Popen(command, stdin=subprocess.PIPE) as client:
        names = ["first.txt", *(os.urandom(40).hex() for _ in range(400))]
        client.stdin.write(b"".join(tarfile.TarInfo(name).tobuf() for name in names))
        client.stdin.flush()
        wait_for("its start", lambda: f"fill {SITE}/half" in cluster.do("data1", "log", "operator"))
        client.terminate()
        client.wait()
    wait_for("its end", lambda: "exit code" in cluster.do("data1", "log", "operator", "--lines=1"))


def test_a_site_is_set_up_and_changed_while_a_data_node_dies(reused, tmp_path):
    cluster = reused

    def client(*words, code=0):
        return cluster.demo("client", *map(str, words), code=code).stdout

    def succeeds(*words):
        return cluster.demo("client", *map(str, words), code=None).returncode == 0

    text = cluster.do("data1", "config").partition("\n")[2]  # without its version, because it is applied twice
    apply(cluster, re.sub("operator-key.*", "", text))  # as a cluster that was built without the client
    wait_for("no node listens", lambda: cluster.demo("client", "status", code=None).returncode == 3)
    apply(cluster, "backup = none\nnotify = none\nmail-relay = none\n" + text)
    wait_for("a healthy cluster", lambda: succeeds("status"), 300)
    screen = client("status")
    print(screen)
    assert screen.startswith("demo: OK\n") and "both disks are up to date" in screen and len(screen.splitlines()) <= 24

    client("site", "add", SITE, "database=yes", "--yes")
    (tmp_path / "site").mkdir()
    (tmp_path / "site/probe.php").write_text(PROBE)
    wait_for("its directory", lambda: succeeds("fill", SITE, tmp_path / "site"))
    wait_for("its pages", lambda: cluster.get("/probe.php?to=127.0.0.1", SITE)[0] == 200)
    for address in (*NODES.values(), *map(cluster.inside, NODES.values())):
        assert cluster.get(f"/probe.php?to={address}", SITE) == (200, EPERM)
    interrupt_an_upload(cluster)
    client("--node=data1", "fill", f"{SITE}/half", tmp_path / "site")
    assert cluster.get("/half/first.txt", SITE)[0] == 404
    (tmp_path / "dump.sql").write_text("CREATE TABLE orders (item TEXT); INSERT INTO orders VALUES ('twelve boxes');\n")
    wait_for("its database", lambda: "shop_example" in client("database"))
    client("database", "load", SITE, tmp_path / "dump.sql")

    cluster.demo("kill", "data2")
    assert "twelve boxes" in client("database", "dump", SITE)
    (tmp_path / "site/note.txt").write_text("without data2")
    client("fill", SITE, tmp_path / "site", "--replace")
    wait_for("the new file", lambda: cluster.get("/note.txt", SITE) == (200, "without data2"))
    assert SITE in client("certificate") and SITE in client("quota")
    client("drain", "php2")
    screen = client("status", code=1)
    print(screen)
    assert "data2 is down" in screen and "only one disk is up to date" in screen and re.search(r"(?m)^db +\S+ +data1 +data2$", screen)
    client(*re.search(r"php2 is drained\n +supervisor -H \S+ (.*)", screen)[1].split())

    client("--node=web2", "poweroff")
    client("--node=php2", "poweroff")
    client("--node=web1", "poweroff")
    wait_for("an outage", lambda: json.loads(client("status", "--json", code=None))["state"] == "critical", 300)
