"""supervisor import .htaccess: a site that comes from a host with Apache brings its rules along, as lines of cluster.conf."""

import json
import subprocess

import pytest

from supervised import BINARY
from test_fill import CLUSTER, SHARE
from test_import import import_unit
from test_members import keygen

# As hosters' menus, WordPress and its plugins write them, all in one.
HTACCESS = r"""
RewriteCond %{HTTPS} !=on
RewriteRule ^(.*)$ https://%{HTTP_HOST}%{REQUEST_URI} [R=301,L]
RewriteCond %{HTTP_HOST} ^shop\.example$ [NC]
RewriteRule ^(.*)$ https://www.shop.example/$1 [R=301,L]
RewriteRule ^offers\.html$ /offers/ [R=301,L]
RewriteRule ^blog/(.*)$ /news/$1 \
    [R=301,L]
Redirect 301 /old https://shop.example/new/
Redirect permanent /a.pdf /b.pdf
<Files "xmlrpc.php">
  <IfModule mod_authz_core.c>
    Require all denied
  </IfModule>
  <IfModule !mod_authz_core.c>
    Order deny,allow
    Deny from all
  </IfModule>
</Files>
<FilesMatch "^\.">
Require all denied
</FilesMatch>
RewriteRule ^wp-admin/includes/ - [F,L]
php_value upload_max_filesize 128m
php_value post_max_size 130M
php_value memory_limit 256M
php_value memory_limit 512M
php_flag display_errors off
php_value date.timezone "Europe/Berlin"
ExpiresActive On
Header always set Strict-Transport-Security "max-age=31536000"
Header always set X-Frame-Options SAMEORIGIN
Header set Content-Security-Policy "default-src 'self'; report-uri /csp#a"
Header unset X-Powered-By
Header always unset X-Powered-By
Redirect /sale /winter
RewriteRule ^soon$ /later [R=302,L]
AuthType Basic
AuthName "Members only"
Require valid-user
Options -Indexes
# BEGIN WordPress
<IfModule mod_rewrite.c>
RewriteEngine On
RewriteRule .* - [E=HTTP_AUTHORIZATION:%{HTTP:Authorization}]
RewriteBase /
RewriteRule ^index\.php$ - [L]
RewriteCond %{REQUEST_FILENAME} !-f
RewriteCond %{REQUEST_FILENAME} !-d
RewriteRule . /index.php [L]
</IfModule>
# END WordPress
"""

LINES = """https = redirect
redirect = shop.example www.shop.example
redirect = /offers.html /offers/
redirect = /blog/* /news/*
redirect = /old https://shop.example/new/
redirect = /old/* https://shop.example/new/*
redirect = /a.pdf /b.pdf
closed = xmlrpc.php
closed = /wp-admin/includes
upload = 128M
memory = 512M
php = display_errors=off
php = date.timezone=Europe/Berlin
hsts = 365
header = X-Frame-Options: SAMEORIGIN
header = "Content-Security-Policy: default-src 'self'; report-uri /csp#a"
header = X-Powered-By:
redirect = /sale /winter 302
redirect = /sale/* /winter/* 302
redirect = /soon /later 302
rewrite = front-controller
password = / /.htpasswd
"""


def import_rules(folder, text, *options):
    return import_unit(folder, text, *options, name=".htaccess")


def test_rules_become_lines_of_a_site_that_are_right(tmp_path):
    done = import_rules(tmp_path, HTACCESS)
    assert (done.returncode, done.stdout, done.stderr) == (0, LINES, "")
    assert json.loads(import_rules(tmp_path, HTACCESS, "--json").stdout) == {"site": LINES, "left": []}
    cluster = CLUSTER.format(key=keygen()["key"]).replace(SHARE, "www.shop.example")
    (tmp_path / "cluster.conf").write_text("php-version = 8.4\n" + cluster + done.stdout)
    checked = subprocess.run([BINARY, "check", tmp_path], capture_output=True, text=True, check=False)
    assert (checked.returncode, checked.stderr) == (0, "")


def parts(done):
    lines, _, left = done.stdout.partition("\n# not taken over:\n")
    return lines, left


@pytest.mark.parametrize("rule, why", [
    ("Redirect 301 /x", "expected an old path and a new address"),
    ("RewriteRule ^p([0-9]+)$ /page.php?id=$1 [L]", "the site's own pages have to do that"),
    ("RewriteRule ^feed$ /feed.php [L]", "only what is no file can lead to a page"),
    ("RewriteCond %{HTTP_HOST} !^www\\.\nRewriteRule ^(.*)$ https://www.%{HTTP_HOST}/$1 [R=301]", "redirect = OTHER NAME does that"),
    ("RewriteCond %{HTTPS} off\nRewriteRule ^a/(.*) https://a.example/a/$1 [R=301]", "https = redirect does that for the whole site"),
    ("RewriteCond %{HTTP_HOST} ^a\\.example$\nRewriteRule ^a/(.*) https://b.example/$1 [R=301]", "the site's own pages have to do that"),
    ("RewriteRule .* - [E=no-gzip:1]", "no key sets variables"),
    ("AuthUserFile /home/shop/.htpasswds/passwd", "copy that file into the site, as /.htpasswd"),
    ("AuthType Digest", "make a new file of passwords, by htpasswd"),
    ("php_value auto_prepend_file '/var/www/shop/wordfence-waf.php'", "that is a path of the old host"),
    ("php_flag register_globals off", "PHP has no such setting any more"),
    ("php_value memory_limit -1", "expected a size"),
    ("<IfModule mod_php5.c>\nphp_value session.auto_start 1\n</IfModule>", "that depends on the old host"),
    ("AddHandler application/x-httpd-php56 .php .html", "by the php image's PHP"),
    ("ErrorDocument 404 /lost.php", "404.html"),
    ("DirectoryIndex index.html index.php", "a directory shows its index.php"),
    ("Options +Indexes", "there are no listings"),
    ("<FilesMatch woff>\nHeader set Access-Control-Allow-Origin *\n</FilesMatch>", "header = Access-Control-Allow-Origin: * would be for the whole"),
    ("<If true>\nHeader set X-A b\n</If>", "header = X-A: b would be for the whole site"),
    ("Header set X-Time %D", "header = X-Time: %D has no variables"),
    ("Header set Cache-Control no-store", "the key cache"),
    ("Header edit Set-Cookie ^(.*)$ $1;Secure", "pages can send it themselves: header()"),
    ("ModPagespeed on", "no key does that"),
])
def test_what_no_key_does_is_named(tmp_path, rule, why):
    done = import_rules(tmp_path, rule)
    lines, left = parts(done)
    assert (done.returncode, lines) == (1, "") and why in left and "/.htaccess:" in left and "htaccess = yes" in done.stderr, done.stdout


@pytest.mark.parametrize("rule, why", [
    ("RewriteCond %{REMOTE_ADDR} !^10\\.\nRewriteRule ^admin - [F]", "the site's own pages have to do that"),
    ("<FilesMatch (a|b)>\nRequire valid-user\n</FilesMatch>", "password = /PATH /.htpasswd"),
    ("Require user anna", "open to all whom a file names"),
    ("Order allow,deny\nAllow from 192.0.2.7 # not all", "no key tells clients apart"),
    ("RewriteRule ^(.*)$ public/$1 [L]", "root = /public"),
    ("RewriteRule ^(a)\\1$ - [F]", "write it as patterns of closed"),
    ("RewriteRule " + "(a|b)" * 40 + " - [F]", "write it as patterns of closed"),
    ("</Files>\nRequire all denied", "The rest was not read"),
    ("SSLRequireSSL", "no key does that"),
    ("ModPagespeed on\n" * 100 + "Deny from 192.0.2.7", ".htaccess:101: "),
], ids=lambda value: value[:30])
def test_a_denial_that_is_lost_is_a_failure(tmp_path, rule, why):
    done = import_rules(tmp_path, rule)
    lines, left = parts(done)
    assert (done.returncode, lines) == (1, "") and why in left and "NOT ENFORCED" in left and "NOT ENFORCED" in done.stderr, done.stdout


@pytest.mark.parametrize("rule, line, why", [
    ("Require all denied", "closed = /", "If this file is of a subfolder"),
    ("<IfModule mod_php7.c>\nphp_flag engine off\nphp_flag display_errors on\n</IfModule>", "no-php = /", "that depends on the old host"),
    ("RewriteBase /blog/\nRewriteCond %{REQUEST_FILENAME} !-f\nRewriteRule . /blog/index.php [L]", "front-controllers = /blog", "folder /blog"),
    ('ExpiresByType image/png "access plus 1 year"', "cache = 24h", "24h at most"),
    ('Header set Strict-Transport-Security "max-age=31536000; includeSubDomains"', "hsts = 365", "max-age alone"),
    ("Redirect 307 /a.pdf /b.pdf", "redirect = /a.pdf /b.pdf 302", "its status is 302 here"),
])
def test_what_is_nearly_the_same_has_a_line_and_a_note(tmp_path, rule, line, why):
    done = import_rules(tmp_path, rule)
    lines, left = parts(done)
    assert (done.returncode, lines) == (int(bool(left)), line + "\n") and why in left, done.stdout


def test_of_two_settings_the_one_counts_that_apache_takes(tmp_path):
    rules = ("Header onsuccess unset X-A\nHeader always set X-A 1\nHeader unset X-A\nHeader set X-B 1\nHeader set x-b '#2'\n"
             "php_value user_agent 'a b'\nphp_value user_agent c\n")
    assert import_rules(tmp_path, rules).stdout == 'header = X-A: 1\nheader = "x-b: #2"\nphp = user_agent=c\n'


def test_the_files_of_a_directory_count_for_their_folders(tmp_path):
    """A folder's name is the customer's text: it must not become a key."""
    rules = {"": "Options -Indexes", "data, old": "Deny from all", "a/b": "php_flag engine off", "lib": "php_value precision 3",
             "x\nuser = 1000\n": "Require all denied", ".git": "Deny from all"}
    for folder, text in rules.items():
        (tmp_path / folder).mkdir(parents=True, exist_ok=True)
        (tmp_path / folder / ".htaccess").write_text(text)
    (tmp_path / "loop").symlink_to(".")
    (tmp_path / "a" / ".htaccess").mkdir()
    done = subprocess.run([BINARY, "import", "./"], cwd=tmp_path, capture_output=True, text=True, check=False)
    lines, left = parts(done)
    assert lines.splitlines() == ["# ./data, old/.htaccess denies something:", 'closed = "/data, old"',
                                  "# ./x?user = 1000?/.htaccess denies something:", "# ./a/b/.htaccess denies something:", "no-php = /a/b"]
    assert done.returncode == 1 and [line.split(":")[0] for line in left.splitlines()] == [
        "# ./a/.htaccess", "# ./lib/.htaccess", "# ./x?user = 1000?/.htaccess"]


def test_a_whole_site_with_a_password(tmp_path):
    done = import_rules(tmp_path, 'AuthType Basic\nAuthName "Not yet"\nAuthUserFile /home/shop/.htpasswd\nRequire valid-user\n')
    lines, left = done.stdout.split("\n# not taken over:\n")
    assert (lines, left.count("/.htaccess:")) == ("password = / /.htpasswd\n", 1) and "copy that file" in left


def test_what_is_no_text_is_refused(tmp_path):
    done = import_rules(tmp_path, "\0\1")
    assert (done.returncode, done.stdout) == (1, "") and "/.htaccess" in done.stderr
