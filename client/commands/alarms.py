"""The alarms and failed services of the nodes, each with the site that it is about. Pure."""

import dataclasses
import re
from collections.abc import Collection, Iterator
from typing import Any

FAILED = ("failed", "backoff")


@dataclasses.dataclass(frozen=True)
class Alarm:
    kind: str  # as in src/worker/alarms.h
    site: str  # "": none
    text: str

    @property
    def word(self) -> str:
        return self.kind.partition("/")[0]


def is_item(item: Any) -> bool:
    return isinstance(item, dict) and all(isinstance(item.get(key), str) for key in ("kind", "site", "text"))


def of_service(service: dict[str, Any], sites: Collection[str]) -> Iterator[Alarm]:
    """A program that is no worker has one text for all. Each site in it gets its own part."""
    items = service.get("alarms")
    if isinstance(items, list) and items and all(map(is_item, items)):
        yield from (Alarm(item["kind"], item["site"] if item["site"] in sites else "", item["text"]) for item in items)
        return
    if not service["alarm"]:
        return
    kind, text = found.groups() if (found := re.fullmatch(r"([a-z-]+): (.*)", service["alarm"], re.DOTALL)) else ("alarm", service["alarm"])
    parts: dict[str, list[str]] = {}
    for part in text.split("; "):
        for word in dict.fromkeys(re.findall(r"[a-z0-9.-]+", part)):
            if word in sites:
                parts.setdefault(word, []).append(part)
    if len(parts) <= 1:
        yield Alarm(kind, next(iter(parts), ""), text)
    else:
        yield from (Alarm(kind, site, "; ".join(own)) for site, own in parts.items())


def by_site(statuses: dict[str, Any], sites: Collection[str]) -> dict[str, list[dict[str, Any]]]:
    """From each node's `status`. What several nodes say is there once."""
    nodes: dict[Alarm, list[str]] = {}
    for node, status in statuses.items():
        for service in status["services"]:
            found = list(of_service(service, sites))
            if service["state"] in FAILED and (site := service["name"].partition("@")[2]) in sites:
                found.append(Alarm("service", site, f"{service['name']} has failed: {service['why']}"))
            for alarm in found:
                nodes.setdefault(alarm, []).append(node)
    problems: dict[str, list[dict[str, Any]]] = {}
    for alarm, names in nodes.items():
        if alarm.site:
            problems.setdefault(alarm.site, []).append({"kind": alarm.kind, "text": alarm.text, "nodes": list(dict.fromkeys(names))})
    return problems
