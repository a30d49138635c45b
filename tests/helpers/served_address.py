"""Marks a service address as served by this node."""

import fcntl
import os


def serve(s, address):
    """As nfsd@ has it for its node's other services: until the file is closed."""
    mark = open(os.path.join(s.run, "cluster", f"serving@{address}"), "w", encoding="ascii")
    mark.write("1\n")
    mark.flush()
    fcntl.lockf(mark, fcntl.LOCK_EX)
    return mark
