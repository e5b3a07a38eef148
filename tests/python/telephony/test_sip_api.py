"""Trunks and dispatch rules with LiveKit's SDK, and the guards of the SIP port."""

import json
import re
import select
import socket

import pytest
from harness.cluster import admin, cluster_of, post, until
from harness.node import KEY, SECRET, Node, claims, free_port, server_token, sign
from livekit import api

pytestmark = pytest.mark.gate
DIRECT = {"dispatch_rule_direct": {"room_name": "desk", "pin": "1234"}}
CALL = {"trunk": {"hostname": "127.0.0.1"}, "sip_number": "1", "sip_call_to": "2", "room_name": "desk"}


def sip(node, method: str, **body) -> tuple[int, dict]:
    status, answer = post(node, f"/twirp/livekit.SIP/{method}", sign(claims(sip={"admin": True, "call": True})), body)
    return status, json.loads(answer)


async def test_trunks_and_rules_are_changed_and_survive_the_death_of_all_nodes():
    with cluster_of("one", "two") as cluster:
        async with api.LiveKitAPI(f"http://{cluster.nodes['one'].address}", KEY, SECRET) as livekit:
            service = livekit.sip
            inbound = await service.create_inbound_trunk(
                api.CreateSIPInboundTrunkRequest(trunk={"numbers": ["+1"], "allowed_addresses": ["192.0.2.0/24"]})
            )
            outbound = await service.create_outbound_trunk(api.CreateSIPOutboundTrunkRequest(trunk={"numbers": ["+1"], "address": "a.example"}))
            rule = await service.create_dispatch_rule(api.CreateSIPDispatchRuleRequest(dispatch_rule={"rule": DIRECT, "attributes": {"a": "1"}}))
            await service.update_inbound_trunk_fields(inbound.sip_trunk_id, numbers=api.ListUpdate(add=["+2"]), name="in")
            await service.update_outbound_trunk(outbound.sip_trunk_id, api.SIPOutboundTrunkInfo(numbers=["+3"], address="b.example"))
            await service.update_dispatch_rule_fields(rule.sip_dispatch_rule_id, attributes={"b": "2"})
        trunk = sip(cluster.nodes["two"], "GetSIPInboundTrunk", sip_trunk_id=inbound.sip_trunk_id)[1]["trunk"]
        assert (trunk["name"], trunk["numbers"], trunk["allowed_addresses"]) == ("in", ["+1", "+2"], ["192.0.2.0/24"])
        for node in cluster.nodes.values():
            node.kill()
        node = cluster.start("one")
        assert [sip(node, "ListSIPInboundTrunk", numbers=[number])[1]["items"] for number in ("+2", "+9")] == [[trunk], []]
        assert sip(node, "GetSIPOutboundTrunk", sip_trunk_id=outbound.sip_trunk_id)[1]["trunk"]["address"] == "b.example"
        assert [it["attributes"] for it in sip(node, "ListSIPDispatchRule")[1]["items"]] == [{"a": "1", "b": "2"}]
        first, second = sip(node, "ListSIPTrunk")[1]["items"]
        assert sip(node, "ListSIPTrunk", page={"after_id": first["sip_trunk_id"], "limit": 1})[1]["items"] == [second]
        assert [sip(node, "DeleteSIPTrunk", sip_trunk_id=outbound.sip_trunk_id)[0] for _ in range(2)] == [200, 404]
        assert [sip(node, "DeleteSIPDispatchRule", sip_dispatch_rule_id=rule.sip_dispatch_rule_id)[0] for _ in range(2)] == [200, 404]
        assert sip(node, "ListSIPOutboundTrunk")[1]["items"] == []


def test_wrong_requests_name_their_field(node):
    for method, body, named in [
        ("CreateSIPInboundTrunk", {"trunk": {"numbers": ["+1"]}}, "allowed_addresses or auth_username"),
        ("CreateSIPInboundTrunk", {"trunk": {"allowed_addresses": ["a.example"]}}, "IP addresses"),
        ("CreateSIPOutboundTrunk", {"trunk": {"numbers": ["+1"], "address": "sip:a.example"}}, "address"),
        ("CreateSIPDispatchRule", {"rule": {"dispatch_rule_direct": {"room_name": "a", "pin": "12a"}}}, "pin"),
        ("CreateSIPDispatchRule", {"dispatch_rule": {"rule": DIRECT, "media": {"encryption": "SIP_MEDIA_ENCRYPT_DISABLE"}}}, "on the trunk"),
        ("CreateSIPParticipant", {**CALL, "headers": {"X-A": "1\r\nVia: x"}}, "X-A"),
        ("CreateSIPParticipant", {**CALL, "headers": {"v": "x"}}, "reserved"),
        ("CreateSIPParticipant", {**CALL, "display_name": "a\r\nVia: x"}, "display_name"),
        ("CreateSIPParticipant", {**CALL, "sip_call_to": "1@elsewhere"}, "sip_call_to"),
        ("CreateSIPParticipant", {**CALL, "media": {"codecs": [{"name": "G729"}]}}, "media.codecs"),
        ("CreateSIPParticipant", {**CALL, "media": {"codecs": [{"name": "PCMA", "rate": 16_000}]}}, "rate 8000"),
        ("CreateSIPParticipant", CALL, "telephone.port"),
    ]:
        status, error = sip(node, method, **body)
        assert status in (400, 412) and named in error["msg"], error
    assert post(node, "/twirp/livekit.SIP/ListSIPInboundTrunk", server_token(roomCreate=True, roomList=True), {})[0] == 401


@pytest.mark.gate("ringing_timeout")
@pytest.mark.parametrize("options", [{"ringing_timeout": "3s"}, {}], ids=["ringing_timeout", "invite_timeout"])
def test_a_silent_trunk_is_not_taken_for_an_unanswered_phone(options):
    with Node(("--set", f"telephone.port={free_port(socket.SOCK_STREAM)}")) as node, socket.socket(type=socket.SOCK_DGRAM) as trunk:
        trunk.bind(("127.0.0.1", 0))
        call = {**CALL, "trunk": {"hostname": f"127.0.0.1:{trunk.getsockname()[1]}"}, **options}
        assert sip(node, "CreateSIPParticipant", **call)[0] == 200
        until("the call ends", lambda: any("has not begun to ring" in it["reason"] for it in admin(node, "telephone")["calls"]), 50)
        assert trunk.recv(4_096, socket.MSG_DONTWAIT).startswith(b"INVITE ")


def test_strangers_leave_nothing_and_wrong_pins_close_their_trunk():
    port = free_port(socket.SOCK_STREAM)
    with (
        Node(("--set", f"telephone.port={port}")) as node,
        socket.socket(type=socket.SOCK_DGRAM) as phone,
        socket.socket(type=socket.SOCK_DGRAM) as rtp,
    ):
        phone.connect(("127.0.0.1", port))
        phone.settimeout(10)
        rtp.bind(("127.0.0.1", 0))
        offer = f"v=0\r\nc=IN IP4 127.0.0.1\r\nm=audio {rtp.getsockname()[1]} RTP/AVP 0\r\n"

        def send(call: int, sequence: int, method: str, body: str, to: str = "<sip:1@a>") -> str:
            head = f"{method} sip:1@a SIP/2.0\r\nv: SIP/2.0/UDP a;rport;branch=z9hG4bK{sequence}\r\nf: <sip:{call}@192.0.2.1>;tag=1\r\nt: {to}\r\ni: {call}"
            phone.send(f"{head}\r\nCSeq: {sequence} {method}\r\n\r\n{body}".encode())
            answers = iter(lambda: phone.recv(4_096).decode(), None)
            return next(it for it in answers if re.match(rf"(?s)SIP/2.0 [2-6].*Call-ID: {call}\r.*CSeq: {sequence} ", it))

        trunk = sip(node, "CreateSIPInboundTrunk", trunk={"allowed_addresses": ["192.0.2.1"]})[1]["sip_trunk_id"]
        sip(node, "CreateSIPDispatchRule", rule=DIRECT)
        assert " 403 " in send(99, 1, "INVITE", offer) and admin(node, "telephone")["calls"] == [], "the host in From proves nothing"
        with socket.create_connection(("127.0.0.1", port), 5) as connection, pytest.raises(ConnectionError):
            connection.sendall(b"x" * 20_000_000)
        sip(node, "UpdateSIPInboundTrunk", sip_trunk_id=trunk, update={"allowed_addresses": {"set": ["127.0.0.1"]}})
        for call, keys in enumerate(["1234#", *["9#"] * 30, "1234#"]):
            to = re.search(r"To: (.*)\r", send(call, 1, "INVITE", offer))[1]
            for sequence, key in enumerate(keys, 2):
                send(call, sequence, "INFO", f"Signal={key}\r\nDuration=100\r\n", to)
        until("the last call ends", lambda: any("30 wrong PINs" in it["reason"] for it in admin(node, "telephone")["calls"]))
        assert [it["room"] for it in admin(node, "telephone")["calls"] if it["room"]] == ["desk"]
        assert select.select([rtp], [], [], 0)[0] == [], "no RTP is sent without an ACK"
