"""The previous release sets a cluster up. Its nodes are upgraded one by one while clients write, and a data node loses power half way.

Nothing that was acknowledged may be lost, and no request may fail in an upgrade step. tests/chaos/README.md has the method.
"""

import os
import subprocess
import sys

from nodes import BUILD, PREVIOUS_RELEASE, TOP

PART = "scenarios"


def test_nodes_of_the_previous_release_work_with_todays_under_load():
    words = ["--upgrade-from", PREVIOUS_RELEASE, "--database", "--clients", "2", "--seed", "1", "--fault", "power cut of data2"]
    chaos = subprocess.run([sys.executable, os.path.join(TOP, "tests/chaos/chaos.py"), *words, "--directory", os.path.join(BUILD, "vm-test-upgrade")],
                           check=False)
    assert chaos.returncode == 0
