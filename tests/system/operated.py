"""A cluster of processes with backups and mail, whose operator types commands on a machine of his own."""

import contextlib
import fcntl
import os
import pathlib
import subprocess
from collections.abc import Iterator
from typing import Any

from backup_cluster import Hosting, hosting
from process_cluster import NODES, OUTSIDE
from supervised import BINARY, shipped_service, wait_for

RUNAWAY_S = 4


class Operated(Hosting):
    def __enter__(self) -> "Operated":
        super().__enter__()
        self.home = self.directory / "home"
        (self.home / "bin").mkdir(parents=True)
        (self.home / "bin/supervisor").symlink_to(BINARY)
        self.options += f"mail-relay = {OUTSIDE}:25\n"  # where nobody listens
        self.options += "operator-key = admin " + self.type("ssh-keygen -qt ed25519 -N '' -f key; cat key.pub")
        return self

    def cluster_file(self) -> str:
        return str(super().cluster_file()).replace("cluster = testing", "cluster = hosting")

    def services(self, node: Any) -> dict[str, str]:
        more = {"data": "share-files access-log-store %{mail}", "php": "apache@%{shares.htaccess} command@%{shares} turn-away runaways", "web": ""}
        return dict(super().services(node)) | {
            "operated": f"kind = group\nwants = operator {more[node.role]}\n",
            "runaways": shipped_service("runaways").replace("@runaways 120", f"@runaways {RUNAWAY_S}"),
            "access-log@": shipped_service("access-log@").replace("@access-log ", "@access-log --every=1 ")}

    def connect(self) -> None:
        (self.home / "host-keys").write_text("".join(self.do(name, "host-key").stdout for name in NODES))
        (self.home / "created.conf").write_text(self.cluster_file())
        self.type("supervisor cluster connect created.conf host-keys")
        (self.home / ".config/supervisor/clusters/hosting/ssh_config").write_text(f"IdentityFile {self.home}/key\n")

    def type(self, commands: str, code: int | None = 0) -> str:
        done = subprocess.run(["bash", "-euo", "pipefail", "-c", commands], cwd=self.home, input="", capture_output=True, text=True, timeout=600,
                              env={"HOME": str(self.home), "PATH": f"{self.home}/bin:{os.environ['PATH']}"})
        assert code in (None, done.returncode), commands + done.stdout + done.stderr
        self.messages = done.stderr
        return done.stdout

    def mark(self, node: str, name: str) -> pathlib.Path:
        return pathlib.Path(self.nodes[node].supervised.run, "cluster", name)


@contextlib.contextmanager
def operated(sites: str) -> Iterator[Operated]:
    with hosting(sites, Operated) as cluster, open(cluster.mark("data1", "serving@nfs"), "w", buffering=1) as serving:
        serving.write("1\n")
        fcntl.lockf(serving, fcntl.LOCK_EX)  # as its NFS server would
        cluster.connect()
        cluster.add_database_address()
        wait_for("the sites' directories", lambda: list(cluster.data.glob("*/.sessions")))
        yield cluster
