"""Adds the settings of a new cluster (default_settings.py) to a cluster file."""

import collections

from connection import document
from installation.default_settings import OF_SITES


def missing(text: str, settings: dict[str, str]) -> str:
    """Lines for the settings that the top of `text` lacks."""
    return "".join(f"{key} = {value}\n" for key, value in settings.items() if value and not document.top(text).values(key))


def added_to(text: str) -> str:
    """An older cluster's file with the settings that it lacks. The sites that cannot rest keep running."""
    def must_run(site: document.Section) -> bool:
        can_rest = site.word("user") and users[site.word("user")] == 1 and not site.values("warm-up")
        return not (can_rest or site.values("idle-stop") or file.top.values("idle-stop"))

    file = document.read(text)
    users = collections.Counter(site.word("user") for site in file.of_kind("site"))
    # Sites that share a user would share a port, and `site add` finds a free one anyway. A balancer may give all clients one address.
    lines = missing(text, OF_SITES | {"ports": "", "client-requests": "", "client-connections": "", "login-limit": ""})
    return file.edit([file.top.add(lines), *(site.add("idle-stop = never\n") for site in file.of_kind("site") if must_run(site))])
