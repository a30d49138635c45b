"""Finds the cgroup of a process."""

import os


def cgroup_of(pid):
    with open(f"/proc/{pid}/cgroup", encoding="ascii") as file:
        path = [line[3:].strip() for line in file if line.startswith("0::")]
    for mount in ("/sys/fs/cgroup/unified", "/sys/fs/cgroup"):
        if path and os.path.exists(os.path.join(mount + path[0], "cgroup.procs")):
            return mount + path[0]
    return None
