"""A copy is not the live site. An imported shop billed its customers beside the old host, and a clone charged them with the live key.

The cluster has a plain network, and no `acme`. Its resolver never forgets a record; the zones' own server has the new ones.
"""

import contextlib
import fcntl
import http.server
import json
import os
import socket
import subprocess
import threading

import pytest

import cpanel
import zone
from installed_cluster import Installed
from process_cluster import OUTSIDE, peers, pytestmark  # noqa: F401
from supervised import wait_for

ZONE_SERVER, OLD_HOST = "203.0.113.53", "203.0.113.80"
RESOLVER = 'r=.$(realpath -m /etc/resolv.conf); [ -e $r ] || install -D /dev/null $r; mount --bind "$top/resolv.conf" $r\n'
EVENT = "CREATE EVENT bill ON SCHEDULE EVERY 1 SECOND DO INSERT INTO invoices VALUES (1)"
# The pause gives an event the time to run during the load.
DUMP = f"""-- MySQL dump 10.13
DROP TABLE IF EXISTS invoices; CREATE TABLE invoices (n int);
DROP EVENT IF EXISTS bill;
{EVENT.replace("CREATE", "/*!50106 CREATE*/ /*!50117 DEFINER=`shop_db`@`localhost`*/")};
DO SLEEP(3);
-- Dump completed
"""
CONNECT = "<?php $db = new mysqli(getenv('DB_HOST'), getenv('DB_USER'), getenv('DB_PASSWORD'), getenv('DB_NAME'));"
REACH = f"""<?php echo json_encode(array_keys(array_filter([
    'web' => @fsockopen('{OLD_HOST}', 80), 'mapped' => @fsockopen('[::ffff:{OLD_HOST}]', 80), 'mysql' => @fsockopen('{OLD_HOST}', 3306),
    'udp' => @fsockopen('udp://{OLD_HOST}', 443), 'relay' => @fsockopen('{OUTSIDE}', 25), 'resolver' => @fsockopen('udp://{OUTSIDE}', 53)])));"""
EVERYTHING = ["web", "mapped", "mysql", "udp", "relay", "resolver"]


class Hosting(Installed):
    ROLES = {"data1": "data", "php1": "php", "web1": "web"}
    LEASES = {"db": ("data", "data1"), "nfs": ("data", "data1")}

    def services(self, node):
        return super().services(node) | {"more": "kind = group\n" + "wants = mail\n" * (node.role == "data")}

    def says(self, words, code=0):
        return self.type(f"supervisor -H hosting {words}", code)

    def add(self, site, *keys):
        self.says(f"site add {site} database=yes quota= workers=2 {' '.join(keys)} --yes")

    def sql(self, text):
        words = ["mariadb", "--no-defaults", "--skip-ssl", "--socket=/run/mariadb.sock", "-Ne", text]
        return subprocess.check_output(self.inside("data1", *words), text=True).split()

    def page(self, site, path):
        return wait_for(f"{site}{path}", lambda: (found := self.get(site, path))[0] == 200 and found)[1]

    def reaches(self, site):
        return json.loads(self.page(site, "/reach.php"))

    def imports(self, site, files, *words, code=0):
        user = site.partition(".")[0]
        archive = cpanel.pack(self.home / f"cpmove-{user}.tar.gz", cpanel.settings(user, site) | {"homedir/public_html/index.php": "front"} | files)
        return self.says(f"site import {archive} workers=2 quota= {' '.join(words)} --yes", code)

    def is_arriving(self, site):
        return next(row["arriving"] for row in self.ask("data1", "site", "list")["sites"] if row["site"] == site)

    def leads(self, site, name):
        return next(host["leads"] for host in self.ask("data1", "certificate", "show", site)[0]["hosts"] if host["name"] == name)

    def alarms(self):
        return {alarm["site"]: alarm["kind"] for alarm in self.nodes["data1"].supervised.status("arrivals")["alarms"]}


@contextlib.contextmanager
def old_host():
    with http.server.HTTPServer((OLD_HOST, 80), http.server.SimpleHTTPRequestHandler) as server, socket.create_server((OLD_HOST, 3306), backlog=999):
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield
        finally:
            server.shutdown()


@pytest.fixture(scope="module")
def h(tmp_path_factory):
    with Hosting(tmp_path_factory.mktemp("operator")) as h, contextlib.ExitStack() as stack:
        h.options += f"\nnameserver = {OUTSIDE}\nmail-relay = {OUTSIDE}:25\n"
        (h.directory / "resolv.conf").write_text(f"nameserver {OUTSIDE}\n")
        h.wrap[2] = h.wrap[2].replace("pivot_root", RESOLVER + "pivot_root")
        h.network.in_namespace(h.network.hub, *(f"address add {address}/32 dev lo" for address in (ZONE_SERVER, OLD_HOST)))
        h.names = {}
        stack.enter_context(zone.serving(OUTSIDE, {"ns.example": ZONE_SERVER, "shop.example": OLD_HOST, "blog.firm.example": OLD_HOST}))
        stack.enter_context(zone.serving(ZONE_SERVER, h.names))
        stack.enter_context(old_host())
        h.mailbox = stack.enter_context(peers.mail_server(OUTSIDE))
        h.start()
        mark = stack.enter_context(open(f"{h.nodes['data1'].supervised.run}/cluster/serving@nfs", "w", buffering=1))
        mark.write("1\n")
        fcntl.lockf(mark, fcntl.LOCK_EX)  # as its NFS server would
        for name in ("data1", "php1"):
            h.network.in_namespace(h.network.name(h.nodes[name].index), f"route add 203.0.113.0/24 via {OUTSIDE}")
        h.wait_ready()
        wait_for("the leases", lambda: all(lease["holder"] for lease in h.ask("data1", "lease")))
        h.connect()
        h.add_addresses()
        yield h


def test_an_imported_site_does_nothing_until_its_own_name_leads_here(h):
    site, trial = "shop.example", "shop.trial.hoster.example"
    h.names |= {site: OLD_HOST, trial: h.address("web1")}
    files = {"homedir/public_html/reach.php": REACH, "homedir/public_html/order.php": "<?php mail('ann@example.net', $_GET['n'], 'text');",
             "cron/shop": "* * * * * true\n", "mysql.sql": cpanel.grants("shop_db", "old"), "mysql/shop_db.create": "", "mysql/shop_db.sql": DUMP}
    command = f"site set {site} arriving=no"
    assert command in h.imports(site, files, f"names={trial}") and command in h.says(f"site show {site}")
    assert h.sql("SELECT COUNT(*) FROM shop_db.invoices") == ["0"]
    h.imports(site, files | {"homedir/public_html/index.php": "new"}, f"names={trial}", "--replace")
    assert h.reaches(site) == ["resolver"]
    h.page(site, "/order.php?n=test")
    [message] = (h.data / site / ".mail").iterdir()
    os.utime(message, (message.stat().st_mtime - 600,) * 2)
    h.page(site, "/order.php?n=real")
    wait_for("the checks", lambda: (h.leads(site, site), h.leads(site, trial)) == ("elsewhere", "here"))
    wait_for("the old message is held", lambda: list((h.data / site / ".mail").glob("*.held")), 180)
    assert h.is_arriving(site) and not h.mailbox and not h.alarms() and h.sql("SELECT COUNT(*) FROM shop_db.invoices") == ["0"]
    assert f"cron@{site}" not in h.do("php1", "status").stdout
    php = h.nodes["php1"].supervised.status(f"php-cgi@{site}")["pid"]

    h.names[site] = f"{h.address('web1')} {OLD_HOST}"  # a forgotten record
    wait_for("it is live", lambda: not h.is_arriving(site), 180)
    wait_for("its connections", lambda: h.reaches(site) == EVERYTHING)
    assert h.nodes["php1"].supervised.status(f"php-cgi@{site}")["pid"] == php
    wait_for("its tasks", lambda: f"cron@{site}" in h.do("php1", "status").stdout)
    wait_for("its event", lambda: h.sql("SELECT COUNT(*) FROM shop_db.invoices") != ["0"])
    assert wait_for("the order", lambda: h.mailbox.subjects, 180) == ["real"]

    assert "--force overwrites" in h.imports(site, files, "--replace", code=1) and h.page(site, "/") == "new"
    h.says(f"site set {site} arriving=yes --yes", code=1)
    h.imports(site, files, "--replace", "--force")
    assert not h.is_arriving(site) and (h.data / site / "public_html/index.php").read_text() == "front"


def test_a_subdomain_counts_only_if_it_has_led_to_the_old_host(h):
    moved, trial = "blog.firm.example", "demo.hoster.example"
    h.names |= {moved: OLD_HOST, trial: h.address("web1")}
    h.imports(moved, {})
    h.imports(trial, {})
    wait_for("the checks", lambda: h.leads(moved, moved) == "elsewhere" and h.alarms() == {trial: "arriving/trial"})
    h.do("data1", "restart", "certificates")
    h.names[moved] = h.address("web1")
    wait_for("it is live", lambda: not h.is_arriving(moved), 180)
    assert h.is_arriving(trial)
    h.says(f"site set {trial} arriving=no --yes")
    wait_for("the end of the alarm", lambda: not h.alarms())


def test_a_clone_reaches_only_its_database_until_it_is_allowed_more(h):
    site, clone = "store.example", "test.store.example"
    h.add(site, "outgoing=80")
    h.put(site, {"reach.php": REACH, "db.php": CONNECT + "echo 'connected';"})
    assert h.reaches(site) == ["web", "mapped", "resolver"]
    h.says(f"site clone {site} {clone} --yes")
    assert f"site set {clone} outgoing=all" in h.messages
    assert h.reaches(clone) == ["resolver"] and h.page(clone, "/db.php") == "connected"
    assert json.loads(h.says(f"run {clone} php reach.php")) == ["resolver"]
    h.says(f"site set {clone} outgoing=all --yes")
    wait_for("its connections", lambda: h.reaches(clone) == EVERYTHING)


@pytest.mark.parametrize("site, change", [("gone.example", "remove {}"), ("plain.example", "set {} database=")])
def test_the_events_end_with_the_site_or_its_database(h, site, change):
    name = site.replace(".", "_")

    def rows(database):
        return int(h.sql(f"SELECT COUNT(*) FROM {database}.invoices")[0])

    h.add(site)
    h.put(site, {"setup.php": CONNECT + f"$db->query('CREATE TABLE invoices (n int)'); $db->query('{EVENT}');"})
    h.page(site, "/setup.php")
    wait_for("its event", lambda: rows(name))
    h.says(f"site {change.format(site)} --yes")
    wait_for("the loss of EVENT", lambda: h.sql(f"SELECT Event_priv FROM mysql.db WHERE User = '{name}'") == ["N"])
    before = rows(name)
    h.sql("DO SLEEP(3)")
    assert rows(name) <= before + 1, "one may have been running"


def test_only_its_own_option_gives_a_site_the_data_of_a_removed_one(h):
    first = "trial.hoster.example"
    h.add(first, "databases=patients")
    wait_for("its extra database", lambda: "patients" in h.sql("SHOW DATABASES"))
    h.put(first, {"letter.txt": "a letter"})
    h.says(f"site rename {first} clinic.example --yes")
    h.says("site remove clinic.example --yes")
    before = h.says("config")
    (h.home / "added.conf").write_text(f"{before}[site {first}]\naddress = nfs\nuser = 3000\n")
    for words in (f"site add {first}", f"site add other.example short-name={first}", "apply added.conf"):
        h.says(f"{words} --yes --force", code=1)
        assert f"site purge {first}" in h.messages and h.says("config") == before
    h.says("site add other.example databases=patients --yes", code=1)
    assert "site purge" in h.messages and h.says("config") == before
    h.add(first, "databases=patients", "--old-data")
    assert h.page(first, "/letter.txt") == "a letter"
    h.change(rf"\[site {first}\][^[]*", "")
    h.do("data1", "apply", "--back", "--yes")
    assert h.page(first, "/letter.txt") == "a letter"
