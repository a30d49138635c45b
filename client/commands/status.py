"""supervisor status --cluster"""

import contextlib
import json
import shlex
from collections.abc import Callable, Iterator
from typing import Any

from commands import health
from commands.health import Row
from connection.clusters import ClientError, Node
from connection.transport import Transport, for_each, printable

SITES_SHOWN = 4
PROBLEMS_SHOWN = 10
OWN_STATE = ["status", "version"]
VIEW = ["members", "lease"]  # of the cluster


def ask(transport: Transport, node: Node, commands: list[str]) -> Row:
    def query(command: str) -> Any:
        response = transport.query(node, *command.split())
        if not health.fits(response, health.SHAPES[command]):
            raise ClientError(f"{node.name}: this client does not understand its response to `{command}`")
        return response

    transport.connect(node)
    return {command: future.result() for future, command in for_each(commands, query).items()}


def ask_node(transport: Transport, node: Node) -> Row:
    if node.role != "data":
        return ask(transport, node, OWN_STATE)
    responses = ask(transport, node, [*OWN_STATE, *VIEW, "fence"])
    if responses["fence"]["may_write"] or not responses["fence"]["peer"]:  # otherwise the filesystem blocks
        with contextlib.suppress(ClientError):
            responses |= ask(transport, node, ["site list"])
    return responses


def ask_all(transport: Transport) -> tuple[health.Responses, dict[str, str]]:
    """Each command costs a node three processes. So web and php nodes are asked for their view only if no data node responds."""
    errors: dict[str, str] = {}

    def collect(nodes: list[Node], request: Callable[[Node], Row]) -> dict[Node, Row]:
        responses = {}
        for future, node in for_each(nodes, request).items():
            try:
                responses[node] = future.result()
            except ClientError as error:
                errors[node.name] = str(error)
        return responses

    rows = collect(transport.cluster.vms, lambda node: ask_node(transport, node))
    if not any(node.role == "data" for node in rows):
        rows = {node: rows[node] | view for node, view in collect(list(rows), lambda node: ask(transport, node, VIEW)).items()}
    if rows and not any("site list" in row for row in rows.values()):
        with contextlib.suppress(ClientError, StopIteration):
            node = next(node for node in rows if node.role != "data")
            rows[node] |= ask(transport, node, ["site list"])
    return {node.name: row for node, row in rows.items()}, errors


def gather(transport: Transport) -> Row:
    return {"cluster": transport.cluster.name, **health.judge(*ask_all(transport))}


def table(rows: list[Row], **headings: str) -> Iterator[str]:
    cells = [list(headings.values()), *([row[key] or "-" for key in headings] for row in rows)]
    widths = [max(map(len, column)) for column in zip(*cells)]
    yield ""
    for line in cells:
        yield "  ".join(map(str.ljust, line, widths)).rstrip()


def size(count: int) -> str:
    return f"{count / (1 << 30):.1f} GiB" if count >> 30 else f"{count >> 20} MiB"


def lines(report: Row, name: str) -> Iterator[str]:
    """A monitoring system shows the first one."""
    problems, sites = report["problems"], report["sites"]
    yield f"{report['cluster']}: {report['state'].upper()}" + (f": {problems[0]['text']}" if problems else "")
    if report["nodes"]:
        yield from table(report["nodes"], name="NODE", role="ROLE", address="ADDRESS", state="STATE", version="VERSION")
        yield from table(report["addresses"], name="SERVICE", address="ADDRESS", holder="HOLDER", prefer="PREFERS")
        yield ""
        yield f"replication  {report['replication']}"
    if report["disk_bytes"]:
        yield f"disk         {size(report['free_bytes'])} of {size(report['disk_bytes'])} free"
    if sites:
        yield f"sites        {len(sites)}: {' '.join(sites[:SITES_SHOWN])}{' …' if sites[SITES_SHOWN:] else ''}"
    if report["lacks"]:
        yield f"still lacks  {', '.join(report['lacks'])}"
    if problems:
        yield ""
    for problem in problems[:PROBLEMS_SHOWN]:
        yield f"{problem['level'].upper()}: {problem['text']}"
        if problem["command"]:
            yield f"    supervisor -H {shlex.quote(name)} {problem['command']}"
    if problems[PROBLEMS_SHOWN:]:
        yield f"--json lists {len(problems) - PROBLEMS_SHOWN} more problems"


def render(report: Row, name: str) -> str:
    """`name`: the cluster, as the user has named it. A node's text cannot start a line, where it could pass for our advice."""
    return "".join(printable(line.replace("\n", " ")) + "\n" for line in lines(report, name))


def run(transport: Transport, name: str, as_json: bool) -> int:
    report = gather(transport)
    print(json.dumps(report) if as_json else render(report, name).rstrip())
    return health.LEVELS.index(report["state"])
