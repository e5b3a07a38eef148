"""Settings of LiveKit's configuration take effect in a running node."""

import socket
import struct

import pytest
from harness.node import KEY, SECRET, Node, free_port, token
from harness.signal_client import Session
from livekit import api
from livekit.protocol import rtc as proto
from websockets.exceptions import ConnectionClosed

pytestmark = pytest.mark.gate

ALLOCATE = struct.pack("!HHI12s", 0x0003, 0, 0x2112A442, b"transaction!")
ALLOCATE_ERROR = b"\x01\x13"


async def test_preset_applies_to_create_room_and_to_tokens():
    yaml = "room: {room_configurations: {webinar: {max_participants: 500, tags: {starling.entry: waiting}}}}"
    with Node(("--config-body", yaml)) as node:
        async with api.LiveKitAPI(f"http://{node.address}", KEY, SECRET) as client:
            await client.room.create_room(api.CreateRoomRequest(name="created", room_preset="webinar"))
        for joining in (token("created", "ada"), token("joined", "ada", roomPreset="webinar")):
            with Session(node, joining) as session:
                assert session.join.room.max_participants == 500
                assert session.join.participant.attributes["starling.entry"] == "waiting"


async def test_size_limits_refuse_larger_messages():
    with Node(("--config-body", "limit: {signal_message_size_limit: 1024, max_api_request_body_size: 1024}")) as node:
        with Session(node, token("room", "ada")) as session:
            assert session.answers()
            session.socket.send(bytes(4096))
            with pytest.raises(ConnectionClosed) as closed:
                session.receive("pong_resp")
            assert (closed.value.rcvd.code, closed.value.rcvd.reason) == (1009, "signalling frame is larger than 1024 bytes")
        async with api.LiveKitAPI(f"http://{node.address}", KEY, SECRET) as client:
            await client.room.create_room(api.CreateRoomRequest(name="small", metadata="m" * 1000))
            with pytest.raises(api.TwirpError) as refused:
                await client.room.create_room(api.CreateRoomRequest(name="large", metadata="m" * 1024))
            assert refused.value.status == 413


def test_size_limit_of_zero_accepts_more_than_the_default():
    with Node(("--config-body", "limit: {signal_message_size_limit: 0}")) as node, Session(node, token("room", "ada")) as session:
        session.send(update_metadata=proto.UpdateParticipantMetadata(request_id=5, metadata="m" * (3 << 20)))
        assert session.receive("request_response").request_response.request_id == 5
        assert session.answers()


def test_turn_section_of_livekits_generator_opens_its_ports():
    udp_port, tls_port = free_port(socket.SOCK_DGRAM), free_port(socket.SOCK_STREAM)
    yaml = f"turn: {{enabled: true, domain: turn.example.org, tls_port: {tls_port}, udp_port: {udp_port}, external_tls: true}}"
    with Node(("--config-body", yaml)) as node, Session(node, token("room", "ada")) as session:
        urls = {url for server in session.join.ice_servers for url in server.urls if server.credential}
        assert urls >= {f"turn:127.0.0.1:{udp_port}?transport=udp", "turns:turn.example.org:443?transport=tcp"}
        for kind, port in ((socket.SOCK_DGRAM, udp_port), (socket.SOCK_STREAM, tls_port)):
            with socket.socket(socket.AF_INET, kind) as client:
                client.settimeout(10)
                client.connect(("127.0.0.1", port))
                client.send(ALLOCATE)
                challenge = client.recv(1500)
                assert challenge.startswith(ALLOCATE_ERROR) and b"Unauthenticated" in challenge
