"""Keeps a second upgrade out. A node releases its lock when the client disconnects or the node reboots, so each node holds one."""

import subprocess

from connection.clusters import ClientError, Node
from connection.transport import Transport, exit_code

LINE_BYTES = 300


def take(transport: Transport, node: Node) -> None:
    """Until the transport is closed."""
    process = transport.start(node, ["machine", "lock"], stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    assert process.stdout
    line = process.stdout.readline(LINE_BYTES).decode("utf-8", "replace").strip()
    if line != "locked":
        exit_code(node, process)  # raises if the connection was lost
        raise ClientError(f"{node.name}: {line.removeprefix('supervisor: ')}. The lock of a client that has lost its network ends after a minute")
