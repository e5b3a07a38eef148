"""The space for chat files: one limit for all nodes, a share for each guest, and a fresh start for each meeting."""

import json
from concurrent.futures import ThreadPoolExecutor

import pytest
from harness.cluster import admin, cluster_of, post, request, until
from harness.node import server_token, token
from harness.signal_client import Session
from livekit_api.bodies import answer_of, connect

MB = 1_000_000
LIMIT = ("--set", "upload.max_room_mb=4")
HOST = {"roomAdmin": True}


def upload(node, bearer: str, size: int, has_length: bool = True) -> tuple[int, str]:
    body = bytes(size) if has_length else iter([bytes(size)])
    return request(node, "POST", "/files?name=a.bin", {"Authorization": f"Bearer {bearer}"}, body, 30)[:2]


def stored(node) -> int:
    return sum(file["bytes"] for file in admin(node, "files")["files"])


@pytest.mark.gate
def test_parallel_uploads_keep_the_limit_and_the_next_meeting_has_all_space():
    with cluster_of("one", "two", args=LIMIT) as cluster:
        nodes, host = list(cluster.nodes.values()), token("maths", "teacher", HOST)
        with Session(nodes[0], host), ThreadPoolExecutor(12) as pool:
            answers = list(pool.map(lambda number: upload(nodes[number % 2], host, MB), range(12)))
            assert sorted(status for status, _ in answers) == [201] * 4 + [413] * 8, answers
            assert "the limit is 4000000 bytes" in max(answers)[1] and stored(nodes[1]) == 4 * MB
            assert post(nodes[0], "/twirp/livekit.RoomService/DeleteRoom", server_token(roomCreate=True), {"room": "maths"})[0] == 200

        with Session(nodes[1], host), ThreadPoolExecutor(12) as pool:
            status, text = upload(nodes[0], host, 3 * MB, has_length=False)
            assert (status, json.loads(text)["bytes"]) == (201, 3 * MB)
            answers = list(pool.map(lambda number: upload(nodes[number % 2], host, 600_000, has_length=False), range(12)))
            assert [status for status, _ in answers].count(201) <= 1 and stored(nodes[1]) <= 8 * MB


@pytest.mark.gate
def test_a_guest_has_one_share_for_all_devices_and_hosts_keep_room():
    def guest(identity: str, account: str) -> str:
        return token("maths", identity, {"meetingPage": True}, account=account)

    with cluster_of("one", args=LIMIT) as cluster:
        node, host = cluster.nodes["one"], token("maths", "teacher", HOST)
        laptop, phone = guest("laptop", "ada"), guest("phone", "ada")
        bob, cy, dan = (token("maths", name) for name in ("bob", "cy", "dan"))
        with Session(node, host), Session(node, laptop), Session(node, phone), Session(node, bob), Session(node, cy), Session(node, dan):
            assert upload(node, laptop, MB)[0] == 201
            assert upload(node, phone, 1) == (413, "your files in this meeting are too large together: the limit is 1000000 bytes in 250 files")
            assert [upload(node, bearer, MB)[0] for bearer in (bob, cy)] == [201, 201]
            status, text = upload(node, dan, 1)
            assert status == 413 and "for its hosts" in text
            assert upload(node, host, MB)[0] == 201


@pytest.mark.parametrize("victim", ["two", "three"])
def test_space_of_a_broken_upload_is_freed_and_the_limit_outlives_a_node(victim):
    with cluster_of("one", "two", "three", args=LIMIT) as cluster:
        node, host = cluster.nodes["one"], token("maths", "teacher", HOST)
        with Session(node, host):
            head = f"POST /files?name=a HTTP/1.1\r\nhost: node\r\nauthorization: Bearer {host}\r\nexpect: 100-continue\r\ncontent-length: {3 * MB}\r\n\r\n"
            with connect(cluster.nodes[victim]) as broken:
                broken.sendall(head.encode())
                assert broken.recv(100).startswith(b"HTTP/1.1 100")
                assert upload(node, host, 2 * MB)[0] == 413
            until("the space is free again", lambda: upload(node, host, MB + 1)[0] == 201)

            with connect(node) as running:
                running.sendall(head.replace(str(3 * MB), str(2 * MB)).encode())
                assert running.recv(100).startswith(b"HTTP/1.1 100")
                cluster.nodes[victim].kill()
                running.sendall(bytes(2 * MB))
                assert answer_of(running)[0] == 201
            until("the room answers", lambda: upload(node, host, MB)[0] == 413, 30)
            assert stored(node) == 3 * MB + 1
