"""Firewall that passes TLS connections to one server name and nothing else: a transparent proxy on a router.

usage: name_filter.py PORT NAME
"""

import asyncio
import socket
import struct
import sys

SO_ORIGINAL_DST = 80
HANDSHAKE = 0x16
SERVER_NAME = 0
CHUNK = 1 << 16


def server_name(record: bytes) -> str:
    """The name in the ClientHello of a TLS record (RFC 6066 §3); empty without one."""
    at = 5 + 4 + 2 + 32  # headers of record and handshake, version, random
    at += 1 + record[at]  # session id
    at += 2 + int.from_bytes(record[at : at + 2])  # cipher suites
    at += 1 + record[at] + 2  # compression methods, length of the extensions
    while at + 4 <= len(record):
        kind, length = struct.unpack_from(">HH", record, at)
        if kind == SERVER_NAME:
            return record[at + 9 : at + 4 + length].decode()
        at += 4 + length
    return ""


async def copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    try:
        while data := await reader.read(CHUNK):
            writer.write(data)
            await writer.drain()
    except ConnectionError:
        pass
    finally:
        writer.close()


async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter, name: str) -> None:
    original = writer.get_extra_info("socket").getsockopt(socket.SOL_IP, SO_ORIGINAL_DST, 16)
    port, address = struct.unpack_from(">H4s", original, 2)
    try:
        head = await reader.readexactly(5)
        if head[0] != HANDSHAKE:
            return
        record = head + await reader.readexactly(int.from_bytes(head[3:5]))
        if server_name(record) != name:
            return
        from_server, to_server = await asyncio.open_connection(socket.inet_ntoa(address), port)
        to_server.write(record)
        await asyncio.gather(copy(reader, to_server), copy(from_server, writer))
    except OSError, asyncio.IncompleteReadError, IndexError:
        pass
    finally:
        writer.close()


async def main() -> None:
    port, name = int(sys.argv[1]), sys.argv[2]
    server = await asyncio.start_server(lambda reader, writer: serve(reader, writer, name), "0.0.0.0", port)
    print("ready", flush=True)
    await server.serve_forever()


if __name__ == "__main__":
    asyncio.run(main())
