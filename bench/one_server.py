"""The cluster beside nginx, php-fpm and MariaDB in one VM with a local disk. A part of `bench sites`.

The two are reached through different virtual networks. So the same nginx also runs in the cluster's web node, beside ours.
"""

import dataclasses
import io
import os
import pathlib
import re
import secrets
import shutil
import statistics
import subprocess
import tarfile
import time
import urllib.request
from collections.abc import Callable

from pages import CACHE, DISK, LOADER, LOCAL_PHP, OPT, PHP, WORKERS, Local, median_and_range  # it sets the path of the others

import application
import nodes
from baking import debs, tools

SITE = "wordpress.example"
ROUNDS = 3
FILL_FILES = 500
STATIC = "x" * 4095 + "\n"
NGINX = f"""daemon off;
user root;
pid /run/nginx.pid;
events {{}}
http {{
    sendfile on;
    tcp_nopush on;
    gzip on;
    gzip_comp_level 4;
    access_log {DISK}/access.log;
    {" ".join(f"{kind}_temp_path /tmp/{kind};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))}
    fastcgi_cache_path /tmp/pages keys_zone=pages:1m;
    server {{
        listen 8080;
        root {DISK}/site/wordpress;
        index index.php;
        location ~ \\.php$ {{
            fastcgi_pass 127.0.0.1:9000;
            fastcgi_read_timeout 10m;
            fastcgi_param SCRIPT_FILENAME $request_filename;
            fastcgi_param SCRIPT_NAME $uri;
            {" ".join(f"fastcgi_param {name.upper()} ${name};" for name in (
                "query_string", "request_method", "content_type", "content_length", "request_uri", "server_protocol", "remote_addr"))}
            fastcgi_cache pages;
            fastcgi_cache_key $request_method$http_host$request_uri;
            fastcgi_cache_valid 200 5m;
            fastcgi_cache_bypass $http_cookie;
            fastcgi_no_cache $http_cookie;
        }}
    }}
}}
"""
FILES = {
    "nginx.conf": NGINX,
    "fpm.conf": "[global]\nerror_log = /dev/null\n[site]\nuser = 0\ngroup = 0\nlisten = 127.0.0.1:9000\nclear_env = no\n"
                f"pm = static\npm.max_children = {WORKERS}\n",
    "services/local-php.service": f"start = /usr/sbin/php-fpm{PHP} -FORy /etc/supervisor/fpm.conf -c /etc/php/{PHP}/cgi -d pcre.jit=0"
                                  f" -d max_execution_time=0\nenvironment = PHP_INI_SCAN_DIR=/etc/php/{PHP}/cgi/conf.d\n"
                                  + LOCAL_PHP.partition("\n")[2],
    "services/local-web.service": f"start = {LOADER} {OPT}/usr/sbin/nginx -e stderr -c /etc/supervisor/nginx.conf\n"
                                  "requires = network local-php\nready = tcp 127.0.0.1:8080\n",
}
# As an update of a plugin writes, and deletes.
FILES_PAGE = f"""<?php
if ($_GET['do'] == 'write') {{ mkdir('new'); for ($i = 0; $i < 50; $i++) file_put_contents("new/$i", str_repeat('x', 6000)) or exit; }}
if ($_GET['do'] == 'delete') {{ for ($i = 0; $i < 50; $i++) unlink("new/$i") or exit; rmdir('new'); }}
if ($_GET['do'] == 'tar') {{
    mkdir($to = uniqid());
    proc_close(proc_open(explode(' ', "{LOADER} {OPT}/usr/bin/tar -xf ../files.tar -C $to"), [], $pipes)) and exit;
}}
echo 'done';
"""
SITE_FILES = {"wordpress/files.php": FILES_PAGE.encode(), "wordpress/static.bin": STATIC.encode()}
REQUESTS = {  # path, header, connections
    "front page, no cache": ("/", "Cookie: cart=1", 2),
    "front page, cached": ("/", "Accept-Encoding: identity", 16),
    "front page, cached, gzip": ("/", "Accept-Encoding: gzip", 16),
    "static file": ("/static.bin", "Accept: */*", 16),
    "static file, client with a cookie": ("/static.bin", "Cookie: cart=1", 16),
}


def small_files(folder: str) -> dict[str, bytes]:
    return {f"{folder}/{number // 20}/{number}.php": b"x" * 6000 for number in range(FILL_FILES)}


def make_server(directory: str, php_image: str) -> Local:
    share = application.share_of(application.place("wordpress"), nodes.BUILD, print)
    assert share.installer
    folder = shutil.copytree(share.folder, os.path.join(directory, "wordpress"), symlinks=True)
    for name, content in SITE_FILES.items():
        pathlib.Path(folder, name).write_bytes(content)
    with tarfile.open(f"{folder}/files.tar", "w") as archive:
        for name, content in small_files(".").items():
            info = tarfile.TarInfo(name)
            info.size = len(content)
            archive.addfile(info, io.BytesIO(content))
    server = Local(directory, php_image, dataclasses.replace(share, folder=folder))
    server.other_files = FILES
    try:
        server.begin()
        application.install(share.installer, server.port, f"127.0.0.1:{server.port}", secrets.token_urlsafe(9))
    except BaseException:
        print(server.said())
        server.kill()
        raise
    return server


def start_in_web_node(cluster: nodes.Cluster) -> int:
    """On the port of SSH, which the demo forwards and no site uses. Returns that port of the host."""
    php_port = re.findall(r"(?m)^port = (\d+)", cluster.cluster_file())[0]
    conf = NGINX
    for old, new in (("listen 8080", "listen 22"), (f"{DISK}/site/wordpress", "/run/plain"), (DISK, "/tmp"), ("/run/nginx.pid", "/tmp/pid"),
                     ("index index.php", "index /index.php"), ("127.0.0.1:9000", f"{nodes.NODES['php1']}:{php_port}"), ("user root;", ""),
                     ("$request_filename", f"/srv/{SITE}/wordpress$uri; fastcgi_param HTTP_HOST 127.0.0.1:{cluster.port}")):
        conf = conf.replace(old, new)
    files = {"cluster.conf": cluster.cluster_file(), "services/plain/conf.in": conf, "services/plain/static.in": STATIC,
             "profiles/web.profile": pathlib.Path(nodes.TOP, "profiles/web.profile").read_text(encoding="utf-8") + "services = plain\n",
             "services/plain/plain.service": "start = /usr/sbin/nginx -e stderr -c /run/plain/conf\nuser = www-data\nprivate-tmp = yes\n"
                                             "capabilities = net_bind_service\nruntime-directory = plain\nready = tcp 127.0.0.1:22\n"
                                             "template = conf.in -> /run/plain/conf\ntemplate = static.in -> /run/plain/static.bin\n"}
    for name, text in files.items():
        path = pathlib.Path(cluster.directory, "plain", name)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text, encoding="utf-8")
    cluster.demo("apply", os.path.join(cluster.directory, "plain"))
    nodes.wait_for("the other nginx", lambda: cluster.service("web1", "plain")["state"] == "ready")
    return int(cluster.port + nodes.recipe.SSH_ABOVE)


def fetch(port: int, path: str, header: str) -> bytes:
    name, _, value = header.partition(": ")
    with urllib.request.urlopen(urllib.request.Request(f"http://127.0.0.1:{port}{path}", headers={name: value}), timeout=300) as response:
        return bytes(response.read())


def per_second(count: int, work: Callable[[], object]) -> float:
    begun = time.monotonic()
    work()
    return count / (time.monotonic() - begun)


def requests_per_second(wrk: str, port: int, path: str, header: str, connections: int) -> float:
    fetch(port, path, header)
    if connections <= WORKERS:  # too slow to be counted in a few seconds
        return per_second(2 * connections, lambda: nodes.at_once(*[lambda: [fetch(port, path, header) for _ in range(2)]] * connections))
    text = subprocess.run([wrk, "-t1", f"-c{connections}", "-d4s", "--timeout=30s", "-H", header, f"http://127.0.0.1:{port}{path}"],
                          check=True, capture_output=True, text=True).stdout
    if "Non-2xx" in text:
        raise SystemExit(text)
    return float(re.findall(r"Requests/sec:\s+(\S+)", text)[0])


def run_files_page(port: int, what: str) -> None:
    if (found := fetch(port, f"/files.php?do={what}", "Cookie: cart=1")) != b"done":
        raise SystemExit(f"files.php?do={what}: {found!r}")


def compare(cluster: nodes.Cluster) -> None:
    wrk = tools.Tools(CACHE, debs.Debs(CACHE, "bench-wrk", ["wrk"])).path("/usr/bin/wrk")
    cluster.send("data1", SITE, SITE_FILES)
    in_web_node = start_in_web_node(cluster)
    server = make_server(cluster.directory, cluster.image("php"))
    ports = server.port, cluster.port
    rows: dict[str, list[list[float]]] = {}
    try:
        for _ in range(ROUNDS):
            for name, request in REQUESTS.items():
                theirs, ours = (requests_per_second(wrk, port, *request) for port in ports)
                rows.setdefault(name, []).append([theirs, ours])
                if "no cache" not in name:
                    rows.setdefault("the same VM: " + name, []).append([requests_per_second(wrk, in_web_node, *request), ours])
            for what in ("write", "delete"):
                rows.setdefault(f"files: {what} by PHP", []).append([per_second(50, lambda: run_files_page(port, what)) for port in ports])
            rows.setdefault("files: tar, `fill`", []).append([
                per_second(FILL_FILES, lambda: run_files_page(server.port, "tar")),
                per_second(FILL_FILES, lambda: cluster.send("data1", SITE, small_files(secrets.token_hex(4))))])
    finally:
        server.kill()
    print("\n| in a second | nginx alone | cluster | ratio (range) |\n|---|---|---|---|")
    for name, pairs in rows.items():
        medians = " | ".join(f"{statistics.median(values):.1f}" for values in zip(*pairs))
        print(f"| {name} | {medians} | {median_and_range([ours / theirs for theirs, ours in pairs])} |", flush=True)
    plain = pathlib.Path(cluster.directory, "plain")
    shutil.copy(os.path.join(nodes.TOP, "profiles/web.profile"), plain / "profiles")
    (plain / "cluster.conf").touch()  # `apply` refuses one that is older than the settings
    cluster.demo("apply", str(plain))
