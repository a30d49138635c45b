"""A dump and a load return what was stored, while the site goes on. They blanked an ENUM with emoji, and a TRUNCATE ended the dump."""

import contextlib
import os
import re
import subprocess

import pytest

import random_tables
from database_server import pytestmark  # noqa: F401
from dump_server import A, B, NAMES, ROOT, as_page, as_root, empty_databases, inside, load, one_server  # noqa: F401
from supervised import BINARY, wait_for

SEEDS = range(*map(int, os.environ.get("TABLE_SEEDS", "0 3").split()))


def command(server, *words, sql=b""):
    done = subprocess.run([*inside(server), *words], env=server.environment, input=sql, capture_output=True, timeout=300, check=False)
    assert done.returncode == 0 and not re.sub(b".*to return to the state.*\n", b"", done.stderr), done.stderr[-300:]
    return done.stdout


def dump(server, *options):
    return command(server, BINARY, "database", "dump", A, *options)


def stored(server, site, tables):
    """CHECKSUM TABLE reads the bytes of each record. New rows show the defaults, and the text of each member."""
    columns = [line.split("\t") for line in as_root(
        server, "SELECT TABLE_NAME, HEX(COLUMN_NAME), DATA_TYPE FROM information_schema.COLUMNS WHERE "
                f"TABLE_SCHEMA = '{NAMES[site]}' AND IS_GENERATED = 'NEVER' ORDER BY 1, ORDINAL_POSITION").splitlines()]
    sql = [random_tables.SQL_MODE, *(f"SHOW CREATE TABLE {table};" for table in tables), "BEGIN;"]
    sql += [f"INSERT INTO {table} (id) VALUES (-1);" for table in tables]
    for table, name, kind in columns:
        name = "`{}`".format(bytes.fromhex(name).decode().replace("`", "``"))
        value = f"{name} + 0e0" if kind in ("float", "double") else f"HEX(CONVERT({name} USING binary))"
        sql.append(f"SELECT '{table}', '{kind}', id, {value} FROM {table} ORDER BY id;")
        for number in {"enum": range(6), "set": [(1 << 64) - 1]}.get(kind, []):
            sql.append(f"REPLACE INTO {table} (id, {name}) VALUES (-2, {number}) RETURNING '{table}', {value};")
    sql += [f"CHECKSUM TABLE {', '.join(tables)}; ROLLBACK;"]
    return command(server, *ROOT, "-N", NAMES[site], sql="\n".join(sql).encode()).replace(NAMES[site].encode(), b"").splitlines()


@pytest.mark.parametrize("seed", SEEDS)
def test_random_tables_come_back_the_same(empty, seed):
    sql, tables = random_tables.create(seed, as_root(empty, "SELECT CHARACTER_SET_NAME FROM information_schema.CHARACTER_SETS ORDER BY 1").split())
    command(empty, *ROOT, NAMES[A], sql=sql.encode())
    copy, expected = dump(empty, "--replace"), stored(empty, A, tables)
    command(empty, *([BINARY, "database", "load", B] if seed % 2 else [*ROOT, NAMES[B]]), sql=copy)
    assert stored(empty, B, tables) == expected
    checksums = command(empty, BINARY, "database", "checksum", B).splitlines()
    assert sorted(checksums) == sorted(re.findall(b"(?m)^-- Checksum .*", copy)) and len(checksums) > 100


def test_the_plain_client_loads_programs_sequences_and_history(empty):
    shown = ("SET NAMES utf8mb4 @@@ SELECT n, HEX(icon), row_start FROM t FOR SYSTEM_TIME ALL ORDER BY 3 @@@ "
             "INSERT INTO t () VALUES () RETURNING n, icon @@@ SELECT * FROM a, stays @@@ "
             "SELECT EVENT_NAME, STARTS, TIME_ZONE FROM information_schema.EVENTS")
    as_page(empty, "SET NAMES utf8mb4, time_zone = '+03:00'", "CREATE SEQUENCE s NOCACHE START 5",
            "CREATE TABLE t (n INT DEFAULT NEXTVAL(s), icon TEXT DEFAULT '📁') WITH SYSTEM VERSIONING", "INSERT INTO t () VALUES ()",
            "UPDATE t SET icon = '👍'", "CREATE TRIGGER z BEFORE INSERT ON t FOR EACH ROW SET NEW.icon = CONCAT(NEW.icon, '1') -- it's one",
            "CREATE TRIGGER y BEFORE INSERT ON t FOR EACH ROW SET NEW.icon = CONCAT(NEW.icon, '👎')", "CREATE FUNCTION f() RETURNS INT RETURN 7",
            "CREATE EVENT e ON SCHEDULE EVERY 1 YEAR STARTS '2037-01-01' DO DO 1", "SET NAMES latin1", "CREATE VIEW b AS SELECT f() AS n, 'é' AS e",
            "CREATE VIEW a AS SELECT * FROM b", "CREATE TABLE stays (room INT, a DATE, b DATE, note TEXT UNIQUE, FULLTEXT (note), "
            "PERIOD FOR p (a, b), UNIQUE (room, p WITHOUT OVERLAPS))", "INSERT INTO stays VALUES (1, '2026-01-01', '2026-01-02', 'x')",
            "CREATE TABLE parts (n INT) WITH SYSTEM VERSIONING PARTITION BY SYSTEM_TIME SELECT 1 AS n", "DELETE FROM parts")
    copy, expected = dump(empty, "--replace"), as_page(empty, shown)
    command(empty, *empty.client(A), sql=copy)
    assert as_page(empty, shown) == expected


def test_text_stays_readable(empty):
    as_page(empty, "SET NAMES utf8mb4", "CREATE TABLE t (name TEXT, state ENUM('geprüft', 'new'), n INT) CHARSET latin1",
            "INSERT INTO t VALUES ('Grün', 'geprüft', 1)")
    assert "INSERT INTO `t` VALUES\n('Grün','geprüft',1);" in dump(empty).decode()


def test_a_trial_names_a_column_that_differs(empty):
    empty.ask(A, "CREATE TABLE t (same INT, link TEXT); INSERT INTO t VALUES (1, 'http://old')")
    code, _, said = load(empty, dump(empty).replace(b"http://old", b"http://new"))
    assert code == 0 and re.findall(r"the column (\S+)", said) == ["`t`.`link`"], "a person may edit a dump"
    empty.ask(A, random_tables.UNREPEATABLE)
    code, _, said = load(empty, "DROP TABLE visits")
    assert code == 1 and re.findall(r"the column (\S+)", said) == ["`visits`.`day`"], "there would be no way back"
    assert empty.ask(A, "SELECT day FROM visits") == "2026-01-01"


@contextlib.contextmanager
def dump_within(server, table, code=0):
    """The dump waits for its reader. Yields a function that reads all of it."""
    with subprocess.Popen([*inside(server), BINARY, "database", "dump", A], env=server.environment, stdout=subprocess.PIPE) as process:
        lines = [process.stdout.readline()]
        while not lines[-1].startswith(f"INSERT INTO `{table}`".encode()):
            lines.append(process.stdout.readline())
            assert lines[-1]
        yield lambda: b"".join(lines) + process.stdout.read()
    assert process.returncode == code


@pytest.mark.parametrize("change", ["TRUNCATE {}", "ALTER TABLE {} ADD x INT, ALGORITHM = COPY", "RENAME TABLE {0} TO {0}_old", "DROP TABLE {}"])
def test_a_change_of_another_table_costs_no_dump(empty, change):
    """The smaller table is free at once. The larger one waits for its turn. The dump and its checksums are of the moment before."""
    empty.ask(A, "CREATE TABLE orders SELECT REPEAT('x', 1000) FROM seq_1_to_1000; CREATE TABLE page_cache SELECT 1 AS n;"
                 "CREATE TABLE visits SELECT REPEAT('x', 1000) FROM seq_1_to_2500; ANALYZE TABLE orders, page_cache, visits")
    before = sorted(command(empty, BINARY, "database", "checksum", A).splitlines())
    with dump_within(empty, "orders") as read:
        as_page(empty, "SET lock_wait_timeout = 60", change.format("page_cache"), "DELETE FROM visits LIMIT 5")
        page = subprocess.Popen([*inside(empty), *empty.client(A), "-e", change.format("visits")])
        wait_for("it waits", lambda: page.poll() is not None or "metadata lock" in as_root(empty, "SHOW PROCESSLIST"))
        copy = read()
    assert page.wait() == 0 and load(empty, copy)[::2] == (0, "")
    assert empty.ask(A, "SELECT COUNT(*) FROM visits, page_cache") == "2500"
    assert sorted(re.findall(b"(?m)^-- Checksum .*", copy)) == before


@pytest.mark.parametrize("what", ["QUERY", "CONNECTION"])
def test_a_dump_that_is_killed_between_two_rows_fails(empty, what):
    empty.ask(A, "CREATE TABLE orders SELECT REPEAT('x', 1000) FROM seq_1_to_5000")
    with dump_within(empty, "orders", code=1) as read:
        as_root(empty, f"KILL {what} " + as_root(empty, "SELECT ID FROM information_schema.PROCESSLIST WHERE INFO LIKE '%FROM `orders`'"))
        assert b"Dump completed" not in read()


def test_tables_that_come_and_go_cost_no_dump(empty):
    as_page(empty, *(f"CREATE TABLE t{n} SELECT 1 AS n" for n in range(10)), "CREATE TABLE prices SELECT 42 AS n", "CREATE TABLE running SELECT 1")
    churn = ("WHILE EXISTS (SELECT 1 FROM running) DO TRUNCATE t5; CREATE TABLE draft SELECT 42 AS n; RENAME TABLE prices TO stale, draft TO prices;"
             "DROP TABLE stale; RENAME TABLE t9 TO t, t0 TO t9, t TO t0; CREATE VIEW v AS SELECT 1; DROP VIEW v; END WHILE")
    with subprocess.Popen([*inside(empty), *empty.client(A), "--delimiter=//", "-e", churn]) as page:
        try:
            for _ in range(10):
                done = empty.run(BINARY, "database", "dump", A)
                assert done.returncode == 0, done.stderr
                assert "INSERT INTO `prices` VALUES\n(42)" in done.stdout and len(re.findall(r"CREATE TABLE `t\d`", done.stdout)) == 10
        finally:
            empty.ask(A, "DELETE FROM running")
    assert page.returncode == 0
