"""supervisor -H CLUSTER top: what each site uses now, from the nodes' metrics."""

import collections
import json
import re
import sys

from commands.health import Row
from commands.status import size, table
from connection.clusters import ClientError, Node
from connection.transport import Transport, for_each, printable

SAMPLE = re.compile(r'^supervisor_site_(\w+)\{site="([\w.-]+)"\} (\d{1,20}(?:\.\d+)?)$', re.ASCII | re.MULTILINE)
# Both data nodes may report the same disk, so their values are not added.
OF_ROLE = {"php": ("cpu_percent", "memory_bytes", "busy_workers", "waiting_requests", "file_bytes_per_second"),
           "data": ("database_queries", "database_connections", "database_bytes", "disk_bytes")}
FIELDS = [name for names in OF_ROLE.values() for name in names]


def combine(metrics: list[tuple[str, str]]) -> list[Row]:
    """From each node's role and metrics. The busiest site is first."""
    sites: dict[str, Row] = collections.defaultdict(lambda: dict.fromkeys(FIELDS))
    for role, text in metrics:
        for name, site, value in SAMPLE.findall(text):
            if name in OF_ROLE[role]:
                values = sites[site][name] or 0, round(float(value))
                sites[site][name] = max(values) if role == "data" else sum(values)
    return sorted(({"site": site, **row} for site, row in sorted(sites.items())), key=lambda row: [-(row[name] or 0) for name in FIELDS])


def cell(name: str, value: int) -> str:
    return f"{value >> 10} KiB" if name.endswith("_per_second") else size(value) if name.endswith("_bytes") else str(value)


def render(rows: list[Row]) -> str:
    cells = [{name: "" if value is None else cell(name, value) for name, value in row.items()} for row in rows]
    return "\n".join(table(cells, site="SITE", cpu_percent="CPU%", memory_bytes="MEMORY", busy_workers="BUSY", waiting_requests="WAITING",
                           file_bytes_per_second="DISK/S", database_queries="QUERIES", database_connections="DB-CONN",
                           database_bytes="DATABASE", disk_bytes="FILES")).lstrip()


def run(transport: Transport, as_json: bool) -> int:
    def ask(node: Node) -> tuple[str, str]:
        done = transport.capture(node, ["metrics"])
        if done.returncode != 0:
            raise ClientError(done.stderr)
        return node.role, done.stdout

    nodes, metrics = [node for node in transport.cluster.vms if node.role in OF_ROLE], []
    for future, node in for_each(nodes, ask).items():
        try:
            metrics.append(future.result())
        except ClientError as error:
            print(f"supervisor: without {node.name}: {printable(' '.join(str(error).split()))}", file=sys.stderr)
    rows = combine(metrics)
    print(json.dumps(rows) if as_json else render(rows))
    return int(len(metrics) < len(nodes))
