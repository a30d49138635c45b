"""The demo's machines with Debian's keepalived in the place of our leases for the web address: for bench/failover.py.

The image of role web gets keepalived of its own Debian release with its libraries, a service file and a configuration for it, and
a profile without `web@`. Both nodes have the same configuration: VRRP version 2, advert_int 1, its default.
"""

import os
import stat
import subprocess

import nodes
from baking.debs import Debs, package_list
from baking.image import Image

PROGRAM = "/usr/sbin/keepalived"
SERVICE = """\
description = service address by VRRP
kind = daemon
start = /usr/sbin/keepalived --dont-fork --log-console --vrrp --use-file=/etc/keepalived.conf
requires = network
after = lighttpd
ready = now
restart = always
scheduling = fifo 1 optional
capabilities = net_admin net_raw net_bind_service dac_override
"""
PROFILE = """\
description = web node, its address by keepalived
role = web
boot-modules = virtio_pci virtio_net virtio_blk virtio_console virtio-rng button evdev
services = log network gossip agent share@%{shares} backends lighttpd keepalived
"""
CONFIG = f"""\
vrrp_instance web {{
    state BACKUP
    nopreempt
    interface eth0
    virtual_router_id 7
    priority 100
    advert_int 1
    virtual_ipaddress {{
        {nodes.recipe.WEB_ADDRESS}/24
    }}
}}
"""


def images(directory):
    return os.path.join(directory, "images")


def program_files():
    """name, file of the program and of each shared library that it loads."""
    cache = os.environ.get("CACHE") or os.path.join(nodes.TOP, ".cache")
    image = Image(Debs(cache, "vrrp", package_list(os.path.join(nodes.TOP, "image/packages"))["image-vrrp"]))
    image.program(PROGRAM, "bench/vrrp.py")
    return [(path, image.debs.find(path)[0]) for path, (mode, _, _) in image.tree.nodes.items() if stat.S_ISREG(mode)]


def bake(cluster, directory):
    """images(): data and php as they are, web with keepalived."""
    own = nodes.recipe.Cluster(cluster.state, nodes.BUILD, cluster.site, None)
    cluster.state.make()
    own.prepare(lambda text: print(f"    {text}", flush=True))
    os.makedirs(images(directory), exist_ok=True)
    for role in ("data", "php"):
        link = os.path.join(images(directory), role)
        if os.path.lexists(link):
            os.unlink(link)
        os.symlink(own.image(role), link)
    add = {}
    for name, text, where in (("keepalived.service", SERVICE, "/etc/supervisor/services/keepalived/keepalived.service"),
                              ("web.profile", PROFILE, "/etc/supervisor/profiles/web.profile"),
                              ("keepalived.conf", CONFIG, "/etc/keepalived.conf")):
        path = os.path.join(directory, name)
        with open(path, "w", encoding="ascii") as file:
            file.write(text)
        add[where] = path
    add.update(program_files())
    words = [word for where, path in add.items() for word in ("--add", f"{path}:{where}")]
    subprocess.run([os.path.join(nodes.TOP, "image", "bake.sh"), "--profile=web", "--out", os.path.join(images(directory), "web"), *words],
                   stdin=subprocess.DEVNULL, check=True)
