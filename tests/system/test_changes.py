"""What changes in the shares is told to the php nodes, by whomever it was changed."""

import concurrent.futures
import contextlib
import ctypes
import os
import pathlib
import select
import signal
import socket
import subprocess

import pytest

from supervised import BINARY, SANITIZED, wait_for
from three_nodes import keygen

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="only root is told of all changes, and mounts")

PORT = 2050
HERE = socket.inet_ntoa((127 << 24 | 1 << 23 | os.getpid()).to_bytes(4, "big"))  # the sanitized program is tested at the same time
CLUSTER = """cluster = test
voters = data1
[node data1]
role = data
address = {here}/8
key = {data}
disk = /dev/null
[node php1]
role = php
address = 127.0.0.1/8
key = {php}
"""
STICKY_SITE = """[address nfs]
address = 127.0.0.9/8
role = data
prefer = data1
[site a.example]
address = nfs
user = 1001
balance = sticky
"""


class Php:
    """What hears, and from which port."""

    def __init__(self, port, room=1 << 20):
        self.connection = socket.socket()
        self.connection.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        self.connection.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, room)
        self.connection.bind(("127.0.0.1", port))
        self.connection.connect((HERE, PORT))
        self.connection.settimeout(60)
        self.heard = b""

    def hears(self, path):
        """The next ones, until it is that."""
        before = []
        while path not in before:
            while b"\0" not in self.heard:
                more = self.connection.recv(65536)
                assert more, f"the end, after {before[-9:]}"
                self.heard += more
            word, _, self.heard = self.heard.partition(b"\0")
            before.append(word.decode())
        return [word for word in before[:-1] if word and not word.startswith(".stamp ")]


@pytest.fixture(scope="module")
def shares(tmp_path_factory):
    """A filesystem of its own, with two shares and what lies beside them. Only one on a disk can evict names."""
    where = tmp_path_factory.mktemp("changes")
    shares = where / "data"
    shares.mkdir()
    on_disk = f"mkfs.ext4 -q -N 60000 -O ^has_journal {where}/disk 300M && mount -o loop {where}/disk {shares}"
    if subprocess.run(on_disk, shell=True, check=False).returncode:
        subprocess.run(["mount", "-t", "tmpfs", "none", shares], check=True)
    (where / "disk").unlink(missing_ok=True)
    for name in ("a.example/pages", "b.example", ".beside"):
        (shares / name).mkdir(parents=True)
    (where / "cluster.conf").write_text(CLUSTER.format(here=HERE, data=keygen()["key"], php=keygen()["key"]))
    worker = subprocess.Popen([BINARY, "worker", "changes", "tell", str(shares)],  # pylint: disable=consider-using-with
                              env={**os.environ, "SUPERVISOR_CONFIG": str(where), "SUPERVISOR_NODE": "data1"})

    def listens():
        with socket.socket() as attempt:
            return attempt.connect_ex((HERE, PORT)) == 0
    wait_for("it listens", listens)
    (where / "pid").write_text(str(worker.pid))
    yield shares
    worker.terminate()
    worker.wait()
    subprocess.run(["umount", shares], check=True)


def test_each_change_of_a_share_is_told(shares):
    php = Php(1001)
    assert php.hears("") in ([], [".since-start"])
    page = shares / "a.example/pages/new.php"
    page.write_text("first")
    php.hears("a.example/pages")
    php.hears("a.example/pages/new.php")
    os.chmod(page, 0o600)
    php.hears("a.example/pages/new.php")
    (shares / ".beside/file").write_text("nobody's")
    os.replace(page, shares / "a.example/page.php")
    assert php.hears("a.example/page.php") in (["a.example"], ["a.example/pages", "a.example"])
    (shares / "b.example/ä\n b").mkdir()
    assert not any("beside" in path for path in php.hears("b.example/ä\n b"))


def test_a_file_that_is_written_by_its_handle_is_told_by_its_owner(shares):
    """NFS clients do that. After a takeover the kernel knew no name of the file, and the change was not told."""
    if subprocess.check_output(["stat", "-f", "-c", "%T", shares], text=True) == "tmpfs\n":
        pytest.skip("no loop device")
    libc, page = ctypes.CDLL(None), shares / "a.example/by-handle.php"
    php = Php(1010)
    php.hears("")
    page.touch()
    os.chown(page, 1001, 1001)
    (shares / "b.example/mark").write_text("1")
    php.hears("b.example/mark")
    handle = ctypes.create_string_buffer((128).to_bytes(4, "little"), 136)
    assert libc.name_to_handle_at(-100, bytes(page), handle, ctypes.byref(ctypes.c_int()), 0) == 0
    subprocess.run(["mount", "-o", "remount", shares], check=True)  # drops the names, as services/nfs/share/forget.c does
    root = os.open(shares, os.O_RDONLY)
    with open(libc.open_by_handle_at(root, handle, os.O_WRONLY), "wb", buffering=0) as file:
        os.close(root)
        file.write(b"new")
        (shares / "b.example/first").write_text("1")
        assert ".user 1001" in php.hears("b.example/first")
        page.stat()  # as a php node does when it has forgotten the site
        file.write(b"newer")
        (shares / "b.example/second").write_text("1")
        assert "a.example/by-handle.php" in php.hears("b.example/second")


def test_only_a_renamed_directory_costs_a_site_its_cache(shares):
    php = Php(1011)
    php.hears("")
    site = shares / "a.example"
    for name in ("old", "new"):
        (site / name).write_text(name)
    os.link(site / "new", site / "link")
    (site / "new").replace(site / "old")
    (site / "old").unlink()
    (site / "folder").mkdir()
    (shares / "b.example/third").write_text("1")
    assert not any(path.startswith(".user") for path in php.hears("b.example/third"))
    (site / "folder").rename(site / "renamed")
    (shares / "b.example/fourth").write_text("1")
    assert ".user 0" in php.hears("b.example/fourth")


@pytest.mark.parametrize("flood", [0, 500])
def test_a_new_name_that_the_cache_still_denies_costs_the_site_its_cache(shares, tmp_path, flood):
    """NFS can keep a wrong "no such file" until the directory changes again. An overlay does so for a file that is made below it.

    A flood of files that are gone from a huge directory uses up the time for listings, so that the name is not looked for.
    """
    huge = f"a.example/huge{flood}"
    for folder in (tmp_path / "run/changes-heard", tmp_path / "srv", tmp_path / "own" / huge, shares / huge):
        folder.mkdir(parents=True)
    os.setxattr(tmp_path / "own" / huge, "trusted.overlay.opaque", b"y")
    (tmp_path / "file").touch()
    for number in range(100 * flood):
        os.link(tmp_path / "file", tmp_path / "own" / huge / f"old{number}")
    (tmp_path / "cluster.conf").write_text((shares.parent / "cluster.conf").read_text() + STICKY_SITE)
    script = f"""mount --bind run /run; mount -t overlay -o lowerdir=own:{shares} overlay srv; ! test -e srv/a.example/pages/denied{flood}
                 exec {BINARY} worker changes hear {tmp_path}/srv"""
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as mount, contextlib.chdir(tmp_path):
        mount.bind("run/changes-heard/a.example")
        mount.settimeout(60)
        with subprocess.Popen(["unshare", "--mount", "sh", "-ec", script], stderr=subprocess.PIPE, text=True,
                              env={**os.environ, "SUPERVISOR_CONFIG": str(tmp_path), "SUPERVISOR_NODE": "php1"}) as hearer:
            try:
                assert any("data1 tells what changes" in line for line in hearer.stderr)
                wait_for("the end of what its start causes", lambda: not select.select([mount], [], [], 3)[0] or mount.recv(1) is None)
                for number in range(flood):
                    (shares / huge / f"new{number}").mkdir()
                (shares / f"a.example/pages/denied{flood}").mkdir()
                mount.recv(1)
            finally:
                hearer.kill()


def test_where_nothing_changes_that_is_told_again_and_again(shares):
    """Else a data node that hangs, or is cut off, would look the same."""
    php = Php(1004)
    for _ in range(3):
        php.hears("")


def test_whoever_has_no_rights_on_his_node_is_told_nothing(shares):
    php = Php(0)
    assert php.connection.recv(1) == b""
    (shares / "a.example/secret").write_text("")


@pytest.mark.skipif(SANITIZED, reason="it is slower than the one second that it has patience for")
@pytest.mark.timed("the service waits one second for a reader")
def test_who_takes_nothing_has_to_begin_anew_and_others_do_not_wait_for_him(shares):
    stuck, php = Php(1002, 4096), Php(1003)
    stuck.hears("")
    php.hears("")
    names = [f"{number:05}" + "x" * 230 for number in range(25000)]
    with concurrent.futures.ThreadPoolExecutor() as beside:
        heard = beside.submit(php.hears, "b.example/" + names[-1])
        for name in names:
            pathlib.Path(shares, "b.example", name).write_bytes(b"1")
        heard.result()
    total = 0
    with contextlib.suppress(ConnectionResetError):  # on a slow machine the server's kernel has given up the rest by now
        while more := stuck.connection.recv(1 << 20):
            total += len(more)
    assert total < 230 * len(names)


def test_changes_that_nobody_reads_do_not_fill_the_memory_and_their_loss_is_told(shares):
    """The service waited for a lock while a site wrote, and the kernel's queue had no limit."""
    php = Php(1005)
    php.hears("")
    worker = int((shares.parent / "pid").read_text())
    os.kill(worker, signal.SIGSTOP)
    try:
        for number in range(int(pathlib.Path("/proc/sys/fs/fanotify/max_queued_events").read_text()) + 2000):
            (shares / f"b.example/{number}").touch()
        (shares / "a.example/last").write_text("1")
    finally:
        os.kill(worker, signal.SIGCONT)
    with pytest.raises(AssertionError, match="the end"):
        php.hears("a.example/last")
    assert Php(1006).hears("") == []


def test_a_path_that_is_too_long_stops_nothing(shares):
    php = Php(1009)
    php.hears("")
    folder = os.open(shares / "a.example", os.O_RDONLY)
    for _ in range(40):
        os.mkdir("d" * 255, dir_fd=folder)
        below = os.open("d" * 255, os.O_RDONLY, dir_fd=folder)
        os.close(folder)
        folder = below
    os.close(folder)
    (shares / "b.example/after").touch()
    assert {path.partition("/")[0] for path in php.hears("b.example")} == {"a.example", ".user 0"}
