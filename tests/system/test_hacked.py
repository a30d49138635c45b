"""docs/troubleshoot/hacked.md on a cluster of processes. NFS, nginx and the firewall are left to tests/vm/test_day_two.py."""

from backup_cluster import pytestmark  # noqa: F401
from operated import operated
from process_cluster import OUTSIDE
from runbook import SITE, Runbook


def test_the_commands_of_the_page_clean_a_hacked_site(image_programs: None) -> None:
    with operated(f"[site {SITE}]\naddress = nfs\nuser = 1001\nworkers = 2\ndatabase = yes\nhtaccess = yes\n") as hosting:
        Runbook(hosting.home, hosting.type, lambda path: hosting.get(SITE, path), OUTSIDE, left_out=("outgoing", "block")).follow()
