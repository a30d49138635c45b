"""What an earlier release has stored is opened whole. tests/vm/stored holds the state directory of a demo that the named commit wrote, and
powered off in order; another one is made by `tar --zstd -cf … cluster disks` in such a directory, without the disks of the cache."""

import base64
import contextlib
import hashlib
import http.client
import json
import os
import re
import ssl
import struct
import subprocess
import urllib.parse

import pytest

import disks
from nodes import DEADLINE_S, DEMO, SHARES, TOP, of_role, own_machines, recipe, wait_for

BY = "stored-by-c5f861e\n"
SYNCHRONISED = re.compile(r"will sync (\d+) KB")


@contextlib.contextmanager
def unpacked(number=1, plain=True):
    with own_machines("stored", plain=plain) as cluster:
        cluster.site = os.path.join(DEMO, "site")
        os.makedirs(cluster.state.path)
        subprocess.run(["tar", "-C", cluster.state.path, "--zstd", "-xf", os.path.join(TOP, f"tests/vm/stored/format-{number}.tar.zst")],
                       check=True)
        yield cluster


def is_served(cluster):
    assert cluster.get("/note.txt") == (200, BY)
    assert cluster.get("/b.txt", "b.example") == (200, BY)
    assert len(cluster.read("data2", "/data/a.example/saved").splitlines()) == 40
    before = cluster.page()["visits"]
    assert cluster.page()["visits"] > before > 1


def was_not_copied_anew(cluster):
    synchronised = [int(kib) for node in of_role("data") for kib in SYNCHRONISED.findall(cluster.console(node))]
    assert sum(synchronised) << 10 < os.path.getsize(os.path.join(cluster.state.disks, "data1-data.raw")) // 8, synchronised


def links_lead_where_they_did(cluster):
    tools = disks.Tools(os.path.join(cluster.image("data"), "initrd"), os.path.join(cluster.directory, "tools"))
    for node in of_role("data"):
        disk = os.path.join(cluster.state.disks, f"{node}-data.raw")
        assert "Destination: release-3" in tools.run("debugfs.ocfs2", "-R", "stat /a.example/current", disk).stdout, node


def give_quota(cluster):
    """To b.example, 8 MiB. What the machines would be given anew, if they were made anew, stays as it is."""
    with open(os.path.join(cluster.state.cluster, "cluster.conf"), encoding="ascii") as file:
        text = file.read()
    path = os.path.join(cluster.directory, "cluster.conf")
    with open(path, "w", encoding="ascii") as file:
        file.write(text + "quota = 8M\n")
    cluster.demo("apply", path)


def lacks_quotas(cluster):
    wait_for("the service", lambda: cluster.service("data1", "quota")["state"] == "ready", 600)
    assert "are counted from now on" not in cluster.do("data1", "log", "ocfs2-format")
    wait_for("the alarm", lambda: "does not count yet" in cluster.do("data1", "why"))


def was_left_in_the_middle(path):
    """Of an upgrade, by a power cut: the filesystem says that it belongs to one machine (services/storage/ocfs2/upgrade.c)."""
    with open(path, "r+b") as disk:
        disk.seek(8192 + 0xe0)
        features, = struct.unpack("<I", disk.read(4))
        disk.seek(8192 + 0xe0)
        disk.write(struct.pack("<I", features & ~0x80 | 0x8))


def is_limited(cluster):
    """To what it may have; the other site has the rest. Whichever data machine serves it."""
    cluster.get("/fill.php?do=fill", "b.example")
    wait_for("it is full", lambda: json.loads(cluster.get("/fill.php?do=try", "b.example")[1])["kept"] is False)
    wait_for("the other data machine has counted it", lambda: any(
        site["site"] == "b.example" and 7 << 20 < site["bytes"] <= 8 << 20 for site in json.loads(cluster.do("data1", "quota", "--json"))))
    assert json.loads(cluster.get("/fill.php?do=try")[1])["kept"] is True


@pytest.mark.parametrize("left", [False, True], ids=["", "after a power cut in the middle"])
def test_old_disks_take_quotas_once_both_data_machines_were_off(left):
    with unpacked() as cluster:
        cluster.up()
        cluster.wait_home()
        for share in SHARES:
            with open(os.path.join(TOP, "tests/vm/site/fill.php"), "rb") as page:
                cluster.send("data1", share, {"fill.php": page.read()})
        give_quota(cluster)
        lacks_quotas(cluster)
        for node in reversed(of_role("data")):  # the first one is to mount it first
            cluster.demo("stop", node)
        if left:
            for node in of_role("data"):
                was_left_in_the_middle(os.path.join(cluster.state.disks, f"{node}-data.raw"))
        cluster.demo("start", "data1")
        wait_for("it has counted", lambda: cluster.service("data1", "ocfs2-format")["state"] == "ready", 600)
        cluster.demo("start", "data2")
        cluster.wait_home()
        is_served(cluster)
        is_limited(cluster)
        cluster.demo("kill", "data2")
        wait_for("its site is back", lambda: cluster.get("/b.txt", "b.example") == (200, BY))
        is_limited(cluster)


def test_old_disks_are_not_changed_while_the_other_node_may_mount_them():
    """The node that was powered off last mounts without asking. A slow one has not yet done so when its peer looks at the disk."""
    with unpacked() as cluster:
        cluster.up()
        cluster.wait_home()
        give_quota(cluster)
        lacks_quotas(cluster)
        cluster.demo("stop", "data1")
        cluster.do("data2", "stop", "ocfs2", "--force")
        cluster.demo("start", "data1")
        lacks_quotas(cluster)


def test_what_the_first_release_stored_is_all_there():
    with unpacked() as cluster:
        cluster.up()
        cluster.wait_home()
        is_served(cluster)
        was_not_copied_anew(cluster)
        wait_for("the history of format 6", lambda: " web1 " in cluster.ctl("data1", "events").out)
        cluster.demo("down")
        links_lead_where_they_did(cluster)


def response_headers(cluster):
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", cluster.port, timeout=DEADLINE_S)) as connection:
        connection.request("GET", "/note.txt", headers={"Host": "a.example"})
        return connection.getresponse().headers


def fingerprint(cluster):
    """SHA-256 of the certificate of a.example, the first site."""
    pem = ssl.get_server_certificate(("127.0.0.1", cluster.port + recipe.HTTPS_ABOVE), timeout=DEADLINE_S)
    return hashlib.sha256(ssl.PEM_cert_to_DER_cert(pem)).hexdigest()


def test_format_2_keeps_files_settings_and_rows_and_its_myisam_table_is_converted(monkeypatch):
    monkeypatch.setenv("DEMO_OPTIONS", "")  # a changed file on the config disks would replace the applied settings
    with unpacked(2) as cluster:
        def sql(statement):
            return cluster.get("/sql.php?" + urllib.parse.urlencode({"q": statement}))[1].split()

        cluster.up("--database")
        cluster.wait_home()
        for share in SHARES:
            assert cluster.get("/note.txt", share)[1].strip() == "stored-by-203ad2c"
        assert cluster.get("/current/v.txt")[1].strip() == "release-7"
        wait_for("the applied header", lambda: response_headers(cluster)["X-Stored"] == "203ad2c")
        wait_for("the stored certificate", lambda: fingerprint(cluster).startswith("30e9d878"))
        wait_for("the quota", lambda: ("a.example", 20 << 20) in [
            (site["site"], site["bytes_limit"]) for site in json.loads(cluster.do("data1", "quota", "--json"))])
        wait_for("the rows", lambda: sql("SELECT COUNT(*), SUM(id) FROM orders") == ["500", "125250"])
        assert sql("SELECT DATABASE()") == ["a.example"]
        engine = "SELECT engine FROM information_schema.tables WHERE table_name = 'old'"
        wait_for("the conversion", lambda: sql(engine) == ["InnoDB"], 600)
        assert sql("SELECT COUNT(*) FROM old") == ["3"]
        was_not_copied_anew(cluster)

        assert sql("SELECT VERSION()")[0].startswith("10.11."), "the step that cannot be undone waits for the operator"
        wait_for("the database at home", lambda: cluster.service("data2", "database-tend@db")["state"] == "ready")
        upgrade = cluster.ctl("data2", "database", "upgrade", "--yes", timeout=1800)
        assert upgrade.code == 0, upgrade.err + cluster.do("data1", "log", "database-tend@db")
        assert sql("SELECT VERSION()")[0].startswith("11.8.")
        assert sql("SELECT COUNT(*), SUM(id), (SELECT COUNT(*) FROM old) FROM orders") == ["500", "125250", "3"]


def test_format_6_becomes_format_7_with_the_sites_online(monkeypatch):
    monkeypatch.setenv("DEMO_OPTIONS", "")
    with unpacked(6) as cluster:
        cluster.up("--database")
        cluster.wait_home()
        for node in of_role("data"):
            wait_for(f"format 7 on {node}", lambda: cluster.read(node, "/sys/fs/ocfs2/drbd0/discontig_bg") == "1\n", 700)
        was_not_copied_anew(cluster)
        cluster.demo("kill", "data1")
        for site in ("a.example", "rests.example"):
            for path, words in (("/note.txt", "stored-by-141e51e"), ("/größe.txt", "umlaut"),
                                ("/sql.php?q=SELECT COUNT(*), SUM(id) FROM orders", "600 180300")):
                wait_for(f"{site}{path}", lambda: cluster.get(urllib.parse.quote(path, "/?="), site)[1].split() == words.split())


def test_format_8_keeps_files_settings_and_rows(monkeypatch):
    monkeypatch.setenv("DEMO_OPTIONS", "")
    with unpacked(8, plain=False) as cluster:
        cluster.up("--database")
        cluster.wait_home(600)
        for site in ("a.example", "moved.example"):
            for path, words in (("/note.txt", "stored-by-3caf2431"), ("/copies.php", "539c6e74 539c6e74 54eb80d0"),
                                ("/sql.php?q=SELECT COUNT(*), SUM(id) FROM orders", "800 320400")):
                wait_for(f"{site}{path}", lambda: cluster.get(urllib.parse.quote(path, "/?="), site)[1].split() == words.split(), 600)
        assert cluster.get("/old.php", "moved.example")[1].split() == ["70", "2485"]
        assert cluster.get("/gone", "moved.example")[0] in (301, 302)
        was_not_copied_anew(cluster)


def test_format_8_serves_after_reflinks_have_damaged_it(monkeypatch):
    """test_reflinks.py tells how these disks were damaged. On 3caf2431 both data nodes turn read-only."""
    monkeypatch.setenv("DEMO_OPTIONS", "")
    with unpacked("8-damaged", plain=False) as cluster:
        def is_whole():
            for site, path, words in (("a.example", "/note.txt", "stored-by-3caf2431"), ("a.example", "/reflinks/inline", "s" * 200),
                                      ("a.example", "/reflinks/twice", "p" * 16384), ("a.example", "/copies.php", "539c6e74 539c6e74 54eb80d0"),
                                      ("moved.example", "/old.php", "70 2485"),
                                      ("moved.example", "/sql.php?q=SELECT COUNT(*), SUM(id) FROM orders", "800 320400")):
                wait_for(f"{site}{path}", lambda: cluster.get(urllib.parse.quote(path, "/?="), site, 120)[1].split() == words.split(), 600)

        cluster.up("--database")
        cluster.wait_home(600)
        is_whole()
        assert cluster.do("data1", "scrub", "now", "a.example", timeout=600) == "no damaged file is known\n"
        assert re.search(r"a.example: reflinks removed from \d+ files, and left in 0", cluster.do("data1", "log", "scrub"))
        cluster.demo("kill", "data1")
        is_whole()
        assert "read-only" not in cluster.ctl("data2", "why").out


def test_format_9_keeps_files_rows_and_the_rules_of_a_site_without_apache(monkeypatch):
    monkeypatch.setenv("DEMO_OPTIONS", "")
    with unpacked(9, plain=False) as cluster:
        def ask(path, secure=False, **headers):
            connection = (http.client.HTTPSConnection("127.0.0.1", cluster.port + recipe.HTTPS_ABOVE, context=ssl._create_unverified_context())
                          if secure else http.client.HTTPConnection("127.0.0.1", cluster.port))
            with contextlib.closing(connection):
                connection.timeout = DEADLINE_S
                connection.request("GET", path, headers={"Host": "shop.example", **headers})
                return connection.getresponse()

        cluster.up("--database")
        cluster.wait_home(600)
        for site in ("a.example", "shop.example"):
            for path, words in (("/note.txt", "stored-by-96aa9b5e"),
                                ("/sql.php?q=SELECT COUNT(*), SUM(id), GROUP_CONCAT(DISTINCT HEX(note)) FROM orders",
                                 f"900 405450 {'größe 👍'.encode().hex().upper()}")):
                wait_for(f"{site}{path}", lambda: cluster.get(urllib.parse.quote(path, "/?="), site)[1].split() == words.split(), 600)
        assert ask("/note.txt").headers["X-Stored"] == "96aa9b5e" and ask("/gone").status in (301, 302)
        assert ask("/old.bak").status == ask("/note.txt", **{"User-Agent": "EvilBot"}).status == 403
        assert [ask("/members/list.txt").status, ask("/members/list.txt", True).status] == [301, 401]
        login = "Basic " + base64.b64encode(b"member:open").decode()
        wait_for("the login", lambda: ask("/members/list.txt", True, Authorization=login).status == 200)
        was_not_copied_anew(cluster)
