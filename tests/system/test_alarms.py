"""Alarms were cut at 120 bytes, which took away the end: the site's name, and what to do. `why` stopped after 48 lines."""

import json
import sys

from supervised import Supervised, wait_for

RAISE = """
import os, socket, sys
text = open(sys.argv[1], encoding="utf-8").read()
socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM).sendto(f"DEGRADED=0\\nALARM={text}".encode(), os.environ["NOTIFY_SOCKET"])
os.execv("/bin/sleep", ["sleep", "1000"])
"""
LONG = "quota: " + "; ".join(f"site-{number}.example is full: raise its key `quota`" for number in range(64))


def test_every_alarm_of_every_service_is_shown_whole():
    alarms = {"first": LONG, **{f"s{number}": f"full: disk {number} " + "ä" * 200 for number in range(50)}}
    node = Supervised({}, " ".join(alarms))
    program = node.write("raise.py", RAISE)
    for name, text in alarms.items():
        node.write(f"services/{name}.service", f"start = {sys.executable} -IS {program} {node.write(name, text)}\n")
    with node:
        wait_for("all alarms", lambda: node.messages().count(": ALARM: ") == len(alarms))
        assert sorted(node.ctl("why").stdout.splitlines()) == sorted(f"alarm {name}: {text}" for name, text in alarms.items())
        assert {line["name"]: line["text"] for line in json.loads(node.ctl("why", "--json").stdout)} == alarms
        assert node.ctl("why", "s7").stdout.startswith(f"alarm s7: {alarms['s7']}\n")

        status = node.status()
        assert status["alarm"] == LONG
        assert {service["name"]: service["alarm"] for service in status["services"] if service["alarm"]} == alarms
        table = node.ctl("status").stdout
        assert all(f"ALARM: {text}\n" in table for text in alarms.values())


def test_each_of_2000_sites_has_its_own_alarm(tmp_path):
    """One text held about 35 sites, and the rest were not told."""
    sites = [f"site-{number}.example" for number in range(2000)]
    for site in sites:
        (tmp_path / f".{site}.compression").touch()
    with Supervised({"limits": f"start = @web-limits {tmp_path}\nready = notify\n"}, "limits") as node:
        service = wait_for("the alarm", lambda: (status := node.status("limits"))["alarm"] and status)
        assert sorted(alarm["site"] for alarm in service["alarms"]) == sorted(sites)
        assert all(alarm["kind"] == "web-limit" and alarm["text"].startswith(f"{alarm['site']} sends") for alarm in service["alarms"])
        shown = service["alarm"].count(" sends more text")
        assert service["alarm"].startswith("web-limit: site-") and service["alarm"].endswith(f"; and {len(sites) - shown} more")

        node.ctl("restart", "limits")
        assert (node.status("limits")["alarm"], node.status("limits")["alarms"]) == ("", [])


def test_a_program_that_is_no_worker_cannot_store_items_in_process_1():
    node = Supervised({}, "other")
    text = node.write("text", "quota: full\nALARM_ITEMS=quota neighbour.example is full\t")
    node.write("services/other.service", f"start = {sys.executable} -IS {node.write('raise.py', RAISE)} {text}\n")
    with node:
        wait_for("the alarm", lambda: node.status("other")["alarm"] == "quota: full")
        assert node.status("other")["alarms"] == []
