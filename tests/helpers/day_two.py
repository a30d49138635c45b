"""An installed cluster with WordPress and backups, operated by the commands of the manual."""

import os
import time

import pytest

from blog import Blogger
from cloud import BOOT_S, OPERATOR, address_of, run
from hosting import CREATE, SECRET, SITE, Hosting, get
from nodes import recipe, wait_for
from wiki import picture

pytestmark = pytest.mark.skipif(os.geteuid() != 0, reason="only root makes network namespaces")

NUMBERS = {"data1": 11, "data2": 13, "php1": 15, "php2": 17, "web1": 19, "web2": 12}
WEB, REPOSITORY = address_of(NUMBERS["web1"]), f"rest:http://{OPERATOR}:8000/hosting"
TEXT, PICTURE = "Twelve boxes.", picture(200)


class DayTwo(Hosting):
    def create(self, *options):
        """On machines that have booted the disk images."""
        self.servers = {name: self.cloud.rent(number, self.cloud.folder / f"images/{name[:-1]}/disk.raw", memory_mib=512 if "web" in name else 1024)
                        for name, number in NUMBERS.items()}
        self.cloud.use_key("hosting", self.cloud.folder / "key")
        for server in self.servers.values():
            server.host_key(7922)
        print(self.cloud.supervisor(*CREATE, "--yes", *options).stderr)

    def page(self, path):
        return get(WEB, path, site=WEB)

    def log_in(self):
        author = Blogger(f"http://{WEB}/", 600)
        author.log_in(recipe.application.USER, SECRET)
        return author

    def shows_the_post(self):
        wait_for("the post", lambda: TEXT in self.page("/first/")[1] or time.sleep(1), BOOT_S)
        assert self.log_in().ask(self.picture) == (200, PICTURE)

    def put(self, files):
        for name, text in files.items():
            run("install", "-Dm644", "/dev/stdin", self.cloud.folder / "put/wordpress" / name, input=text)
        self.do("fill", SITE, "put", "--replace")
        run("rm", "-r", self.cloud.folder / "put")
