"""`starling stream` starts, lists and stops live streams, and shows no key."""

import json
import subprocess

from harness.cluster import admin, command, get, until
from harness.node import BINARY, KEY, SECRET, Node
from livekit_api.test_agent_protocol import call

from streaming.stream_servers import Nginx
from streaming.test_streams import ROOMY


def start_from_input(node, room: str, lines: str) -> subprocess.CompletedProcess:
    words = (BINARY, "stream", "start", room, "-", "--layout", "speaker", "--json", "--url", f"http://{node.address}", "--dev")
    return subprocess.run(words, input=lines, capture_output=True, text=True, timeout=60, check=False)


def test_a_stream_is_started_listed_and_stopped_without_showing_its_key(room_name, tmp_path):
    with Nginx(tmp_path) as nginx, Node(ROOMY) as node:
        call(node, "CreateRoom", room_name, name=room_name)
        recording = json.loads(command(node, "recording", "start", room_name, "--json").stdout)["id"]
        urls = f"{nginx.url('a-HIDDEN-0123456789')}\n\n{nginx.url('HIDDEN', 'closed')}\n"
        started = start_from_input(node, room_name, urls)
        assert started.returncode == 0, started.stderr
        stream = json.loads(started.stdout)["stream"]["id"]
        assert json.loads(start_from_input(node, room_name, urls).stdout)["stream"]["id"] == stream, "a repetition starts nothing"

        def states() -> list[str]:
            (listed,) = json.loads(command(node, "stream", "list", "--json").stdout)["recordings"]
            return [destination["state"] for destination in listed["streams"]]

        until("one destination is live and one has failed", lambda: states() == ["live", "failed"])
        table = command(node, "stream", "list").stdout
        assert "{a-H...789}" in table and "check the URL and the key" in table and recording not in table
        assert command(node, "stream", "stop", stream).stdout == f"{stream} has stopped\n"
        until("the stream has ended", lambda: states() == ["finished", "failed"])
        assert nginx.files("a-HIDDEN-0123456789")
        events = admin(node, "events")
        assert any(event.get("action") == "stream" for event in events["events"]), events
        ended = [event["kind"] for event in events["events"] if event["action"] == "complete"]
        assert ended == ["stream"] and any(event["kind"] == "recording" for event in events["events"]), events
        assert "HIDDEN" not in str([started.stdout, table, events, node.tail(100_000)])


def test_a_wrong_stream_is_refused_with_the_reason(room_name):
    with Node(ROOMY) as node:
        call(node, "CreateRoom", room_name, name=room_name)
        url = "rtmp://127.0.0.1:1/live/HIDDEN"
        for refused, reason in [
            (command(node, "stream", "start", room_name), "or --hls"),
            (start_from_input(node, room_name, "\n"), "the standard input has no URL"),
            (command(node, "stream", "start", room_name, "http://127.0.0.1:1/live/HIDDEN"), "rtmp"),
            (command(node, "stream", "start", room_name, url, "--layout", "mosaic"), "mosaic"),
            (command(node, "stream", "start", "nowhere", url), "room"),
        ]:
            assert refused.returncode != 0 and reason in refused.stderr and "HIDDEN" not in refused.stderr, refused
        assert admin(node, "recordings")["recordings"] == []


def test_the_printed_playlist_plays(room_name):
    with Node(ROOMY) as node:
        call(node, "CreateRoom", room_name, name=room_name)
        playlist = command(node, "stream", "start", room_name, "--hls").stdout.split()[-1]
        until("the playlist has parts", lambda: "EXT-X-PART:" in get(node, playlist.removeprefix(f"http://{node.address}"))[1])
        listed = command(node, "stream", "list").stdout.split()[-2]
        assert "EXT-X-PART:" in get(node, listed.removeprefix(f"http://{node.address}"))[1], listed


class NodeWithoutData(Node):
    MODE = ("--keys", f"{KEY}: {SECRET}", "--bind", "127.0.0.1", "--set", "rtc.node_ip=127.0.0.1", "--data-dir", "none")


def test_a_recording_that_cannot_begin_fails_its_command_with_the_reason(room_name):
    with NodeWithoutData() as node:
        call(node, "CreateRoom", room_name, name=room_name)
        started = command(node, "recording", "start", room_name)
        assert started.returncode == 1 and "no data_dir" in started.stderr, started
        assert "no data_dir" in command(node, "recording", "list").stdout
