"""Chat files and room reports: on nodes with disks of their own, and in a shared bucket."""

import asyncio
import json
import urllib.error
import urllib.parse
import urllib.request

import pytest
from harness.cluster import admin, cluster_of, rooms
from harness.cluster import until as soon
from harness.node import Node, token
from harness.participant import participants, until

from storage.s3 import s3_server

PLAN = bytes(range(256)) * 12_000  # more than two parts of the upload


def ask(node, path: str, bearer: str, body: bytes | None = None, **headers: str) -> tuple[int, bytes, dict]:
    request = urllib.request.Request(f"http://{node.address}{path}", data=body, headers={"Authorization": f"Bearer {bearer}", **headers})
    try:
        with urllib.request.urlopen(request, timeout=20) as response:
            return response.status, response.read(), dict(response.headers)
    except urllib.error.HTTPError as refused:
        return refused.code, refused.read(), dict(refused.headers)


@pytest.mark.gate
async def test_files_and_reports_survive_the_crash_of_their_node(say, room_name):
    settings = ("--set", "room.departure_timeout=3", "--set", "upload.max_size_mb=4", "--set", "upload.types=[pdf]")
    with cluster_of("one", "two", "three", args=settings) as cluster:
        async with participants(cluster.nodes["one"], room_name, True, "holder"):
            host = rooms(cluster.nodes["one"])[room_name]["host"]
        through_b, through_c = (node for name, node in cluster.nodes.items() if name != host)
        through_a = cluster.nodes[host]
        ada_token = token(room_name, "ada")
        async with participants(through_b, room_name, True, "ada", "bob") as (ada, bob):
            speakers = []
            bob.room.on("active_speakers_changed", lambda active: speakers.__setitem__(slice(None), [participant.identity for participant in active]))
            microphone = await ada.publish_audio()
            await until("ada is an active speaker", lambda: "ada" in speakers)
            status, body, _ = await asyncio.to_thread(ask, through_a, f"/files?name={urllib.parse.quote('Übersicht.pdf')}", ada_token, PLAN)
            assert status == 201, body
            file = json.loads(body)
            assert (file["name"], file["bytes"]) == ("Übersicht.pdf", len(PLAN))
            refused = [
                ("/files?name=plan.exe", ada_token, b"x", 415),
                ("/files?name=plan.pdf", ada_token, PLAN * 2, 413),
                ("/files?name=plan.pdf", token(room_name, "eve"), b"x", 403),
                (f"/files/{file['id']}", token("other", "ada"), None, 404),
            ]
            for path, bearer, body, expected in refused:
                status, why, _ = await asyncio.to_thread(ask, through_a, path, bearer, body)
                assert status == expected, (path, status, why)
            status, body, headers = await asyncio.to_thread(ask, through_b, f"/files/{file['id']}", ada_token)
            assert (status, body == PLAN) == (200, True)
            assert headers["content-disposition"].startswith("attachment;"), headers

            through_a.kill()
            status, body, _ = await asyncio.to_thread(ask, through_c, f"/files/{file['id']}", ada_token, Range="bytes=1500000-")
            assert (status, body == PLAN[1_500_000:]) == (206, True)
            await until("the room has another host", lambda: rooms(through_b).get(room_name, {}).get("host") not in (None, host))
            # The last update of the old host also had ada as a speaker. A pause makes sure that the new host detects
            # her.
            track = ada.room.local_participant.track_publications[microphone].track
            track.mute()
            await until("ada is no active speaker", lambda: "ada" not in speakers)
            track.unmute()
            await until("ada is an active speaker again", lambda: "ada" in speakers)

        def reports(node) -> list[dict]:
            return [report for report in admin(node, "reports")["reports"] if report["room"] == room_name]

        for node in (through_b, through_c):
            (report,) = soon("the room has a report", lambda node=node: reports(node), 30)
            body = admin(node, f"reports/{report['sid']}")["participants"]
            assert {participant["identity"]: participant["sessions"] for participant in body} == {"ada": 1, "bob": 1, "holder": 1}, body
            spoke = next(participant for participant in body if participant["identity"] == "ada")
            assert spoke["tracks"]["microphone"]["count"] == 1 and 0 < spoke["spoke_ms"] <= spoke["present_ms"], spoke
        say(f"ada was present for {spoke['present_ms']} ms, through the crash of the host, and spoke for {spoke['spoke_ms']}")
        # The returned node lists the report too, and adds none of its own.
        back = cluster.start(host)
        assert soon("the report is listed", lambda: reports(back)) == [report]


async def test_a_bucket_without_conditional_puts_elects_no_composer(room_name, monkeypatch):
    with s3_server() as store:
        for name, value in store.environment.items():
            monkeypatch.setenv(name, value)
        for bucket, verdict in (
            ("careless", "cannot decide which node composes a recording"),
            ("meetings/a/b", "storage decides which node composes a recording"),
        ):
            node = Node(("--storage", f"s3://{bucket}"))
            try:
                await until(verdict, lambda node=node, verdict=verdict: verdict in node.tail())
                async with participants(node, room_name, True, "ada"):
                    status, body, _ = await asyncio.to_thread(ask, node, "/files?name=a.txt", token(room_name, "ada"), b"hello")
                    assert status == 201, body
                    status, body, _ = await asyncio.to_thread(ask, node, f"/files/{json.loads(body)['id']}", token(room_name, "ada"))
                    assert (status, body) == (200, b"hello")
            finally:
                node.stop()
        assert [length for key, length in store.objects("a/b/uploads/").items() if key.endswith("/a.txt")] == [5]
