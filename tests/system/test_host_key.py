"""The SSH host key: made once by OpenSSH's ssh-keygen, in the shipped sandbox of share-dirs."""

from https_site import of
from sandboxed_site import NOTHING, Site, pytestmark  # noqa: F401

KEY = "/srv/.ssh/host-key"


def data_node(files=None):
    # A sanitized program looks for leaks by ptrace(2), which the sandbox forbids.
    shipped = of("share-files", "share-dirs").replace("/data", "/srv") + "environment = ASAN_OPTIONS=detect_leaks=0\n"
    services = {"share-dirs": shipped, "ocfs2": NOTHING, "share-files": NOTHING}
    return Site(services, "log share-dirs", files)


def test_a_new_disk_gets_a_key_that_only_sshd_may_read():
    with data_node() as node:
        node.wait_state("share-dirs", "ready")
        public = node.in_network("ssh-keygen", "-y", "-f", KEY)
        assert public.stdout.startswith("ssh-ed25519 "), public.stderr + node.ctl("log", "share-dirs").stdout
        assert node.in_network("stat", "-c", "%a %u %g", KEY).stdout == "400 806 806\n"
        assert node.in_network("ls", "-A", "/srv/.ssh").stdout == "host-key\n"


def test_an_existing_key_is_kept():
    with data_node({KEY[1:]: "the key that clients know"}) as node:
        node.wait_state("share-dirs", "ready")
        assert node.in_network("cat", KEY).stdout == "the key that clients know"


def test_a_key_that_a_power_cut_has_interrupted_is_not_used():
    with data_node({"srv/.ssh/.a1B2c3/key": "-----BEGIN OPENSSH"}) as node:
        node.wait_state("share-dirs", "ready")
        assert node.in_network("ssh-keygen", "-y", "-f", KEY).stdout.startswith("ssh-ed25519 ")
