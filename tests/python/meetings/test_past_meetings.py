"""Past meetings against faults: what is kept, who reads it, and that nothing remains after a deletion."""

import asyncio
import base64
import json

import pytest
import requests
from harness.cluster import Cluster, cluster_of, get, operate, post, rooms, until
from harness.node import token
from harness.participant import joined
from harness.signal_client import Session
from recording.test_recording_faults import fill_up, small_disk
from storage.test_objects import run, stored
from storage.test_storage import ask
from storage.test_tables import await_stored, folder_of, power_off

from meetings.test_meetings import join
from meetings.test_stored_meetings import User, with_login


class Series:
    """A meeting of Ada that keeps its content."""

    def __init__(self, node, **settings):
        self.ada = User(node)
        made = self.ada.ask(node, "POST", "meetings", **({"title": "Sync", "keep_content": True} | settings))
        self.room, self.path = made["room"], made["path"]

    def host(self, node):
        return join(node, self.path, self.ada.browser)[1]["token"]

    def guest(self, node):
        return join(node, self.path)[1]["token"]

    def newest(self, node, count=1):
        """Waits for so many past meetings, and returns the address of the last one."""

        def listed():
            response = self.ada.send(node, "GET", "past")
            past = [it for it in response.json()["past"] if it["ended_at"]] if response.ok else []
            return len(past) == count and f"past/{self.room}/{past[0]['id']}"

        return until("the meeting is listed", listed, 90)

    def hold(self, node, notes, count=1):
        with Session(node, host := self.host(node)):
            write_notes(node, host, notes)
            operate(node, f"rooms/{self.room}/close")
        return self.newest(node, count)

    def notes(self, node, past):
        return [room["notes"] for room in self.ada.ask(node, "GET", past)["rooms"]]

    def share(self, node, past, **body):
        return f"/meet/{past}?link={self.ada.ask(node, 'POST', f'{past}/link', **body)['path'].split('/')[-1]}"


def write_notes(node, access, text):
    """Sends a Yjs update with one insertion."""
    update = b"\x01\x01\x07\x00\x04\x01\x04text" + bytes([len(text)]) + text.encode() + b"\x00"
    status, answer = post(node, "/meet/room/documents/update", access, {"document": "notes", "update": base64.b64encode(update).decode()})
    assert status == 200, answer


def on_disks(cluster):
    return b"".join(content for name in cluster.nodes for content in stored(folder_of(cluster, name)).values())


@pytest.mark.gate
def test_link_shows_one_date_and_breakout_rooms_only_on_request():
    with cluster_of("one", "two", args=with_login()) as cluster:
        one, two = cluster.nodes.values()
        series = Series(one)
        first = series.hold(one, "first week")
        series.ada.ask(one, "PATCH", f"meetings/{series.room}", title="Renamed")
        with Session(one, host := series.host(one)), Session(two, series.guest(two)) as pupil:
            write_notes(one, host, "second week")
            assert ask(one, "/files?name=plan.txt", host, b"second file")[0] == 201
            post(one, "/meet/room/breakouts/open", host, {"id": "1", "rooms": ["Group"], "places": {pupil.join.participant.identity: 1}})
            with Session(two, moved := pupil.receive("room_moved").room_moved.token):
                write_notes(two, moved, "second group")
                assert series.ada.send(one, "DELETE", f"meetings/{series.room}?erase=true").json()["code"] == "meeting_running"
                operate(one, f"rooms/{series.room}/close")
        second = series.newest(two, 2)
        until("the group's notes are stored", lambda: series.notes(two, second) == ["second week", "second group"], 60)

        assert [series.ada.ask(two, "GET", past)["title"] for past in (first, second)] == ["Sync", "Renamed"]
        link = series.share(one, second)
        page = json.loads(get(two, link)[1])
        assert ([room["notes"] for room in page["rooms"]], page["people"], "link" in page) == (["second week"], None, False)
        assert [get(two, path)[0] for path in (link.replace(second, first), f"/meet/{second}")] == [404, 401]
        assert series.share(two, second, complete=True) == link
        assert len((page := json.loads(get(one, link)[1]))["rooms"]) == len(page["people"]) == 2
        series.ada.ask(one, "DELETE", f"{second}/link")
        again = series.share(one, second)
        assert [get(two, path)[0] for path in (link, again)] == [404, 200]

        assert b"second file" in on_disks(cluster)
        series.ada.ask(two, "DELETE", second)
        assert get(one, again)[0] == 404
        assert b"second" not in on_disks(cluster) and b"first week" in on_disks(cluster)
        assert series.newest(one) == first


def test_content_is_kept_only_if_people_were_told_and_expires():
    with cluster_of("one", args=(*with_login(), "--set", "report.keep_content=8s")) as cluster:
        node = cluster.nodes["one"]
        series = Series(node, keep_content=False)
        own = f"meetings/{series.room}"
        assert join(node, series.path)[1]["kept"]["content_s"] is None
        with Session(node, series.guest(node)):
            assert series.ada.send(node, "PATCH", own, keep_content=True).json()["code"] == "meeting_running"
            assert series.notes(node, series.hold(node, "never kept")) == []
        series.ada.ask(node, "PATCH", own, keep_content=True)
        assert join(node, series.path)[1]["kept"]["content_s"] == 8
        assert series.notes(node, kept := series.hold(node, "briefly kept", 2)) == ["briefly kept"]
        with Session(node, series.guest(node)):
            series.ada.ask(node, "PATCH", own, keep_content=False)
            assert series.notes(node, series.hold(node, "no longer kept", 3)) == []
        until("the notes have expired", lambda: b" kept" not in on_disks(cluster))
        assert series.notes(node, kept) == [] and len(series.ada.ask(node, "GET", kept)["people"]) == 1


def test_content_outlives_a_move_a_power_loss_and_the_whole_cluster(tmp_path):
    with cluster_of("one", "two", args=with_login()) as cluster:
        node = cluster.nodes["one"]
        series = Series(node)
        with Session(node, host := series.host(node)):
            write_notes(node, host, "before the storm")
            operate(node, f"rooms/{series.room}/move")
            await_stored(cluster, name := rooms(node)[series.room]["host"], b"before the storm")
            # The bytes are in the file before their commit, for which this later write waits.
            series.ada.ask(cluster.nodes[name], "PATCH", f"meetings/{series.room}", title="Storm")
            power_off(*cluster.nodes.values())
        node, _ = (cluster.start(name) for name in ("one", "two"))
        link = series.share(node, series.newest(node))
        run(node, "backup", tmp_path / "backup.tar")
    with cluster_of("new", args=with_login()) as cluster:
        run(cluster.nodes["new"], "restore", tmp_path / "backup.tar")
        assert "before the storm" in get(cluster.nodes["new"], link)[1]


def test_another_node_stores_the_content_of_a_host_with_a_full_disk(tmp_path):
    with small_disk(tmp_path / "disk") as disk, Cluster(with_login()) as cluster:
        full = cluster.start("full", "--data-dir", str(disk))
        series = Series(full)
        with Session(full, series.guest(full)):
            other = cluster.start("other")
            cluster.await_all()
            fill_up(disk)
            past = series.hold(full, "no space here")
        assert series.notes(full, past) == series.notes(other, past) == ["no space here"]


def test_deletion_covers_a_room_that_is_still_open_and_a_node_that_is_away():
    with cluster_of("one", "two", args=with_login()) as cluster:
        one, two = cluster.nodes.values()
        series = Series(one)
        link = series.share(one, series.hold(one, "secret plan"))
        two.kill()
        cluster.await_all()
        with Session(one, host := series.host(one)) as session:
            write_notes(one, host, "secret draft")
            session.send(leave={})
        until("the meeting is deleted", lambda: series.ada.send(one, "DELETE", f"meetings/{series.room}?erase=true").ok)
        two = cluster.start("two")
        until("no disk has the notes", lambda: b"secret" not in on_disks(cluster))
        assert (get(two, link)[0], join(two, series.path)[0], rooms(one)) == (404, 410, {})


async def test_erasing_a_person_removes_their_messages_and_deleting_a_meeting_its_links():
    with cluster_of("one", args=with_login()) as cluster:
        node = cluster.nodes["one"]
        series = Series(node)
        host = series.host(node)
        async with joined(f"ws://{node.address}", host) as ada, joined(f"ws://{node.address}", token(series.room, "cem")) as cem:
            await ada.publish_audio()
            request = {"room_name": series.room, "audio_only": True, "file_outputs": [{}]}
            ids = [json.loads(post(node, "/twirp/livekit.Egress/StartRoomCompositeEgress", host, request)[1])["egress_id"] for _ in range(2)]
            files = [f"/recordings/{it}?link={json.loads(post(node, f'/recordings/{it}/links', host, {})[1])['path'].split('/')[3]}" for it in ids]
            await ada.send_text("by the host", "lk.chat")
            await cem.send_text("by a guest", "lk.chat")
            assert series.ada.send(node, "DELETE", f"recordings/{ids[0]}").json()["code"] == "recording_unfinished"
            await asyncio.sleep(3)  # the recordings' content
        operate(node, f"rooms/{series.room}/close")
        past = series.newest(node)
        until("the recordings are ready", lambda: {it["status"] for it in series.ada.ask(node, "GET", past)["recordings"]} == {"ready"}, 120)
        assert b"by a guest" in on_disks(cluster)
        assert "notes and polls" in str(operate(node, "people/cem/erase")["remaining"])
        assert [it["text"] for it in series.ada.ask(node, "GET", past)["rooms"][0]["chat"]] == ["by the host"]
        assert b"by a guest" not in on_disks(cluster)

        def statuses():
            return [requests.get(f"http://{node.address}{file}", timeout=10).status_code for file in files]

        def by_token(access):
            return ask(node, f"/recordings/{ids[1]}", access)[0], post(node, f"/recordings/{ids[1]}/links", access, {})[0]

        with Session(node, later := series.host(node)):
            assert by_token(later) == (401, 401), "the host of another date"
            operate(node, f"rooms/{series.room}/close")
        series.ada.ask(node, "DELETE", f"recordings/{ids[0]}")
        assert statuses() == [404, 200]
        series.ada.ask(node, "DELETE", f"meetings/{series.room}")
        assert statuses() == [404, 401]
        assert by_token(host) == (403, 403), "the role has ended with its meeting"
        assert ask(node, f"/recordings/{ids[1]}", token("", "ops", {"roomRecord": True}))[0] == 200, "without erase, operators keep it"
