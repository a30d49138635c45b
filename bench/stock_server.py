"""The usual highly available file server, in the demo's VMs: Debian's NFS server on ext4 on single-primary DRBD. A part of `bench files`.

All modules are Debian's, and all options the defaults. The tunnel and the gossip stay. The data nodes get new, empty disks.
"""

import argparse
import os
import pathlib
import shutil

from pages import CACHE, PHP  # it sets the path of the others

import bake
import machine
import nodes
from baking import cpio, debs

NETWORK = nodes.recipe.production.NETWORK
FOLDER, PHP_ADDRESS = "/srv/stock", "127.0.0.1:9000"
PROGRAMS = ("/usr/sbin/mke2fs", "/usr/sbin/exportfs", "/usr/sbin/rpc.nfsd", "/usr/sbin/rpc.mountd")
RUN = "/stock/usr/lib64/ld-linux-x86-64.so.2 --library-path /stock/usr/lib/x86_64-linux-gnu /stock/usr/sbin/"
MODULES = ["crc32c_generic", "drbd", "ext4", "nfsd"]
DRBD = """for module in /stock/*.ko; do insmod $module || true; done
mkdir -p /run/lock /var/lock /run/drbd /var/lib/drbd /var/lib/nfs/v4recovery
drbdmeta --force 0 v08 /dev/vdb internal create-md
drbdsetup new-resource r0
drbdsetup new-minor r0 0 0
drbdsetup attach 0 /dev/vdb /dev/vdb internal
drbdsetup connect r0 ipv4:{}:7788 ipv4:{}:7788 --protocol=C
until grep -q cs:Connected /proc/drbd; do sleep 1; done
"""
SERVER = f"""drbdsetup new-current-uuid 0 --clear-bitmap
drbdsetup primary 0
{RUN}mke2fs -q -t ext4 -b 4096 -J size=32 -E nodiscard,lazy_itable_init=0 /dev/drbd0
mount -t ext4 /dev/drbd0 /data
chmod 777 /data
mount -t nfsd nfsd /proc/fs/nfsd
touch /var/lib/nfs/etab
{RUN}exportfs -i -o rw,sync,fsid=0,no_subtree_check {NETWORK}.0/24:/data
{RUN}rpc.nfsd --grace-time 10 --port 2049 -N 3 16
{RUN}rpc.mountd --foreground -N 2 -N 3
"""
CLIENT = f"""mkdir -p {FOLDER}
until mount -t nfs4 -o vers=4.2,addr={NETWORK}.11,clientaddr={NETWORK}.21 {NETWORK}.11:/ {FOLDER}; do sleep 3; done
cp /stock/site/* {FOLDER}
PHP_FCGI_CHILDREN=8 /usr/bin/php-cgi{PHP} -b {PHP_ADDRESS} -c /etc/php/{PHP}/cgi
"""
SCRIPTS = {"data1": DRBD.format(f"{NETWORK}.11", f"{NETWORK}.12") + SERVER,
           "data2": DRBD.format(f"{NETWORK}.12", f"{NETWORK}.11") + "sleep 1d", "php1": CLIENT}
SERVICE = "start = /stock/busybox sh -e /etc/supervisor/{}.sh\ncapabilities = all\nrestart = never\n"
ONESHOT = SERVICE + "kind = oneshot\nstart-timeout = none\n"
FCGI = f"fcgi {PHP_ADDRESS} {FOLDER}/files.php"


def additions(role: str, site: dict[str, bytes]) -> bytes:
    """An archive for the end of the initrd."""
    made = bake.Image(debs.Debs(CACHE, "bench-stock", ["busybox-static", "e2fsprogs", "nfs-kernel-server", "netbase"]))
    made.file("/usr/bin/busybox", __file__, "/stock/busybox")
    for name, content in site.items():
        made.tree.file(f"/stock/site/{name}", content)
    if role == "data":
        for folder in ("lib", "lib64"):
            made.tree.link(f"/{folder}", f"usr/{folder}")
        for path in PROGRAMS:
            made.program(path, __file__)
        for path in ("/etc/mke2fs.conf", "/etc/services", "/etc/protocols"):
            made.file(path, __file__)
        modules = bake.kernel(CACHE, debs.package_list(f"{nodes.TOP}/image/packages"), argparse.Namespace(update=False))[2]
        for number, name in enumerate(modules.closure(MODULES)):
            made.tree.file(f"/stock/{number:02}-{name}.ko", modules.stripped(name))
    for path, (mode, data, _) in list(made.tree.nodes.items()):
        if path.startswith("/usr/") and data:  # the image mounts its own /usr
            made.tree.file(f"/stock{path}", data, mode & 0o777)
    return bytes(cpio.archive(made.tree.without("/usr"), 0))


def start(cluster: nodes.Cluster, site: dict[str, bytes], queries: list[str]) -> None:
    """The cluster's own disks stay, for the next `demo down` and `demo up`. `site`: the files of FOLDER.

    The service `fill` unpacks fill.tar. `writers` requests files.php with all `queries` at once.
    """
    requests = " ".join(f"/usr/sbin/supervisor {FCGI} '{query}' &" for query in queries)
    jobs = {"services/fill.service": ONESHOT.format("fill"), "fill.sh": "/bin/tar -C /data -xf /stock/site/fill.tar; sync",
            "services/writers.service": ONESHOT.format("writers"),
            "writers.sh": f"test $( ({requests} wait) | grep -o done | wc -l) = {len(queries)}"}
    machines = nodes.recipe.Cluster(cluster.state, nodes.BUILD, None, None, app="wordpress").machines
    for name in SCRIPTS:
        machines[name].kill()
    for name, script in SCRIPTS.items():
        vm = machines[name]
        vm.image = shutil.copytree(vm.image, f"{cluster.directory}/stock-{name}", ignore=shutil.ignore_patterns("disk.*"), dirs_exist_ok=True)
        with open(f"{vm.image}/initrd", "ab") as file:
            file.write(b"\0" * (-file.tell() % 4) + additions(vm.role, site))
        if vm.role == "data":
            with open(f"{vm.image}/data.raw", "wb") as disk:
                disk.truncate(512 << 20)
            vm.disks["data"] = (os.path.abspath(disk.name), False)
        shipped = pathlib.Path(nodes.TOP, f"profiles/{vm.role}.profile").read_text(encoding="utf-8").splitlines(keepends=True)
        profile = "".join(line for line in shipped if line.startswith(("role", "boot-modules")))
        cluster.configure(name, {f"profiles/{vm.role}.profile": profile + "services = log network gossip agent stock\non-request = fill writers\n",
                                 "services/stock.service": SERVICE.format("stock") + "requires = network" + " module@nfsv4" * (vm.role == "php"),
                                 "stock.sh": script, **jobs})
        vm.start(machine.accelerator(cluster.state, nodes.state.boot_id()))
