"""The shipped sandboxes on real programs: what the web server, PHP and a hostile program in their place cannot do.

Everything runs as PID 1 of a PID namespace with a network and mounts of its own, under the shipped service files; only what
they require is replaced.
"""

import json
import os
import re
import shutil
import signal
import subprocess
import sys

import pytest

from sandboxed_site import FASTCGI_CLIENT, Site, cage_of, pytestmark, site, without  # noqa: F401
from supervised import SANITIZED, TOP, wait_for
from unpacked import PHP_VERSIONS

each_php = pytest.mark.parametrize("version", PHP_VERSIONS)


@pytest.fixture(scope="module", name="hostile")
def compile_hostile(tmp_path_factory):
    path = tmp_path_factory.mktemp("hostile") / "hostile"
    subprocess.run(["gcc", "-O1", "-static", "-o", path, os.path.join(TOP, "tests/helpers/hostile.c")], check=True)
    return path


def test_pages_files_and_hosts():
    pages = {
        "srv/a.example/index.php": "<?php echo 'A ', $_SERVER['HTTP_X_SERVED_BY'], ' ', posix_geteuid();",
        "srv/b.example/index.php": "<?php echo 'B ', posix_geteuid();",
        "srv/a.example/file.txt": "static A",
        "srv/a.example/.secret": "not for you",
        "srv/a.example/.well-known/x.txt": "known",
        "srv/b.example/file.txt": "static B",
    }
    with site(pages) as s:
        s.wait_state("lighttpd", "ready")
        s.wait_state("php-cgi@a.example", "ready")
        assert s.get("/") == (200, "A php1 1001")
        assert s.get("/", "127.0.0.1") == (200, "A php1 1001")
        assert s.get("/", "b.example") == (200, "B 1002")
        assert s.get("/", "www.b.example:80") == (200, "B 1002")
        assert s.get("/file.txt") == (200, "static A")
        assert s.get("/file.txt", "b.example") == (200, "static B")
        assert s.get("/.well-known/x.txt") == (200, "known")
        assert s.get("/.secret")[0] == 403
        assert s.get("/none.txt")[0] == 404
        assert s.get("/none.php")[0] == 404
        assert s.get("/file.txt/x.php")[0] == 404


@each_php
def test_a_page_cannot_spawn_a_shell_nor_look_around(version):
    """Whatever a page tries, its worker goes on: the same processes answer afterwards."""
    page = """<?php
    $tries = [
        'shell_exec' => fn() => shell_exec('id'),
        'exec' => fn() => exec('id'),
        'popen' => fn() => popen('id', 'r'),
        'proc_open' => fn() => ($process = proc_open(['/bin/id'], [], $pipes)) && proc_close($process) === 0,
        'mail' => fn() => mail('a@b', 'c', 'd'),
        'kill' => fn() => posix_kill(1, 0),
        'setuid' => fn() => posix_setuid(0),
        'supervisor' => fn() => file_get_contents('/run/supervisor/secret'),
        'conf' => fn() => file_get_contents('@RUN@/../../config/node.conf'),
        'root' => fn() => file_put_contents('/run/mine', 'x'),
    ];
    foreach ($tries as $name => $try) {
        $got = @$try();
        echo $name, $got === false || $got === null ? " no\\n" : " GOT IT\\n";
    }
    """
    with site({"srv/a.example/try.php": page, "srv/a.example/pid.php": "<?php echo getmypid();"}, version=version) as s:
        s.wait_state("lighttpd", "ready")
        before = s.workers("php-cgi@a.example")
        status, text = s.get("/try.php")
        assert status == 200
        assert [line for line in text.splitlines() if not line.endswith(" no")] == []
        assert len(text.splitlines()) == 10
        assert s.workers("php-cgi@a.example") == before


@each_php
def test_a_page_runs_the_programs_that_its_share_names(version):
    """By all ways that PHP has; they run as the page does, and gain nothing by it. A share that names none runs none."""
    page = """<?php
    error_reporting(0);
    $process = proc_open(['/usr/bin/head', '-c', '5'], [['pipe', 'r'], ['pipe', 'w']], $pipes);
    if ($process) {
        fwrite($pipes[0], 'piped and more');
        fclose($pipes[0]);
    }
    $reader = popen('echo popened', 'r');
    exec('echo one; echo two', $lines, $code);
    echo json_encode([
        'shell' => shell_exec('id -u; id -G'),
        'lines' => $lines,
        'popen' => $reader ? fgets($reader) : false,
        'proc' => $process ? stream_get_contents($pipes[1]) ?: false : false,
        'others' => shell_exec('tail -c 5 /etc/passwd; /usr/bin/env'),
        'root' => shell_exec('read x </etc/shadow && echo $x; head /run/supervisor/secret; kill -9 1 && echo killed'),
        'after' => file_put_contents('after', 'x') && unlink('after'),
    ]);
    """
    with site({"srv/a.example/run.php": page, "srv/b.example/run.php": page}, version=version) as s:
        s.wait_state("lighttpd", "ready")
        before = {host: s.workers(f"php-cgi@{host}") for host in ("a.example", "b.example")}
        for host, expected in {
                "a.example": {"shell": False, "lines": [], "popen": False, "proc": False},
                "b.example": {"shell": "1002\n1002\n", "lines": ["one", "two"], "popen": "popened\n", "proc": "piped"}}.items():
            status, text = s.get("/run.php", host)
            assert status == 200
            got = json.loads(text)
            assert {name: got.pop(name) or None for name in ("others", "root", "after")} == {"others": None, "root": None, "after": True}
            assert got == expected
        assert {host: s.workers(f"php-cgi@{host}") for host in before} == before


@pytest.mark.parametrize("wall", ["user", "cage"])
def test_a_page_gets_nothing_of_another_site(wall):
    """Each of two walls holds alone: the file server tells the sites' users apart; and a worker's cage shows it its own share only,
    even when a site has opened its directories to everybody."""
    page = """<?php
    error_reporting(0);
    if (isset($_GET['open'])) {
        echo json_encode(chmod(__DIR__, 0777) && chmod('.sessions', 0777));
        exit;
    }
    session_start();
    $_SESSION['visits'] = ($_SESSION['visits'] ?? 0) + 1;
    $other = $_GET['other'];
    echo json_encode(['sid' => session_id(), 'visits' => $_SESSION['visits'], 'own' => strlen(file_get_contents(__FILE__)) > 0, 'got' => array_filter([
        'read' => file_get_contents("/srv/$other/look.php"),
        'include' => include "/srv/$other/x.inc",
        'list' => scandir("/srv/$other"),
        'sites' => scandir('/srv'),
        'sessions' => scandir("/srv/$other/.sessions"),
        'write' => file_put_contents("/srv/$other/x", 'x'),
        'link' => (unlink('link') || true) && symlink("/srv/$other/look.php", 'link') && file_get_contents('link'),
    ])]);
    """
    pages = {f"srv/{share}/{name}": text for share in ("a.example", "b.example")
             for name, text in {"look.php": page, "x.inc": "<?php return 'included';"}.items()}

    def cage_that_shows_all(text):
        return text.replace(" /srv /etc/", " /etc/").replace("/srv/%i", "/srv").replace("save_path=/srv/", "save_path=/srv/%i/")

    others = {"a.example": "b.example", "b.example": "a.example"}
    with site(pages, cage_that_shows_all if wall == "user" else lambda text: text) as s:
        s.wait_state("lighttpd", "ready")
        for host in others:
            s.wait_state(f"php-cgi@{host}", "ready")
            if wall == "cage":
                assert s.get("/look.php?open", host) == (200, "true")
        for host, other in others.items():
            status, text = s.get(f"/look.php?other={other}", host)
            assert status == 200
            got = json.loads(text)
            assert got["own"] is True and got["visits"] == 1
            if wall == "user":
                assert got["got"].pop("sites")  # their names are no secret to the file server
            assert not got["got"]


def test_a_new_site_disturbs_no_other():
    """Wherever it stands in cluster.conf: the others' workers, at their ports, go on."""
    with site({"srv/b.example/x.php": "<?php echo 'page';"}) as s:
        before = {host: s.workers(f"php-cgi@{host}") for host in ("a.example", "b.example")}
        path = os.path.join(s.config, "cluster.conf")
        with open(path, encoding="utf-8") as file:
            text = file.read()
        with open(path, "w", encoding="utf-8") as file:
            file.write(text.replace("[share a.example]", "[share 0.example]\naddress = nfs-a\nuser = 1003\n[share a.example]"))
        assert s.ctl("reload").returncode == 0
        s.wait_state("php-cgi@0.example", "ready")
        s.wait_state("lighttpd", "ready")
        assert {host: s.workers(f"php-cgi@{host}") for host in before} == before
        assert s.get("/x.php", "b.example") == (200, "page")


@pytest.mark.parametrize("balance", ["least-connection", "sticky"])
def test_the_web_server_is_told_how_to_choose_a_php_node(balance):
    with site({"srv/a.example/x.php": "<?php echo 'page';"}) as s:
        path = os.path.join(s.config, "cluster.conf")
        with open(path, encoding="utf-8") as file:
            text = file.read()
        if balance != "least-connection":
            with open(path, "w", encoding="utf-8") as file:
                file.write(f"balance = {balance}\n{text}")
            assert s.ctl("reload").returncode == 0
        s.wait_state("lighttpd", "ready")
        assert s.get("/x.php") == (200, "page")
        told = s.in_network("/usr/sbin/lighttpd", "-p", "-f", "/run/lighttpd/lighttpd.conf").stdout
        assert re.search(rf'fastcgi.balance\s*=\s*"{balance}"', told)


def test_fastcgi_answers_web_nodes_only():
    with site({"srv/a.example/x.php": "<?php echo 'page';"}) as s:
        s.wait_state("php-cgi@a.example", "ready")
        client = s.path("client.py")
        with open(client, "w", encoding="utf-8") as file:
            file.write(FASTCGI_CLIENT)
        def ask(source, patience_s):
            return s.in_network(sys.executable, client, source, "127.0.0.2", "/srv/a.example/x.php", patience_s)

        assert "page" in ask("127.0.0.1", "30").stdout
        stranger = ask("127.0.0.3", "1")
        assert stranger.stdout == "" and "timed out" in stranger.stderr


@pytest.mark.skipif(SANITIZED, reason="minutes, and it is PHP that does most of it")
def test_killed_and_recycled_workers_refuse_nobody():
    pages = {"srv/a.example/x.php": "<?php echo 'page';"}
    with site(pages, lambda text: text.replace("PHP_FCGI_MAX_REQUESTS=1000", "PHP_FCGI_MAX_REQUESTS=3")) as s:
        s.wait_state("lighttpd", "ready")
        s.wait_state("php-cgi@a.example", "ready")
        for _ in range(3):
            session = str(s.status("php-cgi@a.example")["pid"])
            s.ctl("kill", "php-cgi@a.example", "KILL")
            # A killed worker that has not run yet still accepts a connection: accept(2) looks at its queue before its signals.
            wait_for("their end", lambda: not subprocess.run(["pgrep", "-s", session, "-r", "RSD"], capture_output=True, check=False).stdout)
            assert s.get("/x.php") == (200, "page")
        workers = s.workers("php-cgi@a.example")
        for worker in workers:
            os.kill(worker, signal.SIGKILL)
        wait_for("their end", lambda: not any(os.path.exists(f"/proc/{worker}") for worker in workers))
        for _ in range(40):
            assert s.get("/x.php") == (200, "page")
        assert s.status("php-cgi@a.example")["starts"] == 4


def test_an_orderly_stop_of_the_web_server_ends_well():
    with site({"srv/a.example/file.txt": "static A"}) as s:
        s.wait_state("lighttpd", "ready")
        assert s.get("/file.txt") == (200, "static A")
        assert s.ctl("stop", "lighttpd").returncode == 0
        assert s.state("lighttpd") == "down"
        assert s.ctl("start", "lighttpd").returncode == 0
        assert s.get("/file.txt") == (200, "static A")


@pytest.mark.parametrize("name", ["lighttpd", "php-cgi"])
def test_a_hostile_program_in_their_place(hostile, name):
    """The shipped definition, with another program: it sees no key, gains nothing, and dies of the first forbidden call."""
    text = without(cage_of(name), "start", "listen", "template", "live-template", "requires", "wants", "instances", "restart", "kind", "environment", "hidden",
                   "healthy-after", "ready", "check")
    assert re.search(r"^hidden = (/srv /etc/names/sites )?/etc/supervisor /run/supervisor /root$", cage_of(name), re.M)
    s = Site({}, "log look exec user link trace")
    text = text.replace("paths-read = ", "paths-read = /proc ")  # for its own status
    text += f"hidden = /etc/supervisor /run/supervisor /root {s.config}\nkind = oneshot\nrestart = never\n"
    tries = (f"status:NoNewPrivs status:CapBnd status:Uid see:/run/supervisor/secret see:{s.config}/node.conf "
             "read:/etc/shadow see:/root/.profile make:/run/mine owner:/ make:/tmp/mine")
    for service, action in {"look": tries, "exec": "execveat-empty-path", "user": "clone-user", "link": "netlink",
                            "trace": "x32"}.items():
        s.write(f"services/{service}.service", text + f"start = /run/hostile {action}\n")
    os.makedirs(os.path.join(s.stage, "run"))
    shutil.copy(hostile, os.path.join(s.stage, "run", "hostile"))
    uid = {"lighttpd": 33, "php-cgi": 1001}[name]
    with s:
        s.wait_state("look", "ready")
        said = wait_for("the helper's output", lambda: (lambda t: t if "/tmp/mine" in t else None)(s.ctl("log", "look").stdout))
        for expected in ("NoNewPrivs:\t1", "CapBnd:\t0000000000000000", f"Uid:\t{uid}\t{uid}\t{uid}\t{uid}",
                         "see:/run/supervisor/secret: ENOENT", "config/node.conf: ENOENT", "read:/etc/shadow: EACCES",
                         "see:/root/.profile: ENOENT", "make:/run/mine: EROFS", "make:/tmp/mine: done",
                         # Where there are user namespaces to be had, root is nobody to it.
                         f"{0 if subprocess.run(['unshare', '--user', 'true'], check=False).returncode else 65534} owner:/: done"):
            assert expected in said
        for service in ("exec", "user", "link", "trace"):
            if name == "php-cgi" and service != "trace":  # refused with an error there, the worker goes on
                s.wait_state(service, "ready")
                assert re.search(": (EPERM|ENOSYS)", wait_for("output", lambda: s.ctl("log", service).stdout))
            else:
                s.wait_state(service, "failed")
                assert "forbidden system call" in s.status(service)["why"]
