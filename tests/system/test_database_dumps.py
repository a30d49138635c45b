"""Dumps and loads with Debian's MariaDB: no site keeps another from its dump, and a load says what it has done."""

import contextlib
import errno
import gzip
import os
import re
import shutil
import socket
import subprocess
import time

import pytest

from database_server import SITES, SOCKET, Databases, password, pytestmark  # noqa: F401
from dump_server import A, B, NAMES, ROOT, as_page, as_root, empty_databases, inside, load, one_server, stop_last  # noqa: F401
from random_tables import UNREPEATABLE
from supervised import BINARY, wait_for
from unpacked import mount


def content(server, database=NAMES[A]):
    """All of a database, without its name and its owner."""
    dump = server.run("mariadb-dump", *ROOT[1:], "--skip-comments", "--routines", "--events", database)
    assert dump.returncode == 0, dump.stderr
    return re.sub(r"DEFINER=\S+?`@`\S+?`", "", dump.stdout).replace(f"`{database}`", "DATABASE")


@contextlib.contextmanager
def night(server, tmp_path):
    """The dumps of one night. Yields functions for the log and the last alarm."""
    name = f"night-{tmp_path.name}"
    alarms = [""]
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as notify:
        notify.bind(f"\0{name}-{os.getpid()}")
        notify.setblocking(False)

        def alarm():
            with contextlib.suppress(BlockingIOError):
                while True:
                    alarms.extend(re.findall("ALARM=(.*)", notify.recv(8192).decode()))
            return alarms[-1]
        server.start(name, *inside(server), "env", f"NOTIFY_SOCKET=@{name}-{os.getpid()}", BINARY, "worker", "database", "tend", SOCKET,
                     str(server.shares), *SITES)
        try:
            yield lambda: alarm() is not None and server.log(name), alarm
        finally:
            stop_last(server)


def dumps_of(server, site):
    return sorted((server.shares / site / ".database").glob("2*.sql.gz"))


HANDWRITTEN = {
    "lines in a string": "CREATE TABLE t (a TEXT);\nINSERT INTO t VALUES ('one;\nuse this;\ncreate database notes;\nend');\nSELECT a FROM t",
    "use index": "CREATE TABLE t (a INT, KEY k (a));\nDELIMITER //\nCREATE PROCEDURE p() BEGIN SELECT a FROM t\nUSE INDEX (k);\nEND//\n"
                 "DELIMITER ;\nSELECT 1 AS one\\G\n",
    "insert ends a procedure": "CREATE TABLE t (a INT);\nDELIMITER $$\nCREATE DEFINER=`root`@`localhost` PROCEDURE p()\n"
                               "INSERT INTO t VALUES (1)$$\nCREATE DEFINER=`root`@`localhost` PROCEDURE q() SELECT 1$$\n",
    "alter database": "CREATE TABLE t (a TEXT);\nALTER DATABASE `old` CHARACTER SET latin1 COLLATE latin1_bin ;\nCREATE TABLE u (a TEXT);\n",
    "old name in a view": "CREATE TABLE t (a INT);\nCREATE VIEW v AS SELECT `old`.`t`.`a` AS `a` FROM `old`.`t`;\n",
    "table named as the database": "USE old\nCREATE TABLE old (a INT);\nINSERT INTO old.old VALUES (1);\nSELECT old.a FROM old.old;\n",
    "windows": "\ufeffCREATE TABLE t (a TEXT);\r\nDELIMITER ;;\r\nINSERT INTO t VALUES ('grün\r\n');;\r\n",
}


@pytest.mark.parametrize("case", HANDWRITTEN)
def test_a_load_gives_what_the_plain_client_gives(empty, case):
    """Lines that began with "use " were cut out of strings and procedures, and the old database's name stopped a load half way."""
    as_root(empty, "DROP DATABASE IF EXISTS old; CREATE DATABASE old")
    plain = empty.run(*ROOT, "old", input=HANDWRITTEN[case])
    assert plain.returncode == 0, plain.stderr
    expected = content(empty, "old")
    as_root(empty, "DROP DATABASE old")
    assert load(empty, HANDWRITTEN[case]) == (0, plain.stdout, "")
    assert content(empty).replace("`old`", "DATABASE") == expected


def test_a_wide_table_of_an_older_server_is_loaded(empty):
    columns = ", ".join(f"c{i} TEXT" for i in range(15))
    assert load(empty, f"CREATE TABLE wide ({columns}) ROW_FORMAT=COMPACT;") == (0, "", "")


def test_an_empty_or_cut_dump_changes_nothing(empty):
    """They were loaded as far as they went, with exit code 0."""
    empty.ask(A, "CREATE TABLE t (a TEXT); INSERT INTO t VALUES ('first'), ('second')")
    dump, without_comments = empty.run(BINARY, "database", "dump", A).stdout, content(empty)
    empty.ask(A, "INSERT INTO t VALUES ('third')")
    before = content(empty)
    for broken in ("", dump[:dump.index("INSERT")], dump[:dump.index("second")], without_comments[:without_comments.index("INSERT")],
                   gzip.compress(dump.encode())[:-20], dump.encode("utf-16"), f"DROP TABLE t; DO '{'x' * 70_000_000}';"):
        code, _, said = load(empty, broken)
        assert code == 1 and "is as it was" in said, said
    assert content(empty) == before


def test_a_failed_load_is_undone(empty):
    empty.ask(A, "CREATE TABLE t (a INT PRIMARY KEY); CREATE TABLE child (a INT REFERENCES t (a)); INSERT INTO t VALUES (1);"
                 "INSERT INTO child VALUES (1); CREATE VIEW v AS SELECT a FROM t; CREATE PROCEDURE p() SELECT 1")
    before = content(empty)
    wrong = ("DROP TABLE child; ALTER DATABASE CHARACTER SET latin1;\nCREATE TABLE `n``ew` (a INT); CREATE SEQUENCE s;\n"
             "CREATE FUNCTION f() RETURNS INT RETURN 1;\nNONSENSE;\nDROP TABLE t;\n")
    code, _, said = load(empty, wrong)
    assert code == 1 and "at line 4" in said and "is as it was" in said and content(empty) == before
    code, _, said = load(empty, wrong, "--force")
    assert code == 1 and "is undone" in said
    assert content(empty) == before and empty.ask(A, "SELECT @@character_set_database") == "utf8mb4"
    assert not scratch(empty)


def scratch(server):
    return as_root(server, "SHOW DATABASES LIKE '%scratch%'; SELECT User FROM mysql.global_priv WHERE User LIKE '%scratch%'")


def test_each_of_two_wrong_loads_can_be_undone(empty):
    """A load that succeeded removed its copy, even if it was the wrong file."""
    empty.ask(A, "CREATE TABLE t SELECT 1 AS a")
    assert load(empty, "UPDATE a_example.t SET a = a + 1")[0] == 0
    first = empty.way_back
    assert load(empty, "DROP TABLE t")[0] == 0
    assert load(empty, "", "--back")[0] == 0 and empty.ask(A, "SELECT a FROM t") == "2"
    assert load(empty, "", *first)[0] == 0 and empty.ask(A, "SELECT a FROM t") == "1"
    assert "found no copy" in load(empty, "", "--back", "--as-of=2001-01-01")[2]
    assert load(empty, "", "--as-of=1h")[0] == load(empty, "", "--back", "file")[0] == 2


# The last statement shows what must come back. The table z is dumped after all of it.
ODD = {
    "package": ["SET sql_mode = ORACLE", "CREATE PACKAGE p AS FUNCTION f RETURN INT; END",
                "CREATE PACKAGE BODY p AS FUNCTION f RETURN INT AS BEGIN RETURN 7; END; END", "SET sql_mode = ORACLE @@@ SELECT p.f()"],
    "row of zeros": ["CREATE TABLE t (a LONGBLOB, b LONGTEXT CHARSET latin1)",
                     "INSERT INTO t VALUES (CONCAT(REPEAT(X'00', 1200000), X'ff275c'), REPEAT(_latin1 X'e427', 30000))",
                     "SELECT MD5(a), MD5(b) FROM t"],
    "history": ["CREATE TABLE t (a INT) WITH SYSTEM VERSIONING", "INSERT INTO t VALUES (1)", "UPDATE t SET a = 2",
                "SELECT a, row_start, row_end FROM t FOR SYSTEM_TIME ALL ORDER BY a"],
    "history by transaction": ["CREATE TABLE t (a INT, s BIGINT UNSIGNED AS ROW START, e BIGINT UNSIGNED AS ROW END, PERIOD FOR SYSTEM_TIME (s, e)) "
                               "WITH SYSTEM VERSIONING", "INSERT INTO t (a) VALUES (1)", "UPDATE t SET a = 2", "SELECT a FROM t"],
    "floats": ["SET NAMES utf8mb4", "CREATE TABLE `t`` FROM ä` (`a``, ö` FLOAT UNIQUE, b FLOAT(20, 4), c TEXT) WITH SYSTEM VERSIONING",
               "INSERT INTO `t`` FROM ä` VALUES (16777215, 0, 'x'), (16777214, 0, ''), (3.4028234e38, 0, ''), (-1.4e-45, 0, ''), (NULL, 0, '')",
               "INSERT INTO `t`` FROM ä` SELECT RAND(1) * POW(10, seq % 70) / 1e35, RAND(2) * POW(10, seq % 9), seq FROM seq_1_to_2000",
               "CREATE TABLE u (c FLOAT ZEROFILL INVISIBLE, n INT)", "INSERT INTO u (c) VALUES (52.520008)",
               "SET NAMES utf8mb4 @@@ SELECT MD5(GROUP_CONCAT(`a``, ö` + 0e0, b + 0e0, t.c, u.c + 0e0 ORDER BY 1)) FROM `t`` FROM ä` t, u"],
    "members with one text": ["CREATE TABLE t (a ENUM('', 'b') UNIQUE)", "INSERT IGNORE INTO t VALUES (''), ('no member')", "SELECT a + 0 FROM t"],
    "only a virtual column": ["CREATE TABLE t (a INT AS (1))", "INSERT INTO t VALUES (), ()", "SELECT a FROM t"],
    "empty shape": ["CREATE TABLE t SELECT 1 AS a", "ALTER TABLE t ADD p POINT NOT NULL", "INSERT INTO t VALUES (2, POINT(1, 2))",
                    "SELECT HEX(p) FROM t"],
    "unchecked row": ["CREATE TABLE t (a JSON)", "SET check_constraint_checks = 0", "INSERT INTO t VALUES ('{')", "SELECT a FROM t"],
    "sequence": ["CREATE SEQUENCE s NOCACHE", "CREATE TABLE a (n INT DEFAULT NEXTVAL(s))", "INSERT INTO a VALUES ()", "SELECT * FROM a, s"],
    "views": ["CREATE FUNCTION f() RETURNS INT RETURN 7", "CREATE VIEW w AS SELECT f() AS n", "CREATE VIEW v AS SELECT n FROM w", "SELECT n FROM v"],
    "event": ["CREATE EVENT e ON SCHEDULE EVERY 1 YEAR STARTS '2037-01-01' DO DO 1", "SHOW EVENTS"],
    "comment in a trigger": ["CREATE TABLE t (a INT)", "CREATE TRIGGER g BEFORE INSERT ON t FOR EACH ROW SET NEW.a = /* it's */ 1 -- it's one",
                             "INSERT INTO t VALUES (5) RETURNING a"],
    "backslash in a trigger": ["CREATE TABLE t (a TEXT)", "SET sql_mode = NO_BACKSLASH_ESCAPES",
                               "CREATE TRIGGER g BEFORE INSERT ON t FOR EACH ROW SET NEW.a = '\\'", "INSERT INTO t VALUES (5) RETURNING a"],
    "quote in a trigger": ["CREATE TABLE t (a TEXT)", "SET sql_mode = MSSQL",
                           "EXECUTE IMMEDIATE 'CREATE TRIGGER g BEFORE INSERT ON t FOR EACH ROW SET NEW.a = (SELECT 1 AS [it''s])'",
                           "INSERT INTO t VALUES (5) RETURNING a"],
    "text of a routine": ["SET NAMES utf8mb4", "CREATE PROCEDURE p() BEGIN /* grün;; */ SELECT 'grün?'; END", "ALTER DATABASE CHARACTER SET latin1",
                          "SET NAMES utf8mb4 @@@ SHOW CREATE PROCEDURE p @@@ CALL p @@@ SELECT @@character_set_database"],
    "many broken views": ["CREATE TABLE t (a INT)", *(f"CREATE VIEW v{n} AS SELECT a FROM t" for n in range(201)), "DROP TABLE t", "SELECT 1"],
    "names": ["CREATE TABLE `a\n;'``\\` (`b\n--` INT)", "CREATE TABLE `view` (`trigger` INT)", "SHOW TABLES"],
}


@pytest.mark.parametrize("case", ODD)
def test_the_copy_of_an_odd_database_loads(empty, case, request):
    request.addfinalizer(lambda: as_root(empty, "SET GLOBAL max_allowed_packet = 64 << 20"))
    as_root(empty, "SET GLOBAL max_allowed_packet = 2 << 20")
    before = as_page(empty, "CREATE TABLE z SELECT 7", *ODD[case])
    for words in (["DROP TABLE z"], ["", "--back", "--force"]):
        code, _, said = load(empty, *words)
        assert code == 0, said
    assert as_page(empty, ODD[case][-1]) == before and empty.ask(A, "SELECT * FROM z") == "7"
    assert ("the history of the table a_example.t" in said) == (case == "history by transaction")


@pytest.mark.parametrize("case", ["package", "sequence", "views", "comment in a trigger", "backslash in a trigger", "quote in a trigger"])
def test_a_nightly_dump_of_an_earlier_release_loads(empty, case):
    """mariadb-dump wrote it."""
    before = as_page(empty, *ODD[case])
    dump = empty.run("mariadb-dump", *ROOT[1:], "--routines", "--events", NAMES[A]).stdout
    as_root(empty, f"DROP DATABASE {NAMES[A]}; CREATE DATABASE {NAMES[A]}")
    assert load(empty, f"DO 'nightly dump';\n{dump}", "--force") == (0, "", "") and as_page(empty, ODD[case][-1]) == before


def test_a_trigger_that_the_server_refuses_is_named_and_costs_nothing_else(empty, tmp_path):
    as_page(empty, "CREATE TABLE a (n INT, old INT)", "CREATE TRIGGER stale BEFORE UPDATE ON a FOR EACH ROW SET NEW.old = 1",
            "ALTER TABLE a DROP old", "CREATE TABLE z SELECT 7 AS n", "CREATE TRIGGER sound BEFORE INSERT ON z FOR EACH ROW SET NEW.n = 8")
    with night(empty, tmp_path) as (log, _):
        wait_for("its dump", lambda: f"{A}: dumped" in log())
    for source in ("--back", dumps_of(empty, A)[0]):
        assert load(empty, "DROP TABLE z")[0] == 0
        code, _, said = load(empty, "", source)
        assert code == 0 and "TRIGGER stale is left out: Unknown column" in said and "sound" not in said
        assert empty.ask(A, "INSERT INTO z VALUES (0); SELECT n FROM z") == "7\n8"


def test_a_trial_ends_before_the_disk_is_low(tmp_path):
    with contextlib.ExitStack() as undo:
        mount(undo, "-t", "tmpfs", "-o", "size=160m", "none", tmp_path)
        small = Databases(tmp_path)
        undo.callback(small.stop)
        small.serve()
        small.tend("--portable-names")
        (tmp_path / "sql").write_text("DO SLEEP(600); NONSENSE")
        command = subprocess.Popen([*inside(small), BINARY, "database", "load", A, tmp_path / "sql"], env=small.environment,
                                   stderr=subprocess.PIPE, text=True)
        undo.callback(command.kill)
        wait_for("the trial", lambda: "User sleep" in as_root(small, "SHOW PROCESSLIST"))
        (tmp_path / "filler").write_bytes(bytes(shutil.disk_usage(tmp_path).free - (20 << 20)))
        said = command.communicate(timeout=120)[1]
        assert "no room" in said and "is as it was" in said and not scratch(small)


def test_a_trial_reaches_no_other_database_and_runs_no_event(empty):
    for site in SITES:
        empty.ask(site, "CREATE TABLE t SELECT 1 AS a")
        assert "denied" in load(empty, f"EXECUTE IMMEDIATE 'DROP TABLE {NAMES[site]}.t'")[2] and empty.ask(site, "SELECT a FROM t") == "1"
    said = load(empty, "CREATE EVENT e ON SCHEDULE EVERY 1 SECOND DO DROP TABLE t;\nDO SLEEP(2); SELECT a FROM t;\nNONSENSE")[2]
    assert "at line 3" in said


@pytest.mark.parametrize("step", ["trial", "load"])
def test_a_killed_load_loses_nothing_and_leaves_nothing(empty, tmp_path, step):
    empty.ask(A, "CREATE TABLE t SELECT 1 AS a")
    (tmp_path / "sql").write_text(f"DROP TABLE t; DO SLEEP(600 * (DATABASE() {'=' if step == 'load' else '<>'} '{NAMES[A]}'));")
    with subprocess.Popen([*inside(empty), BINARY, "database", "load", A, tmp_path / "sql"], env=empty.environment,
                          start_new_session=True) as command:
        try:
            wait_for("that step", lambda: as_root(empty, "SELECT ID FROM information_schema.PROCESSLIST WHERE STATE = 'User sleep' AND TIME > 0"))
        finally:
            os.killpg(command.pid, 9)
    assert bool(scratch(empty)) == (step == "trial")
    assert load(empty, "")[0] == 1 and bool(empty.way_back) == (step == "load")
    for copy in (empty.where / ".before-load").iterdir():
        os.utime(copy, (0, 0))
    assert empty.run(BINARY, "database", "load", B, "--force", input="DO 1").returncode == 0  # removes old copies
    assert load(empty, "DO 1", *empty.way_back)[0] == 0
    assert load(empty, "")[0] == 1 and not empty.way_back
    assert empty.ask(A, "SELECT a FROM t") == "1" and not scratch(empty)


def test_a_partly_loaded_database_is_an_alarm(empty, tmp_path, request):
    """Only the next load said so."""
    (link := empty.shares / ".before-load").symlink_to(empty.where / ".before-load")
    request.addfinalizer(link.unlink)
    (tmp_path / "sql").write_text("DO SLEEP(600)")
    with subprocess.Popen([*inside(empty), BINARY, "database", "load", A, tmp_path / "sql", "--force"], env=empty.environment) as command, \
            contextlib.ExitStack() as stack:
        stack.callback(command.kill)
        sleeper = wait_for("the load", lambda: as_root(empty, "SELECT ID FROM information_schema.PROCESSLIST WHERE STATE = 'User sleep' "
                                                              "AND INFO = 'DO SLEEP(600)'"))
        with night(empty, tmp_path) as (log, alarm):
            wait_for("a look", lambda: f"{B}: dumped" in log())
            running = alarm()
            command.kill()
            empty.as_root(f"KILL {sleeper}")
            wait_for("the alarm", lambda: f"the database of {A} is partly loaded" in alarm())
            assert not running and load(empty, "DO 1", "--force")[0] == 0
            wait_for("its end", lambda: not alarm())


def test_a_failed_load_is_not_undone_with_a_copy_that_fails_its_trial(empty):
    """The undo would begin by dropping all tables."""
    as_page(empty, UNREPEATABLE, "CREATE TABLE z SELECT 7")
    code, _, said = load(empty, "DO 1;\nNONSENSE", "--force")
    assert code == 1 and "the statements before line 2 have run" in said and empty.way_back
    assert empty.ask(A, "SELECT COUNT(*) FROM visits, z") == "1"


def test_a_dump_runs_no_command_of_the_client(empty, tmp_path):
    made, script = tmp_path / "made", tmp_path / "script"
    script.write_text("CREATE TABLE sourced (a INT);\n")
    # The last one is a string for the filter, and a command for the client.
    hidden = f"SET sql_mode = CONCAT('NO_BACKSLASH', '_ESCAPES');\nSELECT '\\';\n\\! touch {made}\n-- ';\n"
    for sql in (f"\\! touch {made}\n", f"system touch {made}\n", f"DO 1; tee {made};\nSELECT 1;\n", f"/*! \\T {made}\n*/ SELECT 1;",
                f"source {script}\n", f"\\. {script}\n", hidden):
        assert load(empty, sql)[0] == 1, sql
    connect = hidden.replace(f"\\! touch {made}", f"\\r {NAMES[A]} 127.0.0.1")
    assert f"({errno.EAFNOSUPPORT})" in load(empty, connect)[2]
    assert not made.exists() and empty.ask(A, "SHOW TABLES") == ""


def test_a_link_of_a_site_does_not_load_the_dump_of_another(empty):
    """The operator restores last night's dump, which the site has replaced."""
    theirs, folder = empty.shares / B / "theirs.sql", empty.shares / A
    theirs.write_text("CREATE TABLE secret (a INT);\n")
    (folder / "link.sql").symlink_to(theirs)
    (folder / "folder").symlink_to(theirs.parent)
    os.mkfifo(folder / "fifo.sql")
    for name in ("link.sql", "folder/theirs.sql", "fifo.sql"):
        code, _, said = load(empty, "", str(folder / name))
        assert code == 1 and "is as it was" in said and empty.ask(A, "SHOW TABLES") == ""
    assert load(empty, "", str(theirs))[0] == 0 and load(empty, "DO 1", "/dev/stdin")[0] == 0


@contextlib.contextmanager
def connection(server, sql):
    """A client that has run `sql`, and stays."""
    with subprocess.Popen([*inside(server), *ROOT, "-N", "--unbuffered", NAMES[A]], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                          text=True) as client:
        client.stdin.write(f"{sql}; SELECT 'done';\n")
        client.stdin.flush()
        assert client.stdout.readline() == "done\n"
        yield


def test_a_table_lock_delays_only_the_dump_of_its_site(empty, tmp_path):
    with contextlib.ExitStack() as lock:
        lock.enter_context(connection(empty, "CREATE TABLE t (a INT); LOCK TABLES t WRITE"))
        with night(empty, tmp_path) as (log, _):
            wait_for("the other site's dump", lambda: f"{B}: dumped" in log())
            assert not dumps_of(empty, A)
            lock.close()
            wait_for("its own", lambda: f"{A}: dumped" in log())


def test_a_large_row_and_a_broken_view_are_no_obstacle(empty, tmp_path):
    """There was no dump, for ever. Nor is a link or a FIFO in the place of the files an obstacle."""
    empty.ask(A, "CREATE TABLE t (a LONGBLOB); INSERT INTO t VALUES (REPEAT(X'ff7878787878785c270d0a00', 3000000));"
                 "CREATE TABLE gone (a INT); CREATE VIEW `bröken view` AS SELECT a FROM gone; DROP TABLE gone;"
                 "CREATE VIEW sound AS SELECT LENGTH(a), MD5(a) FROM t")
    before = empty.ask(A, "SELECT * FROM sound")
    victim, folder = tmp_path / "victim", empty.shares / A / ".database"
    victim.write_text("untouched")
    (folder / "new.sql.gz").symlink_to(victim)
    os.mkfifo(folder / as_root(empty, "SELECT CONCAT(DATE(UTC_TIMESTAMP() - INTERVAL 3 HOUR), '.sql.gz')").strip())
    shutil.rmtree(empty.shares / B / ".database")
    os.mkfifo(empty.shares / B / ".database")
    with night(empty, tmp_path) as (log, _):
        wait_for("both dumps", lambda: all(f"{site}: dumped" in log() for site in SITES))
        assert "ken view is broken" in log()
    assert victim.read_text() == "untouched" and before.startswith("36000000")
    empty.ask(A, "DROP TABLE t; DROP VIEW sound")
    assert load(empty, "", str(dumps_of(empty, A)[0]))[0] == 0 and empty.ask(A, "SELECT * FROM sound") == before


def test_a_site_without_room_keeps_its_dumps_and_gets_an_alarm(empty, tmp_path):
    empty.ask(A, "CREATE TABLE t SELECT MD5(seq) FROM seq_1_to_20000")
    folder = empty.shares / A / ".database"
    assert empty.run("sh", "-c", f"mount -t tmpfs -o size=64k none {folder} && echo old >{folder}/2020-01-01.sql.gz").returncode == 0
    try:
        with night(empty, tmp_path) as (log, alarm):
            wait_for("an alarm", lambda: f"no nightly dump of {A}" in alarm() and f"{B}: dumped" in log())
            assert "No space left" in alarm() and B not in alarm()
            assert empty.run("sh", "-c", f"ls {folder}/2*").stdout == f"{folder}/2020-01-01.sql.gz\n"
            empty.run("mount", "-o", "remount,size=8m", str(folder))
            wait_for("its end", lambda: alarm() == "")
    finally:
        empty.run("umount", str(folder))


def test_dumps_have_a_budget_and_an_owners_copies_expire(empty, tmp_path):
    """A week of dumps filled the site's quota. The copy before a load stayed until the next load."""
    folder = empty.shares / A / ".database"
    user = 70000 + folder.parent.stat().st_uid
    days = [time.strftime("%F.sql.gz", time.gmtime(time.time() - 3 * 3600 - day * 86400)) for day in range(4)]
    copies = [f"{A}.2020-01-0{day}T000000Z.7.sql.gz" for day in (1, 2, 3)]
    script = f"mount -t tmpfs -o size=100m none {folder}; cd {folder}; mkdir {days[0]} new.sql.gz .before-load; "
    script += "".join(f"head -c 7M /dev/zero >{days[day]}; chown {user} {days[day]}; touch -d '{day} days ago' {days[day]}; " for day in (1, 2, 3))
    script += f"cd .before-load; touch {copies[2]}; touch -d '8 days ago' mine {copies[0]} {copies[1]} {copies[1]}.unfinished"
    assert empty.run("sh", "-ec", script).returncode == 0
    try:
        with night(empty, tmp_path) as (log, _):
            wait_for("the dump", lambda: f"{A}: dumped" in log())
        assert empty.run("sh", "-c", f"cd {folder}; stat -c '%n %u' 2*.gz").stdout == "".join(f"{days[day]} {user}\n" for day in (2, 1, 0))
        assert empty.run("ls", f"{folder}/.before-load").stdout.split() == [copies[1], f"{copies[1]}.unfinished", copies[2], "mine"]
    finally:
        empty.run("umount", str(folder))


def test_a_site_at_its_connection_limit_is_dumped(empty):
    as_root(empty, f"ALTER USER '{NAMES[A]}' WITH MAX_USER_CONNECTIONS -1")
    try:
        assert empty.run(BINARY, "database", "dump", A).returncode == 0
        code, _, said = load(empty, "CREATE TABLE t (a INT)")
        assert code == 1 and "max_user_connections" in said and "is as it was" in said
    finally:
        as_root(empty, f"ALTER USER '{NAMES[A]}' WITH MAX_USER_CONNECTIONS 0")


def test_a_site_over_its_size_limit_keeps_the_table_that_it_could_not_create_again(empty):
    empty.ask(A, "CREATE TABLE t (a INT)")
    scope = NAMES[A].replace("_", "\\_")
    as_root(empty, f"REVOKE CREATE ON `{scope}`.* FROM {NAMES[A]}")
    try:
        code, _, said = load(empty, "DROP TABLE t; CREATE TABLE t (b INT);")
        assert code == 1 and "size limit" in said and empty.ask(A, "SHOW TABLES") == "t"
        assert load(empty, "DROP TABLE t")[0] == 0
    finally:
        as_root(empty, f"GRANT CREATE ON `{scope}`.* TO {NAMES[A]}")
