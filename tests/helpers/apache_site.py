"""Files and requests of a site with `htaccess = yes`."""

import base64
import hashlib
import itertools

YES = "htaccess = yes\n"
SCRIPT = "<?php echo 'r', 'an';"
PASSWORDS = "ann:{SHA}" + base64.b64encode(hashlib.sha1(b"secret").digest()).decode() + "\n"
numbers = itertools.count()


def put(node, path, content, host="a.example"):
    file = node.path(host) / path.lstrip("/")
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_bytes(content.encode() if isinstance(content, str) else content)


def folder(node, rules, files=(), host="a.example"):
    """The path of a new one."""
    path = f"/f{next(numbers)}"
    for name, content in {".htaccess": rules, "a.txt": "text", "a.php": SCRIPT, **dict(files)}.items():
        put(node, f"{path}/{name}", content, host)
    return path


def get(node, path, host="a.example", **how):
    response = node.ask(path, host, **how)
    return response.body.decode() if response.status == 200 else response.status
