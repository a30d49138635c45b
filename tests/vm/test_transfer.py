"""What a site's owner sends by SFTP and rsync outlives the machines that it passes through: he connects again and goes on, and no visitor ever
gets half of a file."""

import concurrent.futures
import http.client
import os
import re
import signal
import subprocess
import sys
import threading
import time

from nodes import TOP, recipe, wait_for

sys.path.append(os.path.join(TOP, "image"))
from baking.debs import Debs  # noqa: E402
from baking.tools import Tools  # noqa: E402

CACHE = os.environ.get("CACHE", os.path.join(TOP, ".cache"))
SITE = "a.example"
SIZE = 12_000_000


class Owner:
    def __init__(self, cluster, place):
        self.cluster, self.place = cluster, place
        self.tools = Tools(CACHE, Debs(CACHE, "test-rsync", ["rsync"]))
        subprocess.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", f"{place}/key"], check=True)
        with open(f"{place}/key.pub", encoding="ascii") as public, open(f"{cluster.state.cluster}/cluster.conf", encoding="ascii") as file:
            text = file.read().replace(f"[site {SITE}]\n", f"[site {SITE}]\nssh-key = {public.read()}")
        with open(f"{place}/cluster.conf", "w", encoding="ascii") as file:
            file.write(text)
        cluster.demo("apply", f"{place}/cluster.conf")
        # Whoever answers, it is the one that was there first.
        self.options = ["-F", "none", "-o", f"UserKnownHostsFile={place}/known", "-o", "StrictHostKeyChecking=accept-new", "-o", "BatchMode=yes",
                        "-o", "IdentitiesOnly=yes", "-i", f"{place}/key", "-o", f"Port={cluster.port + recipe.SSH_ABOVE}"]

    def sftp(self, *options):
        return ["sftp", "-b", "-", *options, *self.options, f"{SITE}@127.0.0.1"]

    def rsync(self, name, *options):
        return [self.tools.path("/usr/bin/rsync"), "-t", *options, "-e", "ssh " + " ".join(self.options), f"{self.place}/{name}",
                f"{SITE}@127.0.0.1:."]

    def run(self, command, text=""):
        return subprocess.run(command, input=text, capture_output=True, text=True, timeout=300, check=False)

    def arrived(self):
        """Bytes of what has no name yet."""
        lines = self.run(self.sftp(), "-ls -la .partial\n").stdout.splitlines()
        return max((int(line.split()[4]) for line in lines if line.startswith("-")), default=0)


class Visitor(threading.Thread):
    """Asks for a file again and again: it is not there, or whole."""

    def __init__(self, cluster, name, content):
        super().__init__(daemon=True)
        self.cluster, self.name_of_file, self.content = cluster, name, content
        self.wrong, self.missing, self.over = [], 0, threading.Event()

    def run(self):
        while not self.over.is_set():
            connection = http.client.HTTPConnection("127.0.0.1", self.cluster.port, timeout=120)
            try:
                connection.request("HEAD", f"/{self.name_of_file}", headers={"Host": SITE})
                answer = connection.getresponse()
                if answer.status == 200 and answer.headers["Content-Length"] != str(SIZE):
                    self.wrong.append(answer.headers["Content-Length"])
                self.missing += answer.status == 404
            except (OSError, http.client.HTTPException):
                pass  # its machine has died just now
            finally:
                connection.close()
            self.over.wait(0.3)


def run_briefly(client):
    """On a slow host, the upload would end while the test looks at it."""
    client.send_signal(signal.SIGCONT)
    time.sleep(2)
    client.send_signal(signal.SIGSTOP)


def goes_on(cluster, owner, name, slowly, again, whose_death, measured):
    """An upload, the death of a machine on its way, and the same command once more."""
    content = os.urandom(SIZE)
    with open(f"{owner.place}/{name}", "wb") as file:
        file.write(content)
    visitor = Visitor(cluster, name, content)
    visitor.start()
    with subprocess.Popen(slowly, stdin=subprocess.PIPE, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) as client:
        client.stdin.write(f"put {owner.place}/{name}\n")
        client.stdin.flush()
        try:
            wait_for("some of it", lambda: run_briefly(client) or owner.arrived() > 1_000_000)
            dead = wait_for("its node", whose_death)
            cluster.demo("kill", dead)
        finally:
            client.send_signal(signal.SIGCONT)
        begun = time.monotonic()
        _, said = client.communicate(timeout=300)
        assert client.returncode != 0, said
    measured(f"{dead} is lost: its client has heard of it, s", round(time.monotonic() - begun, 1))
    wait_for("the next connection", lambda: owner.run(owner.sftp(), "pwd\n").returncode == 0)
    measured(f"{dead} is lost: its client is connected again, s", round(time.monotonic() - begun, 1))
    done = wait_for("the rest", lambda: [done for done in [owner.run(again, f"put -a {owner.place}/{name}\n")] if done.returncode == 0])
    visitor.over.set()
    visitor.join()
    assert not visitor.wrong and visitor.missing > 0, (visitor.wrong, done)
    fetched = owner.run(owner.sftp(), f"get {name} {owner.place}/fetched\n")
    assert fetched.returncode == 0, fetched.stderr
    with open(f"{owner.place}/fetched", "rb") as file:
        assert file.read() == content
    cluster.demo("start", dead)
    cluster.wait_home()


def php_node(cluster):
    """The only one with an open connection to port 22. Earlier ones may have gone to the other."""
    found = [node for node in ("php1", "php2") if re.search(r":0016 \S+ 01 ", cluster.read(node, "/proc/net/tcp"))]
    return len(found) == 1 and found[0]


def web_node(cluster):
    return next(node for node in ("web1", "web2") if cluster.service(node, "address@web")["state"] == "ready")


def test_uploads_survive_the_machines_that_they_pass(reused, tmp_path, measured):
    cluster = reused
    cluster.favour_data()  # `apply` keeps all six busy at once
    owner = Owner(cluster, str(tmp_path))
    wait_for("the first connection", lambda: owner.run(owner.sftp(), "pwd\n").returncode == 0)
    php = owner.run(["ssh", *owner.options, f"{SITE}@127.0.0.1", "php"], "<?php echo getcwd(); exit(7);")
    assert (php.returncode, php.stdout) == (7, f"/srv/{SITE}"), php
    busy = "for ($end = time() + 30; time() < $end;); echo PHP_SAPI;"
    with concurrent.futures.ThreadPoolExecutor() as pool:
        command = pool.submit(cluster.demo, "client", "run", "b.example", "--", "php", "-r", busy)
        wait_for("the busy site first", lambda: re.match(r"SITE .*\nb.example +\d\d+ +\d+ MiB", cluster.demo("client", "top").stdout))
        assert command.result().stdout == "cli"
    goes_on(cluster, owner, "film.bin", owner.sftp("-l", "8000"), owner.sftp(), lambda: php_node(cluster), measured)
    goes_on(cluster, owner, "tape.bin", owner.rsync("tape.bin", "--bwlimit=1000"), owner.rsync("tape.bin"), lambda: web_node(cluster),
            measured)
