"""Transcripts and captions with a mock of the endpoint, which is slow, away or answers nonsense, while nodes die."""

import asyncio
import json
from pathlib import Path

import pytest
from admin.test_admin import run
from harness.cluster import Cluster, cluster_of, get, metric, operate, post, rooms
from harness.node import Node, admin_token, server_token, token
from harness.participant import until
from recording.test_recordings import COMPOSED_S, storage  # noqa: F401

from meetings.speech import (
    API_KEY,
    AZURE_PATH,
    AZURE_QUERY,
    DROP,
    HANG,
    SENTENCE,
    MockEndpoint,
    composed,
    recorded,
    samples_of,
    speakers,
    transcript,
    transcript_file,
)

MARKUP = "<script>a</script> --> & b"


async def record_sentences(node, room_name: str, *identities: str):
    async with speakers(node, room_name, *identities) as everyone, recorded(node, everyone[0]) as info:
        everyone[0].request(node, "language", language="de")
        sentence = samples_of(SENTENCE)
        await asyncio.gather(*(each.say(sentence) for each in everyone))
    return await composed(node, info)


def repeat(node, info) -> int:
    return post(node, f"/admin/api/v1/recordings/{info.egress_id}/transcribe", admin_token("operator"), {})[0]


def copies(folder) -> list[Path]:
    return list(Path(folder).glob("storage/transcripts/*"))


async def test_a_transcript_outlives_its_node_and_a_bad_endpoint(room_name, storage, tmp_path):  # noqa: F811
    with MockEndpoint(MARKUP, HANG) as endpoint:
        args = (*endpoint.flags(requests_max=1, timeout="3s"), *storage.args, "--set", "logging.level=debug")
        with cluster_of("one", "two", "three", args=args) as cluster:
            info = await record_sentences(cluster.nodes["one"], room_name, "ada", "bob", "cem", "dia", "eve")
            await until("the second request hangs", lambda: len(endpoint.requests) >= 2, COMPOSED_S)
            [worker] = [node for node in cluster.nodes.values() if "transcript started" in node.log.read_text()]
            worker.kill()
            endpoint.answers = [(200, "<html>"), HANG, (401, f"wrong key {API_KEY}"), DROP]
            node, other = (node for node in cluster.nodes.values() if node.alive)
            found = await transcript(node, info)
            assert [cue["text"] for cue in found["cues"]] == [MARKUP]
            gaps = [part["reason"] for part in found["missing"]]
            assert set(gaps) == {"invalid", "refused", "timeout", "unavailable"}
            assert transcript_file(node, info, "txt")[1].count("[missing until 00:00:") == len(gaps)
            assert "&lt;script&gt;a&lt;/script&gt; --&gt; &amp; b" in transcript_file(other, info, "vtt")[1]

            endpoint.answers, endpoint.requests = [(429, ""), (503, ""), "Again."], []
            assert repeat(node, info) == 200
            found = await transcript(node, info)
            assert (sorted({cue["name"] for cue in found["cues"]}), found["missing"]) == (["Ada", "Bob", "Cem", "Dia", "Eve"], [])
            assert endpoint.requests == [{"model": "whisper-1", "language": "de", "response_format": "json"}] * (len(gaps) + 2)
            assert repeat(node, info) == 409

            path = f"/recordings/{info.egress_id}"
            link = json.loads(post(node, f"{path}/links", server_token(roomRecord=True), {})[1])["path"].split("/")[-1]
            assert json.loads(get(node, f"{path}/status?link={link}")[1])["transcript"] == "complete"
            assert get(node, f"{path}/transcript.txt?link={link}")[0] == 200
            for stranger in (token(room_name, "bob"), token("other", "bob", {"roomRecord": True, "onlyRoom": True})):
                assert get(node, f"{path}/transcript.txt", stranger)[0] == get(node, path, stranger)[0]
            run(node, "backup", tmp_path / "backup.tar")
            operate(node, f"recordings/{info.egress_id}/delete")
            for each in (node, other):
                assert transcript_file(each, info)[0] == 404
                await until("no copy is left", lambda each=each: not copies(Path(cluster.directory.name) / each.name))
            assert not storage.args or not storage.store.objects("live/transcripts/")
            logs = "".join(each.log.read_text() for each in cluster.nodes.values())
            assert (API_KEY in logs, MARKUP in logs, "requests to transcription.url fail" in logs) == (False, False, True)
    with Node(("--data-dir", str(tmp_path / "restored"))) as restored:
        run(restored, "restore", tmp_path / "backup.tar")
        assert await transcript(restored, info) == found


async def test_an_older_recording_is_transcribed_on_request_and_both_expire(room_name, tmp_path):
    data = ("--data-dir", str(tmp_path))
    with Node(data) as node:
        info = await record_sentences(node, room_name, "ada")
        assert (transcript_file(node, info)[0], repeat(node, info)) == (404, 409)
    with MockEndpoint("Hello.") as endpoint, Node((*data, *endpoint.flags())) as node:
        assert (transcript_file(node, info)[0], repeat(node, info)) == (404, 200)
        assert [cue["text"] for cue in (await transcript(node, info))["cues"]] == ["Hello."]
        assert len(copies(tmp_path)) == 1
    with Node((*data, "--set", "recording.keep=1s")):
        await until("the transcript has expired", lambda: not copies(tmp_path))


async def test_azure_gets_its_version_and_key_header_and_auto_is_passed_on(room_name, tmp_path):
    with MockEndpoint(" As antic\nipated.\n") as endpoint:
        url = f"http://127.0.0.1:{endpoint.server_port}{AZURE_PATH}?{AZURE_QUERY}"
        with Node(("--data-dir", str(tmp_path), *endpoint.flags(url=url, language="auto"))) as node:
            async with speakers(node, room_name, "ada") as (ada,), recorded(node, ada) as info:
                await ada.say(samples_of(SENTENCE))
            found = await transcript(node, await composed(node, info))
    assert ([cue["text"] for cue in found["cues"]], endpoint.requests[0]["language"]) == (["As anticipated."], "auto")


@pytest.mark.parametrize(
    "setting",
    [
        f"url=https://me:{API_KEY}@127.0.0.1/v1",
        f"url=https://127.0.0.1/v1?api-version=1&key={API_KEY}",
        "url=localhost:8000",
        "language=English",
        "requests_max=0",
    ],
)
def test_a_wrong_setting_is_refused_without_its_value(setting):
    node = Node(("--set", f"transcription.{setting}"), wait=False)
    try:
        assert node.process.wait(20) != 0
        assert f"transcription.{setting.split('=')[0]} is" in node.tail()
        assert API_KEY not in node.tail()
    finally:
        node.stop()


async def test_captions_continue_after_a_move_and_the_death_of_each_node(room_name):
    sentence = samples_of(SENTENCE)
    with MockEndpoint(MARKUP) as endpoint, Cluster(endpoint.flags(timeout="2s")) as cluster:
        for name, roles in {"door": "record", "one": "room", "two": "room", "three": "transcode", "four": "transcode"}.items():
            cluster.start(name, "--set", f"roles=[{roles}]")
        cluster.await_all()
        door = cluster.nodes["door"]
        async with speakers(door, room_name, "ada", "bob") as (ada, bob):

            async def captioned(text: str) -> None:
                endpoint.answers = [text]
                async with asyncio.timeout(40):
                    while not any(each["text"] == text for each in bob.captions):
                        await ada.say(sentence, 1.5)

            await ada.say(sentence)
            assert not endpoint.requests, "no sound is sent while nobody reads"
            assert (bob.request(door, "language", language="fr"), ada.request(door, "language", language="fr\r\n")) == (403, 400)
            ada.request(door, "language", language="fr")
            assert bob.request(door, "read", reads=True) == {"available": True, "active": True, "failing": False, "language": "fr"}
            await captioned(MARKUP)
            assert bob.captions[0].items() >= {"identity": "ada", "lk.transcribed_track_id": ada.track, "lk.transcription_final": "true"}.items()

            endpoint.answers = [HANG]
            await ada.say(sentence)
            await until("the failure is shown", lambda: bob.request(door, "read", reads=True)["failing"])
            next(node for node in cluster.nodes.values() if metric(node, "starling_captions_rooms")).kill()
            await captioned("Another node transcribes.")
            await asyncio.to_thread(operate, door, f"rooms/{room_name}/move")
            await captioned("The room has moved.")
            cluster.nodes[rooms(door)[room_name]["host"]].kill()
            await captioned("The host has died.")
            assert ({each["language"] for each in endpoint.requests}, ada.captions, ada.room.is_recording) == ({"fr"}, [], False)

            assert not bob.request(door, "read", reads=False)["active"]
            await until("the captions end", lambda: not any(metric(node, "starling_captions_rooms") for node in cluster.nodes.values() if node.alive))
