"""supervisor -H CLUSTER site show SITE, and site list --problems.

They use only verbs that read what the nodes have anyway, so no site wakes. A part that no node gives is null, and `missing` says why.
"""

import collections
import json
import re
import sys
from collections.abc import Callable, Sequence
from typing import Any

from commands import alarms, all_nodes, health, site_text, status, top
from commands.health import Row
from connection.clusters import ClientError, Node, UsageError, ascii_name
from connection.command import Command
from connection.transport import Transport, Unreachable, for_each, printable

REQUESTS = 1000
LINES_SHOWN = 5
NAMES_SEARCHED = 30
LOGS = ("php-cgi", "apache", "cron")
LOG_LINE = {"time": str, "text": str}
REQUEST = re.compile(r'\S+ \S+ \S+ \[[^]]*\] "(?:[^"\\]|\\.)*" (\d{3}) ')

# The fields that are used of each part. A row of a list is the site's if its `site` is.
PARTS: dict[str, Any] = {
    "certificate": {"site": str, "kind": str, "until": str},
    "mail": {"site": str, "state": str, "waiting": int, "oldest_s": int, "refused": int, "sent": int, "limit": int, "response": str,
             "responded": str},
    "backup": {"site": str, "last_good": str, "last_proved": str, "note": str, "proof_note": str},
    "tasks": {"task": str, "start": str, "running": bool, "result": str, "failures": int},
}
# A key of the site, with the metrics of its use and of its limit.
LIMITS = {"quota": ("disk_bytes", "quota_bytes"), "database-size": ("database_bytes", "database_limit_bytes"),
          "database-connections": ("database_connections", "database_connections_limit"), "workers": ("busy_workers", "workers_limit"),
          "total-memory": ("memory_bytes", "memory_limit_bytes"), "cpu": ("cpu_percent", "cpu_limit_percent"),
          "processes": ("processes", "processes_limit"), "open-files": ("open_files", "open_files_limit"), "sockets": ("sockets", "sockets_limit")}


class Inquiry:
    """What the nodes say about the cluster, and then about one site."""

    def __init__(self, transport: Transport) -> None:
        self.transport = transport
        self.responses, errors = status.ask_all(transport)
        self.missing = list(errors.values())
        self.health = health.judge(self.responses, errors)
        listed = [response["site list"]["sites"] for response in self.responses.values() if "site list" in response]
        if not listed:
            raise Unreachable("\n".join(self.missing) or "no node lists the sites")
        self.sites: dict[str, Row] = {site["site"]: site for site in listed[0]}
        self.problems = alarms.by_site({name: response["status"] for name, response in self.responses.items()}, self.sites)

    def find(self, typed: str) -> Row:
        name = ascii_name(typed)
        for spelling in (typed, name, name.removeprefix("www.")):
            for site in self.sites.values():
                if spelling in (site["site"], site.get("host")):
                    return site
        raise ClientError(f'found "{typed}", expected a site that `site list` shows')

    def nodes(self, role: str) -> list[Node]:
        return [node for node in self.transport.cluster.vms if node.role == role and node.name in self.responses]

    def services(self, node: Node) -> dict[str, Row]:
        return {service["name"]: service for service in self.responses[node.name]["status"]["services"]}

    def part(self, name: str, nodes: Sequence[Node], words: Sequence[str]) -> list[Row] | None:
        """The first response that fits."""
        reason = "no data node can read the sites' files"
        for node in nodes:
            try:
                rows = self.transport.query(node, *words)
                if health.fits(rows, [PARTS[name]]):
                    return list(rows)
                reason = f"this client does not understand {node.name}"
            except ClientError as error:
                if 'found no key "backup"' in (reason := str(error).splitlines()[0]):
                    return None
        self.missing.append(f"{name}: {reason}")
        return None

    def log(self, node: Node, service: str, *options: str) -> list[Row]:
        """A service that has never run on the node has no log."""
        try:
            output = self.transport.capture(node, ["log", service, *options, "--json"]).stdout
        except ClientError as error:
            self.missing.append(str(error))
            return []
        lines = (line for line in map(all_nodes.parse_json, output.split("\n")) if health.fits(line, LOG_LINE))
        return [{"time": line["time"], "node": node.name, "service": service, "text": line["text"]} for line in lines]

    def metrics(self, node: Node, site: str) -> dict[str, int]:
        try:
            text = self.transport.capture(node, ["metrics"]).stdout
        except ClientError as error:
            self.missing.append(str(error))
            return {}
        return {name: round(float(value)) for name, of, value in top.SAMPLE.findall(text) if of == site}


def on_each(nodes: Sequence[Node], function: Callable[[Node], list[Row]]) -> list[Row]:
    return [row for future in for_each(nodes, function) for row in future.result()]


def stored_parts(inquiry: Inquiry, site: str) -> Row:
    """A data node that has not listed the sites may not write, and its filesystem blocks."""
    nodes = [node for node in inquiry.nodes("data") if "site list" in inquiry.responses[node.name]]
    active = [node for node in nodes if inquiry.services(node).get("backup", {}).get("why", "").startswith("active")]
    commands = {"certificate": ["certificate", "show", site], "mail": ["mail", "list", site], "backup": ["backup", "list"], "tasks": ["tasks", site]}
    if any("(key backup)" in lack for lack in inquiry.health["lacks"]):
        del commands["backup"]
    futures = for_each(list(commands), lambda name: inquiry.part(name, active or nodes if name == "backup" else nodes, commands[name]))
    rows = {name: future.result() for future, name in futures.items()}
    return {**{name: next((row for row in rows.get(name) or () if row["site"] == site), None) for name in ("certificate", "mail", "backup")},
            "tasks": rows["tasks"]}


def places(inquiry: Inquiry, site: Row) -> Row:
    holders = {address["name"]: address["holder"] for address in inquiry.health["addresses"]}
    database = next((name.partition("@")[2] for node in inquiry.nodes("data") for name in inquiry.services(node)
                     if name.startswith("mariadb@")), None)
    php = [{"node": node.name, "state": service["state"]} for node in inquiry.nodes("php")
           if (service := inquiry.services(node).get(f"php-cgi@{site['site']}"))]
    all_known = all(node.name in inquiry.responses for node in inquiry.transport.cluster.vms if node.role == "php")
    return {"php": php, "rests": not php and all_known and not site.get("suspended"), "files": holders.get(site.get("address")) or None,
            "database": holders.get(database) or None if site.get("database") else None}


def limits(inquiry: Inquiry, site: str, awake: list[str]) -> list[Row]:
    """Of a limit that each node has, the highest use."""
    nodes = [*inquiry.nodes("data"), *(node for node in inquiry.nodes("php") if node.name in awake)]
    samples = on_each(nodes, lambda node: [inquiry.metrics(node, site)])
    rows = []
    for key, (use, limit) in LIMITS.items():
        if known := [sample for sample in samples if sample.get(use) or use in sample and sample.get(limit)]:
            highest = max(known, key=lambda sample: sample[use])
            rows.append({"key": key, "unit": use.rpartition("_")[2] if use.endswith(("_bytes", "_percent")) else "count",
                         "used": highest[use], "limit": highest.get(limit)})
    return rows


def requests(inquiry: Inquiry, site: Row, certificate: Row | None) -> Row | None:
    """From the web nodes' own logs. One of them is for many sites, and has the host name in its second field."""
    hosts = (certificate or {}).get("hosts")
    host = str(site.get("host", site["site"]))
    names = [one["name"] for one in hosts] if hosts and health.fits(hosts, [{"name": str}]) else [host, f"www.{host}"]
    pattern = "|".join(name.replace(".", "[.]").replace("*", "[^ ]+") for name in names[:NAMES_SEARCHED])

    def read(node: Node) -> list[Row]:
        options = ("--since=1h", f"--lines={REQUESTS}")
        if (own := f"access-log@{site['site']}") in inquiry.services(node):
            return inquiry.log(node, own, *options)
        return inquiry.log(node, "access-logs", *options, f"--grep=^[^ ]+ ({pattern})(:[0-9]+)? ")

    if not inquiry.nodes("web"):
        return None
    lines = [{**line, "status": found[1]} for line in sorted(on_each(inquiry.nodes("web"), read), key=lambda line: line["time"])
             if (found := REQUEST.match(line["text"]))]
    return {"since": lines[0]["time"] if lines else None, "statuses": dict(sorted(collections.Counter(line["status"] for line in lines).items())),
            "errors": [line for line in lines if line["status"] >= "500"][-LINES_SHOWN:]}


def logs(inquiry: Inquiry, site: str) -> list[Row]:
    def read(node: Node) -> list[Row]:
        futures = for_each(LOGS, lambda name: inquiry.log(node, f"{name}@{site}", "--since=1d", f"--lines={LINES_SHOWN}"))
        return [line for future in futures for line in future.result()]

    lines = sorted(on_each(inquiry.nodes("php"), read), key=lambda line: line["time"])
    return [line for name in LOGS for line in [one for one in lines if one["service"] == f"{name}@{site}"][-LINES_SHOWN:]]


def describe(inquiry: Inquiry, site: Row) -> Row:
    name = site["site"]
    parts, runs = stored_parts(inquiry, name), places(inquiry, site)
    jobs: dict[str, Callable[[], Any]] = {"requests": lambda: requests(inquiry, site, parts["certificate"]), "log": lambda: logs(inquiry, name),
                                          "limits": lambda: limits(inquiry, name, [one["node"] for one in runs["php"]])}
    parts |= {key: future.result() for future, key in for_each(list(jobs), lambda key: jobs[key]()).items()}
    return {"site": name, "host": site.get("host", name), "suspended": site.get("suspended"), "arriving": bool(site.get("arriving")),
            "runs": runs, **parts,
            "problems": inquiry.problems.get(name, []),
            "cluster_problems": [problem["text"] for problem in inquiry.health["problems"] if problem["level"] == health.CRITICAL],
            "missing": sorted(set(inquiry.missing))}


def show(transport: Transport, command: Command) -> int:
    if len(command.arguments) != 2:
        raise UsageError("expected `site show SITE`")
    inquiry = Inquiry(transport)
    report = describe(inquiry, inquiry.find(command.arguments[1]))
    print(json.dumps(report) if command.has("--json") else site_text.plain(site_text.lines(report)))
    return 0


def list_problems(transport: Transport, as_json: bool) -> int:
    """Without a node the list may lack problems, so that is an error."""
    inquiry = Inquiry(transport)
    rows = [{"site": site, **problem} for site in inquiry.sites for problem in inquiry.problems.get(site, ())]
    outages = [problem["text"] for problem in inquiry.health["problems"] if problem["level"] == health.CRITICAL]
    for message in inquiry.missing:
        print(f"supervisor: without {printable(' '.join(message.split()))}", file=sys.stderr)
    print(json.dumps({"problems": rows, "cluster_problems": outages, "missing": inquiry.missing}) if as_json
          else site_text.plain(site_text.problem_table(rows, outages)))
    return int(bool(inquiry.missing))
