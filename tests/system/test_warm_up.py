"""A php node makes a site's first pages itself, and is ready only then."""

import json

from front import Front, sites
from supervised import wait_for
from web_site import pytestmark, site  # noqa: F401

SHARE = "d.example"
SERVICE = f"warm-up@{SHARE}"
NOTE = "<?php file_put_contents($_SERVER['DOCUMENT_ROOT'] . '/../asked.txt', json_encode($_SERVER) . PHP_EOL, FILE_APPEND);"


def begin(served, last):
    served.supervised.wait_state(SERVICE, "ready")
    served.path(SHARE, "asked.txt").unlink(missing_ok=True)
    for page, more in (("index.php", ""), ("shop/first.php", last)):
        served.file(SHARE, f"public/{page}", NOTE + more)
    served.supervised.ctl("restart", "--no-wait", SERVICE)
    wait_for("both pages are asked for", lambda: len(asked(served)) == 2)


def asked(served):
    notes = served.path(SHARE, "asked.txt")
    return [json.loads(line) for line in notes.read_text().splitlines()] if notes.exists() else []


def is_ready(served):
    return json.loads(served.supervised.ctl("status", "--json").stdout)["ready"]


def test_they_are_asked_for_as_by_a_visitor_and_errors_do_not_count(site):  # noqa: F811
    begin(site, "no_such_function();")
    assert [[page[key] for key in ("HTTP_HOST", "REQUEST_URI", "SCRIPT_NAME")] for page in asked(site)] == [
        [SHARE, "/", "/index.php"], [SHARE, "/shop/first.php", "/shop/first.php"]]
    wait_for("the node is ready", lambda: is_ready(site))
    for said in ("/missing.php: status 404", "/: status 200", "/shop/first.php: status 500"):
        wait_for(said, lambda: said in site.supervised.ctl("log", SERVICE).stdout)


def test_the_node_waits_for_a_page_but_not_for_ever(site):  # noqa: F811
    begin(site, "while (file_exists(__FILE__)) usleep(10000);")
    try:
        assert not is_ready(site)
        site.supervised.ctl("kill", SERVICE, "ALRM")  # its minute is over
        wait_for("the node is ready", lambda: is_ready(site))
    finally:
        site.path(SHARE, "public/shop/first.php").unlink()
    wait_for("it says so", lambda: "takes too long" in site.supervised.ctl("log", SERVICE).stdout)


def test_a_node_without_clients_compiles_code_that_came_after_its_boot():
    node = Front(sites(b="warm-up = /late.php"))
    node.change("php-cgi/keep-warm@", "--every=100", "--every=1")
    with node:
        node.supervised.wait_state("warm-up@b.example", "ready")
        node.file("b.example", "late.php", "<?php file_put_contents('asked.txt', '1' . PHP_EOL, FILE_APPEND);")
        notes = node.path("b.example", "asked.txt")
        wait_for("two rounds", lambda: notes.exists() and len(notes.read_text().split()) >= 2)
