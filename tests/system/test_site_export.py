"""`site export`, and `site import` of its archive into a cluster with another key. A site could not leave."""

import json
import os
import re
import shutil
import stat
import subprocess
import threading

import pytest

import cpanel
from installation_plan import client  # noqa: F401
from process_cluster import pytestmark  # noqa: F401
from supervised import wait_for
from two_clusters import two_clusters

SITE = "shop.example"
KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI" + "A" * 43
KEYS = ["root = /public", "names = store.example", "closed = /private", "header = X-Own: yes", "old-path = /home/shop", "shell = yes",
        'cron = @daily echo "a # b"', f"ssh-key = {KEY} laptop", "databases = shop_a shop_b", f"database-user = shop_old {cpanel.hashed('old')}"]
PAGE = """<?php $main = new mysqli('%(host)s', '%(user)s', '%(password)s', '%(name)s');
$extra = new mysqli('localhost', 'shop_old', 'old', 'shop_a');
echo implode(' ', [...$main->query('SELECT a, @@character_set_database FROM t')->fetch_row(), ...$extra->query('SELECT * FROM v')->fetch_row()]);"""
SOCKET = "/run/mariadb.sock"
ODD = "public/-caf\udce9 \\n\n%41"


@pytest.fixture(scope="module")
def pair(tmp_path_factory):
    with two_clusters(tmp_path_factory.mktemp("operator")) as (one, two):
        one.do("data1", "site", "add", SITE, "quota=", "rewrite=", "memory=200M", "workers=2", "database=yes", "--yes")
        one.change(rf"\[site {SITE}\]", "\n".join([r"\g<0>", *KEYS]))
        for name, sql in {"": "ALTER DATABASE CHARACTER SET latin1; CREATE TABLE t SELECT 'Müller' AS a;",
                          "/shop_b": "CREATE TABLE t SELECT 'extra';", "/shop_a": "CREATE VIEW v AS SELECT * FROM shop_b.t;"}.items():
            one.type(f'echo "SET NAMES utf8mb4; {sql}" | supervisor -H one database load {SITE}{name} --force')
        one.put(SITE, {"public/index.php": PAGE % one.ask("data1", "database", "access", SITE), "public/private/x": "", ODD: "odd", "notes": "text",
                       ".logs/old": "", "x" * 200: ""})
        (one.data / SITE / "public/soft.txt").symlink_to("/home/shop/notes")
        os.link(one.data / SITE / "notes", one.data / SITE / "public/hard.txt")
        one.type(f"openssl req -x509 -newkey rsa:2048 -nodes -subj /CN={SITE} -addext subjectAltName=DNS:{SITE} -keyout - -days 60 >own.pem; "
                 f"supervisor -H one certificate put {SITE} own.pem; supervisor -H one site export Shop.Example. >shop.tgz")
        yield one, two


def imports(two, *words, code=0):
    return json.loads(two.type(f"supervisor -H two site import {' '.join(words)} quota= --yes --json", code))


def test_tar_and_mariadb_alone_read_an_export(pair):
    one, _ = pair
    one.type("tar -xf shop.tgz")
    top = one.home / f"{SITE}.export"
    assert sorted(os.listdir(top)) == ["certificate.pem", "database.sql", "databases", "export.json", "files", "site.conf"]
    assert (top / "files" / ODD).read_text() == "odd" and not (top / "files/.logs").exists()
    assert (top / "certificate.pem").read_text() == (one.home / "own.pem").read_text()
    assert not re.search("(?m)^(user|address) ", (top / "site.conf").read_text())
    sql = f"CREATE DATABASE plain; USE plain;\n{(top / 'database.sql').read_text()}SET NAMES utf8mb4; SELECT a FROM t; DROP DATABASE plain;"
    holder = next(lease["holder"] for lease in one.ask("data1", "lease") if lease["name"] == "db")
    done = subprocess.run(one.inside(holder, "mariadb", "--skip-ssl", "-NS", SOCKET), input=sql, capture_output=True, text=True, check=False)
    assert done.stdout == "Müller\n", holder + done.stderr
    print(holder)


def test_an_edited_export_gets_nothing_of_the_cluster(pair):
    one, two = pair
    edits = {"echo 'names = example.org' >>site.conf": "example.org", "echo 'redirect = a.example.org shop.example' >>site.conf": "example.org",
             "rm databases/shop_b.sql": "no databases/shop_b.sql", "rm site.conf": "no site.conf", "echo [] >export.json": "expected JSON",
             "sed -i 's/\"format\": 1/\"format\": 2/' export.json": "later release", "echo nonsense >>site.conf": "KEY = VALUE"}
    before = two.do("data1", "config").stdout
    for number, edit in enumerate([*edits, "printf 'user = 1001\\ndashboard = yes\\noutgoing = 25\\n' >>site.conf"]):
        one.type(f"mkdir {number}; cd {number}; tar -xf ../shop.tgz; (cd *; {edit}); tar -cf ../{number}.tar *")
    one.type("head -c -20 shop.tgz >cut.tgz")
    reports = imports(two, *(f"{number}.tar" for number in range(len(edits))), "cut.tgz", code=1)
    for report, message in zip(reports, [*edits.values(), "damaged"], strict=True):
        assert report["state"] == "refused" and message in report["error"], report
    two.type(f"supervisor -H two site import {len(edits)}.tar", code=1)
    assert "root = /public" in two.messages and not re.search(r"(?m)^ *(user|dashboard|outgoing|memory) =", two.messages)
    assert "not moved: the key `memory = 200M`" in two.messages and two.do("data1", "config").stdout == before


def test_another_cluster_serves_the_imported_site_alike(pair):
    one, two = pair
    one.type("mkdir edited; cd edited; tar -xf ../shop.tgz; sed -i '/^-- Checksum .*`t`.`a`/s/m /m 0/' */database.sql; tar -cf ../edited.tar *")
    [report] = imports(two, "edited.tar", "--force")
    assert re.findall(r"the column (\S+) of (\S+) differs", two.messages) == [("`t`.`a`", "database.sql")]
    assert report["pages"] == {SITE: "200"} and not report["not_moved"]
    assert one.ask("data1", "database", "access", SITE)["password"] != two.ask("data1", "database", "access", SITE)["password"]
    wait_for("its other name", lambda: two.get("store.example") == (200, "Müller latin1 extra"))
    assert two.response.headers["X-Own"] == "yes" and two.get(SITE, "/private/x")[0] == 403
    assert [two.get(SITE, path)[1] for path in ("/soft.txt", "/hard.txt")] == ["text", "text"] and (two.data / SITE / ODD).read_text() == "odd"
    section = two.do("data1", "config").stdout.partition(f"[site {SITE}]")[2].splitlines()
    assert {*KEYS, "memory = 200M"} <= set(section) and "rewrite = front-controller" not in section
    assert two.do("data1", "certificate", "get", SITE).stdout == "kind: own\n" + (one.home / "own.pem").read_text()


def test_a_site_that_writes_or_is_suspended_is_exported(pair):
    one, _ = pair
    done = threading.Event()

    def write():
        while not done.is_set():
            one.put(SITE, {f"cache/{number}": "x" for number in range(200)})
            shutil.rmtree(one.data / SITE / "cache")
            done.wait(0.02)

    (writer := threading.Thread(target=write)).start()
    try:
        for _ in range(3):
            assert "files/notes" in one.type(f"supervisor -H one site export {SITE} | tar -tz")
    finally:
        done.set()
        writer.join()
    one.do("data1", "suspend", SITE, "--yes")
    assert "suspended = yes" in one.type(f"supervisor -H one site export {SITE} | tar -xzO {SITE}.export/site.conf")


@pytest.mark.parametrize("size", [0, 5 << 20], ids=["shrinks", "grows"])
def test_the_client_knows_what_the_tar_of_the_nodes_says_of_a_changing_site(pair, client, size):
    """tar has the same exit code for a file that is gone and for one that it cannot read."""
    one, _ = pair
    folder = one.data / SITE / "busy"
    one.put(SITE, {"busy/big": "x" * (4 << 20), "busy/file": ""})
    os.mknod(folder / "socket", stat.S_IFSOCK)
    (folder / "loop").symlink_to("loop")
    with subprocess.Popen(one.inside("data1", "/init", "files", "tar", SITE, "--listed"),
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE) as tar:
        tar.stdin.write(b"".join(b"./busy/%s\0" % name for name in b"big gone file/below socket loop/below".split()))
        tar.stdin.close()
        tar.stdout.read(4096)  # the full pipe holds it within the big file
        os.truncate(folder / "big", size)
        tar.stdout.read()
        lines = tar.stderr.read().decode().splitlines()
    shutil.rmtree(folder)
    assert [name for line in lines for name in re.findall(r"busy/(\w+)", line)] == ["big", "gone", "file", "socket", "loop"]
    assert [line for line in lines if not client.live.CHANGED.fullmatch(line)] == [line for line in lines if "busy/loop" in line]
    assert [line for line in lines if client.live.TORN.search(line)] == lines[:1]


def test_an_export_that_misses_files_fails_and_has_no_end(pair):
    one, _ = pair
    assert "database" not in one.type("supervisor -H one site export example.org | tar -tz")
    os.makedirs(one.data / "example.org" / ("d/" * 250))
    one.type("supervisor -H one site export example.org >bad.tgz", code=1)
    assert "nested too deeply" in one.messages
    one.type("tar -tf bad.tgz", code=2)
    one.type("supervisor -H one site export none.example", code=1)
    assert "one has no site none.example" in one.messages
