"""What site.py has found, for people. Pure."""

import time
from collections.abc import Callable, Iterable, Iterator
from typing import Any

from commands import health, status
from commands.health import Row
from connection.transport import printable

LINE_MAX = 400
HOSTS = [{"name": str, "covered": bool, "leads": str, "reason": str}]
NEXT = {"at": int, "text": str, "problem": str}


def plain(lines: Iterable[str]) -> str:
    """A site's text cannot start a line, where it could pass for ours."""
    return "\n".join(printable(line.replace("\n", " ")) for line in lines).strip("\n")


def minute(stamp: str) -> str:
    return stamp[:16].replace("T", " ")


def runs(report: Row) -> Iterator[str]:
    places = report["runs"]
    php = ", ".join(f"{one['node']} ({one['state']})" for one in places["php"])
    yield f"PHP on {php}" if php else "it rests until its next page" if places["rests"] else "PHP on no node that responds"
    yield f"files on {places['files'] or 'no node'}" + (f", database on {places['database']}" if places["database"] else "")


def requests(part: Row) -> Iterator[str]:
    counts = ", ".join(f"{count} × {code}" for code, count in part["statuses"].items())
    yield f"{counts} since {minute(part['since'])}" if counts else "none in the web nodes' logs of the last hour"
    yield from (line["text"][:LINE_MAX] for line in part["errors"])


def names(hosts: list[Row]) -> Iterator[str]:
    wrong = [host for host in hosts if host["leads"] == "elsewhere" or not host["covered"]]
    for host in wrong:
        faults = [f"does not lead here ({host['reason']})"] * (host["leads"] == "elsewhere") + ["has no trusted certificate"] * (not host["covered"])
        yield f"{host['name']} {', and '.join(faults)}"
    if good := [host["name"] for host in hosts if host not in wrong]:
        yield " ".join(good)[:LINE_MAX]


def certificate(part: Row) -> Iterator[str]:
    yield part["kind"] + (f", until {part['until']}" if part["until"] else "")
    if health.fits(step := part.get("next"), NEXT) and step:
        when = time.strftime(" (%Y-%m-%d %H:%M)", time.gmtime(step["at"])) if 0 < step["at"] < 1 << 32 else ""
        yield f"next: {step['text']}{when}"
        yield from filter(None, [step["problem"]])


def tasks(rows: list[Row]) -> Iterator[str]:
    for number, task in enumerate(rows, 1):
        yield f"{number}: {task['task']}"
        yield ("   " + (f"started {minute(task['start'])}, " if task["start"] else "") + task["result"]
               + (f"; {task['failures']} failures in a row" if task["failures"] > 1 else ""))


def mail(part: Row) -> Iterator[str]:
    oldest = f" (the oldest for {part['oldest_s'] // 60} min)" if part["waiting"] else ""
    yield f"{part['state']}: {part['waiting']} waiting{oldest}, {part['refused']} refused, {part['sent']} of {part['limit']} sent in this hour"
    if part["response"]:
        yield f"the relay at {minute(part['responded'])}: {part['response']}"


def limits(rows: list[Row]) -> Iterator[str]:
    for row in rows:
        used, limit = (status.size(number or 0) if row["unit"] == "bytes" else f"{number}{' %' * (row['unit'] == 'percent')}"
                       for number in (row["used"], row["limit"]))
        yield f"{row['key']:<21} {used}" + (f" of {limit}" if row["limit"] else ", no limit" if row["limit"] == 0 else "")


def backup(part: Row) -> Iterator[str]:
    yield f"last good: {minute(part['last_good']) or 'never'}; last proved: {minute(part['last_proved']) or 'never'}"
    if health.fits(every_s := part.get("every_s"), int) and every_s:
        yield f"every {every_s // 60} min"
    yield from filter(None, [part["note"], part["proof_note"]])


def log(rows: list[Row]) -> Iterator[str]:
    yield from (f"{minute(row['time'])} {row['node']} {row['service'].partition('@')[0]}: {row['text'][:LINE_MAX]}" for row in rows)


def lines(report: Row) -> Iterator[str]:
    count = len(report["problems"]) + len(report["cluster_problems"])
    state = [word for word in ("suspended", "arriving") if report[word]] + [f"{count} problem{'s' * (count > 1)}" if count else "no alarm"]
    yield f"{report['host']}: {', '.join(state)}"
    if report["arriving"]:
        yield "It has no tasks, database events, mail or outgoing connections until one of its names leads here,"
        yield f"or until you run `site set {report['host']} arriving=no`."
    yield from (f"CRITICAL: {text}" for text in report["cluster_problems"])
    yield from (f"PROBLEM: {problem['kind']}: {problem['text']}" for problem in report["problems"])
    yield ""
    hosts = (report["certificate"] or {}).get("hosts")
    parts = {**report, "runs": report, "names": hosts if health.fits(hosts, HOSTS) else None}
    sections: list[Callable[[Any], Iterator[str]]] = [runs, requests, names, certificate, tasks, mail, limits, backup, log]
    for section in sections:
        part = parts[section.__name__]
        for number, line in enumerate(section(part) if part else ()):
            yield f"{section.__name__ * (number == 0):<12} {line}"
    yield from (f"{'unknown' * (number == 0):<12} {text}" for number, text in enumerate(report["missing"]))


def problem_table(rows: list[Row], outages: list[str]) -> Iterator[str]:
    yield from (f"CRITICAL: {text}" for text in outages)
    yield from status.table(rows, site="SITE", kind="KIND", text="PROBLEM") if rows else ["no site has an alarm"]
