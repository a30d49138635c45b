"""`shell = yes` and `old-path`. Cron lines, `exec` and settings with /home/USER failed after a move. The tools here are the host's."""

import datetime
import pathlib
import subprocess
import zoneinfo

import pytest

from apache_site import PASSWORDS, folder, get, put
from cron_site import Tasks
from front import Front, sites
from https_site import change_cluster
from shell_site import KEYS, RELAY, site, ssh, top  # noqa: F401
from site_owners import pytestmark  # noqa: F401
from supervised import BINARY, wait_for
from unpacked import PHP_VERSION


def take_mail(root):
    """The texts by recipient."""
    files = list(pathlib.Path(root, ".mail").glob("*.mail"))
    found = dict(file.read_text().split("\n", 1) for file in files)
    for file in files:
        file.unlink()
    return found


def test_an_owner_has_a_shell_and_his_own_php_under_its_usual_paths(site):
    done = ssh(site, "cd /home/shop && pwd -P; timeout 0.1 sleep 9; for php in php /usr/bin/php /usr/local/bin/ea-php74; do $php -v; done; exit 3")
    assert (done.returncode, done.stderr) == (3, "") and done.stdout.startswith("/home/shop\n")
    assert done.stdout.count(f"PHP {PHP_VERSION}.") == 3
    assert ssh(site, input="id -u\nexit\n").stdout == "1002\n"
    words = ["", "a b", "\"'\\", "$HOME`id`;*\n"]
    assert site.in_network(BINARY, "run", "b.example", "--", "sh", "-c", 'printf "%s|" "$@"', "sh", *words).stdout == "|".join([*words, ""])
    assert site.sftp("ann", "ls\n").returncode == 0


def test_neither_another_site_nor_a_backup_key_gets_a_shell(site):
    for how in ({"name": "a.example"}, {"key": "backups"}):
        for command in ([], ["id"], ["php -r '' ; id"]):
            assert "uid=" not in ssh(site, *command, input="id\n", **how).stdout
    assert "shell = yes" in site.in_network(BINARY, "run", "a.example", "--", "sh").stderr


def test_a_shell_reaches_no_neighbour_and_runs_no_program_of_its_own(site):
    assert ssh(site, "cp /usr/bin/true own && cp own /tmp/own && ./own").returncode == 126
    for command in ("ls /srv/a.example", "ls /home/shop/../a.example", "cat /run/ssh/keys", "kill -0 1", "/tmp/own", "unshare -U true",
                    "/lib64/ld-linux-x86-64.so.2 ./own", "mkdir /home/other"):
        assert ssh(site, command).returncode not in (0, 255), command


def test_no_file_lists_the_neighbours(site):
    """/proc/self/mountinfo and the names of the SSH users did."""
    for path in ("/proc/self/mountinfo", "/proc/self/net/unix", "/proc/self/net/tcp", "/run/ssh-users/passwd"):
        assert "Permission denied" in ssh(site, f"cat {path}").stderr
        assert site.sftp("ann", f"get {path} /dev/null\n").returncode != 0
    assert site.sftp("ann", "get /var/lib/extrausers/passwd /mnt/passwd\n").returncode == 0
    assert site.in_network("cat", "/mnt/passwd").stdout == "b.example:*:1002:1002::/:/usr/sbin/nologin\n"
    found = ssh(site, "find /srv /run /sys /var /etc /dev /proc/[0-9]*/{fd,net} -name '*a.example*' -o -name index.php; cat /etc/passwd")
    assert "root:" in found.stdout and "a.example" not in found.stdout


def test_a_shell_has_its_own_descriptors(site):
    done = ssh(site, "cat <(echo one); echo two | cat /dev/stdin; ls /proc/self/fd | head -1; df . >/dev/null && echo three")
    assert done.stdout == "one\ntwo\n0\nthree\n"


def test_nothing_outlives_a_session(site):
    ssh(site, "exec 3>lock; flock 3; setsid -f nohup sleep 9999 >/dev/null 2>&1; sleep 0.3; kill 0")
    assert (top(site) / "lock").exists() and subprocess.run(["flock", "-n", top(site) / "lock", "true"]).returncode == 0
    assert site.status("command@b.example")["starts"] == 1


MESSAGE = "To: ann@x.example\nBcc: bob@x.example\nSubject: s\n\n..one\n"


@pytest.mark.parametrize("options, text, recipients, body", [
    ("-t -i -f shop@b.example", MESSAGE, "ann bob", "..one"), ("-oi -fshop@b.example -- eve@x.example", MESSAGE, "eve", "..one"),
    ("-bs -i", f"EHLO x\nMAIL FROM:<>\nRCPT TO:<eve@x.example>\nDATA\n{MESSAGE}.\nQUIT\n".replace("\n", "\r\n"), "eve", ".one"),
    ("-bs", f"RCPT TO:<eve@x.example>\nDATA\n{MESSAGE}", "", "")])
def test_sendmail_uses_the_sites_queue(site, options, text, recipients, body):
    done = ssh(site, f"/usr/sbin/sendmail {options}", input=text)
    mail = take_mail(top(site))
    assert (done.returncode, done.stderr, sorted(mail)) == (0, "", [f"{name}@x.example" for name in recipients.split()])
    assert all(one.endswith(f"\n\n{body}\n") and "Bcc" not in one for one in mail.values())
    assert all(one.startswith("X-Queue-Script: sendmail in /home/shop by ") for one in mail.values())
    assert all(("\nX-Queue-Sender: shop@b.example\n" in one) == ("-f" in options) for one in mail.values())


def test_sendmail_fails_without_a_recipient(site):
    assert ssh(site, "/usr/sbin/sendmail", input=MESSAGE).returncode == 69


def test_the_lines_of_a_crontab_run_as_they_are():
    then = datetime.datetime.now(zoneinfo.ZoneInfo("Asia/Tokyo")) - datetime.timedelta(minutes=5)
    lines = ['SHELL="/usr/local/cpanel/bin/jailshell"', "* * * * * cd /home/shop && /usr/local/bin/php task.php $(date +\\%Y) 0 >/dev/null 2>&1 &",
             f"{then:%M %H} * * * touch by-utc", "CRON_TZ=Asia/Tokyo", f"{then:%M %H} * * * cat >input%one%two", "MAILTO = 'ann@x.example'",
             "@hourly exec 3>lock; flock 3; (sleep 9999 &)", '* * * * * echo "to $MAILTO" >&2; exit 4']
    tasks = Tasks("".join(f"cron = {line}\n" for line in lines) + KEYS)
    change_cluster(tasks, top=RELAY)
    with tasks:
        tasks.put_back(7200)
        tasks.ctl("start", "cron@b.example")
        wait_for("their ends", lambda: all(f"{end}: ended" in tasks.log() for end in ("2>&1 &", "%two", "9999 &)", "exit 4")))
        assert tasks.done()[0]["args"][0].isdecimal() and "done with" not in tasks.log() and "with exit code 4" in tasks.log()
        assert (top(tasks) / "input").read_text() == "one\ntwo\n" and not (top(tasks) / "by-utc").exists()
        assert subprocess.run(["flock", "-w", "60", top(tasks) / "lock", "true"]).returncode == 0
        assert "killed the background processes" in tasks.log()
        assert take_mail(top(tasks))["ann@x.example"].endswith("\n\nto ann@x.example\n")


def test_pages_and_apache_have_the_old_path_of_their_own_site_alone():
    page = """<?php echo @file_get_contents('/home/shop/www/name.txt'), ' ',
        @shell_exec('echo text | /usr/sbin/sendmail ann@x.example 2>&1; php -r "echo preg_match(\\'/a/\\', \\'a\\');" 2>&1');"""
    old = "old-path = /home/shop/www\n"
    with Front(RELAY + sites(a=old + "shell = yes\nhtaccess = yes", b=old, c="")) as node:
        for name, expected in (("a", "a.example 1"), ("b", "b.example "), ("c", " ")):
            put(node, "page.php", page, f"{name}.example")
            assert get(node, "/page.php", f"{name}.example") == expected
        for name in ("a.example", "b.example"):  # OpenCart showed no picture whose real path was not below the one in its settings
            put(node, "real.php", "<?php echo __DIR__, ' ', $_SERVER['DOCUMENT_ROOT'], ' ', realpath('/home/shop/www');", name)
            assert get(node, "/real.php", name).split() == ["/home/shop/www"] * 3
        assert list(take_mail(node.path("a.example"))) == ["ann@x.example"]
        put(node, ".htpasswds/passwd", PASSWORDS)
        path = folder(node, "AuthType Basic\nAuthName x\nAuthUserFile /home/shop/www/.htpasswds/passwd\nRequire valid-user")
        assert node.enter(f"{path}/a.txt", "ann:secret", host="a.example").body == b"text"
        path = folder(node, "RewriteEngine On\nRewriteRule ^go$ /home/shop/www/name.txt [L]")
        assert get(node, f"{path}/go") == "a.example"


@pytest.mark.parametrize("lines, expected", [
    ("shell = yes", "expected a user of its own"), ("old-path = /etc", "a folder below /home"), ("old-path = /home/../etc", "without //, . and .."),
    ("old-path = /home/a=/etc", "a folder below /home"), ("cron = MAILTO=a@x.example", 'expected "shell = yes" too'),
    ("cron = CRON_TZ=../x\nshell = yes", "expected a time zone"), ("cron = @daily\nshell = yes", "found no command")])
def test_a_wrong_key_is_refused(tmp_path, lines, expected):
    (tmp_path / "cluster.conf").write_text(sites(a=lines, b=""))
    assert expected in subprocess.run([BINARY, "check", tmp_path], capture_output=True, text=True).stderr
