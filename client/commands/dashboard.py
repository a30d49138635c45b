"""supervisor -H CLUSTER dashboard: serves the nodes' status page on this machine, for as long as it runs."""

import contextlib
import hmac
import http.server
import os
import secrets
import subprocess
import sys
import threading
import time
import webbrowser
from typing import Any

from connection.clusters import ClientError, Node
from connection.transport import RESPONSE_BYTES, Transport, for_each

SILENT_S = 0.75  # a node sends a line every 0.25 s
IDLE_S = 60  # without a browser, the nodes can rest
# The page is a node's text. It may fetch itself, and nothing else.
POLICY = ("sandbox allow-scripts allow-same-origin; default-src 'none'; connect-src 'self'; script-src 'unsafe-inline'; "
          "style-src 'unsafe-inline'; frame-ancestors 'none'")


class Pages:
    """Follows both data nodes, so that the loss of one shows at once."""

    def __init__(self, transport: Transport) -> None:
        self.transport = transport
        self.nodes = [node for node in transport.cluster.vms if node.role == "data"]
        self.shown = self.nodes[0]
        self.latest = dict.fromkeys(self.nodes, (0.0, b""))
        self.errors: dict[Node, str] = {}
        self.wanted_until = 0.0
        for_each(self.nodes, self.keep_following)

    def follow(self, node: Node) -> None:
        with self.transport.start(node, ["dashboard", "--follow"], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                                  stderr=subprocess.STDOUT) as process:
            assert process.stdout
            while time.monotonic() < self.wanted_until and (line := process.stdout.readline(RESPONSE_BYTES)):
                if line == b"\n" or line.endswith(b"</html>\n"):
                    self.latest[node] = time.monotonic(), line.strip() or self.latest[node][1]
                else:
                    self.errors[node] = f"{node.name}: {line[:200].decode('utf-8', 'replace')}"
            process.terminate()

    def keep_following(self, node: Node) -> None:
        while not self.transport.closed.wait(0.2):
            if time.monotonic() < self.wanted_until:
                try:
                    self.follow(node)
                except ClientError as error:
                    self.errors[node] = str(error)
                self.transport.closed.wait(3)

    def current(self) -> bytes:
        """Empty if no node responds."""
        now = time.monotonic()
        self.wanted_until = now + IDLE_S
        if now - self.latest[self.shown][0] > SILENT_S:
            self.shown = max(self.nodes, key=lambda node: self.latest[node][0])
        heard, page = self.latest[self.shown]
        return page if now - heard < 10 else b""


def run(transport: Transport) -> int:
    pages = Pages(transport)
    path = f"/{secrets.token_urlsafe(12)}"  # other users of this machine, and web pages, can reach the port

    class Handler(http.server.BaseHTTPRequestHandler):
        timeout = 10

        def do_GET(self) -> None:
            with contextlib.suppress(ConnectionError):
                if not hmac.compare_digest(self.path.encode(), path.encode()):
                    self.send_error(404)
                elif page := pages.current():
                    self.respond(200, page, {"Content-Type": "text/html", "Content-Security-Policy": POLICY})
                else:
                    text = "\n".join(["Connecting to the data nodes…", *pages.errors.values()])
                    self.respond(503, text.encode(), {"Content-Type": "text/plain; charset=utf-8", "Refresh": "1"})

        def respond(self, status: int, body: bytes, headers: dict[str, str]) -> None:
            self.send_response(status)
            for name, value in {**headers, "Content-Length": str(len(body)), "Cache-Control": "no-store",
                                "X-Content-Type-Options": "nosniff"}.items():
                self.send_header(name, value)
            self.end_headers()
            self.wfile.write(body)

        def log_message(self, format: str, *arguments: Any) -> None:
            pass

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        url = f"http://127.0.0.1:{server.server_port}{path}"
        print(url, flush=True)
        if sys.stdout.isatty() and (os.environ.get("DISPLAY") or os.environ.get("WAYLAND_DISPLAY")):
            threading.Thread(target=webbrowser.open, args=(url,), daemon=True).start()
        server.serve_forever()
    return 0
