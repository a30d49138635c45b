"""The demo's cluster: six nodes, their keys, config disks, disks and images."""

import base64
import dataclasses
import hashlib
import io
import os
import pathlib
import re
import secrets
import shutil
import subprocess
import tarfile
import tempfile

import application
import host
import host_servers
import production
from access import Access
from application import Share
from baking import php
from machine import Machine
from state import DemoError, TooSmall

NODES = {  # name: (role, last byte of the address)
    "data1": ("data", 11), "data2": ("data", 12),
    "php1": ("php", 21), "php2": ("php", 22),
    "web1": ("web", 31), "web2": ("web", 32),
}
ROLES = ("data", "php", "web")
NETWORK = "10.77.0"
ADDRESS6 = "fd00:10:77::100"  # of the web address, as it is at home on this network
WEB_ADDRESS = f"{NETWORK}.100"
HOST_ADDRESS = f"{NETWORK}.254/24"
FAILBACK = os.environ.get("DEMO_FAILBACK")
PLAIN_FAILBACK = "5s"  # back home soon: people play with this
HOLD = os.environ.get("DEMO_HOLD")  # how long a service may be away before its address moves
LAST_SITE = os.environ.get("DEMO_LAST_SITE", "")  # more lines for its section
PHP_PROGRAM = os.environ.get("DEMO_PHP_PROGRAM")  # a file for the php image's /usr/lib, where a site's commands may run it
STRICT_READS = os.environ.get("DEMO_STRICT_READS") == "yes"
OPTIONS = os.environ.get("DEMO_OPTIONS", "")  # more lines for the top of cluster.conf
DATA_MEMORY_MIB = int(os.environ.get("DEMO_DATA_MEMORY", "0"))  # 0: just enough
PHP_MEMORY_MIB = int(os.environ.get("DEMO_PHP_MEMORY", "0"))
LARGE_PHP = os.environ.get("DEMO_LARGE_PHP") == "yes"  # as with --app
DATA_PROCESSORS = int(os.environ.get("DEMO_DATA_PROCESSORS", "1"))
RESTIC = os.environ.get("DEMO_RESTIC") == "yes"  # for a test's own backup server
SPARE = "web2"  # with --cold-spare
DATABASE = "database = yes"  # of a share
NAMES_DATA_NODE = "idle-stop = never  # only such a site has .served-by, which the sample page shows"
VOTERS = ("data1", "data2", "php1", "php2", "web1")
OLD_PHP_SITE = "b.example"  # runs the oldest PHP, and all other sites the newest
SITE_IN_IMAGE = "/usr/share/supervisor/site"
HTTPS_ABOVE, SSH_ABOVE = 363, -58  # the other ports are so far above that of the site: 8443, 8022; 8080
DATA_MIB, CACHE_MIB = 128, 64
USER, PORT = 1001, 9001  # of the first share's pages; the next one has the next ones
SHARE_NAME = re.compile(r"[a-z0-9][a-z0-9.-]{0,62}")

TOP = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
SITE = os.path.join(TOP, "image", "demo", "site")
SMALL_SITE = os.path.join(TOP, "image", "demo", "small")


def shares(site):
    """The directories of the site, one share each."""
    try:
        names = sorted(name for name in os.listdir(site) if os.path.isdir(os.path.join(site, name)))
    except OSError as error:
        raise DemoError(f"--site {site}: {error.strerror}") from error
    bad = [name for name in names if not SHARE_NAME.fullmatch(name)]
    if bad or not names:
        raise DemoError(f"--site {site}: expected directories named as hosts (a.example), "
                        f"found {', '.join(bad) or 'none'}")
    lines = [()] * (len(names) - 1) + [tuple(LAST_SITE.splitlines())]
    return [Share(name, os.path.join(site, name), more) for name, more in zip(names, lines)]


def wants_database(sites):
    return any(DATABASE in share.lines for share in sites)


def cluster_file(keys, sites, php_version=None, top=(), tunnel=None, earlier=None):
    """The text of cluster.conf; keys: node name -> public key, the host's as well if it is a member. `tunnel`: node name -> its lines for
    the tunnel. Without it the cluster is a plain one."""
    network = production.NETWORK if tunnel else NETWORK
    lines = ["cluster = demo", f"voters = {' '.join(VOTERS)}"]
    lines += ["strict-reads = yes"] if STRICT_READS else []
    lines += ["database = db"] if wants_database(sites) else []
    lines += [f"php-version = {php_version}"] if php_version and "php-version" not in OPTIONS else []
    lines += [*top, *OPTIONS.splitlines()]
    lines = production.top_lines(lines, earlier) if tunnel else lines
    for name, (role, number) in NODES.items():
        lines += ["", f"[node {name}]", f"role = {role}", f"address = {network}.{number}/24", f"key = {keys[name]}"]
        lines += tunnel[name] if tunnel else []
        if role == "data":
            lines.append("disk = serial:data")
        if role == "php":
            lines.append("cache = serial:cache")
    if host.NAME in keys:
        lines += ["", f"[node {host.NAME}]", "role = host", f"address = {network}.{host.LAST}/24", f"key = {keys[host.NAME]}"]
        lines += [f"endpoint = {NETWORK}.{host.LAST}"] if tunnel else []
    addresses = [("web", 100, "web", "web1"), ("nfs-a", 101, "data", "data1"), ("nfs-b", 102, "data", "data2")]
    addresses += [("db", 103, "data", "data2")] if wants_database(sites) else []
    for name, number, role, prefer in addresses:
        lines += ["", f"[address {name}]", f"address = {NETWORK if role == 'web' else network}.{number}/24", f"role = {role}",
                  f"prefer = {prefer}", f"failback = {FAILBACK or (production.FAILBACK if tunnel else PLAIN_FAILBACK)}"]
        lines += [f"hold = {HOLD}"] if HOLD else []
        if role == "web" and not tunnel:
            lines.append(f"address6 = {ADDRESS6}/64")
    section = "share" if earlier and "\n[share " in earlier else "site"  # a stored demo keeps its file
    for index, share in enumerate(sites):
        lines += ["", f"[{section} {share.name}]", f"address = {'nfs-b' if index % 2 else 'nfs-a'}",
                  f"seed = {SITE_IN_IMAGE}/{share.name}", f"user = {USER + index}", f"port = {PORT + index}",
                  *(production.site_lines(share.lines, earlier) if tunnel else share.lines)]
        lines += [production.HOST_NAMES] if tunnel and index == 0 else []
    return "\n".join(lines) + "\n"


def small_sites(first: int, count: int, database: bool = False) -> str:
    """Sections for the sites from that number on, so that there are `count`."""
    more = f"{DATABASE}\n" if database else ""
    return "".join(f"\n[site s{index}.example]\naddress = {'nfs-b' if index % 2 else 'nfs-a'}\nseed = {SITE_IN_IMAGE}-small\n"
                   f"user = {USER + index}\nport = {PORT + index}\nidle-stop = 2m\n{more}" for index in range(first, count))


class Cluster:
    """Everything that `up` needs, made when it is missing."""

    def __init__(self, state, build, site, images, cold_spare=False, app=None, database=False, count=0, plain=False):
        """`site`: a directory of shares; `app`: an application, one more share. Without any of them: the demo's own site.
        `database`: each share has one. `count`: small sites are added up to so many. `plain`: a new cluster does not get the settings of
        production.py."""
        self.state, self.build = state, build
        # Images without a disk have no tunnel.
        wants_plain = plain or bool(images and not os.path.exists(os.path.join(images, "web", "image.json")))
        earlier = self._earlier_file()
        self.plain = wants_plain if earlier is None else "tunnel-key" not in earlier
        self.needs_reset = wants_plain and not self.plain
        self.has_outside = not self.plain and not images and host_servers.is_wanted(earlier)
        self.site = os.path.abspath(site or SITE) if site or not app else None
        self.app = application.place(app) if app else None
        self.shares = []  # known when prepared
        self.app_share = None
        self.access = Access(build, state.cluster)
        self.cold_spare = cold_spare
        self.database, self.count = database, count
        self.given_images = images
        self.images = images or os.path.join(build, "demo-images")
        self.machines = {name: self._machine(name) for name in NODES}

    def _machine(self, name):
        role, number = NODES[name]
        disks = {"config": (self._disk(name, "config"), True)}
        if role == "data":
            disks["data"] = (self._disk(name, "data"), False)
        if role == "php":
            disks["cache"] = (self._disk(name, "cache"), False)
        kind = host.Spare if self.cold_spare and name == SPARE else Machine
        machine = kind(self.state, name, role, number, self.image(role), disks)
        if role == "data" and (self.database or self.app):  # an application's file can ask for a database too
            machine.memory_mib += 128  # for the server's program, and its tables
        if role == "data" and self.has_outside:
            machine.memory_mib += host_servers.MORE_MEMORY_MIB
        if role == "php" and (self.app or LARGE_PHP):
            machine.memory_mib += 448  # for what its pages need, and for what the kernel knows of thousands of files
        elif role == "php":
            machine.memory_mib += 120  # for its image, which the kernel holds twice while it unpacks it
        if self.count:
            machine.memory_mib = 1024 if role == "php" else machine.memory_mib + 128
        if not self.plain:
            machine.memory_mib += production.MORE_MEMORY_MIB
        if role == "php":
            machine.memory_mib = PHP_MEMORY_MIB or machine.memory_mib
        if role == "data":
            machine.memory_mib, machine.processors = DATA_MEMORY_MIB or machine.memory_mib, DATA_PROCESSORS
        return machine

    def spare(self):
        """The machine that the host switches on, if there is one."""
        return self.machines[SPARE] if self.cold_spare else None

    def image(self, role):
        """The site is part of the data image: that of another site than the demo's own lies beside it."""
        if role == "data" and not self.given_images and (self.app or self.site != SITE):
            role += "-" + hashlib.sha256(os.fsencode("\0".join(filter(None, (self.site, self.app))))).hexdigest()[:8]
        if role == "php" and not self.given_images and PHP_PROGRAM:
            role += "-" + os.path.basename(PHP_PROGRAM)
        if role.startswith("data") and not self.given_images and self.database:
            role += "-database"
        if not self.given_images and not self.plain:
            role += "-disk"
        return os.path.join(self.images, role)

    def _disk(self, name, serial):
        return os.path.join(self.state.disks, f"{name}-{serial}.raw")

    def of_role(self, role):
        return [machine for machine in self.machines.values() if machine.role == role]

    def prepare(self, say):
        if self.needs_reset:
            raise DemoError("this demo has the tunnel, which does not go with --plain or images without a disk: "
                            "`demo reset` removes it, another --state DIR has its own")
        self.shares = shares(self.site) if self.site else []
        if self.app:
            self.app_share = application.share_of(self.app, self.build, say)
            if self.count:
                self.app_share = dataclasses.replace(self.app_share, lines=(*self.app_share.lines, "page-cache = 5m"))
            self.shares.append(self.app_share)
        if self._names_php_versions():
            if not self.site and os.path.dirname(self.app) == application.KNOWN:
                self.shares.append(Share(OLD_PHP_SITE, os.path.join(SITE, OLD_PHP_SITE)))
            line = f"php-version = {php.versions()[0].number}"
            self.shares = [dataclasses.replace(share, lines=(*share.lines, line)) if share.name == OLD_PHP_SITE and share != self.app_share else share
                           for share in self.shares]
        if not self.plain and self._keeps_samples_running():
            self.shares = [dataclasses.replace(share, lines=(*share.lines, NAMES_DATA_NODE)) if os.path.dirname(share.folder) == SITE else share
                           for share in self.shares]
        if self.database:
            self.shares = [dataclasses.replace(share, lines=tuple(dict.fromkeys((*share.lines, DATABASE)))) for share in self.shares]
        app_mib = application.size_mib(self.app_share.folder) if self.app else 0
        self._check_disks(app_mib)
        self._write_config()
        self._make_disks(app_mib)
        for role in ROLES:
            if not self.given_images:
                self._bake(role, say)
            for name in ("vmlinuz", "initrd", "cmdline"):
                path = os.path.join(self.image(role), name)
                if not os.path.isfile(path):
                    raise DemoError(f"no image of role {role}: {path} is missing")

    def _earlier_file(self):
        try:
            with open(os.path.join(self.state.cluster, "cluster.conf"), encoding="ascii") as file:
                return file.read()
        except (FileNotFoundError, NotADirectoryError):
            return None

    def _names_php_versions(self):
        """A cluster that was made without the key keeps its file, and its sites keep their version."""
        earlier = self._earlier_file()
        return earlier is None or "php-version" in earlier

    def _keeps_samples_running(self):
        """A cluster that was made without the line keeps its file."""
        earlier = self._earlier_file()
        return earlier is None or NAMES_DATA_NODE in earlier

    def _make_disks(self, app_mib):
        """Sparse files. A large application gets larger ones: it is to have room to grow."""
        data_mib = DATA_MIB * 4 if wants_database(self.shares) or self.count else DATA_MIB
        for machine in self.machines.values():
            for serial, size in (("data", max(data_mib, 4 * app_mib)), ("cache", max(CACHE_MIB, 2 * app_mib))):
                path = machine.disks.get(serial, (None,))[0]
                if path and not os.path.exists(path):
                    with open(path, "wb") as file:
                        file.truncate(size << 20)

    def _check_disks(self, app_mib):
        for path in (self._disk(machine.name, "data") for machine in self.of_role("data")):
            if os.path.exists(path) and os.path.getsize(path) >> 20 < 2 * app_mib:
                raise TooSmall(f"{path} is too small for {self.app}")

    def set_up(self, port, say):
        """Has a new application make itself its first user, by its own installer."""
        done = os.path.join(self.state.cluster, "installed")
        if self.app and self.app_share.installer and not os.path.exists(done):
            say(f"installing {self.app_share.name}")
            application.install(self.app_share.installer, port, self._host(port), self._password())
            with open(done, "w", encoding="ascii"):
                pass

    def _host(self, port):
        """What a browser calls the application: a site that has no name of its own there is the first one."""
        return f"127.0.0.1:{port}" if not self.site else self.app_share.name

    def _password(self):
        return application.password(os.path.join(self.state.cluster, "password"))

    def credentials(self):
        """Lines that tell how to log in."""
        if self.app and self.app_share.installer:
            return [f"name: {application.USER}", f"password: {self._password()}"]
        return []

    def keys(self):
        """Public keys of all nodes; pairs that do not exist yet are made by `supervisor keygen`."""
        public = {}
        for name in (*NODES, host.NAME) if self.cold_spare else NODES:
            path = os.path.join(self.state.cluster, name + ".conf")
            if not os.path.exists(path):
                done = subprocess.run([os.path.join(self.build, "supervisor"), "keygen"], capture_output=True, text=True,
                                      check=False)
                pair = dict(re.findall(r"^([a-z-]+) = (\S+)$", done.stdout, re.MULTILINE))
                if done.returncode != 0 or set(pair) < {"secret-key", "key"}:
                    raise DemoError(f"supervisor keygen: exit code {done.returncode}: {(done.stderr or done.stdout).strip()}")
                with open(path + ".pub", "w", encoding="ascii") as file:
                    file.write(pair["key"] + "\n")
                text = f"name = {name}\nsecret-key = {pair['secret-key']}\n"
                with open(os.open(path + ".new", os.O_CREAT | os.O_WRONLY | os.O_TRUNC, 0o600), "w", encoding="ascii") as file:
                    file.write(text)
                os.replace(path + ".new", path)
            with open(path + ".pub", encoding="ascii") as file:
                public[name] = file.read().strip()
        return public

    def _database_key(self):
        """Made once: the sites' passwords follow from it."""
        path = os.path.join(self.state.cluster, "database.key")
        if not os.path.exists(path):
            with open(os.open(path + ".new", os.O_CREAT | os.O_WRONLY | os.O_TRUNC, 0o600), "wb") as file:
                file.write(base64.b64encode(secrets.token_bytes(32)))
            os.replace(path + ".new", path)
        with open(path, "rb") as file:
            return file.read()

    def _write_config(self):
        keys = self.keys()
        tunnel = None if self.plain else {name: production.node_lines(f"{NETWORK}.{number}", pathlib.Path(self.state.cluster, f"{name}.conf"))
                                          for name, (_, number) in NODES.items()}
        text = cluster_file(keys, self.shares, php.versions()[-1].number if self._names_php_versions() else None,
                            [*self.access.cluster_lines(), *host_servers.CLUSTER_LINES * self.has_outside], tunnel, self._earlier_file())
        text += small_sites(len(self.shares), self.count, self.database)
        changed = self._write_cluster_file(text)
        self._check_config()
        for name, (role, _) in NODES.items():
            with open(os.path.join(self.state.cluster, name + ".conf"), "rb") as file:
                node = file.read()
            if wants_database(self.shares) and role != "web":
                node += b"database-key = " + self._database_key() + b"\n"
            if self.has_outside and role == "data":
                node += host_servers.SECRETS
            content = io.BytesIO()
            with tarfile.open(fileobj=content, mode="w", format=tarfile.USTAR_FORMAT) as tar:
                for member, data, mode in (("node.conf", node, 0o600), ("cluster.conf", text.encode(), 0o644)):
                    info = tarfile.TarInfo(member)
                    info.size, info.mode, info.mtime = len(data), mode, changed
                    tar.addfile(info, io.BytesIO(data))
            # A running machine reads its disk at boot only: it is replaced, never changed under it.
            path = self._disk(name, "config")
            with open(os.open(path + ".new", os.O_CREAT | os.O_WRONLY | os.O_TRUNC, 0o600), "wb") as file:
                file.write(content.getvalue())
            os.replace(path + ".new", path)

    def _write_cluster_file(self, text):
        """When it was changed: what was applied after that counts for the machines (`demo apply`)."""
        path = os.path.join(self.state.cluster, "cluster.conf")
        with open(path, "a+", encoding="ascii") as file:
            file.seek(0)
            if file.read() != text:
                file.truncate(0)
                file.write(text)
        return int(os.stat(path).st_mtime)

    def _check_config(self):
        """Machines that refuse it would just stand there: an application's lines, or the environment's, are anybody's."""
        with tempfile.TemporaryDirectory() as directory:
            shutil.copy(os.path.join(self.state.cluster, "cluster.conf"), directory)
            done = subprocess.run([os.path.join(self.build, "supervisor"), "check", directory], capture_output=True, text=True, check=False)
        if done.returncode != 0:
            raise DemoError(done.stderr.strip().replace(directory, self.state.cluster))

    def _parts(self, role):
        return ["mariadb"] * wants_database(self.shares) + ["restic"] * (RESTIC or self.has_outside) if role == "data" else []

    def _inputs(self, role):
        """A hash over all that an image is made of: the program, the bakery, and for data the site."""
        digest = hashlib.sha256(" ".join(self._parts(role)).encode())
        files = [os.path.join(self.build, "supervisor"), *([PHP_PROGRAM] if role == "php" and PHP_PROGRAM else [])]
        for path, directories, names in os.walk(os.path.join(TOP, "image")):
            directories[:] = sorted(d for d in directories if d not in ("demo", "__pycache__"))
            files += [os.path.join(path, name) for name in sorted(names) if not name.endswith(".md")]
        for top in filter(None, (self.site or SITE, self.app and self.app_share.folder)) if role == "data" else ():
            for path, directories, names in os.walk(top):
                directories.sort()
                files += [os.path.join(path, name) for name in sorted(names) if os.path.isfile(os.path.join(path, name))]
        for path in files:
            with open(path, "rb") as file:
                content = file.read()
            digest.update(f"{os.path.relpath(path, TOP)} {len(content)}\n".encode())
            digest.update(content)
        return digest.hexdigest()

    def _bake(self, role, say):
        directory = self.image(role)
        stamp = os.path.join(directory, "inputs")
        inputs = self._inputs(role)
        try:
            with open(stamp, encoding="ascii") as file:
                if file.read().strip() == inputs:
                    return
        except FileNotFoundError:
            pass
        os.makedirs(directory, exist_ok=True)
        say(f"building the {role} image ({ROLES.index(role) + 1} of {len(ROLES)})")
        command = [os.path.join(TOP, "image", "bake.sh"), f"--profile={role}", "--older-kernel", "--out", directory]
        command += [] if self.plain else production.IMAGE_OPTIONS
        command += [f"--with={part}" for part in self._parts(role)]
        if role == "data":
            command += ["--add", f"{self.site or SITE}:{SITE_IN_IMAGE}", "--add", f"{SMALL_SITE}:{SITE_IN_IMAGE}-small"]
        if role == "php" and PHP_PROGRAM:
            command += ["--add", f"{PHP_PROGRAM}:/usr/lib/{os.path.basename(PHP_PROGRAM)}"]
        if role == "data" and self.app:
            command += ["--add", f"{self.app_share.folder}:{SITE_IN_IMAGE}/{self.app_share.name}"]
        with subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as baker:
            for line in baker.stdout:
                say(line.rstrip())
        if baker.returncode != 0:
            raise DemoError(f"{' '.join(command)}: exit code {baker.returncode}")
        with open(stamp, "w", encoding="ascii") as file:
            file.write(inputs + "\n")
