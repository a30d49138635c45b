"""`site move` between two clusters. A site could leave only by an export, which lost the writes until DNS had changed."""

import contextlib
import fcntl
import http.client
import itertools
import json
import os
import re
import socket
import ssl
import subprocess
import sys
import threading

import pytest

from installed_cluster import PAGE, SITE
from manual_blocks import FENCE
from process_cluster import OUTSIDE, pytestmark  # noqa: F401
from random_tables import UNREPEATABLE
from supervised import BINARY, TOP, wait_for
from two_clusters import two_clusters

sys.path.append(os.path.join(TOP, "image", "demo"))
import application  # noqa: E402

SHOP = "shop.example"
CONNECTIONS = 50
# The client, which runs a statement at one step. Its child ends the pause after a kill, unless the operator's machine has died.
CLIENT = """import os, sys, main, exporter.site_move as move
step, statement, setup = (sys.argv.pop(1) for _ in range(3))
first = os.getpid()
def kill(self):
    for transport in (self.source.transport, self.target):
        transport._scratch.cleanup()
    os.killpg(0, 9)
move.Move.step = lambda self, text: os.getpid() == first and text.startswith(step) and exec(statement)
exec(setup)
exit(main.main())"""
KILL, NO_CHILD = "kill(self)", "move.end_pause = lambda *_: None"
SHORTEN = "self.tell_source('extend', '1')"  # as if two minutes had passed
WAIT = "print('waits', flush=True); input()"
POST = """<?php require 'wp-load.php'; $n = $_GET['n'];
if (wp_insert_post(['post_title' => "post $n", 'post_status' => 'private']) && file_put_contents("post-$n.txt", $n)) echo 'saved ', DB_HOST;"""
TITLES = "<?php require 'wp-load.php'; echo implode(',', $wpdb->get_col('SELECT post_title FROM wp_posts'));"
COUNT = "<?php session_start(); echo $_SESSION['count'] = ($_SESSION['count'] ?? 0) + 1;"
ECHO = "<?php echo json_encode($_SERVER + ['body' => md5(file_get_contents('php://input'))]);"
STATUS = "<?php http_response_code($_GET['n']);"
JOB = "<?php touch('job-done');"
SSH_KEY = "ssh-key = ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI" + "A" * 43
MAIL = ".mail/1799000000-000000-00.mail"
CHALLENGE = "/.well-known/acme-challenge/"


@pytest.fixture(scope="module")
def pair(tmp_path_factory):
    home = tmp_path_factory.mktemp("operator")
    folder = application.share_of(application.place("wordpress"), os.path.dirname(BINARY), print).folder  # the clusters' network has no way out
    subprocess.run(["tar", "-chf", home / "wordpress.tar.gz", "-Igzip -1", "--exclude=wp-config.php", "--exclude=*.js", "--exclude=*.css",
                    "-C", folder, "wordpress"], check=True)
    with two_clusters(home, f"client-connections = {CONNECTIONS}\n") as clusters, contextlib.ExitStack() as stack:
        for cluster, name in itertools.product(clusters, ("data1", "data2")):  # as an NFS server would; `fill --replace` waits 30 s for one
            serving = stack.enter_context(open(f"{cluster.nodes[name].supervised.run}/cluster/serving@nfs", "w", buffering=1))
            serving.write("1\n")
            fcntl.lockf(serving, fcntl.LOCK_EX)
        yield clusters


@contextlib.contextmanager
def moving(source, target, site, step, statement, setup=""):
    words = [step, statement, setup, "-H", source.name, "site", "move", site, "--to", target.name, "--yes", "--json"]
    with subprocess.Popen(["python3", "-Bc", CLIENT, *words], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, start_new_session=True,
                          env={"HOME": str(source.home), "PATH": os.environ["PATH"], "PYTHONPATH": f"{TOP}/client", "SUPERVISOR": BINARY}) as client:
        try:
            yield client
        finally:
            if client.poll() is None:
                os.killpg(client.pid, 15)
                client.communicate(timeout=600)


def interrupt(source, target, step, statement=KILL, setup="", code=-9):
    """The output ends when the client's child has ended too."""
    with moving(source, target, SITE, step, statement, setup) as client:
        output = client.communicate(timeout=900)[0]
        assert client.returncode == code, f"{step}: {output}"


def move(source, target, site, options="", code=0):
    return json.loads(source.type(f"supervisor -H {source.name} site move {site} --to {target.name} --yes --json {options}", code))


def value(cluster, site, key):
    section = cluster.do("data1", "config").stdout.partition(f"[site {site}]")[2].partition("\n[")[0]
    return "".join(re.findall(rf"(?m)^{key} = (.*)", section))


def seen(cluster, site=SHOP, secure=False, **headers):
    status, text = cluster.get(site, "/echo.php?a=%2F", secure, **headers)
    return json.loads(text) if status == 200 else status


@pytest.fixture(scope="module")
def shop(pair):
    """After its move, with each kind of change between the first pass and the pause."""
    one, two = pair
    one.do("data1", "site", "add", SHOP, "quota=", "rewrite=", "workers=2", SSH_KEY, "--yes")
    one.put(SHOP, {"count.php": COUNT, "echo.php": ECHO, "status.php": STATUS, "job.php": JOB, MAIL: "ann@example.net\ntext", "same": "",
                   "edited": "old", "deleted/x": "", "kind": "", ".sessions/sess_ended": "", "closed/x": "x", "secret": "x",
                   "current/x": "one", "next/x": "two"})
    one.type(f"openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN={SHOP} -addext subjectAltName=DNS:{SHOP} "
             f"-keyout - -days 60 >own.pem; supervisor -H one certificate put {SHOP} own.pem")
    wait_for("its first page", lambda: one.get(SHOP, "/count.php")[0] == 200, 120)
    old, new = one.data / SHOP, two.data / SHOP
    (old / "secret").chmod(0o640)
    swap = f"os.system('cd {old}; mv current swap; mv next current; mv swap next')"
    # The folders are swapped while the first pass reads them, and then swapped back.
    first = ("files = type(self.source).files; self.source.files = lambda paths, site=self.source, files=files: "
             f"[paths and not os.path.exists('{new}/same') and {swap}] and files(site, paths); "
             "move.Move.step = lambda self, text: text == 'pausing' and exec(" + repr(f"{swap}; {WAIT}") + ")")
    with moving(one, two, SHOP, "copying the files", first) as client:
        assert client.stdout.readline() == "waits\n"
        assert (new / "current/x").read_text() == "two"
        inode = (new / "same").stat().st_ino
        subprocess.run("echo -n new >edited; rm -r deleted kind .sessions/sess_ended; mkdir kind; chmod 700 closed", shell=True, cwd=old, check=True)
        assert one.get(SHOP, "/count.php") == (200, "1")
        cookie = one.response.getheader("Set-Cookie").partition(";")[0]
        [report] = json.loads(client.communicate("\n", 600)[0])
        assert (client.returncode, report["state"], report["not_moved"]) == (0, "moved", []) and report["pause_seconds"] > 0
        print(report)
    wait_for("the forwarded page", lambda: one.get(SHOP, "/echo.php")[0] == 200, 120)
    return cookie, inode


def test_the_last_changes_sessions_mail_and_keys_go_along(pair, shop):
    (one, two), (cookie, inode) = pair, shop
    new = two.data / SHOP
    assert [(new / path).read_text() for path in ("edited", "current/x", "next/x", MAIL)] == ["new", "one", "two", "ann@example.net\ntext"]
    assert not (new / "deleted").exists() and (new / "kind").is_dir() and (new / "closed/x").exists()
    assert not (new / ".sessions/sess_ended").exists()
    assert [two.get(SHOP, path)[0] for path in ("/edited", "/closed/x", "/secret")] == [200, 403, 403]
    assert (new / "same").stat().st_ino == inode, "it was copied again in the pause"
    assert one.get(SHOP, "/count.php", Cookie=cookie) == (200, "2")
    assert value(two, SHOP, "ssh-key") in SSH_KEY and value(two, SHOP, "ssh-key")
    assert two.do("data1", "certificate", "get", SHOP).stdout == "kind: own\n" + (one.home / "own.pem").read_text()
    assert "moved-" not in two.type(f"supervisor -H two site export {SHOP} | tar -xzO {SHOP}.export/site.conf")


def test_the_old_cluster_forwards_with_the_address_of_the_client(pair, shop):
    one, two = pair
    key = value(two, SHOP, "moved-from").split()[0]
    for secure in (False, True):
        direct, forwarded = seen(two, secure=secure), seen(one, secure=secure, **{"X-Forwarded-For": "192.0.2.9", "X-Forwarded-Proto": "https"})
        for name in ("REMOTE_ADDR", "HTTPS", "SERVER_PORT", "HTTP_HOST", "REQUEST_URI", "USER"):
            assert forwarded.get(name) == direct.get(name), name
        assert forwarded["REMOTE_ADDR"] == OUTSIDE and key not in json.dumps(forwarded)
    for framing in ("", "-H Transfer-Encoding:chunked"):
        one.type("head -c 1500000 /dev/urandom >body")
        text = one.type(f"curl -sS -H Host:{SHOP} -H Content-Type:text/plain {framing} --data-binary @body http://{one.address('web1')}/echo.php")
        assert [json.loads(text)[name] for name in ("body", "REMOTE_ADDR")] == [one.type("md5sum body").split()[0], OUTSIDE]


def test_a_forwarded_job_runs_although_its_client_does_not_wait(pair, shop):
    with socket.create_connection((pair[0].address("web1"), 80)) as client:
        client.sendall(f"POST /job.php HTTP/1.1\r\nHost: {SHOP}\r\nContent-Length: 0\r\n\r\n".encode())
    wait_for("the job", (pair[1].data / SHOP / "job-done").exists, 120)


def test_the_old_web_node_is_not_limited_as_one_client(pair, shop):
    """Otherwise a few clients of one moved site could shut out all others."""
    one, two = pair
    with contextlib.ExitStack() as stack:
        with one.network.enter(one.network.name(one.nodes["web1"].index)):
            clients = [stack.enter_context(socket.create_connection((two.address("web1"), 80), 60)) for _ in range(CONNECTIONS + 1)]
        for client in clients:
            client.sendall(b"GET /.alive HTTP/1.1\r\nHost: alive.invalid\r\n\r\n")
        assert all(client.recv(100).startswith(b"HTTP/1.1 200") for client in clients)


def test_no_status_of_a_page_makes_nginx_forward(pair, shop):
    one, two = pair
    two.do("data1", "site", "set", SHOP, "page-cache=1m", "--yes")
    wait_for("the cache", lambda: one.get(SHOP, "/status.php?n=200")[0] == 200 and one.response.getheader("X-Page-Cache"), 120)
    assert "," not in one.response.getheader("X-Page-Cache")
    for cluster, status in itertools.product(pair, (593, 594, 595)):
        assert cluster.get(SHOP, f"/status.php?n={status}")[0] == status
    two.do("data1", "site", "set", SHOP, "page-cache=", "--yes")


def test_only_the_key_of_that_site_names_a_client(pair, shop):
    one, two = pair
    key = value(two, SHOP, "moved-from").split()[0]
    for cluster in pair:
        logs = "".join(cluster.do(node, "log", "operator", "--lines=2000").stdout for node in ("data1", "data2"))
        assert "handover" in logs and key not in logs
    two.put("example.org", {"echo.php": ECHO})
    assert seen(two, **{"Site-Forwarded": f"{key} 192.0.2.9 http"})["REMOTE_ADDR"] == "192.0.2.9"
    assert seen(two, "example.org")["REMOTE_ADDR"] == OUTSIDE
    for text in (f"{key} 192.0.2.9 http", " 192.0.2.9 http", "none"):
        assert seen(two, "example.org", **{"Site-Forwarded": text}) == 503
    for cluster, name, text in itertools.product(pair, ("Site-Forwarded", "Site_Forwarded"), ("0", f"{'0' * 32} 192.0.2.9 http", " 192.0.2.9 http")):
        assert seen(cluster, **{name: text}) == 503
    assert seen(one, "example.org") == 404, "another site's request was forwarded"


@contextlib.contextmanager
def impostor(home):
    """A server at port 443 with the site's own certificate. Yields what each of its clients has sent."""
    context, received = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER), []
    context.load_cert_chain(home / "own.pem")

    def serve():
        with contextlib.suppress(OSError):
            while client := server.accept()[0]:
                received.append(b"")
                with contextlib.suppress(OSError), context.wrap_socket(client, server_side=True) as secure:
                    received[-1] = secure.recv(4096)

    with socket.create_server((OUTSIDE, 443)) as server:
        (thread := threading.Thread(target=serve)).start()
        try:
            yield received
        finally:
            server.shutdown(socket.SHUT_RDWR)
            thread.join()


def test_an_impostor_gets_neither_a_request_nor_the_key(pair, shop):
    one, two = pair
    way = value(one, SHOP, "moved-to")
    with impostor(one.home) as received:
        with moving(one, two, SHOP, "none", "", f"move.PROBE_S = 1; sys.argv.append('--via={OUTSIDE}')") as client:
            [report] = json.loads(client.communicate(timeout=600)[0])
        assert client.returncode == 1 and f"{OUTSIDE}, port 443: it has another certificate" in report["error"]
        assert value(one, SHOP, "moved-to") == way
        probes = len(received)
        one.do("data1", "site", "set", SHOP, f"moved-to={way.split()[0]} {OUTSIDE}", "--yes")
        wait_for("nginx tries it", lambda: seen(one) == 503 and len(received) > probes, 120)
    assert not any(received)
    one.do("data1", "site", "set", SHOP, f"moved-to={way}", "--yes")
    wait_for("the forwarded page", lambda: seen(one) != 503, 120)


def test_both_clusters_pass_their_challenges(pair, shop):
    for cluster in pair:
        (folder := cluster.data / ".certificates/challenge").mkdir(exist_ok=True)
        for name in (cluster.name * 14, "supervisor-check"):
            (folder / name).write_text(cluster.name)
    assert [pair[0].get(SHOP, CHALLENGE + name)[1] for name in ("one" * 14, "two" * 14, "supervisor-check")] == ["one", "two", "two"]


def test_nothing_starts_the_old_copy_by_mistake(pair, shop):
    one, two = pair
    assert "expected suspended = yes" in one.do("data1", "resume", SHOP, "--yes", code=1).stderr
    earlier = re.sub(r"(?m)^(suspended|moved-to) .*\n", "", one.do("data1", "config").stdout)
    assert "may be running in another cluster" in one.do("data1", "apply", "-", "--yes", input=earlier, code=1).stderr
    for site in (SHOP, "example.org", "none.example"):
        assert [report["state"] for report in move(one, two, site, code=int(site != SHOP))] == ["moved" if site == SHOP else "not-moved"]
    one.type(f"supervisor -H one site move {SHOP} --to one --yes", code=2)
    assert (one.data / SHOP / "count.php").exists()


def test_it_does_not_move_back_while_a_third_cluster_may_forward_to_the_old_copy(pair, shop):
    one, two = pair
    one.do("data1", "site", "set", SHOP, f"moved-from={'3' * 32} 192.0.2.3", "--yes")
    assert "a third cluster may still forward" in move(two, one, SHOP, code=1)[0]["error"]
    assert not value(one, SHOP, "moving") and not value(two, SHOP, "suspended")
    one.do("data1", "site", "set", SHOP, "moved-from=", "--yes")


def test_a_site_that_has_run_since_the_pause_began_is_not_handed_over(pair):
    one, two = pair
    site = "late.example"
    one.do("data1", "site", "add", site, "quota=", "rewrite=", "workers=1", "--yes")
    one.put(site, {"page.txt": "text"})
    with moving(one, two, site, "pausing", "exit(3)", f"move.PROBE_S = 1; sys.argv.append('--via={two.address('data1')}')") as client:
        assert "port 443: no connection" in client.communicate(timeout=600)[0] and client.returncode == 1
    with moving(one, two, site, "handing", WAIT, "move.EXTEND_S = 2") as client:
        assert client.stdout.readline() == "waits\n"
        first = value(one, site, "moving")
        wait_for("a later deadline", lambda: value(one, site, "moving") > first, 60)
        assert "expected suspended = yes" in two.do("data1", "resume", site, "--yes", code=1).stderr
        one.do("data1", "resume", site, "--yes")
        one.do("data1", "suspend", site, "--yes")
        [report] = json.loads(client.communicate("\n", 600)[0])
        assert (client.returncode, report["state"]) == (1, "not-moved") and "no longer paused" in report["error"]
    assert [value(cluster, site, "suspended") for cluster in pair] == ["yes", "yes"]
    (one.data / site / "outside").symlink_to("/etc/passwd")
    assert "outside" in move(one, two, site, code=1)[0]["error"]
    assert "outside" in move(one, two, site, f"--force --via={two.address('web1')}")[0]["not_moved"][0]
    assert [value(two, site, key) for key in ("suspended", "moving")] == ["yes", ""], "the operator had suspended it"


def test_a_column_that_arrives_changed_stops_the_move(pair):
    """The move compared two dumps of the old cluster, and never read the new one."""
    one, two = pair
    site = "votes.example"

    def sql(cluster, statements):
        node = next(lease["holder"] for lease in cluster.ask("data1", "lease") if lease["name"] == "db")
        client = cluster.inside(node, "mariadb", "--no-defaults", "--skip-ssl", "--socket=/run/mariadb.sock", "-N", "votes_example", "-e", statements)
        return subprocess.check_output(client, text=True).strip()

    one.do("data1", "site", "add", site, "quota=", "rewrite=", "workers=1", "database=yes", "--yes")
    wait_for("its database", (one.data / site / ".database/name").exists, 120)
    sql(one, "CREATE TABLE votes (vote ENUM('none', X'f09f918e')); INSERT INTO votes VALUES (2); CREATE TABLE gone (n INT);"
             f"CREATE VIEW broken AS SELECT n FROM gone; DROP TABLE gone; {UNREPEATABLE}")
    older = "require = move.require_verb; move.require_verb = lambda at, nodes, verb, usage='': require(at, nodes, verb, usage and 'later')"
    with moving(one, two, site, "adding", "exit(3)", older) as client:
        assert "of one has an older release" in client.communicate(timeout=600)[0] and client.returncode == 1
    assert "the view votes_example.broken" in move(one, two, site, code=1)[0]["error"]
    sql(one, "DROP VIEW broken")
    [report] = move(one, two, site, code=1)
    assert (report["state"], report["not_moved"]) == ("not-moved", ["the exact values of the column `visits`.`day`"])
    sql(one, "DROP TABLE visits")
    assert move(one, two, site)[0]["not_moved"] == [] and sql(two, "SELECT HEX(vote) FROM votes") == "F09F918E"


def test_a_site_that_has_left_and_cannot_start_raises_an_alarm(pair):
    one, two = pair
    site = "stuck.example"

    def alarms():
        return [alarm["site"] for alarm in two.nodes["data1"].supervised.status("moves")["alarms"]]

    def suspend(old, new):
        two.change(rf"(?s)(\[site {site}\].*?suspended = ){old}", rf"\g<1>{new}")

    one.do("data1", "site", "add", site, "quota=", "rewrite=", "workers=1", "--yes")
    one.put(site, {"page.txt": "text"})
    with moving(one, two, site, "handing", WAIT) as client:
        assert client.stdout.readline() == "waits\n" and alarms() == []
        suspend("yes", "restoring")
        assert json.loads(client.communicate("\n", 600)[0])[0]["state"] == "unfinished"
    wait_for("the alarm", lambda: alarms() == [site], 120)
    suspend("restoring", "yes")
    wait_for("the site", lambda: one.get(site, "/page.txt") == (200, "text") and alarms() == [], 120)


def test_a_pause_that_cannot_be_ended_raises_an_alarm(pair):
    one, site = pair[0], "paused.example"

    def alarms():
        return [alarm["site"] for alarm in one.nodes["data1"].supervised.status("moves")["alarms"]]

    def on_data_nodes(verb, service):
        for node in ("data1", "data2"):
            one.do(node, verb, service)

    one.do("data1", "site", "add", site, "quota=", "rewrite=", "workers=1", "--yes")
    one.put(site, {"page.txt": "text"})
    on_data_nodes("stop", "moves")
    one.do("data1", "handover", "pause", site, "1" * 32, "1")
    on_data_nodes("stop", "settings-store")
    try:
        on_data_nodes("start", "moves")
        wait_for("the alarm", lambda: alarms() == [site], 120)
    finally:
        on_data_nodes("start", "settings-store")
    wait_for("the site", lambda: one.get(site, "/page.txt") == (200, "text") and alarms() == [], 120)


class Author(threading.Thread):
    """Sends its posts to both clusters in turn, and notes which database has saved each."""

    def __init__(self, clusters):
        super().__init__()
        self.clusters, self.saved, self.ends = clusters, [], threading.Event()
        self.names = {next(row for row in one.ask("data1", "lease") if row["name"] == "db")["address"].split("/")[0]: one.name for one in clusters}

    def run(self):
        for number, cluster in enumerate(itertools.cycle(self.clusters)):
            if self.ends.wait(0.4):
                return
            with contextlib.suppress(OSError, http.client.HTTPException):
                if (text := cluster.get(SITE, f"/post.php?n={number}")[1]).startswith("saved "):
                    self.saved.append((number, cluster.name, self.names[text.split()[1]]))

    def writes(self, through, on):
        count = len(self.saved)
        try:
            wait_for(f"a post on {on.name}", lambda: (through.name, on.name) in [post[1:] for post in self.saved[count:]], 120)
        except AssertionError as error:
            states = [on.do(node, verb, code=None).stdout for node, verb in (("data1", "lease"), ("data2", "why"), ("php1", "why"))]
            pytest.fail("\n".join([str(error), through.get(SITE, "/post.php?n=last")[1][-500:], *states]))


def install_wordpress(cluster):
    with open(PAGE, encoding="utf-8") as page:
        add, copy, install, *_ = (lines.replace("-H hosting", "-H one") for _, _, lines in FENCE.findall(page.read()))
    cluster.type(add.replace("--yes", "quota= workers=2 --yes"))
    cluster.wait_ready()
    cluster.type(copy + install)
    cluster.put(SITE, {"post.php": POST, "titles.php": TITLES})


def test_wordpress_moves_there_and_back_and_loses_no_post(pair):
    one, two = pair
    install_wordpress(one)
    (author := Author(pair)).start()
    try:
        for step in ("adding", "copying the files", "pausing", "waiting", "copying the changed", "copying the databases", "verifying"):
            interrupt(one, two, step)
            assert [value(one, SITE, "suspended"), value(two, SITE, "suspended")] == ["", "yes" * (step != "adding")], step
            author.writes(one, one)
        interrupt(one, two, "handing", f"{SHORTEN}; {KILL}", NO_CHILD)
        author.writes(one, one)
        interrupt(one, two, "starting", KILL, NO_CHILD)
        author.writes(one, two)
        assert move(one, two, SITE)[0]["state"] == "moved"

        interrupt(two, one, "handing", "os.killpg(0, 15)", code=128 + 15)
        assert not value(two, SITE, "suspended")
        author.writes(one, two)
        interrupt(two, one, "starting")
        author.writes(two, one)
    finally:
        author.ends.set()
        author.join()
    assert [name for name, _ in itertools.groupby(name for _, _, name in author.saved)] == ["one", "two", "one"]
    assert {f"post {number}" for number, _, _ in author.saved} <= set(one.get(SITE, "/titles.php")[1].split(","))
    assert all((one.data / SITE / f"post-{number}.txt").read_text() == str(number) for number, _, _ in author.saved)
    two.type(f"supervisor -H two site remove {SITE} --yes")
    assert move(two, one, SITE)[0]["state"] == "moved" and (two.data / SITE / "post.php").exists()
    assert "site purge" in move(one, two, SITE, code=1)[0]["error"]
