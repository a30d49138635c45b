"""A machine with too little memory: pages are slow, and whoever asks what is wrong is told."""

import json
import os
import pathlib
import time

import pytest

from supervised import SANITIZED, TOP, Supervised, wait_for

pytestmark = pytest.mark.skipif(os.geteuid() != 0 or SANITIZED, reason="only root runs a service as another user; its cage is that of the product")


def test_who_can_give_it_more_is_told():
    service = pathlib.Path(TOP, "services/node/node/memory.service").read_text(encoding="utf-8")
    node = Supervised({}, "memory")
    meminfo = pathlib.Path(node.path("meminfo"))

    def has(available):
        """In MiB, of 200."""
        draft = meminfo.with_suffix(".new")
        draft.write_text(f"MemTotal:  {200 << 10} kB\nMemFree:  4728 kB\nMemAvailable:  {available << 10} kB\nBuffers:  40 kB\n", encoding="ascii")
        os.replace(draft, meminfo)

    def alarm():
        return json.loads(node.ctl("status", "--json").stdout)["alarm"]

    seen = service.replace("paths-read = /proc", f"paths-read = {meminfo.parent}")
    node.write("services/memory.service", seen.replace("/proc/meminfo", str(meminfo)))
    has(13)
    with node:
        wait_for("it is short", lambda: alarm() == "memory: only 13 of 200 MiB are available: the machine is slow, and needs more")
        has(20)  # more, and not enough
        time.sleep(6)  # it looks every five seconds
        assert alarm()
        has(50)
        wait_for("all is well", lambda: alarm() == "")
