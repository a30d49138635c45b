"""The images' chronyd in the shipped sandboxes. It gets no right to set the clock, which is the host's."""

import pytest

from https_site import change_cluster
from sandboxed_site import NOTHING, Site, pytestmark, shipped  # noqa: F401
from supervised import SANITIZED, TOP, wait_for


def harmless(name):
    text = shipped(name).replace("chronyd -d", "chronyd -x -d").replace("capabilities = sys_time\n", "").replace("sys_time ", "")
    assert "sys_time" not in text
    return text.replace("/run/clock.conf", f"/run/{name}.conf")  # both run on one node here


@pytest.mark.skipif(SANITIZED, reason="about the sandboxes; once is enough")
def test_a_node_follows_the_clock_of_a_data_node():
    site = Site({"clock": harmless("clock"), "clock-server": harmless("clock-server"), "network": NOTHING}, "log clock-server clock")
    change_cluster(site, top="timeserver = localhost")  # a name, for the thread that resolves it
    site.prefix += ["/bin/sh", "-ec", f'mount --bind {TOP}/image/root/common/etc/passwd /etc/passwd; exec "$@"', "sh"]
    with site as s:
        wait_for("a source", lambda: "Selected source" in s.ctl("log", "clock").stdout)
        for name in ("clock", "clock-server"):
            assert (s.state(name), s.status(name)["starts"]) == ("ready", 1), s.ctl("log", name).stdout
            assert s.ctl("stop", name).returncode == 0
        assert "forbidden" not in s.messages()
