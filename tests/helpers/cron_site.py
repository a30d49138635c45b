"""A site with scheduled tasks."""

import json
import time

from https_site import of
from sandboxed_site import NOTHING, Site
from unpacked import PHP_VERSION

CLI = f"/usr/bin/php{PHP_VERSION}"
TASK = """<?php
$line = json_encode(['args' => array_slice($argv, 1), 'user' => posix_geteuid(), 'in' => getcwd(), 'sapi' => PHP_SAPI,
    'site' => $_SERVER['HTTP_HOST'], 'memory' => ini_get('memory_limit'),
    'other' => @scandir('/srv/a.example'), 'secret' => @file_get_contents('/run/supervisor/secret')]);
file_put_contents('done', $line . "\\n", FILE_APPEND);
echo "done with $argv[1]\\n";
exit((int) $argv[2]);
"""
TASKS = f"""cron = * * * * * php task.php often 0
cron = @hourly {CLI} task.php 'once an hour' 3
cron = * * * * * /bin/sh -c 'id -u > by-shell'
"""
SHARE = "srv/b.example"


class Tasks(Site):
    def __init__(self, tasks=TASKS):
        if tasks == TASKS and time.time() % 60 > 30:
            time.sleep(61 - time.time() % 60)  # so that no minute ends meanwhile, in which all would be due again
        # The supervisor's own directory lies in /tmp here, where the service is to tell how it is.
        service = of("tasks", "cron@").replace("private-tmp = yes\n", "").replace("writable = ", "writable = /tmp ")
        services = {"cron@": service, "network": NOTHING}
        super().__init__(services, "log cron@%{shares.cron}", {f"{SHARE}/task.php": TASK}, more=tasks)

    def __enter__(self):
        super().__enter__()
        self.wait_state("cron@b.example", "ready")
        self.in_network("chown", "-R", "1002", f"/{SHARE}")
        return self

    def put_back(self, ago):
        """As if another node had run the tasks until then, and died."""
        self.ctl("stop", "cron@b.example")
        self.in_network("tee", f"/{SHARE}/.cron", input=f"{int(time.time()) - ago}\n")

    def done(self):
        return [json.loads(line) for line in self.in_network("cat", f"/{SHARE}/done").stdout.splitlines()]

    def log(self):
        return self.ctl("log", "cron@b.example").stdout
