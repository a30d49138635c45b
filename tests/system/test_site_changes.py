"""One site's change restarts nothing of another site, and cuts none of its long requests."""

import concurrent.futures
import contextlib
import http.client
import time
from typing import Any

import pytest

from process_cluster import ProcessCluster, pytestmark  # noqa: F401
from supervised import wait_for
from unpacked import PHP_VERSIONS

SHOP, OTHER = "shop.example", "other.example"
SITES = f"[site {SHOP}]\naddress = nfs\nuser = 1001\nworkers = 3\ndatabase = yes\ncron = 0 0 1 1 * php a.php\n"
OF_NEW_CLUSTERS = "ports = by-user\nunknown-hosts = refuse\nclient-requests = 100\nclient-connections = 400\nlogin-limit = 60/10m\n"
CONNECT = "<?php $db = new mysqli(getenv('DB_HOST'), getenv('DB_USER'), getenv('DB_PASSWORD'), getenv('DB_NAME'));"
SLOW_PAGE = CONNECT + """
$db->query('SET @order = 42'); touch('begun');
while (!file_exists('go')) { usleep(500000); $db->query('DO 1'); }
echo $db->query('SELECT @order')->fetch_column();"""
LARGE_BYTES = 30 << 20
CHANGES = [["add", OTHER, "workers=2", "database=yes"],
           ["set", OTHER, "memory=64M", "upload=300M", "names=more.example", "closed=/private", "cron=0 0 1 1 * php a.php"],
           ["set", OTHER, "password=/admin /.htpasswd", "rate-limit=/login 5/1m", "block=192.0.2.0/24", "databases=other_a"],
           ["set", OTHER, "page-cache=1m", "htaccess=yes"],
           ["set", OTHER, f"php-version={PHP_VERSIONS[0]}"], ["set", OTHER, "user=2002"], ["rename", OTHER, "new.example"], ["remove", OTHER]]
# It has the list of sites in its arguments, and no site's request passes it.
MAY_RESTART = {"database-tend@db"}


class Hosting(ProcessCluster):
    ROLES, LEASES = {"data1": "data", "php1": "php", "web1": "web"}, {"db": ("data", "data1"), "nfs": ("data", "data1")}

    def services(self, node: Any) -> dict[str, str]:
        more = {"data": "share-files", "php": "apache@%{shares.htaccess} command@%{shares} cron@%{shares.cron} turn-away", "web": "log"}[node.role]
        return dict(super().services(node)) | {"more": f"kind = group\nwants = {more}\n"}

    def processes(self) -> dict[tuple[str, str], tuple[int, int]]:
        return {(name, service["name"]): (service["pid"], service["starts"]) for name in self.nodes
                for service in self.ask(name, "status")["services"] if service["pid"] and service["name"] not in MAY_RESTART}

    def begin(self, method: str, path: str, **headers: str) -> http.client.HTTPConnection:
        connection = http.client.HTTPConnection(self.address("web1"), timeout=900)
        connection.request(method, path, headers={"Host": SHOP, **headers})
        return connection

    def settle(self) -> None:
        self.wait_ready()
        time.sleep(3)  # for the web server's graceful restart


@pytest.mark.parametrize("options", [OF_NEW_CLUSTERS, "front-proxy = yes\n", ""], ids=["new", "nginx", "lighttpd"])
def test_long_requests_outlast_the_changes_of_a_neighbour(image_programs, options):
    with Hosting(f"database = db\n{options}", SITES) as h, contextlib.ExitStack() as stack:
        h.start(*h.nodes)
        h.wait_ready()
        h.add_database_address()
        h.put(SHOP, {"slow.php": SLOW_PAGE, "large": "x" * LARGE_BYTES, "index.php": CONNECT + "echo strlen(file_get_contents('php://input'));"})
        wait_for("the shop", lambda: h.get(SHOP) == (200, "0"))
        page = h.begin("GET", "/slow.php")
        wait_for("its page", (h.data / SHOP / "begun").exists)
        download, upload = h.begin("GET", "/large").getresponse(), h.begin("POST", "/", **{"Content-Length": "100000"})
        before, sent, received, restarted = h.processes(), 0, 0, {}
        pool = stack.enter_context(concurrent.futures.ThreadPoolExecutor(1))
        for words in CHANGES:
            if not options:  # `page-cache` would start nginx
                words = [word for word in words if not word.startswith(("page-cache", "block"))]
            change = pool.submit(lambda: (h.do("data1", "site", *words, "--yes"), h.settle()))
            while concurrent.futures.wait([change], 1).not_done:  # a silent client would be dropped
                upload.send(b"x" * 100)
                sent, received = sent + 100, received + len(download.read(20000))
            change.result()
            now = h.processes()
            restarted |= {key: words for key in before if now.get(key) != before[key] and key not in restarted}
        assert restarted == {}
        (h.data / SHOP / "go").touch()
        upload.send(b"x" * (100000 - sent))
        assert (page.getresponse().read(), upload.getresponse().read()) == (b"42", b"100000")
        assert received + len(download.read()) == LARGE_BYTES
