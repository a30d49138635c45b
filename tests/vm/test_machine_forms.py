"""One machine at a time, in the forms that providers rent out. Only root could install, and the data went to a disk that the provider wipes."""

import json
import os
import re
import subprocess
import sys

import pytest

from cloud import BOOT_S, Cloud, private_card, stock_debian
from nodes import wait_for

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="only root makes network namespaces")

PREPARE = """
import dataclasses, json, sys
sys.path.insert(0, "package/usr/lib/supervisor/client")
from connection import clusters
from installation import images, install, machines_file, stock, waiting
machine = machines_file.rented_machine("php1", "php", sys.argv[1])
steps = install.Installation("hosting", clusters.home() / "hosting", [machine], images.load("images", {"php", "web"}), None)
"""
# What `cluster create` does with each of its machines, until it joins.
INSTALL = PREPARE + """
try:
    steps.examine()
    steps.show_plan()
    steps.write_disks([sys.argv[2]], [])
    with steps._transport([machine]) as transport:
        print(json.dumps(waiting.ask(transport, machine.node, "machine")))
    steps.finish()
except clusters.ClientError as error:
    sys.exit(str(error))
"""
# The installer's kernel leaves the cards as it finds them, and stops because it has no program.
BOOT_KERNEL = PREPARE + """
steps.examine()
image = steps.images["web"]
line = "console=ttyS0 rdinit=/none initcall_blacklist=virtio_pci_driver_init"
stock.load(steps.folder, machine, dataclasses.replace(image, command_line=line), [sys.argv[2]])
stock.boot(steps.folder, machine, image)
"""
SYSTEM, VOLUME, EPHEMERAL = 2_700_000_256, 700_000_256, 900_000_256  # bytes: no whole MiB


@pytest.fixture(scope="module")
def cloud(tmp_path_factory):
    cloud = Cloud(tmp_path_factory.mktemp("forms"))
    for release in (12, 13):
        stock_debian(release)  # the cloud has no route to Debian's mirror
    for role in ("php", "web"):
        cloud.bake(f"images/{role}", role)
    with cloud.open():
        yield cloud


def install(cloud, login, script=INSTALL, release=13):
    cloud.use_key("hosting", stock_debian(release) / "key")
    key = f"admin {(stock_debian(release) / 'key.pub').read_text().strip()}"
    return subprocess.run([sys.executable, "-Bc", script, login, key], cwd=cloud.folder, capture_output=True, text=True, timeout=2 * BOOT_S,
                          env={**cloud.environment, "SUPERVISOR": str(cloud.program)})


@pytest.mark.parametrize("number, system, volume", [(13, "scsi-hd", "nvme,serial=volume"), (12, "nvme,serial=system", "scsi-hd")])
def test_debian_13_with_cloud_init_is_taken_over_and_its_ephemeral_disk_is_left_alone(cloud, number, system, volume):
    server = cloud.rent(number, stock_debian(13) / "disk", more=private_card(number),
                        disks=((system, SYSTEM), ("scsi-hd,product=EphemeralDisk", EPHEMERAL), (volume, VOLUME)))
    server.host_key(22)
    assert f"name the machine as debian@{server.address}" in install(cloud, server.address).stderr
    assert server.is_stock()
    done = install(cloud, f"debian@{server.address}")
    assert done.returncode == 0, done.stderr
    assert re.search("EphemeralDisk +none: ephemeral", done.stderr) and "route 10.8.0.0/16 via 10.9.0.1" in done.stderr
    facts = json.loads(done.stdout)
    assert facts["running"] == "a"
    assert {disk["bytes"]: disk["content"] for disk in facts["disks"]} == {SYSTEM: "system", VOLUME: "data", EPHEMERAL: "empty"}
    server.cut_power()


@pytest.mark.kernel_faults("panic")
def test_no_card_of_debian_12_can_write_into_the_installers_memory(cloud):
    """A card completed an old packet after kexec, into a queue that no longer existed. Two bytes of process 1 changed, and it crashed."""
    def queues():
        cards = [device["path"] for device in server.tell_qemu("x-query-virtio") if device["name"] == "virtio-net"]
        return [server.tell_qemu("x-query-virtio-queue-status", path=card, queue=queue)["vring-used"] for card in cards for queue in (0, 1)]

    server = cloud.rent(15, stock_debian(12) / "disk", more=private_card(15))
    server.host_key(22)
    assert all(queues())
    done = install(cloud, server.address, BOOT_KERNEL, 12)
    assert done.returncode == 0, done.stderr
    wait_for("the new kernel", lambda: "Kernel panic" in server.said(), BOOT_S)
    assert queues() == [0, 0, 0, 0]
    server.cut_power()
