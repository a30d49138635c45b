"""The demo's DokuWiki, and somebody who installs it and writes in it through its own pages."""

import os
import pathlib
import re
import struct
import sys
import tarfile
import urllib.parse
import zlib

TOP = pathlib.Path(__file__).resolve().parents[2]
sys.path.append(str(TOP / "image/demo"))
import application  # noqa: E402
from browser import Browser  # noqa: E402

OTHER_LANGUAGE = re.compile(r"/lang/(?!en(/|$))|/i18n/")


def folder():
    """All of it, as `demo --app dokuwiki` fills a share."""
    build = os.environ.get("BUILD", str(TOP / "build"))
    return application.share_of(application.place("dokuwiki"), build, lambda text: print(text, file=sys.stderr)).folder


def pack(path):
    """An archive for `supervisor fill`, in English alone: a third of the files."""
    with tarfile.open(path, "w:gz", compresslevel=6) as archive:
        archive.add(folder(), ".", filter=lambda info: None if OTHER_LANGUAGE.search(info.name) else info)


def picture(size=96):
    """A PNG with something in it."""
    def chunk(kind, data):
        return struct.pack(">I", len(data)) + kind + data + struct.pack(">I", zlib.crc32(kind + data))
    rows = b"".join(b"\0" + bytes(value for x in range(size) for value in (x * y % 251, 90, 160)) for y in range(size))
    return (b"\x89PNG\r\n\x1a\n" + chunk(b"IHDR", struct.pack(">IIBBBBB", size, size, 8, 2, 0, 0, 0))
            + chunk(b"IDAT", zlib.compress(rows)) + chunk(b"IEND", b""))


class Writer(Browser):
    """With the name and the password that he gives the installer."""

    def install(self, password="a secret"):
        form = urllib.parse.urlencode({"user": "writer", "name": "A Writer", "password": password})
        done = self.ask("index.php?install", form.encode(), "application/x-www-form-urlencoded")
        assert done == (200, b"The wiki is installed."), done

    def log_in(self):
        assert "A Writer" in self.submit("doku.php?do=login&id=start", "p", {"u": "writer", "p": "a secret"})

    def upload(self, name, content):
        shown = self.submit("lib/exe/mediamanager.php?ns=&tab_files=upload", "mediaid", {"mediaid": name}, {"upload": (name, content)})
        assert "Upload successful" in shown, shown

    def write(self, page, text):
        shown = self.submit(f"doku.php?id={page}&do=edit", "wikitext", {"wikitext": text, "do[save]": ""})
        assert "Log Out" in shown, shown
