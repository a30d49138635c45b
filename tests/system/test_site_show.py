"""`status` said OK while a customer's task had never run, and an alarm held about 35 sites. The real client, and a cluster of processes."""

import contextlib
import fcntl
import http.server
import json
import os
import pathlib
import re
import threading
import time
import zlib

import pytest

from installed_cluster import Installed
from process_cluster import OUTSIDE, pytestmark  # noqa: F401
from supervised import wait_for

SHOP, TASK = "shop.example", "* * * * * php task.php TOKEN"
QUIET = [f"quiet-{number:03}.example" for number in range(300)]
SITES = (f"[site {SHOP}]\naddress = nfs\nuser = 1001\nhtaccess = yes\nworkers = 3\ncron = {TASK}\n"
         "[site next.example]\naddress = nfs\nuser = 1002\nidle-stop = 15m\n"
         + "".join(f"[site {site}]\naddress = nfs\nuser = {2000 + number}\nidle-stop = 15m\n"
                   "cron = 0 0 31 2 * php a.php\ncron = 0 0 31 4 * php b.php\n"
                   for number, site in enumerate(QUIET)))


class Hook(http.server.BaseHTTPRequestHandler):
    posts = []

    def do_POST(self):
        self.posts.append(json.loads(self.rfile.read(int(self.headers["Content-Length"]))))
        self.send_error(200)


class Hosting(Installed):
    """Without DRBD, only a single data node may write."""

    ROLES, LEASES = {"data1": "data", "php1": "php", "web1": "web"}, {"db": ("data", "data1"), "nfs": ("data", "data1")}

    def __init__(self, home):
        super().__init__(home)
        self.options += f"\nports = by-user\nnotify = http://{OUTSIDE}/hook\n"
        self.options += "operator-key = read " + self.type("ssh-keygen -qt ed25519 -N '' -f reader; cat reader.pub")
        self.sites = SITES

    def connect(self):
        super().connect()
        (self.home / ".config/supervisor/clusters/hosting/ssh_config").write_text(f"IdentityFile {self.home}/reader\nIdentitiesOnly yes\n")

    def services(self, node):
        services = super().services(node) | {"share-root@": "kind = oneshot\nstart = /bin/true\n"}
        return services | ({"more": "kind = group\nwants = task-results\n"} if node.role == "data" else {})

    def serve(self, node):
        """As nfsd@ tells its node's other services."""
        mark = self.stack.enter_context(open(f"{self.nodes[node].supervised.run}/cluster/serving@nfs", "w", buffering=1, encoding="ascii"))
        mark.write("1\n")
        fcntl.lockf(mark, fcntl.LOCK_EX)

    def json(self, words, code=0):
        return json.loads(self.type(f"supervisor -H hosting {words} --json", code))

    def problems(self, site=None):
        self.do("data1", "restart", "task-results")  # it looks at once
        return [row for row in self.json("site list --problems")["problems"] if row["kind"].startswith("cron") and site in (None, row["site"])]

    def awake(self):
        return [service["name"] for service in self.ask("php1", "status")["services"] if "quiet-" in service["name"]]


def result(task, known, start=0, end=0, running=0, code=0, failures=0):
    return f"\n{zlib.crc32(task.encode()):08x} {known} {start} {end} {running} {code} {failures}"


@pytest.fixture(scope="module")
def h(image_programs, tmp_path_factory):
    with Hosting(tmp_path_factory.mktemp("operator")) as cluster, http.server.HTTPServer((OUTSIDE, 80), Hook) as hook:
        threading.Thread(target=hook.serve_forever, daemon=True).start()
        cluster.start()
        cluster.wait_ready()
        cluster.connect()
        cluster.serve("data1")
        cluster.put(SHOP, {"index.php": "<?php echo 'open';", "task.php": "<?php echo \"no \\e[2Jsuch table\\n\"; exit(3);"})
        yield cluster
        hook.shutdown()


def test_a_broken_htaccess_shows_with_its_statuses_and_its_cause(h):
    wait_for("the page", lambda: h.get(SHOP) == (200, "open"))
    h.put(SHOP, {".htaccess": "RewriteEngin On\n"})
    wait_for("an error", lambda: h.get(SHOP, "/index.php", **{"User-Agent": '" 418 "'})[0] == 500)
    assert h.get("next.example", "/missing.txt")[0] == 404
    report = wait_for("the log", lambda: (found := h.json("site show WWW.Shop.example"))["requests"]["errors"] and found)
    assert {"200", "500"} <= set(report["requests"]["statuses"]) and not {"404", "418"} & set(report["requests"]["statuses"])
    assert report["runs"] == {"php": [{"node": "php1", "state": "ready"}], "rests": False, "files": "data1", "database": None}
    assert [row["limit"] for row in report["limits"] if row["key"] == "workers"] == [3]
    assert report["missing"] == [] and report["mail"]["state"] == "off"
    text = h.type(f"supervisor -H hosting site show {SHOP}")
    print(text)
    assert re.search(r"php1 apache: .*RewriteEngin", text) and f"{SHOP} has no trusted certificate" in text
    h.type("supervisor -H hosting site show other.example", code=1)
    assert 'found "other.example"' in h.messages


def test_a_task_that_fails_each_time_is_a_problem_until_it_succeeds(h):
    def run_again():
        h.do("php1", "stop", f"cron@{SHOP}")
        turn = h.data / SHOP / ".cron"
        before = turn.read_text().partition("\n")[2]
        turn.write_text(f"{int(time.time()) - 120}\n{before}")
        time.sleep(1)  # its times are in seconds
        h.do("php1", "start", f"cron@{SHOP}")
        wait_for("its end", lambda: turn.read_text().partition("\n")[2] != before and not h.ask("data1", "tasks", SHOP)[0]["running"])
        return h.ask("data1", "tasks", SHOP)[0]

    while run_again()["failures"] < 3:
        pass
    problem, = wait_for("the alarm", lambda: h.problems(SHOP))
    assert problem["kind"] == "cron/fails" and "exit code 3" in problem["text"] and "TOKEN" not in problem["text"]
    text = h.type(f"supervisor -H hosting site show {SHOP}")
    assert "failures in a row" in text and "such table" in text and "\x1b" not in text

    h.put(SHOP, {"task.php": "<?php"})
    wait_for("a good run", lambda: run_again()["result"] == "ended well")
    assert h.problems(SHOP) == []


def test_a_task_that_was_due_and_not_started_or_that_hangs_is_a_problem(h):
    h.do("php1", "stop", f"cron@{SHOP}")
    now, turn = int(time.time()), h.data / SHOP / ".cron"
    for text, kinds in ((f"{now - 3600}" + result(TASK, now - 3600), ["cron/missed"]),
                        (f"{now - 60}" + result(TASK, now - 60), []),
                        (f"{now + 60}" + result(TASK, 1, start=now - 90000, running=1), ["cron/hung"]),
                        (f"{now - 3600}\n", []),  # by an earlier release
                        ("\xff\0" + result(TASK, -1, 10 ** 30, "x"), [])):
        turn.write_text(text)
        assert [row["kind"] for row in h.problems(SHOP)] == kinds, text
    turn.unlink()
    os.mkfifo(turn)
    assert h.problems(SHOP) == [] and h.ask("data1", "tasks", SHOP)[0]["result"] == "no run is recorded"
    turn.unlink()


def test_300_sites_with_two_problems_each_are_all_shown_and_are_one_message(h):
    now = int(time.time())
    for site in QUIET:
        h.put(site, {".cron": f"{now}" + result("0 0 31 2 * php a.php", 1, now, now, 0, 255, 3) + result("0 0 31 4 * php b.php", 1, 1, 0, 1)})
    rows = wait_for("the alarms", h.problems)
    assert [(row["site"], row["kind"]) for row in rows] == [(site, kind) for site in QUIET for kind in ("cron/fails", "cron/hung")]
    assert len(h.json(f"site show {QUIET[-1]}")["problems"]) == 2 and "it rests" in h.type(f"supervisor -H hosting site show {QUIET[-1]}")
    assert h.awake() == []
    screen = json.loads(h.type("supervisor -H hosting status --json || true"))["problems"]
    assert [one["text"].partition(",")[0] for one in screen if one["command"] == "site list --problems"] == ["300 sites have the same problem"] * 2

    page = wait_for("the status page", lambda: "alarm cron/fails of 300 sites" in (page := h.do("data1", "dashboard").stdout) and page)
    assert re.findall(r"(quiet-\d+\.example)<small class='warn'>▲ cron/fails, cron/hung", page) == QUIET

    def posts():
        return [post for post in Hook.posts if "quiet-" in json.dumps(post)]

    post, = wait_for("the message", posts, 400)
    groups = {one["title"]: one["titles"] for one in post["problems"] if "titles" in one}
    assert groups == {f"alarm {kind} of 300 sites": [f"alarm {kind} of {site}" for site in QUIET] for kind in ("cron/fails", "cron/hung")}
    assert "alarm cron/hung of 300 sites" in post["text"] and len(post["text"]) < 500
    time.sleep(10)
    assert len(posts()) == 1


@contextlib.contextmanager
def service_on(h, node, name, text):
    supervised = h.nodes[node].supervised
    profile = pathlib.Path(supervised.config, "profiles/test.profile").read_text()
    file = supervised.write(f"services/{name.partition('@')[0] + '@' * ('@' in name)}.service", text)
    supervised.write("profiles/test.profile", f"{profile}services = {name}\n")
    h.do(node, "reload", code=None)
    yield
    os.unlink(file)
    supervised.write("profiles/test.profile", profile)
    h.do(node, "reload", code=None)


def says(h, alarm):
    (h.data / "alarm.py").write_text("import os, socket, time\nsocket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)"
                                     f".sendto(b'ALARM={alarm}', os.environ['NOTIFY_SOCKET'])\ntime.sleep(1e6)")
    return "start = /usr/bin/python3 /data/alarm.py\n"


def level_of(h, words):
    def find():
        return [one["level"] for one in json.loads(h.type("supervisor -H hosting status --json || true"))["problems"] if words in one["text"]]
    return wait_for(words, find)[0]


@pytest.mark.parametrize("alarm, level", [
    ("read-only: no changes", "critical"), ("full: no room", "critical"), ("stuck: threads hang", "critical"), ("recovery: no locks", "critical"),
    ("nearly-full: little room", "warning")])
def test_an_alarm_that_stops_the_sites_is_critical(h, alarm, level):
    with service_on(h, "data1", "alarm", says(h, alarm)):
        assert level_of(h, alarm) == level


@pytest.mark.parametrize("alarm, words, level", [
    ("tunnel: no packets reach data1. Check", "no web node reaches data1", "critical"),
    ("errors: " + "; ".join(QUIET[:160]), "160 sites", "critical"), ("errors: " + "; ".join(QUIET[:140]), "140 sites", "warning")],
    ids=["tunnel", "most", "some"])
def test_what_a_web_node_sees_of_an_outage_is_critical(h, alarm, words, level):
    with service_on(h, "web1", "alarm", says(h, alarm)):
        assert level_of(h, words) == level


def test_a_holder_whose_server_fails_is_critical_and_another_node_is_not(h):
    """With both data nodes read-only and MariaDB failed, `status` said WARNING."""
    for node, level in (("web1", "warning"), ("data1", "critical")):
        with service_on(h, node, "nfsd@nfs", "kind = oneshot\nstart = /bin/false\n"):
            assert level_of(h, "nfsd@nfs has failed") == level
            assert any("nfsd@nfs" in text for text in h.json(f"site show {SHOP}")["cluster_problems"]) == (level == "critical")


def test_one_text_for_several_sites_is_split(h):
    with service_on(h, "web1", "alarm", says(h, f"quota: {SHOP} is full; {QUIET[1]} is nearly full; x{SHOP} is gone")):
        rows = wait_for("the alarm", lambda: [row for row in h.json("site list --problems")["problems"] if row["kind"] == "quota"])
        assert [(row["site"], row["text"]) for row in rows] == [(SHOP, f"{SHOP} is full"), (QUIET[1], f"{QUIET[1]} is nearly full")]


def test_without_some_nodes_the_rest_is_shown_and_the_gaps_are_named(h):
    h.kill("php1")
    report = h.json(f"site show {QUIET[7]}")
    assert len(report["problems"]) == len(report["tasks"]) == 2 and [text.partition(":")[0] for text in report["missing"]] == ["php1"]
    assert len(h.json("site list --problems", code=1)["problems"]) >= 600 and "without php1" in h.messages
    h.kill("data1")
    text = h.type(f"supervisor -H hosting site show {SHOP}")
    assert "× 500" in text and "tasks: no data node" in text and "CRITICAL" in text
