"""supervisor cluster rescue MACHINE…

Each machine runs its provider's rescue system. Its own cluster file is edited, and never copied to another: it may be a compromised node's.
"""

import dataclasses
import difflib
import json
import pathlib
import tempfile

from commands import health
from connection import clusters
from connection.clusters import ClientError
from connection.command import Command
from connection.dialog import confirm, say
from installation import cluster_file, create, machines_file, root_ssh, stock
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
    top, *sections = cluster_file.sections(text)
    lines = [line for line in cluster_file.joined(top).splitlines(True) if cluster_file.pair(line)[0] != "operator-from"]
    if not any(value.lower().startswith("admin") and key.split()[1] in value for value in cluster_file.values(top, "operator-key")):
        lines = [f"operator-key = admin {key}\n", *(line for line in lines if cluster_file.pair(line)[0] != "operator-key" or key not in line)]
    text = "".join(lines + sections)
    for machine in moved:
        text = cluster_file.replace_keys(text, machine.name, ("endpoint", "card"), cluster_file.address_lines(machine))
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
        for line in difflib.ndiff(cluster_file.joined(patient.text).splitlines(), cluster_file.joined(text).splitlines()):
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
