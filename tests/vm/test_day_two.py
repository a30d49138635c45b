"""WordPress is backed up, vandalised, restored, and rebuilt on empty machines. Then a hacked neighbour is cleaned.

All is done by the commands of the manual. The tests are one story, in order.
"""

import concurrent.futures
import contextlib
import json
import os
import pathlib
import re
import socket
import statistics
import subprocess
import time
import urllib.parse

import pytest

import peers
import runbook
from blog import Blogger
from cloud import BOOT_S, OPERATOR, Cloud, address_of, host_key, run
from hosting import CREATE, SECRET, SITE, Hosting, get
from nodes import BUILD, TOP, recipe, wait_for
from wiki import picture

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="only root makes network namespaces")

NUMBERS = {"data1": 11, "data2": 13, "php1": 15, "php2": 17, "web1": 19, "web2": 12}
WEB, REPOSITORY = address_of(NUMBERS["web1"]), f"rest:http://{OPERATOR}:8000/hosting"
TEXT, PICTURE = "Twelve boxes.", picture(200)
QUOTA_MIB = 80
# No test needs these, and they are half of the release's files.
UNUSED = ("*.js", "*.css", "*.woff2", "*.webp", "*.svg", "*.png", "*.gif", "*.scss")


class DayTwo(Hosting):
    def create(self, *options):
        """On machines that have booted the disk images."""
        self.servers = {name: self.cloud.rent(number, self.cloud.folder / f"images/{name[:-1]}/disk.raw", memory_mib=512 if "web" in name else 1024)
                        for name, number in NUMBERS.items()}
        self.cloud.use_key("hosting", self.cloud.folder / "key")
        for server in self.servers.values():
            server.host_key(7922)
        print(self.cloud.supervisor(*CREATE, "--yes", *options).stderr)

    def page(self, path):
        return get(WEB, path, site=WEB)

    def log_in(self):
        author = Blogger(f"http://{WEB}/", 600)
        author.log_in(recipe.application.USER, SECRET)
        return author

    def shows_the_post(self):
        wait_for("the post", lambda: TEXT in self.page("/first/")[1] or time.sleep(1), BOOT_S)
        assert self.log_in().ask(self.picture) == (200, PICTURE)

    def put(self, files):
        for name, text in files.items():
            run("install", "-Dm644", "/dev/stdin", self.cloud.folder / "put/wordpress" / name, input=text)
        self.do("fill", SITE, "put", "--replace")
        run("rm", "-r", self.cloud.folder / "put")

    def shell(self, commands):
        cloud = self.cloud
        environment = cloud.environment | {"PATH": f"{cloud.program.parent}:{cloud.environment['PATH']}"}
        return run("bash", "-euo", "pipefail", "-c", commands, cwd=cloud.folder, env=environment, input="")


def query(expression):
    return json.loads(get("127.0.0.1", f"/api/v1/query?query={urllib.parse.quote(expression)}", 9090)[1])["data"]["result"]


@pytest.fixture(scope="module")
def hosting(tmp_path_factory):
    cloud = Cloud(folder := tmp_path_factory.mktemp("day-two"))
    run("ssh-keygen", "-qt", "ed25519", "-N", "", "-C", "laptop", "-f", folder / "key")
    (folder / "seed").write_text(admin := f"operator-key = admin {(folder / 'key.pub').read_text()}")
    for role, *options in (("data", "--with", "mariadb", "restic"), ("php",), ("web",)):
        cloud.bake(f"images/{role}", role, "--seed", "seed", *options)
    machines = "".join(f"{name[:-1]} = {address_of(number)}\n" for name, number in NUMBERS.items())
    (folder / "hosting.conf").write_text(f"cluster = hosting\nsite = {SITE}\n{admin}{machines}")
    story = DayTwo(cloud)
    story.wordpress = recipe.application.share_of(recipe.application.place("wordpress"), BUILD, print)
    rest = peers.rest_server(folder / "rest", f"{OPERATOR}:8000", "--append-only")
    with cloud.open(), peers.running(rest) as story.rest, peers.mail_server(OPERATOR) as story.mail:
        yield story


def test_wordpress_gets_a_post_with_a_picture(hosting):
    folder = hosting.cloud.folder
    hosting.create()
    keys = f"names = {WEB}\nroot = /wordpress\nphp = max_execution_time=600\nssh-key = {(folder / 'key.pub').read_text()}"
    hosting.do("apply", "-", "--yes", input=hosting.do("config").stdout.replace("quota = 5G", f"quota = {QUOTA_MIB}M") + keys)
    run("tar", "-cf", folder / "site.tar", *(f"--exclude={pattern}" for pattern in UNUSED), "-C", hosting.wordpress.folder, ".")
    hosting.do("fill", SITE, "site.tar")
    hosting.wait_whole()
    recipe.application.install(hosting.wordpress.installer, 80, WEB, SECRET, WEB)
    author = hosting.log_in()
    author.choose_permalinks()
    hosting.picture = author.publish("first", TEXT, PICTURE)[1]
    hosting.put({"about.html": "ours"})


def test_a_backup_continues_when_its_node_dies_and_a_person_is_told_once(hosting):
    with socket.create_server((OPERATOR, 6667)):  # a site that has never connected out lacks one of the metrics
        hosting.put({"out.php": f"<?php echo (int)(bool)fsockopen('{OPERATOR}', 6667);"})
        wait_for("an outgoing connection", lambda: hosting.page("/out.php") == (200, "1"))
    for name in ("data1", "data2"):
        hosting.do("--node", name, "machine", "secrets", "-", input=hosting.do("--node", name, "machine", "secrets").stdout + peers.SECRETS)
    hosting.do("apply", "-", "--yes", input=f"mail-relay = {OPERATOR}\nnotify = ops@example.org\nmetrics-from = {OPERATOR}\n"
               f"backup = {REPOSITORY}\nbackup-keep = all\n{hosting.do('config').stdout}")
    prometheus = peers.prometheus(hosting.cloud.folder, "127.0.0.1:9090", [f"{address_of(number)}:9746" for number in NUMBERS.values()])
    with peers.running(prometheus), status_page(hosting) as page:
        active = next(lease["holder"] for lease in json.loads(hosting.do("lease", "--json").stdout) if lease["name"] == "db")
        wait_for("the status page", lambda: "No problems" in page())
        (hosting.cloud.folder / "well.html").write_text(page())
        wait_for("the site's backup", lambda: f"active: {SITE}" in hosting.do("--node", active, "status", "backup").stdout, BOOT_S)
        repository = hosting.cloud.folder / f"rest/hosting/site-{SITE}"
        wait_for("its restic", lambda: any(repository.glob("locks/*")), BOOT_S)
        hosting.servers[active].cut_power()
        assert not any((repository / "snapshots").iterdir())
        wait_for("the picture", lambda: f"id='node-{active}' class='node bad'" in page())
        wait_for("the alert", lambda: query(f'ALERTS{{alertname="NodeDead",alertstate="firing",member="{active}"}}'))
        (hosting.cloud.folder / "down.html").write_text(page())
        wait_for("the backup", lambda: query("supervisor_site_backup_timestamp_seconds > 0") or time.sleep(2), BOOT_S)
        names = set(re.findall(r'\{"(\w+)", "(?:gauge|counter)"', pathlib.Path(TOP, "services/operation/monitor/catalog.c").read_text()))
        assert [name for name in names - {"alarm"} if not query(f"supervisor_{name}")] == []
    hosting.servers[active].start()
    hosting.wait_whole()
    wait_for("the second mail", lambda: len(hosting.mail) > 1)
    assert hosting.mail.subjects == [f"[hosting] {word}: {active} is out of service" for word in ("PROBLEM", "RESOLVED")]
    print(hosting.mail[0], events := hosting.do("--node", active, "events", "--since=1d").stdout)
    for event in (f"{active} is dead", f"s after {active} was declared dead", f"{active} +command +laptop .* succeeded: machine secrets"):
        assert re.search(event, events)


@contextlib.contextmanager
def status_page(hosting):
    cloud = hosting.cloud
    with subprocess.Popen([cloud.program, "-H", "hosting", "dashboard"], env=cloud.environment, stdout=subprocess.PIPE, text=True) as client:
        try:
            url = urllib.parse.urlsplit(client.stdout.readline().strip())
            assert get(url.hostname, "/", url.port)[0] == 404
            yield lambda: get(url.hostname, url.path, url.port)[1]
        finally:
            client.terminate()


def test_a_vandalised_site_at_its_quota_is_restored_and_no_client_sees_a_mixture(hosting):
    def serves(path, text):
        return wait_for(path, lambda: hosting.page(path) == (200, text))

    # The database and the files are on different nodes, so the restore recalls no NFS delegation.
    for address, node in (("nfs-a", "data1"), ("db", "data2")):
        hosting.do("lease", "move", address, node, code=None)
    hosting.put({"about.html": "theirs", "shell.php": """<?php require 'wp-load.php'; $wpdb->query('DELETE FROM wp_posts');
        $wpdb->query("UPDATE wp_users SET user_pass = ''"); array_map('unlink', glob('wp-content/uploads/*/*/*'));
        echo 'done';""",
                 # One MiB a request: on a slow host, no client waits for the whole quota.
                 "fill.php": "<?php echo @file_put_contents('junk' . count(glob('junk*')), str_repeat('x', 1 << 20)) === 1 << 20 ? '' : 'full';"})
    serves("/shell.php", "done")
    wait_for("the quota", lambda: hosting.page("/fill.php") == (200, "full"), BOOT_S)
    serves("/about.html", "theirs")
    assert hosting.page("/first/")[0] == 404
    seen = []
    with concurrent.futures.ThreadPoolExecutor() as pool:
        restore = pool.submit(hosting.do, "restore", SITE, "--yes")
        while not restore.done():
            status, body = hosting.page("/about.html")
            seen.append(body if status == 200 else str(status))
            time.sleep(1)
        print(restore.result().stderr, f"{seen.count('503')} of {len(seen)} requests, one a second, got 503")
    assert re.fullmatch("(theirs)+(503)+(ours)*", "".join(seen))
    serves("/about.html", "ours")
    hosting.shows_the_post()
    assert hosting.page("/shell.php")[0] == hosting.page("/junk0")[0] == 404
    hosting.log_in().publish("second", "There is room again.", PICTURE)


def test_pages_are_served_during_a_backup(hosting, measured):
    """After the restore, restic reads each file again."""
    def page_s():
        begun = time.monotonic()
        assert TEXT in hosting.page("/first/")[1]
        return time.monotonic() - begun

    idle = [page_s() for _ in range(12)][2:]
    with concurrent.futures.ThreadPoolExecutor() as pool:
        backup = pool.submit(hosting.do, "backup", "now", SITE)
        busy = [page_s() for _ in iter(backup.done, True)]
        backup.result()
    idle += [page_s() for _ in range(10)]
    measured(f"median page, s: without a backup, during it ({len(busy)} pages)", [round(statistics.median(one), 2) for one in (idle, busy)])


def test_the_backup_is_restored_on_trial(hosting):
    assert f"{SITE}: proved" in hosting.do("backup", "prove", SITE).stdout


def test_all_disks_are_lost_and_the_repository_and_its_password_bring_the_cluster_back(hosting):
    def keys():
        shown = run("openssl", "s_client", "-connect", f"{WEB}:443", "-servername", SITE, input="")
        return run("openssl", "x509", input=shown), host_key(WEB, 22), hosting.do("database", "access", SITE).stdout

    before = keys()
    for server in hosting.servers.values():
        server.discard()
    run("rm", "-r", hosting.cloud.folder / "supervisor/clusters")
    hosting.cloud.environment |= peers.RESTIC_ENVIRONMENT | {"RESTIC_PASSWORD": "wrong"}
    assert "nothing was changed" in hosting.cloud.supervisor(*CREATE, "--yes", "--restore", REPOSITORY, code=1).stderr
    hosting.cloud.environment |= peers.RESTIC_ENVIRONMENT
    hosting.create("--restore", REPOSITORY)
    hosting.shows_the_post()
    assert keys() == before
    assert "notify = ops@example.org" in hosting.do("config").stdout
    hosting.do("notify", "test")


def test_the_commands_of_the_manual_clean_a_hacked_site(hosting):
    """The relay is down, so the spam waits in the queue."""
    hosting.do("apply", "-", "--yes", input=hosting.do("config").stdout.replace(f"mail-relay = {OPERATOR}", f"mail-relay = {OPERATOR}:2526"))
    hosting.do("site", "add", runbook.SITE, "database=yes", f"quota={QUOTA_MIB}M", "--yes")
    runbook.Runbook(hosting.cloud.folder, hosting.shell, lambda path: get(WEB, path, site=runbook.SITE), OPERATOR).follow()


def test_a_site_sees_its_quota_and_cannot_lock_the_operator_out(hosting):
    site, folder = runbook.SITE, hosting.cloud.folder

    def php(code):
        return hosting.do("run", site, "--", "php", "-r", code).stdout

    php("file_put_contents('archive', str_repeat('x', 2 << 20));")  # the NFS client rounds up to whole MiB
    assert php("echo disk_total_space('.') >> 20, ' ', disk_free_space('.') >> 20;") == f"{QUOTA_MIB} {QUOTA_MIB - 2}"
    (folder / "more").mkdir()
    (folder / "more/lock.php").write_text("<?php echo (int)chmod(__DIR__, 0);")
    hosting.do("fill", site, "more")
    wait_for("a page that locks all out", lambda: get(WEB, "/lock.php", site=site) == (200, "1") or time.sleep(1), BOOT_S)
    wait_for("`run` repairs it", lambda: php("echo 1;") == "1" and hosting.do("files", "list", site).stdout.split()[2] == "0750", BOOT_S)
    wait_for("the shop", lambda: get(WEB, "/", site=site) == (200, "users: 0") or time.sleep(1), BOOT_S)
