"""The shipped web address among supervisors in network namespaces."""

import http.client
import pathlib
import re
import socket
import subprocess
import sys

import lease_cluster
from lease_cluster import LeaseCluster
from supervised import shipped_service, wait_for

ADDRESS = "10.99.250.1"
ADDRESS6 = "2001:db8:99::1"
SERVER = """
import http.server, socket, sys, time
class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        time.sleep({"/slow": 2.5, "/never": 600}.get(self.path, 0))
        self.send_response(200)
        self.end_headers()
        self.wfile.write(sys.argv[1].encode())
    def log_message(self, *words):
        pass
class Server(http.server.ThreadingHTTPServer):
    address_family = socket.AF_INET6
Server(("::", 8000), Handler).serve_forever()
"""


def shipped(name):
    text = shipped_service(name)
    return re.sub(r"(?m)^requires = network\n", "", text)


def web_services(node):
    server = (f"description = web server\nstart = {sys.executable} -S @RUN@/../../config/server.py {node}\nready = tcp 127.0.0.1:8000\n"
              "stop-timeout = 2s\ncheck = http 127.0.0.1:8000 /\ncheck-interval = 200ms\ncheck-timeout = 3s\ncheck-retries = 2\n")
    visitors = shipped("visitors").replace("requires = network module@tcp_diag\n", "")
    return {"lighttpd": server, "address@": shipped("address@"), "web@": shipped("web@"), "visitors": visitors}


def hexed(address):
    """As /proc/net/tcp6 writes it: words of 32 bits in the machine's order."""
    return "".join(address[at:at + 4][::-1].hex().upper() for at in range(0, len(address), 4))


class WebCluster(LeaseCluster):
    def __enter__(self):
        super().__enter__()
        self.network.in_namespace(self.network.name(self.nodes["data1"].index), f"addr add {ADDRESS6}00/64 dev eth0 nodad")
        return self

    def cluster_file(self):
        return super().cluster_file().replace(f"address = {ADDRESS}/16\n", f"address = {ADDRESS}/16\naddress6 = {ADDRESS6}/64\n")

    def services(self, node):
        services = super().services(node)
        return {**services, **(web_services(node.name) if node.role == "web" else {})}

    def start(self, *names):
        for name in names or self.nodes:
            if self.nodes[name].role == "web":
                self.start_web(name, "web@web")
            else:
                super().start(name)

    def start_web(self, name, wanted):
        """The profile names the instance, not the templates."""
        plain = lease_cluster.Supervised

        def made(services, start, files=None, **more):
            names = [word for word in start.split() if not word.endswith("@")]
            return plain(services, " ".join([*names, wanted]), files={**files, "server.py": SERVER}, **more)
        lease_cluster.Supervised = made
        try:
            super().start(name)
        finally:
            lease_cluster.Supervised = plain

    def start_site(self):
        """web1 first, so that it is the holder however slow the machine is; then all are up."""
        self.start(*[name for name in self.nodes if name != "web2"])
        self.wait_served("web1")
        self.start("web2")
        for name, service in (("web1", "web@web"), ("web2", "lighttpd")):
            self.nodes[name].supervised.wait_state(service, "ready")

    def ask(self, path="/", timeout=1.0, address=ADDRESS):
        """Who answers at the address, for a visitor in data1's namespace; None: nobody."""
        connection = http.client.HTTPConnection(address, 8000, timeout=timeout)
        with self.network.enter(self.network.name(self.nodes["data1"].index)):
            try:
                connection.connect()
            except OSError:
                return None
        try:
            connection.request("GET", path)
            return connection.getresponse().read().decode()
        except (OSError, http.client.HTTPException):
            return None
        finally:
            connection.close()

    def holds(self, name):
        with self.network.enter(self.network.name(self.nodes[name].index)):
            held = pathlib.Path("/proc/thread-self/net/fib_trie").read_text(encoding="ascii")
            held6 = pathlib.Path("/proc/thread-self/net/if_inet6").read_text(encoding="ascii")
        return f"{ADDRESS}\n" in held or socket.inet_pton(socket.AF_INET6, ADDRESS6).hex() in held6

    def connect(self, address):
        """A visitor who says nothing."""
        with self.network.enter(self.network.name(self.nodes["data1"].index)):
            return socket.create_connection((address, 8000), 5)

    def visitors(self, name):
        """How many are connected to one of the addresses, as the node's kernel has it."""
        held = {f"{'0' * 16}FFFF0000{hexed(socket.inet_aton(ADDRESS))}", hexed(socket.inet_pton(socket.AF_INET6, ADDRESS6))}
        with self.network.enter(self.network.name(self.nodes[name].index)):
            rows = [line.split() for line in pathlib.Path("/proc/thread-self/net/tcp6").read_text(encoding="ascii").splitlines()[1:]]
        return len([row for row in rows if row[1].partition(":")[0] in held and row[3] == "01"])

    def mac_for_visitor(self):
        """Of the IPv6 address, as the visitor's kernel remembers it."""
        shown = subprocess.run(self.network.command(self.nodes["data1"].index, ["ip", "neigh", "show", ADDRESS6]),
                               capture_output=True, text=True, check=True).stdout
        found = re.search("lladdr ([0-9a-f:]+)", shown)
        return found and found[1]

    def wait_served(self, name):
        wait_for(f"{name} answers at the address", lambda: self.ask() == name)
