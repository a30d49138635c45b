"""What the nodes' responses say about the cluster. Pure."""

import dataclasses
import shlex
from collections.abc import Iterator
from typing import Any

from commands import alarms

# The index is the exit code, as in the Monitoring Plugins guidelines.
LEVELS = ("ok", "warning", "critical", "unknown")
OK, WARNING, CRITICAL, UNKNOWN = LEVELS

# The fields that are used of each command's JSON. A node that responds otherwise counts as unreachable.
SHAPES: dict[str, Any] = {
    "status": {"services": [{"name": str, "state": str, "wanted": bool, "why": str, "alarm": str}]},
    "version": {"version": str},
    "members": [{"name": str, "role": str, "address": str, "state": str, "ready": bool, "tags": str, "alarm": str, "stale": bool}],
    "lease": [{"name": str, "address": str, "holder": str, "prefer": str, "why": str}],
    "fence": {"peer": str, "text": str, "may_write": bool, "connected": bool, "linked": bool, "up_to_date": bool, "progress": str},
    "site list": {"sites": [{"site": str}], "disk_bytes": int, "free_bytes": int},
}

# On a node that holds a service address, these stop the sites. services/operation/monitor/problems.c has the same for the status page.
VITAL_SERVICES = ("address", "database", "lighttpd", "mariadb", "nfsd", "nginx", "ocfs2", "serve", "web")
VITAL_ALARMS = ("full", "read-only", "recovery", "stuck", "database/down", "database/disk-full")
# What the lack of a key costs. It is a problem until the key is set, or is `none`.
ESSENTIAL = {"backup": "there are no backups", "notify": "nobody is told of problems", "mail-relay": "the sites cannot send mail"}
SITES_APART = 3  # the same alarm of more sites is one problem

Responses = dict[str, dict[str, Any]]  # by node, then by command
Row = dict[str, Any]


@dataclasses.dataclass(frozen=True)
class Problem:
    level: str
    text: str
    command: str = ""  # what follows `supervisor -H CLUSTER`


def fits(value: Any, shape: Any) -> bool:
    if isinstance(shape, dict):
        return isinstance(value, dict) and all(fits(value.get(key), inner) for key, inner in shape.items())
    if isinstance(shape, list):
        return isinstance(value, list) and all(fits(item, shape[0]) for item in value)
    return isinstance(value, shape)


def on(node: str, *words: str) -> str:
    return shlex.join(["--node", node, *words])


def best_view(responses: Responses) -> Row:
    """That of a data node which sees the most others. Web and php nodes count only if no data node responds."""
    views = [response for response in responses.values() if "members" in response]
    return max(views, key=lambda view: ("fence" in view, sum(m["state"] == "alive" and not m["stale"] for m in view["members"])))


def state_of(member: Row) -> str:
    if member["state"] != "alive":
        return member["state"]
    if any(tag.partition("=")[0] == "drain" for tag in member["tags"].split()):
        return "drained"
    return "ready" if member["ready"] else "not ready"


def node_problems(member: Row, response: Row | None, error: str | None) -> Iterator[Problem]:
    name, state = member["name"], state_of(member)
    if state == "drained":
        yield Problem(WARNING, f"{name} is drained", shlex.join(["undrain", name]))
    elif state == "not ready":
        yield Problem(WARNING, f"{name} is not ready", on(name, "why"))
    elif state != "ready" and response:
        yield Problem(WARNING, f"{name} runs, but the other nodes do not hear it: check the network", on(name, "members"))
    elif state != "ready":
        yield Problem(WARNING, f"{name} is down ({state}): start its machine, or read its console")
    if not response and member["state"] == "alive":
        if error:
            yield Problem(WARNING, error)
        elif member["role"] != "host":
            yield Problem(WARNING, f"this client does not know {name}: run `supervisor cluster connect` again")
        if member["alarm"]:
            yield Problem(WARNING, f"{name} has an alarm: {member['alarm']}", on(name, "why"))


def is_vital(alarm: alarms.Alarm) -> bool:
    return not alarm.site and alarm.kind in VITAL_ALARMS


def is_missing(service: Row, held: list[str]) -> bool:
    name, _, instance = service["name"].partition("@")
    return (name in VITAL_SERVICES and bool(held) and instance in ("", *held) and service["wanted"]
            and service["state"] not in ("ready", "reloading"))


def service_problems(responses: Responses, view: Row, sites: set[str]) -> Iterator[Problem]:
    of_sites: dict[str, list[tuple[str, Problem]]] = {}  # by kind
    for node, response in responses.items():
        held = [lease["name"] for lease in view["lease"] if lease["holder"] == node]
        missing = [service for service in response["status"]["services"] if is_missing(service, held)]
        # The others wait for the one that has failed.
        for service in sorted(missing, key=lambda service: service["state"] not in alarms.FAILED)[:1]:
            if service["state"] not in alarms.FAILED:
                yield Problem(CRITICAL, f"{node} does not serve its address: {service['name']} is {service['state']}", on(node, "why"))
        for service in response["status"]["services"]:
            found = [(alarm.kind, alarm.site,
                      Problem(CRITICAL if held and is_vital(alarm) else WARNING, f"{node}: {alarm.word}: {alarm.text}", on(node, "why")))
                     for alarm in alarms.of_service(service, sites)]
            if service["state"] in alarms.FAILED:
                name, _, instance = service["name"].partition("@")
                found.append((f"{name}@", instance if instance in sites and service not in missing else "",
                              Problem(CRITICAL if service in missing else WARNING, f"{node}: {service['name']} has failed: {service['why']}",
                                      on(node, "log", service["name"]))))
            for kind, site, problem in found:
                if site:
                    of_sites.setdefault(kind, []).append((site, problem))
                else:
                    yield problem
    for kind, members in of_sites.items():
        count = len({site for site, _ in members})
        level = CRITICAL if kind == "errors" and 2 * count > len(sites) else max((one.level for _, one in members), key=LEVELS.index)
        if count > SITES_APART:
            yield Problem(level, f"{count} sites have the same problem, such as {members[0][1].text}", "site list --problems")
        else:
            yield from (dataclasses.replace(problem, level=level) for _, problem in members)


def cut_off(responses: Responses, view: Row) -> Iterator[Problem]:
    """Gossip does not use the tunnel, so a holder can look well and be out of its clients' reach."""
    for holder in dict.fromkeys(lease["holder"] for lease in view["lease"] if lease["holder"]):
        for role in ("php", "web"):
            nodes = [responses[member["name"]] for member in view["members"] if member["role"] == role and member["name"] in responses]
            if nodes and all(any(f"no packets reach {holder}." in service["alarm"] for service in node["status"]["services"]) for node in nodes):
                yield Problem(CRITICAL, f"no {role} node reaches {holder}, which holds an address", on(holder, "why"))


def cluster_problems(view: Row) -> Iterator[Problem]:
    if any(member["stale"] for member in view["members"]):
        yield Problem(WARNING, "the list of nodes is out of date, because gossip does not run", "why")
    for lease in view["lease"]:
        if not lease["holder"]:
            yield Problem(CRITICAL, f"no node holds the address {lease['name']}: {lease['why']}", "why")
        elif any(member["name"] == lease["holder"] and member["state"] in ("dead", "left") for member in view["members"]):
            yield Problem(CRITICAL, f"{lease['holder']} is down, and no other node has the address {lease['name']} yet", "why")
    for role in ("data", "php", "web"):
        states = [state_of(member) for member in view["members"] if member["role"] == role]
        if states and "ready" not in states:
            yield Problem(CRITICAL, f"no {role} node is ready", "why")


def replication(responses: Responses) -> tuple[str, Problem | None]:
    fences = {name: response["fence"] for name, response in responses.items() if "fence" in response}
    if not fences:
        return "unknown", None
    name, fence = max(fences.items(), key=lambda item: (item[1]["may_write"], item[1]["up_to_date"]))
    if not fence["peer"]:
        return "none: there is one data node", None
    if not fence["may_write"]:
        return "stopped", Problem(CRITICAL, f"{name} may not write: {fence['text']}", on(name, "why"))
    if fence["linked"] and fence["up_to_date"]:
        return "both disks are up to date", None
    text = fence["progress"] or ("connected, but one disk is behind" if fence["connected"] else "not connected")
    return text, Problem(WARNING, "only one disk is up to date", on(name, "fence"))


def setup_problems(lacks: list[str]) -> Iterator[Problem]:
    for key, text in ESSENTIAL.items():
        if any(f"(key {key})" in lack for lack in lacks):
            yield Problem(WARNING, f"{text}: add `{key}` to the cluster file, or decline with `{key} = none`", f"help {key}")


def judge(responses: Responses, errors: dict[str, str]) -> Row:
    """The JSON of `status --cluster`. `errors`: why a node has not responded."""
    report: Row = {"nodes": [], "addresses": [], "replication": "unknown", "disk_bytes": 0, "free_bytes": 0, "sites": [], "lacks": []}
    problems = [Problem(UNKNOWN, error) for error in errors.values()]
    if responses:
        view = best_view(responses)
        report["replication"], storage = replication(responses)
        problems = [*cluster_problems(view), *([storage] if storage else [])]
        for member in view["members"]:
            response = responses.get(member["name"])
            problems += node_problems(member, response, errors.get(member["name"]))
            report["nodes"].append({key: member[key] for key in ("name", "role", "address")}
                                   | {"state": state_of(member), "version": response["version"]["version"] if response else ""})
        report["addresses"] = [{key: lease[key] for key in ("name", "address", "holder", "prefer")} for lease in view["lease"]]
        for listed in sorted((one["site list"] for one in responses.values() if "site list" in one), key=lambda one: one["disk_bytes"])[-1:]:
            report.update(sites=[site["site"] for site in listed["sites"]], disk_bytes=listed["disk_bytes"], free_bytes=listed["free_bytes"])
            report["lacks"] = listed["lacks"] if fits(listed.get("lacks"), [str]) else []
        problems += [*cut_off(responses, view), *service_problems(responses, view, set(report["sites"])), *setup_problems(report["lacks"])]
    problems.sort(key=lambda problem: -LEVELS.index(problem.level))
    return {"state": problems[0].level if problems else OK, "problems": [dataclasses.asdict(problem) for problem in problems], **report}
