"""A cluster on six rented machines."""

import os
import pathlib
import sys
import time

from cloud import BOOT_S, VIRTIO, private_card, run, stock_debian
from hosting import SITE, Hosting, get
from nodes import BUILD, TOP, wait_for

BLOG = "blog.example"
TWO_DISKS = ((VIRTIO, 2600 << 20), (VIRTIO, 537 << 20))  # as much room for data as on one disk of that size
MACHINES = {"data1": (11, {}), "data2": (12, {"disks": TWO_DISKS}), "php1": (14, {}), "php2": (16, {}),
            "web1": (13, {"memory_mib": 512, "more": private_card(13)}), "web2": (15, {"memory_mib": 512, "serial": False})}


def rent_with_debian(cloud):
    servers = {name: cloud.rent(number, stock_debian() / "disk", **options) for name, (number, options) in MACHINES.items()}
    for server in servers.values():
        server.host_key(22)
    return servers


def kept_folder():
    """Where test_rented.py leaves its stopped cluster. The name changes with all that this test depends on."""
    key = run(sys.executable, f"{TOP}/tests/results.py", "key", "scenarios", "tests/vm/test_rented.py", env=os.environ | {"TOP": TOP, "BUILD": BUILD})
    return pathlib.Path(BUILD, "rented", key.strip())


class Rented(Hosting):
    def __init__(self, cloud, servers):
        super().__init__(cloud)
        self.servers = servers
        cloud.use_key("hosting", stock_debian() / "key")

    def write_file(self, **roles):
        lines = ["cluster = hosting", f"site = {SITE}", f"operator-key = admin {(stock_debian() / 'key.pub').read_text()}"]
        for role in ("data", "php", "web"):
            lines.append(f"{role} = " + " ".join(self.servers[name].address for name in roles.get(role, (role + "1", role + "2"))))
        (self.cloud.folder / "hosting.conf").write_text("\n".join(lines))

    def page(self, path, site=SITE):
        """As a load balancer does."""
        for server in (self.servers["web1"], self.servers["web2"]):
            if get(server.address, "/", 7980, timeout=10)[0] == 200:
                return get(server.address, path, site=site)
        return 0, "no web node is ready"

    def shows_the_blog(self):
        wait_for("WordPress' first post", lambda: "Hello world!" in self.page("/", BLOG)[1] or time.sleep(1), BOOT_S)
