"""A mail relay for tests: Debian's aiosmtpd, with TLS and a password. relay.py PORT [CERTIFICATE KEY] DIRECTORY; without these for anybody.

Each message that it takes becomes a file in the directory: from, to, then the message. `nobody@…` is refused for good, `busy@…` for now.
After the text, `spam@…` is refused for good, `full@…` for now, `cut@…` loses the connection, and `slow@…` gets no response.
`typo@…` is refused with a code that blames the recipient. While the directory has a file `response`, each message gets that.
The variable LOGINS lists the mechanisms that it offers; a `!` marks one that fails. With none, it has TLS but needs neither it nor a login.
"""

import asyncio
import contextlib
import hmac
import json
import os
import ssl
import sys
import time

from aiosmtpd.controller import Controller
from aiosmtpd.smtp import AuthResult, LoginPassword


class Relay:
    def __init__(self, directory):
        self.directory = directory

    async def handle_RCPT(self, _server, _session, envelope, address, _options):  # noqa: N802
        if address.startswith("nobody@"):
            return "550 no such user"
        if address.startswith("typo@"):
            return "550 5.1.1 no such user"
        if address.startswith("busy@"):
            return "451 try again later"
        envelope.rcpt_tos.append(address)
        return "250 OK"

    async def handle_DATA(self, server, session, envelope):  # noqa: N802
        name = envelope.rcpt_tos[0].partition("@")[0]
        with contextlib.suppress(FileNotFoundError), open(os.path.join(self.directory, "response"), encoding="utf-8", newline="") as file:
            return file.read()
        if name == "cut":
            server.transport.abort()
        if name in ("cut", "slow"):
            await asyncio.Event().wait()
        if name in ("spam", "full"):
            return "554 5.7.1 looks like spam" if name == "spam" else "452 no room"
        found = {"from": envelope.mail_from, "to": envelope.rcpt_tos, "site": session.host_name, "sealed": session.ssl is not None,
                 "text": envelope.content.decode()}
        path = os.path.join(self.directory, f"{time.monotonic_ns()}")
        with open(path + ".new", "w", encoding="utf-8") as file:
            json.dump(found, file)
        os.rename(path + ".new", path + ".json")
        return "250 OK"


def authenticator(_server, _session, _envelope, _mechanism, data):
    good = isinstance(data, LoginPassword) and (data.login, data.password) == (b"me@relay.example", b'se"cret')
    return AuthResult(success=good)


async def fail_login(_server, _arguments):
    return AuthResult(success=False, handled=False)


async def cram_md5(server, _arguments):
    challenge = b"<1@relay.example>"
    expected = b"me@relay.example " + hmac.new(b'se"cret', challenge, "md5").hexdigest().encode()
    return AuthResult(success=await server.challenge_auth(challenge) == expected, handled=False)


def main():
    port, *pair, directory = sys.argv[1:]
    options, handler, logins = {}, Relay(directory), os.environ.get("LOGINS", "PLAIN LOGIN").split()
    for name in set(logins) - {"PLAIN", "LOGIN"}:
        setattr(handler, "auth_" + name.lstrip("!").replace("-", "__"), fail_login if name[0] == "!" else cram_md5)
    if pair:
        tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
        tls.load_cert_chain(*pair)
        options = {"tls_context": tls, "require_starttls": bool(logins), "auth_required": bool(logins), "authenticator": authenticator,
                   "auth_exclude_mechanism": {"PLAIN", "LOGIN"} - set(logins)}
    controller = Controller(handler, hostname="127.0.0.1", port=int(port), ready_timeout=120, data_size_limit=0, **options)
    controller.start()
    while True:
        time.sleep(1000)


if __name__ == "__main__":
    main()
