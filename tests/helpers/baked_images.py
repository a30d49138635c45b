"""The baked images of the roles."""

import os
import pathlib
import subprocess

import pytest

TOP = pathlib.Path(__file__).resolve().parents[2]
from initrd import unpack  # noqa: E402

BINARY = os.environ.get("SUPERVISOR_BIN", str(TOP / "build/supervisor"))
ROLES = ["data", "php", "web"]


def bake(*words, expect=0, **options):
    done = subprocess.run([TOP / "image/bake.sh", *map(str, words)], stdin=subprocess.DEVNULL, capture_output=True,
                          text=True, timeout=600, check=False, **options)  # fmt: skip
    assert done.returncode == expect, done.stderr
    return done.stderr


@pytest.fixture(scope="session")
def images(tmp_path_factory):
    """The three images, each with its initrd unpacked beside it (`root`)."""
    base = tmp_path_factory.mktemp("images")
    for role in ROLES:
        bake("--profile", role, "--out", base / role, "--binary", BINARY)
        (base / role / "root").mkdir()
        unpack(base / role / "initrd", base / role / "root")
    return base
