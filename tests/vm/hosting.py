"""A cluster of `cluster create`, with a site that notes each request in a file and in its database."""

import concurrent.futures
import contextlib
import http.client
import itertools
import json
import socket
import threading
import time

from cloud import BOOT_S
from nodes import wait_for

CREATE = ("cluster", "create", "hosting.conf", "--images", "images")
ETH_P_ALL, ETH_P_IP = 3, 0x0800
SITE, SECRET = "example.org", "only-inside-the-tunnel"
NOTES_PER_PAGE = 50  # a slow machine collects more notes, and could not read all of them within one timeout
PAGES = {
    "index.php": f"""<?php
        $db = new mysqli(getenv('DB_HOST'), getenv('DB_USER'), getenv('DB_PASSWORD'), getenv('DB_NAME'));
        if ($n = (int)($_GET['n'] ?? 0)) {{
            $db->query("REPLACE INTO notes VALUES ($n, '{SECRET}')");
            $file = fopen("note-$n", 'w');
            if (!fwrite($file, '{SECRET}') || !fsync($file)) http_response_code(500);
        }} else {{
            $db->query('CREATE TABLE IF NOT EXISTS notes (n INT PRIMARY KEY, note TEXT)');
            foreach ($db->query('SELECT * FROM notes WHERE n >= ' . (int)($_GET['from'] ?? 0) . ' ORDER BY n LIMIT {NOTES_PER_PAGE}') as $row)
                if (@file_get_contents("note-$row[n]") === $row['note']) echo "$row[n] ";
        }}""",
    "client.php": "<?php echo $_SERVER['REMOTE_ADDR'], ' ', $_SERVER['SERVER_ADDR'];",
    "reach.php": "<?php echo @fsockopen($_GET['host'], (int)$_GET['port'], $code, $text, 20) ? 'open' : 'closed';",
}


def get(address, path, port=80, timeout=120, site=SITE):
    with contextlib.closing(http.client.HTTPConnection(address, port, timeout=timeout)) as connection:
        try:
            connection.request("GET", path, headers={"Host": site})
            response = connection.getresponse()
            return response.status, response.read().decode()
        except (OSError, http.client.HTTPException) as error:
            return 0, repr(error)


def packets_during(action, interface=None):
    """IP packets, on one interface or on all. The nodes gossip, so the next one always comes."""
    with socket.socket(socket.AF_PACKET, socket.SOCK_DGRAM, socket.htons(ETH_P_ALL)) as capture, concurrent.futures.ThreadPoolExecutor() as pool:
        future = pool.submit(action)
        while not future.done():
            packet, (name, protocol, *_) = capture.recvfrom(1 << 16)
            if protocol == ETH_P_IP and interface in (None, name):
                yield packet
        future.result()


class Hosting:
    """A subclass has page(PATH)."""

    def __init__(self, cloud):
        self.cloud, self.acknowledged, self.numbers = cloud, set(), itertools.count(1)

    def do(self, *words, **options):
        return self.cloud.supervisor("-H", "hosting", *words, **options)

    def facts(self, name):
        return json.loads(self.do("--node", name, "machine", "--json").stdout)

    def wait_whole(self):
        """It may lack backups, messages and a mail relay."""
        def is_whole():
            problems = json.loads(self.do("status", "--json", code=None).stdout or "{}").get("problems")
            return problems is not None and all(" = none`" in problem["text"] for problem in problems)
        wait_for("a healthy cluster", lambda: is_whole() or time.sleep(10), BOOT_S)

    def fill(self):
        (self.cloud.folder / "site").mkdir(exist_ok=True)
        for name, text in PAGES.items():
            (self.cloud.folder / "site" / name).write_text(text)
        self.do("fill", SITE, "site")
        wait_for("the site's database", lambda: self.page("/") == (200, "") or time.sleep(1), BOOT_S)
        self.serves_and_has_lost_nothing()

    def write(self):
        number = next(self.numbers)
        status, body = self.page(f"/?n={number}")
        if status == 200:
            self.acknowledged.add(number)
        return status, body

    def serves_and_has_lost_nothing(self):
        wait_for("a page that writes", lambda: self.write()[0] == 200 or time.sleep(1), BOOT_S)
        unseen = set(self.acknowledged)
        while unseen:
            first = min(unseen)
            status, body = self.page(f"/?from={first}")
            assert status == 200 and str(first) in body.split(), (first, status, body)
            unseen -= set(map(int, body.split()))

    @contextlib.contextmanager
    def load(self):
        over, responses = threading.Event(), []

        def client():
            while not over.wait(2):
                responses.append((*self.write(), time.strftime("%T")))

        thread = threading.Thread(target=client)
        thread.start()
        try:
            yield responses
        finally:
            over.set()
            thread.join()

    @contextlib.contextmanager
    def no_request_fails(self):
        with self.load() as responses:
            yield
        print(f"{len(responses)} requests")
        assert responses and not (failed := [response for response in responses if response[0] != 200]), responses and failed
        self.serves_and_has_lost_nothing()
