"""supervisor support: one archive of all nodes' state and logs. It uses only commands of the role `read`, which print no secret."""

import io
import os
import re
import tarfile
import time

from commands import health, status
from connection import document
from connection.clusters import ClientError, Node
from connection.transport import Transport, for_each

COMMANDS = ("version", "status", "why", "members --stats", "lease", "timers", "config")
DATA_COMMANDS = ("fence", "quota", "certificate")
LOG_LINES = 1000
KERNEL_LINES = 20000  # all: the boot or a few call traces would fill LOG_LINES
SERVICE = re.compile(r"[a-z0-9][\w.@:-]{0,63}", re.ASCII)  # it becomes a file name
# Sites, clients and operators decide what these print: PHP errors, URLs with tokens, SQL, command lines.
PRIVATE_LOGS = ("php-cgi", "cron", "command", "warm-up", "keep-warm", "access-log", "access-logs", "lighttpd", "nginx",
                "page-cache", "spool", "transfer", "ssh", "mail", "mariadb", "operator", "agent", "backup", "runaways")
# Other keys of the cluster file can hold free text, such as a password in `php` or a token in `cron`.
PLAIN_KEYS = """cluster voters operators gateway nameserver timeserver trusted-proxy balance database lease strict-reads drbd-timeout nfs-lease
    nfs-grace gossip-port ssh-port operator-port php-version role address address6 key disk cache prefer failback hold user names root rewrite
    https hsts requests upload workers memory total-memory cpu processes port database-size database-connections database-cpus database-memory
    database-time mail quota nfs network tunnel-port health-port endpoint card tunnel-key host hetzner-floating-ip
    suspended short-name dashboard backup-keep backup-hour metrics-from metrics-port idle-stop ports front-proxy page-cache
    page-cache-size client-requests client-connections proxy-protocol-from backup-every""".split()


def redact(cluster_file: str) -> str:
    try:
        sections = document.read(cluster_file).sections
    except ClientError:  # its message quotes the file
        return "(omitted: it has wrong lines)\n"
    return "".join(f"\n[{section.kind} {section.name}]\n" * bool(section.kind)
                   + "".join(f"{key.name} = {key.written if key.name in PLAIN_KEYS else '(omitted)'}\n" for key in section.keys)
                   for section in sections)


def collect(transport: Transport, node: Node) -> dict[str, str]:
    """Files by name. What was collected before an error is kept."""
    files = {}
    try:
        for command in COMMANDS:
            done = transport.capture(node, command.split())
            files[f"{command.split()[0]}.txt"] = redact(done.stdout) if command == "config" else done.stdout + done.stderr
        listed = transport.query(node, "status")
        for name in [service["name"] for service in listed["services"]] if health.fits(listed, health.SHAPES["status"]) else ():
            if SERVICE.fullmatch(name) and name.partition("@")[0] not in PRIVATE_LOGS:
                if log := transport.capture(node, ["log", name, f"--lines={KERNEL_LINES if name == 'kernel' else LOG_LINES}"]).stdout:
                    files[f"log/{name}.log"] = log
        for command in DATA_COMMANDS if node.role == "data" else ():  # last, because they can wait for the storage
            done = transport.capture(node, [command])
            files[f"{command}.txt"] = done.stdout + done.stderr
    except ClientError as error:
        files["error.txt"] = f"{error}\n"
    return files


def write_archive(path: str, top: str, files: dict[str, str]) -> None:
    with open(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "wb") as file, tarfile.open(fileobj=file, mode="w:gz") as archive:
        for name, text in files.items():
            data, info = text.encode(), tarfile.TarInfo(f"{top}/{name}")
            info.size, info.mtime = len(data), int(time.time())
            archive.addfile(info, io.BytesIO(data))


def run(transport: Transport, path: str | None) -> str:
    """Returns a message for the user."""
    cluster = transport.cluster
    top = f"support-{cluster.name}-{time.strftime('%Y%m%d-%H%M%S', time.gmtime())}"
    path = path or f"{top}.tar.gz"
    if os.path.lexists(path):
        raise ClientError(f"{path} exists already")
    report = status.gather(transport)
    if report["state"] == health.UNKNOWN:
        raise ClientError("\n".join(problem["text"] for problem in report["problems"]))
    files = {"status.txt": status.render(report, cluster.name)}
    for future, node in for_each(cluster.vms, lambda node: collect(transport, node)).items():
        files.update({f"{node.name}/{name}": text for name, text in future.result().items()})
    write_archive(path, top, files)
    incomplete = [node.name for node in cluster.vms if f"{node.name}/error.txt" in files]
    return f"wrote {path}" + (f"; incomplete for {' '.join(incomplete)}" if incomplete else "")
