"""`site import`, with the real client and a cluster of processes. Moving one customer in took an hour of editing."""

import gzip
import json
import re
import socket
import tarfile

import pytest

import cpanel
import customers
import old_server
from installed_cluster import Installed
from process_cluster import pytestmark  # noqa: F401
from supervised import BINARY, TOP, children_of_all, wait_for

LINKS = 30
ROWS = "<?php $db = new mysqli('localhost', '%s', '%s', '%s'); echo implode(' ', $db->query('SELECT * FROM t')->fetch_row());"
DUMP = "-- MySQL dump 10.13\nCREATE TABLE t ENGINE=MyISAM SELECT 'row' AS a, @@character_set_database AS b;\n%s\n-- Dump completed\n"
KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI" + "A" * 43


def account(user, more=(), **how):
    name = f"{user}_db"
    return cpanel.settings(user, f"{user}.example", **how) | {
        "homedir/public_html/index.php": ROWS % (name, "old", name), "mysql.sql": cpanel.grants(name, "old"), f"mysql/{name}.sql": DUMP % "",
        f"mysql/{name}.create": f"CREATE DATABASE `{name}` /*!40100 DEFAULT CHARACTER SET latin1 */;"} | dict(more)


def link(target, kind=tarfile.SYMTYPE):
    return {"type": kind, "linkname": target}


class Importing(Installed):
    def imports(self, *words, code=0):
        """Without a quota, for which `fill` would wait here."""
        reports = json.loads(self.type(f"supervisor -H hosting site import {' '.join(map(str, words))} workers=2 quota= --yes --json", code))
        # For a second, the lighttpd in which the site is still closed takes clients beside the new one.
        web = self.nodes["web1"].supervised
        server = web.outside(web.status("lighttpd")["pid"])
        wait_for("the end of the previous lighttpd", lambda: server not in children_of_all())
        return reports

    def pack(self, files, name="cpmove.tar.gz", **how):
        return cpanel.pack(self.home / name, files, **how)

    def state(self):
        return self.do("data1", "config").stdout.split(), sorted(self.data.glob("[!.]*")), sorted(self.data.glob(".database/files/*/db.opt"))


@pytest.fixture(scope="session")
def old(tmp_path_factory):
    with old_server.running(tmp_path_factory.mktemp("old")) as server:
        server.crawled = customers.set_up(server, LINKS)
        yield server


@pytest.fixture(scope="module")
def h(old, tmp_path_factory):
    with Importing(tmp_path_factory.mktemp("operator")) as cluster:
        cluster.start()
        cluster.wait_ready()
        cluster.connect()
        cluster.add_addresses()
        cluster.imports(cluster.pack(account("first"), "first.tar.gz"))
        yield cluster


def test_real_applications_respond_as_on_the_old_server(h, old):
    def connect():
        return socket.create_connection((h.address("web1"), 80))

    reports = h.imports(*map(old.archive, {application.user for application in customers.APPLICATIONS}))
    assert not [error for report in reports for error in report["php_errors"]]
    assert not (different := customers.differences(old.crawled, customers.crawl(connect, LINKS))), different
    for application in customers.APPLICATIONS:
        browser = application.browser(connect)
        assert "moved" in browser.page(application.write(browser, "moved"))


def test_all_of_an_account_moves_or_is_in_the_report(h):
    pem = h.type("openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=whole.example -addext subjectAltName=DNS:whole.example -keyout - -days 60")
    home = {"my sites/addon/index.php": "<?php echo $missing, $_SERVER['DOCUMENT_ROOT'], gmp_init(7), class_exists('Imagick');", "notes.txt": "text",
            "public_html/soft.txt": link("/home/whole/notes.txt"), "public_html/hard.txt": link("./notes.txt", tarfile.LNKTYPE),
            "public_html/other": link("/srv/first.example"), "pipe": {"type": tarfile.FIFOTYPE}, "mail/whole.example/info/cur/1": "Dear",
            ".ssh/authorized_keys": f'{KEY} laptop\ncommand="rrsync" {KEY[:-1]}B\n', ".database/name": "first_example", "caf\udce9\n": "odd"}
    archive = h.pack(account("whole", {
        "homedir.tar": h.pack(home, "home.tar", top="./", mode="w").read_bytes(), "cp/whole": "DISK_BLOCK_LIMIT=102400\n",
        "apache_tls/whole.example": pem,
        "cron/whole": 'SHELL="/bin/jailshell"\r\nMAILTO=""\n*\t* * * * cd /home/whole && echo "a # b" > ran\n'
                      '@reboot true\n* * * * * x \\\nuser = 1001\n[site x]\n',
        "dnszones/whole.example.db": "whole.example. 14400 IN MX 0 mail\nmail IN CNAME whole.example.\nk._domainkey IN TXT v=DKIM1\n",
        "psql/stats.tar": "x",
        "mysql.sql": "GRANT ALL ON `whole\\_%`.* TO 'whole_db'@'localhost';\nGRANT ALL ON `%`.* TO 'whole_new'@'localhost';",
        "mysql.sql-auth.json": json.dumps({"whole_db": {"localhost": {"pass_hash": cpanel.hashed("old").encode().hex()}}})},
        addons={"addon.example": "my sites/addon"}, php="ea-php74"))
    before = h.state()
    h.type(f"supervisor -H hosting site import {archive}", code=1)
    assert "quota = 100M" in h.messages and cpanel.hashed("old") not in h.messages and h.state() == before
    [report] = h.imports(archive, "arriving=no")
    assert report["pages"] == {"whole.example": "200", "addon.example": "200"} and "$missing" in report["php_errors"][0]
    assert "www.addon.example" in report["dns"][0]
    for word in ("MX record", "mailbox whole.example/info", "PHP 7.4", "@reboot", "public_html/other", "pipe", "rrsync", "PostgreSQL",
                 "USER whole_new", "DKIM"):
        assert word in " ".join(report["not_moved"])
    assert [h.get("whole.example", path)[1] for path in ("/", "/soft.txt", "/hard.txt")] == ["row latin1", "text", "text"]
    assert h.get("WWW.Addon.example.:80") == (200, "/home/whole/my sites/addon7")
    top = h.data / "whole.example"
    assert (top / "caf\udce9\n").exists() and not (top / "mail").exists() and (h.data / ".certificates/own/whole.example.pem").exists()
    assert h.state()[0].count("ssh-key") == 1 and top.stat().st_uid != 1001
    wait_for("its task", lambda: (top / "ran").exists() and (top / "ran").read_text() == "a # b\n", 180)


def move(h, user, files, code=0, **how):
    """The report, and its notes."""
    whole = cpanel.settings(user, f"{user}.example", **how) | {"homedir/public_html/index.php": "front"} | files
    [report] = h.imports(h.pack(whole, f"cpmove-{user}.tar.gz"), code=code)
    return report, "\n".join(report["not_moved"])


def vhost(user, root, more=""):
    return f"---\ndocumentroot: /home/{user}/{root}\nhomedir: /home/{user}\n{more}"


def test_the_virtual_hosts_move_and_what_is_unknown_is_named(h):
    forced = "ssl_redirect: 1\nhascgi: 1\n"
    report, notes = move(h, "hosts", {
        "userdata/main": "--- \naddon_domains: {}\n\ncp_php_magic_include_path.conf: 1\nmain_domain: hosts.example\nnew.key: 1\n"
                         "sub_domains:\n- '*.hosts.example'\n- blog.hosts.example\n- a_b.hosts.example\n",
        "userdata/hosts.example": vhost("hosts", "public_html", forced + "serveralias: mail.hosts.example alias.example\nproxy_backend: x\n"),
        "userdata/*.hosts.example": vhost("hosts", "any", forced), "userdata/blog.hosts.example": vhost("hosts", "blog", forced),
        "userdata/a_b.hosts.example": vhost("hosts", "blog", forced), "userdata/cache.json": "{}", "userdata/stray": "x", "version": "10",
        "cp/hosts": "PLAN=small\nLVE_CPU=25\n", "plugin/data": "x", "httpfiles/std/own.conf": "Require ip 192.0.2.1",
        "homedir/any/index.html": "any", "homedir/blog/home.html": "blog", "homedir/blog/index.php5": "old"}, code=1)
    hosts = ("www.hosts", "alias", "x.hosts", "www.blog.hosts")
    assert [h.get(f"{host}.example", secure=True)[1] for host in hosts] == ["front", "front", "any", "blog"]
    assert h.get("hosts.example", "/missing", secure=True)[0] == 404, "the old server had no front controller"
    assert h.get("hosts.example")[0] == 301 and set(report["pages"].values()) == {"200"} and "mail." not in report["dns"][0]
    assert report["state"] == "imported" and ["a_b.hosts.example" in line for line in report["lost"]] == [True] and report["no_ssh_key"]
    assert not [word for word in ("new.key", "proxy_backend", "userdata/stray", "LVE_CPU", "plugin/data", "own.conf", "index.php5")
                if word not in notes]
    assert not [word for word in ("magic", "hascgi", "cache.json", "file version", "PLAN") if word in notes]


def test_php_gets_its_settings_and_what_it_lacks_is_named(h):
    report, notes = move(h, "ini", {
        "homedir/public_html/index.php": "<?= implode(' ', array_map('ini_get', ['memory_limit', 'max_input_vars', 'error_reporting', "
                                         "'precision']));",
        "homedir/public_html/php.ini": "memory_limit = 64G\nmax_input_vars = 3000 ; shop\nerror_reporting = E_ERROR | E_PARSE\nextension = x.so\n",
        "userdata/ini.example.php-fpm.yaml": "---\n_is_present: 1\nphp_value_precision: { name: 'php_value[precision]', value: 9 }\n",
        "homedir/public_html/shop/.user.ini": 'post_max_size = 256M\nsession.save_path = "/var/lib/gone"\nupload_tmp_dir = /home/ini/public_html\n',
        "homedir/public_html/shop/php.ini": "date.timezone = Asia/Tokyo\n",
        "homedir/lib/a.php": "<?php new Imagick; new \\Redis(); imap_open(); new RedisLike;",
        "homedir/lib/b.php": "<?php\n" + "// A notice.\n" * 99 + "if(!extension_loaded('ionCube Loader')) exit;"})
    assert h.get("ini.example")[1].replace("512M", str(512 << 20)) == f"{512 << 20} 3000 5 9" and "upload = 256M" in h.messages
    assert not [word for word in ("memory limit", "php.ini: extension", "/var/lib/gone", "shop/php.ini: date.timezone", "redis", "imap", "ionCube")
                if word not in notes]
    assert "imagick" in h.messages and "imagick" not in notes and "upload_tmp_dir" not in notes


def test_php_values_hold_or_are_lost(h):
    """With `php_value max_input_vars 5000`, a page got half of a form, and the result was `applied`."""
    page = "<?= ini_get('max_input_vars'), ' ', ini_get('short_open_tag'), ' ', ini_get('precision');"
    rules = ("php_value max_input_vars '5000'\nphp_flag register_globals off\n<IfModule mod_php7.c>\nphp_flag short_open_tag Off\n"
             "php_value arg_separator.output ;\n</IfModule>\n<IfModule mod_php5.c>\nphp_value precision 5\nphp_value gone 1\n</IfModule>\n"
             "<Files other.php>\nphp_value precision 7\n</Files>\n")
    report, _ = move(h, "values", {"homedir/public_html/index.php": page, "homedir/public_html/.htaccess": rules,
                                   "homedir/public_html/old/.htaccess": "php_value mbstring.func_overload 2\nphp_value precision 3\n"},
                     code=1, php="ea-php74")
    assert h.get("values.example") == (200, "5000 0 14") and report["result"] == "not-ready"
    assert [line.split()[3] for line in report["lost"]] == ["arg_separator.output", "mbstring.func_overload"]


def test_private_files_stay_private(h):
    """A dump.sql of mode 640 was served."""
    def owned(mode, group="modes", kind=tarfile.REGTYPE):
        return {"mode": mode, "uname": "modes", "gname": group, "type": kind}

    files = {"": owned(0o750, "nobody", tarfile.DIRTYPE), "dump.sql": owned(0o640), "shared.txt": owned(0o640, "users"), "run.php": owned(0o640),
             "backups": owned(0o750, kind=tarfile.DIRTYPE), "backups/a.zip": "secret", "served.txt": owned(0o640, "nobody"),
             "addon": owned(0o750, kind=tarfile.DIRTYPE), "addon/index.html": "addon", "up": link("../storage")}
    report, notes = move(h, "modes", {f"homedir/public_html/{name}": file for name, file in files.items()}
                         | {"homedir/storage/a.txt": owned(0o640), "homedir/storage/b.txt": "b", "homedir/other.txt": owned(0o640)},
                         addons={"inner.example": "public_html/addon"})
    private, public = ("dump.sql", "shared.txt", "backups/a.zip", "up/a.txt"), ("served.txt", "run.php", "up/b.txt")
    assert {path: h.get("modes.example", f"/{path}")[0] for path in private + public} == dict.fromkeys(private, 403) | dict.fromkeys(public, 200)
    assert h.get("inner.example") == (200, "addon")
    assert re.findall("the access to '(.*?)'", notes) == ["public_html/backups", "public_html/dump.sql", "public_html/shared.txt", "storage/a.txt"]
    h.type("supervisor -H hosting run modes.example -- sh -c 'chmod go+rX public_html/dump.sql public_html/backups'")
    wait_for("the public files", lambda: [h.get("modes.example", f"/{path}")[0] for path in ("dump.sql", "backups/a.zip")] == [200, 200])
    report, _ = move(h, "itk", {"homedir/public_html": owned(0o750, kind=tarfile.DIRTYPE), "homedir/public_html/a.css": owned(0o640)}, code=1)
    assert "old web server probably had that group" in report["lost"][0]


def test_the_time_zone_of_an_archive_is_given_asked_for_or_named_as_unknown(h):
    event = ("DELIMITER ;;\n/*!50003 SET time_zone             = 'SYSTEM' */ ;;\n"
             "CREATE EVENT e ON SCHEDULE AT '2036-07-01 03:00' DO DO 1 ;;\nDELIMITER ;")
    page = ROWS.replace("* FROM t", "@@time_zone") % ("zone_db", "old", "zone_db")
    archive = h.pack(account("zone", {"mysql/zone_db.sql": DUMP % event, "homedir/public_html/index.php": page}), "cpmove-zone.tar.gz")
    assert "such as Asia/Tokyo" in h.imports(archive, "time-zone=Tokyo", code=1)[0]["error"]
    h.type(f"printf 'Asia/Tokyo\\nyes\\n' | script -qec 'supervisor -H hosting site import {archive} quota=' /dev/null")
    assert h.get("zone.example") == (200, "Asia/Tokyo")
    dump = h.type("supervisor -H hosting database dump zone.example/zone_db")
    assert re.search(r"time_zone += 'Asia/Tokyo'.*AT '2036-07-01 03:00:00'", dump, re.DOTALL)
    assert "THE TIME ZONE of the old server, which is unknown: tasks, PHP and SQL now use UTC" in move(h, "nozone", {})[1]


def test_the_scripts_of_cron_lines_run_or_are_named(h):
    home = h.home / "tasks"
    (home / "bin").mkdir(parents=True)
    for name, text in {"a.sh": "#!/bin/bash\ntouch ~/ran-{a,b}", "c.php": "#!/usr/local/bin/php -q\n<?php touch('/home/tasks/ran-c');",
                       "d": "touch ~/ran-d", "e.rb": "#!/usr/bin/env no-ruby\n", "f": "\x7fELF\0"}.items():
        (home / "bin" / name).write_text(text)
        (home / "bin" / name).chmod(0o755)
    lines = ["/home/tasks/bin/a.sh >/dev/null 2>&1", "cd bin && nice -n 5 flock -n /tmp/lock ./c.php", 'X=1 "$HOME/bin/d" bin/a.sh',
             "~/bin/e.rb", "true | bin/f", "/usr/bin/no-lynx x"]
    with tarfile.open(h.home / "home.tar", "w") as archive:
        archive.add(home, ".")
    _, notes = move(h, "tasks", {"cron/tasks": "".join(f"* * * * * {line}\n" for line in lines), "homedir.tar": (h.home / "home.tar").read_bytes()})
    assert [line in notes.replace("no-ruby ", "") for line in lines] == [False] * 3 + [True] * 3 and "d\" bin/a.sh" in h.messages
    h.type("supervisor -H hosting site set tasks.example arriving=no --yes")
    wait_for("the tasks", lambda: len(list(h.data.glob("tasks.example/ran-*"))) == 4, 180)


def test_tables_and_views_that_the_old_server_took_are_loaded(h, old):
    old.add_domain("tables", "tables.example")
    for name in ("tables_a", "tables_b"):
        old.add_database("tables", name)
    old.run("mysql --default-character-set=utf8mb4", text="""
        USE tables_b; CREATE TABLE t (name varchar(40)) CHARSET=latin1; INSERT INTO t VALUES ('MÃ¼ller');
        USE tables_a; CREATE TABLE long_key (name varchar(250), KEY (name)) ENGINE=MyISAM CHARSET=utf8mb4 ROW_FORMAT=COMPACT;
        CREATE TABLE lists (list int NOT NULL, id int NOT NULL AUTO_INCREMENT, PRIMARY KEY (list, id)) ENGINE=MyISAM;
        CREATE TABLE plain (id int AUTO_INCREMENT PRIMARY KEY) ENGINE=MyISAM; INSERT INTO lists (list) VALUES (1), (2);
        CREATE VIEW z AS SELECT name FROM tables_b.t; CREATE VIEW y AS SELECT lists.id, name FROM lists, tables_b.t WHERE list = 2;
        CREATE VIEW a AS SELECT * FROM z; CREATE VIEW zz AS SELECT * FROM y; CREATE VIEW tables_b.back AS SELECT * FROM tables_a.a;
        CREATE VIEW zzz AS SELECT User FROM mysql.db""")
    dumps = {f"mysql/{name}.sql": old.run(f"mysqldump {name}") for name in ("tables_a", "tables_b")}
    report, notes = move(h, "tables", dumps | {
        "mysql/tables_a.create": "CREATE DATABASE `tables_a` /*!40100 DEFAULT CHARACTER SET latin1 */;", "mysql/tables_gone.create": "",
        "mysql/tables_v1.2.sql": DUMP % "", "mysql.sql": cpanel.grants("tables_a", "old") + "GRANT ALL ON `tables\\_%`.* TO 'tables_a'@'localhost';",
        "homedir/public_html/index.php": (ROWS % ("tables_a", "old", "tables_gone")).replace(
            "* FROM t", "zz.*, back.*, t.a FROM tables_a.zz, tables_b.back, tables_v1_2.t")}, code=1)
    assert h.get("tables.example") == (200, "1 Müller Müller row") and "tables_a.lists" in notes and "plain" not in notes
    assert [next(word for word in ("tables_v1.2", "tables_gone", "tables_a.zzz") if word in line) for line in report["lost"]] == [
        "tables_v1.2", "tables_gone", "tables_a.zzz"]


def test_the_report_judges_more_than_the_front_page(h):
    report, notes = move(h, "judged", {
        "homedir/public_html/index.php": '<a href="/bad.php?a=1&amp;b">x</a> <img src="gone.png"> <a href="//first.example/gone">',
        "homedir/public_html/bad.php": "<?php each([]);", "homedir/public_html/my shop/.htaccess": "PassengerEnabled on",
        "homedir/public_html/shut/.htaccess": "Deny from all\n<IfModule mod_geoip.c>\n</IfModule>"}, code=1, php="ea-php74")
    assert {url.removeprefix("https://judged.example"): status for url, status in report["failed_urls"].items()} == {
        "/bad.php?a=1&b": "500", "/gone.png": "404", "/my%20shop/missing-file.css": "500"}
    assert "mod_geoip" in notes and "each()" in str(report["php_errors"]) and report["pages"] == {"judged.example": "200"}
    assert report["result"] == "not-ready"
    text = h.type("supervisor -H hosting site import first.tar.gz cpmove-judged.tar.gz quota=", code=1)
    assert text.startswith("Their PHP version is not supported: judged.example (7.4)") and "files: first.example judged.example" in text
    assert text.index("judged.example: imported") < text.index("first.example: imported")
    assert move(h, "empty", {"homedir/empty/a": ""}, code=1, addons={"none.example": "empty"})[0]["pages"]["none.example"] == "403"


def test_one_command_makes_the_final_copy_of_each_account_from_its_own_archive(h):
    def archive(name, user, text):
        return h.pack(cpanel.settings(user, f"{user}.example") | {"homedir/public_html/index.html": text}, name)

    h.imports(archive("cpmove-one.tar.gz", "one", "old"), archive("cpmove-two.tar.gz", "two", "old"))
    later = [archive("cpmove-thief.tar.gz", "one", "stolen"), archive("backup-1.5.2027_03-00-00_one.tar.gz", "one", "newer"),
             archive("cpmove-two.tar.gz", "two", "newer")]
    assert {(report["state"], report["result"]) for report in h.imports(*later, code=1)} == {("refused", "exists")}
    assert [(report["state"], report["result"]) for report in h.imports(*later, "--replace", code=1)] == [
        ("refused", "exists"), ("imported", "applied"), ("imported", "applied")]
    assert [report["result"] for report in h.imports(later[2], "missing", code=1)] == ["unchanged", "refused"]
    wait_for("the new files", lambda: h.get("one.example") == h.get("two.example") == (200, "newer"))


def test_hostile_archives_are_refused_and_stop_no_other(h):
    def main(text):
        return {"userdata/main": f"main_domain: evil.example\nparked_domains:\n  - {text}\n"}

    changes = [({"homedir/../../x": ""}, "leads out"), ({"/etc/cron.d/x": ""}, "leads out"),
               ({"homedir/x": link("/etc/shadow", tarfile.LNKTYPE)}, "leads out"),
               ({"homedir/a": link("/data"), "homedir/a/x": ""}, "behind that link"), ({"homedir/big": {"size": 1 << 50}}, "has room"),
               ({"homedir/" + "x" * 99999: ""}, "header is too large"), ({"homedir/x": {"pax_headers": {"size": "-1024"}}}, "damaged"),
               (main("first.example"), "site first.example has"), (main("www.first.example"), "site first.example has"),
               (main("'*.first.example'"), "--force allows"), (main("a.example user=1001"), "a host name"), ({"userdata/main": ""}, "no main_domain"),
               (cpanel.settings("first", "first.example"), "was not imported from here"), ({"mysql/first_db.sql": ""}, "first.example has already"),
               ({"mysql/mysql.sql": ""}, "does not use itself"), ({"mysql/a`;b.sql": ""}, "name of a database"),
               ({"userdata/evil.example": "documentroot: /home/evil/../first"}, "a folder in /home/evil"),
               ({"mysql.sql-auth.json": "[1]"}, "expected JSON"),
               ({"mysql.sql": "GRANT FILE ON *.* TO 'evil'@'%';"}, "only grants on"), ({f"mysql/d{n}.sql": "" for n in range(65)}, "than 64"),
               ({"cron/evil": "* * * * * true\n" * 9999}, "KiB")]
    cases = {h.pack(account("evil", change), f"{number}.tgz"): message for number, (change, message) in enumerate(changes)}
    whole = gzip.decompress(h.pack(account("evil")).read_bytes())
    for name, content in {"cut.tar": whole[:5120], "cut.tgz": gzip.compress(whole)[:-4], "a.zip": b"PK", "empty": b""}.items():
        (h.home / name).write_bytes(content)
        cases[name] = "damaged"
    before = h.state()
    for report, message in zip(h.imports(*cases, "missing", code=1), [*cases.values(), "No such file"], strict=True):
        assert report["state"] == "refused" and message in report["error"], report
    assert h.state() == before
    assert [report["state"] for report in h.imports("0.tgz", h.pack(account("good")), "cut.tgz", code=1)] == ["refused", "imported", "refused"]


def test_a_dump_that_never_ends_is_given_up_and_can_be_purged(h):
    """It held up all later archives."""
    client = f"PYTHONPATH={TOP}/client SUPERVISOR={BINARY} python3 -Bc 'import importer.move, main; importer.move.LOAD_S = 5; exit(main.main())'"
    before, archive = h.state(), h.pack(account("slow", {"mysql/slow_db.sql": DUMP % "DO SLEEP(99999);"}))
    [report] = json.loads(h.type(f"{client} -H hosting site import {archive} workers=2 quota= --yes --json", code=1))
    assert (report["state"], report["result"]) == ("unfinished", "partial") and "no response" in report["error"] and h.get("slow.example")[0] == 403
    h.type("for verb in remove purge; do supervisor -H hosting site $verb slow.example --yes; done")
    assert h.state() == before


@pytest.mark.parametrize("dump, message",
                         [(DUMP % "DROP TABLE first_db.t;", "denied"), (DUMP % "CREATE TABLE odd (a nothing);", "the table odd"),
                          (DUMP % "\\! id", "client"), ((DUMP % "")[:-19], "Dump completed")])
def test_a_dump_that_fails_leaves_nothing(h, dump, message):
    before = h.state()
    [report] = h.imports(h.pack(account("evil", {"mysql/evil_db.sql": dump})), code=1)
    assert report["state"] == "refused" and message in report["error"]
    assert h.state() == before and h.get("first.example") == (200, "row latin1")


def test_an_interrupted_import_keeps_the_site_closed_and_continues(h):
    archive = h.pack(account("large", {f"homedir/public_html/{number % 50}/{number}": "" for number in range(19000)}))
    h.type(f"coproc {{ exec supervisor -H hosting site import {archive} quota= --yes 2>&1; }}; "
           "grep -q 'of 19001 files' <&$COPROC; kill $COPROC_PID; wait")
    assert h.get("large.example", "/0/0")[0] == 403
    h.imports(archive)
    assert "9001 of 9001 files" in h.messages and "loading" not in h.messages and len(list(h.data.glob("large.example/public_html/*/*"))) == 19000
    h.put("large.example", {"public_html/0/0": "newer"})
    h.imports(archive)
    assert h.get("large.example", "/0/0") == (200, "newer")


@pytest.mark.parametrize("user, source", [("dan", "root@old:/home/dan"), ("eve", "eve@old:")])
def test_an_import_by_ssh_is_repeated_for_the_changes(h, old, user, source):
    site, name = f"{user}.example", f"{user}_db"
    old.add_domain(user, site)
    old.add_database(user, name)
    with open(h.home / ".config/supervisor/clusters/hosting/ssh_config", "a") as file:
        file.write(old.ssh_config(source.partition("@")[0]))
    old.run(f"printf '[client]\\nuser={name}\\npassword={old_server.PASSWORD}\\n' > .my.cnf; mysql {name} -e \"CREATE TABLE t SELECT 'old' AS a\"; "
            "echo echo Welcome > .bashrc; echo true > job; chmod +x job; echo '@daily ./job' | crontab -; "
            "cd public_html; echo post_max_size=99M > .user.ini; cat > index.php; mkdir d; touch ./--gone same d/x",
            user, ROWS % (name, old_server.PASSWORD, name))
    words = (source, f"site={site}", f"databases={name}")
    assert h.imports(*words)[0]["pages"] == {site: "200"}
    assert {h.get(site) for _ in range(10)} == {(200, "old")} and "@daily sh ./job" in " ".join(h.state()[0]) and "upload = 99M" in h.messages
    h.put(site, {"public_html/upload": "kept"})
    h.change(rf"\[site {site}\]", rf"\g<0>\ncron = @weekly {user}")
    old.run(f"mysql {name} -e \"UPDATE t SET a = 'new'\"; crontab -r; cd public_html; rm -r ./--gone d; echo -n file > d", user)
    h.imports(*words)
    assert "OVERWRITE" in h.messages and "1 of 1 files" in h.messages and "@daily" not in h.state()[0] and user in h.state()[0]
    assert [h.get(site, path)[1] for path in ("/", "/d", "/upload")] == ["new", "file", "kept"] and h.get(site, "/--gone")[0] == 404
    assert "can't cd" in h.imports(f"{source}x", "site=x.example", code=1)[0]["error"]


def test_an_import_by_ssh_keeps_the_time_zones_and_publishes_only_a_document_root(h, old):
    old.add_domain("kim", "kim.example", "web")
    old.add_database("kim", "kim_db")
    with open(h.home / ".config/supervisor/clusters/hosting/ssh_config", "a") as file:
        file.write(old.ssh_config("root"))
    page = ROWS.replace("* FROM t", "@@time_zone") % ("kim_db", old_server.PASSWORD, "kim_db") + " echo ' ', date_default_timezone_get();"
    old.run("echo '@daily true' | crontab -; cd web; cat > index.php; umask 027; touch dump.sql; mkdir d; umask 022; touch d/x", "kim", page)
    old.run("ln -sf /usr/share/zoneinfo/Asia/Tokyo /etc/localtime; echo date.timezone=Europe/Paris >> /etc/php/8.2/apache2/php.ini")
    words = ("root@old:/home/kim", "site=kim.example", "databases=kim_db")
    assert "expected root=" in h.imports(*words, code=1)[0]["error"]
    notes = "\n".join(h.imports(*words, "root=/web")[0]["not_moved"])
    assert h.get("kim.example") == (200, "Asia/Tokyo Europe/Paris") and "'web/dump.sql'" in notes and "TIME ZONE" not in notes
    old.run("echo new > web/d/x", "kim")
    h.imports(*words, "root=/web")
    assert [h.get("kim.example", path)[0] for path in ("/dump.sql", "/d/x")] == [403, 403]
    old.run("mysql -e \"SET GLOBAL time_zone = '-05:00'\"")
    h.type(f"supervisor -H hosting site import {words[0]} site=other.example {words[2]} root=/web database-names=private", code=1)
    assert "time-zone = Etc/GMT+5" in h.messages and "cron = CRON_TZ=Asia/Tokyo" in h.messages
