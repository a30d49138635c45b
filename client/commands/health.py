"""What the nodes' responses say about the cluster. Pure."""

import dataclasses
import shlex
from collections.abc import Iterator
from typing import Any

# The index is the exit code, as in the Monitoring Plugins guidelines.
LEVELS = ("ok", "warning", "critical", "unknown")
OK, WARNING, CRITICAL, UNKNOWN = LEVELS

# The fields that are used of each command's JSON. A node that responds otherwise counts as unreachable.
SHAPES: dict[str, Any] = {
    "status": {"services": [{"name": str, "state": str, "why": str, "alarm": str}]},
    "version": {"version": str},
    "members": [{"name": str, "role": str, "address": str, "state": str, "ready": bool, "tags": str, "alarm": str, "stale": bool}],
    "lease": [{"name": str, "address": str, "holder": str, "prefer": str, "why": str}],
    "fence": {"peer": str, "text": str, "may_write": bool, "connected": bool, "linked": bool, "up_to_date": bool, "progress": str},
    "site list": {"sites": [{"site": str}], "disk_bytes": int, "free_bytes": int},
}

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
    for service in response["status"]["services"] if response else ():
        if service["alarm"]:
            yield Problem(WARNING, f"{name}: {service['alarm']}", on(name, "why"))
        if service["state"] in ("failed", "backoff"):
            yield Problem(WARNING, f"{name}: {service['name']} has failed: {service['why']}", on(name, "log", service["name"]))


def cluster_problems(view: Row) -> Iterator[Problem]:
    if any(member["stale"] for member in view["members"]):
        yield Problem(WARNING, "the list of nodes is out of date, because gossip does not run", "why")
    for lease in view["lease"]:
        if not lease["holder"]:
            yield Problem(CRITICAL, f"no node holds the address {lease['name']}: {lease['why']}", "why")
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
            report["lacks"] = listed["lacks"] if fits(listed.get("lacks"), [str]) else []  # an older node sends none
    problems.sort(key=lambda problem: -LEVELS.index(problem.level))
    return {"state": problems[0].level if problems else OK, "problems": [dataclasses.asdict(problem) for problem in problems], **report}
