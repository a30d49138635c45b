"""The profile and files of a single VM."""

TROUBLE = "kind = daemon\nstart = /usr/bin/trouble {}\nrestart = never\ncapabilities = all\n"
SERVICES = {f"services/{kind}.service": TROUBLE.format(kind) for kind in ("stuck", "freeze", "segv", "kexec", "nofork")}
MODULES = "boot-modules = virtio_pci virtio_net virtio_blk virtio_console virtio-rng button evdev"
KEY = "pOCSkrZRwni5dyxWn1+puxPZBrRqtoyd+dwrRAn4ogk="
SECRET = "AQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQEBAQE="
CLUSTER = f"""cluster = demo
voters = lone
[node lone]
role = web
address = 10.77.0.31/24
key = {KEY}
[node data1]
role = data
address = 10.77.0.11/24
key = AgICAgICAgICAgICAgICAgICAgICAgICAgICAgICAgI=
disk = serial:data
[address nfs-a]
address = 10.77.0.101/24
role = data
prefer = data1
[share a.example]
address = nfs-a
"""
FILES = {"cluster.conf": CLUSTER, "node.conf": f"name = lone\nsecret-key = {SECRET}\n", **SERVICES}


def profile(services, *more):
    return {**FILES, "profiles/web.profile": "\n".join([MODULES, f"services = {services}", *more, ""])}
