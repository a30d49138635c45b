"""Somebody who installs the SMF forum (2.1) and writes in it, through its own pages."""

import html
import re
import time

from browser import Browser

NAME, PASSWORD = "writer", "a long secret"


class Member(Browser):
    LOGGED_IN = b"action=logout"

    def install(self, host, name, user, password):
        """With what `supervisor database access` tells. It leaves him logged in."""
        shown = self.page("install.php")
        for wanted, fields in (
                (None, {}),
                ("db_server", {"db_type": "mysql", "db_server": host, "db_name": name, "db_user": user, "db_passwd": password}),
                ("mbname", {"reg_mode": "0", "stats": ""}),
                ("pop_done", {}),
                ("password1", {"username": NAME, "password1": PASSWORD, "password2": PASSWORD, "password3": password,
                               "email": "writer@example.org", "server_email": "forum@example.org"})):
            shown = self.send("install.php", shown, wanted, {**fields, "contbutt": "Continue"})
        assert "installation process is complete" in shown, shown
        self.ask("install.php?delete=1")

    def publish(self, title, text, picture):
        """The addresses of the topic and of its picture."""
        time.sleep(3)  # the forum refuses who writes sooner after his last topic
        shown = self.submit("index.php?action=post;board=1.0", "subject", {"subject": title, "message": text, "goback": "1"},
                            {"attachment[]": (f"{title}.png", picture)})
        found = re.search(r'<link rel="canonical" href="([^"]+topic=[^"]+)"', shown), re.search(r'href="([^"]+action=dlattach[^"]+)"', shown)
        assert all(found), shown
        return tuple(html.unescape(address[1]) for address in found)
