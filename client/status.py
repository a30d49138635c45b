"""supervisor status --cluster"""

import contextlib
import json
import shlex
from collections.abc import Iterator

import health
from clusters import ClientError, Node
from health import Row
from transport import Transport, for_each, printable

SITES_SHOWN = 4
PROBLEMS_SHOWN = 10


def ask_node(transport: Transport, node: Node) -> Row:
    responses = {}

    def ask(command: str) -> None:
        response = transport.query(node, *command.split())
        if not health.fits(response, health.SHAPES[command]):
            raise ClientError(f"{node.name}: this client does not understand its response to `{command}`")
        responses[command] = response

    transport.connect(node)
    for future in for_each(["status", "version", "members", "lease", *["fence"] * (node.role == "data")], ask):
        future.result()
    if node.role == "data" and (responses["fence"]["may_write"] or not responses["fence"]["peer"]):  # otherwise the filesystem blocks
        with contextlib.suppress(ClientError):
            ask("site list")
    return responses


def gather(transport: Transport) -> Row:
    responses, errors = {}, {}
    for future, node in for_each(transport.cluster.vms, lambda node: ask_node(transport, node)).items():
        try:
            responses[node.name] = future.result()
        except ClientError as error:
            errors[node.name] = str(error)
    return {"cluster": transport.cluster.name, **health.judge(responses, errors)}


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
