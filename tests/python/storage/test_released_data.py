"""A current node opens the data folder of a released one, with its node id and everything that users have stored."""

import json
import shutil
import subprocess
import tarfile
import xml.etree.ElementTree as xml
from pathlib import Path
from urllib.parse import urlsplit

import pytest
import requests
from harness.cluster import admin, command, get, members, post
from harness.node import BINARY, Node, claims, sign, token
from harness.released import Release, releases_with
from integrations.bigbluebutton import fields, signed
from meetings.test_meetings import join
from recording.test_recordings import probe

from storage.test_storage import ask

# The folder becomes older than the default retention times of recordings, files and reports.
KEEP_ALL = ("--set", "recording.keep_capture=0s", "--set", "upload.keep=0s", "--set", "report.keep=0s")
LENGTH_DIFFERS_S = 0.1  # frames start at slightly different times when a log is composed again
# Fields of a report's participant for BigBlueButton's callbacks, the attendance list and erasure, which the admin API has never served.
UNSERVED_FIELDS = {"sid", "was_host", "acts", "earlier_names", "account"}


@pytest.fixture
def data(release: Release, tmp_path) -> Path:
    return release.data(tmp_path)


@pytest.mark.parametrize("release", releases_with("data.tar.xz"))
@pytest.mark.gate
def test_a_released_data_folder_is_served_completely(release, data, tmp_path):
    saved = json.loads((data / "node.json").read_text())
    recordings = {path.parent.name: json.loads(path.read_text())["egress"] for path in data.glob("recordings/*/egress.json")}
    files = list(data.glob("storage/uploads/*/*/*"))
    reports = {path.stem: json.loads(path.read_text()) for path in data.glob("storage/reports/*.json")}
    assert recordings and files and reports, "the release has one of each"

    with Node(released_flags(data, tmp_path)) as node:
        assert set(members(node)) == {saved["node_id"]}
        assert json.loads((data / "node.json").read_text())["boot_id"] > saved["boot_id"]

        listed = {each["id"]: each for each in admin(node, "recordings")["recordings"]}
        assert listed.keys() == recordings.keys()
        bearer = token("", "ops", {"roomJoin": False, "roomRecord": True})
        for recording, egress in recordings.items():
            assert listed[recording]["status"] == "complete", listed[recording]
            status, video, _ = ask(node, f"/recordings/{recording}", bearer)
            assert (status, len(video)) == (200, int(egress["fileResults"][0]["size"]))
            (tmp_path / "served.mp4").write_bytes(video)
            assert abs(probe(tmp_path / "served.mp4")["duration"] - length_s(egress)) < LENGTH_DIFFERS_S

        listed = {each["sid"]: each for each in admin(node, "reports")["reports"]}
        assert listed.keys() == reports.keys()
        for sid, report in reports.items():
            served = {participant["identity"]: participant for participant in admin(node, f"reports/{sid}")["participants"]}
            for participant in report["participants"]:
                expected = {name: value for name, value in participant.items() if name not in UNSERVED_FIELDS}
                assert expected.items() <= served.pop(participant["identity"]).items()
            assert not served

        # A backup writes each report anew, so it shows that the node has read the unserved fields too.
        assert command(node, "backup", str(tmp_path / "all.tar")).returncode == 0
        with tarfile.open(tmp_path / "all.tar") as backup:
            for sid, report in reports.items():
                written = json.load(backup.extractfile(f"objects/{sid}"))["participants"]
                assert all(old.items() <= new.items() for old, new in zip(report["participants"], written, strict=True))

        rooms = {report["room"] for report in reports.values()}
        for file in files:
            answers = [ask(node, f"/files/{file.parent.name}", token(room, "ada")) for room in rooms]
            assert file.read_bytes() in [body for status, body, _ in answers if status == 200], answers

        links = release.links()
        if "host_link" in links:
            assert_meetings(node, links)
            assert_telephone(node, links)
            assert_bigbluebutton(node, links, setting(data, "school"))


def setting(data: Path, name: str) -> str:
    """A value of the released configuration."""
    return (data / "node.yaml").read_text().split(f"{name}:")[1].splitlines()[0].strip()


def released_flags(data: Path, tmp_path: Path) -> tuple[str, ...]:
    """The released configuration. Its API key, which has signed the links, gets another name beside that of the tests."""
    keys = tmp_path / "keys"
    keys.touch(0o600)
    keys.write_text(f"devkey: secret\nreleased: {setting(data, 'devkey')}")
    return ("--config", str(data / "node.yaml"), "--data-dir", str(data), "--key-file", str(keys), *KEEP_ALL)


def assert_meetings(node, links: dict) -> None:
    status, host = join(node, links["host_link"])
    assert (status, host["role"], host["title"]) == (200, "host", "Maths 7B")
    status, guest = join(node, links["series_link"])
    assert (status, guest["role"], guest["title"]) == (200, "guest", "Weekly")

    browser = requests.Session()
    assert browser.post(f"http://{node.address}/meet/session", json={"user": "ada", "password": "ada-password"}, timeout=30).ok
    (weekly,) = browser.get(f"http://{node.address}/meet/meetings", timeout=30).json()["meetings"]
    assert (weekly["room"], weekly["keep_content"]) == (links["series_room"], True)
    assert (weekly["schedule"]["start"], weekly["schedule"]["repeat"]["every"]) == ("2027-03-01T10:00", "week")
    assert join(node, links["series_link"], browser)[1]["role"] == "host"


def assert_telephone(node, links: dict) -> None:
    def listed(method: str) -> list[dict]:
        status, body = post(node, f"/twirp/livekit.SIP/{method}", sign(claims(sip={"admin": True})), {})
        assert status == 200, body
        return json.loads(body)["items"]

    (trunk,) = listed("ListSIPInboundTrunk")
    assert (trunk["sip_trunk_id"], trunk["numbers"], trunk["auth_username"]) == (links["sip_trunk_id"], ["+12025550100"], "carrier")
    (rule,) = listed("ListSIPDispatchRule")
    assert (rule["sip_dispatch_rule_id"], rule["trunk_ids"]) == (links["sip_dispatch_rule_id"], [links["sip_trunk_id"]])
    assert rule["rule"]["dispatch_rule_direct"] == {"room_name": "support", "pin": "1234567890"}


def assert_bigbluebutton(node, links: dict, secret: str) -> None:
    (recording,) = xml.fromstring(get(node, signed("getRecordings", {"meetingID": "history"}, secret))[1]).find("recordings")
    found = fields(recording, "recordID", "name", "participants", "metadata/bbb-context")
    assert found == [links["bigbluebutton_record_id"], "History 9A", "1", "History"]

    _, _, egress, link = urlsplit(recording.findtext("playback/format/url")).path.split("/")
    video = requests.get(f"http://{node.address}/recordings/{egress}?link={link}", timeout=30)
    assert (video.status_code, len(video.content)) == (200, int(recording.findtext("size")))


@pytest.mark.parametrize("release", releases_with("data.tar.xz"))
def test_a_released_recording_composes_to_the_same_length(data):
    for entry in data.glob("recordings/*/egress.json"):
        folder, expected = entry.parent, length_s(json.loads(entry.read_text())["egress"])
        for made in ("tracks", "out"):
            shutil.rmtree(folder / made)
        (folder / "manifest.json").unlink()
        done = subprocess.run([BINARY, "recording", "compose", str(folder)], capture_output=True, text=True, check=False)
        assert done.returncode == 0, done.stderr
        assert "missing" not in done.stdout, done.stdout
        video = probe(done.stdout.splitlines()[-1])
        assert abs(video["duration"] - expected) < LENGTH_DIFFERS_S, (video["duration"], expected)
        assert {"h264", "aac"} <= video.keys()


def length_s(egress: dict) -> float:
    """Duration of a recording's file from `egress.json`, seconds."""
    return int(egress["fileResults"][0]["duration"]) / 1e9
