"""No restore destroys data before its replacement is proved, and what it has replaced can be got back."""

import contextlib
import fcntl
import gzip
import os
import pathlib
import re
import shutil
import subprocess
import time

import pytest

from backup_cluster import A, B, h, log_for_a_failure, pytestmark  # noqa: F401
from random_tables import UNREPEATABLE
from supervised import wait_for

STALE_TRIGGER = ("CREATE TABLE a (n INT, old INT)", "CREATE TRIGGER stale BEFORE UPDATE ON a FOR EACH ROW SET NEW.old = 1", "ALTER TABLE a DROP old")
# Its dump does not load: both rows get the same day there.
UNLOADABLE = ("CREATE TABLE f (at TIMESTAMP, day DATE AS (DATE(at)) STORED UNIQUE)", "SET time_zone = '+02:00'",
              "INSERT INTO f (at) VALUES ('2026-01-01 23:00'), ('2026-01-02 01:00')")


class Shop:
    def __init__(self, cluster):
        self.cluster, self.folder = cluster, cluster.data / ".restore" / A
        self.password = cluster.ask(cluster.active(), "database", "access", A)["password"]

    def __getattr__(self, name):
        return getattr(self.cluster, name)

    def own_client(self):
        return self.client("--user=a_example", f"--password={self.password}", "--delimiter=@@@", "a_example")

    def page(self, *statements):
        return subprocess.check_output(self.own_client(), input="@@@\n".join(statements), text=True).split()

    def write(self, word):
        self.put(A, {"index.php": f"<?php echo '{word}';", **{f"file{n}": word for n in range(4)}})
        self.page(f"CREATE OR REPLACE TABLE posts (title TEXT) SELECT '{word}' AS title")

    def restore(self, *words, code=0):
        return self.run("restore", A, "--yes", *words, code=code)

    def settled(self):
        """The state, once the site is online and nothing of a restore is left."""
        wait_for("the recovery", lambda: all(path.name.startswith("before") for path in self.folder.glob("*")), 300)
        wait_for("the site", lambda: self.get(A)[0] == 200)
        wait_for("its privileges", lambda: "ALL" in self.page("SHOW GRANTS"))
        return self.state()

    @contextlib.contextmanager
    def run_with(self, call, count, fault, *words, site=A):
        """The command's task, but none of its children, gets strace's `fault` at that call."""
        node, log = self.nodes[self.active()].supervised, self.directory / "strace"
        service = node.outside(node.status("backup")["pid"])
        log.write_text("")
        with contextlib.ExitStack() as stack:
            with open(f"/proc/{service}/root/tmp/{site}.lock", "w") as lock:
                fcntl.flock(lock, fcntl.LOCK_EX)
                command = stack.enter_context(subprocess.Popen(self.inside(self.active(), "/init", *words, "--yes"),
                                                               stderr=subprocess.PIPE, text=True, start_new_session=True))
                stack.callback(lambda: command.poll() is None and os.killpg(command.pid, 9))
                assert any("waiting" in line for line in command.stderr)
                task, = (pid for pid in pathlib.Path(f"/proc/{service}/task/{service}/children").read_text().split()
                         if os.path.realpath(f"/proc/{pid}/fd/2").endswith(f"[{os.fstat(command.stderr.fileno()).st_ino}]"))
                strace = ["strace", "-o", log, "-p", task, f"--trace={call}", f"--inject={call}:{fault}:when={count}"]
                tracer = stack.enter_context(subprocess.Popen(strace, stderr=subprocess.PIPE, text=True))
                stack.callback(tracer.kill)
                assert "attached" in tracer.stderr.readline()
            wait_for("that call", lambda: re.search("INJECTED|stopped by|exited", log.read_text()), 300)
            assert "exited with 0" not in log.read_text()
            yield command


@pytest.fixture(scope="module")
def saved(request):
    cluster = request.getfixturevalue("h")
    cluster.wait_saved()
    made = Shop(cluster)
    made.put(B, {"index.html": "neighbour"})
    made.write("yesterday")
    made.run("backup", "now", A)
    made.good, made.as_of = made.state(), f"--as-of={made.ask(made.active(), 'backup', 'list', A)[-1]['time']}"
    return made


@pytest.fixture
def shop(saved):
    saved.sql("CREATE OR REPLACE DATABASE a_example")
    saved.write("today")
    saved.today = saved.settled()
    return saved


def test_a_trigger_that_names_a_dropped_column_costs_no_table(shop):
    """The restore dropped all tables and stopped at the trigger. So did its undo."""
    shop.page(*STALE_TRIGGER)
    shop.run("backup", "now", A)
    shop.page("INSERT INTO posts VALUES ('newest')")
    assert "TRIGGER stale is left out" in shop.restore()
    assert shop.settled()[1] == ["a", "posts", "today"]
    shop.restore("--back")
    assert shop.settled()[1] == ["a", "posts", "today", "newest"]


@pytest.mark.parametrize("words, ends, holds", [([], True, True), (["--database"], True, False), (["--path=/file0"], False, False)])
def test_a_restore_ends_the_sessions_and_holds_the_mail(shop, words, ends, holds):
    """A cookie from before opened the account of the next new customer, and the spam of a removed script was sent."""
    top, files = shop.data / A, {".sessions/sess_1": "id|i:1;", ".sessions/a/ci_session2": "", ".mail/1.mail": "", ".mail/2.try-5.mail": ""}
    for options in ([shop.as_of, *words], ["--back"]):
        shutil.rmtree(top / ".mail", ignore_errors=True)
        shop.put(A, files | {".mail/3.refused": "", ".sessions/included-files": ""})
        said = shop.restore(*options)
        assert ("sessions ended: 2" in said, "waiting messages held: 2" in said) == (ends, holds), said
        assert [(top / path).exists() for path in files] == [not ends] * 2 + [not holds] * 2
        assert len(list(top.glob(".mail/[12].held"))) == 2 * holds
        assert all((top / path).exists() for path in (".mail/3.refused", ".sessions/a", ".sessions/included-files"))
        shop.settled()


def test_a_restored_database_ends_the_sessions_that_an_application_keeps_among_its_files(shop):
    key = "aB3d" * 10
    sessions = [f"shared/storage/framework/sessions/{key}", f"var/session/sess_{key[:26]}", f"writable/session/ci_session{key}", f"sess_{key}"]
    others = [f"sessions/{key}", "shared/storage/framework/sessions/.gitignore", "var/sess_notes", f"var/sess_{key}.php", f"vendor/sess_{key}"]
    sessions.append(f"var/sessions/sess_{key},-")
    others.append("var/sess_notes-from-the-january-meeting")
    shop.put(A, dict.fromkeys(sessions + others, ""))
    shop.put(B, {f"var/sess_{key}": ""})
    (shop.data / A / "neighbour").symlink_to(f"../{B}")
    shop.restore(shop.as_of, "--database")
    assert [path for path in sessions + others if (shop.data / A / path).exists()] == others
    assert (shop.data / B / f"var/sess_{key}").exists()
    shop.settled()


def test_a_site_cannot_lead_the_end_of_its_sessions_to_its_neighbour(shop):
    shop.put(B, {".sessions/sess_1": "", ".mail/1.mail": ""})
    shutil.rmtree(shop.data / A / ".mail", ignore_errors=True)
    (shop.data / A / ".mail").symlink_to(f"../{B}/.mail")
    (shop.data / A / ".sessions/link").symlink_to(f"../../{B}/.sessions")
    shop.restore(shop.as_of)
    assert (shop.data / B / ".sessions/sess_1").exists() and (shop.data / B / ".mail/1.mail").exists()
    (shop.data / A / ".mail").unlink()


def test_an_operators_load_ends_the_sessions_unless_it_only_changes_rows(shop):
    session, operator = shop.data / A / ".sessions/sess_1", ["setpriv", "--groups=804", "--bounding-set=-all,+kill,+dac_read_search"]
    for sql, words, stays in (("UPDATE posts SET title = 'new'", [], True), ("TRUNCATE posts", [], False), ("", ["--back"], False)):
        shop.put(A, {".sessions/sess_1": "id|i:1;"})
        subprocess.run(shop.inside(shop.active(), *operator, "/init", "database", "load", A, *words), input=sql, text=True, check=True)
        assert session.exists() == stays


def test_a_dump_that_the_owner_has_moved_comes_back_as_the_sites_file(shop):
    """It belongs to the site's budget user, whom the user namespace of a restore must know."""
    moved, user = shop.data / A / "kept.sql.gz", (shop.data / A).stat().st_uid
    moved.write_text("dump")
    os.chown(moved, 70000 + user, user)
    moved.chmod(0o640)
    shop.run("backup", "now", A)
    moved.unlink()
    shop.restore()
    shop.settled()
    assert (moved.read_text(), moved.stat().st_uid) == ("dump", user)
    moved.unlink()


def test_a_float_keeps_all_its_digits(shop):
    """The dump had six, so a place moved and two keys became one."""
    shop.page("CREATE TABLE f (n FLOAT PRIMARY KEY)", "INSERT INTO f VALUES (1.0000001), (1.0000002)")
    shop.run("backup", "now", A)
    shop.page("DELETE FROM f")
    shop.restore()
    assert shop.page("SELECT ROUND(n, 7) FROM f") == ["1.0000001", "1.0000002"]


def test_a_proof_and_a_restore_name_a_column_that_comes_back_changed(shop):
    """They only tested that the dump loads."""
    shop.sql(f"USE a_example; {UNREPEATABLE}")
    shop.run("backup", "now", A)
    shop.sql("DROP TABLE a_example.visits")
    assert "`visits`.`day`" in shop.run("backup", "prove", A, code=1)
    assert "`visits`.`day`" in shop.run("restore", A, "--yes", code=1) and "visits" not in shop.sql("SHOW TABLES FROM a_example")
    assert "`visits`.`day`" in shop.run("restore", A, "--yes", "--force")
    shop.sql("DROP TABLE a_example.visits")
    shop.run("backup", "now", A)
    shop.run("backup", "prove", A)


def test_a_dump_that_does_not_load_replaces_nothing_and_is_not_deleted(shop):
    shop.page(*UNLOADABLE)
    shop.run("backup", "now", A, code=None)
    before = shop.state()
    said = shop.restore("--force", code=1)
    assert "the dump does not load" in said and "suspending" not in said
    assert "the copy of the present database does not load" in shop.restore(shop.as_of, code=1)
    assert shop.settled() == before

    with shop.run_with(*STEPS["loaded"], "error=EIO", "restore", A, shop.as_of, "--force"):
        pass
    wait_for("the alarm", lambda: "cannot be undone" in shop.run("why"))
    shop.restore("--force", code=1)
    assert shop.get(A)[0] == 503 and (shop.folder / "journal").exists()
    shop.restore(shop.as_of, "--force")
    assert shop.settled() == shop.good
    assert b"today" in gzip.decompress((shop.folder / "before/database.sql.gz").read_bytes())


def test_a_second_restore_keeps_what_the_first_has_replaced(shop):
    first = re.search(r"--as-of=\S+Z", shop.restore(shop.as_of))[0]
    assert f"{first}` returns the files and the database" in shop.restore(shop.as_of, "--path=file0")
    shop.restore("--back", first)
    assert shop.settled() == shop.today
    said = shop.restore("--back", "--as-of=2001-01-01", code=1)
    assert "found no restore" in said and f"{first}` returns the database" in said
    assert "nothing was deleted" in shop.run("restore", A, "--discard", code=1)
    shop.restore("--discard", first)
    assert len(list(shop.folder.iterdir())) == 2
    next(shop.folder.glob("before-*")).rename(shop.folder / f"before-{int(time.time()) - 7 * 86400}")
    shop.restore("--path=missing", code=1)  # a failure makes the service look
    wait_for("its expiry", lambda: os.listdir(shop.folder) == ["before"])


def test_the_database_of_a_backup_is_not_skipped_in_silence(shop):
    shop.change("database = yes", "database = no")
    assert "lacks `database = yes`" in shop.restore(shop.as_of, code=1)
    shop.change("database = no", "database = yes")
    assert shop.settled() == shop.today


def test_a_path_of_4090_bytes_is_restored(shop):
    """The folder of a restore has a longer name than the site's."""
    path = ("d" * 99 + "/") * 40 + "f" * (90 - len(f"/data/{A}/"))
    subprocess.run(["install", "-D", "file0", path], cwd=shop.data / A, check=True)
    shop.run("backup", "now", A)
    shop.restore("--path=/")
    assert subprocess.check_output(["cat", path], cwd=shop.data / A) == b"today"
    subprocess.run(["rm", "-r", "d" * 99], cwd=shop.data / A, check=True)


def test_nothing_that_a_site_does_in_its_database_blocks_its_restore(shop):
    shop.page("CREATE TABLE x (n INT)", "CREATE TABLE y (n INT)")
    shop.page("XA START 'it''s'", "INSERT INTO x VALUES (1)", "XA END 'it''s'", "XA PREPARE 'it''s'")
    shop.page("CREATE EVENT stay ON SCHEDULE EVERY 1 DAY DO BEGIN DECLARE CONTINUE HANDLER FOR SQLEXCEPTION BEGIN END;"
              "LOOP INSERT INTO posts VALUES ('unwanted'); DO SLEEP(0.2); END LOOP; END")
    wait_for("the event", lambda: "unwanted" in shop.state()[1])
    with subprocess.Popen(shop.own_client(), stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, bufsize=1) as client:
        client.stdin.write("SET PASSWORD = PASSWORD('mine')@@@ LOCK TABLES y WRITE@@@ SELECT 1@@@\n")
        assert client.stdout.readline()
        assert "rolled back the prepared XA" in shop.restore(shop.as_of)
    assert shop.settled() == shop.good and not shop.sql("SELECT ID FROM information_schema.PROCESSLIST WHERE HOST = '%'")
    shop.page("DROP DATABASE a_example")
    shop.restore(shop.as_of)
    assert shop.settled() == shop.good


def test_a_neighbours_prepared_transaction_stays(shop):
    def prepare(name):
        shop.sql(f"USE {name}_example; CREATE TABLE x (n INT); XA START '{name}'; INSERT INTO x VALUES (1); XA END '{name}'; XA PREPARE '{name}'")

    prepare("b")
    shop.restore(shop.as_of, "--database")
    prepare("a")
    assert "one of 2 prepared XA" in shop.restore(shop.as_of, code=1)
    shop.sql("XA COMMIT 'a'; XA COMMIT 'b'")
    shop.settled()


def test_a_database_over_its_size_is_replaced_and_put_back(shop):
    shop.page("CREATE TABLE spam SELECT REPEAT('x', 1000) FROM seq_1_to_6000")
    shop.change(rf"(\[site {A}\]\n)", r"\1database-size = 2M\n")
    wait_for("the limit", lambda: "cannot write" in shop.run("why"))
    shop.restore(shop.as_of)
    assert shop.settled() == shop.good
    shop.restore("--back")
    assert shop.sql("SELECT COUNT(*) FROM a_example.spam") == ["6000"]
    wait_for("the limit again", lambda: shop.sql("SELECT Insert_priv FROM mysql.db WHERE User = 'a_example'") == ["N"])
    shop.change("database-size = 2M\n", "")
    shop.settled()


def test_a_suspended_site_runs_no_event(shop):
    tick = "CREATE OR REPLACE EVENT tick ON SCHEDULE EVERY 1 SECOND DO INSERT INTO posts VALUES ('tick')"
    running = "SELECT ID FROM information_schema.PROCESSLIST WHERE STATE = 'User sleep'"
    shop.page(tick, "CREATE EVENT slow ON SCHEDULE EVERY 1 DAY DO DO SLEEP(500)")
    wait_for("the slow event", lambda: shop.sql(running))
    shop.change(rf"(\[site {A}\]\n)", r"\1suspended = yes\n")
    wait_for("its end", lambda: not shop.sql(running))
    shop.do(shop.active(), "database", "load", A, input=f"DELETE FROM posts; {tick}")
    time.sleep(3)
    assert shop.state()[1] == ["posts"]
    shop.change("suspended = yes\n", "")
    wait_for("the next tick", lambda: "tick" in shop.state()[1])


# A system call of the task, and which of them. From "done" on, the restore is completed instead of undone.
STEPS = {"proved": ("syncfs", 1), "suspended": ("syncfs", 3), "saved": ("syncfs", 4), "loaded": ("syncfs", 6), "files out": ("syncfs", 8),
         "owners": ("fchownat", 3), "files in": ("syncfs", 10), "done": ("syncfs", 11), "kept": ("syncfs", 12), "released": ("syncfs", 13)}


@contextlib.contextmanager
def dead_node(shop):
    node = shop.active()
    shop.kill(node)
    yield
    shop.start(node)
    shop.wait_ready()


@pytest.mark.parametrize("step", STEPS)
@pytest.mark.parametrize("fault", ["error", "death"])
def test_an_interrupted_restore_leaves_one_whole_state(shop, step, fault):
    completes = list(STEPS).index(step) >= list(STEPS).index("done")
    kept = len(list(shop.folder.glob("before*")))
    with shop.run_with(*STEPS[step], "error=EIO" if fault == "error" else "signal=STOP", "restore", A, shop.as_of) as command:
        with dead_node(shop) if fault == "death" else contextlib.nullcontext():
            assert command.wait() != 0
            assert shop.settled() == (shop.good if completes else shop.today)
    assert len(list(shop.folder.glob("before*"))) == kept + completes
    if completes:
        shop.restore("--back")
        assert shop.settled() == shop.today


@pytest.mark.parametrize("lost", ["client", "node"])
def test_a_restore_that_is_interrupted_while_it_drops_the_database_loses_no_row(shop, lost):
    shop.page(*STALE_TRIGGER)
    before, kept = shop.state(), set(shop.folder.glob("before-*"))
    with contextlib.ExitStack() as stack:
        with shop.open_transaction(), subprocess.Popen(shop.inside(shop.active(), "/init", "restore", A, shop.as_of, "--yes"),
                                                       stderr=subprocess.PIPE, start_new_session=True) as command:
            wait_for("the drop", lambda: shop.sql("SELECT ID FROM information_schema.PROCESSLIST "
                                                  "WHERE INFO LIKE 'DROP TABLE%`a_example`.`posts`' AND STATE LIKE 'Waiting%lock'"), 300)
            assert shop.get(A)[0] == 503 and shop.get(B) == (200, "neighbour")
            stack.enter_context(dead_node(shop)) if lost == "node" else os.killpg(command.pid, 9)
            command.communicate(timeout=300)  # the task has this pipe until it ends
        assert shop.settled() == before
    aside, = set(shop.folder.glob("before-*")) - kept
    assert b"stale" in gzip.decompress((aside / "database.sql.gz").read_bytes())


def test_a_restore_that_fails_with_half_the_files_changes_nothing(shop):
    for stuck in (shop.data / A / "file2", shop.folder / "next/files/file2"):
        with shop.open_transaction():
            command = subprocess.Popen(shop.inside(shop.active(), "/init", "restore", A, shop.as_of, "--yes"), stderr=subprocess.PIPE, text=True)
            wait_for("the changeover", (shop.folder / "old/database.sql.gz").exists, 300)
            # A mount point cannot be renamed.
            service = shop.nodes[shop.active()].supervised
            enter = ["nsenter", "-m", "-p", "-t", str(service.outside(service.status("backup")["pid"]))]
            path = f"/data/{stuck.relative_to(shop.data)}"
            subprocess.run([*enter, "mount", "--bind", path, path], check=True)
        assert "move the files" in command.communicate()[1]
        subprocess.run([*enter, "umount", path], check=True)
        assert shop.settled() == shop.today


def test_an_interrupted_clone_can_be_repeated_and_is_served_when_the_command_ends(shop):
    """The web server's copy with the old settings gave 503 for another second."""
    clone = "copy.example"
    shop.page("CREATE EVENT e ON SCHEDULE EVERY 1 YEAR DO DO 1")
    with shop.run_with(*STEPS["files in"], "signal=STOP", "site", "clone", A, clone, site=clone), dead_node(shop):
        assert shop.settled() == shop.today and shop.get(clone)[0] == 503
        shop.run("site", "clone", A, clone, "--yes")
        assert {shop.get(clone) for _ in range(100)} == {(200, "today")}
    assert shop.sql("SELECT status, definer FROM mysql.event WHERE db = 'copy_example'") == ["DISABLED", "copy_example@%"]
    assert shop.state(clone)[1] == shop.today[1]
