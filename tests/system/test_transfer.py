"""A site's files for its owner: the real sftp and rsync by the web address, through the shipped services in their cages; no machines."""

import contextlib
import os
import shutil
import socket
import subprocess

import pytest

from https_site import change_cluster
from network import Inside
from sandboxed_site import pytestmark  # noqa: F401
from site_owners import Customers, needs_ssh
from supervised import wait_for

SHARE = "/srv/b.example"


def cut_off(s, program, what, ready):
    """Begins an upload, and takes its line away when `ready` says so, as when a machine dies."""
    client = subprocess.Popen(["nsenter", "--net", "--mount", f"--target={s.main_pid()}", *program], stdin=subprocess.PIPE,
                              stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True)
    client.stdin.write(what)
    client.stdin.close()
    wait_for("some of it", ready)
    s.ctl("restart", "ssh-forward@22")
    assert client.wait(timeout=60) != 0
    client.stderr.close()


@pytest.fixture(scope="module", name="site")
def one_site(tmp_path_factory):
    place = tmp_path_factory.mktemp("customers")
    (place / "large").write_bytes(os.urandom(3_000_000))
    with Customers(place) as s:
        yield s


def shell(s, command):
    return s.in_network("sh", "-c", command, cwd="/").stdout


def arrived(s, name):
    """Bytes of the largest such file that has no name yet."""
    return int(shell(s, f"stat -c %s {SHARE}/.partial/{name} 2>/dev/null | sort -n | tail -1") or 0)


@needs_ssh
def test_a_key_opens_its_site_and_nothing_but_files(site):
    s, place = site, site.place
    # What they ask for only sshd's user may hand over.
    assert shell(s, "stat -c '%u %g %a' /run/transfer-b.example") == "0 806 660\n"
    assert s.ssh("eve", "b.example").returncode == 255 and s.ssh("bob", "a.example").returncode == 255
    for command in ((), ("id",), ("rsync", "--server", "--daemon", ".")):
        refused = s.ssh("bob", "b.example", *command)
        assert refused.returncode == 1 and "b.example: " in refused.stderr and refused.stdout == "", refused
    # Who it was is told, whatever he comes by.
    assert "no shell" in s.ssh("bob", "b.example", "id", address="::1").stderr
    assert "transfer: ::1: refused: there is no shell" in s.ctl("log", "transfer@b.example").stdout
    assert "administratively prohibited" in s.in_network("ssh", *s.options("bob"), "-W", "127.0.0.1:22", "b.example@127.0.0.1").stderr
    secret = ("/srv/a.example/file", "/run/ssh/keys", "/srv/.ssh/host-key", "/run/supervisor/secret")
    s.sftp("bob", "".join(f"-get {path} {place}/none\n-put {place}/eve.pub {path}\n" for path in secret))
    assert not (place / "none").exists() and "eve" not in shell(s, f"cat {' '.join(secret)}")

    # Another list of keys counts for the next who comes. Who is there stays.
    change_cluster(s, b=f"ssh-key = {s.keys['eve']}")
    with subprocess.Popen(["nsenter", "--net", "--mount", f"--target={s.main_pid()}", "sftp", *s.options("bob"), "b.example@127.0.0.1"],
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as there:
        there.stdin.write("pwd\n")
        there.stdin.flush()
        while "Remote working directory" not in there.stdout.readline():
            pass
        before = s.status("ssh@22")["pid"], s.status("transfer@b.example")["pid"]
        reloaded = s.ctl("reload")
        assert reloaded.returncode == 0, reloaded.stderr
        assert s.sftp("eve", "pwd").returncode == 0
        assert before == (s.status("ssh@22")["pid"], s.status("transfer@b.example")["pid"])
        assert "/srv/b.example/.sessions" in there.communicate("ls -a /srv/b.example\n")[0] and there.returncode == 0


@needs_ssh
def test_what_comes_by_sftp_has_its_name_when_it_is_whole(site):
    s, place, large = site, site.place, site.place / "large"
    sent = s.sftp("bob", f"put {place}/bob.pub key.txt\nmkdir new\nchmod 644 key.txt\nput {place}/ann.pub new/a\nls -l\n"
                         f"get key.txt {place}/back\nrename new/a new/b\nrm new/b\nrmdir new")
    assert sent.returncode == 0 and " b.example " in sent.stdout, sent
    assert (place / "back").read_bytes() == (place / "bob.pub").read_bytes()
    assert shell(s, f"stat -c '%u %g %a' {SHARE}/key.txt") == "1002 1002 644\n"

    slowly = ["sftp", "-b", "-", "-l", "2000", *s.options("bob"), "b.example@127.0.0.1"]
    for name, before in (("film", ""), ("key.txt", s.keys["bob"] + "\n")):
        cut_off(s, slowly, f"put {large} {name}", lambda name=name: arrived(s, f"{name}.*") > 400_000)
        assert shell(s, f"cat {SHARE}/{name}") == before
        begun, inode = shell(s, f"stat -c '%s %i' {SHARE}/.partial/{name}.*").split()
        again = s.sftp("bob", f"ls -l {name}\nreput {large} {name}")
        assert again.returncode == 0 and f" {len(before) or begun} " in again.stdout and int(begun) < 3_000_000, again
        # The very file in which the first part was.
        assert shell(s, f"stat -c '%s %i' {SHARE}/{name}; cmp {SHARE}/{name} {large}") == f"3000000 {inode}\n"
    assert shell(s, f"ls {SHARE}/.partial") == ""
    assert f"{SHARE}/film has arrived" in s.ctl("log", "transfer@b.example").stdout


@needs_ssh
def test_what_comes_by_rsync_too(site):
    s, folder = site, site.place / "folder"
    (folder / "in").mkdir(parents=True)
    (folder / "in" / "it's a $file").write_text("x", "ascii")
    assert s.rsync("bob", "-a", f"{folder}/", "b.example@127.0.0.1:site").returncode == 0
    shutil.copy(site.place / "large", folder / "in" / "film")
    assert "--inplace" in s.rsync("bob", "-a", "--inplace", f"{folder}/", "b.example@127.0.0.1:site").stderr
    slowly = ["rsync", "-a", "--bwlimit=2500", "-e", "ssh " + " ".join(s.options("bob")), f"{folder}/",
              "b.example@127.0.0.1:site"]
    cut_off(s, slowly, "", lambda: arrived(s, "*film*") > 400_000 or arrived(s, ".film*") > 400_000)
    assert "film" not in shell(s, f"ls {SHARE}/site/in")
    wait_for("what has arrived to be put aside", lambda: arrived(s, "../site/in/.~tmp~/film") > 400_000)
    again = s.rsync("bob", "-a", "--delete", "--stats", f"{folder}/", "b.example@127.0.0.1:site")
    assert "Matched data: 0 " not in again.stdout and "Matched data: " in again.stdout, again
    assert s.rsync("bob", "-a", "b.example@127.0.0.1:site/", f"{site.place}/fetched").returncode == 0
    subprocess.run(["diff", "-r", folder, site.place / "fetched"], check=True)
    # The whole site anew: what the nodes keep beside it is not the owner's to delete.
    shell(s, f"mkdir {SHARE}/.mail; touch {SHARE}/.served-by {SHARE}/old")
    assert s.rsync("bob", "-a", "--delete", f"{folder}/", "b.example@127.0.0.1:.").returncode == 0
    assert shell(s, f"ls -A {SHARE}; ls {SHARE}/.sessions").split() == [".mail", ".partial", ".served-by", ".sessions", "in", "sess_1"]


@needs_ssh
def test_one_key_fetches_the_files_of_all_sites_and_changes_none(site):
    s, place = site, site.place / "copies"
    place.mkdir()
    shell(s, f"echo 1 >{SHARE}/one; chown 1002:1002 {SHARE}/one")
    for name in ("a.example", "b.example"):
        fetched = s.rsync("backups", "-a", f"{name}@127.0.0.1:.", f"{place}/{name}")
        assert fetched.returncode == 0, fetched.stderr
        # What counts at this moment alone would do harm if it were brought back.
        hidden = (".sessions", ".partial", ".mail", ".cron", ".served-by")
        assert shell(s, f"diff -r {' '.join('-x ' + kept for kept in hidden)} /srv/{name} {place}/{name}") == ""
        assert not set(hidden) & set(os.listdir(place / name))
    assert (place / "b.example" / "one").read_text("ascii") == "1\n"

    before = shell(s, f"ls -lRA {SHARE}")
    refused = s.rsync("backups", "-a", f"{place}/b.example/", "b.example@127.0.0.1:.")
    assert refused.returncode != 0 and "this key fetches files, and changes none" in refused.stderr, refused
    # Neither by what a sender can be told to do besides, nor by SFTP.
    s.rsync("backups", "-a", "--remove-source-files", "b.example@127.0.0.1:one", f"{place}/moved")
    s.rsync("backups", "-a", f"-M--log-file={SHARE}/x.php", "b.example@127.0.0.1:one", f"{place}/logged")
    s.sftp("backups", f"-rm one\n-put {place}/b.example/one two\n-mkdir three\n-rename one four")
    assert s.sftp("backups", f"get one {place}/by-sftp").returncode == 0 and (place / "by-sftp").exists()
    assert s.ssh("backups", "b.example").returncode == 1
    assert shell(s, f"ls -lRA {SHARE}") == before


def make_tree(folder, version):
    """Three files of one name."""
    for path in ("index.php", "admin/index.php", "blog/index.php"):
        (folder / path).parent.mkdir(parents=True, exist_ok=True)
        (folder / path).write_text(f"{version} of {path}\n", "ascii")
    return f"{folder}/"


@needs_ssh
@pytest.mark.parametrize("options", [
    "--delay-updates", "-s --delay-updates", "--delay-updates --delete-after -F --compress", "--partial",
    f"--delay-updates --partial-dir={SHARE}/.partial", "--partial-dir=.partial", "--temp-dir=/tmp", "--chown=1002:1002"])
def test_each_file_gets_its_own_content(site, tmp_path, options):
    """With --delay-updates, Ansible's default, index.php had the content of blog/index.php."""
    for version in ("first", "the second"):
        sent = site.rsync("bob", "-a", *options.split(), make_tree(tmp_path, version), "b.example@127.0.0.1:same-names")
        assert sent.returncode == 0, sent.stderr
        assert shell(site, f"diff -r {tmp_path} {SHARE}/same-names 2>&1") == ""


@needs_ssh
def test_a_tilde_is_the_directory_of_the_site(site, tmp_path):
    """HOST:~/ made a directory named ~. An upload to /tmp succeeded, and was lost."""
    s, tree = site, make_tree(tmp_path / "tree", "first")
    for options, path in (((), "~/"), ((), "~/first"), (("--link-dest=~/first",), f"{SHARE}/two")):
        assert s.rsync("bob", "-a", *options, tree, f"b.example@127.0.0.1:{path}").returncode == 0
    assert shell(s, f"cd {SHARE}; cat index.php; stat -c %h two/index.php; ls -d ./~") == "first of index.php\n2\n"
    make_tree(tmp_path / "tree", "the second")
    assert s.rsync("bob", "-a", "--backup", "--backup-dir=~/.old", "--delay-updates", tree, "b.example@127.0.0.1:~/first").returncode == 0
    assert shell(s, f"cd {SHARE}; cat .old/blog/index.php first/blog/index.php") == "first of blog/index.php\nthe second of blog/index.php\n"
    assert "outside the site" in s.rsync("bob", "-a", tree, "b.example@127.0.0.1:/tmp/x").stderr
    assert s.rsync("bob", "-a", tree, "b.example@127.0.0.1:../../tmp/x").returncode != 0
    assert s.sftp("bob", f"put {tree}index.php /tmp/x").returncode != 0
    # Only the top of the site has what the nodes keep.
    shell(s, f"echo mine >{SHARE}/first/.mail")
    assert s.rsync("bob", "-a", "b.example@127.0.0.1:~/first/", f"{tmp_path}/fetched").returncode == 0
    assert (tmp_path / "fetched/.mail").exists()


@needs_ssh
@pytest.mark.parametrize("mode", [0o700, 0o755])
def test_the_directory_of_the_site_keeps_its_mode_and_group(site, tmp_path, mode):
    """From a folder of mode 700 the site responded with 403. From one of 755 it was open to other users."""
    s, tree = site, make_tree(tmp_path, "first")
    shell(s, f"chown 1002:33 {SHARE}; chmod 750 {SHARE}")
    os.chown(tmp_path, 1002, 1002)
    tmp_path.chmod(mode)
    (tmp_path / "index.php").chmod(0o600)

    def kept():
        return shell(s, f"stat -c '%g %a' {SHARE}") == "33 750\n"
    assert s.rsync("bob", "-a", tree, "b.example@127.0.0.1:.").returncode == 0 and kept()
    assert shell(s, f"stat -c %a {SHARE}/index.php") == "600\n"
    # Not only at the end of a connection.
    with subprocess.Popen(["nsenter", "--net", "--mount", f"--target={s.main_pid()}", "sftp", "-b", "-", *s.options("bob"),
                           "b.example@127.0.0.1"], stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, text=True) as there:
        there.stdin.write(f"chmod {mode:o} .\nmkdir after-{mode}\n")
        there.stdin.flush()
        wait_for("the mode is back", lambda: shell(s, f"ls -d {SHARE}/after-{mode}") and kept())


@needs_ssh
def test_a_cut_upload_does_not_shorten_the_older_file(site, tmp_path):
    """The size of the fragment was reported for the older file, so curl fetched only so much of it, and exited with 0."""
    s, older = site, tmp_path / "older"
    older.write_bytes(os.urandom(2_900_000))
    assert s.sftp("bob", f"put {older} big").returncode == 0
    cut_off(s, ["sftp", "-b", "-", "-l", "500", *s.options("bob"), "b.example@127.0.0.1"], f"put {s.place}/large big",
            lambda: arrived(s, "big.*") > 0)
    fetched = s.in_network("curl", "-sS", "--insecure", "-u", "b.example:", "--key", f"{s.place}/bob", "-o", f"{tmp_path}/fetched",
                           "sftp://127.0.0.1/~/big")
    assert fetched.returncode == 0 and (tmp_path / "fetched").stat().st_size == 2_900_000, fetched.stderr
    # To resume at that size would join the head of the older file to the tail of the new one.
    assert s.sftp("bob", f"reput {s.place}/large big").returncode != 0
    assert shell(s, f"cmp {older} {SHARE}/big 2>&1") == ""
    assert s.sftp("bob", f"put {s.place}/large big").returncode == 0
    assert shell(s, f"cmp {s.place}/large {SHARE}/big 2>&1") == ""


@needs_ssh
def test_rsync_follows_the_links_of_a_deployment(site, tmp_path):
    """rsync 3.5 guards against links in paths, and the sandbox gives it no openat2(2)."""
    s, top = site, "b.example@127.0.0.1:deployed"
    make_tree(tmp_path / "all/releases/1", "first")
    (tmp_path / "all/current").symlink_to("releases/1")
    second = make_tree(tmp_path / "second", "the second")
    make_tree(tmp_path / "third/current", "and then the third")
    for words in ((f"{tmp_path}/all/", top), (second, f"{top}/current/"), ("--link-dest=../../current", second, f"{top}/releases/2")):
        sent = s.rsync("bob", "-a", *words)
        assert (sent.returncode, sent.stderr) == (0, ""), words
    assert shell(s, f"stat -c %h {SHARE}/deployed/releases/2/index.php") == "2\n"
    for words in (("--keep-dirlinks", f"{tmp_path}/third/", top), (f"{top}/current/", f"{tmp_path}/fetched")):
        sent = s.rsync("bob", "-a", *words)
        assert (sent.returncode, sent.stderr) == (0, ""), words
    assert shell(s, f"cat {SHARE}/deployed/releases/1/index.php {tmp_path}/fetched/index.php") == "and then the third of index.php\n" * 2


@needs_ssh
def test_failed_logins_lock_nobody_out(site):
    """All clients come from a web node's address. A listening sshd would block that address (PerSourcePenalties)."""
    for _ in range(8):
        assert "Permission denied" in site.ssh("bob", "a.example").stderr
    assert site.sftp("bob", "pwd").returncode == 0


@needs_ssh
@pytest.mark.parametrize("one, other", [("TCP4 192.0.2.1", "TCP4 192.0.2.2"), ("TCP6 2001:db8::{}", "TCP6 2001:db8:0:1::1")])
def test_one_source_cannot_take_all_places_of_a_php_node(site, one, other):
    """The web node allowed a source as many connections as a php node of 1 GiB has. The test is the web node here."""
    def is_greeted(source):
        connection = held.enter_context(socket.create_connection(("127.0.0.2", 22), 60, ("127.0.0.1", 0)))
        connection.sendall(f"PROXY {source} :: 1 22\r\n".encode())
        return connection.recv(4) == b"SSH-"

    with Inside(f"/proc/{site.main_pid()}/ns/net"), contextlib.ExitStack() as held:
        assert not all(is_greeted(one.format(number)) for number in range(100))
        assert is_greeted(other)
        held.close()
        wait_for("its places are free again", lambda: is_greeted(one.format(1)))
    site.ctl("restart", "ssh@22")


@needs_ssh
def test_the_next_php_node_takes_what_a_full_one_refuses(tmp_path):
    made = Customers(tmp_path)
    change_cluster(made, end=f"[node php2]\nrole = php\naddress = 127.0.0.3/8\nkey = {'B' * 42}A=")
    with made as s, Inside(f"/proc/{s.main_pid()}/ns/net"), socket.create_server(("127.0.0.3", 22)) as full, contextlib.ExitStack() as held:
        # Neighbouring addresses begin with different nodes.
        clients = [held.enter_context(socket.create_connection(("127.0.0.1", 22), 60, (f"127.0.0.{n}", 0))) for n in (20, 21)]
        full.settimeout(60)
        full.accept()[0].close()
        assert [client.recv(4) for client in clients] == [b"SSH-"] * 2
