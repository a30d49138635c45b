"""A site comes, changes and goes by a reload, while somebody asks another one all the time: the shipped web server and PHP, no machines."""

import os
import pathlib
import threading

from https_site import ask, names, needs_tls, said, secure_site
from network import Inside
from sandboxed_site import pytestmark  # noqa: F401
from supervised import wait_for

PAGES = {
    "srv/a.example/index.php": "<?php echo 'A';",
    "srv/a.example/slow.php": "<?php sleep(3); echo 'slow A';",
    "srv/a.example/file.txt": "static A",
    "srv/c.example/index.php": "<?php echo 'C ', posix_geteuid(), ' ', ini_get('memory_limit');",
    "srv/c.example/public/file.txt": "public C",
    "srv/c.example/.htpasswd": "anna:{SHA}5en6G6MezRroT3XKqkdPOmY/BfQ=",  # secret
    "srv/c.example/.htpasswd-new": "ben:{SHA}5en6G6MezRroT3XKqkdPOmY/BfQ=",
}
SITE = "[share c.example]\naddress = nfs-a\nuser = 1003\n"


class Visitor:
    """Of a.example, until it ends: by http and https, files, pages and slow pages, and one download that is read by and by."""

    def __init__(self):
        self.seen = dict.fromkeys(("/file.txt", "/", "/slow.php"), 0)
        self.wrong, self.over = [], threading.Event()
        self.threads = [threading.Thread(target=self.ask, args=(path, port, text)) for port in (80, 443)
                        for path, text in {"/file.txt": b"static A", "/": b"A", "/slow.php": b"slow A"}.items()]

    def ask(self, path, port, text):
        while not self.over.is_set():
            try:
                answer = ask("a.example", path, port)
                body = answer.read()
                if (answer.status, body) != (200, text):
                    self.wrong.append((path, port, answer.status, body[:100]))
            except OSError as error:
                self.wrong.append((path, port, error))
            self.seen[path] += 1

    def __enter__(self):
        for thread in self.threads:
            thread.start()
        self.download = ask("a.example", "/large")
        assert self.download.read(1000) == bytes(1000)
        return self

    def __exit__(self, *error):
        self.over.set()
        for thread in self.threads:
            thread.join()


def reload_with(s, before, more=""):
    s.write("cluster.conf", before + more)
    answer = s.ctl("reload")
    assert answer.returncode == 0, answer.stderr
    return sorted(answer.stdout.splitlines())


@needs_tls
def test_a_site_comes_changes_and_goes_and_no_other_one_notices():
    with secure_site(PAGES) as s:
        s.wait_state("certificates", "ready")
        s.wait_state("php-cgi@a.example", "ready")
        server, pages = s.wait_state("lighttpd", "ready"), s.status("php-cgi@a.example")
        made = s.in_network("sh", "-ec", "head -c 30000000 /dev/zero >/srv/a.example/large; chmod 644 /srv/a.example/large; "
                            "mkdir /srv/c.example/.sessions; chown -R 1003:33 /srv/c.example; chmod 750 /srv/c.example")
        assert made.returncode == 0, made.stderr
        with open(os.path.join(s.config, "cluster.conf"), encoding="utf-8") as file:
            before = file.read()
        with Inside(f"/proc/{s.main_pid()}/ns/net"), Visitor() as visitor:
            assert said("c.example")[0] == 404
            done = reload_with(s, before, SITE)
            assert "started php-cgi@c.example" in done and not [line for line in done if line.startswith("restarted")]
            wait_for("the new site", lambda: said("c.example") == (200, "C 1003 134217728"))
            wait_for("its certificate", lambda: names("c.example") == ["c.example", "www.c.example"])
            assert said("c.example", port=443) == (200, "C 1003 134217728")

            reload_with(s, before, SITE + "memory = 64M\nclosed = /public\nnames = other.example\n")
            wait_for("what is closed", lambda: said("other.example", "/public/file.txt") == (403, said("other.example", "/public/x")[1]))
            wait_for("its own workers", lambda: said("c.example") == (200, "C 1003 67108864"))
            reload_with(s, before, SITE + "root = /public\n")
            wait_for("another directory", lambda: said("c.example", "/file.txt") == (200, "public C"))

            assert "started passwords" in reload_with(s, before, SITE + "password = / /.htpasswd\n")
            wait_for("a question for the password", lambda: said("c.example", "/public/file.txt", 443)[0] == 401)
            anna = {"Authorization": "Basic YW5uYTpzZWNyZXQ="}
            wait_for("an answer to it", lambda: said("c.example", "/public/file.txt", 443, **anna) == (200, "public C"))

            assert "reloaded passwords" in reload_with(s, before, SITE + "password = / /.htpasswd-new\n")
            ben = {"Authorization": "Basic YmVuOnNlY3JldA=="}
            wait_for("the other file", lambda: said("c.example", "/public/file.txt", 443, **ben) == (200, "public C"))

            assert "stopped php-cgi@c.example" in reload_with(s, before)
            wait_for("its end", lambda: said("c.example")[0] == 404)
            assert "started php-cgi@c.example" in reload_with(s, before, SITE)
            wait_for("its return", lambda: said("c.example") == (200, "C 1003 134217728"))
            rounds = dict(visitor.seen)
            wait_for("more of each kind", lambda: all(visitor.seen[path] > rounds[path] + 1 for path in rounds))
        assert visitor.wrong == []
        assert len(visitor.download.read()) == 30000000 - 1000
        for name, then in {"lighttpd": server, "php-cgi@a.example": pages}.items():
            now = s.status(name)
            assert (now["pid"], now["starts"]) == (then["pid"], then["starts"])


@needs_tls
def test_a_change_that_cannot_reach_the_workers_is_not_lost_in_silence():
    with secure_site(PAGES) as s:
        starts = s.wait_state("certificates", "ready")["starts"]
        copy = pathlib.Path(s.run, "cluster/cluster.conf")
        before = copy.read_text()
        copy.with_name("new").mkdir()  # the write fails, as in a full /run
        s.write("cluster.conf", before + SITE)
        refused = s.ctl("reload")
        assert refused.returncode != 0 and "cannot write cluster/cluster.conf" in refused.stderr and not refused.stdout
        copy.with_name("new").rmdir()
        assert "reloaded certificates" in reload_with(s, before, SITE + "suspended = yes\n")

        whole = copy.read_text()
        copy.write_text("[broken\n")
        s.ctl("reload", "certificates")
        wait_for("the failure", lambda: s.status("certificates")["starts"] > starts)
        copy.write_text(whole)
        s.wait_state("certificates", "ready")
