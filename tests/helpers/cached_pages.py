"""A page for the page cache, and what the cache did with it."""

from supervised import wait_for

WEB2 = "[node web2]\nrole = web\naddress = 127.0.0.5/8\nkey = none\n"
PAGE = """<?php usleep($_GET['us'] ?? 0);
foreach ($_GET['h'] ?? [] as $line) header($line, false);
http_response_code((int)(@file_get_contents('status.txt') ?: $_GET['status'] ?? 200));
echo json_encode([bin2hex(random_bytes(8)), $_SERVER['REQUEST_SCHEME'], $_SERVER['REQUEST_URI'], getallheaders()]),
    str_repeat(' ', $_GET['pad'] ?? 300);
"""


def result(node, path, **how):
    return node.ask(path, **how).getheader("X-Page-Cache")


def cached(node, path, **how):
    wait_for("a hit", lambda: result(node, path, **how) == "hit")
    return node.ask(path, **how)
