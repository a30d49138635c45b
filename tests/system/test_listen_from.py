"""`listen-from` under a running service."""

import contextlib
import socket

import pytest

from backend_gate import has_gate
from sleepers import OTHER, SLEEPER, reload
from supervised import DEADLINE_S, Supervised

pytestmark = pytest.mark.skipif(not has_gate(), reason="needs root and a cgroup2")


def test_other_addresses_restart_nothing_and_reset_no_waiting_client():
    """A new web node restarted the PHP workers of all sites with new sockets, and a new php node restarted MariaDB."""
    with socket.create_server(("127.0.0.1", 0)) as free:
        port = free.getsockname()[1]

    def listens(*numbers):
        return f"listen = tcp 127.0.0.1:{port}\nlisten-from = " + " ".join(f"127.0.0.{number}" for number in numbers) + "\n"

    def connect(number, seconds=DEADLINE_S):
        return socket.create_connection(("127.0.0.1", port), seconds, (f"127.0.0.{number}", 0))

    def admits(friends, stranger):
        for number in friends:
            connect(number).close()
        with contextlib.suppress(TimeoutError), connect(stranger, 0.3):
            return False
        return True

    with Supervised({"a": SLEEPER + listens(7, 8)}, "a") as node:
        node.wait_state("a", "ready")
        pid = node.status("a")["pid"]
        with connect(7) as waiting:
            assert admits([7, 8], stranger=9)
            node.write("services/a.service", SLEEPER + listens(7, *range(9, 136)))
            assert reload(node)[0] == {"a": "updated"}
            assert admits([7, 9, 135], stranger=8) and node.status("a")["pid"] == pid
            node.write("services/a.service", OTHER + listens(7, 8, 200))
            assert reload(node)[0] == {"a": "restarted"}
            assert admits([7, 8, 200], stranger=9)
            assert waiting.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR) == 0
