"""Four lines of PHP made both data nodes read-only, and one damaged sector of a table kept MariaDB from starting for all sites.

On the settings of `cluster create`, WordPress has two bad neighbours: one runs random file operations, and one has a damaged file, a
damaged directory and a damaged table. The tests build on each other.
"""

import concurrent.futures
import json
import os
import pathlib
import re
import subprocess
import sys
import time

import pytest

import disks
import lone
from nodes import BUILD, TOP, UP_S, of_role, own_machines, recipe, wait_for
from outside_world import OUTSIDE, free_port, lead
from random_site import RandomSite
from scripted import BLOCK, overwrite

sys.path += [os.path.join(TOP, "tests", folder) for folder in ("helpers", "system")]
import peers  # noqa: E402
from blog import Blogger  # noqa: E402
from wiki import picture  # noqa: E402

PATIENCE_S = 600
DAMAGED, RANDOM = "shop.example", "b.example"
FILES = {"orders.txt": b"twelve boxes", "sound.txt": b"sound", **{f"pictures/a-picture-with-a-long-name-{n}.txt": b"%d" % n for n in range(120)},
         "sql.php": b"""<?php $db = new mysqli(getenv('DB_HOST'), getenv('DB_USER'), getenv('DB_PASSWORD'), getenv('DB_NAME'));
                        $rows = $db->query($_GET['q']); echo $rows === true ? 'done' : $rows->fetch_row()[0];"""}

FLOOD = """for ($i = 0; $i < 40 && pcntl_fork(); $i++) ;
for ($file = fopen("flood-$i", "w"); !file_exists("calm"); clearstatcache()) { rewind($file); fwrite($file, "x"); fsync($file); }"""


class Provider:
    def __init__(self, cluster, generator):
        self.cluster, self.generator, self.posts = cluster, generator, []
        self.author = Blogger(f"http://127.0.0.1:{cluster.port}/", PATIENCE_S)
        self.author.log_in(recipe.application.USER, cluster.password())
        self.author.choose_permalinks()
        self.tools = disks.Tools(os.path.join(lone.bake(cluster.directory, "data"), "initrd"), os.path.join(cluster.directory, "tools"))

    def client(self, *words, code=0):
        return self.cluster.demo("client", *words, code=code, timeout=UP_S)

    def until(self, what, condition):
        def attempt():
            try:
                return condition() or time.sleep(3)
            except OSError:
                return time.sleep(3)
        return wait_for(what, attempt, PATIENCE_S)

    def alarms(self):
        return "".join(service["alarm"] + "\n" for node in of_role("data") for service in self.cluster.status(node)["services"] if service["alarm"])

    def sql(self, statement):
        return self.cluster.get("/sql.php?q=" + statement.replace(" ", "+"), DAMAGED, 120)

    def publish(self, title):
        text, content = f"Twelve boxes, {title}.", picture(200 + len(self.posts))
        self.posts.append((*self.author.publish(title, text, content), text, content))

    def has_all_posts(self):
        for page, image, text, content in self.posts:
            assert text in self.author.page(page)
            assert self.author.ask(image) == (200, content)

    def damage(self, path, offset=None):
        """A sector of both disks: of that file's inode, or of its data."""
        for node in of_role("data"):
            disk = os.path.join(self.cluster.state.disks, f"{node}-data.raw")
            found = self.tools.run("debugfs.ocfs2", "-R", f"stat {path}" if offset is None else f"bmap {path} {offset // BLOCK}", disk)
            overwrite(disk, int(re.search(r"\d+", found.stdout)[0]) * BLOCK + (offset or 0) % BLOCK, b"\xa5" * 512)


@pytest.fixture(scope="module")
def provider(tmp_path_factory):
    folder, port = tmp_path_factory.mktemp("backups"), free_port()
    lead(f"{folder}/rest.socket", port)
    environment = {"DEMO_HOLD": "60s", "DEMO_DATA_MEMORY": "1024", "DEMO_RESTIC": "yes", "DEMO_SERVICES": f"{OUTSIDE}:8000={folder}/rest.socket"}
    with own_machines("containment", environment) as cluster, peers.running(peers.rest_server(folder / "rest", f"127.0.0.1:{port}")):
        cluster.state.make()
        recipe.Cluster(cluster.state, BUILD, cluster.site, None).keys()
        for node in of_role("data"):
            subprocess.run(["truncate", "-s", "2G", os.path.join(cluster.state.disks, f"{node}-data.raw")], check=True)
            with open(pathlib.Path(cluster.state.cluster, f"{node}.conf"), "a", encoding="ascii") as file:
                file.write(peers.SECRETS)
        generator = RandomSite(cluster, RANDOM, 1)
        cluster.up_with("wordpress")
        cluster.favour_data()
        yield Provider(cluster, generator)


def test_a_site_gets_damaged_and_the_alarms_name_it(provider):
    cluster = provider.cluster
    provider.client("site", "add", DAMAGED, "database=yes", "--yes")
    provider.until("the new site", lambda: cluster.ctl("data1", "database", "access", DAMAGED).code == 0 and cluster.get("/", DAMAGED)[0] < 500)
    cluster.send("data1", DAMAGED, FILES)
    provider.until("its table", lambda: provider.sql("CREATE TABLE orders SELECT seq AS id FROM seq_1_to_100") == (200, "done"))
    settings = provider.client("config").stdout.replace("\n[site wordpress.example]\n", "\n[site wordpress.example]\nbackup-exclude = /*\n")
    cluster.apply(re.sub(r"(?m)^cluster = .*\n", rf"\g<0>backup = rest:http://{OUTSIDE}:8000/all\n", settings))
    provider.client("backup", "now", DAMAGED)
    provider.publish("before")
    assert provider.sql("UPDATE orders SET id = id * 2") == (200, "done")

    cluster.demo("down", timeout=UP_S)
    provider.damage(f"/{DAMAGED}/orders.txt")
    provider.damage(f"/{DAMAGED}/pictures", 0)
    provider.damage("/.database/files/shop_example/orders.ibd", 3 * 16384 + 512)
    cluster.demo("--deadline", "1500", "up", timeout=UP_S)
    cluster.wait_home(PATIENCE_S)
    cluster.favour_data()

    provider.until("a sound file", lambda: cluster.get("/sound.txt", DAMAGED) == (200, "sound"))
    assert cluster.get("/orders.txt", DAMAGED)[0] != 200 and provider.sql("SELECT SUM(id) FROM orders")[0] != 200
    provider.until("the file's alarm", lambda: re.search(rf"damaged: 2 files .*{DAMAGED} /", provider.alarms()))
    provider.until("the table's alarm", lambda: re.search(rf"database.*{DAMAGED}.*orders", provider.alarms()))
    assert "wordpress.example" not in provider.alarms() and "read-only" not in provider.alarms()


def test_wordpress_saves_posts_beside_them_while_each_data_node_loses_power(provider, measured):
    cluster = provider.cluster
    with provider.generator:
        provider.publish("beside")
        for node in of_role("data"):
            cluster.demo("kill", node)
            provider.until("the front page", lambda: cluster.get("/", f"127.0.0.1:{cluster.port}", 120)[0] == 200)
            provider.publish(f"without-{node}")
            provider.until("the alarm on the survivor", lambda: DAMAGED in cluster.do(*{*of_role("data")} - {node}, "status", "scrub", "--json"))
            cluster.demo("start", node)
            cluster.wait_home(PATIENCE_S)
    measured("random file operations; interruptions", (provider.generator.operations, provider.generator.interruptions))
    assert provider.generator.faults == []
    provider.has_all_posts()


def test_a_site_that_takes_all_nfs_slots_is_throttled(provider):
    """Its neighbours on that php node waited for a slot with each request."""
    cluster = provider.cluster

    def frozen(site):
        return cluster.read("php1", f"/sys/fs/cgroup/supervisor/slice={site}/cgroup.freeze") == "1\n"

    cluster.demo("slow", "data2", "20")  # an emulated php node cannot send requests as fast as a healthy disk takes them
    with concurrent.futures.ThreadPoolExecutor() as beside:
        flood = beside.submit(cluster.ctl, "php1", "run", RANDOM, "--", "php", "-r", FLOOD, timeout=UP_S)
        try:
            provider.until("the alarm", lambda: f"{RANDOM} keeps 16 or more requests" in cluster.ctl("php1", "why").out or flood.done())
            wait_for("a pause of that site", lambda: frozen(RANDOM))
            assert not any(frozen("wordpress.example") for _ in range(20))
            assert cluster.get("/", "wordpress.example", PATIENCE_S)[0] < 400
        finally:
            cluster.demo("slow", "data2", "0")
            cluster.send("data2", RANDOM, {"calm": b""})
    assert flood.result().code == 0
    provider.until("its end", lambda: "keeps 16" not in cluster.ctl("php1", "why").out)
    assert not frozen(RANDOM)


def test_the_backup_says_what_it_lacks_and_a_restore_replaces_it(provider):
    cluster = provider.cluster
    provider.client("restore", DAMAGED, "--database", "--yes")
    provider.until("the rows", lambda: provider.sql("SELECT SUM(id) FROM orders") == (200, "5050"))
    provider.client("backup", "now", DAMAGED, code=None)
    assert "/orders.txt (damaged)" in provider.client("backup", "list", code=None).stdout
    found, = json.loads(provider.client("scrub", "--json", code=1).stdout)
    assert sorted(found["paths"]) == ["/orders.txt", "/pictures"]
    for path in found["paths"]:
        provider.client("restore", DAMAGED, f"--path={path}", "--yes")
    for name in ("orders.txt", "pictures/a-picture-with-a-long-name-7.txt"):
        provider.until(name, lambda name=name: cluster.get(f"/{name}", DAMAGED) == (200, FILES[name].decode()))
    provider.client("backup", "now", DAMAGED)
    provider.until("the end of the alarms", lambda: DAMAGED not in provider.alarms())


def test_one_command_repairs_the_rest(provider):
    assert "the filesystem is sound" in provider.client("cluster", "repair", "--yes").stdout
    provider.until("the front page", lambda: provider.cluster.get("/", f"127.0.0.1:{provider.cluster.port}", 120)[0] == 200)
    provider.has_all_posts()
