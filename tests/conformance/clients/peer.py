"""WebRTC connection of the plain client. aiortc does ICE, DTLS and SCTP; media sections are written here, so that no codec runs."""

import asyncio
import itertools
import json
import random
import re
import struct
from collections.abc import Callable
from dataclasses import dataclass, field

import aioice.ice
from aiortc import RTCConfiguration, RTCDataChannel, RTCPeerConnection, RTCSessionDescription
from aiortc.sdp import candidate_from_sdp

# aioice leaves loopback out, and would use every other interface.
aioice.ice.get_host_addresses = lambda use_ipv4, use_ipv6: ["127.0.0.1"]

PACKET_INTERVAL_S = 1
CLOSE_S = 2
# Payload type, encoding, clock rate and a payload: silence in Opus, and the start of a VP8 key frame of 320 × 180.
CODECS = {
    "audio": (111, "opus/48000/2", 48_000, bytes.fromhex("f8fffe")),
    "video": (96, "VP8/90000", 90_000, bytes.fromhex("10 5001009d012a4001b400") + bytes(20)),
}
TRANSPORT_LINES = ("a=ice-ufrag", "a=ice-pwd", "a=fingerprint", "a=setup")


@dataclass
class Section:
    """Media section of this side's offers."""

    kind: str
    direction: str
    cid: str = ""
    ssrc: int = field(default_factory=lambda: random.randrange(1, 1 << 31))

    def lines(self, mid: int, transport: list[str]) -> list[str]:
        payload_type, encoding, _, _ = CODECS[self.kind]
        lines = [f"m={self.kind} 9 UDP/TLS/RTP/SAVPF {payload_type}", "c=IN IP4 0.0.0.0", *transport, f"a=mid:{mid}", f"a={self.direction}"]
        lines += ["a=rtcp-mux", f"a=rtpmap:{payload_type} {encoding}"]
        if self.direction == "sendonly":
            lines += [f"a=msid:stream {self.cid}", f"a=ssrc:{self.ssrc} cname:plain", f"a=ssrc:{self.ssrc} msid:stream {self.cid}"]
        return lines


def _split(sdp: str) -> tuple[list[str], list[list[str]]]:
    """Session lines, and the lines of each section."""
    session, *sections = (part.splitlines() for part in re.split(r"\r?\n(?=m=)", sdp))
    return session, sections


def _mid(section: list[str]) -> str:
    return next(line.removeprefix("a=mid:") for line in section if line.startswith("a=mid:"))


def _assemble(session: list[str], sections: list[list[str]]) -> str:
    bundle = "a=group:BUNDLE " + " ".join(_mid(section) for section in sections if section[0].split()[1] != "0")
    return "\r\n".join([*(bundle if line.startswith("a=group:") else line for line in session), *itertools.chain(*sections), ""])


def _data_only(sdp: str) -> str:
    session, sections = _split(sdp)
    data = next(section for section in sections if section[0].startswith("m=application"))
    return _assemble(session, [data + [line for line in sections[0] if line.startswith("a=candidate") and line not in data]])


def sent_tracks(sdp: str) -> list[str]:
    """Sids of the tracks that the server sends according to its description."""
    active = [section for section in _split(sdp)[1] if {"a=sendonly", "a=sendrecv"} & set(section) and section[0].split()[1] != "0"]
    return [line.split()[-1] for section in active for line in section if line.startswith("a=msid:")]


class Peer:
    def __init__(self, on_data: Callable[[str, bytes], None]) -> None:
        # Without the empty list, aiortc uses a public STUN server.
        self.connection = RTCPeerConnection(RTCConfiguration(iceServers=[]))
        self.on_data = on_data
        self.channels: dict[str, RTCDataChannel] = {}
        self.sections: list[Section] = []
        self.candidates: list[str] = []
        self.is_open = asyncio.Event()
        self.connection.on("datachannel", self._add_channel)

    def _add_channel(self, channel: RTCDataChannel) -> None:
        def check_open() -> None:
            if sum(known.readyState == "open" for known in self.channels.values()) >= 2:
                self.is_open.set()

        self.channels[channel.label] = channel
        channel.on("message", lambda data: self.on_data(channel.label, data))
        channel.on("open", check_open)
        check_open()

    def _local(self) -> tuple[list[str], list[str], list[str]]:
        session, (data,) = _split(self.connection.localDescription.sdp)
        return session, data, [line for line in data if line.startswith(TRANSPORT_LINES)]

    async def offer(self) -> str:
        if not self.connection.localDescription:
            self._add_channel(self.connection.createDataChannel("_reliable"))
            self._add_channel(self.connection.createDataChannel("_lossy", ordered=False, maxRetransmits=0))
            await self.connection.setLocalDescription()
        session, data, transport = self._local()
        return _assemble(session, [data, *(section.lines(mid, transport) for mid, section in enumerate(self.sections, 1))])

    async def accept(self, kind: str, sdp: str) -> None:
        """Applies the server's first description; later ones change only media sections."""
        if not self.connection.remoteDescription:
            await self.connection.setRemoteDescription(RTCSessionDescription(_data_only(sdp), kind))
            await self.add_candidate(None)

    async def answer(self, offer: str) -> str:
        await self.accept("offer", offer)
        if not self.connection.localDescription:
            await self.connection.setLocalDescription()
        session, data, transport = self._local()

        def mirror(section: list[str]) -> list[str]:
            kept = [line for line in section if line.startswith(("m=", "c=", "a=mid", "a=rtpmap", "a=fmtp", "a=rtcp-mux"))]
            return [*kept, *transport, "a=recvonly" if {"a=sendonly", "a=sendrecv"} & set(section) else "a=inactive"]

        return _assemble(session, [data if section[0].startswith("m=application") else mirror(section) for section in _split(offer)[1]])

    async def add_candidate(self, candidate_init: str | None) -> None:
        if candidate_init:
            self.candidates.append(json.loads(candidate_init)["candidate"])
        while self.candidates and self.connection.remoteDescription:
            candidate = candidate_from_sdp(self.candidates.pop().removeprefix("candidate:"))
            candidate.sdpMid = self.connection.sctp.mid
            if candidate.ip == "127.0.0.1" and candidate.protocol == "udp":
                await self.connection.addIceCandidate(candidate)

    async def send_media(self, section: Section) -> None:
        payload_type, _, clock_rate, payload = CODECS[section.kind]
        for number in itertools.count(1):
            if section.direction != "sendonly" or self.connection.connectionState != "connected":
                return
            header = struct.pack("!BBHII", 0x80, 0x80 | payload_type, number, int(number * PACKET_INTERVAL_S * clock_rate), section.ssrc)
            # aiortc has no public way to send a packet that it has not encoded.
            await self.connection.sctp.transport._send_rtp(header + payload)
            await asyncio.sleep(PACKET_INTERVAL_S)

    async def close(self) -> None:
        # aiortc closes the connection itself when the server does, and then fails or hangs if it is cancelled or closed again.
        closing = asyncio.create_task(self.connection.close())
        closing.add_done_callback(lambda task: task.cancelled() or task.exception())
        await asyncio.wait([closing], timeout=CLOSE_S)
