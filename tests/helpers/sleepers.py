"""Services that only sleep, and a reload."""

import json

SLEEPER = "kind = daemon\nstart = /bin/sleep 1000000\n"
OTHER = "kind = daemon\nstart = /bin/sleep 2000000\n"


def reload(s, *arguments, code=0):
    """What it says it did: {service: what}, and how many it kept."""
    answer = s.ctl("reload", *arguments, "--json")
    assert answer.returncode == code, answer.stdout + answer.stderr
    said = json.loads(answer.stdout)
    assert said["ok"] == (code == 0)
    return {change["service"]: change["what"] for change in said["changes"]}, said["kept"]
