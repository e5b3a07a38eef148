"""Recordings are uploaded to the buckets of applications, and are not lost when that fails."""

import asyncio
import contextlib
import json
import re
import urllib.request
from email.header import decode_header, make_header

import pytest
from admin.test_admin import run
from harness.cluster import admin, cluster_of
from harness.node import KEY, SECRET, Node
from harness.participant import participants, until
from livekit import api
from livekit_api.test_agent_protocol import call
from livekit_api.test_webhooks import receiver
from storage.s3 import s3_server
from storage.s3_servers import SERVERS, Port
from werkzeug.serving import make_server
from werkzeug.utils import redirect

from recording.other_clouds import azurite, google
from recording.test_recording_requests import record, volume
from recording.test_recordings import download, egress_api, only, over, probe

COMPLETE, ENDING, FAILED = api.EgressStatus.EGRESS_COMPLETE, api.EgressStatus.EGRESS_ENDING, api.EgressStatus.EGRESS_FAILED


def target(store, **changes) -> api.S3Upload:
    endpoint, key, secret, region = store.environment.values()
    fields = {"endpoint": endpoint, "access_key": key, "secret": secret, "region": region, "bucket": store.bucket, "force_path_style": True}
    return api.S3Upload(**{**fields, **changes})


def sound(room: str, **bucket) -> api.RoomCompositeEgressRequest:
    """The request with which La Suite Meet records for a transcript."""
    file = api.EncodedFileOutput(file_type=api.EncodedFileType.OGG, filepath=f"recordings/{room}.ogg", **bucket)
    return api.RoomCompositeEgressRequest(room_name=room, audio_only=True, file_outputs=[file])


def codecs(content: bytes, folder) -> set[str]:
    (folder / "file").write_bytes(content)
    found = probe(folder / "file")
    assert found.pop("duration") > 1
    return set(found)


@contextlib.asynccontextmanager
async def speaking(node, room: str):
    async with participants(node, room, True, "ada") as (ada,), egress_api(node) as egress:
        await ada.publish_audio()
        yield egress


async def stopped_until(egress, request, details: str) -> api.EgressInfo:
    """Records for a moment, and waits until `details` has a text."""
    begun = await egress.start_room_composite_egress(request)
    await asyncio.sleep(2)
    await egress.stop_egress(api.StopEgressRequest(egress_id=begun.egress_id))
    async with asyncio.timeout(60):
        while details not in (info := await only(egress, begun.egress_id)).details:
            assert info.status <= ENDING, info
            await asyncio.sleep(0.1)
    return info


async def pipe(reader, writer) -> None:
    with contextlib.closing(writer), contextlib.suppress(ConnectionError):
        while data := await reader.read(65536):
            writer.write(data)
            await writer.drain()


def actor_states(node) -> str:
    name = admin(node, "cluster")["node_id"]
    return "".join(
        run(node, "node", "actors", name, actor)
        for actor in re.findall(r"\b\d+\.\d+\b(?= +(?:room|archive|keeper))", run(node, "node", "actors", name))
    )


@pytest.mark.gate
async def test_a_recording_and_its_manifest_reach_the_bucket_and_no_secret_is_shown(room_name, tmp_path):
    with s3_server() as store, receiver() as hooks, Node((*hooks.flags, "--set", "logging.level=debug")) as node:
        secrets = {"access_key": "HIDDEN1", "secret": "HIDDEN2", "session_token": "HIDDEN3"}
        headers = {"metadata": {"team": "a", "title": "Übung"}, "content_disposition": 'attachment; filename="Réunion 1.ogg"'}
        request = sound(room_name, s3=target(store, tagging="keep=30%20days", **headers, **secrets))
        async with speaking(node, room_name) as egress:
            begun = await egress.start_room_composite_egress(request)
            await asyncio.sleep(2)
            states = actor_states(node)
            shown = [begun, await only(egress, begun.egress_id), await egress.stop_egress(api.StopEgressRequest(egress_id=begun.egress_id))]
            info = await over(egress, begun.egress_id)
        await until("the last webhook", lambda: any(event.event == "egress_ended" for event in hooks.events))
        assert room_name in states and "HIDDEN" not in str([states, shown, info, hooks.events, admin(node, "recordings"), node.tail(100_000)])
        name, folder = f"recordings/{room_name}.ogg", f"{store.environment['AWS_ENDPOINT_URL']}/meetings/recordings"
        assert (info.status, info.file.filename, info.file.location) == (COMPLETE, name, f"{folder}/{room_name}.ogg"), info
        assert info.manifest_location == f"{folder}/{info.egress_id}.json"
        head = store.client.head_object(Bucket=store.bucket, Key=name)
        assert (head["ContentType"], head["ContentLength"]) == ("audio/ogg", info.file.size)
        assert {key: str(make_header(decode_header(value))) for key, value in head["Metadata"].items()} == headers["metadata"]
        assert head["ContentDisposition"] == "attachment; filename=\"R_union_1.ogg\"; filename*=UTF-8''R%C3%A9union%201.ogg"
        assert store.client.get_object_tagging(Bucket=store.bucket, Key=name)["TagSet"] == [{"Key": "keep", "Value": "30 days"}]
        assert codecs(store.read(name), tmp_path) == {"opus"}
        ids = {field: getattr(info, field) for field in ("egress_id", "room_id", "room_name", "started_at", "ended_at")}
        assert json.loads(store.read(f"recordings/{info.egress_id}.json")) == {**ids, "files": [{"filename": name, "location": info.file.location}]}


async def test_start_egress_routes_audio_and_sends_three_types_to_three_clouds(room_name, tmp_path, monkeypatch):
    with s3_server() as store, azurite("acme", "films") as (endpoint, key, container), google() as (credentials, objects):
        monkeypatch.setenv("AZURE_STORAGE_ENDPOINT", endpoint)
        azure = api.StorageConfig(azure=api.AzureBlobUpload(account_name="acme", account_key=key, container_name="films"))
        gcp = api.StorageConfig(gcp=api.GCPUpload(bucket="films", credentials=credentials))
        outputs = [
            api.Output(file=api.FileOutput(filepath="{publisher_identity}")),
            api.Output(file=api.FileOutput(filepath="Größe #1 100%", file_type=api.EncodedFileType.MP3), storage=azure),
            api.Output(file=api.FileOutput(filepath="a", file_type=api.EncodedFileType.OGG, disable_manifest=True), storage=gcp),
        ]
        audio = api.AudioConfig(routes=[api.AudioRoute(participant_identity="bob", channel=api.AudioChannel.AUDIO_CHANNEL_RIGHT)])
        media = api.MediaSource(participant_video=api.ParticipantVideo(identity="ada"), audio=audio)
        request = api.StartEgressRequest(room_name=room_name, media=media, outputs=outputs, storage=api.StorageConfig(s3=target(store)))
        with Node() as node:
            async with participants(node, room_name, True, "ada", "bob") as (ada, bob), egress_api(node) as egress:
                await asyncio.gather(ada.publish_video(), ada.publish_audio(), bob.publish_audio())
                begun = await egress.start_egress(request)
                await asyncio.sleep(3)
                call(node, "RemoveParticipant", room_name, identity="ada")
                info = await over(egress, begun.egress_id)
        assert (info.status, [file.filename for file in info.file_results]) == (COMPLETE, ["ada.mp4", "Größe #1 100%.mp3", "a.ogg"]), info
        assert info.file_results[1].location == f"{endpoint}/films/Größe #1 100%.mp3"
        assert codecs(store.read("ada.mp4"), tmp_path) == {"h264", "aac"}
        assert codecs(container.download_blob("Größe #1 100%.mp3").readall(), tmp_path) == {"mp3"}
        assert len(json.loads(container.download_blob(f"{info.egress_id}.json").readall())["files"]) == 3
        assert list(objects) == ["/films/a.ogg"] and codecs(objects["/films/a.ogg"][1], tmp_path) == {"opus"}
        assert volume(tmp_path / "file", 0) < -60 and volume(tmp_path / "file", 1) > -30


async def test_the_default_bucket_gets_a_copied_track_with_a_presigned_location(room_name, tmp_path):
    with SERVERS["garage"]() as store:
        s3 = {field.name: value for field, value in target(store).ListFields()}
        (tmp_path / "node.yaml").write_text(json.dumps({"storage": {"prefix": "all", "generate_presigned_url": True, "s3": s3}}))
        with Node(("--config", str(tmp_path / "node.yaml"))) as node:
            async with participants(node, room_name, True, "ada") as (ada,), egress_api(node) as egress:
                camera = await ada.publish_video()
                await until("the room has the track", lambda: call(node, "GetParticipant", room_name, identity="ada")["tracks"])
                media, outputs = api.MediaSource(video_track_id=camera), [{"file": {"filepath": name}} for name in ("{track_source}", "copy")]
                request = api.StartEgressRequest(room_name=room_name, media=media, outputs=outputs, preset=api.EncodingOptionsPreset.PASSTHROUGH)
                info = await record(egress, egress.start_egress(request))
        assert set(store.objects("")) == {"all/camera.webm", "all/copy.webm", f"all/{info.egress_id}.json"}, info
        with urllib.request.urlopen(info.file.location) as response:
            assert codecs(response.read(), tmp_path) == {"vp8"}


async def test_a_refused_upload_keeps_the_recording_and_can_be_retried(room_name, tmp_path):
    with SERVERS["minio"]() as store, Node(("--set", "recording.keep=1s")) as node:
        async with speaking(node, room_name) as egress:
            requests = sound(room_name, s3=target(store, secret="wrong")), sound(room_name, s3=target(store, bucket="later"))
            requests += (sound(room_name, s3=target(store, endpoint=target(store).endpoint.removeprefix("http://"))),)
            wrong, missing, plain = await asyncio.gather(*(record(egress, egress.start_room_composite_egress(request)) for request in requests))
            assert plain.status == FAILED and "starts with http://" in plain.error, plain
            assert wrong.status == FAILED and "S3 bucket meetings" in wrong.error and "403 Forbidden, SignatureDoesNotMatch" in wrong.error, wrong
            assert missing.status == FAILED and "NoSuchBucket" in missing.error and missing.backup_storage_used, missing
            await asyncio.sleep(3)
            download(node, wrong, tmp_path / "kept")
            assert "opus" in probe(tmp_path / "kept")
            store.bucket = "later"
            store.client.create_bucket(Bucket=store.bucket)
            run(node, "recording", "retry", missing.egress_id)
            await until("the file and its manifest are there", lambda: len(store.objects("")) == 2)
        assert codecs(store.read(f"recordings/{room_name}.ogg"), tmp_path) == {"opus"}


@pytest.mark.parametrize("is_killed", [False, True])
async def test_an_upload_outlasts_a_server_that_is_away_and_a_killed_node(room_name, tmp_path, is_killed):
    port = Port()
    with SERVERS["minio"]() as store, cluster_of("one", "two", "three") as cluster:

        async def forward(reader, writer) -> None:
            far_reader, far_writer = await asyncio.open_connection(*store.environment["AWS_ENDPOINT_URL"].removeprefix("http://").split(":"))
            await asyncio.gather(pipe(reader, far_writer), pipe(far_reader, writer))

        async with speaking(cluster.nodes["one"], room_name) as egress:
            info = await stopped_until(egress, sound(room_name, s3=target(store, endpoint=f"http://{port.address}")), "attempt 3")
        assert "Connection refused" in info.details and info.ended_at == 0, info
        if is_killed:
            next(node for node in cluster.nodes.values() if "recording not uploaded" in node.tail(1000)).kill()
        await asyncio.sleep(5 if is_killed else 60)
        async with await asyncio.start_server(forward, *port.address.split(":")):
            async with egress_api(next(node for node in cluster.nodes.values() if node.alive)) as egress:
                info = await over(egress, info.egress_id)
        assert (info.status, info.error, info.details) == (COMPLETE, "", ""), info
        assert codecs(store.read(f"recordings/{room_name}.ogg"), tmp_path) == {"opus"}


class ProductionNode(Node):
    MODE = ("--keys", f"{KEY}: {SECRET}", "--bind", "127.0.0.1", "--set", "rtc.node_ip=127.0.0.1", "--data-dir", "data")


async def test_loopback_is_refused_without_the_setting_by_address_and_by_name(room_name):
    with s3_server() as store, ProductionNode() as node:
        call(node, "CreateRoom", room_name, name=room_name)
        port, requests = store.environment["AWS_ENDPOINT_URL"].rsplit(":", 1)[1], len(store.server.requests)
        async with egress_api(node) as egress:
            for host in ("127.0.0.1", "localhost", "2130706433", "[::ffff:127.0.0.1]"):
                url = f"http://{host}:{port}"
                for bucket in (target(store, endpoint=url), target(store, proxy=api.ProxyConfig(url=url))):
                    with pytest.raises(api.TwirpError, match=r"egress\.allowed_networks"):
                        await egress.start_room_composite_egress(sound(room_name, s3=bucket))
            with pytest.raises(api.TwirpError, match="needs a bucket"):
                await egress.start_room_composite_egress(api.RoomCompositeEgressRequest(room_name=room_name, file_outputs=[{}, {"filepath": "b"}]))
        tracks = api.AutoTrackEgress(s3=target(store))
        async with api.LiveKitAPI(f"http://{node.address}", KEY, SECRET) as client:
            with pytest.raises(api.TwirpError, match=r"egress\.allowed_networks"):
                await client.room.create_room(api.CreateRoomRequest(name="other", egress=api.RoomEgress(tracks=tracks)))
        assert len(store.server.requests) == requests


async def test_a_redirect_is_not_followed(node, room_name):
    with s3_server() as store:
        elsewhere = redirect(f"{store.environment['AWS_ENDPOINT_URL']}/meetings/a", 307)
        server = make_server("127.0.0.1", 0, elsewhere, threaded=True)
        serving = asyncio.create_task(asyncio.to_thread(server.serve_forever))
        try:
            async with speaking(node, room_name) as egress:
                await stopped_until(egress, sound(room_name, s3=target(store, endpoint=f"http://127.0.0.1:{server.server_port}")), "307")
        finally:
            server.shutdown()
            await serving
        assert not store.objects("")
