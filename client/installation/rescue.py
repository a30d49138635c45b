"""supervisor cluster rescue MACHINE…

Each machine runs its provider's rescue system. Its own cluster file is edited, and never copied to another: it may be a compromised node's.
"""

import dataclasses
import difflib
import json
import pathlib
import tempfile

from commands import health
from connection import clusters, document
from connection.clusters import ClientError
from connection.command import Command
from connection.dialog import confirm, say
from installation import create, machines_file, node_section, root_ssh, stock
from installation.machine import Machine

SHAPE = {"name": str, "host_key": str, "text": str}


@dataclasses.dataclass
class Patient:
    machine: Machine
    text: str
    moved: bool = False


def examine(folder: pathlib.Path, word: str) -> Patient:
    machine = machines_file.rented_machine("a machine", "", word)
    address = root_ssh.address(folder, machine)
    try:
        stored = json.loads(stock.run(folder, machine, "./supervisor worker rescue read")[-1])
    except (ValueError, IndexError):
        stored = None
    if not health.fits(stored, SHAPE) or not clusters.HOST_KEY.fullmatch(f"node {stored['host_key']}"):
        raise machine.error("this client does not understand its response")
    summary = clusters.summarize(stored["text"], f"the cluster file of {machine.host}")
    node = next((node for node in summary["nodes"] if node["name"] == stored["name"] and "endpoint" in node), None)
    if not node:
        raise machine.error("expected a node of `supervisor cluster create`")
    machine.name, machine.role, machine.endpoint, machine.host_key = node["name"], node["role"], address, stored["host_key"]
    if address != node["endpoint"]:
        stock.examine_network(folder, machine)
    return Patient(machine, stored["text"], address != node["endpoint"])


def repaired(text: str, key: str, moved: list[Machine]) -> str:
    top = document.top(text)
    own = [line for line in top.keys if line.name == "operator-key" and key.split()[1] in line.value]
    edits = top.drop(["operator-from"])
    if not any(line.value.lower().startswith("admin") for line in own):
        edits += [*(line.replace("") for line in own), top.add(f"operator-key = admin {key}\n")]
    text = document.read(text).edit(edits)
    for machine in moved:
        text = node_section.replace_keys(text, machine.name, ("endpoint", "card"), node_section.address_lines(machine))
    return text


def next_steps(name: str, patients: list[Patient]) -> str:
    steps = ["next: boot these machines from their disks"]
    if data := next((one.machine.name for one in patients if one.machine.role == "data"), None):
        on = f"supervisor -H {name} --node {data}"
        return "\n".join([*steps, f"next: {on} config | {on} apply - --force --yes", f"next: supervisor -H {name} cluster connect ADDRESS"])
    return "\n".join([*steps, f"next: make the same changes with `supervisor -H {name} apply --force`. Without a working admin key, "
                      "rescue a data node"])


def run(command: Command, words: list[str]) -> str:
    settings = clusters.home() / (command.cluster or "unknown")  # for its ssh_config
    key, patients = create.own_key("the one to let in: load it with ssh-add"), [examine(settings, word) for word in words]
    if len({one.machine.name for one in patients}) < len(patients):
        raise ClientError(f"found the nodes {' '.join(one.machine.name for one in patients)}, expected each once")
    texts = [repaired(one.text, key, [one.machine for one in patients if one.moved]) for one in patients]
    summaries = [clusters.summarize(text, "the new cluster file") for text in texts]
    name = command.cluster or summaries[0]["cluster"]
    for patient, text, summary in zip(patients, texts, summaries):
        if summary["cluster"] != name:
            raise patient.machine.error(f"found the cluster {summary['cluster']}, expected {name}")
        say(f"{patient.machine.host} is {patient.machine.name}")
        for line in difflib.ndiff(patient.text.splitlines(), text.splitlines()):
            if line.startswith(("+", "-")):
                say(f"  {line}")
    confirm(command, "These lines will change in the stored settings.")
    with tempfile.TemporaryDirectory() as scratch:
        for patient, text in zip(patients, texts):
            (file := pathlib.Path(scratch, "cluster.conf")).write_text(text, "utf-8")
            stock.run(settings, patient.machine, "./supervisor worker rescue write cluster.conf", file)
    best = max(zip(patients, summaries), key=lambda pair: pair[0].machine.role == "data")[1]
    clusters.register(clusters.home() / name, best, {one.machine.name: one.machine.host_key for one in patients})
    return next_steps(name, patients)
