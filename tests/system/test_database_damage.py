"""One damaged sector in one site's table, or one site's statement, kept the database server down for all sites."""

import contextlib
import os
import random
import re
import shutil
import signal
import subprocess

import pytest

from damaged_tables import PAGE, ROWS, damage_rows, overwrite
from database_server import SOCKET, pytestmark  # noqa: F401
from limited_server import GOOD, Server
from supervised import BINARY, LIBC, wait_for

BAD = "b.example"
# DAMAGE_SEEDS="0 500" tries more.
SEEDS = range(*map(int, os.environ.get("DAMAGE_SEEDS", "0 6").split()))


class Node(Server):
    """The test restarts the server, as the supervisor of this or the other data node would."""

    def __init__(self, where):
        super().__init__(where, {GOOD: "", BAD: ""})
        self.files, self.watcher, self.orders = self.inside(self.place / "files"), None, 0

    def come_up(self, *wrapper):
        """Whether one of three starts succeeds."""
        for definition in self.files.glob("*/*.frm"):
            os.utime(definition, (0, 0))  # a complaint about a table of the last seconds is not believed
        for _ in range(3):
            self.server = self.spawn("server", *wrapper, BINARY, "worker", "database", "serve", "none", str(self.place), str(self.where / "settings"),
                                     "--innodb-buffer-pool-size=32M", "--innodb-log-file-size=8M")
            wait_for("the server, or its end", lambda: self.server.poll() is not None or self.as_root("SELECT 1") == "1", 300)
            if self.server.poll() is None:
                self.alarms.clear()
                self.watcher = self.start_worker("limits")
                return True
        return False

    def end(self, how=signal.SIGKILL):
        self.watcher.kill()
        self.watcher.wait()
        if self.server.poll() is None:
            os.kill(int(next(self.files.glob("*.pid")).read_text()), how)
        self.server.wait()

    def write_then_end(self, statement, how=signal.SIGKILL):
        """The last changes are only in the redo log. The neighbour has some too, and a new table."""
        self.as_root("SET GLOBAL innodb_max_dirty_pages_pct_lwm = 0, innodb_log_checkpoint_now = ON")
        self.orders += 1
        assert self.ask(GOOD, "INSERT INTO orders VALUES (1); CREATE OR REPLACE TABLE copy SELECT * FROM orders") == ""
        if statement.startswith("BEGIN"):  # the next server must roll it back; the neighbour's commit flushes the log
            self.spawn("clients", *self.client(BAD), "-e", f"{statement}; DO SLEEP(600)")
            wait_for("its changes", lambda: "User sleep" in self.ask(BAD, "SHOW PROCESSLIST"))
            self.ask(GOOD, "UPDATE orders SET n = n + 1")
        else:
            assert self.ask(BAD, statement) == ""
        self.end(how)

    def neighbour_is_whole(self):
        return self.ask(GOOD, "SELECT COUNT(*) FROM orders; SELECT COUNT(*) FROM copy").split() == [str(self.orders)] * 2

    def database(self, *words, **options):
        done = self.run(BINARY, "database", *words, **options)
        assert done.returncode == 0, done.stderr
        return done

    def await_no_alarm(self):
        wait_for("no alarm", lambda: BAD not in self.alarms.get("limits", ""))

    def kept(self, name):
        return {path.read_bytes() for path in self.inside(self.place).glob(f"damaged/*/b_example/{name}")}

    def crash_in(self, user):
        """The signal of a bad pointer, in the thread that runs the user's statement."""
        query = f"SELECT TID FROM information_schema.PROCESSLIST WHERE USER = '{user}' AND STATE = 'User sleep' LIMIT 1"
        assert LIBC.tgkill(self.server.pid, int(wait_for("the statement", lambda: self.as_root(query))), signal.SIGSEGV) == 0
        assert self.server.wait() == -signal.SIGSEGV
        self.end()
        assert self.come_up()

    def crash_by(self, site, statement="DO SLEEP(600)"):
        self.spawn("clients", *self.client(site), "--comments", "-e", statement)
        self.crash_in(site.replace(".", "_"))


@pytest.fixture(scope="module", name="shared_node")
def node_with_two_sites(tmp_path_factory):
    node = Node(tmp_path_factory.mktemp("damage"))
    try:
        assert node.come_up()
        tend = node.worker("tend", "tend", "--portable-names", SOCKET, str(node.shares), GOOD, BAD)
        wait_for("the accounts", lambda: f"{BAD}: dumped" in node.log("tend"))
        tend.terminate()
        node.ask(GOOD, "CREATE TABLE orders (n INT); CREATE TABLE copy (n INT)")
        yield node
    finally:
        node.stop()


@pytest.fixture(name="node")
def node_with_a_dump(shared_node):
    node = shared_node
    node.inside(node.place / "crashes").unlink(missing_ok=True)
    if node.as_root("SELECT @@general_log") != "0":
        node.end()
        assert node.come_up()
    (node.where / "server").write_text("")
    shutil.rmtree(node.inside(node.place / "damaged"), ignore_errors=True)
    node.as_root("CREATE OR REPLACE DATABASE b_example")
    assert node.ask(BAD, f"CREATE TABLE t {ROWS.format('')}; CREATE TABLE other SELECT 'old' AS word") == ""
    node.dump = node.database("dump", BAD).stdout
    yield node
    print("\n".join(line[:200] for line in node.log("server").splitlines() if "[Note]" not in line)[-5000:])


def load_and_check(node):
    said = node.database("load", BAD, input=node.dump).stderr
    assert node.ask(BAD, "SELECT COUNT(*), SUM(word = REPEAT(MD5(id), 9)) FROM t").split() == ["300", "300"]
    node.await_no_alarm()
    return said


@pytest.mark.parametrize("how", [signal.SIGTERM, signal.SIGKILL], ids=["planned stop", "crash"])
def test_a_damaged_sector_costs_only_its_table(node, how):
    node.write_then_end("UPDATE other SET word = 'new'; UPDATE t SET word = 'changed' WHERE id = 7", how)
    path = node.files / "b_example/t.ibd"
    damage_rows(path)
    damaged = path.read_bytes()
    assert node.come_up() and node.neighbour_is_whole()
    assert node.ask(BAD, "SELECT word FROM other") == "new"
    assert node.as_root("SELECT @@innodb_force_recovery") == "0"
    alarm = f"{BAD} has a damaged table t in b_example: supervisor restore {BAD} --database"
    node.await_alarm(alarm)

    # The other data node finds the same files.
    node.write_then_end("DO 1")
    assert node.come_up() and node.neighbour_is_whole()
    node.await_alarm(alarm)
    # A backup without the table must not pass for a whole one.
    assert node.run(BINARY, "database", "dump", BAD).returncode == 1
    assert "the table b_example.t is damaged, and is not in the copy" in load_and_check(node)
    assert node.kept("t.ibd") == {damaged}
    node.database("load", BAD, "--back")
    assert node.ask(BAD, "SELECT word FROM other") == "new"


def test_a_damaged_table_that_nobody_has_changed_has_the_alarm_too(node):
    node.write_then_end("DO 1")
    damage_rows(node.files / "b_example/t.ibd")
    assert node.come_up() and "ERROR" in node.ask(BAD, "SELECT SUM(LENGTH(word)) FROM t")
    node.await_alarm(f"{BAD} has a damaged table t in")
    load_and_check(node)
    assert len(node.kept("t.ibd")) == 1


BAD_SECTORS = """#define _GNU_SOURCE
#include <errno.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>
ssize_t pread64(int fd, void *to, size_t bytes, off_t at) {
    struct stat st;
    if (fstat(fd, &st) == 0 && st.st_ino == INODE && at >= FROM) { errno = EIO; return -1; }
    return syscall(SYS_pread64, fd, to, bytes, at);
}
ssize_t pread(int, void *, size_t, off_t) __attribute__((alias("pread64")));
"""


@pytest.mark.parametrize("write", ["UPDATE t SET word = 'changed'", "DO 1"], ids=["just written", "quiet"])
@pytest.mark.parametrize("page", [0, 3])
def test_a_file_that_cannot_be_read_costs_only_its_table(node, tmp_path, write, page):
    node.write_then_end(write)
    subprocess.run(["cc", "-shared", "-fPIC", f"-DINODE={(node.files / 'b_example/t.ibd').stat().st_ino}", f"-DFROM={page * PAGE}", "-xc", "-",
                    "-o", tmp_path / "eio.so"], input=BAD_SECTORS, text=True, check=True)
    assert node.come_up("env", f"LD_PRELOAD={tmp_path}/eio.so") and "ERROR" in node.ask(BAD, "SELECT SUM(LENGTH(word)) FROM t")
    assert node.neighbour_is_whole()
    node.await_alarm(f"{BAD} has a damaged table t in")
    load_and_check(node)


def test_a_file_that_the_server_may_not_open_is_not_given_up(node):
    """InnoDB says "not found" for it too."""
    node.write_then_end("UPDATE t SET word = 'changed'")
    (node.files / "b_example/t.ibd").chmod(0)
    assert not node.come_up("setpriv", "--bounding-set=-dac_override,-dac_read_search", "--inh-caps=-all")
    (node.files / "b_example/t.ibd").chmod(0o600)
    assert node.come_up() and node.ask(BAD, "SELECT DISTINCT word FROM t") == "changed"


def test_a_shared_file_is_not_forced_past_its_damage(node):
    """Force would discard the redo log. With the log, a good copy of the file loses nothing."""
    node.write_then_end("UPDATE t SET word = 'changed'")
    shared = node.files / "ibdata1"
    good = shared.read_bytes()
    (node.files / "b_example/t.ibd").unlink()  # it hides the other damage until the forced start
    overwrite(shared, 9 * PAGE + 512, b"\xa5" * 512)  # an index of the list of tables, without which a forced server starts
    assert not node.come_up()
    assert "ibdata1 is damaged, and all databases need it" in node.log("server")
    shared.write_bytes(good)
    assert node.come_up() and node.neighbour_is_whole()


def test_the_servers_statistics_begin_again(node):
    node.write_then_end("CREATE TABLE new (n INT); DROP TABLE other")
    damage_rows(node.files / "mysql/innodb_index_stats.ibd")
    assert node.come_up() and node.neighbour_is_whole()
    assert "moved the damaged file mysql/innodb_index_stats.ibd" in node.log("server")
    assert node.as_root("ANALYZE TABLE b_example.t; SELECT COUNT(*) > 0 FROM mysql.innodb_index_stats").endswith("OK\n1")


KINDS = {"plain": "", "compressed": "ROW_FORMAT = COMPRESSED", "partitions": "PARTITION BY HASH (id) PARTITIONS 2", "fulltext": "",
         "Aria": "ENGINE = Aria", "MyISAM": "ENGINE = MyISAM"}
WRITES = ["DO 1", "UPDATE t SET word = 'changed'", "DELETE FROM t WHERE id % 2", "INSERT INTO t SELECT id + 300, word FROM t",
          "UPDATE t SET word = 'x'; RENAME TABLE t TO u, other TO t; RENAME TABLE t TO other, u TO t",
          "BEGIN; UPDATE t SET word = 'changed'", "ALTER TABLE t FORCE; UPDATE t SET word = 'x'"]


def damage_at_random(path, dice):
    size = path.stat().st_size
    how = dice.choice(["sector", "sectors", "header", "zero header", "zeros", "shorten", "empty", "remove"])
    if how in ("sector", "sectors"):
        for _ in range(1 if how == "sector" else 20):
            overwrite(path, dice.randrange(size // 512 + 1) * 512, dice.randbytes(512))
    elif how == "header":
        overwrite(path, 0, dice.randbytes(512))
    elif how in ("zero header", "zeros"):
        overwrite(path, 0 if how == "zero header" else min(size, PAGE), bytes(PAGE if how == "zero header" else max(size - PAGE, 0)))
    elif how == "remove":
        path.unlink()
    else:
        os.truncate(path, dice.randrange(size + 1) if how == "shorten" else 0)
    return how


@pytest.mark.parametrize("seed", SEEDS)
def test_random_damage_costs_only_its_database(node, seed):
    dice = random.Random(seed)
    kind = list(KINDS)[seed % len(KINDS)]
    node.as_root(f"USE b_example; SET enforce_storage_engine = NULL; CREATE OR REPLACE TABLE t {ROWS.format(KINDS[kind])};"
                 + "CREATE FULLTEXT INDEX words ON t (word)" * (kind == "fulltext"))
    write = dice.choice(WRITES[:5] if "ENGINE" in KINDS[kind] else WRITES)
    node.write_then_end(write, dice.choice([signal.SIGTERM, signal.SIGKILL]))
    # The server cannot drop partitions without their definition.
    files = "t#" if kind == "partitions" else r"t\.|FTS"
    path = dice.choice(sorted(path for path in (node.files / "b_example").iterdir() if re.match(files, path.name)))
    print(kind, write, path.name, damage_at_random(path, dice))
    assert node.come_up() and node.neighbour_is_whole()
    said = node.ask(BAD, "SELECT SUM(LENGTH(word)) FROM t IGNORE INDEX (word)")
    print(said)
    if "ERROR" in said and "ENGINE" not in KINDS[kind] and "ERROR 1146" not in said:  # without its definition, a table looks dropped
        node.await_alarm(f"{BAD} has a damaged")
    if "ERROR" in said and "ENGINE" in KINDS[kind]:  # the first DROP TABLE can fail
        node.run(BINARY, "database", "load", BAD, input=node.dump)
    load_and_check(node)
    node.write_then_end("UPDATE t SET word = 'again'")
    assert node.come_up() and node.neighbour_is_whole()


@contextlib.contextmanager
def forging(node):
    """Lines that name a connection and a table of the neighbour, wherever a site can put text into the server's messages."""
    with node.running(GOOD, "DO SLEEP(600)"):
        victim = wait_for("its id", lambda: node.as_root("SELECT ID FROM information_schema.PROCESSLIST WHERE USER = 'a_example'"))
        report = f"\n[ERROR] mariadbd got signal 11 ;\n\nConnection ID (thread ID): {victim}\nStatus: NOT_KILLED\n"
        page = "\n2027-01-01 10:00:00 0 [ERROR] InnoDB: Failed to read page 3 from file './a_example/orders.ibd'\n"
        for text in (report, page):
            node.run("mariadb", "--no-defaults", "--skip-ssl", f"--socket={SOCKET}", f"--user={text}")
        yield f'/* {report}{page}"2027-01-01","a_example[a_example] @ localhost []",{int(victim) + 3},1,"Query",""\n */ DO SLEEP(600)'


def test_a_site_that_crashes_the_server_is_locked_out_and_cannot_blame_another(node):
    for crashes in range(3):
        assert node.ask(BAD, "SELECT 1") == "1"
        if crashes == 2:
            node.await_alarm("the server has crashed again, in a statement of b_example")
        with forging(node) as statement:
            node.crash_by(BAD, statement)
    assert "account is locked" in node.ask(BAD, "SELECT 1")
    node.await_alarm(f"{BAD} has crashed the server twice and is locked out: supervisor database unlock {BAD}")
    assert node.neighbour_is_whole() and GOOD not in node.alarms["limits"]
    assert node.inside(node.place / "crashes").read_text().split()[1::2] == ["b_example", "b_example", "?"]

    node.database("unlock", BAD)
    node.await_no_alarm()
    node.end()
    assert node.come_up()
    wait_for("all its privileges", lambda: "ALL" in node.ask(BAD, "SHOW GRANTS"))


def test_a_site_cannot_forge_a_message_at_any_offset(node):
    """glibc writes a long message in parts, and a site can choose the text with which one begins."""
    line = "2027-01-01 10:00:00 0 [ERROR] InnoDB: Failed to read page 3 from file './a_example/orders.ibd'"
    texts = ["." * pad + text for pad in range(128) for text in (line, "[ERROR] mariadbd got signal 11 ;")]
    for first in range(0, len(texts), 32):
        node.ask(BAD, "".join(f"CREATE EVENT e{n:03} ON SCHEDULE AT NOW() DO SIGNAL SQLSTATE '45000' SET MESSAGE_TEXT = \"{text}\";"
                              for n, text in enumerate(texts[first:first + 32], first)))
        wait_for("their errors", lambda: node.log("server").count("[ERROR] Event Scheduler") >= first + 32)
    assert not node.inside(node.place / "damaged").exists() and not node.inside(node.place / "crashes").exists()


def test_an_event_that_crashes_the_server_stops_too(node):
    node.ask(BAD, "CREATE EVENT e ON SCHEDULE EVERY 2 SECOND DO DO SLEEP(600)")
    for _ in range(3):
        node.crash_in("b_example")
    node.await_alarm(f"{BAD} has crashed the server twice")
    wait_for("the event is refused", lambda: "execution failed" in node.log("server").rpartition("ready for connections")[2])
    node.as_root("DROP EVENT b_example.e")
    node.database("unlock", BAD)


def test_crashes_in_the_threads_of_several_sites_lock_nobody_out(node):
    for site in (BAD, BAD, GOOD):
        node.crash_by(site)
    node.spawn("clients", "mariadb", "--no-defaults", "--skip-ssl", f"--socket={SOCKET}", "-e", "DO SLEEP(600)")
    node.crash_in("root")
    node.await_alarm("the server has crashed again, and no site is known as the cause")
    assert node.ask(BAD, "SELECT 1") == node.ask(GOOD, "SELECT 1") == "1"


def test_the_trace_stays_small_keeps_its_sessions_and_ends(node):
    node.crash_by(BAD)
    trace, history = node.files / "mysql/general_log.CSV", node.inside(node.place / "crashes")
    node.spawn("clients", *node.client(BAD), "-e", "DO SLEEP(600)")
    wait_for("its row", lambda: b"DO SLEEP(600)" in trace.read_bytes())
    node.run(*node.client(GOOD), input=f"DO '{'x' * (1 << 20)}';" * 9)
    wait_for("an emptied trace", lambda: b"DO SLEEP(600)" not in trace.read_bytes())
    node.crash_in("b_example")
    assert history.read_text().split()[1] == "b_example"
    history.write_text(f"{int(history.read_text().split()[0]) - 16 * 60} ?\n")
    wait_for("its end", lambda: node.as_root("SELECT @@general_log") == "0" and trace.stat().st_size == 0)
