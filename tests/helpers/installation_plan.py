"""The client's installation modules, and the plan for the manual's machines file."""

import importlib
import sys
import types
import unittest.mock

import pytest

from manual_blocks import TOP, blocks
from supervised import BINARY

KEY = "operator-key = admin ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAI" + "A" * 43 + "\n"
EXAMPLE = blocks("start/install.md", "Create the cluster")[1] + KEY


@pytest.fixture
def client(monkeypatch, tmp_path):
    """The modules of all its packages, freshly imported."""
    names = {path.stem: f"{path.parent.name}.{path.stem}" for path in (TOP / "client").glob("*/[a-z]*.py")}
    monkeypatch.syspath_prepend(TOP / "client")
    monkeypatch.setenv("SUPERVISOR", str(BINARY))
    monkeypatch.chdir(tmp_path)
    with unittest.mock.patch.dict(sys.modules):
        packages = {module.partition(".")[0] for module in names.values()}
        for module in [module for module in sys.modules if module.partition(".")[0] in packages]:
            del sys.modules[module]  # the demo imports a part of the client
        yield types.SimpleNamespace(**{name: importlib.import_module(module) for name, module in names.items()})


def planned(client, text):
    with open("hosting.conf", "w", encoding="utf-8", newline="") as file:
        file.write(text)
    return client.create.check("hosting.conf", client.create.read_order("hosting.conf"), database=True)


def refusal(client, call, *arguments):
    with pytest.raises(client.clusters.ClientError) as raised:
        call(*arguments)
    return str(raised.value)
