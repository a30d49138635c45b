"""Orders with a real authority (pebble) in a cluster that cannot check names, as it has no `nameserver`; and what the service
`certificates` gives the program that talks to the authority."""

import http.client
import json
import pathlib

from https_site import (authority, begins_in, certificate, change_cluster, needs_authority, needs_tls, new_site, own_pair,  # noqa: F401
                        trusted_authority)
from network import Inside
from outside import has_secret_key, intruder_got, put_intruder, whole_log
from sandboxed_site import pytestmark  # noqa: F401
from supervised import wait_for

BINDING_KEY = "c2VjcmV0LW9mLXRoZS1leHRlcm5hbC1hY2NvdW50LTAxMjM0NTY3ODk"


def dns(action, host):
    connection = http.client.HTTPConnection("127.0.0.1", 8055)
    connection.request("POST", f"/{action}", json.dumps({"host": host}))
    assert connection.getresponse().status == 200


def issued_names(s):
    row = json.loads(certificate(s, "--json").stdout)[0]
    return sorted(row["names"]) if "Pebble" in row["issuer"] else None


def public_key(s):
    return s.in_network("openssl", "x509", "-in", "/srv/.certificates/a.example.pem", "-noout", "-pubkey").stdout


def plant(s, directory, days_left, *hosts):
    """A certificate of 90 days, as if the authority had given it out so long ago. Returns its public key."""
    chain, key = begins_in(directory, (days_left - 90) * 24 * 60, *hosts)
    assert s.ctl("stop", "certificates").returncode == 0
    assert certificate(s, "put", "a.example", chain, key, "--interim").returncode == 0
    assert s.ctl("start", "certificates").returncode == 0
    return s.in_network("openssl", "x509", "-in", chain, "-noout", "-pubkey").stdout


def await_alarm(s, text):
    wait_for(f"the alarm '{text}'", lambda: text in s.ctl("why").stdout, 240)


def await_names(s, *hosts):
    wait_for(f"a certificate for {hosts}", lambda: issued_names(s) == sorted(hosts), 240)


@needs_tls
@needs_authority
def test_a_name_that_fails_costs_no_other_name_and_a_passing_fault_none(new_site, tmp_path):
    """One alias without DNS once blocked the site's certificate, and a fault at renewal replaced a good one by one without www."""
    s = new_site({})
    files, lines = trusted_authority(s, tmp_path)
    with s, authority(s, tmp_path, files, domainBlocklist=["forbidden.example"]), Inside(f"/proc/{s.main_pid()}/ns/net"):
        s.wait_state(s.public, "ready")
        (tmp_path / "own").mkdir()
        assert certificate(s, "put", "b.example", *own_pair(tmp_path / "own", "b.example")).returncode == 0
        dns("clear-a", "www.a.example")
        # From the start: an authority need not look again at a name that has once passed, and pebble now and then does not.
        dns("set-servfail", "www.a.example.")
        dns("set-servfail", "gone.example.")
        change_cluster(s, top=lines, a="names = gone.example forbidden.example shop.example")
        assert s.ctl("reload").returncode == 0
        await_names(s, "a.example", "shop.example")
        await_alarm(s, "a.example: the authority gave no certificate for gone.example, forbidden.example, the log")

        path = pathlib.Path(s.config, "cluster.conf")
        path.write_text(path.read_text("utf-8").replace("gone.example forbidden.example ", ""), "utf-8")
        assert s.ctl("reload").returncode == 0
        good = plant(s, tmp_path / "due", 20, "a.example", "www.a.example", "shop.example")
        await_alarm(s, "a.example: the authority gave no certificate for www.a.example,")
        assert public_key(s) == good

        # The fault lasts: the other names must not expire with it.
        plant(s, tmp_path / "last", 0.5, "a.example", "www.a.example", "shop.example")
        await_names(s, "a.example", "shop.example")

        # An operator replaces a key that has leaked.
        dns("clear-servfail", "www.a.example.")
        leaked = public_key(s)
        assert certificate(s, "renew", "a.example").returncode == 0
        await_names(s, "a.example", "www.a.example", "shop.example")
        assert public_key(s) != leaked
        wait_for("the end of the alarm", lambda: "certificates:" not in s.ctl("why").stdout)
        assert "put a new one" in certificate(s, "renew", "b.example").stderr


@needs_tls
@needs_authority
def test_a_change_of_one_site_repeats_no_refused_order_of_another(new_site, tmp_path):
    """Each new customer once cost an order for every site whose DNS had not moved yet."""
    s = new_site({})
    files, lines = trusted_authority(s, tmp_path)
    with s, authority(s, tmp_path, files, domainBlocklist=["a.example", "b.example"]):
        def orders(site):
            return whole_log(s, "certificates").count(f"{site}: asking https")

        s.wait_state(s.public, "ready")
        change_cluster(s, top=lines)
        assert s.ctl("reload").returncode == 0
        await_alarm(s, "a.example: the authority gave no certificate")
        change_cluster(s, b="names = shop.example")
        assert s.ctl("reload").returncode == 0
        wait_for("the second site's certificate", lambda: "b.example: visitors see /srv/.certificates/acme" in whole_log(s, "certificates"), 240)
        await_alarm(s, "b.example: the authority gave no certificate for b.example")
        before = orders("b.example")
        assert orders("a.example") == 1
        assert s.ctl("restart", "certificates").returncode == 0
        assert certificate(s, "renew", "b.example").returncode == 0
        wait_for("the order that was asked for", lambda: orders("b.example") > before)
        assert orders("a.example") == 1


@needs_tls
@needs_authority
def test_an_account_is_bound_to_an_external_one(new_site, tmp_path):
    s = new_site({})
    files, lines = trusted_authority(s, tmp_path)
    binding = {"externalAccountBindingRequired": True, "externalAccountMACKeys": {"kid-1": BINDING_KEY}}
    with s, authority(s, tmp_path, files, **binding), Inside(f"/proc/{s.main_pid()}/ns/net"):
        s.wait_state(s.public, "ready")
        dns("clear-a", "www.a.example")
        change_cluster(s, top=lines)
        assert s.ctl("reload").returncode == 0
        await_alarm(s, "certificates: the authority does not respond or refuses the account")
        wait_for("the reason", lambda: "found no acme-eab in node.conf" in whole_log(s, "certificates"))
        with open(pathlib.Path(s.config, "node.conf"), "a", encoding="ascii") as file:
            file.write(f"acme-eab = kid-1:{BINDING_KEY}=\n")
        done = s.ctl("reload")
        assert done.returncode == 0
        await_names(s, "a.example", "www.a.example")
        assert BINDING_KEY not in done.stdout + whole_log(s, "certificates") + s.ctl("status", "certificates", "--json").stdout + s.messages()


@needs_tls
@needs_authority
def test_an_authority_that_takes_uacme_over_gets_no_file_and_no_key(new_site, tmp_path):
    s = new_site({"srv/b.example/index.php": "secret", "srv/a.example/.mail/": None})
    change_cluster(s, top="acme = https://localhost:14000/dir")
    put_intruder(s, tmp_path, "/usr/bin/uacme")
    with s:
        assert intruder_got(s, "certificates") == ["libraries"]
        assert not has_secret_key(s, "certificates")
