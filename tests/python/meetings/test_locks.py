"""The rules of a meeting hold against a client that ignores the page and uses the SDK."""

import asyncio
import contextlib
import json

import pytest
from harness.cluster import cluster_of, rooms
from harness.node import token
from harness.participant import HEIGHT, WIDTH, Participant, until
from livekit import rtc
from livekit.rtc.participant import ParticipantError
from storage.test_storage import ask

HOST = {"roomAdmin": True}
# The grants of a token from /meet/join.
GUEST = {"onlyRoom": True, "canUpdateOwnMetadata": True}
CAMERA, SCREEN, UNKNOWN = rtc.TrackSource.SOURCE_CAMERA, rtc.TrackSource.SOURCE_SCREENSHARE, rtc.TrackSource.SOURCE_UNKNOWN
MICROPHONE = rtc.TrackSource.SOURCE_MICROPHONE


class Person(Participant):
    """Collects the chat in all its forms."""

    def __init__(self, room: str, identity: str, grants: dict, **claims) -> None:
        super().__init__()
        self.token = token(room, identity, grants, **claims)
        self.chat: list[str] = []
        self.room.register_text_stream_handler("lk.chat", lambda reader, _: self.chat.append(reader.info.attributes["form"]))
        self.room.register_byte_stream_handler("lk.chat", lambda reader, _: self.chat.append("bytes"))
        self.room.on("data_received", lambda packet: packet.topic in ("lk-chat-topic", "starling.pointer") and self.chat.append(packet.topic))

    def attribute(self, name: str) -> str:
        return self.room.local_participant.attributes.get(f"starling.{name}", "")

    async def request(self, node, path: str, **body) -> int:
        return (await asyncio.to_thread(ask, node, f"/meet/room/{path}", self.token, json.dumps(body).encode()))[0]

    async def files(self, node, file: str) -> list[int]:
        """Statuses of a download and of an upload."""
        return [
            (await asyncio.to_thread(ask, node, path, self.token, body))[0] for path, body in ((f"/files/{file}", None), ("/files?name=a.txt", b"a"))
        ]

    async def reaches(self, other: Person, to: list[str] | None = None) -> list[str]:
        """Sends each form of a chat message and a pointer; returns those that arrive."""
        me, to = self.room.local_participant, to or []
        other.chat.clear()
        other.texts.clear()
        await me.send_text("hi", topic="lk.chat", attributes={"form": "text"}, destination_identities=to)
        await (await me.stream_bytes("a.txt", topic="lk.chat", destination_identities=to)).aclose()
        for topic in ("lk-chat-topic", "starling.pointer"):
            await me.publish_data('{"id": "1", "message": "hi"}', topic=topic, destination_identities=to)
        await self.send_text("end", topic="chat")
        await until("a later message on another topic arrives", lambda: other.texts)
        return sorted(other.chat)

    async def show(self, source: int) -> None:
        video = rtc.VideoSource(WIDTH, HEIGHT)
        await self.publish_track(rtc.LocalVideoTrack.create_video_track("video", video), source=source, simulcast=False)
        while True:
            video.capture_frame(rtc.VideoFrame(WIDTH, HEIGHT, rtc.VideoBufferType.RGBA, bytes(WIDTH * HEIGHT * 4)))
            await asyncio.sleep(0.1)

    def sources(self, identity: str) -> list[int]:
        return sorted(track.source for track in self.room.remote_participants[identity].track_publications.values())


@contextlib.asynccontextmanager
async def present(node, room: str, identity: str, grants: dict = GUEST, **claims):
    async with Person(room, identity, grants, **claims) as person:
        await person.join(f"ws://{node.address}", person.token)
        yield person


EVERYTHING = ["bytes", "lk-chat-topic", "starling.pointer", "text"]


@pytest.mark.gate
async def test_each_lock_holds_against_the_sdk(room_name):
    with cluster_of("one") as cluster:
        node = cluster.nodes["one"]
        tags = {"roomConfig": {"tags": {"starling.wait_for_host": "true", "starling.locks": "private_chat"}}}
        async with present(node, room_name, "eve", **tags) as eve:
            assert (eve.attribute("entry"), await eve.files(node, "FI_a")) == ("host", [403, 403])
            async with present(node, room_name, "teacher", HOST) as teacher, present(node, room_name, "bob") as bob:
                await until("eve enters with the host", lambda: not eve.attribute("entry") and "eve" in bob.room.remote_participants)
                # The SDK drops data packets from a sender that it does not list yet.
                await until("the teacher sees eve", lambda: "eve" in teacher.room.remote_participants)
                assert bob.room.remote_participants["teacher"].attributes["starling.host"] == "true"
                assert await eve.reaches(bob) == await eve.reaches(teacher, ["teacher"]) == EVERYTHING
                assert await eve.reaches(bob, ["bob"]) == ["starling.pointer"]

                file = json.loads((await asyncio.to_thread(ask, node, "/files?name=a.txt", teacher.token, b"a"))[1])["id"]
                assert await eve.files(node, file) == [200, 201]
                assert await Person(room_name, "stranger", GUEST).files(node, file) == [403, 403]
                assert await teacher.request(node, "locks/set", locks={"chat": True, "notes": True, "whiteboard": True}) == 200
                with pytest.raises(ParticipantError, match="only hosts change the attribute"):
                    await eve.set_attributes({"starling.locks": "", "starling.host": "true"})
                assert await eve.reaches(bob) == []
                assert await eve.files(node, file) == [200, 403]
                assert await eve.request(node, "polls/create", id="a", question="?", options=["a", "b"]) == 403
                assert [await eve.request(node, "documents/update", document=name, update="AAA=") for name in ("notes", "whiteboard")] == [403, 403]

                for source in (CAMERA, SCREEN):
                    eve.spawn(eve.show(source))
                await until("bob has both videos", lambda: bob.sources("eve") == [CAMERA, SCREEN] and bob.video.get("eve", {}).get("frames"))
                assert await teacher.request(node, "locks/set", locks={"camera": True}, identity="eve") == 200
                await until("the camera ends", lambda: bob.sources("eve") == [SCREEN])
                # The SDK reports a refusal only after ten seconds. The server handles the microphone after these tracks.
                for source in (CAMERA, UNKNOWN, SCREEN):
                    eve.spawn(eve.show(source))
                await asyncio.sleep(0)
                await eve.publish_audio()
                await until("the microphone still works", lambda: bob.audio.get("eve", {}).get("frames"))
                assert bob.sources("eve") == [MICROPHONE, SCREEN]
                assert await teacher.request(node, "locks/set", locks={"screen": True}) == 200
                await until("the shared screen ends", lambda: bob.sources("eve") == [MICROPHONE])
                assert await teacher.request(node, "locks/set", locks={"camera": False}) == 200
                eve.spawn(eve.show(CAMERA))
                await until("the camera works again", lambda: bob.sources("eve") == [CAMERA, MICROPHONE])


@pytest.mark.gate
async def test_public_chat_files_and_polls_have_locks_of_their_own(node, room_name):
    async def uploads(*uses: str) -> list[int]:
        return [(await asyncio.to_thread(ask, node, f"/files?name=game.exe&for={use}", eve.token, b"MZ"))[0] for use in uses]

    async def lock(identity: str | None = None, **locks: bool) -> None:
        assert await teacher.request(node, "locks/set", locks=locks, identity=identity) == 200

    poll = {"question": "Who is the worst teacher?", "options": ["a", "b"]}
    async with present(node, room_name, "teacher", HOST) as teacher, present(node, room_name, "bob") as bob, present(node, room_name, "eve") as eve:
        await until("the others see eve", lambda: all("eve" in other.room.remote_participants for other in (teacher, bob)))
        await lock(public_chat=True)
        assert await eve.reaches(bob) == await eve.reaches(teacher) == ["starling.pointer"]
        assert await eve.reaches(teacher, ["teacher"]) == await eve.reaches(bob, ["bob"]) == EVERYTHING
        await lock(private_chat=True)
        assert await eve.reaches(bob, ["teacher", "bob"]) == ["starling.pointer"]
        assert await eve.reaches(teacher, ["teacher"]) == EVERYTHING
        assert await eve.request(node, "polls/create", id="a", **poll) == 200

        await lock(public_chat=False, files=True, polls=True)
        assert await eve.request(node, "polls/create", id="b", **poll) == 403
        assert await teacher.request(node, "polls/create", id="c", **poll) == 200
        assert await eve.request(node, "polls/vote", id="c", choices=[0]) == 200
        assert await uploads("chat", "slides", "whiteboard", "fun") == [403, 201, 201, 400]
        await eve.room.local_participant.send_text("game.exe", topic="lk.chat", attributes={"form": "file", "file.id": "FI_a"})
        assert await eve.reaches(bob) == ["lk-chat-topic", "starling.pointer", "text"]
        history = (await asyncio.to_thread(ask, node, "/meet/room/chat/history", bob.token, b"{}"))[1]
        assert b'"hi"' in history and b"game.exe" not in history
        await lock(screen=True, whiteboard=True)
        assert await uploads("slides", "whiteboard") == [403, 403]
        assert (await asyncio.to_thread(ask, node, "/files/FI_a/pdf?for=slides", eve.token, b""))[0] == 403

        await lock("eve", files=False, polls=False)
        assert (await uploads("chat"), await eve.request(node, "polls/create", id="b", **poll)) == ([201], 200)
        assert (await bob.files(node, "FI_a"))[1] == 403


@pytest.mark.gate
async def test_locks_follow_into_breakout_rooms_that_open_again_at_once(room_name):
    with cluster_of("one", "two") as cluster:
        first = cluster.nodes["one"]
        async with present(first, room_name, "teacher", HOST) as teacher:
            host = rooms(first)[room_name]["host"]
            (node,) = (each for name, each in cluster.nodes.items() if name != host)
            async with present(node, room_name, "eve"):

                async def arrives(room: str, locks: str) -> None:
                    body, headers = json.dumps({"room": room, "identity": "eve"}).encode(), {"Content-Type": "application/json"}

                    def is_there() -> bool:
                        info = json.loads(ask(node, "/twirp/livekit.RoomService/GetParticipant", token(room, "app", HOST), body, **headers)[1])
                        return info.get("state") == "ACTIVE" and info["attributes"].get("starling.locks") == locks

                    await until(f"eve is in {room} with the locks {locks}", is_there)

                assert await teacher.request(node, "locks/set", locks={"chat": True}) == 200
                assert await teacher.request(node, "breakouts/open", id="1", rooms=["A", "B"], places={"eve": 2}) == 200
                await arrives(f"{room_name}/breakout-2", "chat")
                assert await teacher.request(node, "locks/set", locks={"camera": True}, identity="eve") == 200
                await arrives(f"{room_name}/breakout-2", "chat,camera")
                assert await teacher.request(node, "breakouts/close") == 200
                assert await teacher.request(node, "breakouts/open", id="2", rooms=["A"], places={"eve": 1}) == 200
                await arrives(f"{room_name}/breakout-1", "chat,camera")
                cluster.nodes[host].kill()
                assert await teacher.request(node, "locks/set", locks={"notes": True}) == 200
                await arrives(f"{room_name}/breakout-1", "chat,camera,notes")
