"""A site's directory for `fill`."""

import io
import os
import subprocess
import tarfile

import pytest

from supervised import BINARY, wait_for

SHARE, USER, GROUP = "a.example", 1001, 33
CLUSTER = """cluster = c
voters = data1
[node data1]
role = data
address = 127.0.0.1/8
key = {key}
disk = /dev/none
[address nfs-a]
address = 127.0.0.9/8
role = data
prefer = data1
[share a.example]
address = nfs-a
user = 1001
"""
# The service's socket has a place of its own below /run: here in a mount namespace, so that others' tests have theirs.
LISTEN = """
import os, socket, subprocess, sys
subprocess.run(["mount", "-t", "tmpfs", "none", "/run"], check=True)
listener = socket.socket(socket.AF_UNIX)
listener.bind("/run/share-files")
listener.listen()
os.dup2(listener.fileno(), 0)
os.execv(sys.argv[1], sys.argv[1:])
"""


class Site:
    """A data node's share with one page in it, and the service that fills it."""

    def __init__(self, where):
        self.where, self.data = where, where / "data"
        self.share = self.data / SHARE
        self.process = None

    def start(self):
        environment = {"SUPERVISOR_CONFIG": str(self.where), "SUPERVISOR_NODE": "data1", "PATH": os.environ["PATH"]}
        command = ["unshare", "--mount", "python3", "-c", LISTEN, BINARY, "worker", "share-files", str(self.data), str(GROUP)]
        self.process = subprocess.Popen(command, env=environment, stderr=open(self.where / "log", "ab"))
        wait_for("its socket", lambda: self.run("test", "-S", "/run/share-files").returncode == 0)

    def run(self, *command, **options):
        options.setdefault("stdin", subprocess.DEVNULL)
        return subprocess.run(["nsenter", "-t", str(self.process.pid), "-m", *command],
                              capture_output=True, check=False, timeout=60, **options)

    def fill(self, *words, archive=None):
        options = {} if archive is None else {"input": archive, "stdin": None}
        done = self.run(BINARY, "fill", *words, **options)
        return done.returncode, (done.stdout + done.stderr).decode()

    def stop(self):
        self.process.kill()
        self.process.wait()

    def nothing_left(self):
        """Beside each request the service looks for a seed to copy. Its lock is a directory, which may outlast the request."""
        filling = self.data / ".filling"
        return not (filling / SHARE / "unpacking@data1").exists() and wait_for("no lock is left", lambda: not os.listdir(filling))


@pytest.fixture
def site(tmp_path):
    os.chmod(tmp_path, 0o755)
    key = subprocess.run([BINARY, "keygen"], capture_output=True, text=True, check=True).stdout.split()[-1]
    (tmp_path / "cluster.conf").write_text(CLUSTER.format(key=key))
    made = Site(tmp_path)
    made.share.mkdir(parents=True)
    made.share.chmod(0o750)
    os.chown(made.share, USER, GROUP)
    (made.share / "index.php").write_text("old")
    made.start()
    yield made
    made.stop()


def tar(*members, mode="w:"):
    """(name, text) is a file; (name, text, changes) one with other fields than usual."""
    content = io.BytesIO()
    with tarfile.open(fileobj=content, mode=mode) as archive:
        for name, text, *more in members:
            info = tarfile.TarInfo(name)
            info.size, info.mode, info.mtime = len(text), 0o644, 1_500_000_000
            for field, value in (more[0] if more else {}).items():
                setattr(info, field, value)
            archive.addfile(info, io.BytesIO(text.encode()))
    return content.getvalue()
