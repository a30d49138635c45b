"""`databases` and `database-user`. Each application that moved in needed a new host, database, user and password in its settings."""

import gzip
import json
import re
import subprocess
import time
import urllib.parse
from concurrent.futures import ThreadPoolExecutor

import pytest

from backup_cluster import A, B, Hosting, hosting, pytestmark  # noqa: F401
from cpanel import hashed
from supervised import wait_for

PAGE = """<?php extract($_GET); $host = $host ?: getenv('DB_HOST');
try {
    if ($way == 'pdo') { $db = new PDO("mysql:host=$host", $user, $password); $db->exec("use `$name`;"); }
    else {
        $db = mysqli_init();
        $db->real_connect($host, $user, $password, $way == 'select' ? null : $name, 0, $socket ?? null, $way == 'zip' ? MYSQLI_CLIENT_COMPRESS : 0);
        if ($way == 'select') $db->select_db($name);
        if ($way == 'change') $db->change_user($user, $password, $name);
    }
    foreach (explode(';', $sql) as $one) $rows = $db->query(str_replace('LONG()', "'" . str_repeat('x', $long) . "'", $one));
    echo $rows === true ? 'done' : implode(' ', array_map('current', iterator_to_array($rows)));
} catch (Exception $error) { echo 'error ', $error->getCode(); error_log($error->getMessage()); }"""
FLOOD = """<?php foreach ($_GET['to'] as $host) {
    for ($n = 0; $n < 50 && ($open[] = @fsockopen($host ?: getenv('DB_HOST'), 3306)) && str_contains(fread(end($open), 999), 'MariaDB');) $n++;
    echo "$n ";
}"""
HOLD = """for ($open = []; count(array_filter($open)) < 4; usleep(9999)) $open[] = @fsockopen(getenv('DB_HOST'), 3306);
for (touch('held'); !file_exists('enough');) usleep(99999);"""
WAYS = ("plain", "pdo", "select", "change", "zip")
NO_LOGIN, NO_DATABASE, NO_PRIVILEGE, NO_SERVER = (f"error {number}" for number in (1045, 1044, 1142, 2002))

SITES = (f"[site {A}]\naddress = nfs\nuser = 1001\ndatabases = shop_wp, Shop-forum\ndatabase-size = 24M\ndatabase-connections = 10\n"
         f"database-user = ann {hashed('old')}\ndatabase-user = forum {hashed('old')} Shop-forum\n"
         f"[site {B}]\naddress = nfs\nuser = 1002\ndatabases = shopXwp\ndatabase-user = ann {hashed('other')}\n")


class Databases(Hosting):
    def services(self, node):
        return super().services(node) | ({"operated": "kind = group\nwants = command@%{shares}\n"} if node.role == "php" else {})

    def query(self, sql="SELECT * FROM t", site=A, **how):
        fields = {"host": "localhost", "user": "ann", "password": "old", "name": "shop_wp", "way": "plain", "long": 0, "sql": sql}
        return self.get(site, "/sql.php?" + urllib.parse.urlencode(fields | how))[1]

    def becomes(self, expected, *words, **how):
        wait_for(expected, lambda: self.query(*words, **how) == expected)

    def rows(self, site=A):
        return [self.query(site=site, name=name) for name in ("shop_wp", "Shop-forum")]

    def write(self, word, site=A):
        for name in ("shop_wp", "Shop-forum"):
            self.becomes("done", f"CREATE OR REPLACE TABLE t (word TEXT); INSERT INTO t VALUES ('{word}')", site, name=name)


@pytest.fixture(scope="module")
def cluster(image_programs):
    with hosting(SITES, Databases) as made:
        made.add_database_address()
        for site in (A, B):
            made.put(site, {"sql.php": PAGE})
        yield made


@pytest.fixture
def h(cluster):
    cluster.write("live")
    yield cluster
    print(*(cluster.run("log", f"database-{name}@db", "--lines=9") for name in ("extra", "limits")))
    print(*(cluster.do("php1", "log", f"{name}@{A}", "--lines=9", code=None).stdout for name in ("php-cgi", "database-relay")))


@pytest.mark.parametrize("host", ["localhost", "127.0.0.1"])
def test_the_old_login_works(h, host):
    assert [h.query(host=host, way=way) for way in WAYS] == ["live"] * len(WAYS)
    assert h.query("SELECT LENGTH(LONG())", host=host, long=20 << 20) == str(20 << 20)
    assert h.query(host=host, password="wrong") == NO_LOGIN
    wait_for("an error without the secret", lambda: f"'a_example:ann:{'*' * 24}'" in h.do("php1", "log", f"php-cgi@{A}").stdout)
    assert [h.query(host=host, user="forum", name=name) for name in ("shop_wp", "Shop-forum")] == [NO_DATABASE, "live"]


def test_a_site_can_keep_latin1_for_pages_that_choose_no_character_set(h):
    which = "SELECT @@character_set_client"
    assert h.query(which) == "utf8mb4"
    h.change(r"databases = shop_wp", r"database-charset = latin1\n\g<0>")
    for way in WAYS:
        h.becomes("latin1", which, way=way)
    assert h.query(f"SET NAMES utf8mb4; {which}") == h.query(which, site=B, password="other", name="shopXwp") == "utf8mb4"
    h.change("database-charset = latin1\n", "")
    h.becomes("utf8mb4", which)


def test_a_neighbour_who_knows_the_password_gets_nothing(h):
    ways = {"localhost": NO_LOGIN, "127.0.0.1": NO_LOGIN, "": NO_LOGIN, "127.33.3.233:7789": NO_SERVER}
    assert {host: h.query(site=B, host=host) for host in ways} == ways
    assert [h.query(site=site, socket=f"/run/database@{A}") for site in (A, B)] == ["live", NO_SERVER]
    assert (h.query(site=B, password="other"), h.query(name="shopXwp")) == (NO_DATABASE, NO_DATABASE)


@pytest.mark.parametrize("line, message", [
    ("databases = SHOP_wp", f"the site {A} has"), ("databases = a_example", f"the site {A} has"), ("databases = MySQL", "does not use itself"),
    ("databases = ib_logfile101", "does not use itself"), ("databases = _scratch_1", "a letter or digit"), ("databases = a`b", "a letter or digit"),
    ("database-user = bob hunter2", "found no hash"), (f"database-user = bob {hashed('x')} shop_wp", "one of the site's")])
def test_a_wrong_name_is_refused(h, line, message):
    said = h.change("databases = shopXwp", rf"\g<0>\n{line}", code=1).stderr
    assert message in said and "hunter2" not in said


def test_all_databases_and_users_share_the_sites_limits(h):
    h.query("CREATE TABLE big (b LONGBLOB); INSERT INTO big SELECT REPEAT('x', 1 << 20) FROM seq_1_to_26", name="Shop-forum", user="forum")
    h.becomes(NO_PRIVILEGE, "UPDATE t SET word = 'live'")
    assert h.query("CREATE OR REPLACE TABLE t (n INT)", B, name="shopXwp", password="other") == "done"
    h.becomes("done", "DROP TABLE IF EXISTS big", name="Shop-forum")
    h.becomes("done", "UPDATE t SET word = 'live'")
    assert h.query("SELECT @@max_user_connections") == "10"
    h.query(";".join(f"CREATE EVENT e{n} ON SCHEDULE EVERY 1 DAY STARTS NOW() + INTERVAL 1 DAY DO DO 1" for n in range(12)))
    h.becomes("10", "SELECT COUNT(*) FROM information_schema.EVENTS WHERE STATUS = 'ENABLED'")


def test_pages_commands_and_the_relay_share_one_count_of_sockets(h):
    """Each had its own, so a site could take all connections of the server without a login."""
    def flood(*hosts):
        return h.get(A, "/flood.php?" + urllib.parse.urlencode([("to[]", host) for host in hosts]))[1]

    h.put(A, {"flood.php": FLOOD})
    wait_for("direct ones use up the relay's", lambda: flood("", "127.0.0.1") == "11 0 ")
    wait_for("a relayed one counts once", lambda: flood("127.0.0.1", "") == "11 0 ")
    with ThreadPoolExecutor() as pool:
        pool.submit(h.do, "php1", "run", A, "--", "php", "-r", HOLD)
        try:
            wait_for("the command holds four", lambda: (h.data / A / "held").exists())
            h.do("php1", "restart", f"php-cgi@{A}")
            wait_for("a restart keeps the count", lambda: flood("") == "7 ")
            assert h.query("SELECT 1", B, name="shopXwp", password="other") == "1"
        finally:
            (h.data / A / "enough").touch()
    for old, new in ((10, 20), (20, 10)):
        h.change(f"database-connections = {old}", f"database-connections = {new}")
        wait_for("the new limit", lambda: flood("") == f"{new + 1} ")


def test_a_load_and_its_way_back_touch_one_database(h):
    dump = h.do(h.active(), "database", "dump", f"{A}/Shop-forum").stdout
    h.do(h.active(), "database", "load", f"{A}/Shop-forum", input=dump.replace("'live'", "'loaded'"))
    assert h.rows() == ["live", "loaded"]
    assert "found no copy" in h.run("database", "load", f"{A}/shop_wp", "--back", code=1)
    h.run("database", "load", f"{A}/Shop-forum", "--back")
    assert h.rows() == ["live", "live"]
    assert "found no database shop_wp" in h.run("database", "dump", f"{B}/shop_wp", code=1)


def test_each_gets_a_nightly_dump(h):
    folder = h.data / A / ".database"
    for path in wait_for("the first dump", lambda: list(folder.glob("????-??-??.sql.gz"))):
        path.unlink()
    for name in ("shop_wp", "Shop-forum"):
        wait_for(name, lambda: any(b"'live'" in gzip.decompress(path.read_bytes()) for path in folder.glob(f"*.{name}.sql.gz")))


def test_a_restore_brings_all_back_and_can_be_undone(h):
    h.run("backup", "now", A)
    h.run("backup", "prove", A)
    h.write("spam")
    assert h.query("DROP DATABASE shop_wp") == "done"
    [account] = h.sql("SELECT User FROM mysql.global_priv WHERE User LIKE 'a_example:forum:%'")
    with subprocess.Popen(h.client("-u", account, "-pold", "-e", "LOCK TABLE t WRITE; SELECT 1; DO SLEEP(999)", "Shop-forum"),
                          stdout=subprocess.PIPE) as intruder:
        assert intruder.stdout.readline()
        h.run("restore", A, "--yes")
    h.becomes("live")
    assert h.rows() == ["live", "live"] and intruder.returncode == 1
    h.run("restore", A, "--back", "--yes")
    h.becomes("spam", name="Shop-forum")


@pytest.mark.parametrize("loss, how", [("DROP DATABASE shop_wp", "dropped"), ("DROP DATABASE shop_wp; CREATE DATABASE shop_wp", "emptied")])
def test_a_lost_database_is_an_alarm_and_its_last_copy_stays(h, loss, how):
    """The backup only noted a dropped database. The next `apply` created it again, and the empty copies displaced the last good one."""
    h.change("^", "backup-keep = 1 daily\n")
    h.wait_saved()
    assert "the database" not in h.run("backup", "now", A), "its main database has always been empty"
    h.sql(loss)
    saved = re.search(rf"the database shop_wp was {how}, and is in the backup --as-of=(\S+)", h.run("backup", "now", A))[1]
    wait_for("the alarm", lambda: f"the backup of {A} lacks files or a database" in h.run("why"))
    *earlier, good, lacking = h.backups(A)
    assert (good["lacks_database"], lacking["lacks_database"]) == (False, True)
    assert "lacking:shop_wp" in h.restic("snapshots", lacking["id"], site=A), "a later loss of another one must begin a new group"

    h.restic("forget", *(row["id"] for row in earlier), site=A)
    h.restic("rewrite", "--forget", "--new-time=2020-01-15 12:00:00", good["id"], site=A)
    h.run("backup", "prove", A)
    assert [row["lacks_database"] for row in h.backups(A)] == [False, True]

    [record] = h.data.glob(f".backup/*/{A}~databases")
    record.write_text(re.sub(r"shop_wp \d+", f"shop_wp {int(time.time()) - 8 * 86400}", record.read_text()))
    assert ("the database shop_wp was" in h.run("backup", "now", A)) == (how == "dropped"), "a site may empty one on purpose"
    assert h.backups(A)[-1]["lacks_database"]

    h.run("restore", A, "--database", f"--as-of={saved}", "--yes")
    h.becomes("live")
    assert "the database" not in h.run("backup", "now", A)
    wait_for("the alarm's end", lambda: "lacks files" not in h.run("why"))
    h.change("backup-keep = 1 daily\n", "")


def test_a_clone_has_the_same_login_and_its_own_data(h):
    h.run("site", "clone", A, "copy.example", "--yes")
    h.becomes("live", site="copy.example")
    h.write("copy", "copy.example")
    assert h.rows() == ["live", "live"]
    assert {h.query(site="copy.example", way=way, host=host) for way in WAYS for host in ("localhost", "127.0.0.1")} == {"copy"}
    assert (h.query("SELECT * FROM shop_wp.t", "copy.example"), h.query(site="copy.example", host="")) == (NO_PRIVILEGE, NO_LOGIN)


def test_a_changed_line_takes_effect_in_the_server(h):
    h.change("database-user = ann .*\n.*", f"database-user = ann {hashed('new')} shop_wp")
    h.becomes(NO_DATABASE, password="new", name="Shop-forum")
    assert (h.query(), h.query(password="new")) == (NO_LOGIN, "live")
    wait_for("the user is gone", lambda: not h.sql("SELECT User FROM mysql.global_priv WHERE User LIKE 'a_example:forum:%'"))
    h.change("database-user = ann .*", f"database-user = ann {hashed('old')}")


def test_a_removed_site_keeps_its_databases_until_it_is_purged(h):
    h.run("site", "remove", A, "--yes")
    h.change(r"\[site b.example\]", r"[site shop.wp]\naddress = nfs\nuser = 1009\ndatabase = yes\n\g<0>\ndatabases = Shop-forum")
    wait_for("the alarms", lambda: all(text in json.dumps(h.ask(h.active(), "status")) for text in ("cannot get the database", "of its name")))
    assert h.sql("SELECT DISTINCT SUBSTRING_INDEX(User, ':', 1) FROM mysql.db WHERE Db IN ('Shop-forum', 'shop\\\\_wp')") == ["a_example"]
    assert "a removed site has" in h.run("database", "dump", "shop.wp", code=1)
    h.run("site", "purge", A, "--yes")
    assert "shop_wp" not in h.sql("SHOW DATABASES") and not h.sql("SELECT User FROM mysql.global_priv WHERE User LIKE 'a_example%'")
    assert not list(h.data.glob(".before-load/*"))
    assert "CREATE TABLE" not in h.run("database", "dump", f"{B}/Shop-forum")
