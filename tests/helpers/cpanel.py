"""Writes archives as cPanel's "Backup Tarball Contents" describes them. No real cPanel has made or read one of these."""

import hashlib
import io
import tarfile


def hashed(password):
    return "*" + hashlib.sha1(hashlib.sha1(password.encode()).digest()).hexdigest().upper()


def settings(user, domain, addons=(), php="ea-php82"):
    """`addons`: domains and their folders in the home."""
    vhosts = {name: f"{name.partition('.')[0]}.{domain}" for name in addons}
    roots = {domain: "public_html"} | {vhosts[name]: addons[name] for name in addons}
    main = (f"---\naddon_domains:{''.join(f'{chr(10)}  {name}: {vhost}' for name, vhost in vhosts.items()) or ' {}'}\nmain_domain: {domain}\n"
            f"parked_domains: []\nsub_domains:{''.join(f'{chr(10)}  - {vhost}' for vhost in vhosts.values()) or ' []'}\n")
    return {f"cp/{user}": f"DNS={domain}\nDISK_BLOCK_LIMIT=0\n", "homedir_paths": f"/home/{user}\n", "userdata/main": main,
            **{f"userdata/{vhost}": f"---\ncustomlog:\n  -\n    format: combined\ndocumentroot: /home/{user}/{root}\nhomedir: /home/{user}\n"
                                    f"phpversion: {php}\n" for vhost, root in roots.items()}}


def grants(name, password):
    """For a user with the name of its database."""
    escaped = name.replace("_", "\\_")
    return (f"GRANT USAGE ON *.* TO '{name}'@'localhost' IDENTIFIED BY PASSWORD '{hashed(password)}';\n"
            f"GRANT ALL PRIVILEGES ON `{escaped}`.* TO '{name}'@'localhost';\n")


def pack(path, files, top="cpmove-user/", home=None, mode="w:gz"):
    """A file is its content, or the attributes of its header."""
    with tarfile.open(path, mode, **{"compresslevel": 1} if "gz" in mode else {}) as archive:
        if home:
            archive.add(home, top + "homedir")
        for name, content in files.items():
            info = tarfile.TarInfo(name if name.startswith("/") else top + name)
            data = b"" if isinstance(content, dict) else content.encode() if isinstance(content, str) else content
            for key, value in {"size": len(data), "mtime": 10**9, **(content if isinstance(content, dict) else {})}.items():
                setattr(info, key, value)
            archive.addfile(info, io.BytesIO(data) if data else None)
    return path
