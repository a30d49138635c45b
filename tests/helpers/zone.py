"""A name server for tests, over UDP: A records, and one NS record for each domain."""

import contextlib
import socket
import socketserver
import struct
import threading

A, NS = 1, 2


def encoded(name):
    return b"".join(bytes([len(label)]) + label.encode() for label in name.split(".")) + b"\0"


class Query(socketserver.BaseRequestHandler):
    def handle(self):
        query, channel = self.request
        labels, at = [], 12
        while query[at]:
            labels.append(query[at + 1:at + 1 + query[at]].decode())
            at += 1 + query[at]
        kind, name = int.from_bytes(query[at + 1:at + 3], "big"), ".".join(labels)
        records = [socket.inet_aton(address) for address in self.server.names.get(name, "").split()] if kind == A else []
        records += [encoded("ns.example")] * (kind == NS and len(labels) == 2)
        channel.sendto(query[:2] + struct.pack(">5H", 0x8580, 1, len(records), 0, 0) + query[12:at + 5]
                       + b"".join(struct.pack(">HHHIH", 0xc00c, kind, 1, 14400, len(data)) + data for data in records), self.client_address)


@contextlib.contextmanager
def serving(address, names):
    """`names` has the addresses of each, with spaces between them. It may be changed meanwhile."""
    with socketserver.UDPServer((address, 53), Query) as server:
        server.names = names
        threading.Thread(target=server.serve_forever, daemon=True).start()
        try:
            yield
        finally:
            server.shutdown()
