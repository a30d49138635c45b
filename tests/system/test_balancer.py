"""Behind Debian's HAProxy, with the manual's settings. All clients once had the balancer's address, so one bot locked every owner out."""

import contextlib
import http.client
import json
import pathlib
import re
import socket
import ssl
import struct
import subprocess

import pytest

import peers
from firewalled_node import connects, inside_php_node
from front import NODES, Front, sites
from https_site import authority, change_cluster, needs_authority, secure_site, serial, trusted_authority
from installation_plan import EXAMPLE, client, planned  # noqa: F401
from network import Inside
from outside import whole_log
from site_owners import Customers, needs_ssh
from supervised import BINARY, TOP, wait_for
from veth_namespace import Namespace
from web_site import TELL, pytestmark  # noqa: F401

BALANCER, CDN, STRANGER = "127.0.0.8", "127.0.0.30", "127.0.0.40"
TOP_LINES = f"proxy-protocol-from = {BALANCER} 192.0.2.0/24\ntrusted-proxy = {CDN}\nclient-requests = 8\n"
SIGNATURE = b"\r\n\r\n\0\r\nQUIT\n"
FORGED = [b"PROXY TCP4 192.0.2.66 127.0.0.1 1234 80\r\n",
          SIGNATURE + struct.pack(">BBH4s4sHH", 0x21, 0x11, 12, socket.inet_aton("192.0.2.66"), bytes(4), 1234, 80)]
versions = pytest.mark.parametrize("version", ["send-proxy", "send-proxy-v2 proxy-v2-options crc32c"], ids=["v1", "v2"])


def is_open(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


@contextlib.contextmanager
def balancer(folder, version, one_socket=False):
    """Its ports are 8080, 8443 and 8022, because the web node has the usual ones."""
    settings = re.search(r"```text\n(defaults\n.*?)```", pathlib.Path(TOP, "docs/operate/network.md").read_text(), re.S)[1]
    settings = re.sub(r".*server web2.*\n", "", settings).replace("203.0.113.31", "127.0.0.1")
    settings = re.sub(r":(80|443|22)\b", lambda port: f":{8000 + int(port[1])}", settings).replace("connect 3s", "connect 60s")
    settings = settings.replace("send-proxy-v2 check port 7980", f"{version} source {BALANCER}")
    if one_socket:
        settings = re.sub(r":\d+,(.*) v6only", r"\1 v4v6", settings)
    with peers.running(peers.haproxy(folder, settings)):
        wait_for("HAProxy", lambda: is_open(8022))
        yield


def request(path, source, port=8080, host="a.example", method="GET", body=None, **headers):
    """The connection, and its response."""
    how = {"timeout": 60, "source_address": (source, 0)}
    server = "::1" if ":" in source else "127.0.0.1"
    connection = (http.client.HTTPSConnection(server, port, context=ssl._create_unverified_context(), **how) if port % 1000 == 443 else
                  http.client.HTTPConnection(server, port, **how))
    connection.request(method, path, body, {"Host": host, **{name.replace("_", "-"): value for name, value in headers.items()}})
    return contextlib.closing(connection), connection.getresponse()


def status(*words, **how):
    connection, response = request(*words, **how)
    with connection:
        return response.status


def seen(*words, **how):
    connection, response = request("/index.php", *words, **how)
    with connection:
        server = json.load(response)["server"]
    return server["REMOTE_ADDR"], server["SERVER_PORT"], server["REQUEST_SCHEME"]


def exchange(port, source, data):
    with socket.create_connection(("127.0.0.1", port), 60, (source, 0)) as connection, contextlib.suppress(ConnectionError):
        connection.sendall(data)
        return connection.makefile("rb").read()
    return b""


@pytest.fixture(scope="module", params=["no", "yes", "yes\nclient-connections = 400"], ids=["direct", "front", "limited"])
def web(request, tmp_path_factory):
    peers.packages()
    s = secure_site({"srv/a.example/index.php": TELL, "srv/a.example/xmlrpc.php": "<?php", "srv/a.example/file.txt": "text"})
    s.pair, s.acme = trusted_authority(s, tmp_path_factory.mktemp("authority"))
    s.blocks = request.param != "no"
    change_cluster(s, top=f"{TOP_LINES}front-proxy = {request.param}" + "\nblock = 127.0.3.0/24" * s.blocks,
                   a="login-limit = 2/24h\nrate-limit = /file.txt 1/24h")
    with s, Inside(f"/proc/{s.main_pid()}/ns/net"):
        for name in ("https", "lighttpd", "php-cgi@a.example", *["nginx"] * (request.param != "no")):
            s.wait_state(name, "ready")
        subprocess.run(["truncate", "-s", "1G", f"/proc/{s.main_pid()}/root/srv/a.example/large.bin"], check=True)
        subprocess.run(["ip", "addr", "add", "2001:db8::5/128", "dev", "lo", "nodad"], check=True)
        wait_for("HTTPS", lambda: s.in_network("curl", "-skf", "--noproxy", "*", "https://127.0.0.1/index.php").returncode == 0)
        yield s


@versions
def test_php_and_the_log_see_the_client(web, tmp_path, version):
    with balancer(tmp_path, version):
        for source in ("127.0.0.21", "2001:db8::5"):
            assert [seen(source, port) for port in (8080, 8443)] == [(source, "80", "http"), (source, "443", "https")]
        assert seen("127.0.0.21", method="POST", body=iter([b"chunked"]))[0] == "127.0.0.21"
        assert seen(CDN, X_Forwarded_For="203.0.113.7")[0] == "203.0.113.7"
        assert seen(STRANGER, X_Forwarded_For="203.0.113.7")[0] == STRANGER
        http2 = web.in_network("curl", "-sk", "--noproxy", "*", "--interface", "127.0.0.22", "-w", " by %{http_version}",
                               "-H", "X-Forwarded-For: 203.0.113.7", "https://127.0.0.1:8443/index.php").stdout
        assert re.search(r'"REMOTE_ADDR":"127\.0\.0\.22".* by 2$', http2)
    assert seen(STRANGER, 80) == (STRANGER, "80", "http") and seen(BALANCER, 443) == (BALANCER, "443", "https")
    log = pathlib.Path(f"/proc/{web.main_pid()}/root/run/access-log/a.example")
    wait_for("the log", lambda: re.search(r"(?m)^2001:db8::5 a.example ", log.read_text()))


@pytest.mark.parametrize("one_socket", [False, True], ids=["IPv4", "IPv4 as IPv6"])
def test_a_block_goes_by_the_clients_own_address(web, tmp_path, one_socket):
    if not web.blocks:
        pytest.skip("lighttpd alone blocks nothing")
    with balancer(tmp_path, "send-proxy-v2", one_socket):
        assert [status("/index.php", source) for source in ("127.0.3.1", "127.0.4.1")] == [403, 200]
        assert web.in_network("curl", "-sk", "--noproxy", "*", "--interface", "127.0.3.1", "-w", "%{http_code} by %{http_version}",
                              "https://127.0.0.1:8443/index.php").stdout == "403 by 2"


@pytest.mark.parametrize("network, one_socket", [("127.0.1", False), ("127.0.2", True)], ids=["IPv4", "IPv4 as IPv6"])
def test_each_client_has_its_own_limits(web, tmp_path, network, one_socket):
    with balancer(tmp_path, "send-proxy-v2", one_socket), contextlib.ExitStack() as stack:
        assert seen(f"{network}.1")[0] == "::ffff:" * one_socket + f"{network}.1"
        assert [status("/xmlrpc.php", f"{network}.{n}", method="POST", body="x") for n in (1, 1, 1, 2)] == [200, 200, 429, 200]
        assert [status("/file.txt", f"{network}.{n}", 8443) for n in (1, 1, 2)] == [200, 429, 200]
        for _ in range(8):
            connection, response = request("/large.bin", f"{network}.3")
            stack.enter_context(connection)
            stack.enter_context(response)
        assert [status("/index.php", f"{network}.{n}") for n in (3, 4)] == [429, 200]


@pytest.mark.parametrize("header", FORGED, ids=["v1", "v2"])
def test_only_a_named_address_names_a_client_and_only_at_its_port(web, header):
    asked = header + b"GET /index.php HTTP/1.0\r\nHost: a.example\r\n\r\n"
    # A client may be in the balancer's network. That makes it no trusted proxy.
    assert b'"REMOTE_ADDR":"192.0.2.66"' in exchange(7080, BALANCER, asked.replace(b"Host:", b"X-Forwarded-For: 203.0.113.7\r\nHost:"))
    for port, source in ((7080, STRANGER), (7080, CDN), (7443, STRANGER), (80, STRANGER), (80, BALANCER)):
        assert b"REMOTE_ADDR" not in exchange(port, source, asked), (port, source)
    assert b"REMOTE_ADDR" not in exchange(7080, BALANCER, asked.removeprefix(header))


@needs_authority
def test_an_authority_reaches_its_token_through_the_balancer(web, tmp_path):
    with balancer(tmp_path, "send-proxy-v2"), authority(web, tmp_path, web.pair, httpPort=8080):
        change_cluster(web, top=web.acme)
        assert web.ctl("reload").returncode == 0
        wait_for("a certificate", lambda: serial("b.example"), 240)


@needs_ssh
def test_sftp_knows_the_client_and_silent_connections_hold_up_nobody(tmp_path):
    peers.packages()
    s = Customers(tmp_path)
    change_cluster(s, top=TOP_LINES)
    with s, Inside(f"/proc/{s.main_pid()}/ns/net"), contextlib.ExitStack() as stack:
        subprocess.run(["ip", "addr", "add", "2001:db8::5/128", "dev", "lo", "nodad"], check=True)
        for _ in range(100):
            stack.enter_context(socket.create_connection(("127.0.0.1", 7022), 60, (BALANCER, 0)))
        for version, source, server in (("send-proxy", "127.0.0.21", "127.0.0.1"), ("send-proxy", "2001:db8::5", "[::1]"),
                                        ("send-proxy-v2 proxy-v2-options crc32c", "127.0.0.22", "127.0.0.1"), ("send-proxy-v2", "::1", "[::1]")):
            with balancer(tmp_path, version):
                done = s.in_network("sftp", "-b", "-", "-P", "8022", "-o", "HostKeyAlias=127.0.0.1", "-o", f"BindAddress={source}",
                                    *s.options("ann"), f"b.example@{server}", input="ls\n")
            assert done.returncode == 0, done.stderr
            wait_for("the log", lambda: f'{source} is "' in whole_log(s, "ssh@22"))
        for header in FORGED:
            assert exchange(7022, STRANGER, header) == exchange(7022, BALANCER, header[:-1]) == b""
            exchange(22, BALANCER, header + b"\nSSH-1.0-end\r\n")
        assert exchange(7022, BALANCER, b"SSH-2.0-no header\r\n") == b""
        wait_for("the reason", lambda: "expected a header of the PROXY protocol" in whole_log(s, "ssh-forward@22"))
        assert "192.0.2.66 is" not in whole_log(s, "ssh@22")
        assert s.sftp("ann", "ls\n").returncode == 0


def test_the_firewall_admits_only_the_balancer_and_keeps_sites_away(client):  # noqa: F811
    text = planned(client, EXAMPLE + "proxy-protocol-from = 192.0.2.0/29\n")
    with contextlib.closing(Namespace()) as outside, inside_php_node(text), socket.create_server(("", 7080)) as server:
        for words in (f"link add v0 up type veth peer v1 netns {outside.holder.pid}", "addr add 192.0.2.100/24 dev v0"):
            subprocess.run(["ip", *words.split()], check=True)
        for words in ("link set v1 up", "addr add 192.0.2.1/24 dev v1", "addr add 192.0.2.9/24 dev v1"):
            outside.ip(*words.split())
        with Inside(f"/proc/{outside.holder.pid}/ns/net"), socket.socket() as stranger:
            stranger.bind(("192.0.2.9", 0))
            stranger.setblocking(False)
            stranger.connect_ex(("192.0.2.100", 7080))
            with socket.create_connection(("192.0.2.100", 7080), 60, ("192.0.2.1", 0)):
                accepted, (address, _) = server.accept()
                accepted.close()
        assert address == "192.0.2.1"
        assert connects(0, "192.0.2.100", 7080) and not connects(1001, "192.0.2.100", 7080)


def test_an_alarm_says_that_all_clients_have_one_address():
    front = Front(sites(a="", b="login-limit = none"))
    front.change("lighttpd/served.lua.in", "BROWSER_EVERY_S = 10", "BROWSER_EVERY_S = 0")
    with front:
        def browse(sources, host="a.example"):
            for number, source in enumerate(sources):
                front.ask("/name.txt", host, source=source, User_Agent=f"Browser {number}")

        browse([BALANCER] * 50, "b.example")
        assert not front.in_run("access-log/.one-address").exists()
        browse([STRANGER] + [BALANCER] * 50)
        wait_for("the alarm", lambda: f"one-address: nearly all clients come from {BALANCER}," in front.supervised.ctl("why").stdout)
        browse(f"127.0.1.{n}" for n in range(1, 11))
        wait_for("its end", lambda: "nearly all clients" not in front.supervised.ctl("why").stdout)


@pytest.mark.parametrize("lines, expected", [
    ("proxy-protocol-from = 2001:db8::1", 'cluster.conf:1: proxy-protocol-from: found "2001:db8::1", expected an IPv4 address'),
    ("proxy-protocol-from = 0.0.0.0/0", 'cluster.conf:1: proxy-protocol-from: found "0.0.0.0/0", expected addresses or networks'),
    ("proxy-protocol-from = 127.0.0.0/30", "found the php node php1 in proxy-protocol-from = 127.0.0.0/30, expected only"),
    ("proxy-protocol-from = 192.0.2.1\nssh-port = 7022\nbackup-key = ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI" + "A" * 43, "the same socket twice"),
    ("client-requests = 0", 'cluster.conf:1: client-requests: found "0", expected')])
def test_wrong_settings_are_refused(tmp_path, lines, expected):
    (tmp_path / "cluster.conf").write_text(f"{lines}\n{NODES}[site a.example]\naddress = nfs\n")
    done = subprocess.run([BINARY, "check", tmp_path], capture_output=True, text=True, check=False)
    assert done.returncode == 1 and expected in done.stderr, done
