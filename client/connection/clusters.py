"""The clusters that this user knows. Each is a folder in ~/.config/supervisor/clusters:

cluster.json    the nodes and their addresses
known_hosts     their pinned host keys
ssh_config      optional, the user's own; it overrides the addresses
vms.json        on own hosts: the sizes and the network of new VMs
"""

import dataclasses
import functools
import json
import os
import pathlib
import re
import subprocess
import tempfile
from typing import Any

HOST_KEY = re.compile(r"(\S+)\s+(ssh-ed25519)\s+([A-Za-z0-9+/]{68})(\s.*)?")


class ClientError(Exception):
    code = 1


class UsageError(ClientError):
    code = 2


@dataclasses.dataclass(frozen=True)
class Node:
    name: str
    role: str
    address: str
    operates: bool  # it may apply settings


@dataclasses.dataclass(frozen=True)
class Cluster:
    name: str
    port: int
    nodes: list[Node]
    folder: pathlib.Path
    known_hosts: str = "known_hosts"

    @property
    def vms(self) -> list[Node]:
        """The nodes that have the operator's port. A host has its own sshd."""
        return [node for node in self.nodes if node.role != "host"]

    def node(self, name: str) -> Node:
        for node in self.nodes:
            if node.name == name:
                return node
        raise UsageError(f'found the node "{name}", expected one of: {" ".join(node.name for node in self.nodes)}. '
                         "After you add a node, run `supervisor cluster connect` again")


def home() -> pathlib.Path:
    return pathlib.Path(os.environ.get("XDG_CONFIG_HOME") or pathlib.Path.home() / ".config", "supervisor", "clusters")


def names() -> list[str]:
    return sorted(path.parent.name for path in home().glob("*/cluster.json"))


def described(summary: dict[str, Any], folder: pathlib.Path) -> Cluster:
    nodes = [Node(node["name"], node["role"], node.get("endpoint", node["address"]), node["operates"]) for node in summary["nodes"]]
    return Cluster(summary["cluster"], summary["operator_port"], nodes, folder)


def load(name: str | None) -> Cluster:
    """By its name, or by the path of its folder. Without a name: the only one."""
    known = names()
    choice = f"known clusters: {' '.join(known)}" if known else "`supervisor cluster connect` registers one"
    if name is None and len(known) != 1:
        raise UsageError(f"expected -H CLUSTER; {choice}")
    name = known[0] if name is None else name
    path = (pathlib.Path(name) if "/" in name else home() / name).absolute() / "cluster.json"
    try:
        return described(json.loads(path.read_bytes()), path.parent)
    except FileNotFoundError:
        raise UsageError(f'there is no cluster "{name}"; {choice}') from None
    except (ValueError, KeyError, TypeError) as error:
        raise ClientError(f"{path} is damaged ({error}): run `supervisor cluster connect` again") from None


def read_host_keys(path: pathlib.Path) -> dict[str, str]:
    keys: dict[str, str] = {}
    for number, line in enumerate(map(str.strip, path.read_text("utf-8-sig", "replace").splitlines()), 1):
        if not line or line.startswith("#"):
            continue
        if not (found := HOST_KEY.fullmatch(line)):
            raise ClientError(f'{path}:{number}: found "{line.split()[0]} …", expected a line of `supervisor host-key`: NODE ssh-ed25519 AAAA…')
        key = f"{found[2]} {found[3]}"
        if keys.setdefault(found[1], key) != key:
            raise ClientError(f"{path}:{number}: found a second key for {found[1]}, expected one for each node")
    return keys


def replace(path: pathlib.Path, text: str) -> None:
    draft = path.with_name(f"{path.name}.{os.getpid()}")
    draft.touch(0o600)
    draft.write_text(text, "utf-8")
    draft.replace(path)


def read_summary(cluster_file: str, shown_as: str) -> dict[str, Any]:
    parsed = subprocess.run([os.environ["SUPERVISOR"], "config", "--json", "--", cluster_file], capture_output=True, check=False)
    summary: dict[str, Any] = json.loads(parsed.stdout)
    if parsed.returncode != 0:
        raise ClientError(summary["error"].replace(cluster_file, shown_as))
    summary["new_site_error"] = summary["new_site_error"].replace(cluster_file, shown_as)
    if not summary["operator_port"]:
        raise ClientError(f"{shown_as}: found no operator-key, expected a line such as `operator-key = admin ssh-ed25519 AAAA…`")
    return summary


def summarize(text: str, shown_as: str) -> dict[str, Any]:
    """Checks the text of a cluster file. Returns the JSON of `supervisor config`."""
    with tempfile.NamedTemporaryFile("w", encoding="utf-8") as file:
        print(text, end="", file=file, flush=True)
        return read_summary(file.name, shown_as)


@functools.cache
def ascii_name(typed: str) -> str:
    """As the nodes store a host name. Python's own codec makes another name of straße.example. What is no host name stays as it is."""
    done = subprocess.run([os.environ["SUPERVISOR"], "site", "name", "--", typed], capture_output=True, check=False)
    return done.stdout.decode().strip() if done.returncode == 0 else typed


def pinned_keys(folder: pathlib.Path) -> dict[str, str]:
    return read_host_keys(folder / "known_hosts") if (folder / "known_hosts").exists() else {}


def register(folder: pathlib.Path, summary: dict[str, Any], new_keys: dict[str, str]) -> Cluster:
    """Registers a cluster, or updates it. Nodes that `new_keys` does not name keep their keys. ssh refuses a node that has none."""
    keys = pinned_keys(folder) | new_keys
    folder.mkdir(0o700, parents=True, exist_ok=True)
    replace(folder / "known_hosts", "".join(f"{node.name} {keys[node.name]}\n" for node in described(summary, folder).vms if node.name in keys))
    kept = {key: value for key, value in summary.items() if key in ("cluster", "operator_port", "health_port", "nodes")}
    replace(folder / "cluster.json", json.dumps(kept, indent=1) + "\n")
    return load(str(folder))


def connect(cluster_file: str, host_keys: str) -> Cluster:
    summary = read_summary(cluster_file, cluster_file)
    folder = home() / summary["cluster"]
    keys = pinned_keys(folder) | read_host_keys(pathlib.Path(host_keys))
    if missing := [node.name for node in described(summary, folder).vms if node.name not in keys]:
        raise ClientError(f"{host_keys}: found no key for {' '.join(missing)}, expected the output of `supervisor host-key` of each node")
    return register(folder, summary, keys)
