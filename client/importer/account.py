"""What `site import` knows of a customer's account on another host. All of it comes from that customer. Pure."""

import dataclasses
import posixpath
import re
from collections.abc import Iterable

from connection.clusters import ClientError

HOST = re.compile(r"(\*\.)?([a-z0-9]([a-z0-9-]*[a-z0-9])?\.)+[a-z][a-z0-9-]*")
SQL_NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9_-]*")
NOTES_MAX, HOSTS_MAX, DATABASES_MAX = 200, 1000, 64


@dataclasses.dataclass
class Login:
    hash: str = ""
    patterns: list[str] = dataclasses.field(default_factory=list)  # of databases, as in GRANT

    def among(self, databases: Iterable[str]) -> list[str]:
        return [name for name in databases if any(is_like(name, pattern) for pattern in self.patterns)]


@dataclasses.dataclass
class Account:
    name: str = ""  # its main host name
    home: str = ""
    roots: dict[str, str] = dataclasses.field(default_factory=dict)  # by host name, from the top of the home
    php: str = ""
    extensions: set[str] = dataclasses.field(default_factory=set)
    quota: int = 0  # bytes; 0: none
    suspended: bool = False
    files: int = 0
    file_bytes: int = 0
    databases: dict[str, int] = dataclasses.field(default_factory=dict)  # with their bytes
    logins: dict[str, Login] = dataclasses.field(default_factory=dict)
    cron: list[str] = dataclasses.field(default_factory=list)
    ssh_keys: list[str] = dataclasses.field(default_factory=list)
    certificate: bytes = b""
    not_moved: list[str] = dataclasses.field(default_factory=list)

    def leave(self, text: str) -> None:
        if len(self.not_moved) >= NOTES_MAX:
            text = f"more than these {NOTES_MAX} things"
        if (line := re.sub(r"\s", " ", text)[:400]) not in self.not_moved:
            self.not_moved.append(line)

    def add_root(self, host: str, path: str) -> None:
        path = posixpath.normpath(path)
        if not (path + "/").startswith(self.home + "/") or not re.fullmatch(r'[^"\\]+', path) or not path.isprintable():
            raise ClientError(f"{host}: found the document root {path!r}, expected a folder in {self.home}")
        self.roots[host] = path.removeprefix(self.home) or "/"
        if len(self.roots) > HOSTS_MAX:
            raise ClientError(f"found more than {HOSTS_MAX} host names")

    def add_database(self, name: str, size: int) -> None:
        self.databases[checked(SQL_NAME, name, "the name of a database")] = size
        if len(self.databases) > DATABASES_MAX:
            raise ClientError(f"found more than {DATABASES_MAX} databases")

    def read_crontab(self, text: str) -> None:
        for line in (line.replace("\t", " ").strip() for line in text.split("\n")):
            if not line or re.match(r"#|SHELL *=", line):
                continue
            if line.isprintable() and not line.endswith("\\"):
                self.cron.append(line)
            else:
                self.leave(f"the cron line {line!r}")

    def read_ssh_keys(self, text: str) -> None:
        """A key with options would lose its restrictions."""
        for line in filter(None, map(str.strip, text.split("\n"))):
            if found := re.match(r"(?a)(ssh|ecdsa|sk)-[\w@.-]+ [\w+/=]+", line):
                self.ssh_keys.append(found[0])
            elif not line.startswith("#"):
                self.leave(f"the SSH key with options that begins {line[:40]!r}")

    def read_grants(self, text: str) -> None:
        """The statements are only read. None of them runs."""
        for line in text.split("\n"):
            if not (who := re.search(r"(?i)(?:TO|USER|EXISTS) ['`]([^'`]*)['`]@['`]([^'`]*)", line[:2000])) or line.startswith("--"):
                continue
            login = self.logins.setdefault(checked(SQL_NAME, who[1], "the name of a database user"), Login())
            if (found := re.search(r"'(\*[0-9A-Fa-f]{40})'", line)) and (who[2] == "localhost" or not login.hash):
                login.hash = found[1]
            if "%" in who[2]:
                self.leave(f"the access of the database user {who[1]} from other machines")
            if (grant := re.match(r"(?i)\s*GRANT (.*?) ON (\S+) ", line[:2000])) and grant[1].upper() != "USAGE":
                self._add_grant(who[1], grant[1].upper(), grant[2])

    def _add_grant(self, user: str, privileges: str, scope: str) -> None:
        if scope == "*.*" or scope.replace("`", "").startswith("mysql."):
            raise ClientError(f"found the grant of {privileges[:60]} on {scope} to {user}, expected only grants on the account's databases")
        if not scope.endswith(".*"):
            self.leave(f"the grant on {scope} to {user}: only whole databases can be granted")
            return
        if (pattern := scope.removesuffix(".*").strip("`")[:64]) not in self.logins[user].patterns:
            self.logins[user].patterns.append(pattern)
        if not privileges.startswith("ALL"):
            self.leave(f"the limited privileges of {user} on {scope}: it gets all of them")


def is_like(name: str, pattern: str) -> bool:
    """SQL's LIKE, without backtracking."""
    ends = {0}
    for token in re.findall(r"\\?.", pattern):
        if token == "%" and ends:
            ends = set(range(min(ends), len(name) + 1))
        else:
            ends = {at + 1 for at in ends if at < len(name) and (token == "_" or name[at] == token[-1])}
    return len(name) in ends


def checked(pattern: re.Pattern[str], text: str, expected: str) -> str:
    if len(text) > 253 or not pattern.fullmatch(text):
        raise ClientError(f"found {text[:100]!r}, expected {expected}")
    return text


def host_name(text: str) -> str:
    return checked(HOST, text.lower().removesuffix("."), "a host name")
