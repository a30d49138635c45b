"""The client of `bench failover`'s WordPress cases."""

import concurrent.futures
import http.client
import re
import time
from collections.abc import Callable

import nodes
from blog import Blogger

PATIENCE_S = 300
SAVES_AFTER = 3


class Author:
    def __init__(self, cluster: nodes.Cluster) -> None:
        self.cluster = cluster
        self.blog = Blogger(f"http://127.0.0.1:{cluster.port}/", PATIENCE_S)
        self.blog.log_in(nodes.recipe.application.USER, cluster.password())
        self.blog.choose_permalinks()
        self.saved = 0

    def save(self) -> None:
        self.blog.post(title="A draft", content="Twelve boxes.", status="draft")
        self.saved += 1

    def php_node(self) -> str:
        """The site is sticky."""
        self.cluster.send("data1", "wordpress.example", {"wordpress/node.php": b"<?php echo gethostname();"})
        return str(nodes.wait_for("its name", lambda: re.fullmatch(rb"php\d", self.blog.ask("node.php")[1]))[0].decode())

    def waits_during(self, event: Callable[[], object]) -> tuple[float, int]:
        """The longest wait and the number of failed requests. A failed request is repeated, and the wait goes on."""
        saves_wanted = float("inf")

        def repeat() -> tuple[float, int]:
            longest, failed, since = 0.0, 0, time.monotonic()
            while self.saved < saves_wanted:
                try:
                    self.save()
                    longest, since = max(longest, time.monotonic() - since), time.monotonic()
                except (AssertionError, OSError, http.client.HTTPException):
                    failed += 1
                    if time.monotonic() - since > PATIENCE_S:
                        raise
                    time.sleep(0.1)
            return longest, failed

        with concurrent.futures.ThreadPoolExecutor() as pool:
            saving = pool.submit(repeat)
            try:
                event()
            finally:
                saves_wanted = self.saved + SAVES_AFTER
            return saving.result()
