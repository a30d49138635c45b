"""What one site can do to another through the database server: the real MariaDB on a small disk, with the workers that run beside it."""

import contextlib
import os
import re
import signal
import socket

import pytest

from database_server import SOCKET, pytestmark  # noqa: F401
from limited_server import DISK_MIB, GOOD, KEYS, OLD, Server
from supervised import BINARY, wait_for


def was_killed(said):
    """The client's words depend on whether a statement ran at that moment."""
    return any(f"ERROR {number}" in said for number in (1927, 2006, 2013))


@pytest.fixture(scope="module", name="server")
def upgraded_server(tmp_path_factory):
    """Release 1.2.0 has left a database of more than its site's quota, and tables of all engines."""
    server = Server(tmp_path_factory.mktemp("limits"))
    try:
        server.start_server()
        server.tend()
        server.processes[-1].terminate()
        server.as_root(f"""SET enforce_storage_engine = NULL; USE `{OLD}`;
            CREATE TABLE large SELECT REPEAT('x', 1 << 20) AS word FROM seq_1_to_18;
            CREATE TABLE `o``ld ä; --` (id INT AUTO_INCREMENT PRIMARY KEY) ENGINE = MyISAM ROW_FORMAT = FIXED;
            INSERT INTO `o``ld ä; --` VALUES (1), (2), (3); UPDATE `o``ld ä; --` SET id = 0 WHERE id = 1;
            CREATE TABLE aria ENGINE = Aria SELECT 1; CREATE TABLE heap ENGINE = MEMORY SELECT 1;
            CREATE TABLE stays (a INT, b INT AUTO_INCREMENT, PRIMARY KEY (a, b)) ENGINE = MyISAM""")
        server.worker("tend", "tend", "--portable-names", SOCKET, str(server.shares), *KEYS)
        wait_for("the accounts", (server.shares / "sort.example/.database/name").exists)
        server.ask(GOOD, "CREATE TABLE orders (n INT)")
        server.watcher = server.start_worker("limits")
        wait_for("the limits", lambda: "MAX_USER_CONNECTIONS" in server.ask("sort.example", "SHOW GRANTS"))
        yield server
        assert "got signal" not in server.log("server")
    finally:
        server.stop()


def test_a_database_that_is_too_large_at_the_upgrade_gets_an_alarm_and_no_outage(server):
    server.await_alarm(f"{OLD} is over database-size (16M) since the upgrade")
    assert server.ask(OLD, "INSERT INTO large VALUES ('more'); SELECT 'ok'") == "ok"


def test_one_huge_statement_is_stopped(server):
    """A site with a quota of 20M filled the disk, and the server crashed."""
    site = "rows.example"
    server.ask(site, "CREATE TABLE small SELECT 1 AS n; CREATE TABLE log (line MEDIUMBLOB)")
    assert was_killed(server.ask(site, "INSERT INTO log SELECT REPEAT('x', 1 << 18) FROM seq_1_to_9999 WHERE SLEEP(0.01) = 0"))
    server.await_alarm(f"{site} is over database-size (20M) and cannot write")
    assert "denied" in server.ask(site, "INSERT INTO small VALUES (2)")
    assert server.neighbour_writes()
    # The site can help itself.
    assert server.ask(site, "DELETE FROM small; DROP TABLE log") == ""
    wait_for("it writes again", lambda: server.ask(site, "INSERT INTO small VALUES (2)") == "")
    wait_for("the alarm ends", lambda: site not in server.alarms["limits"])


@pytest.mark.parametrize("site, statement", [
    ("empty.example", "CREATE TABLE parts (n INT) PARTITION BY HASH (n) PARTITIONS 50"),
    ("programs.example", "EXECUTE IMMEDIATE CONCAT('CREATE PROCEDURE p() SELECT \"', REPEAT('x', 2 << 20), '\"')"),
])
def test_a_database_without_rows_has_a_size_too(server, site, statement):
    server.ask(site, statement)
    server.await_alarm(f"{site} is over database-size (2M) and cannot write")
    assert "denied" in server.ask(site, "CREATE TABLE more (n INT)")


@pytest.mark.parametrize("site, statement", [
    ("group.example", "SELECT COUNT(*) FROM (SELECT REPEAT(seq, 1 << 15) FROM seq_1_to_9999 WHERE SLEEP(0.005) = 0 LIMIT 9999) AS rows_on_disk"),
    ("undo.example", "CREATE TABLE t SELECT seq, REPEAT('x', 4000) AS word FROM seq_1_to_100; BEGIN;"
     + "UPDATE t SET word = REPEAT(MD5(RAND()), 125); DO SLEEP(0.02);" * 400),
    ("scratch.example", "CREATE TEMPORARY TABLE t SELECT REPEAT('x', 1 << 18) FROM seq_1_to_1000 WHERE SLEEP(0.01) = 0"),
    ("files.example", "SELECT seq FROM seq_1_to_99999 WHERE seq % 20 OR SLEEP(0.005) = 0 ORDER BY REPEAT(MD5(seq), 32)"),
], ids=["of a query", "undo records", "temporary table", "sort file"])
def test_temporary_data_is_limited(server, site, statement):
    assert was_killed(server.ask(site, statement))
    server.await_alarm(f"{site} went over database-size (16M) with temporary")
    assert server.neighbour_writes()


@contextlib.contextmanager
def writing_slowly(server, site):
    """An old transaction that has changed a row, in a long statement."""
    server.ask(site, "CREATE OR REPLACE TABLE slow (n INT)")
    with server.running(site, "BEGIN; INSERT INTO slow VALUES (1); DO SLEEP(600)") as clients:
        wait_for("its transaction", lambda: "User sleep" in server.ask(site, "SHOW PROCESSLIST"))
        yield clients[0]


def test_a_temporary_table_costs_its_own_site_the_privilege_until_it_is_gone(server):
    """The neighbour with the longest statement was killed and blamed, and only a restart returned its privilege."""
    site, create = "temp.example", "CREATE TEMPORARY TABLE t (word MEDIUMBLOB);"
    with writing_slowly(server, "small.example") as neighbour:
        assert was_killed(server.ask(site, create + "INSERT INTO t VALUES (REPEAT('x', 1 << 20)); DO SLEEP(0.1);" * 300))
        server.await_alarm(f"{site} went over database-size (16M) with temporary tables and can create no more")
        assert neighbour.poll() is None and "small.example" not in server.alarms["limits"]
    wait_for("its privilege", lambda: server.ask(site, create) == "")
    assert server.inside(server.place / "files/ibtmp1").stat().st_size <= 16 << 20


def test_an_apply_returns_the_privilege_while_the_file_cannot_shrink(server):
    site, path, create = "temp.example", server.where / "cluster.conf", "CREATE TEMPORARY TABLE t (word MEDIUMBLOB);"
    with server.running(site, create + "INSERT INTO t VALUES (REPEAT('x', 1 << 20)); DO SLEEP(0.1);" * 300):
        server.await_alarm(f"{site} went over database-size (16M) with temporary tables")
    with server.running(GOOD, create + "INSERT INTO t SELECT REPEAT('x', 1 << 20) FROM seq_1_to_30; DO SLEEP(600)"):
        wait_for("the neighbour's table", lambda: "User sleep" in server.ask(GOOD, "SHOW PROCESSLIST"))
        path.write_text(path.read_text().replace(f"[share {site}]\n", f"[share {site}]\ndatabase-cpus = 2\n"))
        server.watcher.send_signal(signal.SIGHUP)
        wait_for("its privilege", lambda: server.ask(site, create) == "")


def test_undo_records_of_other_sites_end_only_the_transaction_that_keeps_them(server):
    """They counted for the small limit of a neighbour that had changed one row."""
    def undo_mib():
        return int(server.as_root("SELECT COUNT >> 6 FROM information_schema.INNODB_METRICS WHERE NAME = 'trx_rseg_current_size'"))

    site, churn = "snapshot.example", "UPDATE churn SET word = REPEAT(MD5(RAND()), 125); DO SLEEP(0.02);" * 10
    server.ask(GOOD, "CREATE TABLE churn SELECT seq, REPEAT('x', 4000) AS word FROM seq_1_to_100")
    with server.running(site, "START TRANSACTION WITH CONSISTENT SNAPSHOT; DO SLEEP(2); DO SLEEP(600)") as (reader,):
        wait_for("its snapshot", lambda: "SLEEP(600)" in server.ask(site, "SHOW PROCESSLIST"))
        with writing_slowly(server, "small.example") as neighbour:
            wait_for("its end", lambda: server.ask(GOOD, churn) == "" and reader.poll(), 600)
            server.await_alarm(f"{site} kept a transaction open until")
            assert neighbour.poll() is None and "small.example" not in server.alarms["limits"]
    wait_for("the purge", lambda: undo_mib() < 16)


def test_open_tables_count_for_the_memory_of_their_site(server):
    """Each HANDLER took 26 KiB that was charged to nobody."""
    site = "tables.example"
    server.ask(site, "CREATE TABLE t (n INT)")
    assert was_killed(server.ask(site, "".join(f"HANDLER t OPEN h{n};" for n in range(3000)) + "DO SLEEP(600)"))
    server.await_alarm(f"{site} went over database-memory (32M) with open tables")


def test_row_locks_get_a_quarter_of_the_buffer_pool(server):
    """InnoDB keeps them there, and refuses all sites when they fill it."""
    site = "locks.example"
    server.ask(site, "CREATE TABLE t SELECT seq, REPEAT('x', 7000) AS word FROM seq_1_to_4000")
    with server.running(site, "BEGIN; SELECT COUNT(*) INTO @n FROM t LOCK IN SHARE MODE; DO SLEEP(600)", 50) as clients:
        server.await_alarm(f"{site} filled a quarter of the buffer pool with row locks", deadline_s=300)
        assert server.neighbour_writes() and any(client.poll() is None for client in clients)
    server.ask(site, "DROP TABLE t")


def test_abandoned_xa_transactions_cannot_take_all_slots(server):
    """They outlive their connection and the server. Without a free slot no site can write."""
    prepare = "XA START '{0}'; INSERT INTO xa VALUES (1); XA END '{0}'; XA PREPARE '{0}';\nconnect\n"
    server.run(*server.client(GOOD), input="CREATE TABLE xa (n INT);" + "".join(map(prepare.format, range(1001))))
    server.await_alarm("abandons many prepared XA transactions")
    wait_for("their end", lambda: len(server.as_root("XA RECOVER").splitlines()) < 10)


def test_a_site_gets_only_its_share_of_the_connections(server):
    site = "many.example"
    with server.running(site, "DO SLEEP(600)", 3):
        server.await_alarm(f"{site} reached database-connections (3)")
        assert "max_user_connections" in server.ask(site, "SELECT 1")
        assert server.neighbour_writes()
    assert "MAX_USER_CONNECTIONS 100" in server.ask(GOOD, "SHOW GRANTS")


def test_the_account_of_a_removed_site_has_limits_too(server):
    """Its owner still knows the password, and its events run."""
    server.as_root(r"CREATE DATABASE gone_example; CREATE USER gone_example; GRANT ALL ON `gone\_example`.* TO gone_example")
    large = server.inside(server.place / "files/gone_example/large.ibd")
    large.touch()
    os.truncate(large, 100 << 20)
    server.await_alarm("gone_example is over database-size (80M) and cannot write")
    assert server.as_root("SELECT Insert_priv FROM mysql.db WHERE User = 'gone_example'") == "N"
    large.unlink()


def test_a_site_that_is_added_changed_and_removed_gets_its_limits_by_a_reload(server):
    path = server.where / "cluster.conf"
    text = path.read_text()

    def expect_connections(count):
        wait_for(f"{count} connections", lambda: re.search(rf"MAX_USER_CONNECTIONS {count}\b", server.as_root("SHOW GRANTS FOR late_example")))

    server.as_root(r"CREATE DATABASE late_example; CREATE USER late_example; GRANT ALL ON `late\_example`.* TO late_example")
    expect_connections(100)  # the watcher knows the account before the site
    for count in (7, 9, None):
        section = f"[share late.example]\naddress = nfs\nuser = 1500\ndatabase = yes\ndatabase-connections = {count}\n" if count else ""
        path.write_text(text.replace("[share ", section + "[share ", 1))
        server.watcher.send_signal(signal.SIGHUP)
        expect_connections(count or 100)
    assert re.search(r"MAX_USER_CONNECTIONS 3\b", server.ask("many.example", "SHOW GRANTS"))


def test_connections_that_never_log_in_are_closed(server):
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(socket.socket(socket.AF_UNIX)) for _ in range(150)]
        for client in clients:
            client.connect(str(server.inside(SOCKET)))
        server.await_alarm("does not log in")
        wait_for("they are closed", lambda: int(server.as_root("SELECT COUNT(*) FROM information_schema.PROCESSLIST")) <= 110)


def test_heavy_queries_share_the_weight_of_one(server):
    """Sixteen of them made the neighbour twelve times slower."""
    def priorities(user):
        threads = server.as_root(f"SELECT TID FROM information_schema.PROCESSLIST WHERE USER = '{user}'").split()
        return [os.getpriority(os.PRIO_PROCESS, int(thread)) for thread in threads]

    with server.running("busy.example", "DO SLEEP(600)", 16), server.running(GOOD, "DO SLEEP(600)"):
        server.await_alarm("busy.example runs more queries than database-cpus (1)")
        wait_for("lower priorities", lambda: priorities("busy_example") == [13] * 16)
        assert priorities(GOOD) == [os.getpriority(os.PRIO_PROCESS, 0)]
    # Nobody gets one of these threads.
    with server.running(GOOD, "DO SLEEP(600)"):
        wait_for("a usual thread", lambda: priorities(GOOD) == [os.getpriority(os.PRIO_PROCESS, 0)])


def test_a_site_cannot_take_the_memory_of_the_server(server):
    site = "memory.example"
    for variable in ("sort_buffer_size", "join_buffer_size", "read_buffer_size", "tmp_table_size", "max_heap_table_size", "query_prealloc_size"):
        assert int(server.ask(site, f"SET {variable} = 1 << 30; SELECT @@{variable}")) <= 64 << 20
    assert int(server.ask(site, "SET max_session_mem_used = 1 << 60; SELECT @@max_session_mem_used")) < 1 << 50
    # Neither connection is too large alone.
    with server.running(site, "SET @a = REPEAT('x', 20 << 20); DO SLEEP(600)", 2) as clients:
        server.await_alarm(f"{site} went over database-memory (32M)")
        wait_for("one is killed", lambda: any(client.poll() for client in clients))


def test_a_site_cannot_lift_its_time_limit(server):
    page = server.spawn("page", *server.client("slow.example"), "--host=127.0.0.1", "--protocol=tcp",
                        "-e", "SET max_statement_time = 0; DO SLEEP(600)")
    assert page.wait(60) == 1 and was_killed(server.log("page"))
    server.await_alarm("slow.example went over database-time (2s)")


@pytest.mark.parametrize("site, statement", [("memory.example", "SET @a = REPEAT('x', 40 << 20)"), ("slow.example", "DO 1")])
def test_a_trial_has_the_limits_of_its_site(server, site, statement):
    said = server.run(BINARY, "database", "load", site, input=f"{statement}; DO SLEEP(600)").stderr
    assert was_killed(said) and "has failed in a scratch database" in said


def test_a_trial_shares_the_weight_of_its_site_also_under_the_name_of_its_role(server, tmp_path):
    def priorities():
        threads = server.as_root("SELECT TID FROM information_schema.PROCESSLIST WHERE STATE = 'User sleep' AND DB LIKE '%busy_example'")
        return [os.getpriority(os.PRIO_PROCESS, int(thread)) for thread in threads.split()]

    (tmp_path / "sql").write_text("""CREATE EVENT often ON SCHEDULE EVERY 1 SECOND DO DO 1;
        EXECUTE IMMEDIATE 'CREATE DEFINER = CURRENT_ROLE EVENT e ON SCHEDULE AT NOW() DO DO SLEEP(600)'; DO SLEEP(600)""")
    command = server.spawn("load", BINARY, "database", "load", "busy.example", tmp_path / "sql")
    with server.running("busy.example", "DO SLEEP(600)", 4):
        wait_for("lower priorities", lambda: priorities() == [9] * 6)
        wait_for("no event is due", lambda: server.as_root("SELECT status FROM mysql.event WHERE name = 'often'") == "DISABLED")
    command.terminate()
    assert command.wait(60) == 1
    wait_for("nothing runs", lambda: "scratch" not in server.as_root("SHOW PROCESSLIST"))


def test_events_run_within_the_limits_of_their_site(server):
    """They were accepted, and never ran."""
    site = "events.example"
    server.ask(site, "CREATE TABLE ticks (n INT); CREATE EVENT tick ON SCHEDULE EVERY 1 SECOND DO INSERT INTO ticks VALUES (1)")
    wait_for("it runs", lambda: server.ask(site, "SELECT COUNT(*) > 0 FROM ticks") == "1")
    server.ask(site, "".join(f"CREATE EVENT `e``{n}` ON SCHEDULE EVERY 1 SECOND DO DO SLEEP(600);" for n in range(5)))
    server.await_alarm(f"{site} had more events than database-connections (3)")
    server.await_alarm(f"{site} reached database-connections (3)")
    assert server.as_root("SELECT SUM(status = 'ENABLED'), GROUP_CONCAT(DISTINCT definer) FROM mysql.event").split() == ["3", "events_example@%"]
    server.as_root("DROP DATABASE events_example; KILL USER events_example")


def test_all_tables_become_innodb_and_time_zones_have_names(server):
    """MyISAM acknowledged rows that were on no disk."""
    engines = "SELECT GROUP_CONCAT(TABLE_NAME) FROM information_schema.TABLES WHERE TABLE_SCHEMA = DATABASE() AND ENGINE <> 'InnoDB'"
    assert server.ask(GOOD, "CREATE TABLE one (n INT) ENGINE = MyISAM; CREATE TABLE two (n INT) ENGINE = MEMORY;" + engines) == "NULL"
    # The server lets this one through.
    server.ask(GOOD, "CREATE TABLE parts (n INT) PARTITION BY RANGE (n) (PARTITION p VALUES LESS THAN (9) ENGINE = MyISAM)")
    worker = server.start_worker("tables")
    server.await_alarm(f"can lose rows at a power cut: {OLD}.stays (see the log)", "tables", 900)  # the time zones come first
    worker.kill()
    assert (server.ask(GOOD, engines), server.ask(OLD, engines)) == ("NULL", "stays")
    assert server.ask(OLD, "SELECT id FROM `o``ld ä; --` ORDER BY id").split() == ["0", "2", "3"]
    assert server.ask(GOOD, "SELECT CONVERT_TZ('2026-01-01 12:00', 'UTC', 'Europe/Berlin')") == "2026-01-01 13:00:00"
    assert server.as_root("SELECT ENGINE FROM information_schema.TABLES WHERE TABLE_NAME IN ('time_zone_leap_second', 'db')").split() == ["Aria"] * 2


@pytest.mark.parametrize("statement, error", [
    ("SELECT 1 INTO OUTFILE '/run/x'", "denied"),
    ("LOAD DATA INFILE '/etc/passwd' INTO TABLE orders", "denied"),
    ("LOAD DATA LOCAL INFILE '/etc/passwd' INTO TABLE orders", "not allowed"),
    ("CREATE DATABASE test", "denied"),
    ("CREATE DATABASE test_more", "denied"),
    ("SELECT * FROM mysql.global_priv", "denied"),
    ("SELECT * FROM information_schema.INNODB_SYS_TABLES", "denied"),
    ("SHOW ENGINE INNODB STATUS", "denied"),
    ("SET GLOBAL max_connections = 10", "denied"),
    ("SET enforce_storage_engine = NULL", "denied"),
    ("FLUSH TABLES WITH READ LOCK", "denied"),
    ("BACKUP STAGE START", "denied"),
    ("SHUTDOWN", "denied"),
    ("INSTALL SONAME 'ha_federated'", "denied"),
    (f"SET PASSWORD FOR '{OLD}' = PASSWORD('mine')", "denied"),
    ("ALTER USER CURRENT_USER() WITH MAX_USER_CONNECTIONS 400", "denied"),
    (f"RENAME TABLE orders TO `{OLD}`.planted", "denied"),
    (f"CREATE TABLE child (id INT, FOREIGN KEY (id) REFERENCES `{OLD}`.`o``ld ä; --` (id))", "ERROR"),
    ("CREATE DEFINER = root@localhost VIEW v AS SELECT 1", "denied"),
    ("CREATE DEFINER = root@localhost PROCEDURE p() SELECT 1", "denied"),
    ("CREATE DEFINER = root@localhost EVENT e ON SCHEDULE EVERY 1 DAY DO DO 1", "denied"),
    ("CREATE DEFINER = root@localhost TRIGGER t BEFORE INSERT ON orders FOR EACH ROW DO 1", "denied"),
])
def test_the_classic_ways_out_of_a_database_are_closed(server, statement, error):
    assert error in server.ask(GOOD, statement)


def test_a_site_gets_at_no_file(server):
    """DATA DIRECTORY needed no privilege."""
    assert server.ask(GOOD, "SELECT LOAD_FILE('/etc/passwd')") == "NULL"
    server.ask(GOOD, "CREATE TABLE far (n INT) DATA DIRECTORY = '/run/far';"
                     "CREATE TABLE farther (n INT) PARTITION BY KEY (n) (PARTITION p DATA DIRECTORY = '/run/far')")
    assert not server.inside("/run/far").exists()


def test_a_site_neither_sees_nor_kills_the_queries_of_another(server):
    with server.running(OLD, "SELECT 'secret', SLEEP(600)"):
        number = wait_for("the query", lambda: server.as_root(f"SELECT ID FROM information_schema.PROCESSLIST WHERE USER = '{OLD}' AND INFO > ''"))
        assert "secret" not in server.ask(GOOD, "SHOW FULL PROCESSLIST")
        assert "not owner" in server.ask(GOOD, f"KILL {number}")
        assert "ERROR" in server.ask(GOOD, f"SHOW EXPLAIN FOR {number}")
    assert server.ask(GOOD, "SHOW DATABASES").split() == [GOOD, "information_schema"]


def fill(server, leave_mib=0):
    """As the files of a site without a quota do."""
    disk = os.statvfs(server.inside(server.place))
    with open(server.inside(server.place / "files-of-a-site"), "ab") as file:
        os.posix_fallocate(file.fileno(), file.tell(), disk.f_bavail * disk.f_frsize - (leave_mib << 20))


def test_a_sort_is_stopped_before_it_fills_the_disk(server):
    fill(server, 60)
    assert was_killed(server.ask("sort.example", "SELECT seq FROM seq_1_to_99999 WHERE seq % 20 OR SLEEP(0.002) = 0 ORDER BY REPEAT(MD5(seq), 32)"))
    server.await_alarm("sort.example ran long statements while the disk ran out")
    assert server.neighbour_writes()
    server.inside(server.place / "files-of-a-site").unlink()


def test_the_server_starts_rolls_back_and_drops_on_a_full_disk(server):
    """It started on neither node, so nobody could drop the table."""
    server.ask(GOOD, "CREATE TABLE t SELECT seq, REPEAT('x', 2000) AS word FROM seq_1_to_1000")
    with server.running(GOOD, "BEGIN; UPDATE t SET word = 'y'; DO SLEEP(600)"):
        wait_for("the update", lambda: "User sleep" in server.ask(GOOD, "SHOW PROCESSLIST") and server.neighbour_writes())
        for process in (server.watcher, server.server):
            process.kill()
            process.wait()
    fill(server)
    server.start_server()
    assert server.ask(GOOD, "SELECT COUNT(*) FROM t WHERE word <> 'y' FOR UPDATE") == "1000"

    server.start_worker("limits")
    fill(server, 1)
    server.await_alarm("the disk is full")
    assert "denied" in server.ask(GOOD, "INSERT INTO orders VALUES (1)")
    assert server.ask(GOOD, "DROP TABLE t") == ""

    server.inside(server.place / "files-of-a-site").unlink()
    wait_for("it writes again", server.neighbour_writes)
    wait_for("a new reserve", lambda: server.inside(server.place / "reserve").stat().st_size == (DISK_MIB << 20) // 16)
    # Its allowance has outlived the restart.
    assert server.ask(OLD, "INSERT INTO large VALUES ('more'); SELECT 'ok'") == "ok"
