"""Backups and restores with the real restic, MariaDB, PHP and lighttpd. The tests are one story, in order."""

import json
import os
import re
import subprocess
import threading
import time

import pytest

from backup_cluster import A, B, h, log_for_a_failure, pytestmark  # noqa: F401
from process_cluster import OUTSIDE, peers
from supervised import wait_for


def test_the_first_backup_creates_the_repository_and_needs_no_command(h):
    wait_for("all jobs", lambda: all(row["last_good"] for row in h.jobs().values()) or time.sleep(2), 120)
    secrets = h.restic("dump", "latest", "--tag=cluster", "/tmp/settings/secrets")
    assert "database-key" in secrets and "secret-key" not in secrets
    assert f"/data/.certificates/{A}.pem" in h.restic("ls", "latest", "--tag=cluster")
    standby, = {"data1", "data2"} - {h.active()}
    assert "served the address db" in h.do(standby, "backup", "now", code=1).stderr


def test_no_record_is_read_between_the_nights(h):
    """Each minute the service read a file for each site."""
    record, = h.data.glob(f".backup/{'?' * 32}/{B}")

    def stays_unread():
        os.utime(record, (0, time.time()))
        time.sleep(65)
        return record.stat().st_atime == 0

    time.sleep(5)  # a command's end is a reason to look
    assert stays_unread() or stays_unread()
    if record.read_text() and record.stat().st_atime == 0:
        pytest.skip("this filesystem notes no access times")


def test_a_restore_gives_exactly_the_old_state_and_can_be_undone(h):
    access = h.ask(h.active(), "database", "access", A)
    h.put(B, {"index.php": "<?php echo 'neighbour';", "d/secret": "of the neighbour"})
    h.put(A, {"index.php": "<?php echo 'good';", "private": "p", "up/[a]*.jpg": "picture", "up/ab.jpg": "other", "caf\udce9": "Latin-1",
              "config.php": f"'{access['name']}' '{access['password']}' '/srv/{A}/up' 'a_example_posts'"})
    (h.data / A / "private").chmod(0o600)
    (h.data / A / "up").chmod(0o2750)
    os.chown(h.data / A / "up", 1001, 33)
    (h.data / A / "link").symlink_to(f"../{B}")
    os.mkfifo(h.data / A / "fifo")
    h.do(h.active(), "database", "load", A, input="CREATE TABLE posts (title TEXT); INSERT INTO posts VALUES ('hello'); CREATE TABLE a (n INT);"
         "CREATE EVENT yearly ON SCHEDULE EVERY 1 YEAR DO SELECT 1;")
    h.good = h.state()
    assert f"{A}: saved" in h.run("backup", "now")
    h.time = h.ask(h.active(), "backup", "list", A)[-1]["time"]
    h.vandalise()
    h.run("backup", "now", A)
    hacked, workers = h.state(), [h.nodes["php1"].supervised.status(f"php-cgi@{site}")["pid"] for site in (A, B)]
    config = h.run("config")

    assert "nothing was restored" in h.run("restore", A, code=1)
    h.run("restore", A, "--as-of", h.time, "--yes")
    assert h.state() == h.good and h.run("config") == config
    h.serves("good")
    assert [h.nodes["php1"].supervised.status(f"php-cgi@{site}")["pid"] == pid for site, pid in zip((A, B), workers)] == [False, True]
    assert all(path.lstat().st_uid != 1001 for path in (h.data / ".restore").rglob("*")), "the old state counts against the quota"
    h.run("restore", A, "--back", "--yes")
    assert h.state() == hacked


def test_one_path_or_the_database_is_restored_alone(h):
    h.put(A, {"up/ab.jpg": "newer"})
    files, tables = h.state()
    (h.data / A / "up/[a]*.jpg").unlink()
    h.run("restore", A, "--as-of", h.time, "--path", "/up/[a]*.jpg", "--yes")
    assert h.state() == (files, tables)
    h.run("restore", A, "--as-of", h.time, "--database", "--yes")
    assert h.state() == (files, h.good[1])


def test_a_wrong_restore_changes_nothing(h):
    (h.data / A / "up").rename(h.data / A / "moved")
    (h.data / A / "up").symlink_to(f"../{B}")
    before = h.state()
    for words, code, message in ((["--as-of=2001-01-01"], 1, "no such backup"), (["--as-of=2026-02-30"], 2, "expected a time"),
                                 (["--path=../b.example"], 2, "expected a path"), (["--path=missing"], 1, "in that backup"),
                                 (["--path=up/ab.jpg"], 1, 'no directory "up"'), (["--path=x", "--database"], 2, "usage")):
        assert message in h.run("restore", A, "--yes", *words, code=code)
    assert h.state() == before and not (h.data / B / "ab.jpg").exists()
    (h.data / A / "moved").replace(h.data / A / "up2")
    (h.data / A / "up").unlink()


def test_a_link_swapped_in_during_a_backup_leads_to_no_other_site(h):
    """restic reads the large file after it has listed the directory, and then opens d/secret by its path."""
    h.put(A, {"d/secret": "own", "d/large": ""})
    os.truncate(h.data / A / "d/large", 1 << 30)
    for name in "mnop":
        os.link(h.data / A / "d/large", h.data / A / "d" / name)
    node = h.nodes[h.active()].supervised

    def is_read():
        return b"/d/large" in subprocess.run(["ls", "-l", *(f"/proc/{pid}/fd" for pid in node.processes())], capture_output=True).stdout

    def swap():
        wait_for("restic", is_read)
        (h.data / A / "d").rename(h.data / A / "e")
        (h.data / A / "d").symlink_to(f"../{B}/d")
        os.truncate(h.data / A / "e/large", 0)

    (thread := threading.Thread(target=swap)).start()
    said = h.run("backup", "now", code=1)
    thread.join()
    assert "d/secret: permission denied" in said and f"{B}: saved" in said
    assert "d/secret" not in h.restic("ls", "latest", site=A)
    assert h.backups(A)[-1]["incomplete"]


def test_a_broken_view_is_named_and_stops_no_backup(h):
    h.sql("USE b_example; CREATE TABLE gone (n INT); CREATE VIEW broken AS SELECT n FROM gone; DROP TABLE gone")
    assert "b_example.broken is broken" in h.run("backup", "now")


def test_a_clone_has_its_own_user_and_database_and_sends_nothing(h):
    h.vandalise()
    h.run("site", "clone", A, "old.example", "--as-of", h.time, "--yes")
    h.run("site", "clone", A, "live.example", "--yes")
    for site, page, title in (("old.example", "good", "hello"), ("live.example", "hacked", "spam")):
        h.serves(page, site)
        assert h.response.headers["X-Robots-Tag"] == "noindex, nofollow"
        (files, tables), access = h.state(site), h.ask(h.active(), "database", "access", site)
        assert files["index.php"][1] == files["index.php"][2] == (h.data / site).stat().st_uid > 1002 and tables[-1] == title
        assert (h.data / site / "config.php").read_text() == f"'{access['name']}' '{access['password']}' '/srv/{site}/up' 'a_example_posts'"
        events = f"SELECT STATUS, DEFINER FROM information_schema.EVENTS WHERE EVENT_SCHEMA = '{access['name']}'"
        assert h.sql(events) == ["DISABLED", f"{access['name']}@%"]
    assert (h.run("config").count("cron ="), h.run("config").count("mail = none")) == (1, 2)
    assert "exists already" in h.run("site", "clone", A, B, "--yes", code=1)


def test_a_renamed_site_keeps_its_files_its_database_and_its_backups(h):
    access, snapshots = h.run("database", "access", B), h.run("backup", "list", B)
    h.run("site", "rename", B, "New.Example", "--yes")
    for name in ("new.example", B, f"www.{B}"):
        h.serves("neighbour", name)
    assert (h.run("database", "access", "new.example"), h.run("backup", "list", "new.example")) == (access, snapshots)
    h.run("restore", "new.example", "--path=index.php", "--yes")
    for taken in ("new.example", B):
        h.run("site", "add", taken, "--yes", code=1)
        h.run("site", "rename", A, taken, "--yes", code=1)
        assert "still a site" in h.run("site", "purge", taken, "--yes", code=1)
    h.run("site", "rename", "new.example", B, "--yes")
    assert "short-name" not in h.run("config")


def test_only_a_removed_site_is_purged(h):
    for site in ("old.example", "live.example"):
        h.run("site", "remove", site, "--yes")
    assert "nothing was deleted" in h.run("site", "purge", "old.example", code=1)
    for name in (".database", "..", "a.example/up"):
        h.run("site", "purge", name, "--yes", code=2)
    for words, code, result in ((["old.example"], 1, "refused"), ([A, "--yes"], 1, "exists"), (["old.example", "--yes"], 0, "applied"),
                                (["old.example", "--yes"], 1, "no-site")):
        answer = json.loads(h.do(h.active(), "site", "purge", *words, "--json", code=code).stdout)
        assert (answer["code"], answer["result"]) == (code, result)
    assert not list(h.data.rglob("old?example*")) and h.sql("SELECT User FROM mysql.user WHERE User LIKE 'old%'") == []
    assert h.state("live.example")[1][-1] == "spam"
    assert "purge" in h.run("site", "clone", A, "live.example", "--yes", code=1)


def test_keys_are_restored(h):
    """The previous test has changed the settings. Their next backup may run at any moment, also while the key is missing."""
    saved = h.jobs()["(settings)"]["last_good"]
    key = next((h.data / ".ssh").iterdir())
    before = key.read_bytes(), key.stat().st_uid, key.stat().st_mode
    key.unlink()
    h.run("restore", "--keys", "--as-of", saved, "--yes")
    assert (key.read_bytes(), key.stat().st_uid, key.stat().st_mode) == before


def test_old_backups_are_pruned_by_the_rule(h):
    for day in ("01", "02", "03"):
        h.restic("backup", "--host=testing", f"--tag=site:{B},database", f"--time=2020-01-{day} 12:00:00", h.directory / "passwd", site=B)
    recent = [row["time"] for row in h.ask(h.active(), "backup", "list", B)][3:]
    h.change("^", f"backup-keep = {len({time[:4] for time in recent}) + 1} yearly\n")
    h.run("backup", "prove", B)
    assert [row["time"] for row in h.backups(B)] == ["2020-01-03T12:00:00Z", *recent]


def test_backups_with_other_databases_expire_when_later_ones_fill_the_rules(h):
    """restic prunes each set of tags by itself, so they stayed for ever."""
    for day, tags in (("01", ""), ("02", ",database,extra:gone"), ("03", ",database,extra:gone")):
        h.restic("backup", "--host=testing", f"--tag=site:{A}{tags}", f"--time=2020-01-{day} 12:00:00", h.directory / "passwd", site=A)
    days = len({row["time"][:10] for row in h.backups(A)})
    for keep, kept in ((days - 1, ["2020-01-02", "2020-01-03"]), (1, [])):
        h.change("(?m)^backup-keep = .*", f"backup-keep = {keep} daily")
        h.run("backup", "prove", A)
        assert [row["time"][:10] for row in h.backups(A) if row["time"] < "2021"] == kept
    h.change("1 daily", "9 yearly")


def test_an_append_only_repository_works_and_keeps_its_history(h):
    with peers.running(peers.rest_server(h.directory / "rest", f"{OUTSIDE}:8001", "--append-only")):
        h.change("(?s)backup-keep = . yearly(.*):8000", r"backup-keep = 1 daily\1:8001")
        assert "needs `backup-keep = all`" in h.run("backup", "prove", B)
        wait_for("the alarm", lambda: f"the repository of {B} fails" in h.run("why"))
        h.change("1 daily", "all")
        assert h.run("backup", "prove", B) == f"{B}: proved\n"
        h.wait_saved()
        h.run("restore", A, "--as-of", h.time, "--suspended", "--yes")
        assert h.state() == h.good and "2020-01-03" in h.run("backup", "list", B)
        assert h.get(A)[0] == 503
        h.change("suspended = yes", "")
        h.serves("good")


def test_sftp_needs_the_servers_key_and_failing_backups_raise_an_alarm(h):
    options = {"ListenAddress": OUTSIDE, "HostKey": h.directory / "server", "AuthorizedKeysFile": h.directory / "client.pub", "StrictModes": "no",
               "Subsystem": "sftp internal-sftp", "PidFile": "none", "PerSourcePenalties": "no", "LogLevel": "error"}
    with open("/etc/passwd", "a") as passwd:  # the overlay of unpacked.py
        passwd.write("vault:*:4711:4711::/:/bin/sh\n")
    os.chown(h.directory / "server", 4711, 4711)
    sshd = ["setpriv", "--reuid=4711", "/usr/sbin/sshd", "-Dep2222", "-f/dev/null", *(f"-o{key}={value}" for key, value in options.items())]
    wrong, right = ((h.directory / f"{name}.pub").read_text() for name in ("client", "server"))
    with peers.running(sshd):
        h.change("backup = .*", f"backup = sftp://vault@{OUTSIDE}:2222/{h.directory}/vault\nbackup-host-key = {wrong}")
        assert re.search("HOST IDENTIFICATION", h.run("backup", "now", code=1))
        h.age_record(B, 37)
        wait_for("the alarm", lambda: f"{B} has had no good backup for 36 hours" in h.run("why"))
        assert f"{A} has had" not in h.run("why")
        h.change("backup-host-key = .*", f"backup-host-key = {OUTSIDE} {right}")
        h.run("backup", "now")
        wait_for("its end", lambda: "alarm backup" not in h.run("why"))
        h.vandalise()
        h.run("restore", A, "--yes")
        assert h.state() == h.good


def test_one_of_a_thousand_sites_is_saved_and_restored_without_waiting_for_the_others(h):
    h.change("backup = .*", f"backup = rest:http://{OUTSIDE}:8000/hosting")
    before, last = h.run("config"), "s3999.example"
    h.change(r"\Z", "".join(f"[site s{n}.example]\naddress = nfs\nuser = {n}\nport = {n}\nidle-stop = 1m\n" for n in range(3000, 4000)))
    wait_for("its directory", lambda: (h.data / last).exists() and (h.data / last).stat().st_uid == 3999, 300)
    h.put(last, {"page.txt": "good"})
    assert f"{last}: saved" in h.run("backup", "now", last)
    assert len(h.jobs()) == 1004 and not h.jobs()["s3998.example"]["last_good"]
    h.put(last, {"page.txt": "hacked"})
    h.run("restore", last, "--yes")
    assert (h.data / last / "page.txt").read_text() == "good"
    wait_for("the others' turn", lambda: h.jobs()["s3002.example"]["last_good"], 300)
    h.do("data1", "apply", "-", "--yes", "--force", input=before)


def test_a_wrong_address_is_reported_without_the_long_retries_of_restic(h):
    h.change("backup = .*", f"backup = rest:http://{OUTSIDE}:8002/hosting")
    assert "connection refused" in h.run("backup", "list", A, code=1)


@pytest.mark.skipif("RCLONE" not in os.environ, reason="Debian has no small S3 server: RCLONE=PROGRAM names an rclone of 1.65 or later")
def test_s3(h):
    (h.directory / "s3").mkdir()
    with peers.running([os.environ["RCLONE"], "serve", "s3", f"--addr={OUTSIDE}:9000", "--auth-key=hosting,password", h.directory / "s3"]):
        h.change("backup = .*", f"backup = s3:http://{OUTSIDE}:9000/bucket")
        h.run("backup", "now")
        h.vandalise()
        h.run("restore", A, "--yes")
        assert h.state() == h.good
