"""A cluster is rebuilt from a repository of an earlier release, is used, and is lost and rebuilt again.

Clusters of processes wrote the repositories in stored/, each with two sites: that of 1.10.2 is from 141e51e, and that of 1.12.0 from 96aa9b5e.
The machines' part of a rebuild is in tests/vm/test_day_two.py.
"""

import contextlib
import pathlib
import subprocess
import time
import types

from backup_cluster import A, B, Hosting, pytestmark  # noqa: F401
from installation_plan import client  # noqa: F401
from process_cluster import OUTSIDE, peers
from supervised import wait_for

REPOSITORY = f"rest:http://{OUTSIDE}:8000/hosting"
KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI" + "B" * 43


@contextlib.contextmanager
def rebuilt(client, folder):
    options = f"database = db\nbackup = {REPOSITORY}\nbackup-hour = {(time.gmtime().tm_hour + 12) % 24}\n"
    with Hosting(options, "") as h, peers.running(peers.rest_server(folder, f"{OUTSIDE}:8000")):
        (h.directory / "rest").symlink_to(folder)
        backup, order = client.rebuild.Rebuild(REPOSITORY, h.directory, False), types.SimpleNamespace(top="")
        backup.complete(order)
        h.sites = order.sites.replace("nfs-a", "nfs").replace("nfs-b", "nfs")
        h.start()
        h.wait_ready()
        h.run("restore", "--keys", "--yes")
        yield h


def wait_in_settings(h, text):
    wait_for(text, lambda: text in h.restic("dump", "--no-lock", "latest", "/tmp/settings/cluster.conf", "--tag=cluster") or time.sleep(2), 600)


def unpack(release, folder, monkeypatch):
    for name, value in peers.RESTIC_ENVIRONMENT.items():
        monkeypatch.setenv(name, value)
    (folder / "hosting/locks").mkdir(parents=True)
    subprocess.run(["tar", "-xf", pathlib.Path(__file__).with_name("stored") / f"backups-{release}.tar.gz", "-C", folder / "hosting"], check=True)


def test_the_backups_of_the_previous_release_come_back_whole_and_pass_a_proof(client, monkeypatch, tmp_path):
    unpack("1.12.0", tmp_path, monkeypatch)
    with rebuilt(client, tmp_path) as h:
        for site, page in ((A, "released"), (B, "neighbour")):
            h.run("restore", site, "--yes")
            h.serves(page, site)
            assert (h.data / site / "up/größe.txt").read_text() == "umlaut" and (h.data / site / "private").stat().st_mode & 0o777 == 0o600
        assert (h.data / A / "current").readlink() == pathlib.Path("up")
        assert h.sql("USE a_example; SELECT HEX(title) FROM titles; SELECT weight = CAST(1.2345678 AS FLOAT), HEX(picture) FROM posts") == [
            "größe👍".encode().hex().upper(), "1", "00FF27"]
        assert h.sql("SELECT * FROM b_example.posts, b_forum.topics") == ["main", "extra"]
        h.run("backup", "prove", B)


def test_old_backups_and_todays_sites_and_keys_come_back_but_not_a_purged_customer(client, monkeypatch, tmp_path):
    unpack("1.10.2", tmp_path, monkeypatch)
    with rebuilt(client, tmp_path) as h:
        for site, page in ((A, "released"), (B, "neighbour")):
            h.run("restore", site, "--yes")
            h.serves(page, site)
        assert h.state()[1] == ["posts", "hello"] and (h.data / A / "up/caf\udce9").read_text() == "Latin-1"
        h.wait_saved()
        assert {row["repository"] for row in h.backups(A)} == {REPOSITORY, f"{REPOSITORY}/site-{A}"}

        # From here on, the test does not depend on today's date.
        h.restic("rewrite", "--retry-lock=5m", "--forget", "--new-time=2020-01-01 00:00:00", "c500fff4", "7d9e1b71", "d1fc1e21", "4fadd37e")
        h.restic("forget", "--retry-lock=5m", "a7e1b4fb", "9f29f037")
        h.put(A, {"index.php": "<?php echo 'today';"})
        h.change("^", "backup-keep = 1 daily\n")
        h.run("backup", "now", A)
        h.run("backup", "prove", A)
        assert REPOSITORY not in {row["repository"] for row in h.backups(A)}, "they are older than backup-keep"

        h.run("site", "remove", B, "--yes")
        assert f"its backups remain in {REPOSITORY}/site-{B}" in h.run("site", "purge", B, "--yes")
        h.run("site", "add", B, "suspended=empty", f"ssh-key={KEY}", "--yes")  # it gets no backup before the cluster is lost
        wait_in_settings(h, KEY)

    with rebuilt(client, tmp_path) as h:
        assert KEY in h.run("config")
        h.run("restore", A, "--yes")
        h.serves("today")
        assert "no such backup" in h.run("restore", B, "--yes", code=1) and h.backups(B) == []
        h.change("suspended = empty", "")
        h.run("backup", "now", B)
        assert "has no files" in h.run("restore", B, "--yes", code=1)
        assert "no such backup" in h.run("restore", B, "--as-of", h.backups(B, "--purged")[-1]["time"], "--yes", code=1)
        h.run("restore", B, "--purged", "--yes")
        h.serves("neighbour", B)

        h.change("backup = .*", "")
        h.run("site", "remove", B, "--yes")
        assert "this cluster makes no backups" in h.run("site", "purge", B, "--yes")
