"""Each site by HTTPS: the shipped lighttpd, the care of its certificates and what brings them together, in their cages; no machines."""

import contextlib
import datetime
import http.client
import json
import os
import pathlib
import re
import shutil
import signal
import socket
import ssl
import subprocess
import sys

import pytest

sys.path.append(__file__.rsplit("/", 2)[0] + "/helpers")
from network import Inside  # noqa: E402
from outside import whole_log  # noqa: E402
from supervised import BINARY, SANITIZED, children_of_all, source_of, wait_for  # noqa: E402
from test_sandbox import NOTHING, Site, pytestmark, shipped  # noqa: E402, F401

needs_tls = pytest.mark.skipif(SANITIZED, reason="about other programs; once is enough")


def of(folder, name):
    with open(source_of(f"{folder}/{name}.service"), encoding="utf-8") as file:
        return file.read()


def secure_site(pages):
    """The file server's directory is where web nodes have it mounted."""
    services = {"lighttpd": shipped("lighttpd"), "php-cgi@": shipped("php-cgi@"), "network": NOTHING, "access-log@": NOTHING,
                "https": of("https", "https"), "https-store": NOTHING, "share-dirs": NOTHING,
                "certificates": of("certificates", "certificates").replace("shared /data/", "alone /srv/").replace("/data/", "/srv/")}
    return Site(services, "log lighttpd php-cgi@%{shares} certificates", {"srv/.certificates/": None, **pages})


def connect(host, version=ssl.TLSVersion.TLSv1_3, address="127.0.0.1"):
    """A browser that believes everybody, and offers HTTP/2."""
    context = ssl.create_default_context()
    context.check_hostname = False
    context.verify_mode = ssl.CERT_NONE
    context.maximum_version = version
    context.set_alpn_protocols(["h2", "http/1.1"])
    return context.wrap_socket(socket.create_connection((address, 443), timeout=30), server_hostname=host)


def shown(host, *what):
    """Of the certificate that it shows."""
    with connect(host) as s:
        pem = ssl.DER_cert_to_PEM_cert(s.getpeercert(True))
    return subprocess.run(["openssl", "x509", "-noout", *what], input=pem, capture_output=True, text=True, check=True).stdout


def names(host):
    return re.findall(r"DNS:([^,\s]+)", shown(host, "-ext", "subjectAltName"))


def serial(host):
    """If the authority for tests gave it out."""
    said = shown(host, "-serial", "-issuer")
    return said if "Pebble" in said else None


def ask(host, path="/", port=443, source="127.0.0.1", **headers):
    options = {"timeout": 30, "source_address": (source, 0)}
    if port == 443:
        connection = http.client.HTTPSConnection("127.0.0.1", port, context=ssl._create_unverified_context(), **options)
    else:
        connection = http.client.HTTPConnection("127.0.0.1", port, **options)
    connection.request("GET", path, headers={"Host": host, **{name.replace("_", "-"): value for name, value in headers.items()}})
    return connection.getresponse()


def own_pair(directory, *hosts, days=90, kind=("ec", "-pkeyopt", "ec_paramgen_curve:prime256v1")):
    """As an authority gives it out: two files."""
    key, wish, chain = (str(directory / name) for name in ("key.pem", "wish.pem", "chain.pem"))
    extension = "subjectAltName=" + ",".join(f"DNS:{host}" for host in hosts)
    for command in (["req", "-new", "-newkey", *kind, "-nodes", "-keyout", key, "-out", wish,
                     "-subj", "/CN=own", "-addext", extension],
                    ["x509", "-req", "-in", wish, "-signkey", key, "-days", str(days), "-copy_extensions", "copy", "-out", chain]):
        subprocess.run(["openssl", *command], check=True, capture_output=True)
    return chain, key


def begins_in(directory, minutes, *hosts):
    """A pair for 90 days from then on."""
    directory.mkdir()
    chain, key = own_pair(directory, *hosts)
    begin = datetime.datetime.now(datetime.timezone.utc) + datetime.timedelta(minutes=minutes)
    (directory / "index").write_text("", "ascii")
    (directory / "ca.conf").write_text(
        f"[ca]\ndefault_ca = own\n[own]\ndatabase = {directory}/index\nnew_certs_dir = {directory}\ndefault_md = sha256\npolicy = any\n"
        "rand_serial = yes\ncopy_extensions = copy\n[any]\ncommonName = supplied\n", "ascii")
    subprocess.run(["openssl", "ca", "-batch", "-notext", "-selfsign", "-config", directory / "ca.conf", "-keyfile", key, "-out", chain,
                    "-in", directory / "wish.pem", "-startdate", begin.strftime("%Y%m%d%H%M%SZ"),
                    "-enddate", (begin + datetime.timedelta(days=90)).strftime("%Y%m%d%H%M%SZ")], check=True, capture_output=True)
    return chain, key


def certificate(s, *words, **options):
    """The command, as on a data node."""
    return s.in_network("env", f"SUPERVISOR_CONFIG={s.config}", "SUPERVISOR_NODE=php1", "SUPERVISOR_CERTIFICATES=/srv/.certificates",
                        BINARY, "certificate", *words, **options)


def change_cluster(s, top="", end="", **lines):
    """Adds lines to the sections of shares: a = "https = redirect"."""
    path = os.path.join(s.config, "cluster.conf")
    with open(path, encoding="utf-8") as file:
        text = file.read()
    for share, line in lines.items():
        text = text.replace(f"[share {share}.example]\n", f"[share {share}.example]\n{line}\n")
    with open(path, "w", encoding="utf-8") as file:
        file.write(f"{top}\n{text}\n{end}\n")


@contextlib.contextmanager
def authority(s, directory, files, **config):
    """Debian's pebble, an ACME server for tests, on the loopback of the supervisor's own network. Host names lead there as well, but for that
    with www. of a.example, which leads nowhere."""
    settings = {"listenAddress": "127.0.0.1:14000", "managementListenAddress": "127.0.0.1:15000", "certificate": files[0], "privateKey": files[1],
                "httpPort": 80, "tlsPort": 443, **config}
    (directory / "pebble.json").write_text(json.dumps({"pebble": settings}), encoding="utf-8")
    run = ["nsenter", "--net", f"--target={s.main_pid()}", "env", "PEBBLE_VA_NOSLEEP=1", "PEBBLE_WFE_NONCEREJECT=0"]
    names_ = ["pebble-challtestsrv", "-defaultIPv4", "127.0.0.1", "-defaultIPv6", "", "-http01", "", "-https01", "", "-tlsalpn01", "",
              "-dns01", "127.0.0.1:8053,127.0.0.1:53", "-management", "127.0.0.1:8055"]
    with open(directory / "pebble.log", "wb") as log, contextlib.ExitStack() as stack:
        for command in (names_, ["pebble", "-config", str(directory / "pebble.json"), "-dnsserver", "127.0.0.1:8053"]):
            process = stack.enter_context(subprocess.Popen([*run, *command], stdout=log, stderr=log))
            stack.callback(process.kill)

        def is_there():
            with contextlib.suppress(OSError):
                asked = http.client.HTTPConnection("127.0.0.1", 8055)
                asked.request("POST", "/add-a", json.dumps({"host": "www.a.example", "addresses": ["192.0.2.1"]}))
                return asked.getresponse().status == 200 and socket.create_connection(("127.0.0.1", 14000))
        with Inside(f"/proc/{s.main_pid()}/ns/net"):
            wait_for("the authority", is_there)
        yield


TELL = """<?php
error_reporting(0);
echo json_encode(['https' => $_SERVER['HTTPS'] ?? '', 'got' => array_filter(array_map(fn($path) => file_get_contents($path) ?: scandir($path),
    ['/srv/.certificates', '/srv/.certificates/a.example.pem', '/srv/.certificates/self-signed/a.example.pem', '/run/https',
     '/run/https/a.example.pem', '/run/https/.default.pem']))]);
"""


@needs_tls
def test_each_site_is_there_by_https_with_a_certificate_of_its_own():
    with secure_site({"srv/a.example/index.php": TELL, "srv/b.example/file.txt": "static B"}) as s:
        assert s.in_network("ip", "addr", "add", "fd00::1/128", "dev", "lo").returncode == 0
        change_cluster(s, top="trusted-proxy = 127.0.0.9", b="names = shop.example *.shop.example\nhttps = redirect\nhsts = 30",
                       end="[address web]\nrole = web\naddress = 127.0.1.2/8\naddress6 = fd00::1/64\nprefer = web1")
        assert s.ctl("reload").returncode == 0
        s.wait_state("https", "ready")
        s.wait_state("lighttpd", "ready")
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
def test_a_new_certificate_costs_no_connection(tmp_path):
    """Twice: whoever is in the middle of a download gets all of it, and whoever comes meanwhile is answered."""
    with secure_site({"srv/a.example/index.php": TELL}) as s:
        s.wait_state("certificates", "ready")
        server = s.wait_state("lighttpd", "ready")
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
        after = s.status("lighttpd")
        assert (after["pid"], after["starts"]) == (server["pid"], server["starts"])
        wait_for("the end of those that finished the downloads",
                 lambda: not children_of_all().get(s.outside(server["pid"])))


@needs_tls
def test_a_certificate_that_comes_while_process_1_is_busy_is_shown_afterwards(tmp_path):
    with secure_site({"srv/a.example/index.php": TELL}) as s:
        s.wait_state("certificates", "ready")
        s.wait_state("lighttpd", "ready")
        worker = s.outside(s.wait_state("https", "ready")["pid"])
        os.kill(worker, signal.SIGSTOP)
        assert certificate(s, "put", "a.example", *own_pair(tmp_path, "a.example", "other.example")).returncode == 0

        def sockets():
            return set(subprocess.run(["find", f"/proc/{worker}/fd", "-lname", "socket:*", "-printf", "%l "], capture_output=True).stdout.split())

        before = sockets()
        s.signal(signal.SIGSTOP)
        try:
            os.kill(worker, signal.SIGCONT)
            question = wait_for("its question", lambda: sockets() - before)
            wait_for("it gives up", lambda: not question & sockets())
        finally:
            s.signal(signal.SIGCONT)
        with Inside(f"/proc/{s.main_pid()}/ns/net"):
            wait_for("the new certificate", lambda: names("a.example") == ["a.example", "other.example"])


@needs_tls
def test_a_certificate_that_browsers_would_refuse_is_not_taken(tmp_path):
    """One that is good is shown at once, also while an authority that is asked for others answers nothing."""
    s = secure_site({})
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


def trusted_authority(s, directory):
    """Before the supervisor starts. Returns the authority's own pair, and the lines for cluster.conf."""
    files = own_pair(directory, "localhost")
    with open(files[0], encoding="ascii") as file:
        root = "".join(line.strip() for line in file if "---" not in line)
    certs = directory / "certs"  # as in the image: curl fails without the public authorities' file
    certs.mkdir()
    shutil.copy("/etc/ssl/certs/ca-certificates.crt", certs)
    (certs / "acme-root.pem").symlink_to("/run/certificates/acme-root.pem")
    s.prefix += ["/bin/sh", "-ec", f'mount --bind {certs} /etc/ssl/certs; exec "$@"', "sh"]
    return files, f"acme = https://localhost:14000/dir\nacme-contact = me@a.example\nacme-root = {root}"


needs_authority = pytest.mark.skipif(not shutil.which("pebble"), reason="pebble is not installed")


@needs_tls
@needs_authority
def test_an_authority_gives_certificates_and_renews_them(tmp_path):
    """To a site whose www. leads nowhere, and which sends visitors to https; not to one that it knows to be bad, which a person is told."""
    s = secure_site({"srv/a.example/index.php": TELL})
    files, lines = trusted_authority(s, tmp_path)
    with s, authority(s, tmp_path, files, certificateValidityPeriod=6, domainBlocklist=["b.example"]), Inside(f"/proc/{s.main_pid()}/ns/net"):
        s.wait_state("lighttpd", "ready")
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
def test_a_certificate_that_lighttpd_refuses_does_not_reach_it(tmp_path):
    """It would stop the web server for all sites, on both nodes. The store is damaged here as by a restore that was cut off."""
    with secure_site({"srv/a.example/file.txt": "A"}) as s, Inside(f"/proc/{s.main_pid()}/ns/net"):
        server = s.wait_state("lighttpd", "ready")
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
        assert s.status("lighttpd")["starts"] == server["starts"]
        store(a=chain + key)
        wait_for("a good one", lambda: names("a.example") == ["a.example"] and "refuses" not in s.ctl("why").stdout)
