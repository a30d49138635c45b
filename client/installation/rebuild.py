"""supervisor cluster create --restore: gives a new cluster the settings, keys and sites of a backup (services/operation/backup/snapshot.h)."""

import json
import os
import pathlib
import shutil
import subprocess
from urllib.parse import quote

from commands import one_node
from connection import document, routing
from connection.clusters import ClientError, Node
from connection.command import Command
from connection.dialog import say
from connection.transport import Transport, for_each
from installation import defaults, waiting
from installation.machines_file import Order

# These describe the lost machines. `cluster create` writes its own, or takes them from its file.
OF_MACHINES = """cluster voters operators gateway nameserver network database lease strict-reads drbd-timeout gossip-port tunnel-port health-port
    operator-port operator-key operator-from hetzner-floating-ip""".split()
# Held back until the keys are restored: the cluster would order new certificates, and report its reboots.
LATER = ("acme", "acme-contact", "acme-root", "notify", "heartbeat")
LOGINS = {"s3": ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"), "rest": ("RESTIC_REST_USERNAME", "RESTIC_REST_PASSWORD")}


def fetch(repository: str, folder: pathlib.Path) -> None:
    """restic asks for the password, or takes it from its usual variables."""
    draft = folder.with_suffix(".new")
    if not shutil.which("restic"):
        raise ClientError("--restore needs restic on this machine: apt install restic")
    shutil.rmtree(draft, ignore_errors=True)
    draft.mkdir(mode=0o700, parents=True)
    user, secret = (os.environ.get(name, "") for name in LOGINS["rest"])
    if repository.startswith("rest:") and user:  # restic before 0.16.1 does not know these variables
        repository = repository.replace("://", f"://{quote(user, '')}:{quote(secret, '')}@", 1)
    done = subprocess.run(["restic", "restore", "latest", "--quiet", "--no-lock", "--no-cache", "--tag=cluster", "--exclude=/data",
                           "--target", draft], env={**os.environ, "RESTIC_REPOSITORY": repository}, stdout=2, check=False)
    if done.returncode != 0 or not (draft / "tmp/settings/secrets").is_file():
        raise ClientError("restic cannot fetch the settings of a cluster from that repository; nothing was changed")
    if any(path.is_symlink() for path in draft.rglob("*")):
        raise ClientError("the settings in that repository contain a symbolic link; nothing was changed")
    draft.rename(folder)


class Rebuild:
    """Its folder stays until the end, so that the command can continue."""

    def __init__(self, repository: str, cluster_folder: pathlib.Path, continues: bool) -> None:
        self.repository, self.folder = repository, cluster_folder / "rebuild"
        if not continues or not self.folder.exists():
            shutil.rmtree(self.folder, ignore_errors=True)
            fetch(repository, self.folder)
        self.file = document.read((self.folder / "tmp/settings/cluster.conf").read_bytes(), "the backup's cluster.conf")
        self.sites = {section.name: section for section in self.file.of_kind("site")}

    def secrets(self, new_database_key: str) -> dict[str, str]:
        """The old database key keeps the passwords in the sites' settings files valid. The login to the repository may have changed."""
        old = document.read((self.folder / "tmp/settings/secrets").read_bytes(), "the backup's secrets")
        database = f"database-key = {old.top.word('database-key') or new_database_key}\n"
        variables = ("RESTIC_PASSWORD", *LOGINS.get(self.repository.partition(":")[0], ()))
        given = {key: os.environ[name] for key, name in zip(("backup-password", "backup-user", "backup-secret"), variables) if os.environ.get(name)}
        lines = old.edit(old.top.drop(["database-key", *given]))
        lines += "".join(f"{key} = {json.dumps(value, ensure_ascii=False)}\n" for key, value in given.items())
        return {"php": database, "data": database + lines}

    def complete(self, order: Order) -> None:
        """The operator's file overrides the old settings."""
        given = [key.name for key in document.top(order.top).keys]
        order.top = document.without(order.top, ["backup"]) + document.without(self.file.top.text, [*OF_MACHINES, "backup", *given])
        order.top += f"backup = {self.repository}\n"
        # What a file without the keys means.
        order.top += defaults.missing(order.top, {"php-version": "8.2", "port-25": "open"})
        order.site = next(iter(self.sites))
        edits = [edit for number, site in enumerate(self.sites.values())
                 for edit in (*site.drop(["address", "seed", "suspended"]), site.add(f"address = nfs-{'ab'[number % 2]}\nsuspended = empty\n"))]
        order.sites = "".join(site.text for site in document.read(self.file.edit(edits)).of_kind("site"))

    def restore(self, transport: Transport, text: str) -> None:
        settings, keys_done = self.folder / "etc/supervisor", self.folder / "keys-done"
        if not keys_done.exists():
            say("restoring the certificates and the SSH host key")
            call(transport, "restore", "--keys", "--yes")
            for last in (False, True):  # in two halves, which keeps the majority
                nodes = [node for node in transport.cluster.vms if node.role in ("php", "web") and (node.name == "php2") == last]
                for future in for_each(nodes, lambda node: reboot(transport, node)):
                    future.result()
            waiting.retry(transport, lambda: waiting.require_redundancy(transport))
            settings.mkdir(parents=True, exist_ok=True)
            (settings / "cluster.conf").write_text(text, "utf-8")
            call(transport, "apply", "-", "--yes", "--force", data=one_node.settings_archive(settings))
            keys_done.touch()
        failures = []
        for section in document.read(call(transport, "config")).of_kind("site"):
            if section.word("suspended") == "empty":
                try:
                    self.restore_site(transport, section.name)
                except ClientError as error:
                    failures.append(f"{section.name} stays suspended: {error}")
        if failures:
            raise ClientError("\n".join([*failures, "the other sites are online; repeat this command, or use `restore SITE`",
                                         "a site that has no backup starts empty when you remove its line `suspended = empty`"]))
        shutil.rmtree(self.folder)

    def restore_site(self, transport: Transport, site: str) -> None:
        say(f"restoring {site}")
        stays = site in self.sites and self.sites[site].word("suspended").lower() == "yes"
        call(transport, "restore", site, "--yes", *["--suspended"] * stays)


def first_settings(text: str) -> str:
    return document.without(text, LATER)


def call(transport: Transport, *words: str, data: bytes = b"") -> str:
    return transport.call(routing.choose(transport, Command(list(words))), words, data)


def reboot(transport: Transport, node: Node) -> None:
    boot = waiting.ask(transport, node, "machine")["boot_id"]

    def is_back() -> None:
        if waiting.ask(transport, node, "machine")["boot_id"] == boot:
            raise ClientError(f"{node.name} has not rebooted yet")

    transport.shut_down(node, "reboot")
    waiting.retry(transport, is_back)
