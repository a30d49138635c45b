"""The list of an image's Debian packages, as CycloneDX 1.5 JSON."""

import json
import re
import urllib.parse
from typing import Iterable, NamedTuple

from . import BakeError
from .archive import CODENAMES

NAME = "sbom.json"
PURL = re.compile(r"pkg:deb/debian/([a-z0-9][^@]*)@(\d[^?]*)\?arch=(\w+)&distro=debian-(\d+)")


class Package(NamedTuple):
    name: str
    version: str
    release: int
    architecture: str
    sha256: str  # of the .deb


def package(record: dict[str, str], release: int) -> Package:
    return Package(record["Package"], record["Version"], release, record["Filename"].rsplit("_", 1)[1].removesuffix(".deb"), record["SHA256"])


def followed_name(it: Package) -> str:
    """Each kernel is a package of another name."""
    return "linux-image-amd64" if it.name.startswith("linux-image-") else it.name


def for_updates(packages: Iterable[Package], chosen_at: float) -> bytes:
    """As services/operation/updates/packages.h reads it."""
    lines = sorted(f"{CODENAMES[it.release]} {followed_name(it)} {it.version}\n" for it in packages)
    return "".join([f"{int(chosen_at) // 86400}\n", *lines]).encode()


def _component(it: Package) -> dict[str, object]:
    purl = f"pkg:deb/debian/{urllib.parse.quote(it.name)}@{urllib.parse.quote(it.version)}?arch={it.architecture}&distro=debian-{it.release}"
    return {"type": "library", "bom-ref": purl, "name": it.name, "version": it.version, "purl": purl,
            "hashes": [{"alg": "SHA-256", "content": it.sha256}]}


def text(profile: str, packages: Iterable[Package]) -> bytes:
    """It has no time and no serial number: the same image gives the same bytes."""
    document = {"bomFormat": "CycloneDX", "specVersion": "1.5", "version": 1,
                "metadata": {"component": {"type": "operating-system", "name": f"supervisor-{profile}"}},
                "components": [_component(it) for it in sorted(packages)]}
    return json.dumps(document, indent=1).encode() + b"\n"


def read(path: str) -> list[Package]:
    packages = []
    try:
        with open(path, encoding="utf-8") as file:
            for component in json.load(file)["components"]:
                match = PURL.fullmatch(component["purl"])
                if not match:
                    raise BakeError(f"{path}: found {component['purl']}, expected the URL of a Debian package")
                name, version, architecture, release = map(urllib.parse.unquote, match.groups())
                packages.append(Package(name, version, int(release), architecture, component["hashes"][0]["content"]))
    except OSError as error:
        raise BakeError(f"{path}: {error.strerror}; expected the directory of an image that this release has built") from None
    except (ValueError, LookupError, TypeError) as error:
        raise BakeError(f"{path}: expected the package list of an image: {error!r}") from None
    if not packages:
        raise BakeError(f"{path}: found no package, expected the package list of an image")
    return packages
