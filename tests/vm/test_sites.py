"""A site comes, changes and goes while the machines run: whoever visits another one sees nothing of it."""

import http.client
import os
import ssl
import threading
import time

from nodes import recipe, wait_for
from vm_settings import SITE, apply, says


class Visitor:
    """Of b.example, all the time: a file, a page, a slow page, all of them by http and https; and one download that is read slowly."""

    def __init__(self, cluster):
        self.cluster, self.over = cluster, threading.Event()
        self.wrong, self.seen, self.longest = [], {}, 0.0
        self.threads = [threading.Thread(target=self.ask, args=(path, text, secure), daemon=True) for secure in (False, True)
                        for path, text in {"/still.txt": None, "/who.php": b'{"php"', "/who.php?ms=4000": b'{"php"'}.items()]
        self.threads.append(threading.Thread(target=self.load, daemon=True))

    def connect(self, secure):
        if not secure:
            return http.client.HTTPConnection("127.0.0.1", self.cluster.port, timeout=60)
        return http.client.HTTPSConnection("127.0.0.1", self.cluster.port + recipe.HTTPS_ABOVE, timeout=60,
                                           context=ssl._create_unverified_context())

    def ask(self, path, text, secure):
        while not self.over.is_set():
            begun = time.monotonic()
            try:
                connection = self.connect(secure)
                connection.request("GET", path, headers={"Host": "b.example"})
                answer = connection.getresponse()
                body = answer.read()
                connection.close()
                if answer.status != 200 or (text and not body.startswith(text)):
                    self.wrong.append((time.strftime('%T'), path, secure, answer.status, body[:200]))
            except (OSError, http.client.HTTPException) as error:
                self.wrong.append((time.strftime('%T'), path, secure, repr(error)))
            self.seen[path, secure] = self.seen.get((path, secure), 0) + 1
            if "ms=" not in path:
                self.longest = max(self.longest, time.monotonic() - begun)
                time.sleep(0.1)

    def load(self):
        """From before the first change until after the last one."""
        connection = self.connect(False)
        connection.request("GET", "/large.bin", headers={"Host": "b.example"})
        answer, got = connection.getresponse(), 0
        try:
            while part := answer.read(1 << 14):
                got += len(part)
                if not self.over.is_set():
                    time.sleep(0.5)
        except (OSError, http.client.HTTPException) as error:
            self.wrong.append((time.strftime('%T'), "the download", got, repr(error)))
        if got != 1 << 24:
            self.wrong.append((time.strftime('%T'), "the download", got))

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        return self

    def __exit__(self, *error):
        self.over.set()
        for thread in self.threads:
            thread.join()


def comes_changes_and_goes(cluster, before, measured):
    # A site that can rest gets no certificate of its own without an authority.
    begun = apply(cluster, before + SITE + "idle-stop = never\ndatabase = yes\ncron = * * * * * php ticked.php\n")
    wait_for("the new site", lambda: (says(cluster, "/who.php") or "").startswith('{"php"'))
    measured("a new site's first page after the last node knew of it, s", round(time.monotonic() - begun, 1))
    wait_for("its certificate", lambda: "c.example" in cluster.certificate("c.example"))
    measured("and its certificate, s", round(time.monotonic() - begun, 1))
    wait_for("its database", lambda: says(cluster, "/words.php?add=new") == '["new"]')
    wait_for("its task", lambda: says(cluster, "/ticked.txt") == "ticked")

    apply(cluster, before + SITE + "memory = 64M\nnames = other.example\nclosed = /ticked.txt\n")
    wait_for("its own workers", lambda: says(cluster, "/limit.php", "other.example") == str(64 << 20))
    wait_for("what is closed", lambda: cluster.get("/ticked.txt", "c.example")[0] == 403)

    apply(cluster, before)
    wait_for("its end", lambda: cluster.get("/ticked.txt", "c.example")[0] == 404)
    for node in ("php1", "php2"):
        wait_for(f"{node} has it no more", lambda node=node: "/srv/c.example" not in cluster.mounts(node))
    apply(cluster, before + SITE)
    wait_for("its return, as it was", lambda: says(cluster, "/ticked.txt") == "ticked")


def test_a_site_comes_changes_and_goes_and_no_other_one_notices(reused, measured):
    cluster = reused
    for node in ("php1", "php2"):
        cluster.mount(node, "b.example")
    assert says(cluster, "/download.php", "b.example") == "made"
    with open(os.path.join(cluster.state.cluster, "cluster.conf"), encoding="ascii") as file:
        before = file.read()
    starts = {(node, name): cluster.service(node, name)["starts"]
              for node, name in {"web1": "lighttpd", "web2": "nginx", "php1": "php-cgi@b.example", "php2": "php-cgi@b.example",
                                 "data2": "nfsd@nfs-b"}.items()}
    with Visitor(cluster) as visitor:
        comes_changes_and_goes(cluster, before, measured)
    assert visitor.wrong == []
    assert len(visitor.seen) == 6 and min(visitor.seen.values()) > 5
    measured("the other site's longest page, s", round(visitor.longest, 2))
    assert {(node, name): cluster.service(node, name)["starts"] for node, name in starts} == starts

    # The node that would make its directory is away.
    cluster.demo("kill", "data1")
    apply(cluster, before + SITE.replace("c.example", "d.example").replace("seed", "# seed"))
    wait_for("its directory", lambda: cluster.send("data2", "d.example", {"new.txt": b"new"}))
    wait_for("its file", lambda: says(cluster, "/new.txt", "d.example") == "new")
