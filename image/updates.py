"""Lists the packages of images that have updates in Debian's archive."""

import argparse
import json
import os
import sys
from typing import Iterator, NamedTuple

from baking import BakeError, sbom
from baking.archive import CODENAMES, VERSION_ORDER, Archive, Offer, is_older

EXIT_SECURITY_UPDATES = 3


class Update(NamedTuple):
    image: str
    package: str
    debian: int
    version: str
    available: str
    kind: str  # security, other or removed


def updates(image: str, packages: list[sbom.Package], offers: dict[int, list[Offer]]) -> Iterator[Update]:
    for package in packages:
        known = [offer for offer in offers[package.release] if offer.package == sbom.followed_name(package)]
        newer = [offer for offer in known if is_older(package.version, offer.version)]
        if newer:
            kind = "security" if any(offer.security for offer in newer) else "other"
            yield Update(image, package.name, package.release, package.version, max((offer.version for offer in newer), key=VERSION_ORDER), kind)
        elif not known:
            yield Update(image, package.name, package.release, package.version, "-", "removed")


def current_offers(cache: str, packages: list[sbom.Package]) -> dict[int, list[Offer]]:
    offers = {}
    for release in {package.release for package in packages}:
        if release not in CODENAMES:
            raise BakeError(f"found packages of Debian {release}, expected one of {', '.join(map(str, CODENAMES))}")
        archive = Archive(cache, release)
        archive.update()
        offers[release] = archive.offers(sorted({sbom.followed_name(package) for package in packages if package.release == release}))
    return offers


def print_table(found: list[Update]) -> None:
    rows = [[name.upper() for name in Update._fields], *([str(cell) for cell in update] for update in found)]
    widths = [max(map(len, column)) for column in zip(*rows)]
    for row in rows:
        print("  ".join(cell.ljust(width) for cell, width in zip(row, widths)).rstrip())


def main() -> int:
    called = os.environ.get("CALLED", "./build.sh")
    parser = argparse.ArgumentParser(prog=f"{called} updates", description=__doc__,
                                     epilog=f"The exit code is {EXIT_SECURITY_UPDATES} if there is a security update.")
    parser.add_argument("images", nargs="+", metavar="DIR", help="the directory of an image")
    parser.add_argument("--json", action="store_true", help="print JSON")
    options = parser.parse_args()
    try:
        lists = {image: sbom.read(os.path.join(image, sbom.NAME)) for image in options.images}
        offers = current_offers(os.environ["CACHE"], [package for packages in lists.values() for package in packages])
    except (BakeError, OSError) as error:
        print(f"error: {error}", file=sys.stderr)
        return 1
    found = [update for image, packages in lists.items() for update in updates(image, packages, offers)]
    if options.json:
        print(json.dumps([update._asdict() for update in found]))
    elif found:
        print_table(found)
        print(f"\nTo get the updates, build the images again with `{called} image --update`.")
    else:
        print("All packages are up to date.")
    return EXIT_SECURITY_UPDATES if any(update.kind == "security" for update in found) else 0


if __name__ == "__main__":
    sys.exit(main())
