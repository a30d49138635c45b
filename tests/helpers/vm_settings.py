"""Applies a cluster file to running VMs."""

import os
import time

from nodes import recipe

SITE = f"""
[share c.example]
address = nfs-a
seed = {recipe.SITE_IN_IMAGE}/b.example
user = 1023
"""


def apply(cluster, text):
    """Returns when it was over."""
    path = os.path.join(cluster.directory, "cluster.conf")
    with open(path, "w", encoding="ascii") as file:
        file.write(text)
    print(cluster.demo("apply", path).stderr)  # what each node did, for the report of a failure
    return time.monotonic()


def says(cluster, path, host="c.example"):
    status, body = cluster.get(path, host)
    return body if status == 200 else None
