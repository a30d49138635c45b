"""The main cases of settings, backups and monitoring, for `./build.sh test`. One story, in order.

No node fails here, and the lease is long, so the outcome does not depend on the host's speed.
"""

import io
import re
import tarfile

import pytest

import process_cluster
from backup_cluster import A, Hosting, hosting
from process_cluster import NODES
from supervised import wait_for

pytestmark = [mark for mark in process_cluster.pytestmark if mark.name != "timed"]

SHOP = "shop.example"
SLOW_S = 600


class Patient(Hosting):
    def cluster_file(self):
        return super().cluster_file().replace("lease = 3s", "lease = 15s\nnew-site = workers=2 quota=1G cache=1h rewrite=front-controller")

    def services(self, node):
        return super().services(node) | ({"fills": "kind = group\nwants = share-files\n"} if node.role == "data" else {})

    def wait_ready(self):
        wait_for("all nodes", lambda: all(node.supervised.status()["ready"] for node in self.nodes.values()), SLOW_S)

    def fill(self, page):
        archive, member = io.BytesIO(), tarfile.TarInfo("index.php")
        member.size = len(page)
        with tarfile.open(fileobj=archive, mode="w") as tar:
            tar.addfile(member, io.BytesIO(page.encode()))
        self.do(self.active(), "fill", SHOP, input=archive.getvalue().decode())


@pytest.fixture(scope="module")
def h(image_programs):
    with hosting(f"[site {A}]\naddress = nfs\nuser = 1001\nworkers = 1\n", Patient) as cluster:
        wait_for("the database", lambda: any(cluster.nodes[name].supervised.status("database@db")["state"] == "ready" for name in ("data1", "data2")),
                 SLOW_S)
        yield cluster


def test_a_new_site_has_the_usual_settings_and_can_be_filled_at_once(h):
    said = h.run("site", "add", SHOP, "database=yes", "Quota=2G", "cache=", "--yes")
    h.do(h.active(), "database", "load", SHOP, input="CREATE TABLE posts (title TEXT); INSERT INTO posts VALUES ('hello');")
    h.fill("<?php echo 'good';")
    assert said.endswith(f"https://{SHOP}/\nnext: supervisor -H testing fill {SHOP} DIRECTORY\n") and "if applied" not in said
    assert h.do("web1", "config").stdout.endswith("workers = 2\nrewrite = front-controller\nhtaccess = yes\ndatabase = yes\nQuota = 2G\n")
    h.do("php1", "restart", f"php-cgi@{SHOP}")  # without NFS, it may have started before its directory was made
    wait_for("its front controller", lambda: h.get(SHOP, "/no/such/page") == (200, "good"), SLOW_S)


def test_a_wrong_change_reaches_no_node_and_a_right_one_can_be_undone(h):
    def files():
        return {h.do(name, "config").stdout for name in NODES}

    before = files()
    assert re.search(r'cluster.conf:\d+: new-site: found "user=7"', h.change("cache=1h", "user=7", code=1).stderr)
    assert files() == before
    h.change("cache=1h", "cache=2h")
    assert all("cache=2h" in text for text in files())
    h.run("apply", "--back", "--yes")
    assert files() == before


def test_a_hacked_site_is_restored(h):
    h.wait_saved()
    good = h.state(SHOP)
    assert f"{SHOP}: saved" in h.run("backup", "now", SHOP)
    h.put(SHOP, {"index.php": "<?php echo 'hacked';", "shell.php": "evil"})
    h.sql("UPDATE shop_example.posts SET title = 'spam'")
    h.run("restore", SHOP, "--yes")
    assert h.state(SHOP) == good
    h.serves("good", SHOP)


def test_requests_become_metrics_and_a_crash_becomes_an_event(h):
    assert h.get(A, "/missing")[0] == 404
    wait_for("the count", lambda: re.search(rf'site_requests_total{{site="{A}",\S*4xx\S* 1\n', h.do("web1", "metrics").stdout), SLOW_S)
    h.do("php1", "kill", f"php-cgi@{A}", "KILL")
    wait_for("the event", lambda: h.ask("data1", "events", f"--grep=php-cgi@{A} has ended"), SLOW_S)
