"""Real applications on the old server, installed as their manuals say, and a crawl that compares them on two servers.

Debian has WordPress and DokuWiki. SMF=DIR (2.1), OPENCART=DIR (3.0) and KANBOARD=DIR (1.2) name the unpacked archives of three more.
"""

import difflib
import html
import http.client
import os
import re
import shutil
import urllib.error
import urllib.parse
import urllib.request

import forum
import wiki
from blog import Blogger
from browser import Browser
from old_server import PASSWORD

PATIENCE_S = 600
NETWORK_RULES = """RewriteEngine On
RewriteBase /
RewriteRule ^([^/]+/)?wp-admin$ $1wp-admin/ [R=301,L]
RewriteCond %{REQUEST_FILENAME} -f [OR]
RewriteCond %{REQUEST_FILENAME} -d
RewriteRule ^ - [L]
RewriteRule ^[^/]+/(wp-(content|admin|includes)/.*|.*\\.php)$ $1 [L]
RewriteRule . index.php [L]
"""
# Tokens, times and counters.
VOLATILE = re.compile(r"(?i)\b[0-9a-f]{7,}\b|(token|sectok|PHPSESSID)(=|%3D)\w+|\d+(\.\d+)?")


def load_wordpress(code, installing=False):
    return (f"<?php $_SERVER += ['HTTP_HOST' => 'blog.example', 'REQUEST_URI' => '/']; define('WP_INSTALLING', {installing});"
            f"function wp_mail() {{}} require 'public_html/wp-load.php'; require ABSPATH . 'wp-admin/includes/upgrade.php'; {code}")


class Application:
    root, client, variable = "public_html", Browser, ""
    volatile = "(?!)"  # more text that may differ

    def source(self):
        return os.environ[self.variable]

    def set_up(self, server):
        folder = server.add_domain(self.user, self.domain, self.root)
        shutil.copytree(self.source(), folder, dirs_exist_ok=True, ignore_dangling_symlinks=True,
                        ignore=lambda path, names: [name for name in names if wiki.OTHER_LANGUAGE.search(f"{path}/{name}")])
        server.give(self.user)
        self.install(server, folder, self.browser(server.connect))
        server.give(self.user)

    def browser(self, connect):
        class Connection(http.client.HTTPConnection):
            def connect(self):
                self.sock = connect()
                self.sock.settimeout(PATIENCE_S)

        class Handler(urllib.request.HTTPHandler):
            def http_open(self, request):
                return self.do_open(Connection, request)

        class Staying(urllib.request.HTTPRedirectHandler):
            def redirect_request(self, *_):
                return None

        browser = self.client(f"http://{self.domain}/", PATIENCE_S)
        browser.opener, browser.staying = (urllib.request.build_opener(Handler, urllib.request.ProxyHandler({}), *more,
                                                                       urllib.request.HTTPCookieProcessor(browser.cookies))
                                           for more in ([], [Staying]))
        return browser

    def see(self, browser, path):
        """The lines to compare, and the links. Of a page these are its text, links and pictures; the servers' own error pages differ."""
        try:
            response = browser.staying.open(urllib.parse.urljoin(browser.top, path))
        except urllib.error.HTTPError as error:
            response = error
        with response:
            head, body = f"{response.status} {response.headers.get('Location', '')}", response.read()
        if response.status != 200 or not re.search("html|xml", response.headers.get_content_type()):
            return [head[:4] + VOLATILE.sub("#", head[4:]), str(hash(body) * (response.status == 200))], []
        page = re.sub(r"(?s)(<script[^>]*>).*?</script>|<style.*?</style>", r"\1", re.sub(self.volatile, "", body.decode("utf-8", "replace")))
        links = [urllib.parse.urljoin(browser.top, html.unescape(link)) for link in re.findall(r"""(?:href|src)=["']([^"'#]+)""", page)]
        return [head, *(VOLATILE.sub("#", line.strip()) for line in [*re.split(r"<[^>]*>", page), *links] if line.strip())], links

    def crawl(self, connect, most):
        """Its public paths and `most` of their links, and then its private pages after a login."""
        browser, seen, found = self.browser(connect), {}, []
        for path, status in self.public.items():
            seen[path], links = self.see(browser, path)
            assert seen[path][0].startswith(str(status)), (self.domain, path, seen[path][:9])
            found += [link for link in links if link.startswith(browser.top)
                      and not re.search(r"oembed|taskrunner|css\.php|js\.php|action=(stats|who|\.xml)", link)]
        found = list(dict.fromkeys(re.sub(r"PHPSESSID=\w+&?", "", link) for link in found))
        for number, link in enumerate(found[::max(len(found) // most, 1)][:most]):
            seen[f"link {number}: {VOLATILE.sub('#', link)}"] = self.see(browser, link)[0]
        for number, path in enumerate(self.log_in(browser)):
            lines = seen[f"logged in {number}"] = self.see(browser, path)[0]
            assert re.search("(?i)log ?out", " ".join(lines)), (self.domain, path, lines[:40])
        return [f"{self.domain} {key}: {line}" for key, lines in seen.items() for line in lines]


class WordPress(Application):
    """A network in subfolders."""
    user, domain, client = "ann", "blog.example", Blogger
    public = {"": 200, "second/": 200, "second/twelve-boxes/": 200, "second/wp-admin": 301, "second/wp-admin/": 302, "second/nothing/": 404,
              "second/wp-includes/css/dashicons.css": 200, "wp-content/backups/site.zip": 403, ".htaccess": 403}

    def source(self):
        return wiki.application.share_of(wiki.application.place("wordpress"), os.environ["BUILD"], print).folder + "/wordpress"

    def install(self, server, folder, browser):
        def configure(**more):
            values = {"DB_NAME": "ann_wp", "DB_USER": "ann_wp", "DB_PASSWORD": PASSWORD, "DB_HOST": "localhost", "DB_CHARSET": "utf8mb4",
                      "DISABLE_WP_CRON": 1, "WP_HTTP_BLOCK_EXTERNAL": 1, "WP_CONTENT_DIR": "/home/ann/public_html/wp-content", **more}
            (folder / "wp-config.php").write_text("<?php " + "".join(f"define('{key}', {value!r});\n" for key, value in values.items())
                                                  + "$table_prefix = 'wp_';\nrequire ABSPATH . 'wp-settings.php';")

        server.add_database("ann", "ann_wp")
        configure(WP_SITEURL="http://blog.example")
        server.run("php", "ann", load_wordpress(
            "wp_install('Blog', 'ann', 'ann@blog.example', true, '', 'secret');"
            "foreach ($wpdb->tables('ms_global') as $key => $table) $wpdb->$key = $table;"
            "install_network(); populate_network(1, 'blog.example', 'ann@blog.example', 'Blogs');", True))
        configure(MULTISITE=True, SUBDOMAIN_INSTALL=False, DOMAIN_CURRENT_SITE=self.domain, PATH_CURRENT_SITE="/")
        server.run("php", "ann", load_wordpress(
            "switch_to_blog(wpmu_create_blog('blog.example', '/second/', 'Zweites Büro', 1));"
            "update_option('permalink_structure', '/%postname%/'); delete_option('rewrite_rules');"))
        (folder / ".htaccess").write_text(NETWORK_RULES)
        server.run("cd public_html/wp-content; mkdir backups; echo secret > backups/site.zip; echo deny from all > backups/.htaccess; crontab -",
                   "ann",
                   "0 0 1 7 * cd /home/ann/public_html && /usr/local/bin/php wp-cron.php >/dev/null 2>&1\n")
        self.write(browser, "twelve-boxes")

    def log_in(self, browser):
        browser.submit("second/wp-login.php", "pwd", {"log": "ann", "pwd": "secret", "redirect_to": browser.top + "second/"})
        return ["second/twelve-boxes/", "wp-admin/network/sites.php"]

    def write(self, browser, word):
        self.log_in(browser)
        browser.top += "second/"
        browser.nonce = browser.page("wp-admin/admin-ajax.php?action=rest-nonce")
        return browser.publish(word, "Grüße 🙂", wiki.picture(200))[0]


class DokuWiki(Application):
    """An addon domain."""
    user, domain, root, client = "ann", "wiki.example", "public_html/wiki", wiki.Writer
    public = {"": 302, "doku.php?id=start": 200, "start": 200, "_media/box.png": 200, "data/pages/start.txt": 403, "conf/users.auth.php": 403}
    volatile = r"(?s)<div class=\"breadcrumbs\">.*?</div>"

    def source(self):
        return wiki.folder()

    def install(self, server, folder, browser):
        (folder / ".htaccess").write_text("RewriteEngine On\nRewriteRule ^_media/(.*) lib/exe/fetch.php?media=$1 [QSA,L]\n"
                                          "RewriteRule ^(\\w+)$ doku.php?id=$1 [QSA,L]\n")
        for name in ("data", "conf"):  # Debian's package leaves them out
            (folder / name / ".htaccess").write_text("Require all denied\n")
        (folder / "lib/scripts/jquery").mkdir(exist_ok=True)
        (folder / "lib/scripts/jquery/versions").touch()  # likewise; each page warns without it
        browser.install()
        self.write(browser, "start")
        browser.upload("box.png", wiki.picture())

    def log_in(self, browser):
        browser.log_in()
        return ["doku.php?id=start&do=revisions", "doku.php?id=start&do=profile"]

    def write(self, browser, word):
        browser.log_in()
        browser.write(word, f"The {word} page {{{{box.png?40}}}}")
        return f"doku.php?id={word}&do=export_raw"


class Smf(Application):
    user, domain, client, variable = "bob", "forum.example", forum.Member, "SMF"
    public = {"": 200, "index.php?board=1.0": 200, "index.php?topic=2.0": 200, "attachments/": 403, "cache/": 403}
    volatile = (r'(?s)<div class="roundframe" id="info_center">.*?#info_center|\b(AM|PM|Online|Offline|[tT]imes?|Today|Yesterday)\b'
                r'|<div id="whoisviewing.*?</div>')

    def install(self, server, folder, browser):
        server.add_database("bob", "bob_smf")
        browser.install("localhost", "bob_smf", "bob_smf", PASSWORD)
        browser.publish("boxes", "Twelve boxes", wiki.picture())

    def log_in(self, browser):
        browser.page("index.php")
        browser.submit("index.php?action=login", "passwrd", {"user": forum.NAME, "passwrd": forum.PASSWORD})
        return ["index.php?topic=2.0", "index.php?action=pm"]

    def write(self, browser, word):
        self.log_in(browser)
        return browser.publish(word, word, wiki.picture())[0]


class OpenCart(Application):
    """An addon domain beside public_html, with a second database at 127.0.0.1."""
    user, domain, root, variable = "bob", "shop.example", "shop", "OPENCART"
    public = {"": 200, "desktops": 200, "macbook": 200, "nothing": 404, "php.ini": 403, "catalog/view/theme/default/template/common/home.twig": 403}

    def install(self, server, folder, browser):
        server.add_database("bob", "bob_shop")
        server.run("cd shop; mv .htaccess.txt .htaccess; touch config.php admin/config.php; cd install; php cli_install.php install "
                   f"--db_hostname 127.0.0.1 --db_username bob_shop --db_password '{PASSWORD}' --db_database bob_shop "
                   "--username bob --password secret --email bob@shop.example --http_server http://shop.example/ | grep SUCCESS; rm -r ../install",
                   "bob")
        server.run("mysql bob_shop",
                   text="UPDATE oc_setting SET value = `key` = 'config_seo_url' WHERE `key` IN ('config_seo_url', 'config_currency_auto')")
        server.run("mysql bob_shop", text="UPDATE oc_banner_image SET sort_order = banner_image_id")  # MyISAM and InnoDB order ties differently

    def log_in(self, browser):
        token = re.search(r"user_token=\w+", browser.submit("admin/", "password", {"username": "bob", "password": "secret"}))[0]
        return [f"admin/index.php?{token}&route=catalog/{page}" for page in ("product", "manufacturer")]

    def write(self, browser, word):
        browser.ask(self.log_in(browser)[1] + "/add", f"name={word}&sort_order=0&manufacturer_store[]=0&manufacturer_seo_url[0][1]={word}".encode())
        return word


class Kanboard(Application):
    user, domain, variable = "cy", "tasks.example", "KANBOARD"
    public = {"": 302, "login": 200, "board/1": 302, "data/": 403, "app/common.php": 403}

    def install(self, server, folder, browser):
        server.add_database("cy", "cy_tasks")
        values = {"DB_DRIVER": "mysql", "DB_USERNAME": "cy_tasks", "DB_NAME": "cy_tasks", "DB_PASSWORD": PASSWORD, "ENABLE_URL_REWRITE": True}
        (folder / "config.php").write_text("<?php " + "".join(f"define('{key}', {value!r});" for key, value in values.items()))
        self.write(browser, "boxes")

    def log_in(self, browser):
        browser.submit("login", "password", {"username": "admin", "password": "admin"})
        return ["projects", "board/1"]

    def write(self, browser, word):
        self.log_in(browser)
        browser.submit("project/create", "name", {"name": word})
        return "projects"


APPLICATIONS = [kind() for kind in (WordPress, DokuWiki, Smf, OpenCart, Kanboard) if not kind.variable or kind.variable in os.environ]


def crawl(connect, most):
    return [line for application in APPLICATIONS for line in application.crawl(connect, most)]


def set_up(server, most):
    """Returns the second crawl: the first one fills the applications' caches."""
    for application in APPLICATIONS:
        application.set_up(server)
    crawl(server.connect, most)
    return crawl(server.connect, most)


def differences(old, new):
    return "\n".join(line[:250] for line in difflib.unified_diff(old, new, n=0) if not line.startswith("@@"))
