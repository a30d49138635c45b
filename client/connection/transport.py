"""Runs commands on nodes by OpenSSH, with one connection for each node. services/operation/operator is the other end."""

import concurrent.futures
import contextlib
import json
import os
import pathlib
import re
import selectors
import shlex
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Sequence
from typing import IO, Any, TypeVar

from connection.clusters import HOST_KEY, ClientError, Cluster, Node

OPERATOR_PORT = 7922  # the default, and that of a node that has not joined
SSH_FAILED = 255
RESPONSE_S = 60
RESPONSE_BYTES = 16 << 20  # a compromised node must not fill this machine's memory

# On the command line, so that no ssh_config overrides them. They do not apply to a jump host.
ALWAYS = ("ForwardAgent=no", "ForwardX11=no", "ClearAllForwardings=yes", "RequestTTY=no", "RemoteCommand=none", "ControlPersist=no")
PINNED = ("User=_operator", "StrictHostKeyChecking=yes", "GlobalKnownHostsFile=/dev/null", "KnownHostsCommand=none", "VerifyHostKeyDNS=no",
          "NoHostAuthenticationForLocalhost=no", "CheckHostIP=no", "UpdateHostKeys=no")
# The first value counts, so the user's settings override these.
DEFAULTS = """\
Host *
Include ~/.ssh/config /etc/ssh/ssh_config
ConnectTimeout 15
ServerAliveInterval 5
ServerAliveCountMax 4
"""

Item = TypeVar("Item")
Result = TypeVar("Result")


class Unreachable(ClientError):
    code = SSH_FAILED


class Rejected(Unreachable):
    """A key is wrong, so waiting does not help."""


class Denied(Rejected):
    """The wrong key is the operator's."""


def printable(text: str) -> str:
    """Text from a node, without commands for a terminal."""
    return re.sub(r"[\x00-\x08\x0b-\x1f\x7f-\x9f\ud800-\udfff]", "?", text)


def quoted(path: pathlib.Path) -> str:
    return '"' + re.sub(r'(["\\])', r"\\\1", str(path)) + '"'


def own_settings(folder: pathlib.Path) -> str:
    """Copied, because only OpenSSH 9.9 and later expand a % in the path of an Include."""
    path = folder / "ssh_config"
    return path.read_text("utf-8", "replace") if path.exists() else ""


def ssh_config(cluster: Cluster) -> str:
    lines = [own_settings(cluster.folder)]
    for node in cluster.nodes:
        lines += [f"Host {node.name}.{cluster.name}", f"HostName {node.address}", f"Port {cluster.port}" if node in cluster.vms else "User root"]
    return "\n".join([*lines, DEFAULTS])


def connection_error(node: Node, messages: str) -> Unreachable:
    if node.role != "host" and "IDENTIFICATION HAS CHANGED" in messages:
        return Rejected(f"{node.name}: its host key is not the pinned one. If you changed its secret-key, run `supervisor cluster connect` again")
    if node.role != "host" and f"host key is known for {node.name} " in messages:
        return Rejected(f"{node.name}: its host key is not pinned: run `supervisor cluster connect` again")
    if node.role != "host" and "_operator@" in messages and "Permission denied" in messages:
        return Denied(f"{node.name}: permission denied: none of your SSH keys is an operator-key there")
    return Unreachable(f"{node.name}: {'; '.join(messages.strip().splitlines()[-3:]) or 'ssh has failed'}")


def for_each(items: Sequence[Item], function: Callable[[Item], Result]) -> dict["concurrent.futures.Future[Result]", Item]:
    """Starts a thread for each. Closing the transport ends those that nobody has waited for."""
    pool = concurrent.futures.ThreadPoolExecutor(max(len(items), 1))
    futures = {pool.submit(function, item): item for item in items}
    pool.shutdown(wait=False)
    return futures


class Transport:
    """Threads may use it at the same time."""

    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.closed = threading.Event()
        self._scratch = tempfile.TemporaryDirectory(prefix="supervisor-", dir="/tmp")  # a socket's path must be short
        self._folder = pathlib.Path(self._scratch.name)
        self._masters: dict[Node, subprocess.Popen[bytes]] = {}
        self._processes: list[subprocess.Popen[bytes]] = []
        self._lock = threading.Lock()
        self._connecting = {node: threading.Lock() for node in cluster.nodes}
        (self._folder / "config").write_text(ssh_config(cluster), "utf-8")

    def close(self) -> None:
        with self._lock:
            self.closed.set()
        for process in reversed(self._processes):
            process.terminate()
            with contextlib.suppress(subprocess.TimeoutExpired):
                process.wait(1)
            process.kill()
            process.wait()
        self._scratch.cleanup()

    def _socket(self, node: Node) -> pathlib.Path:
        return self._folder / f"{self.cluster.nodes.index(node)}.sock"

    def _ssh(self, node: Node, flags: Sequence[str], command: Sequence[str], **streams: Any) -> "subprocess.Popen[bytes]":
        options = list(ALWAYS)
        if node in self.cluster.vms:
            known_hosts = quoted(self.cluster.folder / self.cluster.known_hosts).replace("%", "%%")
            options += [*PINNED, f"HostKeyAlias={node.name}", f"UserKnownHostsFile={known_hosts}"]
        with self._lock:
            if self.closed.is_set():
                raise Unreachable(f"{node.name}: the client is ending")
            process = subprocess.Popen(["ssh", "-F", str(self._folder / "config"), "-S", str(self._socket(node)), *flags,
                                        *(f"-o{option}" for option in options), "--", f"{node.name}.{self.cluster.name}", *command], **streams)
            self._processes = [*(other for other in self._processes if other.returncode is None), process]
        return process

    def connect(self, node: Node) -> None:
        with self._connecting[node]:
            if node in self._masters and self._masters[node].poll() is None:
                return
            self._socket(node).unlink(missing_ok=True)
            with tempfile.TemporaryFile() as messages:
                master = self._masters[node] = self._ssh(node, ["-M", "-N"], [], stdin=subprocess.DEVNULL, stdout=messages, stderr=messages)
                while not self._socket(node).exists():
                    if master.poll() is not None:
                        messages.seek(0)
                        raise connection_error(node, messages.read(1 << 16).decode("utf-8", "replace"))
                    time.sleep(0.02)

    def host_key(self, node: Node) -> str:
        """The key that the node shows, whatever is pinned. Unlike ssh-keyscan, this obeys ssh_config. It does not log in."""
        shown = self._folder / f"{node.name}.key"
        options = (f"UserKnownHostsFile={shown}", "StrictHostKeyChecking=accept-new", "HashKnownHosts=no", "HostKeyAlgorithms=ssh-ed25519",
                   "PreferredAuthentications=none", "ControlMaster=no")
        with tempfile.TemporaryFile() as messages:
            process = self._ssh(node, [f"-o{option}" for option in options], ["version"], stdin=subprocess.DEVNULL, stdout=messages, stderr=messages)
            with contextlib.suppress(subprocess.TimeoutExpired):
                process.wait(RESPONSE_S)
            if shown.exists() and (found := HOST_KEY.match(shown.read_text("utf-8", "replace"))):
                return f"{found[2]} {found[3]}"
            messages.seek(0)
            raise connection_error(node, messages.read(1 << 16).decode("utf-8", "replace"))

    def shut_down(self, node: Node, verb: str) -> None:
        """Sends `reboot` or `poweroff`. The node may end the command before it responds, so its complaint is only shown."""
        self.connect(node)
        with contextlib.suppress(Unreachable):
            if (done := self.capture(node, [verb])).returncode != 0 and done.stderr:
                print(printable(f"{node.name}: {verb}: {done.stderr.strip()}"), file=sys.stderr)
        if master := self._masters.pop(node, None):  # or the next command waits until the connection times out
            master.terminate()
            master.wait()

    def start(self, node: Node, words: Sequence[str], **streams: Any) -> "subprocess.Popen[bytes]":
        self.connect(node)
        command = shlex.join(words if node in self.cluster.vms else ["supervisor", *words])
        # If the connection breaks early, ssh would open another one and send the command again.
        return self._ssh(node, ["-oControlMaster=no", "-oProxyCommand=false"], [command], **streams)

    def stream(self, node: Node, words: Sequence[str], receive: Callable[[int, bytes], None], seconds: float | None = None,
               stdin: IO[bytes] | None = None) -> int:
        """Calls receive(1 or 2, DATA) as the command writes. Returns its exit code."""
        process = self.start(node, words, stdin=stdin or subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.PIPE)
        assert process.stdout and process.stderr
        deadline = seconds and time.monotonic() + seconds
        with process.stdout, process.stderr, selectors.DefaultSelector() as selector:
            selector.register(process.stdout, selectors.EVENT_READ, 1)
            selector.register(process.stderr, selectors.EVENT_READ, 2)
            while selector.get_map():
                if deadline and time.monotonic() > deadline:
                    raise Unreachable(f"{node.name}: no response to `{words[0]}` in {seconds} s")
                for key, _ in selector.select(1):
                    if data := os.read(key.fd, 1 << 16):
                        receive(key.data, data)
                    else:
                        selector.unregister(key.fileobj)
        return exit_code(node, process)

    def capture(self, node: Node, words: Sequence[str], seconds: float | None = RESPONSE_S,
                stdin: IO[bytes] | None = None) -> "subprocess.CompletedProcess[str]":
        output = {1: bytearray(), 2: bytearray()}

        def receive(number: int, data: bytes) -> None:
            output[number] += data
            if len(output[number]) > RESPONSE_BYTES:
                raise ClientError(f"{node.name}: the response to `{words[0]}` is larger than {RESPONSE_BYTES >> 20} MiB")

        code = self.stream(node, words, receive, seconds, stdin)
        return subprocess.CompletedProcess(words, code, *(data.decode("utf-8", "replace") for data in output.values()))

    def call(self, node: Node, words: Sequence[str], data: bytes | pathlib.Path = b"") -> str:
        """The output of a command that must succeed, however long it takes. `data` is its input."""
        with open(data, "rb") if isinstance(data, pathlib.Path) else tempfile.TemporaryFile() as stdin:
            prefix = [f"--input={os.pwrite(stdin.fileno(), data, 0)}"] if data and isinstance(data, bytes) else []
            done = self.capture(node, [*prefix, *words], None, stdin)
        if done.returncode != 0:
            raise ClientError(f"{node.name}: {' '.join(words[:2])}: {(done.stdout + done.stderr).strip().removeprefix('supervisor: ')}")
        return done.stdout

    def query(self, node: Node, *words: str) -> Any:
        done = self.capture(node, [*words, "--json"])
        with contextlib.suppress(ValueError, RecursionError):
            response = json.loads(done.stdout)
            if not (isinstance(response, dict) and "error" in response):
                return response
        raise ClientError(f"{node.name}: {words[0]}: {done.stderr.strip().removeprefix('supervisor: ') or 'the response is not JSON'}")


def exit_code(node: Node, process: "subprocess.Popen[bytes]") -> int:
    if not 0 <= process.wait() < SSH_FAILED:
        raise Unreachable(f"{node.name}: the connection was lost; the command may have run, or a part of it")
    return process.returncode
