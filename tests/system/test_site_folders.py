"""An owner selected everything in an SFTP client and deleted it. `.sessions` never came back, and no login worked any more.

And a crawler's requests filled a site's quota with its access log.
"""

import fcntl
import os
import shutil
import subprocess
import time

import pytest

import web_site
from front import Front, sites
from supervised import wait_for

pytestmark = web_site.pytestmark

DAY = 86400
DAMAGES = {
    "file": "rm -rf $0; echo mine >$0",
    "folder": "rm -rf $0; mkdir $0; echo mine >$0/file",
    "link": "rm -rf $0; ln -s /srv/b.example $0",
    "closed": "chmod 0 $0",
}
FOLDERS = (".sessions", ".mail", ".partial", ".uploads", ".logs", ".database", ".database/.before-load")
FILES = (".cron", ".database/name", ".database/name.new")
CASES = {f"s{number}": (damage, names) for number, (damage, names) in enumerate(
    (damage, names) for damage in DAMAGES for names in (FOLDERS[:-1], (FOLDERS[-1], *FILES)))}
COUNTER = "<?php session_start(); echo $_SESSION['n'] = ($_SESSION['n'] ?? 0) + 1;"


@pytest.fixture(scope="module")
def node():
    """It is the data node as well. Its disk has 800 MiB, which gives each folder a budget of 16 MiB."""
    keys = dict.fromkeys(CASES, "database = yes\ncron = @yearly php none.php")
    front = Front("database = db\n" + sites(a="", b="", c="", old="", **keys) + "[address db]\naddress = 127.0.1.9/8\nrole = data\nprefer = data1\n")
    for old, new in (("%{address}:", "127.0.0.3:"), ("/data", "/srv"), (" share-dirs", "")):
        front.change("access-log/access-log-store", old, new)
    for old, new in (("/data", "/srv"), ("requires = ocfs2\n", "")):
        front.change("share-files/site-folders", old, new)
    front.change("access-log/access-logs", "ready =", "wants = access-log-store site-folders\nready =")
    with front, open(f"{front.supervised.run}/cluster/serving@nfs", "w", buffering=1) as front.serving:
        subprocess.run(["nsenter", "-m", "-t", str(front.supervised.main_pid()), "mount", "-o", "remount,size=800m", "/srv"], check=True)
        front.serving.write("1\n")
        fcntl.lockf(front.serving, fcntl.LOCK_EX)
        yield front


def as_owner(node, name, script, *words):
    user = node.users[f"{name}.example"]
    return subprocess.run(["nsenter", "-m", "-t", str(node.supervised.main_pid()), "-S", str(user), "-G", str(user), "sh", "-ec",
                           f"cd /srv/{name}.example; {script}", *words], capture_output=True, text=True, check=False)


def budget_user(node, name):
    return 70000 + node.users[f"{name}.example"]


def log_name(days_ago):
    return time.strftime("access-%F.log", time.gmtime(time.time() - days_ago * DAY))


def logged(node, name, word):
    node.ask(f"/name.txt?{word}", f"{name}.example")
    today = node.path(f"{name}.example") / ".logs" / log_name(0)
    wait_for("the line", lambda: today.is_file() and word.encode() in today.read_bytes())
    return today


def visitor(node, name):
    """A function that requests the counter, with one session."""
    cookie = node.ask("/count.php", f"{name}.example").getheader("Set-Cookie", "").partition(";")[0]
    return lambda: node.ask("/count.php", f"{name}.example", Cookie=cookie).body


def test_the_next_page_has_a_session_after_its_folder_was_deleted(node):
    node.file("a.example", "count.php", COUNTER)
    assert node.ask("/count.php", "a.example").status == 200
    fcntl.lockf(node.serving, fcntl.LOCK_UN)  # so that no data node helps
    try:
        assert as_owner(node, "a", "rm -r .sessions").returncode == 0
        assert visitor(node, "a")() == b"2"
    finally:
        fcntl.lockf(node.serving, fcntl.LOCK_EX)


@pytest.mark.parametrize("damage", ["rm -r .sessions", "chmod -R a-w .sessions; chmod a-w .", "chmod 0 .sessions .", "chgrp $(id -g) ."])
def test_a_site_that_locks_itself_out_comes_back(node, damage):
    node.file("c.example", "count.php", COUNTER)
    top = node.path("c.example")
    earlier = visitor(node, "c")
    assert as_owner(node, "c", damage).returncode == 0
    wait_for("the repair", lambda: (top.stat().st_mode & 0o777, top.stat().st_gid) == (0o750, 33) and
             as_owner(node, "c", "test -w .sessions; ! find .sessions -type f ! -writable | grep .").returncode == 0)
    assert visitor(node, "c")() == b"2" and earlier() == (b"1" if "rm" in damage else b"2")


def test_each_of_our_names_can_be_used_again_and_nothing_of_the_owners_is_lost(node):
    neighbour = sorted((path.name, path.stat().st_mode) for path in node.path("b.example").iterdir())
    fcntl.lockf(node.serving, fcntl.LOCK_UN)
    for site, (damage, names) in CASES.items():
        assert as_owner(node, site, f"mkdir -p {' '.join(FOLDERS)}; touch {' '.join(FILES)}").returncode == 0
        for name in names:
            assert as_owner(node, site, DAMAGES[damage], name).returncode == 0
    fcntl.lockf(node.serving, fcntl.LOCK_EX)
    usable = "test -d .sessions; " + "".join(f"test ! -L {name}; mkdir -p {name}; touch {name}/new; " for name in FOLDERS)
    usable += "".join(f"test ! -L {name}; test ! -d {name}; " for name in FILES) + ": >>.cron; test ! -e $0 || cat $0"
    for site, (damage, names) in CASES.items():
        wait_for(f"{damage}: {names}", lambda site=site: as_owner(node, site, usable, ".database/name").returncode == 0)
        kept = as_owner(node, site, "grep -rlx mine .").stdout.split()
        assert len(kept) == (len(names) if damage in ("file", "folder") else 0), kept
    assert sorted((path.name, path.stat().st_mode) for path in node.path("b.example").iterdir()) == neighbour


def test_a_site_without_tasks_or_database_keeps_its_own_files_of_those_names(node):
    assert as_owner(node, "a", "mkdir .cron; echo rows >.database; rm -r .sessions").returncode == 0
    wait_for("a visit", (node.path("a.example") / ".sessions").exists)
    assert as_owner(node, "a", "test -d .cron; cat .database").stdout == "rows\n"


def test_the_owner_reads_and_deletes_the_log_but_cannot_write_it(node):
    log = logged(node, "a", "first")
    assert log.stat().st_uid == budget_user(node, "a")
    assert "first" in as_owner(node, "a", "cat .logs/*").stdout
    for attempt in ("echo x >>.logs/$0", "chmod 666 .logs/$0"):
        assert as_owner(node, "a", attempt, log.name).returncode != 0
    assert as_owner(node, "a", "rm -rf .logs; mkdir .logs; echo mine >.logs/$0", log.name).returncode == 0
    assert "mine" not in logged(node, "a", "second").read_text() and log.stat().st_uid == budget_user(node, "a")
    assert as_owner(node, "a", "cat .logs/*.moved-*").stdout == "mine\n"


def test_the_oldest_logs_go_when_the_budget_is_full(node):
    folder = logged(node, "b", "first").parent
    for days in (1, 2, 3):
        (folder / log_name(days)).write_bytes(bytes(7 << 20))
        os.chown(folder / log_name(days), budget_user(node, "b"), 1001)
        os.utime(folder / log_name(days), (time.time() - days * DAY,) * 2)
    assert as_owner(node, "b", "head -c 20M /dev/zero >.logs/mine").returncode == 0
    logged(node, "b", "second")
    assert sorted(os.listdir(folder)) == [log_name(2), log_name(1), log_name(0), "mine"]


def test_the_files_of_the_last_release_leave_the_quota_and_later_ones_do_not(node):
    top, user = node.path("old.example"), node.users["old.example"]
    ours = [f".logs/{log_name(3)}", ".database/2026-01-01.sql.gz", ".database/2026-01-01.shop.sql.gz"]
    others = [".logs/notes", ".database/mine.sql.gz", f".logs/{log_name(4)}"]

    def after_a_start(script):
        node.supervised.ctl("stop", "site-folders")
        assert as_owner(node, "old", f"rm -r .sessions; {script}").returncode == 0
        node.supervised.ctl("start", "site-folders")
        for _ in range(2):  # the first visit is over when the second one begins
            wait_for("a visit", (top / ".sessions").exists)
            shutil.rmtree(top / ".sessions")
        wait_for("a visit", (top / ".sessions").exists)
    after_a_start(f"mkdir -p .logs .database; touch {' '.join(ours + others)}; chmod 666 {ours[0]}; ln {others[2]} linked; "
                  f"ln -s /srv/b.example/name.txt .logs/{log_name(5)}")
    assert {((top / name).stat().st_uid, (top / name).stat().st_mode & 0o777) for name in ours} == {(budget_user(node, "old"), 0o640)}
    assert {(top / name).stat().st_uid for name in others} == {user} and node.path("b.example", "name.txt").stat().st_uid < 70000
    os.utime(top.parent / ".budgets-since", (time.time() - 2 * DAY,) * 2)
    after_a_start(f"touch .logs/{log_name(6)}")
    assert (top / ".logs" / log_name(6)).stat().st_uid == user
