"""An application's pages from the replicated filesystem, beside the same files on a local disk: ./build.sh bench site

DokuWiki, or WordPress with its database (--app), runs in the demo's six machines, and in one machine more: the same PHP image with
lighttpd, php-cgi and MariaDB in it, and all files on an ext4 disk of its own. Both are asked in turns for the same page, one request
at a time.

    warm  as visitors get it, again and again
    cold  the first one after the site was mounted anew and its PHP workers started anew
    warmed up  likewise, but the cluster's php nodes have made the site's `warm-up` page before they were ready

The machines share the processors of this one, whose speed may change from minute to minute. So each round gives a ratio of its own; their
median is printed, with the range in which it lies (95 %; with fewer than six rounds: all of them). Processor time is that of the machines'
QEMUs for a page, above what they take when nobody asks. For two PHP machines against one (the wiki only), each machine is thought to have a
processor of its own: the busiest one then says how many pages a second there can be.
"""

import argparse
import concurrent.futures
import http.client
import math
import os
import re
import secrets
import shutil
import socket
import statistics
import subprocess
import sys
import tempfile
import time
import urllib.parse
from collections.abc import Callable, Sequence

TOP = os.path.dirname(os.path.dirname(os.path.abspath(__file__)))
sys.path[:0] = [os.path.join(TOP, "tests/vm"), os.path.join(TOP, "image/demo"), os.path.join(TOP, "image")]

import nodes  # noqa: E402
import application  # noqa: E402
import bake  # noqa: E402
import lone  # noqa: E402
import machine  # noqa: E402
from baking import cpio, debs, php, tools  # noqa: E402
from nodes import wait_for  # noqa: E402

PAGES = {  # what is asked for, by application
    "dokuwiki": ("/doku.php?id=wiki:syntax",),  # the longest that it comes with
    "wordpress": ("/", "/wp-admin/post-new.php"),  # its front page, and its editor
}
ADMIN = "/wp-admin/"  # pages for those who are logged in
WORKERS = 4  # PHP processes a machine
DISK = "/var/cache/fscache"
OPT = "/opt"
LOADER = f"{OPT}/lib64/ld-linux-x86-64.so.2 --library-path {OPT}/lib/x86_64-linux-gnu"
TICKS = os.sysconf("SC_CLK_TCK")

CLUSTER = """cluster = bench
voters = lone
[node lone]
role = php
address = 10.77.0.31/24
key = {key}
cache = serial:cache
[node data1]
role = data
address = 10.77.0.11/24
key = AgICAgICAgICAgICAgICAgICAgICAgICAgICAgICAgI=
disk = serial:data
"""
PROFILE = """role = php
boot-modules = virtio_pci virtio_net virtio_blk virtio_console virtio-rng
services = log network agent cachefiles local-php local-web local-database
"""
LOCAL_DATABASE = f"""start = {LOADER} {OPT}/usr/sbin/mariadbd --defaults-file=/etc/supervisor/mariadb.cnf --datadir={DISK}/database
requires = cachefiles
ready = tcp 127.0.0.1:3306
"""
DATABASE_OPTIONS = f"""
user = root
bind-address = 127.0.0.1
skip-grant-tables
skip-ssl
character-sets-dir = {OPT}/usr/share/mysql/charsets
"""
CACHE = os.environ.get("CACHE") or os.path.join(TOP, ".cache")
PHP = php.versions()[-1].number  # as in the demo
LOCAL_PHP = f"""start = /usr/bin/php-cgi{PHP} -b 127.0.0.1:9000 -c /etc/php/{PHP}/cgi -d cgi.fix_pathinfo=0 -d pcre.jit=0
environment = PHP_FCGI_CHILDREN={WORKERS} PHP_FCGI_MAX_REQUESTS=0 DB_HOST=127.0.0.1 DB_NAME=site DB_USER=site DB_PASSWORD=none
requires = cachefiles
ready = tcp 127.0.0.1:9000
"""
LOCAL_WEB = f"""start = {LOADER} {OPT}/usr/sbin/lighttpd -D -m {OPT}/usr/lib/lighttpd -f /etc/supervisor/lighttpd.conf
requires = network local-php
ready = tcp 127.0.0.1:8080
"""
LIGHTTPD = """server.modules = ( "mod_fastcgi" )
server.port = 8080
server.upload-dirs = ( "/tmp" )
server.document-root = "%s"
index-file.names = ( "index.php" )
fastcgi.server = ( ".php" => (( "host" => "127.0.0.1", "port" => 9000 )) )
"""


def database_settings(temporary: str, share: str) -> str:
    """Those of the data nodes."""
    with open(os.path.join(TOP, "services/sites/database/mariadb.cnf.in"), encoding="utf-8") as file:
        return file.read().replace("/data/.database/temporary", temporary).replace("/usr/share/mysql", share)


def make_database(files: str, temporary: str) -> None:
    """The server's own tables, by the server of the images, and an empty database."""
    server = tools.Tools(CACHE, debs.Debs(CACHE, "local-database", ["mariadb-server-core"]))
    share = server.path("/usr/share/mariadb")
    statements = "SET enforce_storage_engine = NULL;\nCREATE DATABASE mysql;\nUSE mysql;\nSET @auth_root_socket='root';\n"
    for name in ("mariadb_system_tables", "mariadb_performance_tables", "mariadb_system_tables_data", "maria_add_gis_sp_bootstrap"):
        with open(f"{share}/{name}.sql", encoding="utf-8") as file:
            statements += file.read()
    os.makedirs(files)
    os.makedirs(temporary, exist_ok=True)
    settings = temporary + ".cnf"
    with open(settings, "w", encoding="utf-8") as file:
        file.write(database_settings(temporary, share) + "user = root\n")
    subprocess.run([server.path("/usr/sbin/mariadbd"), f"--defaults-file={settings}", "--bootstrap", "--innodb-fast-shutdown=1",
                    f"--datadir={files}"],
                   input=statements + "CREATE DATABASE site;\n", text=True, check=True, capture_output=True)


def free_port() -> int:
    with socket.socket() as probe:
        probe.bind(("127.0.0.1", 0))
        return int(probe.getsockname()[1])


VISITORS = 50
cookies: dict[tuple[int, int], str] = {}  # of a site's port and a visitor: he has a session after his first page


def log_in(port: int, secret: str) -> None:
    """Visitor 0 is the site's admin."""
    form = urllib.parse.urlencode({"log": application.USER, "pwd": secret, "testcookie": 1})
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=300)
    try:
        connection.request("POST", "/wp-login.php", form, {"Content-Type": "application/x-www-form-urlencoded",
                                                           "Cookie": "wordpress_test_cookie=WP%20Cookie%20check"})
        given = [value.partition(";")[0] for name, value in connection.getresponse().getheaders() if name.lower() == "set-cookie"]
    finally:
        connection.close()
    if not any("logged_in" in cookie for cookie in given):
        sys.exit(f"/wp-login.php: expected a cookie of who is logged in, found {given}")
    cookies[port, 0] = "; ".join(given)


def get(port: int, page: str, visitor: int = 1) -> None:
    """The page, for one of the visitors; asked for again while the web server or PHP is being started."""
    status, body, who = 503, b"", (port, 0 if page.startswith(ADMIN) else 1 + visitor % VISITORS)
    while status == 503:
        connection = http.client.HTTPConnection("127.0.0.1", port, timeout=300)
        try:
            connection.request("GET", page, headers={"X-Forwarded-For": f"203.0.113.{1 + who[1]}", "Cookie": cookies.get(who, "")})
            answer = connection.getresponse()
            given = [value.partition(";")[0] for name, value in answer.getheaders() if name.lower() == "set-cookie"]
            cookies.setdefault(who, "; ".join(cookie for cookie in given if not cookie.endswith("=deleted")))
            status, body = answer.status, answer.read()
        except ConnectionResetError:
            time.sleep(0.02)
        finally:
            connection.close()
    if status != 200 or b"</html>" not in body:
        sys.exit(f"{page}: {status}\n{body[-2000:].decode('utf-8', 'replace')}")


def processor_seconds(pid: int) -> float:
    with open(f"/proc/{pid}/stat", "rb") as file:
        fields = file.read().rpartition(b")")[2].split()
    return (int(fields[11]) + int(fields[12])) / TICKS


class Machines:
    """What some machines take of the processor while something is done, by name."""

    def __init__(self, pids: dict[str, int]) -> None:
        self.pids = pids
        self.idle = dict.fromkeys(pids, 0.0)

    def _now(self) -> dict[str, float]:
        return {name: processor_seconds(pid) for name, pid in self.pids.items()}

    def during(self, work: Callable[[], object]) -> dict[str, float]:
        """Seconds above those of an idle machine."""
        before, begun = self._now(), time.monotonic()
        work()
        seconds, after = time.monotonic() - begun, self._now()
        return {name: after[name] - before[name] - self.idle[name] * seconds for name in after}

    def learn_idle(self, seconds: float = 15) -> None:
        self.idle = dict.fromkeys(self.pids, 0.0)
        self.idle = {name: spent / seconds for name, spent in self.during(lambda: time.sleep(seconds)).items()}


class Local(lone.Lone):
    """The machine with all in it."""

    def __init__(self, directory: str, php_image: str, share: application.Share) -> None:
        image = os.path.join(directory, "local-image")
        super().__init__(directory, image, "local")
        self.port = free_port()
        self.role = "php"
        self.other_files: dict[str, str] = {}  # of its config disk
        self.root = dict(re.findall(r"^(\S+) = (\S+)$", "\n".join(share.lines), re.MULTILINE)).get("root", "")
        self.database = "database = yes" in share.lines
        self._make_image(php_image, image)
        self.disks["cache"] = (self._make_disk(directory, share.folder), False)

    def _make_image(self, php_image: str, image: str) -> None:
        """The kernel unpacks one archive after the other: that of role php, then lighttpd and MariaDB with their libraries below /opt."""
        shutil.copytree(php_image, image, dirs_exist_ok=True)
        packages = debs.package_list(os.path.join(TOP, "image", "packages"))
        roles = ("common", "web", *(("data+mariadb",) if self.database else ()))
        made = bake.Image(debs.Debs(CACHE, "local", [package for role in roles for package in packages[f"image-{role}"]]))
        for role in roles:
            made.role(role)
        tree = cpio.Tree()
        for path, (mode, data, _) in made.tree.nodes.items():
            if re.match(r"/usr/(sbin|lib|lib64|share/mysql)/", path) and data and mode & 0o170000 == 0o100000:
                tree.file(OPT + path, data, mode & 0o777)
        tree.link(OPT + "/lib", "usr/lib")
        tree.link(OPT + "/lib64", "usr/lib64")
        with open(os.path.join(image, "initrd"), "ab") as file:
            file.write(b"\0" * (-file.tell() % 4) + cpio.archive(tree, 0))

    def _make_disk(self, directory: str, folder: str) -> str:
        path, files = os.path.join(directory, "local.raw"), os.path.join(directory, "local-files")
        shutil.rmtree(files, ignore_errors=True)
        shutil.copytree(folder, os.path.join(files, "site"), symlinks=True)
        if self.database:
            make_database(os.path.join(files, "database"), os.path.join(directory, "temporary"))
        subprocess.run(["mke2fs", "-q", "-F", "-t", "ext4", "-L", "supervisor-cache", "-d", files, path, f"{4 * application.size_mib(files) + 64}M"],
                       check=True, capture_output=True)
        shutil.rmtree(files)
        return path

    def command(self, _: object) -> list[str]:
        """It runs as the demo's machines do, or the comparison would be one of emulators."""
        accel = machine.accelerator(self.state, "this boot")
        words: list[str] = super().command(accel)
        at = words.index("-append") + 1
        words[at] = accel.cmdline(words[at].replace("mitigations=off ", ""))
        words[words.index("hubport,id=net,hubid=0")] = (
            f"user,id=net,net=10.77.0.0/24,host=10.77.0.2,restrict=on,hostfwd=tcp:127.0.0.1:{self.port}-10.77.0.31:8080")
        return words

    def size_mib(self) -> int:
        """The other archive is not compressed in memory."""
        return 1536

    def begin(self) -> None:
        done = subprocess.run([os.path.join(nodes.BUILD, "supervisor"), "keygen"], capture_output=True, text=True, check=True)
        pair = dict(re.findall(r"^([a-z-]+) = (\S+)$", done.stdout, re.MULTILINE))
        files = {"cluster.conf": CLUSTER.format(key=pair["key"]), "node.conf": f"name = lone\nsecret-key = {pair['secret-key']}\n",
                 "lighttpd.conf": LIGHTTPD % f"{DISK}/site{self.root}", "profiles/php.profile": PROFILE,
                 "services/local-php.service": LOCAL_PHP, "services/local-web.service": LOCAL_WEB}
        if self.database:
            files |= {"mariadb.cnf": database_settings(DISK, f"{OPT}/usr/share/mysql") + DATABASE_OPTIONS,
                      "services/local-database.service": LOCAL_DATABASE}
        else:
            files["profiles/php.profile"] = PROFILE.replace(" local-database", "")
        self.power_on(files | self.other_files, "--", "--profile=php")
        self.wait_ready()
        wait_for("it serves", self.serves)

    def serves(self) -> bool:
        """QEMU takes each connection, and ends it when there is nobody inside."""
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=60)
        try:
            connection.request("HEAD", "/")
            return connection.getresponse().status < 500
        except (OSError, http.client.HTTPException):
            return False
        finally:
            connection.close()

    def forget(self) -> None:
        """The disk is mounted anew, and PHP begins anew."""
        self.do("restart", "cachefiles", "--force")
        self.wait_ready()


class Demo(nodes.Cluster):
    def __init__(self, directory: str, app: str) -> None:
        super().__init__(directory, plain=True)
        self.app = app

    def begin(self) -> None:
        # The visitors come through this machine.
        os.environ["DEMO_OPTIONS"] = "trusted-proxy = 10.77.0.0/24"
        self.up_with(self.app)
        if self.app == "wordpress":  # the other machine has no scheduled tasks either
            for node in nodes.of_role("php"):
                self.do(node, "stop", "cron@wordpress.example")

    def forget(self, warm_up: bool) -> None:
        for node in nodes.of_role("php"):
            self.do(node, "stop", f"keep-warm@{self.app}.example")
            self.do(node, "stop", f"warm-up@{self.app}.example")
            self.do(node, "restart", f"share@{self.app}.example", "--force")
            if warm_up:
                self.do(node, "start", "--no-wait", f"warm-up@{self.app}.example")
        self.wait_ready(nodes.of_role("php"))


def pages(port: int, page: str, count: int, at_once: int = 1) -> Callable[[], object]:
    def ask() -> None:
        with concurrent.futures.ThreadPoolExecutor(at_once) as pool:
            list(pool.map(lambda number: get(port, page, number if at_once > 1 else 1), range(count)))
    return ask


def median_and_range(values: Sequence[float]) -> str:
    """By the sign test, which needs no law of the noise: each value is as likely above the true median as below."""
    ordered, count = sorted(values), len(values)
    outside = 0
    while sum(math.comb(count, below) for below in range(outside + 2)) <= 0.025 * 2 ** count:
        outside += 1
    return f"{statistics.median(ordered):.2f} ({ordered[outside]:.2f} to {ordered[-1 - outside]:.2f})"


def beside(demo: Demo, local: Local, page: str, count: int, cold: int) -> None:
    """Cold and warm, in turns."""
    sites: dict[str, tuple[Local | Demo, Machines]] = {
        "local": (local, Machines({"local": local.process.pid()})),
        "cluster": (demo, Machines({name: demo.state.process(name).pid() for name in nodes.NODES}))}
    found: dict[tuple[str, str], list[tuple[float, float]]] = {}

    def measure(kind: str, name: str, number: int) -> None:
        site, machines = sites[name]
        begun = time.monotonic()
        spent = sum(machines.during(pages(site.port, page, number)).values())
        found.setdefault((kind, name), []).append(((time.monotonic() - begun) / number, spent / number))

    for _, machines in sites.values():
        machines.learn_idle()
    for _ in range(cold):
        local.forget()
        measure("cold", "local", 1)
        for kind in ("cold", "warmed up"):
            demo.forget(warm_up=kind != "cold")
            measure(kind, "cluster", 1)
    found["warmed up", "local"] = found.get(("cold", "local"), [])
    for who in [who for who in cookies if who[1]]:
        del cookies[who]  # warm pages are for visitors who came after the restart
    for name, (site, _) in sites.items():
        pages(site.port, page, 8 * WORKERS, WORKERS)()  # every worker has compiled it
    for _ in range(count):
        for name in sites:
            measure("warm", name, 3)
    print(f"| {page} | local disk, s | cluster, s | times | its processor time, local | cluster | times |")
    print("|---|---|---|---|---|---|---|")
    for kind in ("cold", "warmed up", "warm") if cold else ("warm",):
        cells = [kind]
        for index in (0, 1):
            ones, others = ([spent[index] for spent in found[kind, name]] for name in ("local", "cluster"))
            cells += [f"{statistics.median(ones):.2f}", f"{statistics.median(others):.2f}",
                      median_and_range([other / one for one, other in zip(ones, others)])]
        print(f"| {' | '.join(cells)} |", flush=True)


def capacity(demo: Demo, names: Sequence[str], page: str, count: int) -> float:
    """Pages a second, if each machine had a processor of its own."""
    machines = Machines({name: demo.state.process(name).pid() for name in nodes.NODES if name in names})
    pages(demo.port, page, VISITORS, 2 * WORKERS)()  # each has a session
    machines.learn_idle()
    spent = machines.during(pages(demo.port, page, count, 2 * WORKERS))
    print(f"{', '.join(name for name in names if name.startswith('php'))}: processor seconds a page: "
          + ", ".join(f"{name} {seconds / count:.3f}" for name, seconds in spent.items()), flush=True)
    return count / max(spent.values())


def one_against_two(demo: Demo, page: str, count: int) -> None:
    both = capacity(demo, list(nodes.NODES), page, count)
    demo.demo("stop", "php2")
    wait_for("php1 alone", lambda: demo.members("web1")["php2"]["state"] in ("dead", "left"))
    one = capacity(demo, [name for name in nodes.NODES if name != "php2"], page, count // 2)
    print(f"pages a second, a processor for each machine: {one:.2f} with one PHP machine, {both:.2f} with two: {both / one:.2f} times", flush=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--count", type=int, default=40, help="rounds of warm pages, three of them each (40)")
    parser.add_argument("--cold", type=int, default=3, help="rounds of first pages, which take minutes each (3)")
    parser.add_argument("--app", choices=PAGES, default="dokuwiki", help="whose pages (dokuwiki)")
    options = parser.parse_args()
    directory = tempfile.mkdtemp(prefix="bench-site-")
    demo, local = Demo(directory, options.app), None
    try:
        print(f"load of this machine before: {os.getloadavg()[0]:.1f} on {os.cpu_count()} processors", flush=True)
        demo.begin()
        share = application.share_of(application.place(options.app), nodes.BUILD, print)
        local = Local(directory, demo.image("php"), share)
        local.begin()
        secret = secrets.token_urlsafe(9)
        if share.installer:
            application.install(share.installer, local.port, f"127.0.0.1:{local.port}", secret)
        if options.app == "wordpress":
            log_in(local.port, secret)
            log_in(demo.port, demo.password())
        for page in PAGES[options.app]:
            beside(demo, local, page, options.count, options.cold)
        local.kill()
        if options.app == "dokuwiki":
            one_against_two(demo, page, max(5 * options.count, 4 * WORKERS))
    finally:
        if local:
            local.kill()
        demo.reset()
        shutil.rmtree(directory, ignore_errors=True)


if __name__ == "__main__":
    main()
