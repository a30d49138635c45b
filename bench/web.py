"""The web node beside plain nginx in the same VM, by HTTPS: ./build.sh bench web

The plain nginx has its files in memory, one fixed certificate, and fastcgi_cache. The two take turns.
"""

import contextlib
import functools
import http.client
import pathlib
import re
import statistics
import time
from collections.abc import Callable, Sequence

from default_cluster import BLOG, connected, get, https_port, new_parser, print_table, running  # it sets the path of the others
from pages import median_and_range

import nodes

SITE = "b.example"  # without page-cache
SECONDS, CLIENTS = 2, 4
STATIC = "x" * 4095 + "\n"
# On the port of SSH, which the demo forwards and no site uses.
NGINX = f"""daemon off;
pid /tmp/pid;
events {{}}
http {{
    sendfile on;
    tcp_nopush on;
    gzip on;
    gzip_comp_level 4;
    access_log /tmp/access.log;
    {" ".join(f"{kind}_temp_path /tmp/{kind};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))}
    fastcgi_cache_path /tmp/pages keys_zone=pages:1m;
    server {{
        listen 22 ssl;
        ssl_certificate /run/https/{SITE}.pem;
        ssl_certificate_key /run/https/{SITE}.pem;
        root /run/plain;
        location = / {{
            fastcgi_pass {nodes.recipe.production.NETWORK}.21:{nodes.recipe.PORT};
            fastcgi_param SCRIPT_FILENAME /srv/{BLOG}/wordpress/index.php;
            fastcgi_param SCRIPT_NAME /index.php;
            {" ".join(f"fastcgi_param {name.upper()} ${name};" for name in ("request_method", "request_uri", "server_protocol", "https"))}
            fastcgi_cache pages;
            fastcgi_cache_key $request_uri;
            fastcgi_cache_valid 200 1h;
        }}
    }}
}}
"""
SERVICE = """start = /usr/sbin/nginx -e stderr -c /run/plain/conf
requires = https
user = www-data
private-tmp = yes
capabilities = net_bind_service
runtime-directory = plain
ready = tcp 127.0.0.1:22
template = conf.in -> /run/plain/conf
template = static.in -> /run/plain/static.bin
"""
REQUESTS = {  # site, path, encoding
    "a popular file of 4 KiB": (SITE, "/static.bin", "identity"),
    "the same, each time at a new address": (SITE, "/static.bin?{}", "identity"),
    "WordPress' cached front page": (BLOG, "/", "identity"),
    "the same with gzip": (BLOG, "/", "gzip"),
}


def start_plain_nginx(cluster: nodes.Cluster) -> None:
    profile = pathlib.Path(nodes.TOP, "profiles/web.profile").read_text(encoding="utf-8")
    settings = re.sub("cron = .*", "page-cache = 1h", cluster.cluster_file()).replace("htaccess = yes\n", "")  # the web node sends the files
    files = {"cluster.conf": settings, "services/plain/plain.service": SERVICE,
             "services/plain/conf.in": NGINX, "services/plain/static.in": STATIC,
             "profiles/web.profile": profile + "services = plain open-22\n",
             "services/open-22.service": "kind = oneshot\nrequires = firewall\ncapabilities = net_admin\n"
                                         "start = /usr/sbin/nft insert rule inet firewall input tcp dport 22 accept\n"}
    for name, text in files.items():
        path = pathlib.Path(cluster.directory, "plain", name)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text, encoding="utf-8")
    cluster.demo("apply", f"{cluster.directory}/plain")
    cluster.wait_home()


def per_second(clients: Sequence[Callable[[], bool]]) -> float:
    def repeat(request: Callable[[], bool]) -> int:
        count = 0
        while time.monotonic() < begun + SECONDS and count < 900:  # nginx closes a connection after 1,000
            assert request()
            count += 1
        return count

    nodes.wait_for("the first response", clients[0])
    begun = time.monotonic()
    return float(sum(nodes.at_once(*(functools.partial(repeat, client) for client in clients))) / (time.monotonic() - begun))


def requests_per_second(cluster: nodes.Cluster, port: int, site: str, path: str, encoding: str) -> float:
    """On open connections. WordPress redirects other names than that of its installation."""
    headers = {"Host": f"127.0.0.1:{cluster.port}" if site == BLOG else site, "Accept-Encoding": encoding}

    def request(connection: http.client.HTTPConnection) -> bool:
        connection.request("GET", path.format(time.monotonic_ns()), headers=headers)
        response = connection.getresponse()
        return bool(response.read()) and response.status == 200

    with contextlib.ExitStack() as stack:
        rate = per_second([functools.partial(request, stack.enter_context(connected(port, site))) for _ in range(CLIENTS)])
    return rate


def connections_per_second(port: int) -> float:
    return per_second([lambda: get(port, SITE, "/static.bin")[0] == 200] * CLIENTS)


def measure(cluster: nodes.Cluster, count: int) -> None:
    ports = cluster.port + nodes.recipe.SSH_ABOVE, https_port(cluster)
    rows: dict[str, list[list[float]]] = {}
    for _ in range(count):
        for name, request in REQUESTS.items():
            rows.setdefault(name, []).append([requests_per_second(cluster, port, *request) for port in ports])
        rows.setdefault("a new TLS connection with one file", []).append([connections_per_second(port) for port in ports])
    print_table(["in a second", "plain nginx", "web node", "ratio"],
                {name: [*(f"{statistics.median(rates):.0f}" for rates in zip(*pairs)), median_and_range([ours / plain for plain, ours in pairs])]
                 for name, pairs in rows.items()})


if __name__ == "__main__":
    parser = new_parser(__doc__)
    parser.add_argument("--count", type=int, default=5, metavar="N", help="rounds (5)")
    options = parser.parse_args()
    with running(options.state) as demo:
        demo.send("data2", SITE, {"static.bin": STATIC.encode()})
        start_plain_nginx(demo)
        time.sleep(60)  # a newer file is not cached
        measure(demo, options.count)
