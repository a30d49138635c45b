"""What the files of a home ask of their server: PHP's settings and extensions, Apache's modules, and interpreters."""

import posixpath
import re
from collections.abc import Iterable

from importer.account import Account, size_of
from importer.files import Home
from importer.tar import BLOCK_BYTES, Entry

OF_FOLDER = re.compile(r"(^|/)(\.user\.ini|php\.ini|\.htaccess)\Z")
OPTIONAL = ("gmp", "imagick", "soap")  # of the key `php-extensions`
# Those that panels offer, and that our images may lack: a class, or the start of a call.
EXTENSIONS = {"gmp": b"gmp_init(", "imagick": b"Imagick", "soap": b"SoapClient", "imap": b"imap_open(", "ldap": b"ldap_connect(",
              "redis": b"Redis", "memcached": b"Memcached", "memcache": b"Memcache", "mongodb": b"MongoDB\\Driver\\Manager", "ssh2": b"ssh2_connect(",
              "mcrypt": b"mcrypt_encrypt(", "mysql": b"mysql_connect(", "xmlrpc": b"xmlrpc_encode_request(", "tidy": b"tidy_parse_string(",
              "bz2": b"bzopen(", "mailparse": b"mailparse_msg_", "sqlsrv": b"sqlsrv_connect(", "oci8": b"oci_connect(", "odbc": b"odbc_connect(",
              "yaml": b"yaml_parse(", "ionCube Loader": b"extension_loaded('ionCube Loader')", "SourceGuardian": b"sg_load("}
CLASSES = re.compile(rb"new\s+\\?([A-Z][\w\\]+)")
LIMITS = {"memory_limit": "memory", "upload_max_filesize": "upload", "post_max_size": "upload"}
# A customer may choose these for the key `php`. Others could load code, or undo what the cluster sets.
CHOSEN = re.compile(r"allow_url_fopen|date\.timezone|default_charset|default_socket_timeout|error_reporting|max_execution_time|max_file_uploads"
                    r"|max_input_(vars|nesting_level)|output_buffering|precision|session\.(gc_maxlifetime|cookie_\w+|name)|short_open_tag")
# The cluster has its own way for these. cPanel's editor writes most of them.
HARMLESS = re.compile(r"log_errors|error_log|max_input_time|session\.save_path|zlib\.output_compression|doc_root|expose_php|enable_dl")
PATHS = {"session.save_path": "folder", "upload_tmp_dir": "folder", "auto_prepend_file": "file", "auto_append_file": "file"}
# Apache skips such a section without a word.
MODULES = re.compile(r"(?im)^[ \t]*<IfModule\s+(?:mod_)?(auth_digest|auth_form|authn_db[dm]|authnz_\w+|geoip|maxminddb|passenger|wsgi|xsendfile)")
PHP_VALUE = re.compile(r"""(?i)php_(value|flag)\s+([\w.]+)\s+(?:"([^"]*)"|'([^']*)'|(\S+))""")
# Their sections are skipped here. Those of an earlier PHP than the account's were skipped on the old server too.
OTHER_PHP = re.compile(r"mod_php\d\.c|php\d_module|lsapi_module|mod_lsapi\.c|litespeed|!(mod_php\.c|php_module)")
SECTIONS_MAX = 100
NOT_RUN = re.compile(r"(\.cgi|\.pl|/index\.(php\d|phtml))\Z")


def interpreter_of(start: str) -> str | None:
    """A script without #! is for the shell."""
    if found := re.match(r"(?a)#! *(/[\w./ =-]+)\r?(\n|\Z)", start):
        return found[1].strip().removeprefix("/usr/bin/env ")
    return "sh" if start and "\0" not in start and not start.startswith("#!") else None


def take_extension(account: Account, name: str, why: str) -> None:
    if name in OPTIONAL:
        account.extensions.add(name)
    account.need("extension", name, f"the PHP extension {name}, which {why}")


def take_version(account: Account, text: str, where: str) -> None:
    """The first is the site's."""
    if found := re.search(r"(?a)php(\d)(\d)(?!\d)", text):
        account.php_versions.add(version := f"{found[1]}.{found[2]}")
        account.php = account.php or version
        if version != account.php:
            account.leave(f"PHP {version} for {where}: all names and folders of a site have one version")


def take_limits(account: Account, values: dict[str, str]) -> None:
    for name in LIMITS.keys() & values.keys():
        wanted = 1 << 60 if values[name] in ("-1", "0") else size_of(values[name])
        account.limits[LIMITS[name]] = max(account.limits.get(LIMITS[name], 0), wanted)


def take_settings(account: Account, values: dict[str, str], is_main: bool) -> list[str]:
    """Only those of the main domain may hold for the whole site. Returns the names of those that matter, and that no key has."""
    take_limits(account, values)
    others = []
    for name, value in values.items():
        if is_main and CHOSEN.fullmatch(name) and re.fullmatch(r"(?a)[\w/.+-]+( *[&|^] *~?\w+)*", value) and len(value) < 200:
            account.ini.setdefault(name, value)
        is_off = name == "display_errors" and value.lower() in ("off", "0")
        if not (name in LIMITS or HARMLESS.fullmatch(name) or is_off or account.ini.get(name) == value):
            others.append(name)
    return others


def take_file(account: Account, path: str, values: dict[str, str], is_main: bool) -> None:
    """One that PHP does not read here."""
    if others := take_settings(account, values, is_main):
        account.leave(f"the PHP settings in {path}: {', '.join(others)}")


def php_values(text: str, php: str) -> tuple[dict[str, str], dict[str, str], dict[str, str]]:
    """Those of a .htaccess: for its whole folder, for some files or requests, and for a module that only the old server had."""
    whole, partly, skipped = dict[str, str](), dict[str, str](), dict[str, str]()
    modules: list[str] = []  # of the open sections; "" for another kind
    for line in map(str.strip, text.replace("\\\n", "").splitlines()):
        if line.startswith("</"):
            del modules[-1:]
        elif line.startswith("<") and len(modules) < SECTIONS_MAX:
            modules.append(found[1].lower() if (found := re.match(r'(?i)<IfModule\s+"?([^\s">]+)', line)) else "")
        elif (found := PHP_VALUE.match(line)) and found[2] != "engine":
            others = [module for module in modules if OTHER_PHP.fullmatch(module)]
            if all(re.search(rf"lsapi|litespeed|php{php[:1]}", module) for module in others):
                value = next(part for part in found.group(3, 4, 5) if part is not None)
                value = str(int(value.lower() in ("on", "1"))) if found[1].lower() == "flag" else "" if value.lower() == "none" else value
                (skipped if others else partly if "" in modules else whole)[found[2]] = value
    return whole, partly, skipped


def check_user_ini(account: Account, path: str, values: dict[str, str]) -> None:
    """PHP reads this file here too."""
    take_limits(account, values)
    for name, value in values.items():
        target = value.rpartition(";")[2]
        note = f"{name} = {value} in {path}"
        if name == "open_basedir" and value or name == "session.save_path" and f"{target}/".startswith("/tmp/"):
            account.leave(f"{note}: it can break sessions, so remove it")
        elif name in PATHS and target.startswith("/"):
            account.need(PATHS[name], target, f"{note}: the site has no such {PATHS[name]}")
        elif name == "session.save_handler" and value not in ("files", "user"):
            take_extension(account, value, f"{path} names")


def settings_of(lines: Iterable[tuple[str, str]]) -> dict[str, str]:
    return {name: found[2] if (found := re.match(r"""(["'])(.*?)\1""", value)) else value.partition(";")[0].strip() for name, value in lines}


class Code:
    """Reads the files in any order, before the document roots are known."""

    def __init__(self, account: Account, home: Home) -> None:
        self.account, self.home = account, home
        self.interpreters: dict[str, str] = {}  # of the executable scripts
        self.texts: dict[str, str] = {}
        self.not_run: list[str] = []

    def read(self, path: str, entry: Entry) -> None:
        is_php, is_executable = path.endswith((".php", ".inc")), entry.info.mode & 0o100
        if not entry.info.isreg():
            return
        if OF_FOLDER.search(path):
            self.texts[path] = self.home.remember(entry.content.read(BLOCK_BYTES).decode("utf-8-sig", "replace"))
            return
        content = entry.content.read(BLOCK_BYTES if is_php else 200 if is_executable else 0)
        if is_executable and (interpreter := interpreter_of(content[:200].decode("latin-1"))):
            self.interpreters[path] = self.home.remember(interpreter)
        if NOT_RUN.search(path) and "cgi-bin/" not in path and (is_executable or "/index." in path):
            self.not_run.append(path)
        if is_php and not re.search(r"/wp-(includes|admin)/", path):  # WordPress itself does without them
            classes = set(CLASSES.findall(content))
            for name, sign in EXTENSIONS.items():
                if sign in (classes if sign[:1].isupper() else content):
                    take_extension(self.account, name, f"{path} can use")

    def _take_values(self, path: str, is_main: bool, user_ini: dict[str, str]) -> None:
        """Panels repeat those of a skipped section in .user.ini."""
        account = self.account
        whole, partly, skipped = php_values(self.texts[path], account.php)
        applied = whole | partly
        check_user_ini(account, path, applied)
        for name in (*take_settings(account, whole, is_main), *partly):
            if applied[name].lower() not in ("", "0", "off"):
                account.need("setting", name, f"THE PHP SETTING {name} in {path}: the site's PHP does not take it from there")
        if lost := take_settings(account, {name: value for name, value in skipped.items() if name not in applied | user_ini}, is_main):
            account.lose(f"THE PHP SETTINGS {', '.join(lost)} in {path}: their <IfModule> is skipped, so move them to .user.ini")

    def _read_htaccess(self, path: str, text: str) -> None:
        account = self.account
        account.ruled.append(posixpath.dirname(f"/{path}"))
        for handler in re.findall(r"(?im)^[ \t]*(?:AddHandler|SetHandler|AddType)[ \t]+(\S+)", text):
            take_version(account, handler, path)
        for module in MODULES.findall(text):
            account.leave(f"the rules for mod_{module} in {path}")

    def finish(self) -> None:
        account = self.account
        main = account.roots[account.name].strip("/")
        settings = {path: settings_of(re.findall(r"(?m)^[ \t]*([\w.]+)[ \t]*=[ \t]*(.*)", text))
                    for path, text in self.texts.items() if path.endswith(".ini")}
        for path in sorted(self.texts, key=lambda path: (posixpath.dirname(path) != main, path.count("/"), path)):
            folder, name = posixpath.split(path)
            if folder and not account.is_served(path):
                continue
            repeated = settings.get(posixpath.join(folder, ".user.ini"), {})
            if name == ".htaccess":
                self._read_htaccess(path, self.texts[path])
                self._take_values(path, folder == main, repeated)
            elif name == ".user.ini":
                check_user_ini(account, path, settings[path])
            else:
                take_file(account, path, {key: value for key, value in settings[path].items() if repeated.get(key) != value}, folder in ("", main))
        for path in filter(account.is_served, self.not_run):
            account.leave(f"the script {path}: only .php runs")
