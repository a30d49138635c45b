"""Many tables, and machines of different sizes. On OCFS2 the first use of each file takes cluster locks."""

import contextlib
import ctypes
import os
import re

import pytest

from database_server import pytestmark  # noqa: F401
from limited_server import GOOD, OLD, Server
from supervised import LIBC, wait_for

IN_OPEN = 0x20


@pytest.fixture(name="server")
def new_server(tmp_path):
    server = Server(tmp_path)
    try:
        server.start_server()
        yield server
    finally:
        server.stop()


@contextlib.contextmanager
def opened_tables(folder):
    names, events = set(), LIBC.inotify_init1(os.O_NONBLOCK)
    try:
        assert LIBC.inotify_add_watch(events, ctypes.c_char_p(bytes(folder)), IN_OPEN) > 0
        yield names
        names.update(re.findall(rb"t\d+\.[a-z]+", os.read(events, 1 << 20)))
    finally:
        os.close(events)


def kill(server):
    server.server.kill()
    server.server.wait()


def test_a_takeover_opens_no_table_that_was_idle(server):
    """The search for other engines read the definition of each table, five seconds after each start."""
    server.as_root(f"CREATE DATABASE `{GOOD}`; USE `{GOOD}`;" + "".join(f"CREATE TABLE t{n} (n INT);" for n in range(30)))
    server.as_root(f"""SET enforce_storage_engine = NULL; CREATE DATABASE `{OLD}`; CREATE TABLE `{OLD}`.heap (n INT) ENGINE = MEMORY;
                       SET GLOBAL innodb_fast_shutdown = 1; SHUTDOWN""")
    server.server.wait()
    server.start_server()
    server.as_root(f"INSERT INTO `{GOOD}`.t7 VALUES (1)")
    kill(server)
    with opened_tables(server.inside(server.place / "files/a@002eexample")) as opened:
        server.start_server()
        server.start_worker("tables")
        wait_for("its next step", lambda: server.as_root("SELECT 1 FROM mysql.time_zone LIMIT 1") == "1", 900)
    assert opened <= {b"t7.ibd"}
    assert f"{OLD}.heap: converted" in server.log("tables")


def test_own_settings_override_the_sizes_and_another_log_size_loses_nothing(server):
    """An earlier release on the other data node has a fixed log size."""
    sizes = "SELECT @@innodb_log_file_size >> 20, @@innodb_io_capacity, COUNT(*) FROM shop.orders"
    settings = server.where / "settings"
    shipped = settings.read_text()
    derived = min(200 * len(os.sched_getaffinity(0)), 2000)
    server.as_root("CREATE DATABASE shop; CREATE TABLE shop.orders (n INT)")
    for own, expected in (("innodb-log-file-size = 40M\ninnodb-io-capacity = 123\n", "40\t123\t1"), ("", f"32\t{derived}\t2")):
        server.as_root("INSERT INTO shop.orders VALUES (1)")
        kill(server)
        settings.write_text(shipped + own)
        server.start_server()
        assert server.as_root(sizes) == expected
