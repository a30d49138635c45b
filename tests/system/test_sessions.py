"""Sessions are kept in a way that spares the file server, most with balance = sticky, and no page can tell."""

import concurrent.futures
import contextlib
import fcntl
import itertools
import os

import pytest

from supervised import wait_for
from web_site import pytestmark, site  # noqa: F401

SHARE = "c.example"
numbers = itertools.count()


class Visitor:
    def __init__(self, served, before="", folder=""):
        self.site, self.before, self.folder, self.id = served, before, folder, ""
        self.run("$_SESSION['n'] = 0;")

    def run(self, code):
        """A page that does this in the session. Returns what is in it then."""
        name = f"{self.folder}page{next(numbers)}.php"
        self.site.file(SHARE, name, f"<?php {self.before} session_start(); {code} echo json_encode([session_id(), $_SESSION]);")
        self.id, content = self.site.tell(f"/{name}", host=SHARE, Cookie=f"PHPSESSID={self.id}")
        return content

    def file(self):
        return self.site.path(SHARE, ".sessions") / f"sess_{self.id}"

    @contextlib.contextmanager
    def in_a_page(self, then=""):
        mark = self.site.path(SHARE, f"{self.id}.held")
        seen = self.site.inside(mark)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            page = pool.submit(self.run, f"touch('{seen}'); while (file_exists('{seen}')) usleep(5000); {then}")
            wait_for("the page has its session", mark.exists)
            try:
                yield
            finally:
                mark.unlink()
            page.result()

    def can_be_locked(self, how):
        with open(self.file(), "rb") as file, contextlib.suppress(BlockingIOError):
            fcntl.flock(file, how | fcntl.LOCK_NB)
            return True
        return False


@pytest.fixture
def visitor(site):  # noqa: F811
    return Visitor(site)


def test_its_own_node_locks_for_reading_and_keeps_others_out(visitor):
    with visitor.in_a_page():
        assert visitor.can_be_locked(fcntl.LOCK_SH) and not visitor.can_be_locked(fcntl.LOCK_EX)
    wait_for("it is free", lambda: visitor.can_be_locked(fcntl.LOCK_EX))


def test_one_that_another_node_began_is_locked_for_writing(visitor):
    begun = visitor.file()
    visitor.id = "a" * 32
    os.rename(begun, visitor.file())
    with visitor.in_a_page():
        assert not visitor.can_be_locked(fcntl.LOCK_SH)


def test_pages_at_once_lose_nothing(visitor):
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        list(pool.map(visitor.run, 60 * ["$_SESSION['n']++; usleep(5000);"]))
    assert visitor.run("") == {"n": 60}


def test_a_page_that_has_lost_its_lock_undoes_nothing(visitor):
    with visitor.in_a_page(then="$_SESSION['n'] = 1; session_write_close();"):
        visitor.file().write_text("n|i:2;")
    assert visitor.run("") == {"n": 2}


def test_it_shrinks_is_reset_renamed_and_destroyed(visitor):
    visitor.run("$_SESSION['n'] = str_repeat('x', 20000);")
    visitor.run("$_SESSION['n'] = strlen($_SESSION['n']);")
    assert visitor.run("$_SESSION['n'] = 1; session_reset();") == {"n": 20000}
    assert visitor.run("$_SESSION['n'] = 2; session_write_close(); session_start(); $_SESSION['n']++;") == {"n": 3}
    old = visitor.file()
    visitor.run("session_regenerate_id(true);")
    assert not old.exists() and visitor.run("") == {"n": 3}
    new = visitor.file()
    visitor.run("session_destroy();")
    assert not new.exists()


# They have a file of their own for each session, and count how often it is written.
FUNCTIONS = """
function read($id) { return (string)@file_get_contents("$GLOBALS[folder]/$id"); }
function write($id, $data) { $GLOBALS['written']++; return file_put_contents("$GLOBALS[folder]/$id", $data) !== false; }
"""
CALLBACKS = FUNCTIONS + "session_set_save_handler(fn() => true, fn() => true, 'read', 'write', fn() => true, fn() => 0);"
OWN_WAYS = {
    "callbacks, as SMF has them": (CALLBACKS, 1),
    "an object": (FUNCTIONS + """session_set_save_handler(new class extends SessionHandler {
        function read($id): string { return read($id); }
        function write($id, $data): bool { return write($id, $data); } });""", 1),
    "PHP's own": ("ini_set('session.save_handler', 'files');", 0),
    "another folder": ("session_save_path($folder);", 0),
    "no folder": ("session_save_path('');", 0),
    "folders in a folder": ("foreach (str_split('0123456789abcdef') as $c) @mkdir(\"$folder/$c\"); session_save_path(\"1;0660;$folder\");", 0),
}


@pytest.mark.parametrize("way", OWN_WAYS)
def test_a_site_may_keep_them_in_its_own_way(site, way):  # noqa: F811
    code, writes = OWN_WAYS[way]
    visitor = Visitor(site, f"$folder = __DIR__ . '/kept'; @mkdir($folder); $written = 0; {code}")
    first = visitor.id
    assert (visitor.run("$_SESSION['n']++;"), visitor.id) == ({"n": 1}, first)
    # A keeper hears of each page, or it would take the session for an old one.
    assert visitor.run("session_write_close(); $_SESSION['written'] = $written;") == {"n": 1, "written": writes}
    assert visitor.run("session_regenerate_id(true); $_SESSION['n'] += strlen(session_create_id());") == {"n": 33}
    assert visitor.run("") == {"n": 33} and visitor.id != first


def test_a_site_may_keep_its_pages_from_their_folder(site):  # noqa: F811
    site.file(SHARE, "confined/.user.ini", f"open_basedir = {site.inside(site.path(SHARE, 'confined'))}\n")
    assert Visitor(site, folder="confined/").run("") == {"n": 0}
