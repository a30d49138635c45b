"""The key `time-zone`. A site that moved in ran by UTC: its tasks, NOW() and TIMESTAMP columns were off by hours."""

import datetime
import pathlib
import re
import subprocess
import urllib.parse
import zoneinfo

import pytest

from backup_cluster import A, B, Hosting, hosting, pytestmark  # noqa: F401
from cpanel import hashed
from supervised import BINARY, TOP, wait_for
from unpacked import PHP_VERSIONS

BERLIN, TOKYO = "Europe/Berlin", "Asia/Tokyo"
SITES = (f"[site {A}]\naddress = nfs\nuser = 1001\ndatabases = shop\ndatabase-user = ann {hashed('old')}\nshell = yes\ntime-zone = europe/berlin\n"
         f"[site {B}]\naddress = nfs\nuser = 1002\ndatabase = yes\n")
PAGE = """<?php try {
    $login = $_GET['user'] ? ['localhost', $_GET['user'], 'old', 'shop'] : array_map('getenv', ['DB_HOST', 'DB_USER', 'DB_PASSWORD', 'DB_NAME']);
    if ($_GET['again']) (new mysqli($login[0] = "p:$login[0]", ...array_slice($login, 1)))->close();
    $db = new mysqli(...$login);
    foreach (explode(';', $_GET['sql']) as $one) $rows = $db->query($one);
    echo $rows === true ? 'done' : implode('|', array_merge(...$rows->fetch_all()));
} catch (Exception $error) { echo 'error ', $error->getCode(); }"""
SEASONS = "SELECT FROM_UNIXTIME(1768478400), FROM_UNIXTIME(1784116800)"  # noon UTC
IN_BERLIN, IN_UTC = "2026-01-15 13:00:00|2026-07-15 14:00:00", "2026-01-15 12:00:00|2026-07-15 12:00:00"


class Zoned(Hosting):
    def services(self, node):
        more = {"operated": "kind = group\nwants = command@%{shares} cron@%{shares.cron}\n"}
        return super().services(node) | (more if node.role == "php" else {})

    def query(self, sql, site=A, user="", again=0):
        return self.get(site, "/sql.php?" + urllib.parse.urlencode({"sql": sql, "user": user, "again": again}))[1]

    def becomes(self, expected, *words, **how):
        wait_for(expected, lambda: self.query(*words, **how) == expected, 300)

    def set_zone(self, site, zone):
        self.run("site", "set", site, f"time-zone={zone}", "--yes")
        self.becomes(zone or "SYSTEM", "SELECT @@time_zone", site)


@pytest.fixture(scope="module")
def h(image_programs):
    with hosting(SITES, Zoned) as cluster:
        cluster.add_database_address()
        for site in (A, B):
            cluster.put(site, {"sql.php": PAGE, "index.php": "<?php echo date_default_timezone_get(), ' ', getenv('TZ');"})
        cluster.becomes(BERLIN, "SELECT @@time_zone", user="ann")
        yield cluster


def check(h, tmp_path, zones):
    sites = "".join(f"[site s{number}.example]\naddress = nfs\nuser = {1001 + number}\ntime-zone = {zone}\n" for number, zone in enumerate(zones))
    top = h.cluster_file().partition("[site")[0].replace("cluster = ", "idle-stop = 15m\nports = by-user\ncluster = ", 1)
    (tmp_path / "cluster.conf").write_text(top + sites)
    return subprocess.run([BINARY, "config", tmp_path / "cluster.conf"], capture_output=True, text=True).stderr


def test_the_program_knows_the_zones_of_the_images_and_no_others(h, tmp_path):
    source = pathlib.Path(TOP, "services/php/time-zone/zones.c").read_text()
    listed = {prefix + place for prefix, places in re.findall(r'\{"([\w/]*)",([^}]*)\}', source) for place in re.findall(r"[\w/+-]+", places)}
    installed = set(re.findall(r"(?m)^(?:Z|L \S+) (\S+)", pathlib.Path("/usr/share/zoneinfo/tzdata.zi").read_text())) - {"Factory"}
    assert listed == installed and check(h, tmp_path, listed) == ""
    for version in PHP_VERSIONS:
        script = "foreach (array_slice($argv, 1) as $zone) if (ini_set('date.timezone', $zone) === false) echo $zone;"
        assert subprocess.check_output([f"/usr/bin/php{version}", "-nr", script, *listed]) == b""
    for wrong, hint in (("Tokyo", TOKYO), ("Europe/Tokyo", TOKYO), ("Europe/Berlim", BERLIN), ("+02:00", BERLIN), ("../../etc/passwd", BERLIN)):
        assert f"expected a time zone, such as {hint}" in check(h, tmp_path, [wrong])


def test_pages_commands_and_all_database_users_have_it(h):
    assert [h.get(site)[1] for site in (A, B)] == [f"{BERLIN} {BERLIN}", "UTC "]
    script = "echo date('H', 1784116800), ' ', `date -d @1784116800 +%H`;"
    assert h.do("php1", "run", A, "--", "php", "-r", script).stdout.split() == ["14", "14"]
    assert [h.query(SEASONS), h.query(SEASONS, user="ann"), h.query(SEASONS, B)] == [IN_BERLIN, IN_BERLIN, IN_UTC]
    assert [h.query(SEASONS, user=user, again=1) for user in ("", "ann")] == [IN_BERLIN] * 2, "PHP resets a connection that it uses again"
    h.run("site", "set", A, f"database-user=ann {hashed('old')}", f"database-user=bob {hashed('old')}", "--yes")
    h.becomes(IN_BERLIN, SEASONS, user="bob")


def test_the_first_connection_of_a_new_server_has_it(h):
    node = h.active()
    h.do(node, "restart", "mariadb@db", "--force")
    assert wait_for("a response", lambda: (text := h.query(SEASONS)).startswith("20") and text, 300) == IN_BERLIN


def test_its_role_runs_no_code(h):
    """Such code would count for no site's limits."""
    assert h.query("CREATE DEFINER = CURRENT_ROLE PROCEDURE p() DO 1; CALL p()").startswith("error")
    h.query("DROP PROCEDURE p")


def test_tasks_are_due_by_it(h):
    def hours(zone):
        now = datetime.datetime.now(zoneinfo.ZoneInfo(zone))
        return f"{now.hour},{(now.hour + 1) % 24}"

    h.put(B, {"note.php": "<?php file_put_contents($argv[1], date_default_timezone_get() . ' ' . getenv('TZ'));"})
    h.run("site", "set", B, f"time-zone={TOKYO}", f"cron=* {hours('UTC')} * * * php note.php utc", f"cron=* {hours(TOKYO)} * * * php note.php own",
          "--yes")
    own = h.data / B / "own"
    wait_for("the task", lambda: own.exists() and own.read_text() == f"{TOKYO} {TOKYO}", 300)
    assert not (h.data / B / "utc").exists()
    h.run("site", "set", B, "cron=", "--yes")


def test_events_follow_the_key_and_keep_their_time_of_day(h):
    events = "SELECT TIME_ZONE, STARTS, DEFINER, CHARACTER_SET_CLIENT FROM information_schema.EVENTS WHERE EVENT_NAME <> 'note' ORDER BY EVENT_NAME"
    daily = "ON SCHEDULE EVERY 1 DAY STARTS '2036-07-01 03:00' DO DO 1"
    h.set_zone(B, "")
    assert h.query(f"SET NAMES latin1; CREATE EVENT `a``'b` {daily}; SET time_zone = '+05:00'; CREATE EVENT fixed {daily}", B) == "done"
    start = datetime.datetime.now(zoneinfo.ZoneInfo(TOKYO)) - datetime.timedelta(hours=1)  # by UTC, that is hours ahead
    assert h.query(f"CREATE TABLE seen (zone TEXT); CREATE EVENT note ON SCHEDULE EVERY 1 SECOND STARTS '{start:%F %T}' "
                   "DO INSERT INTO seen VALUES (@@time_zone)", B) == "done"
    for zone in (TOKYO, BERLIN, ""):
        h.set_zone(B, zone)
        assert h.query(events, B) == f"{zone or 'SYSTEM'}|2036-07-01 03:00:00|b_example@%|latin1|+05:00|2036-07-01 03:00:00|b_example@%|latin1"
        if zone == TOKYO:
            h.becomes(TOKYO, "SELECT DISTINCT zone FROM seen", B)
            h.query("DROP EVENT note", B)
    assert "_zone_" not in h.query("SHOW GRANTS", B)
    for number in range(101):
        assert h.query(f"CREATE EVENT e{number} {daily.replace(' DO ', ' DISABLE DO ', 1)}", B) == "done"
    h.set_zone(B, BERLIN)
    assert h.query(f"SELECT COUNT(*) FROM information_schema.EVENTS WHERE TIME_ZONE = '{BERLIN}' AND STATUS = 'DISABLED'", B) == "101"


def test_a_clone_has_the_zone_and_the_same_moments(h):
    """Berlin has both at 02:30."""
    moments = "1792888200|1792891800"
    assert h.query("CREATE TABLE t (at TIMESTAMP); SET time_zone = '+00:00'; INSERT INTO t VALUES ('2026-10-25 00:30'), ('2026-10-25 01:30'); "
                   f"SET time_zone = '{BERLIN}'; CREATE EVENT e ON SCHEDULE AT '2036-07-01 03:00' DO DO 1") == "done"
    h.run("site", "clone", A, "copy.example", "--yes")
    h.becomes(moments, "SELECT UNIX_TIMESTAMP(at) FROM t ORDER BY 1", "copy.example")
    assert h.query(SEASONS, "copy.example") == IN_BERLIN
    assert h.query("SELECT TIME_ZONE, EXECUTE_AT FROM information_schema.EVENTS", "copy.example") == f"{BERLIN}|2036-07-01 03:00:00"
