"""A folder of a running server as the source of `site import`. That server needs a shell, and GNU's find and tar."""

import contextlib
import functools
import pathlib
import re
import resource
import shlex
import subprocess
import tarfile
import tempfile
from collections.abc import Collection, Iterable, Iterator
from typing import IO

import importer.code
import importer.files
import importer.tar
import importer.tasks
from connection.clusters import ClientError, UsageError
from connection.transport import ALWAYS, DEFAULTS, own_settings
from importer.account import SQL_NAME, Account, Roots, checked, host_name
from importer.private import Privacy
from importer.tar import BLOCK_BYTES, Entry

SOURCE = re.compile(r"((?:[\w.-]+@)?\w[\w.-]*):(.*)")
BEGIN = b"-- supervisor --\n"  # a login script may print before it
MESSAGES_BYTES = 64 << 20
USUAL_ROOTS, INDEX = ("public_html", "httpdocs", "htdocs"), re.compile(r"index\.(php|html?)")
KINDS = {"f": tarfile.REGTYPE, "d": tarfile.DIRTYPE, "l": tarfile.SYMTYPE}
PRELUDE = """\
sql() { "$(command -v mariadb || echo mysql)" -NBre "$1"; }
dump() { "$(command -v mariadb-dump || echo mysqldump)" "$@"; }
"""
# Only the crontab of a user whose home this is: that of www-data has the tasks of other sites too.
FACTS = """\
pwd; printf '\\0'
php -r 'echo PHP_MAJOR_VERSION, ".", PHP_MINOR_VERSION, " ", implode(" ", get_loaded_extensions());'; printf '\\0'
cat .ssh/authorized_keys; printf '\\0'
owner=$(stat -c %U .)
if [ "$(getent passwd "$owner" | cut -d: -f6)" -ef . ]; then
  if [ "$owner" = "$(id -un)" ]; then crontab -l; else crontab -lu "$owner"; fi
fi
true"""
# Those of the system and of the pages. Debian has a php.ini for each kind of server.
ZONES = """\
{ timedatectl show -p Timezone --value || readlink /etc/localtime || cat /etc/timezone; } | sed 's,.*/zoneinfo/\\(posix/\\)*,,'; printf '\\0'
for ini in /etc/php/%s/fpm/php.ini /etc/php/%s/apache2/php.ini ''; do [ ! -f "$ini" ] || break; done
php ${ini:+-c "$ini"} -r 'echo date_default_timezone_get();'; true"""
# A login that may not read the server's accounts gets its own.
GRANTS = """\
{ sql "SELECT DISTINCT CONCAT(QUOTE(User), '@', QUOTE(Host)) FROM mysql.db WHERE User <> '' AND Host <> '' AND '%s' LIKE Db" || echo CURRENT_USER; } |
while read -r user; do sql "SHOW GRANTS FOR $user"; sql "SHOW CREATE USER $user"; done; true"""
SIZE = ("sql \"USE \\`%s\\`; SELECT COALESCE(SUM(DATA_LENGTH), 0), COALESCE(SUM(ENGINE <> 'InnoDB'), 0) "
        "FROM information_schema.TABLES WHERE TABLE_SCHEMA = DATABASE()\"")


class Server:
    is_live = True

    def __init__(self, source: str, folder: pathlib.Path, site: str, databases: list[str], roots: Roots) -> None:
        self.identity, self.folder, self.site, self.databases = source, folder, site, databases
        self.host, _, path = source.partition(":")
        self.path = re.sub(r"^~/?", "", path) or "."
        self.root, self.privacy = roots.main, Privacy(roots.others)
        self.room = 0
        self.needs_lock: set[str] = set()
        if not site:
            raise UsageError("expected site=NAME, the main host name of that site")

    @contextlib.contextmanager
    def _run(self, script: str, data: bytes = b"") -> Iterator[IO[bytes]]:
        """The old server may be hacked, so it gets no agent."""
        script = f"cd -- {shlex.quote(self.path)} || exit\n{PRELUDE}echo; echo {BEGIN.decode()}{script}"
        with tempfile.NamedTemporaryFile("w") as config, tempfile.TemporaryFile() as messages, tempfile.TemporaryFile() as stdin:
            print(f"{own_settings(self.folder)}\n{DEFAULTS}", file=config, flush=True)
            stdin.write(data)
            stdin.seek(0)
            with subprocess.Popen(["ssh", "-CF", config.name, *(f"-o{option}" for option in ALWAYS), "--", self.host,
                                   shlex.join(["sh", "-c", script])],
                                  stdin=stdin, stdout=subprocess.PIPE, stderr=messages) as process:
                assert process.stdout
                try:
                    resource.prlimit(process.pid, resource.RLIMIT_FSIZE, (MESSAGES_BYTES, MESSAGES_BYTES))
                    if any(process.stdout.readline(BLOCK_BYTES) == BEGIN for _ in range(200)):
                        yield process.stdout
                        process.stdout.close()
                        if process.wait() == 0:
                            return
                finally:
                    process.kill()
            messages.seek(0)
            raise ClientError("; ".join(messages.read(BLOCK_BYTES).decode("utf-8", "replace").strip().splitlines()[-3:]) or "its shell has failed")

    def _text(self, script: str) -> str:
        with self._run(script) as output:
            return output.read(BLOCK_BYTES).decode("utf-8", "replace")

    def _found(self, home: importer.files.Home) -> Iterator[tuple[str, str, tarfile.TarInfo]]:
        """Each path, with its stamp, and its mode, owners and target."""
        with self._run(r"find . -mindepth 1 -printf '%y %s %C@/%m/%u/%g/%P//%l\0'") as output:
            rest = b""
            while len(rest) < BLOCK_BYTES and (block := output.read(BLOCK_BYTES)):
                *lines, rest = (rest + block).split(b"\0")
                for line in lines:
                    info = tarfile.TarInfo()
                    stamp, mode, info.uname, info.gname, names = line.decode("utf-8", "surrogateescape").split("/", 4)
                    path, _, info.linkname = names.partition("//")
                    info.type, info.mode = KINDS.get(stamp[0], tarfile.FIFOTYPE), int(mode, 8)
                    if home.takes(path := importer.tar.safe_path(path), info.type):
                        home.count(abs(int(stamp.split()[1])), self.room)
                        yield path, "d" if stamp[0] == "d" else stamp[:80], info

    def _main_root(self, names: Collection[str]) -> str:
        """A folder that is no document root has backups and settings, which clients must not get."""
        if root := self.root or next((f"/{name}" for name in USUAL_ROOTS if name in names), "/" * any(map(INDEX.fullmatch, names))):
            return root
        raise ClientError(f"found no {', '.join(USUAL_ROOTS)} or index file, expected root=/FOLDER; root=/ lets clients get all files")

    def _take_zones(self, account: Account) -> None:
        system, php = self._text(ZONES % (account.php, account.php)).split("\0", 1)
        sql = self._text("sql 'SELECT @@GLOBAL.time_zone'").strip() if self.databases else ""
        account.take_zones(system.strip(), sql, php.strip())
        if sql.startswith(("+", "-")) and not sql.endswith(":00"):
            account.lose(f"THE TIME ZONE {sql[:9]} of the database server: give its name as time-zone=")

    def _home(self, account: Account) -> importer.files.Home:
        return importer.files.Home(account, of_panel=self._text("[ ! -d .cpanel ] || echo yes") != "")

    def _interpreter(self, path: str) -> str | None:
        name = shlex.quote(f"./{path}")
        return importer.code.interpreter_of(self._text(f"[ ! -x {name} ] || head -c 200 {name} || true"))

    def survey(self, room: int) -> Account:
        home, php, keys, crontab = self._text(FACTS).split("\0", 3)
        account, self.room = Account(host_name(self.site), home.strip()), room
        if version := re.match(r"(?a)\d\.\d", php):
            account.php, account.php_versions = version[0], {version[0]}
        for name in importer.code.EXTENSIONS:
            if f" {name} ".lower() in f"{php} ".lower():
                importer.code.take_extension(account, name, "the old server has")
        account.read_ssh_keys(keys)
        account.read_crontab(crontab)
        for name in self.databases:
            size, other_engines = map(int, self._text(SIZE % checked(SQL_NAME, name, "the name of a database")).split())
            account.add_database(name, size)
            account.read_grants(self._text(GRANTS % name))
            self.needs_lock |= {name} if other_engines else set()
        if self.databases:
            account.take_charset(self._text("sql 'SELECT @@character_set_server'").strip())
        code = importer.code.Code(account, files := self._home(account))
        paths = set()
        for path, _, info in self._found(files):
            self.privacy.note(files, path, info)
            if "/" not in path or info.isreg() and importer.code.OF_FOLDER.search(path):
                paths.add(path)
        account.roots[account.name] = self._main_root(paths)
        for entry in self.files(account, [path for path in paths if importer.code.OF_FOLDER.search(path)]):
            code.read(entry.path, entry)
        code.finish()
        self.privacy.finish(account)
        self._take_zones(account)
        importer.tasks.adapt(account, functools.cache(self._interpreter))
        account.leave("other databases than those of databases=NAME,NAME")
        account.leave("the certificate, the settings of the virtual host, and the cron jobs of other users")
        account.leave("mailboxes and DNS zones: change an MX record first that leads to this site")
        return account

    def listing(self, account: Account) -> dict[str, str]:
        return {path: stamp for path, stamp, _ in self._found(self._home(Account()))}

    def files(self, account: Account, paths: Collection[str]) -> Iterator[Entry]:
        """tar exits with 1 if a file changes meanwhile. Its time has changed too, so the next import takes it again."""
        names = b"".join(b"./%s\0" % path.encode("utf-8", "surrogateescape") for path in paths)
        missing, room = set(paths), self.room
        if not missing:
            return
        with self._run("tar -cf - --null --no-recursion --hard-dereference --ignore-failed-read -T - || [ $? = 1 ]", names) as output:
            for entry in self.privacy.kept(importer.tar.entries(output)):
                if entry.path not in missing or (room := room - entry.info.size) < 0:
                    raise ClientError(f"the server has sent {entry.path!r}, which it had not listed so")
                missing.remove(entry.path)
                yield entry
        for path in sorted(missing):
            account.leave(f"{path!r}, which cannot be read, or was deleted meanwhile")

    def _dump(self, name: str) -> Iterator[bytes]:
        consistent = "--lock-tables" if name in self.needs_lock else "--single-transaction"
        with self._run(f"dump {consistent} --routines --events --no-tablespaces --default-character-set=utf8mb4 --databases {name}") as output:
            for _ in range(self.room // BLOCK_BYTES):
                if not (block := output.read(BLOCK_BYTES)):
                    return
                yield block
            raise ClientError(f"the dump of {name} is larger than the room on the cluster's disk")

    def dumps(self, names: Collection[str]) -> Iterator[tuple[str, Iterable[bytes]]]:
        return ((name, self._dump(name)) for name in names)
