"""Lets the programs of another Debian release run in an image, with the libraries of their own release.

Their library directory and their loader get other names. The loader, the C library, OpenSSL and ImageMagick have these paths compiled in,
so the paths are rewritten in the files too. The new names have the same length: no offset changes.
"""


def relocated(data: bytes, release: int) -> bytes:
    """The content of a file."""
    data = data.replace(b"/lib/x86_64-linux-gnu", b"/lib/x86_64-debian-%02d" % release)
    return data.replace(b"/lib64/ld-linux-x86-64.so.2", b"/lib64/ld-deb%02d-x86-64.so.2" % release)


def moved(path: str, release: int) -> str:
    """The path of a file."""
    return relocated(path.encode(), release).decode()
