"""A cPanel archive as the source of `site import`. The format is that of cPanel's "Backup Tarball Contents"."""

import contextlib
import itertools
import json
import os
import posixpath
import re
from collections.abc import Collection, Iterable, Iterator

import importer.files
import importer.tar
from connection.clusters import ClientError
from importer.account import SQL_NAME, Account, Login, checked, host_name
from importer.tar import Entry

HOME = "homedir/"
SETTINGS = re.compile(r"(cp|userdata|cron|apache_tls|dnszones|va)/[^/]+|mysql\.sql(-auth\.json)?|mysql/[^/]+\.create|homedir_paths"
                      r"|homedir/(\.ssh/authorized_keys|etc/[^/]+/shadow)")
SETTINGS_BYTES = 16 << 20
DUMP = re.compile(r"mysql/(?!(?:roundcube|horde)\.sql)([^/]+)\.sql")
NOT_HOSTED = {r"psql/(.+?)(\.tar)?": "the PostgreSQL database {}", r"mm/([^/]+)/.+": "the mailing list {}",
              r"mysql/(roundcube|horde)\.sql": "the webmail data of {}", r"homedir/mail/([^/.][^/]*/[^/]+)/(cur|new)/.+": "the mailbox {}",
              r"homedir/mail/(cur|new)/.+": "the account's own mailbox", r"homedir/(.*cgi-bin)/[^.].*": "the CGI scripts in {}: only PHP runs",
              r"logs/(.+)": "the old access logs", r"resellerconfig/(.+)": "the reseller's settings"}
USES = {"imagick": b"Imagick(", "soap": b"SoapClient(", "gmp": b"gmp_init("}


def read_yaml(text: str) -> dict[str, list[str]]:
    """As much as these files need: for each top key, its value or the lines below it, without quotes."""
    found: dict[str, list[str]] = {}
    values: list[str] = []
    for line in re.sub("['\"]", "", text).splitlines():
        if top := re.match(r"(\w+):(.*)", line):
            values, line = found.setdefault(top[1], []), top[2]
        if (value := line.strip().removeprefix("- ")) not in ("", "[]", "{}", "~", "---", "..."):
            values.append(value)
    return found


def in_folder(settings: dict[str, str], folder: str) -> dict[str, str]:
    return {path.partition("/")[2]: text for path, text in settings.items() if path.startswith(folder + "/")}


def read_domains(account: Account, settings: dict[str, str]) -> None:
    main = read_yaml(settings.get("userdata/main", ""))
    if not main.get("main_domain"):
        raise ClientError("found no main_domain in userdata/main, expected an archive of a whole cPanel account")
    account.name = host_name(main["main_domain"][0])
    addons = {name.strip(): vhost.strip() for name, _, vhost in (line.partition(":") for line in main.get("addon_domains", []))}
    domains = {name: account.name for name in main.get("parked_domains", [])} | addons
    vhosts = {name: name for name in (account.name, *main.get("sub_domains", []))} | domains
    vhosts |= {f"www.{name}": vhost for name, vhost in domains.items() if not name.startswith(("*", "www."))}
    for name, vhost in vhosts.items():
        own = {key: values[0] for key, values in read_yaml(settings.get(f"userdata/{vhost}", "")).items() if values}
        if "documentroot" not in own:
            raise ClientError(f"found no documentroot in {'userdata/' + vhost!r}")
        home = posixpath.normpath(own.get("homedir") or settings.get("homedir_paths", "").partition("\n")[0])
        account.home = account.home or checked(re.compile(r"(?a)(/[\w.-]+){2,}"), home, "a home such as /home/shop")
        account.add_root(host_name(name), own["documentroot"])
        version = re.sub(r"(?a).*php(\d)(\d)$|.*", r"\1.\2", own.get("phpversion", "")[:30], count=1).strip(".")
        account.php = account.php or version
        if version not in ("", account.php):
            account.leave(f"PHP {version} for {vhost}: all names of a site have one version")


def read_hashes(account: Account, text: str) -> None:
    try:
        for user, hosts in json.loads(text).items():
            for _, login in sorted(hosts.items(), key=lambda pair: pair[0] == "localhost"):
                stored = login.get("pass_hash") or ""
                with contextlib.suppress(ValueError):
                    stored = bytes.fromhex(stored).decode()
                if re.fullmatch(r"\*[0-9A-Fa-f]{40}", stored):
                    account.logins.setdefault(checked(SQL_NAME, user, "the name of a database user"), Login()).hash = stored
    except (ValueError, AttributeError, TypeError):
        raise ClientError("mysql.sql-auth.json: expected JSON with users, their hosts, and a pass_hash") from None


def read_zone(account: Account, domain: str, text: str) -> None:
    def absolute(name: str) -> str:
        return domain if name == "@" else name[:-1] if name.endswith(".") else f"{name}.{domain}"

    lines = [line.partition(";")[0].lower().split() for line in text.splitlines()]
    aliases = {absolute(words[0]): absolute(words[-1]) for words in lines if "cname" in words[1:-1]}
    account.leave(f"the DNS zone {domain}")
    for target in (absolute(words[-1]) for words in lines if "mx" in words[:-2]):
        if aliases.get(target, target) in account.roots:
            account.leave(f"INCOMING MAIL: the MX record of {domain} leads to {target}, which moves. Change it first")
    if "v=spf1" in text:
        account.leave(f"the SPF record of {domain}: it must allow the cluster's mail relay")
    if "v=dkim1" in text.lower():
        account.leave(f"the DKIM signature of {domain}: the cluster's mail relay must sign for it now")


def read_limits(account: Account, text: str) -> None:
    numbers = {key: int(value) for key, value in re.findall(r"(?am)^(\w+)=(\d{1,18})\s*$", text)}
    account.quota = numbers.get("DISK_BLOCK_LIMIT", 0) << 10
    account.suspended |= bool(numbers.get("SUSPENDED"))
    if numbers.get("BWLIMIT"):
        account.leave("the limit of monthly traffic")


def read_settings(account: Account, settings: dict[str, str]) -> None:
    read_domains(account, settings)
    read_limits(account, "\n".join(in_folder(settings, "cp").values()))
    account.read_grants(settings.get("mysql.sql", ""))
    read_hashes(account, settings.get("mysql.sql-auth.json", "{}"))
    account.read_crontab("\n".join(in_folder(settings, "cron").values()))
    account.read_ssh_keys(settings.get("homedir/.ssh/authorized_keys", ""))
    account.certificate = settings.get(f"apache_tls/{account.name}", "").encode()
    for name in in_folder(settings, "apache_tls").keys() - {account.name}:
        account.leave(f"the certificate of {name}: a site has one certificate")
    for name, text in in_folder(settings, "dnszones").items():
        read_zone(account, name.removesuffix(".db"), text)
    for domain, text in in_folder(settings, "va").items():
        if "@" in text:
            account.leave(f"the mail forwarders of {domain}")
    for path, text in settings.items():
        for box in re.findall(r"(?m)^([^:\n]+):", text) if path.startswith("homedir/etc/") else ():
            account.leave(f"the mailbox {path.split('/')[2]}/{box}")
    account.leave("FTP, and logins by password: owners use SSH keys")


def read_code(account: Account, entry: Entry) -> None:
    """WordPress itself does without the optional extensions."""
    if entry.path.endswith(".php") and not re.search(r"/wp-(includes|admin)/", entry.path):
        code = entry.content.read(importer.tar.BLOCK_BYTES)
        account.extensions.update(name for name, call in USES.items() if call in code)
        if b"ionCube Loader" in code[:300]:
            account.leave("the ionCube Loader, which some of its scripts need")


class Archive:
    is_live = False

    def __init__(self, path: str) -> None:
        self.path, file = path, os.stat(path)
        self.identity = f"{os.path.realpath(path)} {file.st_size} {file.st_mtime_ns}"
        self.charsets: dict[str, str] = {}

    def _entries(self) -> Iterator[Entry]:
        """Without the top folder. The entries of homedir.tar appear in homedir."""
        with importer.tar.open_archive(self.path) as file:
            top = ""
            for entry in importer.tar.entries(file):
                first, _, entry.path = entry.path.partition("/")
                if first != (top := top or first):
                    raise ClientError(f"found {top!r} and {first!r} at its top, expected the one folder of a cPanel archive")
                is_nested = entry.path == "homedir.tar"
                for each in importer.tar.entries(entry.content) if is_nested else [entry]:
                    each.path = HOME * is_nested + each.path
                    if each.info.islnk():
                        target = importer.tar.safe_path(each.info.linkname)
                        each.info.linkname = target if is_nested else posixpath.relpath(f"/{target}", f"/{top}/{HOME}")
                    yield each

    def _home(self, account: Account) -> Iterator[Entry]:
        home = importer.files.Home(account, of_panel=True)
        for entry in self._entries():
            if entry.path.startswith(HOME) and home.takes(path := entry.path.removeprefix(HOME), entry.info.type):
                yield Entry(path, entry.info, entry.content)

    def survey(self, room: int) -> Account:
        account, settings, used = Account(), {}, 0
        links: dict[str, str] = {}
        home = importer.files.Home(account, of_panel=True)
        for entry in self._entries():
            path, info = entry.path, entry.info
            if path.startswith(HOME) and home.takes(path.removeprefix(HOME), info.type):
                home.count(info.size, room)
                read_code(account, entry)
                links |= {path.removeprefix(HOME): home.remember(info.linkname)} if info.issym() else {}
            elif info.isdir():
                continue
            elif dump := DUMP.fullmatch(path):
                account.add_database(dump[1], info.size)
                home.count(0, room)
                if not info.size:
                    account.leave(f"THE TABLES of {dump[1]}: its dump is empty")
            elif SETTINGS.fullmatch(path):
                if (used := used + info.size + 4096) > SETTINGS_BYTES:
                    raise ClientError(f"found more than {SETTINGS_BYTES >> 20} MiB of settings")
                settings[path] = entry.text()
            account.suspended |= path.startswith("suspended/")
            for pattern, text in NOT_HOSTED.items():
                if info.size and (found := re.fullmatch(pattern, path)):
                    account.leave(text.format(found[1]))
        later, account.not_moved = account.not_moved, []  # so that thousands of mailboxes hide no MX record
        read_settings(account, settings)
        for text in later:
            account.leave(text)
        for path, target in links.items():
            importer.files.link_target(account, path, target)
        self.charsets = {name: " ".join(re.findall(r"(?a)(?:CHARACTER SET|COLLATE) \w+", settings.get(f"mysql/{name}.create", ""))[:2])
                         for name in account.databases}
        return account

    def listing(self, account: Account) -> dict[str, str]:
        return {entry.path: f"{'d' if entry.info.isdir() else 'f'} {entry.info.size} {entry.info.mtime} {entry.info.mode}"
                for entry in self._home(account)}

    def files(self, account: Account, paths: Collection[str]) -> Iterator[Entry]:
        return (entry for entry in self._home(account) if entry.path in paths)

    def dumps(self, names: Collection[str]) -> Iterator[tuple[str, Iterable[bytes]]]:
        for entry in self._entries() if names else ():
            if (dump := DUMP.fullmatch(entry.path)) and dump[1] in names:
                first = f"CREATE DATABASE `{dump[1]}` {self.charsets[dump[1]]}; "  # on the first line, so that the others keep their numbers
                yield dump[1], itertools.chain([first.encode()], entry.blocks())
