"""A token and a host's mute hold against everything that a client can do by itself."""

import asyncio

import pytest
from harness.cluster import cluster_of, post
from harness.cutting_proxy import proxy
from harness.node import server_token, token
from harness.participant import joined, until
from harness.signal_client import Session, open_socket
from livekit.protocol import models, rtc
from websockets.exceptions import InvalidStatus

from livekit_api.agent_worker import Worker

SOURCES = {"microphone": models.AUDIO, "screen_share_audio": models.AUDIO, "camera": models.VIDEO, "screen_share": models.VIDEO}


@pytest.fixture
def node():
    with cluster_of("one") as cluster:
        yield cluster.nodes["one"]


@pytest.mark.gate
def test_the_token_of_a_job_registers_no_worker(node):
    with Worker(node) as worker:
        worker.register("")
        with Session(node, token("support", "ada")):
            _, assignment = worker.accept()
            with Session(node, assignment.token) as agent:
                refreshed = agent.receive("refresh_token").refresh_token

    for access in (assignment.token, refreshed, server_token(agent=True, room="support"), server_token(agent=True, roomJoin=True)):
        with pytest.raises(InvalidStatus) as refused:
            open_socket(node, access, "/agent")
        assert refused.value.response.status_code in (401, 403)


@pytest.mark.gate
def test_a_permitted_source_carries_only_its_own_type(node):
    for source, own_type in SOURCES.items():
        with Session(node, token("stage", source, {"canPublishSources": [source]})) as session:
            other_type = models.AUDIO + models.VIDEO - own_type
            session.send(add_track={"cid": "other", "type": other_type, "source": source.upper()})
            assert session.receive("request_response").request_response.reason == rtc.RequestResponse.INVALID_REQUEST

            session.send(add_track={"cid": "own", "type": own_type, "source": source.upper()})
            assert session.receive("track_published").track_published.cid == "own"


@pytest.mark.gate("rejoin")
@pytest.mark.parametrize("way", ["resume", "rejoin"])
async def test_a_mute_during_an_outage_holds(node, way):
    async with (
        proxy(node, "/rtc") as line,
        joined(f"ws://{node.address}", token("class", "host")) as host,
        joined(f"ws://{line.address}", token("class", "guest"), single=False) as guest,
    ):
        sid = await guest.publish_audio()
        await until("the host hears the guest", lambda: host.audio.get("guest", {}).get("audible"))

        # The SDK would join again after one refused resume.
        line.is_open.clear()
        for connection in line.connections:
            connection.close()
        request = {"room": "class", "identity": "guest", "track_sid": sid, "muted": True}
        access = server_token(roomAdmin=True, room="class")
        assert (await asyncio.to_thread(post, node, "/twirp/livekit.RoomService/MutePublishedTrack", access, request))[0] == 200

        line.refused = b"reconnect=1" if way == "rejoin" else None
        line.is_open.set()
        await until("the guest is back", lambda: "reconnected" in guest.events, 60)
        tracks_at = lambda person: list(person.track_publications.values())  # noqa: E731
        await until("the guest's SDK has muted", lambda: [it.muted for it in tracks_at(guest.room.local_participant)] == [True])
        await until("the host sees it", lambda: [it.muted for it in tracks_at(host.room.remote_participants["guest"])] == [True])
        assert (tracks_at(guest.room.local_participant)[0].sid == sid) == (way == "resume")
