"""WordPress and the SMF forum, unchanged, with their database: written and read through their own pages while each machine dies in turn."""

import concurrent.futures
import contextlib
import os
import re
import time

import pytest

from blog import Blogger
from forum import Member
from nodes import NODES, of_role, own_machines, recipe, wait_for
from reader import Reader
from wiki import picture

PATIENCE_S = 600  # an installer makes all tables in one page
BLOG = "wordpress.example"
SLOW_PAGE = b"<?php if (!file_exists('began')) { file_put_contents('began', gethostname()); sleep(999); } echo 'repeated';"
# WordPress shows one text for all failures of the database, unless the site has this file.
DB_ERROR = b"""<?php http_response_code(500);
$first = array_intersect(['require_wp_db', 'wp_set_wpdb_vars'], array_column(debug_backtrace(), 'function'));
$link = $GLOBALS['wpdb']->dbh ?? null;
echo $first ? 'first login' : 'later', ': error ', $link ? mysqli_errno($link) : mysqli_connect_errno();"""
GONE_DURING_LOGIN = b"first login: error 2006"  # WordPress does not repeat it. A refused connection is 2002.


def a_restore_takes_a_post_back(cluster, writer):
    kept, image = writer.publish("kept", "Ten boxes.", picture(190))
    cluster.demo("client", "backup", "now", BLOG, timeout=1200)
    mistake, later_image = writer.publish("mistake", "No boxes.", picture(191))
    cluster.demo("client", "restore", BLOG, "--yes", timeout=1800)
    wait_for("the restored site", lambda: writer.ask(kept)[0] == 200 or time.sleep(3), PATIENCE_S)
    assert "Ten boxes." in writer.page(kept) and writer.ask(image) == (200, picture(190))
    assert writer.ask(mistake)[0] == writer.ask(later_image)[0] == 404


def writes_while_machines_die(cluster, writer, measured, reconnects):
    """`reconnects`: a page that has logged in to the lost database server asks the next one. Else it fails, as if its own machine had died."""
    posts = []

    def publish(title):
        text, content = f"Twelve boxes, {title}.", picture(200 + len(posts))
        posts.append((*writer.publish(title, text, content), text, content))

    publish("first")
    for node in NODES:
        with Reader(writer, posts[0][0], b"Twelve boxes", writer.LOGGED_IN) as reader:
            reader.reads_on()
            reader.longest = 0  # the machine that came back last had everything to read
            cluster.demo("kill", node)
            killed = time.monotonic()
            reader.reads_on()
        measured(f"without {node}: longest page, s; failed", (round(reader.longest, 1), len(reader.bad)))
        assert all(begun < killed for begun, _, _ in reader.bad), reader.bad
        if reconnects and node.startswith("data"):
            assert all(body == GONE_DURING_LOGIN for _, _, body in reader.bad), reader.bad
        publish(f"without-{node}")
        cluster.demo("start", node)
        cluster.wait_home(PATIENCE_S)
    for page, image, text, content in posts:
        assert text in writer.page(page)
        assert writer.ask(image) == (200, content)


def sleeps_while_machines_die(cluster, writer):
    def is_asleep():
        """It can be on both php nodes: a page goes to the other one while its own is not ready."""
        states = [cluster.service(node, "wake")["why"] for node in of_role("php") if f"/srv/{BLOG}" in cluster.mounts(node)]
        return bool(states) and all(re.match("awake: 0, asleep: [1-9]", state) for state in states) or time.sleep(2)

    def has_web_node():
        with contextlib.suppress(OSError):
            return cluster.get("/", "b.example", 20)[0] == 200

    def node_of_slow_page():
        return cluster.read("data1", f"/data/{BLOG}/wordpress/began")

    cluster.send("data1", BLOG, {"wordpress/slow.php": SLOW_PAGE})
    cluster.apply(re.sub("(cron|warm-up) = .*\n", "", cluster.cluster_file()).replace("idle-stop = never", "idle-stop = 20s"))
    wait_for("its page", lambda: writer.ask("/")[0] == 200, PATIENCE_S)
    for role in ("data", "web", "php"):
        wait_for("its sleep", is_asleep, PATIENCE_S)
        with concurrent.futures.ThreadPoolExecutor() as beside:
            slow = beside.submit(cluster.get, "/slow.php", f"127.0.0.1:{cluster.port}", PATIENCE_S) if role == "php" else None
            node = wait_for("the slow page", node_of_slow_page) if slow else f"{role}1"
            cluster.demo("kill", node)
            assert not slow or slow.result() == (200, "repeated")
        wait_for("a web node", has_web_node, PATIENCE_S)
        assert "Twelve boxes" in writer.page("/")
        cluster.demo("start", node)
        cluster.wait_home(PATIENCE_S)


def test_wordpress(monkeypatch, measured):
    """The demo as docs/start/demo.md shows it to a buyer, with its backups and its mail relay. It sends the form of the installer."""
    monkeypatch.delenv("DEMO_OUTSIDE")
    with own_machines("wordpress") as cluster:
        begun = time.monotonic()
        cluster.up_with("wordpress")
        measured("seconds until WordPress is installed", round(time.monotonic() - begun))
        assert "htaccess = yes" in cluster.cluster_file().partition(f"[site {BLOG}]")[2].partition("[")[0]
        writer = Blogger(f"http://127.0.0.1:{cluster.port}/", PATIENCE_S)
        writer.log_in(recipe.application.USER, cluster.password())
        writer.choose_permalinks()
        for site, version in ((BLOG, "8.4"), ("b.example", "8.2")):
            assert cluster.get("/", site)[0] < 400
            pids = {node: service["pid"] for node in of_role("php") for service in cluster.status(node)["services"]
                    if service["name"] == f"php-cgi@{site}" and service["pid"]}
            assert {cluster.process_status(node, pid)["Name"] for node, pid in pids.items()} == {f"php-fpm{version}"}
        wait_for("WordPress' own mail", lambda: "New WordPress Site" in cluster.demo("mail").stdout or time.sleep(3), PATIENCE_S)
        a_restore_takes_a_post_back(cluster, writer)
        cluster.send("data1", BLOG, {"wordpress/wp-content/db-error.php": DB_ERROR})
        writes_while_machines_die(cluster, writer, measured, reconnects=True)
        sleeps_while_machines_die(cluster, writer)


@pytest.mark.skipif("SMF" not in os.environ, reason="Debian has no SMF: SMF=DIR names its unpacked archive for a new installation")
def test_smf(measured, tmp_path):
    (tmp_path / "forum").write_text(f"folder '{os.path.abspath(os.environ['SMF'])}'\nshare database = yes\n"
                                    f"share php = max_execution_time={PATIENCE_S}\n")
    with own_machines("smf") as cluster:
        cluster.up_with(str(tmp_path / "forum"))
        writer = Member(f"http://127.0.0.1:{cluster.port}/", PATIENCE_S)
        writer.install(*(line.partition("=")[2] for line in cluster.do("data1", "database", "access", "forum.example").split()))
        writes_while_machines_die(cluster, writer, measured, reconnects=False)
