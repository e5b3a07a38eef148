"""Webhooks and SIP trunks that a request names must not reach the node's own network. All addresses here are the test's own servers."""

import json
import socket

import pytest
from harness.cluster import post, until
from harness.node import free_port, server_token, token
from harness.signal_client import Session
from recording.test_uploads import ProductionNode
from telephony.test_sip_api import CALL, sip

from livekit_api.test_webhooks import KEY, receiver

pytestmark = pytest.mark.gate
REFUSED = "not in egress.allowed_networks"
ALLOWED = ("--set", "egress.allowed_networks=[127.0.0.1]")


def recording(url: str) -> dict:
    return {"audio_only": True, "webhooks": [{"url": url, "signing_key": KEY[0]}]}


def twirp(node, method: str, **body) -> tuple[int, str]:
    return post(node, f"/twirp/livekit.{method}", server_token(roomCreate=True, roomRecord=True), body)


def test_webhooks_on_loopback_are_refused_unless_the_operator_has_named_them():
    with receiver() as named, receiver() as own:
        presets = json.dumps({"recorded": {"egress": {"room": recording(own.url)}}})
        with ProductionNode(("--set", f"room.room_configurations={presets}")) as node:
            assert twirp(node, "RoomService/CreateRoom", name="room")[0] == 200
            for host in ("127.0.0.1", "localhost", "2130706433", "[::ffff:127.0.0.1]"):
                request = recording(named.url.replace("127.0.0.1", host))
                for status, text in (
                    twirp(node, "Egress/StartRoomCompositeEgress", room_name="room", **request),
                    twirp(node, "RoomService/CreateRoom", name="other", egress={"room": request}),
                ):
                    assert status == 400 and REFUSED in text, text

            # A token's webhooks are checked when the node connects.
            for number, host in enumerate(("127.0.0.1", "localhost")):
                before = node.log.read_text().count(REFUSED)
                settings = {"egress": {"room": recording(named.url.replace("127.0.0.1", host))}}
                with Session(node, token(f"room{number}", "ada", roomConfig=settings)):
                    until("the delivery is refused", lambda before=before: node.log.read_text().count(REFUSED) > before)
                    assert twirp(node, "RoomService/DeleteRoom", room=f"room{number}")[0] == 200
            with Session(node, token("preset", "ada", roomPreset="recorded")):
                until("the preset's receiver gets an event", lambda: own.events)
        assert not named.events and not named.refused


def test_an_allowed_webhook_cannot_redirect_to_another_private_address():
    with receiver() as allowed, socket.create_server(("127.0.0.2", 0)) as hidden, ProductionNode(ALLOWED) as node:
        allowed.handler, allowed.location = lambda _event: 307, f"http://127.0.0.2:{hidden.getsockname()[1]}/"
        with Session(node, token("room", "ada")):
            assert twirp(node, "Egress/StartRoomCompositeEgress", room_name="room", **recording(allowed.url))[0] == 200
            until("the redirect is refused", lambda: f"127.0.0.2 is not a public address, and {REFUSED}" in node.log.read_text())
        hidden.setblocking(False)
        with pytest.raises(BlockingIOError):
            hidden.accept()
        assert allowed.refused


def test_trunks_on_loopback_need_the_setting_or_a_provider(tmp_path):
    with socket.socket(type=socket.SOCK_DGRAM) as trunk, socket.socket(type=socket.SOCK_DGRAM) as exchange:
        for each in (trunk, exchange):
            each.bind(("127.0.0.1", 0))
            each.settimeout(10)
        address, own = (f"127.0.0.1:{each.getsockname()[1]}" for each in (trunk, exchange))
        call = {name: value for name, value in CALL.items() if name != "trunk"}

        def flags() -> tuple[str, ...]:
            providers = json.dumps([{"name": "exchange", "server": own, "number": "1"}])
            settings = (f"port={free_port(socket.SOCK_STREAM)}", "bind_address=127.0.0.1", f"providers={providers}")
            return tuple(f"--set=telephone.{setting}" for setting in settings)

        with ProductionNode((*flags(), *ALLOWED), cwd=tmp_path) as node:
            stored = sip(node, "CreateSIPOutboundTrunk", trunk={"numbers": ["1"], "address": address})[1]["sip_trunk_id"]
            assert sip(node, "CreateSIPParticipant", sip_trunk_id=stored, **call)[0] == 200
            assert trunk.recv(4_096).startswith(b"INVITE ")

        trunk.setblocking(False)
        with pytest.raises(BlockingIOError):
            while True:
                trunk.recv(4_096)
        with ProductionNode(flags(), cwd=tmp_path) as node:
            assert sip(node, "GetSIPOutboundTrunk", sip_trunk_id=stored)[1]["trunk"]["address"] == address
            transfer = {"room_name": "room", "participant_identity": "ada", "transfer_to": f"sip:1@{address}"}
            may_transfer = token("room", "app", {"roomAdmin": True}, sip={"call": True})
            for status, error in (
                sip(node, "CreateSIPOutboundTrunk", trunk={"numbers": ["1"], "address": address}),
                sip(node, "CreateSIPParticipant", sip_trunk_id=stored, **call),
                sip(node, "CreateSIPParticipant", trunk={"hostname": address}, **call),
                sip(node, "CreateSIPParticipant", trunk={"hostname": address.replace("127.0.0.1", "localhost")}, **call),
                post(node, "/twirp/livekit.SIP/TransferSIPParticipant", may_transfer, transfer),
            ):
                assert status == 400 and REFUSED in str(error), error
            with pytest.raises(BlockingIOError):
                trunk.recv(4_096)
            assert sip(node, "CreateSIPParticipant", sip_trunk_id="exchange", **call)[0] == 200
            assert exchange.recv(4_096).startswith(b"INVITE ")
