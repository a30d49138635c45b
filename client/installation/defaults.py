"""Adds the settings of a new cluster (default_settings.py) to a cluster file. Pure."""

import collections

from installation import cluster_file
from installation.default_settings import OF_SITES


def missing(top: str, settings: dict[str, str]) -> str:
    """Lines for the settings that `top` lacks."""
    return "".join(f"{key} = {value}\n" for key, value in settings.items() if value and not cluster_file.values(top, key))


def added_to(text: str) -> str:
    """An older cluster's file with the settings that it lacks. The sites that cannot rest keep running."""
    def user(section: str) -> str:
        return "".join(cluster_file.values(section, "user")).strip("\"'")

    def adapted(section: str) -> str:
        can_rest = user(section) and users[user(section)] == 1 and not cluster_file.values(section, "warm-up")
        if not cluster_file.site_of(section) or can_rest or cluster_file.values(top + section, "idle-stop"):
            return section
        header, _, keys = section.partition("\n")
        return f"{header}\nidle-stop = never\n{keys}"

    top, *sections = cluster_file.sections(text)
    users = collections.Counter(map(user, sections))
    # Sites that share a user would share a port, and `site add` finds a free one anyway. A balancer may give all clients one address.
    lines = missing(top, OF_SITES | {"ports": "", "client-requests": "", "client-connections": "", "login-limit": ""})
    return f"{top.rstrip()}\n{lines}\n" + "".join(map(adapted, sections))
