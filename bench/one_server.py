"""nginx, php-fpm and MariaDB in one VM with a local disk. A part of `bench density`.

Each site has a pool and a user, as a control panel sets them up. Idle workers end, and all pools share one opcode cache.
"""

import contextlib
import http.client
import pathlib
import re

from pages import DISK, LOADER, LOCAL_DATABASE, OPT, PHP, Local  # it sets the path of the others

import application

MEMORY_MIB = 6656  # as the cluster
NGINX = f"""daemon off;
user root;
pid /run/nginx.pid;
events {{}}
http {{
    access_log {DISK}/access.log;
    {" ".join(f"{kind}_temp_path /tmp/{kind};" for kind in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))}
    server {{
        listen 8080;
        if ($request_method = HEAD) {{ return 200; }}
        location / {{
            fastcgi_pass unix:/run/$host;
            fastcgi_read_timeout 10m;
            fastcgi_param SCRIPT_FILENAME {DISK}/site/$host/index.php;
            fastcgi_param SCRIPT_NAME /index.php;
            fastcgi_param HTTPS on;
            {" ".join(f"fastcgi_param {name.upper()} ${name};" for name in ("request_method", "request_uri", "server_protocol", "remote_addr"))}
        }}
    }}
}}
"""
POOL = ("[{site}]\nuser = {user}\ngroup = {user}\nlisten = /run/{site}\npm = ondemand\npm.max_children = 8\n"
        "env[DB_HOST] = 127.0.0.1\nenv[DB_NAME] = {database}\nenv[DB_USER] = site\nenv[DB_PASSWORD] = any\n")
FILES = {
    "nginx.conf": NGINX,
    "services/local-php.service": f"start = /usr/sbin/php-fpm{PHP} -FOy /etc/supervisor/fpm.conf -c /etc/php/{PHP}/cgi -d pcre.jit=0"
                                  " -d max_execution_time=0 -d opcache.memory_consumption=4000 -d opcache.max_accelerated_files=100000"
                                  f" -d opcache.interned_strings_buffer=64\nenvironment = PHP_INI_SCAN_DIR=/etc/php/{PHP}/cgi/conf.d\n"
                                  "requires = cachefiles\ncapabilities = all\n",
    "services/local-web.service": f"start = {LOADER} {OPT}/usr/sbin/nginx -e stderr -c /etc/supervisor/nginx.conf\n"
                                  "requires = network local-php\nready = tcp 127.0.0.1:8080\n",
    "services/local-database.service": LOCAL_DATABASE.replace(f"{DISK}/database", f"{DISK}/site/.database"),
}


def used_mib(meminfo: str) -> float:
    kib = dict(re.findall(r"(\w+):\s+(\d+)", meminfo))
    return (int(kib["MemTotal"]) - int(kib["MemAvailable"])) / 1024


class Server(Local):
    def __init__(self, directory: str, php_image: str, sites: list[str], files: dict[str, bytes]) -> None:
        """`files`: a folder for each site, and MariaDB's in .database."""
        for name, content in files.items():
            path = pathlib.Path(directory, "sites", name)
            path.parent.mkdir(parents=True, exist_ok=True)
            path.write_bytes(content)
        super().__init__(directory, php_image, application.Share("sites", f"{directory}/sites", ("database = yes",)))
        pools = (POOL.format(site=site, user=user, database=site.replace(".", "_")) for user, site in enumerate(sites, 2000))
        self.other_files = FILES | {"fpm.conf": "[global]\nerror_log = /dev/null\n" + "".join(pools)}

    def size_mib(self) -> int:
        return MEMORY_MIB

    def memory(self) -> dict[str, float]:
        return {"server": used_mib(self.read("/proc/meminfo"))}

    def front_page(self, site: str) -> bytes:
        with contextlib.closing(http.client.HTTPConnection("127.0.0.1", self.port, timeout=600)) as connection:
            connection.request("GET", "/", headers={"Host": site})
            return connection.getresponse().read()
