"""A php node's firewall in a network namespace."""

import contextlib
import os
import subprocess
import sys

import pytest

from network import Inside
from sandboxed_site import ENTER, NOTHING
from supervised import Supervised, wait_for

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="only root makes network namespaces")


@contextlib.contextmanager
def inside_php_node(text):
    """In a network namespace without a way out."""
    node = Supervised({"module@": NOTHING}, "firewall", namespace=True, extra=["--node=php1"], files={"cluster.conf": text})
    os.mkdir(node.path("stage"))
    node.prefix = ["--net", "--mount", sys.executable, "-c", ENTER, node.path("stage")]
    with node, Inside(f"/proc/{node.main_pid()}/ns/net"):
        wait_for("the rules", lambda: b"chain sites" in subprocess.check_output(["nft", "list", "ruleset"]))
        yield


def connects(user, address, port):
    return subprocess.run(["bash", "-c", f": </dev/tcp/{address}/{port}"], user=user, check=False).returncode == 0
