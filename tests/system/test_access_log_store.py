"""Bots visit every site every few minutes. Each static file woke its site, whose PHP wrote the access log."""

import fcntl
import os
import time

import pytest

import web_site
from front import Front, sites
from supervised import wait_for
from web_site import services_of

pytestmark = web_site.pytestmark


@pytest.fixture(scope="module")
def node():
    """It is the data node as well."""
    front = Front(sites(a="closed = /secret", b="page-cache = 1h", c="", d="", e="", f="idle-stop = never"), idle_stop="1s")
    for old, new in (("%{address}:", "127.0.0.3:"), ("/data", "/srv"), (" share-dirs", "")):
        front.change("access-log/access-log-store", old, new)
    front.change("access-log/access-logs", "ready =", "wants = access-log-store\nready =")
    with front, open(f"{front.supervised.run}/cluster/serving@nfs", "w", buffering=1) as front.serving:
        front.serving.write("1\n")
        fcntl.lockf(front.serving, fcntl.LOCK_EX)
        yield front


def log_of(node, name):
    return "".join(path.read_text() for path in node.path(f"{name}.example").glob(".logs/*"))


def starts(node):
    return node.supervised.messages().count("php-cgi@")


def test_files_refusals_and_hits_are_logged_and_wake_nothing(node):
    wait_for("a hit", lambda: node.ask("/").getheader("X-Page-Cache") == "hit")
    wait_for("its rest", lambda: services_of(node, "b.example") == [])
    before = starts(node)
    assert [node.ask(path, "a.example").status for path in ("/name.txt", "/secret")] == [200, 403]
    assert node.ask("/", User_Agent="later").getheader("X-Page-Cache") == "hit"
    wait_for("the lines", lambda: log_of(node, "a").count("\n") == 2 and "later" in log_of(node, "b"))
    assert 0 < before == starts(node)
    assert {path.stat().st_uid for path in node.path("a.example").glob(".logs/*")} == {70000 + node.users["a.example"]}


def test_lines_wait_for_a_takeover_and_old_logs_are_deleted(node):
    before = starts(node)
    for name in ("access-2001-01-01.log", "notes.txt"):
        node.file("a.example", f".logs/{name}", name)
    os.chown(node.path("a.example", ".logs"), node.users["a.example"], 33)
    fcntl.lockf(node.serving, fcntl.LOCK_UN)
    for word in ("first", "second"):
        node.ask(f"/name.txt?{word}", "a.example")
        wait_for("a try", lambda: word in node.supervised.ctl("log", "access-logs").stdout)
    assert "first" not in log_of(node, "a")
    fcntl.lockf(node.serving, fcntl.LOCK_EX)
    wait_for("the lines", lambda: "second" in log_of(node, "a"))
    assert [log_of(node, "a").count(word) for word in ("first", "notes.txt", "access-2001")] == [1, 1, 0] and starts(node) == before


def test_a_site_that_never_rests_has_the_same_log_path(node):
    assert node.supervised.ctl("stop", "php-cgi@f.example").returncode == 0
    node.ask("/name.txt?by-data-node", "f.example")
    wait_for("the line", lambda: "by-data-node" in log_of(node, "f"))
    assert log_of(node, "f").count("\n") == 1 and "access-log@f.example" not in services_of(node)


def test_a_site_cannot_lead_its_log_elsewhere(node):
    target = node.path("a.example", "open")
    for folder in (target, target.parent):  # a careless neighbour
        folder.chmod(0o777)
    (node.path("c.example") / ".logs").symlink_to("../a.example/open")
    for day in (0, 86400):
        name = time.strftime(".logs/access-%F.log", time.gmtime(time.time() + day))
        node.path("d.example", name).symlink_to("../../a.example/open/planted.php")
        os.mkfifo(node.path("e.example", name))
        node.path("e.example", name).chmod(0o666)
    for name in "cdeb":
        node.ask("/name.txt?last", f"{name}.example")
    wait_for("the error", lambda: "c.example: write" in node.supervised.ctl("log", "access-log-store").stdout)
    wait_for("new files", lambda: all(any(node.path(f"{name}.example").glob(".logs/*.moved-*")) for name in "de"))
    wait_for("the neighbour's line", lambda: "?last" in log_of(node, "b"))
    assert not list(target.iterdir())
