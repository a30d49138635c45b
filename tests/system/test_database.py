"""The sites' databases, with Debian's MariaDB: each site has its own, and gets at no other; what was dumped comes back."""

import base64
import gzip
import os
import pathlib
import pty
import select
import signal
import socket
import subprocess
import time
import tty

import pytest

from database_server import KEY, SITES, SOCKET, Databases, password, pytestmark  # noqa: F401
from supervised import BINARY, wait_for

GRANTED = bytes(64)  # struct dlm_lock_result

# As mysqldump 8.0 writes it with --databases, on a server that is part of a replication.
MYSQL_8 = """-- MySQL dump 10.13  Distrib 8.0.36, for Linux (x86_64)
/*!50503 SET NAMES utf8mb4 */;
SET @MYSQLDUMP_TEMP_LOG_BIN = @@SESSION.SQL_LOG_BIN;
SET @@SESSION.SQL_LOG_BIN= 0;
SET @@GLOBAL.GTID_PURGED=/*!80000 '+'*/ '3e11fa47-71ca-11e1-9e33-c80aa9429562:1-5,
4f22fb58-71ca-11e1-9e33-c80aa9429562:1-77';
CREATE DATABASE /*!32312 IF NOT EXISTS*/ `shop` /*!40100 DEFAULT CHARACTER SET utf8mb4 */ /*!80016 DEFAULT ENCRYPTION='N' */;
USE `shop`;
DROP TABLE IF EXISTS `posts`;
/*!50503 SET character_set_client = utf8mb4 */;
CREATE TABLE `posts` (
  `id` int NOT NULL AUTO_INCREMENT,
  `title` varchar(200) COLLATE utf8mb4_0900_as_cs DEFAULT NULL,
  PRIMARY KEY (`id`)
) ENGINE=InnoDB AUTO_INCREMENT=3 DEFAULT CHARSET=utf8mb4 COLLATE=utf8mb4_0900_ai_ci;
INSERT INTO `posts` VALUES (1,'Grüße'),(2,'utf8mb4_0900_ai_ci; DEFINER=`me`');
DELIMITER ;;
/*!50003 CREATE*/ /*!50017 DEFINER=`root`@`localhost`*/ /*!50003 TRIGGER `shout` BEFORE INSERT ON `posts`
  FOR EACH ROW SET NEW.title = UPPER(NEW.title) */;;
DELIMITER ;
/*!50001 CREATE ALGORITHM=UNDEFINED */
/*!50013 DEFINER=`root`@`localhost` SQL SECURITY DEFINER */
/*!50001 VIEW `recent` AS select `posts`.`title` AS `title` from `posts` */;
SET @@SESSION.SQL_LOG_BIN = @MYSQLDUMP_TEMP_LOG_BIN;
-- Dump completed on 2024-01-01
"""


@pytest.fixture(scope="module")
def databases(tmp_path_factory):
    made = Databases(tmp_path_factory.mktemp("databases"))
    made.serve()
    made.tend()
    yield made
    made.stop()
    wait_for("its last message", lambda: "Shutdown complete" in made.log("server"))


def test_each_site_has_its_own_and_gets_at_no_other(databases):
    for site in SITES:
        assert databases.ask(site, f"CREATE TABLE t (word TEXT); INSERT INTO t VALUES ('{site}'); SELECT word FROM t") == site
    assert "command denied" in databases.ask("a.example", "SELECT * FROM `b.example`.t")
    assert "Access denied" in databases.ask("a.example", "SELECT 1", password("b.example"))
    assert "denied" in databases.ask("a.example", "SELECT 1 INTO OUTFILE '/tmp/x'")


def test_a_small_server_keeps_what_it_has_read(tmp_path):
    """It kept more of its memory free than it had: each page was read again and again, and each start wrote two megabytes."""
    small = Databases(tmp_path)
    small.serve(options=["--innodb-buffer-pool-size=16M"])
    try:
        small.tend()
        assert small.ask("a.example", "CREATE TABLE t SELECT seq, REPEAT('x', 200) AS word FROM seq_1_to_5000; DO SLEEP(2);"
                                      "SHOW GLOBAL STATUS LIKE 'Innodb_buffer_pool_pages_lru_freed'").split()[1] == "0"
    finally:
        small.stop()


def test_the_next_server_has_little_log_to_read(databases):
    """It read all that was written for days, up to 25 MB, while the pages waited."""
    assert databases.ask("b.example", "CREATE TABLE much SELECT seq, MD5(seq) AS word FROM seq_1_to_20000") == ""
    wait_for("a checkpoint", lambda: int(databases.ask("b.example", "SHOW STATUS LIKE 'Innodb_checkpoint_age'").split()[1]) < 100_000)
    databases.ask("b.example", "DROP TABLE much")


def test_what_was_dumped_comes_back(databases, tmp_path):
    databases.ask("a.example", "CREATE TABLE kept (word TEXT); INSERT INTO kept VALUES ('ä ok')")
    dump = databases.run(BINARY, "database", "dump", "a.example")
    assert dump.returncode == 0 and "ä ok" in dump.stdout, dump.stderr
    (tmp_path / "dump.gz").write_bytes(gzip.compress(dump.stdout.encode()))
    databases.ask("a.example", "DROP TABLE kept")
    loaded = databases.run(BINARY, "database", "load", "a.example", str(tmp_path / "dump.gz"))
    assert loaded.returncode == 0, loaded.stderr
    assert databases.ask("a.example", "SELECT word FROM kept") == "ä ok"
    # A site may have written its file itself: it can do no more than the site.
    evil = databases.run(BINARY, "database", "load", "a.example", input="DROP TABLE `b.example`.t;\n")
    assert evil.returncode == 1 and "denied" in evil.stderr
    listed = databases.run(BINARY, "database").stdout.splitlines()
    assert [line.split()[0] for line in listed[1:]] == list(SITES)


def test_a_site_moves_in_with_the_dump_of_another_server(databases):
    loaded = databases.run(BINARY, "database", "load", "a.example", input=MYSQL_8)
    assert loaded.returncode == 0, loaded.stderr
    assert databases.ask("a.example", "INSERT INTO posts (title) VALUES ('new'); SELECT title FROM recent").splitlines() == [
        "Grüße", "utf8mb4_0900_ai_ci; DEFINER=`me`", "NEW"]
    wrong = databases.run(BINARY, "database", "load", "a.example", input=MYSQL_8.replace("`recent` AS", "`recent` A"))
    assert wrong.returncode == 1 and "at line 21:" in wrong.stderr
    two = databases.run(BINARY, "database", "load", "a.example", input=MYSQL_8 + "USE `other`;\nDROP TABLE `posts`;\n")
    assert two.returncode == 1 and "a second database" in two.stderr
    assert databases.ask("a.example", "SELECT COUNT(*) FROM posts") == "3"


def test_a_dump_of_each_night_is_kept_for_a_week(databases):
    folder = databases.shares / "a.example/.database"
    made, = folder.iterdir()
    assert made.name.endswith(".sql.gz") and gzip.decompress(made.read_bytes())
    assert (os.stat(made).st_uid, os.stat(made).st_mode & 0o777) == (71001, 0o640)
    days = [time.strftime("%Y-%m-%d.sql.gz", time.gmtime(time.time() - 3 * 3600 - day * 86400)) for day in range(12)]
    tender = databases.processes.pop()
    tender.terminate()
    tender.wait()  # or it makes the one that is to be missing
    for name in (*days[1:], "mine.sql.gz"):
        (folder / name).write_text("old")
    made.unlink()
    # The other site would have somebody else's folder written to.
    other = databases.shares / "b.example/.database"
    for path in other.iterdir():
        path.unlink()
    other.rmdir()
    other.symlink_to(folder)
    databases.start("again", "nsenter", "-t", str(databases.processes[0].pid), "-m", BINARY, "worker", "database", "tend",
                    SOCKET, str(databases.shares), *SITES)
    wait_for("a new dump", lambda: "a.example: dumped" in databases.log("again") and "b.example/.database" in databases.log("again"))
    assert sorted(path.name for path in folder.iterdir()) == sorted([*days[:7], "mine.sql.gz"])


def test_a_site_gets_its_password_back(databases):
    """With the next server, whatever became of it: but those who wait for that one come first."""
    databases.run("mariadb", "--no-defaults", "--skip-ssl", f"--socket={SOCKET}", "-e", "ALTER USER 'b.example' IDENTIFIED BY 'lost'")
    assert "Access denied" in databases.ask("b.example", "SELECT 7")
    databases.start("third", "nsenter", "-t", str(databases.processes[0].pid), "-m", BINARY, "worker", "database", "tend",
                    SOCKET, str(databases.shares), *SITES)
    wait_for("its password", lambda: databases.ask("b.example", "SELECT 7") == "7")


def test_a_failed_statement_puts_no_password_into_the_log(databases):
    """The client repeated the statement, and `support` collects this log."""
    databases.as_root("ALTER TABLE mysql.global_priv RENAME COLUMN Priv TO away")
    try:
        databases.worker("failing", "tend", SOCKET, str(databases.shares), *SITES)
        wait_for("the error", lambda: "not all made" in databases.log("failing"))
    finally:
        databases.as_root("ALTER TABLE mysql.global_priv RENAME COLUMN away TO Priv")
    assert "'Priv'" in databases.log("failing") and not any(password(site) in databases.log("failing") for site in SITES)


def test_whoever_tends_the_next_server_waits_for_the_lease(databases):
    word, gate = socket.socketpair()
    databases.start("spare", BINARY, "worker", "database", "tend", "/nowhere", str(databases.shares), *SITES, gate=[gate])
    gate.close()
    word.close()
    assert databases.processes[-1].wait(60) == 0 and databases.log("spare") == ""


def test_what_an_installer_asks_for(tmp_path):
    pair = dict(line.split(" = ") for line in subprocess.run([BINARY, "keygen"], capture_output=True, text=True, check=True).stdout.splitlines())
    (tmp_path / "cluster.conf").write_text(f"""cluster = c
voters = data1
database = db
[node data1]
role = data
address = 10.0.0.1/24
key = {pair["key"]}
disk = serial:data
[address nfs]
address = 10.0.0.11/24
role = data
prefer = data1
[address db]
address = 10.0.0.12/24
role = data
prefer = data1
[share a.example]
address = nfs
database = yes
[share b.example]
address = nfs
user = 1001
""")
    identity = f"name = data1\nsecret-key = {pair['secret-key']}\n"
    (tmp_path / "node.conf").write_text(identity + f"database-key = {base64.b64encode(KEY).decode()}\n")

    def ask(site):
        return subprocess.run([BINARY, "database", "access", site], env={**os.environ, "SUPERVISOR_CONFIG": str(tmp_path)}, capture_output=True,
                              text=True, check=False)
    assert ask("a.example").stdout.splitlines() == [
        "DB_HOST=10.0.0.12", "DB_NAME=a.example", "DB_USER=a.example", f"DB_PASSWORD={password('a.example')}"]
    assert (ask("b.example").returncode, ask("c.example").returncode) == (1, 1)
    (tmp_path / "node.conf").write_text(identity)
    refused = ask("a.example")
    assert (refused.returncode, refused.stdout) == (1, "") and "database-key" in refused.stderr


def is_loaded(server):
    maps = pathlib.Path(f"/proc/{server.pid}/maps").read_text()
    return "mariadbd" in maps and "libcrypto" in maps


def test_a_server_is_loaded_before_its_node_is_to_serve(tmp_path):
    """Then it waits for the lock of the files, and touches nothing of them until it has that."""
    databases = Databases(tmp_path)
    # The kernel's lock manager is asked, and answers, through a device: here a terminal.
    kernel, device = pty.openpty()
    tty.setraw(device)
    word, gate = socket.socketpair()
    databases.serve(os.ttyname(device), [gate])
    try:
        wait_for("it is loaded", lambda: is_loaded(databases.processes[0]))
        assert not select.select([kernel], [], [], 0.5)[0]
        word.send(b"s")
        wait_for("somebody asks for the lock", lambda: select.select([kernel], [], [], 0)[0])
        assert not any((tmp_path / "place").iterdir())
        os.write(kernel, GRANTED)
        wait_for("it answers",
                 lambda: databases.run("mariadb", "--no-defaults", "--skip-ssl", f"--socket={SOCKET}", "-e", "SELECT 1").returncode == 0)
    finally:
        databases.stop()
        os.close(kernel)
        os.close(device)


def test_a_server_that_is_not_to_serve_ends(tmp_path):
    databases = Databases(tmp_path)
    word, gate = socket.socketpair()
    databases.serve(gate=[gate])
    gate.close()
    server = databases.processes[0]
    wait_for("it is loaded", lambda: is_loaded(server))
    word.close()
    assert server.wait(60) == -signal.SIGTERM
    assert not any((tmp_path / "place").iterdir())
