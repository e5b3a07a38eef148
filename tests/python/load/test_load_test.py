"""`starling load-test` against real nodes. The machine may be busy, so the limits of loss and delay are generous."""

import contextlib
import json
import os
import signal
import socket
import subprocess
from pathlib import Path

import pytest
from harness import participant
from harness.certificates import write_certificate
from harness.cluster import cluster_of, command, post, rooms, until
from harness.livekit_server import single_livekit_server
from harness.node import BINARY, Node, free_port, server_token, token
from harness.process import Process
from networking.test_https import tls_flags

PATIENCE_S = 120


class LoadTest(Process):
    """A running test, whose rooms are `test-1` and so on."""

    def __init__(self, folder: Path, url: str, flags: str, prefix: str = "test") -> None:
        self.json, self.html = folder / "result.json", folder / "report.html"
        common = ["--dev", "--max-delay", "10s", "--max-loss", "50", "--room-prefix", prefix, "--json", self.json, "--html", self.html]
        super().__init__([BINARY, "load-test", "--url", url, *common, *flags.split()], folder / "load-test.log")

    def await_line(self, text: str) -> None:
        self.await_ready(f"the test prints {text!r}", lambda: text in self.tail(), PATIENCE_S)

    def result(self, passed: bool = True) -> dict:
        assert self.process.wait(PATIENCE_S) == (0 if passed else 1), self.tail()
        result = json.loads(self.json.read_text())
        assert result["passed"] == passed, self.tail()
        return result


def sessions(result: dict) -> list[int]:
    return [result[name] for name in ("connected", "refused", "dropped", "rejoined")]


def room_service(server, method: str, **body) -> dict:
    grants = server_token(roomList=True, roomCreate=True, roomAdmin=True, room=body.get("room", ""))
    status, answer = post(server, f"/twirp/livekit.RoomService/{method}", grants, body)
    assert status == 200, answer
    return json.loads(answer)


@contextlib.contextmanager
def server_for(name: str, folder: Path, monkeypatch):
    """A server, and the flags by which a test reaches it and its CPU."""
    if name == "livekit":
        if "LIVEKIT_SERVER" not in os.environ:
            pytest.skip("LIVEKIT_SERVER names no binary of LiveKit's server")
        with single_livekit_server(os.environ["LIVEKIT_SERVER"], folder / "livekit.log") as server:
            yield server, f"ws://{server.address}", f"--metrics-url {server.metrics_url}"
        return
    certificate, key = write_certificate(folder)
    monkeypatch.setenv("SSL_CERT_FILE", str(certificate))
    with Node(tls_flags(certificate, key)) as node:
        yield node, f"wss://{node.port_address('https')}", ""


@pytest.mark.timed
@pytest.mark.parametrize("name", ["starling-tls", "livekit"])
async def test_a_meeting_has_three_layers_and_an_sdk_sees_its_people(name, tmp_path, monkeypatch):
    flags = "--people 4 --tiles 720,360,180 --chat-interval 300ms --duration 8s"
    with server_for(name, tmp_path, monkeypatch) as (server, url, cpu), LoadTest(tmp_path, url, f"{flags} {cpu}") as test:
        test.await_line("settling")
        async with participant.joined(f"ws://{server.address}", token("test-1", "ada")) as ada:
            people = {f"person-{number}" for number in range(1, 5)}
            await participant.until("ada has all tracks", lambda: set(ada.audio) == set(ada.video) == people)
            await participant.until("ada hears the speaker", lambda: ada.audio["person-1"]["loudest"] > 0)
            await participant.until("ada reads the chat", lambda: {message["from"] for message in ada.data} == people)
            cameras = [track for each in ada.room.remote_participants.values() for track in each.track_publications.values() if track.width]
            assert [(camera.height, camera.simulcasted) for camera in cameras] == [(720, True)] * 4
        result = test.result()
        assert sessions(result) == [4, 0, 0, 0]
        # Each person receives 30 frames of 720p and 20 of each other layer, with 2.3 Mbit/s in all.
        assert result["layers_percent"] == pytest.approx([29, 29, 43], abs=6)
        assert 8 < result["received_mbps"] < 12 and result["chat_received"] > 0 and result["server_cores"] > 0
        assert test.html.read_text().count("<svg") == 6
        assert not room_service(server, "ListRooms").get("rooms")


@pytest.mark.timed
def test_people_keep_their_sessions_when_the_node_of_their_only_url_stops(tmp_path):
    with cluster_of("one", "two", "three") as cluster:
        one, two = cluster.nodes["one"], cluster.nodes["two"]
        with LoadTest(tmp_path, f"http://{one.address}", "--preset audio --people 12 --rooms 2 --duration 15s") as test:
            test.await_line("measuring")
            if rooms(one)["test-1"]["host"] != "one":
                assert command(one, "room", "move", "test-1", "one").returncode == 0
            assert one.stop(PATIENCE_S) == 0
            result = test.result()
        assert sessions(result) == [12, 0, 0, 0] and result["resumed"] >= 12 and result["moved"] >= 6
        assert {node["name"] for node in result["nodes"]} >= {"two", "three"}
        until("the rooms are deleted", lambda: not rooms(two))


@pytest.mark.timed
def test_a_removed_person_is_counted_and_a_signal_still_cleans_up(tmp_path):
    with Node() as node, LoadTest(tmp_path, f"ws://{node.address}", "--preset audio --people 3 --duration 1h") as test:
        test.await_line("measuring")
        room_service(node, "RemoveParticipant", room="test-1", identity="person-2")
        lines = test.tail().count("measuring")
        until("two more lines of progress", lambda: test.tail().count("measuring") >= lines + 2, PATIENCE_S)
        test.process.send_signal(signal.SIGINT)
        result = test.result(passed=False)
        assert result["dropped"] == 1 and result["reasons"]["dropped: PARTICIPANT_REMOVED"] == 1
        assert result["failures"][0] == "stopped by a signal" and "1 of 3 people dropped" in result["failures"]
        assert not rooms(node)


@pytest.mark.timed
def test_a_search_ends_where_the_server_refuses_people(tmp_path):
    flags = "--preset audio --people 4 --until-limit --step-time 1s"
    with Node(("--set", "room.max_participants=2")) as node, LoadTest(tmp_path, f"ws://{node.address}", flags) as test:
        result = test.result()
        assert result["people"] == 2 and result["limit"] in ("server", "generator")
        assert [(step["people"], step["refused"]) for step in result["steps"]] == [(4, 2), (2, 0), (3, 1)]


@pytest.mark.timed
def test_two_generators_share_a_room_and_a_third_with_another_secret_is_refused(tmp_path):
    address = f"127.0.0.1:{free_port(socket.SOCK_STREAM)}"
    flags = f"--preset lecture --people 5 --duration 2s --generators 2 --listen {address}"
    with Node() as node, LoadTest(tmp_path, f"ws://{node.address}", flags) as test:
        follow = [BINARY, "load-test", "--url", f"ws://{node.address}", "--follow", address, "--api-key", "devkey", "--api-secret"]
        stranger = subprocess.run([*follow, "wrong"], capture_output=True, text=True, timeout=PATIENCE_S, check=False)
        assert stranger.returncode == 1 and "another API secret" in stranger.stderr
        subprocess.run([*follow, "secret"], timeout=PATIENCE_S, check=True)
        result = test.result()
        assert (result["generators"], sessions(result), result["tracks_percent"]) == (2, [5, 0, 0, 0], 100)


@pytest.mark.gate
async def test_a_cluster_in_use_and_wrong_input_are_refused(tmp_path):
    with Node() as node:

        def refusal(flags: str, key: str = "--dev") -> str:
            words = [BINARY, "load-test", "--url", f"ws://{node.address}", *key.split(), *flags.split()]
            ended = subprocess.run(words, capture_output=True, text=True, timeout=PATIENCE_S, check=False)
            assert ended.returncode != 0, ended.stdout
            return ended.stderr

        (tmp_path / "old.json").write_text("{}")
        refused = refusal(f"--json {tmp_path}/old.json --html {tmp_path}/new.html", key="--api-key devkey --api-secret wrong")
        assert "answered 401" in refused and "check the API key and its secret" in refused
        assert (tmp_path / "old.json").read_text() == "{}" and not (tmp_path / "new.html").exists()
        assert "--people is 999999, and must be from 1 to" in refusal("--people 999999")
        assert "cannot write" in refusal(f"--json {tmp_path}/missing/result.json")
        assert "cannot be used with" in refusal(f"--follow {node.address} --people 3")
        async with participant.joined(f"ws://{node.address}", token("board-1", "ada")):
            await participant.until("ada is listed", lambda: room_service(node, "ListRooms")["rooms"][0].get("num_participants"))
            assert "in use (rooms: 1, people: 1)" in refusal("")
            assert '"board-1" exists already' in refusal("--allow-busy --room-prefix board")
            assert list(rooms(node)) == ["board-1"]
