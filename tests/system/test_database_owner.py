"""`ssh SITE@HOST database load`: the real sshd, the shipped sandbox of a php node, and MariaDB with the sites' limits."""

import contextlib
import gzip
import pathlib
import re
import shutil
import socket
import subprocess
import threading

import pytest

import sandboxed_site
from database_server import CLUSTER, SOCKET, Databases, password
from https_site import of
from random_tables import UNREPEATABLE
from site_owners import Customers, needs_ssh
from supervised import BINARY, wait_for

pytestmark = [needs_ssh, *sandboxed_site.pytestmark]

SITE, NAME = "b.example", "b_example"
LIVE = f"(DATABASE() = '{NAME}')"
GROW = "CREATE TABLE large (a LONGBLOB); INSERT INTO large SELECT REPEAT('x', 1 << 20) FROM seq_1_to_24 WHERE {0}; DO SLEEP(600 * {0});"


class Hosting(Databases):
    """The server shares the php node's loopback."""

    def start_all(self, php):
        self.php = php
        (self.where / "cluster.conf").write_text(f"{CLUSTER}[share {SITE}]\naddress = nfs\nuser = 1002\ndatabase = yes\ndatabase-size = 16M\n")
        self.start("server", "nsenter", "--net", f"--target={php.main_pid()}", "unshare", "--mount", "sh", "-ec",
                   f"mount -t tmpfs none /run; mount -t tmpfs -o size=400M none {self.where}/place; "
                   f"exec {BINARY} worker database serve none {self.where}/place {self.where}/settings --innodb-buffer-pool-size=32M")
        wait_for("the server", lambda: self.as_root("SELECT 1") == "1")
        self.tend("--portable-names")
        self.start_limits()

    def start_limits(self):
        notices = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        notices.bind(path := str(self.where / f"notify{len(self.processes)}"))
        threading.Thread(target=self.keep_notices, args=[notices], daemon=True).start()
        self.start("limits", "nsenter", "-t", str(self.processes[0].pid), "-m", "env", f"NOTIFY_SOCKET={path}",
                   BINARY, "worker", "database", "limits", SOCKET, str(self.where / "place"))
        self.limits = self.processes[-1]

    def keep_notices(self, notices):
        """Alarms are among them."""
        with notices, open(self.where / "notices", "ab", 0) as file:
            while True:
                file.write(notices.recv(1 << 16) + b"\n")

    @contextlib.contextmanager
    def command(self, sql, *words):
        (self.where / "input").write_text(sql)
        ssh = ["nsenter", "--net", "--mount", f"--target={self.php.main_pid()}", "ssh", *self.php.options("bob"), f"{SITE}@127.0.0.1"]
        with open(self.where / "input") as file, subprocess.Popen([*ssh, "database", *words], stdin=file, stdout=subprocess.PIPE,
                                                                  stderr=subprocess.STDOUT, text=True) as process:
            try:
                yield process
            finally:
                process.kill()

    def owner(self, code, sql, *words):
        with self.command(sql, *words) as process:
            said = process.communicate(timeout=240)[0]
        assert process.returncode == code, said + self.log("limits")
        return said

    def sleeper(self):
        query = "SELECT ID FROM information_schema.PROCESSLIST WHERE INFO LIKE 'DO SLEEP(600%' AND TIME > 0 AND STATE = 'User sleep'"
        wait_for("that statement", lambda: self.as_root(query))
        return self.as_root(query)

    def scratch(self):
        return self.as_root("SHOW DATABASES LIKE '%scratch%'; SELECT User FROM mysql.global_priv WHERE User LIKE '%scratch%'")

    def is_as_it_was(self):
        return self.ask(SITE, "SHOW TABLES; CALL p") == "t\ntoday"


@pytest.fixture(scope="module")
def hosting(tmp_path_factory):
    php = Customers(tmp_path_factory.mktemp("php"))
    php.write("services/command@.service",
              of("tasks", "command@").replace("%{share.database}", f"DB_HOST=127.0.0.1 DB_NAME={NAME} DB_PASSWORD={password(SITE)}"))
    made = Hosting(tmp_path_factory.mktemp("data"))
    with php:
        try:
            made.start_all(php)
            yield made
        finally:
            made.stop()


@pytest.fixture
def h(hosting):
    hosting.as_root(f"KILL USER {NAME}; CREATE OR REPLACE DATABASE {NAME}")
    hosting.php.in_network("rm", "-rf", f"/srv/{SITE}/.database")
    assert hosting.ask(SITE, "CREATE TABLE t SELECT 'today' AS a; CREATE PROCEDURE p() SELECT a FROM t;"
                             "CREATE EVENT e ON SCHEDULE EVERY 1 YEAR STARTS '2037-01-01' DO DO 1") == ""
    yield hosting
    wait_for("no scratch database is left", lambda: not hosting.scratch())


def test_a_wrong_file_fails_in_the_trial_which_reaches_no_real_table(h):
    """The owner's load dropped the table, and then stopped."""
    said = h.owner(1, f"DROP TABLE t; EXECUTE IMMEDIATE 'DROP TABLE {NAME}.t'", "load")
    assert "denied" in said and "the file has failed in a scratch database" in said and h.is_as_it_was()
    assert "denied" in h.ask(SITE, f"CREATE DATABASE _scratch_1_{NAME}")


def test_nothing_is_loaded_if_the_copy_fails_its_trial(h):
    h.ask(SITE, UNREPEATABLE)
    said = h.owner(1, "DROP TABLE t", "load")
    assert "a copy of the present database has failed" in said and "`visits`.`day`" in said
    assert "today" in h.owner(0, "", "dump")


def test_a_load_ends_the_sessions_from_before_and_those_that_begin_meanwhile(h):
    folder = pathlib.Path(f"/proc/{h.php.main_pid()}/root/srv/{SITE}/.sessions")
    folder.mkdir(exist_ok=True)
    shutil.chown(folder, folder.parent.stat().st_uid)
    (folder / "sess_before").touch()
    with h.command(f"DROP TABLE t; DO SLEEP(600 * {LIVE})", "load") as load:
        sleeper = h.sleeper()
        assert not (folder / "sess_before").exists()
        (folder / "sess_meanwhile").touch()
        h.as_root(f"KILL QUERY {sleeper}")
        said = load.communicate(timeout=240)[0]
    assert "sessions ended: 1" in said and not list(folder.iterdir()), said


def test_a_load_that_fails_half_way_is_undone_and_loses_no_order(h):
    with h.command(f"CREATE TABLE new (a INT); DROP PROCEDURE p; DO SLEEP(600 * {LIVE})", "load") as load:
        h.as_root(f"INSERT INTO {NAME}.t VALUES ('order'); KILL {h.sleeper()}")
        said = load.communicate(timeout=240)[0]
    assert load.returncode == 1 and "is undone" in said and h.is_as_it_was(), said
    kept = pathlib.Path(f"/proc/{h.php.main_pid()}/root/srv/{SITE}", re.search(r"is kept in (\S+)", said)[1])
    assert b"'order'" in gzip.decompress(kept.read_bytes())


def test_a_load_that_stops_at_the_size_limit_is_undone(h):
    """The site has just lost the right to create the old tables."""
    assert "is undone" in h.owner(1, "DROP TABLE t;" + GROW.format(LIVE), "load") and h.is_as_it_was()


def test_the_way_back_is_named_after_a_lost_connection(h):
    with h.command(f"DROP TABLE t; DO SLEEP(600 * {LIVE})", "load"):
        h.sleeper()
    way_back = re.search("has not ended: database (.*)", h.owner(1, "", "load"))[1]
    h.owner(0, "", *way_back.split())
    assert h.is_as_it_was() and "has not ended" not in h.owner(1, "", "load")


@pytest.mark.parametrize("sql", [GROW.format(1), "EXECUTE IMMEDIATE CONCAT('CREATE PROCEDURE q() DO \"', REPEAT('x', 9 << 20), '\"'); DO SLEEP(600)"],
                         ids=["rows", "programs"])
def test_a_trial_gives_no_more_room(h, sql):
    assert "database-size" in h.owner(1, sql, "load") and h.is_as_it_was()


def test_a_site_has_one_scratch_database_and_cannot_keep_it(h):
    """Not even if the service that has lent it dies."""
    with h.command("DO SLEEP(600)", "load"):
        h.sleeper()
        lent = h.scratch()
        h.limits.kill()
        with h.command("DO SLEEP(600)", "load"):
            wait_for("the second request", lambda: "'scratch database'" in h.as_root("SHOW PROCESSLIST"))
            h.start_limits()
            for _ in range(2):
                h.as_root(f"ALTER USER {NAME} WITH MAX_USER_CONNECTIONS 77")
                wait_for("a look at the site", lambda: "CONNECTIONS 77" not in h.ask(SITE, "SHOW GRANTS"))
            assert h.scratch() == lent != ""


def test_a_scratch_database_that_its_owner_has_locked_counts_for_the_size_of_the_site(h):
    h.as_root("SET GLOBAL innodb_lock_wait_timeout = 1")
    h.owner(1, "CREATE TABLE x SELECT REPEAT('x', 1 << 20) AS a FROM seq_1_to_2;"
               "XA START 'x'; INSERT INTO x VALUES (''); XA END 'x'; XA PREPARE 'x'; NONSENSE", "load")
    wait_for("the alarm", lambda: "scratch database that cannot be dropped" in h.log("notices"))
    h.run("truncate", "-s", "15M", f"{h.where}/place/files/{NAME}/large")
    wait_for("the limit", lambda: "denied" in h.ask(SITE, "UPDATE t SET a = a"))
    h.as_root("XA ROLLBACK 'x'; SET GLOBAL innodb_lock_wait_timeout = DEFAULT")
    wait_for("its end", lambda: h.ask(SITE, "UPDATE t SET a = a") == "")
    h.run("rm", f"{h.where}/place/files/{NAME}/large")


def test_an_owners_dump_and_way_back_are_exact(h):
    """They had six digits of a FLOAT."""
    h.ask(SITE, "CREATE TABLE places (lat FLOAT, lon FLOAT DEFAULT 13.404954, vote ENUM('none', X'f09f918e'));"
                "INSERT INTO places VALUES (52.520008, DEFAULT, 2); CREATE VIEW v AS SELECT * FROM places; CREATE PROCEDURE p() DO 1")
    shown = "SELECT ROUND(lat, 6), ROUND(DEFAULT(lon), 6), HEX(vote) FROM places"
    dump = h.owner(0, "", "dump")
    assert "is undone" in h.owner(1, "NONSENSE", "load", "--force")
    for words in (["DROP TABLE places", "load", "--force"], ["", "load", "--back"], [dump, "load", "--force"]):
        h.owner(0, *words)
    assert h.ask(SITE, shown).split() == ["52.520008", "13.404954", "F09F918E"]


def test_an_owner_names_one_of_his_extra_databases(h):
    h.as_root(f"CREATE DATABASE old; CREATE DATABASE other; GRANT ALL ON old.* TO {NAME}")
    said = h.owner(0, "CREATE TABLE t SELECT 'loaded' AS a", "load", "old")
    assert "loaded" in h.owner(0, "", "dump", "old") and h.is_as_it_was()
    h.owner(0, "", *re.search("before this load: database (.*)", said)[1].split())
    assert h.as_root("SHOW TABLES FROM old") == "" and "found no database other" in h.owner(1, "", "dump", "other")
