"""Keys, and three supervisors on loopback addresses."""

import json
import os
import pathlib
import random
import re
import subprocess

from supervised import BINARY, TOP, Supervised, wait_for

NAMES = ["data1", "data2", "web1"]
ROLES = {"data1": "data", "data2": "data", "web1": "web"}


def keygen():
    out = subprocess.run([BINARY, "keygen"], capture_output=True, text=True, check=True).stdout
    return dict(line.split(" = ") for line in out.splitlines() if " = " in line)


class Three:
    def __init__(self, stack):
        self.stack = stack
        self.keys = {name: keygen() for name in NAMES}
        self.port, self.net = random.randrange(20000, 30000), random.randrange(16, 250)
        self.running = {}

    def address(self, name):
        return f"127.79.{self.net}.{NAMES.index(name) + 1}"

    def cluster_file(self):
        lines = ["cluster = testing", f"gossip-port = {self.port}", "voters = data1 data2 web1"]
        for name in NAMES:
            lines += [f"[node {name}]", f"role = {ROLES[name]}", f"address = {self.address(name)}/8",
                      f"key = {self.keys[name].get('key', 'none')}"]
            if ROLES[name] == "data":
                lines.append("disk = serial:data")
        return "\n".join(lines) + "\n"

    def start(self, name):
        shipped = pathlib.Path(TOP, "services/node/node/gossip.service").read_text(encoding="utf-8")
        # All of it but the machine's network, which is not ours to set up here.
        services = {"gossip": re.sub(r"(?m)^requires = network\n", "", shipped)}
        files = {"cluster.conf": self.cluster_file(),
                 "node.conf": f"name = {name}\nsecret-key = {self.keys[name]['secret-key']}\n"}
        supervised = Supervised(services, "gossip", files=files)
        os.chmod(os.path.join(supervised.config, "node.conf"), 0o600)
        self.running[name] = self.stack.enter_context(supervised)

    def members(self, on):
        answer = self.running[on].ctl("members", "--json")
        assert answer.returncode == 0, answer.stderr
        return {member["name"]: member for member in json.loads(answer.stdout)}

    def all_say(self, name, state):
        others = [on for on in self.running if on != name]
        wait_for(f"{name} {state} on {others}", lambda: all(
            self.members(on)[name]["state"] == state for on in others))
