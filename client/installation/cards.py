"""The `card` lines that give a node the network of the system that its machine runs now. Pure."""

import dataclasses
import ipaddress
import re
from typing import Any

CARDS_MAX, LINES_MAX = 4, 32  # services/node/network/card_line.h
LEARNED = ("kernel", "dhcp", "ra")  # protocols of routes that come again with their address
OWN_RULES = ("local", "main", "default")
Row = dict[str, Any]


@dataclasses.dataclass
class Network:
    """What `ip -json` prints."""
    links: list[Row]
    routes4: list[Row]
    routes6: list[Row]
    rules: list[Row]


def is_ipv6(line: str) -> bool:
    return bool(re.match(r"\S+ (slaac|(route )?\S*:)", line))


def addresses_of(link: Row, family: str) -> list[Row]:
    return [one for one in link["addr_info"] if one["family"] == family and one["scope"] == "global" and not one.get("temporary")]


def prefix(address: Row) -> str:
    return str(ipaddress.ip_interface(f"{address['local']}/{address['prefixlen']:d}"))


def via(route: Row) -> str:
    return f" via {ipaddress.ip_address(route['gateway'])}" if "gateway" in route else ""


def defaults(routes: list[Row]) -> list[Row]:
    """The one in use comes first."""
    return sorted((route for route in routes if route["dst"] == "default" and "dev" in route), key=lambda route: route.get("metric", 0))


def own_routes(link: Row, routes: list[Row], has_dhcp: bool = False) -> list[str]:
    learned = [name for name in LEARNED if name != "dhcp" or has_dhcp]
    return [f"route {ipaddress.ip_network(route['dst'])}{via(route)}" for route in routes if route.get("dev") == link["ifname"]
            and route["dst"] != "default" and route.get("protocol") not in learned and not ipaddress.ip_network(route["dst"]).is_link_local]


def ipv4_lines(link: Row, routes: list[Row], public: str) -> list[str]:
    addresses = sorted(addresses_of(link, "inet"), key=lambda one: (not one.get("dynamic"), one["local"] != public))
    lines = list(dict.fromkeys("dhcp" if one.get("dynamic") else prefix(one) for one in addresses))
    if lines[0] != "dhcp" and defaults(routes)[0]["dev"] == link["ifname"]:
        lines[0] += f" via {ipaddress.IPv4Address(defaults(routes)[0]['gateway'])}"
    return [f"{lines[0]} mtu {link['mtu']:d}", *lines[1:], *own_routes(link, routes, lines[0] == "dhcp")]


def ipv6_lines(link: Row, routes: list[Row]) -> list[str]:
    """Each address is written out, so that it stays whatever way the old system has got it."""
    lines = [prefix(one) for one in addresses_of(link, "inet6")]
    default: Row = next((route for route in defaults(routes)[:1] if route["dev"] == link["ifname"]), {})
    if not lines:
        return []
    if default.get("protocol") == "ra":
        lines.append("slaac")
    else:
        lines[0] += via(default)
    return lines + own_routes(link, routes)


def convert(network: Network, hardware: list[str], public: str, serves_ipv6: bool) -> tuple[list[str], list[str]]:
    """The lines, and what is dropped. `hardware`: the names of the real cards. Raises ValueError or LookupError if there is no usable one."""
    first = defaults(network.routes4)[0]["dev"]
    lines: list[str] = []
    dropped = [f"the default route{via(route)} on {route['dev']}" for route in defaults(network.routes4) if route["dev"] != first]
    dropped += [f"the routing rule for table {rule.get('table')}" for rule in network.rules if rule.get("table") not in OWN_RULES]
    for link in sorted(network.links, key=lambda link: link["ifname"] != first):
        name, mac, kept = link["ifname"], link.get("address", ""), []
        is_card = name in (first, *hardware) and re.fullmatch("[0-9a-f:]{17}", mac) and len({line[:17] for line in lines}) < CARDS_MAX
        if is_card and addresses_of(link, "inet"):
            kept = ipv4_lines(link, network.routes4, public) + ipv6_lines(link, network.routes6) * serves_ipv6
        elif name == first:
            raise ValueError(name)
        room = LINES_MAX - len(lines)
        lines += [f"{mac} {line}" for line in kept[:room]]
        dropped += [f"{line} on {name}" for line in kept[room:]]
        for family in ("inet", "inet6")[bool(kept):2 - (bool(kept) and serves_ipv6)]:
            dropped += [f"{prefix(one)} on {name}" for one in addresses_of(link, family)]
    return lines, dropped
