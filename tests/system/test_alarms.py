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
