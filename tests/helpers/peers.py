"""Real servers that a cluster talks to: Debian's REST server of restic, HAProxy, Prometheus and rsyslog, and an SMTP server."""

import contextlib
import email
import functools
import os
import pathlib
import subprocess
import sys

from aiosmtpd.controller import Controller

TOP = pathlib.Path(__file__).resolve().parents[2]
sys.path.append(str(TOP / "image"))
from baking.debs import Debs, package_list  # noqa: E402

LIBRARIES = "/usr/lib/x86_64-linux-gnu"
LOGIN = {"backup-password": "correct horse", "backup-user": "hosting", "backup-secret": "password"}
SECRETS = "".join(f"{key} = {value}\n" for key, value in LOGIN.items())
RESTIC_ENVIRONMENT = dict(zip(("RESTIC_PASSWORD", "RESTIC_REST_USERNAME", "RESTIC_REST_PASSWORD"), LOGIN.values()))


@functools.cache
def packages():
    """Call it once before the network is left."""
    debs = Debs(os.environ.get("CACHE", str(TOP / ".cache")), "peers", package_list(TOP / "image/packages")["image-peers"])
    return [debs.root(record) for record in debs.plan]


def find(path):
    return next(root + path for root in packages() if os.path.exists(root + path))


def program(path, *words):
    """With the libraries of its own release."""
    folders = ":".join(root + LIBRARIES for root in packages() if os.path.isdir(root + LIBRARIES))
    return [find(f"{LIBRARIES}/ld-linux-x86-64.so.2"), "--library-path", folders, find(path), *map(str, words)]


@contextlib.contextmanager
def running(words):
    with subprocess.Popen(words, stdin=subprocess.DEVNULL) as process:
        try:
            yield process
        finally:
            process.kill()


def rest_server(folder, address, *options):
    folder.mkdir(exist_ok=True)
    (folder / ".htpasswd").write_text("hosting:{SHA}W6ph5Mm5Pz8GgiULbPgzG37mj9g=\n")
    return program("/usr/bin/restic-rest-server", "--path", folder, "--listen", address, *options)


def haproxy(folder, settings):
    (folder / "haproxy.cfg").write_text(settings)
    return program("/usr/sbin/haproxy", "-db", "-f", folder / "haproxy.cfg")


def prometheus(folder, address, targets):
    (folder / "prometheus.yml").write_text(f"global: {{scrape_interval: 5s, evaluation_interval: 5s}}\n"
                                           f"rule_files: [{TOP}/services/operation/monitor/alerts.yml]\n"
                                           f"scrape_configs: [{{job_name: hosting, static_configs: [{{targets: {list(targets)}}}]}}]\n")
    return program("/usr/bin/prometheus", f"--config.file={folder}/prometheus.yml", f"--storage.tsdb.path={folder}/series",
                   f"--web.listen-address={address}", "--log.level=warn")


class Mailbox(list):
    async def handle_DATA(self, server, session, envelope):
        self.append(email.message_from_bytes(envelope.content))
        return "250 OK"

    @property
    def subjects(self):
        return [message["Subject"] for message in self]


@contextlib.contextmanager
def mail_server(address):
    controller = Controller(Mailbox(), hostname=address, port=25, server_hostname="relay.example", ready_timeout=60)
    controller.start()
    try:
        yield controller.handler
    finally:
        controller.stop()
