"""Sites with `idle-stop`: no services until a request, a command or a task needs them."""

import concurrent.futures
import contextlib
import os
import pathlib
import random
import resource
import subprocess
import time

import pytest

import web_site
from front import NODES, Front, sites
from supervised import BINARY, children_of_all, wait_for
from web_site import services_of

pytestmark = web_site.pytestmark
HOLD = "<?php touch('in-' . getmypid()); while (!file_exists('go')) { usleep(20000); clearstatcache(); } echo 'done';"


def test_two_thousand_sites_have_no_services_until_they_are_used():
    many = {f"s{number}": "" for number in range(1999)}
    with Front(sites(**many)) as node:
        assert services_of(node) == []
        for name in ("s0.example", "s1234.example", "s1998.example"):
            assert node.tell("/", host=f"www.{name}")["server"]["DOCUMENT_ROOT"] == f"/srv/{name}"
        assert node.ask("/name.txt", host="s7.example").body == b"s7.example"
        assert services_of(node, "s8.example") == []
        metrics = pathlib.Path(node.place, "run/metrics-wake/node")
        wait_for("their count", lambda: f"sites_awake {sum(name.startswith('php-cgi@') for name in services_of(node))}\n" in metrics.read_text())
        before = node.supervised.status("php-cgi@s0.example")["pid"]

        node.file("new.example", "index.php", "<?php echo 'new';")
        assert "restarted" not in node.reload(sites(**many, new=""))
        wait_for("the new site", lambda: node.ask("/", host="new.example").body == b"new")
        assert node.supervised.status("php-cgi@s0.example")["pid"] == before

        # A refused file that stays in place does not keep sites from waking.
        node.write_cluster(sites(**many, new="", more=""))
        assert "one more than the maximum of 2000" in node.supervised.ctl("reload").stderr
        assert node.tell("/", host="s9.example")


def test_no_request_is_lost_while_sites_come_and_go():
    names = "abcdef"
    with Front(sites(**dict.fromkeys(names, "")), idle_stop="1s") as node:
        def visit(name):
            chance = random.Random(name)
            for _ in range(5):
                assert node.tell("/", host=f"{name}.example", method="POST", body="x=" + "y" * 200000,
                                 Content_Type="application/x-www-form-urlencoded")["post"] == {"x": "y" * 200000}
                time.sleep(chance.uniform(0.9, 2.6))

        with concurrent.futures.ThreadPoolExecutor(len(names)) as pool:
            list(pool.map(visit, names))
        wait_for("the last line", lambda: sum(log.read_text().count("POST") for log in node.path("a.example").glob(".logs/*")) == 5)
        wait_for("their rest", lambda: services_of(node) == [] and not list(pathlib.Path(node.place, "run").glob("*.php")))


def test_workers_follow_the_load_and_a_busy_site_stays():
    with Front(sites(a="idle-stop = 1h\nworkers = 7", b="", c=""), idle_stop="1s") as node, concurrent.futures.ThreadPoolExecutor(9) as pool:
        for name in "ab":
            node.file(f"{name}.example", "hold.php", HOLD)
            node.tell("/", host=f"{name}.example")
        main = node.supervised.outside(node.supervised.status("php-cgi@a.example")["pid"])
        held = [pool.submit(node.ask, "/hold.php", host=f"{name}.example") for name in "baaaaaaaa"]
        wait_for("seven workers", lambda: len(list(node.path("a.example").glob("in-*"))) == 7)
        node.tell("/", host="c.example")
        wait_for("c's rest", lambda: services_of(node, "c.example") == [])
        assert node.supervised.state("php-cgi@b.example") == "ready"
        assert node.supervised.ctl("restart", "--no-wait", "php-cgi@b.example").returncode == 0
        for name in "ab":
            node.file(f"{name}.example", "go.txt", "")
            node.path(f"{name}.example", "go.txt").rename(node.path(f"{name}.example") / "go")
        assert [future.result().body for future in held] == [b"done"] * 9
        wait_for("fewer workers", lambda: len(children_of_all()[main]) == 4)


def test_a_site_does_not_rest_while_a_page_works_after_its_response():
    """wp-cron.php does that. Its work was once ended with the site's services."""
    node = Front(sites(a="", b=""), idle_stop="1s")
    node.change("access-log/access-logs", "--every=1 ", "--every=9999 ")  # its lines would wake the sites
    with node:
        node.file("a.example", "job.php", HOLD.replace("<?php", "<?php ignore_user_abort(true); fastcgi_finish_request();") + "touch('done.txt');")
        assert node.ask("/job.php", "a.example").status == 200
        for _ in range(2):
            node.tell("/")
            wait_for("the neighbour's rest", lambda: services_of(node, "b.example") == [])
        assert node.supervised.state("php-cgi@a.example") == "ready"
        (node.path("a.example") / "go").touch()
        wait_for("its rest", lambda: services_of(node) == [])
        assert node.path("a.example", "done.txt").exists()


def test_used_workers_are_replaced_after_an_idle_minute_and_shared_memory_stays():
    with Front(sites(a="", b=""), idle_stop="1h") as node:
        node.file("a.example", "job.php", HOLD.replace("<?php", "<?php ignore_user_abort(true); fastcgi_finish_request();"))
        node.file("b.example", "since.php", "<?php apcu_add('since', hrtime(true)); echo apcu_fetch('since');")
        assert node.ask("/job.php", "a.example").status == 200
        since = node.tell("/since.php")
        busy, idle = (node.supervised.outside(node.supervised.status(f"php-cgi@{name}.example")["pid"]) for name in "ab")
        working, used = (set(children_of_all()[main]) for main in (busy, idle))
        wait_for("new workers", lambda: (now := set(children_of_all().get(idle, ()))) and not now & used, 200)
        assert node.tell("/since.php") == since
        assert working <= set(children_of_all()[busy])
        (node.path("a.example") / "go").touch()


def test_never_only_stops_the_timer_unless_the_site_shares_its_user():
    """php-fpm may send signals, which would reach the other site of that user."""
    node = Front(sites(a="idle-stop = never"), idle_stop="1s")
    node.users.update({"c.example": 1500, "d.example": 1500})
    node.write_cluster(sites(a="idle-stop = never", c="idle-stop = never\nport=2001", d="idle-stop = never\nport=2002"))
    for name in "cd":
        pathlib.Path(node.supervised.path(f"stage/srv/{name}.example")).mkdir()
    with node:
        for name, expected in (("a", ["fpm-fcgi", True]), ("c", ["cgi-fcgi", False])):
            node.supervised.wait_state(f"php-cgi@{name}.example", "ready")
            node.file(f"{name}.example", "sapi.php", "<?php echo json_encode([PHP_SAPI, posix_kill(getmypid(), 0)]);")
            assert node.tell("/sapi.php", host=f"{name}.example") == expected


def test_a_site_works_at_any_scale():
    """php-fpm once refused to start with fewer workers than it may keep idle."""
    with Front(sites(a="", b="")) as node:
        node.tell("/")
        for workers in "319":
            assert node.supervised.ctl("scale", "php-cgi@b.example", workers).returncode == 0
            assert node.tell("/")["server"]["PHP_FCGI_CHILDREN"] == workers
        assert node.tell("/", host="a.example")


def test_a_page_cannot_reach_a_neighbour_and_may_finish_early():
    with Front(sites(a="", b="", c="suspended = yes")) as node:
        node.tell("/")
        node.file("a.example", "try.php", f"""<?php error_log('for the log');
            echo json_encode([posix_kill({node.supervised.status('php-cgi@b.example')['pid']}, 9), @scandir('/srv/b.example'),
                (bool)@stream_socket_client('unix:///run/wake'), (bool)@stream_socket_server('tcp://0.0.0.0:0'), (bool)@popen('id', 'r')]);
            fastcgi_finish_request(); sleep(999);""")
        assert node.tell("/try.php", host="a.example") == [False] * 5
        wait_for("its log", lambda: "for the log" in node.supervised.ctl("log", "php-cgi@a.example").stdout)
        assert "systemd" not in node.supervised.ctl("log", "php-cgi@a.example").stdout
        assert node.ask("/", host="c.example").status == 503 and services_of(node, "c.example") == ["share-forget@c.example"]

        before = node.supervised.status("php-cgi@b.example")["pid"]
        node.supervised.replace("wake")
        assert node.tell("/") and node.supervised.status("php-cgi@b.example")["pid"] == before


def test_flooded_sites_leave_room_for_another_to_wake():
    """Their mounts hang, so their requests keep waiting."""
    node = Front(sites(b="", **{f"stuck{number}": "" for number in range(8)}))
    node.supervised.write("services/share@.service", "kind = oneshot\nstart = /bin/sh -c \"test %i = b.example || exec sleep 600\"\n")
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    with node, contextlib.ExitStack() as stack:
        for number in range(8):
            node.flood(stack, f"stuck{number}.example", ["/index.php"] * 130)
        wait_for("the alarm", lambda: "too many wait" in node.supervised.ctl("why").stdout)
        assert node.tell("/")


def test_a_command_and_a_task_wake_a_site_without_its_workers():
    with Front(sites(a="", b="cron = * * * * * php task.php"), idle_stop="1s") as node:
        node.file("b.example", "task.php", "<?php touch('ran.txt');")
        done = subprocess.run(["nsenter", "--mount", f"--target={node.supervised.main_pid()}", BINARY, "run", "a.example", "--",
                               "php", "-r", "sleep(8); echo getcwd();"], capture_output=True, text=True, check=False)
        assert (done.stdout, done.stderr) == ("/srv/a.example", "")
        wait_for("the task", node.path("b.example", "ran.txt").exists, 200)
        assert ".example: ready" not in "".join(line for line in node.supervised.messages().splitlines() if "php-cgi@" in line)


SITE = "[site s{0}.example]\naddress = nfs\nuser = {0}\n"


@pytest.mark.parametrize("top, files, message", [
    ("", [SITE.format(1001).rstrip(), "\ufeff# from Windows\r\n" + SITE.format(1002).replace("\n", "\r\n")], None),
    ("", [SITE.format(1001), SITE.format(1002) + "colour = red\n"], "unknown key in site (sites/1.conf:4)"),
    ("", [SITE.format(1001), "# forgot the header\nquota = 1G\n"], "sites/1.conf: found a key first, expected [site NAME]"),
    ("ports = by-user\n", [SITE.format(1001 + number) for number in range(65)], "more than 64 sites that never rest"),
    ("idle-stop = 1m\n", [SITE.format(1001 + number) for number in range(600)], "or `ports = by-user` at the top"),
    ("idle-stop = 1m\n", ["[site a]\naddress = nfs\n[site b]\naddress = nfs\n"], "expected a user of its own"),
    ("idle-stop = 1m\n", [SITE.format(1001) + "warm-up = /\n"], "idle-stop = never"),
])
def test_sites_in_a_folder(tmp_path, top, files, message):
    (tmp_path / "cluster.conf").write_text(top + NODES)
    (tmp_path / "sites").mkdir()
    (tmp_path / "sites/0.conf~").write_text("an editor's copy")
    for number, text in enumerate(files):
        (tmp_path / f"sites/{number}.conf").write_bytes(text.encode())
    done = subprocess.run([BINARY, "check", tmp_path], capture_output=True, text=True, check=False)
    assert (done.returncode, (message or "2 shares") in done.stdout + done.stderr) == (bool(message), True), done.stderr


def test_a_woken_site_reads_the_files_of_its_last_large_page_and_no_others():
    with Front(sites(a="", b=""), idle_stop="1s") as node:
        parts = [f"part-{number}.php" for number in range(50)]
        for name in parts:
            node.file("a.example", name, "")
        node.file("a.example", "large.php", "<?php set_error_handler(fn () => exit('heard')); foreach (glob('part-*') as $part) require $part;")
        assert node.ask("/large.php", host="a.example").body == b""
        listed = node.path("a.example", ".sessions") / "included-files"
        wait_for("the list", lambda: listed.exists() and set(listed.read_text().split()) == {"large.php", *parts})
        wait_for("its rest", lambda: services_of(node) == [])
        os.mkfifo(node.path("a.example") / "pipe")
        listed.write_text("pipe\n../b.example/name.txt\n/srv/b.example/name.txt\n" + listed.read_text())
        own, others = [node.path("a.example", name) for name in parts], node.path("b.example", "name.txt")
        for path in (*own, others):
            path.write_text("text")
            os.utime(path, (0, 1))
        node.tell("/", host="a.example")
        wait_for("their reading", lambda: all(path.stat().st_atime for path in own))
        assert others.stat().st_atime == 0
