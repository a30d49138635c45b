"""Somebody who writes in WordPress as its editor does: by the REST API, with the cookies of the login page."""

import json
import re

from browser import Browser


class Blogger(Browser):
    LOGGED_IN = b"Log Out"

    def log_in(self, name, password):
        shown = self.submit("wp-login.php", "pwd", {"log": name, "pwd": password, "redirect_to": self.top + "wp-admin/post-new.php"})
        self.nonce = re.search(r'createNonceMiddleware\( "(\w+)"', shown)[1]

    def choose_permalinks(self):
        wish = {"selection": "/%postname%/", "permalink_structure": "/%postname%/"}
        self.submit("wp-admin/options-permalink.php", "permalink_structure", wish)

    def _make(self, what, data, kind, **headers):
        status, body = self.ask(f"wp-json/wp/v2/{what}", data, kind, {"X-WP-Nonce": self.nonce, **headers})
        assert status == 201, (what, status, body)
        return json.loads(body)

    def post(self, **fields):
        return self._make("posts", json.dumps({"status": "publish", **fields}).encode(), "application/json")

    def publish(self, title, text, picture):
        """The addresses of the post and of its picture."""
        media = self._make("media", picture, "image/png", **{"Content-Disposition": f'attachment; filename="{title}.png"'})
        assert self.ask(media["media_details"]["sizes"]["thumbnail"]["source_url"])[0] == 200
        link = self.post(title=title, content=f'<p>{text}</p><img src="{media["source_url"]}">')["link"]
        assert link == f"{self.top}{title}/"
        return link, media["source_url"]
