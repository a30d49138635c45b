"""A takeover took twice as long if the survivor was writing. DRBD's sender waited for room in its socket, and the cut of the link waited for it."""

import pathlib
import re

from nodes import TOP, UP_S, wait_for
from reused import PLAIN_LEASE_S, PLAIN_PROGRAMS

FLOOD = f"start = {PLAIN_PROGRAMS}/trouble flood /data/flood\n"


def test_a_full_send_buffer_does_not_delay_the_takeover(reused_plain, tmp_path, measured):
    """The lease is also DRBD's timeout. The fault costs more than that; no slow host costs half of it."""
    cluster = reused_plain

    def wait_written(count):
        cluster.do("data2", "kill", "flood", "USR1")
        wait_for("the write", lambda: cluster.do("data2", "log", "flood").count("written") == count)

    def time_of(text):
        return float(re.findall(rf"\[ *([\d.]+)\].*{text}", cluster.do("data2", "log", "kernel", f"--grep={text}"))[-1])

    profile = pathlib.Path(TOP, "profiles/data.profile").read_text() + "services = flood\n"
    for name, text in {"cluster.conf": cluster.cluster_file(), "services/flood.service": FLOOD, "profiles/data.profile": profile}.items():
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(text)
    cluster.demo("apply", str(tmp_path), timeout=UP_S)
    wait_for("the writer", lambda: "sigtimedwait" in cluster.read("data2", f"/proc/{cluster.service('data2', 'flood')['pid']}/wchan"))
    wait_written(1)  # the next write needs no lock from the peer

    cluster.demo("kill", "data1")
    wait_written(2)
    seconds = time_of("Connection closed") - time_of("UpToDate -> DUnknown")
    measured("closing the link, s", round(seconds, 1))
    assert seconds < PLAIN_LEASE_S / 2
