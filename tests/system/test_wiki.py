"""DokuWiki as Debian has it, behind the lighttpd and in the PHP workers of the cluster, each in its cage; no machines."""

import shutil

import pytest

from network import Inside
from sandboxed_site import pytestmark, site  # noqa: F401
from supervised import SANITIZED
from wiki import Writer, folder, picture


@pytest.mark.skipif(SANITIZED, reason="about the cages; once is enough")
def test_a_wiki_is_installed_and_written_through_its_own_pages():
    made = site({})
    shutil.copytree(folder(), f"{made.stage}/srv/a.example", dirs_exist_ok=True)
    with made as s:
        s.wait_state("lighttpd", "ready")
        owned = s.in_network("chown", "-R", "1001:33", "/srv/a.example")
        assert owned.returncode == 0, owned.stderr
        with Inside(f"/proc/{s.main_pid()}/ns/net"):
            writer, content = Writer("http://127.0.0.1/", 60), picture()
            writer.install()
            writer.install("a second installation changes nothing")
            writer.log_in()
            writer.upload("order.png", content)
            writer.write("order", "====== Order ======\nTwelve boxes {{:order.png|The boxes}}")
            reader = Writer("http://127.0.0.1/", 60)
            page = reader.page("doku.php?id=order")
            assert "Twelve boxes" in page and "lib/exe/fetch.php?media=order.png" in page and "Log In" in page
            assert reader.ask("lib/exe/fetch.php?media=order.png") == (200, content)
            # What it makes for browsers: of all its scripts and styles, from where Debian has them as well.
            assert b"jQuery" in reader.ask("lib/exe/jquery.php")[1]
            assert reader.ask("lib/exe/css.php?t=dokuwiki")[0] == 200
        assert "refused" not in s.messages(), s.messages()
