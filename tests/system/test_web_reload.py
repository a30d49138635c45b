"""New settings reach every client, whatever the web server was doing when they came."""

import itertools
import os
import pathlib
import re
import signal
import time

import pytest

from https_site import ask, certificate, change_cluster, names, needs_tls, new_site, own_pair  # noqa: F401
from network import Inside
from sandboxed_site import pytestmark, shipped  # noqa: F401
from supervised import children_of_all, wait_for

LARGE = 30_000_000
COPIES_MAX = 5
GRACE_S = 60
NUMBERS = itertools.count()
STALL_S = 7  # more than FORK_MS


@pytest.fixture
def s(new_site):
    site = new_site({"srv/a.example/large": "x" * LARGE, "srv/b.example/index.html": "hacked"})
    # SIGSTOP stands in for a silent file server. The health check excuses only the latter.
    site.write("services/lighttpd.service", re.sub(r"(?m)^check.*", "", shipped("lighttpd")))
    with site, Inside(f"/proc/{site.main_pid()}/ns/net"):
        site.server = site.outside(site.wait_state("lighttpd", "ready")["pid"])
        site.wait_state(site.public, "ready")
        wait_for("the certificates", lambda: site.status("https")["why"] == "2 of 2 sites have a certificate here" and not copies(site))
        yield site
        assert site.status("lighttpd")["starts"] == 1


def copies(s):
    return set(children_of_all().get(s.server, ()))


def change(s, line):
    """Behind nginx, most keys need no reload of lighttpd. A password does."""
    number = next(NUMBERS)
    change_cluster(s, b=f"{line}\npassword = /{number} /.users-{number}")
    assert s.ctl("reload").returncode == 0


def report(s):
    return s.in_network("cat", "/run/metrics-https/node").stdout


def download_across_a_reload(s):
    download, before = ask("a.example", "/large"), copies(s)
    header = f"X-{len(before)}"
    change(s, f"header = {header}: yes")
    wait_for("the new lighttpd", lambda: ask("b.example").getheader(header))
    wait_for("a copy for the download", lambda: copies(s) - before and "reloading" not in report(s))
    return download


def wait_until_suspended(s):
    wait_for("the report", lambda: "suspended b.example" in report(s), 180)
    wait_for("every client is refused", lambda: all(ask("b.example").status == 503 for _ in range(50)))


@needs_tls
@pytest.mark.parametrize("restart", [False, True])
def test_a_site_is_suspended_while_lighttpd_stalls(s, restart):
    """The copy with the old settings served it for ever."""
    download = download_across_a_reload(s)
    os.kill(s.server, signal.SIGSTOP)
    change(s, "suspended = yes")
    wait_for("the signal", lambda: re.search(r"ShdPnd:\t0+200", pathlib.Path(f"/proc/{s.server}/status").read_text()))
    time.sleep(STALL_S)
    if restart:
        assert s.ctl("restart", "https").returncode == 0
    meanwhile = wait_for("a report", lambda: report(s))
    os.kill(s.server, signal.SIGCONT)
    wait_until_suspended(s)
    assert "suspended" not in meanwhile, "a restore would have begun"
    assert len(download.read()) == LARGE
    wait_for("the end of all copies", lambda: not copies(s))


@needs_tls
@pytest.mark.timed("a real timer of a minute or more")
def test_slow_downloads_do_not_hold_up_a_suspension(s):
    """Any client could, for an hour."""
    began = time.monotonic()
    oldest, *others = [download_across_a_reload(s) for _ in range(COPIES_MAX)]
    change(s, "suspended = yes")
    assert s.ctl("restart", "https").returncode == 0
    wait_until_suspended(s)
    assert time.monotonic() - began > GRACE_S
    assert [len(download.read()) for download in others] == [LARGE] * len(others)
    assert len(oldest.read(LARGE)) < LARGE


@needs_tls
@pytest.mark.timed("a real timer of a minute or more")
def test_a_certificate_that_ends_a_warning_does_not_wait_for_slow_downloads(s, tmp_path):
    downloads = [download_across_a_reload(s) for _ in range(COPIES_MAX)]
    assert certificate(s, "put", "b.example", *own_pair(tmp_path, "b.example")).returncode == 0
    wait_for("the certificate", lambda: names("b.example") == ["b.example"], 4 * GRACE_S)
    assert [len(download.read()) for download in downloads[1:]] == [LARGE] * (COPIES_MAX - 1)


@needs_tls
@pytest.mark.timed("a real timer of a minute or more")
def test_a_renewal_cuts_no_slow_download(s, tmp_path):
    """With a stranger's downloads in the other copies, renewals cut off the oldest."""
    assert certificate(s, "put", "b.example", *own_pair(tmp_path, "b.example", "old.example", days=30)).returncode == 0
    wait_for("the first certificate", lambda: "old.example" in names("b.example") and not copies(s))
    downloads = [download_across_a_reload(s) for _ in range(COPIES_MAX)]
    assert certificate(s, "put", "b.example", *own_pair(tmp_path, "b.example")).returncode == 0
    time.sleep(GRACE_S + STALL_S)
    assert len(copies(s)) == COPIES_MAX
    waits = s.public == "lighttpd"  # nginx needs no reload for a certificate
    assert ("old.example" in names("b.example")) == ("has not reloaded yet" in s.status("https")["why"]) == waits
    assert "reloading" not in report(s), "a restore would wait"
    assert s.ctl("restart", "https").returncode == 0
    assert [len(download.read()) for download in downloads] == [LARGE] * COPIES_MAX
    wait_for("the certificate", lambda: "old.example" not in names("b.example"))


@needs_tls
def test_a_site_is_suspended_while_https_is_stopped(s):
    download_across_a_reload(s).read()
    assert s.ctl("stop", "https").returncode == 0
    change(s, "suspended = yes")
    assert s.ctl("start", "https").returncode == 0
    wait_until_suspended(s)


@needs_tls
@pytest.mark.timed("a real timer of a minute or more")
def test_settings_that_do_not_come_into_force_are_an_alarm(s):
    os.kill(s.server, signal.SIGSTOP)
    change(s, "suspended = yes")
    wait_for("the alarm", lambda: "lighttpd does not reload" in (s.status("https").get("alarm") or ""), 240)
    os.kill(s.server, signal.SIGCONT)
    wait_until_suspended(s)
    wait_for("its end", lambda: not s.status("https").get("alarm"))
