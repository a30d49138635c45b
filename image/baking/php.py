"""The PHP versions of the php image. Each has a file in image/php (image/roles/README.md describes it).

A Debian package has the libraries of its extensions and, for each, a file with the line that loads it. A comment there says when:
"priority=15" is loaded before 20, the usual one.
"""

import difflib
import glob
import os
import re
from typing import Iterable, Iterator, NamedTuple, Sequence

from . import IMAGE, BakeError, apache
from .archive import Archive
from .debs import Debs, package_list
from .image import LIBRARIES, Image

USUAL_PRIORITY = "20"
OF_SITE = "/usr/lib/php/site/php"  # the sandbox of a site with a shell replaces this link
OF_PANELS = (56, *range(70, 75), *range(80, 86))  # versions
USUAL_PATHS = ["/usr/bin/php", "/usr/local/bin/php", *(path.format(version) for version in OF_PANELS
               for path in ("/usr/local/bin/ea-php{}", "/opt/cpanel/ea-php{}/root/usr/bin/php", "/opt/alt/php{}/usr/bin/php"))]
# cPanel and CloudLinux write these into .user.ini. The sandbox of a site with a shell leads them to its sessions.
SESSION_PATHS = [path.format(version) for version in OF_PANELS
                 for path in ("/var/cpanel/php/sessions/ea-php{}", "/var/cpanel/php/sessions/alt-php{}", "/opt/alt/php{}/var/lib/php/session")]
# The sandbox of the pages refuses these, or they are for a terminal.
LEFT_OUT = ("ffi", "readline", "shmop", "sysvmsg", "sysvsem", "sysvshm")


class Version(NamedTuple):
    number: str
    release: int
    packages: list[str]  # without the prefix
    optional: list[str]  # packages that only the sites with `php-extensions` load
    default: bool

    @property
    def prefix(self) -> str:
        return f"php{self.number}-"


class Extension(NamedTuple):
    name: str
    library: str  # its path in the package
    ini: str  # its path in the image: in the order of these names PHP loads them
    settings: bytes


def versions() -> list[Version]:
    """The oldest first."""
    found = []
    for path in glob.glob(os.path.join(glob.escape(IMAGE), "php", "*[0-9]")):
        lines = package_list(path)
        try:
            found.append(Version(os.path.basename(path), int(lines["debian"][0]), lines["packages"], lines.get("optional", []), "default" in lines))
        except (LookupError, ValueError):
            raise BakeError(f"{path}: expected the lines \"debian NUMBER\" and \"packages NAME…\"") from None
    return sorted(found, key=lambda version: [int(part) for part in version.number.split(".")])


def _inis(root: str) -> list[str]:
    return sorted(glob.glob(f"{root}/usr/share/php*/*/*.ini") + glob.glob(f"{root}/etc/php/*/mods-available/*.ini"))


def _extensions(debs: Debs, version: Version) -> Iterator[Extension]:
    for record in debs.plan:
        if not record["Package"].startswith(version.prefix):
            continue
        root = debs.root(record)
        for path in _inis(root):
            with open(path, "rb") as file:
                settings = file.read()
            loads = re.search(rb"^(?:zend_)?extension *= *(\S+)\.so", settings, re.MULTILINE)
            libraries = glob.glob(f"{root}/usr/lib/php/*/{loads[1].decode()}.so") if loads else []
            if not libraries:
                continue
            name = os.path.basename(path).removesuffix(".ini")
            priority = re.search(rb"^; *priority *= *(\d+)", settings, re.MULTILINE)
            place = priority[1].decode() if priority else USUAL_PRIORITY
            yield Extension(name, libraries[0].removeprefix(root), f"/etc/php/{version.number}/cgi/conf.d/{place}-{name}.ini", settings)


def _add_extensions(image: Image, extensions: Iterable[Extension]) -> None:
    before = set(image.used)
    for extension in extensions:
        image.tree.file(extension.ini, extension.settings)
        image.program(extension.library, extension.ini)
    new = {package.name for package in image.used - before}
    for record in image.debs.plan:
        if record["Package"] in new:
            image.plugins(record)


def add(image: Image, version: Version, more: Sequence[str] = ()) -> Debs:
    """Adds one version as a part of the image, with `more` packages of extensions. Returns its packages."""
    number, where = version.number, f"image/php/{version.number}"
    packages = sorted(version.prefix + name for name in {*version.packages, *version.optional, *more})
    debs = image.debs.other("+".join([f"php{number}", *more]), packages, version.release, keep=[version.prefix])
    with image.taking_from(debs), image.part(f"php{number}"):
        for program in ("php", "php-cgi"):
            image.program(f"/usr/bin/{program}{number}", where)
            image.tree.link(f"/usr/lib/php/{number}/bin/{program}", f"/usr/bin/{program}{number}")  # first in a site's PATH
        if version.default:
            image.tree.link("/usr/bin/php-cgi", f"php-cgi{number}")
            image.tree.link(OF_SITE, f"../../../bin/php{number}")
            for path in USUAL_PATHS:
                image.tree.link(path, os.path.relpath(OF_SITE, os.path.dirname(path)))
            for path in SESSION_PATHS:
                image.tree.link(path, f"{os.path.dirname(OF_SITE)}/sessions")
        image.program(f"/usr/sbin/php-fpm{number}", where)
        image.whole_tree(f"{LIBRARIES}/gconv", (), where)  # the character sets of iconv
        later = set(version.optional) - set(more)
        _add_extensions(image, (extension for extension in _extensions(debs, version) if extension.name not in (*LEFT_OUT, *later)))
        ours = f"/usr/lib/php/{number}/htaccess.so"
        image.tree.file(ours, apache.php_extension(debs, number, version.release))
        image.tree.file(f"/etc/php/{number}/cgi/conf.d/{USUAL_PRIORITY}-htaccess.ini", f"extension={ours}\n".encode())
    image.host_files(os.path.join(IMAGE, "php.ini"), f"/etc/php/{number}/cgi/php.ini")
    return debs


def _add_optional(image: Image, version: Version, debs: Debs) -> None:
    with image.taking_from(debs), image.part(f"extensions{version.number}"):
        _add_extensions(image, (extension._replace(ini=f"/etc/php/{version.number}/optional/{extension.name}/load.ini")
                                for extension in _extensions(debs, version) if extension.name in version.optional
                                and extension.ini not in image.tree))


def add_all(image: Image, wanted: list[str]) -> None:
    """Adds all versions, and Apache. Each version gets those of the `wanted` extensions that Debian has for it."""
    known = {version.number: [name.removeprefix(version.prefix) for name in Archive(image.debs.cache, version.release).names(version.prefix)]
             for version in versions() if wanted}
    everything = sorted({name for names in known.values() for name in names})
    for name in wanted:
        lacking = [f"php{number}-{name}" for number, names in known.items() if name not in names]
        message = f"--php {name}: Debian has no package {' or '.join(lacking)}"
        if name not in everything:
            near = difflib.get_close_matches(name, everything, 3, 0.5)
            raise BakeError(message + (f"; did you mean {' or '.join(near)}?" if near else ""))
        if lacking:
            image.debs.say(f"warning: {message}; only the other PHP versions get this extension")
    added = [(version, add(image, version, sorted({name for name in wanted if name in known[version.number]}))) for version in versions()]
    with image.part("apache"):  # a library is in the first part that needs it
        image.role("php.apache")
    for version, debs in added:
        _add_optional(image, version, debs)
