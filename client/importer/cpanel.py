"""A cPanel archive as the source of `site import`. The format is that of cPanel's "Backup Tarball Contents".

Each file and each setting is used, or is in a list of harmless ones, or gets a note. So an unknown one gets a note.
"""

import contextlib
import itertools
import json
import os
import posixpath
import re
from collections.abc import Collection, Iterable, Iterator

import importer.code
import importer.files
import importer.tar
import importer.tasks
from connection.clusters import ClientError
from importer.account import HOST, ODD_SQL_NAME, Account, Login, Roots, checked, host_name
from importer.private import Privacy
from importer.tar import Entry

HOME = "homedir/"
SETTINGS = re.compile(r"(cp|userdata|cron|apache_tls|dnszones|va)/[^/]+|mysql\.sql(-auth\.json)?|mysql/[^/]+\.create|homedir_paths"
                      r"|homedir/(\.ssh/authorized_keys|etc/[^/]+/shadow)")
SETTINGS_BYTES = 16 << 20
DUMP = re.compile(r"mysql/(?!(?:roundcube|horde)\.sql)([^/]+)\.sql")
NOT_HOSTED = {r"psql/(.+?)(\.tar)?": "the PostgreSQL database {}", r"mm/([^/]+)/.+": "the mailing list {}",
              r"mysql/(roundcube|horde)\.sql": "the webmail data of {}", r"homedir/mail/([^/.][^/]*/[^/]+)/(cur|new)/.+": "the mailbox {}",
              r"homedir/mail/(cur|new)/.+": "the account's own mailbox", r"homedir/(.*cgi-bin)/[^.].*": "the CGI scripts in {}: only PHP runs",
              r"logs/(.+)": "the old access logs", r"(reseller\w+|customizations)/.+": "the reseller's settings",
              r"(mma|mms)/.+": "the archives of mailing lists", r"(vad|vf)/.+": "the mail filters and domain aliases",
              r"httpfiles/(.+)": "the Apache directives of the virtual host in {}", r"(domainkeys)/.+": "the DKIM keys",
              r"dnssec_keys/([^/]+)/.+": "the DNSSEC keys of {}", r"(ccs)/.+": "the calendars and contacts",
              r"ssl(certs|keys)/.+": "the certificates in sslcerts", r"(psql)_\w+\.sql": "the users of PostgreSQL"}
# The panel's logins, looks and statistics, and copies of what userdata and cp say.
HARMLESS = re.compile(r"(authnlinks|bandwidth|bandwidth_db|counters|ips|locale|meta|mysql-timestamps|ssl|suspended|suspendinfo|userconfig)/.*"
                      r"|addons|autossl\.json|bandwidth_db[\w.]*json|digestshadow|has_sslstorage|mysql_host_notes\.json|nobodyfiles|pds|proftpdpasswd"
                      r"|packaged_in_version|quota|sds2?|shadow|shell|version|webcalls\.json|userdata/(cache(\.json|\.stor)?|scope|[^/]+\.cache)"
                      r"|mysql/(roundcube|horde)\.create", re.DOTALL)
MAIN_KEYS = re.compile(r"main_domain|(addon|parked|sub)_domains|cp_php_magic_include_path\.conf")
VHOST_KEYS = re.compile(r"documentroot|homedir|phpversion|serveralias|ssl_redirect"  # the others are harmless
                        r"|customlog|errorlog|group|hascgi|ifmodule\w+|ip|ipv6|log_servername|no_cache_update|owner|phpopenbasedirprotect|port"
                        r"|scriptalias|secruleengineoff|serveradmin|servername|ssl|ssl\w+file|usecanonicalname|user|userdirprotect")
POOL_KEYS = re.compile(r"_is_present|pm(_\w+)?")
USER_KEYS = re.compile(r"DISK_BLOCK_LIMIT|SUSPEND\w+|BWLIMIT"  # likewise
                       r"|X?DNS\d*|MAX[A-Z_]+|HAS[A-Z]+|CONTACT\w+|FEATURE[\w-]+|(LEGACY_)?BACKUP|CREATED_IN_VERSION|DBOWNER|DEMO|HOMEDIRLINKS"
                       r"|INITIAL_SERVER_ENV_TYPE|IP|LANG|LOCALE|MAILBOX_FORMAT|MTIME|MXCHECK-.*|OWNER|PLAN|PUSHBULLET\w+|RS|SSL_DEFAULT_KEY_TYPE"
                       r"|STARTDATE|TRANSFERRED_OR_RESTORED|USER|UTF8MAILBOX|UUID\w*|_PACKAGE_EXTENSIONS|__\w+|notify_\w+")


def read_yaml(text: str) -> dict[str, list[str]]:
    """As much as these files need: for each top key, its value or the lines below it, without quotes."""
    found: dict[str, list[str]] = {}
    values: list[str] = []
    for line in re.sub("['\"]", "", re.sub(r"(?m)^#.*", "", text)).splitlines():
        if top := re.match(r"([^\s#:-][^:]*):(.*)", line):
            values, line = found.setdefault(top[1], []), top[2]
        if (value := line.strip().removeprefix("- ")) not in ("", "[]", "{}", "~", "---", "..."):
            values.append(value)
    return found


def in_folder(settings: dict[str, str], folder: str) -> dict[str, str]:
    return {path.partition("/")[2]: text for path, text in settings.items() if path.startswith(folder + "/")}


def name_others(account: Account, path: str, keys: Iterable[str], known: re.Pattern[str]) -> None:
    if others := [key for key in keys if not known.fullmatch(key)]:
        account.leave(f"the settings in {path}: {', '.join(others)}")


def first_values(text: str) -> dict[str, str]:
    return {key: values[0] for key, values in read_yaml(text).items() if values}


def read_domains(account: Account, settings: dict[str, str]) -> list[str]:
    """Returns the virtual hosts."""
    main = read_yaml(settings.get("userdata/main", ""))
    if not main.get("main_domain"):
        raise ClientError("found no main_domain in userdata/main, expected an archive of a whole cPanel account")
    name_others(account, "userdata/main", main, MAIN_KEYS)
    account.name = host_name(main["main_domain"][0])
    addons = {name.strip(): vhost.strip() for name, _, vhost in (line.partition(":") for line in main.get("addon_domains", []))}
    vhosts = {name: name for name in (account.name, *main.get("sub_domains", []))}
    vhosts |= {name: account.name for name in main.get("parked_domains", [])} | addons
    files = {vhost: first_values(settings.get(f"userdata/{vhost}", "")) for vhost in vhosts.values()}
    for name, vhost in list(vhosts.items()):
        if not name.startswith(("*", "www.")) and name != account.name:
            vhosts.setdefault(f"www.{name}", vhost)
    for vhost, own in files.items():
        # mail.NAME must go on leading to the mail server. Every site has www.NAME.
        for alias in own.get("serveralias", "").split():
            if not alias.startswith(("mail.", "_wildcard_.")) and alias != f"www.{account.name}":
                vhosts.setdefault(alias, vhost)
    for name, vhost in vhosts.items():
        if "documentroot" not in (own := files[vhost]):
            raise ClientError(f"found no documentroot in {'userdata/' + vhost!r}")
        home = posixpath.normpath(own.get("homedir") or settings.get("homedir_paths", "").partition("\n")[0])
        account.home = account.home or checked(re.compile(r"(?a)(/[\w.-]+){2,}"), home, "a home such as /home/shop")
        if "_" not in name or not HOST.fullmatch(name[:254].lower().replace("_", "x")):
            account.add_root(host_name(name), own["documentroot"])
        elif not name.startswith("www."):
            account.lose(f"THE HOST NAME {name}: the cluster refuses `_`. Give {own['documentroot']} another name by `host-root`")
    return list(files)


def read_pool(account: Account, path: str, text: str, is_main: bool) -> None:
    """A value is plain, or is {name: …, value: …}."""
    keys, values = read_yaml(text), {}
    for key in list(keys):
        if found := re.fullmatch(r"php_(?:admin_)?(?:value|flag)_(\w+)", key):
            whole = ", ".join(keys.pop(key))
            name, value = re.search(r"\[([\w.]+)\]", whole), re.search(r"\bvalue: *([^,}]*)", whole)
            values[name[1] if name else found[1]] = (value[1] if value else whole).strip()
    importer.code.take_file(account, path, values, is_main)
    name_others(account, path, keys, POOL_KEYS)


def read_vhosts(account: Account, settings: dict[str, str], vhosts: list[str]) -> None:
    unread, forced = {f"userdata/{name}" for name in in_folder(settings, "userdata")} - {"userdata/main"}, []
    for vhost in vhosts:
        plain, secure, pool = paths = [f"userdata/{vhost}{ending}" for ending in ("", "_SSL", ".php-fpm.yaml")]
        unread -= set(paths)
        own = first_values(settings.get(secure, "")) | first_values(settings[plain])
        name_others(account, plain, own, VHOST_KEYS)
        read_pool(account, pool, settings.get(pool, ""), vhost == account.name)
        forced += [vhost] * (own.get("ssl_redirect") == "1")
        importer.code.take_version(account, own.get("phpversion", ""), vhost)
    account.https_only = forced == vhosts
    if forced and not account.https_only:
        account.leave(f"the redirect to HTTPS of {', '.join(forced)}: `https = redirect` would hold for all names of the site")
    for path in sorted(unread):
        account.leave(f"the unknown file {path}")


def read_databases(account: Account, settings: dict[str, str]) -> dict[str, str]:
    """Returns their character sets. cPanel creates a database with its server's default, and only warns if a dump fails."""
    charsets = {name.removesuffix(".create"): " ".join(re.findall(r"(?a)(?:CHARACTER SET|COLLATE) \w+", text)[:2])
                for name, text in in_folder(settings, "mysql").items()}
    for name, charset in charsets.items():
        if name not in account.old_names.values():
            account.add_database(name, 0)
            account.lose(f"THE TABLES of {name}: the archive has no dump of them")
        if found := re.match(r"CHARACTER SET (\w+)", charset):
            account.take_charset(found[1])
    if account.latin1:
        account.leave("the old server's character set, which is in no archive: latin1 is assumed. See `database-charset`")
    return charsets


def read_hashes(account: Account, text: str) -> None:
    try:
        for user, hosts in json.loads(text).items():
            for _, login in sorted(hosts.items(), key=lambda pair: pair[0] == "localhost"):
                stored = login.get("pass_hash") or ""
                with contextlib.suppress(ValueError):
                    stored = bytes.fromhex(stored).decode()
                if re.fullmatch(r"\*[0-9A-Fa-f]{40}", stored):
                    account.logins.setdefault(checked(ODD_SQL_NAME, user, "the name of a database user"), Login()).hash = stored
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
    name_others(account, "cp", re.findall(r"(?m)^([^#=\n][^=\n]*)=.", text), USER_KEYS)
    account.quota = numbers.get("DISK_BLOCK_LIMIT", 0) << 10
    account.suspended |= bool(numbers.get("SUSPENDED"))
    if numbers.get("BWLIMIT"):
        account.leave("the limit of monthly traffic")


def read_settings(account: Account, settings: dict[str, str]) -> None:
    read_vhosts(account, settings, read_domains(account, settings))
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


def name_file(account: Account, path: str) -> None:
    """Of one that is not used."""
    for pattern, text in NOT_HOSTED.items():
        if found := re.fullmatch(pattern, path):
            account.leave(text.format(found[1]))
            return
    if not path.startswith(HOME):
        account.leave(f"the unknown file {path}")


def user_of(identity: str) -> str:
    """By the name of an archive, which its content cannot choose. Empty for another source."""
    found = re.fullmatch(r"/(?:.*/)?(?:cpmove-|backup-[\d.]+_[\d-]+_)?([^/]+?)\.t(?:ar|ar\.[gx]z|gz) \d+ \d+", identity)
    return found[1] if found else ""


class Archive:
    is_live = False

    def __init__(self, path: str, roots: Roots) -> None:
        self.path, file = path, os.stat(path)
        self.root, self.privacy = roots.main, Privacy(roots.others)
        self.identity = f"{os.path.realpath(path)} {file.st_size} {file.st_mtime_ns}"
        self.charsets: dict[str, str] = {}  # by the old name
        self.old_names: dict[str, str] = {}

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
        home = importer.files.Home(account, of_panel=True)
        code = importer.code.Code(account, home)
        for entry in self._entries():
            path, info = entry.path, entry.info
            account.suspended |= path.startswith("suspended/") and not info.isdir()
            if path.startswith(HOME) and home.takes(own := path.removeprefix(HOME), info.type):
                home.count(info.size, room)
                code.read(own, entry)
                self.privacy.note(home, own, info)
            elif info.isdir() or HARMLESS.fullmatch(path):
                continue
            elif dump := DUMP.fullmatch(path):
                account.add_database(dump[1], info.size)
                home.count(0, room)
                if not info.size:
                    account.lose(f"THE TABLES of {dump[1]}: its dump is empty")
                continue
            elif SETTINGS.fullmatch(path):
                if (used := used + info.size + 4096) > SETTINGS_BYTES:
                    raise ClientError(f"found more than {SETTINGS_BYTES >> 20} MiB of settings")
                settings[path] = entry.text()
                continue
            if info.size:
                name_file(account, path)
        later, account.not_moved = account.not_moved[len(account.lost):], account.lost.copy()  # the settings matter more
        read_settings(account, settings)
        self.charsets, self.old_names = read_databases(account, settings), account.old_names
        if self.root:
            account.move_main_root(self.root)
        code.finish()
        self.privacy.finish(account)
        importer.tasks.adapt(account, code.interpreters.get)
        account.not_moved += later
        for path, target in self.privacy.links.items():
            importer.files.link_target(account, path, target)
        return account

    def listing(self, account: Account) -> dict[str, str]:
        return {entry.path: f"{'d' if entry.info.isdir() else 'f'} {entry.info.size} {entry.info.mtime} {entry.info.mode}"
                for entry in self._home(account)}

    def files(self, account: Account, paths: Collection[str]) -> Iterator[Entry]:
        return self.privacy.kept(entry for entry in self._home(account) if entry.path in paths)

    def dumps(self, names: Collection[str]) -> Iterator[tuple[str, Iterable[bytes]]]:
        wanted = {self.old_names[name]: name for name in names}
        for entry in self._entries() if names else ():
            if (dump := DUMP.fullmatch(entry.path)) and dump[1] in wanted:
                first = f"CREATE DATABASE `{dump[1]}` {self.charsets.get(dump[1], '')}; "  # on the first line, so that the others keep their numbers
                yield wanted[dump[1]], itertools.chain([first.encode()], entry.blocks())
