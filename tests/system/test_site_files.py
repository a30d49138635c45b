"""The data nodes' workers run as root in directories that a hostile site controls."""

import contextlib
import ctypes
import fcntl
import os
import re
import socket
import subprocess
import tarfile

import pytest

from filled_site import GROUP, SHARE, USER, site, tar  # noqa: F401
from supervised import BINARY, wait_for
from three_nodes import keygen

CLUSTER = """cluster = c
voters = data1
[node data1]
role = data
address = 127.0.0.1/8
key = {one}
disk = /dev/none
[node data2]
role = data
address = 127.0.0.2/8
key = {two}
disk = /dev/none
[address nfs-a]
address = 127.0.0.9/8
role = data
prefer = data1
"""


def make_site(data, name, user):
    """With a page and its sessions."""
    (data / name / ".sessions").mkdir(parents=True)
    (data / name / "config.php").write_text("secret")
    for path in (data / name, *(data / name).iterdir()):
        os.chown(path, user, GROUP)
    return data / name


def owners(folder):
    return {path.lstat().st_uid for path in (folder, *folder.rglob("*"))}


class Nodes:
    """The workers of two data nodes, on one directory."""

    def __init__(self, where):
        self.where, self.data = where, where / "data"
        self.data.mkdir()
        (where / "cluster").mkdir()

    def configure(self, sites, top=""):
        text = top + CLUSTER.format(one=keygen()["key"], two=keygen()["key"])
        text += "".join(f"[share {name}]\naddress = nfs-a\n{keys}\n" for name, keys in sites.items())
        (self.where / "cluster.conf").write_text(text)

    def start(self, node, worker, *words, **environment):
        environment.update(SUPERVISOR_CONFIG=str(self.where), SUPERVISOR_RUN=str(self.where), SUPERVISOR_NODE=node, PATH=os.environ["PATH"])
        return subprocess.Popen([BINARY, "worker", worker, str(self.data), *map(str, words), str(GROUP)], env=environment,
                                stderr=subprocess.PIPE, text=True)

    def run(self, *words, **options):
        worker = self.start(*words, **options)
        try:
            said = worker.communicate(timeout=120)[1]
        finally:
            worker.kill()
        return worker.returncode, said


@pytest.fixture
def nodes(tmp_path):
    return Nodes(tmp_path)


@pytest.mark.parametrize("source", ["link", "link/", "link/.sessions", "link.tar", "fifo"])
def test_fill_from_a_site_follows_none_of_its_links(site, source):  # noqa: F811
    """An operator copies a customer's export into a staging site."""
    neighbour, hostile = make_site(site.data, "b.example", 1002), make_site(site.data, "c.example", 1003)
    (neighbour / "backup.tar").write_bytes(tar(("config.php", "secret")))
    (hostile / "link").symlink_to(neighbour)
    (hostile / "link.tar").symlink_to(neighbour / "backup.tar")
    os.mkfifo(hostile / "fifo")
    code, said = site.fill(SHARE, f"{hostile}/{source}")
    assert code == 1 and "found a symbolic link or a special file" in said, said
    assert os.listdir(site.share) == ["index.php"]


def test_fill_takes_a_directory_of_a_site_and_links_of_roots(site):  # noqa: F811
    (site.where / "alias").symlink_to(make_site(site.data, "b.example", 1002))
    assert site.fill(SHARE, f"{site.where}/alias/")[0] == 0
    assert (site.share / "config.php").read_text() == "secret"


def test_fill_writes_through_no_link_of_the_site(site):  # noqa: F811
    neighbour = make_site(site.data, "b.example", 1002)
    (site.share / "folder").symlink_to(neighbour)
    (site.share / "file").symlink_to(neighbour / "config.php")
    os.link(neighbour / "config.php", site.share / "hard")
    os.mkfifo(site.share / "fifo")
    code, said = site.fill(SHARE, "--replace", archive=tar(*((name, "new") for name in ("folder/config.php", "file", "hard", "fifo"))))
    assert code == 0 and "1 were there already" in said, said
    assert {(site.share / name).read_text() for name in ("file", "hard", "fifo")} == {"new"}
    code, said = site.fill(f"{SHARE}/releases/1", "--link=folder/current", archive=tar(("version", "1")))
    assert code == 1 and "found a link or a file on the way to folder/current" in said, said
    assert not (site.share / "releases").exists()
    assert sorted(os.listdir(neighbour)) == [".sessions", "config.php"] and owners(neighbour) == {1002}
    assert (neighbour / "config.php").read_text() == "secret"


def test_a_link_gets_the_directories_that_it_needs(site):  # noqa: F811
    assert site.fill(f"{SHARE}/releases/1", "--link=www/live/current", archive=tar(("version", "1")))[0] == 0
    assert (site.share / "www/live/current/version").read_text() == "1" and owners(site.share / "www") == {USER}


@pytest.mark.parametrize("target", ["{data}/b.example/config.php", "../../../b.example/config.php", "away/config.php"])
def test_an_archive_makes_no_hard_link_to_a_neighbour(site, target):  # noqa: F811
    secret = make_site(site.data, "b.example", 1002) / "config.php"
    secret.chmod(0o666)
    code, said = site.fill(SHARE, archive=tar(("away", "", {"type": tarfile.SYMTYPE, "linkname": str(secret.parent)}),
                                              ("stolen", "", {"type": tarfile.LNKTYPE, "linkname": target.format(data=site.data)})))
    assert code == 1 and secret.stat().st_nlink == 1, said


def test_a_backup_of_endless_depth_is_refused_and_removed(site):  # noqa: F811
    """What could not be removed once made every later fill of the site fail."""
    code, said = site.fill(SHARE, archive=tar(("d/" * 700 + "file", "x")))
    assert code == 1 and "nested deeper than 200 levels; nothing was changed" in said, said
    assert site.nothing_left()
    assert site.fill(SHARE, archive=tar(("next", "x")))[0] == 0


def test_a_file_name_cannot_answer_for_the_service(site):  # noqa: F811
    """The line break ended the message, and the rest was taken for the result."""
    code, said = site.fill(SHARE, archive=tar(("x\n+all is well\x1b[2J", "", {"type": tarfile.FIFOTYPE}), ("page", "x")))
    assert code == 0 and "left out: x?+all is well?[2J is neither" in said and "1 files" in said, said


def test_a_seed_in_a_site_is_not_reached_through_its_link(nodes):
    hostile = make_site(nodes.data, "c.example", 1003)
    (hostile / "template").symlink_to(make_site(nodes.data, "b.example", 1002))
    nodes.configure({SHARE: f"user = {USER}\nseed = {hostile}/template"})
    said = nodes.run("data1", "share-dirs")[1]
    assert "read its seed" in said and os.listdir(nodes.data / SHARE) == [".sessions"], said


def test_a_site_that_cannot_be_made_stops_no_file_server(nodes):
    """Another one has used up the disk's inodes. The file servers require share-dirs."""
    subprocess.run(["mount", "-t", "tmpfs", "-o", "nr_inodes=50", "none", nodes.data], check=True)
    try:
        nodes.configure({SHARE: f"user = {USER}"})
        assert nodes.run("data1", "share-dirs")[0] == 0
        sessions = nodes.data / SHARE / ".sessions"
        assert (sessions.stat().st_uid, sessions.stat().st_mode & 0o7777) == (USER, 0o700)
        for number in range(os.statvfs(nodes.data).f_ffree):
            (nodes.data / SHARE / str(number)).touch()
        nodes.configure({SHARE: f"user = {USER}", "new.example": "user = 1002"})
        code, said = nodes.run("data1", "share-dirs")
        assert code == 0 and "make share new.example: No space left" in said, said
    finally:
        subprocess.run(["umount", nodes.data], check=True)


def test_the_user_changes_while_the_preferred_node_is_off(nodes):
    """data2 left it to data1, and the site was down until data1 came back."""
    folder = make_site(nodes.data, SHARE, USER)
    nodes.configure({SHARE: "user = 1005"})
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as supervisor, open(nodes.where / "cluster/serving@nfs-a", "w") as mark:
        supervisor.bind(f"\0owner-{os.getpid()}")
        supervisor.settimeout(60)
        worker = nodes.start("data2", "share-owner", SHARE, 1005, NOTIFY_SOCKET=f"@owner-{os.getpid()}")
        try:
            assert supervisor.recv(999) == b"STATUS=waits until data1 has given the site to user 1005"
            assert owners(folder) == {USER}
            print(1, file=mark, flush=True)  # as nfsd@nfs-a does when the address comes
            fcntl.lockf(mark, fcntl.LOCK_EX)
            while not supervisor.recv(999).startswith(b"STATUS=changes the owner from user 1001 to 1005"):
                pass
            assert worker.wait(120) == 0 and owners(folder) == {1005}
        finally:
            worker.kill()
            worker.communicate()


@contextlib.contextmanager
def keeping_owners(nodes):
    """share-owners runs on data1, which serves the sites."""
    (nodes.where / "marks").mkdir(exist_ok=True)
    with open(nodes.where / "cluster/serving@nfs-a", "w") as mark:
        print(1, file=mark, flush=True)
        fcntl.lockf(mark, fcntl.LOCK_EX)
        with nodes.start("data1", "share-owners", nodes.where / "marks") as worker:
            try:
                yield
            finally:
                worker.kill()


def test_a_removed_sites_files_leave_its_user_and_come_back_with_its_section(nodes):
    """They counted against the quota of the next customer with that user."""
    old, other = make_site(nodes.data, "old.example", USER), make_site(nodes.data, "other.example", 1002)
    new = make_site(nodes.data, "new.example", USER)
    cached = nodes.where / "marks/.removed"
    nodes.configure({"new.example": f"user = {USER}"})
    with keeping_owners(nodes):
        wait_for("both removed sites are done", lambda: len(list(cached.glob("*"))) == 2)
    assert (owners(old), owners(other), owners(new)) == ({65000}, {1002}, {USER})
    nodes.configure({"new.example": f"user = {USER}", "old.example": "user = 1007"})
    with keeping_owners(nodes):
        assert nodes.run("data1", "share-owner", "old.example", 1007)[0] == 0
        wait_for("it no longer counts as removed", lambda: os.listdir(cached) == ["other.example"])
    assert owners(old) == {1007}
    nodes.configure({"new.example": "user = 1007"})
    with keeping_owners(nodes):
        wait_for("its files leave the second user too", lambda: owners(old) == {65000})


def test_logs_and_dumps_stay_out_of_the_quota_when_the_user_changes(nodes):
    folder = make_site(nodes.data, SHARE, USER)
    (folder / "log").touch()
    os.chown(folder / "log", 70000 + USER, USER)
    nodes.configure({SHARE: "user = 40007"})
    assert nodes.run("data1", "share-owner", SHARE, 40007)[0] == 0
    assert owners(folder) == {40007, 180007} and (folder / "log").stat().st_gid == 40007


def test_behind_nginx_one_worker_changes_the_owner_of_a_site_that_never_rests(nodes):
    folder = make_site(nodes.data, SHARE, USER)
    nodes.configure({SHARE: "user = 1007"}, top="front-proxy = yes\n")
    with keeping_owners(nodes):
        wait_for("the new owner", lambda: owners(folder) == {1007})


@contextlib.contextmanager
def watching_opens(folder):
    """Gives a function that returns the sites opened since its last call."""
    libc = ctypes.CDLL(None)
    with open(libc.inotify_init1(os.O_NONBLOCK), "rb", buffering=0) as events:
        assert libc.inotify_add_watch(events.fileno(), bytes(folder), 0x20) > 0  # IN_OPEN
        yield lambda: re.findall(r"\w+\.example", (events.read(1 << 20) or b"").decode("ascii", "replace"))


def test_a_removed_site_is_read_once_in_a_boot_and_no_site_waits_for_that(nodes):
    """Both data nodes read all removed sites for each remaining one, before they were ready."""
    removed = [make_site(nodes.data, f"gone{number}.example", 2000 + number) for number in range(30)]
    make_site(nodes.data, SHARE, USER)
    nodes.configure({SHARE: f"user = {USER}"})
    with watching_opens(nodes.data) as opened:
        for node in ("data1", "data2"):
            assert nodes.run(node, "share-owner", SHARE, USER)[0] == 0
        assert set(opened()) == {SHARE}
        with keeping_owners(nodes):
            wait_for("all are read", lambda: len(list((nodes.where / "marks").glob(".removed/*"))) == len(removed))
        assert sorted(opened()) == sorted(folder.name for folder in removed)
        nodes.configure({SHARE: "user = 2007"})
        with keeping_owners(nodes):
            wait_for("its user is free", lambda: (removed[7] / ".sessions").stat().st_uid == 65000)
        assert set(opened()) == {"gone7.example"}
