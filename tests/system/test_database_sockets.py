"""A page that connects to the database server again and again, and never logs in, could take all of the server's connections."""

import socket

import pytest

from network import Inside
from sandboxed_site import NOTHING, Site, pytestmark, shipped  # noqa: F401
from supervised import SANITIZED

FLOOD = """<?php
function flood(string $address): array
{
    for ($open = []; count($open) < 150 && $socket = @stream_socket_client("tcp://$address");)
        $open[] = $socket;
    return $open;
}
$held = flood('127.0.0.1:3306');
echo count($held), ' ', count(flood('127.0.0.2:3306')), ' ', count(flood('127.0.0.1:3307'));
$held = null;
echo ' ', count(flood('127.0.0.2:3306'));
"""


@pytest.mark.skipif(SANITIZED, reason="the sandboxes are those of the product")
def test_a_site_has_only_so_many_sockets_to_a_database_server():
    services = {"lighttpd": shipped("lighttpd"), "php-cgi@": shipped("php-cgi@"), "network": NOTHING, "access-log@": NOTHING, "https": NOTHING}
    pages = {"srv/a.example/flood.php": FLOOD, "srv/b.example/flood.php": FLOOD}
    with Site(services, "log lighttpd php-cgi@%{shares}", pages, more="database-connections = 20\n") as s:
        for name in ("lighttpd", "php-cgi@a.example", "php-cgi@b.example"):
            s.wait_state(name, "ready")
        with Inside(f"/proc/{s.main_pid()}/ns/net"), socket.create_server(("", 3306), backlog=1000), socket.create_server(("", 3307), backlog=1000):
            assert s.get("/flood.php") == (200, "101 0 150 101")
            assert s.get("/flood.php", "b.example") == (200, "21 0 150 21")
