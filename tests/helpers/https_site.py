"""Sites with HTTPS, their certificates and a certificate authority."""

import contextlib
import datetime
import functools
import http.client
import json
import os
import re
import shutil
import socket
import ssl
import subprocess

import pytest

from network import Inside
from sandboxed_site import NOTHING, Site, shipped
from supervised import BINARY, SANITIZED, source_of, wait_for

needs_tls = pytest.mark.skipif(SANITIZED, reason="about other programs; once is enough")


def of(folder, name):
    with open(source_of(f"{folder}/{name}.service"), encoding="utf-8") as file:
        return file.read()


def secure_site(pages, front=False):
    """The file server's directory is where web nodes have it mounted."""
    services = {"lighttpd": shipped("lighttpd"), "php-cgi@": shipped("php-cgi@"), "network": NOTHING, "access-log@": NOTHING,
                "https": of("https", "https"), "https-store": NOTHING, "share-dirs": NOTHING,
                "certificates": of("certificates", "certificates").replace("shared /data/", "alone /srv/").replace("/data/", "/srv/")}
    site = Site(services, "log lighttpd php-cgi@%{shares} certificates", {"srv/.certificates/": None, **pages})
    site.public = "nginx" if front else "lighttpd"  # the service that has the ports
    if front:
        change_cluster(site, top="front-proxy = yes")
    return site


@pytest.fixture(params=[False, True], ids=["direct", "front"])
def new_site(request):
    """secure_site, with each server that can have the ports."""
    return functools.partial(secure_site, front=request.param)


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


def said(host, path="/", port=80, **headers):
    with contextlib.suppress(OSError):
        answer = ask(host, path, port, **headers)
        return answer.status, answer.read().decode()
    return None
