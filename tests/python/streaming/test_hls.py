"""Rooms go live as HLS that every node serves, as segments in a bucket, and as images."""

import asyncio
import json
import re
import subprocess
import time
import urllib.error
import urllib.request

import pytest
from harness.cluster import Cluster, admin, post, rooms, until
from harness.node import Node, token
from harness.participant import participants
from livekit import api
from livekit_api.test_agent_protocol import call
from livekit_api.test_webhooks import move, receiver
from recording.test_recordings import download, egress_api, only, over, probe
from recording.test_uploads import COMPLETE, FAILED, ProductionNode, actor_states, pipe, target
from storage.s3 import s3_server
from storage.s3_servers import Port, minio

from streaming.test_streams import ROOMY, SMALL, status, stop

RECORDER = {"roomJoin": False, "roomRecord": True}


def composite(room: str, **outputs) -> api.RoomCompositeEgressRequest:
    return api.RoomCompositeEgressRequest(room_name=room, advanced=SMALL, **outputs)


def fetch(url: str) -> tuple[int, bytes]:
    try:
        response = urllib.request.urlopen(url, timeout=20)
    except urllib.error.HTTPError as error:
        response = error
    with response:
        assert response.headers["Access-Control-Allow-Origin"] == "*"
        return response.status, response.read()


def playlist(url: str) -> str:
    return until("the playlist is there", lambda: (answer := fetch(url))[0] == 200 and answer[1].decode())


def tag(text: str, name: str) -> int:
    return int(re.search(rf"#EXT-X-{name}:(\d+)", text)[1])


def uris(text: str) -> list[str]:
    return [line for line in text.splitlines() if not line.startswith("#")]


def link(node, begun) -> dict:
    code, body = post(node, f"/recordings/{begun.egress_id}/links", token("", "ops", RECORDER), {})
    assert code == 200, body
    return json.loads(body)


def segments_at_least(count: int):
    return lambda info: info.segment_results[0].segment_count >= count


def copy_of(store, prefix: str, folder) -> None:
    for key in store.objects(prefix):
        (folder / key).parent.mkdir(parents=True, exist_ok=True)
        (folder / key).write_bytes(store.read(key))


def decoded_frames(source) -> int:
    """Pictures of a playlist, which ffmpeg has to read without an error."""
    done = subprocess.run(
        ["ffmpeg", "-v", "error", "-i", source, "-map", "0:v", "-fps_mode", "passthrough", "-f", "framecrc", "-"],
        capture_output=True,
        text=True,
        check=True,
    )
    assert not done.stderr, done.stderr
    return len(uris(done.stdout))


def image_size(path) -> str:
    return subprocess.check_output(
        ["ffprobe", "-v", "error", "-show_entries", "stream=codec_name,width,height", "-of", "csv=p=0", path], text=True
    ).strip()


@pytest.mark.gate
async def test_a_node_serves_hls_to_viewers_with_a_link(room_name):
    with Node(ROOMY) as node:
        call(node, "CreateRoom", room_name, name=room_name)
        async with egress_api(node) as egress:
            begun = await egress.start_room_composite_egress(composite(room_name, segment_outputs=[{"segment_duration": 1}]))
            links = link(node, begun)
            url, base = links["playlist"], links["playlist"].removesuffix("index.m3u8")
            assert links["path"].startswith(f"/w/{begun.egress_id}/") and b"<script" in fetch(links["url"])[1]
            text = playlist(url)
            hint = re.search(r'PRELOAD-HINT:TYPE=PART,URI="(.*)"', text)[1]
            assert fetch(base + hint)[1][4:8] == b"moof"
            awaited = tag(text, "MEDIA-SEQUENCE") + len(uris(text)) + 1
            assert f"-{awaited}.m4s" in uris(playlist(f"{url}?_HLS_msn={awaited}"))[-1]
            public = f"http://{node.address}{begun.segment_results[0].playlist_location}"
            wrong = [
                public,
                public.replace("index", "A" * 22 + "/index"),
                f"{url}?_HLS_part=1",
                f"{url}?_HLS_msn=x",
                f"{url}?_HLS_msn={awaited + 1_000}",
                f"{base}part-1-1.m4s",
                f"{base}x",
            ]
            assert [fetch(it)[0] for it in wrong] == [401, 401, 400, 400, 400, 404, 404]
            info = await stop(egress, begun)
        (result,) = info.segment_results
        assert info.status == COMPLETE and result.segment_count >= 3 and result.size and 0 < result.started_at < result.ended_at, info
        until("the playlist has its end", lambda: playlist(url).endswith("#EXT-X-ENDLIST\n"))
        assert decoded_frames(url) == round(30 * sum(map(float, re.findall(r"EXTINF:([\d.]+)", playlist(url)))))


async def test_hls_and_the_default_bucket_outlast_the_host_and_the_composer(room_name, tmp_path):
    with minio() as store:
        bucket = target(store)
        settings = {
            "endpoint": bucket.endpoint,
            "bucket": bucket.bucket,
            "access_key": bucket.access_key,
            "secret": bucket.secret,
            "force_path_style": "true",
        }
        flags = [word for key, value in settings.items() for word in ("--set", f"egress.storage.s3.{key}={value}")]
        with Cluster((*ROOMY, *flags, "--set", "egress.public_hls=true")) as cluster:
            for name in "abxy":
                cluster.start(name, "--roles", "room" if name in "ab" else "transcode")
            cluster.await_all()
            node = cluster.nodes["a"]
            call(node, "CreateRoom", room_name, name=room_name)
            if rooms(node)[room_name]["host"] == "a":
                move(node, room_name, "b")
            async with egress_api(node) as egress:
                begun = await egress.start_room_composite_egress(
                    composite(room_name, segment_outputs=[{"filename_prefix": "show/s", "segment_duration": 2}])
                )
                urls = {name: f"http://{it.address}/hls/{begun.egress_id}/index.m3u8" for name, it in cluster.nodes.items()}
                first = uris(playlist(urls["a"]))[0]
                assert len({fetch(url.replace("index.m3u8", first)) for url in urls.values()}) == 1
                assert fetch(urls["a"].replace(begun.egress_id, "EG_other"))[0] == 404
                cluster.nodes["b"].kill()
                await status(egress, begun, segments_at_least(5))
                before = playlist(urls["a"])
                assert tag(before, "DISCONTINUITY-SEQUENCE") == 0 and "#EXT-X-DISCONTINUITY\n" not in before
                (composer,) = admin(node, "recordings")["recordings"][0]["composers"]
                cluster.nodes[composer].kill()
                after = until("another node continues", lambda: "#EXT-X-DISCONTINUITY\n" in (text := playlist(urls["a"])) and text)
                assert tag(after, "MEDIA-SEQUENCE") > tag(before, "MEDIA-SEQUENCE") + len(uris(before))
                info = await stop(egress, begun)
        (result,) = info.segment_results
        assert (info.status, info.retry_count) == (COMPLETE, 1) and result.playlist_location.endswith("/show/s.m3u8"), info
        copy_of(store, "show/", tmp_path)
        text = (tmp_path / "show/s.m3u8").read_text()
        assert uris(text) == [f"s_{number:05}.ts" for number in range(result.segment_count)] and text.count("DISCONTINUITY") == 1
        assert abs(decoded_frames(tmp_path / "show/s.m3u8") - 30 * result.duration / 1e9) <= 1


async def test_segments_and_images_reach_a_bucket_that_was_away_and_no_secret_is_shown(room_name, tmp_path):
    with minio() as store, receiver() as hooks, Node((*ROOMY, *hooks.flags, "--set", "logging.level=debug")) as node:
        port, server_port = Port(), int(target(store).endpoint.rsplit(":", 1)[1])
        bucket = target(store, endpoint=f"http://{port.address}")

        async def forward(reader, writer) -> None:
            server_reader, server_writer = await asyncio.open_connection("127.0.0.1", server_port)
            await asyncio.gather(pipe(reader, server_writer), pipe(server_reader, writer))

        segments = api.SegmentedFileOutput(
            filename_prefix="a/{room_name}", playlist_name="a/all.m3u8", live_playlist_name="live.m3u8", segment_duration=1, s3=bucket
        )
        images = [
            api.ImageOutput(capture_interval=2, width=160, filename_prefix="a/small", s3=bucket),
            api.ImageOutput(
                capture_interval=1, filename_prefix="b/latest", filename_suffix="IMAGE_SUFFIX_NONE_OVERWRITE", disable_manifest=True, s3=bucket
            ),
        ]
        async with participants(node, room_name, True, "ada") as (ada,), egress_api(node) as egress:
            await ada.publish_flashes(0, [255, 255, 255], 440)
            begun = await egress.start_room_composite_egress(
                composite(room_name, segment_outputs=[segments], image_outputs=images, file_outputs=[{}])
            )
            away = await status(egress, begun, lambda info: "the upload to S3 bucket meetings failed" in info.details)
            await asyncio.sleep(3)
            server = await asyncio.start_server(forward, *port.address.split(":"))
            await status(egress, begun, lambda info: info.segment_results[0].segment_count >= 7 and not info.details)
            states = actor_states(node)
            info = await stop(egress, begun)
            server.close()
            download(node, info, tmp_path / "file.mp4")
        assert bucket.secret not in str([begun, away, states, info, hooks.events, admin(node, "recordings"), node.tail(100_000)])
        (result,) = info.segment_results
        assert (info.status, info.error, result.playlist_name, result.live_playlist_name) == (COMPLETE, "", "a/all.m3u8", "a/live.m3u8"), info
        copy_of(store, "", tmp_path)
        whole, live = ((tmp_path / "a" / name).read_text() for name in ("all.m3u8", "live.m3u8"))
        assert uris(whole) == [f"{room_name}_{number:05}.ts" for number in range(result.segment_count)] and uris(live) == uris(whole)[-5:]
        assert whole.endswith("#EXT-X-ENDLIST\n") and result.size == sum(store.objects(f"a/{room_name}").values())
        assert abs(decoded_frames(tmp_path / "a/all.m3u8") - 30 * result.duration / 1e9) <= 1
        assert {"h264", "aac"} <= set(probe(tmp_path / "a" / uris(whole)[2]))
        small, latest = info.image_results
        assert list(store.objects("a/small")) == [f"a/small_{number:05}.jpeg" for number in range(small.image_count)]
        assert list(store.objects("b/")) == ["b/latest.jpeg"] and abs(latest.image_count - 2 * small.image_count) <= 1 < small.image_count
        assert [image_size(tmp_path / name) for name in ("a/small_00001.jpeg", "b/latest.jpeg")] == ["mjpeg,160,90", "mjpeg,320,180"]
        manifest = json.loads(store.read(f"a/{info.egress_id}.json"))
        assert manifest["playlists"][0]["location"] == result.playlist_location and info.manifest_location.endswith(f"a/{info.egress_id}.json")


@pytest.mark.parametrize("may_read", [True, False], ids=["readable", "write-only"])
async def test_files_segments_and_images_in_one_folder_are_all_in_the_manifest(may_read, room_name, tmp_path):
    with s3_server() as store, Node(ROOMY) as node:
        store.server.refuses = lambda request: not may_read and request.method in ("GET", "HEAD")
        call(node, "CreateRoom", room_name, name=room_name)
        bucket = target(store)
        images = [{"capture_interval": 1, "width": width, "filename_prefix": "a/x", "s3": bucket} for width in (160, 96)]
        images.append({"capture_interval": 1, "filename_prefix": "b/x", "filename_suffix": "IMAGE_SUFFIX_TIMESTAMP", "s3": bucket})
        segments = {"filename_prefix": "a/x", "segment_duration": 1, "s3": bucket}
        files = [{"filepath": path, "s3": bucket} for path in ("a/x", "/a/x", "c/x")]
        async with participants(node, room_name, True, "ada") as (ada,), egress_api(node) as egress:
            await ada.publish_audio()
            request = composite(room_name, file_outputs=files, segment_outputs=[segments], image_outputs=images)
            begun = await egress.start_room_composite_egress(request)
            await status(egress, begun, lambda info: info.image_results[0].image_count >= 2)
            info = await stop(egress, begun)
        store.server.refuses = lambda _: False
        copy_of(store, "", tmp_path)

    def read(folder: str, ending: str = "json") -> dict:
        return json.loads((tmp_path / folder / f"{info.egress_id}.{ending}").read_text())

    def names(pattern: str) -> list[str]:
        return sorted(str(path.relative_to(tmp_path)) for path in tmp_path.rglob(pattern))

    assert (info.status, info.error) == (COMPLETE, ""), info
    assert [file["location"] for file in read("a")["files"]] == [file.location for file in info.file_results]
    assert "h264" in probe(tmp_path / "a/x.mp4")
    if may_read:
        assert read("a") == read("b") == read("c") and not names("*.live.json")
    lists = read("a", "json" if may_read else "live.json")
    assert [segment["filename"] for segment in lists["playlists"][0]["segments"]] == names("*.ts")
    assert sorted(image["filename"] for image in lists["images"]) == names("*.jpeg")
    assert len(lists["images"]) == sum(result.image_count for result in info.image_results)
    sizes = [image_size(tmp_path / f"{result.filename_prefix}_00001.jpeg") for result in info.image_results[:2]]
    assert sizes == ["mjpeg,160,90", "mjpeg,96,54"]


async def test_images_show_the_camera_undistorted_and_between_key_frames(room_name, tmp_path):
    with minio() as store, Node(ROOMY) as node:
        async with participants(node, room_name, True, "ada") as (ada,), egress_api(node) as egress:
            await ada.publish_video()
            square = {"capture_interval": 1, "width": 101, "height": 101, "filename_prefix": "i", "s3": target(store)}
            request = composite(room_name, image_outputs=[square], segment_outputs=[{"playlist_name": "all.m3u8", "s3": target(store)}])
            request.advanced.key_frame_interval = 4
            begun = await egress.start_room_composite_egress(request)
            await status(egress, begun, segments_at_least(2))
            assert (await stop(egress, begun)).image_results[0].image_count >= 6
        copy_of(store, "", tmp_path)
        grey = subprocess.check_output(["ffmpeg", "-v", "error", "-i", tmp_path / "i_00000.jpeg", "-pix_fmt", "gray", "-f", "rawvideo", "-"])
        # The camera's picture is bright at its right edge.
        assert len(grey) == 101 * 101 and grey[5 * 101 + 97] < 30 and grey[40 * 101 + 97] > 150
        text = (tmp_path / "all.m3u8").read_text()
        assert text.count("#EXT-X-PROGRAM-DATE-TIME:") == len(uris(text))


async def test_start_egress_serves_hls_although_its_stream_url_fails(room_name):
    with Node(ROOMY) as node:
        call(node, "CreateRoom", room_name, name=room_name)
        outputs = [{"segments": {}}, {"stream": {"urls": [f"rtmp://{Port().address}/live/key"]}}]
        request = {"room_name": room_name, "template": {"audio_only": True}, "advanced": {"width": 320, "height": 180}, "outputs": outputs}
        code, body = post(node, "/twirp/livekit.Egress/StartEgress", token("", "ops", RECORDER), request)
        assert code == 200, body
        begun = api.EgressInfo(egress_id=json.loads(body)["egress_id"])
        async with egress_api(node) as egress:
            info = await status(egress, begun, lambda info: info.stream_results[0].status == api.StreamInfo.Status.FAILED)
            await status(egress, begun, segments_at_least(info.segment_results[0].segment_count + 1))
            assert "ENDLIST" not in playlist(link(node, begun)["playlist"])
            call(node, "DeleteRoom", room_name, room=room_name)
            assert (await over(egress, begun.egress_id)).status == COMPLETE


async def test_wrong_credentials_fail_the_egress_with_the_reason(room_name):
    with minio() as store, Node(ROOMY) as node:
        call(node, "CreateRoom", room_name, name=room_name)
        async with egress_api(node) as egress:
            output = api.SegmentedFileOutput(segment_duration=1, s3=target(store, secret="HIDDEN"))
            began_at, begun = time.monotonic(), await egress.start_room_composite_egress(composite(room_name, segment_outputs=[output]))
            info = await over(egress, begun.egress_id)
            assert info.status == FAILED and "SignatureDoesNotMatch" in info.error and time.monotonic() - began_at < 30, info
            assert "HIDDEN" not in str([await only(egress, begun.egress_id), node.tail(100_000)])


async def test_outputs_that_cannot_be_served_are_refused(room_name):
    with ProductionNode() as node:
        call(node, "CreateRoom", room_name, name=room_name)
        keyless = {"bucket": "b", "endpoint": f"http://{Port().address}", "force_path_style": True}
        private, host = {**keyless, "access_key": "a", "secret": "b"}, token(room_name, "host", {"roomRecord": True, "onlyRoom": True})
        for outputs, cause in [
            ({"segment_outputs": [{"s3": private}]}, "egress.allowed_networks"),
            ({"image_outputs": [{"s3": private}]}, "egress.allowed_networks"),
            ({"segment_outputs": [{"s3": keyless}]}, "the bucket's credentials"),
            ({"image_outputs": [{"s3": keyless}]}, "the bucket's credentials"),
            ({"segment_outputs": [{"playlist_name": "a"}]}, "need a bucket"),
            ({"image_outputs": [{}]}, "need a bucket"),
        ]:
            code, body = post(node, "/twirp/livekit.Egress/StartRoomCompositeEgress", host, {"room_name": room_name, **outputs})
            assert code >= 400 and cause in body, body
