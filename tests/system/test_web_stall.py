"""lighttpd stands still while a file server moves. Both it and PHP took that for the other's silence, and pages of every site got 503."""

import concurrent.futures
import os
import re
import signal
import time

from sandboxed_site import pytestmark, shipped, site  # noqa: F401
from supervised import wait_for

HOLD_BACK = "table ip test { chain input { type filter hook input priority 0; tcp dport 9000 drop; }; }"
STALL_S = 7  # PHP waits 5 s for a request


def test_a_page_is_served_although_lighttpd_stalls_between_connecting_and_sending():
    s = site({"srv/a.example/page.php": "<?php echo 'served';"})
    s.write("services/lighttpd.service", re.sub(r"(?m)^check-retries.*", "check-retries = 100", shipped("lighttpd")))
    with s, concurrent.futures.ThreadPoolExecutor() as pool:
        def connects():
            return s.in_network("ss", "-Htn", "state", "syn-sent", "dport", "9000").stdout

        s.wait_state("php-cgi@a.example", "ready")
        lighttpd = s.outside(s.wait_state("lighttpd", "ready")["pid"])
        assert s.get("/page.php") == (200, "served")
        assert s.in_network("/usr/sbin/nft", HOLD_BACK).returncode == 0
        page = pool.submit(s.get, "/page.php")
        wait_for("lighttpd connects", connects)
        # Its timers go by the clock of the round before, so they see a stall only after the next one.
        for number, seconds in ((signal.SIGSTOP, 3), (signal.SIGCONT, 0.2), (signal.SIGSTOP, 0)):
            os.kill(lighttpd, number)
            time.sleep(seconds)
        s.in_network("/usr/sbin/nft", "flush ruleset")
        wait_for("its kernel has connected", lambda: not connects())
        time.sleep(STALL_S)
        os.kill(lighttpd, signal.SIGCONT)
        assert page.result() == (200, "served")
