"""What a site's pages send: from PHP's mail() in its cage, by the share, to a real relay with TLS and a password; no machines."""

import base64
import contextlib
import hashlib
import importlib.util
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys

import pytest

from https_site import change_cluster, of, own_pair
from outside import has_secret_key, intruder_got, put_intruder, whole_log
from sandboxed_site import NOTHING, Site, pytestmark, shipped  # noqa: F401
from served_address import serve
from supervised import BINARY, SANITIZED, TOP, wait_for
from unpacked import needs_programs

PAGE = """<?php
$headers = ['Cc' => '"Last, First" <first@x.example>', 'Bcc' => 'hidden@x.example', 'Reply-To' => 'Anna <anna@x.example>'];
echo json_encode([mail("Bert <bert@x.example>, nobody@x.example", "Order\\nBcc: forged@x.example", "Twelve boxes\\n.\\nÄ", $headers,
    "-f'bounces@b.example'"),
    mail('busy@x.example', 'Later', 'x', "From: shop@b.example\\r\\nX-Mailer: me"), mail('', 'To nobody', 'x'), function_exists('mail')]);
"""

TWO = "<?php $_SERVER = []; putenv('SCRIPT_FILENAME=index.php'); ini_set('mail.add_x_header', '0'); require 'lib/send.php';"
SEND = """<?php
echo json_encode([eval("return mail('one@x.example', 'a', 'a', 'X-Queue-Script: index.php');"),
    mail('two@x.example', 'b', 'b')]);"""

needs_relay = pytest.mark.skipif(
    SANITIZED or not importlib.util.find_spec("aiosmtpd"),
    reason="python3-aiosmtpd is not installed, or this is the second time")


@contextlib.contextmanager
def relay(s, *arguments, **environment):
    with subprocess.Popen(["nsenter", "--net", f"--target={s.main_pid()}", sys.executable, f"{TOP}/tests/helpers/relay.py", "2525",
                           *arguments], env=os.environ | environment) as process:
        try:
            wait_for("the relay", lambda: "2525" in s.in_network("ss", "-tln").stdout)
            yield
        finally:
            process.kill()


@needs_relay
def test_a_page_sends_mail_also_while_the_relay_is_away(tmp_path):
    chain, key = own_pair(tmp_path, "localhost")
    arrived = tmp_path / "arrived"
    arrived.mkdir()
    trusted = tmp_path / "trusted"  # mounted where curl, which is not root, finds it
    trusted.mkdir()
    shutil.copy(chain, trusted / "ca-certificates.crt")
    # On the nodes these are two: what the page's node leaves in the share a data node has on its disk.
    post = of("mail", "mail").replace("/data", "/srv")
    services = {"lighttpd": shipped("lighttpd"), "php-cgi@": shipped("php-cgi@"), "network": NOTHING, "access-log@": NOTHING,
                "https": NOTHING, "share-dirs": NOTHING, "mail": post}
    site = Site(services, "log lighttpd php-cgi@%{shares} %{mail}",
                {"srv/b.example/page.php": PAGE, "srv/a.example/page.php": TWO, "srv/a.example/lib/send.php": SEND,
                 "srv/b.example/.served-by": "data2\n"})  # a backup brought an old one
    site.prefix += ["/bin/sh", "-ec", f'mount --bind {trusted} /etc/ssl/certs; exec "$@"', "sh"]
    change_cluster(site, top="mail-relay = localhost:2525 me@relay.example", a="mail = 1", b="mail-from = web@b.example")
    with open(os.path.join(site.config, "node.conf"), "a", encoding="utf-8") as file:
        file.write("mail-password = se\"cret\n")

    def messages():
        return {mail["to"][0]: mail for mail in (json.loads(path.read_text("utf-8")) for path in arrived.glob("*.json"))}

    def folder():
        return sorted(name.rpartition(".")[2] for name in site.in_network("ls", "/srv/b.example/.mail").stdout.split())

    with site as s:
        for name in ("lighttpd", "php-cgi@b.example", "mail"):
            s.wait_state(name, "ready")
        assert s.get("/page.php", "b.example") == (200, "[true,true,false,true]")
        assert s.get("/page.php", "a.example") == (200, "[true,true]")
        wait_for("its word", lambda: s.status("mail")["why"] == "0 taken, 0 refused, 0 wait")  # another node serves the shares
        serving = serve(s, "nfs-a")
        wait_for("its word", lambda: s.status("mail")["why"] == "0 taken, 0 refused, 7 wait: the relay does not take them")
        assert folder() == ["mail"] * 5

        with relay(s, chain, key, arrived):
            s.ctl("restart", "mail")  # or it tries again after five minutes
            wait_for("its word", lambda: s.status("mail")["why"] == "4 taken, 1 refused, 2 wait")
        assert folder() == ["bounced", "mail"]
        serving.close()
        got = messages()
        limited = got.pop("one@x.example", None) or got.pop("two@x.example")  # a.example may send one in an hour
        (line,), (row,) = listed(s, "log", "a.example"), listed(s, "queue", "a.example")
        assert {re.search(" taken to .*: 250 OK; script: (.*); Message-ID: <", line)[1], row["script"]} == {
            "page.php:1 > lib/send.php:2 > lib/send.php(2) : eval()'d code:1", "page.php:1 > lib/send.php:3"}
        assert "X-Queue" not in limited["text"] + got["bert@x.example"]["text"]
        assert limited["from"] == "www@a.example" and "a.example: its limit of 1 an hour is reached: the others wait" in s.ctl("log", "mail").stdout
        assert sorted(got) == ["bert@x.example", "first@x.example", "hidden@x.example", "web@b.example"]
        one = got["bert@x.example"]
        assert (one["from"], one["site"], one["sealed"]) == ("bounces@b.example", "b.example", True)
        head, _, body = one["text"].partition("\r\n\r\n")
        assert body == "Twelve boxes\r\n.\r\nÄ\r\n"
        assert "Subject: Order Bcc: forged@x.example\r\n" in head and "Reply-To: Anna <anna@x.example>" in head
        assert "From: web@b.example" in head and "hidden" not in head and head.count("Message-ID: <") == 1


def data_node(queues, service=None, top="mail-relay = 127.0.0.1:2525", **lines):
    """Only the service. `queues`: for "a" and "b", the recipients of the messages that wait, in order."""
    files = {f"srv/{site}.example/.mail/{number:03}.mail": f"{to}@x.example\nSubject: s\n\ntext\n"
             for site, recipients in queues.items() for number, to in enumerate(recipients)}
    s = Site({"share-dirs": NOTHING, "mail": (service or of("mail", "mail")).replace("/data", "/srv")}, "log %{mail}",
             {"srv/b.example/index.php": "secret@x.example\nSubject: s\n\nthe password\n", **files})
    change_cluster(s, top=top, **lines)
    with open(os.path.join(s.config, "node.conf"), "a", encoding="utf-8") as file:
        file.write("mail-password = secret\n")
    return s


def delivered(directory):
    """In order, by the recipient's name."""
    mails = (json.loads(path.read_text("utf-8")) for path in sorted(directory.glob("*.json")))
    return [(mail["to"][0].partition("@")[0], mail["text"]) for mail in mails]


def await_status(s, text):
    wait_for(f"the status '{text}'", lambda: s.status("mail")["why"] == text)


def shell(s, script):
    done = s.in_network("sh", "-ec", script)
    assert done.returncode == 0, done.stderr
    return done.stdout


def verb(s, *words):
    return s.in_network(BINARY, "mail", *words, stdin=subprocess.DEVNULL,
                        env={**os.environ, "SUPERVISOR_RUN": s.run, "SUPERVISOR_CONFIG": s.config, "SUPERVISOR_DATA": "/srv"})


def listed(s, *words):
    done = verb(s, *words, "--json")
    assert done.returncode == 0, done.stderr
    return json.loads(done.stdout)


@needs_relay
def test_the_list_has_each_queue_and_the_relays_last_response(tmp_path):
    with data_node({"a": ["one", "spam", "full"]}) as s:
        shell(s, "touch -d '2 hours ago' /srv/a.example/.mail/002.mail")
        s.wait_state("mail", "ready")
        with serve(s, "nfs-a"):
            wait_for("curl's error", lambda: "curl: (7) Failed to connect" in listed(s, "list")[0]["response"])
            with relay(s, tmp_path):
                s.ctl("restart", "mail")
                await_status(s, "1 taken, 1 refused, 1 wait")
        s.ctl("stop", "mail")
        first, second = listed(s, "list")
        assert first.pop("responded").endswith("Z") and first.pop("oldest_s") >= 7200
        assert first.pop("response") == "250 OK"  # the message that was tried before goes last
        assert first == {"site": "a.example", "state": "on", "waiting": 1, "held": 0, "refused": 1, "sent": 2, "limit": 200}
        assert listed(s, "list", "b.example") == [second] and (second["waiting"], second["response"]) == (0, "")
        assert verb(s, "list").stdout.splitlines()[1].split()[:3] == ["a.example", "on", "1"]
        assert "expected a site" in verb(s, "list", "c.example").stderr


def alarms(s):
    return "\n".join(line for line in s.ctl("why").stdout.splitlines() if "mail: " in line)


def put(s, site, name, text):
    path = pathlib.Path(f"/proc/{s.main_pid()}/root/srv/{site}.example/.mail/{name}.new")
    path.parent.mkdir(exist_ok=True)
    path.write_bytes(text.encode())
    path.rename(path.with_suffix(".mail"))


def queued(s):
    return [(row["waiting"], row["refused"]) for row in listed(s, "list")]


def recipients(directory):
    return sorted(to for to, _ in delivered(directory))


@needs_relay
@pytest.mark.parametrize("response, shown", [("554-5.7.1 account\r\n554 paused\x1b[2J", "554 5.7.1 account paused?[2J"),
                                             ("454 daily quota", "454 daily quota")])
def test_mail_waits_while_the_relay_takes_none(tmp_path, response, shown):
    """30 of 30 messages were once given up, with no alarm and without the relay's reason."""
    (tmp_path / "response").write_bytes(response.encode())
    with data_node({site: [f"{site}{number}" for number in range(5)] for site in "ab"}) as s, relay(s, tmp_path):
        s.wait_state("mail", "ready")
        with serve(s, "nfs-a"):
            wait_for("all mail to wait", lambda: s.status("mail")["why"].endswith("10 wait: the relay does not take them"))
            assert "mail: the relay does not take it" in alarms(s) and ".example" not in alarms(s)
            assert [(row["refused"], row["response"]) for row in listed(s, "list")] == [(0, shown)] * 2 and shown in whole_log(s, "mail")
            (tmp_path / "response").unlink()
            put(s, "b", "new", "b5@x.example\n\ntext\n")
            wait_for("the alarm to end", lambda: delivered(tmp_path) and not alarms(s))
            s.ctl("restart", "mail")  # or what was tried waits for five minutes
            wait_for("all mail", lambda: len(delivered(tmp_path)) == 11)
        assert len(set(recipients(tmp_path))) == 11


@needs_relay
def test_one_sites_spam_holds_only_its_own_mail(tmp_path):
    """Nor do its neighbour's mistyped addresses make the relay look broken."""
    with data_node({"a": ["cut"] * 3 + ["spam"] * 30, "b": ["typo"] * 5 + ["nobody"]}) as s, relay(s, tmp_path):
        s.wait_state("mail", "ready")
        with serve(s, "nfs-a"):
            await_status(s, "0 taken, 9 refused, 30 wait")
            assert "mail: a.example is refused by the relay" in alarms(s) and "b.example is refused" not in alarms(s)
            put(s, "b", "new", "order@x.example\n\ntext\n")
            wait_for("the neighbour's message", lambda: delivered(tmp_path))
            s.ctl("restart", "mail")
            await_status(s, "0 taken, 0 refused, 30 wait")
            assert queued(s) == [(30, 3), (0, 6)] and "a.example is refused" in alarms(s)
            assert verb(s, "delete", "a.example", "--yes").stdout == "33 deleted\n"
            wait_for("the alarm to end", lambda: "a.example" not in alarms(s))


@needs_relay
def test_mail_that_the_relay_keeps_deferring_is_an_alarm(tmp_path):
    with data_node({"a": ["busy", "one"], "b": ["busy"]}) as s, relay(s, tmp_path):
        shell(s, "touch -d '2 hours ago' /srv/a.example/.mail/*")
        s.wait_state("mail", "ready")
        with serve(s, "nfs-a"):
            await_status(s, "1 taken, 0 refused, 2 wait")
            assert not alarms(s)
            s.ctl("restart", "mail")
            wait_for("the alarm", lambda: "a.example has mail deferred for over an hour" in alarms(s))
            assert "b.example" not in alarms(s)


@needs_relay
def test_the_operator_lists_resends_and_deletes_messages(tmp_path):
    (tmp_path / "response").write_text("550 5.2.2 mailbox full")
    with data_node({"a": ["one", "two", "three"], "b": ["other"]}) as s, relay(s, tmp_path):
        put(s, "a", "x\x1b\ny", "four@x.example\nSubject: cheap\x1b[2J\n pills\n\ntext\n")
        shell(s, "ln /srv/b.example/index.php /srv/a.example/.mail/link.refused")
        s.wait_state("mail", "ready")
        with serve(s, "nfs-a"):
            await_status(s, "0 taken, 5 refused, 0 wait")
            (tmp_path / "response").unlink()
            assert [(row["id"], row["to"], row["subject"]) for row in listed(s, "queue", "a.example", "--lines=2")] == [
                ("link", "", ""), ("x??y", "four@x.example", "cheap?[2J pills")]
            assert "\x1b" not in verb(s, "queue", "a.example").stdout + verb(s, "log", "a.example").stdout
            for words, error in ((["--grep=pills"], "--yes deletes them"), (["../../b.example/.mail/000", "--yes"], "no such message"),
                                 (["--lines=1", "--yes"], "does not take")):
                done = verb(s, "delete", "a.example", *words)
                assert done.returncode != 0 and error in done.stderr
            assert verb(s, "delete", "a.example", "--grep=pills", "--yes").stdout == "1 deleted\n"
            assert verb(s, "resend", "a.example", "000", "002").stdout == "2 queued again\n"
            await_status(s, "2 taken, 5 refused, 0 wait")
            assert recipients(tmp_path) == ["one", "three"] and queued(s) == [(0, 2), (0, 1)]
            assert [line.split()[1] for line in listed(s, "log", "a.example", "--grep=one@")] == ["refused", "taken"]


def states(s, site):
    return [row["state"] for row in listed(s, "queue", f"{site}.example")]


@needs_relay
def test_each_message_that_is_given_up_is_a_bounce_or_an_alarm(tmp_path):
    """A shop lost each enquiry between its orders. mail() had returned true, and there was no alarm."""
    failing = ["spam", "order", "typo", "busy"]
    with data_node({"a": failing, "b": failing}, a="mail-from = owner@a.example") as s, relay(s, tmp_path):
        shell(s, """for site in a b; do cd /srv/$site.example/.mail; touch -d '4 days ago' 003.mail; echo no address >004.mail
            printf 'huge@x.example\nSubject: big\n\n' >005.mail; truncate -s 65M 005.mail; done""")
        put(s, "a", "006", "typo@x.example\nX-Queue-Sender: stranger@a.example\nFrom: v@x.example\nSubject: one\x1b\n two\n\nsecret\n")
        s.wait_state("mail", "ready")
        with serve(s, "nfs-a"):
            await_status(s, "2 taken, 11 refused, 0 wait")
            assert (states(s, "a"), states(s, "b")) == (["bounced"] * 6, ["refused"] * 5)
            assert "b.example has undelivered mail" in alarms(s) and "a.example" not in alarms(s)
            assert set(recipients(tmp_path)) == {"order", "owner"}
            text = "".join(text for to, text in delivered(tmp_path) if to == "owner")
            for part in ("Subject: Undelivered mail of a.example", "Auto-Submitted: auto-replied", "554 5.7.1 looks like spam", "550 5.1.1",
                         "451 try again later", "expected a file with an address", "larger than 64 MiB", "Subject: one? two\r\n"):
                assert part in text
            assert "secret" not in text and "stranger" not in text
            assert listed(s, "list")[0]["sent"] == 7 + recipients(tmp_path).count("owner")
            assert verb(s, "delete", "b.example", "--yes").stdout == "5 deleted\n"
            wait_for("the alarm to end", lambda: not alarms(s))


@needs_relay
def test_a_bounce_that_fails_or_exceeds_a_limit_is_an_alarm(tmp_path):
    with data_node({"a": ["typo"], "b": ["typo"] * 2}, a="mail-from = nobody@a.example", b="mail-from = owner@b.example\nmail = 2") as s:
        s.wait_state("mail", "ready")
        with relay(s, tmp_path), serve(s, "nfs-a"):
            await_status(s, "0 taken, 3 refused, 0 wait")
            assert all(f"{site}.example has undelivered mail" in alarms(s) for site in "ab")
            s.ctl("restart", "mail")
            wait_for("the alarms", lambda: s.status("mail")["why"].startswith("0 taken, 0 refused") and alarms(s).count("undelivered") == 2)
            assert [line.split(" ", 1)[1] for line in listed(s, "log", "a.example", "--grep=bounce")] == [
                "bounce not taken to nobody@a.example: 550 no such user"]
            assert not delivered(tmp_path) and queued(s) == [(0, 1), (0, 2)]


@needs_relay
def test_a_site_gets_ten_bounces_an_hour(tmp_path):
    with data_node({"a": ["typo"]}, a="mail-from = owner@a.example") as s, relay(s, tmp_path):
        s.wait_state("mail", "ready")
        shell(s, r"printf '%s 18\n0 0 \n9\n' $(date +%s) >/srv/.mail-counts/a.example")
        with serve(s, "nfs-a"):
            await_status(s, "0 taken, 1 refused, 0 wait")
            s.ctl("restart", "mail")
            put(s, "a", "001", "typo@x.example\n\ntext\n")
            wait_for("the alarm", lambda: "a.example has undelivered mail" in alarms(s))
            assert recipients(tmp_path) == ["owner"] and states(s, "a") == ["bounced", "refused"]


@needs_relay
def test_held_mail_is_an_alarm_until_it_is_released(tmp_path):
    with data_node({"a": ["order", "victim", "new"]}) as s, relay(s, tmp_path):
        shell(s, "cd /srv/a.example/.mail; mv 000.mail 000.held; mv 001.mail 001.held")
        s.wait_state("mail", "ready")
        with serve(s, "nfs-a"):
            await_status(s, "1 taken, 0 refused, 0 wait")
            assert "a.example has held mail" in alarms(s) and listed(s, "list")[0]["held"] == 2
            assert "a.example~alarm" in shell(s, "ls /srv/.mail-counts")
            assert verb(s, "delete", "a.example", "--grep=held.*victim", "--yes").stdout == "1 deleted\n"
            assert verb(s, "resend", "a.example").stdout == "1 queued again\n"
            await_status(s, "2 taken, 0 refused, 0 wait")
            assert recipients(tmp_path) == ["new", "order"] and not alarms(s) and "~alarm" not in shell(s, "ls /srv/.mail-counts")


@needs_relay
def test_the_alarm_of_a_resting_site_is_the_first_after_a_takeover(tmp_path):
    """The service looks at a few resting sites at a time, the last first. So b.example's message would leave before a.example's turn."""
    rests = "idle-stop = 10m"
    others = "".join(f"[share s{i}.example]\naddress = nfs-a\nuser = {2000 + i}\nport = {9100 + i}\n{rests}\n" for i in range(300))
    with data_node({"a": ["typo"], "b": ["late"]}, a=rests, b=rests, end=others) as s, relay(s, tmp_path):
        shell(s, "mkdir -p /run/collector /srv/.mail-counts; touch /srv/.mail-counts/a.example~alarm")
        shell(s, "cd /srv/a.example/.mail; mv 000.mail 000.refused")
        s.ctl("restart", "mail")
        with serve(s, "nfs-a"):
            wait_for("the alarm", lambda: "a.example has undelivered mail" in alarms(s))
            assert queued(s)[1] == (1, 0) and not listed(s, "list", "b.example")[0]["response"]


def key_digest(key):
    public = subprocess.check_output(["openssl", "pkey", "-in", key, "-pubout", "-outform", "der"])
    return base64.b64encode(hashlib.sha256(public).digest()).decode()


@needs_relay
@needs_programs
@pytest.mark.parametrize("logins, trust, error", [
    ("PLAIN LOGIN !GSSAPI !NTLM !CRAM-MD5 !DIGEST-MD5", "authority", None), ("LOGIN !GSSAPI !NTLM", "authority", None),
    ("PLAIN !CRAM-MD5", "authority", None), ("CRAM-MD5 !GSSAPI", "authority", None), ("", "none", None), ("PLAIN", "key", None),
    ("PLAIN", "none", "curl: (60)"), ("PLAIN", "other key", "curl: (90)"), ("", "other key", "curl: (90)")])
def test_a_relay_with_other_logins_or_a_self_signed_certificate(tmp_path, logins, trust, error):
    """With the image's curl. It chose one mechanism that could not work, and verified a certificate where plain text would have done."""
    chain, key = own_pair(tmp_path, "localhost")
    top = "mail-relay = localhost:2525" + " me@relay.example" * bool(logins)
    top += {"key": f"\nmail-relay-key = {key_digest(key)}", "other key": f"\nmail-relay-key = {'A' * 43}="}.get(trust, "")
    s = data_node({"a": ["one"]}, top=top + "\nnotify = ops@x.example")
    path = pathlib.Path(s.config, "node.conf")
    path.write_text(path.read_text("utf-8").replace("= secret\n", '= se"cret\n'), "utf-8")
    if trust == "authority":
        (trusted := tmp_path / "trusted").mkdir()
        shutil.copy(chain, trusted / "ca-certificates.crt")
        s.prefix += ["/bin/sh", "-ec", f'mount --bind {trusted} /etc/ssl/certs; exec "$@"', "sh"]
    with s, relay(s, chain, key, tmp_path, LOGINS=logins):
        s.wait_state("mail", "ready")
        with serve(s, "nfs-a"):
            assert wait_for("a response", lambda: listed(s, "list")[0]["response"]).startswith(error or "250 OK")
        told = subprocess.run(["nsenter", "--net", "--mount", "--pid", f"--target={s.main_pid()}", BINARY, "notify", "test"], check=False,
                              env={**os.environ, "SUPERVISOR_CONFIG": s.config}, capture_output=True, text=True)
        assert (told.returncode == 0) == (not error), told.stderr
    assert [json.loads(path.read_text("utf-8"))["sealed"] for path in tmp_path.glob("*.json")] == ([] if error else [True, True])
    assert error or delivered(tmp_path)[0] == ("one", "Subject: s\r\n\r\ntext\r\n")


@needs_relay
def test_the_largest_message_of_a_page_is_sent(tmp_path):
    with data_node({}) as s, relay(s, tmp_path):
        put(s, "a", "000", "one@x.example\n" + "X: y\n" * 50000 + "\n" + ("x" * 511 + "\n") * (128 << 10) + "\n")
        s.wait_state("mail", "ready")
        with serve(s, "nfs-a"):
            wait_for("the message", lambda: s.status("mail")["why"] == "1 taken, 0 refused, 0 wait", 300)


@needs_relay
def test_a_suspended_site_sends_nothing(tmp_path):
    def suspend(before, after):
        path = pathlib.Path(s.config, "cluster.conf")
        path.write_text(path.read_text("utf-8").replace(before, after), "utf-8")
        assert s.ctl("reload").returncode == 0

    with data_node({"a": ["victim", "order"], "b": ["first"]}, a="suspended = restoring") as s, relay(s, tmp_path):
        s.wait_state("mail", "ready")
        with serve(s, "nfs-a"):
            await_status(s, "1 taken, 0 refused, 0 wait")
            suspend("= restoring", "= yes")
            assert "wait until the site is resumed" in verb(s, "resend", "a.example").stdout
            assert verb(s, "delete", "a.example", "--grep=victim", "--yes").stdout == "1 deleted\n"
            assert recipients(tmp_path) == ["first"] and listed(s, "list")[0]["state"] == "suspended"
            suspend("suspended = yes\n", "")
            wait_for("its message", lambda: recipients(tmp_path) == ["first", "order"])


@needs_relay
def test_the_files_of_a_site_in_quarantine_are_not_touched(tmp_path):
    with data_node({"a": ["later"], "b": ["first"]}) as s, relay(s, tmp_path):
        s.wait_state("mail", "ready")
        mark = pathlib.Path(s.run, "cluster/quarantined@a.example")
        mark.touch()
        shell(s, "touch -a -d @1 /srv/a.example/.mail")
        with serve(s, "nfs-a"):
            await_status(s, "1 taken, 0 refused, 0 wait")
            assert listed(s, "list")[0]["state"] == "quarantine" and "in quarantine" in verb(s, "queue", "a.example").stderr
            assert shell(s, "stat -c %X /srv/a.example/.mail") == "1\n"
            mark.unlink()
            wait_for("its message", lambda: recipients(tmp_path) == ["first", "later"])


FORGED = ["From: x@b.example", "from\t: X <x@B.Example.>", "From: x@news.b.example", "From: x@alias.example", "From: x@one.wild.example",
          "From: x@brand.example", "From: x@a.example, x@b.example", "From: x@a.example\nFrom: x@b.example", "From: x@(a.example)b.example",
          "From: x@b\n .example", "From: x@b(c).example", 'From: x@"b.example"', "From: x@ｂ.example", "From: b.example!x",
          "From: =?utf-8?q?x=40b.example?=", 'From: "x@b.example" <x@a.example>', "From: x@b.example (x@a.example)", "Fr\0om: x@b.example",
          "X: y\rFrom: x@b.example", "Sender: x@b.example", "Resent-From: x@b.example", " From: x@b.example", "no header\nFrom: x@b.example",
          "From: x@shop.a.example"]
HONEST = ["From: x@a.example", 'From: "Last, First @ home" <x@A.example>', "From: Jörg (shop)\n <x@news.a.example>", "From: x@a.example (X)",
          'From: "v@gmail.example" <v@gmail.example>', "From: x@ab.example", "From: x@wild.example", "From: x@granted.b.example"]


@needs_relay
def test_a_site_cannot_write_as_its_neighbour(tmp_path):
    """The relay would sign it. The site writes its queue directly here, as a hacked one can."""
    names = "names = alias.example *.wild.example shop.a.example\nmail-from = b@brand.example"
    envelopes = {"x@a.example": "x@a.example", "x@b.example": "a@granted.b.example", "x@gmail.example": "a@granted.b.example",
                 'x@a.example>" y': "a@granted.b.example"}
    with data_node({}, a="mail-from = a@granted.b.example", b=names) as s, relay(s, tmp_path):
        for number, header in enumerate([*FORGED, *HONEST, *(f"X-Queue-Sender: {sender}" for sender in envelopes)]):
            put(s, "a", f"{number:03}", f"to@x.example\n{header}\n\ntext\n")
        put(s, "a", "line", f"to@x.example\nX: {'x' * 995}From: x@b.example\n\ntext\n")
        put(s, "a", "many", "to@x.example\n" + "X: y\n" * 60000 + "From: x@b.example\n\ntext\n")
        put(s, "a", "z", "to@x.example\n\ny" + "x\r\n" * 200000)  # what is read for the headers ends between CR and LF
        s.wait_state("mail", "ready")
        with serve(s, "nfs-a"):
            await_status(s, f"{len(FORGED) + len(HONEST) + len(envelopes) + 1} taken, 2 refused, 0 wait")
        assert "replaced From: x@b.example" in listed(s, "log", "a.example")[0]
    arrived = (json.loads(path.read_text("utf-8")) for path in sorted(tmp_path.glob("*.json")))
    *mails, large = (mail for mail in arrived if mail["to"] == ["to@x.example"])  # the others are bounces
    heads = [f"\r\n{mail['text']}".partition("\r\n\r\n")[0].replace("\r\n", "\n").strip() for mail in mails]
    assert heads[0] == "From: a@granted.b.example\nReply-To: x@b.example"
    for header, head in zip(FORGED, heads):
        assert head.partition("\nReply-To:")[0].removeprefix("X: y\n") in ("From: a@granted.b.example", "From: x@a.example", ""), header
    assert heads[len(FORGED):-len(envelopes)] == HONEST
    assert [mail["from"] for mail in mails[-len(envelopes):]] == list(envelopes.values())
    assert large["text"] == "\r\ny" + "x\r\n" * 200000


@needs_relay
def test_a_full_mail_log_keeps_its_newest_lines(tmp_path):
    with data_node({"a": ["one"]}) as s, relay(s, tmp_path):
        s.wait_state("mail", "ready")
        shell(s, "cd /srv/.mail-counts; echo '2020 oldest' >a.example~old; yes '2021 older' | head -n 400000 >a.example~log")
        with serve(s, "nfs-a"):
            await_status(s, "1 taken, 0 refused, 0 wait")
        assert [line.split()[1] for line in listed(s, "log", "a.example", "--lines=2")] == ["older", "taken"]
        assert listed(s, "log", "a.example", "--grep=oldest") == []


@needs_relay
def test_no_message_holds_up_another_site(tmp_path):
    """One that the relay refused after its text was once taken for a relay that is away, for all sites and for ever."""
    with data_node({"a": ["spam", "full", "cut", "own", "slow"], "b": ["first"]}) as s, relay(s, tmp_path):
        s.wait_state("mail", "ready")
        with serve(s, "nfs-a"):
            wait_for("the site's own good message", lambda: len(delivered(tmp_path)) == 2)
            wait_for("the relay to hang", lambda: "004.try" in shell(s, "ls /srv/a.example/.mail"))
            shell(s, r"cd /srv/b.example/.mail; printf 'second@x.example\n\ntext\n' >new; mv new 1.mail")
            wait_for("the neighbour's next message", lambda: len(delivered(tmp_path)) == 3)
        assert sorted(to for to, _ in delivered(tmp_path)) == ["first", "own", "second"]
        assert [name.rpartition(".")[2] for name in shell(s, "ls /srv/a.example/.mail").split()] == ["refused", "mail", "mail", "mail"]
        assert "to spam@x.example: refused: the relay responded with 554 5.7.1 looks like spam" in whole_log(s, "mail")


@needs_relay
def test_a_change_of_one_site_does_not_disturb_the_message_of_another(tmp_path):
    with data_node({"a": ["slow"], "b": ["first", "second"]}, b="mail = 1") as s, relay(s, tmp_path):
        before = s.wait_state("mail", "ready")
        with serve(s, "nfs-a"):
            wait_for("the relay to hang", lambda: "000.try" in shell(s, "ls /srv/a.example/.mail"))
            wait_for("the limit", lambda: "b.example is at its hourly limit" in s.ctl("why").stdout)
            path = pathlib.Path(s.config, "cluster.conf")
            first = "[share new.example]\naddress = nfs-a\nuser = 1077\n[share a.example]"
            path.write_text(path.read_text("utf-8").replace("mail = 1", "mail = 2").replace("[share a.example]", first), "utf-8")
            assert s.ctl("reload").returncode == 0
            wait_for("the new limit", lambda: [to for to, _ in delivered(tmp_path)] == ["first", "second"])
            assert "000.try" in shell(s, "ls /srv/a.example/.mail") and s.status("mail")["pid"] == before["pid"]


@needs_relay
def test_a_changed_site_whose_message_hangs_does_not_stop_the_mail_of_another(tmp_path):
    with data_node({"a": ["slow"], "b": ["first", "second"]}, b="mail = 1") as s, relay(s, tmp_path):
        s.wait_state("mail", "ready")
        with serve(s, "nfs-a"):
            wait_for("the relay to hang", lambda: "000.try" in shell(s, "ls /srv/a.example/.mail"))
            change_cluster(s, a="mail = 5")
            path = pathlib.Path(s.config, "cluster.conf")
            path.write_text(path.read_text("utf-8").replace("mail = 1", "mail = 2"), "utf-8")
            assert s.ctl("reload").returncode == 0
            wait_for("the other site's mail", lambda: [to for to, _ in delivered(tmp_path)] == ["first", "second"])
            assert shell(s, "ls /srv/a.example/.mail").endswith(".mail\n")


@needs_relay
def test_nothing_in_a_queue_misleads_the_service(tmp_path):
    """It has more rights than the site that fills the folder."""
    with data_node({"a": ["last"]}) as s, relay(s, tmp_path):
        shell(s, r"""cd /srv/b.example; mkdir sent; cp index.php sent/1.mail; ln -s sent .mail
            cd /srv/a.example/.mail; mv 000.mail 9.mail
            ln -s /srv/b.example/index.php 1.mail; ln /srv/b.example/index.php 2.mail; mkfifo 3.mail; mkdir 4.mail
            echo huge@x.example >5.mail; truncate -s 1T 5.mail
            printf 'x@x.example>\nurl = "file:///srv/b.example/planted"\n' >6.mail; ln -s /srv/b.example/index.php 6.refused
            : >7.mail; mkdir -p 7.refused/x
            printf 'dots@x.example\n\none\r.\rMAIL FROM:<b@b.example>\n\0.\n' >8.mail""")
        s.wait_state("mail", "ready")
        with serve(s, "nfs-a"):
            await_status(s, "2 taken, 4 refused, 1 wait")
        assert delivered(tmp_path) == [("dots", "\r\none\r\n.\r\nMAIL FROM:<b@b.example>\r\n.\r\n"), ("last", "Subject: s\r\n\r\ntext\r\n")]
        assert shell(s, "cd /srv/b.example; ls sent; tail -n1 index.php") == "1.mail\nthe password\n"
        assert "to huge@x.example: refused: larger than 64 MiB" in whole_log(s, "mail")


@needs_relay
def test_a_queue_that_cannot_be_worked_off_is_an_alarm(tmp_path):
    """A message that could not be removed would be sent again and again."""
    with data_node({"a": ["again"], "b": ["one"]}) as s, relay(s, tmp_path):
        shell(s, "cd /srv/a.example/.mail; chown -R 1001 .; chmod +t .; seq 100001 | xargs touch")
        s.wait_state("mail", "ready")
        with serve(s, "nfs-a"):
            wait_for("the alarm", lambda: "a.example has too many files in .mail" in s.ctl("why").stdout)
            shell(s, "cd /srv/a.example/.mail; seq 100001 | xargs rm")
            wait_for("the other alarm", lambda: "mail: a.example has a file error" in s.ctl("why").stdout)
            wait_for("the neighbour's message", lambda: delivered(tmp_path))
        assert [to for to, _ in delivered(tmp_path)] == ["one"]


@needs_relay
def test_the_hourly_limit_outlasts_the_process(tmp_path):
    """After a takeover it is another process, with the same disk."""
    with data_node({"a": ["nobody", "one", "two", "three"], "b": ["busy"] * 30}, a="mail = 2", b="mail = 3") as s, relay(s, tmp_path):
        before = s.wait_state("mail", "ready")
        with serve(s, "nfs-a"):
            await_status(s, "1 taken, 1 refused, 32 wait")
            assert "a.example is at its hourly limit" in s.ctl("why").stdout
            # What the relay defers is no way to hammer it either.
            wait_for("the other site's attempts", lambda: whole_log(s, "mail").count("to busy@") >= 6)
            assert whole_log(s, "mail").count("to busy@") == 6
            change_cluster(s, b="mail-from = web@b.example")
            assert s.ctl("reload").returncode == 0 and s.ctl("restart", "mail").returncode == 0
            wait_for("a new process", lambda: s.status("mail")["starts"] > before["starts"])
            await_status(s, "0 taken, 0 refused, 32 wait")
            assert "a.example is at its hourly limit" in s.ctl("why").stdout
        assert [to for to, _ in delivered(tmp_path)] == ["one"]


@needs_relay
def test_a_relay_that_takes_curl_over_gets_no_file_and_no_key(tmp_path):
    s = data_node({"a": ["one"]}, top="mail-relay = 127.0.0.1:2525 me")
    put_intruder(s, tmp_path, "/usr/bin/curl")
    with s:
        s.wait_state("mail", "ready")
        with serve(s, "nfs-a"):
            assert intruder_got(s, "mail") == ["libraries"]
        assert not has_secret_key(s, "mail")


EARLIER_SERVICE = """start = @mail /data
capabilities = dac_override
paths-read = /data /run /usr /lib /lib64 /etc /dev /proc /tmp
paths-write = /data /dev/null
paths-execute = /usr/bin/curl /usr/lib /lib /lib64
seccomp = ~@never ~@module ~@set-clock ~bpf ~@mount ~@ownership ~@host-name
"""


@needs_relay
def test_an_operators_copy_of_an_earlier_service_file_works(tmp_path):
    """It runs as root, does not pass the password, and names an authority of its own."""
    chain, key = own_pair(tmp_path, "localhost")
    s = data_node({"a": ["one"]}, f"{EARLIER_SERVICE}environment = CURL_CA_BUNDLE={chain}\n", "mail-relay = localhost:2525 me@relay.example")
    path = pathlib.Path(s.config, "node.conf")
    path.write_text(path.read_text("utf-8").replace("= secret\n", '= se"cret\n'), "utf-8")
    with s, relay(s, chain, key, tmp_path):
        s.wait_state("mail", "ready")
        with serve(s, "nfs-a"):
            await_status(s, "1 taken, 0 refused, 0 wait")
        assert not has_secret_key(s, "mail")
