"""The section of the cluster file for an imported account. The program itself checks it."""

import posixpath
import re
from typing import Any

import importer.files
from connection import clusters, document
from connection.clusters import ClientError
from importer.account import SQL_NAME, Account, Roots, size_of

Keys = dict[str, list[str]]
Summary = dict[str, Any]  # of clusters.summarize()

# These are set when the data has moved, and again by a repeated import.
LATER = ("names", "host-root", "database-user", "cron", "ssh-key")
DISPENSABLE = ("cron", "ssh-key", "old-path", "php")
KEYS_BYTES = 32 << 10  # the cluster file has room for 1000 KiB
MIB = 1 << 20
# The default, and the most that a customer's own files can ask for: `memory` raises the site's share of each php node.
LIMITS = {"memory": (128 * MIB, 512 * MIB), "upload": (64 * MIB, 2048 * MIB)}


def choose_quota(account: Account, summary: Summary, disk_bytes: int) -> int:
    """A week of nightly dumps counts too. The customer may have edited the archive."""
    usual = next((size_of(word.partition("=")[2]) for word in summary["new_site"] if word.startswith("quota=")), 1024 * MIB)
    least = importer.files.needed_bytes(account) * 5 // 4 + 2 * sum(account.databases.values()) + 32 * MIB
    quota = max(account.quota if 0 < account.quota <= disk_bytes // 4 else usual, least)
    if quota != account.quota:
        account.leave(f"{f'its quota of {account.quota // MIB}M' if account.quota else 'unlimited disk space'}: it gets {quota // MIB}M")
    return quota


def choose_php(account: Account, versions: list[str]) -> str:
    version = next((version for version in versions if version >= account.php), versions[-1])
    if version != account.php:
        account.leave(f"PHP {account.php or 'of an unknown version'}: it gets PHP {version}")
    return version


def choose_limit(account: Account, key: str) -> list[str]:
    wanted, (usual, most) = account.limits.get(key, 0), LIMITS[key]
    if wanted > most:
        account.leave(f"its {key} limit above {most // MIB}M: see the key `{key}`")
    return [f"{-(-min(wanted, most) // MIB)}M"] if wanted > usual else []


def given_roots(given: Keys) -> Roots:
    def path(text: str) -> str:
        return posixpath.normpath("/" + text.strip("\"'/"))

    main = "".join(given.get("root", [])[-1:])
    return Roots(main and path(main), [path(found[0]) for line in given.get("host-root", []) if (found := re.search(r'"[^"]*"$|\S+$', line))])


def names_by_root(account: Account) -> dict[str, list[str]]:
    """Those of "" need no `host-root`. A wildcard with a root of its own would take them too."""
    main, names = account.roots[account.name], dict[str, list[str]]()
    for host, path in ({f"www.{account.name}": main} | account.roots).items():
        if path != main or account.roots.get("*." + host.partition(".")[2], main) != main:
            names.setdefault(path, []).append(host)
        elif host not in (account.name, f"www.{account.name}"):
            names.setdefault("", []).append(host)
    return names


def database_users(account: Account, given: list[str]) -> list[str]:
    lines = list(given)
    for name, login in account.logins.items():
        if any(line.split()[0] == name for line in given):
            continue
        if not (databases := login.among(account.old_names)):
            account.leave(f"the database user {name}, who has none of the databases that move")
        elif not SQL_NAME.fullmatch(name):
            account.lose(f"THE DATABASE USER {name}, whose name the cluster refuses: add a `database-user`")
        elif login.hash:
            lines.append(" ".join([name, login.hash, *databases]))
        else:
            account.leave(f"THE DATABASE USER {name}, whose password has no hash that MariaDB knows: add a `database-user`")
    return lines


def keys_of(account: Account, given: Keys, summary: Summary, disk_bytes: int) -> Keys:
    """The operator's keys replace those of the account."""
    root, hosts = account.roots[account.name], {path: " ".join(names) for path, names in names_by_root(account).items()}
    keys = {"htaccess": ["yes"], "shell": ["yes"], "old-path": [account.home], "root": [f'"{root}"'], "names": [hosts.pop("", "")],
            "host-root": [f'{names} "{path}"' for path, names in hosts.items()],
            "php-version": [] if "php-version" in given else [choose_php(account, summary["php_versions"])],
            "php-extensions": [" ".join(sorted(account.extensions))],
            "php": [f'"{name}={value}"' for name, value in account.ini.items()], "https": ["redirect"] * account.https_only,
            **{key: choose_limit(account, key) for key in LIMITS if key not in given},
            "database-charset": ["latin1"] * account.latin1, "time-zone": [account.time_zone],
            "quota": [] if "quota" in given else [f"{choose_quota(account, summary, disk_bytes) // MIB}M"],
            "cron": account.cron, "ssh-key": list(dict.fromkeys(account.ssh_keys)), **given,
            "databases": [" ".join(filter(None, account.databases))],
            "database-user": database_users(account, list(filter(None, given.get("database-user", []))))}
    keys = {key: values for key, values in ((key, list(filter(None, values))) for key, values in keys.items()) if values}
    if len(lines_of(keys)) > KEYS_BYTES or not all(value.isprintable() for values in keys.values() for value in values):
        raise ClientError(f"found settings with control characters, or more than {KEYS_BYTES >> 10} KiB of them")
    if any(0 < size_of(quota) < importer.files.needed_bytes(account) for quota in keys.get("quota", [])):
        raise ClientError(f"found quota={keys['quota'][0]}, but it needs {importer.files.needed_bytes(account) // MIB + 1}M")
    return keys


def lines_of(keys: Keys) -> str:
    return "".join(f"{key} = {value}\n" for key, values in keys.items() for value in values)


def find_site(summary: Summary, name: str) -> Summary | None:
    return next((site for site in summary["sites"] if site["host"] == name), None)


def words_of(text: str, name: str, key: str) -> list[str]:
    site = document.read(text).find("site", name)
    return site.words(key) if site else []


def zone_of(summary: Summary, name: str) -> str:
    return "".join(words_of(summary["text"], name, "time-zone"))


def is_closed(summary: Summary, name: str) -> bool:
    site = document.read(summary["text"]).find("site", name)
    return site is not None and "/" in site.values("closed")


def arrival_of(text: str, name: str) -> str:
    """`importing`, `yes`, or "" for a live site."""
    return next((word for word in map(str.lower, words_of(text, name, "arriving")) if word in ("importing", "yes")), "")


def with_site(summary: Summary, account: Account, keys: Keys) -> Summary:
    """As if the site had only these keys. A cron line or the like that the program refuses is removed from them."""
    file = document.read(summary["text"])
    others = file.edit(site.remove() for site in file.of_kind("site") if site.name == account.name)
    taken = {site[key] for site in summary["sites"] for key in ("user", "port")}
    number = str(next(number for number in range(32767, 0, -1) if number not in taken))
    while True:
        filled = {"address": [summary["file_server"]], "user": [number], "port": [number], **keys}
        text = f"{others}\n[site {account.name}]\n{lines_of(filled)}"
        try:
            return clusters.summarize(text, "line")
        except ClientError as error:
            found = re.search(r"line:(\d+): (.*)", str(error))
            key, _, value = text.split("\n")[int(found[1]) - 1 if found else 0].partition(" = ")
            if not found or key not in DISPENSABLE or value not in keys.get(key, []):
                raise ClientError(re.sub(r"line:\d*:? ", "", str(error))) from None
            keys[key].remove(value)
            account.leave(f"{value[:100]!r}: {found[2]}")


def check_names(summary: Summary, account: Account, force: bool) -> None:
    """The cluster file lets one site take www.NAME from another, or a name below its wildcard. A customer may not."""
    owners = {name: site["host"] for site in summary["sites"] if site["host"] != account.name for name in site["names"]}
    for name in account.roots:
        parents = [name.split(".", depth)[-1] for depth in range(1, name.count("."))]
        if owner := owners.get(name) or owners.get("*." + name.partition(".")[2]):
            raise ClientError(f"found the host name {name}, which the site {owner} has")
        for parent in (parent for parent in parents if parent in owners and not force):
            raise ClientError(f"found the host name {name}, below {parent} of the site {owners[parent]}; --force allows that")


def changed(text: str, name: str, old: Keys, new: Keys) -> str:
    """Replaces the lines of the keys that differ. Lines that the operator has added stay."""
    differing = [key for key in old | new if old.get(key) != new.get(key)]
    if not differing:
        return text
    lines = lines_of({key: old.get(key, []) + new.get(key, []) for key in differing})
    removed = {(key.name, key.value) for key in document.top(lines).keys}
    file = document.read(text)
    site = file.require("site", name)
    return file.edit([*(key.replace("") for key in site.keys if (key.name, key.value) in removed),
                      site.add(lines_of({key: new.get(key, []) for key in differing}))])
