"""MediaWiki's installer refused a database with the name of its site. New ones get names that installers accept, and old ones keep theirs."""

import os
import pathlib

import pytest

from database_server import SOCKET, Databases, pytestmark  # noqa: F401
from supervised import wait_for

OLD, NEW, SIMILAR, RESERVED = "a.example", "wiki.example", "wikixexample", "mysql"
USER = 1003


def name_file(databases, site):
    return databases.shares / site / ".database/name"


def restart_tend(databases, *arguments):
    before = databases.processes.pop()
    before.terminate()
    before.wait()
    databases.worker("tend", "tend", *arguments)


@pytest.fixture(scope="module")
def upgraded(tmp_path_factory):
    """A server that has databases of release 1.2.0, and then gets more sites."""
    made = Databases(tmp_path_factory.mktemp("names"))
    made.serve()
    try:
        made.tend()
        made.ask(OLD, "CREATE TABLE kept SELECT 7")
        made.as_root("CREATE USER mysql; GRANT ALL ON mysql.* TO mysql")
        for site in (NEW, SIMILAR, RESERVED):
            (made.shares / site).mkdir(mode=0o700)
            os.chown(made.shares / site, USER, USER)
        restart_tend(made, "--portable-names", SOCKET, str(made.shares), OLD, NEW, SIMILAR, RESERVED)
        wait_for("the names", name_file(made, RESERVED).exists)
        yield made
    finally:
        made.stop()


def test_old_databases_keep_their_names(upgraded):
    assert upgraded.ask(OLD, "SELECT DATABASE(), kept.* FROM kept").split() == [OLD, "7"]
    assert upgraded.ask(NEW, "SELECT DATABASE(), CURRENT_USER()").split() == ["wiki_example", "wiki_example@%"]


def test_the_underscore_in_a_name_is_no_wildcard(upgraded):
    assert upgraded.ask(SIMILAR, "CREATE TABLE secret SELECT 1") == ""
    assert "denied" in upgraded.ask(NEW, f"SELECT * FROM {SIMILAR}.secret")
    assert "denied" in upgraded.ask(NEW, "CREATE DATABASE wikiyexample")


def test_a_site_called_mysql_does_not_get_the_accounts_of_all(upgraded):
    assert "denied" in upgraded.ask(RESERVED, "SELECT * FROM mysql.global_priv")
    assert upgraded.as_root("SELECT COUNT(*) FROM mysql.global_priv WHERE User = 'mysql' AND Host = '%'") == "0"


def test_a_name_survives_a_server_of_the_earlier_release(upgraded):
    """That creates an empty database with the name of the site."""
    upgraded.as_root(f"CREATE DATABASE `{NEW}`; CREATE USER '{NEW}'")
    name_file(upgraded, NEW).write_text("a.example\n")
    restart_tend(upgraded, "--portable-names", SOCKET, str(upgraded.shares), NEW)
    wait_for("its name", lambda: name_file(upgraded, NEW).read_text() == "wiki_example\n")


def test_a_new_site_does_not_wait_for_the_time_zones(upgraded):
    """Their tables are locked while they are loaded, which takes a minute on an emulated machine."""
    (upgraded.shares / "late.example").mkdir()
    upgraded.start("loader", "nsenter", "-t", str(upgraded.processes[0].pid), "-m", "mariadb", "--no-defaults", "--skip-ssl",
                   f"--socket={SOCKET}", "-e",
                   "LOCK TABLES mysql.time_zone WRITE; DO SLEEP(600)")
    loader = upgraded.processes.pop()
    try:
        wait_for("the lock", lambda: "User sleep" in upgraded.as_root("SHOW PROCESSLIST"))
        restart_tend(upgraded, "--portable-names", SOCKET, str(upgraded.shares), "late.example")
        wait_for("its name", name_file(upgraded, "late.example").exists)
    finally:
        loader.kill()
        loader.wait()


def test_pages_learn_the_name_once(upgraded, tmp_path):
    """A php node may start before the database is created. The site can change the file, but gets neither another name nor restarts by it."""
    environment = pathlib.Path(f"/proc/{upgraded.processes[0].pid}/root/run/database-names", NEW)
    environment.parent.mkdir()
    assert upgraded.run("mount", "--mkdir", "--bind", str(tmp_path), "/run/share").returncode == 0
    published = tmp_path / ".database/name"
    published.parent.mkdir()
    os.chown(tmp_path, USER, USER)
    published.write_text("a.example\nLD_PRELOAD=x\n")
    follower = upgraded.worker("name", "name", "/run/share", NEW, str(USER))
    wait_for("it waits", lambda: "nanosleep" in pathlib.Path(f"/proc/{follower.pid}/wchan").read_text())
    assert not environment.exists()
    published.write_text("wiki_example\n")
    assert follower.wait(60) == 0
    assert environment.read_text() == "DB_NAME=wiki_example\nDB_USER=wiki_example\n"

    published.unlink()
    follower = upgraded.worker("name", "name", "/run/share", NEW, str(USER))
    wait_for("it waits no more", lambda: "pause" in pathlib.Path(f"/proc/{follower.pid}/wchan").read_text())
    assert environment.read_text() == "DB_NAME=wiki_example\nDB_USER=wiki_example\n"

    # The first command set the mode back, the name was found, and the restart ended that command.
    environment.unlink()
    published.write_text("wiki_example\n")
    tmp_path.chmod(0)
    follower = upgraded.worker("name", "name", "/run/share", NEW, str(USER))
    wait_for("the name in a directory that locks all out", environment.exists)
    assert follower.poll() is None and tmp_path.stat().st_mode & 0o777 == 0o750
