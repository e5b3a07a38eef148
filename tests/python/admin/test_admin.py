"""The admin API and its command line on real clusters, the files in deploy/ against the exported metrics, and the context of log lines."""

import base64
import http.client
import json
import re
import shutil
import socket
import subprocess
from urllib.parse import quote

import pytest
from harness.cluster import admin, cluster_of, command, get, members, metric, rooms, until
from harness.node import ROOT, admin_token, free_port, token
from harness.participant import participants
from harness.participant import until as client_until
from harness.programs import tool
from harness.signal_client import Session, open_socket

DEPLOY = ROOT / "deploy"


def run(node, *args: str) -> str:
    done = command(node, *args)
    assert done.returncode == 0, done.stderr
    return done.stdout


@pytest.mark.gate
def test_the_command_line_lists_and_operates_from_any_node():
    with cluster_of("one", "two") as cluster:
        one, two = cluster.nodes["one"], cluster.nodes["two"]
        with Session(one, token(room="demo", identity="ada")), Session(two, token(room="demo", identity="bob")):
            assert all(word in run(two, "node", "list") for word in ("one", "two", "serving"))
            assert "demo" in run(one, "room", "list")
            assert all(word in run(one, "room", "show", "demo") for word in ("ada", "bob", "two"))
            listed = json.loads(run(two, "participant", "list", "--json"))["rooms"][0]["participants"]
            assert {participant["identity"] for participant in listed} == {"ada", "bob"}
            other = {"one": "two", "two": "one"}[rooms(one)["demo"]["host"]]
            assert f"demo is on {other}" in run(one, "room", "move", "demo", other)
            assert "was removed" in run(two, "participant", "remove", "demo", "bob")
            until("bob is gone", lambda: len(rooms(one)["demo"]["participants"]) == 1)
            run(one, "node", "cordon", "two")
            until("two takes no rooms", lambda: members(one)["two"]["cordoned"] and not members(one)["two"]["ready"])
            for words in (["status"], ["node", "list"]):
                assert re.search(r"^two +cordoned", run(one, *words), re.MULTILINE)
            assert (metric(two, "starling_node_cordoned"), metric(one, "starling_node_cordoned")) == (1, 0)
            run(one, "node", "uncordon", "two")
            until("two takes rooms", lambda: not members(one)["two"]["cordoned"])
            assert metric(two, "starling_node_cordoned") == 0
            assert "roles of two: record" in run(one, "node", "roles", "two", "record")
            until("two hosts no rooms by its role", lambda: members(one)["two"]["roles"] == ["record"])
            with Session(two, token(room="other", identity="eve")):
                assert rooms(two)["other"]["host"] == "one", "node two has the WebSocket but not the role"
                listed = run(two, "node", "actors", "one", "--search", "eve")
                found = re.search(r"^(\S+) +participant +eve +other", listed, re.MULTILINE)
                assert found, listed
                assert json.loads(run(two, "node", "actors", "one", found[1]))["info"]["identity"] == "eve"
            run(one, "node", "roles", "two", "room,record,transcode")
            assert "is closed" in run(two, "room", "close", "demo")
            until("the room is gone", lambda: "demo" not in rooms(two))
            events = run(two, "events") + run(one, "events")
            for part in (
                "placed  room=demo",
                f"moved  room=demo  from={rooms_host(other)}  to={other}",
                "action=close room",
                "action=remove participant",
                "action=cordon",
                "action=roles record",
            ):
                assert part in events, events
            lines = [json.loads(line) for line in run(one, "events", "--json", "--room", "demo").splitlines()]
            assert lines and all(line["room"] == "demo" for line in lines)


def rooms_host(other: str) -> str:
    return {"one": "two", "two": "one"}[other]


def test_random_requests_by_the_openapi_document_cause_no_server_error(say):
    program = tool("schemathesis")
    with cluster_of("one", "two") as cluster:
        node = cluster.nodes["one"]
        with Session(node, token(room="demo", identity="ada")):
            for rank in ("operator", "viewer"):
                done = subprocess.run(
                    [
                        program,
                        "run",
                        f"http://{node.address}/admin/api/v1/openapi.json",
                        "-H",
                        f"Authorization: Bearer {admin_token(rank)}",
                        "--phases",
                        "examples,coverage,fuzzing",
                        "--max-examples",
                        "15",
                        "--checks",
                        "not_a_server_error,response_schema_conformance",
                        "--exclude-path",
                        "/admin/api/v1/live",
                        "--exclude-path",
                        "/admin/api/v1/restore",  # Schemathesis cannot generate tar archives.
                        "--exclude-path",
                        "/admin/api/v1/imports",  # Nor the bodies of imports, which test_old_recordings.py covers.
                        "--seed",
                        "1",
                        "--no-color",
                        "--suppress-health-check",
                        "all",
                    ],
                    capture_output=True,
                    text=True,
                    timeout=120,
                    check=False,
                    cwd=cluster.directory.name,
                )
                summary = [line.strip() for line in done.stdout.splitlines() if re.search(r"generated|passed|failed|Operations", line)]
                say(f"schemathesis as {rank}: {'; '.join(summary[-3:])}")
                assert done.returncode == 0, done.stdout[-6000:]
        assert node.alive and cluster.nodes["two"].alive


def dashboard_rules() -> dict:
    """Queries of the dashboard as recording rules, which promtool can check."""
    panels = json.loads((DEPLOY / "grafana.json").read_text())["panels"]
    queries = [target["expr"] for panel in panels for target in panel.get("targets", [])]
    assert len(queries) > 10
    plain = [query.replace("$__rate_interval", "5m").replace("$job", ".*") for query in queries]
    return {"groups": [{"name": "dashboard", "rules": [{"record": f"query_{number}", "expr": query} for number, query in enumerate(plain)]}]}


@pytest.mark.gate
def test_exported_metrics_are_in_the_catalogue_and_alert_rules_are_valid(tmp_path):
    promtool = tool("promtool")
    catalogue = (ROOT / "src/telemetry/catalogue.rs").read_text()
    listed = set(re.findall(r'"((?:starling|livekit)_[a-z_]+)",\s*(?:Counter|Gauge|Histogram)', catalogue))
    with cluster_of("one", "two") as cluster:
        with Session(cluster.nodes["one"], token(room="demo", identity="ada")):
            status, text, _ = get(cluster.nodes["two"], "/metrics")
        assert status == 200
    names = {name.removesuffix("_sum").removesuffix("_count").removesuffix("_bucket") for name in re.findall(r"^([a-z_]+)[{ ]", text, re.MULTILINE)}
    assert names <= listed, names - listed
    described = set(re.findall(r"^# HELP (\S+) \S", text, re.MULTILINE))
    assert names <= described, names - described
    queries = tmp_path / "dashboard.yml"
    queries.write_text(json.dumps(dashboard_rules()))
    for words in (["check", "rules", "alerts.yml"], ["test", "rules", "alerts.test.yml"], ["check", "rules", str(queries)]):
        done = subprocess.run([promtool, *words], cwd=DEPLOY, capture_output=True, text=True, timeout=60, check=False)
        assert done.returncode == 0, done.stdout + done.stderr
    checked = subprocess.run([promtool, "check", "metrics"], input=text, capture_output=True, text=True, timeout=60, check=False)
    # promtool advises against LiveKit's names (gauges that end in _total); the check only covers errors.
    assert "error while linting" not in checked.stderr and checked.returncode in (0, 3), checked.stderr


# Series in the queries of LiveKit's dashboard (livekit/livekit, deploy/grafana), and whether two people cause events that
# they count. Its livekit_messagebus_messages and the type "rtc" of livekit_node_messages do not exist here.
LIVEKIT_SERIES = [
    ("livekit_room_total", {}, True),
    ("livekit_participant_total", {}, True),
    ("livekit_node_messages", {"type": "signal"}, True),
    ("livekit_node_messages", {"status": "failure"}, False),
    ("livekit_track_published_total", {}, True),
    ("livekit_packet_total", {}, True),
    ("livekit_nack_total", {}, False),
    ("livekit_pli_total", {}, True),
    ("livekit_fir_total", {}, False),
]


@pytest.mark.gate
async def test_queries_of_livekits_dashboard_have_values_during_a_meeting(room_name):
    with cluster_of("one") as cluster:
        node = cluster.nodes["one"]
        async with participants(node, room_name, True, "ada", "bob") as (ada, bob):
            await ada.publish_audio()
            await ada.publish_video()
            await client_until("bob sees ada", lambda: bob.video.get("ada", {}).get("frames", 0) > 5)
            wanted = [(name, labels) for name, labels, has_events in LIVEKIT_SERIES if has_events]
            await client_until("each metric has a value", lambda: all(metric(node, name, **labels) > 0 for name, labels in wanted))
            text = get(node, "/metrics")[1]
            for name, labels, _ in LIVEKIT_SERIES:
                lines = [line for line in text.splitlines() if re.match(rf"{name}[{{ ]", line)]
                assert any(all(f'{label}="{value}"' in line for label, value in labels.items()) for line in lines), name
            assert metric(node, "livekit_room_total") == 1 and metric(node, "livekit_participant_total") == 2
            for kind in ("AUDIO", "VIDEO"):
                assert metric(node, "livekit_track_published_total", kind=kind) == 1
            initial = [{"direction": direction, "transmission": "initial"} for direction in ("incoming", "outgoing")]
            await client_until("packets are counted", lambda: all(metric(node, "livekit_packet_total", **labels) > 20 for labels in initial))
            assert metric(node, "starling_media_received_bytes_total") > metric(node, "starling_media_received_datagrams_total") > 20


def test_memory_disk_and_histograms_are_metrics():
    with cluster_of("one", "two") as cluster:
        node = cluster.nodes["one"]
        until("the memory is measured", lambda: metric(node, "starling_node_memory_bytes") > 1_000_000)
        machine = [metric(node, f"starling_machine_memory_{name}bytes") for name in ("", "available_")]
        assert machine[0] > machine[1] > metric(node, "starling_node_memory_bytes")
        disk = shutil.disk_usage(cluster.directory.name)
        assert metric(node, "starling_node_disk_bytes") == disk.total
        assert 0 < metric(node, "starling_node_disk_free_bytes") <= disk.total
        until("a delay is in a bucket", lambda: metric(node, "starling_node_lag_distribution_seconds_bucket", of="control", le="+Inf") > 0)
        rooms(node)
        until("a call is in a bucket", lambda: metric(node, "starling_cluster_call_duration_seconds_bucket", le="10") > 0)
        assert metric(node, "starling_cluster_call_seconds", quantile="0.5") > 0, "dashboards still get their quantiles"


def test_log_lines_have_the_room_and_participant_as_spans():
    with cluster_of("one", args=("--set", "logging.json=true")) as cluster:
        node = cluster.nodes["one"]
        with Session(node, token(room="demo", identity="ada")) as ada:
            ada.send(leave={"reason": 1})
        expected = [{"room": "demo", "name": "room"}, {"participant": "ada", "pid": ada.join.participant.sid, "name": "participant"}]

        def is_logged() -> bool:
            lines = [json.loads(line) for line in node.log.read_text().splitlines() if line.startswith("{")]
            about = [line["fields"]["message"] for line in lines if line.get("spans") == expected]
            return about == ["participant joined", "participant left"]

        until("the log has the join and leave of ada with their spans", is_logged)


def test_metrics_can_have_a_separate_port_and_a_password():
    port = free_port(socket.SOCK_STREAM)
    with cluster_of("one", args=("--set", f"prometheus.port={port}", "--set", "prometheus.username=prom", "--set", "prometheus.password=secret")):

        def ask(login: str | None) -> tuple[int, str]:
            connection = http.client.HTTPConnection("127.0.0.1", port, timeout=5)
            basic = {"Authorization": "Basic " + base64.b64encode(login.encode()).decode()} if login else {}
            connection.request("GET", "/metrics", headers=basic)
            response = connection.getresponse()
            return response.status, response.read().decode()

        assert [ask(login)[0] for login in (None, "prom:wrong", "who:secret")] == [401, 401, 401]
        status, text = ask("prom:secret")
        assert status == 200 and "starling_node_capacity_egress_mbps" in text


def test_the_live_stream_continues_from_a_sequence_number():
    with cluster_of("one") as cluster:
        node = cluster.nodes["one"]

        def live(query: str = ""):
            return open_socket(node, admin_token(), f"/admin/api/v1/live{query}")

        with live() as stream:
            snapshot = json.loads(stream.recv(timeout=5))
            assert snapshot["type"] == "snapshot" and set(snapshot["nodes"]) == {"one"}
        with Session(node, token(room="demo", identity="ada")):
            until("the room is listed", lambda: "demo" in rooms(node))
            with live(f"?feed={quote(snapshot['feed'], safe='')}&sequence={snapshot['sequence']}") as stream:
                messages = []
                until(
                    "a message has the room",
                    lambda: messages.append(json.loads(stream.recv(timeout=5))) or "demo@one" in messages[-1].get("rooms", {}),
                )
            assert "snapshot" not in {message["type"] for message in messages}, "only the missed changes"
            changes = [change["sequence"] for change in messages if change["type"] == "change"]
            assert changes == list(range(snapshot["sequence"] + 1, snapshot["sequence"] + 1 + len(changes)))


async def test_the_admin_api_reports_media_quality_in_both_directions(node, room_name):
    def quality() -> dict:
        participants = {participant["sid"]: participant["identity"] for participant in admin(node, f"rooms/{room_name}")["participants"]}
        return {participants[each["sid"]]: each for each in admin(node, f"rooms/{room_name}/quality")["participants"] if each["sid"] in participants}

    async with participants(node, room_name, True, "ada", "bob") as (ada, _):
        await ada.publish_audio()
        await ada.publish_video()

        def is_reported() -> bool:
            current = quality()
            sends = current["ada"]["received_bps"] > 10_000 and sum(len(track) for track in current["ada"]["layers"]) >= 2
            return sends and current["bob"]["sending"] == 2 and current["bob"]["rtt_ms"] is not None and current["bob"]["received_bps"] == 0

        await client_until("both directions are reported", is_reported)
