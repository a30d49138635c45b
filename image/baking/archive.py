"""The Debian archive of one release, with package lists of our own in the cache.

The host contributes the address of its mirror and the way to reach it (proxy, login). Its release, its installed packages, its pins and
its other keys have no effect, and nothing of the host is changed. apt verifies the lists with Debian's archive keys.
"""

import fcntl
import functools
import os
import re
import subprocess
from typing import Any, NamedTuple

from . import BakeError
from .command import run

RELEASE = 13  # of the images
CODENAMES = {12: "bookworm", 13: "trixie", 14: "forky", 15: "duke"}
KEYRING = "/usr/share/keyrings/debian-archive-keyring.gpg"

# apt reads this after the host's settings.
SETTINGS = """
#clear APT::Update;
#clear APT::Architectures;
#clear APT::Default-Release;
#clear APT::Solver;
APT {{ Architecture amd64; Architectures {{ amd64; }}; Install-Recommends false; Install-Suggests false; }};
APT {{ Get::AllowUnauthenticated false; Update::Error-Mode any; Sandbox::User root; }};
Acquire {{ AllowInsecureRepositories false; AllowDowngradeToInsecureRepositories false; AllowWeakRepositories false; }};
Acquire {{ GzipIndexes false; Retries 3; }};
Dir::Etc {{ sourcelist "{0}/sources.list"; sourceparts "{0}/empty"; preferences "{0}/empty/none"; preferencesparts "{0}/empty"; }};
Dir::State {{ lists "{0}/lists"; status "/dev/null"; extended_states "{0}/empty/none"; }};
Dir::Cache "{0}" {{ pkgcache "pkgcache.bin"; srcpkgcache "srcpkgcache.bin"; archives "archives"; }};
Dir::Log "{0}";
"""


class Offer(NamedTuple):
    package: str
    version: str
    security: bool  # from the security archive


def is_older(first: str, second: str) -> bool:
    return first != second and subprocess.run(["dpkg", "--compare-versions", first, "lt", second], check=False).returncode == 0


def _compare(first: str, second: str) -> int:
    return is_older(second, first) - is_older(first, second)


VERSION_ORDER = functools.cmp_to_key(_compare)


def _host_sources(*options: str) -> list[list[str]]:
    words = ["apt-get", "indextargets", "--format", "$(REPO_URI) $(RELEASE)", "Identifier: Packages", "Component: main", *options]
    return [line.split() for line in run(words).decode().splitlines() if not line.startswith("cdrom:")]


def host_mirrors() -> tuple[str, str]:
    """The addresses of the main archive and of the security archive."""
    # A host without package lists does not know the origin of its sources.
    sources = _host_sources("Origin: Debian") or [
        source for source in _host_sources("--no-release-info") if re.search(r"/debian(-security)?(\.list)?/$", source[0])]
    main = next((uri.rstrip("/") for uri, suite in sources if "-" not in suite), None)
    if not main:
        raise BakeError("found no Debian mirror in the sources of this machine's apt; if it has one, run apt-get update")
    return main, next((uri.rstrip("/") for uri, suite in sources if suite.endswith("-security")), main + "-security")


class Archive:
    def __init__(self, cache: str, release: int = RELEASE) -> None:
        self.release = release
        self.where = os.path.join(os.path.abspath(cache), f"debian-{release}")
        self.settings = os.path.join(self.where, "apt.conf")
        self.complete = os.path.join(self.where, "complete")
        for folder in ("empty", "lists/partial", "archives/partial"):
            os.makedirs(os.path.join(self.where, folder), exist_ok=True)

    def _write(self, name: str, text: str) -> None:
        path = os.path.join(self.where, name)
        with open(f"{path}.{os.getpid()}", "w", encoding="utf-8") as file:
            file.write(text)
        os.replace(file.name, path)

    def _run(self, program: str, *words: str, **options: Any) -> str:
        self._write("apt.conf", SETTINGS.format(self.where))
        return run([program, "-c", self.settings, *words], env={**os.environ, "LC_ALL": "C"}, **options).decode()

    def update(self) -> None:
        """Fetches the package lists."""
        main, security = host_mirrors()
        name = CODENAMES[self.release]
        suites = ((main, name), (main, f"{name}-updates"), (security, f"{name}-security"))
        with open(os.path.join(self.where, "update.lock"), "w", encoding="ascii") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            self._write("sources.list", "".join(f"deb [signed-by={KEYRING} target=Packages] {uri} {suite} main\n" for uri, suite in suites))
            try:
                self._run("apt-get", "-qq", "update")
            except BakeError as error:
                hint = "\nIf a key is missing, upgrade the package debian-archive-keyring." if "key" in str(error).lower() else ""
                raise BakeError(f"cannot fetch the package lists of Debian {self.release}: {error}{hint}") from None
            self._write("complete", "")

    def apt(self, program: str, *words: str, **options: Any) -> str:
        """The output of apt-get or apt-cache."""
        if not os.path.exists(self.complete):
            self.update()
        return self._run(program, *words, **options)

    def names(self, prefix: str) -> list[str]:
        return sorted(self.apt("apt-cache", "pkgnames", prefix).split())

    def offers(self, packages: list[str]) -> list[Offer]:
        """All versions that the archive has of these packages."""
        rows = ([cell.strip() for cell in line.split("|")] for line in self.apt("apt-cache", "madison", *packages).splitlines())
        return [Offer(name, version, "-security/main " in source) for name, version, source in rows if name in packages]
