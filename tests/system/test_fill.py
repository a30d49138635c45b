"""Files that an operator puts into a share while it is served: whole or not at all, its user's, and nowhere else."""

import os
import re
import subprocess
import tarfile
import threading
import time

import pytest

from filled_site import GROUP, SHARE, USER, site, tar  # noqa: F401
from supervised import BINARY, wait_for
from unpacked import needs_programs

pytestmark = needs_programs  # tar, gzip and xz


@pytest.mark.parametrize("mode", ["w:", "w:gz", "w:xz"])
def test_an_archive_becomes_part_of_the_share(site, mode):
    # As root made it, on a machine where others have these numbers.
    code, said = site.fill(SHARE, archive=tar(
        ("./wp/config.php", "secret", {"mode": 0o440, "uid": 0, "gid": 0}), ("./wp/old", "1970", {"mtime": 0}),
        ("./run", "#!", {"mode": 0o6777, "uid": 0}), ("./index.php", "new"), mode=mode))
    assert code == 0 and "4 files" in said and "1 were there already, and stayed" in said, said
    assert (site.share / "index.php").read_text() == "old"
    config = os.stat(site.share / "wp/config.php")
    assert (config.st_uid, config.st_gid, config.st_mode & 0o7777, config.st_mtime) == (USER, GROUP, 0o640, 1_500_000_000)
    assert os.stat(site.share / "run").st_mode & 0o7777 == 0o755
    assert os.stat(site.share / "wp/old").st_mtime > time.time() - 3600
    assert site.nothing_left()


def test_a_backup_brings_nothing_back_of_what_the_nodes_keep(site):
    """With it came the name of the data node that served the site that night: from then on its mail waited for ever."""
    for name in (".served-by", ".cron"):
        (site.share / name).write_text("today")
    (site.share / ".mail").mkdir()
    code, said = site.fill(SHARE, "--replace", archive=tar(
        *((f"./{name}", "then") for name in (".served-by", ".cron", ".mail/1.mail", ".sessions/sess_1", ".logs/access", ".database/a.sql.gz")),
        ("./.user.ini", "its own"), ("./plugin/.cron", "its own")))
    assert code == 0 and "2 files" in said, said
    assert sorted(os.listdir(site.share)) == [".cron", ".mail", ".served-by", ".user.ini", "index.php", "plugin"]
    assert {(site.share / name).read_text() for name in (".served-by", ".cron")} == {"today"} and os.listdir(site.share / ".mail") == []
    assert os.listdir(site.share / "plugin") == [".cron"]


def test_what_a_site_brings_from_another_host_and_nobody_reads_is_named(site):
    ini = "; Wordfence WAF\nauto_prepend_file = '{}/wordfence-waf.php'\n"
    code, said = site.fill(SHARE, archive=tar((".htaccess", "Options -Indexes"), (".user.ini", ini.format("/var/www/shop"))))
    assert code == 0 and ".htaccess needs `htaccess = yes`" in said, said
    assert "another host's /var/www/shop/wordfence-waf.php, " in said and f"the site lies in /srv/{SHARE}/" in said, said
    code, said = site.fill(SHARE, "--replace", archive=tar((".user.ini", ini.format(f"/srv/{SHARE}")), ("a/.htaccess", "")))
    assert code == 0 and len(said.splitlines()) == 1, said


def test_a_site_with_apache_is_not_told_that_its_htaccess_has_no_effect(site):
    with open(site.where / "cluster.conf", "a", encoding="ascii") as file:
        file.write("[share b.example]\naddress = nfs-a\nuser = 1002\nhtaccess = yes\n")
    (site.data / "b.example").mkdir()
    os.chown(site.data / "b.example", 1002, GROUP)
    code, said = site.fill("b.example", archive=tar((".htaccess", "Options -Indexes"), ("paid/.htaccess", "deny from all")))
    assert code == 0 and ".htaccess" not in said, said


def test_each_htaccess_that_denies_is_named(site):
    """A shop's paid downloads became public without a word."""
    code, said = site.fill(f"{SHARE}/shop", archive=tar(
        ("paid/.htaccess", "deny from all"), ("a/b/.htaccess", "Require all denied"), ("cache/.htaccess", "AddType text/plain .log"),
        ("logs/.htaccess", "RewriteEngine On\r\n  RewriteRule \\.log$ - [NC,F]\r\n"), ("wide/.htaccess", "\0".join("deny from all")),
        ("blog/.htaccess", "# deny from all\nRewriteCond %{REQUEST_FILENAME} !-f\nRewriteRule . /index.php [L]\nRedirect 301 /a /b"),
        ("huge/.htaccess", "#\n" * 200_000 + "deny from all"), ("linked/.htaccess", "", {"type": tarfile.SYMTYPE, "linkname": "../paid/.htaccess"})))
    assert code == 0 and "6 .htaccess files have access rules" in said, said
    assert sorted(re.findall(r"(\S+)/.htaccess has access rules", said)) == [f"shop/{name}" for name in "a/b huge linked logs paid wide".split()]


def test_what_was_private_stays_private(site):
    """A restore made files of mode 600 readable for the web server."""
    (site.share / "by-a-page").write_text("secret")
    os.chown(site.share / "by-a-page", USER, USER)
    (site.share / "by-a-page").chmod(0o640)
    folder = {"type": tarfile.DIRTYPE, "mode": 0o700}
    code, said = site.fill(SHARE, "--replace", archive=tar(
        ("key", "secret", {"mode": 0o400}), ("vault", "", folder), ("public", "x", {"mode": 0o604}), ("by-a-page", "secret", {"mode": 0o640})))
    assert code == 0 and "2 files and directories are private" in said, said
    assert [(site.share / name).stat().st_mode & 0o777 for name in ("key", "vault", "public")] == [0o600, 0o700, 0o644]
    assert (site.share / "by-a-page").stat().st_gid == USER
    assert site.fill(f"{SHARE}/release", archive=tar((".", "", folder)))[0] == 0  # as mktemp -d makes it
    assert (site.share / "release").stat().st_mode & 0o777 == 0o755


@pytest.fixture
def limited(site):
    """With a quota of 1 MiB and 128 files, of which the quota service has counted 600 KiB and 2 files."""
    with open(site.where / "cluster.conf", "a") as file:
        file.write("quota = 1M\n")
    assert site.fill(SHARE, archive=tar(("photos/big", "x" * (600 << 10))))[0] == 0
    site.run("sh", "-c", f"mkdir /run/quota && echo {SHARE} {600 << 10} {1 << 20} 2 128 >/run/quota/sites").check_returncode()
    return site


def test_what_is_replaced_does_not_count_against_the_quota(limited):
    link = ("storage", "", {"type": tarfile.SYMTYPE, "linkname": f"/srv/{SHARE}/photos"})
    code, said = limited.fill(SHARE, "--replace", archive=tar(("photos/big", "y" * (700 << 10)), ("new/deep/file", "x"), link))
    assert code == 0 and os.readlink(limited.share / "storage") == f"/srv/{SHARE}/photos", said
    assert limited.fill(f"{SHARE}/releases/1", "--link=current", archive=tar(("version", "1")))[0] == 0
    assert {path.lstat().st_uid for path in limited.share.rglob("*") if path.name != "index.php"} == {USER}


@pytest.mark.parametrize("members, why", [
    ([("photos/more", "x" * (600 << 10))], "the site would have 1.2 MiB, and its quota is 1.0 MiB"),
    ([(f"empty-{number}", "") for number in range(127)], "the site would have 129 files, and its quota allows 128"),
], ids=["bytes", "files"])
def test_what_exceeds_the_quota_changes_nothing(limited, members, why):
    code, said = limited.fill(SHARE, "--replace", archive=tar(*members))
    assert code == 1 and f"{why}; nothing was changed" in said, said
    assert len(list(limited.share.rglob("*"))) == 3 and limited.nothing_left()


def test_what_is_there_is_replaced_when_asked_for(site):
    yesterday = int(time.time()) - 86400
    os.utime(site.share / "index.php", (yesterday, yesterday))
    code, said = site.fill(SHARE, "--replace", archive=tar(("index.php", "new", {"mtime": yesterday})))
    assert code == 0 and "1 took the place of others" in said, said
    assert (site.share / "index.php").read_text() == "new"
    # PHP knows by the time whether its compiled copy is good.
    assert int(os.stat(site.share / "index.php").st_mtime) > yesterday


def test_a_release_becomes_live_by_its_link(site):
    for number in (41, 42):
        code, said = site.fill(f"{SHARE}/releases/{number}", "--link=current", archive=tar(("version", str(number))))
        assert code == 0, said
        assert (site.share / "current/version").read_text() == str(number)
    assert os.readlink(site.share / "current") == "releases/42"
    assert os.lstat(site.share / "current").st_uid == os.stat(site.share / "releases").st_uid == USER
    code, said = site.fill(f"{SHARE}/releases/43", "--link=index.php", archive=tar(("version", "43")))
    assert code == 1 and "index.php is there, and is no link" in said
    assert not (site.share / "releases/43").exists()


def test_a_directory_and_a_file_of_the_node(site):
    source = site.where / "source"
    (source / "sub").mkdir(parents=True)
    (source / "sub/page").write_text("page")
    assert site.fill(SHARE, source)[0] == 0
    assert (site.share / "sub/page").read_text() == "page"
    (site.where / "site.tar.gz").write_bytes(tar(("more", "more"), mode="w:gz"))
    assert site.fill(SHARE, site.where / "site.tar.gz")[0] == 0
    assert (site.share / "more").read_text() == "more"


OUTSIDE = [
    ("up", {"type": tarfile.SYMTYPE, "linkname": "../../node.conf"}),
    ("away", {"type": tarfile.SYMTYPE, "linkname": "/etc/passwd"}),
    ("sub/around", {"type": tarfile.SYMTYPE, "linkname": "self/../../../node.conf"}),
    ("pipe", {"type": tarfile.FIFOTYPE}),
]


def test_no_link_leads_out_of_the_share(site):
    inside = [("sub/page", {"type": tarfile.SYMTYPE, "linkname": "../index.php"}),
              ("sub/self", {"type": tarfile.SYMTYPE, "linkname": "."}),
              ("whole", {"type": tarfile.SYMTYPE, "linkname": f"/srv/{SHARE}/sub"})]
    code, said = site.fill(SHARE, archive=tar(*((name, "", fields) for name, fields in inside + OUTSIDE)))
    assert code == 0 and said.count("left out: ") == len(OUTSIDE), said
    assert sorted(os.listdir(site.share)) == ["index.php", "sub", "whole"]
    assert sorted(os.listdir(site.share / "sub")) == ["page", "self"]


@pytest.mark.parametrize("members, why", [
    ([("good", "x"), ("../../evil", "x")], "tar could not unpack all of it"),
    ([("sub", "", {"type": tarfile.SYMTYPE, "linkname": "../../.."}), ("sub/evil", "x")], "tar could not unpack all of it"),
    ([("good", "x"), ("null", "", {"type": tarfile.CHRTYPE, "devmajor": 1, "devminor": 3})], "tar could not unpack all of it"),
])
def test_an_archive_that_tries_more_changes_nothing(site, members, why):
    code, said = site.fill(SHARE, archive=tar(*members))
    assert code == 1 and why in said and "nothing was changed" in said, said
    assert os.listdir(site.share) == ["index.php"] and site.nothing_left()
    assert sorted(os.listdir(site.where)) == ["cluster.conf", "data", "log"]


def test_half_an_archive_changes_nothing(site):
    whole = tar(("first", "1" * 5000), ("second", "2" * 5000))
    assert site.fill(SHARE, archive=whole[:8000])[0] == 1
    assert os.listdir(site.share) == ["index.php"] and site.nothing_left()


def half_sent(site):
    """A `fill` that holds the lock and waits for more. Returns it, its archive, and the part that is not sent."""
    whole = tar(("first", "1" * 5000), ("second", "2" * 50000))
    client = subprocess.Popen(["nsenter", "-t", str(site.process.pid), "-m", BINARY, "fill", SHARE], stdin=subprocess.PIPE,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    client.stdin.write(whole[:30000])
    client.stdin.flush()
    wait_for("the first file", (site.data / ".filling" / SHARE / "unpacking@data1" / "first").exists)
    return client, whole, whole[30000:]


def test_a_fill_waits_for_a_slow_cleanup(site):
    """On a busy disk the service itself held the lock for more than two seconds, and refused the only client."""
    client, _, _ = half_sent(site)
    threading.Timer(4, client.communicate).start()  # without the rest: a whole archive would keep the lock until the host's disk is synced
    assert site.fill(SHARE, "--replace", archive=tar(("third", "3")))[0] == 0


def test_who_is_killed_in_the_middle_leaves_nothing(site):
    """The service dies as well, and the next one clears up."""
    client, whole, _ = half_sent(site)
    assert site.fill(SHARE, archive=whole) == (1, "supervisor: its seed or other files are being copied into it: try again\n")
    site.stop()
    assert b"has ended" in client.communicate()[0] and client.returncode == 1
    site.start()
    wait_for("nothing is left", site.nothing_left)
    assert os.listdir(site.share) == ["index.php"]


def test_a_seed_that_an_upload_has_held_up_is_copied_afterwards(site):
    client, _, rest = half_sent(site)
    filling = site.data / ".filling" / SHARE
    (filling / "whole").mkdir()
    (filling / "whole" / "seeded").write_text("of the seed")
    client.communicate(rest)
    assert client.returncode == 0
    wait_for("the seed", (site.share / "seeded").exists)


def test_a_move_that_was_interrupted_is_completed(site):
    site.stop()
    begun = site.data / ".filling" / SHARE / "replacing@data1"
    begun.mkdir(parents=True)
    (begun / "index.php").write_text("new")
    site.start()
    wait_for("nothing is left", site.nothing_left)
    assert (site.share / "index.php").read_text() == "new"


@pytest.mark.parametrize("words, archive, why", [
    ([SHARE], b"", "found nothing to read, expected a tar archive"),
    ([SHARE], b"PK\x03\x04....", "found an archive for unzip, expected tar"),
    ([SHARE], b"no archive at all" * 100, "tar could not unpack"),
    (["b.example"], b"x", "found \"b.example\", expected a [site ...] of the cluster file"),
])
def test_what_cannot_be_is_said(site, words, archive, why):
    code, said = site.fill(*words, archive=archive)
    assert code == 1 and why in said, said
    assert os.listdir(site.share) == ["index.php"]


@pytest.mark.parametrize("words", [[], [f"{SHARE}/../b.example"], [f"{SHARE}//x"], [SHARE, "--link=x"], [SHARE, "--force"],
                                   [SHARE, "a", "b"]])
def test_wrong_usage(words):
    done = subprocess.run([BINARY, "fill", *words], stdin=subprocess.DEVNULL, capture_output=True, check=False)
    assert done.returncode == 2 and done.stderr


def test_a_share_that_is_only_being_made_is_waited_for(site):
    """Right after the cluster file has got it."""
    away = site.data / "being-made"
    site.share.rename(away)
    filling = subprocess.Popen(["nsenter", "-t", str(site.process.pid), "-m", BINARY, "fill", SHARE], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                               stderr=subprocess.STDOUT)
    filling.stdin.write(tar(("first", "1")))
    filling.stdin.close()
    time.sleep(0.5)
    assert filling.poll() is None
    away.rename(site.share)
    said = filling.stdout.read().decode()
    assert filling.wait() == 0 and "1 files" in said, said
