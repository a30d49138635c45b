"""Starts a copy of the cluster that test_rented.py has created. That test runs first if this tree has none."""

import contextlib
import itertools
import json
import os
import pathlib
import sys

import pytest

from cloud import Cloud, Server, run, stock_debian
from nodes import TOP
from rented import MACHINES, Rented, kept_folder


@contextlib.contextmanager
def running(folder):
    if os.geteuid() != 0:
        pytest.skip("only root makes network namespaces")
    kept = kept_folder()
    if not kept.exists():
        run(sys.executable, "-m", "pytest", "-x", "-p", "no:cacheprovider", f"--rootdir={TOP}", pathlib.Path(__file__).with_name("test_rented.py"))
    cloud = Cloud(folder)
    (folder / "next").symlink_to(cloud.let_the_client_bake())
    servers = {name: Server(cloud, number, stock_debian() / "disk", **options) for name, (number, options) in MACHINES.items()}
    run("cp", "-a", "--sparse=always", *kept.iterdir(), folder)
    hosting = Rented(cloud, servers)
    hosting.acknowledged = set(json.loads((kept / "acknowledged.json").read_text()))
    hosting.numbers = itertools.count(max(hosting.acknowledged) + 1)
    with cloud.open():
        cloud.servers += (server.start() for server in servers.values())
        hosting.serves_and_has_lost_nothing()
        hosting.wait_whole()
        yield hosting
