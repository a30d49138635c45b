"""An application as a site of the demo: a folder, or Debian packages laid out as a file of apps/ says (apps/README.md).

Debian spreads an application over /usr/share, /etc and /var/lib. In a share all of it is one folder, as in the
application's own archive: every PHP machine finds it there, and its own pages may write and upgrade it.
"""

import dataclasses
import glob
import hashlib
import html
import http.client
import os
import posixpath
import re
import secrets
import shlex
import shutil
import sys
import urllib.parse
from collections.abc import Callable, Iterator

from state import DemoError

TOP = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
sys.path.append(os.path.join(TOP, "image"))
from baking import BakeError  # noqa: E402
from baking.debs import Debs  # noqa: E402

KNOWN = os.path.join(TOP, "image", "demo", "apps")
USER = "admin"  # whom the installers are told to make
INSTALL_SECONDS = 3600  # a slow host needs over ten minutes. PHP ends an installer that computes for too long
PHP_FILES = (".php", ".inc")

Say = Callable[[str], None]


@dataclasses.dataclass(frozen=True)
class Installer:
    """The form that a browser would send to set the application up, and what its answer then says."""

    page: str
    done: str
    fields: tuple[str, ...]


@dataclasses.dataclass(frozen=True)
class Share:
    """A site: its host name, the folder that it begins with, more lines for its section of cluster.conf."""

    name: str
    folder: str
    lines: tuple[str, ...] = ()
    installer: Installer | None = None


@dataclasses.dataclass
class Description:
    """A file of apps/, read."""

    path: str
    folder: str = ""
    packages: list[str] = dataclasses.field(default_factory=list)
    places: list[tuple[str, str]] = dataclasses.field(default_factory=list)
    without: list[str] = dataclasses.field(default_factory=list)
    replacements: list[tuple[str, str, str]] = dataclasses.field(default_factory=list)
    lines: list[str] = dataclasses.field(default_factory=list)
    installer: Installer | None = None

    def take(self, words: list[str]) -> bool:
        """One line; False if it is none that is known."""
        match words:
            case ["folder", folder]:
                self.folder = os.path.join(os.path.dirname(os.path.abspath(self.path)), os.path.expanduser(folder))
            case ["package", _, *_]:
                self.packages += words[1:]
            case ["place", source, target] if source.startswith("/") and not target.startswith("/"):
                self.places.append((source, posixpath.normpath(target)))
            case ["without", _, *_]:
                self.without += words[1:]
            case ["replace", file, old, new]:
                self.replacements.append((file, old, new))
            case ["share", _, "=", _, *_]:
                self.lines.append(" ".join(f'"{word}"' if " " in word else word for word in words[1:]))
            case ["install", page, done, *fields]:
                self.installer = Installer(page, done, tuple(fields))
            case _:
                return False
        return True


def logical_lines(text: str) -> Iterator[tuple[int, str]]:
    """(number, line); a line that begins with a blank goes on with the one before."""
    number, line = 0, ""
    for at, next_line in enumerate(text.splitlines(), 1):
        if next_line[:1].isspace():
            line += next_line
            continue
        yield number, line
        number, line = at, next_line
    yield number, line


def read_description(path: str) -> Description:
    found = Description(path)
    with open(path, encoding="utf-8") as file:
        for number, line in logical_lines(file.read()):
            try:
                words = shlex.split(line, comments=True)
            except ValueError as error:
                raise DemoError(f"{path}:{number}: {error}") from error
            if words and not found.take(words):
                raise DemoError(f"{path}:{number}: expected folder, package, place /FROM TO, without, replace FILE OLD NEW, "
                                f"share KEY = VALUE or install PAGE DONE FIELD=VALUE…, found: {line.strip()}")
    if found.folder and (found.packages or found.places or found.without or found.replacements):
        raise DemoError(f"{path}: a folder is taken as it is: expected no package, place, without or replace beside it")
    if found.folder and not os.path.isdir(found.folder):
        raise DemoError(f"{path}: folder: expected a directory, found none at {found.folder}")
    if not found.folder and (not found.packages or not found.places):
        raise DemoError(f"{path}: expected a line \"folder\", or lines \"package\" and \"place\", found none")
    return found


class Layout:
    """Copies what the packages have to where the description wants it."""

    def __init__(self, description: Description, debs: Debs, target: str) -> None:
        self.description, self.debs, self.target = description, debs, target
        paths = "|".join(re.escape(source) for source, _ in sorted(description.places, reverse=True))
        # A string that begins with a path of Debian's, and is not itself put behind another one.
        self.named = re.compile(rf"""(?<!\. )(['"])({paths})(?=/|\1)""")

    def make(self) -> None:
        for source, place in self.description.places:
            roots = [root for root in map(self.debs.root, self.debs.plan or ()) if os.path.isdir(root + source)]
            if not roots:
                raise DemoError(f"{self.description.path}: no package has a directory {source}")
            for root in roots:
                self._copy(root + source, os.path.join(self.target, place))
        for name in self.description.without:
            path = os.path.join(self.target, name)
            if not os.path.lexists(path):
                raise DemoError(f"{self.description.path}: without {name}: there is no such file")
            if os.path.isdir(path):
                shutil.rmtree(path)
            else:
                os.unlink(path)
        for name, old, new in self.description.replacements:
            self._replace(name, old, new)
        for folder, _, names in os.walk(self.target):
            for name in names:
                if name.endswith(PHP_FILES) and not os.path.islink(os.path.join(folder, name)):
                    self._lead_home(os.path.join(folder, name))

    def _copy(self, source: str, target: str) -> None:
        """Links to Debian's places are left out: what they lead to has a place of its own."""
        def absolute_links(folder: str, names: list[str]) -> list[str]:
            paths = {name: os.path.join(folder, name) for name in names}
            return [name for name, path in paths.items() if os.path.islink(path) and os.readlink(path).startswith("/")]
        shutil.copytree(source, target, symlinks=True, ignore=absolute_links, dirs_exist_ok=True)

    def _replace(self, name: str, old: str, new: str) -> None:
        path = os.path.join(self.target, name)
        try:
            with open(path, encoding="utf-8") as file:
                text = file.read()
        except OSError as error:
            raise DemoError(f"{self.description.path}: replace {name}: {error.strerror}") from error
        if old not in text:
            raise DemoError(f"{self.description.path}: replace {name}: it does not have \"{old}\"")
        with open(path, "w", encoding="utf-8") as file:
            file.write(text.replace(old, new))

    def _lead_home(self, path: str) -> None:
        """A PHP file that names a path of Debian's finds it in the share."""
        with open(path, encoding="latin-1", newline="") as file:
            text = file.read()

        def here(match: re.Match[str]) -> str:
            place = os.path.join(self.target, dict(self.description.places)[match[2]])
            return f"__DIR__ . {match[1]}/{os.path.relpath(place, os.path.dirname(path))}"
        found = self.named.sub(here, text)
        if found != text:
            with open(path, "w", encoding="latin-1", newline="") as file:
                file.write(found)


def fetched(name: str, packages: list[str], say: Say) -> Debs:
    cache = os.environ.get("CACHE") or os.path.join(TOP, ".cache")
    os.makedirs(cache, exist_ok=True)
    return Debs(cache, f"app-{name}", packages, libraries=False, say=say)


def share_name(file: str) -> str:
    """A host name like that of a folder or a description."""
    name = re.sub(r"[^a-z0-9.-]+", "-", file.lower()).strip(".-")[:50] or "app"
    return name if "." in name else f"{name}.example"


def laid_out(description: Description, build: str, say: Say) -> Share:
    """The packages' files as a folder below `build`, made when it is missing or older than what it is made from."""
    name = os.path.basename(description.path)
    try:
        debs = fetched(name, description.packages, say)
        digest = hashlib.sha256(repr((description, debs.plan)).encode())
        for source in (description.path, __file__):
            with open(source, "rb") as file:
                digest.update(file.read())
        folder = os.path.join(build, "demo-apps", f"{name}-{digest.hexdigest()[:12]}")
        if not os.path.isdir(folder):
            say(f"laying out {name}")
            for old in glob.glob(os.path.join(glob.escape(build), "demo-apps", f"{name}-*")):
                shutil.rmtree(old)
            Layout(description, debs, folder + ".new").make()
            os.rename(folder + ".new", folder)
    except BakeError as error:
        raise DemoError(f"{name}: {error}") from error
    return Share(f"{name}.example", folder, tuple(description.lines), description.installer)


def place(wish: str) -> str:
    """Where that is what `--app` names: a file of apps/, any other such file, or a folder with an application in it."""
    return os.path.join(KNOWN, wish) if wish in known() else os.path.abspath(wish)


def known() -> list[str]:
    return sorted(set(os.listdir(KNOWN)) - {"README.md"})


def share_of(path: str, build: str, say: Say) -> Share:
    if not os.path.exists(path):
        raise DemoError(f"--app {path}: expected {', '.join(known())}, a folder or a description; found no such file")
    name = share_name(os.path.basename(path))
    if os.path.isdir(path):
        return Share(name, path, ("rewrite = front-controller",))
    description = read_description(path)
    if description.folder:
        return Share(name, description.folder, tuple(description.lines), description.installer)
    return laid_out(description, build, say)


def size_mib(folder: str) -> int:
    """What its files take on a disk in blocks of 4 KiB, an inode each."""
    blocks = sum(1 + (os.lstat(os.path.join(path, name)).st_size + 4095) // 4096
                 for path, folders, names in os.walk(folder) for name in folders + names)
    return blocks // 256 + 1


def password(path: str) -> str:
    """Of the application's first user: made once, kept for later."""
    try:
        with open(path, encoding="ascii") as file:
            return file.read().strip()
    except FileNotFoundError:
        made = secrets.token_urlsafe(9)
        with open(os.open(path, os.O_CREAT | os.O_WRONLY | os.O_TRUNC, 0o600), "w", encoding="ascii") as file:
            file.write(made + "\n")
        return made


def install(installer: Installer, port: int, host: str, secret: str, address: str = "127.0.0.1") -> None:
    """Sends the installer's form as a browser does. One that has run already says so, which `done` knows as well."""
    fields = [field.partition("=")[::2] for field in installer.fields]
    form = urllib.parse.urlencode([(key, value.format(user=USER, password=secret)) for key, value in fields])
    connection = http.client.HTTPConnection(address, port, timeout=INSTALL_SECONDS)
    try:
        headers = {"Host": host, "Content-Type": "application/x-www-form-urlencoded"}
        connection.request("POST", installer.page, form, headers)
        answer = connection.getresponse()
        text = answer.read().decode("utf-8", "replace")
    except (OSError, http.client.HTTPException) as error:
        raise DemoError(f"the installer, {installer.page}: {error or type(error).__name__}") from error
    finally:
        connection.close()
    if not re.search(installer.done, text):
        body = re.sub(r"(?s)<(style|script).*?</\1>|<[^>]*>", " ", text)
        said = re.sub(r"\s*\n\s*", "\n", html.unescape(body)).strip()
        raise DemoError(f"the installer, {installer.page}, answers {answer.status} without \"{installer.done}\":\n"
                        f"{said[:2000]}")
