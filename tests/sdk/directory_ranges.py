"""A scripted server that returns a group's members in ranges. Active Directory does so above 1,500 members, but
neither OpenLDAP nor Samba does."""

import re
import socketserver
import threading

from directory_servers import BASE, dn

GROUP = f"cn=large,{BASE}"
BIND_REQUEST = 0x60
SUCCESS = b"\x0a\x01\x00\x04\x00\x04\x00"


def element(tag: int, *parts: bytes) -> bytes:
    content = b"".join(parts)
    return bytes([tag, 0x84]) + len(content).to_bytes(4, "big") + content


def entry(name: str, attributes: dict[str, list[str]]) -> bytes:
    def text(value: str) -> bytes:
        return element(0x04, value.encode())

    pairs = (element(0x30, text(key), element(0x31, *map(text, values))) for key, values in attributes.items())
    return element(0x64, text(name), element(0x30, *pairs))


class Handler(socketserver.StreamRequestHandler):
    def handle(self) -> None:
        while header := self.rfile.read(2):
            size = header[1] if header[1] < 0x80 else int.from_bytes(self.rfile.read(header[1] - 0x80), "big")
            request = self.rfile.read(size)
            id_size = 2 + request[1]
            is_bind = request[id_size] == BIND_REQUEST
            answers = [element(0x61, SUCCESS)] if is_bind else [*self.server.search(request), element(0x65, SUCCESS)]
            self.wfile.write(b"".join(element(0x30, request[:id_size], answer) for answer in answers))


class RangeServer(socketserver.ThreadingTCPServer):
    """Has these people, who are all in the group. Each range has one of them."""

    daemon_threads = True

    def __init__(self, names: list[str]) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        self.names = names
        self.stops_early = False
        self.url = f"ldap://127.0.0.1:{self.server_address[1]}"
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def search(self, request: bytes) -> list[bytes]:
        if b"supportedCapabilities" in request or b"subschemaSubentry" in request:
            return []
        if GROUP.encode() not in request:
            return [entry(dn(name), {"entryUUID": [name], "mail": [f"{name}@example.org"]}) for name in self.names]
        asked = re.search(rb"member;range=(\d+)-\*", request)
        if asked and self.stops_early:
            return [entry(GROUP, {})]
        start = int(asked[1]) if asked else 0
        end = "*" if start == len(self.names) - 1 else start
        return [entry(GROUP, {"cn": ["large"], "member": [], f"member;range={start}-{end}": [dn(self.names[start])]})]

    def close(self) -> None:
        self.shutdown()
        self.server_close()
