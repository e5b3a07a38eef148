"""A provider's gateway with one call, whose messages and packets a story chooses. It has the habits that no real server could be given.
Its codecs are FFmpeg's, and its SRTP is libsrtp's."""

import base64
import os
import re
import socket
import struct
import threading
import time
import uuid

import av
import numpy as np
import pylibsrtp
from harness.cluster import until

from telephony.phones import PHONE_HZ, Hearing

# The bridge's address, which this process has.
GATEWAY_IP = "10.68.0.254"
KEYS = "0123456789*#"
PCMA = 8
G722 = 9
EVENTS = 101
# FFmpeg's name and the sample rate, by payload type.
CODECS = {PCMA: ("pcm_alaw", 8_000), G722: ("g722", 16_000)}
FRAME_S = 0.02
# Bytes and RTP ticks of a frame, in both codecs.
FRAME = 160
HEADER = struct.Struct("!BBHII")
TAG_BYTES = 10


def codec_of(payload_type: int, mode: str) -> av.CodecContext:
    name, rate = CODECS[payload_type]
    codec = av.CodecContext.create(name, mode)
    codec.sample_rate = rate
    codec.layout = "mono"
    codec.format = "s16"
    return codec


def tone_second(payload_type: int) -> bytes:
    encoder = codec_of(payload_type, "w")
    samples = (np.sin(2 * np.pi * PHONE_HZ * np.arange(encoder.sample_rate) / encoder.sample_rate) * 8_000).astype(np.int16)
    frame = av.AudioFrame.from_ndarray(samples[None], "s16", "mono")
    frame.sample_rate = encoder.sample_rate
    return b"".join(bytes(packet) for packet in [*encoder.encode(frame), *encoder.encode(None)])


def header(message: str, name: str) -> str:
    return re.search(rf"^{name}: (.*)\r$", message, re.MULTILINE)[1]


def offered(message: str) -> list[int]:
    """The payload types of a message's description."""
    return [int(number) for number in re.search(r"m=audio \d+ \S+ (.*)\r", message)[1].split()]


class ScriptedGateway(Hearing):
    """With `mki`, it uses SRTP, and its packets have this master key identifier."""

    def __init__(self, mki: bytes = b"") -> None:
        self.sip = socket.socket(type=socket.SOCK_DGRAM)
        self.sip.bind((GATEWAY_IP, 5060))
        self.rtp = socket.socket(type=socket.SOCK_DGRAM)
        self.rtp.bind((GATEWAY_IP, 0))
        self.sip.setblocking(False)
        self.rtp.setblocking(False)

        self.mki = mki
        self.key = os.urandom(30)
        self.encryptor = None
        self.decryptor = None
        self.codec = PCMA
        self.version = 0
        self.destination = None
        self.sequence = 0
        # Each end packet of a key is this many ticks later than the one before.
        self.end_drift = 0

        self.messages: list[tuple[str, tuple]] = []
        self.sound = {number: bytearray() for number in CODECS}
        self.presses: dict[int, str] = {}
        self.waiting_keys: list[str] = []
        self.is_open = True
        self.thread = threading.Thread(target=self._run)
        self.thread.start()

    def __enter__(self):
        return self

    def __exit__(self, *_) -> None:
        self.is_open = False
        self.thread.join()
        self.sip.close()
        self.rtp.close()

    def describe(self, codec: int = PCMA, events: int = EVENTS, direction: str = "sendrecv") -> str:
        """A description with one codec, which is sent from now on."""
        self.codec = codec
        self.version += 1
        lines = ["v=0", f"o=- 1 {self.version} IN IP4 {GATEWAY_IP}", "s=-", f"c=IN IP4 {GATEWAY_IP}", "t=0 0"]
        lines += [f"m=audio {self.rtp.getsockname()[1]} RTP/{'SAVP' if self.mki else 'AVP'} {codec} {events}"]
        lines += [f"a=rtpmap:{events} telephone-event/8000", f"a={direction}"]
        if self.mki:
            key = base64.b64encode(self.key).decode()
            lines += [f"a=crypto:1 AES_CM_128_HMAC_SHA1_80 inline:{key}|2^31|{int.from_bytes(self.mki)}:{len(self.mki)}"]
        return "\r\n".join([*lines, ""])

    def follow(self, message: str) -> None:
        """Sends RTP to the address in a message's description."""
        if self.mki:
            key = base64.b64decode(re.search(r"inline:(\S+)", message)[1])
            self.decryptor = pylibsrtp.Session(pylibsrtp.Policy(key, pylibsrtp.Policy.SSRC_ANY_INBOUND))
            self.encryptor = self.encryptor or pylibsrtp.Session(pylibsrtp.Policy(self.key, pylibsrtp.Policy.SSRC_ANY_OUTBOUND))
        self.destination = (re.search(r"c=IN IP4 (\S+)", message)[1], int(re.search(r"m=audio (\d+)", message)[1]))

    def _send(self, lines: list[str], body: str) -> None:
        lines = [*lines, f"Contact: <sip:gateway@{GATEWAY_IP}>", f"Content-Length: {len(body)}"]
        lines += ["Content-Type: application/sdp"] if body else []
        self.sip.sendto("\r\n".join([*lines, "", body]).encode(), self.peer)

    def expect(self, start: str) -> str:
        """Takes the next message that begins with this text."""
        entry = until(f"the gateway receives {start}", lambda: next((it for it in self.messages if it[0].startswith(start)), None), 30)
        self.messages[:] = [it for it in self.messages if it != entry]
        message, self.peer = entry
        return message

    def respond(self, request: str, status: str, body: str = "") -> None:
        callee = header(request, "To")
        lines = [f"SIP/2.0 {status}", *(f"{name}: {header(request, name)}" for name in ("Via", "From", "Call-ID", "CSeq"))]
        self._send([*lines, f"To: {callee}" if "tag=" in callee else f"To: {callee};tag=gateway"], body)

    def request(self, method: str, body: str = "") -> None:
        self.sequence += method != "ACK"
        lines = [f"{method} sip:100@{self.peer[0]} SIP/2.0", f"Via: SIP/2.0/UDP {GATEWAY_IP};branch=z9hG4bK{uuid.uuid4().hex}", "Max-Forwards: 70"]
        lines += [f"From: <sip:+49111@{GATEWAY_IP}>;tag=gateway", f"To: {self.callee}", f"Call-ID: {self.call_id}", f"CSeq: {self.sequence} {method}"]
        self._send(lines, body)

    def dial(self, ip: str, offer: str) -> None:
        """Calls a node, and waits for the answer."""
        self.peer = (ip, 5060)
        self.callee = f"<sip:100@{ip}>"
        self.call_id = uuid.uuid4().hex
        self.request("INVITE", offer)
        answer = self.expect("SIP/2.0 200")
        self.callee = header(answer, "To")
        self.request("ACK")
        self.follow(answer)

    def press(self, keys: str) -> None:
        self.waiting_keys.extend(keys)

    def seen(self, kind: str) -> list[str]:
        """The received keys, like `Baresip.seen`."""
        assert kind == "CALL_DTMF_START"
        return list(self.presses.values())

    def recordings(self):
        for number, sound in self.sound.items():
            if sound:
                decoder = codec_of(number, "r")
                frames = decoder.decode(av.Packet(bytes(sound)))
                yield np.concatenate([frame.to_ndarray()[0] for frame in frames]).astype(float), decoder.sample_rate

    def _payloads(self):
        """Yields the marker, payload type, timestamp and payload for each frame."""
        tones = {number: tone_second(number) for number in CODECS}
        timestamp = 0
        while True:
            if self.waiting_keys:
                event = KEYS.index(self.waiting_keys.pop(0))
                for frame in range(4):
                    yield frame == 0, EVENTS, timestamp, struct.pack("!BBH", event, 10, (frame + 1) * FRAME)
                for repeat in range(3):
                    yield False, EVENTS, timestamp + repeat * self.end_drift, struct.pack("!BBH", event, 0x80 | 10, 5 * FRAME)
                timestamp += 7 * FRAME
            for _ in range(5):
                at = timestamp % 8_000
                yield False, self.codec, timestamp, tones[self.codec][at : at + FRAME]
                timestamp += FRAME

    def _run(self) -> None:
        start = time.monotonic()
        for index, (marker, payload_type, timestamp, payload) in enumerate(self._payloads()):
            if not self.is_open:
                return
            time.sleep(max(0.0, start + index * FRAME_S - time.monotonic()))
            self._receive()
            if self.destination:
                packet = HEADER.pack(0x80, marker << 7 | payload_type, index, timestamp, 1) + payload
                if self.encryptor:
                    # The tag does not cover the identifier (RFC 3711, section 3.1).
                    packet = self.encryptor.protect(packet)
                    packet = packet[:-TAG_BYTES] + self.mki + packet[-TAG_BYTES:]
                self.rtp.sendto(packet, self.destination)

    def _receive(self) -> None:
        for datagram, source in waiting(self.sip):
            self.messages.append((datagram.decode(), source))
        for packet, _ in waiting(self.rtp):
            if self.mki and not self.decryptor:
                continue
            packet = self.decryptor.unprotect(packet) if self.mki else packet
            _, payload_type, _, timestamp, _ = HEADER.unpack_from(packet)
            if payload_type & 0x7F in self.sound:
                self.sound[payload_type & 0x7F] += packet[HEADER.size :]
            else:
                self.presses[timestamp] = KEYS[packet[HEADER.size]]


def waiting(port: socket.socket):
    """The datagrams that have arrived, with their sources."""
    while True:
        try:
            yield port.recvfrom(65_536)
        except BlockingIOError:
            return
