"""A mail relay for tests: Debian's aiosmtpd, with TLS and a password. relay.py PORT [CERTIFICATE KEY] DIRECTORY; without these for anybody.

Each message that it takes becomes a file in the directory: from, to, then the message. `nobody@…` is refused for good, `busy@…` for now.
After the text, `spam@…` is refused for good, `full@…` for now, `cut@…` loses the connection, and `slow@…` gets no response.
`typo@…` is refused with a code that blames the recipient. While the directory has a file `response`, each message gets that.
"""

import asyncio
import contextlib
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


def main():
    port, *pair, directory = sys.argv[1:]
    options = {}
    if pair:
        tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
        tls.load_cert_chain(*pair)
        options = {"tls_context": tls, "require_starttls": True, "auth_required": True, "authenticator": authenticator}
    controller = Controller(Relay(directory), hostname="127.0.0.1", port=int(port), ready_timeout=120, **options)
    controller.start()
    while True:
        time.sleep(1000)


if __name__ == "__main__":
    main()
