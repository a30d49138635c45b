"""A stand-in for the part of the Hetzner Cloud API that moves a Floating IP, after https://docs.hetzner.cloud/reference/cloud."""

import http.server
import json
import re
import ssl
import threading
import urllib.parse

TOKEN = "T0ken" * 12 + "abcd"
IP_ID = 5_000_000_000  # IDs have 64 bits
STATUS = {"json_error": 400, "unauthorized": 401, "token_readonly": 403, "not_found": 404, "conflict": 409, "invalid_input": 422, "locked": 423,
          "rate_limit_exceeded": 429, "maintenance": 503, "timeout": 504}


def error(code):
    return STATUS[code], {"error": {"code": code, "message": "as the test wants\nALARM=forged", "details": None}}


def page(name, items, query):
    number, size = int(query.get("page", 1)), min(int(query.get("per_page", 25)), 50)
    following = number + 1 if number * size < len(items) else None
    return 200, {name: items[(number - 1) * size:number * size], "meta": {"pagination": {"page": number, "per_page": size, "next_page": following}}}


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        url, body = urllib.parse.urlsplit(self.path), self.rfile.read(int(self.headers.get("Content-Length", 0)))
        with self.server.lock:
            status, content = self.server.respond(f"{self.command} {url.path}", dict(urllib.parse.parse_qsl(url.query)), self.headers, body)
        data = content if isinstance(content, bytes) else json.dumps(content, indent=2).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(data)))
        self.end_headers()
        self.wfile.write(data)

    do_POST = do_GET

    def log_message(self, *_):
        pass


class Api(http.server.ThreadingHTTPServer):
    """An action runs until somebody asks for it, or has been refused because of it. The list shows its server at once, even if it then fails."""

    def __init__(self, floating_ip, servers, chain, key):
        super().__init__(("", 443), Handler)
        self.floating_ip, self.servers = floating_ip, {**dict.fromkeys(range(1000, 1060)), **servers}  # ID: IPv4 address
        self.listed = self.routed = None
        self.actions, self.requests, self.lock = [], [], threading.Lock()
        self.faults = []  # for the next assignments: a response, or "action_failed"
        self.outage = None  # the response to everything
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(chain, key)
        self.socket = context.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)

    def finish(self, action):
        if action["status"] == "running":
            action["status"] = "error" if action["error"] else "success"
            self.routed = self.routed if action["error"] else self.listed
        return action

    def assign(self, server):
        if server not in self.servers:
            return error("invalid_input")
        if self.actions and self.actions[-1]["status"] == "running":
            self.finish(self.actions[-1])
            return error("locked")
        if isinstance(fault := self.faults.pop(0) if self.faults else None, tuple):
            return fault
        self.listed = server
        self.actions.append({"id": len(self.actions) + 1, "command": "assign_floating_ip", "status": "running",
                             "error": fault and {"code": fault, "message": "Action failed"}})
        return 201, {"action": self.actions[-1] | {"error": None}}

    def respond(self, request, query, headers, body):
        self.requests.append(request)
        if self.outage or headers["Authorization"] != f"Bearer {TOKEN}":
            return self.outage or error("unauthorized")
        if request == "GET /v1/servers":
            return page("servers", [{"id": number, "public_net": {"ipv4": ip and {"id": 1, "ip": ip}}, "labels": {"bulk": "x" * 8000}}
                                    for number, ip in self.servers.items()], query)
        if request == "GET /v1/floating_ips":
            return page("floating_ips", [{"id": 1, "type": "ipv6", "ip": "2001:db8::/64", "server": None},
                                         {"id": IP_ID, "type": "ipv4", "ip": self.floating_ip, "server": self.listed}], query)
        if request == f"POST /v1/floating_ips/{IP_ID}/actions/assign":
            return self.assign(json.loads(body)["server"]) if headers["Content-Type"] == "application/json" else error("json_error")
        if found := re.fullmatch(r"GET /v1/actions/(\d+)", request):
            return 200, {"action": self.finish(self.actions[int(found[1]) - 1])}
        return error("not_found")
