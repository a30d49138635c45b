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

from supervised import BINARY, SANITIZED, TOP, Supervised, shipped_service, wait_for
from unpacked import PHP_VERSION, PHP_VERSIONS, needs_programs

pytestmark = [
    pytest.mark.skipif(os.geteuid() != 0 or subprocess.run(["unshare", "--mount", "--net", "--pid", "--fork", "true"], check=False,
                                                           capture_output=True).returncode != 0,
                       reason="needs root that may make namespaces"),
    needs_programs,
]
needs_web = needs_programs
each_php = pytest.mark.parametrize("version", PHP_VERSIONS)

# Run inside the new namespaces, before the supervisor: loopback up, directories of the images, then the program.
ENTER = """
import fcntl, os, shutil, socket, struct, subprocess, sys
stage = sys.argv[1]
subprocess.run(["mount", "--make-rprivate", "/"], check=True)
subprocess.run(["mount", "--make-rshared", "/"], check=True)
request = struct.pack("16sH14x", b"lo", 1 | 64)
fcntl.ioctl(socket.socket(socket.AF_INET, socket.SOCK_DGRAM), 0x8914, request)
for directory in ("/srv", "/run", "/mnt"):
    subprocess.run(["mount", "-t", "tmpfs", "-o", "mode=755", "tmpfs", directory], check=True)
for name in os.listdir(stage):
    shutil.copytree(os.path.join(stage, name), os.path.join("/", name), dirs_exist_ok=True, symlinks=True)
os.makedirs("/run/supervisor")
with open("/run/supervisor/secret", "w") as file:
    file.write("secret")
for share, user in (("a.example", 1001), ("b.example", 1002)):  # as share-dirs makes them
    os.makedirs(f"/srv/{share}/.sessions", exist_ok=True)
    with open(f"/srv/{share}/.sessions/sess_1", "w") as file:
        file.write("x")
    for path, mode in (("", 0o750), ("/.sessions", 0o700), ("/.sessions/sess_1", 0o600)):
        os.chown(f"/srv/{share}{path}", user, 33)
        os.chmod(f"/srv/{share}{path}", mode)
os.execv(sys.argv[2], sys.argv[2:])
"""

CLUSTER = """cluster = demo
voters = web1
[node data1]
role = data
disk = /dev/none
address = 127.0.0.9/8
key = @KEY@
[node web1]
role = web
address = 127.0.0.1/8
key = @KEY@
[node php1]
role = php
address = 127.0.0.2/8
key = @KEY@
[address nfs-a]
address = 127.0.1.1/8
role = data
prefer = data1
[share a.example]
address = nfs-a
user = 1001
port = 9000
[share b.example]
address = nfs-a
user = 1002
programs = /bin/sh /usr/bin/head /usr/bin/id
"""

NOTHING = "kind = oneshot\nstart = /bin/true\n"

FASTCGI_CLIENT = """
import socket, struct, sys
source, target, script = sys.argv[1:4]
def record(kind, body):
    return struct.pack(">BBHHBB", 1, kind, 1, len(body), 0, 0) + body
def pair(name, value):
    return bytes([len(name), len(value)]) + name.encode() + value.encode()
s = socket.socket()
s.settimeout(float(sys.argv[4]))
s.bind((source, 0))
s.connect((target, 9000))
s.sendall(record(1, b"\\0\\1\\0\\0\\0\\0\\0\\0") + record(4, pair("SCRIPT_FILENAME", script) + pair("REQUEST_METHOD", "GET"))
          + record(4, b"") + record(5, b""))
text = b""
try:
    while True:
        more = s.recv(65536)
        if not more:
            break
        text += more
except ConnectionResetError:
    pass
sys.stdout.buffer.write(text)
"""


def shipped(name):
    return shipped_service(name)


def cage_of(name):
    """The definition of a service, that of PHP as the one of a.example, for a program in its place that is no service of a share."""
    if name != "php-cgi":
        return shipped(name)
    text = shipped(f"{name}@")
    text = without(text, "start", "instances", "prefork", "defer-accept", "slice", "tcp-connect", "tcp-connections", "tcp-redirect", "on-demand",
                   "stop-signal")
    text = re.sub(r".*(FPM_SOCKETS|fpm.conf.in|own-hosts.in|MAIL_FUNCTION|links =|binds =|share.htaccess).*\n", "", text).replace("%{share.processes}", "512")
    text = re.sub(r"%\{share.no-htaccess\}| %\{share.(shell|no-shell|old-top|localhost)\}\S*", "", text)
    for variable, value in {"%i": "a.example", "%{share.user}": "1001", "%{share.seccomp}": "@php", " %{share.programs}": ""}.items():
        assert variable in text
        text = text.replace(variable, value)
    return text


def without(text, *keys):
    """But for the lines of these keys, and of those that begin with one of them and a dash."""
    def named(line):
        key = line.split("=")[0].strip()
        return any(key == name or key.startswith(name + "-") for name in keys)
    return "\n".join(line for line in text.splitlines() if not named(line)) + "\n"


def keys():
    out = subprocess.run([BINARY, "keygen", "--json"], capture_output=True, text=True, check=True).stdout
    found = json.loads(out)
    return found["secret-key"], found["key"]


class Site(Supervised):
    """A supervisor as node php1 (or web1) of a small cluster on loopback addresses."""

    def __init__(self, services, start, pages=None, node="php1", more="", version=PHP_VERSION):
        """`more`: lines for the section of b.example."""
        cluster = f"php-version = {version}\n{CLUSTER}{more}"
        secret = ""
        for name in re.findall(r"\[node (\S+)\]", CLUSTER):
            own, public = keys()
            secret = own if name == node else secret
            cluster = cluster.replace("@KEY@", public, 1)
        super().__init__(services, start, namespace=True,
                         files={"cluster.conf": cluster, "node.conf": f"name = {node}\nsecret-key = {secret}\n"})
        os.chmod(os.path.join(self.config, "node.conf"), 0o600)
        self.stage = self.path("stage")
        for name, text in {"srv/a.example/": None, "srv/b.example/": None, **(pages or {})}.items():
            path = os.path.join(self.stage, name)
            os.makedirs(os.path.dirname(path), exist_ok=True)
            if text is not None:
                with open(path, "w", encoding="utf-8") as file:
                    file.write(text)
        self.write("services/share@.service", NOTHING)
        self.prefix = ["--net", "--mount", sys.executable, "-c", ENTER, self.stage]

    def in_network(self, *command, **options):
        return subprocess.run(["nsenter", "--net", "--mount", f"--target={self.main_pid()}", *command],
                              capture_output=True, text=True, timeout=60, check=False, **options)

    def get(self, path, host="a.example", address="127.0.0.1"):
        """Status and body of a page, asked for from inside the network of the supervisor."""
        program = ("import http.client, sys\n"
                   "c = http.client.HTTPConnection(sys.argv[1], 80, timeout=30)\n"
                   "c.request('GET', sys.argv[2], headers={'Host': sys.argv[3]})\n"
                   "r = c.getresponse()\nprint(r.status)\nprint(r.read().decode(), end='')")
        answer = self.in_network(sys.executable, "-c", program, address, path, host)
        assert answer.returncode == 0, answer.stderr + self.messages()
        status, _, body = answer.stdout.partition("\n")
        return int(status), body


def site(pages, php=lambda text: text, version=PHP_VERSION):
    services = {"lighttpd": shipped("lighttpd"), "php-cgi@": php(shipped("php-cgi@")), "network": NOTHING, "access-log@": NOTHING,
                "https": NOTHING}
    return Site(services, "log lighttpd php-cgi@%{shares}", pages, version=version)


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
