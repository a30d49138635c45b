"""A newcomer types the commands of docs/start/wordpress.md, as printed, and gets a blog.

The cluster consists of processes, so NFS, quotas and `cluster create` are left to tests/vm. Debian's WordPress stands in for the download.
"""

import os
import re
import subprocess
import sys
import urllib.parse

import pytest

from manual_blocks import FENCE
from process_cluster import pytestmark  # noqa: F401
from supervised import BINARY, TOP, wait_for

sys.path.append(os.path.join(TOP, "image", "demo"))
import application  # noqa: E402
from installed_cluster import PAGE, SITE, Installed  # noqa: E402


@pytest.fixture
def hosting(tmp_path):
    folder = application.share_of(application.place("wordpress"), os.path.dirname(BINARY), print).folder
    subprocess.run(["tar", "-chf", tmp_path / "wordpress.tar.gz", "-Igzip -1", "--exclude=wp-config.php", "-C", folder, "wordpress"], check=True)
    with Installed(tmp_path) as cluster:
        cluster.start()
        cluster.wait_ready()
        cluster.connect()
        cluster.add_addresses()
        yield cluster


def test_the_commands_of_the_tutorial_give_a_blog(hosting):
    with open(PAGE, encoding="utf-8") as page:
        add, copy, install, request, change = (lines for _, _, lines in FENCE.findall(page.read()))
    hosting.type(add)
    hosting.wait_ready()
    hosting.type(copy)
    password = hosting.type(install).strip()
    assert "<title>My blog</title>" in hosting.type(request)
    login = urllib.parse.urlencode({"log": "anna", "pwd": password})
    assert "wordpress_logged_in" in hosting.curl("/wp-login.php", f"--data '{login}'")

    assert "My blog" in hosting.curl("/no/such/page/"), "the front controller"
    hosting.put(SITE, {"wp-content/uploads/shell.php": "<?php echo 'runs';"})
    assert re.match(r"HTTP/\S+ 403", hosting.curl("/wp-content/uploads/shell.php"))

    assert hosting.get(SITE, "/readme.html")[0] == 200
    hosting.type(change)
    wait_for("the redirect", lambda: hosting.get(SITE, "/readme.html")[0] in (301, 308))
    assert hosting.response.headers["Location"] == f"https://{SITE}/readme.html"
