"""Four lines of PHP made both data nodes read-only: NFS passes copy_file_range on to the server, which made a damaged reflink.

Sites now get only the file operations that applications need. The real programs must fall back from the others.
"""

import errno
import os

import pytest

from shell_site import site, ssh, top  # noqa: F401
from site_owners import pytestmark  # noqa: F401

CONTENT = os.urandom(5000) + bytes(300_000) + os.urandom(70_001)
# copy_file_range, fallocate in two modes, FICLONE, fsetxattr and mknod. The shell has the programs of the host here.
CALLS = r"""perl -e 'open I, "<original"; open O, ">out"; $name = "user.x";
for $call (sub { syscall 326, fileno I, 0, fileno O, 0, 100, 0 }, sub { syscall 285, fileno O, 0, 0, 100 },
           sub { syscall 285, fileno O, 3, 0, 100 }, sub { syscall 16, fileno O, 0x40049409, fileno I },
           sub { syscall 190, fileno O, $name, $name, 1, 0 }, sub { syscall 133, $name, 010644, 0 })
{ print &$call < 0 ? $! + 0 : "open", " " }'"""


@pytest.fixture(autouse=True)
def original(site):  # noqa: F811
    (top(site) / "original").write_bytes(CONTENT)


def test_a_site_cannot_ask_the_server_to_copy_allocate_punch_clone_or_make_special_files(site):  # noqa: F811
    errors = [errno.ENOSYS, errno.EOPNOTSUPP, errno.EOPNOTSUPP, errno.ENOSYS, errno.ENOSYS, errno.EPERM]
    assert ssh(site, CALLS).stdout.split() == [str(error) for error in errors]


@pytest.mark.parametrize("command", [
    """php -r 'exit(copy("original", "copy") ? 0 : 1);'""",
    """php -r '$in = fopen("original", "r"); $out = fopen("copy", "w"); fwrite($out, fread($in, 100)); stream_copy_to_stream($in, $out);'""",
    "cp original copy", "cp -a original copy", "cp --sparse=always original copy", "cat original >copy",
    "cp original /tmp/moved && mv /tmp/moved copy"])
def test_php_and_the_tools_of_a_shell_still_copy(site, command):  # noqa: F811
    done = ssh(site, f"rm -f copy; {command}")
    assert (done.returncode, done.stdout, done.stderr) == (0, "", "")
    assert (top(site) / "copy").read_bytes() == CONTENT


@pytest.mark.parametrize("options", [["--sparse"], ["--preallocate"], ["--sparse", "--preallocate"], ["--copy-dest=.."]])
def test_rsync_still_uploads(site, tmp_path, options):  # noqa: F811
    (tmp_path / "original").write_bytes(CONTENT)
    done = site.rsync("ann", "--checksum", *options, f"{tmp_path}/original", f"b.example@127.0.0.1:{tmp_path.name}/")
    assert done.returncode == 0, done.stderr
    assert (top(site) / tmp_path.name / "original").read_bytes() == CONTENT


def test_sftp_still_copies_and_appends(site, tmp_path):  # noqa: F811
    """An upload that keeps the older content begins with a copy of it."""
    (tmp_path / "longer").write_bytes(CONTENT + b"more")
    done = site.sftp("ann", f"cp original by-sftp\nreput {tmp_path}/longer by-sftp\n")
    assert done.returncode == 0, done.stderr
    assert (top(site) / "by-sftp").read_bytes() == CONTENT + b"more"
