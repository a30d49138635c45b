"""The host that customers leave: Debian 12 with Apache, mod_php, MariaDB and sshd as installed, in namespaces of its own."""

import concurrent.futures
import contextlib
import ctypes
import fcntl
import os
import pathlib
import shutil
import socket
import subprocess
import sys

import cpanel

TOP = pathlib.Path(__file__).resolve().parents[2]
sys.path.append(str(TOP / "image"))
from baking import archive  # noqa: E402

ROOT = pathlib.Path(os.environ.get("CACHE", TOP / ".cache")) / "old-server"
PACKAGES = "apache2,libapache2-mod-php,libapache2-mpm-itk,php-curl,php-gd,php-mbstring,php-mysql,php-xml,php-zip,mariadb-server,openssh-server,cron"
PASSWORD = "an old password"  # of all databases
BOOT = """mount -t tmpfs tmpfs layers; mkdir layers/upper layers/work
mount -t overlay -o "lowerdir=$1,upperdir=layers/upper,workdir=layers/work" overlay root
mount --rbind /dev root/dev; mount -t proc proc root/proc; mount --bind home root/home; ip link set lo up
exec chroot root sh -ec 'a2enmod -q rewrite headers expires; mkdir -p /run/sshd; service mariadb start; service apache2 start; echo up; cat; exit'"""
VHOST = """<VirtualHost *:80>
ServerName {domain}
DocumentRoot /home/{user}/{root}
AssignUserID {user} {user}
<Directory /home/{user}>
AllowOverride All
Require all granted
</Directory>
</VirtualHost>
"""


def install():
    with open(f"{ROOT}.lock", "w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not ROOT.exists():
            shutil.rmtree(f"{ROOT}.new", ignore_errors=True)
            proxies = [line for line in subprocess.check_output(["apt-config", "dump", "Acquire"], text=True).splitlines() if "::http" in line]
            subprocess.run(["mmdebstrap", "--quiet", "--variant=essential", *(f"--aptopt={line}" for line in proxies), f"--keyring={archive.KEYRING}",
                            f"--include={PACKAGES}", archive.CODENAMES[12], f"{ROOT}.new", archive.host_mirrors()[0]], check=True)
            os.rename(f"{ROOT}.new", ROOT)


class OldServer:
    def __init__(self, folder, pid):
        self.folder, self.pid, self.homes = folder, pid, folder / "home"
        self.enter = ["nsenter", "-m", "-n", "-p", "-r", "-w", "-t", pid]
        self.domains, self.databases = {}, {}  # by user

    def run(self, script, user="root", text=""):
        done = subprocess.run([*self.enter, "su", "-", user, "-c", f"set -e; {script}"], input=text.encode(), capture_output=True)
        assert done.returncode == 0, (script, done.stdout[-2000:], done.stderr[-2000:])
        return done.stdout

    def connect(self):
        def inside():
            with open(f"/proc/{self.pid}/ns/net") as namespace:
                assert ctypes.CDLL(None).setns(namespace.fileno(), 0) == 0
            return socket.create_connection(("127.0.0.1", 80))
        with concurrent.futures.ThreadPoolExecutor() as thread:
            return thread.submit(inside).result()

    def add_domain(self, user, domain, root="public_html"):
        if user not in self.domains:
            self.run(f"useradd -ms /bin/bash {user}")
        self.domains.setdefault(user, {})[domain] = root
        self.run(f"mkdir -p {root}", user)
        self.run(f"cat > /etc/apache2/sites-enabled/{domain}.conf; service apache2 restart", text=VHOST.format(**locals()))
        return self.homes / user / root

    def add_database(self, user, name):
        self.databases.setdefault(user, []).append(name)
        self.run("mysql", text=f"CREATE DATABASE {name}; {cpanel.grants(name, PASSWORD)}")

    def give(self, user):
        self.run(f"chown -R {user}: /home/{user}")

    def ssh_config(self, *users):
        """For the host name `old`."""
        if not (self.folder / "key").exists():
            subprocess.run(["ssh-keygen", "-qt", "ed25519", "-N", "", "-f", self.folder / "key"], check=True)
        for user in users:
            self.run("mkdir -p .ssh; cat > .ssh/authorized_keys", user, (self.folder / "key.pub").read_text())
        return (f"Host old\nProxyCommand {' '.join(self.enter)} /usr/sbin/sshd -i\nIdentityFile {self.folder}/key\n"
                f"UserKnownHostsFile {self.folder}/known\nStrictHostKeyChecking accept-new\n")

    def archive(self, user):
        (domain, _), *addons = self.domains[user].items()
        names = self.databases.get(user, [])
        files = cpanel.settings(user, domain, dict(addons)) | {f"mysql/{name}.sql": self.run(f"mysqldump --routines {name}") for name in names}
        files["mysql.sql"] = b"".join(self.run(f"mysql -Nre 'SHOW GRANTS FOR {name}@localhost'") for name in names)
        files[f"cron/{user}"] = self.run("crontab -l || true", user)
        return cpanel.pack(self.folder / f"cpmove-{user}.tar.gz", files, f"cpmove-{user}/", self.homes / user)


@contextlib.contextmanager
def running(folder):
    install()
    for name in ("layers", "root", "home"):
        (folder / name).mkdir()
    with subprocess.Popen(["unshare", "-mnpi", "--kill-child", "sh", "-ec", BOOT, "sh", ROOT.absolute()], cwd=folder, stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE, env={"PATH": "/usr/sbin:/usr/bin"}) as process:
        assert b"up\n" in process.stdout
        yield OldServer(folder, subprocess.check_output(["pgrep", "-P", str(process.pid)], text=True).strip())
