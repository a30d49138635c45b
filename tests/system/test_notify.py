"""What chat services get of a message. They are mocks on loopback."""

import http.server
import json
import os
import subprocess
import threading

from supervised import BINARY

GOOGLE, TEAMS, OTHER = "/v1/spaces/AAAA/messages?key=k&token=t", "/workflows/1/triggers/manual/paths/invoke?sig=s", "/hook"


def test_each_chat_gets_the_form_that_it_shows(tmp_path):
    """Google Chat refused our fields. Teams accepted them, and showed nothing."""
    posts = {}

    class Chat(http.server.BaseHTTPRequestHandler):
        def do_POST(self):
            posts[self.path] = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
            self.send_error(202)

    keys = dict(line.split(" = ") for line in subprocess.check_output([BINARY, "keygen"], text=True).splitlines() if " = " in line)
    with http.server.HTTPServer(("127.0.0.1", 0), Chat) as server:
        urls = " ".join(f"http://127.0.0.1:{server.server_port}{path}" for path in (GOOGLE, TEAMS, OTHER))
        (tmp_path / "node.conf").write_text(f"name = n\nsecret-key = {keys['secret-key']}\n")
        (tmp_path / "node.conf").chmod(0o600)
        (tmp_path / "cluster.conf").write_text(f"cluster = c\nvoters = n\nnotify = {urls}\n"
                                               f"[node n]\nrole = data\ndisk = /dev/none\naddress = 127.0.0.1/8\nkey = {keys['key']}\n")
        threading.Thread(target=server.serve_forever, daemon=True).start()
        done = subprocess.run([BINARY, "notify", "test"], env={**os.environ, "SUPERVISOR_CONFIG": tmp_path, "no_proxy": "*"}, check=False)
        server.shutdown()
    text = "[c] PROBLEM: this is a test"
    assert done.returncode == 0 and posts[GOOGLE] == {"text": text}
    card, = posts[TEAMS].pop("attachments")
    assert (card["content"]["type"], card["content"]["body"][0]["text"]) == ("AdaptiveCard", text)
    assert posts[TEAMS] == posts[OTHER] | {"type": "message"}
    assert set(posts[OTHER]) == {"text", "content", "cluster", "node", "problems"}
