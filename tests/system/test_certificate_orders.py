"""The day when many sites arrive: which names are ordered, and when. uacme and pebble are real. A proxy before pebble adds
what it lacks of Let's Encrypt: rate limits, a limit of names, and renewal information."""

import base64
import contextlib
import http.client
import http.server
import json
import socket
import ssl
import subprocess
import threading
import time
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from https_site import authority, begins_in, certificate, change_cluster, needs_authority, needs_tls, of, own_pair, trusted_authority
from network import Inside
from outside import whole_log
from sandboxed_site import NOTHING, Site, pytestmark as needs_namespaces, shipped
from supervised import wait_for

pytestmark = [*needs_namespaces, needs_tls, needs_authority]

WEB_NODE = "127.0.0.1"
BALANCER = "198.51.100.1"  # leads to the web server, and is not in the cluster file
OLD_HOST, SILENT_HOST = "198.51.100.2", "198.51.100.3"
PRIVATE = ("10.9.9.9", "192.168.9.9", "fd00::9")
PATIENCE_S = 300
DAY_MINUTES = 24 * 60


class Handler(http.server.BaseHTTPRequestHandler):
    world: "World"

    def reply(self, status: int, body: bytes = b"", headers: Any = ()) -> None:
        self.send_response(status)
        for name, value in (*headers, ("Content-Length", len(body))):
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_: Any) -> None:
        pass


class OldHost(Handler):
    def do_GET(self) -> None:
        self.world.fetched.append(self.headers["Host"])
        if target := self.world.redirects.get(self.headers["Host"]):
            self.reply(302, headers=[("Location", target + self.path)])
        else:
            self.reply(200, self.path.encode())


class Limits(Handler):
    def refuses(self, body: bytes) -> bool:
        payload = json.loads(base64.urlsafe_b64decode(json.loads(body)["payload"] + "==") or "{}") if body else {}
        if not (names := [one["value"] for one in payload.get("identifiers", [])]):
            return False
        self.world.orders.append((time.time(), sorted(names)))
        left = round(self.world.limit_ends - time.time())
        if self.world.overloaded:
            self.reply(503, b"<h1>Service Unavailable</h1>", [("Content-Type", "text/html"), ("Retry-After", left + 1)])
            return True
        if len(names) > self.world.names_max:
            status, kind, detail = 400, "malformed", f"Order cannot contain more than {self.world.names_max} identifiers"
        elif left > 0 and any(name.endswith(self.world.limited) for name in names):
            status, kind = 429, "rateLimited"
            detail = (f'too many certificates (50) already issued for "{self.world.limited}" in the last 168h0m0s' if self.world.limited
                      else "too many new orders (300) from this account in the last 3h0m0s")
        else:
            return False
        self.reply(status, json.dumps({"type": f"urn:ietf:params:acme:error:{kind}", "detail": detail}).encode(),
                   [("Content-Type", "application/problem+json"), ("Retry-After", left + 1)])
        return True

    def do_GET(self) -> None:
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if self.path.startswith("/advice/"):
            start, end = (time.strftime("%Y-%m-%dT%H:%M:%S.5Z", time.gmtime(self.world.window + more)) for more in (0, 60))
            self.reply(200, json.dumps({"suggestedWindow": {"start": start, "end": end}}).encode(), [("Content-Type", "application/json")])
        elif not self.refuses(body):
            pebble = http.client.HTTPSConnection("127.0.0.1", 14000, context=ssl._create_unverified_context())
            pebble.request(self.command, self.path, body or None, dict(self.headers))
            response = pebble.getresponse()
            text = response.read()
            if self.path == "/dir" and self.world.window:
                text = json.dumps({**json.loads(text), "renewalInfo": "https://localhost:14001/advice"}).encode()
            self.reply(response.status, text, [pair for pair in response.getheaders() if pair[0] not in ("Content-Length", "Transfer-Encoding")])

    do_POST = do_GET


class World:
    """A cluster whose names lead to the old host until they are moved. The authority refuses those below forbidden.example."""

    def __init__(self, directory: Path, end: str, lines: dict[str, str]) -> None:
        self.directory = directory
        self.orders: list[tuple[float, list[str]]] = []
        self.fetched: list[str] = []
        self.redirects: dict[str, str] = {}
        self.limited, self.limit_ends, self.names_max, self.window = "", 0.0, 100, 0.0
        self.overloaded = False
        services = {"lighttpd": shipped("lighttpd"), "https": of("https", "https"),
                    "certificates": of("certificates", "certificates").replace("shared /data/", "alone /srv/").replace("/data/", "/srv/"),
                    **dict.fromkeys(("php-cgi@", "network", "access-log@", "https-store", "share-dirs"), NOTHING)}
        self.s = Site(services, "log lighttpd certificates", {"srv/.certificates/": None})
        self.files, self.top = trusted_authority(self.s, directory)
        self.s.write("cluster.conf", Path(self.s.config, "cluster.conf").read_text("utf-8").partition("\n")[2])  # without php-version
        change_cluster(self.s, end=end, **lines)
        # As on a node, /etc/hosts leads the sites' names here.
        for name, text in {"resolv.conf": "nameserver 127.0.0.1\noptions timeout:5\n", "hosts": "127.0.0.1 localhost a.example b.example\n"}.items():
            (directory / name).write_text(text, "ascii")
            (directory / name).chmod(0o644)
            self.s.prefix += ["/bin/sh", "-ec", f'mount --bind {directory / name} /etc/{name}; exec "$@"', "sh"]

    def serve(self, stack: contextlib.ExitStack, address: tuple[str, int], handler: type[Handler], tls: ssl.SSLContext | None = None) -> None:
        server = http.server.ThreadingHTTPServer(address, type("Own", (handler,), {"world": self}))
        stack.enter_context(server).socket.listen(128)
        if tls:
            server.socket = tls.wrap_socket(server.socket, server_side=True)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        stack.callback(server.shutdown)

    def open_old_hosts(self, stack: contextlib.ExitStack) -> None:
        """In a network namespace of their own: the web server has port 80 of every address here."""
        peer = stack.enter_context(subprocess.Popen(["unshare", "--net", "sh", "-c", "echo; cat"], stdin=subprocess.PIPE, stdout=subprocess.PIPE))
        assert peer.stdout and peer.stdout.readline()
        subprocess.run(["ip", "-batch", "-"], check=True, text=True, input=(
            f"link add out type veth peer in netns {peer.pid}\nlink set out up\naddr add {BALANCER}/24 dev out\n"
            "addr add 10.9.9.1/24 dev out\naddr add 192.168.9.1/24 dev out\naddr add fd00::1/64 dev out nodad\n"))
        with Inside(f"/proc/{peer.pid}/ns/net"):
            subprocess.run(["ip", "-batch", "-"], check=True, text=True, input="link set in up\n" + "".join(
                f"addr add {one}/{'64 nodad' if ':' in one else 24} dev in\n" for one in (OLD_HOST, SILENT_HOST, *PRIVATE)))
            self.serve(stack, (OLD_HOST, 80), OldHost)
            stack.enter_context(socket.create_server((SILENT_HOST, 80)))
            self.private = [stack.enter_context(socket.create_server((one, port), family=socket.AF_INET6 if ":" in one else socket.AF_INET))
                            for one in PRIVATE for port in (80, 443, 8080)]

    def dns(self, action: str, **body: Any) -> None:
        connection = http.client.HTTPConnection("127.0.0.1", 8055)
        connection.request("POST", f"/{action}", json.dumps(body))
        assert connection.getresponse().status == 200

    def move(self, *hosts: str, to: str = WEB_NODE) -> None:
        for host in hosts:
            self.dns("clear-a", host=host)
            self.dns("add-aaaa" if ":" in to else "add-a", host=host, addresses=[to])

    def begin(self, days_left: int = 0, *hosts: str) -> None:
        """Sets `acme`. a.example has an imported certificate for these names."""
        change_cluster(self.s, top="nameserver = 127.0.0.1\n" + self.top.replace(":14000", ":14001"))
        if hosts:
            files = begins_in(self.directory / "imported", (days_left - 90) * DAY_MINUTES, *hosts)
            assert certificate(self.s, "put", "a.example", *files, "--interim").returncode == 0
        done = self.s.ctl("reload")
        assert done.returncode == 0, done.stderr

    def show(self, site: str) -> Any:
        return json.loads(certificate(self.s, "show", site, "--json").stdout)[0]

    def leads(self, site: str) -> dict[str, str]:
        return {host["name"]: host["leads"] for host in self.show(site)["hosts"]}

    def await_names(self, site: str, *hosts: str) -> None:
        def has_them() -> bool:
            time.sleep(0.5)
            row = self.show(site)
            return "Pebble" in row["issuer"] and sorted(row["names"]) == sorted(hosts)
        wait_for(f"a certificate for {hosts}", has_them, PATIENCE_S)

    def await_step(self, site: str, step: str) -> Any:
        return wait_for(f"{site}: {step}", lambda: (found := self.show(site)["next"])["step"] == step and found, PATIENCE_S)

    def await_alarm(self, text: str) -> str:
        return str(wait_for(text, lambda: text in (why := self.s.ctl("why").stdout) and why, PATIENCE_S))

    def ordered(self) -> list[list[str]]:
        return [names for _, names in self.orders]


@contextlib.contextmanager
def hosting(directory: Path, end: str = "", **lines: str) -> Iterator[World]:
    world = World(directory, end, lines)
    s, tls = world.s, ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    tls.load_cert_chain(*world.files)
    with s, authority(s, directory, world.files, domainBlocklist=["forbidden.example"]), Inside(f"/proc/{s.main_pid()}/ns/net"):
        with contextlib.ExitStack() as stack:
            world.serve(stack, ("127.0.0.1", 14001), Limits, tls)
            world.open_old_hosts(stack)
            world.dns("set-default-ipv4", ip=OLD_HOST)
            world.dns("clear-a", host="www.a.example")
            wait_for("lighttpd", lambda: s.status("lighttpd")["state"] == "ready", PATIENCE_S)
            try:
                yield world
            except AssertionError:
                print(whole_log(s, "certificates")[-5000:], certificate(s, "show", "a.example").stdout[:1500], world.ordered())
                raise


def resting_sites(count: int, domain: str) -> str:
    return "".join(f"[share s{i}.{domain}]\naddress = nfs-a\nuser = {2000 + i}\nport = {9100 + i}\nidle-stop = 10m\nnames = shop{i}.{domain}\n"
                   for i in range(count))


@pytest.mark.timed  # the old host must respond within 5 s
def test_a_site_gets_its_certificate_after_its_dns_change_while_300_wait(tmp_path: Path) -> None:
    """Each name that had not moved once cost an order, and a site that had moved waited for days."""
    with hosting(tmp_path, resting_sites(302, "example")) as world:
        world.begin()
        began = time.monotonic()
        wait_for("all checks", lambda: len(set(world.fetched)) == 3 * 302 + 4, 2 * PATIENCE_S)
        print(f"910 names were checked in {time.monotonic() - began:.0f} s")
        world.await_step("s150.example", "wait-for-dns")
        moved = {"s150.example": WEB_NODE, "s151.example": BALANCER}
        names = {site: sorted([site, f"www.{site}", f"shop{site[1:]}"]) for site in moved}
        began = time.monotonic()
        for site, address in moved.items():
            world.move(*names[site], to=address)
        for site in moved:
            world.await_names(site, *names[site])
        print(f"two sites had their certificates {time.monotonic() - began:.0f} s after the change")
        assert sorted(world.ordered()) == sorted(names.values())
        began = time.monotonic()
        rows = json.loads(certificate(world.s, "--json").stdout)
        print(f"the list took {time.monotonic() - began:.1f} s")
        assert sum(row["next"]["step"] == "wait-for-dns" for row in rows) == 302
        assert rows[0]["hosts"][0] == {"name": "a.example", "implied": False, "covered": False, "leads": "elsewhere",
                                       "reason": f"{OLD_HOST} is another server"}
        assert "certificates" not in world.s.ctl("why").stdout


def test_no_name_leads_the_check_to_a_private_address_or_holds_up_another_site(tmp_path: Path) -> None:
    private = {f"p{i}.forbidden.example": address for i, address in enumerate(PRIVATE)}
    targets = ["http://10.9.9.9", "https://10.9.9.9", "http://[fd00::9]:8080", "http://p1.forbidden.example", "ftp://10.9.9.9:8080"]
    redirects = {f"r{i}.example": target for i, target in enumerate(targets)}
    silent = [f"silent{i}.example" for i in range(90)]
    with hosting(tmp_path, a="\n".join(f"names = {name}" for name in (*private, *redirects, *silent))) as world:
        world.redirects = redirects
        for host, address in private.items():
            world.move(host, to=address)
        world.dns("add-a", host="p2.forbidden.example", addresses=[PRIVATE[0]])
        world.move(*silent, to=SILENT_HOST)
        world.begin()
        wait_for("the silent ones", lambda: "does not respond" in json.dumps(world.show("a.example")), PATIENCE_S)
        world.move("b.example", "www.b.example", to=BALANCER)
        world.await_names("b.example", "b.example", "www.b.example")
        reason = {host["name"]: host["reason"] for host in world.show("a.example")["hosts"]}
        assert SILENT_HOST not in reason[silent[-1]], "b.example has waited for the checks of a.example"
        assert all(reason[host].endswith("is not a public web address") for host in private), reason
        assert all(reason[host] == f"{OLD_HOST} is another server" for host in redirects), reason
        for listener in world.private:
            # The first connection that it has had is this one.
            with socket.create_connection(listener.getsockname()[:2]) as own, listener.accept()[0] as first:
                assert first.getpeername() == own.getsockname()


def test_a_dead_name_blocks_no_new_one_and_a_forgotten_address_counts(tmp_path: Path) -> None:
    with hosting(tmp_path, a="names = parked.example addon.example") as world:
        world.move("a.example", "www.a.example", "addon.example", "b.example")
        world.dns("add-a", host="b.example", addresses=[OLD_HOST])
        world.begin(80, "a.example", "www.a.example", "parked.example")
        world.await_names("a.example", "a.example", "www.a.example", "addon.example")
        world.await_alarm("a.example: DNS does not lead here for parked.example")
        assert len(world.orders) == 2 and world.leads("b.example")["b.example"] == "elsewhere"
        world.move("parked.example")
        world.await_names("a.example", "a.example", "www.a.example", "addon.example", "parked.example")


def test_a_forgotten_aaaa_record_counts_without_ipv6_but_not_behind_a_balancer(tmp_path: Path) -> None:
    """The name led `here`, and the authority refused each order. The node has no route to these addresses."""
    old, card, balancer = "2001:db8:77::2", "2001:db8:31::1", "2001:db8:99::1"
    with hosting(tmp_path) as world:
        path = Path(world.s.config, "cluster.conf")
        text = path.read_text("utf-8").replace("role = web\n", f"role = web\ncard = any {card}/64\n")
        for number, node in enumerate(("data1", "web1", "php1"), 1):
            key = base64.b64encode(bytes([number]) * 32).decode()
            text = text.replace(f"[node {node}]\n", f"[node {node}]\nendpoint = 203.0.113.{number}\ntunnel-key = {key}\ncard = any dhcp\n")
        path.write_text(f"network = wireguard\n{text}", "utf-8")
        world.move("a.example", "www.a.example")
        world.move("b.example", "www.b.example", to=BALANCER)
        for host, address in {"a.example": old, "www.a.example": card, "b.example": balancer}.items():
            world.dns("add-aaaa", host=host, addresses=[address])
        world.begin()
        wait_for("the orders", lambda: ["www.a.example"] in world.ordered() and ["b.example", "www.b.example"] in world.ordered(), 100)
        assert [(host["leads"], host["reason"]) for host in (*world.show("a.example")["hosts"], world.show("b.example")["hosts"][0])] == [
            ("elsewhere", f"its AAAA record [{old}] is no web node"), ("here", WEB_NODE),
            ("here", f"through {BALANCER}; [{balancer}] is not checked")]
        assert not any("a.example" in names for names in world.ordered())


def test_no_working_name_is_lost(tmp_path: Path) -> None:
    """An addon name once replaced an imported wildcard at once, and in silence."""
    with hosting(tmp_path, a="names = *.a.example shop.forbidden.example addon.example") as world:
        world.move("a.example", "www.a.example", "shop.forbidden.example", "addon.example")
        world.begin(5, "a.example", "*.a.example", "shop.forbidden.example")
        world.await_alarm("a.example: the authority cannot issue *.a.example")
        step, imported = world.await_step("a.example", "replace"), world.show("a.example")
        assert step["at"] == imported["expires"] - 86400 and not world.orders
        refused = certificate(world.s, "renew", "a.example")
        assert refused.returncode == 1 and "would lose *.a.example" in refused.stderr

        path = Path(world.s.config, "cluster.conf")
        path.write_text(path.read_text("utf-8").replace("*.a.example ", ""), "utf-8")
        assert world.s.ctl("reload").returncode == 0
        why = world.await_alarm("a.example: the authority gave no certificate for shop.forbidden.example")
        world.await_step("a.example", "retry")
        assert "expiry: a.example: the certificate ends" in why
        assert world.show("a.example")["names"] == imported["names"] and len(world.orders) == 1


def test_a_limit_of_a_domain_costs_no_other_name_and_lasts_as_long_as_the_authority_says(tmp_path: Path) -> None:
    with hosting(tmp_path, a="names = a.provider.example shop.example", b="names = b.provider.example") as world:
        world.dns("set-default-ipv4", ip=WEB_NODE)
        world.limited, world.limit_ends = "provider.example", time.time() + 5000
        world.begin()
        world.await_names("a.example", "a.example", "www.a.example", "shop.example")
        world.await_names("b.example", "b.example", "www.b.example")
        world.await_alarm("b.example: a rate limit of the authority holds back b.provider.example")
        # Neither a restart, nor a change of the site, nor an operator ends it.
        change_cluster(world.s, a="names = new.example")
        assert certificate(world.s, "renew", "b.example").returncode == world.s.ctl("reload").returncode == 0
        assert world.s.ctl("restart", "certificates").returncode == 0
        world.await_names("a.example", "a.example", "www.a.example", "shop.example", "new.example")
        assert abs(world.await_step("b.example", "retry")["at"] - world.limit_ends) < 30
        assert sum("provider" in " ".join(names) for names in world.ordered()) == 1


def test_a_limit_of_the_account_pauses_all_and_one_of_names_is_learnt(tmp_path: Path) -> None:
    with hosting(tmp_path, a="names = one.example two.example") as world:
        world.dns("set-default-ipv4", ip=WEB_NODE)
        world.limit_ends, world.names_max = time.time() + 30, 3
        world.begin()
        world.await_names("a.example", "a.example", "www.a.example", "one.example")
        world.await_names("b.example", "b.example", "www.b.example")
        world.await_alarm("a.example: it has more names than the authority puts in a certificate")
        assert sum(at < world.limit_ends - 1 and len(names) <= 3 for at, names in world.orders) <= 1
        change_cluster(world.s, b="\n".join(f"names = n{i}.example" for i in range(99)))
        checked = world.s.ctl("check", world.s.config)
        assert "101 host names" in checked.stdout + checked.stderr


def test_an_overloaded_authority_is_left_alone_as_long_as_it_says(tmp_path: Path) -> None:
    """It sends no problem document, so the status and the header must be found in uacme's messages."""
    with hosting(tmp_path) as world:
        world.move("a.example")
        world.overloaded, world.limit_ends = True, time.time() + 5000
        world.begin()
        wait_for("the time of Retry-After", lambda: abs(world.show("a.example")["next"].get("at", 0) - world.limit_ends) < 300, PATIENCE_S)
        assert len(world.orders) == 1


def test_the_authority_can_ask_for_an_early_renewal(tmp_path: Path) -> None:
    with hosting(tmp_path) as world:
        world.move("a.example")
        world.begin()
        world.await_names("a.example", "a.example")
        world.window = time.time() + 20 * 86400
        assert world.s.ctl("restart", "certificates").returncode == 0
        wait_for("the advice", lambda: abs(world.show("a.example")["next"]["at"] - world.window) <= 61, PATIENCE_S)
        assert len(world.orders) == 1
        # As after a revocation.
        world.window = time.time() - 3600
        assert world.s.ctl("restart", "certificates").returncode == 0
        wait_for("a new one", lambda: len(world.orders) == 2 and world.show("a.example")["next"]["at"] > time.time() + 30 * 86400, PATIENCE_S)


def test_an_expiry_is_told_first_among_300_other_problems(tmp_path: Path) -> None:
    """One text held about 35 sites, and a certificate with two days left fell out of it."""
    sites = resting_sites(300, "example").replace("idle-stop", "https = redirect\nidle-stop")
    with hosting(tmp_path, sites) as world:
        for site, days in (("a.example", 9), ("s299.example", 2), ("s7.example", 5), ("b.example", 20)):
            (tmp_path / site).mkdir()
            assert certificate(world.s, "put", site, *own_pair(tmp_path / site, site, days=days)).returncode == 0
        why = world.await_alarm("s7.example: the certificate ends")
        assert why.index("expiry: s299.example: the") < why.index("s7.example: the") < why.index("a.example: the") < why.index("browsers warn")
        alarms = json.dumps(world.s.status("certificates"))
        assert all(f"s{i}.example: " in alarms for i in range(300)) and "b.example: the" not in alarms
