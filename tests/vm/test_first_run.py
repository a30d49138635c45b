"""The demo as docs/start/demo.md shows it to a buyer: WordPress with the settings of a new site, its mail, a backup and a restore."""

import time

from blog import Blogger
from nodes import BOOT_S, own_machines, recipe, wait_for
from wiki import picture

BLOG = "wordpress.example"


def test_a_post_is_saved_and_a_restore_takes_the_blog_back_to_it(monkeypatch, measured):
    monkeypatch.delenv("DEMO_OUTSIDE")
    with own_machines("first-run", {"DEMO_HOLD": "60s"}) as cluster:
        begun = time.monotonic()
        cluster.up_with("wordpress")
        measured("seconds until WordPress is installed", round(time.monotonic() - begun))
        assert "htaccess = yes" in cluster.cluster_file().partition(f"[site {BLOG}]")[2].partition("[")[0]
        author = Blogger(f"http://127.0.0.1:{cluster.port}/", 600)
        author.log_in(recipe.application.USER, cluster.password())
        author.choose_permalinks()
        first, image = author.publish("first", "Twelve boxes.", picture(200))
        assert "Twelve boxes." in author.page(first) and author.ask(image) == (200, picture(200))
        wait_for("WordPress' own mail", lambda: "New WordPress Site" in cluster.demo("mail").stdout or time.sleep(3), BOOT_S)

        cluster.demo("client", "backup", "now", BLOG, timeout=1200)
        second, later_image = author.publish("second", "A mistake.", picture(100))
        cluster.demo("client", "restore", BLOG, "--yes", timeout=1800)
        wait_for("the restored site", lambda: author.ask(first)[0] == 200 or time.sleep(3), BOOT_S)
        assert "Twelve boxes." in author.page(first) and author.ask(image) == (200, picture(200))
        assert author.ask(second)[0] == author.ask(later_image)[0] == 404
