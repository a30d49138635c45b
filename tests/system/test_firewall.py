"""Nodes keep a provider's private card, so a hacked site could reach servers that trust that network."""

import contextlib
import re
import socket
import subprocess

import pytest

from firewalled_node import connects, inside_php_node, pytestmark  # noqa: F401
from installation_plan import EXAMPLE, client, planned  # noqa: F401


@pytest.mark.parametrize("is_open", [False, True])
def test_a_site_reaches_only_the_private_addresses_that_it_needs(client, is_open):  # noqa: F811
    text = planned(client, EXAMPLE + "web-address = 10.9.0.80\nnameserver = 10.9.0.53\nsites-may-reach = 10.9.0.7\n")
    needed = {("10.9.0.80", 80), ("10.9.0.53", 53), ("10.9.0.7", 6379), ("192.0.2.1", 6379), ("127.0.0.1", 6379)}
    targets = needed | {("10.9.0.80", 6379), ("10.9.0.53", 80), ("100.64.0.1", 80), ("172.31.0.1", 80), ("192.168.0.1", 6379)}
    with inside_php_node("private-networks = open\n" * is_open + text), contextlib.ExitStack() as stack:
        for address, port in targets:
            subprocess.run(["ip", "address", "replace", address, "dev", "lo"], check=True)
            stack.enter_context(socket.create_server((address, port)))
        assert all(connects(0, *target) for target in targets)
        assert {target for target in targets if connects(1001, *target)} == (targets if is_open else needed)


def test_a_site_does_not_reach_the_settings_port_of_an_endpoint(client):  # noqa: F811
    """That port is open to hosts, and behind a host's NAT a site has its address."""
    text = planned(client, EXAMPLE)
    endpoint = re.search(r"endpoint = ([\d.]+)", text)[1]
    with inside_php_node(text):
        subprocess.run(["ip", "address", "replace", endpoint, "dev", "lo"], check=True)
        with socket.create_server((endpoint, 7946)), socket.create_server((endpoint, 80)):
            assert connects(0, endpoint, 7946) and connects(1001, endpoint, 80)
            assert not connects(1001, endpoint, 7946)
