"""Lets `supervisor -H` reach the demo's nodes: an admin key, pinned host keys, and a port of 127.0.0.1 for each node."""

import contextlib
import os
import pathlib
import shutil
import socket
import subprocess
import tempfile

from state import DemoError, State, interrupts

PORT = 7922


def run(*command: str | pathlib.Path, **environment: str) -> str:
    done = subprocess.run(command, env={**os.environ, **environment}, stdin=subprocess.DEVNULL, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        raise DemoError(f"{command[0]} {command[1]}: {done.stderr.strip()}")
    return done.stdout


class Access:
    def __init__(self, build: str, cluster_directory: str) -> None:
        self.program = os.path.join(build, "supervisor")
        self.directory = pathlib.Path(cluster_directory).absolute()
        self.key = self.directory / "operator"
        self.folder = self.directory / "supervisor/clusters/demo"  # for -H

    def cluster_lines(self) -> list[str]:
        """A demo that was made without a key gets none: a changed cluster file would replace the settings that were applied."""
        if not (self.directory / "cluster.conf").exists() and not self.key.exists():
            run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", "demo", "-f", self.key)
        return [f"operator-key = admin {self.key.with_suffix('.pub').read_text('ascii').strip()}"] if self.key.exists() else []

    def _pin(self, nodes: list[str]) -> None:
        with tempfile.TemporaryDirectory(dir=self.directory) as scratch:
            with open(f"{scratch}/host-keys", "w", encoding="ascii") as keys:
                for node in nodes:
                    shutil.copy(self.directory / f"{node}.conf", f"{scratch}/node.conf")
                    keys.write(run(self.program, "host-key", SUPERVISOR_CONFIG=scratch))
            run(self.program, "cluster", "connect", self.directory / "cluster.conf", keys.name, XDG_CONFIG_HOME=str(self.directory))

    def prepare(self, addresses: dict[str, str], reserved: list[int]) -> list[str]:
        """Returns options for the switch, which is about to start and needs the `reserved` ports too."""
        if not self.key.exists():
            return []
        self._pin(list(addresses))
        with contextlib.ExitStack() as held:
            free = [held.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1] for _ in [*addresses, *reserved]]
        ports = dict(zip(addresses, (port for port in free if port not in reserved)))
        lines = ["HostName 127.0.0.1", "ProxyCommand none", f'IdentityFile "{str(self.key).replace("%", "%%")}"', "IdentitiesOnly yes",
                 "ConnectTimeout 45", "ServerAliveCountMax 9"]  # emulated machines are slow
        lines += [f"Host {node}.demo\nPort {port}" for node, port in ports.items()]
        (self.folder / "ssh_config").write_text("\n".join(lines) + "\n", "utf-8")
        return [f"--forward=127.0.0.1:{port}={addresses[node]}:{PORT}" for node, port in ports.items()]

    def start_dashboard(self, state: State) -> str:
        """Returns its URL; empty for a demo without a key."""
        process, url = state.process("dashboard"), pathlib.Path(state.in_run("dashboard.url"))
        if not self.folder.exists():
            return ""
        if not process.pid():
            with interrupts.shield():
                child = subprocess.Popen([self.program, "-H", self.folder, "dashboard"], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                                         stderr=subprocess.DEVNULL, start_new_session=True)
                process.record(child.pid)
            assert child.stdout
            with child.stdout:
                url.write_bytes(child.stdout.readline())
        return url.read_text("ascii").strip()

    def client(self, words: list[str]) -> None:
        """Does not return."""
        if not self.folder.exists():
            raise DemoError("this demo has not been started, or was made without an operator's key; `demo ctl` needs none")
        os.execv(self.program, [self.program, "-H", str(self.folder), *words])
