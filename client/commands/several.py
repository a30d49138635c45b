"""supervisor -H ONE,TWO status, and site list. Each cluster is asked as if alone, and all at once."""

import concurrent.futures
import contextlib
import json
import sys
from collections.abc import Callable, Iterator

from commands import health, status
from commands.health import Row
from connection import clusters, routing
from connection.clusters import ClientError, UsageError
from connection.command import Command
from connection.transport import Transport, for_each, printable

SITE_LIST = {"sites": [{"host": str, "user": int, "address": str, "database": bool}]}


def named(command: Command) -> list[str]:
    """Empty for one cluster. The path of a cluster's folder may have a comma."""
    word = command.cluster or ""
    return list(dict.fromkeys(filter(None, word.split(",")))) if "," in word and "/" not in word else []


@contextlib.contextmanager
def asked(names: list[str], ask: Callable[[Transport], Row]) -> Iterator[dict["concurrent.futures.Future[Row]", Transport]]:
    with contextlib.ExitStack() as stack:
        yield for_each([stack.enter_context(contextlib.closing(Transport(clusters.load(name)))) for name in names], ask)


def show_status(names: list[str], as_json: bool) -> int:
    """The worst comes first: a monitoring system shows the first line."""
    with asked(names, status.gather) as futures:
        reports = sorted((future.result() for future in futures), key=lambda report: -health.LEVELS.index(report["state"]))
    print(json.dumps(reports) if as_json else "\n".join(status.render(report, report["cluster"]) for report in reports).rstrip())
    return health.LEVELS.index(reports[0]["state"])


def ask_sites(transport: Transport) -> Row:
    node = routing.choose(transport, Command(["site", "list"]))
    if not health.fits(listed := transport.query(node, "site", "list"), SITE_LIST):
        raise ClientError(f"{node.name}: this client does not understand its response to `site list`")
    return dict(listed)


def list_sites(names: list[str], as_json: bool) -> int:
    """A cluster that does not respond hides no other."""
    lists: list[Row] = []
    code = 0
    with asked(names, ask_sites) as futures:
        for future, transport in futures.items():
            try:
                lists.append(future.result() | {"cluster": transport.cluster.name, "error": ""})
            except ClientError as error:
                lists.append({"sites": [], "cluster": transport.cluster.name, "error": str(error)})
                for line in printable(str(error)).splitlines():
                    print(f"supervisor: {transport.cluster.name}: {line}", file=sys.stderr)
                code = max(code, error.code)
    rows = [site | {"cluster": listed["cluster"], "user": str(site["user"]), "database": "yes" if site["database"] else "no"}
            for listed in lists for site in listed["sites"]]
    _, *lines = status.table(rows, host="SITE", cluster="CLUSTER", user="USER", address="ADDRESS", database="DATABASE")
    print(json.dumps(lists) if as_json else "\n".join(printable(line.replace("\n", " ")) for line in lines))
    return code


def run(command: Command) -> int:
    words = [word for word in command.words if word != "--json"]
    if command.node or words not in (["status"], ["site", "list"]):
        raise UsageError("found several clusters, which only `status` and `site list` take, with no option but --json")
    return (show_status if command.verb == "status" else list_sites)(named(command), command.has("--json"))
