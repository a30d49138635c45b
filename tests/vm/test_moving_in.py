"""A provider imports the customers of a plain Debian server into a new cluster, and edits nothing. Then machines die, and a site is restored."""

import json
import os
import pathlib
import socket
import statistics
import subprocess
import time

import pytest

import customers
import full
import old_server
import peers
from nodes import BUILD, UP_S, of_role, own_machines, recipe, wait_for
from outside_world import OUTSIDE, free_port, lead

LINKS = 5
TOOLS = """set -e; cd /home/ann; export MYSQL_PWD='%s'
for host in localhost 127.0.0.1; do mysql --no-defaults --host=$host -u ann_wp -Nse 'SELECT COUNT(*) FROM wp_blogs' ann_wp; done
mysqldump -u ann_wp ann_wp wp_blogs | grep -c /second/
[ -f .sessions/sess_$(php -dsession.save_path=/var/cpanel/php/sessions/ea-php82 -r 'session_start(); echo session_id();') ]
[ -f .sessions/sess_$(/opt/alt/php81/usr/bin/php -dsession.save_path=/opt/alt/php81/var/lib/php/session -r 'session_start(); echo session_id();') ]"""
EXTENSIONS = """<?php $picture = new Imagick(); $picture->newImage(8, 8, 'red');
foreach (['png', 'jpeg', 'webp'] as $format)
    { $picture->setImageFormat($format); echo getimagesizefromstring($picture->getImageBlob())['mime'], ' '; }
echo gmp_pow(2, 70), ' ', (new SoapVar(1, XSD_INT))->enc_value;"""


class Provider:
    def __init__(self, cluster, crawled, archives):
        self.cluster, self.crawled, self.archives, self.written = cluster, crawled, archives, []

    def do(self, *words):
        return self.cluster.demo("client", *map(str, words), timeout=full.LONG_S).stdout

    def change(self, old, new):
        self.cluster.apply(self.do("config").replace(old, new, 1))

    def connect(self):
        return socket.create_connection(("127.0.0.1", self.cluster.port))

    def wait_served(self):
        def serves(application):
            try:
                return self.cluster.get("/", application.domain, 120)[0] == application.public[""] or time.sleep(2)
            except OSError:
                return time.sleep(2)
        for application in customers.APPLICATIONS:
            wait_for(application.domain, lambda: serves(application), 900)

    def write(self, word):
        return [(application, application.write(application.browser(self.connect), word), word) for application in customers.APPLICATIONS]

    def has(self, application, path, word):
        browser = application.browser(self.connect)
        if isinstance(application, customers.Kanboard):
            application.log_in(browser)
        status, body = browser.ask(path)
        return status == 200 and word.encode() in body and b"This topic does not exist" not in body  # DokuWiki has no 404


@pytest.fixture(scope="module")
def provider(tmp_path_factory):
    folder, port = tmp_path_factory.mktemp("old"), free_port()
    with old_server.running(folder) as old:
        crawled, archives = customers.set_up(old, LINKS), list(map(old.archive, old.domains))
    lead(f"{folder}/rest.socket", port)
    environment = {"DEMO_HOLD": "60s", "DEMO_DATA_MEMORY": "1024", "DEMO_LARGE_PHP": "yes", "DEMO_RESTIC": "yes", "DEMO_FAILBACK": "no",
                   "DEMO_SERVICES": f"{OUTSIDE}:8000={folder}/rest.socket"}
    with own_machines("moving-in", environment) as cluster, peers.running(peers.rest_server(folder / "rest", f"127.0.0.1:{port}")):
        cluster.make_site(a={"extensions.php": EXTENSIONS}, b={"extensions.php": EXTENSIONS})
        cluster.state.make()
        recipe.Cluster(cluster.state, BUILD, cluster.site, None).keys()
        for node in of_role("data"):
            subprocess.run(["truncate", "-s", "2G", os.path.join(cluster.state.disks, f"{node}-data.raw")], check=True)
            with open(pathlib.Path(cluster.state.cluster, f"{node}.conf"), "a") as file:
                file.write(peers.SECRETS)
        cluster.up("--database")
        cluster.favour_data()
        yield Provider(cluster, crawled, archives)


def test_one_command_imports_all(provider):
    reports = json.loads(provider.do("site", "import", *provider.archives, "php=max_execution_time=600", "--yes", "--json"))
    print(reports)
    assert not [error for report in reports for error in report["php_errors"]]


def test_a_crawl_finds_what_the_old_server_had(provider):
    assert not (different := customers.differences(provider.crawled, customers.crawl(provider.connect, LINKS))), different


def test_scripts_find_their_database_and_cpanels_session_folder(provider):
    assert provider.do("run", "blog.example", "--", "sh", "-c", TOOLS % old_server.PASSWORD).split() == ["2", "2", "1"]


def test_both_php_versions_have_the_extensions_of_shops(provider):
    assert provider.cluster.get("/extensions.php")[0] == 500
    provider.cluster.apply(provider.do("config").replace(".example]\n", ".example]\nphp-extensions = imagick soap gmp\n", 2))
    for site in ("a.example", "b.example"):
        wait_for(site, lambda: provider.cluster.get("/extensions.php", site) == (200, f"image/png image/jpeg image/webp {2**70} 1") or time.sleep(2))


def test_a_missing_htaccess_costs_no_request(provider, measured):
    """Five folders on this path have none."""
    cluster, path = provider.cluster, "/wp-includes/js/jquery/ui/core.min.js"

    def asked():
        return sum(cluster.asked(node, "(?:LOOKUP|OPEN|OPEN_NOATTR|GETATTR|ACCESS)", "blog.example") for node in of_role("php"))

    def seconds(site, path):
        begun = time.monotonic()
        assert cluster.get(path, site)[0] == 200
        return time.monotonic() - begun

    provider.do("site", "set", "b.example", "htaccess=no", "--yes")
    seconds("blog.example", path)
    before = asked()
    for _ in range(50):
        seconds("blog.example", path)
    measured("NFS requests for 50 requests to Apache", count := asked() - before)
    assert before and count < 50
    for site, name in (("b.example", "small.php"), ("blog.example", "public_html/small.php")):
        provider.do("run", site, "--", "php", "-r", f"file_put_contents('{name}', '<?php echo 1;');")
    rounds = [(seconds("b.example", "/small.php"), seconds("blog.example", "/small.php"), seconds("blog.example", "/")) for _ in range(15)]
    measured("an empty page without Apache, with it, and WordPress with it, s", [round(statistics.median(times), 3) for times in zip(*rounds)])


def test_they_survive_a_power_cut_of_each_role(provider):
    cluster = provider.cluster
    provider.written += provider.write("before")
    holders = {lease["name"]: lease["holder"] for lease in json.loads(cluster.do("php2", "lease", "--json"))}
    for node in (holders["web"], "php1", holders["db"]):
        cluster.demo("kill", node)
        provider.wait_served()
        assert all(provider.has(*written) for written in provider.written)
        cluster.demo("start", node)
        cluster.wait_ready([node], UP_S)


def test_a_restore_brings_back_their_backup(provider):
    sites = [site["site"] for site in json.loads(provider.do("site", "list", "--json"))["sites"][2:]]
    provider.change("\ncluster =", f"\nbackup = rest:http://{OUTSIDE}:8000/hosting\ncluster =")
    for node in ("web1", "php1"):  # the data nodes need the host's processors
        provider.cluster.demo("kill", node)
    wait_for("the first backups", lambda: time.sleep(15) or all(job["last_good"] for job in json.loads(provider.do("backup", "list", "--json"))
                                                                if job["site"] in sites), full.LONG_S)
    spam = provider.write("spam")
    assert all(provider.has(*written) for written in spam)
    for site in sites:
        provider.do("restore", site, "--yes")
    provider.wait_served()
    assert all(provider.has(*written) for written in provider.written) and not any(provider.has(*written) for written in spam)
