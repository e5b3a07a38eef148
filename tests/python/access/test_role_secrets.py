"""The entrances that take a secret in place of a role, on three nodes: the telephone, RTMP and WHIP."""

import asyncio
import itertools
import json
from types import SimpleNamespace

from harness.cluster import post, request, rooms, until
from harness.node import token
from harness.signal_client import Session
from meetings.test_persons import room_service
from streaming.rtmp_sender import AUDIO, encoded, rtmp_sender
from streaming.test_ingress import OFFER, SDP
from telephony.telephone_network import TelephoneNetwork
from telephony.test_dial_in import dial_in

from access.role_table import MOMENTS, SECRETS

ROOM = "maths"
RTMP_PORT = 1935


class Entrances:
    def __init__(self, network: TelephoneNetwork) -> None:
        self.network = network
        self.phone = network.phone()
        self.turn = itertools.count()
        self.links = {role: network.ask("/meet/links", ROOM, role=role)["path"].split("/")[-1] for role in ("host", "guest")}

    @property
    def node(self):
        living = [node for node in self.network.cluster.nodes.values() if node.alive]
        return living[next(self.turn) % len(living)]

    def ask(self, path: str, access: str, **body) -> dict:
        status, text = post(self.node, path, access, body)
        assert status == 200, text
        return json.loads(text)

    def by_link(self, role: str) -> str:
        return self.ask("/meet/join", "", room=ROOM, name=role, link=self.links[role])["token"]

    def others(self) -> list[dict]:
        listed = self.network.ask("/twirp/livekit.RoomService/ListParticipants", ROOM)["participants"]
        return [each for each in listed if each["kind"] != "STANDARD"]

    def has_entered(self, entrance: str, secret: str, host: str) -> bool:
        """Whether the secret leads into the meeting. The host removes the participant again."""
        before = {each["sid"] for each in self.others()}

        def remove_newcomer() -> bool:
            newcomer = until("the participant is listed", lambda: [each for each in self.others() if each["sid"] not in before])[0]
            assert room_service(self.node, "RemoveParticipant", host, identity=newcomer["identity"])[0] == 200
            return True

        if entrance == "WHIP":
            status = request(self.node, "POST", "/whip", {"Authorization": f"Bearer {secret}", **SDP}, OFFER)[0]
            assert status in (201, 401)
            return status == 201 and remove_newcomer()
        if entrance == "RTMP":
            return asyncio.run(self.stream(secret, remove_newcomer))
        return self.call(secret, remove_newcomer)

    async def stream(self, key: str, remove_newcomer) -> bool:
        try:
            async with rtmp_sender(SimpleNamespace(url=f"rtmp://{self.node.ip}:{RTMP_PORT}/live", stream_key=key)) as sender:
                await sender.play([tag for tag in encoded("sine=r=48000 -c:a aac", 1) if tag[1] == AUDIO])
                return await asyncio.to_thread(remove_newcomer)
        except asyncio.IncompleteReadError as refusal:
            assert b"NetStream.Publish.BadName" in refusal.partial
            return False

    def call(self, pin: str, remove_newcomer) -> bool:
        phone = self.phone
        dial_in(self.network, phone, pin)
        # Two further wrong PINs end the call. In a meeting, they have no effect.
        phone.press("1#2#")
        room = until("the PIN is judged", lambda: phone.seen("CALL_CLOSED") or self.network.call()["room"], 40)
        if room == ROOM:
            remove_newcomer()
        else:
            phone.command("hangup")
        phone.ended()
        return room == ROOM


def test_pin_and_stream_key_open_their_meeting_until_they_are_withdrawn():
    with TelephoneNetwork(3, args=("--set", f"ingress.rtmp_port={RTMP_PORT}")) as network:
        entrances = Entrances(network)
        host = entrances.by_link("host")
        with Session(entrances.node, host):
            obs = {"room_name": ROOM, "name": "OBS", "participant_identity": "obs"}
            keys = {kind: entrances.ask("/twirp/livekit.Ingress/CreateIngress", host, input_type=f"{kind}_INPUT", **obs) for kind in ("RTMP", "WHIP")}
        secrets = {
            "the meeting's PIN": network.pin(ROOM),
            "another meeting's PIN": network.pin("history"),
            "a guest's token": entrances.by_link("guest"),
            "an application's token": token(ROOM, "member", {"ingressAdmin": True}),
        }

        def outcomes() -> list[bool]:
            found = []
            for entrance, name in SECRETS:
                secret = keys[entrance]["stream_key"] if "stream key" in name else secrets.get(name, host)
                # A session without media does not last for the whole story.
                with Session(entrances.node, host):
                    found.append(entrances.has_entered(entrance, secret, host))
            return found

        found = [outcomes(), outcomes()]

        with Session(entrances.node, host):
            placed = until("the room has a standby", lambda: (room := rooms(entrances.node)[ROOM])["standby"] and room)
            network.cluster.nodes[placed["host"]].kill()
        network.cluster.await_all()
        network.await_account()
        found.append(outcomes())

        with Session(entrances.node, host):
            assert room_service(entrances.node, "DeleteRoom", host)[0] == 200
        host = entrances.by_link("host")
        found.append(outcomes())

        with Session(entrances.node, host):
            entrances.ask("/meet/links/withdraw", host, room=ROOM)
            for key in keys.values():
                entrances.ask("/twirp/livekit.Ingress/DeleteIngress", host, ingress_id=key["ingress_id"])
        found.append(outcomes())

        assert len(found) == len(MOMENTS)
        assert dict(zip(SECRETS, zip(*found, strict=True), strict=True)) == SECRETS
