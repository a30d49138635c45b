"""An older served.lua.in passed `check` beside `htaccess = yes`, and then sent the files that Apache would deny."""

import pathlib
import re
import subprocess

import pytest

from front import NODES
from supervised import BINARY, TOP, based_on, source_of


def check(folder, files, keys="", top=""):
    """Its errors."""
    (folder / "cluster.conf").write_text(f"{top}{NODES}[site a.example]\naddress = nfs\nuser = 1001\n{keys}\n")
    for name, text in files.items():
        (folder / "services" / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / "services" / name).write_text(text)
    done = subprocess.run([BINARY, "check", folder], capture_output=True, text=True, check=False)
    return done.stderr if done.returncode else ""


@pytest.mark.parametrize("source, name", [("lighttpd/lighttpd.conf.in", "lighttpd/lighttpd.conf.in"), *(
    ("limits/site-limits.service", f"{folder}site-limits.service") for folder in ("", "limits/", "mine/"))])
def test_a_stale_override_is_refused_until_it_has_the_comment_that_the_error_names(tmp_path, source, name):
    copy = source_of(source).read_text()
    for text in (copy, f"# based on 0123456789ab\n{copy}"):
        errors = check(tmp_path, {name: text})
        assert f"services/{name}: stale override" in errors and "wrong: 1 finding" in errors
    comment, = re.findall('add the comment "(.*)"', errors)
    assert check(tmp_path, {name: f"{text}# {comment}\n"}) == ""


def test_each_built_in_file_has_a_hash_of_its_own_that_ignores_comments(tmp_path):
    files = {f"{path.parent.name}/{path.name}": path.read_text() for path in pathlib.Path(TOP, "services").glob("*/*/*")
             if path.suffix in (".in", ".service")}
    assert f"wrong: {len(files)} findings" in check(tmp_path, files)
    assert check(tmp_path, {name: text + based_on(f"services/{name}") for name, text in files.items()}) == ""


def test_a_template_of_an_own_service_is_no_override(tmp_path):
    assert check(tmp_path, {"mine.service": "start = /bin/true\ntemplate = nginx.conf.in -> /run/mine\n", "mine/nginx.conf.in": "mine"}) == ""


def test_tasks_get_the_mail_template_of_the_folder_php_cgi(tmp_path):
    files = {"php-cgi/mail.php.in": "%{mine}\n", "php-cgi@.service": "start = /bin/true\n"}
    assert "php-cgi/mail.php.in:1" in check(tmp_path, files)


@pytest.mark.parametrize("keys", ["block-agent = EvilBot", "suspended = yes\nmoving = in", *(
    f"suspended = yes\nmoved-{way} = {'a' * 32} 192.0.2.1" for way in ("from", "to"))])
def test_a_block_and_a_move_need_nginx(tmp_path, keys):
    assert "expected front-proxy = yes" in check(tmp_path, {}, keys)
    assert check(tmp_path, {}, keys, "front-proxy = yes\n") == ""


@pytest.mark.parametrize("keys, error", [
    ("moving = in", "expected suspended = yes"), (f"moved-to = {'a' * 32} 192.0.2.1", "expected suspended = yes"),
    (f"moved-to = {'a' * 32}", "IPv4 addresses"), (f"moved-to = {'a' * 32} example.org", "example.org"),
    ("moved-from = abc 192.0.2.1", "32 hexadecimal"), ("moving = out", "TOKEN DEADLINE"), (f"moving = out {'a' * 32} 0", "expected suspended = yes")])
def test_a_wrong_key_of_a_move_is_refused(tmp_path, keys, error):
    assert error in check(tmp_path, {}, keys, "front-proxy = yes\n")
