"""Two rented machines that boot the disk image."""

import io
import json
import os
import subprocess
import tarfile
import time

from cloud import BOOT_S, GATEWAY, OPERATOR, address_of, mac_of
from nodes import CommandFailed, wait_for

CARDS = {11: f"{mac_of(11)} {address_of(11)}/32 via {GATEWAY}", 12: "any dhcp"}


class Node:
    def __init__(self, cloud, number, drive):
        self.cloud, self.name = cloud, f"web{number}"
        self.server = cloud.rent(number, cloud.folder / "web/disk.raw", memory_mib=512, more=drive)

    def ssh(self, command, data=b"", key="key"):
        options = ["BatchMode=yes", "ConnectTimeout=20", "ServerAliveInterval=10", "IdentitiesOnly=yes", "StrictHostKeyChecking=accept-new",
                   f"UserKnownHostsFile={self.cloud.folder}/known_hosts"]
        return subprocess.run(["ssh", "-F", "none", "-i", self.cloud.folder / key, *(f"-o{option}" for option in options), "-p", "7922",
                               f"_operator@{self.server.address}", command], input=data, capture_output=True)

    def do(self, command, data=b""):
        done = self.ssh(command, data)
        if done.returncode != 0:
            time.sleep(1)
            raise CommandFailed(f"{self.name}: {command}: {done.stderr}")
        return done.stdout.decode()

    def refuses(self, command, data=b""):
        done = self.ssh(command, data)
        assert done.returncode == 1, done
        return done.stderr.decode()

    def facts(self):
        return json.loads(wait_for(f"{self.name} responds", lambda: self.do("machine --json"), BOOT_S))

    def tunnel(self):
        return json.loads(self.ssh("status tunnel --json").stdout)["services"][0]

    def sees(self, other):
        return any(member["name"] == other.name and member["state"] == "alive" for member in json.loads(self.do("members --json")))

    def reset(self, *damage):
        self.server.cut_power()
        with open(self.server.disks[0], "r+b") as disk:
            for at in damage:
                os.pwrite(disk.fileno(), b"x" * 2048, at)
        self.server.start()

    def write(self, slot, image, cut=None):
        checksum = json.loads((image / "image.json").read_text())["blake2b"]["slot.tar"]
        return self.ssh(f"machine write {slot} {checksum}", (image / "slot.tar").read_bytes()[:cut])


def operator_key(cloud):
    return f"operator-key = admin {(cloud.folder / 'key.pub').read_text()}"


def seed_drive(cloud, number, label, user_data):
    text = f"#cloud-config\r\n{operator_key(cloud)}" + f"card = {CARDS[number]}\r\n" * (number == 11)
    return [*cloud.seed_drive(number, text, label, user_data), "-vga", "std"]


def archive_of(files):
    content = io.BytesIO()
    with tarfile.open(fileobj=content, mode="w", format=tarfile.USTAR_FORMAT) as archive:
        for name, text in files.items():
            info = tarfile.TarInfo(name)
            info.size = len(text)
            archive.addfile(info, io.BytesIO(text.encode()))
    return content.getvalue()


def invitation(nodes):
    """The data node never comes."""
    text = f"cluster = pair\nvoters = web11\nnetwork = wireguard\nhealth-port = 7980\n{operator_key(nodes[0].cloud)}"
    text += f"updates = http://{OPERATOR}:8000\n"
    keys = {node.server.number: node.facts() for node in nodes} | {13: {"key": "C" * 42 + "A=", "tunnel_key": "D" * 42 + "A="},
                                                                   14: {"key": "E" * 42 + "A=", "tunnel_key": "F" * 42 + "A="}}
    for number, role in ((11, "web"), (12, "web"), (13, "data"), (14, "php")):
        text += (f"[node {role}{number}]\nrole = {role}\naddress = 10.77.0.{number}/24\nendpoint = {address_of(number)}\n"
                 f"card = {CARDS.get(number, 'any dhcp')}\nkey = {keys[number]['key']}\ntunnel-key = {keys[number]['tunnel_key']}\n"
                 + "disk = partition:supervisor-data\n" * (role == "data"))
    text += ("[address web]\naddress = 10.77.0.100/24\nrole = web\nprefer = web11\n"
             "[address nfs]\naddress = 10.77.0.101/24\nrole = data\nprefer = data13\n[site a.example]\naddress = nfs\nuser = 1001\n")
    return archive_of({"cluster.conf": text})


def rent_pair(cloud):
    return [Node(cloud, number, seed_drive(cloud, number, *seed))
            for number, *seed in ((11, "CIDATA", "user-data"), (12, "config-2", "openstack/latest/user_data"))]
