"""Each site by HTTPS: the shipped server that has the ports, and the services for its certificates, in their sandboxes."""

import json
import os
import pathlib
import re
import signal
import socket
import ssl
import time

from https_site import (ask, authority, begins_in, certificate, change_cluster, connect, names, needs_authority, needs_tls, new_site,  # noqa: F401
                        own_pair, serial, shown, trusted_authority)
from network import Inside
from outside import whole_log
from sandboxed_site import pytestmark  # noqa: F401
from supervised import children_of_all, wait_for

BUSY_S = 7  # more than LOOK_MS and ASK_MS of https.c
TELL = """<?php
error_reporting(0);
echo json_encode(['https' => $_SERVER['HTTPS'] ?? '', 'got' => array_filter(array_map(fn($path) => file_get_contents($path) ?: scandir($path),
    ['/srv/.certificates', '/srv/.certificates/a.example.pem', '/srv/.certificates/self-signed/a.example.pem', '/run/https',
     '/run/https/a.example.pem', '/run/https/.default.pem']))]);
"""


@needs_tls
def test_each_site_is_there_by_https_with_a_certificate_of_its_own(new_site):
    with new_site({"srv/a.example/index.php": TELL, "srv/b.example/file.txt": "static B"}) as s:
        assert s.in_network("ip", "addr", "add", "fd00::1/128", "dev", "lo").returncode == 0
        change_cluster(s, top="trusted-proxy = 127.0.0.9", b="names = shop.example *.shop.example\nhttps = redirect\nhsts = 30",
                       end="[address web]\nrole = web\naddress = 127.0.1.2/8\naddress6 = fd00::1/64\nprefer = web1")
        assert s.ctl("reload").returncode == 0
        s.wait_state("https", "ready")
        s.wait_state(s.public, "ready")
        with Inside(f"/proc/{s.main_pid()}/ns/net"):
            with connect("a.example") as browser:
                assert (browser.version(), browser.selected_alpn_protocol()) == ("TLSv1.3", "h2")
            with connect("a.example", ssl.TLSVersion.TLSv1_2, "fd00::1") as browser:
                assert browser.version() == "TLSv1.2"
            assert s.in_network("curl", "-sk", "--noproxy", "*", "-w", " by %{http_version}", "--resolve", "b.example:443:127.0.0.1",
                                "https://b.example/file.txt").stdout == "static B by 2"
            assert names("a.example") == names("unknown.example") == ["a.example", "www.a.example"]
            wait_for("the names that came later", lambda: names("b.example") == ["b.example", "www.b.example", "shop.example", "*.shop.example"])
            assert names("any.shop.example") == names("b.example")
            # Port 80 goes on as it was, where nothing else is said. No page gets at a key.
            assert json.loads(ask("a.example").read()) == {"https": "on", "got": []}
            assert json.loads(ask("a.example", port=80).read()) == {"https": "", "got": []}
            sent = ask("shop.example:8080", "/file.txt?a=b%20c", port=80)
            assert (sent.status, sent.getheader("Location")) == (301, "https://shop.example/file.txt?a=b%20c")
            # A proxy has spoken TLS with the visitor already. Anybody may say so.
            proxied = {"X_Forwarded_For": "192.0.2.5", "X_Forwarded_Proto": "https"}
            assert ask("b.example", "/file.txt", 80, "127.0.0.9", **proxied).read() == b"static B"
            assert ask("b.example", "/file.txt", 80, **proxied).status == 301
            assert ask("b.example", "/.well-known/acme-challenge/x", port=80).status == 404
            kept = ask("b.example", "/file.txt")
            assert (kept.read(), kept.getheader("Strict-Transport-Security")) == (b"static B", "max-age=2592000")
        missing = s.status("certificates")["why"]
        assert re.search(r"a\.example since \d{4}-\d\d-\d\d, b\.example since ", missing)
        assert "b.example: browsers warn" in s.ctl("why").stdout


@needs_tls
def test_a_new_certificate_costs_no_connection(new_site, tmp_path):
    """Twice: whoever is in the middle of a download gets all of it, and whoever comes meanwhile is answered."""
    with new_site({"srv/a.example/index.php": TELL}) as s:
        s.wait_state("certificates", "ready")
        servers = {name: s.wait_state(name, "ready") for name in ("lighttpd", s.public)}
        assert s.in_network("sh", "-c", "head -c 30000000 /dev/zero >/srv/a.example/large && chmod 644 /srv/a.example/large").returncode == 0
        with Inside(f"/proc/{s.main_pid()}/ns/net"):
            downloads = []
            for name in ("www.a.example", "other.example"):
                downloads.append(ask("a.example", "/large"))
                assert downloads[-1].read(1000) == bytes(1000)
                taken = certificate(s, "put", "a.example", *own_pair(tmp_path, "a.example", name))
                assert taken.returncode == 0, taken.stderr
                wait_for("the new certificate", lambda: ask("a.example").status == 200 and names("a.example") == ["a.example", name])
            for download in downloads:
                assert len(download.read()) == 30000000 - 1000
        for name, before in servers.items():
            after = s.status(name)
            assert (after["pid"], after["starts"]) == (before["pid"], before["starts"])
        wait_for("the end of those that finished the downloads", lambda: not children_of_all().get(s.outside(servers["lighttpd"]["pid"])))


@needs_tls
def test_a_certificate_that_comes_while_process_1_is_busy_is_shown_afterwards(new_site, tmp_path):
    with new_site({"srv/a.example/index.php": TELL}) as s:
        s.wait_state("certificates", "ready")
        s.wait_state(s.public, "ready")
        worker = s.outside(s.wait_state("https", "ready")["pid"])
        os.kill(worker, signal.SIGSTOP)
        assert certificate(s, "put", "a.example", *own_pair(tmp_path, "a.example", "other.example")).returncode == 0
        s.signal(signal.SIGSTOP)
        try:
            os.kill(worker, signal.SIGCONT)
            time.sleep(BUSY_S)
        finally:
            s.signal(signal.SIGCONT)
        with Inside(f"/proc/{s.main_pid()}/ns/net"):
            wait_for("the new certificate", lambda: names("a.example") == ["a.example", "other.example"])


@needs_tls
def test_a_certificate_that_browsers_would_refuse_is_not_taken(new_site, tmp_path):
    """One that is good is shown at once, also while an authority that is asked for others answers nothing."""
    s = new_site({})
    change_cluster(s, top="acme = https://localhost:14000/dir")
    with s, Inside(f"/proc/{s.main_pid()}/ns/net"), socket.create_server(("127.0.0.1", 14000)):
        s.wait_state("https", "ready")
        good, key = own_pair(tmp_path, "a.example")
        (tmp_path / "other").mkdir()
        other, other_key = own_pair(tmp_path / "other", "b.example")
        old = begins_in(tmp_path / "old", -91 * 24 * 60, "a.example")
        (tmp_path / "small").mkdir()
        for files, expected in {
                own_pair(tmp_path / "small", "a.example", kind=["rsa:1024"]): "found a key that is too small",
                (good, other_key): "the first certificate is not that of the private key",
                (good,): "found no private key",
                (key,): "found no certificate",
                (other, other_key): "found a certificate for b.example, expected one for a.example",
                old: "found a certificate that ended on",
                begins_in(tmp_path / "soon", 3000, "a.example"): "found a certificate that begins on",
                ("/none",): "read /none: No such file"}.items():
            refused = certificate(s, "put", "a.example", *files)
            assert refused.returncode == 1 and expected in refused.stderr, refused.stderr
        assert "expected a [site" in certificate(s, "put", "c.example", good, key).stderr
        assert certificate(s, "put", "a.example", *begins_in(tmp_path / "now", 5, "a.example")).returncode == 0
        with open(good, encoding="ascii") as chain, open(key, encoding="ascii") as secret:
            taken = certificate(s, "put", "a.example", "--json", input=chain.read() + secret.read())
        assert taken.returncode == 0 and "www.a.example" in taken.stderr
        assert json.loads(taken.stdout)["code"] == 0

        def kind():
            listed = json.loads(certificate(s, "--json").stdout)
            return {row["site"]: row["kind"] for row in listed}
        wait_for("it to be shown", lambda: kind() == {"a.example": "own", "b.example": "self-signed"})
        wait_for("its next step", lambda: "next: put a new certificate" in certificate(s, "show", "a.example").stdout)
        row, = json.loads(certificate(s, "show", "a.example", "--json").stdout)
        assert [(host["name"], host["covered"]) for host in row["hosts"]] == [("a.example", True), ("www.a.example", False)]
        assert (row["next"]["step"], row["next"]["at"]) == ("replace", row["expires"])
        assert certificate(s, "remove", "a.example").returncode == 0
        wait_for("the other one to be shown", lambda: kind()["a.example"] == "self-signed")
        assert "has no certificate of your own" in certificate(s, "remove", "a.example").stderr
        assert "asking https://localhost:14000/dir" in s.status("certificates")["why"]


@needs_tls
@needs_authority
def test_an_authority_gives_certificates_and_renews_them(new_site, tmp_path):
    """To a site whose www. leads nowhere, and which sends visitors to https; not to one that it knows to be bad, which a person is told."""
    s = new_site({"srv/a.example/index.php": TELL})
    files, lines = trusted_authority(s, tmp_path)
    with s, authority(s, tmp_path, files, certificateValidityPeriod=6, domainBlocklist=["b.example"]), Inside(f"/proc/{s.main_pid()}/ns/net"):
        s.wait_state(s.public, "ready")
        assert "a.example since" in wait_for("it to say what is missing", lambda: s.status("certificates")["why"])
        change_cluster(s, a="https = redirect", top=lines)
        assert s.ctl("reload").returncode == 0

        def given():
            """When the present one was given out, if the authority did."""
            listed = json.loads(certificate(s, "--json").stdout)
            return {row["site"]: row["kind"] for row in listed} == {"a.example": "acme", "b.example": "self-signed"} and serial("a.example")
        first = wait_for("a certificate", given)
        wait_for("it to be shown", lambda: names("a.example") == ["a.example"])
        wait_for("the next one", lambda: serial("a.example") not in (first, None))
        assert ask("a.example").status == 200
        wait_for("what became of the other site", lambda: "b.example: the authority gave no certificate" in s.ctl("why").stdout)
        # The other site is renewed all the while: its lines push these out of the last 50, and its challenges come and go.
        wait_for("the authority's reason", lambda: "rejectedIdentifier" in whole_log(s, "certificates"))
        wait_for("no challenge to be left", lambda: s.in_network("ls", "-A", "/srv/.certificates/challenge").stdout == "")


@needs_tls
def test_a_certificate_that_lighttpd_refuses_does_not_reach_it(new_site, tmp_path):
    """It would stop the web server for all sites, on both nodes. The store is damaged here as by a restore that was cut off."""
    with new_site({"srv/a.example/file.txt": "A"}) as s, Inside(f"/proc/{s.main_pid()}/ns/net"):
        server = s.wait_state(s.public, "ready")
        wait_for("both certificates", lambda: s.status("https")["why"].startswith("2 of 2") and "b.example" in names("b.example"))
        assert s.ctl("stop", "certificates").returncode == 0
        before = shown("a.example", "-serial")

        def store(**texts):
            for site, text in texts.items():
                assert s.in_network("sh", "-ec", f"cat >/srv/.certificates/.{site}", input=text).returncode == 0
            s.in_network("sh", "-ec", f"cd /srv/.certificates; for site in {' '.join(texts)}; do mv .$site $site.example.pem; done")

        def texts(*hosts):
            return [pathlib.Path(path).read_text("ascii") for path in own_pair(tmp_path, *hosts)]
        chain, key = texts("a.example")
        for number, bad in enumerate((chain + texts("a.example")[1], (key + chain)[:-100], "garbage\n", "")):
            store(a=bad, b="".join(texts("b.example", f"{number}.example")))
            wait_for("the neighbour's new one", lambda number=number: f"{number}.example" in names("b.example"))
            assert "https: a.example: lighttpd refuses its new certificate" in s.ctl("why").stdout
            assert shown("a.example", "-serial") == before and ask("a.example", "/file.txt").read() == b"A"
        assert s.status(s.public)["starts"] == server["starts"]
        store(a=chain + key)
        wait_for("a good one", lambda: names("a.example") == ["a.example"] and "refuses" not in s.ctl("why").stdout)
