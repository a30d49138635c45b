"""What `site import` knows of a customer's account on another host. All of it comes from that customer. Pure."""

import dataclasses
import posixpath
import re

from connection.clusters import ClientError

HOST = re.compile(r"(\*\.)?([a-z0-9]([a-z0-9-]*[a-z0-9])?\.)+[a-z][a-z0-9-]*")
SQL_NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9_-]*")
ODD_SQL_NAME = re.compile(r"[\w.$+-]+", re.ASCII)  # what the old server allows
ZONE, UTC = re.compile(r"[A-Z][\w/+-]{1,39}", re.ASCII), re.compile(r"(Etc/)?(UTC|GMT([+-]0)?)")
NOTES_MAX, NOTES_OF_KIND_MAX, NEEDS_MAX, HOSTS_MAX, DATABASES_MAX = 1000, 100, 200, 1000, 64


@dataclasses.dataclass
class Login:
    hash: str = ""
    patterns: list[str] = dataclasses.field(default_factory=list)  # of databases, as in GRANT

    def among(self, old_names: dict[str, str]) -> list[str]:
        return [name for name, old in old_names.items() if any(is_like(old, pattern) for pattern in self.patterns)]


@dataclasses.dataclass
class Roots:
    """The document roots that the operator has given, from the top of the home."""

    main: str  # "": none
    others: list[str]


@dataclasses.dataclass
class Account:
    name: str = ""  # its main host name
    home: str = ""
    roots: dict[str, str] = dataclasses.field(default_factory=dict)  # by host name, from the top of the home
    php: str = ""
    php_versions: set[str] = dataclasses.field(default_factory=set)  # of all its names and folders
    extensions: set[str] = dataclasses.field(default_factory=set)
    ini: dict[str, str] = dataclasses.field(default_factory=dict)  # for the key `php`
    limits: dict[str, int] = dataclasses.field(default_factory=dict)  # bytes, for the keys `memory` and `upload`
    https_only: bool = False
    latin1: bool = False  # the default of its database server
    time_zone: str = ""  # of its server; "": unknown
    quota: int = 0  # bytes; 0: none
    suspended: bool = False
    files: int = 0
    file_bytes: int = 0
    databases: dict[str, int] = dataclasses.field(default_factory=dict)  # with their bytes
    old_names: dict[str, str] = dataclasses.field(default_factory=dict)  # of its databases
    logins: dict[str, Login] = dataclasses.field(default_factory=dict)
    cron: list[str] = dataclasses.field(default_factory=list)
    ssh_keys: list[str] = dataclasses.field(default_factory=list)
    certificate: bytes = b""
    ruled: list[str] = dataclasses.field(default_factory=list)  # folders with a .htaccess, from the top of the home
    needs: dict[tuple[str, str], str] = dataclasses.field(default_factory=dict)
    not_moved: list[str] = dataclasses.field(default_factory=list)
    lost: list[str] = dataclasses.field(default_factory=list)  # those of not_moved without which the site cannot work
    kinds: dict[str, set[str]] = dataclasses.field(default_factory=dict)  # not_moved, by the first two words

    def leave(self, text: str) -> None:
        """Thousands of mailboxes must hide nothing else."""
        line = one_line(text)
        kind = " ".join(line.split()[:2])
        if len(self.not_moved) >= NOTES_MAX:
            kind, line = "", f"more than these {NOTES_MAX} things"
        elif len(self.kinds.get(kind, ())) >= NOTES_OF_KIND_MAX and line not in self.kinds[kind]:
            line = f"{kind} …: more than these {NOTES_OF_KIND_MAX}"
        if line not in self.kinds.setdefault(kind, set()):
            self.kinds[kind].add(line)
            self.not_moved.append(line)

    def lose(self, text: str) -> None:
        if (line := one_line(text)) not in self.lost and len(self.lost) < NOTES_MAX:
            self.not_moved.insert(len(self.lost), line)
            self.lost.append(line)

    def need(self, kind: str, name: str, note: str) -> None:
        """An extension, a setting of PHP, a program, a file or a folder. The report has the note if the new site lacks it."""
        if len(self.needs) < NEEDS_MAX:
            self.needs.setdefault((kind, name[:1000]), one_line(note))
        elif (kind, name) not in self.needs:
            self.leave(f"not checked: {note}")

    def is_in_home(self, path: str) -> bool:
        return (posixpath.normpath(path) + "/").startswith(self.home + "/")

    def is_served(self, path: str) -> bool:
        """`path` is from the top of the home."""
        return any(f"/{path}/".startswith(root.rstrip("/") + "/") for root in set(self.roots.values()))

    def add_root(self, host: str, path: str) -> None:
        path = posixpath.normpath(path)
        if not self.is_in_home(path) or not re.fullmatch(r'[^"\\]+', path) or not path.isprintable():
            raise ClientError(f"{host}: found the document root {path!r}, expected a folder in {self.home}")
        self.roots[host] = path.removeprefix(self.home) or "/"
        if len(self.roots) > HOSTS_MAX:
            raise ClientError(f"found more than {HOSTS_MAX} host names")

    def move_main_root(self, root: str) -> None:
        """As the operator has said."""
        self.roots = {host: root if path == self.roots[self.name] else path for host, path in self.roots.items()}

    def add_database(self, old: str, size: int) -> None:
        name = re.sub(r"^[_-]", r"db\g<0>", re.sub(r"[.$+]", "_", checked(ODD_SQL_NAME, old, "the name of a database")))
        if self.old_names.setdefault(name, old) != old:
            raise ClientError(f"found the databases {old} and {self.old_names[name]}, which would both be {name}")
        if name != old:
            self.lose(f"THE NAME of the database {old}: write {name} into the site's settings")
        self.databases[name] = size
        if len(self.databases) > DATABASES_MAX:
            raise ClientError(f"found more than {DATABASES_MAX} databases")

    def take_charset(self, charset: str) -> None:
        """The old server's default, which a page gets that chooses none."""
        if charset == "latin1":
            self.latin1 = True
        elif not charset.startswith("utf8"):
            self.leave(f"the character set {charset}: a page that chooses none now gets utf8mb4")

    def take_zones(self, system: str, sql: str, php: str) -> None:
        """Each may be unknown. The key gets that of SQL, because the other two have settings of their own."""
        if hours := re.fullmatch(r"([+-])(\d\d):00", sql):
            sql = f"Etc/GMT{-int(hours[1] + hours[2]):+}"  # these names have the other sign
        zones = (system, sql.replace("SYSTEM", system), php)
        system, sql, php = ("UTC" if UTC.fullmatch(zone) else zone if ZONE.fullmatch(zone) else "" for zone in zones)
        self.time_zone = sql or system
        if self.cron and system and system != self.time_zone:
            self.cron[:0] = [f"CRON_TZ={system}", f"TZ={system}"]
        if php and php != (self.time_zone or "UTC"):
            self.ini.setdefault("date.timezone", php)

    def read_crontab(self, text: str) -> None:
        for line in (line.replace("\t", " ").strip() for line in text.split("\n")):
            if not line or re.match(r"#|SHELL *= *[\"']?[\w/]*/(jailshell|noshell|bash|sh)\b", line):
                continue
            if line.isprintable() and not line.endswith("\\") and not re.match(r"SHELL *=", line):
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
            login = self.logins.setdefault(checked(ODD_SQL_NAME, who[1], "the name of a database user"), Login())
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


def one_line(text: str) -> str:
    return re.sub(r"\s", " ", text[:400])


def size_of(text: str) -> int:
    found = re.match(r"(?ai)(\d{1,18}(?:\.\d+)?) ?([KMGT]?)", text)
    return int(float(found[1]) * 1024 ** " KMGT".index(found[2].upper() or " ")) if found else 0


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
