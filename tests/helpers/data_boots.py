"""Counts the data VMs' boots, and reads a shipped file."""

import os
import sys

from nodes import TOP, of_role

sys.path.append(os.path.join(TOP, "tests/system"))
from supervised import based_on  # noqa: E402


def shipped(path):
    with open(os.path.join(TOP, path), encoding="utf-8") as file:
        return file.read() + based_on(path)


def boots(cluster):
    return {node: cluster.members("web1")[node]["generation"] for node in of_role("data")}
