"""The shipped services of the databases, each in its sandbox, with the real server and real PHP workers."""

import concurrent.futures
import os
import pathlib
import re

import pytest

from sandboxed_site import FASTCGI_CLIENT, NOTHING, Site, needs_web, pytestmark, shipped, without  # noqa: F401
from supervised import SANITIZED, TOP, wait_for

PLACE = "/mnt/place"
# The services of a data node run on the php node here, and it has no leases.
ELSEWHERE = ("when", "standby", "wants", "devices", "limit-nofile")


def service(name, config):
    text = pathlib.Path(TOP, "services/sites/database", f"{name}@.service").read_text(encoding="utf-8")
    text = without(text, *ELSEWHERE).replace("/data/.database", PLACE).replace("/data", "/srv").replace("/dev/dlm_database", "none")
    return text.replace("database-place module@tcp_diag", "place").replace("paths-read = /etc ", f"paths-read = /etc {config} ")


def cluster(more=""):
    site = Site({"php-cgi@": shipped("php-cgi@"), "network": NOTHING,
                 "place": f"kind = oneshot\nstart = /usr/bin/install -d -o 804 -g 804 -m 700 {PLACE}\nuser = root\ncapabilities = all\n"},
                "log php-cgi@a.example", {"srv/a.example/name.php": "<?php echo 'name: ', getenv('DB_NAME'), ' ', $_SERVER['DB_USER'];"})
    config = pathlib.Path(site.config)
    text = (config / "cluster.conf").read_text().replace("port = 9000\n", "port = 9000\ndatabase = yes\ndatabase-size = 1M\n")
    site.write("cluster.conf", "database = db\n" + text + "[address db]\naddress = 127.0.1.3/8\nrole = data\nprefer = data1\n" + more)
    with open(config / "node.conf", "a", encoding="ascii") as file:
        file.write(f"database-key = {'B' * 42}A=\n")
    for name in ("mariadb", "database-tend", "database-limits", "database-tables"):
        site.write(f"services/{name}@.service", service(name, config))
    settings = pathlib.Path(TOP, "services/sites/database/mariadb.cnf.in").read_text(encoding="utf-8")
    site.write("services/database/mariadb.cnf.in", settings.replace("/data/.database", PLACE))
    with open(config / "profiles/test.profile", "a", encoding="ascii") as file:
        file.write("on-request = database-tend@db database-limits@db database-tables@db\n")
    return site


@needs_web
@pytest.mark.skipif(SANITIZED, reason="these sandboxes let only a static program run")
def test_a_new_site_gets_its_database_and_is_held_to_its_limits():
    with cluster() as s:
        def name():
            return s.in_network("/usr/bin/python3", "-c", FASTCGI_CLIENT, "127.0.0.1", "127.0.0.2", "/srv/a.example/name.php", "30").stdout

        def ask(statement):
            done = s.in_network("mariadb", "--no-defaults", "--skip-ssl", "--socket=/run/mariadb.sock", "-N", "-e", statement)
            return done.stdout + done.stderr

        # Its pages do not wait for a server, which may be of the earlier release.
        wait_for("the name of the site", lambda: "name: a.example a.example" in name())
        assert s.ctl("start", "database-tend@db").returncode == 0
        wait_for("the portable name", lambda: "name: a_example a_example" in name())

        assert s.ctl("start", "database-limits@db").returncode == 0
        wait_for("its limits", lambda: "MAX_USER_CONNECTIONS" in ask("SHOW GRANTS FOR a_example"))
        assert os.stat(f"/proc/{s.main_pid()}/root{PLACE}/reserve").st_uid == 804
        ask("CREATE TABLE a_example.t (n INT) PARTITION BY HASH (n) PARTITIONS 20")
        wait_for("the reason", lambda: "a.example is over database-size (1M)" in s.ctl("why").stdout)

        assert s.ctl("start", "database-tables@db").returncode == 0
        wait_for("time zones", lambda: "loaded the time zones" in s.ctl("log", "database-tables@db").stdout)
        for verb in ("limits@db", "tables@db", "name@a.example"):
            assert not re.search("refused|denied|not permitted", s.ctl("log", f"database-{verb}").stdout)


@needs_web
@pytest.mark.skipif(SANITIZED, reason="these sandboxes let only a static program run")
def test_many_sites_get_their_databases_and_later_cost_no_query():
    """With 250 of them the service did not start. And each start, as after a takeover, sent four statements for each site."""
    numbers = range(3000, 3300)
    more = "".join(f"[site s{n}.example]\naddress = nfs-a\nuser = {n}\nport = {n}\nidle-stop = 1m\ndatabase = yes\n" for n in numbers)
    node = cluster(more)
    sites = " ".join(f"s{n}.example" for n in numbers)  # a php node's list has only the sites that are awake
    node.write("services/database-tend@.service", service("database-tend", node.config).replace("%{shares.database}", sites))
    with node as s:
        def ask(statement):
            return s.in_network("mariadb", "--no-defaults", "--skip-ssl", "--socket=/run/mariadb.sock", "-N", "-e", statement).stdout.strip()

        shares = [pathlib.Path(f"/proc/{s.main_pid()}/root/srv/s{n}.example") for n in numbers]
        for share in shares:
            share.mkdir()
        for name in ("tend", "limits"):
            s.ctl("start", "--no-wait", f"database-{name}@db")
        wait_for("the accounts", lambda: s.state("database-tend@db") == "ready", 600)
        assert all((share / ".database/name").exists() for share in shares)
        wait_for("the last one's limits", lambda: "MAX_USER_CONNECTIONS" in ask("SHOW GRANTS FOR s3299_example"), 600)

        grants = ask("SHOW GRANTS FOR s3200_example")
        ask("ALTER USER s3200_example IDENTIFIED BY 'own'; DROP DATABASE s3201_example; SET GLOBAL log_output = 'TABLE', general_log = 1")
        for name in ("limits", "tend"):
            assert s.ctl("restart", f"database-{name}@db").returncode == 0
        assert ask("SHOW GRANTS FOR s3200_example") == grants and ask("SHOW DATABASES LIKE 's3201%'")
        assert ask("SELECT COUNT(*) FROM mysql.general_log WHERE argument RLIKE 's329[9]'") == "1"


@needs_web
@pytest.mark.skipif(SANITIZED, reason="these sandboxes let only a static program run")
def test_the_server_starts_twice_after_a_crash_just_as_aria_begins_a_log_file():
    """The next server wrote the end of the old file into the new one. No later one could start. The accounts and time zones are Aria tables."""
    with cluster() as s, concurrent.futures.ThreadPoolExecutor() as pool:
        def ask(statement):
            return s.in_network("mariadb", "--no-defaults", "--skip-ssl", "--socket=/run/mariadb.sock", "-Ne", statement, "mysql").stdout.strip()

        def crash():
            assert s.ctl("kill", "mariadb@db", "KILL").returncode == 0

        assert s.ctl("start", "database-tend@db").returncode == 0
        ask("SET enforce_storage_engine = NULL; CREATE TABLE t (b BLOB) ENGINE = Aria; INSERT INTO t VALUES ('kept')")
        files = pathlib.Path(f"/proc/{s.main_pid()}/root{PLACE}/files")
        last = max(files.glob("aria_log.*"))
        rows = ((8 << 20) - last.stat().st_size) // 8000 + 50
        pool.submit(ask, f"INSERT INTO t SELECT IF(seq < {rows}, REPEAT('x', 8000), SLEEP(50)) FROM seq_1_to_{rows}")
        wait_for("the next file", lambda: ask("SELECT 1 FROM information_schema.PROCESSLIST WHERE STATE = 'User sleep'"))
        assert max(files.glob("aria_log.*")) != last
        for count in "123":
            crash()
            wait_for("the next server", lambda: ask("SELECT COUNT(*) FROM t") == count)
            ask("INSERT INTO t VALUES (REPEAT('y', 30000))")
