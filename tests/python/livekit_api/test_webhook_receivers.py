"""Webhooks reach receivers that fail on single events or redirect, in the order of each room name."""

import json
import time
from urllib.parse import urlencode

import pytest
from harness.cluster import cluster_of, rooms, until
from harness.node import token
from harness.signal_client import Session, join_request
from livekit.protocol import models, rtc

from livekit_api.test_agent_protocol import call
from livekit_api.test_webhooks import KEY, move, receiver

ONE_ROOM = [("room_started", ""), ("room_finished", "")]


def open_and_close(node, room_name: str) -> None:
    call(node, "CreateRoom", room_name)
    assert call(node, "DeleteRoom", room_name) == {}


@pytest.mark.gate
def test_url_with_credentials_and_a_redirect_keeps_the_signature(room_name):
    with receiver() as first, receiver() as second:
        first.handler, first.location = lambda _event: 301, second.url
        url = first.url.replace("//", "//user:hidden@")
        with cluster_of("one", args=(f"--set=webhook.urls={json.dumps([url])}", f"--set=webhook.api_key={KEY[0]}")) as cluster:
            open_and_close(cluster.nodes["one"], room_name)
            until("both events arrive", lambda: second.names(room_name) == ONE_ROOM)
            log = cluster.nodes["one"].tail()
            assert "user name and password" in log and "hidden" not in log


@pytest.mark.gate
def test_stopping_node_waits_for_its_last_events(room_name):
    with receiver() as webhooks:
        with cluster_of("one", args=webhooks.flags) as cluster:
            webhooks.handler = lambda _event: time.sleep(0.5) or 200
            call(cluster.nodes["one"], "CreateRoom", room_name)
        assert webhooks.names(room_name) == ONE_ROOM


def test_room_with_the_same_name_passes_an_event_of_its_predecessor_that_always_fails(room_name):
    with receiver() as webhooks, cluster_of("one", "two", "three", args=webhooks.flags) as cluster:
        entry = cluster.nodes["one"]

        def create_on(host: str) -> str:
            created = call(entry, "CreateRoom", room_name)
            assert "sid" in created, created
            if rooms(entry)[room_name]["host"] != host:
                move(entry, room_name, host)
            return created["sid"]

        old = create_on("two")
        until("the room has started", lambda: webhooks.events)
        webhooks.handler = lambda event: 500 if event.event == "room_finished" else 200
        assert call(entry, "DeleteRoom", room_name) == {}
        until("its end is refused", lambda: webhooks.refused)
        new = create_on("three")
        until("the new room has started", lambda: any(each.room.sid == new for each in webhooks.events), 40)
        # A move may repeat an event.
        assert list(dict.fromkeys((each.event, each.room.sid) for each in webhooks.events)) == [("room_started", old), ("room_started", new)]


@pytest.mark.gate
def test_enum_value_of_a_newer_sdk_reaches_the_receiver(room_name):
    with receiver() as webhooks, cluster_of("one", args=webhooks.flags) as cluster:
        node = cluster.nodes["one"]
        request = rtc.JoinRequest(client_info={"sdk": "JS", "protocol": 17, "capabilities": [1, 99]})
        with Session(node, token(room_name, "ada"), f"/rtc/v1?{urlencode({'join_request': join_request(request)})}") as ada:
            assert call(node, "GetParticipant", room_name, identity="ada")["capabilities"] == ["CAP_PACKET_TRAILER", 99]
            refused = call(node, "UpdateParticipant", room_name, identity="ada", permission={"can_publish_sources": [models.CAMERA, 9]})
            assert "can_publish_sources" in refused["msg"]
            ada.send(leave={})
            (event,) = until("the event arrives", lambda: [each for each in webhooks.events if each.participant.identity])
        assert event.participant.capabilities == [1, 99]
