"""`backup-every`: a shop loses an hour, not a day. The tests move the records into the past. Each stands alone."""

import contextlib
import datetime
import hashlib
import json
import pathlib
import re
import subprocess
import time
from collections.abc import Iterator

import pytest

from backup_cluster import A, B, Hosting, hosting, log_for_a_failure, pytestmark  # noqa: F401
from process_cluster import OUTSIDE, peers
from supervised import wait_for

JOB_S = 280
MISSED = "has missed a backup"


@pytest.fixture(scope="module")
def h(image_programs):
    with hosting() as cluster:
        cluster.change("backup = ", "backup-memory = 160M\nbackup = ")
        cluster.wait_saved()
        for site in (A, B):
            cluster.do(cluster.active(), "database", "load", site, input="CREATE TABLE posts (title TEXT); INSERT INTO posts VALUES ('first');")
            cluster.run("site", "set", site, "backup-every=1h", "--yes")
        yield cluster


def record(h: Hosting, job: str) -> pathlib.Path:
    address = re.search("backup = (.*)", h.do(h.active(), "config").stdout)[1]
    return h.data / ".backup" / hashlib.blake2b(address.encode(), digest_size=16).hexdigest() / job


def last_saved(h: Hosting, site: str, minutes: int) -> None:
    """The night has begun twelve hours ago, so its job does not become due."""
    then = int(time.time()) - 60 * minutes
    record(h, f"{site}~wanted").unlink(missing_ok=True)  # of an earlier `backup now`
    for job in (f"{site}~every", site):
        record(h, job).write_text(f"{then} {then} 1 {then} 0 0 ")
    h.jobs()


def wait_good(path: pathlib.Path) -> None:
    wait_for(f"a success of {path.name}", lambda: int(path.read_text().split()[1]) > time.time() - JOB_S, JOB_S)


def wait_saved(h: Hosting, site: str) -> None:
    """By its interval, and not by the night's job."""
    wait_good(record(h, f"{site}~every"))


def dumps_waiting(h: Hosting) -> list[str]:
    return h.sql("SELECT ID FROM information_schema.PROCESSLIST WHERE STATE LIKE '%metadata lock%'")


@contextlib.contextmanager
def stuck(h: Hosting, minutes: int) -> Iterator[None]:
    """A holds a table lock, for which its backup waits."""
    with subprocess.Popen(h.client("a_example"), stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, bufsize=1) as client:
        client.stdin.write("LOCK TABLES posts WRITE; SELECT 1;\n")
        assert client.stdout.readline()
        last_saved(h, A, minutes)
        wait_for("its dump", lambda: dumps_waiting(h), JOB_S)
        yield


def alarms(h: Hosting) -> str:
    return h.run("why", code=None)


def test_a_site_is_saved_after_its_interval_and_can_be_restored_to_each_hour(h):
    last_saved(h, B, 50)
    untouched = h.backups(B)
    times = []
    for text in ("ten", "eleven"):
        h.put(A, {"page": text})
        h.sql(f"UPDATE a_example.posts SET title = '{text}'")
        last_saved(h, A, 61)
        wait_saved(h, A)
        times.append(h.backups(A)[-1]["time"])
    row = h.jobs()[A]
    assert times[0] < row["last_good"] <= times[1] and row["every_s"] == 3600 and h.backups(B) == untouched
    h.run("restore", A, "--as-of", times[0], "--yes")
    assert (h.data / A / "page").read_text() == "ten" and h.sql("SELECT * FROM a_example.posts") == ["ten"]


def test_a_site_that_holds_a_lock_gets_the_alarm_and_delays_no_other_backup(h):
    h.run("site", "set", B, "backup-every=5m", "--yes")
    with stuck(h, 121):
        dump = dumps_waiting(h)
        wait_for("the alarm", lambda: f"{A} {MISSED}" in alarms(h))
        last_saved(h, B, 6)
        wait_saved(h, B)
        h.age_record(B, 24)
        wait_good(record(h, B))
        h.run("backup", "prove", B)
        assert dumps_waiting(h) == dump and f"{B} {MISSED}" not in alarms(h)
        h.age_record(A, 24)
        wait_for("its own nightly backup has taken over", lambda: set(dumps_waiting(h)) - set(dump), JOB_S)
    wait_for("the end of the alarm", lambda: MISSED not in alarms(h) or time.sleep(1), JOB_S)
    h.run("site", "set", B, "backup-every=1h", "--yes")


def test_without_memory_for_two_a_stuck_backup_gives_way(h):
    h.change("160M", "1024G")
    h.run("site", "set", B, "backup-every=5m", "--yes")
    with stuck(h, 61):
        dump = dumps_waiting(h)
        h.run("backup", "now", B)
        wait_for("its next try", lambda: set(dumps_waiting(h)) - set(dump), JOB_S)
        last_saved(h, B, 6)
        wait_saved(h, B)
        assert "backup-every: it was stopped after" in h.jobs()[A]["note"]
    h.change("1024G", "160M")
    h.run("site", "set", B, "backup-every=1h", "--yes")


def test_a_suspended_site_is_not_saved_and_has_missed_nothing(h):
    h.run("suspend", A, "--yes")
    before = h.backups(A)
    last_saved(h, A, 300)
    last_saved(h, B, 61)
    wait_saved(h, B)  # A has been due for longer
    assert h.backups(A) == before and MISSED not in alarms(h)
    h.run("resume", A, "--yes")
    assert MISSED not in alarms(h)
    wait_saved(h, A)


def test_a_full_repository_is_an_alarm_and_still_restores(h):
    server = peers.rest_server(h.directory / "rest", f"{OUTSIDE}:8001")
    with peers.running(server):
        h.change(":8000/", ":8001/")
        h.wait_saved()
    with peers.running([*server, "--max-size=1"]):
        last_saved(h, B, 121)
        wait_for("its try", lambda: "running" in h.jobs()[B]["note"] or time.sleep(1), JOB_S)
        wait_for("the alarm", lambda: f"{B} {MISSED}" in alarms(h) or time.sleep(1), JOB_S)
        assert record(h, B).read_text().split()[5] == "0", "the night knows of no failure"
        h.run("restore", B, "--path=/", "--yes")
    with peers.running(server):
        wait_saved(h, B)
        h.change(":8001/", ":8000/")


def test_pruning_keeps_two_days_or_the_hours_of_backup_keep(h):
    now = datetime.datetime.now(datetime.timezone.utc)
    day = (now - datetime.timedelta(days=4)).replace(minute=0, second=0, microsecond=0)
    old = [day.replace(hour=hour) for hour in (9, 10, 11)]
    h.run("backup", "now", B)
    latest, = json.loads(h.restic("snapshots", "--json", "--no-lock", h.backups(B)[-1]["id"], site=B))
    for moment in old:
        h.restic("backup", "--host=testing", f"--tag={','.join(latest['tags'])}", f"--time={moment:%F %T}", h.directory / "passwd", site=B)
    before = h.backups(B)
    h.change("^", "backup-keep = 144 hourly, 7 daily\n")
    h.run("backup", "prove", B)
    assert h.backups(B) == before
    h.change("144 hourly, ", "")
    h.run("backup", "prove", B)
    assert h.backups(B) == [before[0], *before[2:]]  # restic also keeps the oldest


def test_the_key_needs_a_repository_and_a_sane_interval(h):
    assert 'backup-every: found no key "backup"' in h.change("backup = .*", "", code=None).stderr
    for wrong in ("1m", "24h", "hourly"):
        assert "expected" in h.run("site", "set", A, f"backup-every={wrong}", "--yes", code=1)


def test_the_other_node_repeats_a_backup_that_was_interrupted(h):
    with stuck(h, 61):
        first = h.active()
        h.kill(first)
    wait_for("the takeover", lambda: h.active() != first, JOB_S)
    wait_saved(h, A)
    assert h.backups(A)[-1]["database"] and h.jobs()[A]["note"] == ""
