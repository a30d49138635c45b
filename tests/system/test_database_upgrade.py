"""From the image's older MariaDB to its newest: real servers and files, under the shipped services in their sandboxes."""

import concurrent.futures
import gzip
import os
import pathlib
import re
import subprocess

import pytest

import lease_cluster
import random_tables
from database_server import CLUSTER
from sandboxed_site import NOTHING, without
from supervised import BINARY, DEADLINE_S, SANITIZED, TOP, Supervised, shipped_service, wait_for
from three_nodes import keygen
from unpacked import CACHE, Debs, needs_programs

pytestmark = [needs_programs, pytest.mark.skipif(SANITIZED, reason="its filter holds no calls of a sanitizer")]

OLD, NEW = "10.11", "11.8"
CLIENT = ("mariadb", "--no-defaults", "--skip-ssl", "-N")
SITE = """
CREATE DATABASE shop; USE shop; CREATE USER shop IDENTIFIED BY 'secret'; GRANT ALL ON shop.* TO shop;
CREATE TABLE orders (word VARCHAR(9)) CHARSET utf8mb4; INSERT INTO orders VALUES ('old');
CREATE TABLE history (n INT) WITH SYSTEM VERSIONING; INSERT INTO history VALUES (1); UPDATE history SET n = 2;
CREATE TABLE `x`` FORCE;
DROP DATABASE shop;
'é` (n INT) WITH SYSTEM VERSIONING;
CREATE FUNCTION seven() RETURNS INT RETURN 7; CREATE VIEW seen AS SELECT n, seven() FROM history;
CREATE TABLE ticks (n INT); CREATE EVENT tick ON SCHEDULE EVERY 1 SECOND DO INSERT INTO ticks VALUES (1);
"""


@pytest.fixture(autouse=True)
def private_run(monkeypatch):
    class Machine(Supervised):
        def __enter__(self):
            self.wrap += ["sh", "-c", 'mount -t tmpfs none /run && exec "$@"', "sh"]
            self.write("services/database/mariadb.cnf.in", Cluster.settings)
            return super().__enter__()
    monkeypatch.setattr(lease_cluster, "Supervised", Machine)


class Cluster(lease_cluster.LeaseCluster):
    """Data nodes with the files of the old server. There is no lock manager: the lease waits for the server's end."""
    settings = ""

    def __init__(self, *nodes):
        super().__init__({**dict.fromkeys(nodes, "data"), "php1": "php"}, {"db": ("data", "data1")}, voters=["php1"],
                         options="database = db", secrets=f"database-key = {keygen()['secret-key']}\n")
        self.folder = pathlib.Path(TOP, "services/sites/database")

    def __enter__(self):
        super().__enter__()
        self.place = self.directory / ".database"
        self.version = self.place / "version"
        Cluster.settings = (self.folder / "mariadb.cnf.in").read_text().replace("/data", str(self.directory))
        (self.place / "files").mkdir(parents=True)
        debs = Debs(CACHE, "old-mariadb", ["mariadb-server-core"], release=12)
        statements = "CREATE DATABASE mysql;\nUSE mysql;\nSET @auth_root_socket='root';\n" + "".join(
            pathlib.Path(debs.find(f"/usr/share/mysql/mysql_{name}.sql")[0]).read_text()
            for name in ("system_tables", "performance_tables", "system_tables_data"))
        subprocess.run([f"/usr/lib/mariadb/{OLD}/mariadbd", "--no-defaults", "--bootstrap", "--user=root", f"--datadir={self.place}/files",
                        f"--tmpdir={self.place}",  # a server that starts deletes all temporary tables there, also those of other tests
                        f"--lc-messages-dir=/usr/lib/mariadb/{OLD}", "--innodb-log-file-size=32M"], input=statements, text=True, check=True)
        self.version.write_text(f"{OLD} 5\n")
        subprocess.run(["chown", "-R", "804:804", self.place], check=True)
        self.start()
        self.ask(SITE)
        return self

    def __exit__(self, *error):
        for name, node in self.nodes.items():
            if node.alive and error[0]:
                print(node.supervised.messages())
                print(self.run(name, *CLIENT, "--connect-timeout=5", "--socket=/run/mariadb.sock", "-e", "SHOW PROCESSLIST").stdout)
        super().__exit__(*error)

    def services(self, node):
        services = {"gossip": super().services(node)["gossip"]}
        if node.role != "data":
            return services
        texts = {"mariadb@": without((self.folder / "mariadb@.service").read_text(), "wants", "devices", "limit-nofile"),
                 "database-place": without(shipped_service("database-place"), "requires", "stop").replace("/dev ", "/dev/null ")
                 + "success-exit = 1\n",
                 "database-tend@": shipped_service("database-tend@").replace("/etc ", f"/etc {self.directory.parent} "),
                 "database@": re.sub("(?m) database-limits.*", "", shipped_service("database@")),
                 "network": NOTHING, "all": NOTHING + "wants = database@db\n"}
        for name, text in texts.items():
            text = re.sub(" unwaited| module@tcp_diag", "", text)
            services[name] = text.replace("/dev/dlm_database", "none").replace(" /data", f" {self.directory}")
        return services

    def run(self, name, *command):
        node = self.nodes[name].supervised
        environment = {**os.environ, "SUPERVISOR_RUN": node.run, "SUPERVISOR_CONFIG": node.config}
        return subprocess.run(["nsenter", "-t", str(node.main_pid()), "-m", "-n", *command], env=environment, stdin=subprocess.DEVNULL,
                              capture_output=True, text=True, check=False, timeout=3 * DEADLINE_S)

    def ask(self, statement, node="data1"):
        command = (*CLIENT, "--socket=/run/mariadb.sock", "-e")
        wait_for("the server", lambda: self.run(node, *command, "DO 1").returncode == 0)
        done = self.run(node, *command, statement)
        assert done.returncode == 0, done.stderr
        return done.stdout.split()

    def page(self, statement):
        done = self.run("php1", *CLIENT, "--host=10.99.250.1", "-ushop", "-psecret", "shop", "-e", statement)
        return done.stderr or done.stdout.split()

    def upgrade(self, *options, node="data1"):
        """With the agent's capabilities."""
        return self.run(node, "setpriv", "--groups=804", "--bounding-set=-all,+dac_read_search", BINARY, "database", "upgrade", *options)

    def assert_old(self):
        assert self.ask("SELECT VERSION()")[0].startswith(OLD) and self.version.read_text() == f"{OLD} 5\n"

    def assert_new(self, node="data1"):
        assert self.ask("SELECT VERSION(), Show_create_routine_priv FROM mysql.db", node)[0].startswith(NEW)
        assert self.version.read_text() == f"{NEW} {os.path.getsize('/usr/sbin/mariadbd')}\n"
        assert self.ask("USE shop; CREATE TABLE new (word VARCHAR(9)) CHARSET utf8mb4 SELECT 'OLD' AS word; DELETE FROM ticks;"
                        "SELECT orders.word FROM orders JOIN new USING (word); SELECT * FROM seen;"
                        "SELECT @@innodb_snapshot_isolation, @@have_ssl, @@innodb_log_file_buffering, @@innodb_undo_tablespaces",
                        node) == ["old", "2", "7", "0", "DISABLED", "1", "0"]


def test_nothing_changes_unless_all_is_well():
    """A newer server upgraded the files at its first start, so a mere failover did what cannot be undone."""
    with Cluster("data1") as cluster:
        node = cluster.nodes["data1"].supervised
        wait_for("the offer", lambda: "supervisor database upgrade" in node.status("database-tend@db")["why"])
        asked = cluster.upgrade()
        assert asked.returncode == 1 and "cannot be undone" in asked.stdout and "--yes" in asked.stderr

        cluster.ask("CREATE TABLE shop.broken (n INT); ALTER TABLE shop.broken DISCARD TABLESPACE")
        assert "the dump of shop has failed" in cluster.upgrade("--yes").stderr
        assert not list(cluster.directory.glob(".before-upgrade*"))
        cluster.assert_old()
        cluster.ask("DROP TABLE shop.broken")

        cluster.stop("data1")
        Cluster.settings += f"[mariadbd-{NEW}]\nremoved-option = 1\n"
        cluster.start("data1")
        cluster.assert_old()
        assert "not upgraded: see" in cluster.upgrade("--yes").stderr
        cluster.assert_old()

        cluster.stop("data1")
        cluster.version.write_text("99.1 5\n")
        cluster.start("data1")
        node = cluster.nodes["data1"].supervised
        wait_for("the refusal", lambda: f"is of MariaDB 99.1, which this image's {NEW} must not change" in node.status("mariadb@db")["why"])
        assert cluster.version.read_text() == "99.1 5\n"


def test_a_power_cut_at_each_step():
    with Cluster("data1") as cluster:
        def cut_after(what, condition):
            wait_for(what, condition)
            cluster.kill("data1")
            cluster.start("data1")

        (cluster.place / f"upgrade/from-{OLD}").touch()
        cut_after("a row that is only in the log", lambda: cluster.ask("INSERT INTO shop.orders VALUES ('last') RETURNING 1"))
        cut_after("the old server's last run", lambda: f"Starting MariaDB {OLD}" in cluster.nodes["data1"].supervised.messages()
                  or cluster.version.read_text().startswith(NEW))
        cut_after("the new version", lambda: cluster.version.read_text().startswith(NEW))
        cut_after("half of the statements", lambda: cluster.ask("SHOW GLOBAL STATUS WHERE Variable_name = 'Com_alter_table' AND Value > 30")
                  or cluster.version.read_text() != f"{NEW} 0\n")
        assert cluster.ask("SELECT * FROM shop.orders") == ["old", "last"]
        assert cluster.upgrade().returncode == 0
        cluster.assert_new()


@pytest.mark.timed("it has to catch a statement")
def test_a_statement_that_is_aborted_once_does_not_fail_the_upgrade():
    """The upgrade lost a deadlock with the service that loads the time zones, and then waited for an operator."""
    with Cluster("data1") as cluster, concurrent.futures.ThreadPoolExecutor(1) as pool:
        upgrade = pool.submit(cluster.upgrade, "--yes")
        wait_for("the new version", lambda: cluster.version.read_text().startswith(NEW))
        session, = wait_for("a statement", lambda: cluster.ask("SELECT id FROM information_schema.processlist WHERE info LIKE 'ALTER TABLE%'"))
        cluster.ask(f"KILL {session}")
        assert upgrade.result().returncode == 0, upgrade.result().stderr
        cluster.assert_new()


@pytest.mark.timed("real leases")
def test_pages_are_served_throughout():
    """A system-versioned table appeared empty until the last step had rebuilt it."""
    with Cluster("data1", "data2") as cluster, concurrent.futures.ThreadPoolExecutor(1) as pool:
        note = cluster.place / "upgrade/node-data2"
        wait_for("its note", note.exists)
        earlier = note.read_text()
        cluster.stop("data2")
        wait_for("a refusal", lambda: "data2 is not up" in cluster.upgrade().stderr)
        cluster.start("data2")
        spare = cluster.nodes["data2"].supervised
        wait_for("the old server on standby", lambda: f"{OLD}/mariadbd" in subprocess.run(
            ["ps", "-ww", "-o", "args", *map(str, spare.processes())], capture_output=True, text=True, check=False).stdout)
        wait_for("data1 hears it", lambda: "--yes" in cluster.upgrade().stderr)
        present = note.read_text()
        note.write_text(earlier)  # as an older image leaves it
        assert f"from an image with MariaDB {NEW}" in cluster.upgrade("--yes").stderr
        note.write_text(present)
        cluster.assert_old()

        sql, tables = random_tables.create(0, cluster.ask("SELECT CHARACTER_SET_NAME FROM information_schema.CHARACTER_SETS ORDER BY 1"))
        cluster.ask(f"CREATE DATABASE odd; USE odd; {sql.replace('VECTOR(2)', 'BLOB')} SET sql_mode = ORACLE;"
                    "EXECUTE IMMEDIATE 'CREATE PACKAGE p AS FUNCTION f RETURN INT; END'; SET sql_mode = '';"
                    "CREATE TABLE history (n INT) WITH SYSTEM VERSIONING; INSERT INTO history VALUES (1); UPDATE history SET n = 2")
        upgrade, pages = pool.submit(cluster.upgrade, "--yes"), 0
        while not upgrade.done():
            assert cluster.page("INSERT INTO orders VALUES ('page'); DO SLEEP(0.1); SELECT * FROM seen") == ["2", "7"]
            pages += 1
        assert upgrade.result().returncode == 0, upgrade.result().stderr
        cluster.assert_new("data2")
        wait_for("its event", lambda: cluster.ask("SELECT * FROM shop.ticks", "data2"))
        assert cluster.page("SELECT COUNT(*) FROM orders") == [str(pages + 1)]
        dump, = cluster.directory.glob(".before-upgrade-*/shop.sql.gz")
        assert b"('old')" in gzip.decompress(dump.read_bytes())
        cluster.ask("CREATE DATABASE copy", "data2")
        odd = dump.with_name("odd.sql.gz")
        assert not cluster.run("data2", "sh", "-c", f"gzip -dc {odd} | {' '.join(CLIENT)} --socket=/run/mariadb.sock copy").stderr
        checksums = cluster.run("data2", BINARY, "database", "checksum", "copy").stdout.encode().splitlines()
        assert sorted(checksums) == sorted(re.findall(b"(?m)^-- Checksum .*", gzip.decompress(odd.read_bytes()))), "they hold for the new server"
        old, new = (cluster.ask(f"USE {name}; CHECKSUM TABLE {', '.join(tables)}, history", "data2")[1::2] for name in ("odd", "copy"))
        assert old == new
        assert "nothing to upgrade" in cluster.upgrade(node="data2").stdout
        assert not (cluster.place / "upgrade/first.sql").exists(), "a table's name has broken the rebuild"

        expired = cluster.directory / ".before-upgrade-2000"
        (expired / "content").mkdir(parents=True)
        os.utime(expired, (1, 1))
        spare.ctl("restart", "database-tend@db")
        wait_for("old dumps are removed", lambda: not expired.exists())
        assert dump.exists()


def test_the_old_server_lends_a_scratch_database_and_dumps_exact_floats(tmp_path):
    (tmp_path / "cluster.conf").write_text(f"{CLUSTER}[share shop]\naddress = nfs\nuser = 1001\ndatabase = yes\n")
    with Cluster("data1") as cluster:
        cluster.ask("CREATE OR REPLACE DATABASE shop; CREATE TABLE shop.f (n FLOAT)")
        done = cluster.run("data1", "sh", "-c", f"""cd {tmp_path}; mkdir /run/mysqld; ln -s ../mariadb.sock /run/mysqld/mysqld.sock
            mkdir /run/reserve; mount -t tmpfs -o size=64M none /run/reserve
            SUPERVISOR_RUN=$PWD SUPERVISOR_CONFIG=$PWD SUPERVISOR_NODE=data1 {BINARY} worker database limits /run/mariadb.sock /run/reserve &
            echo 'INSERT INTO f VALUES (16777215)' |
                DB_HOST=localhost HTTP_HOST=shop DB_NAME=shop DB_PASSWORD=secret {BINARY} worker site-database load
            kill $!; wait; {BINARY} database dump shop""")
        assert "(16777215)" in done.stdout and "ERROR" not in done.stderr, done.stderr
