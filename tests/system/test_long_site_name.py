"""A customer's domain has more than 31 characters, and an umlaut. Her section is called as she writes it, and so is her site everywhere."""

import os
import subprocess

from filled_site import CLUSTER, site, tar  # noqa: F401
from https_site import change_cluster, names, needs_tls, said, secure_site
from network import Inside
from sandboxed_site import pytestmark  # noqa: F401
from site_owners import Customers, needs_ssh
from supervised import BINARY, wait_for

TYPED = "Bäckerei-und-Konditorei-Müller.example"
HOST = TYPED.lower().encode("idna").decode()
SHORT = "xn--bckerei-und-kondit-ba953e1b"
SECTION = f"[share {TYPED}]\naddress = nfs-a\nuser = 1003\n"


@needs_tls
def test_it_has_pages_a_certificate_and_services_that_verbs_find():
    s = secure_site({"srv/a.example/index.php": "<?php echo 'A';", f"srv/{SHORT}/index.php": "<?php error_log('bread'); echo __DIR__;",
                     f"srv/{SHORT}/.sessions/": None})
    change_cluster(s, end=SECTION + "names = Brot.example., kuchen.example")
    with s:
        for name in ("certificates", "lighttpd", f"php-cgi@{SHORT}"):
            s.wait_state(name, "ready")
        with Inside(f"/proc/{s.main_pid()}/ns/net"):
            for host in (HOST, f"www.{HOST}", "brot.example", "kuchen.example"):
                wait_for(host, lambda host=host: said(host) == (200, f"/srv/{SHORT}"))
            wait_for("its certificate", lambda: said(HOST, port=443) and set(names(HOST)) == {HOST, f"www.{HOST}", "brot.example", "kuchen.example"})
        for name in (TYPED, HOST, SHORT):
            assert f"php-cgi@{SHORT}" in s.ctl("status", f"php-cgi@{name}").stdout
            assert s.ctl("log", f"php-cgi@{name}").returncode == 0


@needs_ssh
def test_she_logs_in_by_either_name(tmp_path):
    s = Customers(tmp_path)
    os.mkdir(f"{s.stage}/srv/{SHORT}")
    change_cluster(s, end=SECTION + f"ssh-key = {s.keys['eve']}")
    with s:
        s.in_network("sh", "-c", f"chown 1003 /srv/{SHORT}; echo bread >/srv/{SHORT}/menu.txt")
        for login in (HOST, SHORT):
            assert "menu.txt" in s.sftp("eve", "ls", login).stdout
            assert s.sftp("bob", "ls", login).returncode != 0


def test_fill_takes_the_name_as_she_writes_it(site):  # noqa: F811
    site.stop()
    with open(site.where / "cluster.conf", "a", encoding="utf-8") as file:
        file.write(SECTION)
    (site.data / SHORT).mkdir(mode=0o750)
    os.chown(site.data / SHORT, 1003, 33)
    site.start()
    code, output = site.fill(f"{TYPED}/shop", archive=tar(("menu.txt", "bread")))
    assert code == 0 and (site.data / SHORT / "shop" / "menu.txt").read_text() == "bread", output


def test_check_warns_of_spellings_that_it_must_take_literally(tmp_path):
    """Earlier releases took both, so neither may change its meaning."""
    cluster = CLUSTER.format(key="none").replace("[share a.example]", "[share a.example.]")
    (tmp_path / "cluster.conf").write_text(cluster + 'closed = "/a /b" "/my files"\n')
    done = subprocess.run([BINARY, "check", tmp_path], capture_output=True, text=True, check=False)
    output = done.stdout + done.stderr
    assert done.returncode == 0 and '"/a /b" is one path' in output and "my files" not in output and "the final dot" in output, output
