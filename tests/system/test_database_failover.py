"""Failover carried a damaged table to the other data node, where the server did not start either. The shipped services, in their sandboxes."""

import os
import signal
import subprocess

from backup_cluster import A, B, h, pytestmark  # noqa: F401
from damaged_tables import PAGE, ROWS, damage_rows, overwrite
from supervised import LIBC, wait_for


def server_of(h):
    node = h.nodes[h.active()].supervised
    return node.outside(node.status("mariadb@db")["pid"])


def ask(h, statement):
    return subprocess.run(h.client("-e", statement), capture_output=True, text=True, check=False).stdout.split()


def await_alarm(h, text):
    wait_for(text, lambda: text in h.run("why", code=None), 300)


def test_a_site_is_restored_after_its_table_has_stopped_the_server(h):
    h.sql(f"USE a_example; CREATE TABLE t {ROWS.format('')}; CREATE TABLE a_example.other (n INT); CREATE TABLE b_example.orders (n INT)")
    h.sql("SET NAMES utf8mb4; CREATE TABLE a_example.`ä b` (n INT); CREATE TABLE a_example.lost (n INT)")
    h.run("backup", "now", A)
    h.sql("SET GLOBAL innodb_max_dirty_pages_pct_lwm = 0, innodb_log_checkpoint_now = ON; UPDATE a_example.t SET word = 'new';"
          "INSERT INTO a_example.other VALUES (5); INSERT INTO b_example.orders VALUES (7)")
    first, server = h.active(), server_of(h)
    os.kill(server, signal.SIGSTOP)
    damage_rows(h.data / ".database/files/a_example/t.ibd")
    (h.data / ".database/files/a_example/@0k@0020b.frm").write_bytes(bytes(999))
    (h.data / ".database/files/a_example/lost.frm").unlink()
    h.kill(first)
    wait_for("the neighbour's row", lambda: ask(h, "SELECT n FROM b_example.orders") == ["7"], 300)
    await_alarm(h, f"{A} has a damaged table t in a_example: supervisor restore {A} --database")
    h.start(first)
    h.wait_ready()

    assert "a_example.t is damaged, and is not in the copy" in h.run("restore", A, "--database", "--yes")
    assert h.sql("SELECT COUNT(*) FROM a_example.t WHERE word <> 'new'") == ["300"]
    wait_for("no alarm", lambda: "damaged" not in h.run("why", code=None))
    h.run("restore", A, "--back", "--yes")
    assert h.sql("SELECT n FROM a_example.other") == ["5"]


def test_a_site_that_crashes_the_server_is_let_in_by_one_command(h):
    password = h.ask(h.active(), "database", "access", B)["password"]

    def client(statement):
        return h.client("--user=b_example", f"--password={password}", "-e", statement)

    for _ in range(3):
        wait_for("the server", lambda: ask(h, "SELECT 1"), 300)
        with subprocess.Popen(client("DO SLEEP(600)")):
            thread, = wait_for("the statement", lambda: ask(h, "SELECT TID FROM information_schema.PROCESSLIST WHERE STATE = 'User sleep'"))
            server = server_of(h)
            outside = next(task for task in os.listdir(f"/proc/{server}/task")
                           if f"\t{thread}\nNSpgid" in open(f"/proc/{server}/task/{task}/status", encoding="ascii").read())
            assert LIBC.tgkill(server, int(outside), signal.SIGSEGV) == 0
    await_alarm(h, f"{B} has crashed the server twice and is locked out: supervisor database unlock {B}")
    assert subprocess.run(client("DO 1"), check=False).returncode == 1
    h.run("database", "unlock", B)
    subprocess.run(client("DO 1"), check=True)
    assert "no site's limit" not in h.run("log", "database-limits@db")


def test_the_operator_learns_which_shared_file_is_damaged(h):
    server, shared = server_of(h), h.data / ".database/files/ibdata1"
    os.kill(server, signal.SIGSTOP)
    for page in range(5, 13):
        overwrite(shared, page * PAGE + 512, b"\xa5" * 512)
    os.kill(server, signal.SIGKILL)
    wait_for("the reason", lambda: any("ibdata1 is damaged" in h.do(node, "why", code=None).stdout for node in ("data1", "data2")), 300)
