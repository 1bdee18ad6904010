"""Receives email on a free loopback port, and appends each message to DIR/mail.jsonl as a mail client decodes it.

While the file DIR/refuse exists, its content is the reply to every recipient. Like a strict server, it refuses
a client that does not greet it with a qualified domain name.
"""

import asyncio
import email
import email.policy
import json
import re
import sys
from pathlib import Path

from aiosmtpd.smtp import SMTP, Envelope, Session


class Handler:
    def __init__(self, folder: Path) -> None:
        self.folder = folder

    async def handle_RCPT(  # noqa: N802
        self, _server: SMTP, session: Session, envelope: Envelope, address: str, _options: list[str]
    ) -> str:
        if not re.fullmatch(r"([a-z0-9-]+\.)+[a-z]+", session.host_name or ""):
            return "504 5.5.2 the greeting needs a qualified domain name"
        try:
            return (self.folder / "refuse").read_text()
        except FileNotFoundError:
            envelope.rcpt_tos.append(address)
            return "250 OK"

    async def handle_DATA(self, _server: SMTP, session: Session, envelope: Envelope) -> str:  # noqa: N802
        message = email.message_from_bytes(envelope.original_content, policy=email.policy.default)
        record = {
            "hello": session.host_name,
            "recipients": envelope.rcpt_tos,
            "headers": {name.lower(): str(value).strip() for name, value in message.items()},
            "text": message.get_content(),
        }
        with (self.folder / "mail.jsonl").open("a") as file:
            file.write(json.dumps(record) + "\n")
        return "250 OK"


async def main() -> None:
    handler = Handler(Path(sys.argv[1]))
    loop = asyncio.get_running_loop()
    server = await loop.create_server(lambda: SMTP(handler, hostname="localhost"), "127.0.0.1", 0)
    print(server.sockets[0].getsockname()[1], flush=True)
    await server.serve_forever()


asyncio.run(main())
