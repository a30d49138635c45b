"""A site with `shell = yes`, and its owner's SSH."""

import pathlib

import pytest

from https_site import change_cluster
from site_owners import Customers

RELAY = "mail-relay = smtp://127.0.0.1:25\n"
KEYS = "shell = yes\nold-path = /home/shop/\n"


@pytest.fixture(scope="module")
def site(tmp_path_factory):
    customers = Customers(tmp_path_factory.mktemp("shell"))
    change_cluster(customers, top=RELAY, b=KEYS)
    with customers:
        yield customers


def ssh(site, *command, key="ann", name="b.example", **options):
    return site.in_network("ssh", "-T", *site.options(key), f"{name}@127.0.0.1", *command, **options)


def top(site):
    return pathlib.Path(f"/proc/{site.main_pid()}/root/srv/b.example")
