"""A customer's .htaccess kept the database dump from strangers; the import dropped that line and said nothing.

Apache gets the files, our web server gets what `supervisor import` makes of them, and both get the same requests. Each has a port
for PHP at which nothing listens, so status 503 says that it would have run a script.
"""

import contextlib
import http.client
import json
import pathlib
import random
import subprocess
import sys
import tempfile

import pytest

sys.path.append(__file__.rsplit("/", 2)[0] + "/helpers")
from network import Inside  # noqa: E402
from supervised import BINARY, wait_for  # noqa: E402
from test_sandbox import NOTHING, Site, pytestmark, shipped  # noqa: E402, F401

FILES = """index.php login.php dump.sql mysql debug.log readme.txt settings.txt dump_1.txt backup-2.zip v7.zip
private/index.html private/a.txt private/a.php private2/a.txt docs/index.html docs/readme.txt docs/secret.txt
inc/a.php inc/a.css inc/lib/b.php uploads/a.jpg uploads/a.php uploads/2026/b.php uploads/2026/dump.sql
blog/index.php blog/debug.log blog/login.php blog/private/a.txt backup/a.txt vendor/x/composer.json vendors.txt
.well-known/a.php""".split()
REQUESTS = [f"/{name}" for name in FILES] + "/ /private/ /docs/ /blog/ /missing /blog/missing /old /old/page /older /shop/a".split()

FRONT = "RewriteCond %{REQUEST_FILENAME} !-f\nRewriteCond %{REQUEST_FILENAME} !-d\nRewriteRule . index.php [L]\n"
DENY = "Require all denied"


def files(head, body=DENY):
    return f"<{head}>\n{body}\n</{head.split()[0]}>\n"


# The same here, without a note. A case is the text of the top file, or the texts by folder.
EXACT = {
    "status": "RewriteRule ^(?:private|docs)/.* - [R=404,L]\nRewriteRule ^backup/ - [redirect=403]",
    "long-flags": "RewriteRule ^private/ - [forbidden]\nRewriteRule ^docs(/|$) - [gone]",
    "target": "RewriteRule ^private/ index.php [F,L]",
    "prefix": "RewriteRule ^dump_ - [F]\nRewriteRule ^/?Vendor - [F,NC]",
    "anywhere": "RewriteRule (^|/)private/ - [F]\nRewriteRule \\.(sql|log)$ - [F]",
    "skip": "RewriteRule !^inc/ - [S=1]\nRewriteRule ^inc/[^/]+\\.php$ - [F,L]",
    "alias": "RedirectMatch 404 ^/vendor\nRedirect gone /docs\nRedirect 403 /private\nRedirectMatch 403 (?i)\\.ZIP$",
    "names": files("Files debug.log") + files('Files "*.sql"', "Order Allow,Deny") + files("Files v[5-8].zip", "Deny from all"),
    "endings": files('FilesMatch "^\\.|\\.(sql|[Ll]og)$|^settings\\.txt$"') + files('Files ~ ".*\\.zip$"'),
    "versions": files("Files login.php", files("IfModule mod_authz_core.c") + files("IfModule !mod_authz_core.c", "Deny from all"))
    + files("IfModule !mod_rewrite.c") + files("IfVersion < 2.4", "Deny from all"),
    "open": "Order deny,allow\nDeny from all\nAllow from all\n" + files("RequireAll", "Require all granted"),
    "folders": {"private": DENY, "uploads": files("FilesMatch \\.php$"), "blog": "RewriteRule ^private/ - [F]", "backup": "Redirect 403 /",
                "inc": "RedirectMatch 403 \\.php$", "vendor/x": "Order allow,deny"},
    "well-known": {".well-known": files("Files *.php")},
    "no-php": {"uploads": "RemoveHandler .php", "inc": files("Files *.php", "SetHandler default-handler")},
    "password": {"private": "AuthType Basic\nAuthName x\nRequire valid-user"},
    "redirects": "Redirect 301 /old /new\nRewriteRule ^shop/(.*)$ https://shop.example/$1 [R=301,L]\nRedirectMatch ^/older/?$ /new",
    "fronts": {"": FRONT, "blog": FRONT},
    "windows": "# f\xfcr alle\r\nRewriteRule \\\r\n ^private/ - [F]\r\n",
}
# Not the same, and no less strict.
NOTED = {
    "exception": "RewriteRule ^docs/readme\\.txt$ - [L]\nRewriteRule ^docs/ - [F]",
    "granted": {"inc": DENY + "\n" + files("Files *.css", "Require all granted")},
    "folder-name": files("FilesMatch backup"),
    "only-the-index": "RewriteRule ^docs/$ - [F]",
    "never": "RewriteRule ^/private/ - [F]",
    "off": "RewriteRule ^private/ - [F]\nRewriteEngine off",
    "limit": files("Files login.php", files("Limit GET")),
    "late": FRONT + "RewriteRule ^old$ /new [R=301,L]",
}
# Apache refuses what is served here.
LOST = {
    "query": "RewriteCond %{QUERY_STRING} !^key\nRewriteRule ^private/ index.php [F]",
    "allow-list": files("Files login.php", "Order Allow,Deny\nAllow from 192.0.2.7"),
    "deny-list": "Deny from 127.0.0.0/8",
    "ip": {"private": "Require ip 192.0.2.7"},
    "not": files("RequireAll", "Require all granted\nRequire not ip 127.0.0.1"),
    "if": files('If "%{REQUEST_URI} =~ m#^/private#"'),
    "methods": files("LimitExcept GET HEAD"),
    "any-character": files('FilesMatch ".sql$"'),
    "digits": "RewriteRule ^backup-\\d+\\.zip$ - [F]",
    "all-but": "RewriteRule !\\.(php|html)$ - [F]",
    "chain": "RewriteRule ^private/ - [C]\nRewriteRule \\.txt$ - [F]",
    "name-with-password": "AuthType Basic\nAuthName x\n" + files("Files login.php", "Require valid-user"),
    "all-to-index": "RewriteRule ^ index.php [END]",
    "hidden-by-redirect": "RewriteRule \\.sql$ / [R,L]",
}

EXPRESSIONS = [r"^private", r"^private/", r"private/.*\.txt", r"^docs/?$", r"\.sql$", r".log$", r"^(inc|uploads)/.*\.php$", r"^[a-z]+\.txt$",
               r"(^|/)debug\.log$", r"^blog/(.+)$", r"^(?!index).*\.php$", r"^v[0-9]\.zip", r"a\.(txt|php)$", r"^uploads/[^/]*/", r"read(me)?"]


def random_case(seed):
    chance = random.Random(seed)

    def access():
        return "\n".join(chance.sample([DENY, "Require all granted", "Require ip 192.0.2.7", "Order allow,deny", "Order deny,allow", "Deny from all",
                                        "Allow from all", "Allow from 127.0.0.1", "Deny from 127.0.0.1", "Satisfy any"], chance.randint(1, 3))) + "\n"

    def rule():
        expression = chance.choice(EXPRESSIONS)
        return chance.choice([f"RewriteRule {expression} - [{chance.choice(['F', 'G', 'R=404', 'F,NC', 'L', 'S=1'])}]\n"] * 3 + [
            f"RedirectMatch 403 {expression.replace('^', '^/', 1) if expression[0] == '^' else expression}\n",
            files(f"FilesMatch {expression}", access()), files(f"Files {chance.choice(['*.php', 'a.???', 'dump.sql'])}", access())])

    return {"": rule() + rule(), chance.choice(["private", "uploads", "blog"]): chance.choice([access, rule])()}


CASES = {**EXACT, **NOTED, **LOST, **{f"seed-{seed}": random_case(seed) for seed in range(20)}}

MODULES = "mpm_event access_compat alias auth_basic authn_core authn_file authz_core authz_host authz_user dir headers mime proxy proxy_fcgi rewrite"
APACHE = "".join(f"LoadModule {name}_module /usr/lib/apache2/modules/mod_{name}.so\n" for name in MODULES.split()) + """
ServerName localhost
Listen 127.0.0.1:81
User www-data
Group www-data
PidFile pid
ErrorLog errors
LogLevel warn proxy:crit proxy_fcgi:crit authz_core:crit access_compat:crit
TypesConfig /dev/null
DirectoryIndex index.php index.html
AddHandler proxy:fcgi://127.0.0.1:1 .php
<Directory />
    AllowOverride All
    AuthUserFile /dev/null
    Require all granted
    Options FollowSymLinks
</Directory>
"""


def ask(port, host, method, path):
    """The outcome: served, run, refused, missing, a redirect's status and target, or another status."""
    with contextlib.closing(http.client.HTTPConnection("127.0.0.1", port, timeout=60)) as connection:
        connection.request(method, path, headers={"Host": host})
        response = connection.getresponse()
        body, target = response.read(), response.getheader("Location", "")
    if response.status == 401 or target == f"https://{host}{path}":  # we ask for a password by https alone
        return "password"
    if target:
        return f"{response.status} {target.removeprefix(f'http://{host}')}"
    if response.status == 200:
        return "source" if body.endswith(b".php") else f"served {body.decode()}"
    return {403: "refused", 404: "refused", 410: "refused", 503: "run"}.get(response.status, str(response.status))


class Comparison:
    """One site of each server for each case."""

    def __init__(self, place, cases):
        self.place, self.imported, self.answers = place, {}, {}
        sections, pages, hosts = "", {}, ""
        for number, (name, case) in enumerate(cases.items()):
            host = f"{name}.test"
            for file in FILES:
                pages[f"srv/{host}/{file}"] = file
                (place / host / file).parent.mkdir(parents=True, exist_ok=True)
                (place / host / file).write_text(file, "ascii")
            for folder, text in ({"": case} if isinstance(case, str) else case).items():
                engine = "RewriteEngine on\n" * ("RewriteRule" in text)
                (place / host / folder / ".htaccess").write_text(f"{engine}{text}\n", "latin-1")
            done = subprocess.run([BINARY, "import", place / host, "--json"], capture_output=True, text=True, check=False)
            self.imported[name] = {"code": done.returncode, **json.loads(done.stdout)}
            sections += f"[share {host}]\naddress = nfs-a\nport = {10000 + number}\n{self.imported[name]['site']}"
            hosts += f"<VirtualHost *:81>\nServerName {host}\nDocumentRoot {place / host}\n</VirtualHost>\n"
        (place / "apache.conf").write_text(APACHE + hosts, "ascii")
        others = dict.fromkeys(("network", "access-log@", "https", "passwords"), NOTHING)
        self.site = Site({"lighttpd": shipped("lighttpd"), **others}, "log lighttpd", pages, more=sections)

    def run(self):
        with self.site as s:
            s.wait_state("lighttpd", "ready")
            with Inside(f"/proc/{s.main_pid()}/ns/net"), self.apache():
                for name in self.imported:
                    self.answers[name] = {(method, path): tuple(ask(port, f"{name}.test", method, path) for port in (81, 80))
                                          for method, path in [*(("GET", path) for path in REQUESTS), ("POST", "/login.php")]}
        return self

    @contextlib.contextmanager
    def apache(self):
        def listens():
            with contextlib.suppress(OSError):
                return ask(81, "localhost", "GET", "/")
            return None

        with subprocess.Popen(["/usr/sbin/apache2", "-d", self.place, "-f", "apache.conf", "-D", "FOREGROUND"], start_new_session=True) as server:
            try:
                wait_for("Apache", listens)
                yield
            finally:
                server.terminate()

    def differences(self, name):
        """Where Apache would hand out a script's source, we refuse it."""
        assert not [request for request, (theirs, _) in self.answers[name].items() if theirs == "500"], (self.place / "errors").read_text()
        return {request: pair for request, pair in self.answers[name].items() if pair[0] != pair[1] and pair != ("source", "refused")}

    def leaks(self, name):
        """What Apache does not hand out or run at that address, and we do."""
        return {request: (theirs, ours) for request, (theirs, ours) in self.differences(name).items()
                if ours.startswith("served") or ours == "run" and request[1][1:] in FILES}


@pytest.fixture(scope="module", name="both")
def both_servers():
    with tempfile.TemporaryDirectory(prefix="apache-") as place:
        pathlib.Path(place).chmod(0o755)
        yield Comparison(pathlib.Path(place), CASES).run()


@pytest.mark.parametrize("name", EXACT)
def test_what_is_translated_without_a_note_is_the_same(both, name):
    assert (both.differences(name), both.imported[name]["left"], both.imported[name]["code"]) == ({}, [], 0)


@pytest.mark.parametrize("name", NOTED)
def test_what_differs_has_a_note(both, name):
    assert both.imported[name]["left"] and (both.leaks(name), both.imported[name]["code"]) == ({}, 1)
    assert "NOT ENFORCED" not in " ".join(both.imported[name]["left"])


@pytest.mark.parametrize("name", LOST)
def test_a_lost_denial_makes_the_import_fail(both, name):
    assert both.leaks(name), "the case shows nothing"
    assert both.imported[name]["code"] == 1 and "NOT ENFORCED" in " ".join(both.imported[name]["left"])


@pytest.mark.parametrize("name", [name for name in CASES if name.startswith("seed")])
def test_no_mix_of_rules_loses_a_denial_in_silence(both, name):
    assert "NOT ENFORCED" in " ".join(both.imported[name]["left"]) or not both.leaks(name), (CASES[name], both.imported[name])
    assert both.imported[name]["left"] or not both.differences(name), (CASES[name], both.imported[name])
